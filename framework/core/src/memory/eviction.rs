//! Evicts keys of caches while a shard is short of memory, from one partition after the other.

use std::time::Duration;

use bytes::Bytes;

use crate::actor::{Instant, Now};
use crate::entry::Entry;
use crate::id::PartitionId;
use crate::memory::Memory;
use crate::rare::{Mark, switched_on};
use crate::replica::{LocalReplicas, ReplicaStore};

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

/// One turn's eviction: first down to the limit, then down to the quotas.
pub(crate) struct EvictionTurn {
    /// Whether a simulation wants an eviction although there is room.
    is_forced: bool,
    for_limit: Sampling,
    for_quotas: Sampling,
}

#[derive(Clone, Copy)]
struct Sampling {
    samples_left: usize,
    /// The samples in a row that had no key.
    without_keys: usize,
}

/// A partition whose sample had keys, and the tombstones that its other owners must get.
type Evicted = (PartitionId, Vec<Entry>);

impl Memory {
    /// Whether any app has a cache.
    #[inline]
    pub fn evicts_keys(&self) -> bool {
        !self.eviction.prefixes.is_empty()
    }

    /// Begins a turn, if any app has a cache.
    #[inline]
    pub fn begin_eviction(&self) -> Option<EvictionTurn> {
        let sampling = Sampling { samples_left: SAMPLES_MAX, without_keys: 0 };
        self.evicts_keys().then(|| EvictionTurn {
            is_forced: switched_on(Mark::EvictedEarly),
            for_limit: sampling,
            for_quotas: sampling,
        })
    }

    /// Evicts from one more replica; `None` when the turn is over. That replica must be [counted](Self::count) before the next
    /// call.
    pub fn evict_next(
        &mut self,
        now: Now,
        turn: &mut EvictionTurn,
        cached_bytes: u64,
        replicas: &mut LocalReplicas,
    ) -> Option<Evicted> {
        let slots = replicas.slots_mut();
        let evicted = self.evict_over_limit(now, turn, cached_bytes, slots);
        evicted.or_else(|| self.evict_over_quota(now, &mut turn.for_quotas, slots))
    }

    fn evict_over_limit(
        &mut self,
        now: Now,
        turn: &mut EvictionTurn,
        cached_bytes: u64,
        slots: &mut [Option<ReplicaStore>],
    ) -> Option<Evicted> {
        let EvictionTurn { is_forced, for_limit: sampling, .. } = turn;
        while sampling.samples_left > 0 {
            sampling.samples_left -= 1;
            let excess = self.usage.excess(cached_bytes);
            if excess == 0 && !*is_forced || now.tick < self.eviction.rests_until {
                sampling.samples_left = 0;
                break;
            }
            let bytes = excess.max(self.usage.bytes_max / BATCH_DIVISOR).max(1);
            if let Some(evicted) = self.evict_sample(None, bytes, slots) {
                (sampling.without_keys, *is_forced) = (0, false);
                return Some(evicted);
            }
            if sampling.without_keys < slots.len() {
                sampling.without_keys += 1;
            } else {
                self.eviction.rests_until = now.tick + REST;
            }
        }
        None
    }

    fn evict_over_quota(
        &mut self,
        now: Now,
        sampling: &mut Sampling,
        slots: &mut [Option<ReplicaStore>],
    ) -> Option<Evicted> {
        while sampling.samples_left > 0 {
            sampling.samples_left -= 1;
            let (group, bytes) =
                self.quotas.excess().filter(|_| self.eviction.rests_until <= now.tick)?;
            if let Some(evicted) = self.evict_sample(Some(group), bytes, slots) {
                sampling.without_keys = 0;
                return Some(evicted);
            }
            sampling.without_keys += 1;
            // The first sample of a partition may only take its hand back to the first key.
            if sampling.without_keys > 2 * slots.len() {
                self.eviction.rests_until = now.tick + REST;
            }
        }
        None
    }

    /// Evicts up to `bytes` from the next partition: of one quota's `group`, or of all caches. `None` if its sample had no key.
    fn evict_sample(
        &mut self,
        group: Option<usize>,
        bytes: u64,
        slots: &mut [Option<ReplicaStore>],
    ) -> Option<Evicted> {
        let at = self.eviction.partition;
        self.eviction.partition = (at + 1) % slots.len();
        let partition = PartitionId(u16::try_from(at).expect("the index of a partition"));
        let store = slots[at].as_mut()?;
        let prefixes = group.map_or(&self.eviction.prefixes[..], |it| self.quotas.prefixes(it));
        Some((partition, store.evict_keys(prefixes, bytes)?))
    }
}
