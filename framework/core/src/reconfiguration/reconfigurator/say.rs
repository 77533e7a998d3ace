//! Sending this node's status and the ring to peers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::actor::{Instant, Now, Outbox};
use crate::id::{Epoch, Seat};
use crate::peer::Body;
use crate::reconfiguration::node_status::{NodeStatus, Wants};
use crate::reconfiguration::reconfigurator::{Out, Reconfigurator, STATUS_PAUSE};
use crate::view::Health;

/// The minimum interval before the same ring is sent to, or requested from, a peer again.
const RING_PAUSE: Duration = Duration::from_millis(200);

/// A record of the statuses and rings sent to peers.
#[derive(Debug, Default)]
pub(super) struct SentStatuses {
    status: Option<Arc<NodeStatus>>,
    at: Instant,
    /// For each peer, the last ring sent or requested, and when.
    rings: BTreeMap<Seat, (Epoch, Instant)>,
}

impl SentStatuses {
    /// When the status is next resent.
    pub fn again_at(&self) -> Instant {
        self.at + STATUS_PAUSE
    }

    /// Drops the entries of nodes that are no longer peers.
    pub fn forget_all_but(&mut self, peers: &Health) {
        self.rings.retain(|seat, _| peers.knows(*seat));
    }

    /// Whether an exchange of ring `epoch` with `peer` is due. If so, records it as done.
    fn is_time(&mut self, now: Now, peer: Seat, epoch: Epoch) -> bool {
        let last = self.rings.get(&peer);
        let is_time = last.is_none_or(|(told, at)| {
            let is_again =
                crate::planted!("told-a-ring-once", now.tick.since(*at) >= RING_PAUSE, false);
            *told != epoch || is_again
        });
        if is_time {
            self.rings.insert(peer, (epoch, now.tick));
        }
        is_time
    }
}

impl Reconfigurator {
    /// Broadcasts this node's status if anything but its byte count has changed.
    pub(super) fn tell_status(&mut self, now: Now, out: &mut Outbox<Out>) {
        let own = self.known.own();
        if self.told.status.as_ref().is_none_or(|told| own.is_news_after(told)) {
            self.tell_status_again(now, out);
        }
    }

    pub(super) fn tell_status_again(&mut self, now: Now, out: &mut Outbox<Out>) {
        self.told.at = now.tick;
        self.told.status = Some(self.known.share_own());
        let peers: Vec<_> = self.known.peers().collect();
        for peer in peers {
            self.tell_status_to(peer, out);
        }
    }

    pub(super) fn tell_status_to(&self, peer: Seat, out: &mut Outbox<Out>) {
        let body = Body::NodeStatus(self.known.share_own());
        out.push(Out::Say { to: peer, body });
    }

    pub(super) fn heard_status(
        &mut self,
        now: Now,
        status: Arc<NodeStatus>,
        out: &mut Outbox<Out>,
    ) {
        let (peer, epoch) = (status.member.seat(), status.epoch);
        let withdraws = status.wants == Wants::Leave
            && self.known.status(peer).is_some_and(|before| before.wants == Wants::Stay)
            && self.ring().is_some_and(|ring| ring.member(peer).is_none());
        let is_news = self.known.hear(status);
        if epoch != self.epoch() {
            self.compare_rings(now, peer, out);
        } else if withdraws {
            // It would otherwise wait for the next regular status.
            self.tell_status_to(peer, out);
        }
        let confirms =
            epoch <= self.epoch() && self.withdrawal.as_mut().is_some_and(|it| it.hear(peer));
        if is_news || confirms {
            self.look_whether_left(out);
        }
        if is_news {
            self.steer(now, out);
        }
    }

    /// Sends the ring to a peer that has an older one. A peer with a newer ring gets this node's
    /// status, and responds with its ring.
    pub(super) fn compare_rings(&mut self, now: Now, peer: Seat, out: &mut Outbox<Out>) {
        let theirs = self.known.status(peer).map_or(Epoch::NONE, |status| status.epoch);
        if theirs < self.epoch() {
            self.tell_ring(now, peer, out);
        } else if self.told.is_time(now, peer, theirs) {
            self.tell_status_to(peer, out);
        }
    }

    /// Sends the ring to a peer, unless it was just sent.
    pub(super) fn tell_ring(&mut self, now: Now, peer: Seat, out: &mut Outbox<Out>) {
        let Some(ring) = self.ring().cloned() else {
            return;
        };
        if peer != self.seat && self.told.is_time(now, peer, ring.epoch()) {
            out.push(Out::Say { to: peer, body: Body::Ring(ring) });
        }
    }

    pub(super) fn tell_everybody_ring(&mut self, now: Now, out: &mut Outbox<Out>) {
        let peers: Vec<_> = self.known.peers().collect();
        for peer in peers {
            self.tell_ring(now, peer, out);
        }
    }
}
