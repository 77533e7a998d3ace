//! Commands that depend on a key's value, and transactions: compared with Redis, and under contention.

use peer_ring_kv::{Consistency, Kv, Namespace, Namespaces};
use peer_ring_testkit::redis::Redis;
use peer_ring_testkit::servers::is_there;
use peer_ring_testkit::servers::redis::RealRedis;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;

use crate::world::{World, fronts};

pub(super) fn world(nodes: usize, consistency: Consistency) -> World {
    let namespaces =
        Namespaces::default().with_consistencies([(Namespace::default(), consistency)]);
    World::with(nodes, Kv::new(namespaces), fronts())
}

/// `K` is any key, `V` any value, `N` any number, and `T` a time in the far future.
const FORMS: &[&str] = &[
    "SET K V",
    "SET K V NX",
    "SET K V XX",
    "SET K V GET",
    "SET K V NX GET",
    "SET K V XX GET EXAT T",
    "SET K V KEEPTTL",
    "SETNX K V",
    "GETSET K V",
    "GETDEL K",
    "GETEX K",
    "GETEX K PERSIST",
    "GETEX K EXAT T",
    "GETEX K PXAT 1",
    "INCR K",
    "DECR K",
    "INCRBY K N",
    "DECRBY K N",
    "INCRBY K V",
    "INCRBYFLOAT {t}float N",
    "INCRBYFLOAT {t}float 0.25",
    "APPEND K V",
    "SETRANGE K N V",
    "GETRANGE K N N",
    "SETBIT K N 1",
    "SETBIT K N 0",
    "SETBIT K N N",
    "GETBIT K N",
    "BITCOUNT K",
    "BITCOUNT K N N",
    "BITCOUNT K N N BIT",
    "BITPOS K 0",
    "BITPOS K 1 N",
    "BITPOS K 0 N",
    "BITPOS K N N N",
    "BITPOS K 0 N N BIT",
    "BITPOS K 1 N N BIT",
    "EXPIREAT K T",
    "EXPIREAT K T NX",
    "EXPIREAT K T XX",
    "EXPIREAT K T GT",
    "EXPIREAT K T LT",
    "EXPIRE K -1 LT",
    "PERSIST K",
    "EXPIRETIME K",
    "GET K",
    "MGET K K",
    "STRLEN K",
    "TOUCH K K",
    "EXISTS K K",
    "DEL K",
    "DEL K K",
    "MSET K V K V",
    "MSETNX K V K V",
    "RENAME K K",
    "RENAMENX K K",
    "COPY K K",
    "COPY K K REPLACE",
    "OBJECT REFCOUNT none",
    "MULTI",
    "EXEC",
    "EXEC",
    "DISCARD",
    "PING",
];

fn line() -> impl Strategy<Value = String> {
    let picks = prop::collection::vec(any::<prop::sample::Index>(), 6);
    (prop::sample::select(FORMS), picks).prop_map(|(form, picks)| {
        let word = |(word, pick): (&'static str, prop::sample::Index)| match word {
            "K" => *pick.get(&["{t}a", "{t}b", "{t}c"]),
            "V" => *pick.get(&["", "1", "-7", "007", "1.5", "text", "9223372036854775807"]),
            "N" => *pick.get(&["0", "1", "2", "9", "-1", "-3", "-20"]),
            "T" => *pick.get(&["33333333333", "44444444444"]),
            word => word,
        };
        form.split(' ').zip(picks).map(word).collect::<Vec<_>>().join(" ")
    })
}

#[test]
fn random_commands_get_the_replies_of_redis() {
    if !is_there("redis-server") {
        return;
    }
    for consistency in [Consistency::Agreed, Consistency::Quorum] {
        let (world, real) = (world(1, consistency), RealRedis::start());
        let (mut ours, mut theirs) = (Redis::to(world.redis[0]), Redis::to(real.address));
        let (mut runner, lines) = (TestRunner::deterministic(), line());
        for _ in 0..5_000 {
            let line = lines.new_tree(&mut runner).unwrap().current();
            assert_eq!(ours.ask(&line), theirs.ask(&line), "{line}, in {consistency:?}");
        }
    }
}

#[test]
fn odd_commands_get_the_replies_of_redis() {
    if !is_there("redis-server") {
        return;
    }
    let lines = "SET k 10|OBJECT ENCODING k|SET k text|OBJECT ENCODING k|OBJECT REFCOUNT k|OBJECT ENCODING none|\
        OBJECT FOO k|OBJECT ENCODING|MEMORY USAGE none|MEMORY USAGE k x|MEMORY FOO|KEYS *|KEYS x*|RANDOMKEY|\
        SELECT 15|RANDOMKEY|GET k|SET other 1|KEYS *|DBSIZE|FLUSHDB|SET other 1|SELECT 0|KEYS *|FLUSHALL|\
        WATCH k|SELECT 3|SELECT 0|MULTI|SET k 2|EXEC|SELECT 15|DBSIZE|RESET|GET k|WATCH k|SET k 1|MULTI|EXEC x|MULTI|INCR k|EXEC|CONFIG GET databases|SET k 1|GETEX k EX 0|GETEX k FOO|\
        GETEX k EX 100 PERSIST|GETEX k EX 100|TTL k|EXPIRE k 5 GT LT|EXPIRE k 500 GT|PEXPIRE k 90000 LT|TTL k|\
        INCRBYFLOAT k x|INCRBYFLOAT k inf|INCRBYFLOAT k 1e3|INCRBYFLOAT k 0.5|TTL k|\
        DECRBY k -9223372036854775808|SETBIT k 4294967296 1|BITCOUNT k 0|BITCOUNT k 0 1 FOO|BITPOS k 1 0 1 FOO|BITPOS k x|BITPOS k 1 0 1 BIT x|\
        SETBIT b 0 1|SETBIT b 1 1|SETBIT b 2 1|SETBIT b 3 1|SETBIT b 4 1|SETBIT b 5 1|SETBIT b 6 1|SETBIT b 7 1|\
        BITPOS b 0|BITPOS b 0 0 -1|DEL b|RPUSH b a|BITPOS b 1|DEL b|MSETNX k|MSETNX k 1 j|\
        COPY k k|COPY {k}a {k}b FOO|WATCH k|SET k 2|MULTI|INCR k|EXEC|WATCH k {k}a|MULTI|INCR k|EXEC|\
        WATCH undone|SET undone 1|DEL undone|MULTI|EXEC|WATCH undone|MULTI|EXEC|\
        WATCH undone|RPUSH undone a|LPOP undone|MULTI|EXEC|SET undone 1|\
        WATCH undone|EXPIRE undone 100|PERSIST undone|MULTI|EXEC|WATCH undone|GET undone|MULTI|DEL undone|EXEC|\
        WATCH k|EXPIRE k 100|MULTI|EXEC|WATCH new|SET new 1|MULTI|EXEC|\
        MULTI|MSET a 1 b 2|INCR a|MGET a b c|ECHO x|EXISTS a b c|UNWATCH|DEL a b c|SET a 1 FOO|EXEC|\
        HELLO 9|COMMAND GETKEYS EVAL x 2 a b c|COMMAND GETKEYS RENAME a b";
    let (world, real) = (World::alone(), RealRedis::start());
    let (mut ours, mut theirs) = (Redis::to(world.redis[0]), Redis::to(real.address));
    let told = lines.split('|').map(|line| (line, ours.ask(line), theirs.ask(line)));
    assert_eq!(told.filter(|(_, ours, theirs)| ours != theirs).collect::<Vec<_>>(), []);
}

#[test]
fn keys_of_two_tags_do_not_change_as_one() {
    let world = World::alone();
    let mut client = Redis::to(world.redis[0]);
    client.ask("SET a 1");
    for line in ["RENAME a b", "RENAMENX a b", "COPY a b", "MSETNX c 1 b 2"] {
        assert!(client.ask(line).starts_with("-CROSSSLOT"), "{line}");
    }
    assert_eq!(client.ask("MGET a b c"), "[1 nil nil]");
}

#[test]
fn no_value_grows_beyond_the_limit() {
    let world = World::alone();
    let mut client = Redis::to(world.redis[0]);
    for line in ["SETRANGE k 33554432 x", "SETBIT k 4294967295 1"] {
        assert!(client.ask(line).starts_with("-TOOLARGE"), "{line}");
    }
    assert_eq!(client.ask("EXISTS k"), ":0");
}

#[test]
fn clients_of_all_nodes_count_and_transfer_without_losing_anything() {
    for consistency in [Consistency::Agreed, Consistency::Quorum] {
        let world = world(3, consistency);
        let work = |at: usize| {
            let mut client = Redis::to(world.redis[at % 3]);
            let has_won = client.ask("SET winner me NX") == "+OK";
            for _ in 0..25 {
                assert!(client.ask("INCR hits").starts_with(':'));
                let mut moves_one = || {
                    client.ask("WATCH {bank}a");
                    let left = client.ask("GET {bank}a").parse().unwrap_or(0) - 1;
                    let lines = ["MULTI", &format!("SET {{bank}}a {left}"), "INCR {bank}b", "EXEC"];
                    lines.map(|line| client.ask(line))[3] != "nil"
                };
                while !moves_one() {}
            }
            usize::from(has_won)
        };
        let winners: usize = std::thread::scope(|scope| {
            let clients = [0, 1, 2, 3].map(|at| scope.spawn(move || work(at)));
            clients.into_iter().map(|client| client.join().unwrap()).sum()
        });
        let totals = Redis::to(world.redis[0]).ask("MGET hits {bank}a {bank}b");
        assert_eq!((winners, &totals[..]), (1, "[100 -100 100]"), "{consistency:?}");
    }
}

#[test]
fn every_command_has_its_keys_where_redis_has_them() {
    if !is_there("redis-server") {
        return;
    }
    let (world, real) = (World::alone(), RealRedis::start());
    let (mut ours, mut theirs) = (Redis::to(world.redis[0]), Redis::to(real.address));
    // The first key, the last key and the step follow the flags.
    let keys = |told: String| Some(told.split_once("] :")?.1.split(" [").next()?.to_owned());
    let mut wrong = Vec::new();
    for name in ours.ask("COMMAND LIST").trim_matches(['[', ']']).split(' ') {
        let line = format!("COMMAND INFO {name}");
        let (ours, theirs) = (keys(ours.ask(&line)), keys(theirs.ask(&line)));
        if theirs.is_some() && ours != theirs {
            wrong.push(format!("{name}: {ours:?}, not {theirs:?}"));
        }
    }
    assert_eq!(wrong, [""; 0]);
}
