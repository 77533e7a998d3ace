//! Membership: which nodes are peers, and whether they are reachable.
//!
//! Names and addresses come from discovery, from the ring and from the peers themselves. Liveness
//! comes from links and probes. The two are independent: a failing discovery source removes no
//! peer, and an unresponsive peer is retained while it is a member or discovery lists it.
//! [`PeerState`] describes the state transitions.
//!
//! Probes also measure the round trip to each peer. Waits that have their default values grow by it.

mod peer;
mod round_trips;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::actor::{Actor, Instant, Now, Outbox, Wall};
use crate::clocks::{ClockBounds, Offsets, TickOffset};
use crate::id::{ActorId, NodeId, NodeName, RequestId, Seat};
use crate::rare::{Mark, reached, switched_on};
use crate::ring::Ring;
use crate::view::{Health, PeerHealth, PeerState};
use peer::Peer;

/// Failure detector settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Settings {
    /// How often each peer is probed.
    #[serde(rename = "probe_interval_ms", with = "crate::millis")]
    pub probe_interval: Duration,
    /// A peer becomes suspect after this long without a response.
    #[serde(rename = "suspect_after_ms", with = "crate::millis")]
    pub suspect_after: Duration,
    /// A peer is marked down after this long without a response.
    #[serde(rename = "down_after_ms", with = "crate::millis")]
    pub down_after: Duration,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            probe_interval: Duration::from_millis(500),
            suspect_after: Duration::from_millis(1_500),
            down_after: Duration::from_secs(5),
        }
    }
}

/// An event from a discovery source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fact {
    /// A node exists, or something about it has changed.
    Seen(Sighting),
    /// A node does not exist any more.
    Lost(NodeName),
    /// The source has reported all nodes that it currently knows.
    Settled,
}

/// A node as a source of discovery sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sighting {
    /// The name of its seat.
    pub name: NodeName,
    /// The identity of its data, where the source knows it.
    pub id: Option<NodeId>,
    /// Where its peers reach it: `host:port`.
    pub address: String,
    /// Its zone.
    pub zone: Option<Arc<str>>,
    /// Its share of partitions; zero owns nothing.
    pub weight: u32,
    /// Any other metadata from the source.
    pub metadata: BTreeMap<String, String>,
}

impl Sighting {
    /// A node of weight 1 with only a name and an address.
    #[must_use]
    pub fn new(name: NodeName, address: impl Into<String>) -> Self {
        let address = address.into();
        Self { name, id: None, address, zone: None, weight: 1, metadata: BTreeMap::new() }
    }
}

/// The inputs of the membership actor.
#[derive(Debug)]
pub enum In {
    /// An event from discovery.
    Fact(Fact),
    /// A link to a peer is established.
    LinkUp {
        /// Which peer.
        seat: Seat,
        /// The identity of its data.
        id: NodeId,
    },
    /// The link to a peer broke.
    LinkDown {
        /// Which peer.
        seat: Seat,
    },
    /// A peer answered a probe.
    ProbeAnswered {
        /// Which peer.
        from: Seat,
        /// The id of the probe.
        id: RequestId,
        /// The peer's wall clock; `None` if not reported.
        wall: Option<Wall>,
        /// The peer's monotonic clock; `None` if not reported.
        tick: Option<Instant>,
    },
    /// A peer announces that it is stopping.
    Leaving {
        /// Which peer.
        from: Seat,
    },
    /// The current ring, which lists the members.
    Ring(Arc<Ring>),
    /// A peer reports its name and address.
    Met {
        /// Its name.
        name: NodeName,
        /// `host:port`; empty if not reported.
        address: Arc<str>,
    },
}

/// The outputs of the membership actor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Out {
    /// Keep a link to this peer, at this address from now on.
    Connect {
        /// Which peer.
        name: NodeName,
        /// `host:port`.
        address: String,
    },
    /// Stop maintaining a link to this peer.
    Disconnect {
        /// Which peer.
        seat: Seat,
    },
    /// Probe a peer.
    Probe {
        /// Which peer.
        to: Seat,
        /// The request's id.
        id: RequestId,
    },
    /// Publish the peers' health.
    Health(Arc<Health>),
    /// Keep this node's wall clock within these bounds.
    Clocks(ClockBounds),
}

/// Keeps the list of peers and their states.
pub struct Membership {
    seat: Seat,
    settings: Settings,
    peers: BTreeMap<Seat, Peer>,
    /// Established links, including those to undiscovered peers, with each peer's data identity.
    links: BTreeMap<Seat, NodeId>,
    probes: u64,
    probe_at: Option<Instant>,
    health: Arc<Health>,
    /// How far the peers' wall clocks are from this node's monotonic one, at least and at most.
    offsets: [Offsets; 2],
    clocks: ClockBounds,
}

impl Membership {
    /// The membership as the node on `seat` sees it.
    #[must_use]
    pub fn new(seat: Seat, settings: Settings) -> Self {
        Self {
            seat,
            settings,
            peers: BTreeMap::new(),
            links: BTreeMap::new(),
            probes: 0,
            probe_at: None,
            health: Arc::default(),
            offsets: Default::default(),
            clocks: ClockBounds::default(),
        }
    }

    /// What is known of the peers.
    #[must_use]
    pub fn health(&self) -> &Arc<Health> {
        &self.health
    }

    fn fact(&mut self, now: Now, fact: Fact, out: &mut Outbox<Out>) {
        match fact {
            Fact::Seen(sighting) => self.see(now, sighting, out),
            Fact::Lost(name) => {
                let seat = name.seat();
                if let Some(peer) = self.peers.get_mut(&seat) {
                    peer.is_discovered = false;
                }
                self.forget(seat, out);
            }
            Fact::Settled => {}
        }
    }

    /// Forgets a peer that is neither listed anywhere nor reachable.
    fn forget(&mut self, seat: Seat, out: &mut Outbox<Out>) {
        let is_linked = self.links.contains_key(&seat);
        let is_known =
            self.peers.get(&seat).is_none_or(|it| it.is_discovered || it.is_member || is_linked);
        if !is_known {
            let peer = self.peers.remove(&seat);
            let known = peer.map(|peer| peer.clock).unwrap_or_default();
            (0..2).for_each(|at| self.offsets[at].replace(known[at], None));
            out.push(Out::Disconnect { seat });
            self.compare_clocks(out);
        }
    }

    fn see(&mut self, now: Now, sighting: Sighting, out: &mut Outbox<Out>) {
        let seat = sighting.name.seat();
        if seat == self.seat {
            return;
        }
        let Sighting { name, address, .. } = sighting;
        self.meet(now, name, &address, out).is_discovered = true;
    }

    /// Records a peer's address. A missing address changes nothing.
    fn meet(
        &mut self,
        now: Now,
        name: NodeName,
        address: &str,
        out: &mut Outbox<Out>,
    ) -> &mut Peer {
        if self.probe_at.is_none() {
            self.probe_at = Some(now.tick + self.settings.probe_interval);
        }
        let seat = name.seat();
        let id = self.links.get(&seat).copied();
        let state = if id.is_some() { PeerState::Alive } else { PeerState::Down };
        let peer = self.peers.entry(seat).or_insert_with(|| Peer {
            address: String::new(),
            is_discovered: false,
            is_member: false,
            state,
            id,
            heard_at: now.tick,
            clock: [None; 2],
            tick: None,
            probed: Default::default(),
            round_trips: Default::default(),
        });
        if !address.is_empty() && peer.address != address {
            address.clone_into(&mut peer.address);
            out.push(Out::Connect { name, address: peer.address.clone() });
        }
        peer
    }

    /// Maintains links to all members. An address from discovery overrides the ring's.
    fn set_ring(&mut self, now: Now, ring: &Ring, out: &mut Outbox<Out>) {
        let own = self.seat;
        for member in ring.members().iter().filter(|member| member.seat() != own) {
            let known = self.peers.get(&member.seat());
            let is_reached = known.is_some_and(|peer| !peer.address.is_empty());
            let address = if is_reached { "" } else { &member.address };
            self.meet(now, member.name.clone(), address, out).is_member = true;
        }
        let gone = |(seat, peer): (&Seat, &mut Peer)| {
            let was_member = std::mem::replace(&mut peer.is_member, ring.member(*seat).is_some());
            (was_member && !peer.is_member).then_some(*seat)
        };
        let gone: Vec<_> = self.peers.iter_mut().filter_map(gone).collect();
        for seat in gone {
            self.forget(seat, out);
        }
    }

    /// Whether the address of the node on `seat` is known. A self-reported address is used only
    /// while no other source gives one.
    fn is_placed(&self, seat: Seat) -> bool {
        seat == self.seat || self.peers.get(&seat).is_some_and(|peer| !peer.address.is_empty())
    }

    /// Probes a newly linked peer immediately, to learn its time.
    fn link_up(&mut self, now: Now, seat: Seat, id: NodeId, out: &mut Outbox<Out>) {
        self.links.insert(seat, id);
        let probe = self.next_probe();
        out.push(Out::Probe { to: seat, id: probe });
        if let Some(peer) = self.peers.get_mut(&seat) {
            peer.heard_at = now.tick;
            peer.tick = None;
            peer.probed.clear();
            peer.probe(probe, now.tick);
            peer.id = Some(id);
            peer.state = PeerState::Alive;
        }
    }

    fn link_down(&mut self, seat: Seat, out: &mut Outbox<Out>) {
        self.links.remove(&seat);
        let peer = self.peers.get_mut(&seat);
        if let Some(peer) = crate::planted!("cut-off-is-alive", peer, None) {
            peer.state = PeerState::Down;
        }
        self.forget(seat, out);
    }

    /// Publishes only if the response changes something, which is rare.
    fn probe_answered(
        &mut self,
        now: Now,
        seat: Seat,
        id: RequestId,
        wall: Option<Wall>,
        tick: Option<Instant>,
        out: &mut Outbox<Out>,
    ) {
        // A response over a link that has since broken does not show that the peer is alive.
        if !self.links.contains_key(&seat) {
            return reached(Mark::AnswerOverDeadLink);
        }
        if let Some(peer) = self.peers.get_mut(&seat) {
            peer.heard_at = now.tick;
            let known = peer.clock;
            if let Some(sent_at) = peer.set_clocks(id, wall, tick, now.tick) {
                peer.round_trips.sample(now.tick, sent_at, self.settings.probe_interval / 2);
            }
            (0..2).for_each(|at| self.offsets[at].replace(known[at], peer.clock[at]));
            let has_moved = has_moved(peer.tick, self.health.clock(seat))
                || peer.round_trips.measured().has_moved_from(self.health.round_trip(seat));
            let stays = match peer.state {
                PeerState::Leaving => true,
                PeerState::Suspect => crate::planted!("suspect-for-ever", false, true),
                PeerState::Down => crate::planted!("dead-cannot-refute", false, true),
                PeerState::Alive => true,
            };
            if !stays {
                reached(Mark::PeerBack);
                peer.state = PeerState::Alive;
            }
            if !stays || has_moved {
                self.publish(out);
            }
        }
        self.compare_clocks(out);
    }

    /// Updates the bounds on this node's clock if the peers' clocks have moved.
    fn compare_clocks(&mut self, out: &mut Outbox<Out>) {
        let [least, most] = self.offsets.each_ref().map(Offsets::bounds);
        let clocks = ClockBounds { earliest: least.earliest, latest: most.latest };
        if clocks.have_moved_from(self.clocks) {
            self.clocks = clocks;
            out.push(Out::Clocks(clocks));
        }
    }

    fn leaving(&mut self, seat: Seat) {
        let peer = self.peers.get_mut(&seat);
        if let Some(peer) = peer.filter(|_| self.links.contains_key(&seat)) {
            peer.state = PeerState::Leaving;
        }
    }

    /// Updates each peer's state by how long it has been silent, and probes linked peers.
    /// `overslept` is how long this node itself was paused, which does not count against peers.
    fn probe(&mut self, now: Now, overslept: Duration, out: &mut Outbox<Out>) {
        if overslept >= self.settings.suspect_after {
            reached(Mark::Overslept);
        }
        let adapts = self.settings == Settings::default();
        for (&seat, peer) in &mut self.peers {
            if !self.links.contains_key(&seat) {
                continue;
            }
            peer.heard_at = (peer.heard_at + overslept).min(now.tick);
            let allowed = if adapts { self.health.round_trip(seat).long } else { Duration::ZERO };
            let silence = now.tick.since(peer.heard_at).saturating_sub(allowed);
            peer.state = match peer.state {
                PeerState::Alive | PeerState::Suspect if silence >= self.settings.down_after => {
                    reached(Mark::PeerDown);
                    PeerState::Down
                }
                PeerState::Alive if silence >= self.settings.suspect_after => {
                    reached(Mark::PeerSuspect);
                    PeerState::Suspect
                }
                PeerState::Alive if switched_on(Mark::PeerThoughtSuspect) => PeerState::Suspect,
                PeerState::Alive => PeerState::Alive,
                PeerState::Suspect => PeerState::Suspect,
                PeerState::Leaving => PeerState::Leaving,
                PeerState::Down => PeerState::Down,
            };
            self.probes += 1;
            let id = probe_id(self.probes);
            peer.probe(id, now.tick);
            out.push(Out::Probe { to: seat, id });
        }
        self.probe_at = Some(now.tick + self.settings.probe_interval);
    }

    fn next_probe(&mut self) -> RequestId {
        self.probes += 1;
        probe_id(self.probes)
    }

    fn publish(&mut self, out: &mut Outbox<Out>) {
        let line =
            |(&seat, peer): (&Seat, &Peer)| PeerHealth { seat, state: peer.state, id: peer.id };
        let lines = self.peers.iter().map(line);
        // Both are in the order of seats.
        let is_same = lines.clone().eq(self.health.peers().iter().copied());
        let mut clocks = self.peers.iter().map(|(&seat, peer)| (seat, peer.tick));
        let trips = self.peers.iter().map(|(&seat, peer)| (seat, peer.round_trips.measured()));
        if !is_same
            || clocks.any(|(seat, tick)| has_moved(tick, self.health.clock(seat)))
            || trips.clone().any(|(seat, it)| it.has_moved_from(self.health.round_trip(seat)))
        {
            let clocks = self.peers.iter().filter_map(|(&seat, peer)| Some((seat, peer.tick?)));
            let health =
                Health::new(lines.collect()).with_clocks(clocks.collect()).with_round_trips(trips);
            self.health = Arc::new(health);
            out.push(Out::Health(Arc::clone(&self.health)));
        }
    }
}

/// Whether a clock's known offset differs from the published one.
fn has_moved(known: Option<TickOffset>, told: Option<TickOffset>) -> bool {
    match (known, told) {
        (Some(known), Some(told)) => known.has_moved_from(told),
        (known, told) => known.is_some() != told.is_some(),
    }
}

impl Actor for Membership {
    type In = In;
    type Out = Out;

    fn handle(&mut self, now: Now, input: In, out: &mut Outbox<Out>) {
        match input {
            In::Fact(fact) => self.fact(now, fact, out),
            In::LinkUp { seat, id } => self.link_up(now, seat, id, out),
            In::LinkDown { seat } => self.link_down(seat, out),
            In::ProbeAnswered { from, id, wall, tick } => {
                return self.probe_answered(now, from, id, wall, tick, out);
            }
            In::Leaving { from } => self.leaving(from),
            In::Ring(ring) => self.set_ring(now, &ring, out),
            In::Met { name, .. } if self.is_placed(name.seat()) => return,
            In::Met { name, address } => {
                self.meet(now, name, &address, out);
            }
        }
        self.publish(out);
    }

    fn deadline(&self) -> Option<Instant> {
        self.probe_at
    }

    fn wake(&mut self, now: Now, out: &mut Outbox<Out>) {
        if let Some(at) = self.probe_at.filter(|at| *at <= now.tick) {
            self.probe(now, now.tick.since(at), out);
            self.publish(out);
        }
    }
}

fn probe_id(number: u64) -> RequestId {
    RequestId::new(ActorId::Control, number)
}

#[cfg(test)]
mod tests;
