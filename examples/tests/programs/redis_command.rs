//! The example with a Redis command of its own, as a client sees it.

use std::net::TcpStream;
use std::process::Command;

use peer_ring_testkit::ports::free_address;
use peer_ring_testkit::process::Process;
use peer_ring_testkit::redis::Redis;
use peer_ring_testkit::{PATIENCE, until};

#[test]
fn an_app_without_the_store_serves_its_own_redis_command() {
    let address = free_address();
    let _running =
        Process::start(Command::new(env!("CARGO_BIN_EXE_redis_command")).arg(address.to_string()));
    until("it listens", PATIENCE, || TcpStream::connect(address).is_ok());
    let mut redis = Redis::to(address);
    assert_eq!([redis.ask("COUNTER.ADD hits 5"), redis.ask("counter.add hits -2")], [":5", ":3"]);
    assert!(redis.ask("COUNTER.ADD hits many").starts_with("-ERR give a name"));
    assert!(redis.ask("GET hits").starts_with("-ERR unknown command 'GET'"));
}
