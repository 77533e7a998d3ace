//! The binary `peer-ring`: a server with the store, the rate limiter and pub/sub, a load generator, and the simulator.
//!
//! `peer-ring-server` has the node and the commands of every server. Each further command has a file here: `namespace`,
//! `queue`, `explain`, `backup`, `restore`, `check`, `bench`, `sim` and `flight`.

mod allocator;
mod backup;
mod bench;
mod check;
mod cli;
mod explain;
#[cfg(feature = "sim")]
mod flight;
mod namespace;
#[cfg(not(feature = "sim"))]
mod no_sim;
mod queue;
#[cfg(test)]
mod released;
mod restore;
#[cfg(feature = "sim")]
mod sim;

use peer_ring_server::{access, address, descriptors, exit, http, signals, table, utc, whom};

fn main() -> std::process::ExitCode {
    allocator::configure();
    cli::server().main_with(cli::run)
}
