//! Merges a log file into the tables as one sorted batch.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::fs;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::path::{Path, PathBuf};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, unbounded};
use fjall::PersistMode;
use peer_ring_core::record::{Record, RecordRef};
use peer_ring_core::replica::Watermarks;
use peer_ring_core::wiring::{ShelfKey, after_gap};

use crate::log::{self, LogEntry, LogEntryKind};
use crate::tables::{GAP, SharedTables, Tables, WRITTEN};
use crate::{StorageError, format, long_key};

/// The delay before a failed merge is retried.
const PAUSE: Duration = Duration::from_secs(5);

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

/// The net effect of a log file.
#[derive(Default)]
struct NetChanges<'a> {
    /// The number of entries read.
    count: usize,
    /// The last record for each key, with its entry number; `None` if it was removed.
    records: HashMap<&'a [u8], (usize, Option<&'a [u8]>)>,
    places: BTreeMap<&'a [u8], &'a [u8]>,
    /// The cleared key ranges by start key, each with its entry number and end key.
    cleared: BTreeMap<&'a [u8], (usize, &'a [u8])>,
}

impl<'a> NetChanges<'a> {
    fn take(&mut self, entry: LogEntry<'a>) {
        let LogEntry { kind, key, value } = entry;
        self.count += 1;
        match kind {
            LogEntryKind::Record => drop(self.records.insert(key, (self.count, Some(value)))),
            LogEntryKind::Removed => drop(self.records.insert(key, (self.count, None))),
            LogEntryKind::Place => drop(self.places.insert(key, value)),
            LogEntryKind::Cleared => drop(self.cleared.insert(key, (self.count, value))),
        }
    }

    /// Drops the records whose range was cleared after they were written.
    fn clear(&mut self) {
        if self.cleared.is_empty() {
            return;
        }
        let cleared = &self.cleared;
        self.records.retain(|key, (said, _)| {
            let before = cleared.range::<[u8], _>((Unbounded, Included(*key))).next_back();
            !before.is_some_and(|(_, (at, end))| at > said && (end.is_empty() || key < end))
        });
    }
}

impl Tables {
    /// Merges a log file and removes it. A file with an unreadable part is renamed instead. Returns whether it has
    /// taken frames that come after a missing one.
    pub fn merge(&self, file: &Path) -> Result<bool, StorageError> {
        let io = |source| StorageError::Io { path: file.to_owned(), source };
        let bytes = fs::read(file).map_err(io)?;
        let mut outcome = NetChanges::default();
        let written = self.written()?;
        let Some(read) = log::read(&bytes, written, |entry| outcome.take(entry)) else {
            let problem = format!("a newer release wrote {}", file.display());
            return Err(StorageError::Unreadable { directory: self.directory.clone(), problem });
        };
        outcome.clear();
        let has_gap = read.skips || !read.is_whole && log::has_frame_after(&bytes, read.last);
        self.take(&outcome, read.last, has_gap).map_err(|source| self.failed(source))?;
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
            if let Some(own) = own.filter(|it| *it == Watermarks::KEY || ShelfKey::is_of_estate(it))
                && let Some(Record { freshness, value: Some(value) }) = self.record(&key)?
                && let Some(value) = after_gap(own, &value)
            {
                let mut entry = key.to_vec();
                format::put_record(&mut entry, 0, RecordRef { freshness, value: Some(&value) });
                states.push((key.len(), entry));
            }
        }
        let mut outcome = NetChanges::default();
        for (key, value) in states.iter().map(|(at, entry)| entry.split_at(*at)) {
            outcome.take(LogEntry { kind: LogEntryKind::Record, key, value });
        }
        self.take(&outcome, self.written()?, true).map_err(|source| self.failed(source))
    }

    /// Applies the outcome of a log file whose last frame has the number `last`.
    fn take<'a>(&self, outcome: &NetChanges<'a>, last: u64, has_gap: bool) -> fjall::Result<()> {
        let NetChanges { records, places, cleared, .. } = outcome;
        let stored = |(key, (_, record)): (&&'a [u8], &(usize, Option<&'a [u8]>))| {
            (long_key::stored_key(key), record.map(|it| long_key::stored_value(key, it)))
        };
        let mut sorted: Vec<_> = records.iter().map(stored).collect();
        for (begin, (_, end)) in cleared {
            let end = if end.is_empty() { Unbounded } else { Excluded(*end) };
            for guard in self.records.range::<&[u8], _>((Included(*begin), end)) {
                sorted.push((guard.key()?.to_vec().into(), None));
            }
        }
        // The sort is stable, so a record that was written after the removal stays.
        sorted.sort_by(|(one, _), (other, _)| one.cmp(other));
        sorted.dedup_by(|(one, _), (other, _)| one == other);
        let mut ingestion = self.records.start_ingestion()?;
        for (key, value) in sorted {
            match value {
                Some(value) => ingestion.write(&*key, &*value)?,
                None => ingestion.write_tombstone(&*key)?,
            }
        }
        ingestion.finish()?;
        // fjall syncs the files of large values, but not the directory that names them.
        fs::File::open(self.records.path().join("blobs"))?.sync_all()?;
        // If this batch is not committed, the file is merged again, which is idempotent.
        let mut batch = self.database.batch().durability(Some(PersistMode::SyncAll));
        for (key, value) in places {
            batch.insert(&self.places, *key, *value);
        }
        if has_gap {
            batch.insert(&self.about, GAP, []);
        }
        batch.insert(&self.about, WRITTEN, last.to_le_bytes());
        batch.commit()
    }
}

#[cfg(test)]
mod tests {
    use peer_ring_core::id::{NodeId, PartitionId};
    use peer_ring_core::key::Partitions;
    use peer_ring_core::record::Freshness;
    use peer_ring_core::storage::Change;

    use super::*;

    #[test]
    fn nothing_is_merged_before_what_was_written_before_it() {
        let folder = tempfile::tempdir().unwrap();
        let mut log = log::ActiveLog::after(folder.path(), Partitions::default(), 0);
        let [first, second] = [1, 2].map(|number| {
            log.append(number, &[Change::Cleared(PartitionId(0))]).unwrap();
            log.turn().unwrap()
        });
        // The first cannot be read for now.
        fs::rename(&first, first.with_extension("away")).unwrap();
        fs::create_dir(&first).unwrap();
        let merger = Merger::start(SharedTables::at(folder.path())).unwrap();
        merger.merge(first, 1);
        merger.merge(second.clone(), 2);
        drop(merger);
        assert!(second.exists());
    }

    #[test]
    fn replicas_are_in_doubt_for_good_only_if_a_file_follows_the_damaged_one() {
        let (partitions, partition) = (Partitions::default(), PartitionId(7));
        let state = Watermarks::NONE.encode();
        let estate = [&[1, 0, 0, 0, 0, 2][..], &[0; 20], &state].concat().into();
        let found = [(&b""[..], state.clone()), (&[0, 1, 0], estate), (b"a record", state)];
        let changes = found.clone().map(|(key, value)| {
            let record = Record { freshness: Freshness::NONE, value: Some(value) };
            Change::Record { partition, key: key.into(), record }
        });
        for has_next_file in [false, true] {
            let folder = tempfile::tempdir().unwrap();
            let directory = folder.path().join("records");
            let open = || crate::Database::open(&directory, partitions).unwrap();
            open().begin(NodeId(1), false, false).unwrap();
            let mut log = log::ActiveLog::after(&directory, partitions, 0);
            log.append(1, &changes).unwrap();
            log.turn().unwrap();
            (2..=3).for_each(|number| log.append(number, &changes).unwrap());
            let damaged = log.turn().unwrap();
            if has_next_file {
                log.append(4, &changes[..1]).unwrap();
                log.turn().unwrap();
            }
            let mut bytes = fs::read(&damaged).unwrap();
            bytes[2] ^= 1;
            fs::write(damaged, bytes).unwrap();

            // The node is killed before its first write.
            open().begin(NodeId(2), false, false).unwrap();
            let mut values = Vec::new();
            open().read(partition, |_, it| values.push(it.value.unwrap().to_vec())).unwrap();
            let [state, estate, record] = found.clone().map(|(_, value)| value);
            let doubted = |key: &[u8], value: bytes::Bytes| match has_next_file {
                true => after_gap(key, &value).filter(|it| *it != value).unwrap(),
                false => value,
            };
            assert_eq!(values, [doubted(b"", state), doubted(&[0, 1, 0], estate), record]);
        }
    }
}
