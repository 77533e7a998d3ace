//! Every response reaches the client, even if the request was not read completely.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::thread::sleep;
use std::time::Duration;

use peer_ring_kv::fronts::{FrontConfig, HttpConfig, Limits};
use peer_ring_testkit::http::raw::{Told, read};

use crate::world::{World, fronts};

const MIB: usize = 1024 * 1024;

/// Sends the whole request before reading, as many clients do, and pauses in between.
fn ask_stubbornly(address: SocketAddr, head: &str, body_bytes: usize) -> Told {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
    stream.write_all(head.as_bytes()).unwrap();
    let piece = vec![b'v'; MIB];
    for _ in 0..body_bytes / MIB {
        stream.write_all(&piece).expect("all of it is taken");
    }
    sleep(Duration::from_millis(100));
    let mut told = Vec::new();
    stream.read_to_end(&mut told).expect("the connection ends in order");
    read(&told)
}

#[test]
fn an_answer_that_was_given_before_the_body_was_read_arrives() {
    let world = World::alone();
    let length = 40 * MIB;
    for (path, more, status) in [
        ("/v1/kv/default/k", "", 413),
        ("/v1/kv/nowhere/k", "", 404),
        ("/v1/kv/default/k?x=1", "", 400),
        ("/v1/kv/default/k", "if-unmodified-since: Wed, 21 Oct 2015 07:28:00 GMT\r\n", 501),
        ("/v1/kv/default/k", "sec-fetch-site: cross-site\r\n", 403),
        ("/nowhere", "", 404),
    ] {
        let head =
            format!("PUT {path} HTTP/1.1\r\nhost: x\r\ncontent-length: {length}\r\n{more}\r\n");
        let told = ask_stubbornly(world.http[0], &head, length);
        assert_eq!(told.status, status, "{path} {more}");
        assert_eq!(told.header("connection"), Some("close"), "{path} {more}");
    }
}

#[test]
fn no_route_waits_for_a_body_that_is_declared_too_large() {
    let world = World::alone();
    let backups =
        ["refresh", "snapshots", "snapshots/keep", "snapshots/end", "restores/1/0/1/kv/load"];
    let paths = backups.iter().map(|it| format!("backup/{it}")).chain(["ring/apply".to_owned()]);
    for path in paths {
        let head =
            format!("POST /v1/{path} HTTP/1.1\r\nhost: x\r\ncontent-length: 9999999999\r\n\r\n");
        let status = ask_stubbornly(world.http[0], &head, 0).status;
        assert!(status == 413 || status == 400 && path == "ring/apply", "{path}: {status}");
    }
}

#[test]
fn one_client_too_many_hears_why_whatever_it_has_sent() {
    let limits = Limits { connections_max: 1, ..Limits::default() };
    let world = World::start(1, FrontConfig { limits, ..fronts() });
    let mut first = TcpStream::connect(world.http[0]).unwrap();
    first.write_all(b"GET /healthz HTTP/1.1\r\nhost: x\r\n\r\n").unwrap();
    assert!(first.read(&mut [0; 512]).unwrap() > 0);
    let head = format!("PUT /v1/kv/default/k HTTP/1.1\r\nhost: x\r\ncontent-length: {MIB}\r\n\r\n");
    for _ in 0..20 {
        assert_eq!(ask_stubbornly(world.http[0], &head, MIB).status, 503);
    }
}

#[test]
fn a_connection_is_kept_between_requests_for_longer_than_a_first_head_may_take() {
    let http = HttpConfig { head_timeout_ms: 200, ..fronts().http.unwrap() };
    let world = World::start(1, FrontConfig { http: Some(http), ..fronts() });
    let mut stream = TcpStream::connect(world.http[0]).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(10))).unwrap();
    for _ in 0..2 {
        stream.write_all(b"GET /healthz HTTP/1.1\r\nhost: x\r\n\r\n").unwrap();
        let mut told = [0; 512];
        let bytes = stream.read(&mut told).unwrap();
        assert!(told[..bytes].starts_with(b"HTTP/1.1 200 "));
        sleep(Duration::from_millis(500));
    }
}
