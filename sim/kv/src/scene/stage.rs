//! The stage: a cluster that plays a scene, independent of the runtime that hosts its actors.

use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::coordinator::Ask;
use peer_ring_core::failure::Failure;
use peer_ring_core::id::{CallerId, NodeId, PartitionId};
use peer_ring_core::record::Record;
use peer_ring_core::replica::ReplicaStore;
use peer_ring_core::view::View;

use crate::scene::step::{Harm, Layout};
use peer_ring_sim_core::world::{Hop, NodeIndex};

/// An app's reply, or why there is none.
pub type Answer = Result<Bytes, Failure>;

/// A cluster that plays scenes. Its nodes run [`apps`], and [`latency`] gives the message delays.
///
/// Time passes in `wait`, `settle` and `answer` only.
pub trait Stage {
    /// Creates a founded, healthy cluster.
    fn raise(layout: Layout) -> Self;

    /// Sends a request to a running node.
    fn ask(&mut self, node: NodeIndex, asked: CallerId, ask: Ask);

    /// Advances time until the reply arrives, for at most `patience`. Each reply is returned once.
    fn answer(&mut self, asked: CallerId, patience: Duration) -> Option<Answer>;

    /// Advances time.
    fn wait(&mut self, span: Duration);

    /// Advances time until every node is up, sees all others as alive, and has all its data.
    /// Returns whether that happened within `patience`.
    fn settle(&mut self, patience: Duration) -> bool;

    /// Starts a stopped node with empty memory.
    fn start(&mut self, node: NodeIndex);

    /// Crashes a running node, which loses its memory and links.
    fn crash(&mut self, node: NodeIndex);

    /// Pauses a running node.
    fn pause(&mut self, node: NodeIndex);

    /// Resumes a paused node, which first handles its queued inputs.
    fn resume(&mut self, node: NodeIndex);

    /// Sets a node's wall clock forward, or back if `by_ms` is negative.
    fn jump_clock(&mut self, node: NodeIndex, by_ms: i64);

    /// Injects a fault on a hop.
    fn harm(&mut self, way: Hop, harm: Harm);

    /// Heals all hops.
    fn heal(&mut self);

    /// The data identity of a running node.
    fn id(&self, node: NodeIndex) -> NodeId;

    /// A running node's view of the cluster.
    fn view(&mut self, node: NodeIndex) -> View;

    /// A node's copy of the record under a table key. The node must be up and not paused.
    fn held(&mut self, node: NodeIndex, partition: PartitionId, key: &Bytes) -> Held;
}

/// A replica's copy of one record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Held {
    /// Whether the replica still misses data.
    pub is_recovering: bool,
    /// The record, if there is one.
    pub record: Option<Record>,
}

impl Held {
    /// What this replica holds under this key of its table.
    #[must_use]
    pub fn by(replica: &ReplicaStore, key: &[u8]) -> Self {
        let held = replica.table().get(key);
        let record = held.map(|held| held.cached().expect("a stage evicts nothing").to_record());
        Self { is_recovering: !replica.has_caught_up(), record }
    }
}

/// The apps that every node of a stage runs.
///
/// # Panics
/// Never: their names differ.
#[must_use]
pub fn apps() -> peer_ring_core::app::Apps {
    let mut apps = peer_ring_core::app::Apps::new();
    // Scenes are about quorums.
    apps.add(crate::quorum_store()).expect("there is no other app");
    apps.add(super::tally::Tally).expect("its name is another");
    apps
}

/// The fault-free latency of a hop.
#[must_use]
pub fn latency(way: Hop) -> Duration {
    Duration::from_millis(2 + u64::from(way.from.0) + u64::from(way.to.0))
}
