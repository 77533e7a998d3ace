//! A coordinator, its replica stores and their handoffs, as one actor.

mod define;
mod doubt;
mod gather;
mod loads;
mod peer;
mod persist;
mod progress;
mod pulls;
mod repartition;
mod replicas;
mod route;
mod steady;
mod ticks;

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

pub use progress::Owned;

use crate::actor::{Actor, Instant, Now, Outbox, earliest};
use crate::app::Apps;
use crate::change::Query;
use crate::coordinator::{self, Abandon, Coordinator};
use crate::handoff::exchange::{self, Exchange};
use crate::handoff::incoming::{self, IncomingHandoff};
use crate::handoff::outgoing::{self, OutgoingHandoff};
use crate::handoff::poll::{self, HintPoll};
use crate::handoff::transfer::{self, Counters, TransferWindow};
use crate::id::{ActorId, Epoch, NodeId, PartitionId, RequestId, Seat};
use crate::key::Partitions;
use crate::memory::Memory;
use crate::peer::Lane;
use crate::persistence::Persistence;
use crate::repartition::Repartitioning;
use crate::replica::{self, LocalReplicas, PullState, ReplicaStore};
use crate::ring::Ring;
use crate::shard::message::{ShardIn, ShardOut, ShardSettings};
use crate::table::TableStats;
use crate::table::memory::MemoryTable;
use crate::view::View;
use crate::work::Turn;
use gather::Gathered;
use progress::LastProgress;
use ticks::Ticks;

/// One thread's share of a node.
pub struct Shard {
    seat: Seat,
    run: NodeId,
    apps: Apps,
    /// The epoch of the definitions that the apps follow.
    defined_at: Epoch,
    /// The replica counts that the apps declare.
    replica_counts: BTreeSet<u8>,
    transfers: transfer::Settings,
    ring: Option<Arc<Ring>>,
    /// Whether its replicas were told that a member's wire version has no watermarks.
    lacks_watermarks: bool,

    coordinator: Coordinator,
    replicas: LocalReplicas,
    incoming: IncomingHandoff,
    outgoing: OutgoingHandoff,
    exchange: Exchange,
    poll: HintPoll,
    ticks: Ticks,
    persistence: Persistence,
    memory: Memory,
    repartitioning: Repartitioning,
    turn: Arc<Turn>,

    steps: VecDeque<Step>,
    /// Present while the steps of some inputs, or the end of their turn, are put off.
    gathered: Option<Gathered>,
    from_coordinator: Outbox<coordinator::Out>,
    from_replica: Outbox<replica::Out>,
    /// The same of replicas that were called on a short cut.
    said: Vec<(PartitionId, replica::Out)>,
    from_incoming: Outbox<incoming::Out>,
    from_outgoing: Outbox<outgoing::Out>,
    from_exchange: Outbox<exchange::Out>,
    from_poll: Outbox<poll::Out>,
    /// Buffers outputs until the end of the turn.
    from_turn: Outbox<ShardOut>,

    /// Whether transfers are throttled, because too many commands are in flight.
    is_foreground_busy: bool,
    window: TransferWindow,
    /// Counts the transfers that this shard's replicas have served or rejected.
    counters: Counters,
    /// Whether the replicas' progress may have changed since the last report.
    has_moved: bool,
    last_progress: LastProgress,
    /// The partitions whose local replica has missed a write that this shard coordinated.
    own_misses: BTreeSet<PartitionId>,
    /// The members that have ceased to own its partitions. They may still be handing them over.
    former_owners: BTreeSet<(Seat, PartitionId)>,
}

/// One message from an inner actor to another.
enum Step {
    Coordinator(coordinator::In),
    /// A peer's request.
    Queries((Seat, RequestId), Vec<Query>),
    Replica(PartitionId, replica::In),
    IncomingHandoff(incoming::In),
    OutgoingHandoff(outgoing::In),
    Exchange(exchange::In),
    HintPoll(poll::In),
}

impl Shard {
    /// A shard whose replicas hold nothing yet.
    #[must_use]
    pub fn new(settings: ShardSettings) -> Self {
        let ShardSettings { seat, node, run, index, shards, partitions, .. } = settings;
        let ShardSettings { coordinator, durability, transfers, apps, .. } = settings;
        let actor = ActorId::Shard(index);
        let cache_bytes_max = settings.cache_bytes_max.map(|max| max / u64::from(shards));
        let persistence = Persistence::new(partitions, durability, cache_bytes_max);
        let memory = Memory::new(&apps, shards, partitions, transfers.hint_bytes_max);
        let (counts, ticks) = (apps.replica_counts(), Ticks::new(seat, apps.ticks()));
        let mut shard = Self {
            seat,
            run,
            apps: apps.clone(),
            defined_at: Epoch::NONE,
            ring: None,
            lacks_watermarks: false,
            coordinator: Coordinator::new(seat, run, actor, coordinator, apps)
                .among(shards)
                .hearing_of_own(persistence.is_on())
                .doubting_own(persistence.has_cache()),
            replicas: LocalReplicas::new(seat, node, index, shards, partitions),
            incoming: IncomingHandoff::new(seat, run, actor, &transfers, counts.clone()),
            outgoing: OutgoingHandoff::new(run, actor, &transfers),
            exchange: Exchange::new(seat, run, actor, &transfers),
            poll: HintPoll::new(run, actor),
            ticks,
            persistence,
            memory,
            repartitioning: Repartitioning::default(),
            turn: Arc::default(),
            replica_counts: counts,
            transfers,
            steps: VecDeque::new(),
            gathered: None,
            from_coordinator: Outbox::new(),
            from_replica: Outbox::new(),
            said: Vec::new(),
            from_incoming: Outbox::new(),
            from_outgoing: Outbox::new(),
            from_exchange: Outbox::new(),
            from_poll: Outbox::new(),
            from_turn: Outbox::new(),
            is_foreground_busy: false,
            window: TransferWindow::default(),
            counters: Counters::default(),
            has_moved: false,
            last_progress: LastProgress::default(),
            own_misses: BTreeSet::new(),
            former_owners: BTreeSet::new(),
        };
        for partition in shard.replicas.hosted() {
            let store = shard.new_store(partition, Box::new(MemoryTable::new()));
            shard.replicas.insert(partition, store);
        }
        shard
    }

    /// Fails each command that writes a record with a wrong [position](crate::app::App::POSITION), as a debug build
    /// does anyway.
    pub fn check_positions(&mut self) {
        self.replicas.check_positions();
    }

    /// The number of partitions that its replicas are of.
    #[must_use]
    pub fn partitions(&self) -> Partitions {
        self.replicas.partitions()
    }

    /// The ring that its replicas follow.
    #[must_use]
    pub fn ring(&self) -> Option<&Arc<Ring>> {
        self.ring.as_ref()
    }

    /// The combined statistics of its replicas.
    #[must_use]
    pub fn stats(&self) -> TableStats {
        self.replicas.stats()
    }

    /// The number of replicas that still lack data assigned to them. Before the first ring, all do.
    #[must_use]
    pub fn recovering(&self) -> usize {
        match self.ring {
            Some(_) => self.last_progress.pending(),
            None => self.replicas.stores().count(),
        }
    }

    /// The number of pages requested or offered and not yet answered. Each kind is limited to
    /// [`crate::handoff::transfer::Settings::pages_max`], not counting requests to silent peers.
    #[must_use]
    pub fn pages_inflight(&self) -> usize {
        self.incoming.pages_inflight() + self.outgoing.pages_inflight()
    }

    /// Whether any periodic app ticks are scheduled.
    #[must_use]
    pub fn ticks(&self) -> bool {
        self.ticks.deadline().is_some()
    }

    /// Its coordinator, for inspection.
    #[must_use]
    pub fn coordinator(&self) -> &Coordinator {
        &self.coordinator
    }

    /// Its replicas, for inspection.
    pub fn replicas(&self) -> impl Iterator<Item = (PartitionId, &ReplicaStore)> {
        self.replicas.iter()
    }

    fn set_view(&mut self, now: Now, view: View) {
        if let Some(ring) = &view.ring
            && ring.epoch() > self.epoch()
        {
            // What the disk has told is of use only for the first ring.
            self.persistence.take_found();
            self.define(ring);
            let before = self.ring.replace(ring.clone());
            // Replicas first, so that the other actors can rely on them having the new layout.
            self.tell_all_replicas(|| replica::In::Ring(ring.clone()));
            self.steps.push_back(Step::IncomingHandoff(incoming::In::Ring(ring.clone())));
            self.steps.push_back(Step::OutgoingHandoff(outgoing::In::Ring(ring.clone())));
            self.steps.push_back(Step::HintPoll(poll::In::Ring(ring.clone())));
            self.plan_exchange(ring);
            self.repartitioning.begin_sorting(now);
            self.sort(now);
            self.ticks.set_ring(now, ring, self.replicas.hosted().into_iter());
            before.iter().for_each(|before| self.doubt_plain_writes(before, ring));
            self.give_up_plain_writes(ring, &view.health.trust().doubts.uncompared);
            match before {
                Some(before) if before.partitioning() != ring.partitioning() => {
                    self.doubt_all(ring)
                }
                Some(before) => self.doubt_who_may_have_missed(&before, ring),
                None if self.persistence.is_restored() => self.doubt_all(ring),
                None => {}
            }
        }
        self.turn.set_limit(view.health.options().steps_max);
        self.memory.set_app_percent(view.health.options().app_percent_max);
        let lacks = view.health.lacks_watermarks();
        if std::mem::replace(&mut self.lacks_watermarks, lacks) != lacks {
            self.tell_all_replicas(|| replica::In::OldWire(lacks));
        }
        self.take_trust(view.health.trust());
        self.follow_undefined();
        self.steps.push_back(Step::OutgoingHandoff(outgoing::In::Health(Arc::clone(&view.health))));
        self.steps.push_back(Step::Exchange(exchange::In::Health(Arc::clone(&view.health))));
        self.steps.push_back(Step::HintPoll(poll::In::Health(Arc::clone(&view.health))));
        self.steps.push_back(Step::Coordinator(coordinator::In::View(view)));
        self.steps.extend(self.repartitioning.take_deferred().into_iter().map(Step::Coordinator));
    }

    /// Tells the handoff that sent the request `id` that no response will come.
    fn page_undelivered(&mut self, id: RequestId) {
        self.steps.push_back(match self.outgoing.awaits(id) {
            true => Step::OutgoingHandoff(outgoing::In::Undelivered { id }),
            false if self.exchange.awaits(id) => {
                Step::Exchange(exchange::In::Settled { id, state: PullState::Failed })
            }
            false => Step::IncomingHandoff(incoming::In::Undelivered { id }),
        });
    }

    fn take_input(&mut self, now: Now, input: ShardIn, out: &mut Outbox<ShardOut>) {
        if let ShardIn::Persisted(number) = input {
            self.persisted(now, number, out);
        }
        self.through_gate(now, out, |shard, out| {
            shard.begin_input(now, input, out);
            shard.take_steps(now, out);
        });
    }

    /// Turns an input into steps.
    fn begin_input(&mut self, now: Now, input: ShardIn, out: &mut Outbox<ShardOut>) {
        match input {
            ShardIn::View(view) => self.set_view(now, view),
            ShardIn::Ask { caller, ask } => {
                self.steps.push_back(Step::Coordinator(coordinator::In::Ask { caller, ask }));
            }
            ShardIn::Abandon(caller) => {
                let whose = Abandon::Caller(caller);
                self.steps.push_back(Step::Coordinator(coordinator::In::Abandon(whose)));
            }
            ShardIn::Peer { from, message } => self.peer(now, from, message, out),
            ShardIn::Undelivered { id, .. } if id.is_background() => self.page_undelivered(id),
            ShardIn::Undelivered { to, id, may_have_arrived } => {
                let input = coordinator::In::Undelivered { to, id, may_have_arrived };
                self.steps.push_back(Step::Coordinator(input));
            }
            ShardIn::LinkLost { seat, lane: Lane::Foreground } => {
                self.steps.push_back(Step::Coordinator(coordinator::In::LinkLost(seat)));
            }
            ShardIn::LinkLost { seat, lane: Lane::Background } => {
                self.steps.push_back(Step::IncomingHandoff(incoming::In::LinkLost(seat)));
                self.steps.push_back(Step::OutgoingHandoff(outgoing::In::LinkLost(seat)));
                self.steps.push_back(Step::Exchange(exchange::In::LinkLost(seat)));
            }
            ShardIn::Repair(only) => {
                self.steps.push_back(Step::Exchange(exchange::In::Repair(only)))
            }
            ShardIn::MemoryLimit(bytes) => {
                self.memory.set_limit(bytes);
                self.has_moved = true;
            }
            ShardIn::RequestLimits(settings) => self.coordinator.set_settings(settings),
            ShardIn::TransferRate(rate) => {
                self.transfers.bytes_per_second = rate;
                self.steps.push_back(Step::IncomingHandoff(incoming::In::Rate(rate)));
                self.steps.push_back(Step::OutgoingHandoff(outgoing::In::Rate(rate)));
                self.steps.push_back(Step::Exchange(exchange::In::Rate(rate)));
            }
            ShardIn::Stopping => self.ticks.stop(),
            // The responses that waited for this are already in `steps`.
            ShardIn::Persisted(_) => {}
            ShardIn::Loaded(loaded) => self.end_load(now, &loaded, out),
            ShardIn::Parcel(_) => unreachable!("a batch is taken before a turn"),
        }
    }

    fn take_steps(&mut self, now: Now, out: &mut Outbox<ShardOut>) {
        self.run(now, out);
        self.look_at_bytes_later(now);
        self.report(now, out);
    }

    fn wake_up(&mut self, now: Now, out: &mut Outbox<ShardOut>) {
        self.coordinator.wake(now, &mut self.from_coordinator);
        self.route_coordinator(out);
        self.incoming.wake(now, &mut self.from_incoming);
        self.route_incoming(out);
        self.outgoing.wake(now, &mut self.from_outgoing);
        self.route_outgoing();
        self.exchange.wake(now, &mut self.from_exchange);
        self.route_exchange();
        self.poll.wake(now, &mut self.from_poll);
        self.route_poll(out);
        self.wake_replicas(now, out);
        self.wake_loads(now);
        self.sweep(now);
        self.sort(now);
        while let Some(ring) = &self.ring
            && let Some((caller, ask)) = self.ticks.next(now, ring)
        {
            self.steps.push_back(Step::Coordinator(coordinator::In::Ask { caller, ask }));
        }
        self.run(now, out);
        self.report(now, out);
    }
}

impl Actor for Shard {
    type In = ShardIn;
    type Out = ShardOut;

    fn handle(&mut self, now: Now, input: ShardIn, out: &mut Outbox<ShardOut>) {
        self.release(out);
        match self.is_for_repartitioning(&input) {
            true => self.repartition(now, input, out),
            false => self.take_input(now, input, out),
        }
    }

    fn gather(&mut self, now: Now, input: ShardIn, out: &mut Outbox<ShardOut>) {
        match self.may_gather(&input) {
            true => self.put_off(now, input, out),
            false => self.handle(now, input, out),
        }
    }

    fn release(&mut self, out: &mut Outbox<ShardOut>) {
        if let Some(Gathered { last: now, .. }) = self.gathered.take() {
            self.through_gate(now, out, |shard, out| shard.take_steps(now, out));
        }
    }

    fn deadline(&self) -> Option<Instant> {
        if self.repartitioning.is_waiting() {
            return None;
        }
        earliest([
            self.replicas.deadline(),
            self.incoming.deadline(),
            self.outgoing.deadline(),
            self.exchange.deadline(),
            self.poll.deadline(),
            self.coordinator.deadline(),
            self.ticks.deadline(),
            self.memory.deadline(),
            self.repartitioning.deadline(),
            self.persistence.deadline(),
            self.last_progress.deadline(),
        ])
    }

    fn wake(&mut self, now: Now, out: &mut Outbox<ShardOut>) {
        self.release(out);
        if !self.repartitioning.is_waiting() {
            self.through_gate(now, out, |shard, out| shard.wake_up(now, out));
        }
    }
}
