//! The errors of storage.

use std::error::Error;
use std::io;
use std::path::PathBuf;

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
