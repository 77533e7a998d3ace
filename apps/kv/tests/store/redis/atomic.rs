//! What belongs together takes effect as a whole, or not at all.

use std::thread;

use peer_ring_kv::Consistency;
use peer_ring_kv::backup::{Entry, batches};
use peer_ring_testkit::http::raw;
use peer_ring_testkit::redis::{Redis, request};

use super::changes::world;
use crate::world::{World, fronts};

/// The reply to `EXEC` after these commands, which `|` divides.
fn transact(redis: &mut Redis, commands: &str) -> String {
    assert_eq!(redis.ask("MULTI"), "+OK");
    commands.split('|').for_each(|command| drop(redis.ask(command)));
    redis.ask("EXEC")
}

/// One node whose values have 1,000 bytes at most.
pub(super) fn cramped() -> World {
    let mut fronts = fronts();
    fronts.limits.value_bytes_max = 1_000;
    World::start(1, fronts)
}

#[test]
fn a_command_that_only_we_refuse_aborts_its_transaction_before_anything_runs() {
    let world = World::alone();
    let mut redis = Redis::to(world.redis[0]);
    redis.ask("SADD inbox letter");
    for refused in [
        "SUNIONSTORE archive inbox",
        "SMOVE inbox archive letter",
        "RENAME inbox archive",
        "COPY inbox archive",
        "COPY inbox {inbox}2 DB 1",
        "MSETNX a 1 b 2",
        "OBJECT IDLETIME inbox",
    ] {
        let told = transact(&mut redis, &format!("INCR moves|{refused}|DEL inbox"));
        assert!(told.starts_with('-'), "{refused}: {told}");
        assert_eq!([redis.ask("GET moves"), redis.ask("SCARD inbox")], ["nil", ":1"], "{refused}");
    }
}

#[test]
fn a_limit_that_is_met_at_the_owner_undoes_its_transaction() {
    let world = cramped();
    let mut redis = Redis::to(world.redis[0]);
    let told = transact(&mut redis, "SET {t}a 1|RPUSH {t}b 1|SETRANGE {t}c 1000 x|SET {t}d 1");
    assert!(told.starts_with("-EXECABORT") && told.contains("TOOLARGE"), "{told}");
    assert_eq!(redis.ask("DBSIZE"), ":0");
}

#[test]
fn no_later_hash_tag_is_written_after_a_limit() {
    let world = cramped();
    let mut redis = Redis::to(world.redis[0]);
    let told = transact(&mut redis, "SET a 1|SET b 1|SETRANGE b 1000 x|SET c 1");
    assert!(told.ends_with("the first 1 of 4 commands have run"), "{told}");
    assert_eq!(redis.ask("MGET a b c"), "[1 nil nil]");
}

#[test]
fn an_error_that_redis_has_too_leaves_the_rest_of_a_transaction() {
    let world = World::alone();
    let mut redis = Redis::to(world.redis[0]);
    let told = transact(&mut redis, "SET {t}a x|INCR {t}a|LPOP {t}a|EXPIRE {t}a soon|SET {t}b y");
    assert!(told.starts_with("[+OK -ERR") && told.ends_with(" +OK]"), "{told}");
    assert_eq!(redis.ask("MGET {t}a {t}b"), "[x y]");
}

#[test]
fn no_reader_sees_a_part_of_a_command_on_keys_of_one_hash_tag() {
    let keys = "{t}a {t}b {t}c";
    for consistency in [Consistency::Agreed, Consistency::Quorum] {
        let world = world(3, consistency);
        let [mut writer, mut reader] = [0, 1].map(|at| Redis::to(world.redis[at]));
        let writes = thread::spawn(move || {
            for at in 0..150 {
                assert_eq!(writer.ask(&format!("MSET {{t}}a {at} {{t}}b {at} {{t}}c {at}")), "+OK");
                assert_eq!(writer.ask(&format!("{} {keys}", ["DEL", "UNLINK"][at % 2])), ":3");
            }
        });
        while !writes.is_finished() {
            let told = reader.ask(&format!("MGET {keys}"));
            let values: Vec<_> = told.trim_matches(['[', ']']).split(' ').collect();
            assert_eq!(values, [values[0]; 3], "{consistency:?}");
            for count in ["EXISTS", "TOUCH"] {
                let told = reader.ask(&format!("{count} {keys}"));
                assert!(told == ":0" || told == ":3", "{consistency:?}: {count} gives {told}");
            }
        }
        writes.join().unwrap();
    }
}

#[test]
fn a_key_that_is_named_twice_counts_as_in_redis() {
    let world = World::alone();
    let mut redis = Redis::to(world.redis[0]);
    redis.ask("RPUSH {t}list x");
    assert_eq!(redis.ask("MSET {t}a 1 {t}a 2"), "+OK");
    assert_eq!(redis.ask("MGET {t}a {t}list {t}a"), "[2 nil 2]");
    assert_eq!(redis.ask("EXISTS {t}a {t}list {t}a"), ":3");
    assert_eq!(redis.ask("DEL {t}a {t}list {t}a"), ":2");
}

#[test]
fn a_restore_of_what_is_missing_replaces_no_write_that_comes_meanwhile() {
    let world = World::start(3, fronts());
    let mut redis = Redis::to(world.redis[1]);
    for round in 0..3 {
        let keys: Vec<_> = (0..300).map(|at| format!("{round}:{at}")).collect();
        let entry =
            |key: &String| Entry { key: key.clone().into(), value: "saved".into(), expires: None };
        let batch = batches(&keys.iter().map(entry).collect::<Vec<_>>()).next().unwrap();
        thread::scope(|scope| {
            let restore = || raw::ask(world.http[0], "POST", "/v1/restore/default/missing", &batch);
            let restore = scope.spawn(restore);
            // From the other end, so that the two meet.
            for part in keys.rchunks(20) {
                part.iter()
                    .for_each(|key| redis.send(&request(&[b"SET", key.as_bytes(), b"live"])));
                part.iter().for_each(|_| assert_eq!(redis.told(), "+OK"));
            }
            assert_eq!(restore.join().unwrap().status, 200);
        });
        let values = redis.ask(&format!("MGET {}", keys.join(" ")));
        assert_eq!(values.matches("live").count(), keys.len(), "{values}");
    }
}
