//! Shelves: a disk keeps to the partitions that its cluster was founded with.
//!
//! A change of partitions therefore rewrites no record. Once there has been one, a shard puts each record
//! on the **shelf** that its position has among the founding partitions. The other state of a replica, its
//! **estate**, is one record on the shelf of its first position:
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
//! Numbers are little-endian. The estates of the generation before stay, so a node that is killed amid a
//! switch can do it again. A node starts with one replica for each shelf, and regroups when it gets its
//! ring.

use std::collections::{BTreeMap, BTreeSet};

use bytes::{Buf, BufMut, Bytes};

use crate::app::Apps;
use crate::id::{Epoch, NodeId, PartitionId};
use crate::key::Partitions;
use crate::record::{Freshness, Record};
use crate::replica::{Heritage, ReplicaCounts, ReplicaStore, Watermarks, imaged_key};
use crate::ring::{Partitioning, Ring};
use crate::storage::{Change, PersistedPlace};

const FORMAT: u8 = 1;
const KEY_BYTES: usize = 3;

/// The state of one replica apart from its records, and whose it is.
#[derive(Clone, Debug)]
pub(crate) struct Estate {
    pub generation: u32,
    pub partitions: Partitions,
    pub partition: PartitionId,
    pub node: NodeId,
    pub heritage: Heritage,
}

/// Where a disk has something, for inspection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShelfKey {
    /// The partition, as the disk numbers it.
    pub shelf: PartitionId,
    /// The key.
    pub key: Bytes,
}

impl ShelfKey {
    /// Where the estate of `partition` is, under `ring`.
    #[must_use]
    pub fn of_estate(ring: &Ring, partition: PartitionId) -> Self {
        Self::under(ring.partitioning(), ring.partitions(), partition)
    }

    /// Whether a disk's key is that of an estate.
    #[must_use]
    pub fn is_of_estate(key: &[u8]) -> bool {
        key.len() == KEY_BYTES
    }

    /// The replica's state in the value of an estate.
    #[must_use]
    pub fn heritage(&self, value: &[u8]) -> Option<Heritage> {
        Some(Estate::decode(&self.key, value)?.heritage)
    }

    fn under(partitioning: Partitioning, partitions: Partitions, partition: PartitionId) -> Self {
        let [high, low] = partition.0.to_be_bytes();
        let key = Bytes::copy_from_slice(&[high, low, u8::from(partitioning.generation % 2 == 1)]);
        Self { shelf: partitioning.founded.of(partitions.start(partition)), key }
    }
}

impl Estate {
    fn encode(&self) -> Bytes {
        let place = self.heritage.place;
        let mut value = vec![FORMAT];
        value.put_u32_le(self.generation);
        value.put_u32_le(self.partitions.count());
        value.put_u64_le(self.node.0);
        value.put_u8(place.is_owner.into());
        value.put_u32_le(place.caught_up.bits());
        value.put_u32_le(place.joined.bits());
        self.heritage.encode(value).into()
    }

    fn decode(mut key: &[u8], value: &[u8]) -> Option<Self> {
        let partition = PartitionId(key.try_get_u16().ok()?);
        let mut rest = value.strip_prefix(&[FORMAT])?;
        let generation = rest.try_get_u32_le().ok()?;
        let partitions = Partitions::any(rest.try_get_u32_le().ok()?)?;
        let (node, is_owner) = (NodeId(rest.try_get_u64_le().ok()?), rest.try_get_u8().ok()? == 1);
        let mut counts = || rest.try_get_u32_le().ok().map(ReplicaCounts::of_bits);
        let place = PersistedPlace { is_owner, caught_up: counts()?, joined: counts()? };
        let heritage = Heritage { place, ..Heritage::decode(rest)? };
        Some(Self { generation, partitions, partition, node, heritage })
    }
}

/// What replaces a `value` from a log that lacks frames in its middle; `None` if the value stays. Those
/// frames may have had any write or delete, so no replica vouches for its records in a [generation](Ring::generation).
#[must_use]
pub fn after_gap(key: &[u8], value: &[u8]) -> Option<Bytes> {
    if key == Watermarks::KEY {
        let mut heritage = Heritage::decode(value)?;
        heritage.doubt();
        return Some(heritage.encode(Vec::new()).into());
    }
    let mut estate = Estate::decode(Some(key).filter(|it| ShelfKey::is_of_estate(it))?, value)?;
    estate.heritage.doubt();
    Some(estate.encode())
}

/// A shard's view of its disk.
pub(crate) struct Shelves {
    partitioning: Partitioning,
    /// Whether the disk has still to be told the number of shelves.
    is_untold: bool,
    /// What it has found at its start.
    found: Vec<Estate>,
    damaged: Vec<PartitionId>,
    /// Removals that the disk has still to get.
    removals: Vec<Change>,
}

impl Shelves {
    pub fn new(founded: Partitions) -> Self {
        let partitioning = Partitioning { founded, generation: 0, since: Epoch::NONE };
        let (found, damaged, removals) = Default::default();
        Self { partitioning, is_untold: false, found, damaged, removals }
    }

    pub fn partitioning(&self) -> Partitioning {
        self.partitioning
    }

    pub fn follow(&mut self, ring: &Ring) {
        self.is_untold |= ring.partitioning().founded != self.partitioning.founded;
        self.partitioning = ring.partitioning();
    }

    /// Takes a record from the disk if it is an estate. Returns whether it is.
    pub fn load(&mut self, key: &[u8], value: Option<&[u8]>) -> bool {
        let is_estate = ShelfKey::is_of_estate(key);
        self.found.extend(value.filter(|_| is_estate).and_then(|value| Estate::decode(key, value)));
        is_estate
    }

    pub fn note_damage(&mut self, shelf: PartitionId) {
        self.damaged.push(shelf);
    }

    /// The estates that it has found, and the shelves that are damaged.
    pub fn take_found(&mut self) -> (Vec<Estate>, Vec<PartitionId>) {
        (std::mem::take(&mut self.found), std::mem::take(&mut self.damaged))
    }

    /// The shelf of a record of `partition`.
    pub fn of(&self, apps: &Apps, partition: PartitionId, key: &[u8]) -> PartitionId {
        let Partitioning { founded, generation, .. } = self.partitioning;
        if generation == 0 {
            partition
        } else {
            founded.of(apps.position(imaged_key(key).unwrap_or(key)))
        }
    }

    /// Removes a record that was in `partition`, and is in no replica any more.
    pub fn remove(&mut self, apps: &Apps, partition: PartitionId, key: &[u8]) {
        let partition = self.of(apps, partition, key);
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
        if std::mem::take(&mut self.is_untold) {
            into.push(Change::Partitions(founded));
        }
        if !self.removals.is_empty() {
            into.extend(std::mem::take(&mut self.removals));
        }
        let (first, must_sync) = (into.len(), store.take_changes(into));
        if generation == 0 {
            return must_sync;
        }
        let is_of_estate = |change: &mut Change| match change {
            Change::Record { key, .. } if key == Watermarks::KEY => true,
            Change::Record { partition, key, .. }
            | Change::Removed { partition, key }
            | Change::Copied { partition, to: key, .. }
            | Change::SetAside { partition, key, .. } => {
                *partition = crate::planted!(
                    "shelved-with-its-partition",
                    self.of(apps, *partition, key),
                    founded.of(partitions.start(*partition))
                );
                false
            }
            Change::Cleared(_) | Change::Place(..) | Change::Partitions(_) => true,
        };
        if into.extract_if(first.., is_of_estate).count() > 0 {
            let estate =
                Estate { generation, partitions, partition, node, heritage: store.heritage() };
            let ShelfKey { shelf, key } = ShelfKey::under(self.partitioning, partitions, partition);
            let record = Record { freshness: Freshness::NONE, value: Some(estate.encode()) };
            into.push(Change::Record { partition: shelf, key, record });
        }
        must_sync
    }
}

/// The estates of all of a node's shards that bear on the partitions of a ring.
pub(crate) struct Estates<'a> {
    ring: &'a Ring,
    own: BTreeMap<PartitionId, &'a Estate>,
    /// Those of the generation before.
    before: BTreeMap<PartitionId, &'a Estate>,
    damaged: BTreeSet<PartitionId>,
}

impl<'a> Estates<'a> {
    pub fn new(
        ring: &'a Ring,
        all: impl Iterator<Item = &'a Estate> + Clone,
        damaged: BTreeSet<PartitionId>,
    ) -> Self {
        let generation = ring.partitioning().generation;
        let of = |generation| {
            let estates = all.clone().filter(|it| Some(it.generation) == generation);
            estates.map(|it| (it.partition, it)).collect::<BTreeMap<_, _>>()
        };
        let mut own = of(Some(generation));
        own.retain(|_, it| it.partitions == ring.partitions());
        Self { ring, own, before: of(generation.checked_sub(1)), damaged }
    }

    /// The estate that `partition` had before a restart.
    pub fn own(&self, partition: PartitionId) -> Option<&Estate> {
        self.own.get(&partition).copied()
    }

    /// The state of all the partitions that `partition` is made of; none if any is missing.
    pub fn before(&self, partition: PartitionId) -> Vec<&Heritage> {
        self.parts(partition).into_iter().map(|it| &it.heritage).collect()
    }

    /// Whether the place in the estates of `partition` holds for `node`, which has all its records.
    pub fn are_trusted(&self, partition: PartitionId, node: NodeId) -> bool {
        let estates = self.own(partition).map_or_else(|| self.parts(partition), |it| vec![it]);
        estates.iter().all(|it| it.node == node) && !self.is_damaged(partition)
    }

    /// Whether a shelf with records of `partition` is damaged.
    pub fn is_damaged(&self, partition: PartitionId) -> bool {
        let mut shelves =
            self.ring.partitioning().founded.across(self.ring.partitions(), partition);
        shelves.any(|it| self.damaged.contains(&it))
    }

    fn parts(&self, partition: PartitionId) -> Vec<&Estate> {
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
        let mut heritage = Heritage { marks, ..Heritage::default() };
        (heritage.provenance.generation, heritage.provenance.deleted_below) = (Epoch(1), mark);
        let (partitions, partition) = (Partitions::new(2).unwrap(), PartitionId(1));
        let estate = Estate { generation: 1, partitions, partition, node: NodeId(3), heritage };

        let (own, key) = (estate.heritage.encode(Vec::new()), [0, 1, 1]);
        let shelved = Estate::decode(&key, &after_gap(&key, &estate.encode()).unwrap()).unwrap();
        assert_eq!((shelved.node, shelved.partitions), (estate.node, partitions));
        for it in [Heritage::decode(&after_gap(b"", &own).unwrap()).unwrap(), shelved.heritage] {
            assert_eq!(it.marks, Watermarks { complete: Watermark::NONE, ..marks });
            let crate::replica::Provenance { generation, checkpoint, deleted_below, .. } =
                it.provenance;
            assert_eq!(
                (generation, checkpoint, deleted_below),
                (Epoch(1), Checkpoint::Unknown, Watermark::NONE)
            );
        }
        assert_eq!(after_gap(b"a record", &estate.encode()), None);
    }
}
