//! The setting of a namespace that has a [history](crate::history).

use peer_ring_core::id::Epoch;

/// How much history a namespace has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct History {
    /// How long an update is kept, in milliseconds.
    pub keep_ms: u64,
    /// See [`Definition::logged_since`](peer_ring_core::ring::Definition::logged_since).
    pub since: Epoch,
}
