//! The database on a node's disk: the tables and the log of recent writes.

use std::path::{Path, PathBuf};
use std::{fs, io};

use peer_ring_core::id::{NodeId, PartitionId};
use peer_ring_core::key::Partitions;
use peer_ring_core::record::{Record, RecordRef};
use peer_ring_core::storage::{Change, PersistedPlace};

use crate::about::{DatabaseMetadata, DiskFindings, Doubt};
use crate::loader::RecordLocation;
use crate::log::{self, ActiveLog, LogIndex};
use crate::mark::{Mark, MarkFile};
use crate::merge::Merger;
use crate::tables::SharedTables;
use crate::{StorageError, format};

/// The size at which a log file is rotated.
const LOG_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// Disk space reserved for votes: many times what they need.
const RESERVE_BYTES: usize = 1024 * 1024;

/// Records on a disk, in a directory of their own that one node uses at a time.
pub struct Database {
    directory: PathBuf,
    tables: SharedTables,
    /// Started when the first log file needs merging.
    merger: Option<Merger>,
    log: ActiveLog,
    about: Option<DatabaseMetadata>,
    /// The number of log frames written.
    written: u64,
    /// Whether a log was found damaged. The mark, which is up to a second behind, may not show that.
    has_gap: bool,
    mark: Option<MarkFile>,
    /// Why accepted records were lost, if any were. All later writes fail.
    lost: Option<&'static str>,
}

impl Database {
    /// Opens the database in `directory`, creating it if needed.
    ///
    /// # Errors
    /// [`StorageError`] when it cannot be opened, or was not written by this release or an earlier one.
    pub fn open(directory: &Path, partitions: Partitions) -> Result<Self, StorageError> {
        let failed = |source| StorageError::Io { path: directory.to_owned(), source };
        fs::create_dir_all(directory).map_err(failed)?;
        #[cfg(unix)]
        close_to_others(directory);
        let shared = SharedTables::at(directory);
        let tables = shared.open()?;
        let (mut last, mut skips_frames) = (0, tables.has_gap()?);
        for (number, file) in log::files(directory).map_err(failed)? {
            skips_frames |= tables.merge(&file)?;
            last = number;
        }
        // Damage in the last log alone leaves the records as they once were.
        if skips_frames {
            tables.doubt_replicas()?;
        }
        let about = tables.about()?;
        if about.is_none() && !tables.is_empty()? {
            let problem =
                "files are missing: cannot tell which node these records belong to".to_owned();
            return Err(StorageError::Unreadable { directory: directory.to_owned(), problem });
        }
        Ok(Self {
            directory: directory.to_owned(),
            about,
            written: tables.written()?,
            has_gap: tables.has_gap()?,
            tables: shared,
            merger: None,
            log: ActiveLog::after(directory, partitions, last),
            mark: None,
            lost: None,
        })
    }

    /// The database's directory.
    #[must_use]
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Whether there is no record.
    ///
    /// # Errors
    /// [`StorageError`] if the tables cannot be read.
    pub fn is_empty(&self) -> Result<bool, StorageError> {
        self.tables.open()?.is_empty()
    }

    /// Reports how far the node with data identity `id` can trust these records.
    #[must_use]
    pub fn found(&self, id: NodeId) -> DiskFindings {
        let now = DatabaseMetadata::now(id, &self.directory, false);
        let mark = Mark::read(&self.beside("mark"));
        let judge = |about: DatabaseMetadata| match about.judge(&now, mark, self.written) {
            DiskFindings::Whole if self.has_gap => DiskFindings::Doubtful(Doubt::Cut),
            found => found,
        };
        self.about.map_or(DiskFindings::Nothing, judge)
    }

    /// The number of batches that were ever written to it.
    #[must_use]
    pub fn written(&self) -> u64 {
        self.written
    }

    /// A file beside the directory.
    pub(crate) fn beside(&self, extension: &str) -> PathBuf {
        self.directory.with_extension(extension)
    }

    /// Marks the records as belonging to `id`. Discards the persisted replica states unless
    /// `goes_on` is set.
    ///
    /// # Errors
    /// [`StorageError`] if the write fails.
    pub fn begin(
        &mut self,
        id: NodeId,
        is_synced: bool,
        goes_on: bool,
    ) -> Result<(), StorageError> {
        let about = DatabaseMetadata::now(id, &self.directory, is_synced);
        (self.about, self.log.is_padded) = (Some(about), is_synced);
        self.tables.open()?.begin(about, goes_on)?;
        self.has_gap &= goes_on;
        self.reserve();
        self.mark(false, true)?;
        self.sync_parent()
    }

    /// Records the number of written frames in the mark file.
    ///
    /// # Errors
    /// [`StorageError`] if the write fails or the directory is gone. Writes to unlinked files are
    /// lost when the process exits.
    pub(crate) fn mark(&mut self, is_clean: bool, is_synced: bool) -> Result<(), StorageError> {
        if self.about.is_none() {
            return Ok(());
        }
        self.look()?;
        let (path, written) = (self.beside("mark"), self.written);
        let mut write = || {
            if self.mark.is_none() {
                self.mark = Some(MarkFile::open(&path)?);
            }
            let file = self.mark.as_mut().expect("it was opened");
            file.write(Mark { written, is_clean }, is_synced)
        };
        write().map_err(|source| StorageError::Io { path: path.clone(), source })
    }

    /// Closes merged log files and checks that the directory still exists.
    ///
    /// # Errors
    /// If the directory is gone or an earlier sync failed.
    pub(crate) fn look(&mut self) -> Result<(), StorageError> {
        self.log.close_merged();
        if self.about.is_some_and(|about| !about.is_at(&self.directory)) {
            self.lost = Some(
                "it was removed while the node ran: start the node again when `peer-ring wait \
                 --safe-to-stop` says that it may be stopped",
            );
        }
        self.check()
    }

    fn check(&self) -> Result<(), StorageError> {
        let Some(problem) = self.lost else {
            return Ok(());
        };
        let (directory, problem) = (self.directory.clone(), problem.to_owned());
        Err(StorageError::Unreadable { directory, problem })
    }

    /// Reserves space so that votes can be persisted when the disk is full.
    pub(crate) fn reserve(&self) {
        let path = self.beside("reserve");
        if !path.exists() {
            // If this fails, the disk is already full.
            let _ = fs::write(path, vec![1; RESERVE_BYTES]);
        }
    }

    /// Releases the reserved space.
    pub(crate) fn give_room(&self) {
        // It may already have been released.
        let _ = fs::remove_file(self.beside("reserve"));
    }

    /// The persisted state of each replica that has one.
    ///
    /// # Errors
    /// [`StorageError`] if the tables cannot be read.
    pub fn places(&self) -> Result<Vec<(PartitionId, PersistedPlace)>, StorageError> {
        self.tables.open()?.places(self.log.partitions())
    }

    /// Passes each record of `partition` to `take`. Returns the number of damaged records skipped.
    ///
    /// # Errors
    /// [`StorageError`] when the rest cannot be read.
    pub fn read(
        &self,
        partition: PartitionId,
        take: impl FnMut(&[u8], RecordRef<'_>),
    ) -> Result<u64, StorageError> {
        self.tables.open()?.read(self.log.partitions(), partition, take)
    }

    /// Starts indexing the records written to the log. Returns the tables, which hold all other
    /// records.
    pub(crate) fn begin_index(&mut self) -> &SharedTables {
        self.log.index = Some(LogIndex::default());
        &self.tables
    }

    /// The first damage detected since startup.
    pub(crate) fn damage(&self) -> Option<&str> {
        self.tables.damage()
    }

    /// Locates the latest record for this table key.
    pub(crate) fn locate(&self, partition: PartitionId, key: &[u8]) -> RecordLocation {
        let key = [&format::position(self.log.partitions(), partition)[..], key].concat();
        let extent = self.log.index.as_ref().and_then(|index| index.find(&key));
        RecordLocation { key: key.into(), extent }
    }

    /// Reads the latest record for this table key, if the log is indexed.
    pub(crate) fn fetch(&self, partition: PartitionId, key: &[u8]) -> Option<Record> {
        self.locate(partition, key)
            .read(&self.tables)
            .inspect_err(|it| self.tables.note_damage(it))
            .ok()
    }

    /// Writes all these changes, or none.
    pub(crate) fn write(
        &mut self,
        changes: &[Change],
        is_synced: bool,
    ) -> Result<(), StorageError> {
        self.check()?;
        if !changes.is_empty() {
            let appended = self.log.append(self.written + 1, changes);
            appended.map_err(|source| self.failed(source))?;
            self.written += 1;
        }
        if is_synced {
            self.sync()?;
        }
        if self.log.length() > LOG_BYTES_MAX {
            self.merge()?;
        }
        Ok(())
    }

    /// The number of syncs to disk.
    pub(crate) fn syncs(&self) -> u64 {
        self.log.syncs()
    }

    fn sync(&mut self) -> Result<(), StorageError> {
        self.log.sync().map_err(|source| {
            // After a failed sync, the operating system treats the unwritten data as written.
            self.lost = Some(
                "the disk has lost persisted data: start the node again when `peer-ring wait \
                 --safe-to-stop` says that it may be stopped",
            );
            self.failed(source)
        })
    }

    /// Rotates the log and queues the finished file for merging.
    fn merge(&mut self) -> Result<(), StorageError> {
        if self.merger.is_none() {
            let merger = Merger::start(self.tables.clone());
            self.merger = Some(merger.map_err(|source| self.failed(source))?);
        }
        if let (Some(merger), Some(file)) = (&self.merger, self.log.turn()) {
            merger.merge(file, self.written);
        }
        Ok(())
    }

    /// Syncs the log and marks a clean shutdown.
    pub(crate) fn end(&mut self) -> Result<(), StorageError> {
        self.check()?;
        self.log.trim().map_err(|source| self.failed(source))?;
        self.sync()?;
        self.mark(true, true)
    }

    /// Abandons the records on disk, marking them as possibly lacking acknowledged writes.
    ///
    /// # Errors
    /// [`StorageError`] if the records could still be mistaken for complete.
    pub(crate) fn forsake(&mut self) -> Result<(), StorageError> {
        self.close();
        self.give_room();
        let path = self.beside("mark");
        match fs::remove_file(&path) {
            Err(source) if source.kind() != io::ErrorKind::NotFound => {
                Err(StorageError::Io { path, source })
            }
            Ok(()) | Err(_) => self.sync_parent(),
        }
    }

    /// Renames the directory because its records are not this node's. Returns the new path.
    ///
    /// # Errors
    /// [`StorageError`] if the rename or its sync fails.
    pub fn set_aside(mut self) -> Result<PathBuf, StorageError> {
        self.close();
        let names = (1..).map(|number| self.beside(&format!("aside-{number}")));
        let path = names.into_iter().find(|path| !path.exists()).expect("there are many numbers");
        let renamed = fs::rename(&self.directory, &path);
        renamed.map_err(|source| StorageError::Io { path: path.clone(), source })?;
        self.sync_parent().map(|()| path)
    }

    fn close(&mut self) {
        (self.merger, self.mark) = (None, None);
        self.tables.close();
    }

    /// Syncs the parent directory, so that the creation or removal of its entries is durable.
    fn sync_parent(&self) -> Result<(), StorageError> {
        let parent = self.directory.parent().unwrap_or(&self.directory);
        let synced = fs::File::open(parent).and_then(|it| it.sync_all());
        synced.map_err(|source| StorageError::Io { path: parent.to_owned(), source })
    }

    fn failed(&self, source: io::Error) -> StorageError {
        StorageError::Io { path: self.directory.clone(), source }
    }
}

/// Leaves `directory` to its user and its group. Only its user can, and some file systems have no modes.
#[cfg(unix)]
fn close_to_others(directory: &Path) {
    use std::os::unix::fs::PermissionsExt;
    if let Ok(mode) = fs::metadata(directory).map(|it| it.permissions().mode()) {
        let _ = fs::set_permissions(directory, fs::Permissions::from_mode(mode & !0o007));
    }
}
