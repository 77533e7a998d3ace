//! When a client retries its backend: the production backoff, on the node's clock.

use std::time::Duration;

use peer_ring_core::actor::Instant;
use peer_ring_discovery_core::retry::{Retry, RetryDecision, Trouble};

use crate::world::random::Stream;

/// The shortest and the longest pause; production's longest is longer.
const PAUSES: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(2));

/// A client's retry state.
pub(super) struct RetryState {
    retry: Retry,
    works_since: Option<Instant>,
    chances: Stream,
}

impl RetryState {
    pub fn new(chances: Stream) -> Self {
        Self { retry: Retry::new(PAUSES), works_since: None, chances }
    }

    /// Records a successful response from the backend.
    pub fn work(&mut self, now: Instant) {
        self.works_since.get_or_insert(now);
        self.retry.works();
    }

    /// Ends the latest attempt. Returns when the next one is due.
    pub fn fail(&mut self, now: Instant) -> Instant {
        if let Some(since) = self.works_since.take() {
            self.retry.broke(now.since(since));
        }
        let chance = Duration::from_nanos(self.chances.below(1_000_000_000)).as_secs_f64();
        match self.retry.failed(&Trouble::Outage(String::new()), chance) {
            RetryDecision::Again(pause) => now + pause,
            RetryDecision::GiveUp => unreachable!("an outage never ends a source"),
        }
    }
}
