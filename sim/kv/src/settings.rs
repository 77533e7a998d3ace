//! The store's per-run settings, other than sizes.

use std::fmt;

use crate::Promise;

/// Quorums and their guarantee.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The number of replicas of a key.
    pub n: u8,
    /// The read quorum.
    pub r: u8,
    /// The write quorum.
    pub w: u8,
    /// The guarantee.
    pub promise: Promise,
    /// The number of replicas of a counter, if it differs from `n`. Counters then use majority
    /// quorums.
    pub counters_on: Option<u8>,
}

impl fmt::Display for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { n, r, w, promise, counters_on } = self;
        write!(f, "n={n} r={r} w={w} {}", promise.as_str())?;
        counters_on.map_or(Ok(()), |n| write!(f, " counters on {n}"))
    }
}
