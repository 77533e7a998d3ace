//! The short cuts of a settled ring: lends the replicas to the coordinator, and lets them vote without queued steps.

use std::sync::Arc;

use bytes::Bytes;

use crate::actor::{Now, Outbox};
use crate::change::{
    Ballot, Batch, ChangeRequest, Computed, Job, Previous, Query, QueryAnswer, Slot, Step,
};
use crate::coordinator::{self, Client, Coordinator, Direct, Urgency};
use crate::id::{Epoch, PartitionId, RequestId, Seat};
use crate::memory::Memory;
use crate::peer::{Body, Message, Request, Response};
use crate::persistence::Persistence;
use crate::reconfiguration::witness::Verdict;
use crate::refusal::Refusal;
use crate::replica::{self, LocalReplicas, Origin, ReplicaStore, SoleChange, SoleDecision};
use crate::ring::Ring;
use crate::shard::message::ShardOut;
use crate::wiring::shard::Shard;
use crate::wiring::shard::replicas::note_replica;

/// The parts of a shard that serve one input.
struct Lent<'a> {
    ring: &'a Option<Arc<Ring>>,
    replicas: &'a mut LocalReplicas,
    persistence: &'a mut Persistence,
    memory: &'a mut Memory,
    has_moved: &'a mut bool,
    from_replica: &'a mut Outbox<replica::Out>,
    /// The outputs of replicas, which are routed afterwards.
    said: &'a mut Vec<(PartitionId, replica::Out)>,
    out: &'a mut Outbox<ShardOut>,
}

impl Shard {
    /// See [`Coordinator::short_cut`]. The coordinator's outputs are still to be routed.
    #[inline(always)]
    pub(super) fn short_cut(
        &mut self,
        now: Now,
        input: &mut coordinator::In,
        out: &mut Outbox<ShardOut>,
    ) -> bool {
        self.lend(out, |coordinator, lent, out| coordinator.short_cut(now, input, lent, out))
    }

    pub(super) fn answer_queries(
        &mut self,
        now: Now,
        (to, id): (Seat, RequestId),
        queries: &[Query],
        out: &mut Outbox<ShardOut>,
    ) {
        let answers = self.lend(out, |it, lent, _| it.answer_queries(now, queries, lent));
        self.respond(to, id, self.epoch(), Response::Queried(answers), out);
    }

    /// Takes a peer's proposal or decision, if it is simply the next step. Returns whether it did.
    #[inline]
    pub(super) fn vote_directly(
        &mut self,
        now: Now,
        (to, id, epoch): (Seat, RequestId, Epoch),
        &ChangeRequest { partition, n, ref step }: &ChangeRequest,
        out: &mut Outbox<ShardOut>,
    ) -> bool {
        let (from, register) = ((Origin::Peer(to), epoch), (partition, n));
        let accept = |lent: &mut Lent<'_>, previous: Slot, batch: &Arc<Batch>| {
            let is_accepted = lent.accept_from(now, from, register, previous, batch);
            if is_accepted {
                let body = Body::Response { id, response: Response::Applied };
                lent.out.push(ShardOut::Send { to, message: Message { epoch, body } });
            }
            is_accepted
        };
        self.lend(out, |coordinator, lent, _| match step {
            _ if !(coordinator.takes_short_cuts() && lent.takes_changes()) => false,
            Step::Decide(slot) => lent.decide_from(now, from, register, *slot),
            Step::Propose { slot, previous: Previous::Slot(previous), batch } => {
                *slot == previous.next() && accept(lent, *previous, batch)
            }
            Step::Splice { slot, previous, batch } if *slot == previous.next() => {
                let whole = lent.replicas.get(partition).and_then(|it| it.unsplice(n, batch));
                whole.is_some_and(|batch| accept(lent, *previous, &batch))
            }
            Step::Propose { .. } | Step::Splice { .. } | Step::Prepare(_) | Step::Check(_) => false,
        })
    }

    #[inline(always)]
    fn lend<T>(
        &mut self,
        out: &mut Outbox<ShardOut>,
        act: impl FnOnce(&mut Coordinator, &mut Lent<'_>, &mut Outbox<coordinator::Out>) -> T,
    ) -> T {
        let Self { ring, replicas, persistence, memory, has_moved, from_replica, said, .. } = self;
        let mut lent =
            Lent { ring, replicas, persistence, memory, has_moved, from_replica, said, out };
        let result = act(&mut self.coordinator, &mut lent, &mut self.from_coordinator);
        if !self.said.is_empty() {
            self.route_said(out);
        }
        result
    }

    #[inline(never)]
    fn route_said(&mut self, out: &mut Outbox<ShardOut>) {
        for (partition, order) in std::mem::take(&mut self.said) {
            self.from_replica.push(order);
            self.route_replica(partition, out);
        }
    }
}

impl Lent<'_> {
    /// Lets a replica act, unless the witnesses have still to speak.
    #[inline]
    fn with<T>(
        &mut self,
        partition: PartitionId,
        act: impl FnOnce(&mut ReplicaStore, &Memory, &mut Outbox<replica::Out>) -> T,
    ) -> Option<T> {
        let is_trusted = self.persistence.trust().verdict != Verdict::Pending;
        let store = self.replicas.get_mut(partition).filter(|_| is_trusted)?;
        let result = act(store, self.memory, self.from_replica);
        if !self.from_replica.is_empty() {
            self.said.extend(self.from_replica.drain().map(|order| (partition, order)));
        }
        Some(result)
    }

    /// The same for a step that may write. The replica first learns how much room there is.
    #[inline]
    fn with_room<T>(
        &mut self,
        partition: PartitionId,
        act: impl FnOnce(&mut ReplicaStore, &mut Outbox<replica::Out>) -> T,
    ) -> Option<T> {
        self.with(partition, |store, memory, out| {
            store.set_pressure(memory.pressure(0));
            store.set_full(memory.full_groups());
            act(store, out)
        })
    }

    #[inline]
    fn accept_from(
        &mut self,
        now: Now,
        from: (Origin, Epoch),
        (partition, n): (PartitionId, u8),
        previous: Slot,
        batch: &Arc<Batch>,
    ) -> bool {
        let accept = |it: &mut ReplicaStore, out: &mut _| {
            it.accept_next(now, from, (n, previous), batch, out)
        };
        let is_accepted = self.with_room(partition, accept) == Some(true);
        if is_accepted {
            if !crate::planted!("direct-acceptance-skips-the-disk") {
                self.persistence.touch(partition);
            }
            self.replicas.watch_soon(now, partition);
        }
        is_accepted
    }

    #[inline]
    fn decide_from(
        &mut self,
        now: Now,
        from: (Origin, Epoch),
        (partition, n): (PartitionId, u8),
        slot: Slot,
    ) -> bool {
        let decide = |store: &mut ReplicaStore, out: &mut _| {
            let was_lagging = store.is_lagging();
            store.decide_next(now, from, (n, slot), out).then(|| was_lagging != store.is_lagging())
        };
        let Some(has_moved) = self.with_room(partition, decide).flatten() else { return false };
        *self.has_moved |= has_moved;
        self.note_change(now, partition);
        true
    }

    #[inline]
    fn note_change(&mut self, now: Now, partition: PartitionId) {
        *self.has_moved |=
            note_replica(now, partition, self.replicas, self.memory, self.persistence);
    }

    /// The local proposer, under the layout of `partition`.
    #[inline]
    fn here(&self, partition: PartitionId) -> (Origin, Epoch) {
        (Origin::Here, self.ring.as_ref().map_or(Epoch::NONE, |ring| ring.layout_epoch(partition)))
    }
}

impl Direct for Lent<'_> {
    #[inline]
    fn promised(&self, (partition, n): (PartitionId, u8)) -> Option<Ballot> {
        Some(self.replicas.get(partition)?.promised(n))
    }

    #[inline]
    fn query(&mut self, now: Now, query: &Query, decided: Option<Slot>) -> QueryAnswer {
        let answer =
            self.with(query.partition, |store, _, out| store.query(now, query, decided, out));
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
        let result =
            self.with_room(partition, |store, out| store.decide_alone(now, change, out))??;
        self.note_change(now, partition);
        Some(result)
    }

    #[inline]
    fn reply(&mut self, client: Client, reply: Bytes) {
        match client {
            Client::Caller(caller) if caller.is_own() => {}
            Client::Caller(caller) => {
                self.out.push(ShardOut::Reply { caller, result: Ok(reply), hints: 0 });
            }
            Client::Peer(to, id) => {
                let epoch = self.ring.as_ref().map_or(Epoch::NONE, |ring| ring.epoch());
                let body = Body::Response { id, response: Response::Forwarded(Ok(reply)) };
                self.out.push(ShardOut::Send { to, message: Message { epoch, body } });
            }
        }
    }

    #[inline]
    fn takes_changes(&self) -> bool {
        self.persistence.trust().is_whole()
            && !self.persistence.has_cache()
            && self.memory.has_room()
    }

    #[inline]
    fn has_disk(&self) -> bool {
        self.persistence.is_on()
    }

    fn compute(
        &mut self,
        now: Now,
        (partition, n): (PartitionId, u8),
        job: &Job,
    ) -> Option<Computed> {
        let computed =
            self.with_room(partition, |store, out| store.compute_next(now, n, job, out))?;
        self.replicas.watch_soon(now, partition);
        computed
    }

    fn accept(
        &mut self,
        now: Now,
        register: (PartitionId, u8),
        (id, previous): (RequestId, Slot),
        batch: &Arc<Batch>,
    ) -> bool {
        let is_accepted = self.accept_from(now, self.here(register.0), register, previous, batch);
        if is_accepted && self.has_disk() {
            let (from, response) = (self.replicas.seat(), Response::Applied);
            self.persistence.hold_answer(coordinator::In::Answer { from, id, response });
        }
        is_accepted
    }

    fn decide(&mut self, now: Now, register: (PartitionId, u8), slot: Slot) -> bool {
        self.decide_from(now, self.here(register.0), register, slot)
    }

    #[inline]
    fn send(
        &mut self,
        (to, urgency): (Seat, Urgency),
        (epoch, id): (Epoch, RequestId),
        request: Request,
    ) {
        let message = Message { epoch, body: Body::Request { id, request } };
        self.out.push(match urgency {
            Urgency::Now => ShardOut::Send { to, message },
            Urgency::Soon => ShardOut::SendSoon { to, message },
        });
    }
}
