//! The binary as its users meet it: real processes, real sockets, real signals.

#![expect(clippy::unwrap_used, reason = "all of it is tests")]

mod backup;
mod bad_disks;
mod bench;
mod budgets;
mod changes;
mod check;
mod collections;
mod commands;
mod dev;
mod discovery;
mod failures;
#[cfg(feature = "sim")]
mod flight;
mod harness;
mod housekeeping;
mod levels;
mod limiter;
mod manual;
mod namespaces;
mod observing;
mod outputs;
mod pubsub;
mod recovery;
mod refusals;
mod released;
mod remote;
mod repair;
mod request_ids;
mod reshaping;
mod ring_changes;
mod security;
mod settings;
mod sidecar;
#[cfg(feature = "sim")]
mod sim;
mod snapshots;
mod storage;
