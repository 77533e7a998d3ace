//! Which records of a dropped namespace a replica removes.

use super::*;
use crate::app::{App, Plan};
use crate::key::Key;
use crate::ring::{Definition, Definitions};

pub(super) const NAMESPACE: &str = "space";

/// A notes app whose records are all in one namespace.
#[derive(Clone)]
pub(super) struct Namespaced;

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

fn namespaced(index: usize) -> World {
    let mut world = World::of(index, false);
    world.store.apps = Apps::new();
    world.store.apps.add(Namespaced).unwrap();
    world
}

fn define(ring: &Ring, name: &str, is_there: bool) -> Ring {
    let (app, settings, logged_since) = (AppId::of(sample::APP), Default::default(), Epoch::NONE);
    let to = is_there.then_some(Definition { app, n: 3, r: None, w: None, settings, logged_since });
    ring.define(Wall(1), &Definitions::new(), (name, to), (false, false))
}

/// Whether the replica `index` keeps a record from before a drop, and one from the ring of the drop.
fn keeps(index: usize) -> [bool; 2] {
    let mut world = namespaced(index);
    let ring = define(&define(&world.ring.finalize(Wall(1)), NAMESPACE, true), NAMESPACE, false);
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

#[test]
fn an_owner_sets_aside_only_the_values_of_an_undefined_namespace() {
    let found = [NAMESPACE, "other"].map(|undefined| {
        let (mut world, held, mut deleted) = (namespaced(0), entry("a", 1, 10), entry("b", 1, 10));
        deleted.record.value = None;
        [&held, &deleted].iter().for_each(|it| world.store.table.put(&it.key, it.record.view()));
        world.store.changes = Some(Vec::new());
        let told = world.tell(In::Undefined([undefined.to_owned()].into()));
        let is_told = told.iter().any(|it| matches!(it, Out::Lost(Loss::Undefined(1))));
        let is_saved = matches!(
            world.store.changes.as_deref(),
            Some([crate::storage::Change::SetAside { key, record: Some(_), .. }, _, _]) if *key == held.key
        );
        (world.store.table.stats().is_empty(), is_told, is_saved)
    });
    assert_eq!(found, [(true, true, true), (false, false, false)]);
}

#[test]
fn a_fallback_with_only_tombstones_of_an_undefined_namespace_has_no_loss_and_no_hints_left() {
    let (mut world, mut deleted) = (namespaced(3), entry("a", 1, 10));
    deleted.record.value = None;
    world.store.table.put(&deleted.key, deleted.record.view());
    world.store.hints.since = Some(world.now.tick);
    let told = world.tell(In::Undefined([NAMESPACE.to_owned()].into()));
    assert!(!told.iter().any(|it| matches!(it, Out::Lost(_))), "{told:?}");
    assert!(world.store.hints.since.is_none());
}

#[test]
fn a_recovering_owner_carries_out_a_drop_that_its_longer_history_has_missed() {
    let mut world = namespaced(0);
    let base = define(&world.ring.finalize(Wall(1)), NAMESPACE, true);
    let fork = base.hold(Wall(1), true).hold(Wall(1), false);
    let held = entry("old", 1, 10);
    world.store.table.put(&held.key, held.record.view());
    world.tell(In::Ring(fork.into()));
    world.tell(In::RolledBack(Default::default()));
    let anew = define(&define(&base, NAMESPACE, false), NAMESPACE, true);
    world.tell(In::Ring(anew.recover(Wall(1), &[], Seat(0)).into()));
    assert!(world.store.table.get(&held.key).is_none());
}

#[test]
fn after_a_recovery_an_outsider_sets_nothing_aside_that_was_dropped() {
    let mut world = namespaced(3);
    let ring = define(&define(&world.ring.finalize(Wall(1)), NAMESPACE, true), NAMESPACE, false);
    let mut entries = [entry("old", 1, 10), entry("new", 2, 20)];
    entries[1].record.freshness.version.epoch = ring.epoch();
    entries.iter().for_each(|it| world.store.table.put(&it.key, it.record.view()));
    let told = world.tell(In::Ring(ring.recover(Wall(1), &[], Seat(0)).into()));
    assert!(told.iter().any(|it| matches!(it, Out::Lost(Loss::Doubtful(1)))), "{told:?}");
}

#[test]
fn an_uncompared_replica_sets_aside_a_told_namespace_and_else_only_provisional_records() {
    let keeps = |mut world: World, name: &str| {
        let mut entries = [entry("plain", 1, 10), entry("provisional", 2, 20)];
        entries[1].record.freshness.touched = Freshness::PROVISIONAL;
        entries.iter().for_each(|it| world.store.table.put(&it.key, it.record.view()));
        let told = world.tell(In::Uncompared([name.to_owned()].into()));
        let kept = entries.map(|it| world.store.table.get(&it.key).is_some());
        let count = told.iter().map(|it| match it {
            Out::Lost(Loss::Superseded(count)) => *count,
            _ => 0,
        });
        assert_eq!(count.sum::<usize>(), kept.iter().filter(|it| !**it).count());
        kept
    };
    assert_eq!(keeps(namespaced(3), NAMESPACE), [false, false]);
    assert_eq!(keeps(namespaced(3), sample::APP), [true, true]);
    assert_eq!(keeps(World::of(3, false), sample::APP), [true, false]);
    assert_eq!(keeps(World::of(3, false), NAMESPACE), [true, true]);
}
