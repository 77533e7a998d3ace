//! Performs the actors' outputs, as the actix runtime does in production.

use std::panic::resume_unwind;
use std::sync::Arc;

use peer_ring_core::actor::Actor;
use peer_ring_core::app::AppPanic;
use peer_ring_core::id::{ActorId, RequestId, Seat};
use peer_ring_core::peer::{Body, Lane, Message, Request, Response};
use peer_ring_core::replica::Loss;
use peer_ring_core::ring::FEATURE_LEVEL;
use peer_ring_core::ring::Ring;
use peer_ring_core::view::View;
use peer_ring_core::wiring::{ControlIn, ControlOut, Shard, ShardIn, ShardOut, actor_of};
use peer_ring_proto::WireVersion;

use crate::topology::{Hop, NodeIndex};
use crate::world::disk::Disk;
use crate::world::event::{Event, NodeEvent};
use crate::world::service::{SERVICES, ServiceEvent};
use crate::world::time::Moment;
use crate::world::{Activity, Happening, NOBODY, Packet, World, codec};

impl World {
    /// Passes an input to a node's control actor and performs the outputs.
    pub(super) fn tell_control(&mut self, node: NodeIndex, input: ControlIn) {
        let now = self.node_now(node);
        let Some(life) = &mut self.nodes[node.at()].life else {
            return;
        };
        life.control.handle(now, input, &mut self.from_control);
        self.perform_control(node);
        self.arm(node, ActorId::Control);
    }

    /// Passes an input to one of a node's shards and performs the outputs.
    pub(super) fn tell_shard(&mut self, node: NodeIndex, index: u8, input: ShardIn) {
        let now = self.agreed_now(node);
        let Some(life) = &mut self.nodes[node.at()].life else {
            return;
        };
        life.shards[usize::from(index)].handle(now, input, &mut self.from_shard);
        self.end_shard_turn(node, index);
    }

    /// Checks and performs what a shard has just done.
    pub(super) fn end_shard_turn(&mut self, node: NodeIndex, index: u8) {
        self.look_at_shard(node, index);
        self.perform_shard(node, index);
        self.arm(node, ActorId::Shard(index));
    }

    pub(super) fn perform_control(&mut self, node: NodeIndex) {
        self.look_at_proposal(node);
        while let Some(order) = self.from_control.pop() {
            match order {
                ControlOut::Connect { name, .. } => self.connect(node, name.seat()),
                ControlOut::Disconnect { seat } => self.disconnect(node, seat),
                // An unsent probe counts as an unanswered probe.
                ControlOut::Send { to, message } => drop(self.send(node, to, &message)),
                ControlOut::View(view) => self.push_view(node, &view),
                ControlOut::Clocks(bounds) => {
                    if let Some(life) = &mut self.nodes[node.at()].life {
                        life.clocks = bounds;
                    }
                }
                ControlOut::Keep { number, state } => self.keep(node, number, state),
                ControlOut::Answer { caller, result } => self.take_answer(node, caller, &result),
                ControlOut::Left => self.enter(node, |start| NodeEvent::Stop { start }),
                ControlOut::DeclaredLost { .. } => {
                    self.enter(node, |start| NodeEvent::StartEmpty { start })
                }
                ControlOut::Impossible(why) => panic!("{node} cannot found a ring: {why}"),
            }
        }
    }

    /// Sends a message of the shard `index`, which gets a request back if that cannot leave.
    pub(super) fn send_for_shard(
        &mut self,
        node: NodeIndex,
        index: u8,
        to: Seat,
        message: &Message,
    ) {
        if let Err(Unsent { request: Some(id) }) = self.send(node, to, message) {
            self.bounce(node, index, ShardIn::Undelivered { to, id, may_have_arrived: false });
        }
    }

    pub(super) fn perform_shard(&mut self, node: NodeIndex, index: u8) {
        while let Some(order) = self.from_shard.pop() {
            match order {
                ShardOut::Send { to, message } | ShardOut::SendSoon { to, message }
                    if to == self.nodes[node.at()].seat =>
                {
                    if let ActorId::Shard(index) =
                        actor_of(&message, self.routing(node), self.cluster.shards)
                    {
                        self.local.push_back((index, ShardIn::Peer { from: to, message }));
                    }
                }
                ShardOut::Parcel { to, parcel } => {
                    self.local.push_back((to, ShardIn::Parcel(parcel)))
                }
                ShardOut::Send { to, message } => {
                    if message.lane() == Lane::Foreground {
                        self.flush(node, index, Some(to));
                    }
                    self.look_at_write(node, index, &message);
                    self.look_at_page(node, to, &message);
                    self.send_for_shard(node, index, to, &message);
                }
                ShardOut::SendSoon { to, message } => {
                    self.look_at_write(node, index, &message);
                    self.linger(node, index, to, message);
                }
                ShardOut::Announce { records, .. } => {
                    self.tell_service(node, ServiceEvent::Announced(records));
                }
                ShardOut::Persist(order) => self.persist_records(node, index, order),
                ShardOut::Load(load) => self.load(node, index, load),
                // The report is queued, like a message between threads.
                ShardOut::Report(report) => {
                    self.enter(node, |start| NodeEvent::Report { start, index, report });
                }
                ShardOut::Lost(partition, Loss::Unchecked) => self.note_unchecked(partition),
                ShardOut::Lost(..) | ShardOut::TickFailed { .. } => {}
                ShardOut::RolledBack(_) if self.nodes[node.at()].is_rolled_back => {}
                ShardOut::RolledBack(partition) => {
                    if !self.nodes[node.at()].missed_collections.remove(&partition) {
                        self.wrong_step
                            .get_or_insert(crate::check::recovering::counted(node, partition));
                    }
                }
                // The panic was already printed where it happened.
                ShardOut::AppPanicked(AppPanic { app, message, .. }) => {
                    resume_unwind(Box::new(format!("the app {app} panicked: {message}")));
                }
                ShardOut::Reply { caller, .. } if caller.0 > NOBODY => {}
                ShardOut::Reply { caller, result, .. } => {
                    self.tell_recorder(|recorder, now| recorder.reply(now, caller, &result));
                    match caller.0.checked_sub(SERVICES) {
                        Some(number) => {
                            self.tell_service(node, ServiceEvent::Reply(number, result))
                        }
                        None => self.happened.push_back(Happening::Reply { caller, result }),
                    }
                }
            }
        }
        while let Some((index, input)) = self.local.pop_front() {
            self.tell_shard(node, index, input);
        }
    }

    /// Schedules an event at a node right after the current event.
    fn enter(&mut self, node: NodeIndex, event: impl FnOnce(u32) -> NodeEvent) {
        let start = self.nodes[node.at()].starts;
        self.agenda.push(self.now.at, Event::Node(node, event(start)));
    }

    /// Reports a failed send to a shard within the same turn.
    fn bounce(&mut self, node: NodeIndex, index: u8, input: ShardIn) {
        let now = self.agreed_now(node);
        if let Some(life) = &mut self.nodes[node.at()].life {
            life.shards[usize::from(index)].handle(now, input, &mut self.from_shard);
        }
    }

    fn push_view(&mut self, node: NodeIndex, view: &View) {
        self.tell_service(node, ServiceEvent::Changed);
        let start = self.nodes[node.at()].starts;
        if let Some(ring) = &view.ring {
            let knew = &mut self.nodes[node.at()].knew;
            *knew = ring.epoch().max(*knew);
            self.look_at_decision(ring);
        }
        let another = view.ring.as_ref().filter(|ring| self.rings.see(node, start, ring));
        if let Some(ring) = another {
            self.tell_recorder(|recorder, now| recorder.learn_ring(now, node, ring));
        }
        for index in 0..self.cluster.shards {
            let learns_at = self.nodes[node.at()].learns_at(index, self.now.at, &self.cluster);
            if let Some(life) = &mut self.nodes[node.at()].life {
                life.coming[usize::from(index)].push_back(view.clone());
            }
            if learns_at == self.now.at {
                self.teach_next(node, index);
            } else {
                self.agenda.push(learns_at, Event::Node(node, NodeEvent::View { start, index }));
            }
        }
    }

    /// Passes a shard the next view that is on its way, if any.
    pub(super) fn teach_next(&mut self, node: NodeIndex, index: u8) {
        let life = self.nodes[node.at()].life.as_mut();
        if let Some(view) = life.and_then(|it| it.coming[usize::from(index)].pop_front()) {
            self.teach(node, index, view);
        }
    }

    /// Lets a shard learn of the partitions that a caller has seen. In the runtime, its command queues behind that view.
    pub(super) fn teach_partitions(&mut self, node: NodeIndex, index: u8) {
        let since = |ring: &Option<Arc<Ring>>| ring.as_ref().map(|it| it.partitioning().since);
        while let Some(life) = &self.nodes[node.at()].life
            && let Some(known) = since(&life.rings[usize::from(index)])
            && life.coming[usize::from(index)]
                .back()
                .is_some_and(|it| since(&it.ring) > Some(known))
        {
            self.teach_next(node, index);
        }
    }

    /// Passes the control actor's view to a shard.
    fn teach(&mut self, node: NodeIndex, index: u8, view: View) {
        self.release_shard(node, index);
        let machine = &mut self.nodes[node.at()];
        // A node that is out of the ring has no witnesses, and trusts nothing on its disk.
        if view.ring.as_ref().is_some_and(|ring| ring.member(machine.seat).is_none()) {
            machine.refuted_vote = None;
        }
        let Some(life) = &mut machine.life else {
            return;
        };
        let known = &mut life.rings[usize::from(index)];
        let epoch = |ring: &Option<Arc<Ring>>| ring.as_ref().map(|ring| ring.epoch());
        let is_another = epoch(known) != epoch(&view.ring);
        let since = |ring: &Option<Arc<Ring>>| ring.as_ref().map(|ring| ring.partitioning().since);
        if since(known).is_some() && since(known) != since(&view.ring) {
            self.dropped.forget(node);
        }
        known.clone_from(&view.ring);
        self.note_collected(node);
        self.tell_shard(node, index, ShardIn::View(view));
        if is_another {
            self.ring_seen_at = self.now.at;
            let life = self.nodes[node.at()].life.as_ref().filter(|it| it.partitions().is_some());
            let shards = life.into_iter().flat_map(|life| &life.shards);
            self.dropped.see(node, shards.flat_map(Shard::replicas));
        }
    }

    /// Records a shard's state after it has handled an event.
    pub(super) fn look_at_shard(&mut self, node: NodeIndex, index: u8) {
        self.record_progress(node);
        let has_lost = !self.renewals().is_empty();
        let machine = &mut self.nodes[node.at()];
        let Some(life) = &machine.life else {
            return;
        };
        let shard = &life.shards[usize::from(index)];
        if shard.recovering() > 0 {
            machine.recovering_at = self.now.at;
        }
        let Some(partitions) = life.partitions() else {
            return;
        };
        if self.has_sloppy_writes {
            self.dropped.see_hints(node, shard.replicas());
        }
        if !self.dropped.watches(node) || has_lost {
            return;
        }
        let gone = self.dropped.take(node, shard.replicas());
        let ring = gone.first().and_then(|_| life.control.view().ring.clone());
        let ring = ring.filter(|ring| ring.partitioning().generation == partitions.1);
        for (partition, records) in gone {
            let mut hints = self.dropped.take_hints(node, partition);
            hints.retain(|_| self.has_lasted(node));
            let owners = ring.iter().flat_map(|ring| ring.owners(partition, ring.replicas()));
            for owner in owners.map(|seat| self.by_seat[seat]) {
                let machine = &self.nodes[owner.at()];
                let life = machine.life.as_ref().filter(|_| machine.refuted_vote.is_none());
                let life = life.filter(|it| it.partitions() == Some(partitions));
                let shards = life.into_iter().flat_map(|life| &life.shards);
                let mut replicas = shards.flat_map(Shard::replicas);
                let replica = replicas.find(|(held, _)| *held == partition);
                if let Some((_, replica)) = replica.filter(|(_, replica)| replica.has_caught_up()) {
                    // An owner takes nothing below its fence from a former owner.
                    let (mut due, fence) = (records.clone(), replica.watermarks().fence);
                    due.retain(|key, it| {
                        !fence.is_above(it.version)
                            || replica.table().get(key).is_some()
                            || hints.contains(key)
                    });
                    self.dropped.compare(node, partition, &due, owner, replica.table());
                }
            }
        }
    }

    pub(super) fn send(
        &mut self,
        node: NodeIndex,
        to: Seat,
        message: &Message,
    ) -> Result<(), Unsent> {
        if let Body::Request { request: Request::Forward { until: None, .. }, .. } = message.body {
            self.nodes[node.at()].handed_on_untimed = Some(self.now.at);
        }
        if let Body::Response { response: Response::Superseded { .. }, .. } = message.body {
            let peer = self.index_of(to);
            self.nodes[peer.at()].superseded_at = Some(self.now.at);
        }
        if let Body::Response { response: Response::Refused(_), .. } = message.body {
            self.refusals += 1;
        }
        self.look_at_change(node, message);
        self.look_at_fence(node, to, message);
        if let Body::Paxos(word) = &message.body {
            let machine = &self.nodes[node.at()];
            let kept = machine.disk.as_ref().map(Disk::state);
            if let Some(life) = &machine.life {
                self.votes.see(self.now.at, node, life.vote(), word, kept);
            }
        }
        let hop = Hop { from: node, to: self.index_of(to) };
        self.talk.hear(hop, &message.body);
        let lane = message.lane();
        let is_repeatable =
            !matches!(message.body, Body::Request { request: Request::Forward { .. }, .. });
        let Some(session) = self.network.session(hop, lane) else {
            self.record_send(hop, message, None);
            return Err(Unsent { request: request_of(message) });
        };
        // A session does not tell protocol 7 from 6, so the compact form comes with the other short cuts.
        let is_compact =
            session.wire == WireVersion::NEWEST && self.nodes[node.at()].options.takes_short_cuts;
        let protocol = if is_compact { FEATURE_LEVEL } else { session.wire.number() };
        let mut frame = self.encoder.encode(message, protocol);
        let activity = Activity::of(&message.body, || self.is_moving(node));
        let arrivals = self.network.send(Packet {
            hop,
            lane,
            is_repeatable,
            is_probe: is_probe(&message.body),
            at: self.now.at,
            bytes: frame.bytes.len() as u64,
            intensity: if activity.is_some_and(Activity::is_rare) { self.intensity } else { 1 },
        });
        if let Some(activity) = activity.filter(|activity| self.awaited.remove(activity)) {
            self.happened.push_back(Happening::About(activity));
        }
        if arrivals.is_refused {
            self.record_send(hop, message, None);
            return Err(Unsent { request: request_of(message) });
        }
        let number = self.record_send(hop, message, Some(arrivals));
        if let Some(damage) = arrivals.damage {
            frame = codec::damaged(frame.bytes, session.wire, damage).into();
        }
        let session = session.number;
        let deliver = |frame| {
            let event = NodeEvent::Deliver { from: node, lane, session, frame, number };
            Event::Node(hop.to, event)
        };
        let again = arrivals.again.map(|at| (at, deliver(frame.clone())));
        let first = arrivals.first.map(|at| (at, deliver(frame)));
        for (at, event) in first.into_iter().chain(again) {
            self.agenda.push(at, event);
        }
        Ok(())
    }

    /// Counts an event and adds it to the trace.
    pub(super) fn count(&mut self, facts: [u64; 3], bytes: &[u8], text: impl std::fmt::Display) {
        self.now = Moment { event: self.now.event + 1, at: self.now.at };
        self.trace.add(self.now, facts, bytes, text);
    }

    /// Counts an event at a node.
    pub(super) fn note(&mut self, node: NodeIndex, event: &NodeEvent) {
        let (kind, other, bytes): (u64, u64, &[u8]) = match event {
            NodeEvent::Deliver { from, frame, .. } => (16, from.0.into(), &frame.bytes),
            NodeEvent::Wake { start, .. } => (17, (*start).into(), &[]),
            NodeEvent::Release { index, .. } => (60, (*index).into(), &[]),
            NodeEvent::Flush { index, .. } => (160, (*index).into(), &[]),
            NodeEvent::WakeService => (44, 0, &[]),
            NodeEvent::Ask { caller, ask } => (18, caller.0, &ask.command),
            NodeEvent::Abandon(caller) => (19, caller.0, &[]),
            NodeEvent::Kept { number, .. } => (26, *number, &[]),
            NodeEvent::RecordsPersisted { number, .. } => (33, *number, &[]),
            NodeEvent::Loaded { loaded, .. } => (43, loaded.number, &[]),
            NodeEvent::Report { index, .. } => (27, (*index).into(), &[]),
            NodeEvent::View { index, .. } => (31, (*index).into(), &[]),
            NodeEvent::Discover { start, word } => (28, (*start).into(), word.bytes()),
            NodeEvent::Leave { .. } => (29, 0, &[]),
            NodeEvent::Stop { .. } => (30, 0, &[]),
            NodeEvent::StartEmpty { .. } => (30, 1, &[]),
            NodeEvent::Dial { peer, .. } => (20, peer.0.into(), &[]),
            NodeEvent::Hello { peer, .. } => (21, peer.0.into(), &[]),
            NodeEvent::Welcome { peer, .. } => (22, peer.0.into(), &[]),
            NodeEvent::Reset { peer, .. } => (23, peer.0.into(), &[]),
        };
        self.count([kind, node.0.into(), other], bytes, InWords { node, event });
    }
}

fn request_of(message: &Message) -> Option<RequestId> {
    match &message.body {
        Body::Request { id, .. } => Some(*id),
        Body::Response { .. }
        | Body::Leaving
        | Body::Testimony(_)
        | Body::Cast { .. }
        | Body::NodeStatus(_)
        | Body::Ring(_)
        | Body::Paxos(_) => None,
    }
}

fn is_probe(body: &Body) -> bool {
    matches!(
        body,
        Body::Request { request: Request::Probe, .. }
            | Body::Response { response: Response::Alive { .. }, .. }
    )
}

/// The link to the peer is down or full.
pub(super) struct Unsent {
    /// The id of the request that was not sent, if it was one.
    request: Option<RequestId>,
}

/// Formats an event as text.
struct InWords<'a> {
    node: NodeIndex,
    event: &'a NodeEvent,
}

impl std::fmt::Display for InWords<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let node = self.node;
        match self.event {
            NodeEvent::Deliver { from, frame, .. } => match codec::read(frame.bytes.clone()) {
                Ok(message) => write!(f, "{from} -> {node}: {:?}", message.body),
                Err(error) => write!(f, "{from} -> {node}: {error}"),
            },
            NodeEvent::Ask { caller, ask } => write!(f, "{node} is asked by {caller:?}: {ask:?}"),
            event => write!(f, "{node}: {event:?}"),
        }
    }
}
