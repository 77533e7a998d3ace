//! A node is told to hand off its data, and then leaves.
//!
//! If the node has left by the end of the fault, it restarts, unless the leave is permanent.

use std::fmt;

use crate::faults::budget;
use crate::faults::scope::draw_node;
use crate::faults::{Begun, FaultEffect};
use crate::schedule::words::{Words, Wrong};
use crate::topology::NodeIndex;
use crate::world::World;
use crate::world::random::Stream;

/// A node hands off its data and leaves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leave {
    /// Which node.
    pub node: NodeIndex,
    /// Whether it never comes back.
    pub is_for_good: bool,
}

impl Leave {
    /// Any node. Half of the leaves are permanent.
    #[must_use]
    pub fn draw(nodes: u8, stream: &mut Stream) -> Self {
        Self { node: draw_node(nodes, stream), is_for_good: stream.below(2) == 0 }
    }

    /// Parses the fault from `words`.
    ///
    /// # Errors
    /// The words are not a valid fault.
    pub fn read(words: &mut Words<'_>) -> Result<Self, Wrong> {
        let node = words.node()?;
        let is_for_good = words.is_next("for");
        if is_for_good {
            words.the("good")?;
        }
        Ok(Self { node, is_for_good })
    }
}

impl FaultEffect for Leave {
    fn begin(&self, world: &mut World) -> Begun {
        if !budget::allows_leave(world, self.node) {
            return Begun::OverBudget;
        }
        world.leave(self.node);
        Begun::Yes
    }

    fn end(&self, world: &mut World) {
        if !self.is_for_good {
            world.start(self.node);
        }
    }
}

impl fmt::Display for Leave {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let for_good = if self.is_for_good { " for good" } else { "" };
        write!(f, "{}{for_good}", self.node)
    }
}
