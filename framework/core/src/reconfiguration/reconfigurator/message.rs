//! The reconfigurator's settings, inputs and outputs.

use std::sync::Arc;

use thiserror::Error;

use crate::id::{CallerId, Epoch, NodeName, Seat};
use crate::key::Partitions;
use crate::membership::Fact;
use crate::options::Options;
use crate::peer::Body;
use crate::reconfiguration::node_status::{Capacity, NodeStatus, Report};
use crate::reconfiguration::paxos;
use crate::reconfiguration::policy::{Order, OrderRefused};
use crate::reconfiguration::witness::Testimony;
use crate::ring::{Placement, Ring, RingError, Strategy};
use crate::view::Health;

/// The ring parameters of a new cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// How partitions are placed.
    pub strategy: Strategy,
    /// How many partitions there are.
    pub partitions: Partitions,
    /// How many owners each partition has.
    pub replicas: u8,
    /// A function that places the partitions, instead of `strategy`. Every node of a cluster that is
    /// founded with one needs it.
    pub placement: Option<Placement>,
}

impl Default for Settings {
    fn default() -> Self {
        let (strategy, partitions) = Default::default();
        Self { strategy, partitions, replicas: 3, placement: None }
    }
}

impl Settings {
    /// `ring`, with this node's placement if it needs one.
    pub(super) fn adopt(&self, ring: &Arc<Ring>) -> Arc<Ring> {
        match ring.strategy() == Strategy::Custom {
            true => Arc::new(Ring::clone(ring).placed_by(self.placement.as_ref())),
            false => Arc::clone(ring),
        }
    }
}

/// The reconfigurator's inputs.
#[derive(Debug)]
pub enum In {
    /// An event from discovery.
    Fact(Fact),
    /// The peers' health has changed.
    Health(Arc<Health>),
    /// A link to a peer is established.
    Linked(Seat),
    /// A peer reports its status.
    NodeStatus(Arc<NodeStatus>),
    /// A peer reports that this ring has been decided.
    Ring(Arc<Ring>),
    /// A Paxos message from a peer.
    Paxos {
        /// Which peer.
        from: Seat,
        /// The message.
        word: paxos::PaxosMessage,
    },
    /// A peer testifies.
    Testimony {
        /// Which peer.
        from: Seat,
        /// What it says.
        testimony: Box<Testimony>,
    },
    /// A report from a shard of this node.
    Shard {
        /// Which shard.
        index: u8,
        /// The report.
        report: Report,
    },
    /// An operator's order.
    Order {
        /// The caller to reply to.
        caller: CallerId,
        /// The order.
        order: Order,
    },
    /// An operator's order to raise the ring to this release's feature level.
    Finalize {
        /// The caller to reply to.
        caller: CallerId,
    },
    /// An operator's order to take the suspects off the ring.
    AcceptSuspects {
        /// The caller to reply to.
        caller: CallerId,
        /// The ring whose suspects the operator has seen.
        epoch: Epoch,
    },
    /// All state up to this number is persisted.
    Persisted(u64),
    /// Whether this node is unable to write records to disk.
    Unkept(bool),
    /// How much of its disk this node uses.
    Disk(Capacity),
    /// The options in force from now on.
    Options(Options),
}

/// The reconfigurator's outputs.
#[derive(Clone, Debug)]
pub enum Out {
    /// This is the ring from now on.
    Ring(Arc<Ring>),
    /// Send a message to a peer. It may be lost.
    Say {
        /// Which peer.
        to: Seat,
        /// The message.
        body: Body,
    },
    /// Persist this state, replacing the previous one, then send [`In::Persisted`].
    Keep {
        /// A strictly increasing sequence number.
        number: u64,
        /// The state to persist.
        state: paxos::State,
    },
    /// Answer an operator.
    Answer {
        /// The caller that sent the order.
        caller: CallerId,
        /// The epoch of the resulting ring, or why the order was refused.
        result: Result<Epoch, OrderRefused>,
    },
    /// This node is no longer a member and holds no data that others lack.
    Left,
    /// The cluster has gone on from a past that is not this node's. The node must stop, and an operator must discard one of the two.
    DeclaredLost {
        /// A member of that cluster.
        by: NodeName,
        /// If its ring is of another history than this node's: a namespace in which they differ.
        forked: Option<String>,
    },
    /// No ring is possible. The node must stop and report the error.
    Impossible(NoRing),
}

/// The reconfigurator's counters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Attempts of this node to have a ring decided.
    pub proposed: u64,
    /// Rings that this node has learnt, each decided once.
    pub learnt: u64,
}

/// Why there can be no ring.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum NoRing {
    /// The nodes that see each other do not form a valid ring.
    #[error(transparent)]
    Ring(#[from] RingError),
}
