//! Connects repartitioning to all parts of a shard that have state by partition.

use std::sync::Arc;

use crate::actor::{Actor, Now, Outbox};
use crate::handoff::exchange::Exchange;
use crate::handoff::incoming::IncomingHandoff;
use crate::handoff::outgoing::OutgoingHandoff;
use crate::handoff::poll::HintPoll;
use crate::id::{ActorId, NodeId};
use crate::repartition::Receiver;
use crate::ring::Ring;
use crate::shard::batch::RepartitionBatch;
use crate::shard::message::{ShardIn, ShardOut};
use crate::wiring::shard::Shard;

impl Shard {
    #[inline]
    pub(super) fn is_for_repartitioning(&self, input: &ShardIn) -> bool {
        let has_other_partitions = |ring: &Arc<Ring>| {
            let own = (self.partitions(), self.persistence.partitioning().since);
            ring.epoch() > self.epoch() && (ring.partitions(), ring.partitioning().since) != own
        };
        match input {
            ShardIn::Parcel(_) => true,
            ShardIn::View(view) if view.ring.as_ref().is_some_and(has_other_partitions) => true,
            _ => self.repartitioning.is_waiting(),
        }
    }

    pub(super) fn repartition(&mut self, now: Now, input: ShardIn, out: &mut Outbox<ShardOut>) {
        let was_waiting = self.repartitioning.is_waiting();
        let Some(ring) = self.repartitioning.hold(input) else {
            return;
        };
        if !was_waiting {
            self.cancel_loads(now, out);
            let Self { repartitioning, apps, replicas, persistence, .. } = self;
            repartitioning.give_away(&ring, apps, replicas, persistence, out);
        }
        if let Some(batches) = self.repartitioning.take_batches(&ring, self.replicas.shards()) {
            self.take_over(now, &ring, batches, out);
            for input in self.repartitioning.take_held() {
                self.handle(now, input, out);
            }
        }
    }

    /// Takes a turn at sorting records for other partitions, if one is due.
    pub(super) fn sort(&mut self, now: Now) {
        self.has_moved |= self.repartitioning.sort(now, self.ring.as_deref(), &mut self.replicas);
    }

    fn take_over(
        &mut self,
        now: Now,
        ring: &Ring,
        batches: Vec<RepartitionBatch>,
        out: &mut Outbox<ShardOut>,
    ) {
        let before = self.partitions();
        self.begin_anew(ring);
        let receiver = Receiver {
            apps: &self.apps,
            replicas: &self.replicas,
            before,
            known: self.ring.as_deref(),
            is_restored: self.persistence.is_restored(),
        };
        let stores = receiver.build(now, ring, batches, |it, table| self.new_store(it, table), out);
        for (partition, store) in stores {
            self.persistence.count_values(partition, &store);
            self.persistence.touch(partition);
            self.replicas.insert(partition, store);
        }
    }

    /// Replaces all state that is kept by partition. No response to an earlier request finds its way.
    fn begin_anew(&mut self, ring: &Ring) {
        self.counters = self.transferred();
        let (seat, actor, transfers) =
            (self.seat, ActorId::Shard(self.replicas.index()), &self.transfers);
        let run = NodeId(self.run.0.wrapping_add(ring.epoch().0));
        let counts = self.replica_counts.iter().copied();
        self.incoming = IncomingHandoff::new(seat, run, actor, transfers, counts);
        self.outgoing = OutgoingHandoff::new(run, actor, transfers);
        self.exchange = Exchange::new(seat, run, actor, transfers);
        self.poll = HintPoll::new(run, actor);
        self.is_foreground_busy = false;
        self.own_misses.clear();
        self.former_owners.clear();
        self.ticks.regroup();
        self.replicas.reset(ring.partitions());
        self.memory.repartition(&self.apps, &self.replicas);
        self.persistence.repartition(ring);
    }
}
