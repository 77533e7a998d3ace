//! The load and the limits of every member, gathered by casts when somebody asks.

mod gather;

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::AtomicU64;

use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

use crate::trace::SlowRequest;

/// One node's load and limits. Counts are since its start.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct NodeOverview {
    /// Its name.
    pub name: String,
    /// Its release.
    pub version: String,
    /// The time since its start.
    pub uptime_ms: u64,
    /// Its records with a value.
    pub records: u64,
    /// The bytes that it has received in transfers.
    pub bytes_received: u64,
    /// Its callers' answered requests, in the buckets of [`LATENCY_BOUNDS_US`](crate::LATENCY_BOUNDS_US).
    pub latencies: Vec<u64>,
    /// Their requests that failed.
    pub failed: u64,
    /// Their last slow requests.
    pub slow: Vec<SlowRequest>,
    /// Its memory and queues.
    pub limits: Vec<Usage>,
    /// What an operator should look at, in sentences.
    pub troubles: Vec<String>,
    /// Whether it has [reserved](crate::Handle::reserve_stop) the right to stop, or is asking for it.
    pub is_about_to_stop: bool,
}

/// How much of a limit is used.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Usage {
    /// What is limited.
    pub name: String,
    /// Whether the numbers are bytes, or counts.
    pub is_bytes: bool,
    /// The amount in use.
    pub used: u64,
    /// The limit, if there is one.
    pub max: Option<u64>,
}

/// The questions that wait for answers, and what apps add to an overview.
#[derive(Default)]
pub(crate) struct Overviews {
    last: AtomicU64,
    open: Mutex<BTreeMap<u64, mpsc::Sender<NodeOverview>>>,
    additions: Mutex<Vec<Box<Addition>>>,
}

type Addition = dyn Fn(&mut NodeOverview) + Send;
