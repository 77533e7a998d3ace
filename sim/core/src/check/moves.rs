//! A membership change copies no more than necessary, and evicts no more members at once than may
//! be lost.
//!
//! Members of equal weight own equal shares, to within one partition. A joining member receives its
//! share, and a leaving member's share moves to others. Any further copying is wasted, and delays
//! clients.

use std::collections::{BTreeMap, BTreeSet};

use peer_ring_core::id::{Epoch, PartitionId, Seat};
use peer_ring_core::ring::{Ring, Strategy, Tenure};

use crate::check::Violation;
use crate::story::nodes;
use crate::world::NodeIndex;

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

/// Checks that no more owners are evicted at once than a partition with the given replica count may
/// lose copies.
///
/// # Errors
/// The evicted members, if there are too many.
pub fn check_evicted(
    epoch: Epoch,
    evicted: &[NodeIndex],
    replicas: usize,
) -> Result<(), Violation> {
    let most = (replicas - (replicas / 2 + 1)).max(1);
    if evicted.len() <= most {
        return Ok(());
    }
    let evicted = nodes(evicted);
    let text = format!("ring {epoch} leaves out {evicted} at once, where {most} may be");
    Err(Violation::new(NAME, text))
}

#[cfg(test)]
mod tests {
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
    fn more_evicted_at_once_than_may_be_lost_are_reported() {
        let verdict = |evicted: &[u8], replicas| {
            let evicted: Vec<_> = evicted.iter().copied().map(NodeIndex).collect();
            check_evicted(Epoch(7), &evicted, replicas)
        };
        assert_eq!((verdict(&[1], 2), verdict(&[1, 2], 5)), (Ok(()), Ok(())));
        assert!(verdict(&[1, 2], 3).unwrap_err().text.starts_with("ring 7 leaves out"));
    }
}
