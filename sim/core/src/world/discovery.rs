//! Discovery: how nodes learn of each other, and the faults that affect this.
//!
//! A source has two ends. Each node runs the production decider from `peer-ring-discovery-core`.
//! The decider is a function of the responses it receives, so it behaves as in production. The
//! other end is a small simulated backend with the behaviour of the real one: revisions, leases,
//! sessions, TTLs. The current [`Outage`] sits between the two: faults take down the backend, cut a
//! node's path to it, or hide single nodes.
//!
//! | file | the two ends |
//! |---|---|
//! | `listed` | a list on each node, rewritten when a machine is added or removed |
//! | `dns` | a directory, and the records of a name |
//! | `swim` | agents, and datagrams among them |
//! | `registry` | for `etcd` and `zookeeper`: a registry, and entries with revisions and leases |
//! | `kubernetes` | a view, and slices of pods with versions |
//!
//! Registry clients share `line`, the connection to the backend. Clients that hold a session at a
//! server also share `tries`.
//!
//! The backends leave out:
//!
//! - `dns`: addresses, their look-ups, and zone transfers.
//! - `kubernetes`: label selectors, IPv6, terminating pods that serve, and denied access.
//! - `swim`: socket buffers, and names that do not resolve. Gossip is faster than by default, and tolerates any clock skew.
//! - `etcd`, `zookeeper`: leader changes, passwords, and other applications' entries.

mod dns;
mod kubernetes;
mod line;
mod listed;
mod outage;
mod registry;
mod room;
mod swim;
mod tries;

use std::collections::{BTreeMap, BTreeSet};

use peer_ring_core::membership::Fact;
use peer_ring_core::wiring::ControlIn;

use crate::topology::NodeIndex;
use crate::world::World;
use crate::world::cluster::Cluster;
use crate::world::event::{Event, NodeEvent};
use crate::world::source::Source;
use outage::{Outage, OutageEdge};
use registry::{Dialect, RegistryModel};
use room::{SourceContext, SourceOrder};

/// The two ends of a source, in one value: its backend, and a client of it on each node that is up.
trait SourceModel {
    /// Starts the client of a node that has started.
    fn start(&mut self, room: &mut SourceContext<'_>, node: NodeIndex);

    /// Stops the client of a node that is down. The client has said goodbye if it could.
    fn stop(&mut self, room: &mut SourceContext<'_>, node: NodeIndex, said_goodbye: bool);

    /// Handles an event scheduled for a node's client. The event belongs to the node's current
    /// start.
    fn at_node(&mut self, room: &mut SourceContext<'_>, node: NodeIndex, word: DiscoveryEvent);

    /// Handles an event scheduled for the backend.
    fn at_backend(&mut self, room: &mut SourceContext<'_>, word: DiscoveryEvent);

    /// Handles a change of the outage.
    fn turn(&mut self, room: &mut SourceContext<'_>, turn: OutageEdge);
}

/// An event at one end of a source.
#[derive(Clone, Debug)]
pub enum DiscoveryEvent {
    /// Of `static`.
    Listed(listed::ListEvent),
    /// Of `dns`.
    Dns(dns::DnsEvent),
    /// Of `swim`.
    Swim(swim::SwimEvent),
    /// Of `etcd` and `zookeeper`.
    Registry(registry::RegistryEvent),
    /// Of `kubernetes`.
    Kubernetes(kubernetes::KubernetesEvent),
}

impl DiscoveryEvent {
    /// The payload from another node, if the nodes themselves are the source.
    pub(super) fn bytes(&self) -> &[u8] {
        match self {
            Self::Swim(word) => word.bytes(),
            Self::Listed(_) | Self::Dns(_) | Self::Registry(_) | Self::Kubernetes(_) => &[],
        }
    }
}

/// The cluster's discovery source and its current faults.
pub(super) struct DiscoveryState {
    outage: Outage,
    ends: Box<dyn SourceModel>,
    /// The peers that the source has reported to each running node.
    told: BTreeMap<NodeIndex, BTreeSet<NodeIndex>>,
}

impl DiscoveryState {
    pub(super) fn new(seed: u64, cluster: &Cluster) -> Self {
        let ends: Box<dyn SourceModel> = match cluster.discovery.source {
            Source::Static => Box::new(listed::Lists::new(seed)),
            Source::Dns => Box::new(dns::DnsModel::new(seed)),
            Source::Swim => Box::new(swim::Gossip::new()),
            Source::Etcd => Box::new(RegistryModel::new(Dialect::Etcd)),
            Source::Zookeeper => Box::new(RegistryModel::new(Dialect::Zookeeper)),
            Source::Kubernetes => Box::new(kubernetes::KubernetesModel::new(seed)),
        };
        Self { outage: Outage::default(), ends, told: BTreeMap::new() }
    }
}

impl World {
    /// Starts the client of a node that has just started.
    pub(super) fn discover(&mut self, node: NodeIndex) {
        self.discovery.told.insert(node, BTreeSet::new());
        self.with_ends(|ends, room| ends.start(room, node));
    }

    /// Ends the client of a node that has just gone down.
    pub(super) fn end_discovery(&mut self, node: NodeIndex, said_goodbye: bool) {
        self.discovery.told.remove(&node);
        self.with_ends(|ends, room| ends.stop(room, node, said_goodbye));
    }

    /// Reschedules the deadline of a node's client after the node's clock rate has changed.
    pub(super) fn discovery_clock(&mut self, node: NodeIndex) {
        self.with_ends(|ends, room| ends.turn(room, OutageEdge::Clock(node)));
    }

    pub(super) fn discover_at_node(&mut self, node: NodeIndex, start: u32, word: DiscoveryEvent) {
        if self.nodes[node.at()].life_of(start).is_some() {
            self.with_ends(|ends, room| ends.at_node(room, node, word));
        }
    }

    pub(super) fn discover_at_backend(&mut self, word: DiscoveryEvent) {
        self.count([31, 0, 0], &[], format_args!("discovery: {word:?}"));
        self.with_ends(|ends, room| ends.at_backend(room, word));
    }

    /// Whether discovery has reported `about` to the running `node`.
    #[must_use]
    pub fn is_told(&self, node: NodeIndex, about: NodeIndex) -> bool {
        self.discovery.told.get(&node).is_some_and(|told| told.contains(&about))
    }

    /// A peer that the source should have reported to the running `node`, but has not.
    pub(super) fn untold(&self, node: NodeIndex) -> Option<NodeIndex> {
        let told = self.discovery.told.get(&node)?;
        self.up().find(|other| *other != node && !self.is_leaving(*other) && !told.contains(other))
    }

    /// Stops discovery updates to all nodes. Calls nest: each needs its own `end_outage`.
    pub fn begin_outage(&mut self) {
        self.count([14, u64::MAX, 1], &[], "discovery is out");
        let turn = self.discovery.outage.begin_outage();
        self.turn(turn);
    }

    /// Undoes one `begin_outage`.
    pub fn end_outage(&mut self) {
        self.count([14, u64::MAX, 0], &[], "discovery is back");
        let turn = self.discovery.outage.end_outage();
        self.turn(turn);
    }

    /// Stops discovery updates to one node. Calls nest: each needs its own `end_stale`.
    pub fn begin_stale(&mut self, node: NodeIndex) {
        self.count([14, node.0.into(), 1], &[], format_args!("{node} is told no news"));
        let turn = self.discovery.outage.begin_stale(node);
        self.turn(turn);
    }

    /// Undoes one `begin_stale`.
    pub fn end_stale(&mut self, node: NodeIndex) {
        self.count([14, node.0.into(), 0], &[], format_args!("{node} is told news again"));
        // On a paused node, events held on its line go before the events that arrived since.
        let paused = self.nodes[node.at()].paused.as_mut();
        let is_news = |event: &mut NodeEvent| matches!(event, NodeEvent::Discover { .. });
        let later: Vec<_> =
            paused.into_iter().flat_map(|waiting| waiting.extract_if(.., is_news)).collect();
        let turn = self.discovery.outage.end_stale(node);
        self.turn(turn);
        for event in later {
            self.agenda.push(self.now.at, Event::Node(node, event));
        }
    }

    /// Reports the `hidden` nodes to `node` as gone. Calls nest: each needs its own `unhide`.
    pub fn hide(&mut self, node: NodeIndex, hidden: &BTreeSet<NodeIndex>) {
        self.count([15, node.0.into(), 1], &[], format_args!("{hidden:?} hide from {node}"));
        for about in hidden {
            let turn = self.discovery.outage.hide(node, *about);
            self.turn(turn);
        }
    }

    /// Undoes one `hide`.
    pub fn unhide(&mut self, node: NodeIndex, hidden: &BTreeSet<NodeIndex>) {
        self.count([15, node.0.into(), 0], &[], format_args!("{hidden:?} show up at {node}"));
        for about in hidden {
            let turn = self.discovery.outage.unhide(node, *about);
            self.turn(turn);
        }
    }

    fn turn(&mut self, turn: Option<OutageEdge>) {
        if let Some(turn) = turn {
            self.with_ends(|ends, room| ends.turn(room, turn));
        }
    }

    fn with_ends(&mut self, act: impl FnOnce(&mut dyn SourceModel, &mut SourceContext<'_>)) {
        let mut room = SourceContext {
            seed: self.seed,
            now: self.now.at,
            within: self.cluster.discovery.within,
            outage: &self.discovery.outage,
            founders: self.cluster.founders().collect(),
            nodes: &self.nodes,
            network: &mut self.network,
            orders: Vec::new(),
        };
        act(&mut *self.discovery.ends, &mut room);
        for order in room.orders {
            match order {
                SourceOrder::Say(node, fact) => self.say(node, fact),
                SourceOrder::AtNode { at, node, word } => {
                    let start = self.nodes[node.at()].starts;
                    self.agenda.push(at, Event::Node(node, NodeEvent::Discover { start, word }));
                }
                SourceOrder::AtBackend { at, word } => self.agenda.push(at, Event::Discovery(word)),
            }
        }
    }

    /// Passes a fact from the source to a running node.
    fn say(&mut self, node: NodeIndex, fact: Fact) {
        let Some(told) = self.discovery.told.get_mut(&node) else {
            return;
        };
        match &fact {
            Fact::Seen(sighting) => drop(told.insert(self.by_seat[&sighting.name.seat()])),
            Fact::Lost(name) => drop(told.remove(&self.by_seat[&name.seat()])),
            Fact::Settled => {}
        }
        self.tell_control(node, ControlIn::Fact(fact));
    }
}
