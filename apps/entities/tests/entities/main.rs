//! Entities in a real server, and in an author's simulation.

#![allow(clippy::unwrap_used, reason = "a test fails by it")]

mod calls;
mod operating;
mod orders;
mod shop;
mod simulated;
