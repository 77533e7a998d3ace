//! An operator changes the number of partitions.
//!
//! The order is repeated while the fault lasts, until a ring shows it. Apps without
//! [positions](peer_ring_core::app::App::POSITION) are spared.

use std::fmt;

use peer_ring_core::key::Partitions;

use crate::faults::scope::draw_node;
use crate::faults::{Begun, FaultEffect};
use crate::schedule::words::{Words, Wrong};
use crate::topology::NodeIndex;
use crate::world::World;
use crate::world::random::Stream;
use crate::world::reshape::Wish;

/// An operator orders another number of partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Repartition {
    /// The node that gets the order. If it is down, the next member does.
    pub at: NodeIndex,
    /// The new number.
    pub to: Partitions,
    /// Whether the change is cancelled if it is not done when the fault ends.
    pub gives_up: bool,
}

impl Repartition {
    /// A split or a merge, which is seldom given up.
    #[must_use]
    pub fn draw(nodes: u8, stream: &mut Stream) -> Self {
        let to = Partitions::new(*stream.pick(&[1, 2, 4, 4, 16, 32])).expect("a power of two");
        Self { at: draw_node(nodes, stream), to, gives_up: stream.below(5) == 0 }
    }

    /// Parses the fault from `words`.
    ///
    /// # Errors
    /// The words are not a valid fault.
    pub fn read(words: &mut Words<'_>) -> Result<Self, Wrong> {
        let at = words.node()?;
        words.the("to")?;
        let count = words.number("a number of partitions")?;
        let to = Partitions::any(count)
            .ok_or(Wrong(format!("{count} is not 1 to {}", Partitions::MAX)))?;
        Ok(Self { at, to, gives_up: words.is_next("or-cancel") })
    }
}

impl FaultEffect for Repartition {
    fn begin(&self, world: &mut World) -> Begun {
        if world.wish(self.at, Wish::Partitions(self.to)) { Begun::Yes } else { Begun::OverBudget }
    }

    fn end(&self, world: &mut World) {
        world.end_wish(self.at, Wish::Partitions(self.to), self.gives_up);
    }
}

impl fmt::Display for Repartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} to {}{}",
            self.at,
            self.to.count(),
            if self.gives_up { " or-cancel" } else { "" }
        )
    }
}
