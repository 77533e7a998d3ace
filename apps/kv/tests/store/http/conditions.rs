//! A write's condition is never ignored.

use crate::world::World;
use crate::world::http::{Told, ask, get, send};

fn with(world: &World, method: &str, header: &str) -> Told {
    let head = format!("{method} /v1/kv/default/k HTTP/1.1\r\nhost: x\r\nconnection: close\r\n");
    let body = if method == "PUT" { "content-length: 3\r\n\r\nnew" } else { "\r\n" };
    send(world.http[0], format!("{head}{header}\r\n{body}").as_bytes())
}

#[test]
fn a_write_under_a_condition_is_refused_and_nothing_is_written() {
    let world = World::alone();
    ask(world.http[0], "PUT", "/v1/kv/default/k", b"old");
    for method in ["PUT", "DELETE"] {
        for header in [
            "if-match: \"a\"",
            "If-None-Match: *",
            "if-unmodified-since: Wed, 21 Oct 2015 07:28:00 GMT",
        ] {
            let told = with(&world, method, header);
            assert_eq!((told.status, &told.code()[..]), (501, "conditional_write"), "{header}");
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
