//! The JSON bodies of the admin routes. A node writes them, and the command line reads them.
//!
//! A field with a default may be missing in the answer of an older release.

#![allow(missing_docs, reason = "most names of fields say all")]

use std::collections::BTreeMap;

use peer_ring_core::ring::{Strategy, Suspects, Tenure, report};
use serde::{Deserialize, Serialize};

/// `GET /v1/ring`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RingReport {
    pub cluster: String,
    #[serde(default)]
    pub cluster_id: String,
    pub epoch: u64,
    /// Equal only for equal rings.
    pub fingerprint: String,
    /// Why this ring was decided.
    #[serde(default)]
    pub reason: String,
    #[serde(default)]
    pub is_moving: bool,
    /// The change of partitions or of a namespace that is in progress, in words.
    #[serde(default)]
    pub goal: Option<String>,
    /// How often the number of partitions has changed.
    #[serde(default)]
    pub generation: u32,
    /// Whether an operator has stopped changes.
    #[serde(default)]
    pub is_held: bool,
    /// The namespaces whose consistency is `agreed`.
    #[serde(default)]
    pub agreed: Vec<String>,
    /// A disk problem, or the reason why the ring cannot change.
    pub stuck: Option<String>,
    #[serde(default = "balanced")]
    pub strategy: String,
    pub partitions: u64,
    pub replicas: u64,
    pub members: Vec<MemberReport>,
    #[serde(default)]
    pub crowded: Crowded,
    /// For each partition, indexes into `members`, the primary first.
    pub owners: Vec<Vec<usize>>,
    /// The same for the future owners of each partition that moves.
    #[serde(default)]
    pub targets: BTreeMap<u16, Vec<usize>>,
}

/// A member of the ring.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MemberReport {
    pub name: String,
    #[serde(default)]
    pub address: String,
    pub zone: Option<String>,
    pub weight: u64,
    /// Whether the queried node can reach the member.
    pub state: String,
    /// Whether the member is joining or leaving.
    #[serde(default = "member")]
    pub tenure: String,
    #[serde(default)]
    pub is_voter: bool,
    #[serde(default)]
    pub is_deposed: bool,
    /// How many partitions it owns.
    pub owned: u64,
    /// The number of partitions for which it is primary.
    pub primaries: u64,
}

/// Counts of partitions whose copies share a zone.
#[derive(Clone, Debug, Copy, Default, Serialize, Deserialize)]
pub struct Crowded {
    /// Partitions with two owners in one zone.
    pub owners: u64,
    /// Partitions whose first fallback shares a zone with an owner.
    pub fallbacks: u64,
}

/// `GET /v1/ring/owners`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct KeyOwners {
    pub epoch: u64,
    pub partition: u64,
    /// The primary comes first.
    pub owners: Vec<String>,
}

/// The body of `POST /v1/ring/consistency`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ConsistencyOrder {
    pub namespace: String,
    /// `agreed` or `quorum`.
    pub consistency: String,
}

/// `GET /v1/ring/plan`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ChangePlan {
    /// The epoch that the plan is based on.
    pub epoch: u64,
    pub join: Vec<String>,
    pub leave: Vec<String>,
    pub before: Vec<MemberLoad>,
    pub after: Vec<MemberLoad>,
    pub moves: Moves,
    pub bytes: u64,
    pub bytes_per_second: u64,
    pub seconds: f64,
    pub crowded: Crowded,
    pub is_empty: bool,
    /// Why the cluster does not make the change by itself.
    pub waits: Option<String>,
    #[serde(default)]
    pub warnings: Vec<String>,
}

/// The numbers of partitions for which a member is an owner and the primary.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MemberLoad {
    pub name: String,
    pub owned: u64,
    pub primaries: u64,
}

/// How much a change moves.
#[derive(Clone, Debug, Copy, Serialize, Deserialize)]
pub struct Moves {
    /// Copies of partitions that are made.
    pub gained: u64,
    /// Partitions that get another primary.
    pub primaries: u64,
}

/// `GET /v1/ring/history`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RingHistory {
    pub history: Vec<PastRing>,
}

/// An earlier ring.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PastRing {
    pub epoch: u64,
    pub reason: String,
    pub decided_at_ms: u64,
    pub joined: Vec<String>,
    pub left: Vec<String>,
    pub moves: Moves,
}

/// The request of `POST /v1/ring/apply`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ApplyOrder {
    /// The order is refused under any other ring.
    pub epoch: Option<u64>,
    pub remove: Vec<String>,
    pub weights: BTreeMap<String, u32>,
    /// Another number of partitions. It goes with no other change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub partitions: Option<u32>,
}

/// The request of `POST /v1/ring/recover`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecoverOrder {
    pub lost: Vec<String>,
}

/// `GET /v1/ring/suspects`, and the request of `POST /v1/ring/accept`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SuspectList {
    pub suspects: Vec<Suspects>,
    /// The epoch of the last ring that took reports of suspects.
    #[serde(default)]
    pub suspected_at: u64,
}

/// The request of `POST /v1/repair`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RepairOrder {
    pub partition: Option<u16>,
}

/// The response to `POST /v1/repair`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RepairStarted {
    pub partitions: usize,
}

/// The answer to an order.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OrderDecided {
    pub epoch: u64,
    #[serde(default)]
    pub warnings: Vec<String>,
}

/// `GET /v1/leave`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct HasLeft {
    pub left: bool,
    pub process: Option<ProcessId>,
}

/// Uniquely identifies a process on its machine.
#[derive(Clone, Debug, Copy, Serialize, Deserialize)]
pub struct ProcessId {
    pub id: u32,
    /// In clock ticks since the machine started.
    pub started: u64,
}

/// `GET /v1/transfers`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Moving {
    /// Zero while the node has no ring.
    pub epoch: u64,
    pub is_moving: bool,
    /// Why the node or its cluster makes no progress.
    pub stuck: Option<String>,
    pub node: NodeProgress,
    pub peers: Vec<NodeProgress>,
    /// Transfers to and from the queried node.
    pub transfers: Vec<TransferReport>,
}

/// A node's progress. A count is `None` if the node has not reported it or is unreachable.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NodeProgress {
    pub name: String,
    pub epoch: u64,
    /// For a peer: whether the queried node can reach it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
    /// For a peer: whether it wants to leave.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leaves: Option<bool>,
    /// Replicas that lack data.
    pub pending: Option<u64>,
    /// Replicas of partitions that it does not own.
    pub strays: Option<u64>,
    pub bytes: Option<u64>,
    pub under_replicated: Option<u64>,
}

/// The transfer of one partition.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TransferReport {
    pub partition: u64,
    pub kind: String,
    pub peers: Vec<String>,
    pub bytes: u64,
    pub records: u64,
    pub waits: Option<WaitReason>,
}

/// Why a transfer makes no progress.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WaitReason {
    pub code: String,
    pub peer: Option<String>,
    pub reason: String,
}

/// The body of an error.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ErrorBody {
    pub error: ErrorDetail,
}

/// What went wrong.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ErrorDetail {
    pub code: String,
    pub message: String,
    #[serde(default)]
    pub may_have_happened: bool,
}

impl Moving {
    /// The number of replicas reported to lack data.
    pub fn pending(&self) -> u64 {
        self.nodes().filter_map(|node| node.pending).sum()
    }

    /// The number of replicas still to be handed off.
    pub fn strays(&self) -> u64 {
        self.nodes().filter_map(|node| node.strays).sum()
    }

    /// Whether the ring is settled and no reachable node has work left.
    pub fn is_over(&self) -> bool {
        let is_behind = |node: &NodeProgress| node.pending.is_none() && !node.is_away();
        !self.is_moving && self.pending() + self.strays() == 0 && !self.nodes().any(is_behind)
    }

    /// The queried node and its peers.
    pub fn nodes(&self) -> impl Iterator<Item = &NodeProgress> {
        std::iter::once(&self.node).chain(&self.peers)
    }

    /// Transfers that wait for something other than their turn.
    pub fn blocked(&self) -> impl Iterator<Item = (&TransferReport, &WaitReason)> {
        let waiting = self.transfers.iter().filter_map(|it| Some((it, it.waits.as_ref()?)));
        waiting.filter(|(_, waits)| waits.code != "turn")
    }
}

impl NodeProgress {
    fn is_away(&self) -> bool {
        self.state.as_ref().is_some_and(|state| state != "alive")
    }
}

impl ProcessId {
    /// Looks up a local process. Returns `None` if it has exited or the system does not report it.
    pub fn of(id: u32) -> Option<Self> {
        let stat = std::fs::read_to_string(format!("/proc/{id}/stat")).ok()?;
        let mut fields = stat.rsplit_once(')')?.1.split_whitespace();
        // An exited process stays listed until its parent reaps it.
        fields.next().filter(|state| !["Z", "X"].contains(state))?;
        Some(Self { id, started: fields.nth(18)?.parse().ok()? })
    }

    /// Whether it runs on this machine.
    pub fn runs_here(self) -> bool {
        Self::of(self.id).is_some_and(|now| now.started == self.started)
    }
}

impl From<report::Crowding> for Crowded {
    fn from(crowding: report::Crowding) -> Self {
        Self { owners: crowding.owners as u64, fallbacks: crowding.fallbacks as u64 }
    }
}

impl From<report::Moves> for Moves {
    fn from(moves: report::Moves) -> Self {
        Self { gained: moves.gained as u64, primaries: moves.led_anew as u64 }
    }
}

impl From<&report::Load> for MemberLoad {
    fn from(load: &report::Load) -> Self {
        Self { name: load.name.to_string(), owned: load.owned as u64, primaries: load.led as u64 }
    }
}

fn member() -> String {
    Tenure::Member.as_str().to_owned()
}

fn balanced() -> String {
    Strategy::Balanced.to_string()
}

/// The request header that names the node for which an order is meant, by [`OperatePort::node`].
/// Any other node refuses the order.
pub const NODE_HEADER: &str = "peer-ring-node";

/// Where a node takes orders. Another port that refuses an order adds this to its error, as
/// `operate_port`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperatePort {
    /// The address on which the node listens, as the node sees it.
    pub address: std::net::SocketAddr,
    /// The node's id.
    pub node: String,
}
