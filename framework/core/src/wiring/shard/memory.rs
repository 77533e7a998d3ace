//! The limit on the memory that a shard's records take.
//!
//! At the limit, replicas refuse commands that would add data. Reads, deletes and overwrites that
//! are no larger continue. Copies of writes that other owners have accepted may use a reserve beyond
//! the limit, since owners do not fill up at the same moment.

use crate::id::PartitionId;
use crate::replica::{ReplicaStore, Room, TableStats};

/// The reserve is the limit divided by this.
const RESERVE_DIVISOR: u64 = 10;

/// The memory that each replica uses, and the limit on the sum.
pub(super) struct MemoryUse {
    pub bytes_max: u64,
    sum: Share,
    by_partition: Vec<Share>,
}

#[derive(Clone, Copy, Default)]
struct Share {
    bytes: u64,
    /// The part of those that collection is sure to free.
    dead_bytes: u64,
}

impl MemoryUse {
    /// No records, and no limit.
    pub fn new(partitions: usize) -> Self {
        Self {
            bytes_max: u64::MAX,
            sum: Share::default(),
            by_partition: vec![Share::default(); partitions],
        }
    }

    /// Updates the use of one replica. Its values are left out if a cache bounds them.
    pub fn count(&mut self, partition: PartitionId, store: &ReplicaStore, has_cache: bool) {
        let stats = store.table().stats();
        let bytes = stats.memory_bytes() - if has_cache { stats.cached_bytes } else { 0 };
        let dead_bytes =
            TableStats { tombstones: stats.tombstones, ..TableStats::default() }.memory_bytes();
        let share = &mut self.by_partition[usize::from(partition.0)];
        let before = std::mem::replace(share, Share { bytes, dead_bytes });
        self.sum.bytes = self.sum.bytes + bytes - before.bytes;
        self.sum.dead_bytes = self.sum.dead_bytes + dead_bytes - before.dead_bytes;
    }

    /// What replicas may add, while the cache holds so many bytes.
    pub fn room(&self, cached_bytes: u64) -> Room {
        // Tombstones go only when a replica has all copies, so they must not keep those out.
        let reserve = self.bytes_max / RESERVE_DIVISOR + self.sum.dead_bytes;
        match (self.sum.bytes + cached_bytes).checked_sub(self.bytes_max) {
            None => Room::Free,
            Some(excess) if excess < reserve => Room::Reserve,
            Some(_) => Room::Full,
        }
    }
}
