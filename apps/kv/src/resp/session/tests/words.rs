//! The wording of every error. `tests/store/redis.rs` compares Redis's errors with a real server.

use super::*;

fn told(line: &str) -> String {
    let mut world = World::new();
    world.types(line);
    assert!(world.asked().is_empty(), "{line}");
    world.told().trim_end().to_owned()
}

#[test]
fn a_failure_has_a_code_and_says_whether_the_write_may_have_happened() {
    let may_have_happened = true;
    for (failure, code) in [
        (not_met(), "NOQUORUM"),
        (Failure::TimedOut { acked: 0, wanted: 2, may_have_happened }, "TIMEOUT"),
        (Failure::Overloaded, "OVERLOADED"),
        (Failure::PrimaryDown { partition: 1 }, "UNREACHABLE"),
        (Failure::OwnersDown { partition: 1 }, "UNREACHABLE"),
        (Failure::NotReady, "LOADING"),
        (Failure::PrimaryBlank { partition: 1 }, "LOADING"),
        (Failure::BadCommand, "ERR"),
        (Failure::UnknownApp { app: 1 }, "ERR"),
        (Failure::WrongEpoch { may_have_happened }, "RINGCHANGED"),
        (Failure::Stopping { may_have_happened }, "STOPPING"),
    ] {
        let mut world = World::new();
        world.types("SET k v").answers(0, Err(failure.clone()));
        let said = world.told();
        assert_eq!(said, format!("-{code} {failure} "));
        assert_eq!(said.contains("may have happened"), failure.may_have_happened());
    }
}

#[test]
fn a_key_or_value_beyond_the_limits_is_refused_and_the_connection_lives() {
    let limits = Limits { key_bytes_max: 3, value_bytes_max: 5, ..roomy() };
    let mut world = World::with(limits, RedisConfig::default(), Settings::default());
    for line in ["GET abcd", "SET abcd v", "MGET a abcd", "MSET a 1 abcd 2", "EXPIRE abcd 1"] {
        world.types(line);
        assert_eq!(world.told(), "-TOOLARGE a key of 4 bytes is larger than 3 ", "{line}");
    }
    for line in ["SET k 123456", "SETEX k 1 123456", "MSET a 1 b 123456", "PSETEX k 9 123456"] {
        world.types(line);
        assert_eq!(world.told(), "-TOOLARGE a value of 6 bytes is larger than 5 ", "{line}");
    }
    world.types("SET abc 12345");
    assert_eq!(world.asked().len(), 1);
}

#[test]
fn what_depends_on_the_value_says_why_an_older_node_holds_it_back() {
    for line in ["SET k v NX", "SET k v XX EX 5", "SET k v GET", "EXPIRE k 5 NX", "INCR k"] {
        let said = World::new().types(line).answers(0, Err(Failure::OldWire)).told();
        assert!(said.starts_with("-OLDWIRE ") && said.contains("links.wire_max"), "{line}: {said}");
    }
}

#[test]
fn an_unknown_command_is_told_with_its_arguments() {
    assert_eq!(
        told("PFADD a"),
        "-ERR unknown command \\'PFADD\\', with args beginning with: \\'a\\'"
    );
    let long = "x".repeat(200);
    let said = told(&format!("{long} {long} b"));
    assert_eq!(said.matches('x').count(), 2 * 128);
    assert!(!said.contains("\\'b\\'"));
}

#[test]
fn a_client_can_tell_and_ask_who_it_is() {
    let mut world = World::new();
    world.types("CLIENT GETNAME").types("CLIENT SETNAME me").types("CLIENT GETNAME");
    assert_eq!(world.told(), "$-1 +OK $2 me ");
    world.types("CLIENT SETINFO lib-name redis-rs").types("CLIENT ID").types("CLIENT LIST");
    let said = world.told();
    assert!(said.starts_with("+OK :1 $"), "{said}");
    assert!(said.contains("name=me ") && said.contains("lib-name=redis-rs"), "{said}");
    world.types("RESET").types("CLIENT GETNAME").types("CLIENT NO-EVICT on");
    assert_eq!(world.told(), "+RESET $-1 +OK ");
}

#[test]
fn hello_changes_nothing_when_it_is_refused() {
    let mut world = World::new();
    world.types("HELLO 3 SETNAME me AUTH a b").types("CLIENT GETNAME");
    let said = world.told();
    assert!(said.starts_with("-WRONGPASS invalid username-password pair"), "{said}");
    assert!(said.ends_with("$-1 "), "{said}");
}

#[test]
fn the_user_default_needs_no_password_and_may_give_any() {
    for line in ["AUTH default secret", "AUTH default \"\""] {
        assert_eq!(told(line), "+OK");
    }
    let mut world = World::new();
    world.types("HELLO 2 AUTH default secret SETNAME me").types("CLIENT GETNAME");
    let said = world.told();
    assert!(said.starts_with("*14 $6 server") && said.ends_with("$2 me "), "{said}");
    assert!(told("AUTH secret").starts_with("-ERR AUTH <password> called without any password"));
    assert!(told("AUTH somebody secret").starts_with("-WRONGPASS "));
    assert_eq!(told("AUTH default secret more"), "-ERR syntax error");
}

#[test]
fn tools_learn_what_they_ask_before_they_start() {
    assert_eq!(told("CONFIG GET save"), "*2 $4 save $0");
    assert_eq!(told("CONFIG GET appendonly"), "*2 $10 appendonly $2 no");
    assert_eq!(told("CONFIG GET SAVE data*"), "*4 $9 databases $2 16 $4 SAVE $0");
    assert_eq!(told("CONFIG GET nothing"), "*0");
    assert_eq!(told("COMMAND INFO nope"), "*1 $-1");
    assert!(
        told("COMMAND INFO set").starts_with("*1 *10 $3 set :-3 *2 +write +denyoom :1 :1 :1 *3")
    );
    assert!(told("COMMAND DOCS get").starts_with("*2 $3 get *6 $7 summary $14 Reads a value."));
    assert_eq!(told("COMMAND COUNT"), format!(":{}", crate::redis::command::ROWS.len()));
}

#[test]
fn whoever_is_told_to_try_help_gets_it() {
    for command in ["CLIENT", "COMMAND", "CONFIG"] {
        assert!(told(&format!("{command} FOO")).ends_with(&format!("Try {command} HELP.")));
        let said = told(&format!("{command} HELP"));
        assert!(said.starts_with('*') && said.contains("+HELP +    This text."), "{said}");
    }
}

#[test]
fn what_would_be_waited_for_in_vain_is_refused() {
    let lines = ["CLIENT TRACKING ON BCAST", "CLIENT PAUSE 100", "CLIENT REPLY OFF"];
    for line in lines {
        let said = told(line);
        assert!(said.starts_with("-ERR CLIENT ") && said.ends_with(" is not supported"), "{said}");
    }
}

#[test]
fn whoever_keeps_what_it_reads_is_told_to_forget_it() {
    let mut world = World::new();
    world.types("HELLO 3").types("CLIENT TRACKING ON OPTIN NOLOOP").told();
    world.types("GET a").types("SET b 1").types("MGET c d");
    world.answers(0, found("A")).answers(0, done(false));
    assert_eq!(world.told(), "$1 A >2 $10 invalidate _ +OK ");
    world.answers(0, nothing()).answers(0, nothing());
    assert_eq!(world.told(), "*2 _ _ >2 $10 invalidate _ ");
    world.types("HELLO 2").told();
    world.types("GET a").answers(0, nothing()).types("RESET").types("HELLO 3").told();
    world.types("GET a").answers(0, nothing());
    assert_eq!(world.told(), "_ ");
}

#[test]
fn the_time_is_the_nodes() {
    assert_eq!(told("TIME"), "*2 $4 1000 $1 0");
}
