//! The status that a node sends to every peer, on each change and periodically.

use crate::id::{ClusterId, Epoch, PartitionId, Seat};
use crate::replica::ReplicaCounts;
use crate::ring::Member;

/// A node's self-reported status.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeStatus {
    /// The cluster of its ring; none while it has no ring.
    pub cluster: ClusterId,
    /// Its ring; [`Epoch::NONE`] while it has none.
    pub epoch: Epoch,
    /// The entry that it wants in the ring's member list.
    pub member: Member,
    /// Whether it wants to be a member.
    pub wants: Wants,
    /// The newest wire version that it supports.
    pub wire: u32,
    /// The number of partitions that its ring assigns to it and that are still incomplete.
    pub pending: u32,
    /// The number of partitions that it still has data for, but that its ring assigns to others.
    pub strays: u32,
    /// Bytes of keys and values that it holds.
    pub bytes: u64,
    /// The peers that it cannot reach, in order.
    pub down: Vec<Seat>,
    /// The number of partitions whose owners may lack writes that this node acknowledged.
    pub under_replicated: u32,
    /// Whether it cannot write records to disk, so that its copies do not count.
    pub is_unkept: bool,
}

impl NodeStatus {
    /// The status of a node that has no ring yet.
    #[must_use]
    pub fn new(member: Member, wire: u32) -> Self {
        Self {
            cluster: ClusterId::default(),
            epoch: Epoch::NONE,
            member,
            wants: Wants::Stay,
            wire,
            pending: 1,
            strays: 0,
            bytes: 0,
            down: Vec::new(),
            under_replicated: 0,
            is_unkept: false,
        }
    }

    /// Whether this differs from `earlier` in anything but `bytes`.
    #[must_use]
    pub fn is_news_after(&self, earlier: &Self) -> bool {
        let Self { cluster, epoch, member, wants, wire, pending, .. } = earlier;
        let Self { strays, bytes: _, down, under_replicated, is_unkept, .. } = earlier;
        (self.cluster, self.epoch, self.wants, self.wire) != (*cluster, *epoch, *wants, *wire)
            || (self.pending, self.strays) != (*pending, *strays)
            || (self.under_replicated, self.is_unkept) != (*under_replicated, *is_unkept)
            || self.down != *down
            || self.member != *member
            || crate::planted!("says-the-same-again")
    }
}

/// Whether a node wants to be a member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Wants {
    /// It wants to be a member.
    #[default]
    Stay,
    /// It wants to hand off its partitions and leave.
    Leave,
}

/// A shard's report to its node's control actor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Report {
    /// The handoff progress of its replicas.
    Progress(Progress),
    /// This peer has a different ring, so one side must learn the other's.
    OtherRing(Seat),
    /// It has persisted records since it last said so.
    Written,
    /// A partition cannot go on without a new generation.
    Stranded(Stranded),
    /// The next ring must list further [suspects](crate::ring::Suspects).
    Suspect {
        /// The ring that lacks them.
        epoch: Epoch,
        /// Where they are.
        partition: PartitionId,
        /// The replica counts of their namespaces.
        counts: ReplicaCounts,
    },
}

/// A partition of which a majority of the owners is recovering.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stranded {
    /// Which partition.
    pub partition: PartitionId,
    /// The layout under which the owners have said so.
    pub layout_epoch: Epoch,
    /// The owners that are no longer waited for.
    pub absent: Vec<Seat>,
}

/// The handoff progress of a shard's replicas.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The ring that these counts refer to.
    pub epoch: Epoch,
    /// The number of replicas that still lack data assigned to them.
    pub pending: u32,
    /// The number of replicas that hold data assigned to other nodes.
    pub strays: u32,
    /// Bytes of keys and values that they hold.
    pub bytes: u64,
    /// The number of partitions whose owners may lack writes that this shard acknowledged.
    pub under_replicated: u32,
}
