//! The `requests` block: the timeout and the coordinator's limits.
//!
//! The defaults come from the library crates, so that each is defined once.

use std::time::Duration;

use peer_ring::Options;
use peer_ring_core::work::STEPS_MAX;
use peer_ring_core::{coordinator, millis};
use serde::{Deserialize, Serialize};

use super::block::Block;
use super::problem::ProblemCollector;

/// Limits on requests.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct RequestsSection {
    /// The request timeout, unless the client sets one. Large writes get more time.
    pub timeout_ms: u64,
    /// The maximum number of in-flight requests per shard. Further requests are rejected
    /// immediately.
    pub inflight_max: usize,
    /// The maximum bytes of in-flight requests per shard.
    pub inflight_bytes_max: usize,
    /// The minimum delay before a read is also sent to a spare replica.
    pub hedge_after_min_ms: u64,
    /// The maximum delay before a read is also sent to a spare replica.
    pub hedge_after_max_ms: u64,
    /// The most work of one command, transaction or script.
    pub steps_max: u64,
}

impl RequestsSection {
    /// Converts to the coordinator's settings.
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

impl Block for RequestsSection {
    fn check(&self, found: &mut ProblemCollector) {
        found.wait("requests.timeout_ms", self.timeout_ms);
        found.positive("requests.inflight_max", self.inflight_max);
        found.positive("requests.inflight_bytes_max", self.inflight_bytes_max);
        if self.steps_max < STEPS_MAX {
            found.add("requests.steps_max", format!("it must be at least {STEPS_MAX}"));
        }
        found.at_least(
            ("requests.hedge_after_min_ms", self.hedge_after_min_ms),
            ("requests.hedge_after_max_ms", self.hedge_after_max_ms),
        );
    }

    fn reloaded(&self) -> &'static [&'static str] {
        &["requests"]
    }

    fn apply(&self, options: &mut Options) {
        options.steps_max = self.steps_max;
    }
}

impl Default for RequestsSection {
    fn default() -> Self {
        let bounds = coordinator::Settings::default();
        Self {
            timeout_ms: 2_000,
            steps_max: STEPS_MAX,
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
        assert_eq!(RequestsSection::default().coordinator(), coordinator::Settings::default());
    }
}
