//! The tables: all records in sorted order, except those that are still only in the log.

use std::ops::Bound::{Excluded, Included, Unbounded};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use fjall::{Keyspace, KeyspaceCreateOptions, KvSeparationOptions, PersistMode};
use peer_ring_core::id::PartitionId;
use peer_ring_core::key::Partitions;
use peer_ring_core::record::{Record, RecordRef};
use peer_ring_core::storage::PersistedPlace;

use crate::about::DatabaseMetadata;
use crate::{StorageError, format, intact, long_key};

/// The cache size for the blocks that locate a record. The shards cache the values.
const CACHE_BYTES: u64 = 8 * 1024 * 1024;
/// A process may be limited to 1,024 open files, and clients need most of them.
const OPEN_FILES_MAX: usize = 96;
/// Records are ingested already sorted, so they need no memtable space.
const MEMTABLE_BYTES: u64 = 2 * 1024 * 1024;
/// The key that stores the number of merged log frames.
pub(crate) const WRITTEN: &[u8] = b"written";
/// The key that is there if a log lacked a frame before a later one.
pub(crate) const GAP: &[u8] = b"gap";

/// The tables, shared between threads. After a failure they reject writes until they are reopened.
#[derive(Clone)]
pub(crate) struct SharedTables {
    directory: PathBuf,
    open: Arc<Mutex<Option<Arc<Tables>>>>,
    damage: Arc<OnceLock<String>>,
}

impl SharedTables {
    pub fn at(directory: &Path) -> Self {
        Self { directory: directory.to_owned(), open: Arc::default(), damage: Arc::default() }
    }

    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Returns the tables, opening them if needed.
    pub fn open(&self) -> Result<Arc<Tables>, StorageError> {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        Ok(Arc::clone(match &mut *open {
            Some(tables) => tables,
            closed => closed.insert(Tables::open(&self.directory)?.into()),
        }))
    }

    /// Records that the disk has lost data that it had accepted.
    pub fn note_damage(&self, what: &impl ToString) {
        self.damage.get_or_init(|| what.to_string());
    }

    /// The first damage detected since startup.
    pub fn damage(&self) -> Option<&str> {
        self.damage.get().map(String::as_str)
    }

    /// Closes the tables as soon as no thread uses them.
    pub fn close(&self) {
        *self.open.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }
}

pub(crate) struct Tables {
    pub directory: PathBuf,
    pub database: fjall::Database,
    pub records: Keyspace,
    pub places: Keyspace,
    pub about: Keyspace,
}

impl Tables {
    /// Opens the tables in `directory`, creating them if needed.
    fn open(directory: &Path) -> Result<Self, StorageError> {
        let damaged =
            |problem| StorageError::Unreadable { directory: directory.to_owned(), problem };
        if let Some(file) = intact::missing_file(directory) {
            return Err(damaged(format!("{} is missing", file.display())));
        }
        let builder = fjall::Database::builder(directory).max_cached_files(Some(OPEN_FILES_MAX));
        let database = builder.cache_size(CACHE_BYTES).worker_threads(1).open();
        let database = database.map_err(|source| failed(directory, source))?;
        let names = database.list_keyspace_names();
        let has = |name: &str| names.iter().any(|it| **it == *name);
        // The keyspace `about` is made last.
        if has("about") && !has("records") {
            return Err(damaged("the files of the records are missing".to_owned()));
        }
        let open = || {
            let plain = || KeyspaceCreateOptions::default().max_memtable_size(MEMTABLE_BYTES);
            let separated = || plain().with_kv_separation(Some(KvSeparationOptions::default()));
            Ok(Self {
                directory: directory.to_owned(),
                records: database.keyspace("records", separated)?,
                places: database.keyspace("places", plain)?,
                about: database.keyspace("about", plain)?,
                database,
            })
        };
        open().map_err(|source| failed(directory, source))
    }

    /// The record under `key`; `None` when there is none, or it is damaged.
    pub fn record(&self, key: &[u8]) -> Result<Option<Record>, StorageError> {
        let found = self.records.get(long_key::stored_key(key));
        Ok(found.map_err(|source| self.failed(source))?.and_then(|bytes| {
            let (_, bytes) = long_key::original(key, &bytes)?;
            Some(format::decode_record(key, bytes)?.to_record())
        }))
    }

    /// The number of log frames merged into the tables.
    pub fn written(&self) -> Result<u64, StorageError> {
        let bytes = self.about.get(WRITTEN).map_err(|source| self.failed(source))?;
        let written = bytes.and_then(|bytes| Some(u64::from_le_bytes(*bytes.first_chunk()?)));
        Ok(written.unwrap_or_default())
    }

    /// Whether a log was damaged since the records last got an owner.
    pub fn has_gap(&self) -> Result<bool, StorageError> {
        self.about.contains_key(GAP).map_err(|source| self.failed(source))
    }

    /// Reads the metadata on the records' owner, if present.
    pub fn about(&self) -> Result<Option<DatabaseMetadata>, StorageError> {
        let bytes =
            self.about.get(DatabaseMetadata::key()).map_err(|source| self.failed(source))?;
        let read = |bytes: fjall::Slice| {
            let problem = "a newer release wrote these records, or they are damaged";
            let (directory, problem) = (self.directory.clone(), problem.to_owned());
            DatabaseMetadata::read(&bytes).ok_or(StorageError::Unreadable { directory, problem })
        };
        bytes.map(read).transpose()
    }

    /// Stores the records' new owner. Discards the persisted replica states unless `goes_on` is
    /// set.
    pub fn begin(&self, about: DatabaseMetadata, goes_on: bool) -> Result<(), StorageError> {
        let write = || {
            let mut batch = self.database.batch().durability(Some(PersistMode::SyncAll));
            if !goes_on {
                batch.remove(&self.about, GAP);
                for place in self.places.iter() {
                    batch.remove(&self.places, place.key()?);
                }
            }
            let (key, bytes) = about.entry();
            batch.insert(&self.about, key, bytes);
            batch.commit()
        };
        write().map_err(|source| self.failed(source))
    }

    /// Whether there is no record.
    pub fn is_empty(&self) -> Result<bool, StorageError> {
        self.records.is_empty().map_err(|source| self.failed(source))
    }

    /// The persisted state of each replica that has one.
    pub fn places(
        &self,
        partitions: Partitions,
    ) -> Result<Vec<(PartitionId, PersistedPlace)>, StorageError> {
        let read = |guard: fjall::Guard| {
            let (key, bytes) = guard.into_inner()?;
            let partition = format::split(partitions, &key).map(|(partition, _)| partition);
            Ok(partition.zip(format::decode_place(&key, &bytes)))
        };
        let places = self.places.iter().map(read).filter_map(Result::transpose);
        places.collect::<fjall::Result<_>>().map_err(|source| self.failed(source))
    }

    /// Passes each record of a partition to `take`. Returns the number of damaged records skipped.
    pub fn read(
        &self,
        partitions: Partitions,
        partition: PartitionId,
        mut take: impl FnMut(&[u8], RecordRef<'_>),
    ) -> Result<u64, StorageError> {
        let begin = Included(format::position(partitions, partition));
        let end = format::end(partitions, partition).map_or(Unbounded, Excluded);
        let mut damaged = 0;
        for guard in self.records.range((begin, end)) {
            let (key, bytes) = guard.into_inner().map_err(|source| self.failed(source))?;
            let entry = long_key::original(&key, &bytes).and_then(|(key, bytes)| {
                Some((format::split(partitions, key)?.1, format::decode_record(key, bytes)?))
            });
            match entry {
                Some((table_key, record)) => take(table_key, record),
                None => damaged += 1,
            }
        }
        Ok(damaged)
    }

    /// Adds the directory to an error.
    pub fn failed(&self, source: fjall::Error) -> StorageError {
        failed(&self.directory, source)
    }
}

fn failed(directory: &Path, source: fjall::Error) -> StorageError {
    StorageError::Database { directory: directory.to_owned(), source }
}
