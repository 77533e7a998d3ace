//! The tests of the simulator, and those that run in it. They are one program, so that the
//! simulator's generic code is compiled once.

#![allow(clippy::unwrap_used, reason = "a test fails by it")]

mod all;
mod authors;
mod changes;
mod clocks;
mod counters;
mod deletes;
mod determinism;
mod discovery_dns;
mod discovery_kubernetes;
mod discovery_registry;
mod discovery_swim;
mod entities;
mod faults;
mod founding;
mod gathering;
mod limiter;
mod placement;
mod planted;
#[path = "../../examples/planted/planted_build.rs"]
#[allow(dead_code, reason = "others use the rest of it")]
mod planted_build;
mod pubsub;
mod purity;
mod queue;
mod rare;
mod readme_apps;
mod regressions;
mod reshaping;
mod scenes;
mod snapshots;
mod story;
mod switching;
mod town;
mod wire;
