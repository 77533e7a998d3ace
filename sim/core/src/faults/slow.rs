//! A link has low bandwidth: messages queue up, and a full queue rejects new ones.
//!
//! The affected hops share the bandwidth, as if they used one uplink.

use std::fmt;
use std::time::Duration;

use crate::faults::{FaultEffect, Scope};
use crate::schedule::words::{Words, Wrong};
use crate::world::Packet;
use crate::world::passage::{Memory, Passage};
use crate::world::random::Stream;

/// The maximum transmission or queueing time of a message. Beyond it, senders give up.
const MOST: Duration = Duration::from_secs(2);

/// A link has low bandwidth.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Slow {
    /// The affected hops.
    pub scope: Scope,
    /// How many bytes get through in a second.
    pub bytes_per_second: u64,
    /// How many bytes may wait.
    pub queue_bytes: u64,
}

impl Slow {
    /// Bandwidth for tens to thousands of messages a second, and a queue of at most two seconds.
    #[must_use]
    pub fn draw(nodes: u8, stream: &mut Stream) -> Self {
        let scope = Scope::draw(nodes, stream);
        let bytes_per_second = *stream.pick(&[2_000, 20_000, 200_000]);
        let queue_bytes = bytes_per_second * *stream.pick(&[20, 200, 2_000]) / 1_000;
        Self { scope, bytes_per_second, queue_bytes }
    }

    /// Parses the fault from `words`.
    ///
    /// # Errors
    /// The words are not a valid fault.
    pub fn read(words: &mut Words<'_>) -> Result<Self, Wrong> {
        let scope = Scope::read(words)?;
        let bytes_per_second = words.number("a number of bytes a second")?;
        if bytes_per_second == 0 {
            return Err(Wrong("a link that lets nothing through is cut".to_owned()));
        }
        words.the("B/s")?;
        words.the("queue")?;
        let queue_bytes = words.number("a number of bytes")?;
        words.the("B")?;
        Ok(Self { scope, bytes_per_second, queue_bytes })
    }

    fn takes(&self, bytes: u64) -> Duration {
        let takes = Duration::from_micros(bytes.saturating_mul(1_000_000) / self.bytes_per_second);
        takes.min(MOST)
    }
}

impl FaultEffect for Slow {
    fn touch(&self, packet: Packet, memory: &mut Memory, passage: &mut Passage) {
        if !self.scope.covers(packet.hop) {
            return;
        }
        let wait = memory.busy_until.since(packet.at);
        if wait > self.takes(self.queue_bytes) {
            passage.is_refused = true;
            return;
        }
        let late_by = wait + self.takes(packet.bytes);
        memory.busy_until = packet.at + late_by;
        passage.late_by += late_by;
    }
}

impl fmt::Display for Slow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} B/s queue {} B", self.scope, self.bytes_per_second, self.queue_bytes)
    }
}
