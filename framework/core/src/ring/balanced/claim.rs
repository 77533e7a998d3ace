//! Chooses each partition's owners: keeps previous ones, fills vacancies by rendezvous, then levels
//! to the shares.

use crate::ring::balanced::chain::Link;
use crate::ring::balanced::level;
use crate::ring::terms::Terms;

/// The owners of each partition, unordered. Every candidate owns exactly its share, and every
/// partition meets the zone constraints.
pub(super) fn owners(terms: &Terms, shares: &[usize]) -> Vec<Vec<usize>> {
    let mut claims = Claims {
        terms,
        shares,
        owners: vec![Vec::with_capacity(terms.replicas); terms.partitions],
        owned: vec![Vec::new(); shares.len()],
    };
    claims.keep();
    claims.fill();
    level::level(&mut claims);
    claims.owners
}

/// A placement in progress.
pub(super) struct Claims<'a> {
    pub terms: &'a Terms,
    /// By candidate: how many partitions it shall own.
    pub shares: &'a [usize],
    /// By partition.
    pub owners: Vec<Vec<usize>>,
    /// By candidate: the partitions that it owns.
    pub owned: Vec<Vec<usize>>,
}

impl Claims<'_> {
    pub fn is_short(&self, candidate: usize) -> bool {
        self.owned[candidate].len() < self.shares[candidate]
    }

    /// Whether `candidate` owned `partition` in the ring before, so that it has its data.
    pub fn has_data(&self, candidate: usize, partition: usize) -> bool {
        self.terms.past[partition].contains(&candidate)
    }

    /// Whether the zones and the other owners allow the transfer.
    pub fn may_pass(&self, link: Link) -> bool {
        self.terms.may_replace(&self.owners[link.partition], link.giver, link.taker)
    }

    /// Whether the transfer adds no copy: the giver does not have the data yet, or the taker does.
    pub fn is_free(&self, link: Link) -> bool {
        !self.has_data(link.giver, link.partition) || self.has_data(link.taker, link.partition)
    }

    /// Keeps every previous owner, unless zones or a lower replica count forbid it. Owners below
    /// their share have priority. Any surplus is levelled later.
    fn keep(&mut self) {
        let terms = self.terms;
        for is_last_call in [false, true] {
            for (partition, past) in terms.past.iter().enumerate() {
                for &owner in past {
                    let may_stay = is_last_call || self.is_short(owner);
                    if may_stay && terms.may_join(&self.owners[partition], owner) {
                        self.give(partition, owner);
                    }
                }
            }
        }
    }

    /// Bounded rendezvous: a vacancy goes to the nearest eligible candidate below its share, or
    /// else to the nearest eligible candidate.
    fn fill(&mut self) {
        for partition in 0..self.terms.partitions {
            if self.owners[partition].len() == self.terms.replicas {
                continue;
            }
            let distance = |candidate| self.terms.distance(candidate, partition);
            let distances: Vec<_> = (0..self.shares.len()).map(distance).collect();
            while self.owners[partition].len() < self.terms.replicas {
                let owner = self.nearest(partition, &distances);
                self.give(partition, owner);
            }
        }
    }

    fn nearest(&self, partition: usize, distances: &[(u64, usize)]) -> usize {
        let owners = &self.owners[partition];
        let mut best = None;
        for &(distance, candidate) in distances {
            let call = (!self.is_short(candidate), distance, candidate);
            if best.is_none_or(|best| call < best) && self.terms.may_join(owners, candidate) {
                best = Some(call);
            }
        }
        best.expect("the spreads allow as many owners as a partition has").2
    }

    fn give(&mut self, partition: usize, owner: usize) {
        self.owners[partition].push(owner);
        self.owned[owner].push(partition);
    }
}
