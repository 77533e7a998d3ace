//! Merging two records with the same key, and sweeping expired records.

use super::*;
use crate::change::{ChangeRequest, Check, Step, Vote};
use crate::record::Record;

#[test]
fn a_newer_record_replaces_an_older_one_in_whatever_order_they_come() {
    let mut world = World::primary();
    world.apply(vec![entry("k", 2, 20)]);
    world.apply(vec![entry("k", 1, 10)]);
    assert_eq!(world.read("k"), Some(2));
}

#[test]
fn of_equal_stamps_the_greater_node_id_wins() {
    let by = |node, value| {
        let mut entry = entry("k", value, 10);
        entry.record.freshness.version.node = NodeId(node);
        entry
    };
    for order in [[by(1, 1), by(2, 2)], [by(2, 2), by(1, 1)]] {
        let mut world = World::primary();
        world.apply(order.to_vec());
        assert_eq!(world.read("k"), Some(2));
    }
}

#[test]
fn a_tombstone_wins_over_what_is_older_and_loses_to_what_is_newer() {
    let mut world = World::primary();
    world.run(&Note::Drop("k".into()), Some(20));
    world.apply(vec![entry("k", 1, 10)]);
    assert_eq!(world.read("k"), None);
    world.apply(vec![entry("k", 3, 30)]);
    assert_eq!(world.read("k"), Some(3));
}

#[test]
fn a_superseded_command_leaves_no_trace() {
    let mut world = World::primary();
    world.apply(vec![entry("k", 2, 20)]);
    let answer = world.run(&set("k", 1), Some(10));
    assert_eq!(answer, Response::superseded(version(20)));
    assert_eq!(world.read("k"), Some(2));
}

#[test]
fn a_superseded_command_that_has_read_says_what_it_found() {
    let mut world = World::primary();
    world.apply(vec![entry("k", 2, 20)]);
    let Request::Execute(drop) = execute(&Note::Drop("k".into()), Some(10)) else { panic!() };
    let answer = world.asked(Request::Execute(Execute { wants_seen: true, ..drop }));
    let Response::Superseded { reply, seen, .. } = answer else { panic!("{answer:?}") };
    assert_eq!(reply, Some(crate::app::encode(&Some(0_u64))));
    assert_eq!(crate::app::seen::entries(seen).unwrap()[0].1.version, version(20));
}

#[test]
fn a_probe_says_what_its_command_has_found() {
    let mut world = World::primary();
    world.apply(vec![entry("k", 2, 20)]);
    let answer = world.run(&Note::Drop("k".into()), Some(crate::hlc::Stamp::PROBE.0));
    let Response::Superseded { reply, .. } = answer else { panic!("{answer:?}") };
    assert_eq!(reply, Some(crate::app::encode(&Some(0_u64))));
}

#[test]
fn a_command_delivered_twice_stands_once() {
    let mut world = World::primary();
    world.run(&set("k", 1), Some(10));
    assert!(matches!(world.run(&set("k", 1), Some(10)), Response::Executed { .. }));
    assert_eq!(world.store.stats().records, 1);
}

#[test]
fn an_expired_record_is_not_served() {
    let mut world = World::primary();
    world.apply(vec![expiring("k", 1, 10, 1_500)]);
    assert_eq!(world.read("k"), Some(1));
    world.now.wall = Wall(1_500);
    assert_eq!(world.read("k"), None);
}

#[test]
fn an_expired_record_is_swept_into_a_tombstone_of_the_same_freshness() {
    let mut world = World::primary();
    world.apply(vec![expiring("k", 1, 10, 1_500)]);
    world.pass(Duration::from_secs(1));
    let held = world.store.table().get(&table_key_of("k")).unwrap();
    assert_eq!(held.freshness, Freshness { expires: 1_500, ..freshness(10) });
    assert_eq!(held.value, None);
    assert_eq!(world.store.deadline(), None);
}

#[test]
fn what_was_swept_is_not_brought_back_by_another_copy_of_it() {
    let mut world = World::primary();
    let record = expiring("k", 1, 10, 1_500);
    world.apply(vec![record.clone()]);
    world.pass(Duration::from_secs(1));
    world.apply(vec![record]);
    assert_eq!(world.store.stats().tombstones, 1);
}

#[test]
fn a_sweep_examines_only_the_blocks_in_which_a_value_is_due() {
    let mut world = World::primary();
    let expires = |at| if at == 5_000 { 1_500 } else { 86_400_000 };
    world.apply((0..10_000).map(|at| expiring(&format!("{at:05}"), 1, 10, expires(at))).collect());
    assert_eq!(world.store.first_expiry(), Some(Wall(1_500)));
    let mut budget = 10_000;
    world.store.sweep(Now { wall: Wall(1_500), ..world.now }, &mut budget);
    assert_eq!((world.store.stats().expired, 10_000 - budget), (1, 64));
    assert_eq!(world.store.first_expiry(), Some(Wall(86_400_000)));
}

#[test]
fn a_table_longer_than_one_sweep_is_swept_bit_by_bit() {
    let mut world = World::primary();
    let records = (0..600).map(|at| expiring(&format!("{at:03}"), 1, 10, 1_001));
    world.apply(records.collect());
    for swept in [256, 512, 600] {
        world.pass(Duration::from_millis(100));
        let TableStats { tombstones, expired, .. } = world.store.stats();
        assert_eq!((tombstones, expired), (swept, swept));
    }
}

#[test]
fn what_has_not_expired_is_not_swept() {
    let mut world = World::primary();
    world.apply(vec![entry("for ever", 1, 10), expiring("later", 1, 10, u64::MAX)]);
    world.pass(Duration::from_millis(100));
    assert_eq!(world.store.stats().records, 2);
}

/// The time that `world` reports to a proposer that has read `read`.
fn time_told(world: &mut World, read: &Entry) -> Wall {
    let check =
        Check { reads: vec![(read.key.clone(), read.record.freshness)], ..Check::default() };
    let step = Step::Check(check.into());
    match world.asked(Request::Change(ChangeRequest { partition: PartitionId(0), n: 3, step })) {
        Response::Voted(voted) => match voted.vote {
            Vote::Checked(checked) => checked.wall,
            other => panic!("{other:?}"),
        },
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_clock_that_is_set_back_has_still_reached_the_expiries_that_it_swept() {
    let mut world = World::primary();
    let (before, swept) = (world.now.wall, expiring("swept", 1, 10, 1_500));
    world.apply(vec![swept.clone()]);
    world.pass(Duration::from_secs(1));
    assert_eq!(time_told(&mut world, &swept), world.now.wall);
    world.now.wall = before;
    assert_eq!(time_told(&mut world, &swept), Wall(1_500));
    let same = Record { value: None, ..swept.record.clone() };
    world.apply(vec![Entry { record: same, ..swept.clone() }]);
    assert_eq!(time_told(&mut world, &swept), Wall(1_500));

    let (live, mut repaired) = (expiring("live", 1, 11, 1_400), expiring("repaired", 1, 12, 1_600));
    repaired.record.value = None;
    world.apply(vec![live.clone(), repaired.clone()]);
    let (lacked, rewritten) = (expiring("lacked", 1, 13, 1_400), expiring("swept", 1, 14, 1_400));
    for read in [live, repaired, lacked, rewritten] {
        assert_eq!(time_told(&mut world, &read), before, "{read:?}");
    }
}

#[test]
fn the_latest_swept_expiry_counts_whatever_is_swept_after_it() {
    let mut world = World::primary();
    let (before, swept) = (world.now.wall, expiring("swept", 1, 10, 1_900));
    world.apply(vec![swept.clone()]);
    world.pass(Duration::from_secs(1));
    world.now.wall = before;
    world.apply(vec![expiring("earlier", 1, 11, 1_200)]);
    world.pass(Duration::from_millis(500));
    assert_eq!(world.store.stats().expired, 2);
    assert_eq!(time_told(&mut world, &swept), Wall(1_900));
}

#[test]
fn an_earlier_sweep_says_nothing_of_a_tombstone_that_a_repair_brings() {
    let mut world = World::primary();
    let before = world.now.wall;
    world.apply(vec![expiring("other", 1, 10, 1_900)]);
    world.pass(Duration::from_secs(1));
    world.now.wall = before;
    let mut repaired = expiring("lock", 1, 12, 1_600);
    repaired.record.value = None;
    world.apply(vec![repaired.clone()]);
    assert_eq!(time_told(&mut world, &repaired), before);
}

#[test]
fn a_repair_spares_the_swept_expiries_before_that_of_its_tombstone() {
    let mut world = World::primary();
    let (before, swept) = (world.now.wall, expiring("swept", 1, 10, 1_500));
    world.apply(vec![swept.clone()]);
    world.pass(Duration::from_secs(1));
    world.now.wall = before;
    let (mut repaired, mut deleted) = (expiring("lock", 1, 11, 1_501), entry("deleted", 1, 12));
    (repaired.record.value, deleted.record.value) = (None, None);
    world.apply(vec![repaired, deleted, expiring("live", 1, 13, 1_400)]);
    assert_eq!(time_told(&mut world, &swept), Wall(1_500));
}

#[test]
fn a_repaired_tombstone_does_not_vouch_for_an_earlier_one() {
    let mut world = World::primary();
    let mut repaired = [expiring("earlier", 1, 10, 1_500), expiring("later", 1, 11, 1_600)];
    repaired.iter_mut().for_each(|it| it.record.value = None);
    world.apply(repaired.to_vec());
    assert_eq!(time_told(&mut world, &repaired[0]), world.now.wall);
}
