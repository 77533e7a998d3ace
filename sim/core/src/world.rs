//! The world: virtual time, nodes with clocks, and a network; a whole cluster in one value.
//!
//! A world pops the earliest event off its agenda, passes it to its node, and schedules the
//! resulting events. The nodes are the production actors, wired by [`peer_ring_core::wiring`]. The
//! world only performs their outputs, as the actix runtime does in production. The world is
//! passive: a driver advances it, sends requests to its nodes, and injects faults.
//!
//! ```text
//!            ask, crash, meddle                     Happening
//!   driver ----------------------> World  -----------------------> driver
//!                                    |
//!                       agenda: (time, number, event)
//!                                    |
//!      event --> Node: Control + Shards --> orders --> links --> event
//! ```
//!
//! Everything random comes from streams keyed by the world's seed, and every event goes into its
//! trace; so a world is a function of its seed and of what its driver does.

mod activity;
pub(crate) mod alteration;
pub mod clock;
pub mod cluster;
mod codec;
pub(crate) mod damage;
mod decided;
mod discovery;
mod disk;
pub mod event;
mod exchange;
mod gather;
mod inject;
mod inspect;
mod latency;
mod lifecycle;
mod linger;
mod linking;
mod loading;
pub mod losses;
pub mod network;
pub mod node;
mod operator;
pub(crate) mod passage;
mod perform;
pub mod random;
mod recording;
pub mod reshape;
mod service;
pub mod source;
pub mod time;
pub mod trace;
mod walls;
mod watch;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use peer_ring_core::actor::{Actor, Now, Outbox, Wall};
use peer_ring_core::app::{Apps, Kind};
use peer_ring_core::coordinator::Ask;
use peer_ring_core::failure::Failure;
use peer_ring_core::id::{ActorId, CallerId, Epoch, NamespaceId, PartitionId, Seat};
use peer_ring_core::key::{Key, Partitions};
use peer_ring_core::peer::{Body, Lane};
use peer_ring_core::replica::Watermark;
use peer_ring_core::wiring::{ControlIn, ControlOut, ShardIn, ShardOut, actor_of, shard_of};
use peer_ring_proto::WireLimits;

pub use activity::Activity;
pub use network::{Packet, Traffic};
pub use service::ServiceEvent;

pub use crate::topology::{Hop, NodeIndex};

use crate::check::dropped::Dropped;
use crate::check::idle::IdleTraffic;
use crate::check::orders::Orders;
use crate::check::registers::Proposed;
use crate::check::ring::Rings;
use crate::check::votes::Votes;
use crate::check::{Violation, overdue, recovering};
use crate::story::SpanKind;
use crate::story::recorder::Recorder;
use crate::world::cluster::Cluster;
use crate::world::time::{Moment, Time};
use crate::world::trace::Trace;
use codec::{EncodedFrame, Encoder};
use discovery::DiscoveryState;
use event::{Agenda, Event, NodeEvent};
use network::Network;
use node::Node;
use reshape::Reshaping;

/// The first caller id reserved for the world itself. Drivers use only lower ids.
const NOBODY: u64 = 1 << 62;

/// Limit on the events at one instant, above any legitimate count. An actor that is due again as
/// soon as it is woken would otherwise block all others forever.
const AT_ONCE_MAX: u32 = 100_000;

/// A cluster, its virtual time, and its pending events.
pub struct World {
    seed: u64,
    cluster: Cluster,
    apps: Apps,
    /// The apps of the previous release, if they differ.
    former_apps: Option<Apps>,
    limits: WireLimits,
    encoder: Encoder,
    now: Moment,
    /// The number of events since time last advanced.
    at_once: u32,
    agenda: Agenda,
    nodes: Vec<Node>,
    by_seat: BTreeMap<Seat, NodeIndex>,
    network: Network,
    /// Maps a node that is down to the node now reached at its address.
    readdressed: BTreeMap<NodeIndex, NodeIndex>,
    /// The first link that was dropped because of a hello meant for another node.
    link_given_up: Option<String>,
    /// Nodes that are down because of a blackout.
    blacked_out: Vec<NodeIndex>,
    discovery: DiscoveryState,
    trace: Trace,
    recorder: Option<Recorder>,
    rings: Rings,
    /// When a node last learned of a new ring.
    ring_seen_at: Time,
    /// The highest watermarks that nodes had before a crash or a ring change, by the number of partitions and
    /// the partition.
    collected: BTreeMap<(u32, PartitionId), Watermark>,
    votes: Votes,
    /// By the last switch of shape.
    proposed: BTreeMap<Epoch, Proposed>,
    reshaping: Reshaping,
    /// `None` unless losses are allowed.
    renewals: Option<Vec<losses::Renewal>>,
    /// The inputs that a shard has for the shards of its own node.
    local: VecDeque<(u8, ShardIn)>,
    dropped: Dropped,
    has_sloppy_writes: bool,
    has_services: bool,
    happened: VecDeque<Happening>,
    /// The activities that the driver waits for.
    awaited: BTreeSet<Activity>,
    /// Multiplies the chance that a fault hits a message of a rare activity.
    intensity: u32,
    /// How many of a partition's owners hold all its records.
    holders: u8,
    /// The last [agreed time](World::agreed_wall) under a ring with smaller majorities.
    agreed_by_fewer: Wall,
    /// The distinct replica counts in use.
    replica_counts: BTreeSet<u8>,
    /// The last read request.
    last_read: Option<Ask>,
    /// Whether any request was ever submitted.
    was_asked: bool,
    /// Whether one of them was a change outside all namespaces.
    was_asked_to_change: bool,
    /// The namespace of each key for which a command was asked of the primary.
    asked_of_primary: BTreeMap<Key, NamespaceId>,
    orders: Orders,
    /// The nodes that were back before the operator could declare them lost.
    found_back: BTreeSet<NodeIndex>,
    /// The unnecessary messages recorded while listening.
    talk: IdleTraffic,
    /// How many requests were refused.
    refusals: u64,
    /// The first violation found by a per-step check.
    wrong_step: Option<Violation>,
    /// The world's own callers: the nodes they wait at, and the total created.
    nobodies: Vec<(NodeIndex, CallerId)>,
    nobodies_count: u64,
    from_control: Outbox<ControlOut>,
    from_shard: Outbox<ShardOut>,
}

/// An event reported to the driver of a world.
#[derive(Clone, Debug)]
pub enum Happening {
    /// An alarm set by the driver has fired.
    Alarm(u64),
    /// A caller is answered.
    Reply {
        /// Which caller.
        caller: CallerId,
        /// The app's reply, or why there is none.
        result: Result<Bytes, Failure>,
    },
    /// An awaited activity has started.
    About(Activity),
    /// A node has crashed or left. Its callers get no reply.
    Crashed(NodeIndex),
    /// A node has an input for its service.
    Service(NodeIndex, ServiceEvent),
}

/// The node is down, so the request was not submitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0} is down")]
pub struct IsDown(pub NodeIndex);

impl World {
    /// A world in which no node was started yet.
    #[must_use]
    pub fn new(seed: u64, cluster: Cluster, apps: Apps, trace: Trace) -> Self {
        let node = |at: u8| Node::new(seed, NodeIndex(at), &cluster);
        let nodes: Vec<_> = (0..cluster.nodes).map(node).collect();
        let by_seat = nodes.iter().map(|node| node.seat).zip((0..).map(NodeIndex)).collect();
        Self {
            seed,
            has_sloppy_writes: apps.have_sloppy_writes(),
            has_services: false,
            apps,
            former_apps: None,
            limits: codec::limits(),
            encoder: Encoder::default(),
            now: Moment::default(),
            at_once: 0,
            agenda: Agenda::default(),
            nodes,
            by_seat,
            network: Network::new(seed, cluster.nodes, cluster.latency.clone()),
            readdressed: BTreeMap::new(),
            link_given_up: None,
            blacked_out: Vec::new(),
            discovery: DiscoveryState::new(seed, &cluster),
            trace,
            recorder: None,
            rings: Rings::default(),
            ring_seen_at: Time::ZERO,
            votes: Votes::default(),
            proposed: BTreeMap::new(),
            reshaping: Reshaping::default(),
            renewals: None,
            local: VecDeque::new(),
            dropped: Dropped::default(),
            happened: VecDeque::new(),
            awaited: BTreeSet::new(),
            intensity: 1,
            holders: cluster.ring.replicas,
            agreed_by_fewer: Wall(0),
            replica_counts: [cluster.ring.replicas].into(),
            last_read: None,
            was_asked: false,
            was_asked_to_change: false,
            asked_of_primary: BTreeMap::new(),
            found_back: BTreeSet::new(),
            orders: Orders::default(),
            talk: IdleTraffic::default(),
            refusals: 0,
            collected: BTreeMap::new(),
            wrong_step: None,
            nobodies: Vec::new(),
            nobodies_count: 0,
            from_control: Outbox::new(),
            from_shard: Outbox::new(),
            cluster,
        }
    }

    /// Runs until there is an event to report to the driver, or until `end`.
    ///
    /// Happenings of the same moment are returned one by one before the world advances.
    pub fn next(&mut self, end: Time) -> Option<Happening> {
        loop {
            if let Some(happening) = self.happened.pop_front() {
                return Some(happening);
            }
            if self.agenda.next_at().is_none_or(|at| at > end) {
                self.now.at = self.now.at.max(end);
                return None;
            }
            let (at, event) = self.agenda.pop().expect("it has a next event");
            self.at_once = if at > self.now.at { 0 } else { self.at_once + 1 };
            assert!(self.at_once < AT_ONCE_MAX, "time stands still: {event:?} again and again");
            self.now.at = at;
            self.happen(event);
        }
    }

    /// Sets an alarm for the driver at `at`, or now if `at` has passed.
    pub fn set_alarm(&mut self, at: Time, alarm: u64) {
        self.agenda.push(at.max(self.now.at), Event::Alarm(alarm));
    }

    /// Notifies the driver once, as soon as nodes perform `activity`.
    pub fn await_activity(&mut self, activity: Activity) {
        self.awaited.insert(activity);
    }

    /// Starts recording unnecessary messages.
    pub fn listen(&mut self) {
        self.talk = IdleTraffic::begin();
    }

    /// Stops recording unnecessary messages.
    pub fn hush(&mut self) {
        self.talk = IdleTraffic::default();
    }

    /// Makes faults `intensity` times as likely to hit messages of rare activities.
    pub fn set_intensity(&mut self, intensity: u32) {
        self.intensity = intensity;
    }

    /// Stops the periodic work of apps, as on nodes that are about to stop.
    pub fn stop_ticks(&mut self) {
        for node in self.nodes() {
            let shards = self.nodes[node.at()].life.iter().flat_map(|life| &life.shards);
            let ticking: Vec<_> = shards.map(|it| it.ticks()).collect();
            for (index, _) in (0..).zip(ticking).filter(|(_, ticks)| *ticks) {
                self.tell_shard(node, index, ShardIn::Stopping);
            }
        }
    }

    /// Counts only the first `holders` owners of a partition as holding its records.
    pub fn set_holders(&mut self, holders: u8) {
        self.set_replica_counts([holders].into());
    }

    /// Like `set_holders`, for records with different replica counts. Only the owners within the
    /// smallest count hold all records.
    ///
    /// # Panics
    /// When `counts` is empty.
    pub fn set_replica_counts(&mut self, counts: BTreeSet<u8>) {
        self.holders = *counts.first().expect("records lie on some number of owners");
        self.replica_counts = counts;
    }

    /// Sets the previous release of the apps. From now on, each start of a node draws which release it runs.
    pub fn set_former_apps(&mut self, apps: Option<Apps>) {
        self.former_apps = apps;
    }

    /// Whether a node runs the previous release of the apps.
    #[must_use]
    pub fn has_former_apps(&self, node: NodeIndex) -> bool {
        self.nodes[node.at()].has_former_apps
    }

    /// Whether a node speaks only older versions of the wire.
    #[must_use]
    pub fn is_former(&self, node: NodeIndex) -> bool {
        self.nodes[node.at()].is_former()
    }

    /// Whether any node has spoken only older versions of the wire from `since` on.
    #[must_use]
    pub fn were_former(&self, since: Time) -> bool {
        self.nodes.iter().any(|it| it.is_former() || it.former_until.is_some_and(|at| at >= since))
    }

    /// From now on, a node that starts asks for the agreed namespaces of its apps.
    #[cfg(test)]
    pub(crate) fn add_apps(&mut self) {
        self.cluster.agreed = self.apps.agreed_namespaces();
    }

    /// Starts the nodes that found the cluster.
    pub fn found(&mut self) {
        let founders: Vec<_> = self.cluster.founders().collect();
        founders.into_iter().for_each(|node| self.start(node));
    }

    /// Starts a node with empty memory. Does nothing if the node is up.
    pub fn start(&mut self, node: NodeIndex) {
        if self.nodes[node.at()].life.is_some() {
            return;
        }
        if self.former_apps.is_some() {
            self.nodes[node.at()].draw_release();
        }
        let is_former = self.has_former_apps(node);
        let release = if is_former { " with the previous release of the app" } else { "" };
        self.count(
            [0, node.0.into(), is_former.into()],
            &[],
            format_args!("{node} starts{release}"),
        );
        self.tell_recorder(|recorder, now| recorder.end(now, SpanKind::Down(node)));
        let former = self.former_apps.as_ref().filter(|_| is_former);
        let apps = former.unwrap_or(&self.apps);
        let definitions = self.reshaping.founding.clone();
        self.nodes[node.at()].start(&self.cluster, apps, definitions);
        self.discover(node);
    }

    /// Submits a request to `node` on behalf of `caller`.
    ///
    /// # Errors
    /// [`IsDown`] when the node is down.
    pub fn ask(&mut self, node: NodeIndex, caller: CallerId, ask: Ask) -> Result<(), IsDown> {
        self.record_ask(node, caller, &ask);
        if self.nodes[node.at()].life.is_none() {
            return Err(IsDown(node));
        }
        self.count([10, node.0.into(), caller.0], &[], format_args!("{node} is to be asked"));
        self.was_asked = true;
        self.was_asked_to_change |= ask.plan.kind == Kind::Change && ask.namespace.is_none();
        if let (Kind::Primary, Some(app)) = (ask.plan.kind, self.apps.get(ask.app)) {
            let namespace = ask.namespace.unwrap_or_else(|| NamespaceId::of(app.name()));
            self.asked_of_primary.insert(ask.key, namespace);
        }
        if !ask.plan.writes() {
            self.last_read = Some(ask.clone());
        }
        self.happen(Event::Node(node, NodeEvent::Ask { caller, ask }));
        Ok(())
    }

    /// Abandons the request of `caller` at `node`.
    pub fn abandon(&mut self, node: NodeIndex, caller: CallerId) {
        self.tell_recorder(|recorder, now| recorder.abandon(now, caller));
        self.happen(Event::Node(node, NodeEvent::Abandon(caller)));
    }

    fn happen(&mut self, event: Event) {
        match event {
            Event::Alarm(alarm) => {
                self.count([9, alarm, 0], &[], format_args!("alarm {alarm}"));
                self.happened.push_back(Happening::Alarm(alarm));
            }
            Event::Discovery(word) => self.discover_at_backend(word),
            Event::Recover(order) => self.order_recovery(order),
            Event::Reshape => self.order_shape(),
            Event::Node(node, event) => {
                if let Some(waiting) = &mut self.nodes[node.at()].paused {
                    return waiting.push(event);
                }
                self.happen_at(node, event);
            }
        }
    }

    fn happen_at(&mut self, node: NodeIndex, event: NodeEvent) {
        self.note(node, &event);
        self.record_event(node, &event);
        if let NodeEvent::Hello { .. } | NodeEvent::Welcome { .. } | NodeEvent::Reset { .. } = event
        {
            self.tell_service(node, ServiceEvent::Changed);
        }
        match event {
            NodeEvent::Deliver { from, lane, session, frame, .. } => {
                let hop = Hop { from: node, to: from };
                if self.network.receives(hop, lane, session) {
                    self.deliver(hop, lane, frame);
                }
            }
            NodeEvent::Wake { start, actor } => self.wake(node, start, actor),
            NodeEvent::Release { start, index } => {
                if self.nodes[node.at()].life_of(start).is_some() {
                    self.release_shard(node, index);
                }
            }
            NodeEvent::Flush { start, index } => {
                if self.nodes[node.at()].life_of(start).is_some() {
                    self.flush(node, index, None);
                    self.end_shard_turn(node, index);
                }
            }
            NodeEvent::WakeService => self.tell_service(node, ServiceEvent::Wake),
            NodeEvent::Ask { caller, ask } => {
                let partition = self.routing(node).of(ask.key);
                let shard = shard_of(partition, self.cluster.shards);
                self.teach_partitions(node, shard);
                self.gather_at_shard(node, shard, ShardIn::Ask { caller, ask });
            }
            NodeEvent::Abandon(caller) => {
                for shard in 0..self.cluster.shards {
                    self.tell_shard(node, shard, ShardIn::Abandon(caller));
                }
            }
            NodeEvent::Kept { start, number } => self.take_kept(node, start, number),
            NodeEvent::RecordsPersisted { start, index, number } => {
                self.take_persisted_records(node, start, index, number);
            }
            NodeEvent::Loaded { start, index, loaded } => {
                self.take_loaded(node, start, index, loaded)
            }
            NodeEvent::Report { start, index, report } => {
                if self.nodes[node.at()].life_of(start).is_some() {
                    self.tell_control(node, ControlIn::Shard { index, report });
                }
            }
            NodeEvent::View { start, index } => {
                if self.nodes[node.at()].life_of(start).is_some() {
                    self.teach_next(node, index);
                }
            }
            NodeEvent::Discover { start, word } => self.discover_at_node(node, start, word),
            NodeEvent::Leave { start } => self.order_leave(node, start),
            NodeEvent::Stop { start } => self.stop(node, start),
            NodeEvent::StartEmpty { start } => self.start_empty(node, start),
            NodeEvent::Dial { start, peer, lane, attempt } => {
                self.dial(node, start, peer, lane, attempt);
            }
            NodeEvent::Hello { peer, peer_start, expects, lane, attempt } => {
                let dialled = Hop { from: peer, to: expects };
                self.answer_hello(node, dialled, peer_start, lane, attempt);
            }
            NodeEvent::Welcome { peer, lane, attempt, session } => {
                self.take_welcome(node, peer, lane, attempt, session);
            }
            NodeEvent::Reset { peer, lane, session } => self.reset(node, peer, lane, session),
        }
    }

    /// Delivers a message to its target actor on `hop.from`.
    fn deliver(&mut self, hop: Hop, lane: Lane, frame: EncodedFrame) {
        let Some(session) = self.network.session(hop, lane) else {
            return;
        };
        let Ok(message) = codec::decode(frame, session.wire, &self.limits) else {
            let facts = [12, hop.from.0.into(), hop.to.0.into()];
            self.count(facts, &[], format_args!("{} drops the link for that", hop.from));
            let text = format!("drops link to {}", hop.to);
            self.tell_recorder(|recorder, now| recorder.mark(now, hop.from, text));
            return self.break_off(hop, lane, session.number);
        };
        let (node, from) = (hop.from, self.nodes[hop.to.at()].seat);
        if let Body::Cast { payload, .. } = message.body {
            return self.tell_service(node, ServiceEvent::Cast(from, payload));
        }
        if let Body::Paxos(word) = &message.body {
            self.votes.hear(self.now.at, node, word);
        }
        match actor_of(&message, self.routing(node), self.cluster.shards) {
            ActorId::Control => self.tell_control(node, ControlIn::Peer { from, message }),
            ActorId::Shard(index) => {
                if let Some(life) = &mut self.nodes[node.at()].life {
                    life.fences.receive(from, &message);
                }
                let until = overdue::until(&message);
                let is_overdue = until.is_some_and(|until| until <= self.agreed_now(node).tick);
                // The checks below need the effects of this one message.
                let is_checked = || is_overdue || self.to_be_refused(node, &message).is_some();
                if self.gathers() && message.lane() == Lane::Foreground && !is_checked() {
                    return self.gather_at_shard(node, index, ShardIn::Peer { from, message });
                }
                self.release_shard(node, index);
                let before = is_overdue.then(|| self.commands_under_way(node, index));
                let (to_be_refused, refusals) = (self.to_be_refused(node, &message), self.refusals);
                let copied = self.undecided_in(node, &message);
                self.tell_shard(node, index, ShardIn::Peer { from, message });
                self.look_at_copied(node, copied);
                if let Some(partition) = to_be_refused.filter(|_| self.refusals == refusals) {
                    self.wrong_step.get_or_insert(recovering::answered(node, hop.to, partition));
                }
                if before.is_some_and(|before| self.commands_under_way(node, index) > before) {
                    self.wrong_step.get_or_insert(overdue::begun(node));
                }
            }
        }
    }

    /// The partitions by which `node` finds the shard of a request.
    fn routing(&self, node: NodeIndex) -> Partitions {
        let ring = self.view(node).and_then(|view| view.ring.as_ref());
        ring.map_or(self.cluster.ring.partitions, |ring| ring.partitions())
    }

    fn wake(&mut self, node: NodeIndex, start: u32, actor: ActorId) {
        let now = match actor {
            ActorId::Control => self.node_now(node),
            ActorId::Shard(_) => self.agreed_now(node),
        };
        let Some(life) = self.nodes[node.at()].life_of(start) else {
            return;
        };
        if life.is_due(actor, self.now.at, now) {
            match actor {
                ActorId::Control => {
                    life.control.wake(now, &mut self.from_control);
                    self.perform_control(node);
                }
                ActorId::Shard(index) => {
                    life.shards[usize::from(index)].wake(now, &mut self.from_shard);
                    self.look_at_shard(node, index);
                    self.perform_shard(node, index);
                }
            }
        }
        self.arm(node, actor);
    }

    /// Schedules an actor's next wake, unless one is already scheduled early enough.
    fn arm(&mut self, node: NodeIndex, actor: ActorId) {
        let machine = &mut self.nodes[node.at()];
        let start = machine.starts;
        if let Some(at) = machine.arm(actor, self.now.at) {
            self.agenda.push(at, Event::Node(node, NodeEvent::Wake { start, actor }));
        }
    }

    fn node_now(&self, node: NodeIndex) -> Now {
        self.nodes[node.at()].clock.read(self.now.at)
    }

    /// The time for a node's shards, bounded by what a majority of clocks agree on.
    fn agreed_now(&self, node: NodeIndex) -> Now {
        let now = self.node_now(node);
        self.nodes[node.at()].life.as_ref().map_or(now, |life| life.clocks.agree(now))
    }

    fn actors(&self) -> impl Iterator<Item = ActorId> + use<> {
        std::iter::once(ActorId::Control).chain((0..self.cluster.shards).map(ActorId::Shard))
    }
}
