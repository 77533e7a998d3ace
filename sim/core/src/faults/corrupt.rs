//! Messages are corrupted in flight: bits are flipped, or the end is truncated.
//!
//! The network has its own checksums, but memory and proxies along the path do not. From wire
//! version 2 on, frames have checksums: the receiver detects the corruption, discards the frame and
//! drops the link, which also loses the other messages in flight. Version 1 cannot detect
//! corruption, so there the fault is limited to that same effect.

use std::fmt;

use crate::faults::{FaultEffect, Scope};
use crate::schedule::words::{Words, Wrong};
use crate::world::Packet;
pub use crate::world::damage::{Damage, How};
use crate::world::passage::{Memory, Passage};
use crate::world::random::{Chance, Stream};

/// Messages are corrupted in flight.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Corrupt {
    /// The affected hops.
    pub scope: Scope,
    /// The chance that a message is affected.
    pub chance: Chance,
    /// The kind of corruption.
    pub how: How,
}

impl Corrupt {
    /// One message in a thousand to one in twenty.
    #[must_use]
    pub fn draw(nodes: u8, stream: &mut Stream) -> Self {
        let ppm = *stream.pick(&[1_000, 10_000, 50_000]);
        Self {
            scope: Scope::draw(nodes, stream),
            chance: Chance::ppm(ppm),
            how: *stream.pick(&How::ALL),
        }
    }

    /// Parses the fault from `words`.
    ///
    /// # Errors
    /// The words are not a valid fault.
    pub fn read(words: &mut Words<'_>) -> Result<Self, Wrong> {
        let (scope, chance) = (Scope::read(words)?, words.chance()?);
        let name = words.word("flip or truncate")?;
        let how = How::ALL.into_iter().find(|how| how.as_str() == name);
        let how = how.ok_or_else(|| Wrong(format!("'{name}' is not flip or truncate")))?;
        Ok(Self { scope, chance, how })
    }
}

impl FaultEffect for Corrupt {
    fn touch(&self, packet: Packet, memory: &mut Memory, passage: &mut Passage) {
        if self.scope.covers(packet.hop)
            && memory.stream.happens(self.chance.times(packet.intensity))
        {
            passage.damage = Some(Damage { how: self.how, place: memory.stream.draw() });
        }
    }
}

impl fmt::Display for Corrupt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.scope, self.chance, self.how.as_str())
    }
}
