//! Listing a partition's keys page by page, with a cursor that fits in one number.
//!
//! Keys are listed in the order of their [**slot**](slot), 48 bits of a hash. A page ends between
//! two slots, so the next page starts at a number instead of a key. Keys that share a slot are
//! always on one page. The cursor is the only state between pages. Keys that exist throughout are
//! listed; keys added or deleted concurrently may or may not be.

use std::collections::BTreeMap;

use bytes::Bytes;
pub use peer_ring_core::replica::{SLOTS, slot};
use serde::{Deserialize, Serialize};

/// Bytes of keys after which a page ends.
const PAGE_BYTES_MAX: usize = 1024 * 1024;

/// Some keys of a partition, in the order of their slots.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page {
    /// The keys.
    pub keys: Vec<Bytes>,
    /// The slot at which the next page starts; `None` after the last page.
    pub next: Option<u64>,
}

impl Page {
    /// Merges two replicas' pages that start at the same slot.
    #[must_use]
    pub fn union(self, other: Self, limit: u32) -> Self {
        // Only one replica has scanned past the earlier of the two ends.
        let end = self.next.into_iter().chain(other.next).min();
        let mut lowest = Lowest::new(0, limit);
        let both = self.keys.iter().chain(&other.keys);
        for key in both.filter(|key| end.is_none_or(|end| slot(key) < end)) {
            lowest.offer(key);
        }
        let page = lowest.into_page();
        Self { next: page.next.or(end), ..page }
    }
}

/// Picks the keys with the lowest slots among those offered.
pub(crate) struct Lowest {
    from: u64,
    limit: usize,
    found: BTreeMap<u64, Vec<Bytes>>,
    count: usize,
    bytes: usize,
    /// The lowest slot that was left out.
    cut: Option<u64>,
}

impl Lowest {
    /// Picks about `limit` keys with slots from `from` on.
    pub(crate) fn new(from: u64, limit: u32) -> Self {
        let limit = (limit as usize).max(1);
        Self { from, limit, found: BTreeMap::new(), count: 0, bytes: 0, cut: None }
    }

    pub(crate) fn offer(&mut self, key: &[u8]) {
        let slot = slot(key);
        if slot < self.from || self.cut.is_some_and(|cut| slot >= cut) {
            return;
        }
        let keys = self.found.entry(slot).or_default();
        if keys.iter().any(|held| held == key) {
            return;
        }
        keys.push(Bytes::copy_from_slice(key));
        self.count += 1;
        self.bytes += key.len();
        let is_too_much = |it: &Self| it.count > it.limit || it.bytes > PAGE_BYTES_MAX;
        while is_too_much(self) && self.found.len() > 1 {
            let (slot, keys) = self.found.pop_last().expect("there is more than one");
            self.count -= keys.len();
            self.bytes -= keys.iter().map(Bytes::len).sum::<usize>();
            self.cut = Some(slot);
        }
    }

    /// Whether a key has been left out. All keys with higher slots would then be left out too.
    pub(crate) fn is_full(&self) -> bool {
        self.cut.is_some()
    }

    pub(crate) fn into_page(self) -> Page {
        Page { keys: self.found.into_values().flatten().collect(), next: self.cut }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    fn page_of(keys: &BTreeSet<u16>, from: u64, limit: u32) -> Page {
        let mut lowest = Lowest::new(from, limit);
        for key in keys {
            lowest.offer(&key.to_le_bytes());
        }
        lowest.into_page()
    }

    #[test]
    fn a_page_of_long_keys_ends_early() {
        let mut lowest = Lowest::new(0, 10_000);
        for key in 0..100_u8 {
            lowest.offer(&[key; 64 * 1024]);
        }
        let page = lowest.into_page();
        assert_eq!(page.keys.len(), PAGE_BYTES_MAX / (64 * 1024));
        assert!(page.next.is_some());
    }

    proptest! {
        #[test]
        fn pages_list_every_key_once(keys in any::<BTreeSet<u16>>(), limit in 1_u32..20) {
            let mut listed = Vec::new();
            let mut from = Some(0);
            while let Some(slot) = from {
                let page = page_of(&keys, slot, limit);
                listed.extend(page.keys);
                from = page.next;
            }
            listed.sort();
            let mut wanted: Vec<_> = keys.iter().map(|k| Bytes::copy_from_slice(&k.to_le_bytes())).collect();
            wanted.sort();
            prop_assert_eq!(listed, wanted);
        }

        #[test]
        fn what_any_replica_holds_is_listed(
            one in any::<BTreeSet<u16>>(), other in any::<BTreeSet<u16>>(), limit in 1_u32..20,
        ) {
            let mut listed = BTreeSet::new();
            let mut from = Some(0);
            while let Some(slot) = from {
                let page = page_of(&one, slot, limit).union(page_of(&other, slot, limit), limit);
                listed.extend(page.keys);
                from = page.next;
            }
            prop_assert_eq!(listed.len(), one.union(&other).count());
        }
    }
}
