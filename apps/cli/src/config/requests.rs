//! The block `requests`: the time-out, and the bounds of the coordinator.
//!
//! Defaults are those of the crates that do the work, so that there is one place for each.

use std::time::Duration;

use peer_ring_core::{coordinator, millis};
use serde::{Deserialize, Serialize};

/// The bounds within which requests are served.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Requests {
    /// How long a request may take when the client does not say; longer when it writes much.
    pub timeout_ms: u64,
    /// Most requests under way in one shard; one more is refused at once.
    pub inflight_max: usize,
    /// Most bytes of requests under way in one shard.
    pub inflight_bytes_max: usize,
    /// A read turns to a spare replica not before this.
    pub hedge_after_min_ms: u64,
    /// A read turns to a spare replica at the latest after this.
    pub hedge_after_max_ms: u64,
}

impl Requests {
    /// Within which bounds the node coordinates.
    #[must_use]
    pub fn coordinator(&self) -> coordinator::Settings {
        coordinator::Settings {
            inflight_max: self.inflight_max,
            inflight_bytes_max: self.inflight_bytes_max,
            hedge_after_min: Duration::from_millis(self.hedge_after_min_ms),
            hedge_after_max: Duration::from_millis(self.hedge_after_max_ms),
        }
    }
}

impl Default for Requests {
    fn default() -> Self {
        let bounds = coordinator::Settings::default();
        Self {
            timeout_ms: 2_000,
            inflight_max: bounds.inflight_max,
            inflight_bytes_max: bounds.inflight_bytes_max,
            hedge_after_min_ms: millis::of(bounds.hedge_after_min),
            hedge_after_max_ms: millis::of(bounds.hedge_after_max),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_are_those_of_the_crates() {
        assert_eq!(Requests::default().coordinator(), coordinator::Settings::default());
    }
}
