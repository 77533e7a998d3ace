//! The fault budget: how much state may be lost at once without breaking the guarantees.
//!
//! A write acknowledged by w of N owners is guaranteed to last while a majority M of them keeps its
//! data: all simulated quorums have w >= M. So at any time at most N - M owners of a partition may
//! lack their data, whether down or recovering. A recovered owner counts as if it had lost nothing.
//! It copied from N - M + 1 others (see [`peer_ring_core::handoff::incoming`]), and one of them
//! must hold each write that it had acknowledged.
//!
//! While the ring moves, the limit applies both to the current and to the future owners. Once the
//! future owners have their data, a new ring that is not yet known here may have made them the
//! owners. A future owner that never had the data does not count as having lost it.
//!
//! Votes are state too. The next ring is decided by a majority of the voters, or by all remaining
//! voters when at most half are permanently lost (see [`peer_ring_core::reconfiguration::paxos`]).
//! So at most half may be lost. A voter that crashed without a disk is lost until a ring names its
//! successor. The first ring is decided by all its members: until it exists, at most half of the
//! founders may have lost their votes.
//!
//! A subject may [allow losses](World::allow_losses). Power failures and `ring recover` then ignore the limit on data.
//!
//! A leave loses no data if the remaining members are at least as many as the replica count.
//!
//! Lost messages cost no budget: a write that did not reach w owners was not acknowledged. Neither
//! do pauses and cuts: an unreachable node still has its data. These faults affect availability,
//! not correctness, and are left to the checks after the heal.

use peer_ring_core::id::{PartitionId, Seat};
use peer_ring_core::ring::Ring;

use crate::topology::NodeIndex;
use crate::world::World;

/// Whether `node` may lose its memory now, and start again with what is on its disk.
#[must_use]
pub fn allows_crash(world: &World, node: NodeIndex) -> bool {
    world.is_up(node) && world.keeps_records() || allows_loss_of_records(world, node)
}

/// Whether `node` may lose its memory now, and come back with untrusted records.
#[must_use]
pub fn allows_loss_of_records(world: &World, node: NodeIndex) -> bool {
    allows_loss(world, node, !world.keeps_votes())
}

/// Whether `node` may lose its memory now, and its disk with it.
#[must_use]
pub fn allows_wipe(world: &World, node: NodeIndex) -> bool {
    allows_loss(world, node, true)
}

/// Whether all `lost` nodes may be permanently lost at once, even if they are a majority of the
/// voters. This requires that no request was made yet, so there is no data to lose, and that the
/// remaining nodes know the ring.
#[must_use]
pub fn allows_loss_of_most(world: &World, lost: &[NodeIndex]) -> bool {
    let is_settled = world.ring().is_some_and(|ring| !ring.is_moving());
    let knows_ring = |node: &NodeIndex| world.is_named(*node) && world.is_current_ring(*node);
    let stays = |node: NodeIndex| !lost.contains(&node) && knows_ring(&node);
    is_settled && !world.was_asked() && world.up().any(stays) && lost.iter().all(knows_ring)
}

/// Whether `node` may lose its memory now, and stay down until it is evicted.
#[must_use]
pub fn allows_eviction(world: &World, node: NodeIndex) -> bool {
    allows_loss_of_records(world, node) && enough_stay(world, node)
}

/// Whether `node` may be told to hand off its data and leave.
#[must_use]
pub fn allows_leave(world: &World, node: NodeIndex) -> bool {
    world.is_up(node) && world.is_named(node) && !world.is_leaving(node) && enough_stay(world, node)
}

fn allows_loss(world: &World, node: NodeIndex, loses_vote: bool) -> bool {
    let Some(ring) = world.ring().filter(|_| world.is_up(node)) else {
        return world.is_up(node) && (!loses_vote || enough_remember(world, node));
    };
    let mut counts = world.replica_counts().iter();
    let is_enough_data = counts.all(|count| {
        ring.partitions().iter().all(|partition| is_enough_of(world, node, partition, *count))
    });
    let mut rings = world.ring_without(node).into_iter().chain([ring]);
    is_enough_data && (!loses_vote || rings.all(|ring| enough_vote(world, ring, node)))
}

/// Whether a majority of the given number of first owners of a partition would still have their
/// data, and likewise of its future owners.
fn is_enough_of(world: &World, node: NodeIndex, partition: PartitionId, count: u8) -> bool {
    let owners = || world.first_owners(partition, count);
    let has_lost = |owner: NodeIndex| owner == node || !world.has_caught_up(owner, partition);
    let target_has_lost = |target: NodeIndex| {
        let is_owner = owners().any(|owner| owner == target);
        target == node || !world.is_named(target) || is_owner && has_lost(target)
    };
    let targets = world.first_targets(partition, count);
    is_enough(node, owners(), has_lost) && is_enough(node, targets, target_has_lost)
}

/// Whether a majority of these nodes would still have their data, or `node` is not among them.
fn is_enough(
    node: NodeIndex,
    owners: impl ExactSizeIterator<Item = NodeIndex>,
    has_lost: impl Fn(NodeIndex) -> bool,
) -> bool {
    let owners: Vec<_> = owners.collect();
    let majority = owners.len() / 2 + 1;
    let lost = owners.iter().filter(|owner| has_lost(**owner)).count();
    !owners.contains(&node) || lost <= owners.len() - majority
}

/// Whether, without `node`, at least half of the founders would have lost nothing since they met.
fn enough_remember(world: &World, node: NodeIndex) -> bool {
    let founders = || world.cluster().founders();
    let has_lost = |it: &NodeIndex| *it == node || world.crashed_at(*it).is_some();
    founders().filter(has_lost).count() * 2 <= founders().count()
}

/// Whether at least half of the voters would still have their votes.
fn enough_vote(world: &World, ring: &Ring, node: NodeIndex) -> bool {
    let is_lost = |seat: &&Seat| {
        let member = ring.member(**seat);
        world.index_of(**seat) == node || !member.is_some_and(|member| world.can_vote(member))
    };
    let voters = ring.voters();
    let is_voter = voters.iter().any(|seat| world.index_of(*seat) == node);
    !is_voter || voters.iter().filter(is_lost).count() <= voters.len() / 2
}

/// Whether the member count without `node` would still reach the replica count.
fn enough_stay(world: &World, node: NodeIndex) -> bool {
    let stays =
        |other: &NodeIndex| *other != node && world.is_named(*other) && !world.is_leaving(*other);
    world.up().filter(stays).count() >= usize::from(world.holders())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_minority_of_owners_may_be_without_data() {
        let owners = || (0..3).map(NodeIndex);
        let allows = |lost: &[u8]| is_enough(NodeIndex(1), owners(), |o| lost.contains(&o.0));
        assert!(allows(&[]) && allows(&[1]) && !allows(&[0, 1]));
        let stranger = is_enough(NodeIndex(7), owners(), |_| true);
        assert!(stranger, "who owns nothing has nothing to lose");
    }
}
