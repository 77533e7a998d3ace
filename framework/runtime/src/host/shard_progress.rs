//! The progress of each shard's replicas, published for readiness checks.

use std::sync::Mutex;

use peer_ring_core::id::Epoch;
use peer_ring_core::reconfiguration::node_status::Progress;
use peer_ring_core::wiring::Owned;

use crate::lock::lock;

/// The latest progress published by each shard.
#[derive(Debug)]
pub(crate) struct ShardProgress(Mutex<Vec<(Progress, Owned)>>);

impl ShardProgress {
    /// Creates empty entries for `shards` shards.
    pub fn new(shards: u8) -> Self {
        Self(Mutex::new(vec![(Progress::default(), Owned::default()); shards.into()]))
    }

    /// Publishes a shard's progress and its counts of owned partitions.
    pub fn show(&self, shard: u8, progress: Progress, owned: Owned) {
        let mut shards = lock(&self.0);
        shards[usize::from(shard)] = (progress, owned);
    }

    /// The node's total progress at `epoch`. `None` unless every shard has reported for that epoch.
    pub fn at(&self, epoch: Epoch) -> Option<Progress> {
        let shards = lock(&self.0);
        let mut sum = Progress { epoch, ..Progress::default() };
        for (progress, _) in &*shards {
            if progress.epoch != epoch {
                return None;
            }
            sum.pending += progress.pending;
            sum.strays += progress.strays;
            sum.bytes += progress.bytes;
            sum.under_replicated += progress.under_replicated;
        }
        Some(sum)
    }

    /// The number of partitions for which the node holds hints.
    pub fn hinted(&self) -> u32 {
        let shards = lock(&self.0);
        shards.iter().map(|(_, owned)| owned.hinted).sum()
    }

    /// Whether the node owns partitions and has the data for all of them. Partitions that it gains
    /// in a moving ring may still be in transfer.
    pub fn serves(&self) -> bool {
        let shards = lock(&self.0);
        shards.iter().all(|(_, owned)| owned.recovering == 0)
            && shards.iter().any(|(_, owned)| owned.caught_up > 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_as_far_as_all_its_shards_under_one_ring() {
        let shards = ShardProgress::new(2);
        let progress =
            |epoch, pending| Progress { epoch: Epoch(epoch), pending, ..Progress::default() };
        let owned = Owned::default();
        shards.show(0, progress(1, 2), owned);
        assert_eq!(shards.at(Epoch(1)), None, "the other has said nothing");
        shards.show(1, progress(1, 3), owned);
        assert_eq!(shards.at(Epoch(1)), Some(progress(1, 5)));
        shards.show(0, progress(2, 0), owned);
        assert_eq!(shards.at(Epoch(2)), None, "the other is behind");
    }

    #[test]
    fn what_each_shard_knows_to_be_under_replicated_is_the_nodes() {
        let shards = ShardProgress::new(2);
        for (shard, under_replicated) in [(0, 2), (1, 3)] {
            let progress = Progress { under_replicated, ..Progress::default() };
            shards.show(shard, progress, Owned::default());
        }
        assert_eq!(shards.at(Epoch::NONE).unwrap().under_replicated, 5);
    }

    #[test]
    fn a_node_serves_while_it_has_the_data_of_all_that_it_owns() {
        let shards = ShardProgress::new(2);
        assert!(!shards.serves(), "it owns nothing");
        let progress = Progress { pending: 2, ..Progress::default() };
        shards.show(0, progress, Owned { caught_up: 3, recovering: 0, hinted: 0 });
        assert!(shards.serves(), "what it is to own is no matter");
        shards.show(1, progress, Owned { caught_up: 0, recovering: 1, hinted: 0 });
        assert!(!shards.serves());
    }
}
