//! Storage: the records of a node on its disk.
//!
//! A node's shards submit changes to persist ([`peer_ring_core::storage`]) and are notified when
//! that is done. One thread, the [`DiskWriter`], does the writing. After each write it takes all
//! waiting changes, appends them to a [log](mod@log) as one batch, and syncs them together. The log
//! is merged into the tables from time to time. Records are read at startup, and again when a shard
//! needs a value that it has evicted.
//!
//! [`mod@format`] describes the on-disk format. At startup the [`Database`] reports how far it can
//! be trusted. A node whose process was killed keeps its identity. If the machine lost power or the
//! directory is a copy, the records may be stale, and the node compares them with those of the
//! other owners.

mod about;
mod aside;
mod database;
mod error;
pub mod format;
mod intact;
mod keeper;
mod loader;
mod log;
mod long_key;
mod mark;
mod merge;
mod pending;
mod shown;
mod tables;

use std::time::Duration;

pub use about::{DiskFindings, Doubt};
pub use database::Database;
pub use error::StorageError;
pub use keeper::{DiskWriter, Reliance, WriteQueue, WriterReport};
pub use shown::StorageStatus;

/// How often records are synced under [`Durability::Interval`].
pub const SYNC_EVERY: Duration = Duration::from_secs(1);

/// When writes are synced to disk. In every mode a write reaches the operating system before it is
/// acknowledged, so it survives a process crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// Before the write is acknowledged.
    Always,
    /// Within one second.
    Interval,
    /// When the operating system decides to.
    Never,
}

impl Durability {
    /// What a shard waits for before it answers.
    #[must_use]
    pub fn awaited(self) -> peer_ring_core::storage::Durability {
        match self {
            Self::Always => peer_ring_core::storage::Durability::Synced,
            Self::Interval | Self::Never => peer_ring_core::storage::Durability::Written,
        }
    }
}
