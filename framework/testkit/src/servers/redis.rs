//! Redis's own server and tools.

use std::net::{SocketAddr, TcpStream};
use std::process::{Command, Output};

use crate::ports::free_address;
use crate::process::Process;
use crate::redis::Redis;
use crate::{PATIENCE, until};

/// Runs `redis-cli` or `redis-benchmark` against a node.
pub fn run(program: &str, address: SocketAddr, arguments: &[&str]) -> Output {
    let port = address.port().to_string();
    let output = Command::new(program).args(["-p", &port]).args(arguments).output().unwrap();
    assert!(output.status.success(), "{program} {arguments:?}: {output:?}");
    output
}

/// What `redis-cli` prints.
pub fn cli(address: SocketAddr, arguments: &[&str]) -> String {
    let output = run("redis-cli", address, arguments);
    String::from_utf8(output.stdout).unwrap().trim_end().to_owned()
}

/// A real Redis server that stops on drop.
pub struct RealRedis {
    /// Where it listens.
    pub address: SocketAddr,
    _process: Process,
}

impl RealRedis {
    /// Starts a server without persistence.
    pub fn start() -> Self {
        let address = free_address();
        let port = address.port().to_string();
        let mut server = Command::new("redis-server");
        server.args(["--port", &port, "--bind", "127.0.0.1", "--save", "", "--appendonly", "no"]);
        let _process = Process::start(&mut server);
        until("Redis listens", PATIENCE, || TcpStream::connect(address).is_ok());
        assert_eq!(Redis::to(address).ask("PING"), "+PONG");
        Self { address, _process }
    }
}
