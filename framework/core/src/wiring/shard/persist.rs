//! Connects persistence to the replicas and the coordinator: at the start, and after each turn.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::actor::{Now, Outbox};
use crate::id::PartitionId;
use crate::key::Partitions;
use crate::reconfiguration::witness::Trust;
use crate::record::RecordRef;
use crate::replica;
use crate::shard::message::ShardOut;
use crate::storage::PersistedPlace;
use crate::wiring::shard::{Shard, Step};

impl Shard {
    /// Restores the replicas' state after a restart with records. Replicas with no persisted state
    /// must recover.
    pub fn restore(&mut self, places: impl IntoIterator<Item = (PartitionId, PersistedPlace)>) {
        self.persistence.restore(&mut self.replicas, places);
    }

    /// Loads a persisted record into the replica of `partition`, if that belongs to this shard.
    pub fn load(&mut self, partition: PartitionId, key: &[u8], record: RecordRef<'_>) {
        self.persistence.restore_record(&mut self.replicas, partition, key, record);
    }

    /// Notes that records of `partition` were found damaged. Its place must not be restored either.
    pub fn note_damage(&mut self, partition: PartitionId) {
        self.persistence.note_damage(&mut self.replicas, partition);
    }

    /// Notes which of `partitions` had records when the node last ran. No other is reported as lost for being empty.
    pub fn note_held_before(&mut self, partitions: Partitions, held: BTreeSet<PartitionId>) {
        self.persistence.note_held_before(partitions, held);
    }

    /// Whether a message waits for an order to be persisted. The reply to a change does not wait for its records,
    /// since they were persisted in the batch that was accepted.
    #[must_use]
    pub fn awaits_disk(&self) -> bool {
        self.persistence.holds_messages()
    }

    /// Has all replicas recover, if witnesses have shown that the disk was rolled back.
    pub(super) fn take_trust(&mut self, trust: &Trust) {
        if self.persistence.set_trust(trust) {
            let fork = Arc::new(trust.doubts.fork.clone());
            self.tell_all_replicas(|| replica::In::RolledBack(Arc::clone(&fork)));
        }
    }

    /// Has all replicas set the undefined namespaces aside, once the shard's ring lacks them.
    pub(super) fn follow_undefined(&mut self) {
        if let Some(names) = self.persistence.newly_undefined(self.ring.as_deref()) {
            self.tell_all_replicas(|| replica::In::Undefined(Arc::clone(&names)));
        }
    }

    /// Whether the owners of `partition` may have changes on their disks, if they are configured like this node.
    pub(super) fn persists_changes(&self, partition: PartitionId) -> bool {
        let replica = self.replicas.get(partition);
        let has_registers = replica.is_some_and(|it| !it.registers().0.is_empty());
        let is_agreed = self.ring().is_some_and(|ring| !ring.agreed().is_empty());
        self.persistence.is_on() && (has_registers || is_agreed)
    }

    /// Releases the messages that waited for the persist order `number`.
    pub(super) fn persisted(&mut self, now: Now, number: u64, out: &mut Outbox<ShardOut>) {
        let hear = |answer| self.steps.push_back(Step::Coordinator(answer));
        if let Some(time) = self.persistence.persisted(now, number, out, hear) {
            self.coordinator.sample_disk(time);
        }
    }

    /// Lets `turn` run. If records are persisted, its outputs wait for that.
    pub(super) fn through_gate(
        &mut self,
        now: Now,
        out: &mut Outbox<ShardOut>,
        turn: impl FnOnce(&mut Self, &mut Outbox<ShardOut>),
    ) {
        let mut outputs = self.persistence.is_on().then(|| std::mem::take(&mut self.from_turn));
        turn(self, outputs.as_mut().unwrap_or(out));
        if let Some(outputs) = outputs {
            self.end_turn(now, outputs, out);
        }
    }

    /// Ends a turn. Its messages are released once all changes are persisted.
    fn end_turn(&mut self, now: Now, mut outputs: Outbox<ShardOut>, out: &mut Outbox<ShardOut>) {
        loop {
            let hear = |answer| self.steps.push_back(Step::Coordinator(answer));
            self.persistence.flush(now, &self.apps, &mut self.replicas, &mut outputs, out, hear);
            if self.steps.is_empty() {
                break;
            }
            // Let the coordinator handle the responses that need not wait.
            self.run(now, &mut outputs);
        }
        self.from_turn = outputs;
        self.persistence.evict_values(&mut self.replicas);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::actor::Wall;
    use crate::id::RequestId;
    use crate::reconfiguration::witness::Verdict;
    use crate::sample::seat;
    use crate::view::{Health, View};
    use crate::wiring::tests::{response, shard_settings};

    /// Changes the shard's trust, and tells no replica.
    fn edit_trust(shard: &mut Shard, edit: impl FnOnce(&mut Trust)) {
        let mut trust = shard.persistence.trust().clone();
        edit(&mut trust);
        shard.persistence.set_trust(&trust);
    }

    #[test]
    fn replicas_hear_of_a_rollback_under_the_ring_that_ends_it_too() {
        let mut shard = Shard::new(shard_settings());
        edit_trust(&mut shard, |it| it.verdict = Verdict::RolledBack);
        shard.take_trust(&Trust::default());
        assert!(matches!(shard.steps.front(), Some(Step::Replica(_, replica::In::RolledBack(_)))));
    }

    #[test]
    fn replicas_hear_once_of_an_undefined_namespace_when_their_ring_lacks_it() {
        let mut shard = Shard::new(shard_settings());
        edit_trust(&mut shard, |it| _ = it.doubts.undefined.insert("x".to_owned()));
        let first = crate::ring::Ring::clone(&crate::sample::ring(&["a"]));
        let lacking = Arc::new(first.clone().founded_as(&Default::default()));
        let rings = [None, Some(Arc::new(first)), Some(lacking.clone()), Some(lacking)];
        let are_told = rings.map(|ring| {
            shard.ring = ring;
            shard.follow_undefined();
            shard
                .steps
                .drain(..)
                .any(|it| matches!(it, Step::Replica(_, replica::In::Undefined(_))))
        });
        assert_eq!(are_told, [false, false, true, false]);
    }

    #[test]
    fn replicas_hear_of_a_further_undefined_namespace_and_of_one_that_is_undefined_again() {
        let mut shard = Shard::new(shard_settings());
        let first = crate::ring::Ring::clone(&crate::sample::ring(&["a"]));
        shard.ring = Some(Arc::new(first.founded_as(&Default::default())));
        let are_told = [&["x"][..], &["x", "y"], &["y"], &["x", "y"]].map(|names| {
            let names = names.iter().map(ToString::to_string).collect();
            edit_trust(&mut shard, |it| it.doubts.undefined = names);
            shard.follow_undefined();
            shard.steps.drain(..).count() > 0
        });
        assert_eq!(are_told, [true, true, false, true]);
    }

    #[test]
    fn a_view_brings_its_undefined_namespaces_to_the_replicas() {
        let (mut shard, mut trust) = (Shard::new(shard_settings()), Trust::default());
        trust.doubts.undefined.insert("x".to_owned());
        let first = crate::ring::Ring::clone(&crate::sample::ring(&["a"]));
        let ring = Some(Arc::new(first.founded_as(&Default::default())));
        let health = Arc::new(Health::default().with_trust(trust));
        shard.set_view(Now::default(), View { ring, health });
        let mut steps = shard.steps.iter();
        assert!(steps.any(|it| matches!(it, Step::Replica(_, replica::In::Undefined(_)))));
    }

    #[test]
    fn the_response_of_a_member_that_has_not_testified_is_dropped() {
        let mut shard = Shard::new(shard_settings());
        edit_trust(&mut shard, |it| _ = it.doubts.unheard.insert(seat("b").0, Wall(1)));
        for (peer, steps) in [("b", 0), ("c", 1)] {
            shard.peer(Now::default(), seat(peer), response(RequestId(1)), &mut Outbox::new());
            assert_eq!(shard.steps.len(), steps);
        }
    }
}
