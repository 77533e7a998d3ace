//! The history of all wall clocks, used to judge which records may have expired.

use std::sync::Arc;
use std::time::Duration;

use peer_ring_core::actor::Wall;
use peer_ring_core::id::PartitionId;
use peer_ring_core::ring::Ring;

use crate::topology::NodeIndex;
use crate::world::World;
use crate::world::node::Node;
use crate::world::time::Time;

/// The clock skew tolerated before a node distrusts its own clock.
const CLOCKS_DIFFER_BY: Duration = Duration::from_millis(1_500);

impl World {
    /// The latest time that any node's wall clock has shown so far.
    #[must_use]
    pub fn latest_wall(&self) -> Wall {
        let shown = self.nodes.iter().map(|node| node.clock.latest_wall(self.now.at));
        shown.max().expect("a cluster has a node at least")
    }

    /// The latest expiry time at which a record may already have expired: the time that a majority
    /// of its owners' clocks may have shown, plus the tolerated skew.
    ///
    /// A node uses the last readings received from its peers, so a clock that was set back may
    /// still count with its old time. A node that has just started has not asked for its peers'
    /// time yet, and a node of an earlier release does not report its own. With such nodes, any
    /// clock may have been trusted.
    #[must_use]
    pub fn agreed_wall(&self) -> Wall {
        let tells_time = |node: &Node| node.starts == 1 && !node.is_former();
        if !self.nodes.iter().all(tells_time) {
            return self.latest_wall();
        }
        let shown = |node: &Node| node.clock.foremost_wall(self.now.at);
        let mut shown: Vec<_> = self.nodes.iter().map(shown).collect();
        shown.sort_unstable();
        let majority = (self.holding() / 2 + 1).min(shown.len());
        let agreed = shown[shown.len() - majority].after(CLOCKS_DIFFER_BY);
        agreed.min(self.latest_wall()).max(self.agreed_by_fewer)
    }

    /// How many owners hold a record now. A young cluster may have fewer than it is to have.
    fn holding(&self) -> usize {
        let owners = |ring: &Arc<Ring>| ring.owners(PartitionId(0), self.holders).len();
        self.rings.newest().map_or(self.holders.into(), owners)
    }

    /// Notes what the owners of the newest ring have agreed on, if the next may need more of them.
    pub(super) fn keep_agreed_wall(&mut self) {
        if self.holding() / 2 < usize::from(self.holders / 2) {
            self.agreed_by_fewer = self.agreed_wall();
        }
    }

    /// Whether the wall clocks are further apart now than is tolerated.
    #[must_use]
    pub fn clocks_differ(&self) -> bool {
        let tolerated = self.earliest_wall(self.now.at).after(CLOCKS_DIFFER_BY);
        self.nodes.iter().any(|node| node.clock.earliest_wall(self.now.at) > tolerated)
    }

    /// The latest possible stamp of a write that was requested at `since` and times out now: the
    /// latest time that any clock has shown, or that peers may have assumed for it. `None` if a node
    /// has meanwhile forwarded commands without a start deadline.
    #[must_use]
    pub fn last_stamp(&self, since: Time) -> Option<Wall> {
        let says = |node: &Node| node.handed_on_untimed.is_none_or(|at| at < since);
        let assumed = self.nodes.iter().map(|node| node.clock.latest_assumed_wall(self.now.at));
        assumed.max().filter(|_| self.nodes.iter().all(says))
    }

    /// Whether, from `since` on, a node has forwarded commands to an owner that had not reported
    /// its time yet. A write then goes only to that owner.
    #[must_use]
    pub fn handed_on_untimed(&self, node: NodeIndex, since: Time) -> bool {
        self.nodes[node.at()].handed_on_untimed.is_some_and(|at| at >= since)
    }

    /// The earliest time that any node's wall clock has shown from `since` on.
    #[must_use]
    pub fn earliest_wall(&self, since: Time) -> Wall {
        let shown = self.nodes.iter().map(|node| node.clock.earliest_wall(since));
        shown.min().expect("a cluster has a node at least")
    }
}

#[cfg(test)]
mod tests {
    use peer_ring_kv_core::Kv;

    use super::*;
    use crate::Simulation;

    #[test]
    fn a_majority_must_agree_that_it_is_later() {
        let mut simulation = Simulation::new(1).nodes(3).app(Kv::default()).start();
        let before = simulation.world().agreed_wall();
        simulation.jump_clock("n1", 60_000);
        simulation.run_for(Duration::from_secs(1));
        assert_eq!(simulation.world().agreed_wall().0 - before.0, 2_500);
        simulation.jump_clock("n2", 60_000);
        simulation.jump_clock("n2", -60_000);
        assert!(simulation.world().agreed_wall().0 - before.0 > 60_000);
    }

    #[test]
    fn a_sole_owner_is_a_majority_only_while_it_is_alone() {
        let mut simulation =
            Simulation::new(1).nodes(1).spares(2).replicas(3).app(Kv::default()).start();
        let before = simulation.world().agreed_wall();
        let passed = |it: &Simulation<Kv>| (it.world().agreed_wall().0 - before.0) / 60_000;
        simulation.jump_clock("n1", 60_000);
        ["n2", "n3"].into_iter().for_each(|node| simulation.start(node));
        simulation.settle();
        assert_eq!(passed(&simulation), 1);
        simulation.jump_clock("n1", 60_000);
        assert_eq!(passed(&simulation), 1);
    }
}
