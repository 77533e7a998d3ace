//! The requests that a replica rejects, and the writes that a recovering replica still stores.

use super::*;

#[test]
fn nothing_is_done_before_there_is_a_ring() {
    let world = World::primary();
    let mut world = World::new(world.store.seat, NodeId::default(), world.ring);
    assert_eq!(world.run(&get("k"), None), refused(Refusal::NotReady));
}

#[test]
fn a_node_that_does_not_own_the_partition_says_so() {
    assert_eq!(World::of(3, false).run(&get("k"), None), refused(Refusal::NotOwner));
}

#[test]
fn an_app_that_does_not_run_here_is_unknown() {
    let mut world = World::primary();
    let Request::Execute(mut execute) = execute(&get("k"), None) else { panic!() };
    execute.app = AppId(1);
    assert_eq!(world.asked(Request::Execute(execute)), refused(Refusal::UnknownApp));
}

#[test]
fn a_command_that_is_none_is_refused() {
    let mut world = World::primary();
    let Request::Execute(mut execute) = execute(&get("k"), None) else { panic!() };
    execute.command = Bytes::from_static(b"\xff\xff");
    assert_eq!(world.asked(Request::Execute(execute)), refused(Refusal::BadCommand));
}

#[test]
fn a_command_that_writes_where_it_may_only_read_is_refused_and_writes_nothing() {
    let mut world = World::primary();
    assert_eq!(world.run(&set("k", 1), None), refused(Refusal::BadCommand));
    assert_eq!(world.store.stats(), TableStats::default());
}

#[test]
fn a_record_that_no_peer_would_take_is_refused_unless_its_key_is_stored() {
    let mut world = World::primary();
    let longest = "k".repeat(Entry::KEY_BYTES_MAX - size_of::<AppId>());
    let longer = format!("{longest}k");
    assert_eq!(world.run(&set(&longer, 1), Some(10)), refused(Refusal::BadCommand));
    assert_eq!(world.store.stats(), TableStats::default());
    world.run(&set(&longest, 1), Some(10));
    world.apply(vec![entry(&longer, 2, 10)]);
    world.run(&set(&longer, 1), Some(20));
    assert!(world.read(&longest).is_some() && world.read(&longer) == world.read(&longest));
    world.store.apps = world.store.apps.clone().limited_to(100, 0);
    assert_eq!(world.run(&set("k", 1), Some(30)), refused(Refusal::BadCommand));
}

#[test]
fn a_stamp_that_nobody_could_get_past_is_refused() {
    let mut world = World::primary();
    let at_limit = Stamp::LIMIT.0;
    assert_eq!(world.run(&set("k", 1), Some(at_limit)), refused(Refusal::BadCommand));
    assert_eq!(world.apply(vec![entry("k", 1, u64::MAX)]), refused(Refusal::BadCommand));
    let records = vec![entry("k", 1, u64::MAX)];
    let said = world.tell(In::Merge { id: ID, records, source: PageSource::default() });
    assert!(matches!(said[..], [Out::Merged { id: ID, news: 0 }]));
    assert_eq!(world.store.stats(), TableStats::default());
}

#[test]
fn records_of_a_deposed_primary_are_refused() {
    let mut world = World::of(1, false);
    let records = vec![entry("k", 1, 10)];
    let apply =
        Request::Apply { partition: PartitionId(0), records, as_primary: true, is_write: false };
    assert_eq!(world.asked_by(2, apply.clone()), refused(Refusal::NotPrimary));
    assert_eq!(world.read("k"), None);
    assert_eq!(world.asked_by(0, apply), Response::Applied);
}

/// A write of the layout that the replica knows.
fn fresh(world: &World, note: &Note) -> Request {
    let Request::Execute(mut execute) = execute(note, Some(10)) else { panic!() };
    execute.stamp = Some(Version { epoch: world.since(), ..version(10) });
    Request::Execute(execute)
}

#[test]
fn a_recovering_replica_counts_for_writes_since_it_was_named() {
    let mut world = World::of(1, true);
    let set = fresh(&world, &set("k", 1));
    assert!(matches!(world.asked(set), Response::Executed { .. }));
    let mut led = entry("l", 2, 10);
    led.record.freshness.version.epoch = world.since();
    assert_eq!(world.apply(vec![led.clone()]), Response::Applied);
    assert_eq!(world.apply(vec![led, entry("m", 3, 10)]), refused(Refusal::Recovering));
}

#[test]
fn a_recovering_replica_does_not_count_for_writes_that_depend_on_what_it_holds() {
    let mut world = World::of(1, true);
    let delete = fresh(&world, &Note::Drop("k".into()));
    assert_eq!(world.asked(delete), refused(Refusal::Recovering));
}

#[test]
fn a_replica_that_its_disk_has_lost_counts_for_nothing_though_its_node_goes_on() {
    let mut world = World::of(1, true);
    world = World::new(world.store.seat, NodeId(5), world.ring);
    world.store.restore(PersistedPlace::default());
    world.tell(In::Ring(world.ring.clone()));
    let set = fresh(&world, &set("k", 1));
    assert_eq!(world.asked(set), refused(Refusal::Recovering));
}

#[test]
fn a_recovering_replica_that_no_ring_names_counts_for_nothing() {
    let world = World::of(1, true);
    let mut world = World::new(world.store.seat, NodeId(6), world.ring);
    world.tell(In::Ring(world.ring.clone()));
    let set = fresh(&world, &set("k", 1));
    assert_eq!(world.asked(set), refused(Refusal::Recovering));
}

#[test]
fn a_recovering_replica_keeps_older_writes_and_does_not_count() {
    let mut world = World::of(1, true);
    assert_eq!(world.run(&set("k", 1), Some(10)), refused(Refusal::Recovering));
    assert_eq!(world.apply(vec![entry("l", 2, 10)]), refused(Refusal::Recovering));
    assert_eq!(world.run(&get("k"), None), refused(Refusal::Recovering));
    world.tell(In::CaughtUp(ReplicaCounts::ALL));
    assert_eq!((world.read("k"), world.read("l")), (Some(1), Some(2)));
}

#[test]
fn a_recovering_replica_is_no_source_of_repairs() {
    let mut world = World::of(1, true);
    let fetch = Request::Fetch { partition: PartitionId(0), keys: vec![table_key_of("k")] };
    assert_eq!(world.asked(fetch), refused(Refusal::Recovering));
}

#[test]
fn a_recovering_primary_leads_nothing() {
    assert_eq!(World::of(0, true).lead(&set("k", 1), 10).unwrap_err(), Refusal::Recovering);
}

#[test]
fn a_value_at_the_limit_is_taken_and_so_is_a_long_key_over_its_tombstone() {
    let mut world = World::primary();
    world.apply(vec![entry("long", 2, 10)]);
    world.store.apps = world.store.apps.clone().limited_to(5, 1);
    world.run(&Note::Drop("long".into()), Some(20));
    assert_eq!(world.read("long"), None);
    world.run(&set("long", 127), Some(30));
    assert_eq!(world.read("long"), Some(127));
    assert_eq!(world.run(&set("long", 128), Some(40)), refused(Refusal::BadCommand));
}
