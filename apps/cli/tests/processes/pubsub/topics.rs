//! Topics over Redis's protocol and HTTP.

use std::io::BufRead;
use std::time::{Duration, Instant};

use peer_ring_testkit::servers::is_there;
use peer_ring_testkit::servers::redis::RealRedis;
use peer_ring_testkit::{PATIENCE, until};
use serde_json::json;

use super::{Events, Redis, one, one_with};
use crate::security::add_user;
use crate::sidecar::{redis, sidecar, three};

/// Each step is the client, its request, and how many replies and pushes it reads then.
const DIALOGUE: [(usize, &str, usize); 36] = [
    (0, "UNSUBSCRIBE", 1),
    (0, "SUBSCRIBE", 1),
    (0, "SUBSCRIBE a b a", 3),
    (0, "PSUBSCRIBE a* [ab]", 2),
    (0, "SSUBSCRIBE a", 1),
    (0, "PING\r\nPING text", 2),
    (0, "GET a", 1),
    (0, "PUBLISH a b", 1),
    (1, "PUBLISH b one\r\nSPUBLISH a two\r\nSPUBLISH b none\r\nPUBLISH ax three", 4),
    (0, "PING", 5),
    (1, "PUBLISH a", 1),
    (1, "PUBSUB CHANNELS b*", 1),
    (1, "PUBSUB NUMSUB a c", 1),
    (1, "PUBSUB NUMSUB", 1),
    (1, "PUBSUB NUMPAT", 1),
    (1, "PUBSUB NUMPAT a", 1),
    (1, "PUBSUB SHARDCHANNELS", 1),
    (1, "PUBSUB SHARDNUMSUB a b", 1),
    (1, "PUBSUB", 1),
    (1, "PUBSUB NOPE", 1),
    (0, "PUNSUBSCRIBE [ab] z", 2),
    (0, "PUNSUBSCRIBE", 1),
    (1, "MULTI\r\nSET k v\r\nPUBLISH a four\r\nPUBSUB NUMPAT\r\nEXEC", 5),
    (1, "MULTI\r\nPUBLISH a never\r\nDISCARD", 3),
    (1, "WATCH k\r\nSET k w\r\nMULTI\r\nPUBLISH a never\r\nEXEC", 5),
    (1, "MULTI\r\nPUBLISH a\r\nEXEC", 3),
    (0, "UNSUBSCRIBE a", 2),
    (0, "UNSUBSCRIBE\r\nGET k", 2),
    (0, "SUNSUBSCRIBE\r\nGET k", 2),
    (0, "SUBSCRIBE c\r\nRESET\r\nPUBLISH c none", 3),
    (2, "SUBSCRIBE c\r\nGET k\r\nPING", 3),
    (1, "PUBLISH c five", 1),
    (2, "UNSUBSCRIBE c", 2),
    (0, "SUBSCRIBE d", 1),
    (1, "CLIENT KILL TYPE pubsub", 1),
    (0, "", 1),
];

#[test]
fn a_dialogue_through_three_nodes_is_that_with_one_redis() {
    if !is_there("redis-server") {
        return;
    }
    let real = RealRedis::start();
    let cluster = three("");
    let [theirs, ours] = [[real.address.port(); 3], [0, 0, 2].map(|at| cluster.resp(at).port())]
        .map(|ports| {
            let mut clients = ports.map(Redis::at);
            clients[2].ask("HELLO 3");
            DIALOGUE.map(|(client, request, count)| {
                // A message from another node may be overtaken by the next request.
                if request == "UNSUBSCRIBE c" {
                    clients[client].0.fill_buf().unwrap();
                }
                if !request.is_empty() {
                    clients[client].send(request);
                }
                (request, clients[client].take(count))
            })
        });
    theirs.iter().zip(&ours).for_each(|(theirs, ours)| assert_eq!(ours, theirs));
}

#[test]
fn messages_keep_their_order_through_sidecars_and_go_only_where_they_are_wanted() {
    let mut cluster = three("");
    let ((_one, _, first), (_other, _, second)) = (sidecar(&cluster, ""), sidecar(&cluster, ""));
    let mut subscriber = cluster.redis(1);
    subscriber.ask("SUBSCRIBE near");
    assert_eq!(redis(cluster.resp(0).port(), "PUBLISH near 1\r\nPUBLISH far 1"), ":1 :0 +OK ");
    assert_eq!(cluster.metric(0, "peer_ring_pubsub_sent_total"), Some(1));

    let mut subscribers = [Redis::at(second), cluster.redis(2)];
    subscribers.iter_mut().for_each(|it| drop(it.ask("SUBSCRIBE far")));
    let payload =
        |at: usize| format!("{at}{}", "x".repeat(if at.is_multiple_of(500) { 60_000 } else { 0 }));
    let lines: Vec<_> = (0..2_000).map(|at| format!("PUBLISH far {}", payload(at))).collect();
    assert_eq!(redis(first, &lines.join("\r\n")), ":2 ".repeat(2_000) + "+OK ");
    for subscriber in &mut subscribers {
        assert!(
            (0..2_000).all(|at| subscriber.next() == format!("*[message far {}]", payload(at)))
        );
    }

    // Both sidecars now have the third node as their home.
    (0..2).for_each(|at| cluster.kill(at));
    until("the sidecars have met again", PATIENCE, || {
        redis(first, "PUBSUB NUMSUB far near") == "*4 $3 far :2 $4 near :0 +OK "
    });
    until("a message gets through", PATIENCE, || redis(first, "PUBLISH far again") == ":2 +OK ");
    assert_eq!(subscribers.map(|mut it| it.next()), ["*[message far again]"; 2]);
}

#[test]
fn a_node_that_is_stopped_for_a_while_loses_nothing_and_one_that_restarts_knows_the_subscribers() {
    let mut cluster = three("");
    let (mut subscriber, mut publisher) = (cluster.redis(2), cluster.redis(0));
    subscriber.ask("SUBSCRIBE a");
    let stopped = cluster.take(2);
    stopped.signal("STOP");
    (0..100).for_each(|at| drop(publisher.ask(&format!("PUBLISH a {at}"))));
    assert_eq!(cluster.redis(0).ask("SUBSCRIBE b"), "*[subscribe b :1]");
    stopped.signal("CONT");
    assert!((0..100).all(|at| subscriber.next() == format!("*[message a {at}]")));

    cluster.kill(0);
    cluster.launch(0);
    until("it is ready", PATIENCE, || {
        cluster.client(0).get("/readyz").is_some_and(|it| it.status == 200)
    });
    until("it has all links", PATIENCE, || cluster.redis(0).ask("PUBLISH a back") == ":1");
    assert_eq!(subscriber.next(), "*[message a back]");
}

#[test]
fn a_subscriber_that_does_not_read_is_dropped_and_one_that_does_is_not() {
    let cluster =
        one("pubsub: {subscriber_bytes_max: 1MiB}\nfronts: {resp: {idle_timeout_ms: 1s}}\n");
    let (mut slow, mut quick) = (cluster.redis(0), cluster.redis(0));
    [&mut slow, &mut quick].into_iter().for_each(|it| drop(it.ask("SUBSCRIBE a")));
    let mut events = Events::get(cluster.http(0), "topics/a", "");
    std::thread::sleep(Duration::from_secs(2));
    let (mut publisher, line) = (cluster.redis(0), format!("PUBLISH a {}", "x".repeat(60_000)));
    let began = Instant::now();
    while publisher.ask(&line) != ":1" {
        assert!(quick.next().len() > 60_000 && began.elapsed() < PATIENCE);
    }
    assert_eq!(cluster.metric(0, "peer_ring_pubsub_slow_subscribers_total"), Some(2));
    while !slow.next().is_empty() {}
    let (kind, last) = std::iter::from_fn(|| events.next()).last().unwrap();
    assert_eq!((kind.as_str(), &last["error"]["code"]), ("end", &json!("too_slow")));
    drop(quick);
    until("nothing is left", PATIENCE, || {
        cluster.metric(0, "peer_ring_pubsub_subscribers") == Some(0)
    });
}

#[test]
fn http_and_redis_share_their_topics_and_a_stream_does_not_hold_up_the_end() {
    let mut cluster =
        one_with("pubsub: {message_bytes_max: 9}\n", &[("PEER_RING_STOP_GRACE_MS", "20s")]);
    let mut events = Events::get(cluster.http(0), "messages?topic=a%2Fb&pattern=c*", "");
    let (mut client, mut subscriber) = (cluster.client(0), cluster.redis(0));
    subscriber.ask("SUBSCRIBE a/b");
    assert_eq!(
        client.post("/v1/pubsub/topics/a/b", "two\nlines").unwrap().body,
        r#"{"receivers":2}"#
    );
    assert_eq!(subscriber.next(), "*[message a/b two\nlines]");
    redis(cluster.resp(0).port(), r#"PUBLISH cd "\xff""#);
    assert_eq!(events.update(), Some(json!({"topic": "a/b", "data": "two\nlines"})));
    assert_eq!(
        events.update(),
        Some(json!({"topic": "cd", "pattern": "c*", "data_base64": "/w=="}))
    );
    let listed = json!({"topics": [{"topic": "a/b", "subscribers": 2}, {"pattern": "c*", "subscribers": 1}]});
    assert_eq!(client.get("/v1/pubsub/topics").unwrap().body, listed.to_string());
    assert_eq!(client.post("/v1/pubsub/topics/a", "ten bytes!").unwrap().status, 413);
    for wrong in ["messages", "messages?topics=a", "topics/a?b"] {
        assert_eq!(Events::get(cluster.http(0), wrong, "").status, 400, "{wrong}");
    }
    let node = cluster.take(0);
    node.signal("TERM");
    assert_eq!((node.ended(Duration::from_secs(10)).0, events.next()), (Some(0), None));
}

#[test]
fn every_front_asks_for_rights_and_takes_them_back() {
    let folder = tempfile::tempdir().unwrap();
    let users =
        ["ann read:pubsub", "bob write:pubsub write:default", "eve read:pubsub read:default"];
    let [ann, bob, eve] = users.map(|user| add_user(folder.path(), user));
    let file = folder.path().join("users");
    let more = format!(
        "users: {{file: {}}}\npubsub: {{keyspace_events: KA}}\n{}",
        file.display(),
        super::HISTORY
    );
    let mut cluster = crate::harness::growing::Growing::new(&more);
    cluster.launch(0);
    until("it is ready", PATIENCE, || {
        cluster.client(0).get("/readyz").is_some_and(|it| it.status == 200)
    });
    let [mut reader, mut writer, mut trusted] =
        [("ann", &ann), ("bob", &bob), ("eve", &eve)].map(|(name, password)| {
            let mut client = cluster.redis(0);
            assert_eq!(client.ask(&format!("AUTH {name} {password}")), "+OK");
            client
        });
    let refused = [
        reader.ask("PUBLISH a b"),
        writer.ask("SUBSCRIBE a"),
        writer.ask("PUBSUB NUMPAT"),
        reader.ask("CLIENT TRACKING ON BCAST"),
        reader.ask("PSUBSCRIBE __key*"),
    ];
    assert!(refused.iter().all(|it| it.starts_with("-NOPERM")), "{refused:?}");
    reader.ask("PSUBSCRIBE *");
    trusted.ask("PSUBSCRIBE __key*");
    writer.ask("SET secret 1");
    assert_eq!(trusted.next(), "*[pmessage __key* __keyspace@0__:secret set]");
    assert_eq!(reader.ask("PING"), "*[pong ]", "it may not read the keys");

    for login in ["AUTH", "HELLO 3 AUTH"] {
        let mut changing = cluster.redis(0);
        changing.ask(&format!("HELLO 3 AUTH ann {ann}"));
        changing.ask("SUBSCRIBE news");
        assert!(!changing.ask(&format!("{login} eve {eve}")).starts_with('-'));
        writer.ask("PUBLISH news first");
        assert!(changing.next().contains("first"));
        changing.ask(&format!("{login} bob {bob}"));
        writer.ask("PUBLISH news second");
        assert_eq!(changing.next(), "", "its new user may not read topics");
    }

    let mut listener = cluster.redis(0);
    listener.ask(&format!("AUTH ann {ann}"));
    let redirect = format!("CLIENT TRACKING ON BCAST REDIRECT {}", &listener.ask("CLIENT ID")[1..]);
    listener.ask("SUBSCRIBE __redis__:invalidate");
    let [mut relogged, mut idle] = [(); 2].map(|()| {
        let mut client = cluster.redis(0);
        assert_eq!(client.send(&format!("AUTH eve {eve}\r\n{redirect}")).take(2), ["+OK"; 2]);
        client
    });
    relogged.ask(&format!("AUTH ann {ann}"));
    assert_eq!(relogged.next(), "");

    let get = |path, password| {
        Events::get(cluster.http(0), path, &format!("authorization: Bearer {password}"))
    };
    let mut streams = [
        ("topics/a", &bob),
        ("watch/default?prefix", &ann),
        ("topics/a", &eve),
        ("watch/default?prefix", &eve),
    ]
    .map(|(path, password)| get(path, password));
    assert_eq!(streams.each_ref().map(|it| it.status), [403, 403, 200, 200]);
    let others = std::fs::read_to_string(&file)
        .unwrap()
        .lines()
        .filter(|it| !it.contains("eve "))
        .collect::<Vec<_>>()
        .join("\n");
    std::fs::write(&file, others).unwrap();
    until("eve is gone", PATIENCE, || get("topics", &eve).status == 401);
    assert_eq!(idle.next(), "", "it tells no other client of keys any more");
    writer.send("SET secret 2\r\nPUBLISH a b").take(2);
    assert_eq!(trusted.next(), "");
    assert!(streams[2..].iter_mut().all(|it| it.update().unwrap()["error"]["code"] == "no_right"));
}

#[test]
fn a_stream_of_events_has_a_gap_when_another_node_has_restarted() {
    let mut cluster = three("");
    let mut events = Events::get(cluster.http(0), "topics/a", "");
    cluster.kill(1);
    cluster.launch(1);
    until("n2 publishes", PATIENCE, || {
        cluster.client(1).post("/v1/pubsub/topics/a", "m").is_some_and(|it| it.body.contains(":1}"))
    });
    assert_eq!(events.next().unwrap().0, "gap");
}

#[test]
fn transactions_and_scripts_publish_in_order_and_wait_for_a_peer() {
    let cluster = three("pubsub: {backlog_bytes_max: 256KiB, message_bytes_max: 64KiB}\n");
    let (mut subscriber, mut publisher) = (cluster.redis(1), cluster.redis(0));
    subscriber.ask("SUBSCRIBE a");
    let padding = "x".repeat(50_000);
    let plain = |at| format!("PUBLISH a {at}{padding}\r\n");
    let script =
        |at| format!("EVAL \"redis.call('PUBLISH', 'a', {at} .. ('x'):rep(50000))\" 1 k{at}\r\n");
    let transaction = (0..20).map(|at| if at % 7 == 3 { script(at) } else { plain(at) });
    let lines = format!(
        "MULTI\r\n{}EXEC\r\n{}{}PING",
        String::from_iter(transaction),
        String::from_iter((20..60).map(script)),
        plain(60)
    );
    assert_eq!(publisher.send(&lines).take(64)[63], "+PONG");
    assert_eq!(cluster.metric(0, "peer_ring_pubsub_lost_total"), Some(0));
    for at in 0..=60 {
        assert_eq!(subscriber.next().replace(&padding, ""), format!("*[message a {at}]"));
    }
}
