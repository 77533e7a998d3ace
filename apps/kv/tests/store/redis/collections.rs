//! Collections, in what no Redis can be compared with: pipelines, several nodes, and limits.

use std::thread::sleep;
use std::time::{Duration, Instant};

use peer_ring_kv::collection::MARK;
use peer_ring_kv::namespace::Settings;
use peer_ring_kv::{Kv, Namespace, Namespaces};
use peer_ring_testkit::http::raw;
use peer_ring_testkit::redis::{Redis, request};
use peer_ring_testkit::{PATIENCE, until};

use crate::world::{World, fronts};

fn send(redis: &mut Redis, lines: &str) {
    let one = |line: &str| request(&line.split(' ').map(str::as_bytes).collect::<Vec<_>>());
    redis.send(&lines.split('|').flat_map(one).collect::<Vec<_>>());
}

/// Sends a blocking command, and waits until it is the node's `count`th.
fn block(world: &World, node: usize, line: &str, count: usize) -> Redis {
    let mut redis = Redis::to(world.redis[node]);
    send(&mut redis, line);
    until_blocked(world, node, count);
    redis
}

/// Waits until the node has so many blocked clients, and their first attempts are over.
fn until_blocked(world: &World, node: usize, count: usize) {
    let (mut redis, line) = (Redis::to(world.redis[node]), format!("blocked_clients:{count}\\r"));
    until(&line, PATIENCE, || redis.ask("INFO clients").contains(&line));
    until("no attempt is under way", PATIENCE, || world.metric(node, "requests_inflight") == 0);
}

#[test]
fn a_pipeline_on_collections_gets_the_replies_of_single_requests() {
    let world = World::start(3, fronts());
    let lines = "RPUSH {t}a 1 2|RPUSH {t}a 3|LPOP {t}a|HGET {t}a f|LPUSH {t}a|SINTER {t}a b|RPUSH {t}a 4|RPUSH b 5|LLEN {t}a|\
        RENAME {t}a {t}c|LPOP {t}a|BLPOP {t}a b 0|RPOP {t}c|MULTI|RPOP {t}c|EXEC|RPOP {t}c|EXISTS {t}c";
    let mut redis = Redis::to(world.redis[0]);
    let single: Vec<_> = lines.split('|').map(|line| redis.ask(line)).collect();
    assert_eq!(single[11..], ["[b 5]", "4", "+OK", "+QUEUED", "[3]", "2", ":0"]);
    for _ in 0..10 {
        send(&mut redis, lines);
        assert_eq!(single.iter().map(|_| redis.told()).collect::<Vec<_>>(), single);
    }
    send(&mut redis, &["RPUSH many x"; 300].join("|"));
    (1..=300).for_each(|length| assert_eq!(redis.told(), format!(":{length}")));
}

#[test]
fn a_run_of_writes_to_one_key_gets_the_replies_of_single_requests_although_one_meets_a_limit() {
    let world = World::start(3, fronts());
    let lines = "INCR k|SETRANGE k 500000000 x|INCR k|EXPIRE k 100|SET k 1|SET k 2 KEEPTTL|PERSIST k|APPEND k x|INCR k|\
        HSET k f v|GET k|PEXPIREAT k 1|HSET k f v|EXPIRE k 100|INCR k|HGET k f|PERSIST k|SET k 3|SETNX k 4|GETDEL k";
    let mut redis = Redis::to(world.redis[0]);
    let single: Vec<_> = lines.split('|').map(|line| redis.ask(line)).collect();
    assert!(single[1].starts_with("-TOOLARGE") && single[2] == ":2", "{single:?}");
    for _ in 0..10 {
        send(&mut redis, lines);
        assert_eq!(single.iter().map(|_| redis.told()).collect::<Vec<_>>(), single);
    }
}

#[test]
fn a_long_pipeline_on_one_counter_takes_few_batches() {
    let world = World::start(3, fronts());
    let mut redis = Redis::to(world.redis[0]);
    send(&mut redis, &["INCR many"; 300].join("|"));
    (1..=300).for_each(|count| assert_eq!(redis.told(), format!(":{count}")));
    let batches: u64 = (0..3).map(|node| world.metric(node, "change_batches_total")).sum();
    assert!(batches < 100, "{batches}");
}

#[test]
fn reads_of_collections_take_no_batch_and_still_know_the_time_and_draw_anew() {
    let world = World::start(3, fronts());
    let mut redis = Redis::to(world.redis[0]);
    let members: String = (0..100).map(|it| format!(" {it}")).collect();
    redis.ask(&format!("SADD {{t}}set{members}"));
    for line in ["XADD {t}s 1 f v", "XGROUP CREATE {t}s g 0", "XREADGROUP GROUP g c STREAMS {t}s >"]
    {
        redis.ask(line);
    }
    let messages = || (0..3).map(|it| world.metric_sum(it, "link_messages_sent")).sum::<u64>();
    until("reads take two messages", PATIENCE, || {
        let before = messages();
        (0..100).for_each(|_| assert_eq!(redis.ask("SCARD {t}set"), ":100"));
        messages() - before < 350
    });
    for line in ["SRANDMEMBER {t}set", "EVAL_RO return(math.random(100)) 1 {t}set"] {
        let drawn: std::collections::BTreeSet<_> = (0..50).map(|_| redis.ask(line)).collect();
        assert!(drawn.len() > 10, "{line}: {drawn:?}");
    }
    until("the entry is idle", PATIENCE, || {
        redis.ask("XPENDING {t}s g IDLE 20 - + 1").contains("1-0")
    });
}

#[test]
fn mget_finds_no_value_in_a_collection_also_when_a_transaction_splits_it() {
    let world = World::alone();
    let mut redis = Redis::to(world.redis[0]);
    ["RPUSH list a", "SET text b"].iter().for_each(|line| drop(redis.ask(line)));
    let alone = redis.ask("MGET list text none");
    assert!(alone.contains(" b "), "{alone}");
    ["MULTI", "MGET list text none"].iter().for_each(|line| drop(redis.ask(line)));
    assert_eq!(redis.ask("EXEC"), format!("[{alone}]"));
}

#[test]
fn commands_that_follow_each_other_on_one_collection_do_what_they_do_alone() {
    let world = World::alone();
    let mut redis = Redis::to(world.redis[0]);
    let kinds = [
        (
            "LPUSH k #|RPUSH k # #|RPUSH k #|LPOP k|RPOP k 2|LPOP k 9|RPOP k x|HSET k a b",
            "LRANGE k 0 -1",
        ),
        ("HSET k @ #|HSET k @ #|HDEL k @|HDEL k @ @ @|HSET k @ # odd", "HGETALL k"),
        (
            "ZADD k @ #|ZADD k XX CH @ #|ZADD k INCR -inf #|ZADD k INCR inf #|ZREM k # #",
            "ZRANGE k 0 -1 WITHSCORES",
        ),
        (
            "XADD k 1-* f #|XADD k MAXLEN 9 1-* f #|XADD k 1-1 f #|XGROUP CREATE k g 0|XACK k g 1-@|XACK k none 1-1|\
             XREADGROUP GROUP g c COUNT 1 STREAMS k >|XREADGROUP GROUP g c STREAMS k k > 0",
            "XREADGROUP GROUP g c STREAMS k 0",
        ),
    ];
    for (seed, (forms, all)) in (0_u64..12).zip(kinds.iter().cycle()) {
        let mut drawn = (0_u64..)
            .map(|at| xxhash_rust::xxh3::xxh3_64_with_seed(&at.to_le_bytes(), seed) as usize);
        let forms: Vec<_> = forms.split('|').chain(["EXPIRE k 1000", "PERSIST k"]).collect();
        let mut line = |_| {
            let form = forms[drawn.next().unwrap() % forms.len()];
            let fill = |sign| match (sign, drawn.next().unwrap() % 12) {
                ('@', number) => number.to_string(),
                ('#', number) => format!("{number:0>400}"),
                (sign, _) => sign.to_string(),
            };
            form.chars().map(fill).collect::<String>()
        };
        let lines =
            format!("DEL k|{}|{all}|TYPE k", Vec::from_iter((0..400).map(&mut line)).join("|"));
        redis.ask("DEL k");
        let single: Vec<_> = lines.split('|').skip(1).map(|line| redis.ask(line)).collect();
        send(&mut redis, &lines);
        redis.told();
        for (line, single) in lines.split('|').skip(1).zip(single) {
            assert_eq!(redis.told(), single, "seed {seed}: {line:.40}");
        }
    }
}

#[test]
fn a_push_wakes_a_client_at_another_node_sooner_than_its_next_look() {
    let world = World::start(3, fronts());
    let mut pusher = Redis::to(world.redis[0]);
    let mut delays: Vec<_> = (0..15)
        .map(|at| {
            let mut waiter = block(&world, 1, &format!("BRPOP other{at} jobs{at} 0"), 1);
            sleep(Duration::from_millis(20));
            pusher.ask(&format!("LPUSH jobs{at} job"));
            let pushed = Instant::now();
            assert_eq!(waiter.told(), format!("[jobs{at} job]"));
            pushed.elapsed()
        })
        .collect();
    delays.sort();
    assert!(delays[11] < Duration::from_millis(400), "{delays:?}");
}

#[test]
fn waiters_are_served_in_order_and_one_that_has_left_gets_nothing() {
    let world = World::alone();
    let [gone, mut first, mut second] =
        [1, 2, 3].map(|count| block(&world, 0, "BLPOP jobs 0|PING", count));
    drop(gone);
    until_blocked(&world, 0, 2);
    let mut pusher = Redis::to(world.redis[0]);
    pusher.ask("RPUSH jobs 1 2 3");
    assert_eq!([first.told(), first.told(), second.told()], ["[jobs 1]", "+PONG", "[jobs 2]"]);
    assert_eq!(pusher.ask("LRANGE jobs 0 -1"), "[3]");
    let mut last = block(&world, 0, "BZPOPMIN none 0", 1);
    world.stop(0);
    assert!(last.told().starts_with("-STOPPING"));
}

#[test]
fn every_reader_of_a_stream_is_woken_and_one_consumer_of_each_group() {
    let world = World::start(3, fronts());
    let mut redis = Redis::to(world.redis[0]);
    _ = ["XADD s 1 old 0", "XGROUP CREATE s g $", "XGROUP CREATE s h $"]
        .map(|line| redis.ask(line));
    let lines =
        ["XREAD BLOCK 0 STREAMS other s $ $", "XREAD BLOCK 0 STREAMS s 1"].map(str::to_owned);
    let lines = lines.into_iter().chain(
        ["g a", "h a", "g b"].map(|it| format!("XREADGROUP GROUP {it} BLOCK 0 STREAMS s >")),
    );
    let mut readers: Vec<_> =
        lines.zip(1..).map(|(line, count)| block(&world, 1, &line, count)).collect();
    redis.ask("XADD s 2 new 1");
    readers[..4].iter_mut().for_each(|it| assert_eq!(it.told(), "[[s [[2-0 [new 1]]]]]"));
    redis.ask("XADD s 3 new 2");
    assert_eq!(readers[4].told(), "[[s [[3-0 [new 2]]]]]");
}

#[test]
fn a_scan_of_a_collection_has_every_member_that_stays() {
    let world = World::alone();
    let mut redis = Redis::to(world.redis[0]);
    let members = |prefix: &str| (0..1_000).map(|at| format!("{prefix}{at}")).collect::<Vec<_>>();
    redis.ask(&format!("SADD s {} {}", members("stays").join(" "), members("goes").join(" ")));
    let (mut cursor, mut found, mut pages) = ("0".to_owned(), Vec::new(), 0);
    while pages == 0 || cursor != "0" {
        let page = redis.ask(&format!("SSCAN s {cursor} MATCH s* COUNT 20"));
        let mut words = page.split(['[', ']', ' ']).filter(|it| !it.is_empty()).map(str::to_owned);
        (cursor, pages) = (words.next().unwrap(), pages + 1);
        found.extend(words);
        redis.ask(&format!("SREM s goes{pages} goes{}", 500 + pages));
    }
    let mut wanted = members("stays");
    _ = [&mut found, &mut wanted].map(|it| it.sort());
    assert!(found == wanted && pages > 50, "{pages}");
    let popped = redis.ask("SPOP s 900");
    assert_eq!(
        popped.split(' ').collect::<std::collections::BTreeSet<_>>().len(),
        900,
        "none is drawn twice"
    );
}

#[test]
fn a_command_that_exceeds_a_limit_changes_nothing() {
    let mut config = fronts();
    (config.limits.key_bytes_max, config.limits.value_bytes_max) = (100, 20_000);
    let world = World::start(1, config);
    let (mut redis, element) = (Redis::to(world.redis[0]), "e".repeat(9_000));
    (1..=6).for_each(|length| {
        assert_eq!(redis.ask(&format!("RPUSH {{t}}a {element}")), format!(":{length}"))
    });
    let too_much = format!(
        "MULTI|RPUSH {{t}}b {element}|RPUSH {{t}}b {element}|LMOVE {{t}}a {{t}}b LEFT LEFT|EXEC"
    );
    assert!(
        too_much
            .split('|')
            .map(|line| redis.ask(line))
            .last()
            .unwrap()
            .starts_with("-EXECABORT Transaction discarded because of: TOOLARGE")
    );
    for line in [
        "LPOP {t}a 6",
        "LRANGE {t}a 0 -1",
        "COPY {t}a {t}c",
        &format!("LPUSH {{t}}a {element}{element}{element}"),
    ] {
        assert!(redis.ask(line).starts_with("-TOOLARGE"), "{line:.20}");
    }
    assert_eq!(
        [redis.ask("LLEN {t}a"), redis.ask("LLEN {t}b"), redis.ask("EXISTS {t}c")],
        [":6", ":0", ":0"]
    );
}

#[test]
fn no_string_can_pass_for_a_collection_and_no_collection_for_a_string() {
    let world = World::alone();
    let mut redis = Redis::to(world.redis[0]);
    let forged = [&MARK[..], b"\0\0\0\0\0\0"].concat();
    redis.ask_bytes(&[b"SET", b"k", &MARK[..5]]);
    for words in [
        &[&b"SET"[..], b"k", &forged][..],
        &[b"MSET", b"k", &forged],
        &[b"APPEND", b"k", &forged[5..]],
    ] {
        assert!(redis.ask_bytes(words).contains("mark a collection"), "{words:?}");
    }
    assert_eq!(raw::ask(world.http[0], "PUT", "/v1/kv/default/k", &forged).code(), "reserved");
    redis.ask("RPUSH list a");
    assert_eq!(raw::get(world.http[0], "/v1/kv/default/list").code(), "wrong_type");
    for function in ["take", "swap", "append", "increment"] {
        let path = format!("/v1/kv/default/list/change?fn={function}");
        assert_eq!(raw::ask(world.http[0], "POST", &path, b"").code(), "wrong_type", "{function}");
    }
    assert_eq!(redis.ask("LRANGE list 0 -1"), "[a]");
}

#[test]
fn a_collection_has_its_namespaces_expiry_and_can_be_watched_even_without_agreement() {
    let one = std::num::NonZeroU8::new(1);
    let settings = Settings { r: one, w: one, ttl_ms: Some(100_000), ..Settings::default() };
    let world = World::with(
        1,
        Kv::new(Namespaces::new([(Namespace::default(), settings)].into())),
        fronts(),
    );
    let [mut redis, mut other] = [0, 0].map(|node| Redis::to(world.redis[node]));
    let lines = "RPUSH l a|TTL l|EXPIRE l 50|RPUSH l b|TTL l|PERSIST l|TTL l|LLEN l|WATCH l";
    assert_eq!(
        Vec::from_iter(lines.split('|').map(|it| redis.ask(it))).join(" "),
        ":1 :100 :1 :2 :50 :1 :-1 :2 +OK"
    );
    _ = ["RPUSH l c", "RPOP l"].map(|line| other.ask(line));
    assert_eq!(["MULTI", "LPOP l", "EXEC"].map(|line| redis.ask(line))[2], "nil");
    assert!(redis.ask("GETDEL l").starts_with("-WRONGTYPE"));
}

#[test]
fn what_a_group_was_given_reaches_its_consumer_though_a_later_stream_fails() {
    let world = World::alone();
    let mut redis = Redis::to(world.redis[0]);
    for line in ["XADD a 1 f v", "XGROUP CREATE a g 0"] {
        redis.ask(line);
    }
    assert_eq!(redis.ask("XREADGROUP GROUP g c STREAMS a b > >"), "[[a [[1-0 [f v]]]]]");
}

#[test]
fn a_group_of_a_stream_that_never_had_an_entry_has_no_lag_whatever_it_is_said_to_have_read() {
    let world = World::alone();
    let mut redis = Redis::to(world.redis[0]);
    assert_eq!(redis.ask("XGROUP CREATE s g 0 MKSTREAM ENTRIESREAD 5"), "+OK");
    let groups = redis.ask("XINFO GROUPS s");
    assert!(groups.ends_with(" lag :0]]"), "{groups}");
}

#[test]
fn one_push_serves_many_waiters_sooner_than_their_next_looks() {
    let world = World::alone();
    let mut waiters = Vec::from_iter((1..=12).map(|count| block(&world, 0, "BLPOP j 0", count)));
    let began = Instant::now();
    Redis::to(world.redis[0]).ask(&format!("RPUSH j{}", " e".repeat(12)));
    waiters.iter_mut().for_each(|waiter| assert_eq!(waiter.told(), "[j e]"));
    assert!(began.elapsed() < Duration::from_secs(2));
}

#[test]
fn commands_that_are_too_large_together_are_written_or_refused() {
    let mut config = fronts();
    (config.limits.key_bytes_max, config.limits.value_bytes_max) = (100, 20_000);
    let world = World::start(1, config);
    let mut redis = Redis::to(world.redis[0]);
    // Small in the request, but each touches another page.
    (0..200).for_each(|at| _ = redis.ask(&format!("HSET h {at} {}", "v".repeat(900))));
    let lines: Vec<_> = (0..40).map(|at| format!("HSET h {}x v", at * 5)).collect();
    redis.ask("MULTI");
    lines.iter().for_each(|line| _ = redis.ask(line));
    assert!(redis.ask("EXEC").starts_with("-EXECABORT Transaction discarded because of: TOOLARGE"));
    assert_eq!(redis.ask("HLEN h"), ":200");
    // In a pipeline, each stands for itself.
    redis.send((lines.join("\r\n") + "\r\n").as_bytes());
    let replies: String = lines.iter().map(|_| redis.told() + " ").collect();
    let added = replies.matches(":1").count();
    assert!(added > 0 && replies.contains("TOOLARGE") || added == 40, "{replies}");
    assert_eq!(redis.ask("HLEN h"), format!(":{}", 200 + added));
}

#[test]
fn a_collection_that_is_emptied_and_filled_at_once_has_lost_its_expiry() {
    let world = World::alone();
    let mut redis = Redis::to(world.redis[0]);
    let lines = "RPUSH k a|EXPIRE k 1000|MULTI|LPOP k|RPUSH k b|EXEC|TTL k";
    assert_eq!(lines.split('|').map(|line| redis.ask(line)).last().unwrap(), ":-1");
}

#[test]
fn client_unblock_does_not_deny_that_a_client_is_blocked() {
    let world = World::alone();
    let [mut waiter, mut redis] = [0, 0].map(|node| Redis::to(world.redis[node]));
    let unblock = format!("CLIENT UNBLOCK {}", &waiter.ask("CLIENT ID")[1..]);
    send(&mut waiter, "BLPOP k 0");
    until_blocked(&world, 0, 1);
    assert_eq!(redis.ask(&unblock), "-ERR CLIENT UNBLOCK is not supported");
    redis.ask("RPUSH k e");
    assert_eq!([waiter.told(), redis.ask(&unblock)], ["[k e]", ":0"]);
}
