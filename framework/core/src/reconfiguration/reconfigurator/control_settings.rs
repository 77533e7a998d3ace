//! The settings from which a control actor builds its membership and its reconfigurator.

use std::collections::BTreeSet;

use crate::id::ClusterId;
use crate::key::Partitions;
use crate::membership;
use crate::options::Options;
use crate::reconfiguration::{paxos, policy, reconfigurator};
use crate::ring::{Definitions, Member};

/// The settings of a control actor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ControlSettings {
    /// The member entry that this node requests.
    pub me: Member,
    /// A newly generated cluster id, used if this node founds the cluster.
    pub founding: ClusterId,
    /// How peers are watched.
    pub membership: membership::Settings,
    /// The settings for a newly founded ring.
    pub ring: reconfigurator::Settings,
    /// The namespaces that are agreed in a new cluster, if every founder speaks a wire with changes.
    pub agreed: BTreeSet<String>,
    /// The namespaces that a ring without any gets: a new one, or an old one at its first order.
    pub definitions: Definitions,
    /// The replica counts that its agreed namespaces without a definition may have.
    pub declared_counts: BTreeSet<u8>,
    /// When the ring changes.
    pub policy: policy::Settings,
    /// The options at the start.
    pub options: Options,
    /// Whether the node has no data directory.
    pub is_ephemeral: bool,
    /// Whether its source of discovery loses a node only when that is deleted.
    pub hears_of_deletions: bool,
    /// The newest wire protocol version that this node supports.
    pub wire: u32,
    /// How many shards the node has.
    pub shards: u8,
    /// The state persisted before a restart.
    pub kept: paxos::State,
}

impl ControlSettings {
    /// The [`partitions`](crate::wiring::ShardSettings::partitions) that the node's shards start with.
    #[must_use]
    pub fn shelves(&self) -> Partitions {
        self.kept.shelves().unwrap_or(self.ring.partitions)
    }
}
