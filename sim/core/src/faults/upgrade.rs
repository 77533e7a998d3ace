//! A node restarts with another wire version: one step of a rolling upgrade or rollback.
//!
//! It loses its memory as in a [`crate::faults::Crash`], and under the same budget.

use std::fmt;

use peer_ring_core::ring::SHAPE_WIRE_MIN;
use peer_ring_proto::WireVersion;
use peer_ring_proto::hello::Protocols;

use crate::faults::budget;
use crate::faults::scope::draw_node;
use crate::faults::{Begun, FaultEffect};
use crate::schedule::words::{Words, Wrong};
use crate::topology::NodeIndex;
use crate::world::World;
use crate::world::random::Stream;

/// A node is started again with another version of the wire.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Upgrade {
    /// Which node.
    pub node: NodeIndex,
    /// The newest version that it speaks from then on.
    pub newest: WireVersion,
}

impl Upgrade {
    /// An upgrade or downgrade of any node.
    #[must_use]
    pub fn draw(nodes: u8, stream: &mut Stream) -> Self {
        Self { node: draw_node(nodes, stream), newest: *stream.pick(&WireVersion::ALL) }
    }

    /// Parses the fault from `words`.
    ///
    /// # Errors
    /// The words are not a valid fault.
    pub fn read(words: &mut Words<'_>) -> Result<Self, Wrong> {
        let node = words.node()?;
        words.the("to")?;
        words.the("wire")?;
        Ok(Self { node, newest: words.wire()? })
    }
}

impl FaultEffect for Upgrade {
    fn begin(&self, world: &mut World) -> Begun {
        // Once a ring has a shape, no older node is let in.
        let has_shape = world.was_reshaped() || world.ring().is_some_and(|ring| ring.has_shape());
        let is_shut_out = has_shape && self.newest.number() < SHAPE_WIRE_MIN;
        if is_shut_out || !budget::allows_crash(world, self.node) {
            return Begun::OverBudget;
        }
        world.crash(self.node);
        world.set_wire(self.node, Protocols::OURS.at_most(self.newest.number()));
        Begun::Yes
    }

    fn end(&self, world: &mut World) {
        world.start(self.node);
    }
}

impl fmt::Display for Upgrade {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} to wire {}", self.node, self.newest)
    }
}
