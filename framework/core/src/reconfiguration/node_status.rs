//! The status that a node sends to every peer, on each change and periodically.

use crate::id::{ClusterId, Epoch, PartitionId, Seat};
use crate::replica_counts::ReplicaCounts;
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
    /// The memory that its records take, without caches and tombstones.
    pub memory: Capacity,
    /// The size of its data directory.
    pub disk: Capacity,
    /// Whether it is known to have no data directory, and so does not come back.
    pub is_ephemeral: bool,
    /// Whether its tombstones can no longer wait for a member that is down.
    pub has_too_many_tombstones: bool,
    /// Whether a collection of its has gone on without a [lapsed](crate::ring::Ring::is_lapsed) member, and none with all
    /// owners has followed yet. Or whether it still sorts its records for other partitions. A switch waits for both.
    pub is_lagging: bool,
    /// The members that answer it far more slowly than the others do, in order.
    pub slow: Vec<Seat>,
}

/// How much of a node's memory or disk is in use, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Capacity {
    /// What is in use.
    pub used: u64,
    /// The limit, if one is known.
    pub max: Option<u64>,
}

impl Capacity {
    /// The capacity of two shards together.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        let max = self.max.zip(other.max).map(|(one, other)| one.saturating_add(other));
        Self { used: self.used.saturating_add(other.used), max }
    }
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
            memory: Capacity::default(),
            disk: Capacity::default(),
            is_ephemeral: false,
            has_too_many_tombstones: false,
            is_lagging: false,
            slow: Vec::new(),
        }
    }

    /// Whether this differs from `earlier` in anything but its sizes.
    #[must_use]
    pub fn is_news_after(&self, earlier: &Self) -> bool {
        let Self { cluster, epoch, member, wants, wire, pending, .. } = earlier;
        let Self { strays, bytes: _, down, under_replicated, is_unkept, .. } = earlier;
        (self.cluster, self.epoch, self.wants, self.wire) != (*cluster, *epoch, *wants, *wire)
            || (self.pending, self.strays) != (*pending, *strays)
            || (self.under_replicated, self.is_unkept) != (*under_replicated, *is_unkept)
            || self.down != *down
            || (self.memory.max.is_some(), &self.slow)
                != (earlier.memory.max.is_some(), &earlier.slow)
            || self.has_too_many_tombstones != earlier.has_too_many_tombstones
            || self.is_lagging != earlier.is_lagging
            || crate::planted!("says-the-same-again", self.member != *member, true)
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
    /// See [`NodeStatus::memory`].
    pub memory: Capacity,
    /// See [`NodeStatus::has_too_many_tombstones`].
    pub has_too_many_tombstones: bool,
    /// See [`NodeStatus::is_lagging`].
    pub is_lagging: bool,
}
