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

use std::error::Error;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

pub use about::{DiskFindings, Doubt};
pub use database::Database;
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

/// Why records cannot be persisted or read.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    /// The database returned an error.
    #[error("{}: {}", .directory.display(), said(.source))]
    Database {
        /// The database's directory.
        directory: PathBuf,
        /// The cause.
        source: fjall::Error,
    },
    /// An I/O operation failed.
    #[error("{}: {source}", .path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// The data on disk is not what was written.
    #[error("{}: {problem}", .directory.display())]
    Unreadable {
        /// Where the database is.
        directory: PathBuf,
        /// What is wrong.
        problem: String,
    },
}

impl StorageError {
    /// Whether the disk rejects writes now but may accept them later.
    #[must_use]
    pub fn is_for_want_of_room(&self) -> bool {
        use io::ErrorKind::{PermissionDenied, QuotaExceeded, ReadOnlyFilesystem, StorageFull};
        let kinds = [StorageFull, QuotaExceeded, ReadOnlyFilesystem, PermissionDenied];
        self.io().is_some_and(|io| kinds.contains(&io.kind()))
    }

    /// Whether the stored data is damaged, as opposed to a failure of the disk or the system.
    #[must_use]
    pub fn is_damage(&self) -> bool {
        use io::ErrorKind::{AlreadyExists, InvalidData, InvalidInput, NotFound, UnexpectedEof};
        let kinds = [AlreadyExists, InvalidData, InvalidInput, NotFound, UnexpectedEof];
        let is_busy = matches!(self, Self::Database { source: fjall::Error::Locked, .. });
        !is_busy && self.io().is_none_or(|io| kinds.contains(&io.kind()))
    }

    fn io(&self) -> Option<&io::Error> {
        match self {
            Self::Database { source, .. } => cause(source).downcast_ref(),
            Self::Io { source, .. } => Some(source),
            Self::Unreadable { .. } => None,
        }
    }
}

fn said(error: &fjall::Error) -> String {
    let cause = cause(error);
    match cause.is::<io::Error>() {
        true => cause.to_string(),
        false => format!("the stored data is damaged ({cause})"),
    }
}

fn cause(error: &fjall::Error) -> &(dyn Error + 'static) {
    let mut cause: &(dyn Error + 'static) = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    cause
}
