//! An app's routes and commands on the server's ports.

use std::pin::Pin;

use peer_ring::security::PasswordHash;
use peer_ring_server::axum::Router;
use peer_ring_server::axum::routing::get;
use peer_ring_server::fronts::{RedisCommand, Replies, Request};
use peer_ring_server::{AppHandle, Server, json_api};
use peer_ring_testkit::ports::free_address;
use peer_ring_testkit::redis::Redis;

use crate::shop::{Place, Shop, server};

const STEP: &str = "shop: {step: 1}\n";

fn with_routes() -> Server {
    let front = |_: AppHandle<Shop>| Router::new().route("/", get(async || "open"));
    server().routes("shop", json_api::<Shop>).routes("shop", front)
}

#[test]
fn a_bad_command_gets_an_error_and_changes_nothing() {
    let place = Place::new();
    let (_node, long) = (place.start(with_routes(), STEP), format!("{:?}", "a".repeat(3 << 20)));
    for (body, status, code) in
        [("", 400, "bad_command"), ("{}", 400, "bad_command"), (&long, 413, "too_large")]
    {
        // A client that is still sending may lose the answer.
        let Some(answer) = place.client().post("/v1/shop/ask", body) else {
            assert_eq!(status, 413);
            continue;
        };
        let error = &answer.json()["error"];
        assert_eq!((answer.status, &error["code"]), (status, &code.into()));
        assert_eq!(error["may_have_happened"], false);
    }
    let mut retrying = place.client().with_header("idempotency-key: k");
    assert_eq!(retrying.post("/v1/shop/ask", "\"a\"").unwrap().status, 400);
    assert_eq!(place.client().post("/v1/shop/ask", "\"a\"").unwrap().pair(), (200, "1"));
}

#[test]
fn every_route_of_an_app_needs_its_rights() {
    let place = Place::new();
    let (file, grants) =
        (place.folder.path().join("users"), ["read:other", "read:shop", "write:shop"]);
    let user = |(at, grant)| {
        format!("user{at} {} {grant}\n", PasswordHash::of(format!("token-{at}").as_bytes()))
    };
    let text: String = grants.into_iter().enumerate().map(user).collect();
    std::fs::write(&file, text).unwrap();
    let _node = place.start(with_routes(), &format!("{STEP}users: {{file: {file:?}}}"));
    for (at, expected) in [[403, 403], [200, 403], [403, 200], [401, 401]].into_iter().enumerate() {
        let mut client = place.client().with_header(&format!("authorization: Bearer token-{at}"));
        let answers = [client.get("/v1/shop/"), client.post("/v1/shop/ask", "\"a\"")];
        assert_eq!(answers.map(|it| it.unwrap().status), expected, "user{at}");
        assert_ne!(client.get("/v1/shop").unwrap().status, 200);
    }
}

struct Sell(AppHandle<Shop>);

impl RedisCommand for Sell {
    fn name(&self) -> &'static str {
        "sell"
    }

    fn serve<'a>(
        &'a self,
        requests: &'a [Request],
        mut replies: Replies<'a>,
    ) -> Pin<Box<dyn Future<Output = ()> + 'a>> {
        Box::pin(async move {
            for _ in requests {
                let total = self.0.ask("sold".into()).await.unwrap();
                replies.succeed(|writer| writer.integer(total.cast_signed()));
            }
        })
    }
}

#[test]
fn a_redis_command_is_served_with_the_store_and_without() {
    for (server, has_store) in [(server(), false), (server().store(), true)] {
        let mut place = Place::new();
        place.resp = Some(free_address());
        let node = place.start(server.redis("shop", Sell), STEP);
        let mut redis = Redis::to(node.resp().unwrap());
        assert_eq!([redis.ask("SELL"), redis.ask("sell")], [":1", ":2"]);
        assert_eq!(redis.ask("SET a 1") == "+OK", has_store);
    }
}

struct Named(&'static str);

impl RedisCommand for Named {
    fn name(&self) -> &'static str {
        self.0
    }

    fn serve<'a>(
        &'a self,
        _: &'a [Request],
        _: Replies<'a>,
    ) -> Pin<Box<dyn Future<Output = ()> + 'a>> {
        unreachable!("the server does not start")
    }
}

#[test]
fn a_redis_command_that_another_would_hide_is_refused() {
    for (server, name) in [
        (server(), "ping"),
        (server().store(), "get"),
        (server().limiter(), "cl.throttle"),
        (server().redis("shop", Sell), "Sell"),
    ] {
        let server = server.redis("other", move |_: AppHandle<Shop>| Named(name));
        let (code, said) = Place::new().refusal(server, STEP);
        let expected = format!("two Redis commands are called {}", name.to_uppercase());
        assert!(code == 70 && said.ends_with(&expected), "{said}");
    }
}

#[test]
fn a_redis_command_needs_its_rights_with_the_store_and_without() {
    for server in [server(), server().store()] {
        let mut place = Place::new();
        place.resp = Some(free_address());
        let file = place.folder.path().join("users");
        let [ann, bob] = ["token-a", "token-b"].map(|it| PasswordHash::of(it.as_bytes()));
        let text = format!("ann {ann} read:shop write:default\nbob {bob} write:shop\n");
        std::fs::write(&file, text).unwrap();
        let more = format!("{STEP}users: {{file: {file:?}}}");
        let node = place.start(server.redis("shop", Sell), &more);
        let mut redis = Redis::to(node.resp().unwrap());
        assert!(redis.ask("SELL").starts_with("-NOAUTH"));
        assert_eq!(redis.ask("AUTH ann token-a"), "+OK");
        assert!(redis.ask("SELL").starts_with("-NOPERM"));
        assert_eq!([redis.ask("AUTH bob token-b"), redis.ask("SELL")], ["+OK", ":1"]);
    }
}

#[test]
fn the_limiter_serves_without_the_store() {
    let mut place = Place::new();
    place.resp = Some(free_address());
    let node = place.start(Server::new().limiter(), "");
    let mut redis = Redis::to(node.resp().unwrap());
    let [first, second] = [(); 2].map(|()| redis.ask("CL.THROTTLE a 0 1 3600"));
    assert!(first.starts_with("[:0") && second.starts_with("[:1"), "{first} {second}");
}

#[test]
fn a_port_that_nothing_would_serve_is_refused() {
    let mut place = Place::new();
    place.resp = Some(free_address());
    let (code, said) = place.refusal(server(), "");
    assert!(
        code == 78 && said.ends_with("listen.resp: this server has no Redis commands"),
        "{said}"
    );
}

#[test]
fn a_port_in_use_is_named_and_the_node_lets_go_of_its_others() {
    let place = Place::new();
    let taken = std::net::TcpListener::bind(place.client().address()).unwrap();
    let (code, said) = place.refusal(server(), "");
    assert!(code == 71 && said.starts_with("node n1: listen.http: cannot listen on"), "{said}");
    drop(taken);
    place.start(server(), "");
}
