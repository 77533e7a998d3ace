//! What a write replies after several attempts. Reconciled, a drop replies what its first attempt has found.

use super::given_stamps::{forwarded, outside, told};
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
fn a_write_that_is_sent_again_replies_with_what_it_first_replaced() {
    for has_written in [true, false] {
        let mut world = World::primary();
        world.ask(Plan::write(3, 2), &set("k", 1));
        world.answer(0, executed(7, 20));
        for owner in [1, 2] {
            world.refuse(owner, Refusal::WrongEpoch);
        }
        world.pass(millis(5));
        world.answer(0, if has_written { echo(world.stamp_to(0)) } else { executed(8, 20) });
        world.answer(1, executed(6, 10));
        assert_eq!(world.reply(), Some(&Ok(Some(if has_written { 7 } else { 8 }))));
    }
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
    let mut owner = told(GivenStamp { version: version(9), is_second: false });
    owner.answer(0, unwritten(version(10), 6, 10));
    owner.answer(1, unwritten(by, 7, 20));
    assert_eq!(owner.responses, std::slice::from_ref(&found));

    let mut world = outside(&[0, 1, 2]);
    world.ask(Plan::write(3, 2).reconciled_by_app(), &Note::Drop("k".into()));
    world.answer(0, found);
    world.answer(0, forwarded(1));
    assert_eq!(world.reply(), Some(&Ok(Some(7))));
}
