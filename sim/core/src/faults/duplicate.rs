//! Messages arrive twice, the second time after a while.
//!
//! No transport in use duplicates messages, but a sender that retries does, and the actors must
//! tolerate that. Forwarded commands are exempt. They are sent once, or to another node after a
//! definite rejection, and a duplicate would be a second command.

use std::fmt;
use std::time::Duration;

use crate::faults::{FaultEffect, Scope};
use crate::schedule::span::Span;
use crate::schedule::words::{Words, Wrong};
use crate::world::Packet;
use crate::world::passage::{Memory, Passage};
use crate::world::random::{Chance, Stream};

/// Messages arrive twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Duplicate {
    /// The affected hops.
    pub scope: Scope,
    /// The chance that a message is affected.
    pub chance: Chance,
    /// The maximum delay of the duplicate.
    pub most: Duration,
}

impl Duplicate {
    /// Some or most messages, at once or up to a second later.
    #[must_use]
    pub fn draw(nodes: u8, stream: &mut Stream) -> Self {
        let chance = *stream.pick(&[5, 30, 90]);
        let most_us = *stream.pick(&[200, 5_000, 100_000, 1_000_000]);
        Self {
            scope: Scope::draw(nodes, stream),
            chance: Chance::percent(chance),
            most: Duration::from_micros(most_us),
        }
    }

    /// Parses the fault from `words`.
    ///
    /// # Errors
    /// The words are not a valid fault.
    pub fn read(words: &mut Words<'_>) -> Result<Self, Wrong> {
        let (scope, chance) = (Scope::read(words)?, words.chance()?);
        words.the("within")?;
        Ok(Self { scope, chance, most: words.span()? })
    }
}

impl FaultEffect for Duplicate {
    fn touch(&self, packet: Packet, memory: &mut Memory, passage: &mut Passage) {
        let is_hit = self.scope.covers(packet.hop)
            && memory.stream.happens(self.chance.times(packet.intensity));
        if is_hit && packet.is_repeatable {
            passage.again_after = Some(memory.stream.span(&(Duration::ZERO..=self.most)));
        }
    }
}

impl fmt::Display for Duplicate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} within {}", self.scope, self.chance, Span(self.most))
    }
}
