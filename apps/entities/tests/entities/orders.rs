//! What a turn may order, and how much of it.

use std::collections::BTreeSet;

use peer_ring_entities::prelude::*;
use peer_ring_testkit::http::Answer;
use peer_ring_testkit::{PATIENCE, until};
use serde_json::{Value, json};

use crate::operating::{listed, mend};
use crate::shop::{Print, Shelf, Shop, shop};

#[derive(Default, Serialize, Deserialize)]
struct Clerk {
    badge: Badge,
}

/// It writes a field that it does not read, as a later release would.
#[derive(Default, Serialize, Deserialize)]
struct Badge {
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    rank: Option<u8>,
}

#[entity("clerk")]
impl Clerk {
    pub fn is_new(&self, cx: &Cx<Self>) -> bool {
        cx.is_new()
    }

    pub fn talk(&self, bytes: usize) -> String {
        "x".repeat(bytes)
    }

    pub fn shout(&mut self, cx: &mut Cx<Self>, bytes: usize) {
        cx.publish("shouts", &"x".repeat(bytes));
    }

    /// Sends so many messages to the clerk `b`.
    pub fn send(&mut self, cx: &mut Cx<Self>, count: usize, bytes: usize) {
        (0..count).for_each(|_| cx.tell(&Id::<Self>::new("b")).read("x".repeat(bytes)));
    }

    pub fn send_by_timer(&mut self, cx: &mut Cx<Self>, count: usize, bytes: usize) {
        cx.timer("send", cx.now()).send(count, bytes);
    }

    pub fn plan(&mut self, cx: &mut Cx<Self>, first: u32, count: u32) {
        for name in first..first + count {
            cx.timer(name.to_string(), cx.now().after(Duration::from_secs(3_600))).promote();
        }
    }

    pub fn print_twice(&mut self, cx: &mut Cx<Self>) {
        (0..2).for_each(|_| _ = cx.effect(Print { shelf: "a".into(), note: String::new() }));
    }

    pub fn delegate_twice(&mut self, cx: &mut Cx<Self>) {
        (0..2).for_each(|_| cx.tell(&Id::<Self>::new("b")).print_twice());
    }

    pub fn resign(&mut self, cx: &mut Cx<Self>) {
        self.plan(cx, 0, 1);
        self.print_twice(cx);
        cx.delete();
    }

    pub fn promote(&mut self) {
        self.badge.rank = Some(1);
    }

    fn read(&mut self, text: String) {
        assert!(!text.is_empty(), "there is nothing to read");
    }
}

/// A shop whose effects leave their ids on a shelf.
fn start() -> Shop {
    let server = Shop::configure(Server::new(), &[]).entities(shop().with::<Clerk>());
    let print = async |id: EffectId, it: Print| Ok(Shelf::at(it.shelf).printed(id.to_string()));
    Shop::run(server.effect(print))
}

/// `path` is `ID/METHOD`.
fn call(shop: &mut Shop, path: &str, arguments: Value) -> Answer {
    shop.client.post(&format!("/v1/shop/clerk/{path}"), &arguments.to_string()).unwrap()
}

fn pending(shop: &mut Shop) -> Value {
    shop.admin("entity?type=clerk&id=a")["pending"].take()
}

fn until_printed(shop: &mut Shop, count: usize) {
    until("each effect has run with its own id", PATIENCE, || {
        serde_json::from_value::<BTreeSet<String>>(shop.notes("a")).unwrap().len() == count
    });
}

#[test]
fn a_reply_a_published_message_and_a_whole_turn_are_bounded() {
    let mut shop = start();
    for (path, arguments, words) in [
        ("a/talk", json!({"bytes": 1 << 20}), "the reply has"),
        ("a/shout", json!({"bytes": 256 << 10}), "a published message has"),
        ("a/send", json!({"count": 17, "bytes": 250_000}), "what a turn sends has"),
    ] {
        let answer = call(&mut shop, path, arguments);
        assert!(answer.status == 413 && answer.body.contains(words), "{path}: {}", answer.status);
    }
}

#[test]
fn a_client_sets_a_thousand_timers_and_then_only_replaces_them() {
    let mut shop = start();
    let statuses = [(0, 1_000), (1_000, 1), (999, 1)].map(|(first, count)| {
        call(&mut shop, "a/plan", json!({"first": first, "count": count})).status
    });
    assert_eq!(statuses, [200, 429, 200]);
}

#[test]
fn an_outbox_that_is_full_of_bytes_takes_what_a_timer_sends_and_has_room_after_delivery() {
    let mut shop = start();
    let (poison, load) = (json!({"count": 1, "bytes": 0}), json!({"count": 16, "bytes": 250_000}));
    call(&mut shop, "a/send", poison.clone());
    let statuses = [(); 5].map(|()| call(&mut shop, "a/send", load.clone()).status);
    assert_eq!(statuses, [200, 200, 200, 200, 429]);
    // This one keeps the outbox from being deleted.
    call(&mut shop, "a/send", poison);
    call(&mut shop, "a/send_by_timer", json!({"count": 4, "bytes": 250_000}));
    until("the timer has sent", PATIENCE, || pending(&mut shop)[0]["count"] == 70);
    let item = listed(&mut shop, Value::is_object);
    mend(&mut shop, "discard", &item);
    until("the load is delivered", PATIENCE, || pending(&mut shop)[0]["count"] == 5);
    assert_eq!(call(&mut shop, "a/send", load).status, 200);
}

#[test]
fn the_effects_of_one_turn_and_of_one_delivery_have_different_ids() {
    let mut shop = start();
    call(&mut shop, "a/delegate_twice", json!({}));
    until_printed(&mut shop, 4);
}

#[test]
fn a_deleted_entity_is_new_again_and_only_its_effects_go_on() {
    let mut shop = start();
    let is_new = |shop: &mut Shop| call(shop, "a/is_new", json!({})).json() == true;
    assert!(is_new(&mut shop));
    call(&mut shop, "a/plan", json!({"first": 1, "count": 1}));
    assert!(!is_new(&mut shop));
    call(&mut shop, "a/resign", json!({}));
    assert!(is_new(&mut shop));
    until_printed(&mut shop, 2);
    until("no timer is left", PATIENCE, || pending(&mut shop) == json!([]));
}

#[test]
fn a_state_of_a_later_release_is_only_read_and_its_messages_are_not_parked() {
    let mut shop = start();
    call(&mut shop, "b/promote", json!({}));
    assert_eq!(call(&mut shop, "b/talk", json!({"bytes": 1})).status, 200);
    let answer = call(&mut shop, "b/promote", json!({}));
    assert_eq!((answer.status, &answer.json()["error"]["code"]), (503, &json!("unreadable_state")));
    call(&mut shop, "a/send", json!({"count": 1, "bytes": 1}));
    let item = listed(&mut shop, |it| it["attempts"].as_u64() >= Some(5));
    assert!(item["next_at_ms"].is_u64(), "{item}");
}
