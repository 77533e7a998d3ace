//! What a delete finds if it arrives again, after its own tombstone, or beside an undecided change.

use super::*;
use crate::app::Grant;
use crate::change::{ChangeRequest, Check, Step};
use crate::peer::Summarized;

#[test]
fn a_delete_that_arrives_again_gets_its_first_answer_until_that_is_old() {
    let mut world = World::primary();
    let drop = |world: &mut World, key: &str, at| world.run(&Note::Drop(key.into()), Some(at));
    world.apply(vec![entry("k", 2, 10)]);
    let first = drop(&mut world, "k", 20);
    drop(&mut world, "other", 21);
    assert_eq!(drop(&mut world, "k", 20), first);

    world.apply(vec![entry("k", 3, 30)]);
    assert!(matches!(drop(&mut world, "k", 20), Response::Superseded { .. }));
    let second = drop(&mut world, "k", 40);
    world.now.tick = world.now.tick + Duration::from_secs(6);
    drop(&mut world, "other", 41);
    assert_ne!(drop(&mut world, "k", 40), second);
}

#[test]
fn the_first_answer_of_a_delete_goes_with_its_tombstone() {
    let (mut replied, mut list) = (replied::Replied::default(), bytes::BytesMut::new());
    let freshness = Freshness { version: version(20), ..Freshness::NONE };
    crate::app::seen::note(&mut list, b"k", freshness);
    let echo = list.freeze();
    replied.keep(Instant::default(), version(20), Bytes::new(), Bytes::new());
    for (stamp, is_kept) in [(20, true), (21, false)] {
        let Version { epoch, stamp, .. } = version(stamp);
        replied.forget_below(Watermark { epoch, stamp });
        assert_eq!(replied.first(version(20), &echo).is_some(), is_kept);
    }
}

/// What the drop of `key` under `stamp` replies, if it does not miss undecided changes.
fn dropped(world: &mut World, key: &str, stamp: Version) -> Option<u64> {
    let Request::Execute(plain) = execute(&Note::Drop(key.into()), None) else { unreachable!() };
    match world.asked(Request::Execute(Execute { stamp: Some(stamp), register: Some(3), ..plain }))
    {
        Response::Executed { reply, .. } => crate::app::decode(&reply).unwrap(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_delete_finds_what_an_undecided_change_creates() {
    let mut world = World::primary();
    leave_undecided(&mut world, "k", 10);
    assert_eq!(dropped(&mut world, "k", version(20)), Some(0));
}

/// Gives the replica an undecided change that writes 2 under `key`.
fn leave_undecided(world: &mut World, key: &str, stamp: u64) {
    let (writes, receipts) = (vec![entry(key, 2, stamp)], Vec::new());
    let batch = crate::change::Batch { writes, receipts, latest: Stamp(stamp) };
    world.store.acceptor.registers.entry(3).undecided = Some(Arc::new(batch));
}

fn tombstone_of(key: &str, stamp: u64) -> Entry {
    let mut entry = entry(key, 0, stamp);
    entry.record.value = None;
    entry
}

/// Whether the drop of `key` under `stamp` finds a value, and the version that it has read.
fn found_by_drop(world: &mut World, key: &str, stamp: u64) -> (bool, Version) {
    let Request::Execute(drop) = execute(&Note::Drop(key.into()), Some(stamp)) else { panic!() };
    let answer = world.asked(Request::Execute(Execute { wants_seen: true, ..drop }));
    let Response::Executed { reply, seen, .. } = answer else { panic!("{answer:?}") };
    let [(_, read)] = crate::app::seen::entries(seen).unwrap()[..] else { panic!() };
    (crate::app::decode::<Option<u64>>(&reply).unwrap().is_some(), read.version)
}

#[test]
fn a_delete_that_a_repair_has_overtaken_finds_what_its_tombstone_has_replaced() {
    let mut world = World::primary();
    world.apply(vec![entry("k", 2, 10), tombstone_of("gone", 11), expiring("old", 2, 12, 2)]);
    // The second repair brings nothing new.
    for _ in 0..2 {
        world.apply(["gone", "k", "never", "old"].map(|key| tombstone_of(key, 20)).to_vec());
    }
    assert_eq!(found_by_drop(&mut world, "k", 20), (true, version(10)));
    assert_eq!(found_by_drop(&mut world, "gone", 20), (false, version(11)));
    assert_eq!(found_by_drop(&mut world, "old", 20), (false, version(12)));
    assert_eq!(found_by_drop(&mut world, "never", 20), (false, Version::NONE));
    assert_eq!(found_by_drop(&mut world, "k", 30), (false, version(20)));
}

#[test]
fn so_does_one_that_the_check_of_a_change_has_overtaken() {
    let mut world = World::primary();
    world.apply(vec![entry("k", 2, 10)]);
    let check = Check { bases: vec![tombstone_of("k", 20)], ..Check::default() };
    let step = Step::Check(check.into());
    world.asked(Request::Change(ChangeRequest { partition: PartitionId(0), n: 3, step }));
    assert_eq!(found_by_drop(&mut world, "k", 20), (true, version(10)));
}

#[test]
fn an_overtaken_delete_reads_itself_if_a_change_of_its_key_was_undecided() {
    let mut world = World::primary();
    leave_undecided(&mut world, "k", 10);
    world.apply(vec![tombstone_of("k", 20)]);
    assert_eq!(found_by_drop(&mut world, "k", 20), (false, version(20)));
}

#[test]
fn only_the_latest_tombstones_keep_what_they_have_replaced() {
    let mut world = World::primary();
    world.apply((20..=84).rev().map(|stamp| tombstone_of(&stamp.to_string(), stamp)).collect());
    assert_eq!(found_by_drop(&mut world, "20", 20), (false, version(20)));
    assert_eq!(found_by_drop(&mut world, "21", 21), (false, Version::NONE));
}

#[test]
fn a_recovering_replica_does_not_keep_what_a_tombstone_has_replaced() {
    for is_recovering in [false, true] {
        let mut world = World::of(1, is_recovering);
        world.store.repair(&[tombstone_of("k", 20)], Watermark::NONE).unwrap();
        let kept = world.store.displaced.get(version(20), &table_key_of("k"));
        assert_eq!(kept.is_none(), is_recovering);
    }
}

#[test]
fn a_replica_that_is_filled_again_forgets_what_tombstones_have_replaced() {
    for filled in [In::CaughtUp(ReplicaCounts::ALL), In::Joined(ReplicaCounts::ALL)] {
        let mut world = World::primary();
        world.apply(vec![tombstone_of("k", 20)]);
        // It now answers for its sources too, and one of them may have held a value.
        world.tell(filled);
        assert_eq!(found_by_drop(&mut world, "k", 20), (false, version(20)));
    }
}

#[test]
fn refused_tombstones_push_out_nothing_that_a_delete_needs() {
    let mut world = World::primary();
    world.apply(vec![entry("k", 2, 10)]);
    world.apply(vec![tombstone_of("k", 20)]);
    let incredible = (0..64).map(|at| tombstone_of(&at.to_string(), u64::MAX)).collect();
    assert_eq!(world.apply(incredible), refused(Refusal::BadCommand));
    assert_eq!(found_by_drop(&mut world, "k", 20), (true, version(10)));
}

#[test]
fn a_delete_that_a_pull_has_overtaken_finds_what_its_tombstone_has_replaced() {
    let mut world = World::primary();
    world.apply(vec![entry("k", 2, 10)]);
    let (from, gone) = (world.ring.preference(PartitionId(0))[1], tombstone_of("k", 20));
    let summary = Summary::Keys(vec![(gone.key.clone(), gone.record.freshness)]);
    let summarized = Summarized { summary, marks: Watermarks::NONE, is_settled: false };
    world.store.pull_request(from, false);
    world.tell(In::Pulled { from, id: ID, response: Response::Summarized(summarized.into()) });
    world.tell(In::Pulled { from, id: ID, response: Response::Fetched { records: vec![gone] } });
    assert_eq!(world.read("k"), None);
    assert_eq!(found_by_drop(&mut world, "k", 20), (true, version(10)));
}

#[test]
fn deletes_that_two_nodes_have_stamped_alike_each_get_their_own_first_answer() {
    let mut world = World::primary();
    world.apply(vec![entry("k", 2, 10)]);
    let by = |node| Version { node: NodeId(node), ..version(20) };
    for _ in 0..2 {
        assert_eq!(dropped(&mut world, "k", by(1)), Some(0));
        assert_eq!(dropped(&mut world, "other", by(2)), None);
    }
}

#[test]
fn a_recovering_replica_keeps_no_first_answer() {
    let mut world = World::of(1, true);
    let stamp = Version { epoch: world.since(), ..version(20) };
    let Request::Execute(plain) = execute(&Note::Drop("k".into()), None) else { unreachable!() };
    let answer = world.asked_by(0, Request::Execute(Execute { stamp: Some(stamp), ..plain }));
    assert_eq!(answer, refused(Refusal::Recovering));
    let mut echo = bytes::BytesMut::new();
    crate::app::seen::note(&mut echo, b"k", Freshness { version: stamp, ..Freshness::NONE });
    assert_eq!(world.store.replied.first(stamp, &echo.freeze()), None);
}

#[test]
fn a_partly_recovered_replica_does_not_keep_what_a_tombstone_has_replaced() {
    for (counts, is_kept) in [(ReplicaCounts::only(3), false), (ReplicaCounts::ALL, true)] {
        let mut world = World::of(1, true);
        world.tell(In::CaughtUp(counts));
        world.store.repair(&[tombstone_of("k", 20)], Watermark::NONE).unwrap();
        assert_eq!(world.store.displaced.get(version(20), &table_key_of("k")).is_some(), is_kept);
    }
}

#[test]
fn only_the_tombstone_of_a_plain_delete_keeps_what_it_has_replaced() {
    let (mut amended, mut swept) = (tombstone_of("k", 20), tombstone_of("k", 20));
    amended.record.freshness.touched = Stamp(21);
    swept.record.freshness.expires = 2;
    for record in [entry("k", 3, 20), amended, swept] {
        let mut world = World::primary();
        world.apply(vec![entry("k", 2, 10)]);
        world.apply(vec![record.clone()]);
        assert!(world.store.displaced.get(version(20), &record.key).is_none(), "{record:?}");
    }
}

#[test]
fn an_undecided_change_of_another_key_hides_nothing_from_an_overtaken_delete() {
    let mut world = World::primary();
    world.apply(vec![entry("k", 2, 10)]);
    leave_undecided(&mut world, "other", 11);
    world.apply(vec![tombstone_of("k", 20)]);
    assert_eq!(found_by_drop(&mut world, "k", 20), (true, version(10)));
}

#[test]
fn what_a_tombstone_has_replaced_goes_with_the_tombstone() {
    let mut world = World::primary();
    world.apply(vec![tombstone_of("k", 20)]);
    for (stamp, is_kept) in [(20, true), (21, false)] {
        let Version { epoch, stamp, .. } = version(stamp);
        let mark = Watermark { epoch, stamp };
        let marks = Watermarks { fence: mark, complete: mark, collected: mark, ..Watermarks::NONE };
        world.store.set_marks(world.now, marks, &mut Outbox::new());
        assert_eq!(world.store.displaced.get(version(20), &table_key_of("k")).is_some(), is_kept);
    }
}

#[test]
fn an_overtaken_delete_reads_the_write_that_has_superseded_it() {
    let mut world = World::primary();
    world.apply(vec![entry("k", 2, 10)]);
    world.apply(vec![tombstone_of("k", 20)]);
    world.apply(vec![entry("k", 3, 30)]);
    let answer = world.run(&Note::Drop("k".into()), Some(20));
    let Response::Superseded { seen, .. } = answer else { panic!("{answer:?}") };
    assert_eq!(crate::app::seen::entries(seen).unwrap(), [(table_key_of("k"), freshness(30))]);
}

#[test]
fn an_overtaken_delete_does_not_find_what_a_later_tombstone_has_replaced() {
    let mut world = World::primary();
    world.apply(vec![entry("k", 2, 10)]);
    world.apply(vec![tombstone_of("k", 30)]);
    assert!(world.store.displaced.get(version(20), &table_key_of("k")).is_none());
}

/// What two deletes of `k` in one command return, and the versions that they have read.
fn deleted_twice(world: &World, grant: Grant) -> ([bool; 2], Vec<Version>) {
    let mut effects = crate::app::Effects::default();
    let mut records = Records {
        table: world.store.table(),
        effects: &mut effects,
        app: AppId::of(sample::APP),
        grant,
        wants_seen: true,
        notes_scans: false,
        wall: world.now.wall,
        epoch: world.since(),
        ring_epoch: world.ring.epoch(),
        partitioning: 0,
        partition: world.store.place.partition_among(),
        marks: &Watermarks::NONE,
        pending: &[],
        displaced: &world.store.displaced,
    };
    let found = [records.delete("k"), records.delete("k")];
    let seen = crate::app::seen::entries(effects.take_seen()).unwrap();
    (found, seen.iter().map(|(_, it)| it.version).collect())
}

#[test]
fn an_overtaken_command_that_deletes_a_key_twice_finds_it_once() {
    let mut world = World::primary();
    world.apply(vec![entry("k", 2, 10)]);
    world.apply(vec![tombstone_of("k", 20)]);
    let deleted = deleted_twice(&world, Grant::Write(version(20)));
    assert_eq!(deleted, ([true, false], vec![version(10)]));
}

#[test]
fn only_a_plain_write_finds_what_its_tombstone_has_replaced() {
    let mut world = World::primary();
    world.apply(vec![entry("k", 2, 10)]);
    world.apply(vec![tombstone_of("k", 20)]);
    for grant in [Grant::WriteBehind, Grant::ExecuteAndReplicate, Grant::Amend] {
        let (found, read) = deleted_twice(&world, grant(version(20)));
        assert_eq!((found, read[0]), ([false, false], version(20)));
    }
}

#[test]
fn an_overtaken_delete_that_arrives_again_finds_its_value_until_that_expires() {
    let mut world = World::primary();
    world.apply(vec![expiring("k", 2, 10, 1_500)]);
    world.apply(vec![tombstone_of("k", 20)]);
    for (wall, is_found) in [(1_000, true), (1_499, true), (1_500, false)] {
        world.now.wall = Wall(wall);
        assert_eq!(found_by_drop(&mut world, "k", 20), (is_found, version(10)));
    }
}

#[test]
fn a_tombstone_in_a_refused_batch_hides_no_later_value_from_its_delete() {
    let mut world = World::primary();
    let batch = vec![tombstone_of("k", 20), tombstone_of("other", u64::MAX)];
    assert_eq!(world.apply(batch), refused(Refusal::BadCommand));
    world.apply(vec![entry("k", 2, 15)]);
    for _ in 0..2 {
        assert_eq!(found_by_drop(&mut world, "k", 20), (true, version(15)));
    }
}
