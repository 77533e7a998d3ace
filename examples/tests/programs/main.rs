//! The programs that speak the dialects of other systems, as processes.
//!
//! Ignored tests take long, or need network namespaces: `unshare` and iproute2.

#![allow(clippy::unwrap_used, reason = "a test fails by it")]

mod causal_kv;
mod dnd;
mod figures;
mod harness;
mod leaderless_kv;
mod maelstrom;
mod namespaces;
mod parity;
mod peer_ring_http;
