//! A coordinator, its replica stores and their handoffs, as one actor.

mod define;
mod doubt;
mod eviction;
mod gather;
mod kept;
mod loads;
mod message;
mod peer;
mod progress;
mod pulls;
mod regroup;
mod route;
mod sorting;
mod sweeps;
mod ticks;

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap, VecDeque};
use std::sync::Arc;

pub use message::{ShardIn, ShardOut, ShardSettings};
pub use progress::Owned;
pub use regroup::RepartitionBatch;

use crate::actor::{Actor, Instant, Now, Outbox, earliest};
use crate::app::Apps;
use crate::coordinator::{self, Abandon, Coordinator};
use crate::handoff::exchange::{self, Exchange};
use crate::handoff::incoming::{self, IncomingHandoff};
use crate::handoff::outgoing::{self, OutgoingHandoff};
use crate::handoff::poll::{self, HintPoll};
use crate::handoff::transfer::{self, Counters, TransferWindow};
use crate::id::{ActorId, CallerId, Epoch, NodeId, PartitionId, RequestId, Seat};
use crate::key::Partitions;
use crate::memory::limit::MemoryUse;
use crate::memory::quotas::Quotas;
use crate::peer::Lane;
use crate::persistence::cache::Cache;
use crate::persistence::gate::DurabilityGate;
use crate::persistence::layout::DiskLayout;
use crate::reconfiguration::witness::Trust;
use crate::replica::{self, MemoryTable, PullState, ReplicaStore, Table, TableStats};
use crate::ring::Ring;
use crate::view::View;
use crate::wiring::shard_of;
use eviction::Eviction;
use gather::Gathered;
use loads::Loads;
use progress::LastProgress;
use regroup::Regrouping;
use sorting::Sorting;
use sweeps::Sweeps;
use ticks::Ticks;

/// One thread's share of a node.
pub struct Shard {
    seat: Seat,
    node: NodeId,
    run: NodeId,
    index: u8,
    shards: u8,
    apps: Apps,
    /// The epoch of the definitions that the apps follow.
    defined_at: Epoch,
    partitions: Partitions,
    regrouping: Regrouping,
    sorting: Sorting,
    shelves: DiskLayout,
    quotas: Quotas,
    /// The counts of the replicas that it had under other partitions.
    past: TableStats,
    ring: Option<Arc<Ring>>,
    coordinator: Coordinator,
    incoming: IncomingHandoff,
    outgoing: OutgoingHandoff,
    exchange: Exchange,
    poll: HintPoll,
    transfers: transfer::Settings,
    /// The replica counts that the apps declare.
    replica_counts: BTreeSet<u8>,
    ticks: Ticks,
    /// By partition; `None` for those of other shards.
    replicas: Vec<Option<ReplicaStore>>,
    /// The deadline for which a timer is set, by partition.
    armed: Vec<Option<Instant>>,
    timers: BinaryHeap<Reverse<(Instant, PartitionId)>>,
    sweeps: Sweeps,
    steps: VecDeque<Step>,
    /// Present while `steps` holds inputs that were put off.
    gathered: Option<Gathered>,
    from_coordinator: Outbox<coordinator::Out>,
    from_replica: Outbox<replica::Out>,
    from_incoming: Outbox<incoming::Out>,
    from_outgoing: Outbox<outgoing::Out>,
    from_exchange: Outbox<exchange::Out>,
    from_poll: Outbox<poll::Out>,
    /// Whether transfers are throttled, because too many commands are in flight.
    is_foreground_busy: bool,
    window: TransferWindow,
    /// Counts the transfers that this shard's replicas have served or rejected.
    counters: Counters,
    /// Whether the replicas' progress may have changed since the last report.
    has_moved: bool,
    last_progress: LastProgress,
    /// Holds back messages until their data is persisted. `None` without persistence.
    valve: Option<DurabilityGate>,
    /// `None` if eviction is off.
    cache: Option<Cache>,
    /// The partitions whose local replica has missed a write that this shard coordinated.
    own_misses: BTreeSet<PartitionId>,
    /// The members that have ceased to own its partitions. They may still be handing them over.
    former_owners: BTreeSet<(Seat, PartitionId)>,
    memory: MemoryUse,
    eviction: Eviction,
    loads: Loads,
    /// This turn's replica responses to the coordinator that must wait for persistence.
    answers: Vec<coordinator::In>,
    /// Replicas that may have changes to persist.
    touched: Vec<PartitionId>,
    /// Whether the replicas were restored from before a restart.
    is_restored: bool,
    /// Whether the replicas may rely on what was restored.
    trust: Trust,
    /// The undefined namespaces that its replicas have been told of.
    set_aside: Vec<String>,
    checks_positions: bool,
    /// The partitions that had records when the node last ran, if that is known.
    held_before: Option<(Partitions, BTreeSet<PartitionId>)>,
    /// Buffers outputs until the end of the turn.
    from_turn: Outbox<ShardOut>,
}

/// One message from an inner actor to another.
enum Step {
    Coordinator(coordinator::In),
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
        let count = partitions.count() as usize;
        let cache_bytes_max = durability.and(settings.cache_bytes_max);
        let cache = cache_bytes_max.map(|max| Cache::new(max / u64::from(shards), count));
        let counts = apps.replica_counts();
        let ticks = Ticks::new(seat, apps.ticks());
        let mut shard = Self {
            seat,
            node,
            run,
            index,
            shards,
            apps: apps.clone(),
            defined_at: Epoch::NONE,
            partitions,
            regrouping: Regrouping::default(),
            sorting: Sorting::default(),
            shelves: DiskLayout::new(partitions),
            quotas: Quotas::new(&apps, shards),
            past: TableStats::default(),
            ring: None,
            eviction: Eviction::new(apps.cache_prefixes()),
            coordinator: Coordinator::new(seat, run, actor, coordinator, apps)
                .among(shards)
                .hearing_of_own(durability.is_some())
                .doubting_own(cache.is_some()),
            outgoing: OutgoingHandoff::new(run, actor, &transfers),
            incoming: IncomingHandoff::new(seat, run, actor, &transfers, counts.clone()),
            exchange: Exchange::new(seat, run, actor, &transfers),
            poll: HintPoll::new(run, actor),
            memory: MemoryUse::new(count, transfers.hint_bytes_max),
            transfers,
            replica_counts: counts,
            ticks,
            own_misses: BTreeSet::new(),
            former_owners: BTreeSet::new(),
            armed: vec![None; count],
            replicas: Vec::new(),
            timers: BinaryHeap::new(),
            sweeps: Sweeps::new(count),
            steps: VecDeque::new(),
            gathered: None,
            from_coordinator: Outbox::new(),
            from_replica: Outbox::new(),
            from_incoming: Outbox::new(),
            from_outgoing: Outbox::new(),
            from_exchange: Outbox::new(),
            from_poll: Outbox::new(),
            is_foreground_busy: false,
            window: TransferWindow::default(),
            counters: Counters::default(),
            has_moved: false,
            last_progress: LastProgress::default(),
            valve: durability.map(DurabilityGate::new),
            cache,
            loads: Loads::default(),
            answers: Vec::new(),
            touched: Vec::new(),
            is_restored: false,
            trust: Trust::default(),
            set_aside: Vec::new(),
            checks_positions: false,
            held_before: None,
            from_turn: Outbox::new(),
        };
        let store = |it| shard.hosts(it).then(|| shard.new_store(it, Box::new(MemoryTable::new())));
        shard.replicas = partitions.iter().map(store).collect();
        shard
    }

    fn hosts(&self, partition: PartitionId) -> bool {
        shard_of(partition, self.shards) == self.index
    }

    fn new_store(&self, partition: PartitionId, table: Box<dyn Table>) -> ReplicaStore {
        let apps = self.apps.clone();
        let mut store = ReplicaStore::new(partition, self.seat, self.node, table, apps);
        store.take_hints_for(self.hint_window());
        store.meter(self.quotas.groups());
        store.checks_positions |= self.checks_positions;
        if self.valve.is_some() {
            store.note_changes();
        }
        if self.cache.is_some() {
            store.note_eviction();
        }
        store
    }

    /// Fails each command that writes a record with a wrong [position](crate::app::App::POSITION), as a debug build
    /// does anyway.
    pub fn check_positions(&mut self) {
        self.checks_positions = true;
        self.replicas.iter_mut().flatten().for_each(|store| store.checks_positions = true);
    }

    /// The number of partitions that its replicas are of.
    #[must_use]
    pub fn partitions(&self) -> Partitions {
        self.partitions
    }

    /// The ring that its replicas follow.
    #[must_use]
    pub fn ring(&self) -> Option<&Arc<Ring>> {
        self.ring.as_ref()
    }

    /// The combined statistics of its replicas.
    #[must_use]
    pub fn stats(&self) -> TableStats {
        let mut sum = self.past;
        for replica in self.replicas.iter().flatten() {
            sum.add(replica.stats());
        }
        sum
    }

    /// The number of replicas that still lack data assigned to them. Before the first ring, all do.
    #[must_use]
    pub fn recovering(&self) -> usize {
        match self.ring {
            Some(_) => self.last_progress.pending(),
            None => self.replicas.iter().flatten().count(),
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
        let stores = self.partitions.iter().zip(&self.replicas);
        stores.filter_map(|(partition, store)| Some((partition, store.as_ref()?)))
    }

    fn set_view(&mut self, now: Now, view: View) {
        if let Some(ring) = &view.ring
            && ring.epoch() > self.epoch()
        {
            // What the disk has told is of use only for the first ring.
            self.shelves.take_found();
            self.define(ring);
            let before = self.ring.replace(ring.clone());
            // Replicas first, so that the other actors can rely on them having the new layout.
            for (partition, store) in self.partitions.iter().zip(&self.replicas) {
                if store.is_some() {
                    let input = replica::In::Ring(ring.clone());
                    self.steps.push_back(Step::Replica(partition, input));
                }
            }
            self.steps.push_back(Step::IncomingHandoff(incoming::In::Ring(ring.clone())));
            self.steps.push_back(Step::OutgoingHandoff(outgoing::In::Ring(ring.clone())));
            self.steps.push_back(Step::HintPoll(poll::In::Ring(ring.clone())));
            self.plan_exchange(ring);
            self.begin_sorting(now);
            let replicas = &self.replicas;
            let has = |partition: &PartitionId| replicas[usize::from(partition.0)].is_some();
            self.ticks.set_ring(now, ring, self.partitions.iter().filter(has));
            match before {
                Some(before) if before.partitioning() != ring.partitioning() => {
                    self.doubt_all(ring)
                }
                Some(before) => self.doubt_who_may_have_missed(&before, ring),
                None if self.is_restored => self.doubt_all(ring),
                None => {}
            }
        }
        self.take_trust(view.health.trust());
        self.follow_undefined();
        self.steps.push_back(Step::OutgoingHandoff(outgoing::In::Health(Arc::clone(&view.health))));
        self.steps.push_back(Step::Exchange(exchange::In::Health(Arc::clone(&view.health))));
        self.steps.push_back(Step::HintPoll(poll::In::Health(Arc::clone(&view.health))));
        self.steps.push_back(Step::Coordinator(coordinator::In::View(view)));
        self.steps.extend(self.regrouping.refused.drain(..));
    }

    fn has(&self, partition: PartitionId) -> bool {
        self.replicas.get(usize::from(partition.0)).is_some_and(Option::is_some)
    }

    /// Takes account of a replica that may have changed: its memory, its changes, its first expiry and its timer.
    fn note_replica(&mut self, now: Now, partition: PartitionId) {
        let at = usize::from(partition.0);
        let Some(store) = &mut self.replicas[at] else { return };
        self.has_moved |= self.memory.count(partition, store, self.cache.is_some());
        self.quotas.count(store);
        self.sweeps.note(now, partition, store.first_expiry());
        let deadline = store.deadline();
        self.touch(partition);
        if deadline != self.armed[at] {
            self.armed[at] = deadline;
            self.timers.extend(deadline.map(|at| Reverse((at, partition))));
        }
    }

    fn wake_replicas(&mut self, now: Now, out: &mut Outbox<ShardOut>) {
        while let Some(&Reverse((at, partition))) = self.timers.peek() {
            if at > now.tick {
                return;
            }
            self.timers.pop();
            let slot = usize::from(partition.0);
            if self.armed[slot] != Some(at) {
                continue;
            }
            self.armed[slot] = None;
            if let Some(store) = &mut self.replicas[slot] {
                store.wake(now, &mut self.from_replica);
                self.note_replica(now, partition);
                self.route_replica(partition, out);
            }
        }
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
        self.through_valve(now, out, |shard, out| {
            shard.begin_input(now, input, out);
            shard.take_steps(now, out);
        });
    }

    /// Lets `turn` run. If records are persisted, what it says waits for that.
    fn through_valve(
        &mut self,
        now: Now,
        out: &mut Outbox<ShardOut>,
        turn: impl FnOnce(&mut Self, &mut Outbox<ShardOut>),
    ) {
        let mut said = self.valve.is_some().then(|| std::mem::take(&mut self.from_turn));
        turn(self, said.as_mut().unwrap_or(out));
        if let Some(said) = said {
            self.end_turn(now, said, out);
        }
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
            ShardIn::MemoryLimit(bytes) => (self.memory.bytes_max, self.has_moved) = (bytes, true),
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
            ShardIn::Parcel(_) => unreachable!("a parcel is taken before a turn"),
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
            && let Some(ask) = self.ticks.next(now, ring)
        {
            let input = coordinator::In::Ask { caller: CallerId::NOBODY, ask };
            self.steps.push_back(Step::Coordinator(input));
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
        match self.is_about_regrouping(&input) {
            true => self.regroup(now, input, out),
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
            self.through_valve(now, out, |shard, out| shard.take_steps(now, out));
        }
    }

    fn deadline(&self) -> Option<Instant> {
        if self.regrouping.is_waiting() {
            return None;
        }
        earliest([
            self.timers.peek().map(|Reverse((at, _))| *at),
            self.incoming.deadline(),
            self.outgoing.deadline(),
            self.exchange.deadline(),
            self.poll.deadline(),
            self.coordinator.deadline(),
            self.ticks.deadline(),
            self.sweeps.at,
            self.sorting.at,
            self.loads.stalls_at,
            self.last_progress.deadline(),
        ])
    }

    fn wake(&mut self, now: Now, out: &mut Outbox<ShardOut>) {
        self.release(out);
        if !self.regrouping.is_waiting() {
            self.through_valve(now, out, |shard, out| shard.wake_up(now, out));
        }
    }
}
