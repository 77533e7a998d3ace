//! An operator alters the first namespace of the apps.
//!
//! The order is repeated while the fault lasts, until a ring shows it.

use std::fmt;

use peer_ring_core::quorum::REPLICAS_MAX;

use crate::faults::scope::draw_node;
use crate::faults::{Begun, FaultEffect};
use crate::schedule::words::{Words, Wrong};
use crate::topology::NodeIndex;
use crate::world::World;
pub use crate::world::alteration::Alteration;
use crate::world::alteration::CONSISTENCIES;
use crate::world::random::Stream;
use crate::world::reshape::Wish;

/// An operator orders other settings for a namespace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alter {
    /// The node that gets the order. If it is down, the next member does.
    pub at: NodeIndex,
    /// What changes.
    pub to: Alteration,
    /// Whether the change is cancelled if it is not done when the fault ends.
    pub gives_up: bool,
}

impl Alter {
    /// Any alteration, which is seldom given up.
    #[must_use]
    pub fn draw(nodes: u8, stream: &mut Stream) -> Self {
        let replicas = Alteration::Replicas(*stream.pick(&[2, 3, 5]));
        let to =
            *stream.pick(&[replicas, Alteration::Agreed, Alteration::Quorum, Alteration::Causal]);
        Self { at: draw_node(nodes, stream), to, gives_up: stream.below(5) == 0 }
    }

    /// Parses the fault from `words`.
    ///
    /// # Errors
    /// The words are not a valid fault.
    pub fn read(words: &mut Words<'_>) -> Result<Self, Wrong> {
        let at = words.node()?;
        words.the("to")?;
        let word = words.word("n=COUNT or a consistency")?;
        let count = word.strip_prefix("n=").and_then(|count| count.parse().ok());
        let replicas = count.filter(|n| (1..=REPLICAS_MAX).contains(n)).map(Alteration::Replicas);
        let named = CONSISTENCIES.iter().find(|(_, name)| *name == word).map(|(it, _)| *it);
        let wrong =
            || Wrong(format!("'{word}' is not n=1 to n={REPLICAS_MAX}, agreed, quorum or causal"));
        Ok(Self {
            at,
            to: replicas.or(named).ok_or_else(wrong)?,
            gives_up: words.is_next("or-cancel"),
        })
    }
}

impl FaultEffect for Alter {
    fn begin(&self, world: &mut World) -> Begun {
        if world.wish(self.at, Wish::Namespace(self.to)) { Begun::Yes } else { Begun::OverBudget }
    }

    fn end(&self, world: &mut World) {
        world.end_wish(self.at, Wish::Namespace(self.to), self.gives_up);
    }
}

impl fmt::Display for Alter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} to {}{}", self.at, self.to, if self.gives_up { " or-cancel" } else { "" })
    }
}
