//! What checkers need to know of the exchange, and of the collection of tombstones.

use peer_ring_core::id::{PartitionId, Seat};
use peer_ring_core::key::{Key, Partitions};
use peer_ring_core::peer::{Body, Message, Response};
use peer_ring_core::replica::{TableStats, Watermark};
use peer_ring_proto::WireVersion;

use crate::topology::NodeIndex;
use crate::world::World;

impl World {
    /// Whether some owner has a fence that is not collected yet, be there tombstones below it or not.
    pub(crate) fn is_collecting(&self) -> bool {
        self.partitions().iter().any(|partition| {
            let owners = self.owners(partition).filter_map(|it| self.replica(it, partition));
            owners.map(|it| it.watermarks()).any(|marks| marks.fence != marks.collected)
        })
    }

    /// Whether the exchange is on, and all nodes that are up speak a wire version that has it.
    #[must_use]
    pub fn exchanges(&self) -> bool {
        let mut lives = self.nodes.iter().filter_map(|node| node.life.as_ref());
        !self.cluster.transfers.exchange_every.is_zero()
            && lives.all(|life| life.wire.max >= WireVersion::V3.number())
    }

    /// Notes if `message` is a page whose collection the wire version of `from` or `to` cannot carry.
    pub(super) fn look_at_page(&mut self, from: NodeIndex, to: Seat, message: &Message) {
        if let Body::Response { response: Response::Copied { marks: Some(page), .. }, .. } =
            &message.body
            && page.marks.collected != Watermark::NONE
            && let Some(to) = self.by_seat.get(&to).copied()
        {
            let is_old =
                |node: NodeIndex| self.nodes[node.at()].wire.max < WireVersion::V3.number();
            if is_old(from) || is_old(to) {
                // A page does not name its partition, but its watermark does.
                let is_its = |it: &PartitionId| {
                    let replica = self.replica(from, *it);
                    replica.is_some_and(|it| it.watermarks().collected == page.marks.collected)
                };
                let partitions = Vec::from_iter(self.partitions().iter().filter(is_its));
                self.nodes[to.at()].missed_collections.extend(partitions);
            }
        }
    }

    /// The highest watermark up to which an owner has ever collected the tombstones at `key`.
    #[must_use]
    pub fn collected(&self, key: Key) -> Watermark {
        let replicas = self.up().filter_map(|node| self.replica_at(node, key));
        let has_key =
            |(count, partition)| Partitions::any(count).is_some_and(|it| it.of(key) == partition);
        let earlier = self.collected.iter().filter(|(at, _)| has_key(**at)).map(|(_, it)| *it);
        replicas
            .map(|replica| replica.watermarks().collected)
            .chain(earlier)
            .max()
            .unwrap_or_default()
    }

    /// As [`World::collected`], for the record under a table key of `partition`.
    #[must_use]
    pub fn collected_in(&self, partition: PartitionId, table_key: &[u8]) -> Watermark {
        let start = || self.partitions().start(partition);
        self.collected(if self.generation() == 0 { start() } else { self.position(table_key) })
    }

    /// Notes the watermarks of `node`, which may lose them in a crash or with its partitions.
    pub(super) fn note_collected(&mut self, node: NodeIndex) {
        let shards = self.nodes[node.at()].life.iter().flat_map(|life| &life.shards);
        for shard in shards {
            for (partition, replica) in shard.replicas() {
                let collected =
                    self.collected.entry((shard.partitions().count(), partition)).or_default();
                *collected = replica.watermarks().collected.max(*collected);
            }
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
