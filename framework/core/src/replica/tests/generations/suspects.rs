//! What is reported where no whole state is known.

use super::*;
use crate::app::{App, Apps, ErasedApp, Plan};
use crate::key::Key;
use crate::replica::tests::dropping::NAMESPACE;
use crate::ring::{Definition, Definitions, UNDEFINED};

impl World {
    /// The same as [`World::agreed`], with its records in a namespace of `n` replicas.
    fn with_n(n: u8) -> Self {
        let mut world = Self::agreed();
        world.tell_namespaces();
        world.define(NAMESPACE, n);
        world
    }

    fn define(&mut self, name: &str, n: u8) {
        let (app, settings, logged_since) = (AppId::of(sample::APP), Bytes::new(), Epoch::NONE);
        let to = Some(Definition { app, n, r: None, w: None, settings, logged_since });
        self.adopt(self.ring.define(Wall(1), &Definitions::new(), (name, to), (true, false)));
    }

    /// Returns the counts that it reports under `ring`, apart from those of namespaces without a definition.
    fn adopt(&mut self, ring: Ring) -> Vec<u8> {
        self.ring = ring.into();
        reported(&self.tell(In::Ring(self.ring.clone())))
    }

    fn suspects_of_a_generation(&mut self) -> Vec<u8> {
        self.adopt(self.ring.renew(Wall(5), &[PartitionId(0)], &[]))
    }

    /// Its suspects when it recovers for `counts` without most of their owners.
    fn suspects_without(&mut self, counts: &[u8]) -> Vec<u8> {
        self.store.place.distrust();
        reported(&self.tell(In::Forgotten(counts.iter().copied().collect())))
    }
}

fn reported(told: &[Out]) -> Vec<u8> {
    let has = |n: &u8| told.iter().any(|it| matches!(it, Out::Suspect(all) if all.contains(*n)));
    (UNDEFINED + 1..=3).filter(has).collect()
}

#[test]
fn a_generation_makes_suspects_of_the_namespaces_on_fewer_owners_that_have_records() {
    for (n, wanted) in [(2, &[2][..]), (3, &[])] {
        let mut world = World::with_n(n);
        world.define("empty", 1);
        assert_eq!(world.suspects_of_a_generation(), wanted);
    }
}

#[test]
fn the_owners_before_a_recovery_tell_whether_a_namespace_was_on_all() {
    let mut world = World::with_n(2);
    let others =
        world.ring.members().iter().map(|it| it.seat()).filter(|it| *it != world.store.seat);
    let alone = world.ring.without(Wall(5), &Vec::from_iter(others), &[]).unwrap();
    assert_eq!(world.adopt(alone.renewed(&[PartitionId(0)], &[])), [2]);
}

#[test]
fn an_app_without_definitions_is_suspect_if_it_has_a_smaller_register() {
    for (n, wanted) in [(2, true), (3, false)] {
        let mut world = World::agreed();
        world.store.acceptor.registers.entry(n);
        world.suspects_of_a_generation();
        assert_eq!(world.store.provenance().suspect.contains(UNDEFINED), wanted);
    }
}

#[test]
fn without_the_exchange_a_generation_makes_suspects_of_all_that_have_records() {
    let mut world = World::with_n(3);
    world.define("empty", 1);
    world.store.collect_after(None);
    assert_eq!(world.suspects_of_a_generation(), [3]);
}

#[test]
fn an_owner_that_is_no_heir_has_no_suspects() {
    let mut world = World::with_n(2);
    assert_eq!(world.adopt(world.ring.renew(Wall(5), &[PartitionId(0)], &[world.store.seat])), []);
}

#[test]
fn the_loss_of_most_of_fewer_owners_makes_suspects_even_without_records() {
    let mut world = World::with_n(3);
    ["one", "two"].into_iter().zip(1..).for_each(|(name, n)| world.define(name, n));
    assert_eq!(reported(&world.tell(In::Forgotten(ReplicaCounts::ALL))), [], "it has caught up");
    assert_eq!(world.suspects_without(&[1]), [1]);
    assert_eq!(world.suspects_without(&[2]), [1, 2]);
}

#[test]
fn without_the_exchange_a_lost_single_copy_leaves_nothing_to_suspect() {
    for (n, wanted) in [(3, &[2][..]), (1, &[1, 2])] {
        let mut world = World::with_n(n);
        ["one", "two"].into_iter().zip(1..).for_each(|(name, n)| world.define(name, n));
        world.store.collect_after(None);
        assert_eq!(world.suspects_without(&[1, 2]), wanted);
    }
}

#[test]
fn suspects_are_reported_under_each_ring_and_after_a_restart_until_one_lists_them() {
    let mut world = World::with_n(2);
    world.suspects_of_a_generation();
    let mut world = world.restarted();
    assert_eq!(world.adopt(world.ring.hold(Wall(6), true)), [2]);
    let listing = |ring: &Ring, at| {
        ring.suspect(Wall(7), &[(PartitionId(at), ReplicaCounts::only(2))].into())
    };
    assert_eq!(world.adopt(listing(&world.ring, 1)), [2]);
    assert!(world.store.has_unlisted_suspects());
    assert_eq!(world.adopt(listing(&world.ring, 0)), []);
    assert_eq!(world.adopt(world.ring.accept_suspects(Wall(8))), []);
    assert!(!world.store.has_unlisted_suspects());
}

#[test]
fn a_replica_that_begins_to_keep_checkpoints_is_whole_only_after_pulls() {
    for restarts in [false, true] {
        let mut world = World::with_n(3);
        world.store.collect_after(None);
        world.adopt(world.ring.hold(Wall(2), true));
        world.skip_batches();
        assert!(world.is_whole());
        if restarts {
            world = world.restarted();
        } else {
            world.store.collect_after(Some(Duration::from_secs(1)));
            world.adopt(world.ring.hold(Wall(2), false));
        }
        assert!(world.store.has_gap() && !world.is_whole());
        world.pull(true, |_| ());
        assert!(world.is_whole());
    }
}

#[test]
fn an_heir_with_damaged_records_makes_suspects_of_all() {
    let mut world = World::with_n(3);
    world.define("empty", 1);
    world.store.note_damage();
    assert_eq!(world.suspects_of_a_generation(), [1, 3]);
}

#[test]
fn a_suspect_that_gets_a_definition_before_it_is_listed_is_still_reported() {
    let mut world = World::agreed();
    world.store.collect_after(None);
    assert_eq!(world.suspects_of_a_generation(), []);
    world.define(sample::APP, 2);
    assert_eq!(world.adopt(world.ring.hold(Wall(6), true)), [2]);
}

#[test]
fn the_register_of_a_defined_namespace_casts_no_suspicion_on_other_apps() {
    let mut world = World::with_n(2);
    world.store.acceptor.registers.entry(2);
    world.suspects_without(&[2]);
    assert_eq!(world.store.provenance().suspect, ReplicaCounts::only(2));
}

#[test]
fn the_disk_knows_no_whole_state_from_the_moment_that_the_exchange_is_off() {
    let mut world = World::with_n(3);
    world.store.note_marks_and_registers();
    world.store.collect_after(None);
    world.adopt(world.ring.hold(Wall(2), true));
    assert_eq!(world.store.metadata().provenance.checkpoint, Checkpoint::Unknown);
    assert!(!world.restarted().is_whole());
}

#[test]
fn suspects_are_reported_until_the_ring_lists_all_of_them() {
    let mut world = World::with_n(2);
    world.define("one", 1);
    world.suspects_without(&[1, 2]);
    let some = world.ring.suspect(Wall(7), &[(PartitionId(0), ReplicaCounts::only(2))].into());
    assert_eq!(world.adopt(some), [1, 2]);
}

#[test]
fn an_owner_that_has_moved_to_the_first_place_suspects_only_the_single_copies_that_it_has() {
    for (n, wanted) in [(3, &[][..]), (1, &[1])] {
        let mut world = World::with_n(n);
        world.define("new", 1);
        world.store.place.distrust();
        world.tell(In::CaughtUp(ReplicaCounts::only(3)));
        assert_eq!(reported(&world.tell(In::Forgotten(ReplicaCounts::only(1)))), wanted);
    }
}

#[test]
fn a_second_loss_is_reported_until_a_later_ring_than_its_own_has_taken_reports() {
    let listing =
        |ring: &Ring| ring.suspect(Wall(7), &[(PartitionId(0), ReplicaCounts::only(2))].into());
    let mut world = World::with_n(2);
    world.suspects_without(&[2]);
    assert_eq!(world.adopt(listing(&world.ring)), []);
    assert_eq!(world.suspects_without(&[2]), [2]);
    assert_eq!(world.adopt(world.ring.hold(Wall(8), true)), [2]);
    assert_eq!(world.adopt(listing(&world.ring)), []);
}

#[test]
fn a_list_from_before_a_second_loss_does_not_end_its_report_after_a_restart() {
    let mut world = World::with_n(2);
    world.adopt(world.ring.suspect(Wall(4), &[(PartitionId(0), ReplicaCounts::only(2))].into()));
    world.suspects_of_a_generation();
    let mut world = world.restarted();
    assert_eq!(world.adopt(world.ring.hold(Wall(6), true)), [2]);
}

#[test]
fn a_second_loss_needs_a_later_list_even_if_the_first_is_still_reported() {
    let mut world = World::with_n(2);
    world.define("one", 1);
    world.suspects_without(&[1, 2]);
    world.adopt(world.ring.suspect(Wall(7), &[(PartitionId(0), ReplicaCounts::only(2))].into()));
    world.suspects_without(&[2]);
    let dropped = world.ring.define(Wall(8), &Definitions::new(), ("one", None), (false, false));
    assert!(world.adopt(dropped).contains(&2));
}

#[test]
fn a_replica_that_misses_the_ring_that_lists_its_suspects_stops_at_the_next() {
    let mut world = World::with_n(2);
    assert_eq!(world.suspects_without(&[2]), [2]);
    let missed = world.ring.suspect(Wall(7), &[(PartitionId(0), ReplicaCounts::only(2))].into());
    assert_eq!(world.adopt(missed.hold(Wall(8), true)), []);
}

#[test]
fn a_suspect_that_ceases_to_be_agreed_before_it_is_listed_is_no_longer_reported() {
    let mut world = World::with_n(2);
    assert_eq!(world.suspects_without(&[2]), [2]);
    let same = world.ring.definitions().unwrap().get(NAMESPACE).cloned();
    let plain = world.ring.define(Wall(8), &Definitions::new(), (NAMESPACE, same), (false, false));
    assert_eq!(world.adopt(plain), []);
    assert!(!world.store.has_unlisted_suspects());
}

#[test]
fn a_suspect_that_is_dropped_before_it_is_listed_casts_no_suspicion_on_other_apps() {
    let mut world = World::with_n(3);
    world.define("two", 2);
    world.suspects_without(&[2]);
    world.adopt(world.ring.define(Wall(8), &Definitions::new(), ("two", None), (false, false)));
    assert!(!world.store.has_unlisted_suspects());
}

/// An app with single copies. An operator may make its namespace `later` agreed.
#[derive(Clone)]
struct Single {
    agreed: Option<&'static str>,
    defined: Option<&'static str>,
}

impl App for Single {
    const NAME: &'static str = "single";
    type Command = ();
    type Reply = ();

    fn key((): &()) -> Key {
        Key::at(0)
    }

    fn plan(&self, (): &()) -> Plan {
        Plan::read(1, 1)
    }

    fn handle(&mut self, _: &mut Records<'_>, (): ()) {}

    fn replica_counts(&self) -> Vec<u8> {
        vec![1]
    }

    fn agreed_namespaces(&self) -> Vec<String> {
        self.agreed.map(str::to_owned).into_iter().collect()
    }

    fn check_agreed(&self, namespace: &str) -> Result<(), String> {
        if namespace == "later" { Ok(()) } else { Err(String::new()) }
    }

    fn definitions(&self) -> Definitions {
        let (app, settings) = (AppId::of(Self::NAME), Bytes::new());
        let logged_since = Epoch::NONE;
        let own = Definition { app, n: 1, r: None, w: None, settings, logged_since };
        self.defined.map(|name| (name.to_owned(), own)).into_iter().collect()
    }
}

#[test]
fn the_counts_of_an_app_are_declared_unless_it_defines_all_that_may_be_agreed() {
    let (a, b) = (Some("a"), Some("b"));
    for (agreed, defined, wanted) in
        [(a, None, &[1][..]), (None, None, &[1]), (a, b, &[1]), (a, a, &[]), (None, a, &[])]
    {
        let mut apps = Apps::new();
        apps.add(Single { agreed, defined }).unwrap();
        assert_eq!(Vec::from_iter(apps.declared_counts()), wanted);
    }
}

#[test]
fn an_app_may_agree_on_its_agreed_namespaces_and_on_those_that_it_allows() {
    let app = Single { agreed: Some("a"), defined: None };
    assert_eq!(["a", "later", "other"].map(|it| app.may_agree(it)), [true, true, false]);
}

#[test]
fn the_counts_of_an_app_make_suspects_only_while_it_has_an_agreed_namespace_without_a_definition() {
    for (is_agreed, is_defined, wanted) in
        [(false, false, false), (true, false, true), (true, true, false)]
    {
        let mut world = World::with_n(3);
        world.store.apps.add(Single { agreed: None, defined: None }).unwrap();
        if is_defined {
            world.define("later", 3);
        } else if is_agreed {
            let agreed = world.ring.agreed().iter().cloned().chain(["later".to_owned()]);
            world.adopt(world.ring.agree_on(Wall(2), agreed.collect()));
        }
        world.suspects_without(&[1]);
        assert_eq!(world.store.provenance().suspect.contains(UNDEFINED), wanted);
    }
}
