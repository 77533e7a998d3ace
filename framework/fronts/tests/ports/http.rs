//! The routes of the HTTP front, and of the port for admin operations.

use peer_ring_fronts::FrontSecurity;
use peer_ring_testkit::http::raw::{ask, get};

use crate::server::{Server, config};

#[test]
fn it_has_the_routes_of_the_node_and_of_its_modules() {
    let server = Server::start();
    for path in ["/healthz", "/metrics", "/dashboard", "/v1/ring", "/v1/counters/hello"] {
        assert_eq!(get(server.http, path).status, 200, "{path}");
    }
    assert_eq!(get(server.http, "/").header("location"), Some("dashboard"));
    assert_eq!(ask(server.http, "POST", "/v1/recount", b"").body, b"recounted");
}

#[test]
fn an_unknown_route_or_method_has_the_common_error_body() {
    let server = Server::start();
    let unknown = get(server.http, "/v1/kv/default/key");
    assert_eq!((unknown.status, unknown.code()), (404, "unknown_route".to_owned()));
    assert_eq!(unknown.json()["error"]["may_have_happened"], false);
    let wrong = ask(server.http, "DELETE", "/v1/counters/hello", b"");
    assert_eq!((wrong.status, wrong.code()), (405, "unknown_method".to_owned()));
}

#[test]
fn only_the_port_for_admin_operations_takes_them() {
    let security = FrontSecurity {
        operate_listen: Some("127.0.0.1:0".to_owned()),
        ..FrontSecurity::default()
    };
    let server = Server::with(config(), security).unwrap();
    let (operate, refused) =
        (server.operate.unwrap(), ask(server.http, "POST", "/v1/recount", b""));
    assert_eq!((refused.status, refused.code()), (403, "operate_port".to_owned()));
    assert_eq!(refused.json()["operate_port"]["address"], operate.to_string());
    assert_eq!(ask(operate, "POST", "/v1/recount", b"").status, 200);
    assert_eq!(get(operate, "/v1/counters/hello").status, 404);
}
