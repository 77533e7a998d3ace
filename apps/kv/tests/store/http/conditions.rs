//! A write's condition is never ignored.

use peer_ring_testkit::http::raw::{Told, ask, get, send};

use crate::world::World;

fn with(world: &World, method: &str, header: &str) -> Told {
    let head = format!("{method} /v1/kv/default/k HTTP/1.1\r\nhost: x\r\nconnection: close\r\n");
    let body = if method == "PUT" { "content-length: 3\r\n\r\nnew" } else { "\r\n" };
    send(world.http[0], format!("{head}{header}\r\n{body}").as_bytes())
}

#[test]
fn a_write_whose_condition_fails_writes_nothing() {
    let world = World::alone();
    ask(world.http[0], "PUT", "/v1/kv/default/k", b"old");
    for method in ["PUT", "DELETE"] {
        for (header, wanted) in [
            ("if-match: \"a\"", (412, "condition_failed")),
            ("If-None-Match: *", (412, "condition_failed")),
            ("if-none-match: unquoted", (400, "bad_parameter")),
            ("if-unmodified-since: Wed, 21 Oct 2015 07:28:00 GMT", (501, "conditional_write")),
        ] {
            let told = with(&world, method, header);
            assert_eq!((told.status, &told.code()[..]), wanted, "{header}");
            assert_eq!(told.json()["error"]["may_have_happened"], false);
        }
    }
    let told = with(&world, "PUT", "content-range: bytes 0-2/9");
    assert_eq!((told.status, &told.code()[..]), (400, "partial_write"));
    assert_eq!(get(world.http[0], "/v1/kv/default/k").body, b"old");
}

#[test]
fn a_value_that_the_client_holds_is_not_sent_again() {
    let world = World::alone();
    ask(world.http[0], "PUT", "/v1/kv/default/k", b"old");
    let got = get(world.http[0], "/v1/kv/default/k");
    let etag = got.header("etag").unwrap();
    let again = with(&world, "GET", &format!("if-none-match: {etag}"));
    assert_eq!((again.status, again.header("etag"), again.body.len()), (304, Some(etag), 0));
    assert_eq!(with(&world, "GET", &format!("if-match: {etag}")).body, b"old");
    ask(world.http[0], "PUT", "/v1/kv/default/k", b"new");
    assert_eq!(with(&world, "GET", &format!("if-none-match: {etag}")).body, b"new");
    assert_eq!(with(&world, "GET", &format!("if-match: {etag}")).status, 412);
    assert_eq!(with(&world, "GET", "range: bytes=0-0").body, b"new");
}

#[test]
fn a_tag_lets_one_write_through() {
    let world = World::alone();
    let created = with(&world, "PUT", "if-none-match: *");
    let if_match = |told: &Told| format!("if-match: {}", told.header("etag").unwrap());
    assert_eq!(if_match(&created), if_match(&get(world.http[0], "/v1/kv/default/k")));
    let replaced = with(&world, "PUT", &if_match(&created));
    assert_eq!([replaced.status, with(&world, "PUT", &if_match(&created)).status], [204, 412]);
    let plain = ask(world.http[0], "PUT", "/v1/kv/default/k", b"new");
    assert_eq!(
        [replaced, plain].map(|it| with(&world, "DELETE", &if_match(&it)).status),
        [412, 204]
    );
    assert_eq!(with(&world, "PUT", "if-match: *").status, 412);
}

#[test]
fn named_functions_change_a_value() {
    let world = World::alone();
    for (query, body, status, wanted) in [
        ("increment", "", 200, "1"),
        ("increment&by=-5", "", 200, "-4"),
        ("set-if-absent", "x", 412, "condition_failed"),
        ("append", "x", 200, "-4x"),
        ("increment", "", 409, "not_an_integer"),
        ("swap", "9223372036854775807", 200, "-4x"),
        ("increment", "", 409, "overflow"),
        ("set", "me", 200, "me"),
        ("expire-if-equal&ttl=1h", "you", 412, "condition_failed"),
        ("expire-if-equal&ttl=1h", "me", 200, "me"),
        ("expire-if-equal", "me", 400, "bad_parameter"),
        ("persist&ttl=1h", "", 400, "bad_parameter"),
        ("persist", "", 200, "me"),
        ("delete-if-equal", "you", 412, "condition_failed"),
        ("delete-if-equal", "me", 204, ""),
        ("expire&ttl=1h", "", 412, "condition_failed"),
        ("set-if-absent", "x", 200, "x"),
        ("take", "", 200, "x"),
        ("take", "", 204, ""),
        ("increment", "5", 400, "bad_parameter"),
        ("nothing", "", 400, "bad_parameter"),
    ] {
        let path = format!("/v1/kv/default/a/b/change?fn={query}");
        let told = ask(world.http[0], "POST", &path, body.as_bytes());
        let said =
            if told.status < 300 { told.body.escape_ascii().to_string() } else { told.code() };
        assert_eq!((told.status, &said[..]), (status, wanted), "{query}");
    }
    let without_key = |query| ask(world.http[0], "POST", query, b"v").status;
    assert_eq!(without_key("/v1/kv/default/change?fn=set"), 405);
    assert_eq!(without_key("/v1/kv/default/change?fn=set&key=k"), 200);
}

#[test]
fn a_change_with_a_request_id_happens_once_at_whichever_node() {
    let world = World::start(3, crate::world::fronts());
    let add = |node: usize, by: u8, id: &str| {
        let line = format!("POST /v1/kv/default/n/change?fn=increment&by={by} HTTP/1.1");
        let head =
            format!("{line}\r\nhost: x\r\nconnection: close\r\nidempotency-key: {id}\r\n\r\n");
        send(world.http[node], head.as_bytes())
    };
    let sums = [(0, "a"), (1, "b"), (2, "a")].map(|(node, id)| add(node, 1, id).body);
    assert_eq!(sums, [b"1", b"2", b"1"]);
    assert_eq!(add(0, 2, "a").code(), "id_reused");
    assert_eq!(get(world.http[0], "/v1/kv/default/n").body, b"2");
    assert_eq!(get(world.http[0], "/v1/kv/default").json()["keys"], serde_json::json!(["n"]));
    // A long value is not kept with the id.
    ask(world.http[0], "PUT", "/v1/kv/default/n", &[b'x'; 10_000]);
    let head = "POST /v1/kv/default/n/change?fn=append HTTP/1.1\r\nhost: x\r\nconnection: close";
    let append = format!("{head}\r\nidempotency-key: c\r\ncontent-length: 1\r\n\r\nx");
    let [first, again] = [0, 1].map(|node| send(world.http[node], append.as_bytes()));
    assert_eq!((first.body.len(), again.status), (10_001, 204));
    assert_eq!(first.header("etag"), again.header("etag"));
    assert_eq!([&first, &again].map(|it| it.header("peer-ring-value")), [None, Some("omitted")]);
}
