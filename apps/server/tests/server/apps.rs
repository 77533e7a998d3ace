//! Several apps on one node.

use peer_ring_kv::Kv;
use peer_ring_server::{AppHandle, Server, json_api};
use peer_ring_testkit::{PATIENCE, until};

use crate::shop::{Place, Shop, server};

fn is_agreed(place: &Place) -> bool {
    let ring = place.client().get("/v1/ring").unwrap().json();
    ring["agreed"].as_array().unwrap().contains(&"shop".into())
}

#[test]
fn an_app_of_a_later_release_becomes_agreed_and_takes_an_operator_s_orders() {
    let place = Place::new();
    let data = format!("data: {{directory: {:?}}}", place.folder.path().join("data"));
    let first = place.start(Server::new().store(), &data);
    assert!(!is_agreed(&place));
    place.runtime.block_on(first.stop());
    let later = || place.start(Server::new().store().app(Shop { step: 1 }), &data);
    let order = |consistency: &str| {
        let body = format!(r#"{{"namespace": "shop", "consistency": "{consistency}"}}"#);
        let answer = place.client().post("/v1/ring/consistency", &body).unwrap();
        assert_eq!(answer.status, 200, "{}", answer.body);
    };
    let node = later();
    until("the app is agreed", PATIENCE, || is_agreed(&place));
    order("quorum");
    place.runtime.block_on(node.stop());
    let node = later();
    assert_eq!(place.runtime.block_on(node.handle::<Shop>().ask("a".into())), Ok(1));
    assert!(!is_agreed(&place));
    order("agreed");
    until("the app is agreed again", PATIENCE, || is_agreed(&place));
}

#[test]
fn the_code_beside_one_app_reaches_the_others() {
    let (place, (found, told)) = (Place::new(), std::sync::mpsc::channel());
    let look = move |node: AppHandle<Shop>| found.send(node.handle_of::<Kv>().is_some()).unwrap();
    place.start(server().on_start(look).store(), "");
    assert_eq!(Vec::from_iter(told.try_iter()), [true]);
}

#[test]
fn an_author_s_mistake_is_named_before_anything_starts() {
    for (server, expected) in [
        (Server::new(), "has no app"),
        (server().app(Shop { step: 1 }), "two apps are called shop"),
        (server().pubsub(), "the app kv is used, and was not added"),
        (
            Server::new().store().routes("shop", json_api::<Shop>),
            "the app shop is used, and was not added",
        ),
        (
            server().routes("ring", json_api::<Shop>),
            "\"ring\" cannot be the name of routes or commands",
        ),
        (
            server().routes("a/b", json_api::<Shop>),
            "\"a/b\" cannot be the name of routes or commands",
        ),
    ] {
        let (code, said) = Place::new().refusal(server, "");
        assert!(code == 70 && said.ends_with(expected), "{said}");
    }
}
