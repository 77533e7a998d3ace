//! What an app may and may not do to a replica.

use super::*;
use crate::app::{App, Plan};
use crate::key::Key;
use crate::work::{SHORT_STEPS_MAX, Turn};

const P: PartitionId = PartitionId(0);

#[test]
fn an_app_that_panics_leaves_nothing_behind_but_a_word() {
    let mut world = World::primary();
    let request = execute(&Note::Break("k".into()), Some(9));
    let input = In::Request { from: Origin::Here, id: ID, epoch: world.since(), request };
    let said = world.tell(input);
    let [Out::Panicked(panic), Out::Answer { response, .. }] = &said[..] else {
        panic!("{said:?}")
    };
    assert_eq!((panic.app, &panic.message[..]), (sample::APP, "k is broken"));
    assert_eq!(*response, refused(Refusal::Panicked));
    assert_eq!(world.read("k"), None);
    world.run(&set("k", 5), Some(10));
    assert_eq!(world.read("k"), Some(5), "the next command runs as ever");
}

#[test]
fn a_record_of_another_type_is_not_taken_for_none() {
    let mut world = World::primary();
    let mut stored = entry("k", 1, 10);
    stored.record.value = Some(encode(&("sold", 7_u64)));
    world.apply(vec![stored.clone()]);
    assert_eq!(world.run(&get("k"), None), refused(Refusal::UnreadableRecord));
    let add = Note::Add("k".into(), 2);
    assert_eq!(world.lead(&add, 20).unwrap_err(), Refusal::UnreadableRecord);
    assert_eq!(world.copy(None).0, [stored], "and it is not overwritten");
}

#[test]
fn three_long_reads_fill_a_turn_for_a_fourth_and_not_for_a_short_one() {
    let (mut world, turn) = (World::primary(), Arc::<Turn>::default());
    turn.set_limit(SHORT_STEPS_MAX + 1);
    world.store.work_in(&turn);
    let mut large = entry("large", 1, 10);
    large.record.value = Some(encode(&vec![0_u8; 5 << 20]));
    world.apply(vec![large, entry("k", 1, 10)]);
    let is_turned_away =
        |it: &mut World| it.run(&get("large"), None) == refused(Refusal::Overloaded);
    assert_eq!([(); 4].map(|()| is_turned_away(&mut world)), [false, false, false, true]);
    assert_eq!(world.read("k"), Some(1));
    world.now.tick = world.now.tick + Duration::from_nanos(1);
    assert!(!is_turned_away(&mut world));
}

#[test]
fn what_a_scan_visits_counts_as_read_even_where_it_is_deleted() {
    let mut world = World::primary();
    world.run(&set("a", 5), Some(10));
    world.run(&set("b", 6), Some(11));
    world.run(&Note::Drop("b".into()), Some(12));
    let Response::Executed { reply, seen, .. } = world.run(&Note::Sum("a".into()), None) else {
        panic!()
    };
    assert_eq!(crate::app::decode(&reply), Ok(Some(5_u64)));
    let read = crate::app::seen::entries(seen).unwrap();
    assert_eq!(read, [(table_key_of("a"), freshness(10)), (table_key_of("b"), freshness(12))]);
}

#[test]
fn what_a_primary_scans_is_not_sent_to_the_others() {
    let mut world = World::primary();
    world.run(&set("a", 5), Some(10));
    assert_eq!(world.lead(&Note::Sum("b".into()), 20).unwrap().read, []);
}

/// One of five owners, recovered for records stored on all five.
fn filled_for_all() -> World {
    let ring = sample::ring_with(1, 5, &["a", "b", "c", "d", "e"]);
    let seat = ring.preference(P)[1];
    let ring = Arc::new(ring.replace(
        Wall::default(),
        &[Member { id: NodeId(5), ..ring.member(seat).unwrap().clone() }],
    ));
    let mut world = World::new(seat, NodeId(5), Arc::clone(&ring));
    world.tell(In::Ring(ring));
    world.tell(In::CaughtUp(ReplicaCounts::only(5)));
    world
}

#[test]
fn a_command_for_fewer_owners_waits_until_its_replica_is_whole_for_so_many() {
    let mut world = filled_for_all();
    let request = execute(&get("k"), None);
    let input = In::Request { from: Origin::Here, id: ID, epoch: world.since(), request };
    let said = world.tell(input);
    let [Out::Wants(wants), Out::Answer { response, .. }] = &said[..] else { panic!("{said:?}") };
    assert_eq!(wants.count, ReplicaCounts::only(3));
    assert_eq!(*response, refused(Refusal::NotReady));
    assert!(!world.store.is_pending(), "nothing that it is known to need is missing");
    world.tell(In::CaughtUp(ReplicaCounts::only(3)));
    assert_eq!(world.read("k"), None);
}

/// A notes app that replies with the number of commands this instance has started.
#[derive(Clone)]
struct Counting(u64);

impl App for Counting {
    const NAME: &'static str = sample::APP;
    type Command = Note;
    type Reply = Option<u64>;

    fn key(note: &Note) -> Key {
        sample::Notes::key(note)
    }

    fn plan(&self, note: &Note) -> Plan {
        sample::Notes.plan(note)
    }

    fn handle(&mut self, records: &mut Records<'_>, note: Note) -> Option<u64> {
        self.0 += 1;
        sample::Notes.handle(records, note).and(Some(self.0))
    }
}

#[test]
fn a_command_that_met_an_evicted_value_runs_again_in_another_copy_of_its_app() {
    let (mut world, mut apps) = (World::primary(), Apps::new());
    apps.add(Counting(0)).unwrap();
    (world.store.apps, world.store.spare_apps) = (apps.clone(), apps);
    let stored = entry("k", 5, 10);
    world.apply(vec![stored.clone()]);
    // The first round may spare it.
    for _ in 0..2 {
        world.store.evict(u64::MAX, &|_| false);
    }
    let request = execute(&get("k"), None);
    let input = In::Request { from: Origin::Here, id: ID, epoch: world.since(), request };
    assert!(matches!(world.tell(input)[..], [Out::CacheMiss(..)]));
    world.store.reload(&stored.key, stored.record.view());
    assert_eq!(world.read("k"), Some(1));
}

#[test]
fn one_record_that_is_too_large_refuses_the_whole_command() {
    #[derive(Clone)]
    struct Indexed;
    impl App for Indexed {
        const NAME: &'static str = sample::APP;
        type Command = Note;
        type Reply = ();
        fn key(note: &Note) -> Key {
            sample::Notes::key(note)
        }
        fn plan(&self, note: &Note) -> Plan {
            sample::Notes.plan(note)
        }
        fn handle(&mut self, records: &mut Records<'_>, note: Note) {
            sample::Notes.handle(records, note);
            records.put("z", vec![0; 9]);
        }
    }
    let (mut world, mut apps) = (World::primary(), Apps::new());
    apps.add(Indexed).unwrap();
    world.store.apps = apps.limited_to(100, 8);
    assert_eq!(world.run(&set("k", 1), Some(10)), refused(Refusal::BadCommand));
}
