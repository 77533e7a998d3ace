//! The handshake: both sides identify themselves and decide whether to link.
//!
//! The side that opened the stream sends [`Hello`]. The other side calls [`negotiate`] and responds
//! with [`Welcome`], or with [`Goodbye`], which has a code for programs and a text for the
//! operator. The first side then calls [`confirm`]. Each side decides independently, by the same
//! rules.
//!
//! A hello may also ask only for the peer's identity ([`Purpose::Who`]). Both sides then call
//! [`introduce`], which checks the cluster name and skips the checks that matter only to a link.
//!
//! ```
//! use peer_ring_core::id::{ClusterId, Epoch, NodeId, NodeName};
//! use peer_ring_core::peer::Lane;
//! use peer_ring_proto::hello::{Hello, PeerIdentity, Protocols, Purpose, RefusalCode, negotiate};
//!
//! let n1 = PeerIdentity {
//!     cluster: "shop".into(),
//!     name: NodeName::new("n1")?,
//!     node: NodeId(0x11),
//!     incarnation: 1_700_000_000_000,
//!     protocols: Protocols::OURS,
//!     capabilities: ["zstd".into()].into(),
//!     ring_epoch: Epoch(1),
//!     ring_fingerprint: 0xabc,
//!     cluster_id: ClusterId(0xc1),
//! };
//! let n2 = PeerIdentity { name: NodeName::new("n2")?, node: NodeId(0x22), ..n1.clone() };
//! let stray = PeerIdentity { cluster: "test".into(), ..n2.clone() };
//!
//! let purpose = Purpose::Link(Lane::Foreground);
//! let expects = Some(n1.name.clone());
//! let hello = Hello { identity: n2, purpose, expects };
//! let accepted = negotiate(&n1, &hello).unwrap();
//! assert_eq!(accepted.protocol, Protocols::OURS.max);
//! assert!(accepted.capabilities.contains("zstd"));
//!
//! let refusal = negotiate(&n1, &Hello { identity: stray, ..hello }).unwrap_err();
//! assert_eq!(refusal.code(), RefusalCode::ForeignCluster);
//! # Ok::<(), peer_ring_core::id::BadName>(())
//! ```

mod refusal;
mod wire;

use std::collections::BTreeSet;
use std::fmt;

use peer_ring_core::change;
use peer_ring_core::id::{ClusterId, Epoch, NodeId, NodeName, Seat};
use peer_ring_core::peer::Lane;
use peer_ring_core::ring::{FEATURE_LEVEL, LOG_WIRE_MIN, Ring, SHAPE_WIRE_MIN};
use peer_ring_core::view::View;

use crate::version::WireVersion;

pub use refusal::{HelloRefusal, RefusalCode};
pub(crate) use wire::{decode_goodbye, decode_hello, decode_welcome};

/// A node's identity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerIdentity {
    /// The cluster it was configured for: a name as in [`peer_ring_core::id::check_name`].
    pub cluster: String,
    /// The name of its seat.
    pub name: NodeName,
    /// The identity of its data.
    pub node: NodeId,
    /// When this run of the node started, in milliseconds since the Unix epoch. A later run has a
    /// higher value.
    pub incarnation: u64,
    /// The protocols it speaks.
    pub protocols: Protocols,
    /// Its features beyond the protocol: names as in [`peer_ring_core::id::check_name`].
    pub capabilities: BTreeSet<String>,
    /// The epoch of its ring.
    pub ring_epoch: Epoch,
    /// A hash of its ring; zero while it has none, or does not [show](Self::shown_to) it.
    pub ring_fingerprint: u64,
    /// The identity that its cluster was given when it was founded; zero while it has no ring.
    pub cluster_id: ClusterId,
}

impl PeerIdentity {
    /// This identity for `peer`, at a node whose shards have `view`. A member in doubt may link whatever ring it has: only
    /// its testimony can show that a disk was put back, and that compares the rings before any record passes.
    #[must_use]
    pub fn shown_to(self, peer: Seat, view: &View) -> Self {
        let hides = view.doubts(peer) && !peer_ring_core::planted!("forks-of-one-epoch-never-meet");
        Self { ring_fingerprint: if hides { 0 } else { self.ring_fingerprint }, ..self }
    }

    /// Whether both are the same run of one node.
    fn is_same_run(&self, other: &Self) -> bool {
        self.name == other.name && self.node == other.node && self.incarnation == other.incarnation
    }
}

/// Consecutive protocol numbers, both ends included.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Protocols {
    /// The oldest.
    pub min: u32,
    /// The newest; not less than `min`.
    pub max: u32,
}

impl Protocols {
    /// The protocols that this version of peer-ring supports: the [wire versions](Self::OURS), and its feature level.
    pub const WITH_LEVEL: Self = Self { max: FEATURE_LEVEL, ..Self::OURS };
    /// The protocols that are [wire versions](WireVersion).
    pub const OURS: Self =
        Self { min: WireVersion::V1.number(), max: WireVersion::NEWEST.number() };

    /// Those of a node that speaks up to `newest`. The newest wire version comes with the feature level.
    #[must_use]
    pub fn up_to(newest: WireVersion) -> Self {
        if newest == WireVersion::NEWEST {
            Self::WITH_LEVEL
        } else {
            Self::OURS.at_most(newest.number())
        }
    }

    /// The newest protocol in both ranges.
    #[must_use]
    pub fn common(self, other: Self) -> Option<u32> {
        let newest = self.max.min(other.max);
        (self.contains(newest) && other.contains(newest)).then_some(newest)
    }

    /// The range capped at `newest`. The oldest protocol is always included.
    #[must_use]
    pub fn at_most(self, newest: u32) -> Self {
        Self { max: self.max.min(newest).max(self.min), ..self }
    }

    /// The range that a node with `ring` offers. A ring with an agreed namespace needs changes, so a
    /// node that lacks them is not let in. Neither is one that could not read the ring's shape, would not log changes,
    /// or lacks the ring's feature level.
    #[must_use]
    pub fn under(self, ring: &Ring) -> Self {
        let min = if ring.agreed().is_empty() { Self::OURS.min } else { change::WIRE_MIN };
        let min = if ring.has_shape() { SHAPE_WIRE_MIN } else { min };
        let min = if ring.has_logs() { LOG_WIRE_MIN } else { min };
        Self { min: min.max(ring.lineage().level).min(self.max), ..self }
    }

    /// Whether `protocol` is one of them.
    #[must_use]
    pub fn contains(self, protocol: u32) -> bool {
        (self.min..=self.max).contains(&protocol)
    }
}

impl fmt::Display for Protocols {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} to {}", self.min, self.max)
    }
}

/// The first message from the side that opened the stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hello {
    /// The sender's identity.
    pub identity: PeerIdentity,
    /// What the stream is for.
    pub purpose: Purpose,
    /// The node that the sender expects to reach; `None` accepts any node.
    pub expects: Option<NodeName>,
}

/// What a stream is opened for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// A link, on this lane.
    Link(Lane),
    /// To learn the peer's identity. The response is the last frame of the stream.
    Who,
}

/// The response that accepts a hello.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Welcome {
    /// The identity of the accepting side.
    pub identity: PeerIdentity,
    /// The protocol that both speak from now on.
    pub protocol: u32,
}

/// The response that rejects a hello. It is the last frame of the stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Goodbye {
    /// The machine-readable reason.
    pub code: RefusalCode,
    /// The problem and its remedy, for the rejected node's log.
    pub text: String,
}

/// What two nodes agree on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Agreement {
    /// The newest protocol that both speak.
    pub protocol: u32,
    /// The capabilities that both have.
    pub capabilities: BTreeSet<String>,
}

/// Decides whether `ours` accepts the hello `theirs`. Call this before registering a link, because
/// a hello meant for another node must not change any state.
///
/// # Errors
/// [`HelloRefusal`] gives the reason and the remedy. The caller must check for names in use by
/// other nodes.
pub fn negotiate(ours: &PeerIdentity, theirs: &Hello) -> Result<Agreement, HelloRefusal> {
    compare(ours, &theirs.identity, theirs.expects.as_ref())
}

/// Decides whether `ours`, which sent the hello, accepts the welcome `theirs`.
///
/// # Errors
/// [`HelloRefusal`], as from [`negotiate`]; and when the chosen protocol is not one of ours.
pub fn confirm(ours: &PeerIdentity, theirs: &Welcome) -> Result<Agreement, HelloRefusal> {
    let accepted = compare(ours, &theirs.identity, None)?;
    if !ours.protocols.contains(theirs.protocol) {
        return Err(incompatible(ours, &theirs.identity));
    }
    Ok(Agreement { protocol: theirs.protocol, ..accepted })
}

/// Decides whether `ours` exchanges identities with `theirs`, and returns their newest common
/// protocol. The two may be the same node, or nodes that would refuse to link.
///
/// # Errors
/// [`HelloRefusal`] when the cluster names differ or there is no common protocol.
pub fn introduce(ours: &PeerIdentity, theirs: &PeerIdentity) -> Result<u32, HelloRefusal> {
    if ours.cluster != theirs.cluster {
        return Err(HelloRefusal::ForeignCluster {
            ours: (ours.name.clone(), ours.cluster.clone()),
            theirs: (theirs.name.clone(), theirs.cluster.clone()),
        });
    }
    ours.protocols.common(theirs.protocols).ok_or_else(|| incompatible(ours, theirs))
}

/// Checks the clusters first, then the node that `theirs` expects, and the names last. A name
/// conflict is meaningful only within one cluster, and only if the intended node was reached.
fn compare(
    ours: &PeerIdentity,
    theirs: &PeerIdentity,
    expected: Option<&NodeName>,
) -> Result<Agreement, HelloRefusal> {
    let protocol = introduce(ours, theirs)?;
    let is_founded =
        ours.cluster_id != ClusterId::default() && theirs.cluster_id != ClusterId::default();
    if is_founded && ours.cluster_id != theirs.cluster_id {
        return Err(HelloRefusal::FoundedApart {
            ours: (ours.name.clone(), ours.cluster_id),
            theirs: (theirs.name.clone(), theirs.cluster_id),
        });
    }
    if ours.is_same_run(theirs) {
        return Err(HelloRefusal::Itself { name: ours.name.clone() });
    }
    if let Some(expected) = expected.filter(|name| **name != ours.name)
        && !peer_ring_core::planted!("hello-for-another")
    {
        let (ours, expected) = (ours.name.clone(), expected.clone());
        return Err(HelloRefusal::AnotherNode { ours, expected });
    }
    check_seats(ours, theirs)?;
    let has_both_rings = ours.ring_fingerprint != 0 && theirs.ring_fingerprint != 0;
    let is_same_epoch = ours.ring_epoch == theirs.ring_epoch;
    if has_both_rings && is_same_epoch && ours.ring_fingerprint != theirs.ring_fingerprint {
        return Err(HelloRefusal::DifferentRing {
            epoch: ours.ring_epoch,
            ours: (ours.name.clone(), ours.ring_fingerprint),
            theirs: (theirs.name.clone(), theirs.ring_fingerprint),
        });
    }
    let capabilities = ours.capabilities.intersection(&theirs.capabilities).cloned().collect();
    Ok(Agreement { protocol, capabilities })
}

/// Two different processes must differ in the name of their seat and in the id of their data.
fn check_seats(ours: &PeerIdentity, theirs: &PeerIdentity) -> Result<(), HelloRefusal> {
    let node = ours.node;
    if ours.name == theirs.name {
        return Err(HelloRefusal::NameInUse { name: ours.name.clone(), holder: node });
    }
    if theirs.node == node {
        let (ours, theirs) = (ours.name.clone(), theirs.name.clone());
        return Err(HelloRefusal::NodeIdInUse { node, ours, theirs });
    }
    Ok(())
}

fn incompatible(ours: &PeerIdentity, theirs: &PeerIdentity) -> HelloRefusal {
    HelloRefusal::IncompatibleProtocol {
        ours: (ours.name.clone(), ours.protocols),
        theirs: (theirs.name.clone(), theirs.protocols),
    }
}

#[cfg(test)]
#[path = "hello/tests.rs"]
mod tests;
