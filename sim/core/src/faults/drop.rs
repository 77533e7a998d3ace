//! Messages are silently lost, each with the same chance.
//!
//! A TCP connection does not lose single messages, but a process with full queues does. The effect
//! on the protocol above is the same.

use std::fmt;

use crate::faults::{FaultEffect, Scope};
use crate::schedule::words::{Words, Wrong};
use crate::world::Packet;
use crate::world::passage::{Memory, Passage};
use crate::world::random::{Chance, Stream};

/// Messages are lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Drop {
    /// The affected hops.
    pub scope: Scope,
    /// The chance that a message is affected.
    pub chance: Chance,
}

impl Drop {
    /// A loss of one in a hundred to one in two.
    #[must_use]
    pub fn draw(nodes: u8, stream: &mut Stream) -> Self {
        let chance = *stream.pick(&[1, 5, 20, 50]);
        Self { scope: Scope::draw(nodes, stream), chance: Chance::percent(chance) }
    }

    /// Parses the fault from `words`.
    ///
    /// # Errors
    /// The words are not a valid fault.
    pub fn read(words: &mut Words<'_>) -> Result<Self, Wrong> {
        Ok(Self { scope: Scope::read(words)?, chance: words.chance()? })
    }
}

impl FaultEffect for Drop {
    fn touch(&self, packet: Packet, memory: &mut Memory, passage: &mut Passage) {
        passage.is_lost |= self.scope.covers(packet.hop)
            && memory.stream.happens(self.chance.times(packet.intensity));
    }
}

impl fmt::Display for Drop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.scope, self.chance)
    }
}
