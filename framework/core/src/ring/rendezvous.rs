//! Highest random weight: the seats nearest to a partition own it.
//!
//! *Rendezvous* hashing (Thaler & Ravishankar 1998), weighted by `-log(hash) / weight`
//! (Schindelhauer & Schomaker 2005), in integers. The distance depends only on the partition, the
//! seat and the seat's weight. So the ring is independent of its history: a member that leaves and
//! rejoins gets its partitions back, regardless of the order of other changes.
//!
//! Guarantee: without zones, only the partitions that a joining member takes or a leaving member
//! owned are copied. Balance is statistical: a member that should own `m` partitions owns about
//! `m`, plus or minus the square root of `m`.

use crate::ring::list::list;
use crate::ring::terms::Terms;

/// The preference lists, `width` candidates for each partition in order.
pub(super) fn place(terms: &Terms, width: usize) -> Vec<usize> {
    let lists = (0..terms.partitions).map(|partition| {
        let distance = |candidate| terms.distance(candidate, partition);
        let mut order: Vec<_> = (0..terms.candidates.len()).map(distance).collect();
        order.sort_unstable();
        let order: Vec<_> = order.into_iter().map(|(_, candidate)| candidate).collect();
        list(terms, &order, width)
    });
    lists.flatten().collect()
}
