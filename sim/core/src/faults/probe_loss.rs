//! Only probes are lost, in one direction. This models the storm of suspicions caused by a queue in
//! front of a busy thread.

use std::fmt;

use crate::faults::FaultEffect;
use crate::faults::scope::draw_hop;
use crate::schedule::words::{Words, Wrong};
use crate::topology::Hop;
use crate::world::Packet;
use crate::world::passage::{Memory, Passage};
use crate::world::random::{Chance, Stream};

/// Probes are lost in one direction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProbeLoss {
    /// The affected direction.
    pub hop: Hop,
    /// The chance of losing a probe or a probe response.
    pub chance: Chance,
}

impl ProbeLoss {
    /// Some or all of them, between any two nodes.
    #[must_use]
    pub fn draw(nodes: u8, stream: &mut Stream) -> Self {
        let chance = Chance::percent(*stream.pick(&[50, 90, 100]));
        Self { hop: draw_hop(nodes, stream), chance }
    }

    /// Parses the fault from `words`.
    ///
    /// # Errors
    /// The words are not a valid fault.
    pub fn read(words: &mut Words<'_>) -> Result<Self, Wrong> {
        Ok(Self { hop: words.hop()?, chance: words.chance()? })
    }
}

impl FaultEffect for ProbeLoss {
    fn touch(&self, packet: Packet, memory: &mut Memory, passage: &mut Passage) {
        if packet.is_probe && packet.hop == self.hop {
            passage.is_lost |= memory.stream.happens(self.chance);
        }
    }
}

impl fmt::Display for ProbeLoss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.hop, self.chance)
    }
}
