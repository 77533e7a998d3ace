//! Checks a decided ring at the moment a node first follows it.

use std::sync::Arc;

use peer_ring_core::ring::{Member, Reason, Ring, Tenure};

use crate::check::{Violation, moves, ring, shape};
use crate::topology::NodeIndex;
use crate::world::World;

impl World {
    /// Checks a ring that no node has followed before: which voters decided it, and what it moves.
    pub(super) fn look_at_decision(&mut self, ring: &Arc<Ring>) {
        self.follow_shape(ring);
        let Some(before) = self.rings.newest().filter(|it| it.epoch() < ring.epoch()).cloned()
        else {
            return;
        };
        self.note_renewals(&before, ring);
        self.keep_agreed_wall();
        // The steps to a goal follow each other at once. The checker of liveness sees if they never end.
        // Other definitions are an operator's order.
        if before.goal().or(ring.goal()).is_none() && before.defined_at() == ring.defined_at() {
            self.rings.decided(self.now.at, ring.epoch());
        }
        // An operator decided this ring, or no node ever followed the rings in between.
        if before.epoch().next() != ring.epoch() {
            return;
        }
        let member = |seat| before.member(seat).expect("voters are members");
        let voters: Vec<_> = before.voters().iter().map(|seat| self.index_of(*seat)).collect();
        let lost: Vec<_> =
            before.voters().iter().filter(|seat| !self.can_vote(member(**seat))).collect();
        let lost: Vec<_> = lost.into_iter().map(|seat| self.index_of(*seat)).collect();
        self.votes.decided((ring.epoch(), ring.fingerprint()), &voters, |it| lost.contains(&it));
        if ring.reason() == Reason::Reshaped {
            self.judge(shape::check_closed(self, &before));
        }
        if ring.reason() != Reason::Recovered {
            self.judge(
                moves::check(&before, ring).and_then(|()| self.check_evicted(&before, ring)),
            );
            self.judge(shape::check_step(&before, ring, |seat| {
                self.nodes[self.index_of(seat).at()].knew
            }));
        }
    }

    /// Checks a leaving node. A majority of the voters on the next ring must know that the node is
    /// out, or the cluster may wait for it. A voter that recently lost its memory may have known.
    pub(super) fn look_at_farewell(&mut self, node: NodeIndex) {
        let Some(ring) = self.view(node).and_then(|view| view.ring.clone()) else {
            return;
        };
        // The node's latest ring may have arrived while it was leaving. Knowing an earlier ring
        // without the node is enough.
        let is_out = |ring: &Ring| ring.members().iter().all(|it| self.index_of(it.seat()) != node);
        let knows = |voter: &NodeIndex| {
            let known = self.view(*voter).and_then(|view| view.ring.as_deref());
            known.is_some_and(|known| known.epoch() >= ring.epoch() || is_out(known))
                || self.crashed_at(*voter).is_some()
        };
        let voters = ring.voters().iter().map(|seat| self.index_of(*seat));
        let (known, half) = (voters.filter(knows).count(), ring.voters().len() / 2);
        if known <= half {
            let text = format!(
                "{node} goes, and {known} of the {} voters of ring {} know a ring without it",
                ring.voters().len(),
                ring.epoch()
            );
            self.wrong_step.get_or_insert(Violation::new(ring::NAME, text));
        }
    }

    /// Checks that an eviction does no harm.
    fn check_evicted(&self, before: &Ring, ring: &Ring) -> Result<(), Violation> {
        let goes = |member: &&Member| {
            let now = ring.member(member.seat()).map(|it| it.tenure);
            member.tenure == Tenure::Member && matches!(now, None | Some(Tenure::Leaving))
        };
        let is_evicted = |member: &&Member| {
            let has_data = before.owned_by(member.seat()).next().is_some();
            let node = &self.nodes[self.index_of(member.seat()).at()];
            has_data && !node.was_told_to_leave && node.told_to_leave_as != Some(member.id)
        };
        let evicted = before.members().iter().filter(goes).filter(is_evicted);
        let may_shrink = self.nodes.iter().any(|it| !it.options.housekeeping.holds_back);
        moves::check_eviction(before, ring, &Vec::from_iter(evicted.map(Member::seat)), may_shrink)
    }
}
