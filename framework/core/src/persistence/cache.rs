//! The bound on the values that a shard has in memory.
//!
//! Keys and versions stay in memory, so writing, deleting, listing and comparing never wait for a
//! disk read. A value may be evicted as soon as its persist order is issued, since a load runs
//! after all earlier orders. A value that a request waits for is **pinned** until the request is
//! done, so every request completes, however small the bound is.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;

use crate::actor::Instant;
use crate::id::PartitionId;
use crate::replica::ReplicaStore;
use crate::storage::Change;

/// A disk is behind when a persist order has waited this long and the backlog exceeds the cache
/// size.
const BEHIND_AFTER: Duration = Duration::from_secs(1);

/// The memory used by the values of a shard's replicas, and its limit.
pub(super) struct Cache {
    bytes_max: u64,
    bytes: u64,
    /// By partition.
    shares: Vec<Share>,
    /// The partition whose values are evicted next.
    hand: usize,
    /// Pending persist orders, oldest first. Their values use memory even if evicted.
    backlog: VecDeque<Ordered>,
    backlog_bytes: u64,
}

#[derive(Clone, Default)]
struct Share {
    bytes: u64,
    /// How many requests wait for each key.
    pins: BTreeMap<Bytes, usize>,
    /// Whether only pinned values were left of it, and it has not changed since. A search of those at each turn would
    /// hold up the very loads that release them.
    is_all_pinned: bool,
}

struct Ordered {
    number: u64,
    at: Instant,
    bytes: u64,
}

impl Cache {
    pub fn new(bytes_max: u64, partitions: usize) -> Self {
        let shares = vec![Share::default(); partitions];
        Self { bytes_max, bytes: 0, shares, hand: 0, backlog: VecDeque::new(), backlog_bytes: 0 }
    }

    /// Forgets all replicas, for so many new ones.
    pub fn repartition(&mut self, partitions: usize) {
        (self.shares, self.bytes, self.hand) = (vec![Share::default(); partitions], 0, 0);
    }

    /// Updates a replica's memory usage.
    pub fn count(&mut self, partition: PartitionId, store: &ReplicaStore) {
        self.count_at(partition.0.into(), store);
    }

    /// The bytes of the values in memory.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    fn count_at(&mut self, at: usize, store: &ReplicaStore) {
        let bytes = store.stats().cached_bytes;
        let share = &mut self.shares[at];
        share.is_all_pinned &= bytes == share.bytes;
        self.bytes = self.bytes + bytes - std::mem::replace(&mut share.bytes, bytes);
    }

    /// Evicts values until the rest is within the bound, or pinned.
    pub fn evict(&mut self, replicas: &mut [Option<ReplicaStore>]) {
        // The first pass may only clear the read marks, and it starts in the middle of a table.
        for _ in 0..=2 * replicas.len() {
            if self.bytes <= self.bytes_max {
                return;
            }
            let Share { bytes, pins, is_all_pinned } = &self.shares[self.hand];
            if *bytes > 0
                && !is_all_pinned
                && let Some(store) = &mut replicas[self.hand]
            {
                let has_ended =
                    store.evict(self.bytes - self.bytes_max, &|key| pins.contains_key(key));
                self.count_at(self.hand, store);
                if !has_ended {
                    return;
                }
            }
            self.hand = (self.hand + 1) % replicas.len();
        }
        if self.bytes > self.bytes_max {
            self.shares.iter_mut().for_each(|share| share.is_all_pinned = true);
        }
    }

    pub fn pin(&mut self, partition: PartitionId, keys: &[Bytes]) {
        let pins = &mut self.shares[usize::from(partition.0)].pins;
        keys.iter().for_each(|key| *pins.entry(key.clone()).or_default() += 1);
    }

    pub fn unpin(&mut self, partition: PartitionId, keys: &[Bytes]) {
        if crate::planted!("pinned-for-ever") {
            return;
        }
        let Share { pins, is_all_pinned, .. } = &mut self.shares[usize::from(partition.0)];
        for key in keys {
            let count = pins.get_mut(key).expect("it was pinned");
            *count -= 1;
            if *count == 0 {
                pins.remove(key);
                *is_all_pinned = false;
            }
        }
    }

    /// Adds the changes of the persist order `number` to the backlog.
    pub fn ordered(&mut self, at: Instant, number: u64, changes: &[Change]) {
        let bytes_of = |change: &Change| match change {
            Change::Record { key, record, .. } => {
                key.len() + record.value.as_ref().map_or(0, Bytes::len)
            }
            Change::Removed { .. }
            | Change::Copied { .. }
            | Change::SetAside { .. }
            | Change::Cleared(_)
            | Change::Place(..)
            | Change::Partitions(_) => 0,
        };
        let bytes = changes.iter().map(bytes_of).sum::<usize>() as u64;
        if bytes > 0 {
            self.backlog.push_back(Ordered { number, at, bytes });
            self.backlog_bytes += bytes;
        }
    }

    /// Records that all orders up to `number` have completed.
    pub fn persisted(&mut self, number: u64) {
        let done = self.backlog.partition_point(|order| order.number <= number);
        self.backlog_bytes -= self.backlog.drain(..done).map(|order| order.bytes).sum::<u64>();
    }

    /// Whether more writes would only pile up in memory.
    pub fn is_disk_behind(&self, now: Instant) -> bool {
        self.backlog_bytes > self.bytes_max
            && self.backlog.front().is_some_and(|order| now.since(order.at) >= BEHIND_AFTER)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::NodeId;
    use crate::sample;
    use crate::table::Table;
    use crate::table::memory::MemoryTable;

    #[test]
    fn pinned_values_are_searched_again_only_after_one_is_released() {
        let (partition, mut table) = (PartitionId(0), MemoryTable::new());
        let keys = ["a", "b"].map(|key| {
            let mut entry = sample::entry(key, 1, 1);
            entry.record.value = Some(vec![0; 100].into());
            table.put_if(&entry.key, entry.record.view(), |_, _| true);
            entry.key
        });
        let (seat, table) = (sample::seat("a"), Box::new(table));
        let store = ReplicaStore::new(partition, seat, NodeId(1), table, sample::apps());
        let mut cache = Cache::new(0, 1);
        cache.count(partition, &store);
        cache.pin(partition, &keys);
        let mut replicas = [Some(store)];
        cache.evict(&mut replicas);
        assert_eq!(cache.bytes(), 200);

        // A search would find this value, since the cache is not told of its release.
        cache.shares[0].pins.remove(&keys[0]);
        cache.evict(&mut replicas);
        assert_eq!(cache.bytes(), 200);
        cache.unpin(partition, &keys[1..]);
        cache.evict(&mut replicas);
        assert_eq!(cache.bytes(), 0);
    }
}
