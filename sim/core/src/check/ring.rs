//! One decided ring per epoch: nodes with the same epoch have the same ring, of the same cluster.
//! In that ring every partition has distinct owners, and at most seven members vote. No node goes
//! back to an earlier ring. Rings also do not change without pause, which would mean that nodes
//! undo each other's decisions.
//!
//! Everything else rests on this. A request is checked only against an epoch. Two nodes with
//! different rings for one epoch would each consider itself an owner, and quorums would not
//! intersect. The same would happen if one node counted as two replicas.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use peer_ring_core::id::{Epoch, PartitionId, Seat};
use peer_ring_core::ring::{Reason, Ring, Strategy, Tenure};

use crate::check::Violation;
use crate::story::Names;
use crate::topology::NodeIndex;
use crate::world::time::Time;

/// The name of this checker.
pub const NAME: &str = "ring";

/// The maximum number of voters. With more, each ring change would wait for more nodes.
const VOTERS_MAX: usize = 7;

/// How many rings may be decided within a second, whatever happens.
const A_SECOND_MAX: usize = 20;

/// Every ring that any node has followed.
#[derive(Debug, Default)]
pub struct Rings {
    /// When the most recent rings were decided, oldest first.
    decided: VecDeque<Time>,
    first: BTreeMap<Epoch, (NodeIndex, Arc<Ring>)>,
    /// The newest epoch that each node has followed since its last start.
    latest: BTreeMap<NodeIndex, (u32, Epoch)>,
    wrong: Option<String>,
}

impl Rings {
    /// Records that `node` now follows `ring`, in start number `start`. Returns whether its ring
    /// changed.
    pub fn see(&mut self, node: NodeIndex, start: u32, ring: &Arc<Ring>) -> bool {
        let epoch = ring.epoch();
        let before = self.latest.insert(node, (start, epoch));
        let before = before.filter(|(at, _)| *at == start).map(|(_, epoch)| epoch);
        if before.is_some_and(|before| before > epoch) {
            self.report(format!("{node} goes back to ring {epoch} from ring {before:?}"));
        }
        let (first, known) = self.first.entry(epoch).or_insert_with(|| (node, Arc::clone(ring)));
        if known.fingerprint() != ring.fingerprint() {
            let text = format!("{first} and {node} follow two different rings of epoch {epoch}");
            self.report(text);
        }
        before != Some(epoch)
    }

    /// Takes note that `epoch` is followed for the first time.
    pub fn decided(&mut self, at: Time, epoch: Epoch) {
        self.decided.push_back(at);
        if self.decided.len() > A_SECOND_MAX
            && let Some(first) = self.decided.pop_front()
            && at.since(first) < Duration::from_secs(1)
        {
            self.report(format!(
                "more than {A_SECOND_MAX} rings came in a second, {epoch} at last"
            ));
        }
    }

    /// The newest ring of all.
    #[must_use]
    pub fn newest(&self) -> Option<&Arc<Ring>> {
        self.first.last_key_value().map(|(_, (_, ring))| ring)
    }

    /// The epoch of the last switch of shape up to `epoch`. Registers may begin anew at each.
    #[must_use]
    pub fn switch_before(&self, epoch: Epoch) -> Epoch {
        let mut rings = self.first.range(..=epoch).rev();
        let switch = rings.find(|(_, (_, ring))| ring.reason() == Reason::Reshaped);
        switch.map_or(Epoch::NONE, |(epoch, _)| *epoch)
    }

    /// Whether every ring has a member on `seat`.
    #[must_use]
    pub fn all_have(&self, seat: Seat) -> bool {
        self.first.values().all(|(_, ring)| ring.member(seat).is_some())
    }

    /// The number of rings.
    #[must_use]
    pub fn count(&self) -> usize {
        self.first.len()
    }

    fn report(&mut self, text: String) {
        self.wrong.get_or_insert(text);
    }

    /// Checks that all nodes agree on the cluster and on each epoch's ring, and that every
    /// partition has its owners.
    ///
    /// # Errors
    /// The first two nodes that disagree, or the first partition that lacks owners.
    pub fn check(&self) -> Result<(), Violation> {
        if let Some(text) = &self.wrong {
            return Err(Violation::new(NAME, text.clone()));
        }
        let clusters: BTreeSet<_> = self.first.values().map(|(_, ring)| ring.cluster()).collect();
        if clusters.len() > 1 {
            let text = format!("nodes follow rings of several clusters: {clusters:?}");
            return Err(Violation::new(NAME, text));
        }
        self.first.values().try_for_each(|(_, ring)| {
            check_voters(ring.epoch(), ring.voters())?;
            check_owners(ring)
        })
    }
}

/// Checks that there are voters, not too many, and each with one vote.
fn check_voters(epoch: Epoch, voters: &[Seat]) -> Result<(), Violation> {
    let distinct = BTreeSet::from_iter(voters).len();
    if distinct == voters.len() && (1..=VOTERS_MAX).contains(&distinct) {
        return Ok(());
    }
    let voters = on_seats(voters);
    let text = format!("ring {epoch} should have 1 to {VOTERS_MAX} different voters: {voters}");
    Err(Violation::new(NAME, text))
}

/// Checks that each partition has as many owners as possible among the members from before the
/// move, and as many future owners as possible among the members that stay.
fn check_owners(ring: &Ring) -> Result<(), Violation> {
    let owning = |goes: Tenure| {
        let members = ring.members().iter().filter(|member| member.weight > 0);
        members.filter(|member| member.tenure != goes).count()
    };
    let wanted = owning(Tenure::Joining).min(ring.replicas().into());
    let wanted_then = owning(Tenure::Leaving).min(ring.target_replicas().into());
    ring.partitions().iter().try_for_each(|partition| {
        let epoch = ring.epoch();
        let check = |list: &[Seat], wanted| {
            // A custom placement chooses the lengths of its lists.
            let wanted = if ring.strategy() == Strategy::Custom { list.len() } else { wanted };
            check_list(epoch, partition, list, wanted)
        };
        check(ring.owners(partition, ring.replicas()), wanted)?;
        match ring.targets(partition, ring.target_replicas()) {
            Some(targets) => check(targets, wanted_then),
            None => Ok(()),
        }
    })
}

fn check_list(
    epoch: Epoch,
    partition: PartitionId,
    owners: &[Seat],
    wanted: usize,
) -> Result<(), Violation> {
    let distinct: BTreeSet<_> = owners.iter().collect();
    if distinct.len() == owners.len() && owners.len() == wanted {
        return Ok(());
    }
    let text = format!(
        "in ring {epoch} partition {partition} should have {wanted} different owners: {}",
        on_seats(owners)
    );
    Err(Violation::new(NAME, text))
}

/// The names of the nodes on these seats.
fn on_seats(seats: &[Seat]) -> String {
    let names = Names::simulated();
    seats.iter().map(|seat| names.node(*seat)).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use peer_ring_core::actor::Wall;
    use peer_ring_core::id::{ClusterId, NodeName};
    use peer_ring_core::key::Partitions;
    use peer_ring_core::ring::{Blueprint, Member};

    use super::*;

    fn members(names: &[&str]) -> Vec<Member> {
        names.iter().map(|name| Member::new(NodeName::new(name).unwrap())).collect()
    }

    fn ring(cluster: u64, names: &[&str]) -> Arc<Ring> {
        let partitions = Partitions::new(8).unwrap();
        let (epoch, strategy, members) = (Epoch(1), Strategy::default(), members(names));
        let blueprint = Blueprint { epoch, strategy, partitions, replicas: 2, members };
        Arc::new(Ring::found(ClusterId(cluster), Wall(1), blueprint).unwrap())
    }

    fn text_of(rings: &Rings) -> String {
        rings.check().unwrap_err().text
    }

    #[test]
    fn a_chain_of_rings_that_all_follow_is_well() {
        let mut rings = Rings::default();
        let first = ring(1, &["a", "b", "c"]);
        let moving = Arc::new(first.begin(Wall(2), members(&["b", "c", "d", "e"])).unwrap());
        let settled = Arc::new(moving.settle(Wall(3)));
        assert!(moving.is_moving());
        assert!(rings.see(NodeIndex(0), 1, &first));
        assert!(!rings.see(NodeIndex(0), 1, &first), "nothing new");
        for ring in [&first, &moving, &settled] {
            rings.see(NodeIndex(1), 1, ring);
        }
        assert!(rings.see(NodeIndex(0), 1, &settled));
        assert_eq!(rings.check(), Ok(()));
        assert_eq!((rings.newest(), rings.count()), (Some(&settled), 3));
    }

    #[test]
    fn rings_that_follow_each_other_without_pause_are_reported() {
        let mut rings = Rings::default();
        let mut at = Time::ZERO;
        for number in 0..100 {
            rings.decided(at, Epoch(number));
            at = at + Duration::from_millis(50);
        }
        assert_eq!(rings.check(), Ok(()));
        (100..120).for_each(|number| rings.decided(at, Epoch(number)));
        assert!(text_of(&rings).contains("101 at last"), "{}", text_of(&rings));
    }

    #[test]
    fn a_partition_without_its_owners_is_reported() {
        let verdict = |owners: &[u64]| {
            let owners: Vec<_> = owners.iter().copied().map(Seat).collect();
            check_list(Epoch(7), PartitionId(3), &owners, 2)
        };
        assert_eq!(verdict(&[1, 2]), Ok(()));
        for owners in [&[][..], &[1], &[1, 1], &[1, 2, 3]] {
            assert!(verdict(owners).unwrap_err().text.contains("ring 7 partition 3"));
        }
    }

    #[test]
    fn more_than_seven_voters_are_reported_and_so_is_one_with_two_votes() {
        let verdict = |voters: &[u64]| {
            let voters: Vec<_> = voters.iter().copied().map(Seat).collect();
            check_voters(Epoch(7), &voters)
        };
        assert_eq!(verdict(&[1, 2, 3, 4, 5, 6, 7]), Ok(()));
        for voters in [&[][..], &[1, 1], &[1, 2, 3, 4, 5, 6, 7, 8]] {
            assert!(verdict(voters).unwrap_err().text.contains("ring 7 should have"));
        }
    }

    #[test]
    fn two_rings_of_one_epoch_are_reported() {
        let mut rings = Rings::default();
        rings.see(NodeIndex(0), 1, &ring(1, &["a", "b", "c"]));
        rings.see(NodeIndex(1), 1, &ring(1, &["a", "b", "d"]));
        assert!(text_of(&rings).contains("n1 and n2"));
    }

    #[test]
    fn a_node_that_goes_back_is_reported_unless_it_has_started_again() {
        let first = ring(1, &["a", "b", "c"]);
        let second = Arc::new(first.hold(Wall(2), true));
        let seen = |starts: [u32; 2]| {
            let mut rings = Rings::default();
            rings.see(NodeIndex(0), starts[0], &second);
            rings.see(NodeIndex(0), starts[1], &first);
            rings.check()
        };
        assert_eq!(seen([1, 2]), Ok(()));
        assert!(seen([1, 1]).unwrap_err().text.contains("n1 goes back to ring 1"));
    }

    #[test]
    fn rings_of_two_clusters_are_reported() {
        let mut rings = Rings::default();
        rings.see(NodeIndex(0), 1, &ring(1, &["a", "b", "c"]));
        let other = Arc::new(ring(2, &["a", "b", "c"]).hold(Wall(2), true));
        rings.see(NodeIndex(1), 1, &other);
        assert!(text_of(&rings).contains("several clusters"));
    }
}
