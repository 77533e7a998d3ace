//! The proposers of one shard, and the requests that they wait for.

use std::sync::Arc;
use std::time::Duration;

use ahash::AHashMap;
use smallvec::SmallVec;

use crate::actor::{Actor, Instant, Now, Outbox, earliest};
use crate::change::{Batch, Command, Slot, Task, TaskResult, Ticket};
use crate::coordinator::Direct;
use crate::coordinator::latency::Patience;
use crate::coordinator::proposer::{Context, LongReplies, Proposer, Term};
use crate::entry::Entry;
use crate::id::{ActorId, NodeId, PartitionId, RequestId, RequestIds, Seat};
use crate::peer::{Request, Response};
use crate::quorum::{Replicas, Tally};
use crate::refusal::Refusal;
use crate::view::View;

/// Identifies a register: its partition and its replica count.
pub(super) type RegisterId = (PartitionId, u8);

/// One proposer for each register in which this node has proposed under the current layout.
pub(super) struct Proposers {
    seat: Seat,
    node: NodeId,
    view: View,
    pub patience: Patience,
    /// See [`Options::takes_short_cuts`](crate::options::Options::takes_short_cuts).
    pub takes_short_cuts: bool,
    ids: RequestIds,
    proposers: AHashMap<RegisterId, Proposer>,
    /// What the proposers of earlier layouts have left to the next one of their register.
    long_replies: AHashMap<RegisterId, LongReplies>,
    /// The register of each open round.
    rounds: AHashMap<RequestId, RegisterId>,
    /// No round is due before this.
    due_at: Option<Instant>,
}

/// A client's command at a proposer.
#[derive(Debug)]
pub(super) struct Waiting {
    /// The id under which the coordinator keeps it.
    pub id: RequestId,
    pub deadline: Instant,
    /// `None` if it only waits for a batch to be decided.
    pub change: Option<(Ticket, Command)>,
    /// Whether anybody gets its reply. A tick has no caller.
    pub has_caller: bool,
    pub needs: Needs,
}

/// What a command is told when it is decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Needs {
    /// All of [`Outcome::Decided`].
    Outcome,
    /// Only [`Out::Replied`], since a majority is enough for it.
    Reply {
        /// Whether its records are [read at the proposer](crate::app::App::HAS_QUERIES).
        has_queries: bool,
    },
}

#[derive(Debug)]
pub(super) enum In {
    View(View),
    /// Get this command decided.
    Submit(RegisterId, Waiting),
    /// Nobody waits for this command any more.
    Forget(RegisterId, RequestId),
    Answer {
        from: Seat,
        id: RequestId,
        response: Response,
    },
    TaskDone {
        id: RequestId,
        result: Result<Box<TaskResult>, Refusal>,
    },
    Undelivered {
        to: Seat,
        id: RequestId,
    },
    LinkLost(Seat),
}

#[derive(Debug)]
pub(super) enum Out {
    /// Send a request to an acceptor, which may be the local one.
    Send { to: Seat, id: RequestId, partition: PartitionId, request: Request },
    /// Give the local replica a task.
    Task { id: RequestId, register: RegisterId, task: Task },
    /// This acceptor may have dropped a batch that it had acknowledged.
    Missed { partition: PartitionId, owner: Seat },
    /// A ballot is prepared.
    Prepared,
    /// The proposer of the round `id` is on its way to its commands.
    AtWork { id: RequestId },
    /// A batch with writes is decided, or the one after it. The acceptors that are open in `tally` may still answer `id`.
    Decided {
        id: RequestId,
        partition: PartitionId,
        replicas: SmallVec<[Seat; 4]>,
        tally: Tally,
        has_writes: bool,
    },
    /// A round sends records of so many bytes to each acceptor. Small ones are not reported.
    Sends { bytes: u64 },
    /// A command waits for a round that moves large records, which may take so long.
    HeldUp { id: RequestId, span: Duration },
    /// A command that needs only its reply is decided.
    Replied { id: RequestId, reply: bytes::Bytes },
    /// The proposer is done with a command.
    Ended { id: RequestId, outcome: Outcome, was_proposed: bool },
}

/// What has become of a command.
#[derive(Clone, Debug)]
pub(super) enum Outcome {
    /// It is decided in `batch`, which the replicas `accepted` have accepted so far. Some majority holds `bases`: the other
    /// records that the batch has read in a mixed namespace.
    Decided {
        reply: bytes::Bytes,
        batch: Arc<Batch>,
        bases: Option<Arc<[Entry]>>,
        accepted: Replicas,
    },
    /// It was decided earlier.
    Replied(bytes::Bytes),
    /// It may have run earlier, and must not run now.
    Unknown,
    /// The app cannot run it.
    Refused(Refusal),
    /// It can run here in a moment.
    Early,
    /// Another owner has a higher ballot, or the layout has changed.
    Outbid,
    /// This node cannot propose now.
    Unfit(Refusal),
    /// Too few acceptors are there, or have room.
    NoQuorum { acked: u8, wanted: u8, is_out_of_memory: bool },
}

impl Proposers {
    pub fn new(seat: Seat, node: NodeId, actor: ActorId) -> Self {
        let hasher = || ahash::RandomState::with_seeds(seat.0, 0, 0, 0);
        Self {
            seat,
            node,
            view: View::default(),
            patience: Patience::default(),
            takes_short_cuts: false,
            // Far from the ids that the coordinator draws.
            ids: RequestIds::new(actor, NodeId(node.0 ^ 1 << 61)),
            proposers: AHashMap::with_hasher(hasher()),
            long_replies: AHashMap::with_hasher(hasher()),
            rounds: AHashMap::with_hasher(hasher()),
            due_at: None,
        }
    }

    /// Whether a round waits for answers to the request `id`.
    pub fn awaits(&self, id: RequestId) -> bool {
        self.rounds.contains_key(&id)
    }

    /// The register of the open round `id`.
    #[inline]
    pub fn register_of_round(&self, id: RequestId) -> Option<RegisterId> {
        self.rounds.get(&id).copied()
    }

    /// The commands that wait for the round `id`, or behind it.
    pub fn waiting_for(&self, id: RequestId) -> impl DoubleEndedIterator<Item = RequestId> {
        let proposer = self.rounds.get(&id).and_then(|register| self.proposers.get(register));
        proposer.into_iter().flat_map(Proposer::commands)
    }

    /// The id of the open round in `register`.
    pub fn round_of(&self, register: RegisterId) -> Option<RequestId> {
        self.proposers.get(&register)?.round().map(|(id, _)| id)
    }

    /// Whether this node has, or is preparing, a ballot of `register`.
    pub fn is_active(&self, register: RegisterId) -> bool {
        self.proposers.get(&register).is_some_and(Proposer::is_active)
    }

    /// The last slot that this node has decided in `register`, if it has a ballot.
    #[inline]
    pub fn decided(&self, register: RegisterId) -> Option<Slot> {
        self.proposers.get(&register)?.decided()
    }

    /// See [`Proposer::idle_term`].
    #[inline]
    pub fn idle_term(&mut self, register: RegisterId) -> Option<&mut Term> {
        self.proposers.get_mut(&register)?.idle_term()
    }

    /// Gets a command decided. With `direct`, the proposer calls its shard where it can.
    #[inline]
    pub fn submit(
        &mut self,
        now: Now,
        register: RegisterId,
        waiting: Waiting,
        direct: Option<&mut dyn Direct>,
        out: &mut Outbox<Out>,
    ) {
        if !self.proposers.contains_key(&register) {
            let long_replies = self.long_replies.remove(&register);
            let proposer = Proposer::new(self.seat, register, &self.view, long_replies);
            self.proposers.insert(register, proposer);
        }
        self.with_shard(now, register, direct, out, |proposer, cx| proposer.enqueue(waiting, cx));
    }

    /// Takes an acceptance in the open round of `register`.
    #[inline]
    pub fn accepted(
        &mut self,
        now: Now,
        register: RegisterId,
        from: Seat,
        direct: &mut dyn Direct,
        out: &mut Outbox<Out>,
    ) {
        self.with_shard(now, register, Some(direct), out, |it, cx| it.accepted(from, cx));
    }

    fn with(
        &mut self,
        now: Now,
        register: RegisterId,
        out: &mut Outbox<Out>,
        act: impl FnOnce(&mut Proposer, &mut Context<'_>),
    ) {
        self.with_shard(now, register, None, out, act);
    }

    /// Lets the proposer of `register` act, and then go on as far as it can.
    #[inline]
    fn with_shard(
        &mut self,
        now: Now,
        register: RegisterId,
        direct: Option<&mut dyn Direct>,
        out: &mut Outbox<Out>,
        act: impl FnOnce(&mut Proposer, &mut Context<'_>),
    ) {
        let Some(proposer) = self.proposers.get_mut(&register) else {
            return;
        };
        let before = proposer.round().map(|(id, _)| id);
        let (node, health, patience) = (self.node, &*self.view.health, self.patience);
        let (ids, takes_short_cuts) = (&mut self.ids, self.takes_short_cuts);
        let direct = direct.map(|it| it as &mut dyn Direct);
        let mut context =
            Context { now, node, health, patience, takes_short_cuts, ids, direct, out };
        act(proposer, &mut context);
        proposer.go_on(&mut context);
        let (after, due_at) = proposer.round().unzip();
        if before != after {
            before.map(|id| self.rounds.remove(&id));
            after.map(|id| self.rounds.insert(id, register));
        }
        self.due_at = earliest([self.due_at, due_at]);
        self.due_at.take_if(|_| self.rounds.is_empty());
    }

    fn with_round(
        &mut self,
        now: Now,
        id: RequestId,
        out: &mut Outbox<Out>,
        act: impl FnOnce(&mut Proposer, &mut Context<'_>),
    ) {
        if let Some(register) = self.rounds.get(&id) {
            self.with(now, *register, out, act);
        }
    }

    /// The registers with an open round, in order.
    fn busy(&self) -> Vec<RegisterId> {
        let mut registers: Vec<_> = self.rounds.values().copied().collect();
        registers.sort_unstable();
        registers
    }

    fn see(&mut self, now: Now, view: View, out: &mut Outbox<Out>) {
        self.view = view;
        let Some(ring) = self.view.ring.clone() else {
            return;
        };
        self.proposers.values_mut().for_each(|it| it.measure(&self.view.health));
        for register in self.busy() {
            self.with(now, register, out, |proposer, context| {
                if !proposer.is_of(&ring) {
                    proposer.resign(&Outcome::Outbid, context);
                }
            });
        }
        for (register, proposer) in self.proposers.extract_if(|_, it| !it.is_of(&ring)) {
            self.long_replies.extend(proposer.into_long_replies(now.tick).map(|it| (register, it)));
        }
        self.long_replies.retain(|_, it| !it.are_overdue(now.tick));
    }
}

impl Actor for Proposers {
    type In = In;
    type Out = Out;

    fn handle(&mut self, now: Now, input: In, out: &mut Outbox<Out>) {
        match input {
            In::View(view) => self.see(now, view, out),
            In::Submit(register, waiting) => self.submit(now, register, waiting, None, out),
            In::Forget(register, id) => self.with(now, register, out, |it, _| it.forget(id)),
            In::Answer { from, id, response } => {
                let register = match &response {
                    Response::Voted(voted) => Some((voted.partition, voted.n)),
                    _ => self.rounds.get(&id).copied(),
                };
                if let Some(register) = register {
                    self.with(now, register, out, |it, cx| it.answer(from, id, response, cx));
                }
            }
            In::TaskDone { id, result } => {
                self.with_round(now, id, out, |it, cx| it.task_done(result, cx));
            }
            In::Undelivered { to, id } => self.with_round(now, id, out, |it, cx| it.lose(to, cx)),
            In::LinkLost(seat) => {
                for register in self.busy() {
                    self.with(now, register, out, |it, cx| it.lose(seat, cx));
                }
            }
        }
    }

    fn deadline(&self) -> Option<Instant> {
        self.due_at
    }

    fn wake(&mut self, now: Now, out: &mut Outbox<Out>) {
        if self.due_at.take_if(|at| *at <= now.tick).is_some() {
            for register in self.busy() {
                self.with(now, register, out, Proposer::wake);
            }
        }
    }
}
