//! Merges a log file into the tables as one sorted batch.
//!
//! A large file is merged one slice of the positions at a time, so only that slice is in memory. It is read whole for the
//! first slice, and for each later one where that has entries.

mod slice;
mod stretches;

use std::collections::VecDeque;
use std::fs::{self, File};
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::path::{Path, PathBuf};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, unbounded};
use fjall::PersistMode;
use peer_ring_core::record::{Record, RecordRef};
use peer_ring_core::replica::Watermarks;
use peer_ring_core::storage::{MetadataKey, after_gap};

use crate::log::{self, LogEntry, LogEntryKind};
use crate::tables::{GAP, SharedTables, Tables, WRITTEN};
use crate::{StorageError, format};
use slice::Slice;
use stretches::Stretches;

/// The delay before a failed merge is retried.
const PAUSE: Duration = Duration::from_secs(5);
/// The part of a file that one slice has, if its records are spread evenly.
const SLICE_BYTES: u64 = 8 * 1024 * 1024;

/// A thread that merges each log file once it is finished.
pub(crate) struct Merger {
    /// `None` during shutdown.
    files: Option<Sender<(PathBuf, u64)>>,
    thread: Option<JoinHandle<()>>,
}

impl Merger {
    /// Merges into these tables.
    pub fn start(tables: SharedTables) -> std::io::Result<Self> {
        let (sender, files) = unbounded();
        let run = move || run(&tables, &files);
        let thread = thread::Builder::new().name("records-merge".to_owned()).spawn(run)?;
        Ok(Self { files: Some(sender), thread: Some(thread) })
    }

    /// Queues `file`, whose last frame has the number `last`. Files are merged in order.
    pub fn merge(&self, file: PathBuf, last: u64) {
        // If the thread is gone, the file is merged at the next start.
        let _ = self.files.as_ref().map(|files| files.send((file, last)));
    }
}

impl Drop for Merger {
    /// Stops the thread after the file that is being merged. The next start merges the others.
    fn drop(&mut self) {
        self.files = None;
        if let Some(thread) = self.thread.take() {
            // A panic in the thread has already been reported.
            let _ = thread.join();
        }
    }
}

fn run(tables: &SharedTables, files: &Receiver<(PathBuf, u64)>) {
    let mut waiting = VecDeque::new();
    loop {
        let next = match waiting.is_empty() {
            true => files.recv().map_err(|_| RecvTimeoutError::Disconnected),
            false => files.recv_timeout(PAUSE),
        };
        match next {
            Ok(file) => waiting.push_back(file),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
        while let Some((file, last)) = waiting.front() {
            if let Err(error) = merge(tables, file, *last) {
                tracing::warn!(%error, file = %file.display(), "a log cannot be merged yet, and still uses disk space");
                tables.close();
                break;
            }
            waiting.pop_front();
        }
    }
}

/// Merges what is left of a file. If frames are missing, the tables' frame count stays behind, so
/// that the next start does not trust the tables.
fn merge(shared: &SharedTables, file: &Path, last: u64) -> Result<(), StorageError> {
    let tables = shared.open()?;
    if !matches!(file.try_exists(), Ok(false)) {
        tables.merge(file)?;
    }
    if tables.written()? < last {
        shared.note_damage(&format!("{} was changed, cut or removed", file.display()));
    }
    Ok(())
}

impl Tables {
    /// Merges a log file and removes it. A file with an unreadable part is renamed instead. Returns whether it has
    /// taken frames that come after a missing one.
    pub fn merge(&self, file: &Path) -> Result<bool, StorageError> {
        let io = |source| StorageError::Io { path: file.to_owned(), source };
        let unreadable = |what: &str| StorageError::Unreadable {
            directory: self.directory.clone(),
            problem: format!("{what} {}", file.display()),
        };
        let bytes = fs::metadata(file).map_err(io)?.len();
        let (count, written) = (bytes.div_ceil(SLICE_BYTES).max(1), self.written()?);
        let (opened, mut stretches) = (File::open(file).map_err(io)?, Stretches::default());
        let mut slice = Slice::with_capacity(bytes.min(SLICE_BYTES).try_into().unwrap_or(0));
        let read = slice.read_first(count, (&opened, written), &mut stretches).map_err(io)?;
        let read = read.ok_or_else(|| unreadable("a newer release wrote"))?;
        let has_gap = read.skips
            || !read.is_whole && log::has_frame_after(&fs::read(file).map_err(io)?, read.last);
        // A large frame is in memory as a whole anyway, and may have entries of every slice.
        let step = stretches.longest().div_ceil(SLICE_BYTES).max(1);
        let mut others = (1..count).step_by(step.try_into().unwrap_or(usize::MAX));
        let next = |slice: &mut Slice| match others.next() {
            Some(index) => {
                let indices = index..count.min(index + step);
                match slice.read_later((indices, count), &opened, &stretches).map_err(io)? {
                    true => Ok(true),
                    false => Err(unreadable("the disk gives different contents for")),
                }
            }
            None => Ok(false),
        };
        self.take(slice, next, read.last, has_gap)?;
        if read.is_whole {
            return fs::remove_file(file).map(|()| read.skips).map_err(io);
        }
        let rest = file.with_extension("torn");
        tracing::warn!(file = %rest.display(), "a log does not end with what was acknowledged last, or is damaged");
        fs::rename(file, rest).map(|()| read.skips).map_err(io)
    }

    /// Rewrites the state of each replica for records that include frames [after a missing one](after_gap).
    pub fn doubt_replicas(&self) -> Result<(), StorageError> {
        let mut states = Vec::new();
        for guard in self.records.iter() {
            let key = guard.key().map_err(|source| self.failed(source))?;
            let own = key.get(format::POSITION_BYTES..);
            if let Some(own) = own.filter(|it| *it == Watermarks::KEY || MetadataKey::matches(it))
                && let Some(Record { freshness, value: Some(value) }) = self.record(&key)?
                && let Some(value) = after_gap(own, &value)
            {
                let mut entry = key.to_vec();
                format::put_record(&mut entry, 0, RecordRef { freshness, value: Some(&value) });
                states.push((key.len(), entry));
            }
        }
        let mut slice = Slice::default();
        for (key, value) in states.iter().map(|(at, entry)| entry.split_at(*at)) {
            slice.add(LogEntry { kind: LogEntryKind::Record, key, value });
        }
        self.take(slice, |_| Ok(false), self.written()?, true)
    }

    /// Applies all slices of a log file whose last frame has the number `last`, or none. `next` reads the next one, and
    /// says whether there is one.
    fn take(
        &self,
        mut slice: Slice,
        mut next: impl FnMut(&mut Slice) -> Result<bool, StorageError>,
        last: u64,
        has_gap: bool,
    ) -> Result<(), StorageError> {
        let failed = |source| self.failed(source);
        let mut ingestion = self.records.start_ingestion().map_err(failed)?;
        let mut batch = self.database.batch().durability(Some(PersistMode::SyncAll));
        loop {
            for (begin, end) in slice.cleared() {
                for guard in self.records.range((Included(begin), end.map_or(Unbounded, Excluded)))
                {
                    slice.remove_stored(&guard.key().map_err(failed)?);
                }
            }
            for (key, value) in slice.net_changes() {
                let written = match value {
                    Some(value) => ingestion.write(key, value),
                    None => ingestion.write_tombstone(key),
                };
                written.map_err(failed)?;
            }
            slice.places.iter().for_each(|(key, value)| batch.insert(&self.places, key, value));
            if !next(&mut slice)? {
                break;
            }
        }
        ingestion.finish().map_err(failed)?;
        // fjall syncs the files of large values, but not the directory that names them.
        let blobs = File::open(self.records.path().join("blobs"));
        blobs.and_then(|it| it.sync_all()).map_err(|source| failed(source.into()))?;
        // If this batch is not committed, the file is merged again, which is idempotent.
        if has_gap {
            batch.insert(&self.about, GAP, []);
        }
        batch.insert(&self.about, WRITTEN, last.to_le_bytes());
        batch.commit().map_err(failed)
    }
}

#[cfg(test)]
mod tests {
    use peer_ring_core::id::PartitionId;
    use peer_ring_core::key::Partitions;
    use peer_ring_core::storage::Change;

    use super::*;
    use crate::log::ActiveLog;

    #[test]
    fn the_tables_remember_that_a_frame_was_missing_before_a_later_one() {
        for (second, has_gap) in [(2, false), (3, true)] {
            let folder = tempfile::tempdir().unwrap();
            let tables = SharedTables::at(&folder.path().join("tables")).open().unwrap();
            let mut log = ActiveLog::after(folder.path(), Partitions::default(), 0);
            for number in [1, second] {
                log.append(number, &[Change::Cleared(PartitionId(0))]).unwrap();
            }
            assert_eq!(tables.merge(&log.turn().unwrap()).unwrap(), has_gap);
            assert_eq!(tables.has_gap().unwrap(), has_gap);
        }
    }
}
