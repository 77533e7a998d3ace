//! Discovery sends a node no updates: a hung watch, or a cache that is not refreshed.
//!
//! The node continues with its last view, and receives the changes when the fault ends.

use std::fmt;

use crate::faults::scope::draw_node;
use crate::faults::{Begun, FaultEffect};
use crate::schedule::words::{Words, Wrong};
use crate::topology::NodeIndex;
use crate::world::World;
use crate::world::random::Stream;

/// Discovery sends a node no updates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StaleDiscovery {
    /// Which node.
    pub node: NodeIndex,
}

impl StaleDiscovery {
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

impl FaultEffect for StaleDiscovery {
    fn begin(&self, world: &mut World) -> Begun {
        world.begin_stale(self.node);
        Begun::Yes
    }

    fn end(&self, world: &mut World) {
        world.end_stale(self.node);
    }
}

impl fmt::Display for StaleDiscovery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.node.fmt(f)
    }
}
