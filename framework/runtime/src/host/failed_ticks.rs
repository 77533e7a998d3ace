//! Counts a node's failed ticks, and logs them: for each app the first at once, then at most one a minute.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use peer_ring_core::actor::Instant;
use peer_ring_core::failure::Failure;
use prometheus_client::metrics::counter::Counter;

use crate::lock::lock;

const PAUSE: Duration = Duration::from_secs(60);

/// The failed ticks of all shards.
#[derive(Default)]
pub(crate) struct FailedTicks {
    pub count: Counter,
    /// For each app, when it may be logged again, and its failures since the last line.
    apps: Mutex<BTreeMap<&'static str, (Instant, u64)>>,
}

impl FailedTicks {
    pub fn note(&self, now: Instant, app: &'static str, cause: &Failure) {
        if let Some(not_logged) = self.count_one(now, app) {
            tracing::warn!(app, %cause, not_logged, "a tick has failed");
        }
    }

    /// If this failure is to be logged, returns how many before it were not.
    fn count_one(&self, now: Instant, app: &'static str) -> Option<u64> {
        self.count.inc();
        let mut apps = lock(&self.apps);
        let (next, not_logged) = apps.entry(app).or_insert((now, 0));
        if now < *next {
            *not_logged += 1;
            return None;
        }
        *next = now + PAUSE;
        Some(std::mem::take(not_logged))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_failure_is_counted_and_each_app_is_logged_once_a_minute() {
        let (failed, start) = (FailedTicks::default(), Instant::default());
        let failures = [(start, "a"), (start, "a"), (start, "b"), (start + PAUSE, "a")];
        let logged = failures.map(|(now, app)| failed.count_one(now, app));
        assert_eq!((logged, failed.count.get()), ([Some(0), None, Some(0), Some(1)], 4));
    }
}
