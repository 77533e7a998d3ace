//! The default strategy: rendezvous with bounded loads, staying as close as possible to the
//! previous ring.
//!
//! *Rendezvous* hashing (Thaler & Ravishankar 1998): hash a partition together with each seat, call
//! the result their distance, and let the nearest seats own the partition. Every node can compute
//! this independently. When a seat leaves, the next nearest seats fill the gaps and nothing else
//! moves. The weakness is variance: some seats get 50% more partitions than others.
//!
//! *Bounded loads* (Mirrokni, Thorup & Zadimoghaddam 2018): give each seat a capacity, and skip
//! seats that are full. The paper leaves spare capacity, so a seat with room is always available.
//! Here capacities are exact *shares*, so the last partitions may find room only at seats that are
//! not allowed to take them. Partitions are then passed along a chain until one fits, as in a
//! maximum flow.
//!
//! The lists are built in these steps, one file each:
//!
//! 1. `terms`, shared by all strategies: the eligible members, and each zone's minimum and maximum
//!    number of owners per partition.
//! 2. `share`: how many partitions each seat should own, in proportion to its weight.
//! 3. `claim`: previous owners stay; vacancies go to the nearest seat that is below its share.
//! 4. `level`: seats above their share pass partitions to seats below, along a `chain` if needed.
//! 5. `primary`: one of each partition's owners becomes its primary, again by weights.
//! 6. here: the list is the primary, then the other owners by distance, then the fallbacks by
//!    distance. The first fallback is the nearest seat in a zone with the fewest owners.
//!
//! Guarantees, in order of priority:
//!
//! - **Lists.** They contain distinct seats of members with a nonzero weight. They depend only on
//!   the members, their weights and zones, and the previous ring.
//! - **Zones.** Owners are spread as evenly as zone sizes allow, in distinct zones if there are
//!   enough. A member without a zone is a zone of its own. The only member of a zone may therefore
//!   own far more than its weight implies.
//! - **Shares.** No seat could give a partition to another and leave both nearer to their weights
//!   (`(2a - 1) / weight <= (2b + 1) / weight` for any two that own `a` and `b`), unless zones
//!   forbid it or the other owns every partition already. So seats of one weight differ by one
//!   partition at most, in one zone always, and everywhere when no zone is at its limit.
//! - **Primaries.** The same holds for primary roles, as far as ownership allows: no chain of
//!   transfers could bring two seats closer. Without zones, seats of equal weight differ by at most
//!   one primary role, and zones seldom prevent this.
//! - **Moves.** Almost always the fewest copies that meet the shares: in 960,000 random changes of
//!   64 partitions, one in 3,000 copied more, and never by more than 8. With equal weights and no
//!   zones, a join copies only the new member's share, and a leave copies only that member's
//!   partitions. Changing a primary moves no data, so primaries change more freely.

mod chain;
mod claim;
#[cfg(test)]
pub(super) mod laws;
mod level;
mod primary;
pub(super) mod share;
#[cfg(test)]
mod tests;

use crate::ring::terms::Terms;

/// The preference lists, `width` candidates for each partition in order.
pub(super) fn place(terms: &Terms, width: usize) -> Vec<usize> {
    let shares = share::shares(terms);
    let owners = claim::owners(terms, &shares);
    let primaries = primary::primaries(terms, &owners);
    let mut lists = Vec::with_capacity(width * terms.partitions);
    for (partition, (owners, primary)) in owners.into_iter().zip(primaries).enumerate() {
        lists.extend(in_order(terms, partition, owners, primary, width));
    }
    lists
}

/// The owners and fallbacks of one partition.
fn in_order(
    terms: &Terms,
    partition: usize,
    mut owners: Vec<usize>,
    primary: usize,
    width: usize,
) -> Vec<usize> {
    owners.sort_by_key(|&owner| (owner != primary, terms.distance(owner, partition)));
    let outside = (0..terms.candidates.len()).filter(|candidate| !owners.contains(candidate));
    let mut others: Vec<_> = outside.map(|other| terms.distance(other, partition)).collect();
    let apart = |&(distance, other): &(u64, usize)| {
        (terms.crowd(&owners, terms.zone(other)), distance, other)
    };
    let first = others.iter().copied().min_by_key(apart);
    let rank = |other: &(u64, usize)| (Some(*other) != first, *other);
    let room = width - owners.len();
    if room < others.len() {
        others.select_nth_unstable_by_key(room, rank);
        others.truncate(room);
    }
    others.sort_unstable_by_key(rank);
    owners.extend(others.into_iter().map(|(_, other)| other));
    owners
}
