//! Namespaces that are causal, have siblings or have a quorum clock, over both fronts.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use peer_ring_kv::siblings::{Merge, SIBLINGS_MAX};
use peer_ring_kv::{Consistency, Kv, Namespace, Namespaces};
use peer_ring_testkit::http::raw::{Told, get, send};
use peer_ring_testkit::redis::Redis;

use crate::world::{World, fronts};

const SESSION: &str = "peer-ring-session";
const CONTEXT: &str = "peer-ring-context";

fn world(nodes: usize, consistency: Consistency, merge: Option<Merge>) -> World {
    let namespaces = Namespaces::default()
        .with_consistencies([(Namespace::default(), consistency)])
        .with_merges(merge.map(|merge| (Namespace::default(), merge)));
    World::within(Duration::from_secs(5), nodes, Kv::new(namespaces), fronts())
}

/// Sends `METHOD key` with one more header, and a body.
fn with(node: SocketAddr, line: &str, (name, text): (&str, &str), body: &str) -> Told {
    let (method, key) = line.split_once(' ').unwrap();
    let head = format!("{method} /v1/kv/default/{key} HTTP/1.1\r\nhost: x\r\nconnection: close");
    let length = body.len();
    send(
        node,
        format!("{head}\r\n{name}: {text}\r\ncontent-length: {length}\r\n\r\n{body}").as_bytes(),
    )
}

fn assert_told(redis: &mut Redis, exchanges: &[(&str, &str)]) {
    for (words, wanted) in exchanges {
        let told = redis.ask(words);
        let is_right = told == *wanted || wanted.starts_with('-') && told.starts_with(wanted);
        assert!(is_right, "{words}: {told}");
    }
}

/// The context of a key, and its values.
fn siblings(redis: &mut Redis, key: &str) -> (String, Vec<String>) {
    let told = redis.ask(&format!("SIBLINGS {key}"));
    let mut words = told.trim_matches(['[', ']']).split(' ').map(str::to_owned);
    (words.next().unwrap(), words.collect())
}

/// Writes a value beside all others.
fn add(redis: &mut Redis, key: &str, value: &str) -> String {
    redis.ask_bytes(&[b"RESOLVE", key.as_bytes(), b"", value.as_bytes()])
}

#[test]
fn a_causal_namespace_takes_plain_commands_and_refuses_changes() {
    let world = world(1, Consistency::Causal, None);
    let mut redis = Redis::to(world.redis[0]);
    let refused = "-ERR a namespace that is causal or has siblings takes only";
    assert_told(
        &mut redis,
        &[
            ("MSET a 1 b 2 c 3", "+OK"),
            ("SET short lived PXAT 5", "+OK"),
            ("SET long lived EXAT 32503680000", "+OK"),
            ("EXPIRETIME long", ":32503680000"),
            ("DEL b c d", ":2"),
            ("MGET a b short", "[1 nil nil]"),
            ("EXISTS a b long", ":2"),
            ("DBSIZE", ":2"),
            ("KEYS [a-d]", "[a]"),
            ("INCR a", refused),
            ("SET a 2 NX", refused),
            ("MULTI", "+OK"),
            ("SET a 2", "-ERR 'set' cannot be part"),
            ("EXEC", "-EXECABORT"),
            ("GET a", "1"),
            ("WATCH a", refused),
            ("SIBLINGS a", "-ERR contexts need"),
            ("SESSION JOIN nonsense", "-ERR this is not a session token"),
            ("SELECT 1", "+OK"),
            ("GET a", "nil"),
        ],
    );
    let long = vec![b'k'; 70_000];
    assert!(redis.ask_bytes(&[b"SET", &long, b"v"]).starts_with("-TOOLARGE"));
    assert_eq!(with(world.http[0], "PUT a", ("if-match", "*"), "2").code(), "wrong_consistency");
    assert_eq!(with(world.http[0], "GET a", (SESSION, "nonsense"), "").code(), "bad_token");
    assert!(
        get(world.http[0], "/v1/kv/default/b").header(SESSION).is_some(),
        "a 404 has a past too"
    );
}

#[test]
fn a_token_goes_from_front_to_front_and_through_the_values_of_its_session() {
    // No owner in `here` will ever have the write of this token.
    let [here, elsewhere] = [(); 2].map(|()| world(1, Consistency::Causal, None));
    let cause = with(elsewhere.http[0], "PUT cause", (SESSION, ""), "1");
    let token = (SESSION, cause.header(SESSION).unwrap());
    let told = with(here.http[0], "GET cause?behind=fail", token, "");
    assert_eq!((told.status, &told.code()[..]), (503, "behind"));
    assert_eq!(with(here.http[0], "GET other?behind=fail", token, "").status, 404);
    assert_eq!(with(here.http[0], "PUT effect", token, "2").status, 204);
    assert_eq!(with(here.http[0], "DELETE deleted", token, "").status, 204);

    let mut redis = Redis::to(here.redis[0]);
    let join = format!("SESSION JOIN {}", token.1);
    assert_eq!(redis.ask("SESSION BEHIND FAIL"), "+OK");
    for way in [(&join[..], "+OK"), ("GET effect", "2"), ("GET deleted", "nil")] {
        assert_told(
            &mut redis,
            &[("SESSION RESET", "+OK"), ("GET cause", "nil"), way, ("GET cause", "-BEHIND")],
        );
    }
    let token = redis.ask("SESSION GET");
    assert_eq!(with(here.http[0], "GET cause?behind=fail", (SESSION, &token), "").status, 503);
    assert_told(&mut redis, &[("SET cause 3", "+OK"), ("GET cause", "3")]);
}

#[test]
fn a_session_is_told_once_of_a_write_that_is_lost() {
    let [here, elsewhere] = [(); 2].map(|()| world(1, Consistency::Causal, None));
    let cause = with(elsewhere.http[0], "PUT cause", (SESSION, ""), "1");
    let token = (SESSION, cause.header(SESSION).unwrap());
    with(here.http[0], "PUT effect", token, "2");
    with(here.http[0], "PUT expired?ttl=1", token, "3");
    let mut reads = (0..12).map(|_| with(here.http[0], "GET cause", token, ""));
    let lost = reads.find(|told| told.status != 503).unwrap();
    assert_eq!((lost.status, &lost.code()[..]), (410, "write_lost"));
    assert_eq!(
        with(here.http[0], "GET cause", (SESSION, lost.header(SESSION).unwrap()), "").status,
        404
    );
    assert_told(
        &mut Redis::to(here.redis[0]),
        &[("MGET expired cause", "-WRITELOST"), ("MGET effect cause", "[2 nil]")],
    );
}

#[test]
fn a_share_that_was_replaced_stays_out_of_the_sum_while_it_cannot_be_retired() {
    let world = world(3, Consistency::Siblings, Some(Merge::Counter));
    world.stop(2);
    assert_eq!(Redis::to(world.redis[1]).ask("INCRBY n 10"), ":10");
    assert_told(
        &mut Redis::to(world.redis[0]),
        &[("SET n 5", "+OK"), ("INCR n", ":6"), ("GET n", "6")],
    );
}

#[test]
fn tokens_and_contexts_are_refused_where_they_would_mean_nothing() {
    let world = World::alone();
    for name in [SESSION, CONTEXT] {
        assert_eq!(with(world.http[0], "PUT k", (name, ""), "v").code(), "wrong_consistency");
    }
    assert_told(
        &mut Redis::to(world.redis[0]),
        &[
            ("SESSION GET", "-ERR sessions need"),
            ("SIBLINGS k", "-ERR contexts need"),
            ("MULTI", "+OK"),
            ("RESOLVE k c v", "-ERR 'resolve' cannot be part"),
            ("EXEC", "-EXECABORT"),
            ("EXISTS k", ":0"),
        ],
    );
}

#[test]
fn concurrent_values_come_back_together_until_a_context_replaces_them() {
    let world = world(3, Consistency::Siblings, None);
    let context = |told: &Told| told.header(CONTEXT).unwrap().to_owned();
    let nothing = context(&get(world.http[0], "/v1/kv/default/k"));
    let first = with(world.http[0], "PUT k", (CONTEXT, &nothing), "a");
    with(world.http[1], "PUT k", (CONTEXT, &nothing), "b");
    with(world.http[2], "PUT k", (CONTEXT, &context(&first)), "c");
    let both = get(world.http[0], "/v1/kv/default/k");
    assert_eq!((both.status, both.json()["siblings"].as_array().unwrap().len()), (300, 2));
    assert_eq!(
        with(world.http[0], "PUT other", (CONTEXT, &context(&both)), "").code(),
        "bad_context"
    );

    let mut redis = Redis::to(world.redis[1]);
    let (seen, mut values) = siblings(&mut redis, "k");
    values.sort();
    assert_eq!(values, ["b", "c"]);
    let exchanges = [
        ("GET k", "-CONFLICT"),
        ("DBSIZE", ":1"),
        ("KEYS *", "[k]"),
        ("EXISTS k", ":1"),
        ("SET k v EX 5", "-ERR siblings do not"),
    ];
    assert_told(&mut redis, &exchanges);
    add(&mut redis, "k", "unseen");
    redis.ask(&format!("RESOLVE k {seen}"));
    assert_told(
        &mut redis,
        &[("GET k", "unseen"), ("DEL k", ":1"), ("GET k", "nil"), ("SET k again", "+OK")],
    );
    assert_eq!(with(world.http[2], "DELETE k", (CONTEXT, &context(&both)), "").status, 204);
    assert_eq!(redis.ask("GET k"), "again", "an old context does not cover a new value");
}

#[test]
fn writes_in_a_loop_leave_few_siblings_and_few_records() {
    let world = world(3, Consistency::Siblings, None);
    let mut clients: Vec<_> = world.redis.iter().map(|node| Redis::to(*node)).collect();
    let mut contexts = [String::new(), String::new()];
    for turn in 0..60 {
        assert_eq!(clients[turn % 3].ask(&format!("SET blind {turn}")), "+OK");
        let words: [&[u8]; 4] = [b"RESOLVE", b"two", contexts[turn % 2].as_bytes(), b"v"];
        contexts[turn % 2] = clients[turn % 3].ask_bytes(&words);
    }
    assert!(siblings(&mut clients[0], "blind").1.len() <= 3);
    assert_eq!(siblings(&mut clients[0], "two").1.len(), 2, "one for each writer");
    let is_tidy = |_| {
        std::thread::sleep(Duration::from_millis(20));
        clients[0].ask_bytes(&[b"SET", b"blind", b"last"]);
        let both = clients[0]
            .ask(&format!("RESOLVE two {} v", siblings(&mut Redis::to(world.redis[0]), "two").0));
        !both.starts_with('-') && clients[1].ask("INFO keyspace").contains("db0:keys=2,")
    };
    assert!((0..250).any(is_tidy), "replaced values are retired");
}

#[test]
fn a_key_has_a_bounded_number_of_siblings() {
    let world = world(1, Consistency::Siblings, None);
    let mut redis = Redis::to(world.redis[0]);
    (0..SIBLINGS_MAX).for_each(|_| assert!(!add(&mut redis, "k", "v").starts_with('-')));
    assert!(add(&mut redis, "k", "v").starts_with("-CONFLICT a key has at most 32"));
    assert_told(&mut redis, &[("SET k one", "+OK"), ("GET k", "one")]);
}

#[test]
fn a_merge_function_makes_one_value_and_takes_only_its_own() {
    for (merge, values, merged) in [
        (Merge::Set, ["[1]", "[2,1]"], "[1,2]"),
        (Merge::Map, [r#"{"a":1}"#, r#"{"b":2}"#], r#"{\"a\":1,\"b\":2}"#),
    ] {
        let world = world(1, Consistency::Siblings, Some(merge));
        let mut redis = Redis::to(world.redis[0]);
        values.iter().for_each(|value| drop(add(&mut redis, "k", value)));
        assert_told(
            &mut redis,
            &[("GET k", merged), ("SET k 7", "-ERR a value of this"), ("INCR k", "-ERR")],
        );
    }
}

#[test]
fn a_counter_counts_what_is_added_at_every_owner_at_once() {
    let world = world(3, Consistency::Siblings, Some(Merge::Counter));
    let mut redis = Redis::to(world.redis[0]);
    assert_eq!(redis.ask("SET n 1000"), "+OK");
    std::thread::scope(|scope| {
        for node in world.redis.iter().chain(&world.redis) {
            let mut redis = Redis::to(*node);
            scope.spawn(move || {
                (0..50).for_each(|_| assert!(redis.ask("INCRBY n 2").starts_with(':')))
            });
        }
    });
    assert_eq!(redis.ask("GET n"), "1600");
    let (all, _) = siblings(&mut redis, "n");
    redis.ask(&format!("RESOLVE n {all} 5"));
    assert_eq!(
        with(world.http[0], "POST n/change?fn=increment&by=-1", ("accept", "*/*"), "").body,
        b"4"
    );
    assert_told(
        &mut redis,
        &[("INCRBY n 9223372036854775807", "-ERR increment or"), ("GET n", "4")],
    );
    let sum = with(world.http[1], "POST new/change?fn=increment", ("accept", "*/*"), "");
    with(world.http[2], "PUT new", (CONTEXT, sum.header(CONTEXT).unwrap()), "0");
    assert_eq!(redis.ask("GET new"), "0");
}

#[test]
fn a_key_is_read_while_all_owners_write_it() {
    let world = world(3, Consistency::Siblings, None);
    let is_over = AtomicBool::new(false);
    let mut reader = Redis::to(world.redis[0]);
    assert_eq!(reader.ask("SET hot first"), "+OK");
    let counts: Vec<_> = std::thread::scope(|scope| {
        for node in world.redis.iter().chain(&world.redis) {
            let (mut redis, is_over) = (Redis::to(*node), &is_over);
            scope.spawn(move || {
                while !is_over.load(Ordering::Relaxed) {
                    assert_eq!(redis.ask("SET hot v"), "+OK");
                }
            });
        }
        let counts = (0..100).map(|_| siblings(&mut reader, "hot").1.len()).collect();
        is_over.store(true, Ordering::Relaxed);
        counts
    });
    assert!(counts.iter().all(|count| (1..=3).contains(count)), "{counts:?}");
}

#[test]
fn a_quorum_clock_orders_writes_that_any_node_takes() {
    let world = world(4, Consistency::QuorumClock, None);
    let mut clients: Vec<_> = world.redis.iter().map(|node| Redis::to(*node)).collect();
    for turn in 0..20 {
        assert_eq!(clients[turn % 4].ask(&format!("SET k {turn}")), "+OK");
        assert_eq!(clients[(turn + 1) % 4].ask("GET k"), turn.to_string());
    }
    assert_told(
        &mut clients[0],
        &[("INCR k", ":20"), ("DEL k", ":1"), ("DEL k", ":0"), ("GET k", "nil")],
    );
    (1..4).for_each(|node| world.stop(node));
    assert_ne!(with(world.http[0], "PUT k?w=1", ("accept", "*/*"), "v").status, 204);
    let listed = get(world.http[0], "/v1/namespaces").json();
    assert_eq!(listed["namespaces"][0]["consistency"], "quorum-clock");
}
