//! The table of links that are established, being dialled or being requested.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use peer_ring_core::id::{ClusterId, NodeId, NodeName, Seat};
use peer_ring_core::peer::{CAST_WIRE_MIN, Lane, Message};
use peer_ring_proto::hello::PeerIdentity;
use tokio::sync::{Notify, watch};

use crate::links::outbound::Outbound;
use crate::lock::lock;
use crate::operating::stats::LinkStats;

#[derive(Default)]
pub(super) struct LinkTable {
    links: BTreeMap<(Seat, Lane), Link>,
    dialling: BTreeMap<(Seat, Lane), Dialler>,
    count: u64,
}

/// The signals to a dialling task.
struct Dialler {
    /// Stops the task.
    stop: watch::Sender<bool>,
    /// Skips the backoff before the next attempt.
    hurry: Arc<Notify>,
    answer: LinkRequestState,
}

/// The state of a link request from a peer that this node should dial.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LinkRequestState {
    /// The peer has not asked.
    NotAsked,
    /// The peer has asked and is dialled immediately.
    Dialled,
    /// The peer was not found at the dialled address.
    NotFound,
}

/// The dialling task's end of the signals.
pub(super) struct LinkNews {
    /// Becomes `true` when the task must stop.
    pub stop: watch::Receiver<bool>,
    /// Signals that the peer is up.
    pub hurry: Arc<Notify>,
}

struct Link {
    number: u64,
    name: NodeName,
    id: NodeId,
    /// The peer's cluster when the link was established.
    cluster: ClusterId,
    made: MadeBy,
    outbound: Outbound,
}

/// Which end of a link made it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MadeBy {
    /// This node dialled.
    Us,
    /// The peer dialled, or asked and was accepted.
    Peer,
}

impl LinkTable {
    /// The node other than `id`, if any, that holds a link from this seat.
    pub fn other_holder(&self, seat: Seat, id: NodeId) -> Option<NodeId> {
        let lanes = [Lane::Foreground, Lane::Background];
        let held = lanes.iter().filter_map(|lane| self.links.get(&(seat, *lane)));
        held.map(|link| link.id).find(|held| *held != id)
    }

    /// Registers a link, closes the previous one on its lane, and returns the new link's number.
    pub fn enter(
        &mut self,
        peer: &PeerIdentity,
        lane: Lane,
        made: MadeBy,
        outbound: Outbound,
    ) -> u64 {
        self.count += 1;
        let (number, name) = (self.count, peer.name.clone());
        let (id, cluster) = (peer.node, peer.cluster_id);
        let link = Link { number, name, id, cluster, made, outbound };
        if let Some(dialler) = self.dialling.get_mut(&(peer.name.seat(), lane)) {
            dialler.answer = LinkRequestState::NotAsked;
        }
        let before = self.links.insert((peer.name.seat(), lane), link);
        if let Some(before) = before {
            before.outbound.close();
        }
        self.count
    }

    /// Closes the links to nodes of clusters that were founded separately from `ours`, and those below
    /// the wire version `wire_min`.
    pub fn close_foreign(&self, ours: ClusterId, wire_min: u32) {
        let is_foreign = |link: &&Link| {
            link.cluster != ClusterId::default() && link.cluster != ours
                || link.outbound.protocol() < wire_min
        };
        self.links.values().filter(is_foreign).for_each(|link| link.outbound.close());
    }

    /// Removes a link, unless a newer one has replaced it.
    pub fn leave(&mut self, seat: Seat, lane: Lane, number: u64) {
        if self.links.get(&(seat, lane)).is_some_and(|link| link.number == number) {
            self.links.remove(&(seat, lane));
        }
    }

    /// Whether a link to this peer is established on this lane.
    pub fn stands(&self, seat: Seat, lane: Lane) -> bool {
        self.links.contains_key(&(seat, lane))
    }

    /// The link that takes casts to this peer.
    pub fn for_casts(&self, seat: Seat) -> Option<&Outbound> {
        let outbound = &self.links.get(&(seat, Lane::Foreground))?.outbound;
        (outbound.version().number() >= CAST_WIRE_MIN).then_some(outbound)
    }

    /// The peers that have such a link.
    pub fn casting(&self) -> Vec<Seat> {
        let seats = self.links.keys().filter(|it| it.1 == Lane::Foreground).map(|it| it.0);
        seats.filter(|seat| self.for_casts(*seat).is_some()).collect()
    }

    /// Whether no link is established.
    pub fn is_empty(&self) -> bool {
        self.links.is_empty()
    }

    /// Whether this lane has an established link that the peer opened.
    pub fn was_made_by_peer(&self, seat: Seat, lane: Lane) -> bool {
        self.links.get(&(seat, lane)).is_some_and(|link| link.made == MadeBy::Peer)
    }

    /// Stops the dialling task for this peer and lane, and returns the signals for the next task.
    pub fn begin_dialling(&mut self, seat: Seat, lane: Lane) -> LinkNews {
        let (sender, stop) = watch::channel(false);
        let hurry = Arc::<Notify>::default();
        let answer = LinkRequestState::NotAsked;
        let dialler = Dialler { stop: sender, hurry: Arc::clone(&hurry), answer };
        if let Some(before) = self.dialling.insert((seat, lane), dialler) {
            before.stop.send_replace(true);
        }
        LinkNews { stop, hurry }
    }

    /// Makes the dialling task retry immediately, because the peer has asked for a link. Returns
    /// whether the peer should wait to be dialled: `false` if there is no task, or if a dial has
    /// failed since the peer's earlier request.
    pub fn hurry(&mut self, seat: Seat, lane: Lane) -> bool {
        let dialler = self.dialling.get_mut(&(seat, lane));
        dialler.filter(|dialler| dialler.answer != LinkRequestState::NotFound).is_some_and(
            |dialler| {
                dialler.answer = LinkRequestState::Dialled;
                dialler.hurry.notify_one();
                true
            },
        )
    }

    /// Records a failed dial to this peer on this lane.
    pub fn not_found(&mut self, seat: Seat, lane: Lane) {
        let dialler = self.dialling.get_mut(&(seat, lane));
        if let Some(dialler) = dialler.filter(|dialler| dialler.answer == LinkRequestState::Dialled)
        {
            dialler.answer = LinkRequestState::NotFound;
        }
    }

    /// Stops dialling this peer and closes its links.
    pub fn end_dialling(&mut self, seat: Seat) {
        for lane in [Lane::Foreground, Lane::Background] {
            if let Some(dialler) = self.dialling.remove(&(seat, lane)) {
                dialler.stop.send_replace(true);
            }
            if let Some(link) = self.links.get(&(seat, lane)) {
                link.outbound.close();
            }
        }
    }

    pub fn stats(&self) -> Vec<LinkStats> {
        let line = |(&(_, lane), link): (&(Seat, Lane), &Link)| {
            let (queued_bytes, sent, refused) = link.outbound.counts();
            let (peer, id) = (link.name.clone(), link.id);
            let wire = link.outbound.version();
            LinkStats { peer, id, lane, wire, queued_bytes, sent, refused }
        };
        self.links.iter().map(line).collect()
    }
}

/// The queues of the links that carry casts: all that a shard's tap knows of the links.
pub(crate) struct CastQueues(pub(super) Arc<Mutex<LinkTable>>);

impl CastQueues {
    /// Queues a cast. Returns `false` if `to` has no link for casts, or its link is full.
    pub fn send(&self, to: Seat, message: Message) -> bool {
        cast(&self.0, to, message)
    }
}

pub(super) fn cast(table: &Mutex<LinkTable>, to: Seat, message: Message) -> bool {
    let outbound = lock(table).for_casts(to).cloned();
    outbound.is_some_and(|outbound| outbound.send(message))
}
