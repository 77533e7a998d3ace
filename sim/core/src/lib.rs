//! The simulator's core: runs any app on a whole cluster in one thread, under faults.
//!
//! It runs the production actors with the production wiring, and simulates only their environment:
//! time, the network and node crashes. All randomness comes from streams keyed by a seed, so every
//! run is reproducible.
//!
//! This crate depends on no app. [`Simulation`] runs *yours*, either step by step with your own
//! requests and faults, or thousands of times with random clients and faults while it checks your
//! claims. peer-ring itself is tested the same way through its key-value store, in
//! `peer-ring-sim-kv`. `peer-ring-sim` re-exports both crates.
//!
//! ```text
//! subject: an app, its clients' calls, its claims     (subject)
//!            |
//! seed --> plan: sizes, calls, faults              (plan, faults) <--> text (schedule)
//!            |                                        ^
//!            v                                        | smaller (schedule::shrink)
//!          run: found, turmoil, heal, look at all  (run)
//!            |      \
//!            |       world: agenda, nodes, network (world)
//!            v
//!          journal --> checkers --> violation      (subject::journal, check)
//!                                       |
//!                                       v
//!                                     story: diagrams, words (story)
//! ```

#![deny(missing_docs)]

mod callers;
pub mod check;
pub mod faults;
pub mod plan;
pub mod run;
pub mod schedule;
pub mod service;
pub mod simulation;
pub mod story;
pub mod subject;
mod topology;
pub mod world;

#[cfg(test)]
mod sample;

// Tests format recordings with the store's `Words`, which live in a crate above this one.
#[cfg(test)]
extern crate self as peer_ring_sim_core;

pub use faults::Kind;
pub use plan::Swarm;
pub use simulation::{Seen, Simulation};
pub use world::random::Stream;
