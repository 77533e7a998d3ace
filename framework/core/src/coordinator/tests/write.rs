use super::*;
use crate::app::Kind;

#[test]
fn a_write_is_acknowledged_when_its_quorum_holds_it() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.answer(0, written());
    assert_eq!(world.reply(), None);
    world.answer(2, written());
    assert_eq!(world.reply(), Some(&Ok(Some(1))));
}

#[test]
fn a_write_goes_to_all_replicas_though_one_is_enough() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 1), &set("k", 1));
    assert_eq!(world.asked(), [0, 1, 2]);
}

#[test]
fn an_acknowledgement_delivered_twice_counts_once() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.answer(1, written());
    world.answer(1, written());
    assert_eq!(world.reply(), None);
}

#[test]
fn gives_up_as_soon_as_the_quorum_is_out_of_reach() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.refuse(1, Refusal::Overloaded);
    assert_eq!(world.reply(), None);
    world.refuse(2, Refusal::Overloaded);
    // The third has not answered, and may have written.
    assert_eq!(world.reply(), Some(&not_met(0, true)));
}

#[test]
fn with_two_of_three_nodes_down_a_write_has_one_of_two() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.answer(0, written());
    world.lose(1, false);
    world.lose(2, false);
    assert_eq!(world.reply(), Some(&not_met(1, true)));
}

#[test]
fn a_write_that_reached_nobody_has_not_happened() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 1), &set("k", 1));
    world.refuse(0, Refusal::Overloaded);
    world.lose(1, false);
    world.lose(2, false);
    let failure = Failure::QuorumNotMet { acked: 0, wanted: 1, may_have_happened: false };
    assert_eq!(world.reply(), Some(&Err(failure)));
}

#[test]
fn a_write_that_may_have_reached_somebody_may_have_happened() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 1), &set("k", 1));
    world.refuse(0, Refusal::Overloaded);
    world.lose(1, true);
    world.lose(2, false);
    let failure = Failure::QuorumNotMet { acked: 0, wanted: 1, may_have_happened: true };
    assert_eq!(world.reply(), Some(&Err(failure)));
}

#[test]
fn a_write_that_a_recovering_replica_keeps_may_have_happened() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 1), &set("k", 1));
    world.refuse(0, Refusal::Recovering);
    world.refuse(1, Refusal::Overloaded);
    world.refuse(2, Refusal::Overloaded);
    let failure = Failure::QuorumNotMet { acked: 0, wanted: 1, may_have_happened: true };
    assert_eq!(world.reply(), Some(&Err(failure)));
}

#[test]
fn a_write_that_is_not_answered_in_time_may_have_happened() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.answer(0, written());
    world.pass(millis(999));
    assert_eq!(world.reply(), None);
    world.pass(millis(1));
    let failure = Failure::TimedOut { acked: 1, wanted: 2, may_have_happened: true };
    assert_eq!(world.reply(), Some(&Err(failure)));
    assert_eq!(world.coordinator.inflight(), 0);
}

#[test]
fn a_quorum_larger_than_the_cluster_is_refused_at_once() {
    let mut world = World::primary();
    world.ask(Plan::new(Kind::Write, 3, Need::exactly(4)), &set("k", 1));
    let failure = Failure::QuorumNotMet { acked: 0, wanted: 4, may_have_happened: false };
    assert_eq!(world.reply(), Some(&Err(failure)));
    assert!(world.sent.is_empty());
}

#[test]
fn on_a_single_node_a_plan_for_three_is_one_for_one() {
    let mut world = World::on(sample::ring(&["a"]), 0, Settings::default());
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.answer(0, written());
    assert!(matches!(world.reply(), Some(Ok(_))));
}

#[test]
fn a_plan_for_no_replicas_at_all_is_refused() {
    for need in [Need::Majority, Need::All, Need::exactly(1)] {
        let mut world = World::primary();
        let plan = Plan { n: 0, need, ..Plan::write(3, 2) };
        world.ask(plan, &set("k", 1));
        assert!(matches!(world.reply(), Some(Err(Failure::QuorumNotMet { .. }))));
    }
}

#[test]
fn a_command_that_all_replicas_call_bad_is_bad() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 2), &set("k", 1));
    for owner in [0, 1, 2] {
        world.refuse(owner, Refusal::BadCommand);
    }
    assert_eq!(world.reply(), Some(&Err(Failure::BadCommand)));
    world.replies.clear();
    world.ask(Plan::write(3, 1), &set("k", 1));
    for owner in [0, 1, 2] {
        world.refuse(owner, Refusal::BadCommand);
    }
    assert_eq!(world.reply(), Some(&Err(Failure::BadCommand)));
}

/// A write that was superseded at two of three replicas and then led here.
fn superseded_by(newer: Version) -> World {
    let mut world = World::primary();
    world.ask(Plan::write(3, 2), &set("k", 1));
    for owner in [0, 1] {
        world.answer(owner, Response::superseded(newer));
    }
    world
}

#[test]
fn a_second_attempt_below_the_fence_of_a_check_is_not_acknowledged() {
    let mut world = superseded_by(version(1 << 60));
    world.learn(Ring::clone(&world.ring).finalized().into());
    let (_, second) = world.led.unwrap();
    world.has_led(vec![entry("k", 1, second.stamp.0)]);
    assert!(matches!(world.last_to(2).1, Request::Apply { is_write: true, .. }));
    for owner in [1, 2] {
        world.answer(owner, Response::superseded(version(1 << 61)));
    }
    assert!(matches!(world.reply(), Some(Err(failure)) if failure.may_have_happened()));
}

#[test]
fn the_second_attempt_of_a_sloppy_write_ignores_the_fence_of_a_check() {
    let mut world = World::primary();
    let (seat, settings) = (world.owner(0), Settings::default());
    world.coordinator =
        Coordinator::new(seat, NodeId(7), ActorId::Shard(0), settings, sample::loose_apps());
    world.learn(Ring::clone(&world.ring).finalized().into());
    world.ask(Plan::write(3, 2), &set("k", 1));
    (0..2).for_each(|owner| world.answer(owner, Response::superseded(version(1 << 60))));
    world.has_led(vec![entry("k", 1, 10)]);
    assert!(matches!(world.last_to(2).1, Request::Apply { is_write: false, .. }));
}

#[test]
fn a_write_that_met_something_newer_is_stamped_past_it() {
    let newer = version(1 << 60);
    let mut world = superseded_by(newer);
    let (_, second) = world.led.unwrap();
    assert!(world.stamp_to(0) < newer && newer < second);
    world.has_led(vec![entry("k", 1, second.stamp.0)]);
    assert!(matches!(
        world.last_to(2).1,
        Request::Apply { as_primary: false, is_write: false, .. }
    ));
    assert_eq!(world.reply(), None);
    world.answer(2, Response::Applied);
    assert_eq!(world.reply(), Some(&Ok(Some(1))));
}

#[test]
fn a_write_is_not_stamped_again_when_its_time_is_over() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 2), &set("k", 1));
    // After a pause, the node handles responses before its timers.
    world.now.tick = world.now.tick + Duration::from_secs(60);
    for owner in [0, 1] {
        world.answer(owner, Response::superseded(version(1 << 60)));
    }
    assert_eq!(world.led, None);
    assert!(matches!(world.reply(), Some(Err(Failure::TimedOut { may_have_happened: true, .. }))));
}

#[test]
fn a_write_is_not_stamped_again_before_a_quorum_has_said_what_it_holds() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.answer(0, Response::superseded(version(1 << 60)));
    world.lose(1, true);
    assert_eq!(world.led, None);
    world.answer(2, written());
    assert!(world.led.is_some());
}

#[test]
fn a_recovering_replica_leads_nothing_and_the_others_are_asked_again() {
    let mut world = superseded_by(version(1 << 60));
    let (id, _) = world.led.unwrap();
    world.tell(In::ExecutedAndReplicated { id, outcome: Err(Refusal::Recovering) });
    assert_eq!(world.asked(), [0, 1, 2, 0, 1, 2]);
    assert!(world.stamp_to(0) > version(1 << 60));
}

#[test]
fn a_replica_that_may_not_lead_leaves_the_write_to_the_others() {
    let mut world = superseded_by(version(1 << 60));
    let (id, _) = world.led.unwrap();
    world.tell(In::ExecutedAndReplicated { id, outcome: Err(Refusal::NotReady) });
    assert_eq!(world.asked(), [0, 1, 2, 0, 1, 2]);
    assert!(world.stamp_to(0) > version(1 << 60));
}

#[test]
fn a_write_that_a_quorum_took_is_not_stamped_again() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 2), &set("k", 1));
    world.answer(0, Response::superseded(version(1 << 60)));
    world.answer(1, written());
    world.answer(2, written());
    assert_eq!(world.reply(), Some(&Ok(Some(1))));
}

#[test]
fn a_write_to_all_is_stamped_past_what_two_hold_that_may_have_been_acknowledged() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 3), &set("k", 1));
    world.answer(0, written());
    for owner in [1, 2] {
        world.answer(owner, Response::superseded(version(1 << 60)));
    }
    assert!(world.led.is_some());
    assert_eq!(world.reply(), None);
}

#[test]
fn what_an_earlier_stamp_left_behind_may_have_happened() {
    let mut world = superseded_by(version(1 << 60));
    // The third replica may still execute the write with the first stamp.
    let (id, _) = world.led.unwrap();
    world.tell(In::ExecutedAndReplicated { id, outcome: Err(Refusal::UnknownApp) });
    assert_eq!(world.reply(), Some(&not_met(0, true)));
}

#[test]
fn an_answer_to_an_earlier_stamp_is_not_one_to_the_later() {
    let mut world = superseded_by(version(1 << 60));
    let (id, _) = world.last_to(2);
    world.has_led(vec![entry("k", 1, 1 << 61)]);
    world.tell(In::Answer { from: world.owner(2), id, response: written() });
    assert_eq!(world.reply(), None);
}

#[test]
fn a_version_beyond_all_clocks_does_not_move_this_one() {
    let world = superseded_by(version(u64::MAX));
    assert!(world.led.unwrap().1.stamp.is_credible());
}

#[test]
fn the_app_makes_one_reply_of_several_when_it_is_to() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 2).reconciled_by_app(), &set("k", 1));
    world.answer(0, written());
    world.answer(1, written());
    assert_eq!(world.reply(), Some(&Ok(Some(1))));
}

#[test]
fn an_app_that_panics_over_several_replies_fails_the_command_and_is_told_of() {
    let mut world = World::primary();
    world.ask(Plan::read(3, 2).reconciled_by_app(), &Note::Break("k".into()));
    world.answer(0, written());
    world.answer(1, written());
    assert_eq!(world.reply(), Some(&Err(Failure::Panicked)));
    let [panic] = &world.panics[..] else { panic!("{:?}", world.panics) };
    assert_eq!((panic.app, &panic.message[..]), (sample::APP, "k is broken"));
}

#[test]
fn a_write_whose_reply_nobody_understands_has_happened_all_the_same() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 2).reconciled_by_app(), &set("k", 1));
    world.answer(0, written());
    let reply = Bytes::from_static(b"\xff");
    world.answer(1, Response::Executed { reply, seen: Bytes::new(), vote: Default::default() });
    assert!(world.reply().unwrap().as_ref().unwrap_err().may_have_happened());
}

#[test]
fn a_write_after_an_acknowledged_one_is_what_is_read_however_far_clocks_are_apart() {
    let mut cluster = Cluster::new(&["a", "b", "c"]);
    cluster.set_ahead("a", Duration::from_secs(3_600));
    cluster.run("a", Plan::write(3, 2), &set("k", 1)).unwrap();
    for (plan, value) in [(Plan::write(3, 2), 2), (Plan::write(3, 3), 3)] {
        cluster.run("b", plan, &set("k", value)).unwrap();
        assert_eq!(cluster.run("c", Plan::read(3, 2), &get("k")), Ok(Some(value)));
    }
}

#[test]
fn a_key_that_is_beyond_all_clocks_does_not_hang_the_node() {
    let mut cluster = Cluster::new(&["a"]);
    cluster.set_ahead("a", Duration::MAX);
    let refused = cluster.run("a", Plan::write(1, 1), &set("k", 1));
    assert_eq!(refused, Err(Failure::BadCommand));
}
