//! Neighbours in a pipeline that write one key are sent as one change.

use super::*;
use crate::redis::{Op, PIPELINE, Value};

/// The number of ops in each action that is in flight after a flush; 0 for a plain one.
fn sent(world: &mut World) -> Vec<usize> {
    world.session.send_run();
    let ops = |action| if let Action::Redis(program) = action { program.ops.len() } else { 0 };
    world.asked().into_iter().map(ops).collect()
}

fn typed(lines: &[&str]) -> World {
    let mut world = World::with_changes();
    (world.session.asking.node.is_finalized, world.session.namespace.is_agreed) = (true, true);
    lines.iter().for_each(|line| _ = world.types(line));
    world
}

#[test]
fn writes_of_one_key_share_a_change_and_each_has_its_reply() {
    let mut world = typed(&["INCR k", "INCRBY k x", "EXPIRE k 5", "SET k v", "APPEND k w"]);
    assert_eq!(sent(&mut world), [5]);
    let Action::Redis(program) = &world.asked()[0] else { unreachable!() };
    assert_eq!(program.ops[0], Op::Say(PIPELINE));
    let replies =
        vec![PIPELINE, Value::Integer(7), Value::Integer(1), Value::OK, Value::Integer(2)];
    let told = world.answers(0, Ok(Reply::Redis(Some(replies)))).told();
    assert_eq!(told, ":7 -ERR value is not an integer or out of range :1 +OK :2 ");
}

#[test]
fn a_collection_and_its_expiry_share_a_change() {
    assert_eq!(sent(&mut typed(&["HSET h f v", "EXPIRE h 5", "HSET g f v"])), [3, 1]);
}

#[test]
fn other_keys_of_the_tag_and_plain_writes_go_by_themselves() {
    assert_eq!(sent(&mut typed(&["INCR {t}a", "INCR {t}b", "SET c v", "SET d v"])), [1, 1, 0, 0]);
}

#[test]
fn a_command_that_cannot_join_waits_for_the_run() {
    for line in ["GET k", "GETDEL k", "SET k v GET", "DEL k", "RENAME k k"] {
        let mut world = typed(&["INCR k", line]);
        assert_eq!((sent(&mut world), world.waiting.is_some()), (vec![1], true), "{line}");
    }
}

#[test]
fn a_plain_write_that_has_waited_begins_a_run() {
    let mut world = typed(&["SET k 1", "SET k 2"]);
    world.answers(0, done(false)).types("SET k 3").types("SET k 4");
    assert_eq!(sent(&mut world), [4]);
}

#[test]
fn a_plain_write_stays_plain_where_it_is_no_change() {
    let mut world = World::with_changes();
    world.session.asking.node.is_finalized = true;
    world.session.namespace.is_agreed = false;
    world.types("INCR k").types("SET k 2");
    world.answers(0, Ok(Reply::Redis(Some(vec![Value::Integer(1)]))));
    assert_eq!(sent(&mut world), [0]);
}

#[test]
fn a_namespace_with_a_history_has_no_runs_of_strings() {
    let mut world = typed(&[]);
    world.session.namespace.has_history = true;
    assert_eq!(sent(world.types("INCR k").types("INCR k")), [1]);
}

#[test]
fn a_failure_is_the_reply_of_each_command() {
    let mut world = typed(&["INCR k", "INCR k"]);
    sent(&mut world);
    assert_eq!(world.answers(0, Err(not_met())).told().matches("-NOQUORUM").count(), 2);
}

#[test]
fn a_run_that_is_refused_for_memory_goes_on_one_command_at_a_time() {
    let full = || Err(Failure::OutOfMemory { may_have_happened: false });
    let one = |number| Ok(Reply::Redis(Some(vec![Value::Integer(number)])));
    let mut world = typed(&["RPUSH {t}a x", "LLEN", "EXPIRE {t}a 5", "SREM {t}b x", "DEL {t}b"]);
    let [Action::Redis(whole)] = &world.asked()[..] else { panic!("it is one run") };
    world.answers(0, full());
    for (op, answer) in whole.ops[1..].iter().zip([full(), one(1), one(7)]) {
        let [Action::Redis(alone)] = &world.asked()[..] else { panic!("`DEL` waits") };
        assert_eq!(alone.ops, std::slice::from_ref(op));
        world.answers(0, answer);
    }
    let told = world.told();
    assert!(told.starts_with("-OOM ") && told.ends_with(" command :1 :7 "), "{told}");
    assert!(matches!(world.asked()[..], [Action::Delete { .. }]));
}

#[test]
fn a_run_that_may_have_happened_is_not_sent_again() {
    for failure in [Failure::OutOfMemory { may_have_happened: true }, Failure::BadCommand] {
        let mut world = typed(&["INCR k", "INCR k"]);
        world.answers(0, Err(failure));
        assert!(world.asked().is_empty() && world.session.queue.is_empty());
    }
}

#[test]
fn runs_are_answered_in_any_order() {
    let two = |number| Ok(Reply::Redis(Some(vec![Value::Integer(number); 2])));
    let mut world = typed(&["SADD a x", "SADD a y", "SADD b x", "SADD b y"]);
    assert_eq!(world.answers(1, two(2)).answers(0, two(1)).told(), ":1 :1 :2 :2 ");
}

#[test]
fn commands_with_many_elements_make_short_runs() {
    let line = format!("SADD s{}", " m".repeat(200));
    let mut world = World::with(Limits::default(), RedisConfig::default(), Settings::default());
    world.session.asking.node.has_old_wire = false;
    world.types(&line).types(&line).types(&line);
    assert_eq!((sent(&mut world), world.waiting.is_some()), (vec![2], true));
}

#[test]
fn the_writes_of_a_failed_run_may_have_happened() {
    let told = typed(&["INCR k", "INCR k"]).answers(0, Err(not_met())).told();
    assert_eq!(told.matches("may have happened").count(), 2);
}

#[test]
fn a_run_ends_before_its_requests_exceed_half_of_the_largest_value() {
    let line = format!("APPEND k {}", "v".repeat(200));
    let mut world = typed(&[&line, &line, &line]);
    assert_eq!((sent(&mut world), world.waiting.is_some()), (vec![3], true));
}

#[test]
fn a_blocking_command_waits_for_the_replies_to_other_keys() {
    assert!(typed(&["INCR k", "BLPOP list 0"]).waiting.is_some());
}
