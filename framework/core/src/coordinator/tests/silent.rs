//! A command does not wait for a hung replica if the others suffice. The last replica hangs.

use super::*;

/// A write that this node accepted and a replica with a different ring rejected.
fn refused_by_one(refusal: Refusal) -> World {
    let mut world = World::at(1);
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.answer(1, written());
    world.refuse(2, refusal);
    world
}

#[test]
fn a_write_that_the_next_ring_makes_succeed_does_not_wait_for_a_silent_replica() {
    let mut world = refused_by_one(Refusal::WrongEpoch);
    let stamp = world.stamp_to(2);
    // The silent one was the primary.
    world.depose(&[0]);
    world.pass(Duration::ZERO);
    assert_eq!(world.asked().len(), 6);
    assert_eq!(world.stamp_to(2), stamp);
    world.answer(1, written());
    world.answer(2, written());
    assert_eq!(world.reply(), Some(&Ok(Some(1))));
}

#[test]
fn a_refusal_that_comes_after_the_next_ring_is_answered_with_it_at_once() {
    let mut world = World::at(1);
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.answer(1, written());
    world.depose(&[0]);
    assert_eq!(world.asked().len(), 3);
    world.refuse(2, Refusal::WrongEpoch);
    world.pass(Duration::ZERO);
    assert_eq!(world.asked().len(), 6);
}

#[test]
fn a_replica_that_learns_the_ring_late_is_asked_again_though_another_is_silent() {
    let mut world = refused_by_one(Refusal::Behind);
    world.pass(world.coordinator.settings.hedge_after_max);
    world.pass(millis(5));
    assert_eq!(world.asked().len(), 6);
    world.answer(1, written());
    world.answer(2, written());
    assert_eq!(world.reply(), Some(&Ok(Some(1))));
}

#[test]
fn a_replica_that_is_only_slow_is_waited_for() {
    let mut world = refused_by_one(Refusal::Behind);
    world.pass(world.coordinator.settings.hedge_after_max - millis(1));
    assert_eq!(world.asked().len(), 3);
    world.answer(0, written());
    assert_eq!(world.reply(), Some(&Ok(Some(1))));
}

#[test]
fn a_write_that_met_something_newer_is_stamped_past_it_without_a_silent_replica() {
    let mut world = World::at(1);
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.answer(1, written());
    world.answer(2, Response::superseded(version(1 << 60)));
    assert_eq!(world.led, None);
    world.pass(world.coordinator.settings.hedge_after_max);
    assert!(world.led.expect("it leads").1 > version(1 << 60));
    world.has_led(vec![entry("k", 1, 1 << 61)]);
    world.answer(2, Response::Applied);
    assert_eq!(world.reply(), Some(&Ok(Some(1))));
}

#[test]
fn a_write_is_not_given_up_for_silence_alone() {
    let mut world = World::at(1);
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.answer(1, written());
    world.pass(millis(999));
    assert_eq!((world.reply(), world.asked().len()), (None, 3));
    world.answer(2, written());
    assert_eq!(world.reply(), Some(&Ok(Some(1))));
}

#[test]
fn what_the_primary_wrote_is_sent_again_to_who_learns_the_ring_late() {
    let mut world = World::primary();
    world.ask(Plan::primary(3, 2), &Note::Add("k".into(), 1));
    world.has_led(vec![entry("k", 1, 10)]);
    world.refuse(1, Refusal::Behind);
    world.pass(world.coordinator.settings.hedge_after_max);
    world.pass(millis(5));
    world.answer(1, Response::Applied);
    world.answer(0, Response::Applied);
    assert_eq!(world.reply(), Some(&Ok(Some(1))));
}

#[test]
fn a_relieved_primary_waits_for_who_may_still_take_what_it_wrote() {
    let mut world = World::primary();
    world.ask(Plan::primary(3, 2), &Note::Add("k".into(), 1));
    world.has_led(vec![entry("k", 1, 10)]);
    world.refuse(1, Refusal::WrongEpoch);
    world.depose(&[0]);
    world.pass(Duration::ZERO);
    assert_eq!(world.reply(), None);
    world.answer(2, Response::Applied);
    assert_eq!(world.reply(), Some(&Ok(Some(1))));
}

#[test]
fn a_read_begins_again_when_one_replica_refuses_for_the_ring_and_another_is_silent() {
    let mut world = World::primary();
    world.ask(Plan::read(3, 2), &get("k"));
    world.answer(0, executed(5, 10));
    world.refuse(1, Refusal::Behind);
    assert_eq!(world.asked(), [0, 1, 2]);
    world.pass(world.coordinator.settings.hedge_after_max);
    world.pass(millis(5));
    world.answer(0, executed(5, 10));
    world.answer(1, executed(5, 10));
    assert_eq!(world.reply(), Some(&Ok(Some(5))));
}

#[test]
fn a_read_does_not_wait_until_a_silent_replica_is_up_to_date() {
    let mut world = World::primary();
    world.ask(Plan::read(3, 2), &get("k"));
    world.answer(0, executed(5, 20));
    world.answer(1, executed(4, 10));
    world.answer(0, Response::Fetched { records: vec![entry("k", 5, 20)] });
    world.pass(world.coordinator.settings.hedge_after_max);
    world.answer(0, executed(5, 20));
    world.answer(2, executed(5, 20));
    assert_eq!(world.reply(), Some(&Ok(Some(5))));
}

#[test]
fn a_forwarded_read_turns_to_another_owner_when_the_first_is_silent() {
    let mut world = World::at(3);
    world.ask(Plan::read(3, 2), &get("k"));
    let first = world.asked()[0];
    world.pass(world.coordinator.settings.hedge_after_max);
    assert_eq!(world.asked().len(), 2);
    // It was only slow.
    world.answer(first, Response::Forwarded(Ok(encode(&Some(5_u64)))));
    assert_eq!(world.reply(), Some(&Ok(Some(5))));
}

#[test]
fn a_write_is_not_forwarded_to_who_may_be_silent_while_another_owner_learns_the_ring() {
    let mut world = World::at(3);
    world.set_down(&[0]);
    world.ask(Plan::write(3, 2), &set("k", 1));
    for _ in 0..2 {
        let last = *world.asked().last().unwrap();
        world.refuse(last, Refusal::Behind);
    }
    assert_eq!(world.asked().len(), 2);
    assert!(!world.asked().contains(&0));
    world.pass(millis(5));
    assert_eq!(world.asked().len(), 3);
}

/// A link's notice that a large response is in transit.
const ON_ITS_WAY: Response = Response::Alive { wall: None, tick: None, held_up_ms: 0 };

#[test]
fn a_read_waits_for_a_large_answer_for_as_long_as_that_is_on_its_way() {
    let mut world = World::primary();
    world.ask(Plan::read(3, 2), &get("k"));
    world.answer(0, executed(5, 10));
    for _ in 0..5 {
        world.answer(1, ON_ITS_WAY);
        world.pass(millis(200));
        assert_eq!(world.asked(), [0, 1], "it is not late");
        world.answer(1, ON_ITS_WAY);
        world.pass(millis(200));
    }
    world.answer(1, executed(5, 10));
    assert_eq!(world.reply(), Some(&Ok(Some(5))));
}

#[test]
fn an_answer_that_was_on_its_way_and_does_not_come_is_not_waited_for_for_ever() {
    let mut world = World::primary();
    world.ask(Plan::read(3, 3), &get("k"));
    world.answer(1, ON_ITS_WAY);
    world.pass(millis(1_500));
    assert_eq!(world.reply(), None);
    world.pass(millis(500));
    assert!(matches!(world.reply(), Some(Err(Failure::TimedOut { .. }))));
}

#[test]
fn who_forwarded_a_read_is_told_that_its_answer_is_on_its_way() {
    let mut world = World::primary();
    world.ask_from(1, Plan::read(3, 2), &get("k"));
    world.answer(1, ON_ITS_WAY);
    assert_eq!(world.responses, [ON_ITS_WAY]);
}

#[test]
fn replicas_with_no_room_for_their_answers_fail_a_read_at_once_and_as_overload() {
    let mut world = World::primary();
    world.ask(Plan::read(3, 2), &get("k"));
    world.refuse(1, Refusal::Overloaded);
    assert_eq!(world.reply(), None, "another may have room");
    world.refuse(2, Refusal::Overloaded);
    assert_eq!(world.reply(), Some(&Err(Failure::Overloaded)));
}

#[test]
fn a_write_whose_reply_found_no_room_may_have_happened() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.refuse(1, Refusal::Overloaded);
    world.lose(2, false);
    assert_eq!(world.reply(), Some(&not_met(0, true)));
}

/// The plan of the last request, after the owner that had a command with an older `plan` has been silent.
fn plan_forwarded_after_a_switch(plan: Plan, note: &Note) -> Plan {
    let mut world = World::at(3);
    world.ask_in_namespace(plan, note);
    world.learn(world.defined_anew());
    world.pass(world.coordinator.settings.hedge_after_max);
    match world.sent[..] {
        [_, (_, _, Request::Forward { plan, .. })] => plan,
        ref other => panic!("{other:?}"),
    }
}

#[test]
fn a_command_goes_to_the_next_owner_with_the_plan_that_it_has_by_then() {
    assert_eq!(plan_forwarded_after_a_switch(Plan::read(2, 1), &get("k")), Plan::read(3, 2));
    let change = plan_forwarded_after_a_switch(Plan::change(2), &Note::Add("k".into(), 1));
    assert_eq!(change.n, 3);
}
