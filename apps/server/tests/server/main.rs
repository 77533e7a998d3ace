//! Servers inside a program that has its own runtime, with real sockets and files.

#![allow(clippy::unwrap_used, reason = "a test fails by it")]

mod apps;
mod clients;
mod sections;
mod shop;
