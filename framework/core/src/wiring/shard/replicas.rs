//! Connects the replicas to their timers, to the account of memory, and to persistence.

use crate::actor::{Now, Outbox};
use crate::coordinator;
use crate::id::PartitionId;
use crate::memory::Memory;
use crate::persistence::Persistence;
use crate::replica::{self, LocalReplicas, ReplicaStore};
use crate::shard::message::ShardOut;
use crate::table::Table;
use crate::wiring::shard::{Shard, Step};

impl Shard {
    pub(super) fn new_store(&self, partition: PartitionId, table: Box<dyn Table>) -> ReplicaStore {
        let mut store = self.replicas.new_store(partition, table, self.apps.clone());
        store.take_hints_for(self.hint_window());
        store.work_in(&self.turn);
        self.memory.attach(&mut store);
        self.persistence.attach(&mut store);
        store
    }

    /// Queues an input for each replica.
    pub(super) fn tell_all_replicas(&mut self, input: impl Fn() -> replica::In) {
        let steps = self.replicas.iter().map(|(partition, _)| Step::Replica(partition, input()));
        self.steps.extend(steps);
    }

    /// Takes account of a replica that may have changed: its memory, its changes, its first expiry and its timer.
    pub(super) fn note_replica(&mut self, now: Now, partition: PartitionId) {
        let Self { replicas, memory, persistence, .. } = self;
        self.has_moved |= note_replica(now, partition, replicas, memory, persistence);
    }

    pub(super) fn wake_replicas(&mut self, now: Now, out: &mut Outbox<ShardOut>) {
        while let Some(partition) = self.replicas.wake_next(now, &mut self.from_replica) {
            self.note_replica(now, partition);
            self.route_replica(partition, out);
        }
    }

    /// Has the replicas count the bytes of each app, or cease to.
    #[cold]
    pub(super) fn review_shares(&mut self, now: Now) {
        let has_cache = self.persistence.has_cache();
        if self.memory.review_shares(&self.apps, self.replicas.shards(), has_cache) {
            for (partition, store) in self.replicas.iter_mut() {
                self.memory.attach(store);
                self.has_moved |= self.memory.count(now, partition, store, has_cache);
            }
        }
    }

    /// Evicts keys of caches if memory is short, and queues their tombstones for the other owners.
    pub(super) fn evict_keys(&mut self, now: Now) {
        let Some(mut turn) = self.ring.as_ref().and_then(|_| self.memory.begin_eviction()) else {
            return;
        };
        while let Some((partition, records)) = self.memory.evict_next(
            now,
            &mut turn,
            self.persistence.cached_bytes(),
            &mut self.replicas,
        ) {
            let store = self.replicas.get(partition).expect("it has just evicted keys");
            self.persistence.count_values(partition, store);
            if !records.is_empty() {
                let input = coordinator::In::Evicted { partition, records };
                self.steps.push_back(Step::Coordinator(input));
            }
            self.note_replica(now, partition);
        }
    }

    /// Takes a turn at sweeping expired values, if one is due.
    pub(super) fn sweep(&mut self, now: Now) {
        let Some(mut turn) = self.memory.begin_sweep(now, self.persistence.cached_bytes()) else {
            return;
        };
        while let Some(partition) = self.memory.sweep_next(now, &mut turn, &mut self.replicas) {
            self.note_replica(now, partition);
        }
    }
}

/// See [`Shard::note_replica`]. Returns whether the shard's progress has changed.
#[inline]
pub(super) fn note_replica(
    now: Now,
    partition: PartitionId,
    replicas: &mut LocalReplicas,
    memory: &mut Memory,
    persistence: &mut Persistence,
) -> bool {
    let Some(store) = replicas.get_mut(partition) else { return false };
    let has_moved = memory.count(now, partition, store, persistence.has_cache());
    persistence.touch(partition);
    replicas.review_timer(partition);
    has_moved
}
