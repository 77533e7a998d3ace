//! Persistence: what a shard orders its disk to do, and what waits for the disk.
//!
//! - Each turn ends with an order to persist its changes, and the [`gate`] holds back the messages that depend on it.
//! - The [`layout`] says where the disk has each record.
//! - The [`cache`] bounds the values in memory, and [`loads`] read the others back.
//! - After a [`restart`], the replicas rely on what they have restored only as far as witnesses allow.
//!
//! A shard without a disk has no gate and no cache, and nothing waits.

mod cache;
mod gate;
pub(crate) mod layout;
mod loads;
mod restart;

use std::time::Duration;

pub(crate) use layout::{MetadataIndex, StoredReplicaMetadata};
pub use layout::{MetadataKey, after_gap};
pub(crate) use loads::{Admission, SuspendedRequest};

use crate::actor::{Now, Outbox};
use crate::app::Apps;
use crate::coordinator;
use crate::id::PartitionId;
use crate::key::Partitions;
use crate::replica::{LocalReplicas, ReplicaStore};
use crate::ring::{Partitioning, Ring};
use crate::shard::message::ShardOut;
use crate::storage::{Change, Durability};
use cache::Cache;
use gate::{DurabilityGate, HeldMessage};
use layout::DiskLayout;
use loads::Loads;
use restart::Restart;

/// A shard's side of its disk.
pub(crate) struct Persistence {
    /// `None` if records are only in memory.
    gate: Option<DurabilityGate>,
    layout: DiskLayout,
    /// `None` if all values stay in memory.
    cache: Option<Cache>,
    loads: Loads,
    restart: Restart,
    /// This turn's replica responses to the coordinator that must wait for persistence.
    answers: Vec<coordinator::In>,
    /// Replicas that may have changes to persist.
    touched: Vec<PartitionId>,
}

impl Persistence {
    /// For a disk with these `partitions`. Without a `durability` there is no disk, and so no cache.
    pub fn new(
        partitions: Partitions,
        durability: Option<Durability>,
        cache_bytes_max: Option<u64>,
    ) -> Self {
        let count = partitions.count() as usize;
        Self {
            gate: durability.map(DurabilityGate::new),
            layout: DiskLayout::new(partitions),
            cache: durability.and(cache_bytes_max).map(|max| Cache::new(max, count)),
            loads: Loads::default(),
            restart: Restart::default(),
            answers: Vec::new(),
            touched: Vec::new(),
        }
    }

    /// Whether records are persisted.
    #[inline]
    pub fn is_on(&self) -> bool {
        self.gate.is_some()
    }

    /// Whether values are evicted from memory.
    #[inline]
    pub fn has_cache(&self) -> bool {
        self.cache.is_some()
    }

    /// The bytes of the values in the cache; 0 without one.
    #[inline]
    pub fn cached_bytes(&self) -> u64 {
        self.cache.as_ref().map_or(0, Cache::bytes)
    }

    /// Whether a message waits for an order to be persisted.
    pub fn holds_messages(&self) -> bool {
        self.gate.as_ref().is_some_and(DurabilityGate::holds_any)
    }

    /// The number of the last order that has changes in it.
    pub fn last_change(&self) -> u64 {
        self.gate.as_ref().map_or(0, DurabilityGate::last_change)
    }

    /// Has a new replica note what the disk and the cache need to know.
    pub fn attach(&self, store: &mut ReplicaStore) {
        if self.is_on() {
            store.note_changes();
        }
        if self.has_cache() {
            store.note_eviction();
        }
    }

    /// Marks a replica that may have changes to persist.
    #[inline]
    pub fn touch(&mut self, partition: PartitionId) {
        if self.is_on() && self.touched.last() != Some(&partition) {
            self.touched.push(partition);
        }
    }

    /// Holds back a replica's response to the coordinator until the changes of this turn are persisted.
    #[inline]
    pub fn hold_answer(&mut self, answer: coordinator::In) {
        self.answers.push(answer);
    }

    /// Orders the changes of the touched replicas to be persisted. Passes on those of the turn's `outputs` and answers that
    /// need not wait.
    pub fn flush(
        &mut self,
        now: Now,
        apps: &Apps,
        replicas: &mut LocalReplicas,
        outputs: &mut Outbox<ShardOut>,
        out: &mut Outbox<ShardOut>,
        hear: impl FnMut(coordinator::In),
    ) {
        let (mut changes, mut must_sync) = (Vec::new(), false);
        let terms = (apps, replicas.node(), replicas.partitions());
        for partition in self.touched.drain(..) {
            if let Some(store) = replicas.get_mut(partition) {
                let first = changes.len();
                must_sync |= self.layout.take_changes(terms, (partition, store), &mut changes);
                if let Some(cache) = &mut self.cache {
                    cache.count(partition, store);
                    let written = changes[first..].iter().filter_map(|change| match change {
                        Change::Record { key, .. } => Some(key),
                        _ => None,
                    });
                    let pin = |key: &_| cache.pin(partition, std::slice::from_ref(key));
                    self.loads.pages.keep_written((partition, store), written, pin);
                }
            }
        }
        let gate = self.gate.as_mut().expect("only a shard with a disk flushes");
        if let Some(cache) = &mut self.cache {
            cache.ordered(now.tick, gate.next_number(), &changes);
        }
        let answers = self.answers.drain(..).map(HeldMessage::Answer);
        let messages = outputs.drain().map(HeldMessage::Out).chain(answers);
        gate.pass((changes, must_sync), messages, out, hear);
        gate.start_timing(now.tick);
    }

    /// Releases the messages that waited for the order `number`. Returns how long the disk took, if that was timed.
    pub fn persisted(
        &mut self,
        now: Now,
        number: u64,
        out: &mut Outbox<ShardOut>,
        hear: impl FnMut(coordinator::In),
    ) -> Option<Duration> {
        self.cache.iter_mut().for_each(|cache| cache.persisted(number));
        let gate = self.gate.as_mut()?;
        gate.persisted(number, out, hear);
        gate.end_timing(now.tick, number)
    }

    /// Updates the cache's count of a replica's values.
    pub fn count_values(&mut self, partition: PartitionId, store: &ReplicaStore) {
        self.cache.iter_mut().for_each(|cache| cache.count(partition, store));
    }

    /// Evicts values until the cache is within its bound.
    #[inline]
    pub fn evict_values(&mut self, replicas: &mut LocalReplicas) {
        self.cache.iter_mut().for_each(|cache| cache.evict(replicas.slots_mut()));
    }

    /// How the replicas' partitions relate to those of the disk.
    pub fn partitioning(&self) -> Partitioning {
        self.layout.partitioning()
    }

    /// Removes a record from the disk that was in `partition`, and is in no replica any more.
    pub fn remove(&mut self, apps: &Apps, partition: PartitionId, key: &[u8]) {
        if self.is_on() {
            self.layout.remove(apps, partition, key);
        }
    }

    /// Forgets all replicas, for those of the partitions of `ring`.
    pub fn repartition(&mut self, ring: &Ring) {
        let count = ring.partitions().count() as usize;
        self.cache.iter_mut().for_each(|cache| cache.repartition(count));
        self.layout.follow(ring);
    }
}
