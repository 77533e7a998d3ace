//! Keyspace notifications and client-side caching, which rest on a watch.

use peer_ring_testkit::servers::is_there;
use peer_ring_testkit::servers::redis::RealRedis;
use peer_ring_testkit::{PATIENCE, until};

use super::{HISTORY, Redis, one, order};
use crate::sidecar::{sidecar, three};

/// Each request, with the number of its events.
const WRITES: [(&str, usize); 18] = [
    ("SET {k}a 1", 2),
    ("SET {k}a 2 EX 100", 2),
    ("SETNX {k}a 3", 0),
    ("INCR {k}a", 1),
    ("INCRBYFLOAT {k}a 1", 1),
    ("APPEND {k}a 0", 1),
    ("SETRANGE {k}a 0 9", 1),
    ("SETBIT {k}a 50 1", 1),
    ("EXPIRE {k}a 200", 1),
    ("PERSIST {k}a", 1),
    ("COPY {k}a {k}b", 2),
    ("DEL {k}b none", 1),
    ("RENAME {k}a {k}b", 3),
    ("EXPIRE {k}b -1", 1),
    ("EVAL \"redis.call('set', KEYS[1], 1) redis.call('del', KEYS[1])\" 1 s", 3),
    ("SELECT 3", 0),
    ("SET brief 1 PX 50", 4),
    ("SET last 1", 2),
];

#[test]
fn the_notifications_of_writes_through_another_node_are_those_of_redis() {
    if !is_there("redis-server") {
        return;
    }
    let real = RealRedis::start();
    let cluster = three(&format!("{HISTORY}pubsub: {{watches_max: 0}}\n"));
    let [theirs, ours] =
        [[real.address.port(); 2], [0, 1].map(|at| cluster.resp(at).port())].map(|ports| {
            let [mut subscriber, mut writer] = ports.map(Redis::at);
            assert_eq!(subscriber.ask("CONFIG SET notify-keyspace-events KEg$xn"), "+OK");
            subscriber.ask("PSUBSCRIBE __key*");
            WRITES.map(|(request, count)| {
                writer.ask(request);
                let mut events = subscriber.take(2 * count);
                if request.starts_with("RENAME") {
                    events.sort();
                }
                (request, events)
            })
        });
    theirs.iter().zip(&ours).for_each(|(theirs, ours)| assert_eq!(ours, theirs));
}

#[test]
fn a_client_keeps_what_it_has_read_until_it_changes() {
    let cluster = three(&format!("{HISTORY}fronts: {{resp: {{allow_flush: true}}}}\n"));
    let [mut client, mut writer] = [0, 1].map(|at| cluster.redis(at));
    let invalidated = |key: &str| format!(">[invalidate *[{key}]]");
    client.send("HELLO 3\r\nCLIENT TRACKING ON").take(2);
    assert_eq!(client.send("GET a\r\nMGET b c\r\nPING").take(3), ["_", "*[_ _]", "+PONG"]);
    for (request, key) in [("MSET unread 1 a 1", "a"), ("MSET a 2 b 2", "b")] {
        writer.ask(request);
        assert_eq!(client.next(), invalidated(key));
    }
    assert_eq!(client.send("SET c 1").take(2), ["+OK".to_owned(), invalidated("c")]);
    client.ask("EVAL \"return redis.call('get', KEYS[1])\" 1 scripted");
    writer.ask("SET scripted 1");
    assert_eq!(client.next(), invalidated("scripted"));
    writer.ask("SET brief 1 PX 1500");
    while client.send("MULTI\r\nEXISTS brief\r\nEXEC").take(3)[2] == "*[:1]" {
        assert_eq!(client.next(), invalidated("brief"));
    }

    client.send("CLIENT TRACKING OFF\r\nCLIENT TRACKING ON OPTIN").take(2);
    client.send("GET {k}1\r\nCLIENT CACHING YES\r\nGET {k}2\r\nGET {k}3").take(4);
    writer.send("SET {k}1 1\r\nSET {k}3 1\r\nSET {k}2 1").take(3);
    assert_eq!(client.next(), invalidated("{k}2"));
    client.send("CLIENT CACHING YES\r\nMULTI\r\nGET {k}1\r\nEXEC\r\nGET {k}3").take(5);
    writer.send("SET {k}3 2\r\nSET {k}1 2").take(2);
    assert_eq!(client.next(), invalidated("{k}1"));

    let mut other = cluster.redis(0);
    other.send("HELLO 3\r\nCLIENT TRACKING ON OPTOUT\r\nCLIENT CACHING NO\r\nGET {o}1").take(4);
    for used_up in ["NO\r\nPUBLISH t x", "NO\r\nUNKNOWN", "NO\r\nGET", "YES\r\nCLIENT ID"] {
        other.send(&format!("CLIENT CACHING {used_up}\r\nGET {{o}}2")).take(3);
        cluster.redis(0).send("HELLO 3\r\nCLIENT TRACKING ON\r\nCLIENT TRACKING OFF").take(3);
        writer.send("SET {o}1 1\r\nSET {o}2 1").take(2);
        assert_eq!(other.next(), invalidated("{o}2"), "{used_up}");
    }

    let [mut listener, mut reader] = [2, 2].map(|at| cluster.redis(at));
    let redirect =
        format!("CLIENT TRACKING ON BCAST PREFIX b REDIRECT {}", &listener.ask("CLIENT ID")[1..]);
    assert!(reader.ask(&redirect).contains("have subscribed"));
    listener.ask("SUBSCRIBE __redis__:invalidate");
    assert_eq!(reader.ask(&redirect), "+OK");
    writer.ask("DEL brief");
    for request in ["MSET a 3 b 3", "FLUSHALL"] {
        writer.ask(request);
        assert_eq!(listener.next(), "*[message __redis__:invalidate *[b]]");
    }

    reader.ask("HELLO 3");
    assert_eq!(reader.ask("SET b 4"), "+OK");
    assert_eq!(listener.send("PING").next(), "*[message __redis__:invalidate *[b]]");
    drop(listener);
    until("it hears of that", PATIENCE, || {
        reader.ask("SET b 5").starts_with(">[tracking-redir-broken :")
    });

    assert_eq!(order(&cluster, "namespace set default --history none").0, Some(0));
    assert_eq!(client.next(), ">[invalidate _]", "it may miss updates now");
    assert_eq!(client.next(), ">[invalidate _]", "and is told so again and again");
    assert!(client.send("CLIENT CACHING YES\r\nGET a").take(4).contains(&invalidated("a")));
}

#[test]
fn no_client_keeps_what_the_cache_of_a_sidecar_has_answered() {
    let cluster = three(HISTORY);
    let (_process, _, port) = sidecar(&cluster, "--cache 1h");
    let said = Redis::at(port).send("HELLO 3\r\nCLIENT TRACKING ON\r\nGET a").take(4);
    assert_eq!(said[1..], ["+OK", "_", ">[invalidate *[a]]"]);
}

#[test]
fn notifications_end_with_their_subscription() {
    let cluster = one(HISTORY);
    let [mut gone, mut staying, mut writer] = [0; 3].map(|at| cluster.redis(at));
    writer.ask("CONFIG SET notify-keyspace-events E$");
    gone.send("SUBSCRIBE x\r\nPSUBSCRIBE __key*\r\nPUNSUBSCRIBE").take(3);
    staying.ask("PSUBSCRIBE __key*");
    writer.ask("SET a 1");
    assert_eq!(staying.next(), "*[pmessage __key* __keyevent@0__:set a]");
    writer.ask("PUBLISH x last");
    assert_eq!(gone.next(), "*[message x last]");
}

#[test]
fn a_flush_with_a_history_leaves_no_long_key() {
    let cluster = one(&format!("{HISTORY}fronts: {{resp: {{allow_flush: true}}}}\n"));
    let (mut client, long) = (cluster.redis(0), "k".repeat(50_000));
    (0..50).for_each(|at| assert_eq!(client.ask(&format!("SET {{t}}{at}{long} 1")), "+OK"));
    assert_eq!(client.send("FLUSHALL\r\nDBSIZE").take(2), ["+OK", ":0"]);
}
