//! The state of the disk, for status and metrics.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

use crate::StorageError;

/// What a keeper shows of itself.
#[derive(Debug, Default)]
pub struct Shown {
    trouble: Mutex<Trouble>,
    pub(crate) syncs: AtomicU64,
    loads: AtomicU64,
    loads_failed: AtomicU64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Trouble {
    pub waits: Option<String>,
    pub given_up: Option<String>,
    pub damage: Option<String>,
    unreadable: Option<String>,
}

impl Shown {
    /// Why nothing is kept, and so nothing acknowledged; `None` when it is, as far as is known.
    #[must_use]
    pub fn trouble(&self) -> Option<String> {
        self.get().waits.clone()
    }

    /// Why records are in memory alone, though they were kept at first.
    #[must_use]
    pub fn given_up(&self) -> Option<String> {
        self.get().given_up.clone()
    }

    /// What the disk was first found to have lost since the start.
    #[must_use]
    pub fn damage(&self) -> Option<String> {
        self.get().damage.clone()
    }

    /// What is shown of records that could not be kept from the start.
    #[must_use]
    pub fn given_up_at_once(why: String) -> Self {
        let trouble = Mutex::new(Trouble { given_up: Some(why), ..Trouble::default() });
        Self { trouble, ..Self::default() }
    }

    /// How often the disk itself was made to take what was written.
    #[must_use]
    pub fn syncs(&self) -> u64 {
        self.syncs.load(Ordering::Relaxed)
    }

    /// How many evicted values were to be read.
    #[must_use]
    pub fn loads(&self) -> u64 {
        self.loads.load(Ordering::Relaxed)
    }

    /// How many of them could not be read.
    #[must_use]
    pub fn loads_failed(&self) -> u64 {
        self.loads_failed.load(Ordering::Relaxed)
    }

    /// Why the last of those could not.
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

    pub(crate) fn get(&self) -> std::sync::MutexGuard<'_, Trouble> {
        self.trouble.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
