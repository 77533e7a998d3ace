//! Lends the replicas to the coordinator, for the short cuts of a settled ring.

use crate::actor::{Now, Outbox};
use crate::change::{Ballot, Query, QueryAnswer, Slot};
use crate::coordinator::{self, Coordinator, OwnReplicas};
use crate::id::{PartitionId, RequestId, Seat};
use crate::memory::Memory;
use crate::peer::Response;
use crate::persistence::Persistence;
use crate::reconfiguration::witness::Verdict;
use crate::refusal::Refusal;
use crate::replica::{self, LocalReplicas, ReplicaStore, SoleChange, SoleDecision};
use crate::shard::message::ShardOut;
use crate::wiring::shard::Shard;

/// The replicas for one input, and what is left to do for them afterwards.
struct Lent<'a> {
    replicas: &'a mut LocalReplicas,
    persistence: &'a Persistence,
    memory: &'a Memory,
    from_replica: &'a mut Outbox<replica::Out>,
    said: &'a mut Vec<(PartitionId, replica::Out)>,
    /// The partition that a change was decided in.
    changed: Option<PartitionId>,
}

impl Shard {
    /// See [`Coordinator::short_cut`]. The coordinator's outputs are still to be routed.
    #[inline]
    pub(super) fn short_cut(
        &mut self,
        now: Now,
        input: &mut coordinator::In,
        out: &mut Outbox<ShardOut>,
    ) -> bool {
        self.lend(now, out, |coordinator, own, out| coordinator.short_cut(now, input, own, out))
    }

    pub(super) fn answer_queries(
        &mut self,
        now: Now,
        (to, id): (Seat, RequestId),
        queries: &[Query],
        out: &mut Outbox<ShardOut>,
    ) {
        let answers = self.lend(now, out, |it, own, _| it.answer_queries(now, queries, own));
        self.respond(to, id, self.epoch(), Response::Queried(answers), out);
    }

    #[inline]
    fn lend<T>(
        &mut self,
        now: Now,
        out: &mut Outbox<ShardOut>,
        act: impl FnOnce(&mut Coordinator, &mut Lent<'_>, &mut Outbox<coordinator::Out>) -> T,
    ) -> T {
        let Self { replicas, persistence, memory, from_replica, .. } = self;
        let said = &mut Vec::new();
        let mut lent = Lent { replicas, persistence, memory, from_replica, said, changed: None };
        let result = act(&mut self.coordinator, &mut lent, &mut self.from_coordinator);
        if let Some(partition) = lent.changed {
            self.note_replica(now, partition);
        }
        for (partition, order) in said.drain(..) {
            self.from_replica.push(order);
            self.route_replica(partition, out);
        }
        result
    }
}

impl Lent<'_> {
    /// Lets a replica act, unless the witnesses have still to speak.
    #[inline]
    fn with<T>(
        &mut self,
        partition: PartitionId,
        act: impl FnOnce(&mut ReplicaStore, &mut Outbox<replica::Out>) -> T,
    ) -> Option<T> {
        let is_trusted = self.persistence.trust().verdict != Verdict::Pending;
        let result =
            act(self.replicas.get_mut(partition).filter(|_| is_trusted)?, self.from_replica);
        if !self.from_replica.is_empty() {
            self.said.extend(self.from_replica.drain().map(|order| (partition, order)));
        }
        Some(result)
    }
}

impl OwnReplicas for Lent<'_> {
    #[inline]
    fn promised(&self, (partition, n): (PartitionId, u8)) -> Option<Ballot> {
        Some(self.replicas.get(partition)?.promised(n))
    }

    #[inline]
    fn query(&mut self, now: Now, query: &Query, decided: Option<Slot>) -> QueryAnswer {
        let answer = self.with(query.partition, |store, out| store.query(now, query, decided, out));
        answer.unwrap_or(QueryAnswer::Declined)
    }

    #[inline]
    fn decide_alone(
        &mut self,
        now: Now,
        partition: PartitionId,
        change: SoleChange<'_>,
    ) -> Option<Result<SoleDecision, Refusal>> {
        if crate::planted!("sole-change-skips-the-disk", self.persistence.is_on(), false) {
            return None;
        }
        let memory = self.memory;
        let result = self.with(partition, |store, out| {
            store.set_pressure(memory.pressure(0));
            store.set_full(memory.full_groups());
            store.decide_alone(now, change, out)
        })?;
        self.changed = result.as_ref().map(|_| partition);
        result
    }
}
