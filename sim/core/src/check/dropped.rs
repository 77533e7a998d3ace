//! Nothing is dropped before every owner holds it.
//!
//! A former owner may hold the only copy of a write that was never acknowledged, but that a reader
//! may have seen. So its records are noted when the ring takes a partition from it. When it drops
//! the partition, they are compared one by one with the owners' records. Owners that are down, or
//! have lost their memory since, are skipped. So are records below the fence of an owner that
//! lacks their key.
//!
//! A fallback's records are noted whenever it takes a hint. No fence excuses the loss of a hint,
//! unless the fallback has restarted or was out of the ring.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use peer_ring_core::id::PartitionId;
use peer_ring_core::record::Freshness;
use peer_ring_core::replica::{ReplicaStore, Table};

use crate::check::Violation;
use crate::check::records::records;
use crate::story::record_key;
use crate::topology::NodeIndex;

/// The name of this checker.
pub const NAME: &str = "dropped";

/// Records by their keys in a table, and how fresh they are.
type RecordFreshness = BTreeMap<Bytes, Freshness>;

/// The records that nodes hold of partitions they do not own.
#[derive(Debug, Default)]
pub struct Dropped {
    strays: BTreeMap<(NodeIndex, PartitionId), RecordFreshness>,
    /// The keys of those records that are hints.
    hints: BTreeMap<(NodeIndex, PartitionId), BTreeSet<Bytes>>,
    /// How many hints each replica had stored when it was last looked at.
    hints_stored: BTreeMap<(NodeIndex, PartitionId), u64>,
    wrong: Option<String>,
}

impl Dropped {
    /// Whether `node` is known to hold records of a partition that it does not own.
    #[must_use]
    pub fn watches(&self, node: NodeIndex) -> bool {
        let first = (node, PartitionId(0));
        self.strays.range(first..).next().is_some_and(|((other, _), _)| *other == node)
    }

    /// Notes the records that `node` holds but does not own, after it has learned of a new ring.
    pub fn see<'a>(
        &mut self,
        node: NodeIndex,
        replicas: impl Iterator<Item = (PartitionId, &'a ReplicaStore)>,
    ) {
        self.strays.retain(|(other, _), _| *other != node);
        for (partition, replica) in replicas.filter(|(_, replica)| replica.is_orphaned()) {
            self.strays.insert((node, partition), records(replica.table(), |_, it| it.freshness));
        }
        self.hints.retain(|at, _| self.strays.contains_key(at));
    }

    /// Notes the hints that `node` has taken since the last call.
    pub fn see_hints<'a>(
        &mut self,
        node: NodeIndex,
        replicas: impl Iterator<Item = (PartitionId, &'a ReplicaStore)>,
    ) {
        for (partition, replica) in replicas.filter(|(_, replica)| replica.has_hints()) {
            let (at, stored) = ((node, partition), replica.stats().hints_stored);
            if self.hints_stored.insert(at, stored).unwrap_or(0) == stored {
                continue;
            }
            let held = self.strays.entry(at).or_default();
            for (key, freshness) in records(replica.table(), |_, it| it.freshness) {
                if held.insert(key.clone(), freshness) != Some(freshness) {
                    self.hints.entry(at).or_default().insert(key);
                }
            }
        }
    }

    /// The keys of the hints among the records that `node` has just dropped.
    pub fn take_hints(&mut self, node: NodeIndex, partition: PartitionId) -> BTreeSet<Bytes> {
        self.hints.remove(&(node, partition)).unwrap_or_default()
    }

    /// Forgets what `node` held: it has lost its memory.
    pub fn forget(&mut self, node: NodeIndex) {
        self.strays.retain(|(other, _), _| *other != node);
        self.hints.retain(|(other, _), _| *other != node);
        self.hints_stored.retain(|(other, _), _| *other != node);
    }

    /// The records that `node` held of each partition that it has since dropped.
    pub fn take<'a>(
        &mut self,
        node: NodeIndex,
        replicas: impl Iterator<Item = (PartitionId, &'a ReplicaStore)>,
    ) -> Vec<(PartitionId, RecordFreshness)> {
        let is_gone = |replica: &ReplicaStore| replica.table().stats().is_empty();
        let gone = replicas.filter(|(_, replica)| is_gone(replica));
        let gone = gone.filter_map(|(at, _)| Some((at, self.strays.remove(&(node, at))?)));
        gone.collect()
    }

    /// Compares what `node` has dropped with what an owner holds.
    pub fn compare(
        &mut self,
        node: NodeIndex,
        partition: PartitionId,
        dropped: &RecordFreshness,
        owner: NodeIndex,
        held: &dyn Table,
    ) {
        let lacks = |(key, freshness): &(&Bytes, &Freshness)| {
            held.get(key).is_none_or(|record| record.freshness < **freshness)
        };
        let mut lacking = dropped.iter().filter(lacks);
        if let Some((key, _)) = lacking.next() {
            let (count, key) = (1 + lacking.count(), record_key(key));
            self.wrong.get_or_insert(format!(
                "{node} drops partition {partition}, and its owner {owner} lacks {count} records of \
                 it, the first of them {key}"
            ));
        }
    }

    /// Whether nothing was dropped that an owner lacked.
    ///
    /// # Errors
    /// The first table that was dropped too early.
    pub fn check(&self) -> Result<(), Violation> {
        match &self.wrong {
            None => Ok(()),
            Some(text) => Err(Violation::new(NAME, text.clone())),
        }
    }
}

#[cfg(test)]
mod tests {
    use peer_ring_core::hlc::Stamp;
    use peer_ring_core::id::{Epoch, NodeId};
    use peer_ring_core::record::{Record, Version};
    use peer_ring_core::replica::MemoryTable;

    use super::*;

    fn freshness(stamp: u64) -> Freshness {
        let version = Version { epoch: Epoch(1), stamp: Stamp(stamp), node: NodeId(1) };
        Freshness { version, ..Freshness::NONE }
    }

    fn verdict(held: u64) -> Result<(), Violation> {
        let mut table = MemoryTable::new();
        table.put(b"a", Record { freshness: freshness(held), value: None }.view());
        let dropped = [(Bytes::from("a"), freshness(5))].into();
        let mut checker = Dropped::default();
        checker.compare(NodeIndex(0), PartitionId(3), &dropped, NodeIndex(1), &table);
        checker.check()
    }

    #[test]
    fn a_table_that_an_owner_does_not_hold_all_of_is_reported() {
        assert_eq!((verdict(5), verdict(6)), (Ok(()), Ok(())));
        let text = verdict(4).unwrap_err().text;
        assert!(
            text.starts_with("n1 drops partition 3, and its owner n2 lacks 1 records"),
            "{text}"
        );
    }
}
