//! What the limiter says of a hit.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use peer_ring_core::actor::Wall;
use serde::{Deserialize, Serialize};

/// What the limiter says of a hit, and of the budget after it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[must_use]
#[non_exhaustive]
pub struct Decision {
    /// Whether the budget had too little. Such a hit costs nothing.
    pub is_over: bool,
    /// Whether the limit only reports.
    pub is_shadow: bool,
    /// How much is left. Unless the limit is exact, it is an estimate.
    pub remaining: u64,
    /// When a hit that is over may be admitted. `None` for any other, and for one that costs more than the burst.
    pub retry_after: Option<Duration>,
    /// When the budget is whole again, without further hits.
    pub reset_after: Duration,
    /// How long a leaky bucket wants the hit to wait. A shadow never does.
    pub delay: Duration,
    /// What a limit on concurrency has given to the hit, for its release.
    pub slot: Option<Ticket>,
    /// The budget's clock at the decision, or when it gave the share that decided.
    pub at: Wall,
}

impl Decision {
    /// Whether the hit may go ahead.
    #[must_use]
    pub fn is_admitted(&self) -> bool {
        !self.is_over || self.is_shadow
    }
}

/// A time in seconds, rounded up.
#[cfg(any(feature = "envoy", feature = "redis", feature = "tower"))]
pub(crate) fn seconds(time: Duration) -> u64 {
    time.as_secs() + u64::from(time.subsec_nanos() > 0)
}

/// Names a slot or a share. No budget gives the same one twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ticket {
    /// The budget's clock when it was given. Serials begin again when a record has expired.
    pub at: Wall,
    pub(crate) serial: u64,
}

impl fmt::Display for Ticket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.at.0, self.serial)
    }
}

impl FromStr for Ticket {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        let parse = |(at, serial): (&str, &str)| {
            Some(Self { at: Wall(at.parse().ok()?), serial: serial.parse().ok()? })
        };
        text.split_once('-').and_then(parse).ok_or("give the slot that a hit was told")
    }
}
