//! Operators' orders, and the results shown to operators.

use thiserror::Error;

use crate::actor::Wall;
use crate::id::{BadName, Epoch, NodeName};
use crate::key::Partitions;
use crate::quorum::REPLICAS_MAX;
use crate::ring::report::{Crowding, Load, Moves};
use crate::ring::{DEFINITIONS_MAX, Definition, Reason, RingError};

/// An operator's order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Order {
    /// Make the change that [`Plan`] describes, even if the ring is held, and release the hold.
    Apply {
        /// The epoch that the change was planned for; `None` for any.
        epoch: Option<Epoch>,
        /// Changes in addition to the automatic ones.
        change: Change,
    },
    /// Abort the change in progress, and hold the ring until the next [`Order::Apply`].
    Cancel,
    /// Hand off this node's partitions. The node can stop once it is no longer a member.
    Leave,
    /// Continue without these permanently lost voters. Any state that only they had is lost.
    Recover {
        /// Their names.
        lost: Vec<NodeName>,
    },
    /// Make every write in a namespace a [change](crate::change), or stop doing so.
    SetAgreed {
        /// The namespace's name.
        namespace: String,
        /// Whether it is to be agreed.
        is_agreed: bool,
    },
    /// Create, alter or remove a namespace.
    Define(Box<Define>),
    /// Change the number of partitions.
    Repartition {
        /// The epoch that the change was planned for; `None` for any.
        epoch: Option<Epoch>,
        /// The new number.
        partitions: Partitions,
    },
}

/// An order about a namespace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Define {
    /// The [`Ring::defined_at`](crate::ring::Ring::defined_at) of the definitions that it is based on.
    pub defined_at: Epoch,
    /// The namespace's name.
    pub name: String,
    /// Its definition; `None` removes it, and leaves its records.
    pub definition: Option<Definition>,
    /// Whether it is to be agreed.
    pub is_agreed: bool,
    /// Whether the definition must wait until the owners have all that was written under the present one,
    /// and no change is undecided. Other replica counts and quorums always do.
    pub waits: bool,
}

/// An operator's changes, in addition to the automatic ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Change {
    /// Members to remove.
    pub remove: Vec<NodeName>,
    /// Members with their new weights.
    pub weights: Vec<(NodeName, u32)>,
    /// Members with their new zones.
    pub zones: Vec<(NodeName, Option<String>)>,
}

/// Why an order is not carried out.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum OrderRefused {
    /// There is no ring yet.
    #[error("this node has no ring yet")]
    NoRing,
    /// A sidecar takes no orders.
    #[error("this node is a sidecar: send the order to a member")]
    Sidecar,
    /// The ring is not the one for which the change was planned.
    #[error("the ring is {found} now, but the plan was for ring {planned}: plan again")]
    Outdated {
        /// The epoch that it was planned for.
        planned: Epoch,
        /// The current epoch.
        found: Epoch,
    },
    /// A change is under way.
    #[error(
        "a change is under way: wait until it has settled, or cancel it; `peer-ring ring` shows it"
    )]
    Busy,
    /// Nothing is to be changed.
    #[error("nothing to change")]
    Nothing,
    /// Nothing is under way.
    #[error("no change is under way")]
    Idle,
    /// There is no such member.
    #[error("{name} is not a member")]
    NotAMember {
        /// The name.
        name: NodeName,
    },
    /// A voter that was declared lost is reachable.
    #[error("{name} is reachable: only a node that is gone for good can be declared lost")]
    NotLost {
        /// Its name.
        name: NodeName,
    },
    /// Founding the cluster still waits for other nodes.
    #[error("the cluster cannot be founded without {0}: {1} also required", list(.silent, *.more), verb(.silent, *.more))]
    Awaited {
        /// The missing nodes that discovery lists, in order.
        silent: Vec<NodeName>,
        /// The number of missing nodes that discovery does not list.
        more: usize,
    },
    /// The voters that are left suffice to decide as usual.
    #[error(
        "nothing was done: if no others are lost, enough voters are left to decide without this, and \
         enough owners to copy from. Lost nodes are evicted eventually, or at once with `peer-ring \
         ring apply --remove`. If more nodes are lost, name all of them"
    )]
    NotNeeded,
    /// These members speak a wire version that is too old for the order.
    #[error(
        "nothing was done: {} must speak wire version {wire} first; upgrade, and remove links.wire_max \
         where it was set",
        list(.members, 0)
    )]
    OldWire {
        /// Their names.
        members: Vec<NodeName>,
        /// The version that the order needs.
        wire: u32,
    },
    /// The order needs these members: to tell their wire versions, because they have [lapsed](crate::ring::Ring::is_lapsed),
    /// or because they are joining or leaving, and a recovery would count on them.
    #[error("nothing was done: {} must be reachable for this order", list(.members, 0))]
    Unreachable {
        /// Their names.
        members: Vec<NodeName>,
    },
    /// The namespace's replica count or quorums are impossible.
    #[error("n must be 1 to {REPLICAS_MAX}, and r and w at most n")]
    BadQuorums,
    /// Only an agreed namespace can be [logged](crate::ring::Definition::logged_since).
    #[error("a namespace with a history must be agreed")]
    Logged,
    /// The ring has no room for another namespace.
    #[error("a cluster has at most {DEFINITIONS_MAX} namespaces")]
    TooManyNamespaces,
    /// The records of an app could not be given to other partitions.
    #[error(
        "nothing was done: the app {app} does not tell the positions of its records (App::POSITION)"
    )]
    NoPositions {
        /// Its name.
        app: &'static str,
    },
    /// The name of a namespace or of a zone is invalid.
    #[error(transparent)]
    BadName(#[from] BadName),
    /// Too few voters responded. The change may still be decided if they received it.
    #[error("too few voters answered: look at the ring before you try again")]
    NotDecided,
    /// The change does not produce a valid ring.
    #[error(transparent)]
    Ring(#[from] RingError),
}

/// A preview of a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The ring that it starts from.
    pub epoch: Epoch,
    /// Nodes that join.
    pub join: Vec<NodeName>,
    /// Members that leave: voluntarily, by eviction, or by removal.
    pub leave: Vec<NodeName>,
    /// Each member's load before the change.
    pub before: Vec<Load>,
    /// Each member's load after the change.
    pub after: Vec<Load>,
    /// How much moves.
    pub moves: Moves,
    /// The approximate bytes of records to move.
    pub bytes: u64,
    /// The rate limit at which a node receives them.
    pub bytes_per_second: u64,
    /// Where zones are too few or too small afterwards.
    pub crowding: Crowding,
    /// Why the change does not start automatically, or cannot finish.
    pub waits: Option<&'static str>,
}

impl Plan {
    /// Whether there is nothing to do and nothing to report.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.moves == Moves::default()
            && self.join.is_empty()
            && self.leave.is_empty()
            && self.waits.is_none()
    }
}

/// Lists the awaited nodes: those in `silent`, and `more` unnamed ones.
fn list(silent: &[NodeName], more: usize) -> String {
    let named = silent.iter().map(NodeName::to_string);
    let unnamed = (more > 0).then(|| format!("{more} that discovery does not list"));
    named.chain(unnamed).collect::<Vec<_>>().join(" and ")
}

fn verb(silent: &[NodeName], more: usize) -> &'static str {
    if silent.len() + more == 1 { "it is" } else { "they are" }
}

/// One ring of the past.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Past {
    /// Its number.
    pub epoch: Epoch,
    /// Why it was created.
    pub reason: Reason,
    /// When it was proposed, on its proposer's clock.
    pub decided_at: Wall,
    /// The members that joined in it.
    pub joined: Vec<NodeName>,
    /// The members that left in it.
    pub left: Vec<NodeName>,
    /// How much it moved.
    pub moves: Moves,
}
