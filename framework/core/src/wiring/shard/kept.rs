//! A shard with persistence: restoring its records at startup, and persisting changes after each
//! turn.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::actor::{Now, Outbox};
use crate::id::PartitionId;
use crate::key::Partitions;
use crate::persistence::gate::{DurabilityGate, HeldMessage};
use crate::reconfiguration::witness::{Trust, Verdict};
use crate::record::RecordRef;
use crate::replica;
use crate::storage::PersistedPlace;
use crate::wiring::ShardOut;
use crate::wiring::shard::{Shard, Step};

impl Shard {
    /// Restores the replicas' state after a restart with records. Replicas with no persisted state
    /// must recover.
    pub fn restore(&mut self, places: impl IntoIterator<Item = (PartitionId, PersistedPlace)>) {
        self.is_restored = true;
        self.replicas.iter_mut().flatten().for_each(|it| it.restore(PersistedPlace::default()));
        for (partition, place) in places {
            if let Some(Some(store)) = self.replicas.get_mut(usize::from(partition.0)) {
                store.restore(place);
            }
        }
    }

    /// Has all replicas recover, if witnesses have shown that the disk was rolled back. They hear it under each ring up to
    /// the one that names the node again, since they copy nothing before that one.
    pub(super) fn take_trust(&mut self, trust: &Trust) {
        let before = std::mem::replace(&mut self.trust, trust.clone());
        if [before.verdict, trust.verdict].contains(&Verdict::RolledBack) {
            let fork = Arc::new(trust.doubts.fork.clone());
            let own: Vec<_> = self.replicas().map(|(partition, _)| partition).collect();
            let tell = |it| Step::Replica(it, replica::In::RolledBack(Arc::clone(&fork)));
            self.steps.extend(own.into_iter().map(tell));
        }
    }

    /// Has all replicas set the [undefined](crate::reconfiguration::witness::Doubts::undefined) namespaces aside, once the
    /// shard's ring lacks them.
    pub(super) fn follow_undefined(&mut self) {
        let is_due = |name: &&String| self.ring().is_some_and(|ring| !ring.defines(name));
        let names = Vec::from_iter(self.trust.doubts.undefined.iter().filter(is_due).cloned());
        if names.iter().any(|name| !self.set_aside.contains(name)) {
            let names = Arc::from(&names[..]);
            let own: Vec<_> = self.replicas().map(|(partition, _)| partition).collect();
            let tell = |it| Step::Replica(it, replica::In::Undefined(Arc::clone(&names)));
            self.steps.extend(own.into_iter().map(tell));
        }
        self.set_aside = names;
    }

    /// Notes which of `partitions` had records when the node last ran. No other is reported as lost for being empty.
    pub fn note_held_before(&mut self, partitions: Partitions, held: BTreeSet<PartitionId>) {
        self.held_before = Some((partitions, held));
    }

    pub(super) fn was_empty(&self, partition: PartitionId) -> bool {
        self.held_before.as_ref().is_some_and(|(partitions, held)| {
            !partitions.across(self.partitions, partition).any(|it| held.contains(&it))
        })
    }

    /// Whether the owners of `partition` may have changes on their disks, if they are configured like this node.
    pub(super) fn persists_changes(&self, partition: PartitionId) -> bool {
        let replica = self.replicas[usize::from(partition.0)].as_ref();
        let has_registers = replica.is_some_and(|it| !it.registers().0.is_empty());
        let is_agreed = self.ring().is_some_and(|ring| !ring.agreed().is_empty());
        self.valve.is_some() && (has_registers || is_agreed)
    }

    /// Loads a persisted record into the replica of `partition`, if that belongs to this shard.
    pub fn load(&mut self, partition: PartitionId, key: &[u8], record: RecordRef<'_>) {
        if let Some(Some(store)) = self.replicas.get_mut(usize::from(partition.0))
            && !self.shelves.load(key, record.value)
        {
            store.load(key, record);
            if let Some(cache) = &mut self.cache {
                cache.count(partition, store);
                cache.evict(&mut self.replicas);
            }
        }
    }

    /// Notes that records of `partition` were found damaged. Its place must not be restored either.
    pub fn note_damage(&mut self, partition: PartitionId) {
        if let Some(Some(store)) = self.replicas.get_mut(usize::from(partition.0)) {
            store.note_damage();
            self.shelves.note_damage(partition);
        }
    }

    /// Whether a message waits for an order to be persisted. The reply to a change does not wait for its records,
    /// since they were persisted in the batch that was accepted.
    #[must_use]
    pub fn awaits_disk(&self) -> bool {
        self.valve.as_ref().is_some_and(DurabilityGate::holds_any)
    }

    /// Marks a replica that may have changes to persist.
    pub(super) fn touch(&mut self, partition: PartitionId) {
        if self.valve.is_some() && self.touched.last() != Some(&partition) {
            self.touched.push(partition);
        }
    }

    /// Releases the messages that waited for the persist order `number`.
    pub(super) fn persisted(&mut self, now: Now, number: u64, out: &mut Outbox<ShardOut>) {
        self.cache.iter_mut().for_each(|cache| cache.persisted(number));
        let steps = &mut self.steps;
        if let Some(valve) = &mut self.valve {
            if let Some(time) = valve.end_timing(now.tick, number) {
                self.coordinator.sample_disk(time);
            }
            valve.persisted(number, out, |answer| steps.push_back(Step::Coordinator(answer)));
        }
    }

    /// Ends a turn. Its messages are released once all changes are persisted.
    pub(super) fn end_turn(
        &mut self,
        now: Now,
        mut said: Outbox<ShardOut>,
        out: &mut Outbox<ShardOut>,
    ) {
        self.order_and_pass(now, &mut said, out);
        // Let the coordinator handle the responses that need not wait.
        while !self.steps.is_empty() {
            self.run(now, &mut said);
            self.order_and_pass(now, &mut said, out);
        }
        self.from_turn = said;
        self.cache.iter_mut().for_each(|cache| cache.evict(&mut self.replicas));
    }

    fn order_and_pass(
        &mut self,
        now: Now,
        said: &mut Outbox<ShardOut>,
        out: &mut Outbox<ShardOut>,
    ) {
        let (mut changes, mut must_sync) = (Vec::new(), false);
        for partition in self.touched.drain(..) {
            if let Some(store) = &mut self.replicas[usize::from(partition.0)] {
                let terms = (&self.apps, self.node, self.partitions);
                must_sync |= self.shelves.take_changes(terms, (partition, store), &mut changes);
                self.cache.iter_mut().for_each(|cache| cache.count(partition, store));
            }
        }
        let valve = self.valve.as_mut().expect("turns end so where something is kept");
        if let Some(cache) = &mut self.cache {
            cache.ordered(now.tick, valve.next_number(), &changes);
        }
        let answers = self.answers.drain(..).map(HeldMessage::Answer);
        let words = said.drain().map(HeldMessage::Out).chain(answers);
        let steps = &mut self.steps;
        let hear = |answer| steps.push_back(Step::Coordinator(answer));
        valve.pass((changes, must_sync), words, out, hear);
        valve.start_timing(now.tick);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::actor::Wall;
    use crate::id::RequestId;
    use crate::sample::seat;
    use crate::view::{Health, View};
    use crate::wiring::tests::{response, shard_settings};

    #[test]
    fn replicas_hear_of_a_rollback_under_the_ring_that_ends_it_too() {
        let mut shard = Shard::new(shard_settings());
        shard.trust.verdict = Verdict::RolledBack;
        shard.take_trust(&Trust::default());
        assert!(matches!(shard.steps.front(), Some(Step::Replica(_, replica::In::RolledBack(_)))));
    }

    #[test]
    fn replicas_hear_once_of_an_undefined_namespace_when_their_ring_lacks_it() {
        let mut shard = Shard::new(shard_settings());
        shard.trust.doubts.undefined.insert("x".to_owned());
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
            shard.trust.doubts.undefined = names.iter().map(ToString::to_string).collect();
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
        shard.trust.doubts.unheard.insert(seat("b").0, Wall(1));
        for (peer, steps) in [("b", 0), ("c", 1)] {
            shard.peer(Now::default(), seat(peer), response(RequestId(1)), &mut Outbox::new());
            assert_eq!(shard.steps.len(), steps);
        }
    }
}
