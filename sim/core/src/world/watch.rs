//! Checks of single steps: a proposal, a write, an answer, a lost link.
//!
//! A wrong step seldom does harm that a client sees, so each is checked when it is taken.

use std::sync::Arc;

use peer_ring_core::change::{Slot, Snapshot, Vote, Voted};
use peer_ring_core::id::{Epoch, PartitionId, Seat};
use peer_ring_core::peer::{Body, Message, Request, Response};
use peer_ring_core::ring::Ring;
use peer_ring_core::storage::{Change, Order};
use peer_ring_core::view::PeerState;

use crate::check::{Violation, fences, links, proposals, recovering, sealed};
use crate::topology::{Hop, NodeIndex};
use crate::world::World;
use crate::world::time::Moment;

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
        let is_alike = |ring: &&Arc<Ring>| {
            let is_newest = self.ring().is_some_and(|it| it.defined_at() == ring.defined_at());
            is_newest && ring.partitioning().since.max(ring.defined_at()) <= *epoch
        };
        let apps = self.reshaping.apps.as_ref().unwrap_or(&self.apps);
        let (Some(ring), Ok(plan)) = (ring.filter(is_alike), apps.plan(write.app, &write.command))
        else {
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

    /// Checks a message that `node` sends, if it is about changes.
    pub(super) fn look_at_change(&mut self, node: NodeIndex, message: &Message) {
        let verdict = match &message.body {
            Body::Request { request: Request::Change(request), .. } => {
                let switch = self.rings.switch_before(message.epoch);
                self.proposed.entry(switch).or_default().see(self.now, node, request)
            }
            Body::Response { response: Response::Voted(voted), .. } => {
                let Voted { partition, n, vote: Vote::Promise(snapshot) } = &**voted else {
                    return;
                };
                if !self.still_votes(node, *partition, message.epoch) {
                    return;
                }
                let on_disk = self
                    .keeps_records()
                    .then(|| self.persisted_registers(node, *partition).promised(*n));
                // A target may vote before it has copied anything, since the owners' majority is needed too.
                let is_owner = self.first_owners(*partition, *n).any(|owner| owner == node);
                let blank_at = if is_owner && self.renewals().is_empty() {
                    self.blank_at(node)
                } else {
                    Moment::default()
                };
                self.proposed.entry(self.last_switch()).or_default().check_promise(
                    (node, blank_at),
                    (*partition, *n),
                    snapshot,
                    on_disk,
                )
            }
            _ => return,
        };
        self.judge(verdict);
    }

    /// Checks a message that `node` sends against the checks of changes that it has answered.
    pub(super) fn look_at_fence(&mut self, node: NodeIndex, to: Seat, message: &Message) {
        let Some(life) = &mut self.nodes[node.at()].life else {
            return;
        };
        let verdict = life.fences.send(node, to, message).and_then(|checked| match checked {
            Some((partition, fence))
                if self.keeps_records() && self.still_votes(node, partition, message.epoch) =>
            {
                let kept = self.persisted_metadata(node, self.partitions().start(partition));
                fences::check_kept(node, fence, kept.provenance.checked_fence)
            }
            Some(_) | None => Ok(()),
        });
        self.judge(verdict);
    }

    /// Whether `node` has the replica that voted under `epoch`. A vote may leave its node after the next switch.
    fn still_votes(&self, node: NodeIndex, partition: PartitionId, epoch: Epoch) -> bool {
        self.replica(node, partition).is_some()
            && self.rings.switch_before(epoch) == self.last_switch()
    }

    /// The undecided slots that a page brings, in each partition where `node` has not applied them.
    pub(super) fn undecided_in(
        &self,
        node: NodeIndex,
        message: &Message,
    ) -> Vec<((PartitionId, u8), Slot)> {
        let Body::Response { response: Response::Copied { marks: Some(marks), .. }, .. } =
            &message.body
        else {
            return Vec::new();
        };
        let undecided = marks.registers.iter().filter(|(_, it)| it.undecided.is_some());
        // A page does not name its partition.
        let everywhere = |(n, it): &(u8, Snapshot)| {
            let (n, slot) = (*n, it.slot);
            self.partitions().iter().map(move |partition| ((partition, n), slot))
        };
        undecided
            .flat_map(everywhere)
            .filter(|(register, slot)| !self.has_applied(node, *register, *slot))
            .collect()
    }

    /// Checks those of the slots of a page that `node` has now applied.
    pub(super) fn look_at_copied(
        &mut self,
        node: NodeIndex,
        copied: Vec<((PartitionId, u8), Slot)>,
    ) {
        for (register, slot) in copied {
            if self.has_applied(node, register, slot) {
                let proposed = self.proposed.entry(self.last_switch()).or_default();
                let verdict = proposed.check_copied(node, register, slot);
                self.judge(verdict);
            }
        }
    }

    fn last_switch(&self) -> Epoch {
        self.rings.switch_before(Epoch(u64::MAX))
    }

    fn has_applied(&self, node: NodeIndex, (partition, n): (PartitionId, u8), slot: Slot) -> bool {
        self.replica(node, partition)
            .is_some_and(|replica| replica.registers().decided(n) == Some(slot))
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

    /// Checks that `order` marks no replica of `node` as complete that has not caught up. One that has lapsed keeps no more
    /// than its disk has said before.
    pub(super) fn look_at_order(&mut self, node: NodeIndex, order: &Order) {
        for change in &order.changes {
            let Change::Place(partition, place) = change else { continue };
            let is_complete = if place.is_owner {
                self.replica(node, *partition).is_some_and(|it| it.has_caught_up())
            } else {
                let before = self.nodes[node.at()].disk.as_ref().map(|it| it.place(*partition));
                before.is_some_and(|it| !it.caught_up.is_none() || !it.joined.is_none())
            };
            if !is_complete && !place.caught_up.is_none() && self.generation() == 0 {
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
