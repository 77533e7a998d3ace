//! The wire from outside: as it was released, for any message, under attack, and how fast.
#![allow(clippy::unwrap_used, reason = "these are tests")]

mod arbitrary;
mod changes;
mod checksums;
mod compact;
mod flight;
mod generated;
mod golden;
#[cfg(feature = "grpc")]
mod grpc;
mod hostile;
mod hostile_rings;
mod kept;
mod properties;
mod ranges;
mod rings;
mod samples;
mod shapes;
mod sizes;
mod speed;
