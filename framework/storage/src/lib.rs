//! Storage: the records of a node on its disk.
//!
//! A node's shards say what is to be kept ([`peer_ring_core::storage`]), and hear when it is. One thread,
//! the [`Keeper`], performs that: whatever waits when it is done with the last is written together, and
//! synced together, to the end of a [log](mod@log). Now and then that is merged into the tables. Records are read
//! at the node's start, and again when a shard needs a value that it has evicted.
//!
//! What lies on the disk is told in [`mod@format`]. The [`Database`] says at the start how far it can be
//! believed: a node whose process was killed goes on as the one that it was; one whose machine lost power,
//! or whose directory is a copy, has records that may be old, and compares them with the others'.

mod about;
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

pub use about::{Doubt, Found};
pub use database::Database;
pub use keeper::{Desk, Keeper, Reliance, Report};
pub use shown::Shown;

/// How often records are synced that are kept at intervals.
pub const SYNC_EVERY: Duration = Duration::from_secs(1);

/// When the disk has what was written. Whatever is chosen, nothing is acknowledged before the operating
/// system has it, which survives the end of the process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// Before it is acknowledged.
    Always,
    /// A second later at most.
    Interval,
    /// When the operating system sees fit.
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

/// Why records cannot be kept, or read.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    /// The database says no.
    #[error("{}: {}", .directory.display(), said(.source))]
    Database {
        /// Where it is.
        directory: PathBuf,
        /// What it says.
        source: fjall::Error,
    },
    /// The operating system says no.
    #[error("{}: {source}", .path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// Why.
        source: io::Error,
    },
    /// What is there is not what was written.
    #[error("{}: {problem}", .directory.display())]
    Unreadable {
        /// Where the database is.
        directory: PathBuf,
        /// What is wrong.
        problem: String,
    },
}

impl StorageError {
    /// Whether the disk takes nothing, and another time might.
    #[must_use]
    pub fn is_for_want_of_room(&self) -> bool {
        use io::ErrorKind::{PermissionDenied, QuotaExceeded, ReadOnlyFilesystem, StorageFull};
        let kinds = [StorageFull, QuotaExceeded, ReadOnlyFilesystem, PermissionDenied];
        self.io().is_some_and(|io| kinds.contains(&io.kind()))
    }

    /// Whether what is on the disk is wrong, and not the disk or the system.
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
        false => format!("what is there is damaged ({cause})"),
    }
}

fn cause(error: &fjall::Error) -> &(dyn Error + 'static) {
    let mut cause: &(dyn Error + 'static) = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    cause
}
