//! What a transaction sends to the store, and when. What its commands do is compared with Redis in
//! `tests/store`.

use super::*;
use crate::redis::{TRANSACTION, Value};

const ABORTED: &str = "-EXECABORT Transaction discarded because of previous errors. ";

fn ran(replies: &[i64]) -> StoreResult {
    Ok(Reply::Redis(Some(
        [TRANSACTION].into_iter().chain(replies.iter().copied().map(Value::Integer)).collect(),
    )))
}

/// For each program in flight, how many commands it has and how many keys it watches.
fn programs(world: &mut World) -> Vec<(usize, usize)> {
    let sizes = |action| match action {
        Action::Redis(program) => (program.ops.len() - 1, program.watched.len()),
        other => panic!("{other:?}"),
    };
    world.asked().into_iter().map(sizes).collect()
}

#[test]
fn the_commands_of_one_tag_are_sent_at_exec_as_one_change() {
    let mut world = World::with_changes();
    world.types("MULTI").types("INCR {a}x").types("EXPIRE {a}y 5");
    assert!(world.asked().is_empty());
    assert_eq!(programs(world.types("EXEC")), [(2, 0)]);
    assert_eq!(world.answers(0, ran(&[7, 1])).told(), "+OK +QUEUED +QUEUED *2 :7 :1 ");
}

#[test]
fn several_tags_run_one_after_the_other_and_a_failure_says_how_far() {
    let mut world = World::with_changes();
    world.types("MULTI").types("INCR a").types("DEL a b").types("INCR c").told();
    assert_eq!(programs(world.types("EXEC").types("GET z")), [(2, 0)]);
    assert_eq!(programs(world.answers(0, ran(&[1, 1]))), [(1, 0)]);
    assert_eq!(world.answers(0, ran(&[0])).asked().len(), 2, "the GET follows the last part");
    let told = world.answers(0, Err(not_met())).told();
    assert!(
        told.starts_with("-NOQUORUM") && told.ends_with("first 2 of 3 commands have run "),
        "{told}"
    );
}

#[test]
fn nothing_is_sent_after_a_part_that_has_met_a_limit() {
    let mut world = World::with_changes();
    world.types("MULTI").types("INCR a").types("INCR b").types("DEL c").told();
    world.types("EXEC").answers(0, ran(&[1]));
    world.answers(0, Ok(Reply::Redis(Some(vec![Value::Error("TOOLARGE it".into())]))));
    assert!(world.asked().is_empty());
    assert_eq!(world.told(), "-ERR TOOLARGE it; the first 1 of 3 commands have run ");
}

#[test]
fn a_transaction_that_meets_a_drop_says_so() {
    let (mut world, why) = (World::with_changes(), crate::Rejection::NoNamespace);
    world.types("MULTI").types("INCR a").told();
    let wanted = format!("-EXECABORT Transaction discarded because of: {why} ");
    assert_eq!(world.types("EXEC").answers(0, Ok(Reply::Rejected(why))).told(), wanted);
}

#[test]
fn discard_and_reset_end_a_transaction() {
    for (end, told) in [("DISCARD", "+OK "), ("RESET", "+RESET ")] {
        let mut world = World::with_changes();
        world.types("MULTI").types("INCR a").types(end).types("DEL a");
        assert_eq!(world.told(), format!("+OK +QUEUED {told}"));
        assert_eq!(world.asked(), [Action::Delete { key: "a".into() }], "{end}");
    }
}

#[test]
fn a_command_that_cannot_be_queued_aborts_a_transaction() {
    let large = format!("SET a {}", "v".repeat(1_001));
    for line in ["NOPE", "GET", "MULTI x", "FLUSHALL", "SELECT 1", "HELLO 3", &large] {
        let mut world = World::with_changes();
        world.types("MULTI").types("INCR a").types(line).types("INCR a").types("EXEC");
        assert!(world.told().ends_with(ABORTED) && world.asked().is_empty(), "{line}");
    }
}

#[test]
fn a_transaction_of_nothing_succeeds() {
    let mut world = World::with_changes();
    world.types("MULTI").types("EXEC");
    assert_eq!(world.told(), "+OK *0 ");
}

#[test]
fn exec_waits_for_what_was_asked_before_and_holds_up_its_own_keys() {
    let mut world = World::with_changes();
    world.types("WATCH a").types("MULTI").types("INCR a").types("EXEC");
    assert_eq!(world.asked(), [Action::Get { key: "a".into() }]);
    assert_eq!(programs(world.answers(0, found("1")).types("GET a")), [(1, 1)]);
    world.answers(0, Ok(Reply::Redis(None))).answers(0, found("A"));
    assert_eq!(world.told(), "+OK +OK +QUEUED *-1 $1 A ");
    assert!(world.session.asking.flow.is_empty());
}

#[test]
fn no_transaction_runs_unless_its_watched_keys_can_be_checked() {
    let after = |watch: StoreResult, lines: &[&str]| {
        let mut world = World::with_changes();
        world.types("WATCH a").answers(0, watch).told();
        lines.iter().for_each(|line| _ = world.types(line));
        assert!(world.types("EXEC").asked().is_empty());
        world.told()
    };
    assert_eq!(after(Err(not_met()), &["MULTI", "INCR a"]), "+OK +QUEUED *-1 ");
    for lines in [&["SELECT 1", "MULTI"][..], &["SELECT 1", "SELECT 2", "MULTI"]] {
        assert!(after(nothing(), lines).contains("-CROSSSLOT a watched key"), "{lines:?}");
    }
    assert!(after(nothing(), &["MULTI", "INCR b"]).contains("-CROSSSLOT"));
    assert_eq!(after(nothing(), &["UNWATCH", "MULTI"]), "+OK +OK *0 ");
}
