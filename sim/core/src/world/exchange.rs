//! What checkers need to know of the exchange, and of the collection of tombstones.

use peer_ring_core::id::PartitionId;
use peer_ring_core::replica::{TableStats, Watermark};
use peer_ring_core::wiring::Shard;
use peer_ring_proto::WireVersion;

use crate::world::{NodeIndex, World};

impl World {
    /// Whether the exchange is on, and all nodes that are up speak a wire version that has it.
    #[must_use]
    pub fn exchanges(&self) -> bool {
        let mut lives = self.nodes.iter().filter_map(|node| node.life.as_ref());
        !self.cluster.transfers.exchange_every.is_zero()
            && lives.all(|life| life.wire.max >= WireVersion::V3.number())
    }

    /// The highest watermark up to which an owner has ever collected the tombstones of `partition`.
    #[must_use]
    pub fn collected(&self, partition: PartitionId) -> Watermark {
        let replicas = self.up().filter_map(|node| self.replica(node, partition));
        let earlier = self.collected.get(&partition).copied().unwrap_or_default();
        replicas.map(|replica| replica.watermarks().collected).fold(earlier, Watermark::max)
    }

    /// Notes the watermarks of `node`, which may lose them in a crash or with its partitions.
    pub(super) fn note_collected(&mut self, node: NodeIndex) {
        let shards = self.nodes[node.at()].life.iter().flat_map(|life| &life.shards);
        for (partition, replica) in shards.flat_map(Shard::replicas) {
            let collected = self.collected.entry(partition).or_default();
            *collected = replica.watermarks().collected.max(*collected);
        }
    }

    /// The combined statistics of a node's tables.
    #[must_use]
    pub fn stats(&self, node: NodeIndex) -> TableStats {
        let mut sum = TableStats::default();
        let shards = self.nodes[node.at()].life.iter().flat_map(|life| &life.shards);
        shards.for_each(|shard| sum.add(shard.stats()));
        sum
    }

    /// The number of values that have expired on the nodes that are up.
    pub(crate) fn expired(&self) -> u64 {
        self.up().map(|node| self.stats(node).expired).sum()
    }
}
