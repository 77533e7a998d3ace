//! Waits for a condition, by polling.

use std::time::{Duration, Instant};

/// A timeout that only a failure reaches, even on a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(90);

const POLL_EVERY: Duration = Duration::from_millis(10);

/// Polls until `holds` returns true.
///
/// # Panics
/// With `what`, after `timeout`.
#[track_caller]
pub fn until(what: &str, timeout: Duration, mut holds: impl FnMut() -> bool) {
    let start = Instant::now();
    while !holds() {
        assert!(start.elapsed() < timeout, "waited {timeout:?} in vain until {what}");
        std::thread::sleep(POLL_EVERY);
    }
}

/// As [`until`], in a task.
pub async fn until_async(what: &str, timeout: Duration, mut holds: impl AsyncFnMut() -> bool) {
    let poll = async {
        while !holds().await {
            tokio::time::sleep(POLL_EVERY).await;
        }
    };
    let waited = tokio::time::timeout(timeout, poll).await;
    assert!(waited.is_ok(), "waited {timeout:?} in vain until {what}");
}
