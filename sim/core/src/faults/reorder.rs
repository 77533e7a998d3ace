//! Messages overtake each other.
//!
//! One connection preserves order. But a peer may have two connections while one is being replaced,
//! and a node's threads are scheduled in any order.

use std::fmt;
use std::time::Duration;

use crate::faults::{FaultEffect, Scope};
use crate::schedule::span::Span;
use crate::schedule::words::{Words, Wrong};
use crate::world::Packet;
use crate::world::passage::{Memory, Passage};
use crate::world::random::{Chance, Stream};

/// Messages overtake each other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reorder {
    /// The affected hops.
    pub scope: Scope,
    /// The chance that a message is delayed without delaying later ones.
    pub chance: Chance,
    /// The maximum delay.
    pub most: Duration,
}

impl Reorder {
    /// Some or many messages, by a fraction of a millisecond up to half a second.
    #[must_use]
    pub fn draw(nodes: u8, stream: &mut Stream) -> Self {
        let chance = *stream.pick(&[5, 30, 80]);
        let most_us = *stream.pick(&[500, 5_000, 50_000, 500_000]);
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
        words.the("by")?;
        Ok(Self { scope, chance, most: words.span()? })
    }
}

impl FaultEffect for Reorder {
    fn touch(&self, packet: Packet, memory: &mut Memory, passage: &mut Passage) {
        if self.scope.covers(packet.hop)
            && memory.stream.happens(self.chance.times(packet.intensity))
        {
            passage.may_overtake = true;
            passage.late_by += memory.stream.span(&(Duration::ZERO..=self.most));
        }
    }
}

impl fmt::Display for Reorder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} by {}", self.scope, self.chance, Span(self.most))
    }
}
