//! Which records of a dropped namespace a replica removes.

use super::*;
use crate::app::{App, Plan};
use crate::key::Key;
use crate::ring::{Definition, Definitions};

const NAMESPACE: &str = "space";

/// A notes app whose records are all in one namespace.
#[derive(Clone)]
struct Namespaced;

impl App for Namespaced {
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
        sample::Notes.handle(records, note)
    }

    fn namespace_of_record(_: &[u8]) -> Option<&str> {
        Some(NAMESPACE)
    }
}

/// Whether the replica `index` keeps a record from before a drop, and one from the ring of the drop.
fn keeps(index: usize) -> [bool; 2] {
    let mut world = World::of(index, false);
    world.store.apps = Apps::new();
    world.store.apps.add(Namespaced).unwrap();
    let (app, settings, logged_since) = (AppId::of(sample::APP), Default::default(), Epoch::NONE);
    let definition = Definition { app, n: 3, r: None, w: None, settings, logged_since };
    let define =
        |ring: Ring, to| ring.define(Wall(1), &Definitions::new(), (NAMESPACE, to), (false, false));
    let ring = define(define(world.ring.finalize(Wall(1)), Some(definition)), None);
    let mut entries = [entry("old", 1, 10), entry("new", 2, 20)];
    entries[1].record.freshness.version.epoch = ring.epoch();
    entries.iter().for_each(|it| world.store.table.put(&it.key, it.record.view()));
    world.tell(In::Ring(Arc::new(ring)));
    entries.map(|it| world.store.table.get(&it.key).is_some())
}

#[test]
fn an_outsider_removes_only_the_records_from_before_a_drop() {
    assert_eq!(keeps(3), [false, true]);
}

#[test]
fn an_owner_that_has_caught_up_removes_no_record_at_a_drop() {
    assert_eq!(keeps(0), [true, true]);
}
