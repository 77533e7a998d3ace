//! Why a link is refused, for programs and for operators.

use peer_ring_core::id::{ClusterId, Epoch, NodeId, NodeName};
use thiserror::Error;

use crate::hello::{Goodbye, Protocols};

/// Why a link is refused. The text names both nodes, so that it reads the same in either's log,
/// and says what to do.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum HelloRefusal {
    /// The two were configured for different clusters.
    #[error(
        "node {} is in cluster {:?} and node {} in cluster {:?}: if they belong together, give \
         both the same cluster name; if not, take each out of the other's list of peers",
        .ours.0, .ours.1, .theirs.0, .theirs.1
    )]
    ForeignCluster {
        /// The refusing node and its cluster.
        ours: (NodeName, String),
        /// The refused node and its cluster.
        theirs: (NodeName, String),
    },
    /// There is no protocol that both speak.
    #[error(
        "node {} speaks protocols {} and node {} {}: upgrade the older one, or raise its \
         links.wire_max; a cluster that was founded or finalized with protocol 7 needs that; one \
         with a history needs protocol 6, until `peer-ring namespace set NAME --history none`; one whose ring has its namespaces, or other partitions than at first, \
         needs protocol 5; one with an agreed namespace needs protocol 4, until `peer-ring namespace \
         set NAME --consistency quorum`",
        .ours.0, .ours.1, .theirs.0, .theirs.1
    )]
    IncompatibleProtocol {
        /// The refusing node and what it speaks.
        ours: (NodeName, Protocols),
        /// The refused node and what it speaks.
        theirs: (NodeName, Protocols),
    },
    /// Another process uses this name, with other data or as another run of the same node.
    #[error(
        "the name {name} is in use by the node with id {holder}: give each node a name of its \
         own, or stop the one that runs under this name first"
    )]
    NameInUse {
        /// The name.
        name: NodeName,
        /// The node that holds the name.
        holder: NodeId,
    },
    /// Two nodes with different names have the same data identity.
    #[error(
        "nodes {ours} and {theirs} both have the id {node}: one's data directory is a copy of \
         the other's; empty it on the node that is new, and it will be filled by its peers"
    )]
    NodeIdInUse {
        /// The id.
        node: NodeId,
        /// The refusing node.
        ours: NodeName,
        /// The refused node.
        theirs: NodeName,
    },
    /// The two clusters have the same name but were founded separately.
    #[error(
        "node {} is in cluster {}, which was founded separately from cluster {} of node {}: such \
         clusters never merge; keep one, and for each node of the other: stop it, remove its \
         data, and start it again, so that it joins; when nodes start together, set \
         bootstrap_expect to their number",
        .ours.0, .ours.1, .theirs.1, .theirs.0
    )]
    FoundedApart {
        /// The refusing node and the identity of its cluster.
        ours: (NodeName, ClusterId),
        /// The refused node and the identity of its cluster.
        theirs: (NodeName, ClusterId),
    },
    /// Two nodes of one cluster have different rings at the same epoch. This must never happen.
    #[error(
        "nodes {} and {} of one cluster are both at ring epoch {epoch}, with different rings \
         ({:016x} and {:016x}): either an operator recovered each without the other, a disk was \
         put back to a snapshot, or this is a bug to report; stop all nodes that have one of the two \
         rings, move their data away, and only then start them again; after a snapshot, those are \
         the nodes that were put back or have served with them, before they evict the others",
        .ours.0, .theirs.0, .ours.1, .theirs.1
    )]
    DifferentRing {
        /// The epoch of both rings.
        epoch: Epoch,
        /// The refusing node and the fingerprint of its ring.
        ours: (NodeName, u64),
        /// The refused node and the fingerprint of its ring.
        theirs: (NodeName, u64),
    },
    /// The caller expects another node here.
    #[error(
        "node {expected} was expected here, and this is node {ours}: the known address of \
         {expected} now belongs to {ours}; if {expected} is gone for good, take it out of the \
         list of members, and if not, correct its address"
    )]
    AnotherNode {
        /// The refusing node.
        ours: NodeName,
        /// The node that the refused node expects.
        expected: NodeName,
    },
    /// The refusing node has no ring yet, and its own discovery did not find the refused node.
    #[error(
        "node {ours} waits for its cluster, and did not find this {theirs} by its own discovery: \
         if they belong together, correct the address of {theirs} in {ours}'s discovery; if not, \
         give their clusters different names, and take {ours}'s address out of the other's list"
    )]
    NoContact {
        /// The refusing node.
        ours: NodeName,
        /// The refused node.
        theirs: NodeName,
    },
    /// The node has reached itself.
    #[error(
        "node {name} has reached itself: harmless when its own address is in its list of peers; \
         otherwise another node's address leads here"
    )]
    Itself {
        /// The node.
        name: NodeName,
    },
    /// The refusing node is responsible for dialing the other node.
    #[error(
        "node {ours} makes the links to node {theirs}, by the order of their names: if it does \
         not, its log says why; most likely its list of members has another address for {theirs}"
    )]
    OursToDial {
        /// The refusing node.
        ours: NodeName,
        /// The refused node.
        theirs: NodeName,
    },
}

impl HelloRefusal {
    /// The machine-readable code.
    #[must_use]
    pub fn code(&self) -> RefusalCode {
        match self {
            Self::ForeignCluster { .. } => RefusalCode::ForeignCluster,
            Self::IncompatibleProtocol { .. } => RefusalCode::IncompatibleProtocol,
            Self::NameInUse { .. } => RefusalCode::NameInUse,
            Self::NodeIdInUse { .. } => RefusalCode::NodeIdInUse,
            Self::DifferentRing { .. } => RefusalCode::DifferentRing,
            Self::FoundedApart { .. } => RefusalCode::FoundedApart,
            Self::AnotherNode { .. } => RefusalCode::AnotherNode,
            Self::Itself { .. } => RefusalCode::Itself,
            Self::NoContact { .. } | Self::OursToDial { .. } => RefusalCode::Other,
        }
    }
}

impl From<&HelloRefusal> for Goodbye {
    fn from(refusal: &HelloRefusal) -> Self {
        Self { code: refusal.code(), text: refusal.to_string() }
    }
}

/// The code for why a link is refused; see [`HelloRefusal`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RefusalCode {
    /// See [`HelloRefusal::ForeignCluster`].
    ForeignCluster,
    /// See [`HelloRefusal::IncompatibleProtocol`].
    IncompatibleProtocol,
    /// See [`HelloRefusal::NameInUse`].
    NameInUse,
    /// See [`HelloRefusal::NodeIdInUse`].
    NodeIdInUse,
    /// See [`HelloRefusal::DifferentRing`].
    DifferentRing,
    /// See [`HelloRefusal::FoundedApart`].
    FoundedApart,
    /// See [`HelloRefusal::Itself`].
    Itself,
    /// See [`HelloRefusal::AnotherNode`].
    AnotherNode,
    /// Only the text gives the reason: the refusing node is the dialing side or is waiting for
    /// other nodes, or a newer version sent an unknown code.
    Other,
}

impl RefusalCode {
    /// All codes.
    pub const ALL: [Self; 9] = [
        Self::ForeignCluster,
        Self::IncompatibleProtocol,
        Self::NameInUse,
        Self::NodeIdInUse,
        Self::DifferentRing,
        Self::FoundedApart,
        Self::Itself,
        Self::AnotherNode,
        Self::Other,
    ];

    /// A stable label for logs and metrics.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::ForeignCluster => "foreign_cluster",
            Self::IncompatibleProtocol => "incompatible_protocol",
            Self::NameInUse => "name_in_use",
            Self::NodeIdInUse => "node_id_in_use",
            Self::DifferentRing => "different_ring",
            Self::FoundedApart => "founded_apart",
            Self::Itself => "itself",
            Self::AnotherNode => "another_node",
            Self::Other => "other",
        }
    }
}
