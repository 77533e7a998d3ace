//! What a client may send, and how many clients there may be.

use peer_ring_fronts::{FrontConfig, FrontSecurity, Limits, ServeError};
use peer_ring_testkit::redis::Redis;
use peer_ring_testkit::{PATIENCE, until};

use crate::server::{Server, config};

#[test]
fn a_client_above_the_connection_limit_is_told_so() {
    let server = Server::limited(Limits { connections_max: 1, ..Limits::default() });
    let mut first = Redis::to(server.redis);
    assert_eq!(first.ask("PING"), "+PONG");
    assert_eq!(Redis::to(server.redis).told(), "-ERR max number of clients reached");
    assert_eq!(first.ask("PING"), "+PONG");
}

#[test]
fn a_request_beyond_the_limits_ends_its_connection() {
    let sizes = Limits { key_bytes_max: 10, value_bytes_max: 100, ..Limits::default() };
    let server = Server::limited(Limits { request_bytes_max: 2_000, arguments_max: 8, ..sizes });
    for (line, error) in [
        (format!("ECHO {}", "x".repeat(3_000)), "-ERR Protocol error: invalid bulk length"),
        (format!("ECHO{}", " x".repeat(8)), "-ERR Protocol error: invalid multibulk length"),
    ] {
        let mut redis = Redis::to(server.redis);
        assert_eq!(redis.ask(&line), error);
        assert!(redis.is_closed());
    }
}

#[test]
fn a_pipeline_longer_than_the_limit_waits_and_loses_nothing() {
    let sizes = Limits { key_bytes_max: 10, value_bytes_max: 100, ..Limits::default() };
    let server = Server::limited(Limits { pipeline_max: 3, output_bytes_max: 220, ..sizes });
    let mut redis = Redis::to(server.redis);
    redis.send(&[b"COUNT a\r\n".repeat(50), b"PING\r\n".repeat(500)].concat());
    (1..=50).for_each(|count| assert_eq!(redis.told(), format!(":{count}")));
    (0..500).for_each(|_| assert_eq!(redis.told(), "+PONG"));
}

#[test]
fn an_idle_client_is_dropped() {
    let mut config = config();
    config.redis.as_mut().unwrap().idle_timeout_ms = Some(50);
    let server = Server::with(config, FrontSecurity::default()).unwrap();
    let mut idle = Redis::to(server.redis);
    let dropped = r#"connections_dropped_total{front="redis"}"#;
    until("it is dropped", PATIENCE, || server.metric(dropped) == Some(1));
    assert!(idle.is_closed());
}

#[test]
fn an_error_at_the_start_names_its_setting() {
    let start = |config| Server::with(config, FrontSecurity::default()).err().unwrap();
    let limits = Limits { pipeline_max: 0, ..Limits::default() };
    let error = start(FrontConfig { limits, ..config() });
    assert_eq!(error.to_string(), "limits.pipeline_max: 0 is too low, it must be at least 1");
    let (taken, mut config) = (std::net::TcpListener::bind("127.0.0.1:0").unwrap(), config());
    config.http.as_mut().unwrap().listen = taken.local_addr().unwrap().to_string();
    assert!(matches!(start(config), ServeError::Listen { field: "http.listen", .. }));
}
