//! The forwarding node stamps a write, so it is one write however many owners execute it.

use super::*;
use crate::clocks::TickOffset;
use crate::peer::GivenStamp;

const MEMBERS: [&str; 4] = ["e", "f", "g", "h"];

/// On the node that owns nothing. These owners have reported their clocks, so they accept stamps.
pub(super) fn outside(who: &[usize]) -> World {
    let mut world = World::on(sample::ring(&MEMBERS), 3, Settings::default());
    let health = Health::clone(&world.coordinator.view.health);
    let tick = world.now.tick;
    let mut clocks: Vec<_> =
        who.iter().map(|index| (world.owner(*index), TickOffset::of(tick, tick))).collect();
    clocks.sort_unstable_by_key(|(seat, _)| *seat);
    let health = Arc::new(health.with_clocks(clocks));
    world.tell(In::View(View { ring: Some(Arc::clone(&world.known)), health }));
    world
}

/// The stamp that the owner `index` was given last.
fn given(world: &World, index: usize) -> Option<GivenStamp> {
    match world.last_to(index).1 {
        Request::Forward { stamp, .. } => *stamp,
        other => panic!("{other:?} is not forwarded"),
    }
}

pub(super) fn forwarded(value: u64) -> Response {
    Response::Forwarded(Ok(encode(&Some(value))))
}

/// Waits until an owner that has not answered is late.
fn wait(world: &mut World) {
    world.pass(world.coordinator.settings.hedge_after_max);
}

#[test]
fn a_write_whose_owner_hangs_is_given_to_another_as_the_same_write() {
    let mut world = outside(&[0, 1, 2]);
    world.ask(Plan::write(3, 2), &set("k", 1));
    wait(&mut world);
    assert_eq!(world.asked(), [0, 1]);
    assert_eq!(given(&world, 1), given(&world, 0));
    assert!(given(&world, 0).is_some());
    world.answer(1, forwarded(1));
    assert_eq!(world.reply(), Some(&Ok(Some(1))));
}

#[test]
fn a_write_whose_owner_dies_is_given_to_another_as_the_same_write() {
    let mut world = outside(&[0, 1, 2]);
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.tell(In::LinkLost(world.owner(0)));
    assert_eq!(world.asked(), [0, 1]);
    assert_eq!(given(&world, 1), given(&world, 0));
}

#[test]
fn who_was_given_up_may_answer_first_and_its_failure_ends_nothing() {
    let mut world = outside(&[0, 1, 2]);
    world.ask(Plan::write(3, 2), &set("k", 1));
    wait(&mut world);
    wait(&mut world);
    assert_eq!(world.asked(), [0, 1, 2]);
    let failure = Failure::TimedOut { acked: 1, wanted: 2, may_have_happened: true };
    world.answer(0, Response::Forwarded(Err(failure)));
    assert_eq!(world.reply(), None);
    world.answer(1, forwarded(1));
    assert_eq!(world.reply(), Some(&Ok(Some(1))));
}

#[test]
fn what_a_silent_owner_may_have_written_is_in_doubt_though_the_next_refuses() {
    let mut world = outside(&[0, 1, 2]);
    world.ask(Plan::write(3, 2), &set("k", 1));
    wait(&mut world);
    world.answer(1, Response::Forwarded(Err(Failure::Overloaded)));
    let failure = Failure::TimedOut { acked: 0, wanted: 2, may_have_happened: true };
    assert_eq!(world.reply(), Some(&Err(failure)));
}

#[test]
fn a_stamp_that_is_too_old_is_followed_by_a_later_one_of_the_same_node() {
    let mut world = outside(&[0, 1, 2]);
    world.ask(Plan::write(3, 2), &set("k", 1));
    let (first_id, first) = (world.last_to(0).0, given(&world, 0).unwrap());
    let by = version(1 << 60);
    world.answer(0, Response::superseded(by));
    let (id, second) = (world.last_to(0).0, given(&world, 0).unwrap());
    assert!(second.is_second && second.version > by && second.version.node == first.version.node);
    // A response for the first stamp no longer answers the client.
    world.tell(In::Answer { from: world.owner(0), id: first_id, response: forwarded(1) });
    assert_eq!(world.reply(), None);
    assert_ne!(id, first_id);
    world.answer(0, forwarded(1));
    assert_eq!(world.reply(), Some(&Ok(Some(1))));
}

#[test]
fn an_owner_that_chooses_its_own_stamps_is_the_only_one_that_is_asked() {
    let mut world = outside(&[]);
    world.ask(Plan::write(3, 2), &set("k", 1));
    assert_eq!(given(&world, 0), None);
    wait(&mut world);
    assert_eq!(world.asked(), [0]);
    world.lose(0, true);
    assert_eq!(world.reply(), Some(&not_met(0, true)));
}

#[test]
fn what_may_have_been_written_goes_to_no_owner_that_would_choose_another_stamp() {
    let mut world = outside(&[0]);
    world.ask(Plan::write(3, 2), &set("k", 1));
    assert!(given(&world, 0).is_some());
    wait(&mut world);
    world.lose(0, true);
    assert_eq!(world.asked(), [0]);
}

#[test]
fn a_write_that_must_take_effect_once_is_given_no_stamp() {
    let mut world = outside(&[0, 1, 2]);
    world.ask(Plan::new(crate::app::Kind::Write, 3, Need::All), &set("k", 1));
    assert_eq!(given(&world, 0), None);
}

#[test]
fn what_another_owner_may_have_done_is_not_stamped_past_what_replaced_it() {
    let mut world = outside(&[0, 1, 2]);
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.lose(0, true);
    world.answer(1, Response::superseded(version(1 << 60)));
    assert_eq!(world.asked(), [0, 1]);
    assert_eq!(world.reply(), Some(&not_met(0, true)));
}

#[test]
fn a_write_that_is_begun_anew_keeps_the_stamp_with_which_it_may_be_written() {
    let mut world = outside(&[0, 1, 2]);
    world.ask(Plan::write(3, 2), &set("k", 1));
    let first = given(&world, 0);
    (0..3).for_each(|owner| world.lose(owner, true));
    world.pass(millis(100));
    assert_eq!(world.asked(), [0, 1, 2, 0]);
    assert_eq!(given(&world, 0), first);
}

#[test]
fn a_write_whose_stamp_was_too_old_may_have_happened() {
    let mut world = outside(&[0, 1, 2]);
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.answer(0, Response::superseded(version(1 << 60)));
    world.answer(0, Response::Forwarded(Err(Failure::Overloaded)));
    assert!(world.reply().unwrap().as_ref().unwrap_err().may_have_happened());
}

#[test]
fn no_stamp_of_this_layout_goes_past_one_of_a_later_layout() {
    let mut world = outside(&[0, 1, 2]);
    world.ask(Plan::write(3, 2), &set("k", 1));
    let by = Version { epoch: world.known.epoch().next(), ..version(10) };
    world.answer(0, Response::superseded(by));
    assert!(!given(&world, 0).unwrap().is_second);
}

#[test]
fn who_gives_up_cancels_the_write_at_all_who_may_still_do_it() {
    let mut world = outside(&[0, 1, 2]);
    world.ask(Plan::write(3, 2), &set("k", 1));
    wait(&mut world);
    world.abandon();
    let cancelled = |index| matches!(world.last_to(index).1, Request::Cancel { .. });
    assert!(cancelled(0) && cancelled(1));
}

#[test]
fn an_owner_that_has_refused_leaves_nothing_in_doubt_when_its_link_breaks() {
    let mut world = outside(&[0, 1, 2]);
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.refuse(0, Refusal::NotReady);
    world.tell(In::LinkLost(world.owner(0)));
    world.answer(1, Response::superseded(version(1 << 60)));
    assert!(given(&world, 1).unwrap().is_second);
}

/// At an owner that receives a forwarded write with a given stamp.
fn told(stamp: GivenStamp) -> World {
    let mut world = World::primary();
    let (from, id) = (world.owner(3), RequestId(5));
    let ask = sample::ask(Plan::write(3, 2), &set("k", 1));
    world.tell(In::Forwarded { from, id, ask, stamp: Some(stamp), change: None });
    world
}

#[test]
fn an_owner_stamps_as_it_is_told_and_leaves_the_next_stamp_to_who_told_it() {
    let mut world = told(GivenStamp { version: version(9), is_second: false });
    assert_eq!(world.stamp_to(1), version(9));
    for owner in [0, 1] {
        world.answer(owner, Response::superseded(version(10)));
    }
    assert_eq!(world.responses, [Response::superseded(version(10))]);
    assert_eq!((world.led, world.coordinator.inflight()), (None, 0));
}

#[test]
fn under_a_second_stamp_an_owner_leads() {
    let world = told(GivenStamp { version: version(9), is_second: true });
    assert_eq!(world.led.map(|(_, stamp)| stamp), Some(version(9)));
}

#[test]
fn where_an_owner_does_not_reach_the_others_another_does_the_same_write() {
    let mut world = outside(&[0, 1, 2]);
    world.ask(Plan::write(3, 2), &set("k", 1));
    let failed = |may_have_happened| {
        let (acked, wanted) = (0, 2);
        Response::Forwarded(Err(Failure::QuorumNotMet { acked, wanted, may_have_happened }))
    };
    world.answer(0, failed(true));
    assert_eq!(world.asked(), [0, 1]);
    assert_eq!(given(&world, 1), given(&world, 0));
    // The write had no effect at this owner, but may have had one at the first.
    world.answer(1, failed(false));
    world.answer(2, failed(false));
    assert_eq!(world.reply(), Some(&not_met(0, true)));
}

#[test]
fn what_an_owner_without_the_others_may_have_done_is_not_stamped_again() {
    let mut world = outside(&[0, 1, 2]);
    world.ask(Plan::write(3, 2), &set("k", 1));
    let failure = Failure::QuorumNotMet { acked: 1, wanted: 2, may_have_happened: true };
    world.answer(0, Response::Forwarded(Err(failure)));
    world.answer(1, Response::superseded(version(1 << 60)));
    assert_eq!(world.asked(), [0, 1]);
    assert_eq!(world.reply(), Some(&not_met(0, true)));
}

#[test]
fn pipelined_writes_go_to_one_owner_when_another_has_just_told_the_time() {
    let mut world = outside(&[]);
    world.ask(Plan::write(3, 2), &set("k", 1));
    let health = Health::clone(&world.coordinator.view.health);
    let tick = world.now.tick;
    let health = Arc::new(health.with_clocks(vec![(world.owner(1), TickOffset::of(tick, tick))]));
    world.tell(In::View(View { ring: Some(Arc::clone(&world.known)), health }));
    world.ask(Plan::write(3, 2), &set("k", 2));
    assert_eq!(world.asked(), [0, 0]);
}

#[test]
fn a_write_that_is_planned_anew_keeps_the_stamp_that_a_silent_owner_has() {
    let mut world = outside(&[0, 1, 2]);
    world.ask_in_namespace(Plan::write(2, 1), &set("k", 1));
    let first = given(&world, world.asked()[0]).unwrap();
    let (ring, health) = (Some(world.defined_anew()), world.coordinator.view.health.clone());
    world.tell(In::View(View { ring, health }));
    wait(&mut world);
    let [_, (_, _, Request::Forward { plan, stamp, .. })] = world.sent[..] else { panic!() };
    assert_eq!((plan, stamp), (Plan::write(3, 2), Some(first)));
}

#[test]
fn a_write_that_is_stamped_again_is_planned_anew() {
    let mut world = outside(&[0, 1, 2]);
    world.ask_in_namespace(Plan::write(2, 1), &set("k", 1));
    let (ring, health) = (Some(world.defined_anew()), world.coordinator.view.health.clone());
    world.tell(In::View(View { ring, health }));
    world.answer(world.asked()[0], Response::superseded(version(1 << 60)));
    world.pass(millis(5));
    let [_, (_, _, Request::Forward { plan, .. })] = world.sent[..] else { panic!() };
    assert_eq!(plan, Plan::write(3, 2));
}

#[test]
fn a_write_of_an_ended_layout_begins_anew_instead_of_getting_a_second_stamp() {
    let mut world = outside(&[0, 1, 2]);
    world.ask(Plan::write(3, 2), &set("k", 1));
    let next = Arc::new(world.ring.recover(world.now.wall, &[], world.owner(0)));
    let (epoch, health) = (next.epoch(), world.coordinator.view.health.clone());
    world.tell(In::View(View { ring: Some(next), health }));
    world.answer(0, Response::superseded(version(1 << 60)));
    let stamp = given(&world, 0).unwrap();
    assert_eq!((stamp.version.epoch, stamp.is_second), (epoch, false));
}
