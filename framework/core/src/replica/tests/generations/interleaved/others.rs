//! What owners and targets that are no heirs take from the registers of an owner.

use super::*;

const HOLDER: Disk = Disk { applied: 1, undecided: Some(Undecided::Next), ..BLANK };

/// The first page of a recovering owner, whose register `n` has an undecided batch in the second slot.
fn page_of_holder(n: u8) -> (Vec<Entry>, PageSource) {
    let mut holder = Heir::before_generation(HOLDER, &history());
    holder.store.acceptor.registers.entry(3).n = n;
    let page = holder.page(0);
    assert!(page.1.is_recovering);
    page
}

/// An empty target that takes the place of the first owner, after a generation has begun.
fn target() -> World {
    let ring = World::agreed().ring.renew(Wall(5), &[PartitionId(0)], &[]);
    let seats = ring.preference(PartitionId(0));
    let others = ring.members().iter().filter(|it| it.seat() != seats[0]);
    let moving = Arc::new(ring.begin(Wall(7), others.cloned().collect()).unwrap());
    let mut world = World::new(seats[3], NodeId::default(), moving.clone());
    world.store.collect_after(Some(Duration::from_secs(1)));
    world.tell(In::Ring(moving));
    assert!(world.store.place.wants().join && !world.store.place.wants().recover);
    world
}

#[test]
fn a_target_takes_a_register_only_from_an_owner_that_has_caught_up() {
    let mut target = target();
    target.take(page_of_holder(3));
    assert!(target.store.registers().get(3).is_none());
    target.take(Heir::with(Disk { survives: true, ..HOLDER }, &history()).world.page(0));
    assert_eq!(target.store.registers().get(3).unwrap().slot, slot(2));
    assert!(!target.store.is_settled());
}

#[test]
fn a_target_that_leaves_a_register_alone_keeps_a_checkpoint_for_the_records_beside_it() {
    let mut target = target();
    target.take(page_of_holder(3));
    assert!(target.has("a"));
    assert_eq!(target.store.provenance().checkpoint, Checkpoint::Upto(Stamp::ZERO));
}

#[test]
fn before_any_generation_an_owner_takes_the_register_of_a_recovering_one() {
    let mut world = Heir::before_generation(Disk { applied: 1, ..BLANK }, &history());
    world.take(page_of_holder(3));
    assert_eq!(world.store.registers().get(3).unwrap().slot, slot(2));
}

#[test]
fn an_owner_that_is_no_heir_takes_a_register_of_fewer_owners_from_a_recovering_one() {
    let mut world = Heir::with(Disk { applied: 1, survives: true, ..BLANK }, &history()).world;
    let ring = world.ring.clone();
    change_layout(&mut world, &ring);
    world.roll_back(3);
    assert!(!world.store.is_recovering_heir());
    world.take(page_of_holder(2));
    assert_eq!(world.store.registers().get(2).unwrap().slot, slot(2));
}
