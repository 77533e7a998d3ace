//! What one client may take of a node's threads and memory. `.ci/costliest` has every command at full size.

use std::io::{Read, Write};

use peer_ring_testkit::redis::inline::connect;
use peer_ring_testkit::redis::{Redis, request};
use peer_ring_testkit::{PATIENCE, until};

use crate::backup::Backup;
use crate::harness::growing::Growing;

const MIB: usize = 1 << 20;

/// One node with these variables. A build for tests takes seconds for a command's steps.
fn one(variables: &[(&str, &str)]) -> Growing {
    let mut cluster = Growing::new("ring: {partitions: 4}\n");
    cluster.launch_with(0, &[variables, &[("PEER_RING_REQUESTS_TIMEOUT_MS", "60000")]].concat());
    cluster.wait_replicated();
    cluster
}

fn connect_to(cluster: &Growing) -> Redis {
    Redis::to(cluster.resp(0))
}

fn buffers(cluster: &Growing) -> u64 {
    cluster.metric(0, "peer_ring_buffers_bytes").unwrap()
}

/// Makes `{t}large`, which takes about a twentieth of a command's steps to read, and returns a command that reads it `times`.
fn union_of_a_large_set(client: &mut Redis, times: usize) -> String {
    let members = Vec::from_iter((0..10_000).map(|it| it.to_string())).join(" ");
    assert_eq!(client.ask(&format!("SADD {{t}}large {members}")), ":10000");
    format!("SUNIONSTORE {{t}}union{}", " {t}large".repeat(times))
}

#[test]
fn a_command_with_too_much_work_writes_nothing_and_spares_its_neighbours() {
    let cluster = one(&[]);
    let mut client = connect_to(&cluster);
    let long = union_of_a_large_set(&mut client, 30);
    let pipeline = ["INCR {t}n", &long, "INCR {t}n", "EXISTS {t}union"];
    let words = |line: &str| request(&Vec::from_iter(line.split(' ').map(str::as_bytes)));
    client.send(&pipeline.map(words).concat());
    let [first, refused, second, exists] = pipeline.map(|_| client.told());
    assert!(refused.starts_with("-TOOLARGE") && refused.contains("5000000"), "{refused}");
    assert_eq!([first, second, exists], [":1", ":2", ":0"]);

    assert_eq!(
        ["MULTI", "INCR {t}n", &long].map(|it| client.ask(it)),
        ["+OK", "+QUEUED", "+QUEUED"]
    );
    let aborted = client.ask("EXEC");
    assert!(aborted.starts_with("-EXECABORT") && aborted.contains("5000000 steps"), "{aborted}");
    let script =
        "redis.call('INCR', KEYS[1]) while true do redis.pcall('SMEMBERS', '{t}large') end";
    assert!(client.ask_bytes(&["EVAL", script, "1", "{t}n"].map(str::as_bytes)).starts_with('-'));
    assert_eq!(client.ask("GET {t}n"), "2");
}

#[test]
fn a_higher_limit_lets_it_run() {
    let refused_and_not = ["5000000", "20000000"].map(|steps_max| {
        let cluster = one(&[("PEER_RING_REQUESTS_STEPS_MAX", steps_max)]);
        let long = union_of_a_large_set(&mut connect_to(&cluster), 30);
        connect_to(&cluster).ask(&long)
    });
    assert!(refused_and_not[0].starts_with("-TOOLARGE"), "{refused_and_not:?}");
    assert_eq!(refused_and_not[1], ":10000");
}

#[test]
fn a_restore_is_not_bound_by_it() {
    let (cluster, backup) = (one(&[]), Backup::new());
    let (mut http, queue) = (cluster.client(0), "/v1/queues/default/q");
    let groups = Vec::from_iter((0..16).map(|it| format!("g{it}")));
    assert_eq!(
        http.put(queue, &serde_json::json!({ "groups": groups }).to_string()).unwrap().status,
        200
    );
    for batch in 0..12 {
        let message = |at| serde_json::json!({ "body": "x".repeat(100), "key": format!("{at:018}{batch:018}") });
        let body = serde_json::json!({ "messages": Vec::from_iter((0..256).map(message)) });
        assert_eq!(http.post(&format!("{queue}/messages"), &body.to_string()).unwrap().status, 200);
    }
    backup.expect("backup", cluster.http(0), 0, "");
    assert_eq!(http.delete(queue).unwrap().status, 204);
    backup.expect("restore", cluster.http(0), 0, "");
    assert_eq!(cluster.client(0).get(queue).unwrap().json()["messages"], 12 * 256);
}

#[test]
fn a_costly_glob_is_refused_wherever_it_is_matched() {
    let cluster = one(&[]);
    let (mut client, name) = (connect_to(&cluster), "a".repeat(60_000));
    for line in ["SET @ v", "SADD set @", "HSET hash @ v", "ZADD sorted 1 @"] {
        assert!(!client.ask(&line.replace('@', &name)).starts_with('-'));
    }
    let glob = format!("*{}b", "?".repeat(30_000));
    for line in ["KEYS @", "SSCAN set 0 MATCH @", "HSCAN hash 0 MATCH @", "ZSCAN sorted 0 MATCH @"]
    {
        let told = client.ask(&line.replace('@', &glob));
        assert!(told.starts_with('-'), "{line}: {told:.80}");
    }
    assert_eq!(client.ask("SCARD set"), ":1");
}

#[test]
fn costly_messages_let_others_in_between_and_are_refused_where_they_cannot() {
    let cluster = one(&[("PEER_RING_NODE_THREADS", "1")]);
    let [mut listener, mut client, mut other] = [(); 3].map(|()| connect_to(&cluster));
    (0..100).for_each(|at| _ = listener.ask(&format!("PSUBSCRIBE *{}b{at}", "?".repeat(60))));
    let topic = "a".repeat(180);
    client.send(format!("PUBLISH {topic} m\r\n").repeat(60).as_bytes());
    let published = || cluster.metric(0, "peer_ring_pubsub_published_total").unwrap();
    let mut counts = std::collections::BTreeSet::new();
    until("all are published", PATIENCE, || {
        counts.insert(published());
        counts.contains(&60)
    });
    assert!(counts.range(1..60).count() > 0, "{counts:?}");
    assert!((0..60).all(|_| client.told() == ":0"));

    assert_eq!([other.ask("MULTI"), other.ask("SET k v")], ["+OK", "+QUEUED"]);
    (0..45).for_each(|_| assert_eq!(other.ask(&format!("PUBLISH {topic} m")), "+QUEUED"));
    assert!(other.ask("EXEC").contains("too much work"));
    assert_eq!((other.ask("EXISTS k"), published()), (":0".to_owned(), 60));
}

#[test]
fn large_replies_that_nobody_reads_stay_within_the_budget_and_small_requests_go_on() {
    let cluster = one(&[
        ("PEER_RING_FRONTS_LIMITS_MEMORY_BYTES_MAX", "16MiB"),
        ("PEER_RING_FRONTS_LIMITS_REQUEST_BYTES_MAX", "8MiB"),
        ("PEER_RING_FRONTS_LIMITS_VALUE_BYTES_MAX", "4MiB"),
    ]);
    let mut client = connect_to(&cluster);
    assert_eq!(client.ask_bytes(&[b"SET", b"large", &vec![b'x'; 4 * MIB]]), "+OK");
    let mut deaf = Vec::from_iter((0..30).map(|_| connect_to(&cluster)));
    deaf.iter_mut().for_each(|it| it.send(&b"GET large\r\n".repeat(4)));
    until("the budget is spent", PATIENCE, || buffers(&cluster) > 16 * MIB as u64);
    assert!(buffers(&cluster) <= 32 * MIB as u64);
    assert_eq!([client.ask("SET small v"), client.ask("GET small")], ["+OK", "v"]);
    let body = "x".repeat(100_000);
    for path in [
        "/v1/kv/default/k/change?fn=append",
        "/v1/pubsub/topics/t",
        "/v1/queues/default/q/messages",
    ] {
        assert_eq!(cluster.client(0).post(path, &body).unwrap().status, 429, "{path}");
    }
    drop(deaf);
    until("all is returned", PATIENCE, || buffers(&cluster) == 0);
    assert_eq!(client.ask("GET large").len(), 4 * MIB);
}

#[test]
fn a_large_message_counts_once_and_reaches_every_subscriber_whole() {
    let cluster = one(&[]);
    let text = "ä\"\n€x".repeat(300_000);
    let mut subscribers = Vec::from_iter((0..10).map(|_| connect_to(&cluster)));
    subscribers.iter_mut().for_each(|it| drop(it.ask("SUBSCRIBE t")));
    let mut stream = connect(cluster.http(0));
    write!(stream.get_mut(), "GET /v1/pubsub/topics/t HTTP/1.0\r\n\r\n").unwrap();
    until("all have subscribed", PATIENCE, || connect_to(&cluster).ask("PUBLISH t first") == ":11");
    assert_eq!(connect_to(&cluster).ask_bytes(&[b"PUBLISH", b"t", text.as_bytes()]), ":11");
    assert!(buffers(&cluster) < 3 * text.len() as u64);
    connect_to(&cluster).ask("PUBLISH t last");

    let expected = format!("[message t {}]", text.as_bytes().escape_ascii());
    for subscriber in &mut subscribers {
        let mut told =
            std::iter::repeat_with(|| subscriber.told()).skip_while(|it| it.ends_with("first]"));
        assert!(told.next().unwrap() == expected && told.next().unwrap() == "[message t last]");
    }
    let (mut read, mut piece) = (Vec::new(), vec![0; MIB]);
    while !read.ends_with(b"\n\n")
        || !read[read.len().saturating_sub(99)..].windows(4).any(|it| it == b"last")
    {
        let count = stream.read(&mut piece).unwrap();
        assert!(count > 0);
        read.extend(&piece[..count]);
    }
    let event = str::from_utf8(&read).unwrap().lines().max_by_key(|it| it.len()).unwrap();
    let event: serde_json::Value =
        serde_json::from_str(event.strip_prefix("data: ").unwrap()).unwrap();
    assert!(event["data"] == text && event["topic"] == "t");
}

#[test]
fn the_limiter_s_keys_leave_half_of_the_memory_to_the_store() {
    let cluster =
        one(&[("PEER_RING_NODE_THREADS", "1"), ("PEER_RING_DATA_MEMORY_BYTES_MAX", "2MiB")]);
    let mut client = connect_to(&cluster);
    let mut hit = |at: usize| client.ask(&format!("CL.THROTTLE {at:01000} 9 1 9999"));
    let refused_at = (0..2_000).position(|at| hit(at).starts_with("-OOM")).unwrap();
    assert!((800..1_100).contains(&refused_at), "{refused_at}");
    assert!((0..700).all(|at| client.ask(&format!("SET {at:01000} v")) == "+OK"));
}

#[test]
fn a_command_without_a_limit_does_not_lift_that_of_the_next() {
    let cluster = one(&[]);
    let mut client = connect_to(&cluster);
    let long = union_of_a_large_set(&mut client, 30);
    // A listing by type bounds its own work.
    assert_eq!(client.scan("TYPE set").len(), 1);
    assert!(client.ask(&long).starts_with("-TOOLARGE"));
}

#[test]
fn a_command_whose_reply_or_writes_find_no_room_fails() {
    let cluster = one(&[
        ("PEER_RING_FRONTS_LIMITS_MEMORY_BYTES_MAX", "16MiB"),
        ("PEER_RING_FRONTS_LIMITS_VALUE_BYTES_MAX", "7MiB"),
    ]);
    let mut client = connect_to(&cluster);
    assert_eq!(client.ask("SETRANGE large 6999999 x"), ":7000000");
    let mut deaf = Vec::from_iter((0..3).map(|_| connect_to(&cluster)));
    for (it, count) in deaf.iter_mut().zip(1_u64..) {
        it.send(b"GET large\r\n");
        until("its reply waits", PATIENCE, || buffers(&cluster) / 7_000_000 == count);
    }
    for line in ["EVAL return(string.rep('x',5000000)) 1 k", "SETRANGE k 5000000 x"] {
        let told = client.ask(line);
        assert!(told.starts_with("-OVERLOADED"), "{line}: {told:.80}");
    }
    assert_eq!(client.ask("EXISTS k"), ":0");
}

#[test]
fn messages_that_wait_for_a_subscriber_count() {
    let cluster = one(&[]);
    let (mut deaf, mut client) = (connect_to(&cluster), connect_to(&cluster));
    deaf.ask("SUBSCRIBE t");
    for _ in 0..8 {
        assert_eq!(client.ask_bytes(&[b"PUBLISH", b"t", &vec![b'x'; 2 * MIB]]), ":1");
    }
    assert!(buffers(&cluster) >= 6 * MIB as u64);
}
