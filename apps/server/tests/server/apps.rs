//! Several apps on one node.

use peer_ring_kv::Kv;
use peer_ring_server::{AppHandle, Server, json_api};
use peer_ring_testkit::ports::free_address;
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
fn the_store_takes_no_name_of_another_app_and_lends_it_no_settings() {
    let both = || Server::new().store().app(Shop { step: 1 });
    let (code, said) = Place::new().refusal(both(), "namespaces: {shop: {consistency: quorum}}");
    assert!(code == 78 && said.contains("namespaces.shop: the app shop has"), "{code}: {said}");
    let place = Place::new();
    let node = place.start(both(), "namespaces: {default: {ttl_ms: 60000}}");
    place.write("namespaces: {shop: {}}");
    let said = node.reload().unwrap_err().to_string();
    assert!(said.contains("namespaces.shop: the app shop has"), "{said}");
    let created =
        place.client().put("/v1/namespaces/shop", r#"{"consistency": "quorum"}"#).unwrap();
    assert!(created.status == 400 && created.body.contains("the app shop has"), "{}", created.body);
    let altered = place.client().patch("/v1/namespaces/shop", r#"{"ttl_ms": 1000}"#).unwrap();
    assert!(altered.status == 400 && altered.body.contains("the app shop has"), "{}", altered.body);
    assert!(is_agreed(&place));
    let listed = place.client().get("/v1/namespaces").unwrap().json();
    let ttl = |it: &serde_json::Value| (it["name"].to_string(), it["ttl_ms"].as_u64());
    let ttls: Vec<_> = listed["namespaces"].as_array().unwrap().iter().map(ttl).collect();
    assert_eq!(ttls, [("\"default\"".into(), Some(60_000)), ("\"shop\"".into(), None)]);
}

#[test]
fn the_store_drops_no_namespace_that_a_later_app_is_named_like() {
    let place = Place::new();
    let data = format!("data: {{directory: {:?}}}", place.folder.path().join("data"));
    let first = place.start(Server::new().store(), &data);
    let created = place.client().put("/v1/namespaces/shop", "{}").unwrap();
    assert!(created.status < 300, "{}", created.body);
    place.runtime.block_on(first.stop());
    let _node = place.start(Server::new().store().app(Shop { step: 1 }), &data);
    let dropped = place.client().delete("/v1/namespaces/shop").unwrap();
    assert!(dropped.status == 400 && dropped.body.contains("the app shop has"), "{}", dropped.body);
}

#[test]
fn another_app_is_listed_with_majorities_of_the_replicas_that_it_gets() {
    #[derive(Clone)]
    struct Wide;
    impl peer_ring::App for Wide {
        const NAME: &'static str = "wide";
        type Command = String;
        type Reply = ();

        fn key(name: &String) -> peer_ring::Key {
            name.into()
        }

        fn plan(&self, _: &String) -> peer_ring::Plan {
            peer_ring::Plan::change(5)
        }

        fn replica_counts(&self) -> Vec<u8> {
            vec![5]
        }

        fn handle(&mut self, _: &mut peer_ring::Records<'_>, _: String) {}
    }
    let place = Place::new();
    let _node = place.start(Server::new().store().app(Wide), "namespaces: {default: {n: 1}}");
    let listed = place.client().get("/v1/namespaces").unwrap().json();
    let wide = &listed["namespaces"][1];
    assert_eq!(["n", "r", "w"].map(|it| wide[it].as_u64()), [3, 2, 2].map(Some), "{listed}");
}

#[test]
fn the_namespaces_of_an_added_store_are_changing_until_a_majority_has_taken_them() {
    let (places, peers) = ([(); 3].map(|()| Place::new()), [(); 3].map(|()| free_address()));
    let members = [0, 1, 2].map(|at| format!("{{name: n{at}, address: '{}'}}", peers[at]));
    let start = |at: usize, server: Server| {
        let Place { folder, runtime, .. } = &places[at];
        let server = server.variables(&[
            ("PEER_RING_NODE_NAME", &format!("n{at}")),
            ("PEER_RING_LISTEN_PEERS", &peers[at].to_string()),
            ("PEER_RING_DISCOVERY_STATIC_MEMBERS", &format!("[{}]", members.join(", "))),
            ("PEER_RING_DATA_DIRECTORY", folder.path().join("data").to_str().unwrap()),
        ]);
        runtime.block_on(server.config(places[at].write("")).start()).unwrap()
    };
    let nodes = [0, 1, 2].map(|at| start(at, server()));
    places.iter().zip(&nodes).for_each(|(it, node)| it.runtime.block_on(node.ready()).unwrap());
    places.iter().zip(nodes).for_each(|(it, node)| it.runtime.block_on(node.stop()));
    let is_listed = |is_changing: bool| {
        let listed = places[0].client().get("/v1/namespaces").unwrap().json();
        listed["namespaces"][0]["is_changing"] == is_changing
    };
    let _first = start(0, server().store());
    until("the namespace is changing", PATIENCE, || is_listed(true));
    let _others = [1, 2].map(|at| start(at, server().store()));
    until("the ring has the namespace", PATIENCE, || is_listed(false));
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

/// What all nodes of this program have logged since the first call.
fn log() -> String {
    static TEXT: std::sync::Mutex<Vec<u8>> = std::sync::Mutex::new(Vec::new());
    struct Writer;
    impl std::io::Write for Writer {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            TEXT.lock().unwrap().write(bytes)
        }
        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }
    _ = tracing_subscriber::fmt().with_ansi(false).with_writer(|| Writer).try_init();
    String::from_utf8_lossy(&TEXT.lock().unwrap()).into_owned()
}

#[test]
fn the_log_names_the_node_that_lacks_an_app() {
    use peer_ring::{Config, Node, NodeName, Sighting};
    log();
    let all = ["old", "new"].map(|name| (name, peer_ring_testkit::ports::free_address()));
    let members = all.map(|(name, at)| Sighting::new(NodeName::new(name).unwrap(), at.to_string()));
    let [old, new] = all.map(|(name, listen)| {
        let mut config = Config::new(name).unwrap();
        (config.listen, config.members) = (listen, members.to_vec());
        Node::builder().config(config).app(Shop { step: 1 })
    });
    let _nodes = [old.launch().unwrap(), new.also(Kv::default()).launch().unwrap()];
    until("it is logged", PATIENCE, || log().contains("old does not run the app kv, unlike new"));
}

#[test]
fn a_healthy_node_with_two_apps_does_not_advise_to_give_up_agreement() {
    log();
    let place = Place::new();
    let node = place.start(Server::new().store().app(Shop { step: 1 }), "");
    assert_eq!(place.runtime.block_on(node.handle::<Shop>().ask("a".into())), Ok(1));
    place.runtime.block_on(node.stop());
    assert!(!log().contains("shop is agreed, but"), "{}", log());
}
