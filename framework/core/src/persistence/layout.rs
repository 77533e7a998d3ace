//! The layout of a disk: it keeps to the partitions that its cluster was founded with.
//!
//! A change of partitions therefore rewrites no record. Once there has been one, a shard puts each record
//! in the **disk partition** that its position has among the founding partitions. The other state of a replica, its
//! **metadata**, is one record in the disk partition of its first position:
//!
//! ```text
//! key      3    the partition, big-endian; the generation modulo 2. A table key has at least 4 bytes
//! value    1    the format: 1
//!          4    the generation of the partitions
//!          4    their number
//!          8    the identity of the node's data
//!          9    the place: whether it is an owner, and the counts caught up and joined
//!               the watermarks, the registers and the provenance, as under `Watermarks::KEY`
//! ```
//!
//! Numbers are little-endian. The metadata of the generation before stays, so a node that is killed amid a
//! switch can do it again. A node starts with one replica for each disk partition, and repartitions when it gets its
//! ring.

use std::collections::{BTreeMap, BTreeSet};

use bytes::{Buf, BufMut, Bytes};

use crate::app::Apps;
use crate::id::{Epoch, NodeId, PartitionId};
use crate::key::Partitions;
use crate::record::{Freshness, Record};
use crate::replica::{ReplicaMetadata, ReplicaStore, imaged_key};
use crate::replica_counts::ReplicaCounts;
use crate::ring::{Partitioning, Ring};
use crate::storage::{Change, PersistedPlace};
use crate::watermarks::Watermarks;

const FORMAT: u8 = 1;
const KEY_BYTES: usize = 3;

/// The state of one replica apart from its records, and whose it is.
#[derive(Clone, Debug)]
pub(crate) struct StoredReplicaMetadata {
    pub generation: u32,
    pub partitions: Partitions,
    pub partition: PartitionId,
    pub node: NodeId,
    pub metadata: ReplicaMetadata,
}

/// Where a disk has a replica's metadata, for inspection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetadataKey {
    /// The partition, as the disk numbers it.
    pub disk_partition: PartitionId,
    /// The key.
    pub key: Bytes,
}

impl MetadataKey {
    /// Where the metadata of `partition` is, under `ring`.
    #[must_use]
    pub fn of(ring: &Ring, partition: PartitionId) -> Self {
        Self::under(ring.partitioning(), ring.partitions(), partition)
    }

    /// Whether a disk's key is that of a replica's metadata.
    #[must_use]
    pub fn matches(key: &[u8]) -> bool {
        key.len() == KEY_BYTES
    }

    /// Decodes the value under this key.
    #[must_use]
    pub fn decode(&self, value: &[u8]) -> Option<ReplicaMetadata> {
        Some(StoredReplicaMetadata::decode(&self.key, value)?.metadata)
    }

    fn under(partitioning: Partitioning, partitions: Partitions, partition: PartitionId) -> Self {
        let [high, low] = partition.0.to_be_bytes();
        let key = Bytes::copy_from_slice(&[high, low, u8::from(partitioning.generation % 2 == 1)]);
        Self { disk_partition: partitioning.founded.of(partitions.start(partition)), key }
    }
}

impl StoredReplicaMetadata {
    fn encode(&self) -> Bytes {
        let place = self.metadata.place;
        let mut value = vec![FORMAT];
        value.put_u32_le(self.generation);
        value.put_u32_le(self.partitions.count());
        value.put_u64_le(self.node.0);
        value.put_u8(place.is_owner.into());
        value.put_u32_le(place.caught_up.bits());
        value.put_u32_le(place.joined.bits());
        self.metadata.encode(value).into()
    }

    fn decode(mut key: &[u8], value: &[u8]) -> Option<Self> {
        let partition = PartitionId(key.try_get_u16().ok()?);
        let mut rest = value.strip_prefix(&[FORMAT])?;
        let generation = rest.try_get_u32_le().ok()?;
        let partitions = Partitions::any(rest.try_get_u32_le().ok()?)?;
        let (node, is_owner) = (NodeId(rest.try_get_u64_le().ok()?), rest.try_get_u8().ok()? == 1);
        let mut counts = || rest.try_get_u32_le().ok().map(ReplicaCounts::of_bits);
        let place = PersistedPlace { is_owner, caught_up: counts()?, joined: counts()? };
        let metadata = ReplicaMetadata { place, ..ReplicaMetadata::decode(rest)? };
        Some(Self { generation, partitions, partition, node, metadata })
    }
}

/// What replaces a `value` from a log that lacks frames in its middle; `None` if the value stays. Those
/// frames may have had any write or delete, so no replica vouches for its records in a [generation](Ring::generation).
#[must_use]
pub fn after_gap(key: &[u8], value: &[u8]) -> Option<Bytes> {
    if key == Watermarks::KEY {
        let mut metadata = ReplicaMetadata::decode(value)?;
        metadata.doubt();
        return Some(metadata.encode(Vec::new()).into());
    }
    let mut stored =
        StoredReplicaMetadata::decode(Some(key).filter(|it| MetadataKey::matches(it))?, value)?;
    stored.metadata.doubt();
    Some(stored.encode())
}

/// A shard's view of its disk.
pub(super) struct DiskLayout {
    partitioning: Partitioning,
    /// Whether the disk has still to be told the number of its partitions.
    is_count_unwritten: bool,
    /// What it has found at its start.
    found: Vec<StoredReplicaMetadata>,
    damaged: Vec<PartitionId>,
    /// Removals that the disk has still to get.
    removals: Vec<Change>,
}

impl DiskLayout {
    pub fn new(founded: Partitions) -> Self {
        let partitioning = Partitioning { founded, generation: 0, since: Epoch::NONE };
        let (found, damaged, removals) = Default::default();
        Self { partitioning, is_count_unwritten: false, found, damaged, removals }
    }

    pub fn partitioning(&self) -> Partitioning {
        self.partitioning
    }

    pub fn follow(&mut self, ring: &Ring) {
        self.is_count_unwritten |= ring.partitioning().founded != self.partitioning.founded;
        self.partitioning = ring.partitioning();
    }

    /// Takes a record from the disk if it is a replica's metadata. Returns whether it is.
    pub fn load(&mut self, key: &[u8], value: Option<&[u8]>) -> bool {
        let is_metadata = MetadataKey::matches(key);
        self.found.extend(
            value
                .filter(|_| is_metadata)
                .and_then(|value| StoredReplicaMetadata::decode(key, value)),
        );
        is_metadata
    }

    pub fn note_damage(&mut self, disk_partition: PartitionId) {
        self.damaged.push(disk_partition);
    }

    /// The metadata that it has found, and the disk partitions that are damaged.
    pub fn take_found(&mut self) -> (Vec<StoredReplicaMetadata>, Vec<PartitionId>) {
        (std::mem::take(&mut self.found), std::mem::take(&mut self.damaged))
    }

    /// The disk partition of a record of `partition`.
    pub fn partition_of(&self, apps: &Apps, partition: PartitionId, key: &[u8]) -> PartitionId {
        let Partitioning { founded, generation, .. } = self.partitioning;
        if generation == 0 {
            partition
        } else {
            founded.of(apps.position(imaged_key(key).unwrap_or(key)))
        }
    }

    /// Removes a record that was in `partition`, and is in no replica any more.
    pub fn remove(&mut self, apps: &Apps, partition: PartitionId, key: &[u8]) {
        let partition = self.partition_of(apps, partition, key);
        self.removals.push(Change::Removed { partition, key: Bytes::copy_from_slice(key) });
    }

    /// Moves the changes of a replica to `into`, as the disk is to get them. Returns whether they must be
    /// synced.
    pub fn take_changes(
        &mut self,
        (apps, node, partitions): (&Apps, NodeId, Partitions),
        (partition, store): (PartitionId, &mut ReplicaStore),
        into: &mut Vec<Change>,
    ) -> bool {
        let Partitioning { founded, generation, .. } = self.partitioning;
        if std::mem::take(&mut self.is_count_unwritten) {
            into.push(Change::Partitions(founded));
        }
        if !self.removals.is_empty() {
            into.extend(std::mem::take(&mut self.removals));
        }
        let (first, must_sync) = (into.len(), store.take_changes(into));
        if generation == 0 {
            return must_sync;
        }
        let is_metadata = |change: &mut Change| match change {
            Change::Record { key, .. } if key == Watermarks::KEY => true,
            Change::Record { partition, key, .. }
            | Change::Removed { partition, key }
            | Change::Copied { partition, to: key, .. }
            | Change::SetAside { partition, key, .. } => {
                *partition = crate::planted!(
                    "shelved-with-its-partition",
                    self.partition_of(apps, *partition, key),
                    founded.of(partitions.start(*partition))
                );
                false
            }
            Change::Cleared(_) | Change::Place(..) | Change::Partitions(_) => true,
        };
        if into.extract_if(first.., is_metadata).count() > 0 {
            let stored = StoredReplicaMetadata {
                generation,
                partitions,
                partition,
                node,
                metadata: store.metadata(),
            };
            let MetadataKey { disk_partition, key } =
                MetadataKey::under(self.partitioning, partitions, partition);
            let record = Record { freshness: Freshness::NONE, value: Some(stored.encode()) };
            into.push(Change::Record { partition: disk_partition, key, record });
        }
        must_sync
    }
}

/// The metadata from all of a node's shards that bears on the partitions of a ring.
pub(crate) struct MetadataIndex<'a> {
    ring: &'a Ring,
    own: BTreeMap<PartitionId, &'a StoredReplicaMetadata>,
    /// That of the generation before.
    before: BTreeMap<PartitionId, &'a StoredReplicaMetadata>,
    damaged: BTreeSet<PartitionId>,
}

impl<'a> MetadataIndex<'a> {
    pub fn new(
        ring: &'a Ring,
        all: impl Iterator<Item = &'a StoredReplicaMetadata> + Clone,
        damaged: BTreeSet<PartitionId>,
    ) -> Self {
        let generation = ring.partitioning().generation;
        let of = |generation| {
            let stored = all.clone().filter(|it| Some(it.generation) == generation);
            stored.map(|it| (it.partition, it)).collect::<BTreeMap<_, _>>()
        };
        let mut own = of(Some(generation));
        own.retain(|_, it| it.partitions == ring.partitions());
        Self { ring, own, before: of(generation.checked_sub(1)), damaged }
    }

    /// The metadata that `partition` had before a restart.
    pub fn own(&self, partition: PartitionId) -> Option<&StoredReplicaMetadata> {
        self.own.get(&partition).copied()
    }

    /// The state of all the partitions that `partition` is made of; none if any is missing.
    pub fn before(&self, partition: PartitionId) -> Vec<&ReplicaMetadata> {
        self.parts(partition).into_iter().map(|it| &it.metadata).collect()
    }

    /// Whether the place in the metadata of `partition` holds for `node`, which has all its records.
    pub fn are_trusted(&self, partition: PartitionId, node: NodeId) -> bool {
        let stored = self.own(partition).map_or_else(|| self.parts(partition), |it| vec![it]);
        stored.iter().all(|it| it.node == node) && !self.is_damaged(partition)
    }

    /// Whether a disk partition with records of `partition` is damaged.
    pub fn is_damaged(&self, partition: PartitionId) -> bool {
        let mut disk_partitions =
            self.ring.partitioning().founded.across(self.ring.partitions(), partition);
        disk_partitions.any(|it| self.damaged.contains(&it))
    }

    fn parts(&self, partition: PartitionId) -> Vec<&StoredReplicaMetadata> {
        let parts = self.before.values().next().into_iter();
        let parts = parts.flat_map(|any| any.partitions.across(self.ring.partitions(), partition));
        parts.map(|it| self.before.get(&it).copied()).collect::<Option<_>>().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hlc::Stamp;
    use crate::replica::{Checkpoint, Watermark};

    #[test]
    fn after_a_gap_no_replica_vouches_for_its_records() {
        let mark = Watermark { epoch: Epoch(1), stamp: Stamp(5) };
        let marks = Watermarks { fence: mark, complete: mark, collected: mark, ..Watermarks::NONE };
        let mut metadata = ReplicaMetadata { marks, ..ReplicaMetadata::default() };
        (metadata.provenance.generation, metadata.provenance.deleted_below) = (Epoch(1), mark);
        let (partitions, partition) = (Partitions::new(2).unwrap(), PartitionId(1));
        let stored = StoredReplicaMetadata {
            generation: 1,
            partitions,
            partition,
            node: NodeId(3),
            metadata,
        };

        let (own, key) = (stored.metadata.encode(Vec::new()), [0, 1, 1]);
        let doubted =
            StoredReplicaMetadata::decode(&key, &after_gap(&key, &stored.encode()).unwrap())
                .unwrap();
        assert_eq!((doubted.node, doubted.partitions), (stored.node, partitions));
        for it in
            [ReplicaMetadata::decode(&after_gap(b"", &own).unwrap()).unwrap(), doubted.metadata]
        {
            assert_eq!(it.marks, Watermarks { complete: Watermark::NONE, ..marks });
            let crate::provenance::Provenance { generation, checkpoint, deleted_below, .. } =
                it.provenance;
            assert_eq!(
                (generation, checkpoint, deleted_below),
                (Epoch(1), Checkpoint::Unknown, Watermark::NONE)
            );
        }
        assert_eq!(after_gap(b"a record", &stored.encode()), None);
    }
}
