//! Memory: how much a shard's records take, and which of them must go.
//!
//! The [`limit`] bounds all records, and [`quotas`] bound groups of them, and apps. [`eviction`] deletes keys of caches to stay within
//! both, and [`sweeps`] remove expired values. Values that are only evicted to the disk belong to [`crate::persistence`].

mod eviction;
mod limit;
mod quotas;
mod sweeps;

use std::sync::Arc;

use crate::actor::Now;
use crate::app::Apps;
use crate::id::PartitionId;
use crate::key::Partitions;
use crate::reconfiguration::node_status::Capacity;
use crate::replica::{LocalReplicas, Pressure, ReplicaStore, Room};
use crate::table::groups::Groups;
use eviction::Eviction;
use limit::MemoryUse;
use quotas::{AppShare, Quotas};
use sweeps::Sweeps;

/// The account of a shard's memory.
pub(crate) struct Memory {
    usage: MemoryUse,
    quotas: Quotas,
    eviction: Eviction,
    sweeps: Sweeps,
    /// See [`Options::app_percent_max`](crate::options::Options::app_percent_max).
    app_percent: u8,
    /// That in bytes, once all records together have reached it. Until then no app can, and writes are spared the counting.
    app_share: Option<AppShare>,
    /// The bytes of all records at which `app_share` must be worked out again.
    shares_due_at: u64,
}

impl Memory {
    /// No records, and no limit but that on hints, for one of so many `shards`.
    pub fn new(apps: &Apps, shards: u8, partitions: Partitions, hint_bytes_max: u64) -> Self {
        let count = partitions.count() as usize;
        Self {
            usage: MemoryUse::new(count, hint_bytes_max),
            quotas: Quotas::new(apps, shards, None),
            app_percent: 100,
            app_share: None,
            shares_due_at: u64::MAX,
            eviction: Eviction::new(apps.cache_prefixes()),
            sweeps: Sweeps::new(count),
        }
    }

    /// Sets the bytes that the shard's records may take.
    pub fn set_limit(&mut self, bytes: u64) {
        (self.usage.bytes_max, self.shares_due_at) = (bytes, 0);
    }

    /// Sets how much of that one app may take.
    pub fn set_app_percent(&mut self, percent: u8) {
        if std::mem::replace(&mut self.app_percent, percent) != percent {
            self.shares_due_at = 0;
        }
    }

    #[inline]
    pub fn are_shares_due(&self) -> bool {
        self.usage.bytes() >= self.shares_due_at
    }

    /// Works out the apps' shares. Returns whether the replicas must be [attached](Self::attach) again.
    pub fn review_shares(&mut self, apps: &Apps, shards: u8, has_cache: bool) -> bool {
        let share = (self.app_percent < 100).then(|| self.usage.part(self.app_percent.into()));
        let reached = share.filter(|it| self.usage.bytes() >= *it);
        self.shares_due_at = share.filter(|_| reached.is_none()).unwrap_or(u64::MAX);
        let reached = reached.map(|bytes_max| AppShare { bytes_max, has_values: !has_cache });
        std::mem::replace(&mut self.app_share, reached) != reached && self.define(apps, shards)
    }

    /// Follows new definitions of the apps' caches and quotas. Returns whether the replicas must be [attached](Self::attach)
    /// again.
    pub fn define(&mut self, apps: &Apps, shards: u8) -> bool {
        self.eviction = Eviction::new(apps.cache_prefixes());
        let quotas = Quotas::new(apps, shards, self.app_share);
        let has_other_quotas = !quotas.is_like(&self.quotas);
        if has_other_quotas {
            self.quotas = quotas;
        }
        has_other_quotas
    }

    /// Forgets the old replicas, for those of the partitions that `replicas` has now.
    pub fn repartition(&mut self, apps: &Apps, replicas: &LocalReplicas) {
        let count = replicas.partitions().count() as usize;
        self.usage.repartition(count);
        self.quotas = Quotas::new(apps, replicas.shards(), self.app_share);
        self.eviction.rewind();
        self.sweeps = Sweeps::new(count);
    }

    /// Has a replica count the bytes of each group with a quota.
    pub fn attach(&self, store: &mut ReplicaStore) {
        store.meter(self.quotas.groups());
    }

    /// Takes account of a replica that may have changed. Its values are left out if a cache bounds them. Returns whether the
    /// tombstones have just become [too many](Self::has_too_many_tombstones).
    #[inline]
    pub fn count(
        &mut self,
        now: Now,
        partition: PartitionId,
        store: &mut ReplicaStore,
        has_cache: bool,
    ) -> bool {
        let has_news = self.usage.count(partition, store, has_cache);
        self.quotas.count(store);
        self.sweeps.note(now, partition, store.first_expiry());
        has_news
    }

    /// What replicas may add, while the cache holds so many bytes.
    #[inline]
    pub fn pressure(&self, cached_bytes: u64) -> Pressure {
        self.usage.pressure(cached_bytes)
    }

    /// Whether no limit or quota keeps a write out, while no values are evicted.
    #[inline]
    pub fn has_room(&self) -> bool {
        self.usage.room(0) == Room::Free && self.quotas.full().is_none()
    }

    /// The groups that must not grow.
    #[inline]
    pub fn full_groups(&self) -> Option<&Arc<Groups>> {
        self.quotas.full()
    }

    /// The memory of the records that stay, and its limit. `cached_bytes` is `None` if all values stay in memory.
    pub fn capacity(&self, cached_bytes: Option<u64>) -> Capacity {
        match cached_bytes {
            // The bytes of a group include the values that are only on disk, which `used` leaves out.
            Some(bytes) => self.usage.capacity(0, bytes),
            None => self.usage.capacity(self.quotas.evictable_bytes(), 0),
        }
    }

    /// Whether collection can no longer wait for an owner that is down.
    pub fn has_too_many_tombstones(&self) -> bool {
        self.usage.has_too_many_tombstones()
    }
}
