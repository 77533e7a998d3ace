//! A new node, or one that has left, starts and asks to join.
//!
//! The node stays, so the fault ends immediately.

use std::fmt;

use crate::faults::scope::draw_node;
use crate::faults::{Begun, FaultEffect};
use crate::schedule::words::{Words, Wrong};
use crate::topology::NodeIndex;
use crate::world::World;
use crate::world::random::Stream;

/// A new node joins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Join {
    /// Which node.
    pub node: NodeIndex,
}

impl Join {
    /// Any node.
    #[must_use]
    pub fn draw(nodes: u8, stream: &mut Stream) -> Self {
        Self { node: draw_node(nodes, stream) }
    }

    /// Parses the fault from `words`.
    ///
    /// # Errors
    /// The words are not a valid fault.
    pub fn read(words: &mut Words<'_>) -> Result<Self, Wrong> {
        Ok(Self { node: words.node()? })
    }
}

impl FaultEffect for Join {
    fn begin(&self, world: &mut World) -> Begun {
        world.start(self.node);
        Begun::Yes
    }
}

impl fmt::Display for Join {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.node.fmt(f)
    }
}
