//! Nothing gets through in one direction: a firewall, a route that fell out of a table.
//!
//! The sender is not notified and keeps sending. Messages in the other direction still arrive.

use std::fmt;
use std::time::Duration;

use crate::faults::FaultEffect;
use crate::faults::scope::draw_hop;
use crate::schedule::words::{Words, Wrong};
use crate::topology::Hop;
use crate::world::Packet;
use crate::world::passage::{Memory, Passage};
use crate::world::random::Stream;

/// Nothing gets through in one direction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cut {
    /// The affected direction.
    pub hop: Hop,
}

impl Cut {
    /// Any direction between any two nodes.
    #[must_use]
    pub fn draw(nodes: u8, stream: &mut Stream) -> Self {
        Self { hop: draw_hop(nodes, stream) }
    }

    /// Parses the fault from `words`.
    ///
    /// # Errors
    /// The words are not a valid fault.
    pub fn read(words: &mut Words<'_>) -> Result<Self, Wrong> {
        Ok(Self { hop: words.hop()? })
    }
}

impl FaultEffect for Cut {
    fn touch(&self, packet: Packet, _: &mut Memory, passage: &mut Passage) {
        passage.is_lost |= self.cuts(packet.hop, Duration::ZERO);
    }

    fn cuts(&self, hop: Hop, _: Duration) -> bool {
        self.hop == hop
    }
}

impl fmt::Display for Cut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.hop.fmt(f)
    }
}
