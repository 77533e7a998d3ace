//! A write quorum holds every acknowledged write, and a read quorum holds every value read.
//!
//! A write with fewer copies is not lost yet, but the next crash may lose it and the next read may
//! miss it. So this checker inspects the replicas at the moment a client gets its reply. A quorum
//! of owners must hold the version written or read, or a newer one. An owner that is still
//! recovering lost data may count. An owner that lost its memory after the operation began may also
//! have held the version. Owners come from the newest ring that any node knows, since a new owner
//! has copied all earlier acknowledged writes. While a partition moves, a quorum of its future
//! owners must also hold the version. If records are persisted, a copy counts only once it is on
//! disk.
//!
//! A query copies nothing: it shows what a majority has decided. So an owner that is down or recovering may be one of that
//! majority. All others must make up the rest.

use bytes::Bytes;
use peer_ring_core::app::{App, table_key};
use peer_ring_core::change::Registers;
use peer_ring_core::id::{AppId, NamespaceId, PartitionId};
use peer_ring_core::key::Key;
use peer_ring_core::quorum::Need;
use peer_ring_core::record::Version;
use peer_ring_kv_core::Kv;
use peer_ring_kv_core::namespace::DEFAULT;
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::world::{NodeIndex, World};

use crate::check::newest;
use crate::history::Operation;

/// The name of this checker.
pub const NAME: &str = "durable";

/// Checks that `wanted` owners hold the version that was just acknowledged or read.
///
/// # Errors
/// Fewer owners hold it. The violation reports how many.
pub fn check(world: &World, operation: &Operation, wanted: u8) -> Result<(), Violation> {
    let Some(version) = newest::version(operation) else {
        return Ok(());
    };
    let place = Place::of(world, operation.key);
    let is_query = !operation.call.writes() && world.runs_queries(NamespaceId::of(DEFAULT));
    let counts = |node: &NodeIndex| {
        place.may_have_taken(world, *node, operation, version)
            || is_query && place.held(world, *node).is_none()
    };
    let is_held = |replicas: Vec<NodeIndex>, need: Option<Need>| {
        let all = u8::try_from(replicas.len()).expect("at most sixteen owners");
        let wanted = need.map_or(wanted, |need| need.of(all));
        let holders = replicas.into_iter().filter(counts).count();
        verdict(holders, wanted.min(all), operation).map_err(|text| {
            let written = world.names().version(version);
            Violation::new(NAME, format!("{text}\n  it was written {written}"))
        })
    };
    is_held(place.owners(world).collect(), None)?;
    // The coordinator knew of the move if all members knew before the operation began.
    let mut members = world.up().filter(|node| world.is_named(*node));
    let knew = members.all(|node| place.is_current(world, node));
    if knew && world.ring_seen_at() < operation.invoked.at {
        // A majority of the targets may be another number, and they may follow the next definition.
        let ring = world.ring().expect("a call was answered");
        let future = ring.altered(NamespaceId::of(DEFAULT));
        let definition = future.or_else(|| ring.definitions()?.get(DEFAULT));
        let need = definition
            .map(|it| it.need(operation.call.writes()))
            .filter(|it| *it == Need::Majority);
        is_held(
            world.first_targets(place.partition, future.map_or(place.n, |it| it.n)).collect(),
            need,
        )?;
    }
    Ok(())
}

/// The location of a key's record.
pub(super) struct Place {
    pub(super) partition: PartitionId,
    pub(super) position: Key,
    /// The number of its owners.
    n: u8,
    /// The key in the replica's table.
    pub(super) stored: Bytes,
}

impl Place {
    /// The version at which the key counts as deleted where it has no record.
    pub(super) fn collected(&self, world: &World) -> Version {
        world.collected(self.position).version()
    }

    /// Locates a key of the store.
    pub(super) fn of(world: &World, key: u32) -> Self {
        let name = crate::key_name(key);
        // The default namespace has an empty name, so its prefix is just the length, zero.
        let stored = table_key(AppId::of(Kv::NAME), &[&[0], &name[..]].concat());
        let defined = world.ring().and_then(|ring| ring.definitions()?.get(DEFAULT));
        let (position, n) = (Key::new(&name), defined.map_or(world.holders(), |it| it.n));
        Self { partition: world.partitions().of(position), position, n, stored }
    }

    /// The nodes that own it.
    pub(super) fn owners(&self, world: &World) -> impl ExactSizeIterator<Item = NodeIndex> {
        world.first_owners(self.partition, self.n)
    }

    /// Whether `node` can serve the key to a coordinator with the newest ring.
    pub(super) fn is_current(&self, world: &World, node: NodeIndex) -> bool {
        world.is_current(node, self.partition)
    }

    /// The version that `node` holds; `None` if its copy does not count.
    pub(super) fn held(&self, world: &World, node: NodeIndex) -> Option<Version> {
        self.stored(world, node).filter(|_| world.counts(node, self.partition))
    }

    /// Whether `node` holds `version` or a newer one, or has gone down since `operation` began.
    pub(super) fn may_have_taken(
        &self,
        world: &World,
        node: NodeIndex,
        operation: &Operation,
        version: Version,
    ) -> bool {
        world.crashed_at(node).is_some_and(|crashed_at| crashed_at > operation.invoked)
            || world.is_regrouping(node)
            || self.persisted(world, node).is_some_and(|held| held >= version)
    }

    /// The version that `node` holds in memory and, if records are persisted, also on disk.
    fn persisted(&self, world: &World, node: NodeIndex) -> Option<Version> {
        let in_memory = self.stored(world, node)?;
        if !world.keeps_records() {
            return Some(in_memory);
        }
        let record = world.persisted(node, self.partition, &self.stored);
        let stored =
            record.map_or_else(|| self.collected(world), |record| record.freshness.version);
        Some(
            in_memory
                .min(stored.max(self.accepted(&world.persisted_registers_at(node, self.position)))),
        )
    }

    /// The version in a batch that is accepted, and not yet known to be decided.
    fn accepted(&self, registers: &Registers) -> Version {
        let writes = registers.undecided().flat_map(|(_, batch)| &batch.writes);
        let own = writes.filter(|entry| entry.key == self.stored);
        own.map(|entry| entry.record.freshness.version).max().unwrap_or_default()
    }

    /// The version that `node` holds there, whether or not it counts.
    fn stored(&self, world: &World, node: NodeIndex) -> Option<Version> {
        let replica = world.replica_at(node, self.position)?;
        let record = replica.table().get(&self.stored);
        let stored =
            record.map_or_else(|| self.collected(world), |record| record.freshness.version);
        Some(stored.max(self.accepted(replica.registers())))
    }
}

fn verdict(holders: usize, wanted: u8, operation: &Operation) -> Result<(), String> {
    if holders >= usize::from(wanted) {
        return Ok(());
    }
    Err(format!("{holders} replicas hold the version of this, and {wanted} should:\n  {operation}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{Call, Outcome};
    use peer_ring_sim_core::world::time::Moment;

    #[test]
    fn a_write_that_fewer_hold_than_said_so_is_reported() {
        let write = Operation {
            id: 0,
            client: 0,
            node: NodeIndex(0),
            key: 0,
            call: Call::Delete,
            invoked: Moment::default(),
            outcome: Outcome::Unknown,
            given_up: None,
            replaces: None,
        };
        assert_eq!(verdict(2, 2, &write), Ok(()));
        let text = verdict(1, 2, &write).unwrap_err();
        assert!(text.starts_with("1 replicas hold"), "{text}");
    }
}
