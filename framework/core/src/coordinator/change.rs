//! A command that is a [change](crate::change): its ticket, its time at the local proposer, and its
//! end. `relay.rs` chooses the proposer.

use std::collections::VecDeque;
use std::time::Duration;

use ahash::AHashMap;
use bytes::Bytes;

use crate::actor::{Actor, Now, Outbox};
use crate::app::{Answers, Kind, Plan};
use crate::change::{Command, Relayed, Ticket};
use crate::coordinator::op::{Again, Client, Op, Stage};
use crate::coordinator::proposers::{self, Needs, Outcome, RegisterId, Waiting};
use crate::coordinator::{Ask, Coordinator, Handed, Out, Verdict, finish};
use crate::failure::Failure;
use crate::id::{ActorId, AppId, CallerId, NamespaceId, NodeId, PartitionId, RequestId, Seat};
use crate::quorum::{Need, Replicas, Tally};
use crate::rare::{Mark, reached};
use crate::ring::Ring;

/// How long an acceptor's own wish for a decision is pursued.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(2);

/// The state of a command that is a change, or of a read that waits for one.
#[derive(Clone, Copy, Debug)]
pub struct Change {
    pub relayed: Relayed,
    /// The owners that could not get it decided in this attempt.
    pub tried: Replicas,
    pub purpose: Purpose,
    pub late: Option<Late>,
    /// Whether it has run, and only the late owner may still have its reply.
    pub has_run: bool,
    /// The owner that has announced a large reply. Its answer to a copy of the change overtakes that.
    pub replying: Option<Seat>,
}

/// The first owner that was given up as late.
#[derive(Clone, Copy, Debug)]
pub struct Late {
    pub seat: Seat,
    /// The id of that request. Later requests have the same id, so that its answer still counts.
    pub id: RequestId,
    /// The requests to it that may have run, or may still run.
    pub open: u32,
}

/// Why a change is made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// The command asks for it.
    Command,
    /// An empty batch is decided, and a read of this node follows.
    BeforeRead,
    /// It answers a read of this node, on which the replicas disagree.
    Read,
}

impl From<Relayed> for Change {
    fn from(relayed: Relayed) -> Self {
        Self {
            relayed,
            tried: Replicas::default(),
            purpose: Purpose::Command,
            late: None,
            has_run: false,
            replying: None,
        }
    }
}

/// The tickets of this node's own changes that have not ended.
pub(super) struct Tickets {
    last: u64,
    /// The numbers of each origin, in order.
    open: AHashMap<NodeId, VecDeque<u64>>,
}

impl Tickets {
    pub fn new(seat: Seat) -> Self {
        let open = AHashMap::with_hasher(ahash::RandomState::with_seeds(seat.0, 0, 0, 0));
        Self { last: 0, open }
    }

    #[inline]
    fn draw(&mut self, origin: NodeId) -> Ticket {
        self.last += 1;
        let open = self.open.entry(origin).or_default();
        open.push_back(self.last);
        Ticket { origin, number: self.last, floor: open[0] }
    }

    /// Notes that `op` has ended.
    pub fn end(&mut self, op: &Op) {
        if let Some(ticket) = op.ticket().filter(|_| !op.is_relayed()) {
            self.close(ticket);
        }
    }

    /// Notes that the change with this ticket has ended.
    #[inline]
    pub fn close(&mut self, Ticket { origin, number, .. }: Ticket) {
        let Some(open) = self.open.get_mut(&origin) else { return };
        if open.front() == Some(&number) {
            open.pop_front();
        } else if let Ok(at) = open.binary_search(&number) {
            open.remove(at);
        }
    }

    /// Forgets the origins without open tickets. Their partitions may be gone.
    pub fn tidy(&mut self) {
        self.open.retain(|_, open| !open.is_empty());
    }
}

impl Coordinator {
    /// Whether `op` must run as a change under `ring`.
    pub(super) fn is_change(&self, op: &Op, ring: &Ring) -> bool {
        let namespace = match op.plan.kind {
            Kind::Read | Kind::Led => return false,
            Kind::Change => return true,
            Kind::Write | Kind::Clocked => op.namespace,
            Kind::Primary => self.namespace_of(op),
        };
        namespace.is_some_and(|namespace| ring.is_agreed(namespace))
    }

    /// The namespace of `op`, or else the name of its app.
    pub(super) fn namespace_of(&self, op: &Op) -> Option<NamespaceId> {
        op.namespace.or_else(|| Some(NamespaceId::of(self.apps.get(op.app)?.name())))
    }

    /// Whether `op` began as a plain write, and its namespace has since become agreed.
    pub(super) fn has_become_change(&self, op: &Op) -> bool {
        op.change.is_none() && self.view.ring.as_ref().is_some_and(|ring| self.is_change(op, ring))
    }

    /// Starts the first attempt of a change, or a retry.
    pub(super) fn begin_change(&mut self, now: Now, mut op: Box<Op>, out: &mut Outbox<Out>) {
        if op.change.is_none() {
            if self.view.health.has_old_wire() {
                return self.end(&op, Err(Failure::OldWire), out);
            }
            op.change = Some(self.draw_ticket(op.partition).into());
            op.is_sloppy = false;
        }
        if op.plan.writes() && self.view.ring.as_ref().is_some_and(|ring| ring.is_paused()) {
            reached(Mark::ChangePaused);
            let failure = Failure::WrongEpoch { may_have_happened: false };
            return self.park(now, op, Again::Start, failure, out);
        }
        op.change.iter_mut().for_each(|change| change.tried = Replicas::default());
        self.route(now, op, None, out);
    }

    /// What a change of this node's own sets out with.
    #[inline]
    pub(super) fn draw_ticket(&mut self, partition: PartitionId) -> Relayed {
        Relayed { ticket: Some(self.tickets.draw(self.origin_in(partition))), detours: 0 }
    }

    /// The origin of this shard's tickets in `partition`. The receipts of several partitions and shards
    /// meet when partitions merge, and each has numbers and floors of its own.
    fn origin_in(&self, partition: PartitionId) -> NodeId {
        let generation = self.view.ring.as_ref().map_or(0, |ring| ring.partitioning().generation);
        let shard = if let ActorId::Shard(index) = self.actor { index } else { 0 };
        let place = u64::from(generation) << 24 | u64::from(shard) << 16 | u64::from(partition.0);
        NodeId(self.node.0 ^ crate::planted!("tickets-of-one-origin", place, 0))
    }

    /// Has an empty batch decided for a read that may have missed a change. The read then starts again.
    pub(super) fn settle_for_read(op: &mut Op) -> Verdict {
        reached(Mark::ReadSettles);
        let change = Relayed { ticket: None, detours: 0 }.into();
        op.change = Some(Change { purpose: Purpose::BeforeRead, ..change });
        Verdict::BeginAnew
    }

    /// Has a read run by the proposer, whose records are complete.
    pub(super) fn read_as_change(&mut self, op: &mut Op) -> Verdict {
        let change = self.draw_ticket(op.partition).into();
        op.change = Some(Change { purpose: Purpose::Read, ..change });
        Verdict::BeginAnew
    }

    /// Ends the change that was to answer a read. If its reply was lost, the read starts again.
    pub(super) fn end_read_as_change(
        &mut self,
        op: &mut Op,
        result: Result<Bytes, Failure>,
    ) -> Verdict {
        self.tickets.end(op);
        op.change = None;
        match result {
            Ok(freshest) => {
                let reply = self.reconcile(op, Answers { freshest, others: Vec::new() });
                Verdict::End(reply.map_err(|refusal| op.refused(refusal)))
            }
            Err(failure) if failure.may_have_happened() => {
                Verdict::Park(Again::Start, op.not_met(false))
            }
            Err(failure) => Verdict::End(Err(failure)),
        }
    }

    /// Has an empty batch decided for the local acceptor, which holds an undecided one.
    pub(super) fn settle_register(
        &mut self,
        now: Now,
        register: RegisterId,
        out: &mut Outbox<Out>,
    ) {
        let Some(ring) = &self.view.ring else {
            return;
        };
        let ask = Ask {
            app: AppId(0),
            key: ring.partitions().start(register.0),
            plan: Plan::new(Kind::Read, register.1, Need::Majority),
            namespace: None,
            defined_at: ring.defined_at(),
            command: Bytes::new(),
            timeout: SETTLE_TIMEOUT,
        };
        let handed =
            Handed { change: Some(Relayed { ticket: None, detours: 0 }), ..Handed::default() };
        self.take(now, Client::Caller(CallerId::NOBODY), ask, handed, out);
    }

    pub(super) fn register_of(&self, op: &Op) -> RegisterId {
        let ring = self.view.ring.as_ref().expect("what was begun was begun under a ring");
        (op.partition, ring.register(op.plan.n))
    }

    /// Gives a change to the local proposer.
    pub(super) fn submit(&mut self, now: Now, mut op: Box<Op>) {
        let is_agreed = |it| self.view.ring.as_ref().is_some_and(|ring| ring.is_agreed(it));
        let is_mixed = op.namespace.is_some_and(|namespace| !is_agreed(namespace));
        let is_plain = matches!(op.plan.kind, Kind::Write | Kind::Led);
        let command = |ticket| {
            (ticket, Command { app: op.app, bytes: op.command.clone(), is_mixed, is_plain })
        };
        let change = op.ticket().map(command);
        let has_caller = !matches!(op.client, Client::Caller(it) if it.is_own());
        let (id, deadline) = (self.id_for(&op), op.deadline);
        let waiting = Waiting { id, deadline, change, has_caller, needs: Needs::Outcome };
        let register = self.register_of(&op);
        op.enter(Stage::Propose);
        self.keep(waiting.id, op);
        self.tell_proposers(now, proposers::In::Submit(register, waiting));
    }

    pub(super) fn tell_proposers(&mut self, now: Now, input: proposers::In) {
        self.proposers.handle(now, input, &mut self.from_proposers);
    }

    /// Acts on the proposers' outputs, until none are left.
    pub(super) fn route_proposers(&mut self, now: Now, out: &mut Outbox<Out>) {
        while let Some(order) = self.from_proposers.pop() {
            self.follow_proposer(now, order, out);
        }
    }

    pub(super) fn follow_proposer(
        &mut self,
        now: Now,
        order: proposers::Out,
        out: &mut Outbox<Out>,
    ) {
        match order {
            proposers::Out::Send { to, id, partition, request } => {
                self.send(partition, to, id, request, out);
            }
            proposers::Out::Task { id, register: (partition, n), task } => {
                out.push(Out::Task { id, partition, n, task });
            }
            proposers::Out::Missed { partition, owner } => {
                out.push(Out::Missed { partition, owner })
            }
            proposers::Out::Prepared => self.counters.ballots += 1,
            proposers::Out::AtWork { id } => self.say_at_work(now, id, out),
            proposers::Out::Decided { id, partition, replicas, tally, has_writes } => {
                self.counters.batches += u64::from(has_writes);
                self.unconfirmed.written(now, id, (partition, &replicas, None), tally, out);
            }
            proposers::Out::Sends { bytes } => self.contacts.note_proposal(now, bytes),
            proposers::Out::HeldUp { id, span } => self.say_held_up(now, id, span, out),
            proposers::Out::Replied { id, reply } => match self.end_brief(id) {
                Some(client) => finish(client, Ok(reply), 0, out),
                None => self.end_proposed(now, (id, true), Outcome::Replied(reply), out),
            },
            proposers::Out::Ended { id, outcome, was_proposed } => {
                self.build_op(id);
                self.end_proposed(now, (id, was_proposed), outcome, out);
            }
        }
    }

    fn end_proposed(
        &mut self,
        now: Now,
        (id, was_proposed): (RequestId, bool),
        outcome: Outcome,
        out: &mut Outbox<Out>,
    ) {
        let Some(mut op) = self.remove(id) else { return };
        op.is_maybe_written |= was_proposed;
        let own = op.index_of(self.seat).expect("only an owner proposes");
        let (acked, wanted) = op.progress();
        let timed_out = Failure::TimedOut { acked, wanted, may_have_happened: false };
        let outcome = match outcome {
            // A receipt does not say how many owners hold the writes.
            Outcome::Replied(_) if op.wants_more_than(Replicas::default()) => Outcome::Unknown,
            outcome => outcome,
        };
        let verdict = match outcome {
            Outcome::Decided { reply, batch, bases, accepted } if op.wants_more_than(accepted) => {
                // The reply may show a record that a plain write has left on fewer owners.
                let records = [&batch.writes, bases.as_deref().unwrap_or_default()].concat();
                let id = self.next_id();
                self.replicate_again(&mut op, id, records, reply, out);
                Verdict::WaitAs(id)
            }
            Outcome::Decided { reply, .. } | Outcome::Replied(reply) => Verdict::End(Ok(reply)),
            Outcome::Unknown if self.awaits_late_reply(now, &mut op, out) => Verdict::Wait,
            Outcome::Unknown => {
                Verdict::End(Err(Failure::TimedOut { acked, wanted, may_have_happened: true }))
            }
            Outcome::Refused(refusal) => Verdict::End(Err(op.refused(refusal))),
            Outcome::Early => Verdict::Park(Again::Start, timed_out),
            // The sender knows better who is to propose now.
            Outcome::Outbid if op.is_relayed() && (own != op.primary || self.is_outdated(&op)) => {
                Verdict::End(Err(Failure::WrongEpoch { may_have_happened: false }))
            }
            Outcome::Outbid => Verdict::Park(Again::Start, timed_out),
            Outcome::Unfit(refusal) => Verdict::Pass(own, Some(op.refused(refusal))),
            Outcome::NoQuorum { is_out_of_memory: true, .. } => {
                Verdict::End(Err(Failure::OutOfMemory { may_have_happened: false }))
            }
            Outcome::NoQuorum { acked, wanted, .. } => {
                let failure = Failure::QuorumNotMet { acked, wanted, may_have_happened: false };
                Verdict::Pass(own, Some(failure))
            }
        };
        self.settle(now, id, op, verdict, out);
    }
}

impl Op {
    /// The ticket of a change.
    pub fn ticket(&self) -> Option<Ticket> {
        self.change?.relayed.ticket
    }

    /// Whether it is a change that a peer has handed over.
    pub fn is_relayed(&self) -> bool {
        matches!(self.client, Client::Peer(..)) && self.is_for(Purpose::Command)
    }

    /// Whether it is a change with this purpose.
    pub fn is_for(&self, purpose: Purpose) -> bool {
        self.change.is_some_and(|it| it.purpose == purpose)
    }

    /// Notes that the replica at `index` has not answered the request `id` in time, and may still run it.
    pub fn note_late(&mut self, index: u8, id: RequestId) {
        let seat = self.seat(index);
        let late = &mut self.change.as_mut().expect("only changes are relayed").late;
        self.is_maybe_written |= late.get_or_insert(Late { seat, id, open: 1 }).seat != seat;
    }

    /// Counts a request to the replica at `index`, or one that has failed there without effect, if that is the late owner.
    pub fn count_late_requests(&mut self, index: u8, by: i32) {
        let seat = self.seat(index);
        let late = self.change.as_mut().and_then(|change| change.late.as_mut());
        if let Some(late) = late.filter(|late| late.seat == seat) {
            late.open = late.open.saturating_add_signed(by);
        }
    }

    /// Whether it is a change whose plan asks for more than a majority, and than `accepted`.
    fn wants_more_than(&self, accepted: Replicas) -> bool {
        let mut tally = Tally::new(self.quorums);
        accepted.iter().for_each(|index| _ = tally.agree(index));
        self.ticket().is_some() && self.quorums.exceed_majority() && !tally.is_met()
    }
}
