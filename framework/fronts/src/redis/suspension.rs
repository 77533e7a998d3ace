//! Detects that the process was suspended, by a signal or together with its machine.
//!
//! Requests sent during a suspension wait in the sockets, and their age is unknown. A client that
//! has disconnected by then has given up and may have sent newer requests to another node. Running
//! its old requests would undo the newer ones.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// The heartbeat interval, and the gap between heartbeats that counts as a suspension.
const BEAT_EVERY: Duration = Duration::from_millis(200);
const SLEPT_MIN: Duration = Duration::from_millis(500);
/// How long after a suspension the sockets may still hold requests sent during it.
const WAKING: Duration = Duration::from_secs(2);

/// The times at which the process last ran and last resumed.
pub(crate) struct SuspensionDetector {
    start: Instant,
    /// Both times are in milliseconds since the start.
    beat: AtomicU64,
    woke: AtomicU64,
}

impl SuspensionDetector {
    /// Runs the heartbeat until this value is dropped.
    pub fn watch(self: &Arc<Self>) {
        let watched = Arc::downgrade(self);
        tokio::spawn(async move {
            while let Some(detector) = watched.upgrade() {
                detector.note(detector.start.elapsed());
                drop(detector);
                tokio::time::sleep(BEAT_EVERY).await;
            }
        });
    }

    /// Whether the process has just resumed from a suspension.
    pub fn has_just_woken(&self, now: Instant) -> bool {
        self.had_just_woken(now.saturating_duration_since(self.start))
    }

    pub fn new() -> Self {
        Self { start: Instant::now(), beat: AtomicU64::new(0), woke: AtomicU64::new(u64::MAX) }
    }

    fn note(&self, at: Duration) {
        if self.silence(at) >= SLEPT_MIN {
            self.woke.store(in_ms(at), Ordering::Relaxed);
        }
        self.beat.store(in_ms(at), Ordering::Relaxed);
    }

    fn had_just_woken(&self, at: Duration) -> bool {
        let woke = self.woke.load(Ordering::Relaxed);
        let since = in_ms(at).checked_sub(woke).map(Duration::from_millis);
        self.silence(at) >= SLEPT_MIN || since.is_some_and(|since| since < WAKING)
    }

    fn silence(&self, at: Duration) -> Duration {
        Duration::from_millis(in_ms(at).saturating_sub(self.beat.load(Ordering::Relaxed)))
    }
}

fn in_ms(span: Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_that_was_silent_has_slept_and_is_waking_for_a_while() {
        let (detector, ms) = (SuspensionDetector::new(), Duration::from_millis);
        detector.note(ms(100));
        assert!(!detector.had_just_woken(ms(550)));
        assert!(detector.had_just_woken(ms(9_000)), "before it is noted");
        detector.note(ms(9_000));
        assert!(detector.had_just_woken(ms(9_100)));
        (91..=115).for_each(|beat| detector.note(ms(beat * 100)));
        assert!(!detector.had_just_woken(ms(11_500)));
    }
}
