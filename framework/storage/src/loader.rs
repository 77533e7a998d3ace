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

/// The maximum number of concurrent disk reads of a loader.
const THREADS: usize = 4;

/// Threads that read values.
pub(crate) struct Loader {
    /// `None` during shutdown.
    jobs: Option<Sender<(u8, u64, Vec<RecordLocation>)>>,
    threads: Vec<JoinHandle<()>>,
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
        let (sender, jobs) = unbounded::<(u8, u64, Vec<RecordLocation>)>();
        let spawn = |_| {
            let (jobs, tables) = (jobs.clone(), tables.clone());
            let (shown, report) = (Arc::clone(shown), report.clone());
            thread::Builder::new().name("records-load".to_owned()).spawn(move || {
                for (shard, number, wanted) in jobs {
                    let load = |it: RecordLocation| {
                        let read = it.read(&tables);
                        if let Err(error) = &read
                            && error.is_damage()
                        {
                            tables.note_damage(error);
                        }
                        let record = shown.count_load(read)?;
                        Some(Entry { key: it.key.slice(format::POSITION_BYTES..), record })
                    };
                    let records = wanted.into_iter().filter_map(load).collect();
                    report(WriterReport::Loaded(shard, Loaded { number, records }));
                }
            })
        };
        let threads = (0..THREADS).map(spawn).collect::<io::Result<_>>()?;
        Ok(Self { jobs: Some(sender), threads })
    }

    /// Queues the reads for load `number` of `shard`.
    pub fn load(&self, shard: u8, number: u64, wanted: Vec<RecordLocation>) {
        // Panics in the threads have already been reported.
        let _ = self.jobs.as_ref().map(|jobs| jobs.send((shard, number, wanted)));
    }
}

impl Drop for Loader {
    /// Waits for the threads, which keep the tables open.
    fn drop(&mut self) {
        self.jobs = None;
        for thread in self.threads.drain(..) {
            let _ = thread.join();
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
