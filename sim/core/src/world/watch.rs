//! Checks of single steps: a proposal, a write, an answer, a lost link.
//!
//! A wrong step seldom does harm that a client sees, so each is checked when it is taken.

use std::sync::Arc;

use peer_ring_core::id::{Epoch, PartitionId};
use peer_ring_core::peer::{Body, Message, Request};
use peer_ring_core::storage::{Change, Order};
use peer_ring_core::view::PeerState;

use crate::check::{Violation, links, proposals, recovering, sealed};
use crate::world::{Hop, NodeIndex, World};

impl World {
    /// Checks the ring that `node` proposes, if it has just begun to.
    pub(super) fn look_at_proposal(&mut self, node: NodeIndex) {
        let Some(life) = &mut self.nodes[node.at()].life else {
            return;
        };
        let reconfigurator = life.control.reconfigurator();
        let (Some(ring), Some(next)) = (reconfigurator.ring(), reconfigurator.proposal()) else {
            return;
        };
        if life.proposed.replace(Arc::clone(next)).is_none_or(|last| !Arc::ptr_eq(&last, next)) {
            let heard = |seat| reconfigurator.known().present(seat);
            let verdict = proposals::check(node, ring, next, heard);
            self.judge(verdict);
        }
    }

    /// Checks a shard's outgoing message, if it is a write stamped with the layout that the shard
    /// follows.
    pub(super) fn look_at_write(&mut self, node: NodeIndex, shard: u8, message: &Message) {
        let Message { epoch, body: Body::Request { request: Request::Execute(write), .. } } =
            message
        else {
            return;
        };
        // No layout comes before the first.
        if *epoch == Epoch::NONE.next() || write.stamp.is_none_or(|stamp| stamp.epoch != *epoch) {
            return;
        }
        let life = self.nodes[node.at()].life.as_ref();
        let ring = life.and_then(|life| life.rings[usize::from(shard)].as_ref());
        let (Some(ring), Ok(plan)) = (ring, self.apps.plan(write.app, &write.command)) else {
            return;
        };
        let owners = ring.owners(write.partition, plan.n);
        let count = u8::try_from(owners.len()).expect("at most sixteen owners");
        // The former release of an app may plan the command in another way.
        if plan.need.of(count) > count / 2
            && self.former_apps.is_none()
            && !self.apps.is_sloppy(write.app, &write.command)
        {
            let nodes = owners.iter().map(|seat| self.index_of(*seat));
            let unaware: Vec<_> = nodes.filter(|it| self.nodes[it.at()].knew < *epoch).collect();
            self.judge(sealed::check(node, write.partition, *epoch, owners.len(), &unaware));
        }
    }

    /// The partition that `message` is about, if `node` is recovering it and must refuse at once.
    pub(super) fn to_be_refused(&self, node: NodeIndex, message: &Message) -> Option<PartitionId> {
        // With a cache, the refusal may wait for the disk.
        let (Body::Request { request, .. }, None) = (&message.body, self.cluster.cache_bytes_max)
        else {
            return None;
        };
        let partition = recovering::to_be_refused(request, self.nodes[node.at()].knew_at_crash)?;
        self.replica(node, partition)?.is_recovering().then_some(partition)
    }

    /// Checks that `order` marks no replica of `node` as complete that has not caught up.
    pub(super) fn look_at_order(&mut self, node: NodeIndex, order: &Order) {
        for change in &order.changes {
            if let Change::Place(partition, place) = change
                && !place.caught_up.is_none()
                && !self.has_caught_up(node, *partition)
            {
                self.judge(Err(recovering::marked_complete(node, *partition)));
            }
        }
    }

    /// Checks what the sender of `hop` thinks of a peer to which it has just lost its link.
    pub(super) fn look_at_lost_link(&mut self, hop: Hop) {
        let seat = self.nodes[hop.to.at()].seat;
        let state = self.view(hop.from).map_or(PeerState::Down, |view| view.health.state(seat));
        self.judge(links::check_lost(hop, state));
    }

    /// Keeps the first violation.
    pub(super) fn judge(&mut self, verdict: Result<(), Violation>) {
        if let Err(violation) = verdict {
            self.wrong_step.get_or_insert(violation);
        }
    }
}
