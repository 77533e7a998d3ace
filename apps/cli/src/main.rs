//! The binary `peer-ring`: a server, a whole cluster for a laptop, a load generator and the
//! simulator.
//!
//! Each command has a file: `dev`, `node`, `sidecar`, `status`, `ring`, `namespace`, `transfers`, `explain`, `wait`, `leave`,
//! `settings` (for `peer-ring config`), `backup`, `restore`, `check`, `certs`, `user`, `bench`, `sim`, `flight`. They share the configuration (`config`), a
//! node with its fronts (`server`), requests to a running node (`whom`, `http`, `access`), and exit
//! codes (`exit`).

mod access;
mod allocator;
mod backup;
mod bench;
mod canary;
mod certs;
mod check;
mod cli;
mod config;
mod descriptors;
mod dev;
mod exit;
mod explain;
#[cfg(feature = "sim")]
mod flight;
mod http;
mod leave;
mod logging;
mod namespace;
#[cfg(not(feature = "sim"))]
mod no_sim;
mod node;
mod output;
mod queue;
#[cfg(test)]
mod released;
mod repair;
mod restore;
mod ring;
mod server;
mod settings;
mod sidecar;
mod signals;
#[cfg(feature = "sim")]
mod sim;
mod status;
mod table;
mod transfers;
mod user;
mod utc;
mod wait;
mod whom;

use std::process::ExitCode;

use clap::Parser;
use clap::error::ErrorKind;

use cli::Cli;
use exit::Exit;

fn main() -> ExitCode {
    allocator::configure();
    match Cli::try_parse() {
        Ok(cli) => exit::conclude(cli.run()),
        Err(error) => {
            // There is nowhere to report a failure.
            let _ = error.print();
            match error.kind() {
                ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => Exit::Ok.into(),
                _ => Exit::Usage.into(),
            }
        }
    }
}
