//! Cross-origin writes and admin commands from browsers are rejected. Other clients are not
//! affected.

use peer_ring_testkit::http::raw::{Told, get, send};

use crate::world::World;

#[test]
fn a_page_of_another_site_cannot_write() {
    let world = World::alone();
    let http = world.http[0];
    let ask = |method: &str, more: &str| {
        let head = format!("{method} /v1/kv/default/k HTTP/1.1\r\nhost: node:7501\r\n{more}");
        let rest = "content-length: 1\r\nconnection: close\r\n\r\nv";
        send(http, format!("{head}{rest}").as_bytes())
    };
    for more in ["", "origin: http://node:7501\r\n", "sec-fetch-site: same-origin\r\n"] {
        assert_eq!(ask("PUT", more).status, 204, "{more}");
    }
    for more in ["origin: http://evil.example\r\n", "sec-fetch-site: cross-site\r\n"] {
        for method in ["PUT", "DELETE"] {
            let told = ask(method, more);
            assert_eq!((told.status, &told.code()[..]), (403, "cross_origin"), "{method} {more}");
        }
    }
    assert_eq!(get(http, "/v1/kv/default/k").body, b"v");
}

#[test]
fn a_page_of_another_site_cannot_give_the_orders_of_operators() {
    let world = World::alone();
    let http = world.http[0];
    let order = |path: &str, more: &str| -> Told {
        let head = format!("POST {path} HTTP/1.1\r\nhost: node:7501\r\n{more}");
        send(http, format!("{head}content-length: 0\r\nconnection: close\r\n\r\n").as_bytes())
    };
    for more in ["origin: http://evil.example\r\n", "sec-fetch-site: cross-site\r\n"] {
        for path in ["/v1/leave", "/v1/ring/apply", "/v1/ring/cancel", "/v1/ring/recover"] {
            let told = order(path, more);
            assert_eq!((told.status, &told.code()[..]), (403, "cross_origin"), "{path} {more}");
        }
    }
    assert_eq!(get(http, "/v1/leave").json()["left"], false);
    for more in ["", "origin: http://node:7501\r\n"] {
        assert_eq!(order("/v1/ring/cancel", more).code(), "idle", "it is heard: {more}");
    }
}
