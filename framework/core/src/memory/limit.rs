//! The limit on the memory that a shard's records take.
//!
//! At the limit, replicas refuse commands that would add data. Reads, deletes and overwrites that
//! are no larger continue. Copies of writes that other owners have accepted may use a reserve beyond
//! the limit, since owners do not fill up at the same moment.
//!
//! Caches evict keys earlier, at three quarters of the limit. The rest is for the tombstones of those
//! keys.
//!
//! The images of checkpoints take no room from records. They may take a quarter of the limit beyond it.

use crate::id::PartitionId;
use crate::reconfiguration::node_status::Capacity;
use crate::replica::{Pressure, ReplicaStore, Room};

/// The reserve is the limit divided by this.
const RESERVE_DIVISOR: u64 = 10;

/// Caches keep records with a value, and all records, below these percentages of the limit.
const LIVE_PERCENT_MAX: u64 = 75;
const ALL_PERCENT_MAX: u64 = 95;
/// Tombstones are many when they take more than this percentage of the limit, or of the records and at least so many bytes.
/// The memory of deleted values is of no use to tombstones, which are smaller. So a mass delete adds to the node's memory.
const TOMBSTONES_PERCENT_MANY: u64 = 5;
const TOMBSTONE_BYTES_MANY_MIN: u64 = 8 << 20;
/// Above this percentage, or so many bytes, they are collected without the owners that are down.
const TOMBSTONES_PERCENT_TOO_MANY: u64 = 8;
const TOMBSTONE_BYTES_TOO_MANY: u64 = 256 << 20;
/// Records and images stay below this percentage of the limit.
const WITH_IMAGES_PERCENT_MAX: u64 = 125;

/// The memory that each replica uses, and the limit on the sum.
pub(super) struct MemoryUse {
    pub bytes_max: u64,
    hint_bytes_max: u64,
    sum: Share,
    by_partition: Vec<Share>,
}

#[derive(Clone, Copy, Default)]
struct Share {
    bytes: u64,
    /// The part of those that collection is sure to free.
    dead_bytes: u64,
    /// The memory that hints take.
    hint_bytes: u64,
    /// The memory that images take, besides `bytes`.
    image_bytes: u64,
}

impl MemoryUse {
    /// No records, and no limit but that on hints.
    pub fn new(partitions: usize, hint_bytes_max: u64) -> Self {
        Self {
            bytes_max: u64::MAX,
            hint_bytes_max,
            sum: Share::default(),
            by_partition: vec![Share::default(); partitions],
        }
    }

    /// Forgets all replicas, for so many new ones.
    pub fn repartition(&mut self, partitions: usize) {
        (self.sum, self.by_partition) = (Share::default(), vec![Share::default(); partitions]);
    }

    /// Updates the use of one replica. Its values are left out if a cache bounds them. Returns whether the tombstones have
    /// just become [too many](Self::has_too_many_tombstones).
    #[inline]
    pub fn count(&mut self, partition: PartitionId, store: &ReplicaStore, has_cache: bool) -> bool {
        let stats = store.stats();
        let bytes = stats.memory_bytes() - if has_cache { stats.cached_bytes } else { 0 };
        let (dead_bytes, hint_bytes) = (stats.tombstone_bytes(), stats.hint_bytes);
        let share = &mut self.by_partition[usize::from(partition.0)];
        let image_bytes = store.checkpoint_bytes();
        let before = std::mem::replace(share, Share { bytes, dead_bytes, hint_bytes, image_bytes });
        self.sum.image_bytes = self.sum.image_bytes + image_bytes - before.image_bytes;
        self.sum.bytes = self.sum.bytes + bytes - before.bytes;
        self.sum.dead_bytes = self.sum.dead_bytes + dead_bytes - before.dead_bytes;
        self.sum.hint_bytes = self.sum.hint_bytes + hint_bytes - before.hint_bytes;
        dead_bytes > before.dead_bytes
            && self.has_too_many_tombstones()
            && self.sum.dead_bytes + before.dead_bytes - dead_bytes <= self.tombstone_bytes_max()
    }

    /// Whether collection can no longer wait for an owner that is down.
    pub fn has_too_many_tombstones(&self) -> bool {
        self.sum.dead_bytes > self.tombstone_bytes_max()
    }

    fn tombstone_bytes_max(&self) -> u64 {
        self.part(TOMBSTONES_PERCENT_TOO_MANY).min(TOMBSTONE_BYTES_TOO_MANY)
    }

    /// The memory of the records that stay, of which caches hold `evictable` bytes. Values take `value_bytes` besides.
    pub fn capacity(&self, evictable: u64, value_bytes: u64) -> Capacity {
        let max = Some(self.bytes_max).filter(|it| *it != u64::MAX);
        Capacity {
            used: (self.sum.bytes - self.sum.dead_bytes).saturating_sub(evictable),
            max: max.map(|it| it.saturating_sub(value_bytes)),
        }
    }

    /// What replicas may add, while the cache holds so many bytes.
    #[inline]
    pub fn pressure(&self, cached_bytes: u64) -> Pressure {
        let are_hints_full = self.sum.hint_bytes >= self.hint_bytes_max;
        let many = (self.sum.bytes / 100 * TOMBSTONES_PERCENT_MANY).max(TOMBSTONE_BYTES_MANY_MIN);
        let has_many_tombstones =
            self.sum.dead_bytes > many.min(self.part(TOMBSTONES_PERCENT_MANY));
        let all = self.sum.bytes + self.sum.image_bytes + cached_bytes;
        let has_room_for_images = all / WITH_IMAGES_PERCENT_MAX <= self.bytes_max / 100;
        Pressure {
            room: self.room(cached_bytes),
            are_hints_full,
            has_many_tombstones,
            has_room_for_images,
        }
    }

    /// The bytes that caches must evict.
    pub fn excess(&self, cached_bytes: u64) -> u64 {
        let all = self.sum.bytes + cached_bytes;
        let live = (all - self.sum.dead_bytes).saturating_sub(self.part(LIVE_PERCENT_MAX));
        live.max(all.saturating_sub(self.part(ALL_PERCENT_MAX)))
    }

    /// The bytes of all records, without the values that a cache bounds.
    #[inline]
    pub fn bytes(&self) -> u64 {
        self.sum.bytes
    }

    pub fn part(&self, percent: u64) -> u64 {
        self.bytes_max / 100 * percent
    }

    #[inline]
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
