use std::ops::ControlFlow;

use proptest::prelude::*;

use super::*;
use crate::app::{Apps, Quota};
use crate::sample::freshness;
use crate::table::tree;

#[derive(Clone, Debug)]
enum Step {
    /// A key, the length of its value if it has one, and its expiry.
    Put(u8, Option<u8>, u8),
    Remove(u8),
    Sweep(u8),
    /// The partitions to sort for, as a power of two, and the budget.
    Sort(Option<u8>, usize),
    /// The table is divided among so many partitions, and all are joined again.
    Switch(u8),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        12 => (any::<u8>(), any::<Option<u8>>(), 0..9u8).prop_map(|(a, b, c)| Step::Put(a, b, c)),
        2 => any::<u8>().prop_map(Step::Remove),
        1 => (0..4u8).prop_map(Step::Sweep),
        3 => (prop::option::weighted(0.9, 2..4u8), 0..80usize).prop_map(|(a, b)| Step::Sort(a, b)),
        1 => (2..4u8).prop_map(Step::Switch),
    ]
}

fn key(number: u8) -> [u8; 5] {
    [0, 0, 0, number % 2, number]
}

/// An eighth of the keys are misfits.
fn grid(power: u8) -> Grid {
    Grid { positions: 0..=u64::MAX / 8 * 7, partitions: Partitions::new(1 << power).unwrap() }
}

fn whole() -> Grid {
    Grid { positions: 0..=u64::MAX, ..grid(2) }
}

fn groups() -> Arc<Groups> {
    Arc::new(Groups::of([(0, &Quota { prefixes: vec![vec![0, 0, 0, 1]], bytes_max: 1 })]))
}

/// A table, and the bytes of its group.
struct Metered(Box<dyn Table>, i64);

impl Metered {
    fn new(mut table: Box<dyn Table>) -> Self {
        table.meter(&groups());
        Self(table, 0)
    }

    fn take(mut self, stamp: u64, step: &Step) -> Self {
        match *step {
            Step::Put(number, value, expires) => {
                let freshness =
                    Freshness { touched: Stamp(stamp), expires: expires.into(), ..Freshness::NONE };
                let value = value.map(|length| &[7; 255][..length.into()]);
                self.0.put(&key(number), RecordRef { freshness, value });
            }
            Step::Remove(number) => self.0.remove(&key(number)),
            Step::Sweep(wall) => {
                while self.0.first_expiry().is_some_and(|it| it.0 <= wall.into()) {
                    for (key, freshness) in self.0.take_expired(Wall(wall.into()), &mut 9) {
                        self.0.put(&key, RecordRef { freshness, value: None });
                    }
                }
            }
            Step::Sort(..) | Step::Switch(_) => {}
        }
        self
    }

    fn regroup(self, step: &Step) -> Self {
        let (Self(table, bytes), apps) = (self, Apps::default());
        match *step {
            Step::Sort(power, mut budget) => {
                let mut table = table.into_parted();
                table.sort(power.map(grid), &apps, &mut budget);
                Self(table.into_table(), bytes)
            }
            Step::Switch(power) => {
                let mut stamp = Stamp::ZERO;
                table.scan(Bound::Unbounded, &mut |_, record| {
                    stamp = stamp.max(stamp_of(record.freshness));
                    ControlFlow::Continue(())
                });
                let (parts, loose) = table.into_parted().divide(grid(power).partitions);
                let (table, latest) = PartedTable::join((grid(power), &apps), parts, loose);
                assert!(latest.stamp >= stamp);
                Self::new(table)
            }
            Step::Put(..) | Step::Remove(_) | Step::Sweep(_) => Self(table, bytes),
        }
    }

    /// All that can be asked of it.
    fn shown(&mut self) -> impl PartialEq + fmt::Debug + use<> {
        self.0.take_growth(&mut |_, bytes| self.1 += bytes);
        let (table, mut met) = (&*self.0, Vec::new());
        let mut visit = |key: &[u8], record: HeldRecord<'_>| {
            assert_eq!(table.get(key), Some(record));
            met.push((key.to_vec(), record.freshness, record.value_bytes()));
            ControlFlow::Continue(())
        };
        table.scan(Bound::Excluded(&key(8)), &mut visit);
        table.scan_tombstones(&key(20), &mut visit);
        table.scan_branch(Branch::new(1, 3), &mut visit);
        (met, table.stats(), tree::children(table, Branch::ROOT), self.1)
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]
    #[test]
    fn it_is_like_a_plain_table_at_every_step(steps in prop::collection::vec(step(), 0..300)) {
        let [mut plain, mut parted] = [(); 2].map(|()| Metered::new(Box::new(MemoryTable::new())));
        for (stamp, step) in (1..).zip(&steps) {
            (plain, parted) = (plain.take(stamp, step), parted.take(stamp, step).regroup(step));
            prop_assert_eq!(plain.shown(), parted.shown());
        }
    }
}

fn sorted() -> PartedTable {
    let mut table = PartedTable::of(MemoryTable::new());
    let record = RecordRef { freshness: Freshness::NONE, value: Some(b"value") };
    (0..=u8::MAX).for_each(|number| table.put(&key(number), record));
    assert!(!table.sort(Some(whole()), &Apps::default(), &mut 255));
    assert!(table.sort(Some(whole()), &Apps::default(), &mut 1));
    table
}

#[test]
fn a_sorted_table_is_handed_over_in_whole_parts() {
    let (parts, loose) = sorted().divide(grid(2).partitions);
    assert_eq!((parts.len(), loose.len()), (4, 0));
    let (parts, loose) = sorted().divide(grid(3).partitions);
    assert_eq!((parts.len(), loose.len()), (0, 256));
}

#[test]
fn values_are_evicted_from_all_parts_and_stay_so_when_they_move() {
    let mut table = sorted();
    assert!(!table.evict(10, &|_| false) && table.stats().cached_bytes > 0);
    assert!(table.evict(u64::MAX, &|it| it == key(0)));
    assert!(table.sort(None, &Apps::default(), &mut 256));
    let table = Box::new(table).into_table();
    assert!(!table.is_parted());
    assert_eq!((table.stats().cached_bytes, table.stats().evicted_bytes), (5, 255 * 5));
}

#[test]
fn a_listing_keeps_its_index_and_sees_later_writes() {
    let mut table = sorted();
    let record = RecordRef { freshness: Freshness::NONE, value: Some(b"value") };
    (0..600u64).for_each(|number| table.put(&(number | 1 << 63).to_be_bytes(), record));
    table.scan_slots(&[0], 0, &mut |_, _| ControlFlow::Break(()));
    assert!(table.keeps_slots());
    table.remove(&key(0));
    table.put(&key(1), RecordRef { value: None, ..record });
    table.put(&[0; 9], record);
    let mut count = 0;
    table.scan_slots(&[0], 0, &mut |_, _| {
        count += 1;
        ControlFlow::Continue(())
    });
    assert_eq!((count, table.keeps_slots()), (255, false));
}

#[test]
fn a_join_keeps_the_fresher_of_two_records_under_one_key_and_counts_it_once() {
    let record = |stamp| RecordRef { freshness: freshness(stamp), value: Some(b"value") };
    for (in_part, in_loose) in [(1, 2), (2, 1)] {
        let mut table = PartedTable::of(MemoryTable::new());
        assert!(table.sort(Some(whole()), &Apps::default(), &mut 1));
        table.put(&key(0), record(in_part));
        let (parts, _) = table.divide(whole().partitions);
        let mut loose = MemoryTable::new();
        (0..2).for_each(|number| loose.put(&key(number), record(in_loose)));
        let (table, _) = PartedTable::join((whole(), &Apps::default()), parts, loose.drain());
        assert_eq!(table.get(&key(0)).unwrap().freshness, freshness(2));
        assert_eq!(table.stats().records, 2);
    }
}

#[test]
fn an_heir_knows_of_a_tombstone_whether_it_came_before_the_sorting_or_after() {
    for is_before in [true, false] {
        let mut table = PartedTable::of(MemoryTable::new());
        let sort = |table: &mut PartedTable| table.sort(Some(whole()), &Apps::default(), &mut 1);
        assert!(is_before || sort(&mut table));
        table.put(&key(0), RecordRef { freshness: freshness(7), value: None });
        assert!(sort(&mut table));
        let (parts, loose) = table.divide(whole().partitions);
        let (_, latest) = PartedTable::join((whole(), &Apps::default()), parts, loose);
        assert_eq!(latest.stamp, Stamp(7));
        assert!(latest.wanted.covers(freshness(7)));
    }
}

#[test]
fn the_parts_are_drained_in_the_order_of_all_keys() {
    let all = sorted().drain();
    assert_eq!(all.len(), 256);
    assert!(all.iter().map(Packed::key).is_sorted());
}
