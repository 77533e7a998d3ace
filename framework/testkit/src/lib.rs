//! What the tests of peer-ring's crates share: ports, processes, clients, servers and golden bytes.
//!
//! A test waits for an event, with [`until`], and never for a time. It uses the network only on loopback.
//! This crate depends on no other of the workspace, so each of them can use it.

#![allow(clippy::unwrap_used, reason = "a test fails by it")]

#[cfg(feature = "doubles")]
pub mod certificates;
pub mod golden;
pub mod http;
pub mod log;
pub mod ports;
pub mod process;
pub mod redis;
pub mod servers;
mod wait;

pub use wait::{PATIENCE, until, until_async};
