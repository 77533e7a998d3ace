//! Logical backups: the keys, values and expiry times of a store, independent of its ring.
//!
//! `peer-ring backup` asks one node for each partition, a [`Page`] at a time, and writes the pages
//! to a [file](mod@file). `peer-ring restore` sends the entries back in [`batches`]. The node keeps
//! no state between requests, so every request can be retried.
//!
//! On the node, `snapshot` reads a page of the agreed namespaces. `export` reads one of any other, with the store's
//! ordinary commands and the read quorum that `latest` chooses. `import` writes a batch, its strings in `bulk` if it can.

mod bulk;
mod entry;
mod error;
pub(crate) mod export;
pub mod file;
pub(crate) mod import;
mod latest;
pub(crate) mod snapshot;

use serde::{Deserialize, Serialize};

pub(crate) use entry::{BATCH_BYTES_MAX, decode};
pub use entry::{Entry, Page, batches};
pub(crate) use error::BackupError;
#[doc(hidden)]
pub use snapshot::{SnapshotPage, SnapshotQuery};

/// The settings of a node that matter to a backup or a restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreSettings {
    /// The configured namespaces.
    pub namespaces: Vec<String>,
    /// Those of them that the user who asks may not write.
    #[serde(default)]
    pub read_only: Vec<String>,
    /// The longest key that the node accepts.
    pub key_bytes_max: u32,
    /// The largest value that the node accepts.
    pub value_bytes_max: u32,
}

/// What a restore did with its entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restored {
    /// Entries that were written.
    pub written: u64,
    /// Entries that were skipped because they had expired.
    pub expired: u64,
    /// Entries that were skipped because their key had a value.
    pub present: u64,
}

impl Restored {
    /// The number of entries, written or skipped.
    #[must_use]
    pub fn total(self) -> u64 {
        self.written + self.expired + self.present
    }
}

impl std::ops::AddAssign for Restored {
    fn add_assign(&mut self, more: Self) {
        self.written += more.written;
        self.expired += more.expired;
        self.present += more.present;
    }
}
