//! Replicas converge: in the end the owners of a partition hold the same records.
//!
//! Records of one key replace each other in an order that is independent of arrival time. So
//! replicas that received the same writes in any order are equal. A replica that missed writes is
//! equal once a read of all replicas has repaired it.
//!
//! Only an expiring value may differ, and only in whether it is still present: each replica drops
//! it by its own clock.

use std::collections::BTreeMap;

use bytes::Bytes;
use peer_ring_core::id::PartitionId;
use peer_ring_core::record::Record;

use crate::check::Violation;
use crate::check::records::records;
use crate::story::{Names, record_key};
use crate::topology::NodeIndex;
use crate::world::World;

/// The name of this checker.
pub const NAME: &str = "convergence";

/// Whether all owners of each partition hold the same records.
///
/// # Errors
/// The first record that two of them do not agree on.
pub fn check(world: &World) -> Result<(), Violation> {
    check_first(world, world.holders())
}

/// The same for the first `count` owners of each partition.
pub(crate) fn check_first(world: &World, count: u8) -> Result<(), Violation> {
    world.partitions().iter().try_for_each(|partition| {
        // Each owner removes these in its own time.
        let is_collected = |key: &[u8], it: &Record| {
            (it.value.is_none() || it.freshness.expires != 0)
                && world.collected_in(partition, key).covers(it.freshness)
        };
        let held = |owner: NodeIndex| {
            let replica = world.replica(owner, partition)?;
            let whole = records(replica.table(), |key, held| match held.cached() {
                Some(record) => Some(record.to_record()),
                None => world.on_disk(owner, partition, key).cloned(),
            });
            let whole = whole.into_iter().filter_map(|(key, it)| Some((key, it?)));
            Some((owner, whole.filter(|(key, record)| !is_collected(key, record)).collect()))
        };
        check_partition(partition, world.first_owners(partition, count).filter_map(held), || {
            world.names()
        })
    })
}

type ReplicaRecords = BTreeMap<Bytes, Record>;

fn check_partition(
    partition: PartitionId,
    mut owners: impl Iterator<Item = (NodeIndex, ReplicaRecords)>,
    names: impl Fn() -> Names,
) -> Result<(), Violation> {
    let Some((first, wanted)) = owners.next() else {
        return Ok(());
    };
    owners.try_for_each(|(other, held)| {
        let keys = wanted.keys().chain(held.keys());
        let differs = |key: &&Bytes| !agree(wanted.get(*key), held.get(*key));
        match keys.clone().find(differs) {
            None => Ok(()),
            Some(key) => {
                let names = names();
                let [one, two] = [&wanted, &held].map(|held| names.record(held.get(key)));
                let key = record_key(key);
                let text = format!(
                    "partition {partition}, record {key}:\n  {first} holds {one}\n  {other} holds {two}"
                );
                Err(Violation::new(NAME, text))
            }
        }
    })
}

fn agree(one: Option<&Record>, other: Option<&Record>) -> bool {
    match (one, other) {
        (Some(one), Some(other)) => {
            let may_be_gone = one.freshness.expires != 0;
            let is_gone = one.value.is_none() || other.value.is_none();
            one.freshness == other.freshness && (one.value == other.value || may_be_gone && is_gone)
        }
        (None, None) => true,
        (Some(_), None) | (None, Some(_)) => false,
    }
}

#[cfg(test)]
mod tests {
    use peer_ring_core::hlc::Stamp;
    use peer_ring_core::id::{Epoch, NodeId};
    use peer_ring_core::record::{Freshness, Version};

    use super::*;

    fn record(node: u64, expires: u64, value: Option<&'static str>) -> Record {
        let version = Version { epoch: Epoch(1), stamp: Stamp(7), node: NodeId(node) };
        let freshness = Freshness { version, touched: Stamp::ZERO, expires };
        Record { freshness, value: value.map(Bytes::from) }
    }

    fn verdict(one: Option<Record>, other: Option<Record>) -> Result<(), Violation> {
        let held = |record: Option<Record>| {
            record.map(|record| ("key".into(), record)).into_iter().collect::<ReplicaRecords>()
        };
        let owners = [(NodeIndex(0), held(one)), (NodeIndex(1), held(other))];
        check_partition(PartitionId(3), owners.into_iter(), Names::simulated)
    }

    #[test]
    fn equal_stamps_of_two_writers_are_two_versions() {
        let (one, other) = (record(1, 0, Some("a")), record(2, 0, Some("b")));
        assert_eq!(verdict(Some(one.clone()), Some(one.clone())), Ok(()));
        let text = verdict(Some(one), Some(other)).unwrap_err().text;
        assert!(text.contains("partition 3") && text.contains("n1") && text.contains("n2"));
    }

    #[test]
    fn a_record_that_one_replica_misses_is_reported() {
        assert!(verdict(Some(record(1, 0, Some("a"))), None).is_err());
        assert!(verdict(None, Some(record(1, 0, None))).is_err());
    }

    #[test]
    fn an_expiring_value_may_be_gone_on_one_of_them() {
        let (there, gone) = (record(1, 9, Some("a")), record(1, 9, None));
        assert_eq!(verdict(Some(there), Some(gone)), Ok(()));
        assert!(verdict(Some(record(1, 0, Some("a"))), Some(record(1, 0, None))).is_err());
        assert!(verdict(Some(record(1, 9, Some("a"))), Some(record(1, 9, Some("b")))).is_err());
    }
}
