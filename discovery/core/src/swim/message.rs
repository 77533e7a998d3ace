//! The inputs and outputs of an agent.

use std::net::SocketAddr;

use peer_ring_core::membership::Fact;

use super::key::GossipKeys;

/// The inputs of an agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum In {
    /// A datagram arrived.
    Datagram {
        /// The sender's address.
        from: SocketAddr,
        /// The content.
        bytes: Vec<u8>,
    },
    /// The seeds are at these addresses now.
    Seeds(Vec<SocketAddr>),
    /// This node has a new gossip address.
    Moved(SocketAddr),
    /// These keys are in use from now on.
    Keys(GossipKeys),
    /// This node leaves the cluster.
    Leave,
}

/// The outputs of an agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Out {
    /// Send a datagram.
    Send {
        /// The destination.
        to: SocketAddr,
        /// The content.
        bytes: Vec<u8>,
    },
    /// Report this fact.
    Fact(Fact),
    /// Resolve the seeds' addresses and respond with [`In::Seeds`].
    Resolve,
    /// All goodbyes have been sent.
    Left,
}
