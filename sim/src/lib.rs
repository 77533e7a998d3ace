//! A deterministic simulator for peer-ring: a whole cluster in one thread, under faults.
//!
//! [`Simulation`] runs *your* app, either step by step with your own requests and faults, or
//! thousands of times with random clients and faults while it checks your claims.
//!
//! The simulator itself is `peer-ring-sim-core`, which depends on no app. The workload, checkers
//! and scenes for peer-ring's key-value [`store`] are in `peer-ring-sim-kv`.

#![deny(missing_docs)]

mod former;

#[doc(hidden)]
#[allow(deprecated, reason = "they are kept for those who use them")]
pub use former::*;
pub use peer_ring_sim_all as all;
#[doc(inline)]
pub use peer_ring_sim_core::{
    Kind, Seen, Simulation, Stream, Swarm, faults, plan, run, schedule, service, simulation,
    subject, world,
};
pub use peer_ring_sim_entities as entities;
#[doc(inline)]
pub use peer_ring_sim_kv as store;
#[doc(inline)]
pub use peer_ring_sim_kv::{planted, scene};
#[doc(inline)]
pub use peer_ring_sim_limiter as limiter;
pub use peer_ring_sim_pubsub as pubsub;
pub use peer_ring_sim_queue as queue;

/// Checkers for the guarantees of all apps and of the key-value store.
pub mod check {
    pub use peer_ring_sim_core::check::*;
    pub use peer_ring_sim_kv::check::*;
}

/// Human-readable accounts of a run: as text, as a diagram, or from a node's recording.
pub mod story {
    pub use peer_ring_sim_core::story::*;
    pub use peer_ring_sim_kv::KvWords;
}
