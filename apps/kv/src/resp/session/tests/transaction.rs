//! Nothing runs between `MULTI` and `EXEC`, and the client receives errors.

use super::*;

/// The reply to every command in a transaction.
const REFUSED: &str = "-ERR nothing between MULTI and EXEC is run: this store has no \
     transactions yet; send the commands without MULTI ";
const ABORTED: &str = "-EXECABORT Transaction discarded because of previous errors. ";

#[test]
fn nothing_runs_between_multi_and_exec() {
    let config = RedisConfig { allow_flush: true, ..RedisConfig::default() };
    let mut world = World::with(roomy(), config, Settings::default());
    world.types("MULTI");
    let lines = ["SET a 1", "GET a", "FLUSHALL", "PING", "INFO", "HELLO 3", "UNWATCH", "SELECT 0"];
    for line in lines {
        world.types(line);
    }
    world.types("EXEC");
    assert!(world.asked().is_empty());
    assert_eq!(world.told(), format!("+OK {}{ABORTED}", REFUSED.repeat(lines.len())));
    world.types("SET a 1").answers(0, done(false));
    assert_eq!(world.told(), "+OK ");
}

#[test]
fn discard_reset_and_exec_end_a_transaction() {
    for (end, told) in [("DISCARD", "+OK "), ("RESET", "+RESET "), ("EXEC", ABORTED)] {
        let mut world = World::new();
        world.types("MULTI").types("DEL a").types(end).types("DEL a");
        assert_eq!(world.told(), format!("+OK {REFUSED}{told}"));
        assert_eq!(world.asked().len(), 1, "{end}");
    }
}

#[test]
fn a_command_that_cannot_be_aborts_a_transaction_too() {
    for line in ["NOPE", "GET", "MULTI x"] {
        let mut world = World::new();
        world.types("MULTI").types(line).types("EXEC");
        assert!(world.told().ends_with(ABORTED), "{line}");
    }
}

#[test]
fn a_transaction_of_nothing_succeeds() {
    let mut world = World::new();
    world.types("MULTI").types("EXEC");
    assert_eq!(world.told(), "+OK *0 ");
}

#[test]
fn what_was_asked_before_a_transaction_is_answered_before_it() {
    let mut world = World::new();
    world.types("GET a").types("MULTI").types("SET a 1").types("EXEC").types("GET a");
    assert_eq!((world.asked().len(), &world.told()[..]), (2, ""));
    world.answers(0, found("A")).answers(0, found("A"));
    assert_eq!(world.told(), format!("$1 A +OK {REFUSED}{ABORTED}$1 A "));
}

#[test]
fn no_transaction_claims_that_a_watched_key_has_not_changed() {
    let mut world = World::new();
    world.types("WATCH a").types("GET a").answers(0, nothing()).types("MULTI").types("EXEC");
    assert_eq!(world.told(), format!("+OK $-1 +OK {ABORTED}"));
    world.types("WATCH a").types("UNWATCH").types("MULTI").types("EXEC");
    assert_eq!(world.told(), "+OK +OK +OK *0 ");
}
