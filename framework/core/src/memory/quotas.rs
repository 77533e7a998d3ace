//! The bytes that each group with a [quota](Quota) has in a shard. A shard gets an equal share of each
//! quota.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;

use crate::app::Apps;
use crate::replica::ReplicaStore;
use crate::table::groups::{Groups, Quota};

/// A shard's quotas, and how much of each is used.
pub(super) struct Quotas {
    quotas: Vec<Quota>,
    groups: Arc<Groups>,
    /// By group.
    shares: Vec<Share>,
    /// The groups that are at their limit.
    over: BTreeSet<usize>,
    /// Those of them that are no caches; `None` if there is none.
    full: Option<Arc<Groups>>,
}

/// What an app without quotas may take in one shard.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct AppShare {
    pub bytes_max: u64,
    /// Whether its values count. They do not if a cache bounds them.
    pub has_values: bool,
}

struct Share {
    bytes: u64,
    bytes_max: u64,
    /// The group's prefixes in order, if it is a cache.
    evicted: Vec<Bytes>,
}

impl Quotas {
    /// The quotas of `apps`, of which nothing is used.
    pub fn new(apps: &Apps, shards: u8, of_apps: Option<AppShare>) -> Self {
        let (mut quotas, caches) = (apps.quotas(), apps.cache_prefixes());
        // The caches without a quota are one more group, so that their bytes are known too.
        let has_quota = |cache: &&Bytes| {
            let mut all = quotas.iter().flat_map(|it| &it.prefixes);
            all.any(|prefix| prefix.starts_with(cache) || cache.starts_with(prefix))
        };
        let prefixes: Vec<_> =
            caches.iter().filter(|it| !has_quota(it)).map(|it| it.to_vec()).collect();
        quotas.extend((!prefixes.is_empty()).then_some(Quota { prefixes, bytes_max: u64::MAX }));
        let keys_only_from = of_apps.is_some_and(|it| !it.has_values).then_some(quotas.len());
        if let Some(bytes_max) = of_apps.map(|it| it.bytes_max.saturating_mul(shards.into())) {
            quotas.extend(apps.with_shares().map(|it| Quota { prefixes: vec![it], bytes_max }));
        }
        let is_cached = |prefix: &&Vec<u8>| {
            let after = caches.partition_point(|cache| cache <= *prefix);
            after.checked_sub(1).is_some_and(|at| prefix.starts_with(&caches[at]))
        };
        let share = |Quota { prefixes, bytes_max }: &Quota| {
            let evicted = prefixes.iter().filter(is_cached).cloned().map(Bytes::from);
            let evicted = BTreeSet::from_iter(evicted).into_iter().collect();
            Share { bytes: 0, bytes_max: bytes_max / u64::from(shards), evicted }
        };
        let (groups, shares) = (Groups::of(quotas.iter().enumerate()), quotas.iter().map(share));
        let (groups, shares) = (Arc::new(groups.keys_only_from(keys_only_from)), shares.collect());
        Self { quotas, groups, shares, over: BTreeSet::new(), full: None }
    }

    pub fn groups(&self) -> &Arc<Groups> {
        &self.groups
    }

    /// The groups that must not grow.
    #[inline]
    pub fn full(&self) -> Option<&Arc<Groups>> {
        self.full.as_ref()
    }

    /// A cache that is over its limit, and the bytes to evict from it.
    #[inline]
    pub fn excess(&self) -> Option<(usize, u64)> {
        let group = *self.over.iter().find(|group| !self.shares[**group].evicted.is_empty())?;
        Some((group, self.shares[group].bytes - self.shares[group].bytes_max + 1))
    }

    /// The bytes of all caches.
    pub fn evictable_bytes(&self) -> u64 {
        self.shares.iter().filter(|it| !it.evicted.is_empty()).map(|it| it.bytes).sum()
    }

    /// The prefixes of a cache.
    pub fn prefixes(&self, group: usize) -> &[Bytes] {
        &self.shares[group].evicted
    }

    /// Adds what a replica has grown by.
    #[inline]
    pub fn count(&mut self, store: &mut ReplicaStore) {
        if self.shares.is_empty() {
            return;
        }
        let mut has_changed = false;
        store.take_growth(&mut |group, bytes| {
            let share = &mut self.shares[group];
            share.bytes = share.bytes.saturating_add_signed(bytes);
            let is_over = share.bytes >= share.bytes_max.max(1);
            let is_news = if is_over { self.over.insert(group) } else { self.over.remove(&group) };
            has_changed |= is_news && share.evicted.is_empty();
        });
        if has_changed {
            let full = self.over.iter().filter(|group| self.shares[**group].evicted.is_empty());
            let full: Vec<_> = full.map(|group| (*group, &self.quotas[*group])).collect();
            self.full = (!full.is_empty()).then(|| Arc::new(Groups::of(full)));
        }
    }

    /// Whether `other` has the same quotas, and the same of them are caches.
    pub fn is_like(&self, other: &Self) -> bool {
        let mut shares = self.shares.iter().zip(&other.shares);
        self.quotas == other.quotas && shares.all(|(one, other)| one.evicted == other.evicted)
    }
}
