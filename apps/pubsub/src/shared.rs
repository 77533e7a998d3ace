//! What the hub shares with its broker and its followers.

use std::collections::BTreeSet;

use bytes::Bytes;
use peer_ring_core::id::{Epoch, Seat};
use peer_ring_core::key::Partitions;
use peer_ring_core::view::{PeerState, View};
use peer_ring_kv_core::Command;

/// A subscriber or a watch. Its id is used again when it is removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SubscriberId(pub usize);

/// Matches an answer with its question.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ticket(pub u64);

/// What a node knows of its cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Neighbours {
    /// Whether it is a member itself.
    pub is_member: bool,
    /// The other members.
    pub members: BTreeSet<Seat>,
    /// The peers, members or not, that take casts and answer.
    pub up: BTreeSet<Seat>,
    /// The epoch and the partitions of its ring.
    pub ring: Option<(Epoch, Partitions)>,
}

/// What a hub orders.
#[derive(Debug)]
pub enum Out {
    /// Send a packet, which may be lost.
    Cast {
        /// To which peer's hub.
        to: Seat,
        /// The packet.
        payload: Bytes,
    },
    /// Run a command of the store, and report with [`In::Reply`](crate::hub::In::Reply).
    Ask(Ticket, Command),
    /// A subscriber or a watch has something to take.
    Wake(SubscriberId),
    /// A subscriber was too slow. It has lost its subscriptions, and all that waited for it.
    Dropped(SubscriberId),
    /// The end of a [`Hub::sync`](crate::Hub::sync).
    Synced(Ticket),
}

/// A hub's statistics. The page has their meanings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(missing_docs, reason = "they are the metrics")]
pub struct Counts {
    pub published: u64,
    pub delivered: u64,
    pub sent: u64,
    pub lost: u64,
    pub dropped: u64,
    pub polls: u64,
    pub updates: u64,
    pub watches_gone: u64,
    pub subscribers: u64,
    pub subscriptions: u64,
    pub watches: u64,
    pub queued_bytes: u64,
    pub backlog_bytes: u64,
}

impl Neighbours {
    /// Those of the node on `own`, which can cast to the peers in `linked`.
    #[must_use]
    pub fn of(own: Seat, view: &View, linked: &[Seat]) -> Self {
        let members = view.ring.iter().flat_map(|ring| ring.members());
        let mut members: BTreeSet<_> = members.map(|member| member.seat()).collect();
        let is_silent = |seat: &Seat| {
            members.contains(seat)
                && matches!(view.health.state(*seat), PeerState::Suspect | PeerState::Down)
        };
        let up = linked.iter().copied().filter(|seat| !is_silent(seat)).collect();
        let ring = view.ring.as_ref().map(|ring| (ring.epoch(), ring.partitions()));
        Self { is_member: members.remove(&own), members, up, ring }
    }
}
