//! Eviction from a [cache](crate::app::App::cache_prefixes): which keys go, and how.
//!
//! A replica must not just remove a record. The exchange would fetch it again, or an older value
//! from an owner that missed the last write. So eviction is a *touch* that expires the record and
//! drops its value. It replaces that version and all older ones on every owner, and loses to any
//! later write. Its tombstone is collected like any other.
//!
//! The choice approximates LRU by the CLOCK algorithm. A hand moves over the cached keys, a sample
//! at a time. A key that was read since the hand last passed it stays. Of the others, half go: those
//! that expire first, and then those that were written first.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use crate::actor::Wall;
use crate::entry::Entry;
use crate::rare::{Mark, reached};
use crate::record::{Freshness, Record};
use crate::replica::ReplicaStore;
use crate::watermarks::Watermark;

/// The maximum number of keys with a value in one sample.
const SAMPLE_KEYS_MAX: usize = 64;
/// The maximum number of records examined for one sample, tombstones included.
const EXAMINED_MAX: usize = 4 * SAMPLE_KEYS_MAX;
/// The expiry of an evicted record, which is past on every clock.
const PAST: Wall = Wall(1);

/// A key that may be evicted.
struct Candidate {
    key: Bytes,
    freshness: Freshness,
    value_bytes: u64,
}

impl ReplicaStore {
    /// Evicts keys of the next sample under `prefixes`, until `bytes` of values are gone. Returns
    /// their tombstones, for the other owners; `None` if the sample has no key.
    pub fn evict_keys(&mut self, prefixes: &[Bytes], bytes: u64) -> Option<Vec<Entry>> {
        let mut sample = if self.place.is_outsider() { Vec::new() } else { self.sample(prefixes) };
        if sample.is_empty() {
            return None;
        }
        sample.retain(|candidate| !self.table.take_read_mark(&candidate.key));
        sample.sort_by_key(|Candidate { freshness, .. }| {
            (freshness.expiry().unwrap_or(Wall(u64::MAX)), freshness.version.stamp)
        });
        sample.truncate(sample.len().div_ceil(2));
        let (mut evicted, mut freed) = (Vec::new(), 0);
        for Candidate { key, freshness, value_bytes } in sample {
            if freed >= bytes {
                break;
            }
            reached(Mark::KeyEvicted);
            freed += value_bytes;
            if crate::planted!("evicted-without-a-tombstone") {
                self.remove(key);
                continue;
            }
            // No new record may appear below the fence.
            let touched = freshness.touched.max(self.collector.marks.fence.stamp).next();
            let freshness = Freshness { touched, expires: PAST.0, ..freshness };
            evicted.push(Entry { key, record: Record { freshness, value: None } });
        }
        self.evicted_keys += self.merge(&evicted, Watermark::NONE).ok()? as u64;
        Some(evicted)
    }

    /// Counts as a read of these keys, which another owner has served.
    pub(super) fn mark_read(&self, read: &[(Bytes, Freshness)]) {
        for (key, _) in read {
            self.table.read(key);
        }
    }

    /// The keys that the hand passes next.
    fn sample(&mut self, prefixes: &[Bytes]) -> Vec<Candidate> {
        let hand = self.eviction_hand.take().unwrap_or_default();
        let (mut sample, mut examined) = (Vec::new(), 0);
        for prefix in prefixes {
            self.table.scan(Bound::Included(prefix.max(&hand)), &mut |key, record| {
                if !key.starts_with(prefix) {
                    return ControlFlow::Break(());
                }
                let key = Bytes::copy_from_slice(key);
                if sample.len() == SAMPLE_KEYS_MAX || examined == EXAMINED_MAX {
                    self.eviction_hand = Some(key);
                    return ControlFlow::Break(());
                }
                examined += 1;
                if record.value.is_some() {
                    let value_bytes = record.value_bytes() as u64;
                    sample.push(Candidate { key, freshness: record.freshness, value_bytes });
                }
                ControlFlow::Continue(())
            });
            if self.eviction_hand.is_some() {
                break;
            }
        }
        sample
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{NodeId, PartitionId};
    use crate::replica::MemoryTable;
    use crate::sample::{self, entry, table_key_of};

    #[test]
    fn unread_keys_go_by_their_expiry_and_then_by_their_age() {
        let table = Box::new(MemoryTable::new());
        let (seat, apps) = (sample::seat("a"), sample::apps());
        let mut store = ReplicaStore::new(PartitionId(0), seat, NodeId(1), table, apps);
        let keys =
            [("read", 1), ("late", 9), ("soon", 5), ("old", 0), ("b", 0), ("a", 0), ("c", 0)];
        for (stamp, (key, expires)) in (1..).zip(keys) {
            let mut entry = entry(key, 1, stamp);
            entry.record.freshness.expires = expires;
            store.load(&entry.key, entry.record.view());
        }
        store.table.read(&table_key_of("read"));
        let evicted = store.evict_keys(&[table_key_of("")], u64::MAX).unwrap();
        let evicted: Vec<_> = evicted.into_iter().map(|entry| entry.key).collect();
        assert_eq!(evicted, ["soon", "late", "old"].map(table_key_of));
    }

    #[test]
    fn an_eviction_is_not_below_the_fence() {
        let table = Box::new(MemoryTable::new());
        let (seat, apps) = (sample::seat("a"), sample::apps());
        let mut store = ReplicaStore::new(PartitionId(0), seat, NodeId(1), table, apps);
        let old = entry("old", 1, 1);
        store.load(&old.key, old.record.view());
        let fence = Watermark::past(sample::freshness(1 << 20));
        store.collector.marks.fence = fence;
        let evicted = store.evict_keys(&[table_key_of("")], u64::MAX).unwrap();
        assert!(!fence.covers(evicted[0].record.freshness));
    }
}
