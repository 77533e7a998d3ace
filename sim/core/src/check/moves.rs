//! A membership change copies no more than necessary, and an eviction does no harm.
//!
//! Members of equal weight own equal shares, to within one partition. A joining member receives its
//! share, and a leaving member's share moves to others. Any further copying is wasted, and delays
//! clients.

use std::collections::{BTreeMap, BTreeSet};

use peer_ring_core::id::{PartitionId, Seat};
use peer_ring_core::ring::{Ring, Strategy, Tenure};

use crate::check::Violation;

/// The name of this checker.
pub const NAME: &str = "moves";

/// The number of extra copies allowed for every eight partitions. A member that needs more partitions may already own all that
/// are given away. It then gets a different partition from another member, which takes one of those
/// instead.
const CHAINS_MAX: usize = 2;

/// Checks that `next` moves as little as possible.
///
/// # Errors
/// The actual and the necessary number of copies.
pub fn check(before: &Ring, next: &Ring) -> Result<(), Violation> {
    let begins = next.is_moving() && !before.is_moving();
    if !begins || before.goal().is_some() || next.strategy() != Strategy::default() {
        return Ok(());
    }
    let (mut had, mut has) = (Placement::new(), Placement::new());
    for partition in next.partitions().iter() {
        let owners = before.owners(partition, before.replicas());
        let targets = next.targets(partition, next.target_replicas()).unwrap_or(owners);
        had.extend(owners.iter().map(|seat| (*seat, partition)));
        has.extend(targets.iter().map(|seat| (*seat, partition)));
    }
    let stays = next.members().iter().filter(|member| member.tenure != Tenure::Leaving);
    let members: Vec<_> = stays.map(|member| member.seat()).collect();
    let (copies, fewest) = (has.difference(&had).count(), fewest(&had, has.len(), &members));
    if copies <= fewest + CHAINS_MAX * (next.partitions().count() as usize).div_ceil(8) {
        return Ok(());
    }
    let text = format!("ring {} makes {copies} copies, where {fewest} would do", next.epoch());
    Err(Violation::new(NAME, text))
}

/// Who owns what.
type Placement = BTreeSet<(Seat, PartitionId)>;

/// The fewest copies needed to spread `places` evenly over `members`, to within one.
fn fewest(had: &Placement, places: usize, members: &[Seat]) -> usize {
    let mut owned: BTreeMap<Seat, usize> = members.iter().map(|seat| (*seat, 0)).collect();
    for (seat, _) in had {
        if let Some(count) = owned.get_mut(seat) {
            *count += 1;
        }
    }
    let (share, left_over) = (places / members.len(), places % members.len());
    let lacking: usize = owned.values().map(|count| share.saturating_sub(*count)).sum();
    let have_more = owned.values().filter(|count| **count > share).count();
    lacking + left_over.saturating_sub(have_more)
}

/// Checks that the eviction of these members by `next` does no harm: it takes no more owners from a
/// partition than that may lose, and leaves as many owners as each record is to have, unless the ring `may_shrink`.
///
/// # Errors
/// The harm that it does.
pub fn check_eviction(
    before: &Ring,
    next: &Ring,
    evicted: &[Seat],
    may_shrink: bool,
) -> Result<(), Violation> {
    if evicted.is_empty() {
        return Ok(());
    }
    for partition in before.partitions().iter() {
        let owners = before.owners(partition, before.replicas());
        let lost = owners.iter().filter(|seat| evicted.contains(seat)).count();
        if lost * 2 > owners.len() {
            let text = format!(
                "ring {} leaves out {lost} of the {} owners of partition {partition}",
                next.epoch(),
                owners.len()
            );
            return Err(Violation::new(NAME, text));
        }
    }
    let owners = |ring: &Ring, without| {
        ring.members().iter().filter(|it| it.weight > 0 && it.tenure != without).count()
    };
    let (had, left) = (owners(before, Tenure::Joining), owners(next, Tenure::Leaving));
    let wanted = had.min(before.replicas_min().into());
    if left >= wanted || may_shrink {
        return Ok(());
    }
    let text =
        format!("ring {} evicts down to {left} owners, where {wanted} are wanted", next.epoch());
    Err(Violation::new(NAME, text))
}

#[cfg(test)]
mod tests {
    use peer_ring_core::actor::Wall;
    use peer_ring_core::id::{ClusterId, Epoch, NodeName};
    use peer_ring_core::key::Partitions;
    use peer_ring_core::ring::{Blueprint, Member};

    use super::*;

    #[test]
    fn no_more_than_the_shares_of_those_who_have_less_must_be_copied() {
        let had = |of: &[(u64, u16)]| -> Placement {
            of.iter().map(|(seat, partition)| (Seat(*seat), PartitionId(*partition))).collect()
        };
        let [one, two, three] = [1, 2, 3].map(Seat);
        let had = had(&[(1, 0), (1, 1), (1, 2), (2, 3), (2, 4)]);
        assert_eq!(fewest(&had, 5, &[one, two]), 0);
        assert_eq!(fewest(&had, 5, &[one, two, three]), 1, "who comes has its share");
        assert_eq!(fewest(&had, 5, &[two, three]), 3, "and so have others what one had that goes");
    }

    #[test]
    fn an_eviction_that_does_harm_is_reported() {
        let verdict = |members: usize, replicas, evicted: usize| {
            let name = |at| NodeName::new(&format!("n{at}")).unwrap();
            let members = Vec::from_iter((0..members).map(name).map(Member::new));
            let (strategy, partitions) = (Strategy::default(), Partitions::new(64).unwrap());
            let blueprint = Blueprint {
                epoch: Epoch(1),
                strategy,
                partitions,
                replicas,
                members: members.clone(),
            };
            let before = Ring::found(ClusterId(1), Wall(1), blueprint).unwrap();
            let next = before.begin(Wall(2), members[evicted..].to_vec()).unwrap();
            let evicted = Vec::from_iter(members[..evicted].iter().map(Member::seat));
            check_eviction(&before, &next, &evicted, false).map_err(|violation| violation.text)
        };
        assert_eq!((verdict(4, 3, 1), verdict(7, 5, 2)), (Ok(()), Ok(())));
        assert!(verdict(5, 3, 2).unwrap_err().contains("leaves out 2 of the 3 owners"));
        assert!(verdict(3, 3, 1).unwrap_err().contains("evicts down to 2 owners"));
    }
}
