//! Consistent hashing with virtual nodes, as in Dynamo (DeCandia et al. 2007, section 4.2).
//!
//! Every member puts 64 tokens per unit of weight on the circle of positions, at the hashes of its
//! seat and the token's number. A partition goes to the members with the next tokens, starting from
//! the *middle* of its slice. Most of its keys therefore have the owners that they would have
//! without partitions. Its list is the distinct members in the order of that walk, skipping those
//! that zones forbid.
//!
//! Tokens cost memory and time, and weights are arbitrary. If the heaviest member would have more
//! than 4,096 tokens, all members get proportionally fewer, but at least one.
//!
//! The ring is independent of its history: a member that leaves and rejoins gets its partitions
//! back. Guarantee: without zones and with no weight above 64, only the partitions that a joining
//! member takes or a leaving member owned are copied. Balance is statistical: a member that should
//! own `m` partitions owns about `m`, plus or minus the square root of `m + m² / tokens`.

use xxhash_rust::xxh3::xxh3_64;

use crate::key::Partitions;
use crate::ring::list::list;
use crate::ring::terms::{Candidate, Terms};

/// Tokens for each unit of weight.
pub const TOKENS_PER_WEIGHT: u64 = 64;
/// The maximum number of tokens per member.
pub const TOKENS_MAX: u64 = 4_096;

/// The preference lists, `width` candidates for each partition in order.
pub(super) fn place(terms: &Terms, partitions: Partitions, width: usize) -> Vec<usize> {
    let circle = circle(&terms.candidates);
    let lists = partitions.iter().map(|partition| {
        let middle = partitions.middle(partition).position();
        let next = circle.partition_point(|&(token, _)| token < middle);
        let order = walk(&circle, next, terms.candidates.len());
        list(terms, &order, width)
    });
    lists.flatten().collect()
}

/// All tokens in the order of their positions, each with the candidate it belongs to.
fn circle(candidates: &[Candidate]) -> Vec<(u64, usize)> {
    let heaviest = candidates.iter().map(|candidate| candidate.weight).max().unwrap_or(1);
    let tokens = candidates.iter().enumerate().flat_map(|(at, candidate)| {
        let count = tokens_of(candidate.weight, heaviest);
        (0..count).map(move |number| (token(candidate, number), at))
    });
    let mut circle: Vec<_> = tokens.collect();
    circle.sort_unstable();
    circle
}

/// The number of tokens for `weight`, given the `heaviest` weight of any member.
fn tokens_of(weight: u32, heaviest: u32) -> u64 {
    let (weight, heaviest) = (u64::from(weight), u64::from(heaviest));
    if heaviest * TOKENS_PER_WEIGHT <= TOKENS_MAX {
        return weight * TOKENS_PER_WEIGHT;
    }
    (weight * TOKENS_MAX / heaviest).max(1)
}

fn token(candidate: &Candidate, number: u64) -> u64 {
    let mut bytes = [0; 16];
    bytes[..8].copy_from_slice(&candidate.seat.0.to_le_bytes());
    bytes[8..].copy_from_slice(&number.to_le_bytes());
    xxh3_64(&bytes)
}

/// The candidates in the order in which a walk from token number `next` first meets them.
fn walk(circle: &[(u64, usize)], next: usize, candidates: usize) -> Vec<usize> {
    let mut is_met = vec![false; candidates];
    let mut order = Vec::with_capacity(candidates);
    let (before, after) = circle.split_at(next);
    for &(_, candidate) in after.iter().chain(before) {
        if !is_met[candidate] {
            is_met[candidate] = true;
            order.push(candidate);
        }
        if order.len() == candidates {
            break;
        }
    }
    order
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_follow_weights_and_are_bounded() {
        assert_eq!(tokens_of(1, 1), 64);
        assert_eq!(tokens_of(3, 64), 192);
        assert_eq!(tokens_of(1_000, 1_000), TOKENS_MAX);
        assert_eq!(tokens_of(250, 1_000), TOKENS_MAX / 4);
        assert_eq!(tokens_of(1, u32::MAX), 1);
    }

    #[test]
    fn a_walk_goes_round_the_circle_and_meets_everyone_once() {
        let circle = [(10, 0), (20, 1), (30, 0), (40, 2)];
        assert_eq!(walk(&circle, 2, 3), [0, 2, 1]);
        assert_eq!(walk(&circle, 4, 3), [0, 1, 2]);
    }
}
