//! What a node keeps on its disk.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// When the disk has what was written. Nothing is acknowledged before the operating system has it, which
/// survives the end of the process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Durability {
    /// Before it is acknowledged.
    Always,
    /// A second later at most.
    Interval,
    /// When the operating system sees fit.
    Never,
}

/// What a node keeps on its disk.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Data {
    /// The directory in which the node keeps its records, and what it must not forget of its votes on the
    /// ring; when not given, all is in memory, and it is a new node at each start.
    pub directory: Option<PathBuf>,
    /// When the disk has what was written: `always` before it is acknowledged, `interval` a second later at
    /// most, `never` when the operating system sees fit. Not given is `interval`, and a node whose disk takes
    /// no more goes on in memory.
    pub durability: Option<Durability>,
    /// Most bytes of values in memory; the others are read from the disk. When not given, all are in memory.
    pub cache_bytes_max: Option<u64>,
}

impl From<Durability> for peer_ring::Durability {
    fn from(durability: Durability) -> Self {
        match durability {
            Durability::Always => Self::Always,
            Durability::Interval => Self::Interval,
            Durability::Never => Self::Never,
        }
    }
}
