//! Reads evicted values on dedicated threads, so that no write waits for a read.

use std::io;
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use bytes::Bytes;
use crossbeam_channel::{Sender, unbounded};
use peer_ring_core::peer::Entry;
use peer_ring_core::record::Record;
use peer_ring_core::storage::Loaded;

use crate::log::Extent;
use crate::tables::SharedTables;
use crate::{StorageError, StorageStatus, WriterReport, format};

/// The maximum number of concurrent disk reads.
const THREADS: usize = 4;
/// A load lets others pass after so many reads, so that no command waits for whole pages of a transfer.
const READS_IN_A_TURN: usize = 8;

/// Threads that read values.
pub(crate) struct Loader {
    /// `None` ends a thread.
    jobs: Sender<Option<Job>>,
    threads: Vec<JoinHandle<()>>,
}

/// A load that has reads left.
struct Job {
    shard: u8,
    loaded: Loaded,
    wanted: std::vec::IntoIter<RecordLocation>,
}

/// A record that is to be read.
pub(crate) struct RecordLocation {
    /// Its position and its table key.
    pub key: Bytes,
    /// The record's location in the log. `None` if it is in the tables.
    pub extent: Option<Extent>,
}

impl Loader {
    pub fn start(
        tables: &SharedTables,
        shown: &Arc<StorageStatus>,
        report: &(impl Fn(WriterReport) + Clone + Send + 'static),
    ) -> io::Result<Self> {
        let (jobs, queue) = unbounded::<Option<Job>>();
        let mut loader = Self { jobs, threads: Vec::new() };
        for _ in 0..THREADS {
            let (jobs, queue, tables) = (loader.jobs.clone(), queue.clone(), tables.clone());
            let (shown, report) = (Arc::clone(shown), report.clone());
            let run = move || {
                while let Ok(Some(mut job)) = queue.recv() {
                    job.take_turn(&tables, &shown);
                    while job.wanted.len() > 0 && queue.is_empty() {
                        job.take_turn(&tables, &shown);
                    }
                    match job.wanted.len() {
                        0 => report(WriterReport::Loaded(job.shard, job.loaded)),
                        _ => _ = jobs.send(Some(job)),
                    }
                }
            };
            loader.threads.push(thread::Builder::new().name("records-load".to_owned()).spawn(run)?);
        }
        Ok(loader)
    }

    /// Queues the reads for load `number` of `shard`.
    pub fn load(&self, shard: u8, number: u64, wanted: Vec<RecordLocation>) {
        let loaded = Loaded { number, records: Vec::new() };
        // Panics in the threads have already been reported.
        let _ = self.jobs.send(Some(Job { shard, loaded, wanted: wanted.into_iter() }));
    }
}

impl Drop for Loader {
    /// Waits for the threads, which keep the tables open.
    fn drop(&mut self) {
        self.threads.iter().for_each(|_| _ = self.jobs.send(None));
        for thread in self.threads.drain(..) {
            let _ = thread.join();
        }
    }
}

impl Job {
    fn take_turn(&mut self, tables: &SharedTables, shown: &StorageStatus) {
        for location in self.wanted.by_ref().take(READS_IN_A_TURN) {
            let read = location.read(tables);
            if let Err(error) = &read
                && error.is_damage()
            {
                tables.note_damage(error);
            }
            let key = location.key.slice(format::POSITION_BYTES..);
            self.loaded.records.extend(shown.count_load(read).map(|record| Entry { key, record }));
        }
    }
}

impl RecordLocation {
    pub fn read(&self, tables: &SharedTables) -> Result<Record, StorageError> {
        let directory = || tables.directory().to_owned();
        let logged = self.extent.as_ref().map_or(Ok(None), Extent::read);
        let record =
            match logged.map_err(|source| StorageError::Io { path: directory(), source })? {
                Some(bytes) => format::decode_record(&self.key, &bytes).map(|it| it.to_record()),
                None => tables.open()?.record(&self.key)?,
            };
        record.ok_or_else(|| {
            let problem = "a record is damaged or missing".to_owned();
            StorageError::Unreadable { directory: directory(), problem }
        })
    }
}
