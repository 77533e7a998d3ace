//! What fails, and what an operator does about it.

use std::sync::Mutex;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Instant;

use peer_ring_entities::EffectError;
use peer_ring_entities::prelude::*;
use peer_ring_testkit::http::Client;
use peer_ring_testkit::{PATIENCE, until};
use serde_json::{Value, json};

use crate::shop::{POISON, Shop};

/// The first item of the list, once it is so.
pub fn listed(shop: &mut Shop, is_so: impl Fn(&Value) -> bool) -> Value {
    until("it is listed", PATIENCE, || is_so(&shop.admin("parked")["items"][0]));
    shop.admin("parked")["items"][0].take()
}

fn is_parked(item: &Value) -> bool {
    item.is_object() && item["next_at_ms"].is_null()
}

pub fn mend(shop: &mut Shop, action: &str, item: &Value) -> Value {
    let order = json!({"action": action, "ids": [item["id"]]}).to_string();
    shop.client.post("/v1/entity-admin/mend", &order).unwrap().json()["ids"].take()
}

#[test]
fn a_poison_message_blocks_only_its_pair_and_fills_its_outbox() {
    let mut shop = Shop::start();
    POISON.lock().unwrap().insert("hemlock".into());
    shop.post("a/send", json!({"to": "b", "notes": ["before", "hemlock", "after"]}));
    let item = listed(&mut shop, is_parked);
    assert_eq!(
        (&item["attempts"], &item["count"], &item["to"]["id"]),
        (&json!(5), &json!(2), &json!("b"))
    );
    assert!(item["error"].as_str().unwrap().contains("hemlock is poison"));
    shop.post("c/send", json!({"to": "b", "notes": ["beside"]}));
    shop.until_notes("b", json!(["before", "beside"]));
    until("it is counted", PATIENCE, || shop.metric("parked") == 1);

    let statuses =
        (0..11).map(|_| shop.post("a/send", json!({"to": "b", "notes": vec![""; 999]})).status);
    assert_eq!(Vec::from_iter(statuses), [[200; 10].as_slice(), &[429]].concat());
    assert_eq!(shop.admin("entity?type=shelf&id=a")["pending"][0]["count"], 9_992);

    assert_eq!(mend(&mut shop, "discard", &item), json!([item["id"]]));
    assert_eq!(mend(&mut shop, "discard", &item), json!([]));
    shop.until_notes("b", json!(["before", "beside", "after"]));
    until("it has drained", PATIENCE, || {
        shop.admin("entity?type=shelf&id=a")["pending"] == json!([])
    });
    until("nothing is counted", PATIENCE, || shop.metric("parked") + shop.metric("backlog") == 0);
}

#[test]
fn a_parked_timer_is_retried_and_stops_no_other() {
    let mut shop = Shop::start();
    POISON.lock().unwrap().insert("nightshade".into());
    shop.post("a/later", json!({"name": "bad", "in_ms": 0, "note": "nightshade"}));
    shop.post("a/later", json!({"name": "good", "in_ms": 10, "note": "good"}));
    listed(&mut shop, |it| it["next_at_ms"].is_u64());
    let item = listed(&mut shop, is_parked);
    assert_eq!(
        (&item["what"], &item["name"], shop.notes("a")),
        (&json!("timer"), &json!("bad"), json!(["good"]))
    );
    POISON.lock().unwrap().remove("nightshade");
    mend(&mut shop, "retry", &item);
    shop.until_notes("a", json!(["good", "nightshade"]));
}

#[test]
fn a_retry_delivers_the_message_that_it_names_and_no_other() {
    let (mut shop, began) = (Shop::start(), Instant::now());
    POISON.lock().unwrap().insert("foxglove".into());
    shop.post("a/send", json!({"to": "b", "notes": ["foxglove"]}));
    shop.post("c/send", json!({"to": "d", "notes": ["foxglove"]}));
    until("both are parked", PATIENCE, || {
        let list = shop.admin("parked");
        (0..2).all(|at| is_parked(&list["items"][at]))
    });
    assert!(began.elapsed() > Duration::from_millis(3_500), "five attempts take four seconds");
    POISON.lock().unwrap().remove("foxglove");
    let item = listed(&mut shop, is_parked);
    assert_eq!(mend(&mut shop, "retry", &item), json!([item["id"]]));
    shop.until_notes(item["to"]["id"].as_str().unwrap(), json!(["foxglove"]));
    assert_ne!(listed(&mut shop, is_parked)["id"], item["id"]);
}

#[test]
fn a_retried_timer_has_five_new_attempts_and_a_discarded_one_is_gone() {
    let mut shop = Shop::start();
    POISON.lock().unwrap().insert("henbane".into());
    shop.post("a/later", json!({"name": "bad", "in_ms": 0, "note": "henbane"}));
    let item = listed(&mut shop, is_parked);
    mend(&mut shop, "retry", &item);
    assert_eq!(listed(&mut shop, is_parked)["attempts"], 5);
    mend(&mut shop, "discard", &item);
    assert_eq!(shop.admin("entity?type=shelf&id=a")["pending"], json!([]));
}

#[test]
fn an_effect_that_panics_is_tried_again() {
    async fn jammed(_: EffectId, _: crate::shop::Print) -> Result<(), EffectError> {
        panic!("jammed")
    }
    let server = Shop::configure(Server::new(), &[]).entities(crate::shop::shop());
    let mut shop = Shop::run(server.effect(jammed));
    shop.post("a/print", json!({"note": "n"}));
    let item = listed(&mut shop, |it| it["attempts"].as_u64() >= Some(2));
    assert_eq!(item["error"], "its function panicked: jammed");
}

#[test]
fn a_running_effect_is_leased_beyond_its_timeout_and_a_stop_waits_for_it() {
    static STEPS: AtomicU8 = AtomicU8::new(0);
    async fn slow(_: EffectId, _: crate::shop::Print) -> Result<(), EffectError> {
        STEPS.fetch_add(1, Ordering::SeqCst);
        tokio::time::sleep(Duration::from_secs(2)).await;
        STEPS.fetch_add(1, Ordering::SeqCst);
        Ok(())
    }
    let server = Shop::configure(Server::new(), &[]).entities(crate::shop::shop());
    let mut shop = Shop::run(server.effect(slow));
    shop.post("a/print", json!({"note": "n"}));
    until("it has begun", PATIENCE, || STEPS.load(Ordering::SeqCst) > 0);
    let shown = shop.admin("entity?type=shelf&id=a");
    let lease_end = shown["changed_at_ms"].as_u64().unwrap() + 25_000;
    let next = shown["pending"][0]["next_at_ms"].as_u64();
    assert!(next.is_none_or(|it| it >= lease_end), "{shown}");
    shop.runtime.block_on(shop.running.stop());
    assert_eq!(STEPS.load(Ordering::SeqCst), 2);
}

#[test]
fn an_effect_is_repeated_with_one_id_and_its_result_returns_once() {
    let mut shop = Shop::start();
    POISON.lock().unwrap().insert("jam".into());
    let id = shop.post("a/print", json!({"note": "jam"})).json();
    let item = listed(&mut shop, |it| it["attempts"].as_u64() >= Some(2));
    assert_eq!((&item["name"], &item["error"]), (&id, &json!("out of paper")));
    POISON.lock().unwrap().remove("jam");
    shop.until_notes("a", json!([format!("jam {}", id.as_str().unwrap())]));
    assert_ne!(shop.post("a/print", json!({"note": "jam"})).json(), id);
}

#[test]
fn effects_are_bounded_in_number_and_time() {
    let settings = [
        ("PEER_RING_ENTITIES_EFFECTS_MAX", "2"),
        ("PEER_RING_ENTITIES_EFFECT_TIMEOUT_MS", "500ms"),
    ];
    let never = async |_, _: crate::shop::Print| std::future::pending::<Result<(), _>>().await;
    let mut shop = Shop::run(
        Shop::configure(Server::new(), &settings).entities(crate::shop::shop()).effect(never),
    );
    (0..6).for_each(|it| _ = shop.post(&format!("{it}/print"), json!({"note": "n"})));
    until("all have timed out", PATIENCE, || {
        assert!(shop.metric("effects_running") <= 2);
        shop.admin("parked")["items"].as_array().unwrap().len() == 6
    });
    assert_eq!(
        shop.admin("parked")["items"][0]["error"],
        "its function has not returned within 500ms"
    );
}

#[test]
fn an_effect_that_blocks_its_thread_is_listed() {
    static HELD: Mutex<()> = Mutex::new(());
    let _held = HELD.lock().unwrap();
    let blocking = async |_, _: crate::shop::Print| HELD.lock().map(drop).or(Ok(()));
    let settings = [("PEER_RING_ENTITIES_EFFECT_TIMEOUT_MS", "100ms")];
    let mut shop = Shop::run(
        Shop::configure(Server::new(), &settings).entities(crate::shop::shop()).effect(blocking),
    );
    shop.post("a/print", json!({"note": "n"}));
    listed(&mut shop, |it| it["error"] == "its function has not returned within 100ms");
}

#[test]
fn a_restore_refuses_calls_and_is_a_metric() {
    let mut shop = Shop::start();
    shop.post("a/later", json!({"name": "soon", "in_ms": 2_000, "note": "n"}));
    for partition in 0..4 {
        let path = format!("/v1/backup/restores/7/{partition}/4/entities/replace");
        until("the gate is closed", PATIENCE, || {
            shop.client.post(&path, "").unwrap().status == 200
        });
    }
    assert_eq!(shop.notes("a")["error"]["code"], "restoring");
    until("it is a metric", PATIENCE, || shop.metric("restoring") == 1);
}

#[test]
fn a_restore_that_has_left_one_partition_closed_is_shown_while_the_others_work() {
    let mut shop = Shop::start();
    let path = "/v1/backup/restores/7/0/4/entities/replace";
    until("the gate is closed", PATIENCE, || shop.client.post(path, "").unwrap().status == 200);
    until("it is a metric", PATIENCE, || shop.metric("restoring") == 1);
    for shelf in 0..8 {
        shop.post(&format!("{shelf}/later"), json!({"name": "soon", "in_ms": 1_500, "note": "n"}));
    }
    until("a timer has fired", PATIENCE, || {
        assert_eq!(shop.metric("restoring"), 1);
        shop.metric("timers_total") > 0
    });
    let parked = shop.client.get("/v1/entity-admin/parked").unwrap();
    assert_eq!(parked.json()["error"]["code"], "restoring");
}

#[test]
fn a_reader_only_reads_and_only_an_operator_looks_inside() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("users");
    // Each password is the user's name.
    let users = "\
        reader read:shop sha256:3d0941964aa3ebdcb00ccef58b1bb399f9f898465e9886d5aec7f31090a0fb30\n\
        writer read,write:shop sha256:b93006774cbdd4b299389a03ac3d88c3a76b460d538795bc12718011a909fba5\n\
        operator operate:* sha256:06e55b633481f7bb072957eabcf110c972e86691c3cfedabe088024bffe42f23\n\
        ";
    std::fs::write(&file, users).unwrap();
    let shop = Shop::start_with(Server::new(), &[("PEER_RING_USERS_FILE", file.to_str().unwrap())]);
    let statuses = |token: &str| {
        let client = || {
            Client::new(shop.client.address())
                .with_header(&format!("authorization: Bearer {token}"))
        };
        let answers = [
            client().get("/v1/shop/shelf/a/notes"),
            client().post("/v1/shop/shelf/a/add", r#"{"note": "n"}"#),
            client().get("/v1/entity-admin/entity?type=shelf&id=a"),
            client().get("/v1/entity-admin/parked"),
            client().post("/v1/entity-admin/mend", r#"{"action": "retry", "ids": []}"#),
        ];
        answers.map(|it| it.unwrap().status)
    };
    assert_eq!(statuses("nobody"), [401; 5]);
    assert_eq!(statuses("reader"), [200, 403, 403, 403, 403]);
    assert_eq!(statuses("writer"), [200, 200, 403, 403, 403]);
    assert_eq!(statuses("operator"), [403, 403, 200, 200, 200]);
}
