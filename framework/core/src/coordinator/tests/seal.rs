//! No write starts under a new layout until a majority of the owners know it.

use super::*;

/// At an owner, just after the ring has changed the partition's primary.
fn changed() -> World {
    let mut world = World::at(1);
    world.are_sealed = false;
    world.depose(&[0]);
    world
}

fn knows() -> Response {
    Response::Fetched { records: Vec::new() }
}

#[test]
fn the_first_write_under_a_layout_waits_until_most_owners_know_it() {
    let mut world = changed();
    world.ask(Plan::write(3, 2), &set("k", 1));
    assert!(world.sent.iter().all(|(_, _, request)| is_seal(request)));
    assert_eq!(world.sent.len(), 3);
    world.answer(1, knows());
    assert_eq!(world.sent.len(), 3);
    // A recovering owner still rejects requests under the old layout.
    world.refuse(2, Refusal::Recovering);
    assert_eq!(world.sent.len(), 6);
    let epoch = world.known.layout_epoch(PartitionId(0));
    assert_eq!(world.stamp_to(0).epoch, epoch);
    // The next write needs no sealing.
    world.ask(Plan::write(3, 2), &set("k", 2));
    assert_eq!(world.sent.len(), 9);
    assert_eq!(world.stamp_to(0).epoch, epoch);
}

#[test]
fn where_most_owners_are_gone_nothing_is_written_and_the_client_is_told_so() {
    let mut world = changed();
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.answer(1, knows());
    world.lose(0, true);
    world.lose(2, true);
    assert_eq!(world.sent.len(), 3);
    assert_eq!(world.reply(), Some(&not_met(1, false)));
    world.replies.clear();
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.answer(1, knows());
    world.pass(Duration::from_secs(1));
    let failure = Failure::TimedOut { acked: 1, wanted: 2, may_have_happened: false };
    assert_eq!(world.reply(), Some(&Err(failure)));
}

#[test]
fn owners_that_are_behind_are_asked_again() {
    let mut world = changed();
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.answer(1, knows());
    world.refuse(0, Refusal::Behind);
    world.refuse(2, Refusal::Behind);
    assert_eq!((world.sent.len(), world.reply()), (3, None));
    world.pass(millis(5));
    assert_eq!(world.sent.len(), 6);
}

#[test]
fn writes_that_a_minority_acknowledges_ask_nobody() {
    let mut world = changed();
    world.ask(Plan::write(3, 1), &set("k", 1));
    assert!(world.sent.iter().all(|(_, _, request)| !is_seal(request)));
}

#[test]
fn what_most_of_three_owners_know_most_of_two_may_not() {
    let mut world = changed();
    world.are_sealed = true;
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.are_sealed = false;
    world.sent.clear();
    world.ask(Plan::write(2, 2), &set("k", 1));
    assert!(!world.sent.is_empty() && world.sent.iter().all(|(_, _, request)| is_seal(request)));
}

#[test]
fn who_starts_under_a_later_ring_asks_as_well() {
    let ring = sample::ring(&["a", "b", "c", "d"]);
    let seats = [ring.preference(PartitionId(0))[0]].into_iter().collect();
    let ring = Arc::new(ring.depose(crate::actor::Wall(1), seats));
    let mut world = World::on(ring, 1, Settings::default());
    world.are_sealed = false;
    world.ask(Plan::write(3, 2), &set("k", 1));
    assert!(!world.sent.is_empty() && world.sent.iter().all(|(_, _, request)| is_seal(request)));
}

#[test]
fn a_write_of_the_old_layout_takes_back_nothing_that_is_known_of_the_new() {
    let mut world = World::at(1);
    world.ask(Plan::write(3, 2), &set("k", 1));
    let old = world.last_to(0).0;
    world.depose(&[0]);
    world.ask(Plan::write(3, 2), &set("l", 1));
    world.are_sealed = false;
    world.sent.clear();
    for owner in [0, 2] {
        let response = Response::superseded(version(1 << 60));
        world.tell(In::Answer { from: world.owner(owner), id: old, response });
    }
    assert!(world.sent.iter().all(|(_, _, request)| !is_seal(request)));
}
