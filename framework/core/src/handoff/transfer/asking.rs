//! Paces page requests to a peer: one at a time, with backoff after failures.

use std::time::Duration;

use crate::actor::Instant;
use crate::handoff::transfer::{RETRY_PAUSE, Waits};
use crate::id::Seat;
use crate::peer::Response;
use crate::refusal::Refusal;

/// The first and the maximum backoff after a failed request.
const REST_FIRST: Duration = Duration::from_millis(10);
const REST_MAX: Duration = Duration::from_millis(200);
/// The backoff from a peer that has no memory for a page. Each attempt sends the page again.
const REST_WHEN_FULL: Duration = Duration::from_secs(3);

/// The state of page requests to one peer for one partition.
#[derive(Debug)]
pub(crate) struct Asking {
    asked_at: Option<Instant>,
    rests_until: Instant,
    /// The next backoff.
    rest: Duration,
}

impl Asking {
    /// The state before the first request.
    pub fn new() -> Self {
        Self { asked_at: None, rests_until: Instant::default(), rest: REST_FIRST }
    }

    /// Whether the next page may be requested.
    pub fn may_begin(&self, now: Instant) -> bool {
        self.asked_at.is_none() && self.rests_until <= now
    }

    /// Records that a request was sent.
    pub fn begin(&mut self, now: Instant) {
        self.asked_at = Some(now);
    }

    /// When the request in flight was sent, if any.
    pub fn asked_at(&self) -> Option<Instant> {
        self.asked_at
    }

    /// When its last backoff ends, unless a useful response has come since.
    pub fn rested_until(&self) -> Option<Instant> {
        (self.rest > REST_FIRST).then_some(self.rests_until)
    }

    /// Records that the page has arrived.
    pub fn end(&mut self) {
        self.asked_at = None;
    }

    /// Resets the backoff after a useful response.
    pub fn was_of_use(&mut self) {
        self.rest = REST_FIRST;
    }

    /// Backs off for `at_least`, or longer after repeated failures. Returns when the backoff ends.
    pub fn rest(&mut self, now: Instant, at_least: Duration) -> Instant {
        self.asked_at = None;
        self.rests_until = now + self.rest.max(at_least);
        self.rest = (self.rest * 2).min(REST_MAX);
        self.rests_until
    }
}

/// The minimum backoff after an unusable `response` from `peer`, and the reason for the wait.
pub(crate) fn rest_after(peer: Seat, response: &Response) -> (Duration, Option<Waits>) {
    let Response::Refused(refusal) = response else {
        return (RETRY_PAUSE, None);
    };
    match refusal {
        Refusal::WrongEpoch | Refusal::Behind | Refusal::NotReady => {
            (Duration::ZERO, Some(Waits::OtherRing(peer)))
        }
        Refusal::OutOfMemory => (REST_WHEN_FULL, Some(Waits::Full(peer))),
        Refusal::Overloaded => (Duration::ZERO, Some(Waits::Busy(peer))),
        Refusal::Recovering => (RETRY_PAUSE, Some(Waits::Recovering(peer))),
        Refusal::NotOwner
        | Refusal::NotPrimary
        | Refusal::UnknownApp
        | Refusal::BadCommand
        | Refusal::UnreadableRecord
        | Refusal::Panicked => (RETRY_PAUSE, None),
    }
}
