//! Clusters of real processes, driven from outside.

pub mod binary;
pub mod cluster;
pub mod finding;
pub mod growing;
pub mod sources;

/// The line of a configuration that lets a request lower its own `n` and `w`.
pub const QUORUM: &str = "namespaces: {default: {consistency: quorum}}\n";

/// The line of a configuration with which a node that hangs still counts as alive.
pub const TRUSTING: &str = "membership: {suspect_after_ms: 50s, down_after_ms: 60s}\n";
