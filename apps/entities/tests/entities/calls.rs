//! Calls over HTTP and from Rust.

use std::io::{BufRead, BufReader, Write};

use peer_ring_entities::prelude::*;
use peer_ring_testkit::http::{Answer, Client};
use peer_ring_testkit::{PATIENCE, until};
use serde_json::json;

use crate::shop::{POISON, Shelf, Shop, shop};

fn code(answer: &Answer) -> (u16, String) {
    (answer.status, answer.json()["error"]["code"].as_str().unwrap_or_default().to_owned())
}

#[test]
fn a_mistake_gets_a_clear_error_and_changes_nothing() {
    let mut shop = Shop::start();
    POISON.lock().unwrap().insert("arsenic".into());
    assert_eq!(shop.post("a/add", json!({"note": "one"})).pair(), (200, "1"));
    let long = format!("{}/add", "i".repeat(513));
    for (path, arguments, status, wanted, words) in [
        ("a/ad", json!({}), 404, "unknown_entity_method", "which has add, notes"),
        (
            "a/printed",
            json!({"receipt": "r"}),
            404,
            "unknown_entity_method",
            "\"printed\" is no method",
        ),
        ("a/add", json!({}), 400, "bad_arguments", "missing field `note`"),
        ("a/add", json!({"note": 1}), 400, "bad_arguments", "expected a string"),
        ("a/add", json!({"note": "n", "nite": 1}), 400, "bad_arguments", "unknown field `nite`"),
        (&long, json!({"note": "n"}), 400, "invalid", "513 bytes"),
        ("a/send", json!({"to": "", "notes": ["n"]}), 400, "bad_arguments", "id has 0 bytes"),
        ("a/later", json!({"name": "", "in_ms": 0, "note": "n"}), 400, "invalid", "timer's name"),
        ("a/add", json!({"note": "n".repeat(300_000)}), 413, "too_large", "a message has"),
        ("a/grow", json!({"bytes": 1 << 20, "told": "b"}), 413, "too_large", "the state has"),
        (
            "a/send",
            json!({"to": "b", "notes": vec!["n"; 1_001]}),
            413,
            "too_large",
            "1001 messages",
        ),
        ("a/add", json!({"note": "arsenic"}), 500, "panicked", "arsenic is poison"),
        ("a/add", json!({"note": ""}), 422, "refused", "empty"),
    ] {
        let answer = shop.post(path, arguments);
        assert_eq!(code(&answer), (status, wanted.to_owned()), "{}", answer.body);
        assert!(
            answer.json()["error"]["message"].as_str().unwrap().contains(words),
            "{}",
            answer.body
        );
    }
    assert_eq!(code(&shop.client.post("/v1/shop/shlef/a/add", "{}").unwrap()).0, 404);
    assert_eq!(code(&shop.client.get("/v1/shop/shelf/a/clear").unwrap()).0, 405);
    assert_eq!(shop.admin("entity?type=shelf&id=a")["pending"], json!([]));
    assert_eq!((shop.notes("a"), shop.notes("b")), (json!(["one"]), json!([])));
}

#[test]
fn an_id_is_any_text() {
    let mut shop = Shop::start();
    shop.post("%7Ba%7D%2F%00%C3%A4/add", json!({"note": "n"}));
    let answer =
        shop.client.get("/v1/shop/shelf/%7Ba%7D%2F%00%C3%A4/note?arguments=%7B%22at%22:0%7D");
    assert_eq!(answer.unwrap().json(), json!(["{a}/\0ä", "n"]));
}

#[test]
fn a_repeat_with_a_request_id_gets_the_first_reply() {
    let mut shop = Shop::start();
    let mut keyed = Client::new(shop.client.address()).with_header("idempotency-key: k");
    let mut add = |id: &str, note: &str| {
        keyed.post(&format!("/v1/shop/shelf/{id}/add"), &json!({"note": note}).to_string()).unwrap()
    };
    assert_eq!([add("a", "x").body, add("a", "x").body, add("b", "y").body], ["1", "1", "1"]);
    assert_eq!(code(&add("a", "y")), (409, "request_id_reused".to_owned()));
    assert_eq!([add("c", "").status, add("c", "").status, add("c", "z").status], [422, 422, 409]);
    assert_eq!(shop.notes("a"), json!(["x"]));
}

#[test]
fn a_request_id_is_bounded_and_belongs_to_one_method() {
    let shop = Shop::start();
    let status = |bytes: usize, method: &str| {
        let header = format!("idempotency-key: {}", "k".repeat(bytes));
        let mut keyed = Client::new(shop.client.address()).with_header(&header);
        keyed.post(&format!("/v1/shop/shelf/a/{method}"), r#"{"note": "n"}"#).unwrap().status
    };
    assert_eq!([status(257, "add"), status(256, "add"), status(256, "print")], [400, 200, 409]);
}

#[test]
fn a_request_id_is_forgotten_after_its_time() {
    let entities = shop().keep_replies_for(Duration::from_millis(200));
    let shop = Shop::run(Shop::configure(Server::new(), &[]).entities(entities));
    let mut keyed = Client::new(shop.client.address()).with_header("idempotency-key: k");
    until("it runs again", PATIENCE, || {
        keyed.post("/v1/shop/shelf/a/add", r#"{"note": "n"}"#).unwrap().body == "2"
    });
}

#[test]
fn a_timer_that_is_refused_is_counted_and_gone() {
    let mut shop = Shop::start();
    shop.post("a/later", json!({"name": "t", "in_ms": 0, "note": ""}));
    until("it has fired", PATIENCE, || shop.metric("timers_total") == 1);
    assert_eq!(shop.metric("refused_total"), 1);
    assert_eq!(shop.admin("entity?type=shelf&id=a")["pending"], json!([]));
}

#[test]
fn messages_arrive_in_order_and_one_that_is_refused_is_counted() {
    let mut shop = Shop::start();
    let notes = Vec::from_iter((0..300).map(|it| it.to_string()));
    shop.post("a/send", json!({"to": "b", "notes": ["", "first"]}));
    shop.post("a/send", json!({"to": "b", "notes": notes}));
    shop.until_notes("b", json!([vec!["first".to_owned()], notes].concat()));
    assert_eq!((shop.metric("refused_total"), shop.metric("failures_total")), (1, 0));
}

#[test]
fn a_timer_is_replaced_by_its_name_and_ends_with_its_entity() {
    let mut shop = Shop::start();
    let mut later = |id: &str, name: &str, in_ms: u64, note: &str| {
        assert_eq!(
            shop.post(&format!("{id}/later"), json!({"name": name, "in_ms": in_ms, "note": note}))
                .status,
            200
        );
    };
    later("a", "t", 3_600_000, "replaced");
    later("b", "t", 3_600_000, "deleted");
    later("a", "never", u64::MAX, "never");
    later("a", "t", 1_500, "second");
    later("a", "u", 0, "first");
    shop.post("b/clear", json!({}));
    shop.until_notes("a", json!(["first", "second"]));
    assert_eq!(
        shop.admin("entity?type=shelf&id=b"),
        json!({"state": null, "version": null, "changed_at_ms": null, "pending": []})
    );
    assert_eq!(shop.admin("entity?type=shelf&id=a")["pending"][0]["name"], "never");
    assert_eq!(shop.admin("parked")["items"], json!([]));
}

#[test]
fn a_sidecar_calls_with_types() {
    let Shop { runtime, running, .. } = Shop::start();
    runtime.block_on(async {
        let remote = Remote::to([running.peers().to_string()]).connect(shop()).await.unwrap();
        let shelf = || remote.entity::<Shelf>("a");
        for _ in 0..2 {
            assert_eq!(shelf().add("one".into()).request_id("r").await, Ok(Ok(1)));
        }
        assert_eq!(shelf().add(String::new()).await, Ok(Err("empty".into())));
        assert!(matches!(shelf().printed("private".into()).await, Err(EntityError::Unknown(_))));
        assert_eq!(
            Remote::new(&running.handle()).call(Shelf::at("a").notes()).await.unwrap(),
            ["one"]
        );
        remote.close().await;
    });
}

#[test]
fn subscribers_get_what_is_published_in_order() {
    let mut shop = Shop::start_with(
        Server::new().store().pubsub(),
        &[("PEER_RING_LISTEN_RESP", "127.0.0.1:0")],
    );
    let mut subscriber = std::net::TcpStream::connect(shop.running.resp().unwrap()).unwrap();
    subscriber.set_read_timeout(Some(peer_ring_testkit::PATIENCE)).unwrap();
    subscriber.write_all(b"SUBSCRIBE shouts\r\n").unwrap();
    let mut lines = BufReader::new(subscriber).lines().map(Result::unwrap);
    lines.find(|it| it == ":1").unwrap();
    shop.post("a/shout", json!({"notes": ["x", "y"]}));
    shop.post("a/shout", json!({"notes": ["z"]}));
    assert_eq!(
        Vec::from_iter(lines.filter(|it| it.starts_with('"')).take(3)),
        ["\"x\"", "\"y\"", "\"z\""]
    );
}

#[test]
fn a_body_in_chunks_that_is_too_large_is_called_so() {
    let shop = Shop::start();
    let mut raw = shop.client.raw();
    let size = (2 << 20) + 1;
    let head = "POST /v1/shop/shelf/a/add HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked";
    let text = format!("{head}\r\n\r\n{size:x}\r\n{}\r\n0\r\n\r\n", " ".repeat(size));
    _ = raw.write_all(text.as_bytes());
    let status = BufReader::new(raw).lines().next().unwrap().unwrap();
    assert!(status.starts_with("HTTP/1.1 413"), "{status}");
}
