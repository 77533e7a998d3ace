//! What a node and the commands `backup` and `restore` say to each other, in JSON.

use std::collections::BTreeMap;

use peer_ring_core::backup::Register;
use peer_ring_core::id::PartitionId;
use serde::{Deserialize, Serialize};

/// What a snapshot can hold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contents {
    /// The number of partitions.
    pub partitions: u32,
    /// The node's apps.
    pub apps: Vec<AppReport>,
    /// The agreed namespaces, each with the replica count of its register.
    pub agreed: BTreeMap<String, u8>,
}

/// An app of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppReport {
    /// Its name.
    pub name: String,
    /// Whether its records can be placed in any number of partitions.
    pub has_position: bool,
    /// Whether the user who asks may read all its records.
    pub may_read: bool,
    /// Whether that user may replace them.
    pub may_write: bool,
}

/// What a snapshot is to hold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scope {
    /// These apps.
    pub apps: Vec<String>,
    /// These agreed namespaces.
    pub namespaces: Vec<String>,
    /// In these partitions.
    pub partitions: Vec<u16>,
    /// The number of all partitions.
    pub among: u32,
    /// For how long writes may be held back.
    pub hold_ms: u32,
}

/// A snapshot, or some of its parts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// It is drawn at random, and only its taker learns it.
    pub id: u64,
    /// The partition and the replica count of each part, in order.
    pub registers: Vec<(u16, u8)>,
}

/// A step of an app's restore, in one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RestoreStep {
    /// Only look.
    Survey,
    /// Close the gate, unless the app has records.
    Close,
    /// Close the gate anyway.
    Replace,
    /// Delete the app's records.
    Clear,
    /// Write the records that were backed up from this partition.
    Load,
    /// Open the gate.
    Open,
}

/// What a survey has found, or what has kept a gate open.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Found {
    /// Whether the app has records.
    pub has_records: bool,
    /// Whether an earlier restore has not ended.
    pub is_closed: bool,
}

impl Snapshot {
    pub(super) fn parts(&self) -> Vec<Register> {
        self.registers.iter().map(|(partition, n)| (PartitionId(*partition), *n)).collect()
    }
}
