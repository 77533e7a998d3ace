//! Evicts keys of caches while a shard is short of memory, from one partition after the other.

use std::time::Duration;

use bytes::Bytes;

use crate::actor::{Instant, Now};
use crate::coordinator;
use crate::id::PartitionId;
use crate::persistence::cache::Cache;
use crate::rare::{Mark, switched_on};
use crate::wiring::shard::{Shard, Step};

/// The maximum number of samples in one turn.
const SAMPLES_MAX: usize = 1_024;
/// The pause after no partition had a key to evict.
const REST: Duration = Duration::from_millis(10);
/// An eviction frees at least the limit divided by this, so that one message carries many keys.
const BATCH_DIVISOR: u64 = 1_024;

/// Where a shard's eviction continues.
pub(super) struct Eviction {
    /// The prefixes of the table keys that may be evicted.
    prefixes: Vec<Bytes>,
    partition: usize,
    rests_until: Instant,
}

impl Eviction {
    /// Whether any app has a cache.
    pub fn is_on(&self) -> bool {
        !self.prefixes.is_empty()
    }

    pub fn new(mut prefixes: Vec<Bytes>) -> Self {
        if crate::planted!("evicts-beyond-the-cache") {
            prefixes.iter_mut().for_each(Bytes::clear);
        }
        Self { prefixes, partition: 0, rests_until: Instant::default() }
    }

    /// Goes on at the first partition.
    pub fn rewind(&mut self) {
        self.partition = 0;
    }
}

impl Shard {
    /// Evicts keys if memory is short, and queues their tombstones for the other owners.
    pub(super) fn evict_keys(&mut self, now: Now) {
        if !self.eviction.is_on() || self.ring.is_none() {
            return;
        }
        let mut is_forced = switched_on(Mark::EvictedEarly);
        let mut without_keys = 0;
        for _ in 0..SAMPLES_MAX {
            let excess = self.memory.excess(self.cache.as_ref().map_or(0, Cache::bytes));
            if excess == 0 && !is_forced || now.tick < self.eviction.rests_until {
                return;
            }
            if self.evict_sample(
                now,
                None,
                excess.max(self.memory.bytes_max / BATCH_DIVISOR).max(1),
            ) {
                (without_keys, is_forced) = (0, false);
            } else if without_keys < self.replicas.len() {
                without_keys += 1;
            } else {
                self.eviction.rests_until = now.tick + REST;
            }
        }
    }

    /// Evicts keys of the caches that are over their quota.
    pub(super) fn evict_over_quota(&mut self, now: Now) {
        let mut without_keys = 0;
        for _ in 0..SAMPLES_MAX {
            let excess = self.quotas.excess().filter(|_| self.eviction.rests_until <= now.tick);
            let Some((group, bytes)) = excess.filter(|_| self.ring.is_some()) else {
                return;
            };
            without_keys =
                if self.evict_sample(now, Some(group), bytes) { 0 } else { without_keys + 1 };
            // The first sample of a partition may only take its hand back to the first key.
            if without_keys > 2 * self.replicas.len() {
                self.eviction.rests_until = now.tick + REST;
            }
        }
    }

    /// Evicts up to `bytes` from the next partition: of one quota's `group`, or of all caches. Returns
    /// whether its sample had any key.
    fn evict_sample(&mut self, now: Now, group: Option<usize>, bytes: u64) -> bool {
        let at = self.eviction.partition;
        self.eviction.partition = (at + 1) % self.replicas.len();
        let partition = PartitionId(u16::try_from(at).expect("the index of a partition"));
        let Some(store) = &mut self.replicas[at] else {
            return false;
        };
        let prefixes = group.map_or(&self.eviction.prefixes[..], |it| self.quotas.prefixes(it));
        let Some(records) = store.evict_keys(prefixes, bytes) else {
            return false;
        };
        self.cache.iter_mut().for_each(|cache| cache.count(partition, store));
        if !records.is_empty() {
            self.steps
                .push_back(Step::Coordinator(coordinator::In::Evicted { partition, records }));
        }
        self.note_replica(now, partition);
        true
    }
}
