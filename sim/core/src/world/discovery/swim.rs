//! `swim`: an agent on each running node, with no backend but the network.
//!
//! Agents exchange datagrams, so network faults also affect gossip. A discovery outage, a stale
//! node or a hidden node is modelled as a network that drops only gossip. A leaving node keeps
//! saying goodbye for a while after it has gone down, as the production process does before it
//! exits.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::actor::{Actor, Instant, Outbox};
use peer_ring_discovery_core::swim::{Agent, In, Key, Out, Settings};

use super::outage::OutageEdge;
use super::room::SourceContext;
use super::{DiscoveryEvent, SourceModel};
use crate::topology::{Hop, NodeIndex};
use crate::world::random::Stream;

/// Where agents listen.
const PORT: u16 = 7946;

/// The number of seeds, shared by all nodes: founders first, then spares, since founders may leave.
const SEEDS_MAX: usize = 5;

/// The time to resolve the seeds' names, on top of the usual discovery latency.
const RESOLVED_WITHIN: Duration = Duration::from_millis(1);

/// The gossip interval, and how long a node waits when it hears of no peer. A node reports having
/// caught up after three rounds. With the production intervals, the first faults would begin before
/// the cluster is founded.
const GOSSIP_INTERVAL_MS: u64 = 80;
const SETTLE_AFTER_MS: u64 = 240;

/// How often a node contacts peers that are down, and seeds while it is alone. Production's ten
/// seconds are the entire time that a cluster has to become whole, which may take several attempts.
const HEAL_INTERVAL_MS: u64 = 2_000;

/// Larger than any skew that faults cause. Otherwise all of a node's messages would be treated as
/// replays for as long as its clock is wrong.
const CLOCK_SKEW_MAX_MS: u64 = 3_600_000;

/// All agents.
pub(super) struct Gossip {
    clients: BTreeMap<NodeIndex, SwimAgent>,
    /// The agents of stopped nodes that are still saying goodbye.
    leaving: BTreeMap<NodeIndex, SwimAgent>,
}

/// A node's agent and its simulated I/O.
struct SwimAgent {
    agent: Agent,
    /// How long it takes to resolve names.
    resolver: Stream,
    is_resolving: bool,
    /// The tick of the next scheduled wake.
    armed: Option<Instant>,
}

/// What happens to an agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SwimEvent {
    /// A datagram arrives.
    Datagram {
        /// The sender.
        from: NodeIndex,
        /// The payload.
        bytes: Bytes,
        /// Whether the payload was corrupted.
        is_changed: bool,
    },
    /// The seeds' names are resolved.
    Resolved,
    /// Its deadline may have come.
    Wake,
    /// The deadline of a stopped node's agent may have come.
    WakeLeaving(NodeIndex),
}

impl SwimEvent {
    /// The payload from another node.
    pub(super) fn bytes(&self) -> &[u8] {
        match self {
            Self::Datagram { bytes, .. } => bytes,
            Self::Resolved | Self::Wake | Self::WakeLeaving(_) => &[],
        }
    }
}

impl Gossip {
    pub(super) fn new() -> Self {
        Self { clients: BTreeMap::new(), leaving: BTreeMap::new() }
    }
}

impl SwimAgent {
    fn new(room: &SourceContext<'_>, node: NodeIndex) -> Self {
        let numbers = [node.0.into(), room.starts(node).into()];
        let (start, seed) = (room.clock(node).wall.0, room.stream("gossip", &numbers).draw());
        let agent = Agent::new(settings(), room.sighting(node), place(node), start, seed);
        Self {
            agent: agent.expect("a node with a short name can gossip so"),
            resolver: room.stream("resolver", &numbers),
            is_resolving: false,
            armed: None,
        }
    }

    fn take(&mut self, room: &mut SourceContext<'_>, node: NodeIndex, input: In) {
        let mut out = Outbox::new();
        self.agent.handle(room.clock(node), input, &mut out);
        self.perform(room, node, &mut out);
    }

    fn wake(&mut self, room: &mut SourceContext<'_>, node: NodeIndex) {
        let now = room.clock(node);
        // An obsolete wake, or one scheduled while the clock ran faster.
        if self.armed.is_none_or(|armed| armed > now.tick) {
            return;
        }
        self.armed = None;
        let mut out = Outbox::new();
        if self.agent.deadline().is_some_and(|deadline| deadline <= now.tick) {
            self.agent.wake(now, &mut out);
        }
        self.perform(room, node, &mut out);
    }

    fn perform(&mut self, room: &mut SourceContext<'_>, node: NodeIndex, out: &mut Outbox<Out>) {
        while let Some(order) = out.pop() {
            match order {
                Out::Send { to, bytes } => send(room, Hop { from: node, to: at(to) }, bytes.into()),
                Out::Fact(fact) => room.say(node, fact),
                Out::Resolve if self.is_resolving => {}
                Out::Resolve => {
                    self.is_resolving = true;
                    let span = Duration::ZERO..=room.within + RESOLVED_WITHIN;
                    room.at_node(
                        self.resolver.span(&span),
                        node,
                        DiscoveryEvent::Swim(SwimEvent::Resolved),
                    );
                }
                // It has no deadline any more.
                Out::Left => {}
            }
        }
    }

    /// The tick for which to schedule a wake, unless one is scheduled early enough.
    fn arm(&mut self) -> Option<Instant> {
        let deadline = self.agent.deadline()?;
        if self.armed.is_some_and(|armed| armed <= deadline) {
            return None;
        }
        self.armed = Some(deadline);
        self.armed
    }

    fn arm_at_node(&mut self, room: &mut SourceContext<'_>, node: NodeIndex) {
        if let Some(tick) = self.arm() {
            room.when(tick, node, DiscoveryEvent::Swim(SwimEvent::Wake));
        }
    }

    fn arm_leaving(&mut self, room: &mut SourceContext<'_>, node: NodeIndex) {
        if let Some(tick) = self.arm() {
            let after = room.nodes[node.at()].clock.when(tick).since(room.now);
            room.at_backend(after, DiscoveryEvent::Swim(SwimEvent::WakeLeaving(node)));
        }
    }
}

impl SourceModel for Gossip {
    fn start(&mut self, room: &mut SourceContext<'_>, node: NodeIndex) {
        self.leaving.remove(&node);
        let mut client = SwimAgent::new(room, node);
        client.arm_at_node(room, node);
        self.clients.insert(node, client);
    }

    fn stop(&mut self, room: &mut SourceContext<'_>, node: NodeIndex, said_goodbye: bool) {
        let Some(mut client) = self.clients.remove(&node).filter(|_| said_goodbye) else {
            return;
        };
        client.armed = None;
        client.take(room, node, In::Leave);
        client.arm_leaving(room, node);
        self.leaving.insert(node, client);
    }

    fn at_node(&mut self, room: &mut SourceContext<'_>, node: NodeIndex, word: DiscoveryEvent) {
        let (DiscoveryEvent::Swim(word), Some(client)) = (word, self.clients.get_mut(&node)) else {
            unreachable!("{node} is up, and gossips");
        };
        match word {
            SwimEvent::Datagram { from, bytes, is_changed } => {
                let before = client.agent.dropped();
                client.take(room, node, In::Datagram { from: place(from), bytes: bytes.into() });
                let is_heard = client.agent.dropped() == before;
                assert!(!is_changed || !is_heard, "{node} believes gossip that was changed");
            }
            SwimEvent::Resolved => {
                client.is_resolving = false;
                let seeds = seeds(room).map(place).collect();
                client.take(room, node, In::Seeds(seeds));
            }
            SwimEvent::Wake => client.wake(room, node),
            SwimEvent::WakeLeaving(_) => unreachable!("{node} is up"),
        }
        client.arm_at_node(room, node);
    }

    fn at_backend(&mut self, room: &mut SourceContext<'_>, word: DiscoveryEvent) {
        let DiscoveryEvent::Swim(SwimEvent::WakeLeaving(node)) = word else {
            unreachable!("gossip has no backend: {word:?}");
        };
        // It may have started again meanwhile, and even left again.
        if let Some(client) = self.leaving.get_mut(&node) {
            client.wake(room, node);
            client.arm_leaving(room, node);
        }
    }

    fn turn(&mut self, room: &mut SourceContext<'_>, turn: OutageEdge) {
        match turn {
            OutageEdge::Clock(node) => {
                if let Some(client) = self.clients.get_mut(&node) {
                    client.armed = None;
                    client.arm_at_node(room, node);
                }
            }
            // This only changes whether datagrams sent from now on are lost.
            OutageEdge::Out | OutageEdge::Back => {}
            OutageEdge::Stale(_)
            | OutageEdge::Fresh(_)
            | OutageEdge::Hidden(..)
            | OutageEdge::Shown(..) => {}
        }
    }
}

/// The production defaults, except for the constants above.
fn settings() -> Settings {
    Settings {
        keys: vec![Key::new("what all of them share")],
        gossip_interval_ms: GOSSIP_INTERVAL_MS,
        settle_after_ms: SETTLE_AFTER_MS,
        heal_interval_ms: HEAL_INTERVAL_MS,
        clock_skew_max_ms: CLOCK_SKEW_MAX_MS,
        ..Settings::default()
    }
}

fn seeds(room: &SourceContext<'_>) -> impl Iterator<Item = NodeIndex> {
    let founders = room.founders.iter().copied();
    let all = (0..).map(NodeIndex).take(room.nodes.len());
    founders.chain(all.filter(|node| !room.founders.contains(node))).take(SEEDS_MAX)
}

fn send(room: &mut SourceContext<'_>, hop: Hop, bytes: Bytes) {
    let Hop { from, to } = hop;
    let outage = room.outage;
    let is_dark = outage.is_blind(from) || outage.is_blind(to);
    if is_dark || !outage.shows(from, to) || !outage.shows(to, from) {
        return;
    }
    let sent = bytes.clone();
    room.send_datagram(hop, bytes, |bytes| {
        let is_changed = bytes != sent;
        DiscoveryEvent::Swim(SwimEvent::Datagram { from, bytes, is_changed })
    });
}

/// A node's gossip address.
fn place(node: NodeIndex) -> SocketAddr {
    SocketAddr::from(([10, 0, 0, node.0], PORT))
}

/// The node with this gossip address.
fn at(place: SocketAddr) -> NodeIndex {
    match place {
        SocketAddr::V4(place) => NodeIndex(place.ip().octets()[3]),
        SocketAddr::V6(_) => unreachable!("{place} is nobody's place"),
    }
}
