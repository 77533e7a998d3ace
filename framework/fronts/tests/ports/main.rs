//! The fronts of a node without the store, as its clients see them.

#![allow(clippy::unwrap_used, reason = "a test fails by it")]

mod http;
mod limits;
mod redis;
mod security;
mod server;
