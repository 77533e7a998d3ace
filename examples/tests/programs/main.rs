//! The examples, as processes.
//!
//! Ignored tests take long, or need network namespaces: `unshare` and iproute2.

#![allow(clippy::unwrap_used, reason = "a test fails by it")]

mod caspaxos_http;
mod causal_kv;
mod discovery;
mod dnd;
mod entities;
mod figures;
mod first_pages;
mod guide;
mod harness;
mod leaderless_kv;
mod limit_layer;
mod maelstrom;
mod manual;
mod namespaces;
mod parity;
mod peer_ring_http;
mod redis_command;
mod server;
