//! Drives real processes from outside. All waiting is done by polling.

pub mod cluster;
pub mod finding;
pub mod growing;
pub mod http;
pub mod ports;
pub mod process;
pub mod redis;
pub mod sources;

use std::time::{Duration, Instant};

/// The line of a configuration that lets a request lower its own `n` and `w`.
pub const QUORUM: &str = "namespaces: {default: {consistency: quorum}}\n";

/// The line of a configuration with which a node that hangs still counts as alive.
pub const TRUSTING: &str = "membership: {suspect_after_ms: 50s, down_after_ms: 60s}\n";

/// The polling interval.
const PAUSE: Duration = Duration::from_millis(20);

/// Polls until `is_so` returns true. Panics with `what` after `patience`.
pub fn until(what: &str, patience: Duration, mut is_so: impl FnMut() -> bool) {
    let since = Instant::now();
    while !is_so() {
        assert!(since.elapsed() < patience, "waited {patience:?} in vain until {what}");
        std::thread::sleep(PAUSE);
    }
}
