//! Persists records on a dedicated thread, because a disk can be slow or fail.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, unbounded};
use peer_ring_core::storage::{Load, Loaded, Order};

use crate::loader::Loader;
use crate::pending::PendingBatch;
use crate::{Database, Durability, SYNC_EVERY, StorageError, StorageStatus, aside};

/// The limit on orders written in one batch.
const TOGETHER_MAX: usize = 4_096;
/// The delay before a failed write is retried. It doubles up to `PAUSE_MAX`.
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// How long an order that nobody waits for may wait for others.
const LINGER_MAX: Duration = Duration::from_millis(10);

enum WriterJob {
    Keep(u8, Order),
    KeepSoon(u8, Order),
    Hurry,
    Load(u8, Load),
    End,
}

/// The queue through which shards submit changes to persist. It never blocks.
#[derive(Clone)]
pub struct WriteQueue(Sender<WriterJob>);

impl WriteQueue {
    /// Queues `order` to be persisted for `shard`.
    pub fn put(&self, shard: u8, order: Order) {
        // A stopped keeper persists nothing, and so confirms nothing.
        let _ = self.0.send(WriterJob::Keep(shard, order));
    }

    /// The same for an order that nobody waits for. It may linger for a moment, to share the next one's sync.
    pub fn put_lingering(&self, shard: u8, order: Order) {
        let _ = self.0.send(WriterJob::KeepSoon(shard, order));
    }

    /// Ends the lingering of all orders.
    pub fn hurry(&self) {
        let _ = self.0.send(WriterJob::Hurry);
    }

    /// Queues a read of evicted values for `shard`. It runs after the shard's earlier orders are
    /// written.
    pub fn load(&self, shard: u8, load: Load) {
        let _ = self.0.send(WriterJob::Load(shard, load));
    }
}

/// A keeper's report to its node.
#[derive(Debug)]
pub enum WriterReport {
    /// The shard with this index has its orders persisted up to this number.
    Persisted(u8, u64),
    /// A load for the shard with this index has completed.
    Loaded(u8, Loaded),
    /// Whether the disk rejects writes or has lost data, so that its copies cannot be relied on.
    Unkept(bool),
}

/// How much a node relies on its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reliance {
    /// If the disk fills up, its records stay unchanged and the node continues in memory.
    BestEffort,
    /// Nothing is acknowledged while the disk rejects writes.
    Writes,
    /// Like `Writes`, and evicted values are read from the disk.
    WritesAndReads,
}

/// A thread that persists records.
pub struct DiskWriter {
    desk: WriteQueue,
    shown: Arc<StorageStatus>,
    thread: Option<JoinHandle<()>>,
}

impl DiskWriter {
    /// Starts a thread that calls `first` with the database, then persists the queued orders in
    /// sequence. Failed writes are retried forever, unless `reliance` allows giving up the disk.
    ///
    /// # Errors
    /// If a thread cannot be spawned.
    pub fn start(
        mut database: Database,
        durability: Durability,
        reliance: Reliance,
        first: impl FnOnce(&Database, &WriteQueue) + Send + 'static,
        report: impl Fn(WriterReport) + Clone + Send + 'static,
    ) -> io::Result<Self> {
        let (sender, jobs) = unbounded();
        let shown = Arc::<StorageStatus>::default();
        shown.written.store(database.written(), Ordering::Relaxed);
        let shows = Arc::clone(&shown);
        let (desk, own) = (WriteQueue(sender.clone()), WriteQueue(sender));
        let loads = reliance == Reliance::WritesAndReads;
        let start_loaders = || -> io::Result<_> {
            let tables = database.begin_index();
            Ok([Loader::start(tables, &shown, &report)?, Loader::start(tables, &shown, &report)?])
        };
        let loaders = loads.then(start_loaders).transpose()?;
        let run = move || {
            first(&database, &own);
            let work = WriterState {
                database: Some(database),
                durability,
                may_give_up: reliance == Reliance::BestEffort,
                loaders,
                loads: Vec::new(),
                jobs,
                is_over: false,
                pending: PendingBatch::default(),
                numbers: BTreeMap::new(),
                must_sync: false,
                must_mark: false,
                unmarked_since: None,
                shown: shows,
                report,
            };
            work.run();
        };
        let thread = thread::Builder::new().name("records".to_owned()).spawn(run)?;
        Ok(Self { desk, shown, thread: Some(thread) })
    }

    /// The queue through which shards submit changes to persist.
    #[must_use]
    pub fn desk(&self) -> WriteQueue {
        self.desk.clone()
    }

    /// The storage status.
    #[must_use]
    pub fn shown(&self) -> Arc<StorageStatus> {
        Arc::clone(&self.shown)
    }
}

impl Drop for DiskWriter {
    /// Stops the thread after the queued orders are persisted or have failed.
    fn drop(&mut self) {
        // A panic in the thread has already been reported.
        let _ = self.desk.0.send(WriterJob::End);
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

struct WriterState<R> {
    /// `None` once the disk has been given up.
    database: Option<Database>,
    durability: Durability,
    may_give_up: bool,
    jobs: Receiver<WriterJob>,
    is_over: bool,
    pending: PendingBatch,
    /// One for commands, and one for the pages of transfers.
    loaders: Option<[Loader; 2]>,
    /// The loads to start once `pending` is written.
    loads: Vec<(u8, Load)>,
    /// The number of each shard's last pending order.
    numbers: BTreeMap<u8, u64>,
    must_sync: bool,
    must_mark: bool,
    /// The time of the oldest write that is not yet marked, and possibly not synced.
    unmarked_since: Option<Instant>,
    shown: Arc<StorageStatus>,
    report: R,
}

impl<R: Fn(WriterReport)> WriterState<R> {
    fn run(mut self) {
        while !self.is_over {
            self.wait();
            self.take_all();
            self.keep();
            self.load();
            self.report_damage();
        }
        if let Some(mut database) = self.database.take()
            && let Err(error) = database.end()
        {
            tracing::warn!(%error, "cannot mark the records as fully persisted");
        }
    }

    /// Waits for a job, or until a sync or a check of the directory is due.
    fn wait(&mut self) {
        let at = self.unmarked_since.unwrap_or_else(Instant::now) + SYNC_EVERY;
        match self.jobs.recv_deadline(at) {
            Ok(job) => self.linger_from(job),
            Err(RecvTimeoutError::Timeout) => self.must_mark = self.unmarked_since.is_some(),
            Err(RecvTimeoutError::Disconnected) => self.is_over = true,
        }
    }

    /// Takes jobs, up to the first that is urgent.
    fn linger_from(&mut self, first: WriterJob) {
        let (mut next, until) = (Some(first), Instant::now() + LINGER_MAX);
        while let Some(job) = next {
            let lingers = matches!(job, WriterJob::KeepSoon(..)) && Instant::now() < until;
            self.take(job);
            next = lingers.then(|| self.jobs.recv_deadline(until).ok()).flatten();
        }
    }

    fn take_all(&mut self) {
        for _ in 0..TOGETHER_MAX {
            match self.jobs.try_recv() {
                Ok(job) => self.take(job),
                Err(_) => return,
            }
        }
    }

    fn take(&mut self, job: WriterJob) {
        match job {
            WriterJob::Keep(shard, order) | WriterJob::KeepSoon(shard, order) => {
                self.numbers.insert(shard, order.number);
                self.must_sync |= order.is_synced;
                if let Some(database) = &self.database {
                    let changes = aside::resolve(database, self.pending.changes(), order.changes);
                    self.pending.take(changes);
                }
            }
            WriterJob::Load(shard, load) => self.loads.push((shard, load)),
            WriterJob::Hurry => {}
            WriterJob::End => self.is_over = true,
        }
    }

    fn report_damage(&self) {
        if let Some(damage) = self.database.as_ref().and_then(Database::damage)
            && self.shown.get().damage.replace(damage.to_owned()).is_none()
        {
            tracing::error!(damage, "records on this node's disk are damaged");
            (self.report)(WriterReport::Unkept(true));
        }
    }

    fn load(&mut self) {
        let Some(database) = &self.database else {
            return;
        };
        for (shard, load) in self.loads.drain(..) {
            let loaders = self.loaders.as_ref().expect("a node that evicts values relies on reads");
            let wanted = load.keys.iter().map(|key| database.locate(load.partition, key)).collect();
            loaders[usize::from(load.is_background())].load(shard, load.number, wanted);
        }
    }

    /// Writes the pending changes, retrying as often as needed. At shutdown there is only one
    /// attempt.
    fn keep(&mut self) {
        let mut pause = PAUSE_MIN;
        while let Err(error) = self.write() {
            let text = error.to_string();
            if let Some(database) = &self.database {
                database.give_room();
            }
            if self.may_give_up && error.is_for_want_of_room() && self.give_up(&text) {
                break;
            }
            if self.shown.get().waits.replace(text).is_none() {
                tracing::error!(%error, "records cannot be persisted, and so the copies of this node do not count");
                (self.report)(WriterReport::Unkept(true));
            }
            if self.is_over {
                self.database = None;
                return;
            }
            // Changes that arrive meanwhile supersede the pending changes that they overwrite.
            let again_at = Instant::now() + pause;
            while !self.is_over
                && let Ok(job) = self.jobs.recv_deadline(again_at)
            {
                self.take(job);
            }
            pause = (pause * 2).min(PAUSE_MAX);
        }
        let has_waited = self.shown.get().waits.take().is_some();
        if has_waited && self.database.is_some() {
            tracing::info!("records are persisted again");
            (self.report)(WriterReport::Unkept(self.shown.damage().is_some()));
            self.database.iter().for_each(Database::reserve);
        }
        for (shard, number) in std::mem::take(&mut self.numbers) {
            (self.report)(WriterReport::Persisted(shard, number));
        }
    }

    fn write(&mut self) -> Result<(), StorageError> {
        let Some(database) = &mut self.database else {
            self.pending.clear();
            return Ok(());
        };
        let is_due = self.unmarked_since.is_some_and(|since| since.elapsed() >= SYNC_EVERY);
        self.must_mark |= is_due;
        self.must_sync |= self.must_mark && self.durability == Durability::Interval;
        if !self.pending.changes().is_empty() || self.must_sync {
            database.write(self.pending.changes(), self.must_sync)?;
            self.shown.syncs.store(database.syncs(), Ordering::Relaxed);
            // With `always`, records are whole after a power failure that has taken what was not synced.
            if self.must_sync || self.durability != Durability::Always {
                self.shown.written.store(database.written(), Ordering::Relaxed);
            }
            self.unmarked_since.get_or_insert_with(Instant::now);
        }
        if self.must_mark {
            database.mark(false, false)?;
            self.unmarked_since = None;
        } else if self.pending.changes().is_empty() {
            database.look()?;
        }
        self.pending.clear();
        (self.must_sync, self.must_mark) = (false, false);
        Ok(())
    }

    /// Abandons the records on disk and continues in memory. Returns `false` if the next start
    /// could still mistake them for complete.
    fn give_up(&mut self, why: &str) -> bool {
        let Some(database) = &mut self.database else {
            return true;
        };
        if database.forsake().is_err() {
            return false;
        }
        tracing::error!(why, "records are in memory only from now on: disk writes failed");
        self.database = None;
        self.unmarked_since = None;
        self.pending.clear();
        self.must_sync = false;
        self.shown.get().given_up = Some(why.to_owned());
        (self.report)(WriterReport::Unkept(true));
        true
    }
}
