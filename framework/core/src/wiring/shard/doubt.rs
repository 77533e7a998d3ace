//! Finds owners that may lack writes which no node tracks.

use std::collections::BTreeSet;
use std::iter;
use std::sync::Arc;

use crate::handoff::outgoing;
use crate::id::{PartitionId, Seat};
use crate::replica;
use crate::ring::{Member, Ring};
use crate::wiring::shard::{Shard, Step};

impl Shard {
    /// A node that is gone or has lost its memory may have known of writes that an owner missed. So
    /// each node that shares a partition with it, or did so, checks that the other owners hold its own records.
    pub(super) fn doubt_who_may_have_missed(&mut self, before: &Ring, now: &Ring) {
        // A node whose disk was rolled back keeps its id, and votes under a new one.
        let is_there = |member: &Member| {
            now.member(member.seat()).is_some_and(|it| (it.id, it.vote) == (member.id, member.vote))
        };
        let gone = before.members().iter().filter(|member| !is_there(member));
        let gone: Vec<_> = gone.map(Member::seat).collect();
        if crate::planted!("misses-are-forgotten") {
            return;
        }
        for partition in self.replicas.hosted() {
            let owners = before.owners(partition, before.replicas());
            let has_shared = |seat: &Seat| {
                owners.contains(seat) || self.former_owners.contains(&(*seat, partition))
            };
            if owners.contains(&self.seat) && gone.iter().any(has_shared) {
                // This includes a node back on its seat: it may have lost records that only this
                // node has. And a new owner may have missed writes as a target.
                let new =
                    now.owners(partition, now.replicas()).iter().filter(|it| !owners.contains(it));
                self.doubt(partition, owners.iter().chain(new), false);
            }
            if before.layout_epoch(partition) != now.layout_epoch(partition) {
                let former = owners.iter().filter(|seat| !now.has_replica(partition, **seat));
                self.former_owners.extend(former.map(|seat| (*seat, partition)));
            }
        }
        if !gone.is_empty() {
            self.former_owners.retain(|(seat, _)| !gone.contains(seat));
        }
    }

    /// A plain write that has failed may be on one replica alone. In an agreed namespace, readers would see it and the
    /// proposer would not. So when a namespace becomes agreed, all replicas compare, also where there is no exchange.
    pub(super) fn doubt_plain_writes(&mut self, before: &Ring, now: &Ring) {
        if now.switched_since(before).next().is_some() {
            for partition in self.replicas.hosted() {
                if now.has_replica(partition, self.seat) {
                    self.compare_both_ways(now, partition);
                }
            }
        }
    }

    /// Nobody waits for a former member that is cut off, which may happen at any time. So it hands over nothing of the
    /// agreed namespaces that it has left `uncompared`.
    pub(super) fn give_up_plain_writes(&mut self, ring: &Ring, uncompared: &BTreeSet<String>) {
        if ring.member(self.seat).is_none() && !uncompared.is_empty() {
            let names: Arc<[String]> = uncompared.iter().cloned().collect();
            self.tell_all_replicas(|| replica::In::Uncompared(Arc::clone(&names)));
        }
    }

    /// Before its restart, this node may have known of writes that other owners missed, or that it
    /// had not persisted yet.
    pub(super) fn doubt_all(&mut self, ring: &Ring) {
        if crate::planted!("misses-are-forgotten") {
            return;
        }
        for partition in self.replicas.hosted() {
            if ring.owners(partition, ring.replicas()).contains(&self.seat) {
                self.compare_both_ways(ring, partition);
            }
        }
    }

    /// Handles an acknowledged write that the local replica missed.
    pub(super) fn doubt_own(&mut self, partition: PartitionId) {
        self.own_misses.insert(partition);
        if let Some(ring) = crate::planted!("own-miss-is-forgotten", self.ring.clone(), None) {
            self.compare_both_ways(&ring, partition);
        }
    }

    /// Handles a repair by `sender`. If the local replica has missed writes that this node
    /// coordinated, it could not give them to the other owners that missed them.
    pub(super) fn pass_repair_on(&mut self, partition: PartitionId, sender: Seat) {
        if let Some(ring) = self.ring.clone().filter(|_| self.own_misses.contains(&partition)) {
            let owners = ring.owners(partition, ring.replicas()).iter();
            self.doubt(partition, owners.filter(|owner| **owner != sender), false);
        }
    }

    fn compare_both_ways(&mut self, ring: &Ring, partition: PartitionId) {
        let owners = ring.owners(partition, ring.replicas());
        let targets = ring.targets(partition, ring.target_replicas()).unwrap_or_default();
        let new = targets.iter().filter(|target| !owners.contains(target));
        self.doubt(partition, owners.iter().chain(new), true);
    }

    /// Handles the request of an owner that may lack records to be compared with this replica. A former owner gets no
    /// repair to [pass on](Self::pass_repair_on), so all owners are compared in its place.
    pub(super) fn look_back(&mut self, partition: PartitionId, owner: Seat) {
        let ring = self.ring.clone().filter(|ring| ring.has_replica(partition, self.seat));
        match crate::planted!("restarted-and-not-filled", ring, None) {
            Some(ring) if ring.has_replica(partition, owner) => {
                self.doubt(partition, iter::once(&owner), false);
            }
            Some(ring) => {
                self.doubt(partition, ring.owners(partition, ring.replicas()).iter(), false)
            }
            None => {}
        }
    }

    /// Checks that `owners` hold this node's records. With `asks_back`, they also check the
    /// reverse.
    fn doubt<'a>(
        &mut self,
        partition: PartitionId,
        owners: impl Iterator<Item = &'a Seat>,
        asks_back: bool,
    ) {
        let others = owners.filter(|owner| **owner != self.seat);
        let missed =
            others.map(|owner| outgoing::In::Missed { partition, owner: *owner, asks_back });
        self.steps.extend(missed.map(Step::OutgoingHandoff));
    }
}
