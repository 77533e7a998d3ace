//! Steps: the actions and queries of a scene.

use std::num::NonZeroU8;
use std::time::Duration;

use peer_ring_sim_core::world::{Hop, NodeIndex};

/// One step of a scene.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Creates the cluster.
    Nodes(Layout),
    /// The replicas and quorums of the requests from here on.
    Quorums(Quorums),
    /// Sends a request to a node.
    Ask(Question),
    /// Waits for the reply to an earlier request.
    Answer(String),
    /// Crashes a node, which loses its memory.
    Crash(NodeIndex),
    /// Starts a stopped node with empty memory.
    Start(NodeIndex),
    /// Pauses a node.
    Pause(NodeIndex),
    /// Resumes a paused node.
    Resume(NodeIndex),
    /// Sets a node's wall clock forward or back.
    Clock {
        /// The node.
        node: NodeIndex,
        /// The offset in milliseconds.
        by_ms: i64,
    },
    /// Injects a fault on these hops until they are healed.
    Harm(Vec<Hop>, Harm),
    /// Heals all hops.
    Heal,
    /// Advances time.
    Wait(Duration),
    /// Advances time until every node is up, linked and recovered.
    Settle,
    /// Shows state that clients cannot see.
    Show(Show),
}

/// A cluster's size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Layout {
    /// How many nodes there are.
    pub nodes: u8,
    /// How many owners each partition has.
    pub replicas: u8,
}

/// Replicas and quorums. Unset values use the store's defaults.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Quorums {
    /// How many replicas.
    pub n: Option<NonZeroU8>,
    /// How many of them must answer a read.
    pub r: Option<NonZeroU8>,
    /// How many of them must acknowledge a write.
    pub w: Option<NonZeroU8>,
}

impl Quorums {
    /// Fills unset values from `others`.
    #[must_use]
    pub fn or(self, others: Self) -> Self {
        Self { n: self.n.or(others.n), r: self.r.or(others.r), w: self.w.or(others.w) }
    }
}

/// A request to a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Question {
    /// The receiving node.
    pub node: NodeIndex,
    /// The request.
    pub request: Request,
    /// Replicas and quorums, where they differ from the scene's.
    pub quorums: Quorums,
    /// The timeout.
    pub within: Duration,
    /// The name by which a later step awaits the reply. With `None`, this step waits for it.
    pub label: Option<String>,
}

/// The operation requested.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Writes a value to the store.
    Put {
        /// Its key.
        key: String,
        /// The value.
        value: String,
    },
    /// Reads a value from the store.
    Get {
        /// Its key.
        key: String,
    },
    /// Deletes a value from the store.
    Delete {
        /// Its key.
        key: String,
    },
    /// Adds to a sum in the tally, at its primary.
    Add {
        /// The sum's key.
        key: String,
        /// The amount to add.
        by: u64,
    },
}

impl Request {
    /// Whether it writes.
    #[must_use]
    pub fn writes(&self) -> bool {
        match self {
            Self::Put { .. } | Self::Delete { .. } | Self::Add { .. } => true,
            Self::Get { .. } => false,
        }
    }
}

/// A fault on a hop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Harm {
    /// All traffic is blocked, and no link can be established.
    Cut,
    /// Every message is lost, but links stay up and can be established.
    Loss,
    /// All traffic is delayed by this duration.
    Late(Duration),
}

/// The state to show.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Show {
    /// Each owner's copy of a value in the store.
    Value(String),
    /// Each owner's copy of a sum in the tally.
    Sum(String),
    /// The peers that a node considers alive, suspect or down.
    Peers(NodeIndex),
    /// The owners of every partition.
    Ring,
    /// The owners of a key.
    Owners(String),
}
