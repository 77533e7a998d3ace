//! Users, their rights, and TLS.

use peer_ring::security::{CertificateFiles, FrontTls, PasswordHash, Users};
use peer_ring_fronts::FrontSecurity;
use peer_ring_testkit::certificates::Certificates;
use peer_ring_testkit::http::{Client, raw};
use peer_ring_testkit::redis::Redis;
use tempfile::NamedTempFile;

use crate::server::{Server, config};

/// A node with a `reader` and a `writer`, whose passwords are their names.
fn with_users() -> (Server, NamedTempFile) {
    let file = NamedTempFile::new().unwrap();
    let user = |(name, rights): (&str, &str)| {
        format!("{name} {rights}:counters {}\n", PasswordHash::of(name.as_bytes()))
    };
    std::fs::write(&file, [("reader", "read"), ("writer", "read,write")].map(user).concat())
        .unwrap();
    let security =
        FrontSecurity { users: Users::watch(file.path()).unwrap(), ..FrontSecurity::default() };
    (Server::with(config(), security).unwrap(), file)
}

#[test]
fn a_redis_client_logs_in_and_has_the_rights_of_its_user() {
    let (server, _file) = with_users();
    let mut redis = Redis::to(server.redis);
    for (line, reply) in [
        ("PING", "-NOAUTH "),
        ("TOTAL a", "-NOAUTH "),
        ("HELLO 3", "-NOAUTH "),
        ("AUTH reader wrong", "-WRONGPASS "),
        ("AUTH reader reader", "+OK"),
        ("TOTAL a", ":0"),
        (
            "COUNT a",
            "-NOPERM User reader has no permissions to run the 'count' command: it needs write:counters",
        ),
        ("CLIENT LIST", "-NOPERM "),
        ("HELLO 2 AUTH writer writer", "[server redis "),
        ("COUNT a", ":1"),
        ("RESET", "+RESET"),
        ("COUNT a", "-NOAUTH "),
    ] {
        let told = redis.ask(line);
        assert!(told.starts_with(reply), "{line}: {told}");
    }
}

#[test]
fn a_client_that_has_not_logged_in_cannot_send_much() {
    let (server, _file) = with_users();
    let mut redis = Redis::to(server.redis);
    redis.send(&[&b"*2\r\n$4\r\nECHO\r\n$100000\r\n"[..], &[b'x'; 20_000]].concat());
    assert_eq!(redis.told(), "-NOAUTH Authentication required.");
    assert!(redis.is_closed());
}

#[test]
fn an_http_client_has_the_rights_of_its_user_and_probes_need_none() {
    let (server, _file) = with_users();
    let status = |user: &str, method, path| {
        let mut client =
            Client::new(server.http).with_header(&format!("authorization: Bearer {user}"));
        client.ask(method, path, "").unwrap().status
    };
    let hello = "/v1/counters/hello";
    assert_eq!(
        ["nobody", "reader", "writer"].map(|user| status(user, "GET", hello)),
        [401, 200, 200]
    );
    assert_eq!(
        ["nobody", "reader", "writer"].map(|user| status(user, "POST", hello)),
        [401, 403, 200]
    );
    assert_eq!(status("writer", "POST", "/v1/recount"), 403);
    assert_eq!(raw::get(server.http, "/healthz").status, 200);
    let challenge = raw::get(server.http, "/metrics");
    assert_eq!(challenge.header("www-authenticate"), Some(r#"Basic realm="peer-ring""#));
}

#[test]
fn a_port_with_tls_tells_a_plain_client_so() {
    let made = Certificates::generate();
    let files = CertificateFiles { certificate: made.cert.clone(), key: made.key.clone() };
    let tls = Some(FrontTls::watch(&files).unwrap());
    let security =
        FrontSecurity { redis_tls: tls.clone(), http_tls: tls, ..FrontSecurity::default() };
    let server = Server::with(config(), security).unwrap();
    assert_eq!(Redis::to(server.redis).ask("PING"), "-ERR this port requires TLS");
    assert_eq!(raw::get(server.http, "/healthz").code(), "tls_required");
}

#[test]
fn every_method_of_a_module_that_may_change_something_needs_the_right_to_write() {
    let (server, _file) = with_users();
    for method in ["POST", "PUT", "PATCH", "DELETE"] {
        let mut reader = Client::new(server.http).with_header("authorization: Bearer reader");
        assert_eq!(reader.ask(method, "/v1/counters/hello", "").unwrap().status, 403, "{method}");
    }
}
