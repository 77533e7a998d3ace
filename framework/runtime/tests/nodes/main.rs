//! Nodes in this process, with real sockets. The tests are one program, so that a node is linked once.

#![allow(clippy::unwrap_used, reason = "a test fails by it")]

mod carriers;
mod changed_types;
mod cluster;
mod flight;
mod health;
mod links;
mod peers;
mod plain_tokio;
mod ring_changes;
mod scenes;
mod services;
mod who;
