use std::ops::{Bound, ControlFlow};

use super::*;
use crate::id::NodeId;
use crate::replica::MemoryTable;
use crate::sample::{entry, freshness, table_key_of, version};

/// A fixture that runs a command with a given grant on the existing records `held`.
struct World {
    table: MemoryTable,
    effects: Effects,
    grant: Grant,
}

impl World {
    fn with(grant: Grant, held: &[Entry]) -> Self {
        let mut table = MemoryTable::new();
        for Entry { key, record } in held {
            table.put(key, record.view());
        }
        Self { table, effects: Effects::default(), grant }
    }

    fn writing(stamp: u64, held: &[Entry]) -> Self {
        Self::with(Grant::Write(version(stamp)), held)
    }

    fn leading(stamp: u64, held: &[Entry]) -> Self {
        Self::with(Grant::ExecuteAndReplicate(version(stamp)), held)
    }

    fn records(&mut self) -> Records<'_> {
        Records {
            marks: &Watermarks::NONE,
            table: &self.table,
            effects: &mut self.effects,
            app: AppId::of(crate::sample::APP),
            grant: self.grant,
            wants_seen: true,
            notes_scans: false,
            wall: Wall(1_000),
            epoch: Epoch(1),
            ring_epoch: Epoch(1),
            partitioning: 0,
            partition: (PartitionId(0), Partitions::new(1).unwrap()),
            pending: &[],
            displaced: Displaced::NONE,
        }
    }

    fn keys_after(&mut self, after: Bound<&[u8]>) -> Vec<Vec<u8>> {
        let mut met = Vec::new();
        self.records().scan(after, |key, _| {
            met.push(key.to_vec());
            ControlFlow::Continue(())
        });
        met
    }

    fn written(&self, key: &str) -> &Record {
        let entry = self.effects.writes.iter().find(|entry| entry.key == table_key_of(key));
        &entry.expect("was written").record
    }
}

#[test]
fn a_command_sees_what_it_has_written() {
    let mut world = World::writing(10, &[]);
    let mut records = world.records();
    records.put_as("k", &5_u64);
    assert_eq!(records.get_as::<u64>("k"), Some(5));
    assert!(records.delete("k"));
    assert_eq!(records.get("k"), None);
}

#[test]
fn what_a_command_wrote_before_does_not_count_as_read() {
    let mut world = World::writing(10, &[]);
    let mut records = world.records();
    records.put_as("k", &5_u64);
    records.get("k");
    assert!(world.effects.take_seen().is_empty());
}

#[test]
fn of_several_writes_of_a_key_the_last_stands() {
    let mut world = World::writing(10, &[]);
    let mut records = world.records();
    records.put_until("k", "long", Some(Wall(9_000)));
    records.put("l", "other");
    records.put("k", "last");
    assert_eq!(world.effects.writes.len(), 2);
    assert_eq!(world.written("k").value, Some(Bytes::from("last")));
    assert_eq!(world.written("k").freshness, freshness(10));
}

#[test]
fn a_typed_value_can_expire() {
    let mut world = World::writing(10, &[]);
    world.records().put_as_until("k", &5_u64, Some(Wall(9_000)));
    assert_eq!(world.written("k").value, Some(encode(&5_u64)));
    assert_eq!(world.written("k").freshness.expiry(), Some(Wall(9_000)));
}

#[test]
fn an_expiry_is_a_tombstone_at_once_unless_that_would_be_ahead_of_its_stamp() {
    let mut world = World::leading(Stamp::at(Wall(900)).0, &[]);
    world.records().expire("past", Wall(900));
    world.records().expire("ahead", Wall(901));
    let written = ["past", "ahead"].map(|key| world.written(key));
    assert_eq!(written.map(|it| it.value.clone()), [None, Some(Bytes::new())]);
    assert_eq!(written.map(|it| it.freshness.expires), [900, 901]);
}

#[test]
fn a_write_that_meets_something_newer_is_superseded_by_it() {
    let mut world = World::writing(10, &[entry("k", 1, 20), entry("l", 1, 30)]);
    let mut records = world.records();
    records.put("k", "v");
    records.put("l", "v");
    assert_eq!(world.effects.superseded, Some(version(30)));
    assert_eq!(world.effects.latest, Stamp(30));
}

#[test]
fn a_write_of_the_same_version_is_written_again() {
    let mut world = World::writing(10, &[entry("k", 1, 10)]);
    world.records().put("k", "v");
    assert_eq!(world.effects.superseded, None);
    assert_eq!(world.written("k").freshness, freshness(10));
}

#[test]
fn the_primary_writes_past_what_is_held() {
    let mut world = World::leading(10, &[entry("k", 1, 20)]);
    world.records().put("k", "v");
    assert_eq!(world.written("k").freshness, freshness(21));
    assert_eq!(world.effects.latest, Stamp(21));
}

#[test]
fn a_command_that_may_only_read_writes_nothing_and_is_found_out() {
    let writes: [fn(&mut Records<'_>); 3] = [
        |records| records.put("k", "v"),
        |records| _ = records.delete("k"),
        |records| records.touch("k", version(10), "v", None),
    ];
    for write in writes {
        let mut world = World::with(Grant::Read, &[entry("k", 1, 10)]);
        write(&mut world.records());
        assert!(world.effects.has_overstepped && world.effects.writes.is_empty());
    }
}

#[test]
fn a_touch_changes_the_expiry_of_the_very_version() {
    let mut world = World::writing(20, &[entry("k", 1, 10)]);
    world.records().touch("k", version(10), "v", Some(Wall(5_000)));
    let touched = Freshness { touched: Stamp(20), expires: 5_000, ..freshness(10) };
    assert_eq!(world.written("k").freshness, touched);
}

#[test]
fn a_touch_leaves_a_later_write_as_it_is() {
    let mut world = World::writing(30, &[entry("k", 1, 20)]);
    world.records().touch("k", version(10), "v", Some(Wall(5_000)));
    assert!(world.effects.writes.is_empty());
    assert_eq!(world.effects.superseded, None);
}

#[test]
fn a_primary_s_touch_leaves_a_later_write_as_it_is() {
    let mut world = World::leading(30, &[entry("k", 1, 20)]);
    world.records().touch("k", version(10), "v", Some(Wall(5_000)));
    assert!(world.effects.writes.is_empty());
}

#[test]
fn a_led_touch_is_written_for_the_replicas_that_lack_a_later_write() {
    let mut world = World::with(Grant::WriteBehind(version(30)), &[entry("k", 1, 20)]);
    world.records().touch("k", version(10), "v", Some(Wall(5_000)));
    let touched = Freshness { touched: Stamp(30), expires: 5_000, ..freshness(10) };
    assert_eq!(world.written("k").freshness, touched);
}

fn touched_at(stamp: u64) -> Entry {
    let mut entry = entry("k", 1, 10);
    entry.record.freshness.touched = Stamp(stamp);
    entry
}

#[test]
fn a_touch_that_meets_a_later_touch_is_superseded_by_it() {
    let mut world = World::writing(20, &[touched_at(30)]);
    world.records().touch("k", version(10), "v", None);
    assert_eq!(world.effects.superseded, Some(version(30)));
}

#[test]
fn of_two_touches_at_one_stamp_the_shorter_is_superseded_if_it_is_the_second() {
    let touch = |held_until: u64, expires: Option<Wall>| {
        let mut held = touched_at(30);
        held.record.freshness.expires = held_until;
        let mut world = World::writing(30, &[held]);
        world.records().touch("k", version(10), "v", expires);
        world.effects.superseded
    };
    let past = Some(version(30));
    assert_eq!([touch(5_000, Some(Wall(4_000))), touch(5_000, None)], [past; 2]);
    assert_eq!(touch(5_000, Some(Wall(5_000))), None, "it is the same one");
    // Else one replica would keep the shorter one, and all others the longer.
    assert_eq!([touch(0, Some(Wall(5_000))), touch(4_000, Some(Wall(5_000)))], [None; 2]);
}

#[test]
fn the_primary_touches_past_what_is_held() {
    let mut world = World::leading(20, &[touched_at(30)]);
    world.records().touch("k", version(10), "v", None);
    assert_eq!(world.written("k").freshness.touched, Stamp(31));
    assert_eq!(world.effects.latest, Stamp(31));
}

#[test]
fn an_expiry_at_the_beginning_of_time_is_not_for_ever() {
    let mut world = World::writing(10, &[]);
    world.records().put_until("k", "v", Some(Wall(0)));
    assert!(world.written("k").freshness.is_expired(Wall(1)));
}

#[test]
fn an_expired_value_is_no_value_and_still_a_record() {
    let mut expired = entry("k", 1, 10);
    expired.record.freshness.expires = 1_000;
    let mut world = World::with(Grant::Read, &[expired]);
    assert_eq!(world.records().get("k"), None);
    assert!(world.records().record("k").is_some());
}

#[test]
fn a_time_that_is_reached_counts_as_an_expiry_unless_it_is_the_earliest() {
    let found = [1, 2, 1_000, 1_001].map(|at| {
        let mut world = World::writing(10, &[]);
        (world.records().has_reached(Wall(at)), world.effects.expired.get().0)
    });
    assert_eq!(found, [(true, 0), (true, 2), (true, 1_000), (false, 0)]);
}

#[test]
fn the_latest_time_that_a_command_has_reached_counts() {
    let mut world = World::writing(10, &[]);
    let records = world.records();
    assert!(records.has_reached(Wall(900)) && records.has_reached(Wall(800)));
    assert_eq!(world.effects.expired.get(), Wall(900));
}

#[test]
fn what_is_no_such_value_is_none() {
    let mut world = World::with(Grant::Read, &[entry("k", 1 << 60, 10)]);
    assert_eq!(world.records().get_as::<u8>("k"), None);
}

#[test]
fn a_scan_meets_live_records_of_this_app_in_order() {
    let mut expired = entry("b", 1, 10);
    expired.record.freshness.expires = 1_000;
    let foreign = Entry { key: table_key(AppId(u32::MAX), b"c"), ..entry("c", 1, 10) };
    let held = [entry("d", 1, 10), foreign, entry("a", 1, 10), expired];
    let mut world = World::with(Grant::Read, &held);
    assert_eq!(world.keys_after(Bound::Unbounded), [b"a", b"d"]);
    assert_eq!(world.keys_after(Bound::Excluded(b"a")), [b"d"]);
    assert_eq!(world.keys_after(Bound::Included(b"d")), [b"d"]);
}

#[test]
fn a_command_knows_its_version_unless_it_only_reads() {
    assert_eq!(World::writing(10, &[]).records().version(), Some(version(10)));
    assert_eq!(World::with(Grant::Read, &[]).records().version(), None);
}

#[test]
fn who_writes_past_what_is_held_knows_how_far() {
    let mut world = World::leading(10, &[entry("k", 1, 20)]);
    let mut records = world.records();
    assert_eq!(records.version(), Some(version(10)));
    records.put("k", "v");
    assert_eq!(records.version(), Some(version(21)));
}

#[test]
fn of_equal_stamps_the_greater_node_id_is_newer() {
    let by = |node| Version { epoch: Epoch(1), stamp: Stamp(10), node: NodeId(node) };
    assert!(is_newer(by(2), by(1)) && !is_newer(by(1), by(2)));
}

#[test]
fn a_plain_write_sees_an_undecided_change_only_where_it_deletes_and_holds_nothing_newer() {
    let gone = Record { freshness: freshness(6), value: None };
    let pending = [
        entry("changed", 2, 6),
        Entry { key: table_key_of("gone"), record: gone },
        entry("new", 2, 6),
        entry("replaced", 2, 6),
    ];
    let replaced = Record { freshness: freshness(7), value: None };
    let replaced = Entry { key: table_key_of("replaced"), record: replaced };
    let mut world = World::writing(10, &[entry("changed", 1, 5), entry("gone", 1, 5), replaced]);
    let mut records = Records { pending: &pending, ..world.records() };
    assert_eq!(records.undecided_keys(b""), [b"new"]);
    assert_eq!(records.undecided_keys(b"other"), [[0; 0]; 0]);
    assert_eq!((records.get_as::<u64>("changed"), records.get_as::<u64>("new")), (Some(1), None));
    let existed = ["changed", "gone", "new", "replaced"].map(|key| records.delete(key));
    assert_eq!(existed, [true, false, true, false]);
    assert!(!records.delete("new"), "the command's own write comes first");
    let read = seen::entries(world.effects.take_seen()).unwrap();
    assert!(read.contains(&(table_key_of("new"), freshness(6))));
}

#[test]
fn a_key_that_an_undecided_change_creates_over_a_tombstone_is_undecided() {
    let record = Record { freshness: freshness(5), value: None };
    let mut world = World::writing(10, &[Entry { key: table_key_of("k"), record }]);
    let pending = [entry("k", 2, 6)];
    let records = Records { pending: &pending, ..world.records() };
    assert_eq!(records.undecided_keys(b""), [b"k"]);
}

#[test]
fn a_read_of_siblings_waits_for_those_in_memory_too() {
    let mut world = World::leading(10, &[]);
    let mut wanted = vec![table_key_of("k")];
    for stamp in [10, 11] {
        world.grant = Grant::ExecuteAndReplicate(version(stamp));
        world.records().put_sibling("k", &Default::default(), &[0; 100]).unwrap();
        let Entry { key, record } = world.effects.writes.pop().unwrap();
        world.table.put(&key, record.view());
        wanted.push(key);
    }
    // The first round may spare it.
    for _ in 0..2 {
        world.table.evict(u64::MAX, &|key| key == wanted[1]);
    }
    let read = std::panic::AssertUnwindSafe(|| world.records().siblings("k"));
    assert!(std::panic::catch_unwind(read).is_err());
    assert_eq!(world.effects.miss.take(), Some(CacheMiss(wanted)));
}
