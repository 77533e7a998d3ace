//! Opens the records on a node's disk and loads them into its shards.

use std::io;
use std::path::Path;
use std::thread;
use std::time::Instant;

use peer_ring_core::id::NodeId;
use peer_ring_core::identity::{Identity, PersistedIdentity};
use peer_ring_core::reconfiguration::paxos;
use peer_ring_core::storage;
use peer_ring_core::wiring::Shard;
use peer_ring_storage::{
    Database, DiskFindings, DiskWriter, Doubt, Durability, Reliance, StorageError, WriteQueue,
    WriterReport,
};

use crate::config::Config;
use crate::data::Marker;
use crate::flight::Flight;

const RECORDS: &str = "records";
/// An empty file: the directory is from a release that kept only votes there, and its disk may be small.
const RECORDS_OPTIONAL: &str = "records-optional";

/// What a node does when its disk takes no more records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum WhenFull {
    /// Its copies count for no write until the disk takes them again.
    Refuse,
    /// It goes on in memory until it is restarted. What it acknowledges meanwhile ends with its process.
    Memory,
}

/// A node's database, before its shards have started.
pub(crate) struct OpenedDatabase {
    database: Database,
    found: DiskFindings,
    durability: Durability,
    reliance: Reliance,
}

impl OpenedDatabase {
    /// Opens the database of the node whose persisted state is `kept`. The inner error is the
    /// reason for running in memory: the disk accepts no writes, and the configuration does not
    /// require it.
    pub fn open(
        (config, when_full): (&Config, Option<WhenFull>),
        directory: &Path,
        kept: Option<&(PersistedIdentity, paxos::State)>,
    ) -> Result<Result<Self, String>, StorageError> {
        let (optional, directory) =
            (Marker(directory.join(RECORDS_OPTIONAL)), directory.join(RECORDS));
        let has_ring =
            kept.is_some_and(|(_, state)| state.ring.as_ref().is_some_and(|it| !it.has_shape()));
        let never_had_records =
            has_ring && !directory.exists() && !directory.with_extension("mark").exists();
        if never_had_records {
            // A disk that cannot take this takes no records either, so the next start comes here again.
            let _ = optional.set(Some(&[]));
        }
        let is_optional = config.durability.is_none() && (never_had_records || optional.is_set());
        let reliance = match (config.cache_bytes_max, when_full) {
            (Some(_), _) => Reliance::WritesAndReads,
            (None, Some(WhenFull::Memory)) => Reliance::BestEffort,
            (None, None) if is_optional => Reliance::BestEffort,
            (None, Some(WhenFull::Refuse) | None) => Reliance::Writes,
        };
        let durability = config.durability.unwrap_or(Durability::Interval);
        let shelves = kept.and_then(|(_, state)| state.shelves()).unwrap_or(config.ring.partitions);
        let open = || {
            let mut database = Database::open(&directory, shelves)?;
            // Without the ring in which they were written, records could belong to any cluster.
            let was = kept.filter(|(_, state)| state.ring.is_some());
            let found =
                was.map_or(DiskFindings::Nothing, |(who, state)| match database.found(who.id) {
                    DiskFindings::Whole if database.written() < state.ledger.records_written => {
                        DiskFindings::Doubtful(Doubt::Cut)
                    }
                    found => found,
                });
            if found == DiskFindings::Nothing && !database.is_empty()? {
                let aside = database.set_aside()?;
                tracing::warn!(
                    aside = %aside.display(),
                    "records are set aside: there is no `node.kept` beside them to identify \
                     their node"
                );
                database = Database::open(&directory, shelves)?;
            }
            Ok::<_, StorageError>(Self { database, found, durability, reliance })
        };
        match open() {
            Ok(stored) => Ok(Ok(stored)),
            Err(error) if reliance == Reliance::BestEffort && error.is_for_want_of_room() => {
                tracing::error!(%error, "records are in memory only: they cannot be persisted");
                Ok(Err(error.to_string()))
            }
            Err(error) => Err(error),
        }
    }

    /// Whether existing data was found.
    pub fn has_found_any(&self) -> bool {
        self.found != DiskFindings::Nothing
    }

    /// Whether the node keeps its previous identity.
    pub fn is_the_same(&self) -> bool {
        self.found == DiskFindings::Whole
    }

    /// Marks the records as belonging to `id`.
    pub fn begin(&mut self, id: NodeId) -> Result<(), StorageError> {
        if let DiskFindings::Doubtful(doubt) = self.found {
            tracing::warn!(
                %doubt,
                "the records on this node's disk may be stale: comparing them with the other \
                 owners"
            );
        }
        let (directory, durability) = (self.directory().display(), self.durability);
        tracing::info!(%directory, ?durability, "records are kept on disk");
        let is_synced = self.durability == Durability::Always;
        self.database.begin(id, is_synced, self.found == DiskFindings::Whole)
    }

    /// Where the database is.
    pub fn directory(&self) -> &Path {
        self.database.directory()
    }

    /// What a shard waits for before it answers.
    pub fn awaited(&self) -> storage::Durability {
        self.durability.awaited()
    }

    /// Starts the thread that loads the records into `shards` and then persists new writes. After
    /// loading, it calls `begin` with the shards or the error.
    pub fn start(
        self,
        who: Identity,
        mut shards: Vec<Shard>,
        flight: Option<Flight>,
        begin: impl FnOnce(Result<Vec<Shard>, StorageError>, &WriteQueue) + Send + 'static,
        report: impl Fn(WriterReport) + Clone + Send + 'static,
    ) -> io::Result<DiskWriter> {
        let Self { database, found, durability, reliance } = self;
        let first = move |database: &Database, desk: &WriteQueue| {
            let read = match found {
                DiskFindings::Nothing => Ok(()),
                DiskFindings::Whole | DiskFindings::Doubtful(_) => {
                    read(database, who, &mut shards, flight.as_ref())
                }
            };
            begin(read.map(|()| shards), desk);
        };
        DiskWriter::start(database, durability, reliance, first, report)
    }
}

/// Loads the records from disk into the shards, with one thread per shard.
fn read(
    database: &Database,
    who: Identity,
    shards: &mut [Shard],
    flight: Option<&Flight>,
) -> Result<(), StorageError> {
    let began = Instant::now();
    let mut places = database.places()?;
    let read_one = |index: u8, shard: &mut Shard| {
        let mut flight = flight;
        let partitions: Vec<_> = shard.replicas().map(|(partition, _)| partition).collect();
        let (mut records, mut damaged) = (0_u64, Vec::new());
        for partition in partitions {
            let lost = database.read(partition, |key, record| {
                records += 1;
                flight = flight.filter(|flight| flight.hold(index, partition, key, record));
                shard.load(partition, key, record);
            })?;
            if lost > 0 {
                shard.note_damage(partition);
                damaged.push((partition, lost));
            }
        }
        Ok((records, damaged))
    };
    let read: Vec<Result<_, StorageError>> = thread::scope(|scope| {
        let read = |(index, shard)| scope.spawn(move || read_one(index, shard));
        let readers: Vec<_> = (0..).zip(shards.iter_mut()).map(read).collect();
        readers.into_iter().map(|reader| reader.join().expect("reading does not panic")).collect()
    });
    let mut records = 0;
    for part in read {
        let (read, damaged) = part?;
        records += read;
        for (partition, lost) in damaged {
            tracing::error!(
                partition = partition.0,
                lost,
                "records on this node's disk are damaged: the partition is recovered from its \
                 other owners"
            );
            places.retain(|(place, _)| *place != partition);
        }
    }
    if who.has_records {
        flight.iter().for_each(|flight| flight.hold_places(&places));
        shards.iter_mut().for_each(|shard| shard.restore(places.iter().copied()));
    }
    tracing::info!(records, took = ?began.elapsed(), "records were read");
    Ok(())
}
