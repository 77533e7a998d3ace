//! The network: two links between each pair of nodes, one per lane, as in production.
//!
//! A link is up for the duration of a **session**. Each end learns independently that a session has
//! started or ended. A message sent outside a session does not leave the node. A message for a
//! session that the receiver does not have open is dropped. So a message never reaches the
//! successor of its intended receiver. Within a session messages stay in order, as on one TCP
//! connection, unless a fault reorders them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::peer::Lane;

use crate::topology::{Hop, NodeIndex};
use crate::world::cluster::Latency;
use crate::world::event::Session;
pub use crate::world::passage::Arrivals;
use crate::world::passage::{Memory, Passage};
use crate::world::random::Stream;
use crate::world::time::Time;

/// The dial backoff and the connect timeout, as in production.
const BACKOFF_MIN: Duration = Duration::from_millis(50);
const BACKOFF_MAX: Duration = Duration::from_secs(2);
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// Both lanes.
pub const LANES: [Lane; 2] = [Lane::Foreground, Lane::Background];

/// All links and their active faults.
pub struct Network {
    nodes: usize,
    latency: Latency,
    /// The hops with a fixed latency.
    fixed: BTreeMap<Hop, Duration>,
    ends: Vec<LinkEnd>,
    sessions: u64,
    /// Sessions that are over, though an end may not know it yet.
    broken: BTreeSet<u64>,
    faults: Vec<ActiveFault>,
    traffic: Traffic,
    /// When the last corrupted message arrives and breaks its link.
    damage_until: Time,
}

/// Message counts by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Messages that left their node.
    pub sent: u64,
    /// Messages rejected because a queue was full.
    pub refused: u64,
    /// Messages lost in flight.
    pub lost: u64,
    /// Messages delayed beyond their latency.
    pub delayed: u64,
    /// Messages allowed to overtake others.
    pub reordered: u64,
    /// Messages that arrived twice.
    pub duplicated: u64,
    /// Messages that were corrupted.
    pub corrupted: u64,
}

/// The properties of a message in flight that faults can see.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Packet {
    /// The sender and receiver.
    pub hop: Hop,
    /// The lane of the link.
    pub lane: Lane,
    /// Whether the message is idempotent.
    pub is_repeatable: bool,
    /// Whether the message is a probe or a probe response.
    pub is_probe: bool,
    /// When it is sent.
    pub at: Time,
    /// How many bytes it has.
    pub bytes: u64,
    /// Multiplies the chance that a fault hits the message.
    pub intensity: u32,
}

/// A fault as the network sees it.
pub(crate) trait LinkFault: Send + Sync {
    /// Applies the fault to a message in flight.
    fn touch(&self, packet: Packet, memory: &mut Memory, passage: &mut Passage);

    /// Whether the fault completely cuts `hop` once it has lasted for `age`.
    fn cuts(&self, hop: Hop, age: Duration) -> bool;
}

/// One end of a link: what one node knows of it, and what it has sent over it.
struct LinkEnd {
    latency: Stream,
    last_arrival: Time,
    session: Option<Session>,
    /// The number of the latest attempt to make a session.
    attempt: u64,
    /// How many attempts failed since there was a session.
    failures: u32,
    /// When a fault last affected a message, or the link was established or broken.
    harmed_at: Time,
}

/// An active link fault.
struct ActiveFault {
    id: u32,
    fault: Box<dyn LinkFault>,
    memory: Memory,
}

impl Network {
    /// A network of `nodes` nodes with no links yet.
    #[must_use]
    pub fn new(seed: u64, nodes: u8, latency: Latency) -> Self {
        let mut ends = Vec::new();
        for from in 0..u64::from(nodes) {
            for to in 0..u64::from(nodes) {
                for lane in 0..LANES.len() as u64 {
                    let latency = Stream::new(seed, "link", &[from, to, lane]);
                    ends.push(LinkEnd {
                        latency,
                        last_arrival: Time::ZERO,
                        session: None,
                        attempt: 0,
                        failures: 0,
                        harmed_at: Time::ZERO,
                    });
                }
            }
        }
        Self {
            nodes: usize::from(nodes),
            latency,
            fixed: BTreeMap::new(),
            ends,
            sessions: 0,
            broken: BTreeSet::new(),
            faults: Vec::new(),
            traffic: Traffic::default(),
            damage_until: Time::ZERO,
        }
    }

    /// What happened to messages so far.
    #[must_use]
    pub fn traffic(&self) -> Traffic {
        self.traffic
    }

    /// The session that the sender of `hop` considers open.
    #[must_use]
    pub fn session(&self, hop: Hop, lane: Lane) -> Option<Session> {
        self.ends[self.slot(hop, lane)].session
    }

    /// Opens a session at the sender's end of `hop`. Returns the previous session.
    pub fn open(&mut self, now: Time, hop: Hop, lane: Lane, session: Session) -> Option<Session> {
        let end = self.end(hop, lane);
        end.harmed_at = now;
        end.failures = 0;
        end.session.replace(session)
    }

    /// Closes the sender's end of `hop`.
    pub fn close(&mut self, now: Time, hop: Hop, lane: Lane) {
        let end = self.end(hop, lane);
        end.harmed_at = now;
        end.session = None;
    }

    /// Whether both streams of the link have been up from `since` on, as seen by the sender, and
    /// have delivered every message on time and in order. Commands can wait on either stream: a
    /// primary copies data over the second before it leads.
    #[must_use]
    pub fn was_well(&self, hop: Hop, since: Time) -> bool {
        LANES
            .iter()
            .map(|lane| &self.ends[self.slot(hop, *lane)])
            .all(|end| end.session.is_some() && end.harmed_at < since)
    }

    /// Whether the sender's end of `hop` is in the session with this number.
    #[must_use]
    pub fn is_in(&self, hop: Hop, lane: Lane, number: u64) -> bool {
        self.session(hop, lane).is_some_and(|session| session.number == number)
    }

    /// Ends a session, so that nothing more is delivered. Its ends must still be notified.
    pub fn break_session(&mut self, number: u64) {
        self.broken.insert(number);
    }

    /// Whether the sender of `hop` still receives messages sent to it over this session.
    #[must_use]
    pub fn receives(&self, hop: Hop, lane: Lane, number: u64) -> bool {
        self.is_in(hop, lane, number) && !self.broken.contains(&number)
    }

    /// Whether every link between the nodes in `up` is up with the same session at both ends, no
    /// delayed message blocks new ones, and no corrupted message is in flight.
    #[must_use]
    pub fn is_whole(&self, now: Time, up: &[NodeIndex]) -> bool {
        let is_held_up = |end: &LinkEnd| end.last_arrival > now + self.latency.longest();
        if self.damage_until >= now || self.ends.iter().any(is_held_up) {
            return false;
        }
        let from = |from: NodeIndex| up.iter().map(move |to| Hop { from, to: *to });
        let mut hops = up.iter().flat_map(|node| from(*node)).filter(|hop| hop.from != hop.to);
        hops.all(|hop| {
            LANES.iter().all(|lane| {
                let session = self.session(hop, *lane);
                session.is_some_and(|s| self.receives(hop.back(), *lane, s.number))
            })
        })
    }

    /// Starts a dial attempt over `hop`, invalidating earlier attempts. Returns its number.
    pub fn new_attempt(&mut self, hop: Hop, lane: Lane) -> u64 {
        let end = self.end(hop, lane);
        end.attempt += 1;
        end.attempt
    }

    /// Whether this is the latest dial attempt over `hop`, and the link is down.
    #[must_use]
    pub fn is_dialling(&self, hop: Hop, lane: Lane, attempt: u64) -> bool {
        let end = &self.ends[self.slot(hop, lane)];
        end.session.is_none() && end.attempt == attempt
    }

    /// How long to wait before `hop` is dialled again, as production does: longer each time.
    pub fn dial_pause(&mut self, hop: Hop, lane: Lane) -> Duration {
        let end = self.end(hop, lane);
        let pause = (BACKOFF_MIN * (1 << end.failures.min(8))).min(BACKOFF_MAX);
        end.failures += 1;
        end.latency.span(&(pause / 2..=pause))
    }

    /// Allocates an unused session number.
    pub fn new_session(&mut self) -> u64 {
        self.sessions += 1;
        self.sessions
    }

    /// The latency over `hop` for traffic that only a cut can affect.
    pub fn latency(&mut self, hop: Hop, lane: Lane) -> Duration {
        if let Some(span) = self.fixed.get(&hop) {
            return *span;
        }
        let slot = self.slot(hop, lane);
        self.latency.draw(&mut self.ends[slot].latency)
    }

    /// Fixes the latency of `hop` at `span` from now on.
    pub fn fix_latency(&mut self, hop: Hop, span: Duration) {
        self.fixed.insert(hop, span);
    }

    /// The arrival time of an event ordered after all messages on `hop`.
    pub fn travel_in_order(&mut self, now: Time, hop: Hop, lane: Lane) -> Time {
        let arrival = now + self.latency(hop, lane);
        self.keep_order(hop, lane, arrival)
    }

    /// Sends a message and returns when it arrives.
    pub fn send(&mut self, packet: Packet) -> Arrivals {
        let Packet { hop, lane, at: now, .. } = packet;
        let travel = self.latency(hop, lane);
        let passage = self.pass(packet);
        if passage != Passage::default() {
            self.end(hop, lane).harmed_at = now;
        }
        if passage.is_refused {
            self.traffic.refused += 1;
            return Arrivals { is_refused: true, ..Arrivals::default() };
        }
        self.traffic.sent += 1;
        if passage.is_lost {
            self.traffic.lost += 1;
            return Arrivals::default();
        }
        self.traffic.delayed += u64::from(!passage.late_by.is_zero());
        self.traffic.reordered += u64::from(passage.may_overtake);
        self.traffic.corrupted += u64::from(passage.damage.is_some());
        self.traffic.duplicated += u64::from(passage.again_after.is_some());
        let arrival = now + travel + passage.late_by;
        let first =
            if passage.may_overtake { arrival } else { self.keep_order(hop, lane, arrival) };
        if first.since(now) > self.latency.longest() {
            // The message waits behind an earlier, delayed one.
            self.end(hop, lane).harmed_at = now;
        }
        let again = passage.again_after.map(|span| first + span);
        if passage.damage.is_some() {
            self.damage_until = self.damage_until.max(again.unwrap_or(first));
        }
        Arrivals { first: Some(first), again, damage: passage.damage, is_refused: false }
    }

    /// Sends a datagram and returns its arrival times and bytes. Datagrams use no link, so they are
    /// unordered and their corruption breaks no link.
    pub fn send_datagram(&mut self, now: Time, hop: Hop, bytes: Bytes) -> Vec<(Time, Bytes)> {
        let lane = Lane::Background;
        let travel = self.latency(hop, lane);
        let len = u64::try_from(bytes.len()).expect("a datagram is short");
        let packet = Packet {
            hop,
            lane,
            is_repeatable: true,
            is_probe: false,
            at: now,
            bytes: len,
            intensity: 1,
        };
        let passage = self.pass(packet);
        if passage.is_refused || passage.is_lost {
            return Vec::new();
        }
        let first = now + travel + passage.late_by;
        let again = passage.again_after.map(|span| first + span);
        let bytes = match passage.damage {
            Some(damage) => damage.apply(&bytes),
            None => bytes,
        };
        [Some(first), again].into_iter().flatten().map(|at| (at, bytes.clone())).collect()
    }

    /// Whether `hop` is completely cut.
    #[must_use]
    pub fn is_cut(&self, now: Time, hop: Hop) -> bool {
        let cuts = |active: &ActiveFault| active.fault.cuts(hop, now.since(active.memory.began));
        self.faults.iter().any(cuts)
    }

    /// Activates a fault.
    pub(crate) fn activate(
        &mut self,
        id: u32,
        fault: Box<dyn LinkFault>,
        began: Time,
        stream: Stream,
    ) {
        let memory = Memory { stream, began, busy_until: Time::ZERO };
        self.faults.push(ActiveFault { id, fault, memory });
    }

    /// Ends a fault.
    pub fn remove(&mut self, id: u32) {
        self.faults.retain(|active| active.id != id);
    }

    /// Applies all active faults to `packet`.
    fn pass(&mut self, packet: Packet) -> Passage {
        let mut passage = Passage::default();
        for ActiveFault { fault, memory, .. } in &mut self.faults {
            fault.touch(packet, memory, &mut passage);
        }
        passage
    }

    fn keep_order(&mut self, hop: Hop, lane: Lane, arrival: Time) -> Time {
        let last = &mut self.end(hop, lane).last_arrival;
        *last = arrival.max(*last);
        *last
    }

    fn end(&mut self, hop: Hop, lane: Lane) -> &mut LinkEnd {
        let slot = self.slot(hop, lane);
        &mut self.ends[slot]
    }

    fn slot(&self, hop: Hop, lane: Lane) -> usize {
        let lane = match lane {
            Lane::Foreground => 0,
            Lane::Background => 1,
        };
        (hop.from.at() * self.nodes + hop.to.at()) * LANES.len() + lane
    }
}

/// Every hop that starts at `from` in a network of `nodes` nodes.
pub fn hops_from(from: NodeIndex, nodes: u8) -> impl Iterator<Item = Hop> {
    (0..nodes).map(NodeIndex).filter(move |to| *to != from).map(move |to| Hop { from, to })
}
