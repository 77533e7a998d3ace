//! Messages are late: a congested link, a slow receiver.
//!
//! Later messages wait behind a delayed one, as on an ordered connection.

use std::fmt;
use std::time::Duration;

use crate::faults::{FaultEffect, Scope};
use crate::schedule::span::Span;
use crate::schedule::words::{Words, Wrong};
use crate::world::Packet;
use crate::world::passage::{Memory, Passage};
use crate::world::random::{Chance, Stream};

/// Messages are late.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delay {
    /// The affected hops.
    pub scope: Scope,
    /// The chance that a message is affected.
    pub chance: Chance,
    /// The maximum delay.
    pub most: Duration,
}

impl Delay {
    /// Some or all messages, by some milliseconds or about a second.
    #[must_use]
    pub fn draw(nodes: u8, stream: &mut Stream) -> Self {
        let chance = *stream.pick(&[2, 20, 100]);
        let most_ms = *stream.pick(&[5, 50, 300, 1_500]);
        Self {
            scope: Scope::draw(nodes, stream),
            chance: Chance::percent(chance),
            most: Duration::from_millis(most_ms),
        }
    }

    /// Parses the fault from `words`.
    ///
    /// # Errors
    /// The words are not a valid fault.
    pub fn read(words: &mut Words<'_>) -> Result<Self, Wrong> {
        let (scope, chance) = (Scope::read(words)?, words.chance()?);
        words.the("by")?;
        Ok(Self { scope, chance, most: words.span()? })
    }
}

impl FaultEffect for Delay {
    fn touch(&self, packet: Packet, memory: &mut Memory, passage: &mut Passage) {
        if self.scope.covers(packet.hop)
            && memory.stream.happens(self.chance.times(packet.intensity))
        {
            passage.late_by += memory.stream.span(&(Duration::ZERO..=self.most));
        }
    }
}

impl fmt::Display for Delay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} by {}", self.scope, self.chance, Span(self.most))
    }
}
