//! Waits for a condition, by polling.

use std::time::{Duration, Instant};

/// A timeout that only a failure reaches, even on a busy machine.
pub const PATIENCE: Duration = Duration::from_secs(90);

const POLL_EVERY: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_millis(200);

/// Polls until `holds` returns true.
///
/// # Panics
/// With `what`, after `timeout`.
#[track_caller]
pub fn until(what: &str, timeout: Duration, mut holds: impl FnMut() -> bool) {
    let start = Instant::now();
    loop {
        let asked = Instant::now();
        if holds() {
            return;
        }
        assert!(start.elapsed() < timeout, "waited {timeout:?} in vain until {what}");
        // A costly question, such as for all metrics, must leave the processor to what it waits for.
        std::thread::sleep((asked.elapsed() * 3).clamp(POLL_EVERY, PAUSE_MAX));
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
