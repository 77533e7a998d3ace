//! The state of the disk, for status and metrics.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

use crate::StorageError;

/// A keeper's status and counters.
#[derive(Debug, Default)]
pub struct StorageStatus {
    trouble: Mutex<DiskProblems>,
    pub(crate) syncs: AtomicU64,
    pub(crate) written: AtomicU64,
    loads: AtomicU64,
    loads_failed: AtomicU64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct DiskProblems {
    pub waits: Option<String>,
    pub given_up: Option<String>,
    pub damage: Option<String>,
    unreadable: Option<String>,
}

impl StorageStatus {
    /// Why writes cannot be persisted, and so are not acknowledged. `None` if no failure is known.
    #[must_use]
    pub fn trouble(&self) -> Option<String> {
        self.get().waits.clone()
    }

    /// Why the node gave up its disk and holds records only in memory, if it did.
    #[must_use]
    pub fn given_up(&self) -> Option<String> {
        self.get().given_up.clone()
    }

    /// The first damage detected since startup.
    #[must_use]
    pub fn damage(&self) -> Option<String> {
        self.get().damage.clone()
    }

    /// The status of a node that gave up its disk at startup.
    #[must_use]
    pub fn given_up_at_once(why: String) -> Self {
        let trouble = Mutex::new(DiskProblems { given_up: Some(why), ..DiskProblems::default() });
        Self { trouble, ..Self::default() }
    }

    /// The number of syncs to disk.
    #[must_use]
    pub fn syncs(&self) -> u64 {
        self.syncs.load(Ordering::Relaxed)
    }

    /// The least that [`Database::written`](crate::Database::written) will be at a start that finds the records whole.
    #[must_use]
    pub fn written(&self) -> u64 {
        self.written.load(Ordering::Relaxed)
    }

    /// The number of attempts to read an evicted value.
    #[must_use]
    pub fn loads(&self) -> u64 {
        self.loads.load(Ordering::Relaxed)
    }

    /// The number of failed reads of evicted values.
    #[must_use]
    pub fn loads_failed(&self) -> u64 {
        self.loads_failed.load(Ordering::Relaxed)
    }

    /// The error of the last failed read.
    #[must_use]
    pub fn unreadable(&self) -> Option<String> {
        self.get().unreadable.clone()
    }

    /// Counts a read of a value. Failures are logged less and less often.
    pub(crate) fn count_load<T>(&self, read: Result<T, StorageError>) -> Option<T> {
        self.loads.fetch_add(1, Ordering::Relaxed);
        if let Err(error) = &read {
            let failed = self.loads_failed.fetch_add(1, Ordering::Relaxed) + 1;
            self.get().unreadable = Some(error.to_string());
            if failed.is_power_of_two() {
                tracing::error!(%error, failed, "a value cannot be read from the disk");
            }
        }
        read.ok()
    }

    pub(crate) fn get(&self) -> std::sync::MutexGuard<'_, DiskProblems> {
        self.trouble.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
