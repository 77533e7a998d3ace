//! Queues, through the typed client and over HTTP.

use std::time::{Duration, Instant};

use peer_ring::Node;
use peer_ring_kv::Kv;
use peer_ring_kv::client::{Queue, QueueError, Receive};
use peer_ring_kv::queue::{Delivery, Message, Origin, Receipt, Refusal, Settings, State, Verdict};
use peer_ring_testkit::http::raw;
use peer_ring_testkit::redis::Redis;
use serde_json::{Value, json};

use crate::client::start;
use crate::world::World;

async fn queue_with(settings: Settings) -> (Node<Kv>, Queue) {
    let (node, client) = start().await;
    let queue = client.queue("q");
    queue.configure(settings).await.unwrap();
    (node, queue)
}

/// Publishes messages. One of two letters has the first as its key.
async fn publish(queue: &Queue, bodies: &str) {
    let message =
        |body: &str| Message::new(body.to_owned()).with_key(body[..body.len() - 1].to_owned());
    queue.publish(bodies.split(' ').map(message).collect()).await.unwrap();
}

async fn receive(queue: &Queue, wait_ms: u64) -> (String, Vec<Receipt>) {
    let wanted = Receive { count: 256, wait: Duration::from_millis(wait_ms), ..Receive::default() };
    shown(&queue.receive(wanted).await.unwrap())
}

fn shown(all: &[Delivery]) -> (String, Vec<Receipt>) {
    let bodies: Vec<_> = all.iter().map(|it| it.body.escape_ascii().to_string()).collect();
    (bodies.join(" "), all.iter().map(|it| it.receipt).collect())
}

#[actix_rt::test]
async fn higher_priorities_go_first_and_a_key_keeps_its_order() {
    let (_node, queue) = queue_with(Settings::default()).await;
    publish(&queue, "a1 b1 a2 x").await;
    let urgent = |message| Message { priority: 9, ..message };
    queue
        .publish(vec![urgent(Message::new("y")), urgent(Message::new("a3").with_key("a"))])
        .await
        .unwrap();
    let (bodies, receipts) = receive(&queue, 0).await;
    assert_eq!((bodies, receive(&queue, 0).await.0), ("y a1 b1 x".to_owned(), String::new()));
    assert_eq!(queue.settle(&receipts[1..2], Verdict::Nack(0)).await.unwrap(), [true]);
    for wanted in ["a1", "a2", "a3"] {
        let (bodies, receipts) = receive(&queue, 0).await;
        assert_eq!((&bodies[..], queue.ack(&receipts).await.unwrap()), (wanted, vec![true]));
    }
    assert_eq!(queue.ack(&receipts).await.unwrap(), [true, false, true, true]);
    let stats = queue.stats().await.unwrap();
    assert_eq!((stats.messages, stats.bytes, stats.published), (0, 0, 6));
}

#[actix_rt::test]
async fn a_message_that_nobody_finishes_dies_and_can_be_put_back() {
    let settings = Settings { visibility_ms: 50, deliveries_max: Some(2), ..Settings::default() };
    let (_node, queue) = queue_with(settings).await;
    publish(&queue, "a1 a2").await;
    let [(_, first), (again, second)] = [receive(&queue, 0).await, receive(&queue, 9_000).await];
    assert_eq!((&again[..], second[0].delivery), ("a1", 2));
    assert_eq!(
        queue.settle(&first, Verdict::Reject).await.unwrap(),
        [false],
        "its lease has ended"
    );
    let long = Receive {
        visibility: Some(Duration::from_secs(99)),
        wait: Duration::from_secs(9),
        count: 9,
    };
    let (next, held) = shown(&queue.receive(long).await.unwrap());
    assert_eq!(
        (next, shown(&queue.peek(9, true).await.unwrap()).0),
        ("a2".to_owned(), "a1".to_owned())
    );
    assert_eq!(
        (queue.redrive(9).await, queue.peek(1, false).await.unwrap()[0].state),
        (Ok(1), State::Behind)
    );
    queue.ack(&held).await.unwrap();
    for delivery in [3, 4] {
        assert_eq!(
            receive(&queue, 9_000).await.1[0].delivery,
            delivery,
            "it has all its tries again"
        );
    }
    assert_eq!(receive(&queue, 200).await.0, "");
    assert_eq!((queue.discard_dead(9).await, queue.stats().await.unwrap().messages), (Ok(1), 0));
}

#[actix_rt::test]
async fn delays_and_extended_leases_are_waited_for() {
    let (_node, queue) =
        queue_with(Settings { visibility_ms: 60_000, ..Settings::default() }).await;
    let mut since = Instant::now();
    queue.publish(vec![Message { delay_ms: 150, ..Message::new("late") }]).await.unwrap();
    for verdict in [Verdict::Nack(150), Verdict::Extend(150), Verdict::Reject] {
        let (bodies, receipts) = receive(&queue, 9_000).await;
        assert!(
            bodies == "late" && since.elapsed() >= Duration::from_millis(145),
            "{:?}",
            since.elapsed()
        );
        since = Instant::now();
        assert_eq!(queue.settle(&receipts, verdict).await.unwrap(), [true]);
    }
    assert_eq!(queue.stats().await.unwrap().groups[0].dead, 1);
}

#[actix_rt::test]
async fn an_origin_is_one_message_within_the_window() {
    let (_node, queue) = queue_with(Settings { shards: 5, ..Settings::default() }).await;
    let publish = async |origins: &[(u64, u64)]| {
        let origin = |&(incarnation, sequence)| {
            Some(Origin { publisher: "p".into(), incarnation, sequence })
        };
        let all = origins.iter().map(|it| Message { origin: origin(it), ..Message::new("m") });
        Vec::from_iter(queue.publish(all.collect()).await.unwrap().iter().map(|it| it.is_duplicate))
    };
    assert_eq!(publish(&[(1, 70), (1, 2), (1, 70)]).await, [false, false, true]);
    queue.ack(&receive(&queue, 0).await.1).await.unwrap();
    assert_eq!(publish(&[(1, 1), (1, 2), (2, 2), (1, 70)]).await, [false, true, false, true]);
    queue.configure(Settings { shards: 5, dedup_ms: 0, ..Settings::default() }).await.unwrap();
    assert_eq!(publish(&[(1, 2), (1, 2)]).await, [false, false]);
}

#[actix_rt::test]
async fn retention_drops_the_oldest_by_count_bytes_or_age() {
    let bounded = Settings { count_max: Some(3), ..Settings::default() };
    let (_node, queue) = queue_with(bounded).await;
    publish(&queue, "a1 a2 b1 a3 c1").await;
    assert_eq!(shown(&queue.peek(9, false).await.unwrap()).0, "b1 a3 c1");
    queue.configure(Settings { bytes_max: Some(5), ..Settings::default() }).await.unwrap();
    assert_eq!(receive(&queue, 0).await.0, "a3 c1");
    assert!(matches!(
        queue.publish(vec![Message::new("larger")]).await,
        Err(QueueError::Refused(_))
    ));
    queue.configure(Settings { age_ms_max: Some(30), ..Settings::default() }).await.unwrap();
    publish(&queue, "x").await;
    tokio::time::sleep(Duration::from_millis(60)).await;
    assert_eq!(
        (receive(&queue, 0).await.0, queue.stats().await.unwrap().dropped),
        (String::new(), 6)
    );
}

#[actix_rt::test]
async fn a_backlog_beyond_a_new_bound_shrinks_with_each_publish_and_a_little_at_a_time() {
    let (_node, queue) = queue_with(Settings::default()).await;
    let batch = || vec![Message::new(vec![0; 2_000]); 250];
    for _ in 0..6 {
        queue.publish(batch()).await.unwrap();
    }
    queue.configure(Settings { count_max: Some(10), ..Settings::default() }).await.unwrap();
    let left = queue.stats().await.unwrap().messages;
    assert!((1_400..1_500).contains(&left), "{left}");
    queue.publish(batch()).await.unwrap();
    assert!(queue.stats().await.unwrap().messages < left - 100);
}

#[actix_rt::test]
async fn retention_drops_for_every_group_and_nothing_too_old_is_delivered() {
    let groups = vec!["default".into(), "b".into()];
    let settings = Settings { count_max: Some(1), groups, ..Settings::default() };
    let (_node, queue) = queue_with(settings.clone()).await;
    publish(&queue, "x y z").await;
    let stats = queue.stats().await.unwrap();
    assert_eq!((stats.messages, stats.dropped), (1, 2));
    queue.configure(Settings { count_max: None, ..settings.clone() }).await.unwrap();
    for _ in 0..4 {
        publish(&queue, &["x"; 250].join(" ")).await;
    }
    tokio::time::sleep(Duration::from_millis(30)).await;
    queue.configure(Settings { count_max: None, age_ms_max: Some(10), ..settings }).await.unwrap();
    assert_eq!(receive(&queue, 0).await.0, "");
}

#[actix_rt::test]
async fn a_key_chooses_the_shard_holds_up_no_other_and_keeps_delays() {
    let (_node, queue) = queue_with(Settings { shards: 4, ..Settings::default() }).await;
    let numbered = |sequence| Message {
        origin: Some(Origin { publisher: "p".into(), incarnation: 1, sequence }),
        ..Message::new("x").with_key("k")
    };
    queue.publish((0..4).map(numbered).collect()).await.unwrap();
    assert_eq!(queue.stats().await.unwrap().groups[0].ready, 1);

    let (_node, queue) = queue_with(Settings::default()).await;
    publish(&queue, "ab1 a1").await;
    queue
        .publish(vec![Message { delay_ms: 60_000, ..Message::new("a2").with_key("a") }])
        .await
        .unwrap();
    let (bodies, receipts) = receive(&queue, 0).await;
    queue.ack(&receipts).await.unwrap();
    assert_eq!((bodies, receive(&queue, 0).await.0), ("ab1 a1".to_owned(), String::new()));
}

#[actix_rt::test]
async fn one_call_gives_no_more_bytes_than_one_takes() {
    let (_node, queue) = queue_with(Settings::default()).await;
    for _ in 0..2 {
        queue.publish(vec![Message::new(vec![0; 5 << 20])]).await.unwrap();
    }
    assert_eq!(queue.peek(9, false).await.unwrap().len(), 1);
    assert_eq!(queue.receive(Receive { count: 9, ..Receive::default() }).await.unwrap().len(), 1);
}

#[test]
fn a_nack_over_http_has_its_delay() {
    let world = World::alone();
    let ask = |method, path: &str, body: Value| {
        let path = format!("/v1/queues/default/q{path}");
        raw::ask(world.http[0], method, &path, body.to_string().as_bytes()).json()
    };
    ask("PUT", "", json!({}));
    ask("POST", "/messages", json!({ "messages": [{ "body": "x" }] }));
    let receipt = &ask("POST", "/receive", json!({}))["messages"][0]["receipt"];
    ask("POST", "/nack", json!({ "receipts": [receipt], "delay_ms": 60_000 }));
    assert_eq!(ask("GET", "", json!({}))["groups"][0]["delayed"], 1);
}

#[actix_rt::test]
async fn a_batch_without_keys_fills_the_shards_evenly() {
    let (_node, queue) =
        queue_with(Settings { shards: 4, count_max: Some(100), ..Settings::default() }).await;
    publish(&queue, &["x"; 100].join(" ")).await;
    assert_eq!(queue.stats().await.unwrap().messages, 100);
    publish(&queue, &["x"; 100].join(" ")).await;
    assert_eq!(queue.stats().await.unwrap().messages, 100, "each has its part of the bound");
}

#[actix_rt::test]
async fn each_group_gets_every_message_from_its_beginning_to_its_end() {
    let of = |groups: &[&str]| Settings {
        groups: groups.iter().map(|it| (*it).into()).collect(),
        ..Settings::default()
    };
    let (_node, queue) = queue_with(of(&["default", "idle"])).await;
    for _ in 0..6 {
        publish(&queue, &["x"; 200].join(" ")).await;
        assert_eq!(queue.ack(&receive(&queue, 0).await.1).await.unwrap(), [true; 200]);
    }
    assert_eq!(queue.stats().await.unwrap().messages, 1_200);
    assert!(queue.configure(of(&["default", "audit"])).await.is_err(), "a group is left out");
    queue.clone().group("idle").remove_group().await.unwrap();
    queue.configure(of(&["default", "audit"])).await.unwrap();
    publish(&queue, "y").await;
    assert_eq!(
        (queue.stats().await.unwrap().messages, receive(&queue, 0).await.0),
        (1, "y".to_owned())
    );
    let (bodies, of_audit) = receive(&queue.clone().group("audit"), 0).await;
    assert!(bodies == "y" && queue.ack(&of_audit).await.is_err());
    assert_eq!(
        queue.group("idle").peek(1, false).await,
        Err(Refusal::NoGroup("idle".into()).into())
    );
}

#[test]
fn a_queue_is_served_at_any_node_over_http() {
    let world = World::start(3, crate::world::fronts());
    let ask = |node: usize, method, path: &str, body: Value| {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        raw::ask(world.http[node], method, &format!("/v1/queues/default{path}"), body.as_bytes())
    };
    assert_eq!(ask(1, "GET", "/q", Value::Null).code(), "unknown_queue");
    assert_eq!(ask(0, "PUT", "/q", json!({ "shards": 3 })).json()["deliveries_max"], 10);
    let waiting = std::thread::scope(|scope| {
        let waiting =
            scope.spawn(|| ask(1, "POST", "/q/receive", json!({ "wait_ms": 15_000 })).json());
        std::thread::sleep(Duration::from_millis(100));
        ask(
            2,
            "POST",
            "/q/messages",
            json!({ "messages": [{ "body_base64": "/w==", "key": "k" }] }),
        );
        waiting.join().unwrap()["messages"][0].take()
    });
    assert_eq!(
        (&waiting["body_base64"], &waiting["key"], &waiting["deliveries"]),
        (&json!("/w=="), &json!("k"), &json!(1))
    );
    assert_eq!(
        ask(0, "POST", "/q/ack", json!({ "receipts": [waiting["receipt"]] })).json(),
        json!({ "applied": [true] })
    );
    for (method, path, body, code) in [
        ("PUT", "/q", json!({ "shards": 4 }), "bad_parameter"),
        ("PUT", "/q", json!({ "shards": 3, "visibility": 1 }), "bad_parameter"),
        ("PUT", "/%7Bq%7D", json!({}), "bad_parameter"),
        ("POST", "/q/messages", json!({ "messages": [{}] }), "bad_parameter"),
        ("POST", "/q/receive", json!({ "count": 257 }), "bad_parameter"),
        ("POST", "/q/receive", json!({ "group": "other" }), "unknown_group"),
        ("POST", "/q/ack", json!({ "receipts": ["1"] }), "bad_parameter"),
        ("POST", "/q/extend", json!({ "receipts": [] }), "bad_parameter"),
    ] {
        assert_eq!(ask(0, method, path, body.clone()).code(), code, "{path} {body}");
    }
    Redis::to(world.redis[0]).ask("DEL peer-ring:queue:q:1");
    assert_eq!(ask(0, "GET", "/q", Value::Null).code(), "incomplete_queue");
    assert_eq!(ask(0, "DELETE", "/q", Value::Null).status, 204);
    assert_eq!(ask(0, "GET", "", Value::Null).json(), json!({ "queues": [] }));
    // The other nodes remember three shards.
    ask(0, "PUT", "/q", Value::Null);
    assert_eq!(
        ask(2, "POST", "/q/messages", json!({ "messages": [{ "body": "new" }] })).status,
        200
    );
    assert_eq!(ask(1, "POST", "/q/receive", Value::Null).json()["messages"][0]["body"], "new");
}
