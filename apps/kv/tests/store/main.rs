//! The store as its clients see it. The tests are one program, so that a node is compiled once.

#![allow(clippy::unwrap_used, reason = "a test fails by it")]

mod client;
mod cluster;
mod golden;
mod http;
mod levels;
mod queues;
mod redis;
mod world;
