//! A whole server for your app: a configuration file, discovery, storage, TLS, users, metrics, a dashboard, and the
//! commands of an operator.
//!
//! ```no_run
//! # use peer_ring::{App, Key, Plan, Records};
//! # #[derive(Clone)]
//! # struct Counters;
//! # impl App for Counters {
//! #     const NAME: &'static str = "counters";
//! #     type Command = String;
//! #     type Reply = u64;
//! #     fn key(name: &String) -> Key { Key::from(name) }
//! #     fn plan(&self, _: &String) -> Plan { Plan::change(3) }
//! #     fn handle(&mut self, _: &mut Records<'_>, _: String) -> u64 { 0 }
//! # }
//! use peer_ring_server::{Server, json_api};
//!
//! fn main() -> std::process::ExitCode {
//!     Server::new().app(Counters).routes("counters", json_api::<Counters>).main()
//! }
//! ```
//!
//! That program has the commands `dev`, `node`, `status`, `ring` and more. [`Server::start`] runs the same node in a
//! program that has its own `main`. The features `store`, `limiter` and `pubsub` each add a method of that name to
//! [`Server`].
//!
//! A node starts along this path. `startup.rs` has `config` load the file and the variables. `running.rs` builds the node
//! from what `server.rs` has collected, and opens its fronts. `serving.rs` waits for signals, and `live.rs` applies each reload.

#![deny(missing_docs)]

mod commands;
mod config;
#[cfg(test)]
mod fixture;
mod handle;
mod json;
#[cfg(feature = "limiter")]
mod limiter;
mod live;
mod logging;
mod output;
#[cfg(feature = "pubsub")]
mod pubsub;
mod running;
mod server;
mod serving;
mod startup;
#[cfg(feature = "store")]
mod store;

// For the further commands of the binary `peer-ring`. They may change at any time.
#[doc(hidden)]
pub mod access;
#[doc(hidden)]
pub mod address;
#[doc(hidden)]
pub mod descriptors;
#[doc(hidden)]
pub mod exit;
#[doc(hidden)]
pub mod http;
#[doc(hidden)]
pub mod signals;
#[doc(hidden)]
pub mod table;
#[doc(hidden)]
pub mod utc;
#[doc(hidden)]
pub mod whom;
#[doc(hidden)]
pub use commands::wait::span;

pub use axum;
pub use config::section::{Problems, Section};
pub use exit::ServerError;
pub use handle::AppHandle;
pub use json::json_api;
pub use peer_ring_fronts as fronts;
pub use running::RunningServer;
#[doc(hidden)]
pub use server::Part;
pub use server::Server;
