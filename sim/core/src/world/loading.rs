//! Evicted values: shards read them from the disk, and checkers look them up there.

use peer_ring_core::change::Registers;
use peer_ring_core::id::PartitionId;
use peer_ring_core::key::Key;
use peer_ring_core::record::Record;
use peer_ring_core::replica::ReplicaMetadata;
use peer_ring_core::storage::{Load, Loaded, MetadataKey};
use peer_ring_core::wiring::ShardIn;

use crate::topology::NodeIndex;
use crate::world::World;
use crate::world::event::{Event, NodeEvent};
use crate::world::node::Node;

impl World {
    /// The last record that `node` submitted to its disk under this table key.
    #[must_use]
    pub fn on_disk(&self, node: NodeIndex, partition: PartitionId, key: &[u8]) -> Option<&Record> {
        self.nodes[node.at()].disk.as_ref()?.record(self.shelf(partition, key), key)
    }

    /// What `node` is sure to find under this table key if its process is killed now.
    #[must_use]
    pub fn persisted(
        &self,
        node: NodeIndex,
        partition: PartitionId,
        key: &[u8],
    ) -> Option<&Record> {
        self.nodes[node.at()].disk.as_ref()?.persisted(self.shelf(partition, key), key)
    }

    /// The registers that `node` is sure to find if its process is killed now.
    #[must_use]
    pub fn persisted_registers(&self, node: NodeIndex, partition: PartitionId) -> Registers {
        self.persisted_registers_at(node, self.partitions().start(partition))
    }

    /// The same for the partition in which `node` has `key`.
    #[must_use]
    pub fn persisted_registers_at(&self, node: NodeIndex, key: Key) -> Registers {
        self.persisted_metadata(node, key).registers
    }

    pub(super) fn persisted_metadata(&self, node: NodeIndex, key: Key) -> ReplicaMetadata {
        let Node { disk, life, .. } = &self.nodes[node.at()];
        let value = |shelf, key: &[u8]| disk.as_ref()?.persisted(shelf, key)?.value.as_ref();
        let ring = life.as_ref().and_then(|life| life.shards[0].ring());
        let metadata = match ring.filter(|ring| ring.partitioning().generation > 0) {
            Some(ring) => {
                let stored = MetadataKey::of(ring, ring.partition(key));
                value(stored.disk_partition, &stored.key).and_then(|value| stored.decode(value))
            }
            None => value(self.cluster.ring.partitions.of(key), b"")
                .and_then(|it| ReplicaMetadata::decode(it)),
        };
        metadata.unwrap_or_default()
    }

    /// Where disks have the record under a table key of `partition`.
    fn shelf(&self, partition: PartitionId, key: &[u8]) -> PartitionId {
        if self.generation() == 0 {
            partition
        } else {
            self.cluster.ring.partitions.of(self.position(key))
        }
    }

    /// Whether any node waits for values from its disk.
    pub(crate) fn is_loading(&self) -> bool {
        self.nodes.iter().filter_map(|it| it.disk.as_ref()).any(|it| it.is_reading(self.now.at))
    }

    /// How many bytes of values `node` has in memory.
    #[must_use]
    pub fn cached_bytes(&self, node: NodeIndex) -> u64 {
        let shards = self.nodes[node.at()].life.iter().flat_map(|life| &life.shards);
        shards.map(|shard| shard.stats().cached_bytes).sum()
    }

    pub(super) fn load(&mut self, node: NodeIndex, index: u8, load: Load) {
        let machine = &mut self.nodes[node.at()];
        let disk = machine.disk.as_mut().expect("values are evicted where there are disks");
        let (done, loaded) = disk.load(self.now.at, load);
        let event = NodeEvent::Loaded { start: machine.starts, index, loaded };
        self.agenda.push(done, Event::Node(node, event));
    }

    pub(super) fn take_loaded(&mut self, node: NodeIndex, start: u32, index: u8, loaded: Loaded) {
        let machine = &mut self.nodes[node.at()];
        if machine.life_of(start).is_some()
            && !machine.is_held_up(|| NodeEvent::Loaded { start, index, loaded: loaded.clone() })
        {
            self.tell_shard(node, index, ShardIn::Loaded(loaded));
        }
    }
}
