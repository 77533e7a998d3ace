//! What a node does for its **service**: state that it keeps outside the records.
//!
//! The service itself belongs to the driver, which [hosts](crate::service) it. The world
//! carries its casts over the links, runs its commands, and wakes it.

use bytes::Bytes;
use peer_ring_core::actor::Instant;
use peer_ring_core::coordinator::Ask;
use peer_ring_core::failure::Failure;
use peer_ring_core::id::{AppId, CallerId, Epoch, Seat};
use peer_ring_core::peer::{Body, CAST_WIRE_MIN, Entry, Lane, Message};

use crate::topology::{Hop, NodeIndex};
use crate::world::event::{Event, NodeEvent};
use crate::world::time::Time;
use crate::world::{Happening, NOBODY, World};

/// The first caller id of services. Those of clients are smaller.
pub(super) const SERVICES: u64 = NOBODY / 2;

/// An input for a node's service.
#[derive(Clone, Debug)]
pub enum ServiceEvent {
    /// A peer's service has sent a cast.
    Cast(Seat, Bytes),
    /// The node has decided on [announced](peer_ring_core::app::App::ANNOUNCED) records.
    Announced(Vec<Entry>),
    /// The command with this number has ended.
    Reply(u64, Result<Bytes, Failure>),
    /// The node's view or links may have changed.
    Changed,
    /// A time that the service has asked for has come.
    Wake,
}

impl World {
    /// Makes nodes report to their services. Call it before the start.
    pub fn start_services(&mut self) {
        self.has_services = true;
    }

    /// Whether a node is up, and not paused.
    #[must_use]
    pub fn is_running(&self, node: NodeIndex) -> bool {
        self.is_up(node) && self.nodes[node.at()].paused.is_none()
    }

    /// How often a node has been started.
    #[must_use]
    pub fn starts(&self, node: NodeIndex) -> u32 {
        self.nodes[node.at()].starts
    }

    /// A node's seat.
    #[must_use]
    pub fn seat(&self, node: NodeIndex) -> Seat {
        self.nodes[node.at()].seat
    }

    /// The peers to which `node` can cast.
    #[must_use]
    pub fn casting(&self, node: NodeIndex) -> Vec<Seat> {
        self.nodes().filter(|to| self.casts(node, *to)).map(|to| self.seat(to)).collect()
    }

    /// Sends a cast, if there is a link for it.
    pub fn cast(&mut self, node: NodeIndex, to: Seat, payload: Bytes) {
        if self.casts(node, self.index_of(to)) {
            let body = Body::Cast { service: AppId(0), payload };
            // A cast may be lost.
            let _ = self.send(node, to, &Message { epoch: Epoch::NONE, body });
        }
    }

    /// Runs a command for a node's service. The reply has the same `number`.
    pub fn ask_for_service(&mut self, node: NodeIndex, number: u64, ask: Ask) {
        // The node is up, since its service runs.
        let _ = self.ask(node, CallerId(SERVICES + number), ask);
    }

    /// Wakes a node's service at a time of the node's own clock, unless it is `armed` for an earlier one.
    pub fn wake_service(&mut self, node: NodeIndex, at: Instant, armed: &mut Option<Time>) {
        let at = self.nodes[node.at()].clock.when(at).max(self.now.at);
        if armed.is_none_or(|armed| at < armed) {
            *armed = Some(at);
            self.agenda.push(at, Event::Node(node, NodeEvent::WakeService));
        }
    }

    /// Whether the ring has stayed from `since` on, and its members have been running and linked without a fault.
    #[must_use]
    pub fn was_calm(&self, since: Time) -> bool {
        let members = || self.nodes().filter(|node| self.is_named(*node));
        let has_run = |node: NodeIndex| {
            self.is_running(node) && self.nodes[node.at()].resumed_at.is_none_or(|at| at < since)
        };
        self.ring_seen_at < since
            && self.ring().is_some_and(|ring| ring.members().len() == members().count())
            && members()
                .all(|one| has_run(one) && members().all(|it| self.were_linked(one, it, since)))
    }

    /// Whether nodes may run the apps of the previous release.
    pub(crate) fn has_two_releases(&self) -> bool {
        self.former_apps.is_some()
    }

    pub(super) fn tell_service(&mut self, node: NodeIndex, event: ServiceEvent) {
        if self.has_services {
            self.happened.push_back(Happening::Service(node, event));
        }
    }

    fn casts(&self, from: NodeIndex, to: NodeIndex) -> bool {
        let spoken = || self.spoken(Hop { from, to }, Lane::Foreground);
        from != to && spoken().is_some_and(|wire| wire.number() >= CAST_WIRE_MIN)
    }
}
