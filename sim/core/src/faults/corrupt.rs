//! Messages are corrupted in flight: bits are flipped, or the end is truncated.
//!
//! The network has its own checksums, but memory and proxies along the path do not. From wire
//! version 2 on, frames have checksums: the receiver detects the corruption, discards the frame and
//! drops the link, which also loses the other messages in flight. Version 1 cannot detect
//! corruption, so there the fault is limited to that same effect.

use std::fmt;

use bytes::Bytes;

use crate::faults::{FaultEffect, Memory, Passage, Scope};
use crate::schedule::words::{Words, Wrong};
use crate::world::Packet;
use crate::world::random::{Chance, Stream};

/// The maximum number of consecutive bytes with flipped bits.
const BURST_BYTES_MAX: u64 = 4;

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

/// How a message is changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum How {
    /// Some bits of one byte, or of a few in a row, are flipped.
    Flip,
    /// Its end is cut off.
    Truncate,
}

/// The corruption of one message. It always changes the bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Damage {
    /// How it is changed.
    pub how: How,
    /// An arbitrary number that selects the position.
    pub place: u64,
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

impl How {
    /// All variants.
    pub const ALL: [Self; 2] = [Self::Flip, Self::Truncate];

    /// Its name.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Flip => "flip",
            Self::Truncate => "truncate",
        }
    }
}

impl Damage {
    /// Returns a corrupted copy of `bytes`, which must not be empty.
    #[must_use]
    pub fn apply(self, bytes: &[u8]) -> Bytes {
        let mut stream = Stream::new(self.place, "damage", &[]);
        let at = stream.index(bytes.len());
        match self.how {
            How::Truncate => Bytes::copy_from_slice(&bytes[..at]),
            How::Flip => {
                let mut bytes = bytes.to_vec();
                let burst = usize::try_from(stream.within(1..=BURST_BYTES_MAX)).expect("a few");
                for byte in bytes[at..].iter_mut().take(burst) {
                    *byte ^= u8::try_from(stream.within(1..=255)).expect("a byte");
                }
                bytes.into()
            }
        }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_damaged_is_never_as_it_was() {
        for place in 0..2_000 {
            for how in How::ALL {
                let bytes = vec![7; 1 + place % 40];
                let damage = Damage { how, place: place as u64 };
                let damaged = damage.apply(&bytes);
                assert_ne!(damaged, bytes, "{damage:?}");
                assert_eq!(damaged, damage.apply(&bytes), "it is the same each time");
            }
        }
    }
}
