//! The coordinator: sends a client's command to the replicas of its key, and replies.
//!
//! An owner of the key coordinates. Any other node forwards the command to an owner, with the
//! client's remaining time. Each command is an `Op` that moves through stages, one file each. This
//! file holds what the stages share: admission, request ids and deadlines. A command that fails
//! because the ring is changing waits here and is retried (see `parked.rs`). Under a settled ring,
//! many commands need no `Op` (see `steady.rs`).

mod begin;
mod cache;
mod change;
mod direct;
mod first_reply;
mod forward;
mod latency;
mod message;
mod op;
mod owner;
mod parked;
mod progress;
mod proposer;
mod proposers;
mod queries;
mod read;
mod relay;
mod repair;
mod reshape;
mod retire;
mod seal;
mod silent;
mod sloppy;
mod steady;
mod timers;
mod unconfirmed;
mod whereabouts;
mod write;

use std::sync::Arc;
use std::time::Duration;

use ahash::AHashMap;
use bytes::Bytes;

pub(crate) use direct::{Direct, Urgency};
pub use message::{Abandon, Ask, In, Out};
pub use op::Client;
pub use whereabouts::Whereabouts;

use crate::actor::{Actor, Instant, Now, Outbox, earliest};
use crate::app::{AppPanic, Apps};
use crate::change::Relayed;
use crate::failure::Failure;
use crate::hlc::Clock;
use crate::id::{
    ActorId, AppId, Epoch, NamespaceId, NodeId, PartitionId, RequestId, RequestIds, Seat,
};
use crate::peer::{GivenStamp, Request, Response};
use crate::quorum::Replicas;
use crate::rare::{Mark, reached, switched_on};
use crate::record::Version;
use crate::ring::Ring;
use crate::view::View;
use change::Tickets;
use latency::Latency;
use op::{Op, Stage};
use progress::Verdict;
use proposers::Proposers;
use queries::Queries;
use relay::Contacts;
use seal::Sealed;
use steady::Briefs;
use timers::Timers;
use unconfirmed::Unconfirmed;

/// A coordinator's limits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Maximum number of commands in flight. Further commands are rejected at once.
    pub inflight_max: usize,
    /// Maximum bytes of commands in flight. A command that would exceed it is rejected at once.
    pub inflight_bytes_max: usize,
    /// Minimum delay before a read is also sent to a spare replica.
    pub hedge_after_min: Duration,
    /// Maximum delay before a read is also sent to a spare replica.
    pub hedge_after_max: Duration,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            inflight_max: 16_384,
            inflight_bytes_max: 256 * 1024 * 1024,
            hedge_after_min: Duration::from_millis(5),
            hedge_after_max: Duration::from_millis(250),
        }
    }
}

/// Event counters for operators.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Reads sent to a spare replica because another replica was late.
    pub hedged_reads: u64,
    /// Reads that brought stale replicas up to date.
    pub read_repairs: u64,
    /// Writes that were restamped because a replica held a newer version.
    pub restamped_writes: u64,
    /// Commands forwarded to an owner.
    pub forwarded: u64,
    /// Commands that waited for another ring, or for a primary.
    pub parked: u64,
    /// Commands rejected by the in-flight limits.
    pub overloaded: u64,
    /// Sloppy writes that were acknowledged with at least one hint.
    pub hinted_writes: u64,
    /// Batches of changes that wrote something, and were decided under a ballot of this node.
    pub batches: u64,
    /// Ballots that this node has prepared.
    pub ballots: u64,
    /// Reads that met an undecided change, and had a batch decided first.
    pub settled_reads: u64,
}

impl Counters {
    /// Adds another coordinator's counters.
    pub fn add(&mut self, other: Self) {
        self.hedged_reads += other.hedged_reads;
        self.read_repairs += other.read_repairs;
        self.restamped_writes += other.restamped_writes;
        self.forwarded += other.forwarded;
        self.parked += other.parked;
        self.overloaded += other.overloaded;
        self.hinted_writes += other.hinted_writes;
        self.batches += other.batches;
        self.ballots += other.ballots;
        self.settled_reads += other.settled_reads;
    }
}

/// The state that a coordinator holds in memory for commands.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UnderWay {
    /// Commands that have not ended.
    pub commands: usize,
    /// Their bytes.
    pub bytes: usize,
    /// Callers and peers waiting for a reply.
    pub clients: usize,
    /// Acknowledged writes that a replica has still to confirm.
    pub unconfirmed: usize,
}

/// Sends commands to replicas. Each shard of a node has one coordinator.
pub struct Coordinator {
    seat: Seat,
    node: NodeId,
    actor: ActorId,
    shards: u8,
    settings: Settings,
    apps: Apps,
    has_sloppy_writes: bool,
    cache_prefixes: Vec<Bytes>,
    cached_namespaces: Vec<NamespaceId>,
    querying_apps: Vec<AppId>,
    view: View,
    /// Whether that view allows the short cuts of `steady.rs`.
    takes_short_cuts: bool,
    briefs: Briefs,
    queries: Queries,
    clock: Clock,
    ids: RequestIds,
    /// Boxed, since a command is taken out and put back at each step.
    ops: AHashMap<RequestId, Box<Op>>,
    /// The current request id of each client's command that outlived the turn it arrived in.
    clients: AHashMap<Client, RequestId>,
    bytes: usize,
    parked: usize,
    timers: Timers,
    /// Operations whose timer is to be set at the end of the turn.
    untimed: Vec<RequestId>,
    latencies: AHashMap<Seat, Latency>,
    /// How long the local disk takes for a write.
    disk: Latency,
    counters: Counters,
    unconfirmed: Unconfirmed,
    retiring: retire::Retiring,
    sealed: Sealed,
    proposers: Proposers,
    from_proposers: Outbox<proposers::Out>,
    tickets: Tickets,
    contacts: Contacts,
    /// App panics not yet reported.
    panics: Vec<AppPanic>,
    /// See [`Coordinator::hearing_of_own`].
    hears_of_own: bool,
}

/// What a command brings along if another node has begun it, or if it has been a query.
#[derive(Clone, Copy, Default)]
struct Handed {
    stamp: Option<GivenStamp>,
    change: Option<Relayed>,
    /// See [`Op::silent`].
    silent: Option<(Seat, Instant)>,
}

impl Coordinator {
    /// The coordinator of the shard `actor` of the node `node` on `seat`.
    #[must_use]
    pub fn new(seat: Seat, node: NodeId, actor: ActorId, settings: Settings, apps: Apps) -> Self {
        let hasher = || ahash::RandomState::with_seeds(seat.0, 0, 0, 0);
        let mut coordinator = Self {
            seat,
            node,
            actor,
            shards: 1,
            proposers: Proposers::new(seat, node, actor),
            settings,
            has_sloppy_writes: apps.have_sloppy_writes(),
            cache_prefixes: apps.cache_prefixes(),
            cached_namespaces: apps.cached_namespaces(),
            querying_apps: apps.with_queries(),
            apps,
            view: View::default(),
            takes_short_cuts: false,
            briefs: Briefs::new(actor, node),
            queries: Queries::new(seat),
            clock: Clock::default(),
            ids: RequestIds::new(actor, node),
            ops: AHashMap::with_hasher(hasher()),
            clients: AHashMap::with_hasher(hasher()),
            bytes: 0,
            parked: 0,
            timers: Timers::new(),
            untimed: Vec::new(),
            latencies: AHashMap::with_hasher(hasher()),
            disk: Latency::default(),
            counters: Counters::default(),
            unconfirmed: Unconfirmed::new(seat),
            retiring: retire::Retiring::default(),
            sealed: Sealed::default(),
            from_proposers: Outbox::new(),
            tickets: Tickets::new(seat),
            contacts: Contacts::new(seat),
            panics: Vec::new(),
            hears_of_own: false,
        };
        coordinator.review_patience();
        coordinator
    }

    /// Sets whether the local replica reports when it has persisted the writes of a command that it
    /// led. If not, the local copy counts at once.
    #[must_use]
    pub fn hearing_of_own(self, hears_of_own: bool) -> Self {
        Self { hears_of_own, ..self }
    }

    /// Sets whether the local replica may miss a write, as a remote one may.
    #[must_use]
    pub fn doubting_own(mut self, doubts_own: bool) -> Self {
        self.unconfirmed.doubts_own = doubts_own;
        self
    }

    /// Replaces its limits. Commands in flight go on.
    pub(crate) fn set_settings(&mut self, settings: Settings) {
        self.settings = settings;
        self.review_patience();
    }

    /// Its limits.
    pub(crate) fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Expects from now on that the local replica may refuse a write that others acknowledge.
    pub(crate) fn doubt_own(&mut self) {
        self.unconfirmed.doubts_own = true;
    }

    /// Whether a command waits for the answer to the request `id`, and has time left.
    #[must_use]
    pub fn awaits(&self, now: Now, id: RequestId) -> bool {
        self.ops.get(&id).is_some_and(|op| now.tick < op.deadline)
            || self.briefs.get(id).is_some_and(|it| now.tick < it.began_at + it.ask.timeout)
            || self.proposers.awaits(id)
    }

    /// The number of commands in flight.
    #[must_use]
    pub fn inflight(&self) -> usize {
        self.ops.len() + self.queries.size().0 + self.briefs.size().0
    }

    /// The bytes of the commands in flight.
    #[inline]
    fn inflight_bytes(&self) -> usize {
        self.bytes + self.queries.size().1 + self.briefs.size().1
    }

    /// The state held for commands in flight, for inspection.
    #[must_use]
    pub fn under_way(&self) -> UnderWay {
        let callers = self.briefs.iter().filter(|(_, it)| matches!(it.client, Client::Caller(_)));
        UnderWay {
            commands: self.inflight(),
            bytes: self.inflight_bytes(),
            clients: self.clients.len() + self.queries.size().0 + callers.count(),
            unconfirmed: self.unconfirmed.len(),
        }
    }

    /// The number of commands waiting for a new ring or a retry delay.
    #[must_use]
    pub fn parked(&self) -> usize {
        self.parked
    }

    /// The event counters.
    #[must_use]
    pub fn counters(&self) -> Counters {
        self.counters
    }

    fn take(&mut self, now: Now, client: Client, ask: Ask, handed: Handed, out: &mut Outbox<Out>) {
        let runs_app = handed.change.is_none_or(|change| change.ticket.is_some());
        match self.admit(&ask, runs_app) {
            Ok(ring) => self.start(now, client, ask, handed, &ring, out),
            Err(failure) => finish(client, Err(failure), 0, out),
        }
    }

    fn admit(&mut self, ask: &Ask, runs_app: bool) -> Result<Arc<Ring>, Failure> {
        let ring = self.view.ring.clone().ok_or(Failure::NotReady)?;
        if runs_app && self.apps.get(ask.app).is_none() && ask.app != crate::backup::APP {
            return Err(Failure::UnknownApp { app: ask.app.0 });
        }
        let has_room = self.has_room_for(ask);
        if !has_room {
            reached(Mark::AdmissionFull);
        }
        if !has_room || switched_on(Mark::RefuseAsIfFull) {
            self.counters.overloaded += 1;
            return Err(Failure::Overloaded);
        }
        Ok(ring)
    }

    #[inline]
    fn has_room_for(&self, ask: &Ask) -> bool {
        let bytes = self.inflight_bytes().saturating_add(ask.command.len());
        self.inflight() < self.settings.inflight_max
            && (self.inflight() == 0 || bytes <= self.settings.inflight_bytes_max)
    }

    /// Stores a waiting operation under the id that its responses will carry.
    fn keep(&mut self, id: RequestId, op: Box<Op>) {
        self.bytes += op.command.len();
        self.parked += usize::from(op.is_parked());
        self.ops.insert(id, op);
    }

    /// Removes an operation, to be finished or stored again.
    fn remove(&mut self, id: RequestId) -> Option<Box<Op>> {
        let op = self.ops.remove(&id)?;
        if !crate::planted!("bytes-not-given-back") {
            self.bytes -= op.command.len();
        }
        self.parked -= usize::from(op.is_parked());
        Some(op)
    }

    /// Replies to the client of a removed operation.
    fn end(&mut self, op: &Op, result: Result<Bytes, Failure>, out: &mut Outbox<Out>) {
        if !crate::planted!("clients-are-kept") {
            self.clients.remove(&op.client);
        }
        self.tickets.end(op);
        let result = result.and_then(|reply| self.with_first_reply(op, reply));
        self.panics.drain(..).for_each(|panic| out.push(Out::Panicked(panic)));
        let hints = if result.is_ok() { op.hints() } else { 0 };
        self.counters.hinted_writes += u64::from(hints > 0);
        finish(op.client, result.map_err(|failure| op.failed_at_last(failure)), hints, out);
    }

    fn next_id(&mut self) -> RequestId {
        let id = self.ids.draw();
        self.untimed.push(id);
        id
    }

    /// The version for the writes of a new attempt: the sender's stamp if given, or a new one.
    fn stamp_of(&mut self, now: Now, op: &Op) -> Version {
        op.given.map_or_else(|| self.stamp(now, op.partition), |given| given.version)
    }

    /// A new version for a write to `partition`.
    fn stamp(&mut self, now: Now, partition: PartitionId) -> Version {
        let epoch =
            self.view.ring.as_ref().map(|ring| ring.layout_epoch(partition)).unwrap_or_default();
        let epoch = crate::planted!("stamped-without-a-layout", epoch, Epoch::NONE);
        Version { epoch, stamp: self.clock.tick(now.wall), node: self.node }
    }

    /// Sends a request to the local or remote replica at `seat`.
    fn send(
        &self,
        partition: PartitionId,
        seat: Seat,
        id: RequestId,
        request: Request,
        out: &mut Outbox<Out>,
    ) {
        if seat == self.seat {
            out.push(Out::Local { id, partition, request });
        } else {
            out.push(Out::Send { to: seat, id, request });
        }
    }

    /// Tells the coordinator that all effects of an input have been handled.
    ///
    /// Timers are set here for the commands still in flight. Most commands that touch only the
    /// local replica have ended by now and never need one.
    pub fn end_turn(&mut self) {
        while let Some(id) = self.untimed.pop() {
            if let Some(op) = self.ops.get(&id) {
                self.timers.set(op.due(), id);
                self.clients.insert(op.client, id);
            }
        }
        self.timers.tidy(|id| self.ops.contains_key(&id));
    }

    /// Whether a command of `client` has not ended. It may have come in this very turn.
    #[inline]
    fn is_under_way(&mut self, client: Client) -> bool {
        if !self.untimed.is_empty() {
            self.end_turn();
        }
        self.clients.contains_key(&client)
    }

    fn abandon(&mut self, now: Now, whose: Abandon, out: &mut Outbox<Out>) {
        self.build_ops();
        self.end_turn();
        let client = match whose {
            Abandon::Caller(caller) => Client::Caller(caller),
            Abandon::Peer(seat, id) => Client::Peer(seat, id),
        };
        let Some(id) = self.clients.remove(&client) else {
            return self.queries.abandon(client);
        };
        let Some(op) = self.remove(id) else {
            return;
        };
        reached(Mark::Abandoned);
        self.tickets.end(&op);
        let open = match &op.stage {
            Stage::Forward(forward) => forward.open,
            Stage::Relay(relay) => Replicas::only(relay.to),
            Stage::Propose => {
                return self.tell_proposers(now, proposers::In::Forget(self.register_of(&op), id));
            }
            _ => return,
        };
        for index in open.iter() {
            out.push(Out::Send {
                to: op.seat(index),
                id,
                request: Request::Cancel { key: op.key },
            });
        }
    }
}

fn finish(client: Client, result: Result<Bytes, Failure>, hints: u8, out: &mut Outbox<Out>) {
    out.push(match client {
        Client::Caller(caller) => Out::Reply { caller, result, hints },
        Client::Peer(to, id) => Out::Respond { to, id, response: Response::Forwarded(result) },
    });
}

impl Actor for Coordinator {
    type In = In;
    type Out = Out;

    fn handle(&mut self, now: Now, input: In, out: &mut Outbox<Out>) {
        match input {
            In::View(view) => self.see(now, view, out),
            In::Ask { caller, ask } => {
                self.take(now, Client::Caller(caller), ask, Handed::default(), out);
            }
            In::Forwarded { from, id, ask, stamp, change } => {
                // The first copy of a duplicate will be answered.
                if self.is_under_way(Client::Peer(from, id)) {
                    return reached(Mark::ForwardTwice);
                }
                let handed = Handed { stamp, change: change.map(|change| *change), silent: None };
                self.take(now, Client::Peer(from, id), ask, handed, out);
            }
            In::Abandon(whose) => self.abandon(now, whose, out),
            In::Answer { from, id, response } => self.answer(now, from, id, response, out),
            In::ExecutedAndReplicated { id, outcome } => self.led(now, id, outcome, out),
            In::TaskDone { id, result } => {
                self.tell_proposers(now, proposers::In::TaskDone { id, result });
            }
            In::TaskGoesOn { id } => self.say_at_work(now, id, out),
            In::Settle { partition, n } => self.settle_register(now, (partition, n), out),
            In::Evicted { partition, records } => self.share_evictions(partition, &records, out),
            In::Undelivered { to, id, may_have_arrived } => {
                self.undelivered(now, to, id, may_have_arrived, out);
            }
            In::LinkLost(seat) => self.link_lost(now, seat, out),
        }
        self.route_proposers(now, out);
    }

    fn deadline(&self) -> Option<Instant> {
        let untimed = self.untimed.iter().filter_map(|id| Some(self.ops.get(id)?.due()));
        let (unconfirmed, proposers) = (self.unconfirmed.deadline(), self.proposers.deadline());
        earliest([
            untimed.min(),
            self.timers.next_at(),
            unconfirmed,
            proposers,
            self.queries.deadline(),
            self.briefs.deadline(),
        ])
    }

    fn wake(&mut self, now: Now, out: &mut Outbox<Out>) {
        self.build_due_ops(now);
        self.end_turn();
        self.unconfirmed.wake(now, out);
        self.wake_queries(now, out);
        while let Some(id) = self.timers.pop_due(now.tick) {
            let Some(mut op) = self.remove(id) else {
                continue;
            };
            if op.deadline <= now.tick {
                reached(Mark::TimedOut);
                let mut result = Err(op.timed_out());
                if crate::planted!("time-out-is-success") {
                    result = op.reply_so_far().map_or(result, Ok);
                }
                self.end(&op, result, out);
                if crate::planted!("never-forgotten") {
                    self.keep(id, op);
                }
                continue;
            }
            if op.due() <= now.tick {
                if let Stage::Parked(_) = op.stage {
                    self.unpark(now, op, out);
                    continue;
                }
                if op.goes_on_at.is_some_and(|at| at <= now.tick) {
                    self.go_on(now, id, op, out);
                    continue;
                }
                self.hedge_read(now, &mut op, id, out);
                self.bound_silence(now, id, &mut op);
            }
            self.timers.set(op.due(), id);
            self.keep(id, op);
        }
        self.proposers.wake(now, &mut self.from_proposers);
        self.route_proposers(now, out);
    }
}

#[cfg(test)]
mod tests;
