//! Entities in the simulator: the production app and courier, under all faults.
//!
//! An author begins with `Simulation::new(1).entities(..)`, which gives an [`EntityCampaign`]. [`bank`] is peer-ring's own
//! campaign, which checks what the courier promises.

#![deny(missing_docs)]

extern crate peer_ring_entities_core as peer_ring_entities;

mod at_rest;
pub mod bank;
mod campaign;
mod couriers;
mod operator;
mod settle;
mod subject;

pub use at_rest::{AtRest, Verdict};
pub use campaign::{DrawId, EntityCampaign, EntityReport, SimulateEntities};
pub use subject::EntitySubject;
