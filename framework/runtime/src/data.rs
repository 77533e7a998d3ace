//! A node's data directory, which holds its identity and its votes.
//!
//! A file lock ensures that only one node uses a directory at a time. The state is one small file
//! that is rewritten whole: written under another name, synced, then renamed. A crash at any moment
//! leaves either the old file or the new one. A file that is torn, damaged or from a newer release
//! is never treated as missing: a node that forgot its votes but kept its identity could help to
//! reach two conflicting decisions. The directory also holds the records, and a marker file
//! that shows which partitions had any.

mod loss;
mod persister;
pub mod previous_run;
mod records;

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use peer_ring_core::identity::PersistedIdentity;
use peer_ring_core::reconfiguration::paxos;
use peer_ring_proto::kept::{self, KeptError};
use peer_ring_storage::StorageError;
use thiserror::Error;

pub(crate) use persister::{Persister, Slot};
pub(crate) use records::OpenedDatabase;
pub use records::WhenFull;

const LOCK: &str = "lock";
const KEPT: &str = "node.kept";
const DRAFT: &str = "node.kept.new";
const HOLDS_RECORDS: &str = "holds-records";

/// The maximum file size that is read: many times the size of the largest possible ring.
const KEPT_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// Why a data directory cannot be used.
#[derive(Debug, Error)]
pub enum DataError {
    /// Another node is using the directory.
    #[error(
        "{}: another node uses this data directory: give each node its own, or stop that one \
         first",
        .directory.display()
    )]
    InUse {
        /// The directory.
        directory: PathBuf,
    },
    /// An I/O operation failed.
    #[error("{}: {source}", .path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// The state file cannot be decoded.
    #[error(
        "{}: {source}: this node does not start without its persisted state; restore the file \
         from a backup, or move the directory away, and the node comes back without data",
        .file.display()
    )]
    Unreadable {
        /// The file.
        file: PathBuf,
        /// What is wrong with it.
        source: KeptError,
    },
    /// The records cannot be read or persisted.
    #[error("the records of this node cannot be used: {source}; {}", advice(.source))]
    Records {
        /// The cause.
        #[from]
        source: StorageError,
    },
    /// The file is larger than any valid state file.
    #[error("{}: {bytes} bytes is too large for a node state file", .file.display())]
    TooLarge {
        /// The file.
        file: PathBuf,
        /// Its size.
        bytes: u64,
    },
}

/// Advice for the operator when the records cannot be used.
fn advice(error: &StorageError) -> &'static str {
    match error.is_for_want_of_room() {
        true => "the node can start once the disk accepts writes again",
        false => "move them away, and the node starts and recovers its data from its peers",
    }
}

/// A data directory, locked for this node until the value is dropped.
#[derive(Debug)]
pub(crate) struct DataDirectory {
    path: PathBuf,
    #[expect(dead_code, reason = "locked while it is open")]
    lock: File,
}

impl DataDirectory {
    /// Locks the directory, creating it if needed.
    pub fn open(path: &Path) -> Result<Self, DataError> {
        let failed = |source| DataError::Io { path: path.to_owned(), source };
        create_durably(path).map_err(failed)?;
        let mut options = OpenOptions::new();
        let lock = options.create(true).truncate(false).write(true).open(path.join(LOCK));
        let lock = lock.map_err(failed)?;
        match lock.try_lock() {
            Ok(()) => Ok(Self { path: path.to_owned(), lock }),
            Err(TryLockError::WouldBlock) => Err(DataError::InUse { directory: path.to_owned() }),
            Err(TryLockError::Error(source)) => Err(failed(source)),
        }
    }

    /// The directory's path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The marker that shows whether the node holds records.
    pub fn marker(&self) -> Marker {
        Marker(self.path.join(HOLDS_RECORDS))
    }

    /// Reads the persisted state. Returns `None` if none was ever written.
    pub fn read(&self) -> Result<Option<(PersistedIdentity, paxos::State)>, DataError> {
        let file = self.path.join(KEPT);
        let bytes = match fs::metadata(&file) {
            Ok(found) => found.len(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(source) => return Err(DataError::Io { path: file, source }),
        };
        if bytes > KEPT_BYTES_MAX {
            return Err(DataError::TooLarge { file, bytes });
        }
        let bytes = match fs::read(&file) {
            Ok(bytes) => bytes,
            Err(source) => return Err(DataError::Io { path: file, source }),
        };
        match kept::decode(bytes.into()) {
            Ok(kept) => Ok(Some(kept)),
            Err(source) => Err(DataError::Unreadable { file, source }),
        }
    }

    /// Replaces the persisted state. A failed write leaves the previous state intact.
    pub fn write(&self, who: PersistedIdentity, state: &paxos::State) -> Result<(), DataError> {
        self.replace(&kept::encode(who, state))
            .map_err(|source| DataError::Io { path: self.path.join(KEPT), source })
    }

    fn replace(&self, bytes: &[u8]) -> io::Result<()> {
        let draft = self.path.join(DRAFT);
        let mut file = File::create(&draft)?;
        file.write_all(bytes)?;
        file.sync_all()?;
        fs::rename(&draft, self.path.join(KEPT))?;
        // The rename is durable only after the directory is synced.
        File::open(&self.path)?.sync_all()
    }
}

/// Creates a directory that is closed to other users, and its parents, so that they outlast a power failure.
fn create_durably(path: &Path) -> io::Result<()> {
    let path = std::path::absolute(path)?;
    let new = path.ancestors().take_while(|it| !it.exists()).count();
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    let mut builder = fs::DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(&path)?;
    path.ancestors().skip(1).take(new).try_for_each(|parent| File::open(parent)?.sync_all())
}

/// A flag stored as the presence of a file, which may have details.
#[derive(Debug)]
pub(crate) struct Marker(PathBuf);

impl Marker {
    /// Whether the file exists.
    pub fn is_set(&self) -> bool {
        self.0.exists()
    }

    /// The file's content, if it can be read.
    pub fn details(&self) -> Option<Vec<u8>> {
        fs::read(&self.0).ok()
    }

    /// Writes or removes the file.
    pub fn set(&self, details: Option<&[u8]>) -> io::Result<()> {
        if let Some(details) = details {
            return fs::write(&self.0, details);
        }
        match fs::remove_file(&self.0) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            Ok(()) | Err(_) => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use peer_ring_core::id::{NodeId, Seat};
    use peer_ring_core::reconfiguration::paxos::{Ballot, State};
    use tempfile::TempDir;

    use super::*;

    const WHO: PersistedIdentity = PersistedIdentity { id: NodeId(1), vote: NodeId(2) };

    fn promise(round: u64) -> State {
        State { promised: Ballot { round, seat: Seat(1) }, ..State::default() }
    }

    fn taken() -> (TempDir, DataDirectory) {
        let folder = tempfile::tempdir().unwrap();
        let directory = DataDirectory::open(&folder.path().join("made/for/it")).unwrap();
        (folder, directory)
    }

    #[test]
    fn what_was_kept_last_is_there_again() {
        let (_folder, directory) = taken();
        assert_eq!(directory.read().unwrap(), None, "nothing ever was");
        directory.write(WHO, &promise(1)).unwrap();
        directory.write(WHO, &promise(2)).unwrap();
        let path = directory.path().to_owned();
        drop(directory);
        let again = DataDirectory::open(&path).unwrap();
        assert_eq!(again.read().unwrap(), Some((WHO, promise(2))));
    }

    #[test]
    fn a_marker_is_there_until_it_is_taken_away() {
        let (_folder, directory) = taken();
        let marker = directory.marker();
        for is_set in [false, true, true, false, false] {
            marker.set(is_set.then_some(&[])).unwrap();
            assert_eq!(directory.marker().is_set(), is_set);
        }
    }

    #[test]
    fn a_directory_is_one_nodes_at_a_time() {
        let (_folder, directory) = taken();
        let path = directory.path().to_owned();
        let refused = DataDirectory::open(&path).unwrap_err();
        assert!(matches!(refused, DataError::InUse { .. }), "{refused}");
        assert!(refused.to_string().contains("another node uses this data directory"));
        drop(directory);
        assert!(DataDirectory::open(&path).is_ok());
    }

    #[test]
    fn a_file_that_is_not_whole_is_named_and_never_taken_for_none() {
        let (_folder, directory) = taken();
        directory.write(WHO, &promise(1)).unwrap();
        let file = directory.path().join(KEPT);
        let whole = fs::read(&file).unwrap();
        let mut damaged = whole.clone();
        damaged[20] ^= 1;
        let mut newer = whole[..whole.len() - 8].to_vec();
        newer[14] = peer_ring_proto::kept::VERSION + 1;
        newer.extend(xxhash_rust::xxh3::xxh3_64(&newer).to_le_bytes());
        for broken in [&whole[..whole.len() / 2], &[], &damaged, &newer] {
            fs::write(&file, broken).unwrap();
            let said = directory.read().unwrap_err().to_string();
            assert!(said.starts_with(file.to_str().unwrap()), "{said}");
            assert!(said.contains("does not start without"), "{said}");
        }
    }

    #[test]
    fn a_draft_that_a_crash_left_is_no_file() {
        let (_folder, directory) = taken();
        fs::write(directory.path().join(DRAFT), b"half a").unwrap();
        assert_eq!(directory.read().unwrap(), None);
        directory.write(WHO, &promise(1)).unwrap();
        assert_eq!(directory.read().unwrap(), Some((WHO, promise(1))));
    }

    #[test]
    fn a_directory_that_cannot_be_made_is_named() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let said = DataDirectory::open(&file.path().join("x")).unwrap_err().to_string();
        assert!(said.starts_with(file.path().to_str().unwrap()), "{said}");
    }
}
