//! What a write replies after several attempts. Reconciled, a drop replies what its first attempt has found.

use super::given_stamps::{forwarded, outside};
use super::parked::refused_with;
use super::*;
use crate::peer::GivenStamp;
use crate::record::Freshness;

/// The answer of a replica that has the write `stamp` already, and so has read that.
fn echo(stamp: Version) -> Response {
    let mut list = bytes::BytesMut::new();
    seen::note(&mut list, &table_key_of("k"), Freshness { version: stamp, ..Freshness::NONE });
    let reply = encode(&None::<u64>);
    Response::Executed { reply, seen: list.freeze(), vote: Default::default() }
}

#[test]
fn a_replica_that_has_read_the_write_itself_replies_only_if_no_other_does() {
    for is_alone in [false, true] {
        let mut world = refused_with(Refusal::WrongEpoch);
        world.pass(millis(5));
        let stamp = world.stamp_to(0);
        world.answer(0, echo(stamp));
        world.answer(1, if is_alone { echo(stamp) } else { executed(6, 10) });
        assert_eq!(world.reply(), Some(&Ok((!is_alone).then_some(6))));
    }
}

/// The answer of a replica that has read `value` under `stamp`, and written nothing because of `by`.
fn unwritten(by: Version, value: u64, stamp: u64) -> Response {
    let Response::Executed { reply, seen, .. } = executed(value, stamp) else { unreachable!() };
    Response::Superseded { by, reply: Some(reply), seen }
}

/// Acknowledges the second attempt, which this node leads.
fn lead(world: &mut World) {
    let (_, second) = world.led.unwrap();
    world.has_led(vec![entry("k", 1, second.stamp.0)]);
    world.answer(1, Response::Applied);
}

#[test]
fn a_clocked_write_replies_with_the_freshest_that_its_probe_has_found() {
    let plans = [(Plan::clocked(3).reconciled_by_app(), 7), (Plan::clocked(3), 1)];
    for ((plan, reply), freshest) in plans.into_iter().flat_map(|it| [(it, 0), (it, 1)]) {
        let mut world = World::primary();
        world.ask(plan, &Note::Drop("k".into()));
        for owner in [0, 1] {
            let (value, stamp) = if owner == freshest { (7, 20) } else { (6, 10) };
            world.answer(owner, unwritten(version(stamp), value, stamp));
        }
        lead(&mut world);
        assert_eq!(world.reply(), Some(&Ok(Some(reply))));
    }
}

#[test]
fn a_write_that_is_stamped_again_replies_with_what_only_its_first_attempt_has_replaced() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 2).reconciled_by_app(), &Note::Drop("k".into()));
    world.answer(0, executed(7, 20));
    for owner in [1, 2] {
        world.answer(owner, unwritten(version(1 << 60), 6, 10));
    }
    lead(&mut world);
    assert_eq!(world.reply(), Some(&Ok(Some(7))));
}

#[test]
fn a_replica_that_has_not_written_adds_nothing_to_a_write_with_one_stamp() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 2).reconciled_by_app(), &Note::Drop("k".into()));
    world.answer(2, unwritten(version(1 << 60), 9, 1 << 60));
    for owner in [0, 1] {
        world.answer(owner, executed(7, 20));
    }
    assert_eq!(world.reply(), Some(&Ok(Some(7))));
}

#[test]
fn an_owner_tells_the_node_that_stamps_again_what_it_has_found() {
    let (by, reply) = (version(20), Some(encode(&Some(7_u64))));
    let found = Response::Superseded { by, reply, seen: Bytes::new() };
    let mut owner = World::primary();
    let (from, id) = (owner.owner(3), RequestId(5));
    let ask = sample::ask(Plan::write(3, 2).reconciled_by_app(), &Note::Drop("k".into()));
    let stamp = Some(GivenStamp { version: version(9), is_second: false });
    owner.tell(In::Forwarded { from, id, ask, stamp, change: None });
    owner.answer(0, unwritten(version(10), 6, 10));
    owner.answer(1, unwritten(by, 7, 20));
    assert_eq!(owner.responses, std::slice::from_ref(&found));

    let mut world = outside(&[0, 1, 2]);
    world.ask(Plan::write(3, 2).reconciled_by_app(), &Note::Drop("k".into()));
    world.answer(0, found);
    world.answer(0, forwarded(1));
    assert_eq!(world.reply(), Some(&Ok(Some(7))));
}

/// A reconciled drop at the first owner.
fn dropping() -> World {
    let mut world = World::primary();
    world.ask(Plan::write(3, 2).reconciled_by_app(), &Note::Drop("k".into()));
    world
}

#[test]
fn an_echo_is_not_the_first_reply_of_a_write_that_is_stamped_again() {
    let mut world = dropping();
    world.answer(0, echo(world.stamp_to(0)));
    for owner in [1, 2] {
        world.answer(owner, unwritten(version(1 << 60), 6, 10));
    }
    lead(&mut world);
    assert_eq!(world.reply(), Some(&Ok(Some(6))));
}

/// A drop that the first owner has run without a write that it has missed, and that the second has read itself.
fn with_an_echo() -> World {
    let mut world = dropping();
    let stamp = world.stamp_to(0);
    world.answer(0, executed(6, 10));
    world.answer(1, echo(stamp));
    assert_eq!(world.reply(), None);
    world
}

#[test]
fn a_drop_waits_for_a_reply_in_place_of_an_echo() {
    let mut world = with_an_echo();
    // The sample app picks the reply that is not the freshest.
    world.answer(2, executed(5, 5));
    assert_eq!(world.reply(), Some(&Ok(Some(5))));
}

#[test]
fn a_drop_ends_in_doubt_if_no_reply_comes_in_place_of_an_echo() {
    let endings: [fn(&mut World); 4] = [
        |world| world.answer(2, echo(world.stamp_to(2))),
        |world| world.answer(2, Response::superseded(version(1 << 60))),
        |world| world.refuse(2, Refusal::Overloaded),
        |world| world.pass(millis(500)),
    ];
    for end in endings {
        let mut world = with_an_echo();
        end(&mut world);
        assert!(world.reply().unwrap().as_ref().unwrap_err().may_have_happened());
    }
}

#[test]
fn a_drop_at_all_owners_needs_replies_from_only_a_majority() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 3).reconciled_by_app(), &Note::Drop("k".into()));
    world.answer(0, echo(world.stamp_to(0)));
    for owner in [1, 2] {
        world.answer(owner, executed(7, 20));
    }
    assert_eq!(world.reply(), Some(&Ok(Some(7))));
}

#[test]
fn a_drop_is_not_stamped_again_if_only_one_owner_has_said_what_it_replaces() {
    let mut world = dropping();
    world.answer(0, echo(world.stamp_to(0)));
    world.answer(1, unwritten(version(1 << 60), 6, 10));
    world.refuse(2, Refusal::Overloaded);
    assert!(world.reply().unwrap().as_ref().unwrap_err().may_have_happened());
}

/// A drop that has found 7. Its leader has refused, so all owners have its second stamp.
fn sent_with_a_second_stamp() -> World {
    let mut world = dropping();
    for owner in [1, 2] {
        world.answer(owner, unwritten(version(1 << 60), 7, 20));
    }
    let (id, _) = world.led.unwrap();
    world.tell(In::ExecutedAndReplicated { id, outcome: Err(Refusal::NotReady) });
    world
}

#[test]
fn a_second_stamp_that_nobody_leads_replies_with_what_the_first_has_found() {
    let mut world = sent_with_a_second_stamp();
    for owner in [1, 2] {
        world.answer(owner, executed(9, 30));
    }
    assert_eq!(world.reply(), Some(&Ok(Some(7))));
}

#[test]
fn what_a_second_stamp_has_found_is_not_the_first_reply() {
    let mut world = sent_with_a_second_stamp();
    for owner in [1, 2] {
        world.answer(owner, unwritten(version(1 << 61), 9, 1 << 61));
    }
    lead(&mut world);
    assert_eq!(world.reply(), Some(&Ok(Some(7))));
}

#[test]
fn a_panic_over_the_first_reply_is_reported_and_leaves_the_write_in_doubt() {
    let mut world = World::primary();
    world.ask(Plan::clocked(3).reconciled_by_app(), &Note::Break("k".into()));
    for owner in [0, 1] {
        world.answer(owner, unwritten(version(20), 7, 20));
    }
    lead(&mut world);
    assert!(world.reply().unwrap().as_ref().unwrap_err().may_have_happened());
    assert_eq!(world.panics.len(), 1);
}

#[test]
fn a_reply_of_less_than_a_quorum_is_not_the_first_reply() {
    let mut world = dropping();
    world.answer(1, unwritten(version(1 << 60), 6, 10));
    world.answer(2, Response::superseded(version(1 << 60)));
    lead(&mut world);
    assert_eq!(world.reply(), Some(&Ok(Some(1))));
}

/// The node at `index` of the preference list, and a drop in a namespace that is not agreed yet.
fn before_a_switch(index: usize, plan: Plan) -> (World, Ask) {
    let world = World::on(sample::ring(&["e", "f", "g", "h"]), index, Settings::default());
    let mut ask = sample::ask(plan.reconciled_by_app(), &Note::Drop("k".into()));
    ask.namespace = Some(crate::id::NamespaceId::of(sample::APP));
    (world, ask)
}

/// Makes the namespace agreed, and lets a parked command go on.
fn switch(world: &mut World) {
    world.learn(Ring::clone(&world.ring).founded_with([sample::APP.to_owned()].into()).into());
    world.pass(millis(5));
}

/// The first owner gives `answer`, and the others know of the switch already.
fn switch_after(world: &mut World, answer: Response) {
    world.answer(0, answer);
    for owner in [1, 2] {
        world.refuse(owner, Refusal::WrongEpoch);
    }
    switch(world);
}

#[test]
fn a_write_that_less_than_a_quorum_has_stored_ends_in_doubt_instead_of_becoming_a_change() {
    let (mut world, ask) = before_a_switch(1, Plan::write(3, 2));
    world.tell(In::Ask { caller: CallerId(1), ask });
    switch_after(&mut world, executed(7, 20));
    assert_eq!(world.reply(), Some(&Err(Failure::WrongEpoch { may_have_happened: true })));
}

#[test]
fn a_probe_that_less_than_a_quorum_has_answered_becomes_a_change_without_a_first_reply() {
    let (mut world, ask) = before_a_switch(1, Plan::clocked(3));
    world.tell(In::Ask { caller: CallerId(1), ask });
    switch_after(&mut world, unwritten(version(20), 7, 20));
    assert_is_change(&world, None);
}

#[test]
fn an_owner_hands_back_what_a_write_has_replaced_before_it_became_a_change() {
    let (mut owner, ask) = before_a_switch(1, Plan::write(3, 2));
    let (from, id, by) = (owner.owner(3), RequestId(5), version(30));
    let stamp = Some(GivenStamp { version: by, is_second: false });
    owner.tell(In::Forwarded { from, id, ask, stamp, change: None });
    let later = Version { epoch: owner.known.epoch().next(), ..version(40) };
    owner.answer(0, executed(7, 20));
    for index in [1, 2] {
        owner.answer(index, unwritten(later, 6, 10));
    }
    switch(&mut owner);
    let reply = Some(encode(&Some(7_u64)));
    assert_eq!(owner.responses, [Response::Superseded { by, reply, seen: Bytes::new() }]);
}

#[test]
fn a_write_that_may_have_run_without_a_reply_ends_in_doubt_instead_of_becoming_a_change() {
    let (mut world, ask) = before_a_switch(3, Plan::write(3, 2));
    world.tell(In::Ask { caller: CallerId(1), ask });
    let failure = Failure::WrongEpoch { may_have_happened: true };
    world.answer(world.asked()[0], Response::Forwarded(Err(failure.clone())));
    switch(&mut world);
    assert_eq!(world.reply(), Some(&Err(failure)));
}

#[test]
fn a_node_that_has_just_started_stores_no_drop_before_it_is_linked_to_a_quorum() {
    let mut world = World::primary();
    world.set_unlinked_yet(&[1, 2]);
    world.ask(Plan::write(3, 2).reconciled_by_app(), &Note::Drop("k".into()));
    world.pass(millis(5));
    assert_eq!((world.asked(), world.reply()), (vec![], None));
    world.set_unlinked_yet(&[2]);
    world.pass(millis(50));
    for owner in [0, 1] {
        world.answer(owner, executed(7, 20));
    }
    assert_eq!(world.reply(), Some(&Ok(Some(7))));
}

#[test]
fn a_node_that_has_just_started_stores_no_drop_before_a_quorum_has_testified() {
    let mut world = World::primary();
    let mut trust = crate::reconfiguration::witness::Trust::default();
    trust.doubts.unheard.extend([1, 2].map(|it| (world.owner(it).0, crate::actor::Wall(1))));
    let view = world.coordinator.view.clone();
    let health = Arc::new(Health::clone(&view.health).with_trust(trust));
    world.tell(In::View(View { health, ..view.clone() }));
    world.ask(Plan::write(3, 2).reconciled_by_app(), &Note::Drop("k".into()));
    world.pass(millis(5));
    assert_eq!((world.asked(), world.reply()), (vec![], None));
    world.tell(In::View(view));
    world.pass(millis(50));
    assert!(world.asked().contains(&0));
}

/// The only command has become a change, with this first reply.
#[track_caller]
fn assert_is_change(world: &World, first_reply: Option<u64>) {
    assert_eq!(world.reply(), None);
    let op = world.coordinator.ops.values().next().unwrap();
    assert!(op.change.is_some());
    assert_eq!(op.first_reply, first_reply.map(|it| encode(&Some(it))));
}

#[test]
fn a_write_without_a_reply_to_lose_becomes_a_change_though_it_may_have_run() {
    let (clocked, plain) = (Plan::clocked(3).reconciled_by_app(), Plan::write(3, 2));
    for plan in [clocked, plain] {
        let (mut world, ask) = before_a_switch(1, plan);
        world.tell(In::Ask { caller: CallerId(1), ask: Ask { plan, ..ask } });
        for owner in [1, 2] {
            world.refuse(owner, Refusal::WrongEpoch);
        }
        switch(&mut world);
        assert_is_change(&world, None);
    }
}

#[test]
fn a_write_that_is_handed_back_becomes_a_change_with_its_first_reply() {
    let (mut world, ask) = before_a_switch(3, Plan::write(3, 2));
    world.tell(In::Ask { caller: CallerId(1), ask });
    world.answer(world.asked()[0], unwritten(version(20), 7, 20));
    for _ in 0..3 {
        world.refuse(*world.asked().last().unwrap(), Refusal::WrongEpoch);
    }
    switch(&mut world);
    assert_is_change(&world, Some(7));
}

#[test]
fn what_a_second_stamp_has_replaced_is_not_the_first_reply_of_a_change() {
    let (mut world, ask) = before_a_switch(1, Plan::write(3, 2));
    world.tell(In::Ask { caller: CallerId(1), ask });
    for owner in [1, 2] {
        world.answer(owner, unwritten(version(1 << 60), 7, 20));
    }
    let (id, _) = world.led.unwrap();
    world.tell(In::ExecutedAndReplicated { id, outcome: Err(Refusal::NotReady) });
    switch_after(&mut world, executed(9, 30));
    assert_is_change(&world, Some(7));
}

#[test]
fn an_owner_without_a_reply_does_not_hand_back_a_write_that_has_become_a_change() {
    let (mut owner, ask) = before_a_switch(1, Plan::write(3, 2));
    switch(&mut owner);
    let (from, id) = (owner.owner(3), RequestId(5));
    let stamp = Some(GivenStamp { version: version(30), is_second: false });
    owner.tell(In::Forwarded { from, id, ask, stamp, change: None });
    assert_eq!(owner.responses, [Response::Refused(Refusal::NotOwner)]);
}

#[test]
fn a_write_that_is_sloppy_or_not_reconciled_does_not_wait_for_links() {
    let plan = Plan::write(3, 2);
    for (apps, plan) in [(sample::apps(), plan), (sample::loose_apps(), plan.reconciled_by_app())] {
        let mut world = World::primary();
        let (seat, settings) = (world.owner(0), Settings::default());
        world.coordinator = Coordinator::new(seat, NodeId(7), ActorId::Shard(0), settings, apps);
        world.set_unlinked_yet(&[1, 2]);
        world.ask(plan, &Note::Drop("k".into()));
        assert!(world.asked().contains(&0));
    }
}

#[test]
fn only_a_reconciled_write_asks_for_undecided_changes() {
    let plan = Plan::write(3, 2);
    for (plan, register) in [(plan, None), (plan.reconciled_by_app(), Some(3))] {
        let mut world = World::primary();
        world.ask(plan, &Note::Drop("k".into()));
        assert!(matches!(world.last_to(1).1, Request::Execute(it) if it.register == register));
    }
}

#[test]
fn a_clocked_write_that_becomes_plain_does_not_send_its_probe_again() {
    let (mut world, mut ask) = before_a_switch(1, Plan::clocked(3));
    ask.defined_at = world.ring.defined_at();
    world.tell(In::Ask { caller: CallerId(1), ask });
    for owner in 0..3 {
        world.refuse(owner, Refusal::WrongEpoch);
    }
    // As if the ring had other definitions now. The app plans a drop as a plain write.
    let op = world.coordinator.ops.values_mut().next().unwrap();
    op.defined_at = op.defined_at.next();
    world.pass(millis(5));
    assert_ne!(world.stamp_to(0).stamp, Stamp::PROBE);
}

#[test]
fn an_echo_counts_for_a_write_that_is_sloppy_or_not_reconciled() {
    let plan = Plan::write(3, 2);
    for (apps, plan) in [(sample::apps(), plan), (sample::loose_apps(), plan.reconciled_by_app())] {
        let mut world = World::primary();
        let (seat, settings) = (world.owner(0), Settings::default());
        world.coordinator = Coordinator::new(seat, NodeId(7), ActorId::Shard(0), settings, apps);
        world.set_down(&[]);
        world.ask(plan, &Note::Drop("k".into()));
        world.answer(0, executed(7, 20));
        world.answer(1, echo(world.stamp_to(1)));
        assert_eq!(world.reply(), Some(&Ok(Some(7))));
    }
}

#[test]
fn a_drop_with_an_echo_is_sent_again_to_owners_that_have_turned_it_away() {
    let mut world = dropping();
    world.answer(0, echo(world.stamp_to(0)));
    for owner in [1, 2] {
        world.refuse(owner, Refusal::WrongEpoch);
    }
    world.pass(millis(5));
    for owner in [1, 2] {
        world.answer(owner, executed(7, 20));
    }
    assert_eq!(world.reply(), Some(&Ok(Some(7))));
}

#[test]
fn a_replica_that_has_not_written_does_not_reply_in_place_of_an_echo() {
    let mut world = with_an_echo();
    world.answer(2, unwritten(version(1 << 60), 9, 1 << 60));
    assert_eq!(world.reply(), Some(&not_met(1, true)));
}

#[test]
fn an_echo_counts_for_a_second_stamp() {
    let mut world = sent_with_a_second_stamp();
    world.answer(1, executed(9, 30));
    world.answer(2, echo(world.stamp_to(2)));
    assert_eq!(world.reply(), Some(&Ok(Some(7))));
}

#[test]
fn a_drop_at_one_owner_needs_only_one_reply_besides_an_echo() {
    let mut world = World::primary();
    world.ask(Plan::write(3, 1).reconciled_by_app(), &Note::Drop("k".into()));
    world.answer(0, echo(world.stamp_to(0)));
    world.answer(1, executed(7, 20));
    assert_eq!(world.reply(), Some(&Ok(Some(7))));
}

#[test]
fn a_target_does_not_reply_in_place_of_an_owners_echo() {
    let mut world = World::primary();
    world.begin_without(1);
    world.ask(Plan::write(3, 2).reconciled_by_app(), &Note::Drop("k".into()));
    world.answer(1, echo(world.stamp_to(1)));
    for index in [0, 3] {
        world.answer(index, executed(7, 20));
    }
    assert_eq!(world.reply(), None);
    world.answer(2, executed(7, 20));
    assert_eq!(world.reply(), Some(&Ok(Some(7))));
}

#[test]
fn a_drop_does_not_wait_for_the_testimony_of_owners_that_are_down() {
    let mut world = World::primary();
    world.set_down(&[1, 2]);
    let mut trust = crate::reconfiguration::witness::Trust::default();
    trust.doubts.unheard.extend([1, 2].map(|it| (world.owner(it).0, crate::actor::Wall(1))));
    let view = world.coordinator.view.clone();
    let health = Arc::new(Health::clone(&view.health).with_trust(trust));
    world.tell(In::View(View { health, ..view }));
    world.ask(Plan::write(3, 2).reconciled_by_app(), &Note::Drop("k".into()));
    assert!(world.reply().is_some() || world.asked().contains(&0));
}

#[test]
fn a_forwarded_drop_asks_for_the_read_set_even_under_a_quorum_of_one() {
    let mut world = World::primary();
    let ask = sample::ask(Plan::write(3, 1).reconciled_by_app(), &Note::Drop("k".into()));
    let stamp = Some(GivenStamp { version: version(9), is_second: false });
    world.tell(In::Forwarded { from: world.owner(3), id: RequestId(5), ask, stamp, change: None });
    assert!(matches!(world.last_to(0).1, Request::Execute(Execute { wants_seen: true, .. })));
}
