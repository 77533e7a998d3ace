//! Tests the simulator's tools on the store.

mod explain;
mod schedule;
mod shrink;
mod swarm;
