//! Links are established and broken as in production.
//!
//! Of two nodes, the one with the smaller name dials, if it knows the other. (In production the
//! other node asks when it has not been dialled for a long time. That creates no link, so it is not
//! simulated.) The acceptor answers the hello with a welcome, whether or not it knows the dialler,
//! and has the link from then on. The dialler has the link when the welcome arrives. The production
//! handshake decides whether the two may link, and in which wire version. Peers notice a dead node
//! or a broken link after a short delay, or as soon as a cut that blocked the notification heals.
//! No other node is admitted to a peer's seat until that peer is known to be dead.
//!
//! The address of a node that is down may reach another node. That node rejects a hello meant for
//! the first; otherwise it would drop its own link to the sender.

use std::collections::BTreeSet;
use std::time::Duration;

use peer_ring_core::id::Seat;
use peer_ring_core::peer::Lane;
use peer_ring_core::wiring::{ControlIn, ShardIn};
use peer_ring_proto::WireVersion;
use peer_ring_proto::hello::{self, Hello, PeerIdentity, Purpose};

use crate::topology::{Hop, NodeIndex};
use crate::world::World;
use crate::world::event::{Event, NodeEvent, Session};
use crate::world::network::{CONNECT_TIMEOUT, LANES, hops_from};

/// The retry interval for a broken-link notification that cannot be delivered.
const NEWS_AGAIN_AFTER: Duration = Duration::from_millis(200);

impl World {
    /// Starts maintaining links to a peer, if this node is the dialler.
    pub(super) fn connect(&mut self, node: NodeIndex, peer: Seat) {
        let hop = Hop { from: node, to: self.index_of(peer) };
        let is_new = self.nodes[node.at()].life.as_mut().is_some_and(|l| l.wanted.insert(hop.to));
        if !is_new || !self.is_dialler(hop) {
            return;
        }
        for lane in LANES {
            self.plan_dial(hop, lane, Duration::ZERO);
        }
    }

    /// Closes the links to a peer and stops dialling it.
    pub(super) fn disconnect(&mut self, node: NodeIndex, peer: Seat) {
        let hop = Hop { from: node, to: self.index_of(peer) };
        if let Some(life) = &mut self.nodes[node.at()].life {
            life.wanted.remove(&hop.to);
        }
        self.hang_up_between(hop);
    }

    /// Schedules the next dial attempt, which ends the previous one.
    fn plan_dial(&mut self, hop: Hop, lane: Lane, after: Duration) {
        let attempt = self.network.new_attempt(hop, lane);
        let start = self.nodes[hop.from.at()].starts;
        let dial = NodeEvent::Dial { start, peer: hop.to, lane, attempt };
        self.agenda.push(self.now.at + after, Event::Node(hop.from, dial));
    }

    pub(super) fn dial(
        &mut self,
        node: NodeIndex,
        start: u32,
        peer: NodeIndex,
        lane: Lane,
        attempt: u64,
    ) {
        let hop = Hop { from: node, to: peer };
        let life = self.nodes[node.at()].life_of(start);
        let is_wanted = life.is_some_and(|life| life.wanted.contains(&peer));
        if !is_wanted || !self.network.is_dialling(hop, lane, attempt) {
            return;
        }
        let travel = self.network.latency(hop, lane);
        if self.network.is_cut(self.now.at, hop) || self.network.is_cut(self.now.at, hop.back()) {
            return self.plan_dial(hop, lane, CONNECT_TIMEOUT);
        }
        let Some(reached) = self.reached_at(peer).filter(|reached| *reached != node) else {
            let pause = travel * 2 + self.network.dial_pause(hop, lane);
            return self.plan_dial(hop, lane, pause);
        };
        // Retry if this attempt times out.
        self.plan_dial(hop, lane, CONNECT_TIMEOUT);
        let attempt = attempt + 1;
        let hello =
            NodeEvent::Hello { peer: node, peer_start: start, expects: peer, lane, attempt };
        self.agenda.push(self.now.at + travel, Event::Node(reached, hello));
    }

    /// The node reached at the address of `node`.
    fn reached_at(&self, node: NodeIndex) -> Option<NodeIndex> {
        let taker = self.readdressed.get(&node).copied();
        [Some(node), taker].into_iter().flatten().find(|reached| self.is_up(*reached))
    }

    pub(super) fn answer_hello(
        &mut self,
        node: NodeIndex,
        dialled: Hop,
        peer_start: u32,
        lane: Lane,
        attempt: u64,
    ) {
        let peer = dialled.from;
        let hop = Hop { from: node, to: peer };
        let is_current = self.network.is_dialling(dialled, lane, attempt)
            && self.nodes[peer.at()].life_of(peer_start).is_some();
        let Some(life) = &self.nodes[node.at()].life else {
            return;
        };
        if !is_current {
            return;
        }
        let start = life.start;
        let accepted = self.negotiate(node, dialled, lane);
        let seat_is_held = LANES.iter().any(|lane| {
            let held = self.network.session(hop, *lane);
            held.is_some_and(|session| session.peer_start != peer_start)
        });
        // A refusal: the dialler tries again later.
        let Some(wire) = accepted.filter(|_| !seat_is_held) else {
            let pause = self.network.dial_pause(dialled, lane);
            return self.plan_dial(dialled, lane, pause);
        };
        if dialled.to != node {
            return self.link_by_mistake(hop, dialled, lane);
        }
        let number = self.network.new_session();
        let at = self.network.travel_in_order(self.now.at, hop, lane);
        let session = Session { number, peer_start: start, wire };
        let welcome = NodeEvent::Welcome { peer: node, lane, attempt, session };
        self.agenda.push(at, Event::Node(peer, welcome));
        self.link_up(hop, lane, Session { number, peer_start, wire });
    }

    /// The wire version of two nodes, if the acceptor admits the dialler.
    fn negotiate(&self, node: NodeIndex, dialled: Hop, lane: Lane) -> Option<WireVersion> {
        let expects = Some(self.nodes[dialled.to.at()].name.clone());
        let (identity, purpose) = (self.identity(dialled.from, dialled.to)?, Purpose::Link(lane));
        let hello = Hello { identity, purpose, expects };
        let accepted = hello::negotiate(&self.identity(node, dialled.from)?, &hello).ok()?;
        WireVersion::under(accepted.protocol)
    }

    /// The identity that a running node presents to `peer`.
    fn identity(&self, node: NodeIndex, peer: NodeIndex) -> Option<PeerIdentity> {
        let machine = &self.nodes[node.at()];
        let life = machine.life.as_ref()?;
        let ring = life.control.view().ring.as_ref();
        let agreeing = ring.filter(|ring| !ring.agreed().is_empty());
        let identity = PeerIdentity {
            cluster: "simulated".to_owned(),
            name: machine.name.clone(),
            node: life.id,
            incarnation: life.start.into(),
            protocols: agreeing.map_or(life.wire, |ring| life.wire.under(ring)),
            capabilities: BTreeSet::new(),
            ring_epoch: ring.map(|ring| ring.epoch()).unwrap_or_default(),
            ring_fingerprint: ring.map(|ring| ring.fingerprint()).unwrap_or_default(),
            cluster_id: ring.map(|ring| ring.cluster()).unwrap_or_default(),
        };
        Some(identity.shown_to(self.nodes[peer.at()].seat, &life.control.view_of_shards()))
    }

    /// A node accepts a hello meant for another node, and drops its existing link to the sender.
    /// The sender drops the new link when it sees which node answered.
    fn link_by_mistake(&mut self, hop: Hop, dialled: Hop, lane: Lane) {
        if self.network.session(hop, lane).is_some() {
            let Hop { from: node, to: peer } = hop;
            let missing = dialled.to;
            self.link_given_up.get_or_insert_with(|| {
                format!(
                    "{node} gives up its link with {peer} for a hello that {missing} was to get"
                )
            });
            self.send_reset(hop, lane);
            self.send_reset(hop.back(), lane);
        }
        let pause = self.network.dial_pause(dialled, lane);
        self.plan_dial(dialled, lane, pause);
    }

    pub(super) fn take_welcome(
        &mut self,
        node: NodeIndex,
        peer: NodeIndex,
        lane: Lane,
        attempt: u64,
        session: Session,
    ) {
        let hop = Hop { from: node, to: peer };
        let is_wanted = self.network.is_dialling(hop, lane, attempt);
        if !is_wanted || self.network.is_cut(self.now.at, hop.back()) {
            return;
        }
        if self.network.receives(hop.back(), lane, session.number) {
            return self.link_up(hop, lane, session);
        }
        // The peer has hung up meanwhile. The connection ends, so no node is left waiting for it.
        let pause = self.network.dial_pause(hop, lane);
        self.plan_dial(hop, lane, pause);
    }

    /// Marks the link over `hop` as up at the sender's end.
    fn link_up(&mut self, hop: Hop, lane: Lane, session: Session) {
        let replaced = self.network.open(self.now.at, hop, lane, session);
        if replaced.is_some() {
            self.tell_link_lost(hop, lane);
        }
        if lane == Lane::Foreground {
            let peer = &self.nodes[hop.to.at()];
            let (seat, id) = (peer.seat, peer.life.as_ref().map(|life| life.id));
            if let Some(id) = id {
                self.tell_control(hop.from, ControlIn::LinkUp { seat, id });
            }
        }
    }

    /// Ends every session of a node that goes down.
    pub(super) fn hang_up(&mut self, node: NodeIndex) {
        for hop in hops_from(node, self.cluster.nodes) {
            for lane in LANES {
                self.network.close(self.now.at, hop, lane);
                self.send_reset(hop.back(), lane);
            }
        }
    }

    /// Ends the sessions between two nodes that both keep running.
    pub(super) fn hang_up_between(&mut self, between: Hop) {
        for lane in LANES {
            self.send_reset(between, lane);
            self.send_reset(between.back(), lane);
        }
    }

    /// Notifies the sender of `hop` that its session has ended.
    fn send_reset(&mut self, hop: Hop, lane: Lane) {
        let Some(session) = self.network.session(hop, lane) else {
            return;
        };
        self.network.break_session(session.number);
        let at = self.now.at + self.network.latency(hop.back(), lane);
        let reset = NodeEvent::Reset { peer: hop.to, lane, session: session.number };
        self.agenda.push(at, Event::Node(hop.from, reset));
    }

    pub(super) fn reset(&mut self, node: NodeIndex, peer: NodeIndex, lane: Lane, session: u64) {
        let hop = Hop { from: node, to: peer };
        if !self.network.is_in(hop, lane, session) {
            return;
        }
        if self.network.is_cut(self.now.at, hop.back()) {
            let reset = NodeEvent::Reset { peer, lane, session };
            self.agenda.push(self.now.at + NEWS_AGAIN_AFTER, Event::Node(node, reset));
            return;
        }
        self.break_off(hop, lane, session);
    }

    /// Ends a session at the sender's end of `hop`, once the sender has learned that it is broken.
    pub(super) fn break_off(&mut self, hop: Hop, lane: Lane, session: u64) {
        self.network.close(self.now.at, hop, lane);
        if self.network.is_in(hop.back(), lane, session) {
            self.send_reset(hop.back(), lane);
        }
        self.tell_link_lost(hop, lane);
        if lane == Lane::Foreground {
            let seat = self.nodes[hop.to.at()].seat;
            self.tell_control(hop.from, ControlIn::LinkDown { seat });
            self.look_at_lost_link(hop);
        }
        let life = self.nodes[hop.from.at()].life.as_ref();
        if life.is_some_and(|life| life.wanted.contains(&hop.to)) && self.is_dialler(hop) {
            let pause = self.network.dial_pause(hop, lane);
            self.plan_dial(hop, lane, pause);
        }
    }

    fn tell_link_lost(&mut self, hop: Hop, lane: Lane) {
        let seat = self.nodes[hop.to.at()].seat;
        for index in 0..self.cluster.shards {
            self.tell_shard(hop.from, index, ShardIn::LinkLost { seat, lane });
        }
    }

    fn is_dialler(&self, hop: Hop) -> bool {
        self.nodes[hop.from.at()].name < self.nodes[hop.to.at()].name
    }
}
