//! The records that shards give each other: how old replicas are divided, and new ones built.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::actor::{Now, Outbox};
use crate::app::Apps;
use crate::id::PartitionId;
use crate::key::{Key, Partitions};
use crate::persistence::{MetadataIndex, Persistence, StoredReplicaMetadata};
use crate::replica::{LocalReplicas, ReplicaMetadata, ReplicaStore, imaged_key};
use crate::ring::{Ring, Tenure};
use crate::shard::batch::{RepartitionBatch, Share};
use crate::shard::message::ShardOut;
use crate::shard::shard_of;
use crate::storage::PersistedPlace;
use crate::table::Table;
use crate::table::memory::{Grid, PartedTable};

/// Each part of a split partition gets all its receipts, since those name no key. All parts together get at most so many
/// of one origin. A command with an earlier ticket that is still in flight then ends in doubt.
const RECEIPT_COPIES_MAX: usize = 16_384;

/// Takes all records out of `replicas`. Returns the batch of each shard under `ring`, in order.
pub(super) fn divide(
    ring: &Ring,
    apps: &Apps,
    replicas: &mut LocalReplicas,
    persistence: &mut Persistence,
) -> Vec<RepartitionBatch> {
    let (node, partitions, shards) = (replicas.node(), replicas.partitions(), replicas.shards());
    let generation = persistence.partitioning().generation;
    let (mut stored, damaged) = persistence.take_found();
    let mut records: Vec<BTreeMap<_, Share>> = (0..shards).map(|_| BTreeMap::new()).collect();
    let shard_of = |heir| usize::from(shard_of(heir, shards));
    for (partition, store) in replicas.iter_mut() {
        let metadata = store.metadata();
        stored.push(StoredReplicaMetadata { generation, partitions, partition, node, metadata });
        let (parts, loose) = store.divide(ring.partitions());
        for (heir, part) in parts {
            records[shard_of(heir)].entry(heir).or_default().parts.push((partition, part));
        }
        for record in loose {
            let key = imaged_key(record.key()).unwrap_or(record.key());
            if apps.is_unplaced(key) {
                persistence.remove(apps, partition, record.key());
                continue;
            }
            let position = crate::planted!(
                "split-by-the-table-key",
                apps.position(key),
                Key::new(record.key())
            );
            let heir = ring.partition(position);
            records[shard_of(heir)].entry(heir).or_default().loose.push(record);
        }
    }
    replicas.carry_over_stats();
    for StoredReplicaMetadata { partitions, metadata, .. } in &mut stored {
        let heirs = ring.partitions().count().div_ceil(partitions.count()) as usize;
        for register in metadata.registers.0.iter_mut().filter(|_| heirs > 1) {
            register.receipts.trim(RECEIPT_COPIES_MAX / heirs);
        }
    }
    let (from, epoch, stored) = (replicas.index(), ring.epoch(), Arc::from(stored));
    let batch = |records| {
        let (metadata, damaged) = (Arc::clone(&stored), damaged.clone());
        RepartitionBatch { from, epoch, records, metadata, damaged }
    };
    records.into_iter().map(batch).collect()
}

/// The shard that builds its replicas from batches.
pub(crate) struct Receiver<'a> {
    pub apps: &'a Apps,
    /// Its replicas, which are reset to the new partitions.
    pub replicas: &'a LocalReplicas,
    /// The partitions that it had.
    pub before: Partitions,
    /// The ring that it followed.
    pub known: Option<&'a Ring>,
    /// Whether its replicas were restored from before a restart.
    pub is_restored: bool,
}

impl Receiver<'_> {
    /// Its replicas under `ring`, from the `batches` of all shards.
    pub fn build(
        &self,
        now: Now,
        ring: &Ring,
        mut batches: Vec<RepartitionBatch>,
        new_store: impl Fn(PartitionId, Box<dyn Table>) -> ReplicaStore,
        out: &mut Outbox<ShardOut>,
    ) -> Vec<(PartitionId, ReplicaStore)> {
        let stored: Vec<_> = batches.iter().map(|batch| Arc::clone(&batch.metadata)).collect();
        let damaged = batches.iter().flat_map(|batch| batch.damaged.iter().copied()).collect();
        let index = MetadataIndex::new(ring, stored.iter().flat_map(|it| it.iter()), damaged);
        let has_place = self.is_restored || self.known.is_some();
        let mut stores = Vec::new();
        for partition in self.replicas.hosted() {
            let shares = batches.iter_mut().filter_map(|it| it.records.remove(&partition));
            let (parts, loose): (Vec<_>, Vec<_>) = shares.map(|it| (it.parts, it.loose)).unzip();
            let (images, loose): (Vec<_>, _) =
                loose.into_iter().flatten().partition(|it| imaged_key(it.key()).is_some());
            let positions = ring.partitions().positions(partition);
            let grid = Grid { positions, partitions: self.before };
            let parts = parts.into_iter().flatten().collect();
            let (table, latest) = PartedTable::join((grid, self.apps), parts, loose);
            let mut store = new_store(partition, table);
            if self.is_restored {
                store.restore(PersistedPlace::default());
            }
            if index.is_damaged(partition) {
                store.note_damage();
            }
            if ring.partitioning().generation > 0 {
                let own = index.own(partition);
                let metadata = match own {
                    Some(stored) => stored.metadata.clone(),
                    None => ReplicaMetadata::of(now, &index.before(partition)),
                };
                let is_trusted = has_place && index.are_trusted(partition, self.replicas.node());
                let place = if is_trusted { metadata.place } else { PersistedPlace::default() };
                store.inherit(ReplicaMetadata { place, ..metadata }, &images, latest);
                if own.is_none()
                    && self.has_missed_the_pause(ring)
                    && let Some(loss) = store.disinherit()
                {
                    out.push(ShardOut::Lost(partition, loss));
                }
            }
            stores.push((partition, store));
        }
        stores
    }

    fn has_missed_the_pause(&self, ring: &Ring) -> bool {
        match self.known {
            Some(known) => known.epoch().next() < ring.partitioning().since,
            None => ring.member(self.replicas.seat()).is_none_or(|it| it.tenure == Tenure::Joining),
        }
    }
}
