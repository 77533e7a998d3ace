use std::collections::BTreeMap;
use std::ops::ControlFlow;

use proptest::prelude::*;

use super::indexes::{INDEXED_RECORDS_MIN, INDEXES_MAX};
use super::*;
use crate::app::Quota;
use crate::record::Freshness;
use crate::table::{RECORD_OVERHEAD_BYTES, SlotIndex};

fn live(value: &[u8]) -> RecordRef<'_> {
    RecordRef { freshness: Freshness::NONE, value: Some(value) }
}

/// The keys that a scan visits, up to `most`.
fn scanned(table: &MemoryTable, from: Bound<&[u8]>, most: usize) -> Vec<Vec<u8>> {
    let mut met = Vec::new();
    table.scan(from, &mut |key, _| {
        met.push(key.to_vec());
        if met.len() == most { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    met
}

fn is_like_an_ordered_map(puts: Vec<(Vec<u8>, u8)>) {
    let (mut table, mut map) = (MemoryTable::new(), BTreeMap::new());
    for (key, value) in puts {
        assert_eq!(table.get(&key).is_some(), map.contains_key(&key));
        table.put(&key, live(&[value]));
        map.insert(key, value);
    }
    let all: Vec<_> = map.keys().cloned().collect();
    assert_eq!(scanned(&table, Bound::Unbounded, usize::MAX), all);
    for (at, (key, value)) in map.iter().enumerate() {
        assert_eq!(table.get(key), Some(live(&[*value]).into()));
        let next = all.get(at + 1).cloned();
        assert_eq!(scanned(&table, Bound::Excluded(key), 1), Vec::from_iter(next));
        assert_eq!(scanned(&table, Bound::Included(key), 1).first(), Some(key));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]
    #[test]
    fn keys_in_any_order_are_found_again_and_in_order(
        puts in prop::collection::vec((prop::collection::vec(0..4u8, 0..6), any::<u8>()), 0..1500),
    ) {
        is_like_an_ordered_map(puts);
    }
}

#[test]
fn keys_that_come_in_order_are_found_again_and_in_order() {
    let keys = 0..1_000_u32;
    is_like_an_ordered_map(keys.clone().map(|at| (at.to_be_bytes().to_vec(), 1)).collect());
    is_like_an_ordered_map(keys.rev().map(|at| (at.to_be_bytes().to_vec(), 1)).collect());
}

#[test]
fn keys_that_come_in_order_leave_full_blocks_behind() {
    let mut table = MemoryTable::new();
    for at in 0..1_000_u32 {
        table.put(&at.to_be_bytes(), live(b""));
    }
    let (last, others) = table.blocks.split_last().unwrap();
    assert!(!last.is_full() && others.iter().all(Block::is_full));
}

#[test]
fn the_count_follows_every_replacement() {
    let live = RecordRef { freshness: Freshness::NONE, value: Some(b"value") };
    let expiring = Freshness { expires: 9, ..Freshness::NONE };
    let mut table = MemoryTable::new();
    table.put(b"key", live);
    assert_eq!(
        table.stats(),
        TableStats { records: 1, bytes: 8, cached_bytes: 5, ..TableStats::default() }
    );
    table.put(b"key", RecordRef { freshness: expiring, value: Some(b"v") });
    let stats =
        TableStats { records: 1, expiring: 1, bytes: 4, cached_bytes: 1, ..TableStats::default() };
    assert_eq!(table.stats(), stats);
    table.put(b"key", RecordRef { value: None, ..live });
    assert_eq!(
        table.stats(),
        TableStats { tombstones: 1, bytes: 3, tombstone_key_bytes: 3, ..TableStats::default() }
    );
}

#[test]
fn a_record_of_the_same_size_may_gain_or_lose_an_expiry() {
    // An expiry takes as many bytes as the longer value has more.
    let freshness = Freshness { expires: 9, ..Freshness::NONE };
    let (plain, expiring) = (live(&[1; 17]), RecordRef { freshness, value: Some(&[2]) });
    let mut table = MemoryTable::new();
    for record in [plain, expiring, plain] {
        table.put(b"key", record);
        assert_eq!(table.get(b"key"), Some(record.into()));
    }
}

#[test]
fn only_a_version_after_those_of_all_records_spares_the_look_up() {
    let version =
        |epoch, stamp| Version { epoch: Epoch(epoch), stamp: Stamp(stamp), ..Version::NONE };
    let mut table = MemoryTable::new();
    for (key, version) in [(b"a", version(2, 5)), (b"b", version(1, 9))] {
        let freshness = Freshness { version, ..Freshness::NONE };
        table.put(key, RecordRef { freshness, value: None });
    }
    let spares = |table: &MemoryTable| {
        [version(1, 10), version(2, 5), version(2, 6), version(3, 0)]
            .map(|it| table.is_all_before(it))
    };
    assert_eq!(spares(&table), [false, false, true, true]);
    let mut adopter = MemoryTable::new();
    let mut filled = MemoryTable::of(table.drain());
    assert_eq!(spares(&filled), [false, false, true, true]);
    filled.drain().into_iter().for_each(|packed| adopter.adopt(packed));
    assert_eq!(spares(&adopter), [false, false, true, true]);
}

#[test]
fn nothing_is_left_of_what_is_dropped() {
    let mut table = MemoryTable::new();
    for at in 0..1_000_u32 {
        table.put(&at.to_be_bytes(), live(b"value"));
    }
    table.clear();
    assert!(table.stats().is_empty() && table.get(&7_u32.to_be_bytes()).is_none());
    assert!(scanned(&table, Bound::Unbounded, 1).is_empty());
    assert!(table.put_if(&7_u32.to_be_bytes(), live(b"v"), |_, _| false));
}

/// The keys under `prefix` in slot order, up to `most`.
fn listed(table: &dyn Table, prefix: &[u8], from: u64, most: usize) -> Vec<Vec<u8>> {
    let mut met = Vec::new();
    table.scan_slots(prefix, from, &mut |key, _| {
        met.push(key.to_vec());
        if met.len() == most { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    met
}

/// A table large enough to keep a slot index.
fn large() -> MemoryTable {
    let mut table = MemoryTable::new();
    for at in 0..2 * INDEXED_RECORDS_MIN {
        table.put(&[b"a", &at.to_be_bytes()[..]].concat(), live(b"value"));
    }
    table
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]
    #[test]
    fn an_order_that_is_kept_is_the_one_that_there_is(
        puts in prop::collection::vec((any::<u8>(), any::<bool>()), 0..100),
    ) {
        let mut table = large();
        for (key, has_value) in puts {
            prop_assert_eq!(listed(&table, b"a", 0, 3).len(), 3);
            let value = has_value.then_some(&b"new"[..]);
            for prefix in [b"a", b"b"] {
                let key = [&prefix[..], &u64::from(key).to_be_bytes()].concat();
                table.put(&key, RecordRef { value, ..live(b"") });
            }
            prop_assert!(table.keeps_slots());
            let fresh = SlotIndex::new(&table, b"a");
            let mut wanted = Vec::new();
            let _ = fresh.visit(&table, 1 << 47, &mut |key, record| {
                assert!(record.value.is_some());
                wanted.push(key.to_vec());
                ControlFlow::Continue(())
            });
            // One less, because a listing that reaches its end drops its index.
            let most = wanted.len() - 1;
            prop_assert_eq!(&listed(&table, b"a", 1 << 47, most), &wanted[..most]);
        }
    }
}

#[test]
fn a_page_goes_on_in_the_order_that_the_last_one_left() {
    let table = large();
    let first = listed(&table, b"a", 0, 1);
    // Change the index but not the table, to show that the index is used.
    table.indexes.0.borrow_mut()[0].slots.note(&first[0], false);
    assert_ne!(listed(&table, b"a", 0, 1), first);
    assert_eq!(listed(&table, b"a", 0, usize::MAX).len(), 2 * INDEXED_RECORDS_MIN as usize - 1);
    assert!(!table.keeps_slots(), "that was the end");
    assert_eq!(listed(&table, b"a", 0, 1), first);
}

#[test]
fn tombstones_are_not_passed_by_again_for_each_page() {
    let mut table = large();
    for at in 0..2 * INDEXED_RECORDS_MIN - 2 {
        table.put(&[b"a", &at.to_be_bytes()[..]].concat(), RecordRef { value: None, ..live(b"") });
    }
    assert_eq!(listed(&table, b"a", 0, 1).len(), 1);
    assert!(table.keeps_slots());
}

#[test]
fn an_order_is_dropped_when_nobody_has_used_it_for_a_while() {
    let mut table = large();
    assert_eq!(listed(&table, b"a", 0, 1).len(), 1);
    table.drop_idle_slots();
    assert!(table.keeps_slots());
    table.drop_idle_slots();
    assert!(!table.keeps_slots());
}

#[test]
fn no_more_orders_are_kept_than_may_be() {
    let table = large();
    for at in 0..20_u64 {
        listed(&table, &[b"a", &at.to_be_bytes()[..]].concat(), 0, 1);
    }
    assert_eq!(table.indexes.0.borrow().len(), INDEXES_MAX);
}

#[test]
fn a_record_that_may_not_replace_what_is_held_changes_nothing() {
    let mut table = MemoryTable::new();
    let is_longer: Replaces = |new, held| new.value.map(<[u8]>::len) > Some(held.value_bytes());
    assert!(table.put_if(b"key", live(b"ab"), is_longer));
    let stats = table.stats();
    assert!(!table.put_if(b"key", live(b"c"), is_longer));
    assert_eq!((table.get(b"key"), table.stats()), (Some(live(b"ab").into()), stats));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]
    #[test]
    fn a_round_evicts_all_values_that_are_neither_read_nor_pinned(
        rounds in prop::collection::vec(prop::collection::vec((any::<u8>(), 0..9_usize), 0..300), 3),
    ) {
        let mut table = MemoryTable::new();
        // By key: the length of the value, how much of it is cached, and whether it was read.
        let mut model = BTreeMap::<u8, (usize, usize, bool)>::new();
        for puts in rounds {
            for (key, bytes) in puts {
                table.put(&[key], live(&vec![key; bytes]));
                let is_read = bytes % 3 == 0 && table.read(&[key]).is_some();
                let held = model.entry(key).or_default();
                *held = (bytes, bytes, held.2 || is_read);
            }
            // With something left to evict the hand passes every block.
            table.put(&[0, 0], live(b"p"));
            prop_assert!(table.evict(u64::MAX, &|key| key[0] % 7 == 0));
            for (key, (bytes, cached, is_read)) in &mut model {
                if !std::mem::take(is_read) && key % 7 != 0 {
                    *cached = 0;
                }
                let held = table.get(&[*key]).unwrap();
                prop_assert_eq!((held.value_bytes(), held.cached_bytes()), (*bytes, *cached));
            }
            let cached: usize = model.values().map(|held| held.1).sum();
            prop_assert_eq!(table.stats().cached_bytes, cached as u64 + 1);
let all: usize = model.values().map(|held| held.0).sum();
prop_assert_eq!(table.stats().evicted_bytes, (all - cached) as u64);
        }
    }
}

#[test]
fn eviction_ends_with_the_block_that_frees_enough() {
    let mut table = large();
    let before = table.stats();
    assert!(!table.evict(1, &|_| false));
    assert_eq!(
        table.stats(),
        TableStats { cached_bytes: before.cached_bytes - 64 * 5, evicted_bytes: 64 * 5, ..before }
    );
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]
    #[test]
    fn removals_leave_the_table_as_if_the_records_had_never_been_there(
        keys in prop::collection::vec((any::<[u8; 2]>(), any::<bool>(), 0..8u8), 0..1500),
    ) {
        let (mut table, mut fresh) = (MemoryTable::new(), MemoryTable::new());
        let mut left = BTreeMap::new();
        for (key, has_value, _) in &keys {
            let record = RecordRef { value: has_value.then_some(b"v"), ..live(b"") };
            table.put(key, record);
            left.insert(key, record);
        }
        for (key, ..) in keys.iter().filter(|(.., fate)| *fate > 0) {
            table.remove(key);
            left.remove(key);
        }
        left.iter().for_each(|(key, record)| fresh.put(*key, *record));
        prop_assert!(left.keys().all(|key| table.get(*key) == fresh.get(*key)));
        prop_assert!(table.blocks.len() <= 1 + left.len() / 8);
        let [one, other] = [table, fresh].map(|mut table| {
            table.evict(u64::MAX, &|_| false);
            let hashes = crate::table::tree::children(&table, Branch::ROOT);
            (scanned(&table, Bound::Unbounded, usize::MAX), table.stats(), hashes)
        });
        prop_assert_eq!(one, other);
    }
}

#[test]
fn a_quota_counts_the_records_that_were_there_before_it_until_they_are_dropped() {
    let mut table = MemoryTable::new();
    [b"a1", b"b1", b"b2", b"c1"].iter().for_each(|key| table.put(*key, live(b"v")));
    let quota = Quota { prefixes: vec![b"b".into()], bytes_max: 0 };
    let (mut growth, bytes) = (Vec::new(), 2 * (3 + RECORD_OVERHEAD_BYTES).cast_signed());
    table.meter(&Arc::new(Groups::of([(7, &quota)])));
    table.take_growth(&mut |group, bytes| growth.push((group, bytes)));
    table.clear();
    table.take_growth(&mut |group, bytes| growth.push((group, bytes)));
    assert_eq!(growth, [(7, bytes), (7, -bytes)]);
}
