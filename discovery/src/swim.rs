//! `swim`: nodes find each other by gossip, with no registry. Two addresses start a cluster.
//!
//! The pure module documents the protocol and its speed. This module only wraps an
//! [`Agent`](peer_ring_discovery_core::swim::Agent) with a UDP socket, a clock, a name resolver,
//! and a key file that is reloaded.

mod keys_file;
mod perform;
mod resolve;

pub use peer_ring_discovery_core::swim::{Dropped, Key, Settings};
pub use perform::Swim;
