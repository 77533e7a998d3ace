//! Clients of other protocols that connect to the Redis port by mistake, or on behalf of a web
//! page.

use peer_ring_testkit::redis::Redis;

use crate::world::World;

#[test]
fn a_web_page_cannot_write_through_the_redis_port() {
    let world = World::alone();
    let body = "SET from-a-page 1\r\nFLUSHALL\r\n";
    assert_eq!(Redis::to(world.redis[0]).ask("SET mine 1"), "+OK");
    for head in ["POST / HTTP/1.1", "post / HTTP/1.1", "PUT / HTTP/1.1", "GET / HTTP/1.1"] {
        let mut page = Redis::to(world.redis[0]);
        let length = body.len();
        let head = format!("{head}\r\nHost: 127.0.0.1\r\nContent-Length: {length}\r\n\r\n");
        page.send(format!("{head}{body}").as_bytes());
        assert!(page.is_closed(), "{head}");
        // Send the head first, then the body separately.
        let mut page = Redis::to(world.redis[0]);
        page.send(head.as_bytes());
        let _ = page.try_send(body.as_bytes());
        while page.try_told().is_ok() {}
    }
    let mut redis = Redis::to(world.redis[0]);
    assert_eq!(redis.ask("MGET mine from-a-page"), "[1 nil]");
}

#[test]
fn a_client_that_speaks_tls_is_told_at_once() {
    let world = World::alone();
    let mut redis = Redis::to(world.redis[0]);
    redis.send(b"\x16\x03\x01\x02\x00\x01\x00");
    assert_eq!(redis.told(), "-ERR Protocol error: this port does not speak TLS");
    assert!(redis.is_closed());
}
