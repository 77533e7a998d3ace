//! Shards dealt to members in turn, like cards.
//!
//! Here the partitions are the shards, and their number need not be a power of two. The primaries
//! of all shards are dealt first, then all second owners, and so on. Each goes to the member with
//! the fewest for its weight, with ties broken by name. If the number of equal members is shards
//! times owners, member `i` owns only shard `i mod shards`. With any number, the primary of shard
//! `s` is member `s mod members`. The fallbacks follow the last owner in name order.
//!
//! A key's shard is its position scaled to the number of shards, not a remainder. This is equally
//! even, and keeps each shard a contiguous range of positions, which scans need.
//!
//! Guarantee: without zones, seats of equal weight differ by at most two partitions. A membership
//! change deals again and moves nearly everything. The strategy suits clusters whose members rarely
//! change and whose operators want to compute ownership by hand.

use std::collections::BTreeSet;

use crate::ring::balanced::share::Call;
use crate::ring::list::list;
use crate::ring::terms::Terms;

/// The preference lists, `width` candidates for each partition in order.
pub(super) fn place(terms: &Terms, width: usize) -> Vec<usize> {
    let owners = deal(terms);
    let count = terms.candidates.len();
    let lists = owners.into_iter().map(|mut order| {
        let last = order[order.len() - 1];
        let next = (1..count).map(|step| (last + step) % count);
        let rest: Vec<_> = next.filter(|candidate| !order.contains(candidate)).collect();
        order.extend(rest);
        list(terms, &order, width)
    });
    lists.flatten().collect()
}

/// The owners of each partition in the order in which they were dealt.
fn deal(terms: &Terms) -> Vec<Vec<usize>> {
    let mut owners = vec![Vec::with_capacity(terms.replicas); terms.partitions];
    let mut owned = vec![0; terms.candidates.len()];
    let turn = |owned: &[usize], candidate: usize| {
        (Call::for_next(owned[candidate], terms.candidates[candidate].weight), candidate)
    };
    let mut turns: BTreeSet<_> = (0..owned.len()).map(|at| turn(&owned, at)).collect();
    for _ in 0..terms.replicas {
        for owners in &mut owners {
            let mut in_turn = turns.iter().map(|&(_, candidate)| candidate);
            let next = in_turn.find(|&candidate| terms.may_join(owners, candidate));
            let next = next.expect("the spreads allow as many owners as a partition has");
            turns.remove(&turn(&owned, next));
            owned[next] += 1;
            turns.insert(turn(&owned, next));
            owners.push(next);
        }
    }
    owners
}
