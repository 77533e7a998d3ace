//! The ring: the owners and fallbacks of each partition.
//!
//! A ring is an immutable value. For each partition it has a *preference list* of seats on distinct
//! nodes. The first [`Ring::replicas`] are the partition's **owners**, the first owner is its
//! **primary**, and the rest are its **fallbacks**, in order. The lists are a pure function of the
//! members (see [`strategy`]) and the previous ring.
//!
//! There is one ring per epoch, and each is decided once ([`crate::reconfiguration::paxos`]). The
//! transitions are in `change.rs`. A ring is either **settled** or **moving**. A moving ring has a
//! second list for each partition: the targets, which are its future owners. Commands then need a
//! quorum of the owners and a quorum of the targets. When all targets hold the owners' data, the
//! ring settles with the new lists. A cancelled move settles with the old ones.
//!
//! A ring also has a [`Shape`]: its namespaces and its number of partitions. `reshape.rs` changes that.
//! Its [`Lineage`] holds the feature level, the generations of the partitions, and the [`Suspects`].

pub mod balanced;
mod blueprint;
#[cfg(test)]
mod chains;
mod change;
pub mod custom;
mod distance;
mod error;
pub mod full;
#[cfg(test)]
mod laws;
mod layout;
mod lineage;
mod list;
mod member;
pub mod modulo;
mod parts;
pub mod rendezvous;
pub mod report;
mod reshape;
mod shape;
#[cfg(test)]
mod story;
pub mod strategy;
mod suspects;
mod terms;
#[cfg(test)]
mod tests;
pub mod tokens;

use std::collections::BTreeSet;

use crate::actor::Wall;
use crate::id::{ClusterId, Epoch, NamespaceId, PartitionId, Seat};
use crate::key::{Key, Partitions};
use crate::quorum::REPLICAS_MAX;

pub use blueprint::Blueprint;
pub use change::Reason;
pub use custom::{Placement, Placing};
pub use error::RingError;
pub use layout::Layout;
pub use lineage::{FEATURE_LEVEL, Lineage};
pub use member::{Member, Tenure};
pub use parts::Parts;
pub use shape::{
    DEFINITIONS_MAX, Definition, Definitions, Goal, LOG_WIRE_MIN, Partitioning, SHAPE_WIRE_MIN,
    Shape,
};
pub use strategy::Strategy;
pub use suspects::Suspects;
pub(crate) use suspects::UNDEFINED;

/// The assignment of partitions to members at one epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ring {
    parts: Parts,
    lineage: Lineage,
    /// The ids of the agreed namespaces, sorted.
    agreed: Vec<NamespaceId>,
    /// Each member's index in the member list, sorted by seat.
    places: Vec<(Seat, usize)>,
    fingerprint: u64,
    /// The function behind [`Strategy::Custom`], on a node that has it.
    placement: Option<Placement>,
}

impl Ring {
    /// The cluster that the ring belongs to.
    #[must_use]
    pub fn cluster(&self) -> ClusterId {
        self.parts.cluster
    }

    /// The ring's sequence number.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.parts.epoch
    }

    /// How the partitions are placed.
    #[must_use]
    pub fn strategy(&self) -> Strategy {
        self.parts.strategy
    }

    /// How many partitions there are.
    #[must_use]
    pub fn partitions(&self) -> Partitions {
        self.parts.partitions
    }

    /// The number of owners per partition, if there are enough members.
    #[must_use]
    pub fn replicas(&self) -> u8 {
        self.parts.layout.replicas()
    }

    /// The number of owners that each partition is to have, and with [`Strategy::Full`] at least.
    #[must_use]
    pub fn replicas_min(&self) -> u8 {
        self.parts.replicas
    }

    /// The members in the order of their names.
    #[must_use]
    pub fn members(&self) -> &[Member] {
        &self.parts.members
    }

    /// The member on `seat`.
    #[must_use]
    pub fn member(&self, seat: Seat) -> Option<&Member> {
        let at = self.places.binary_search_by_key(&seat, |(seat, _)| *seat).ok()?;
        Some(&self.parts.members[self.places[at].1])
    }

    /// The members that decide the next ring, in order.
    #[must_use]
    pub fn voters(&self) -> &[Seat] {
        &self.parts.voters
    }

    /// The members barred from being primary while another owner is eligible, in order.
    #[must_use]
    pub fn deposed(&self) -> &[Seat] {
        &self.parts.deposed
    }

    /// Whether partitions are being moved.
    #[must_use]
    pub fn is_moving(&self) -> bool {
        self.parts.target.is_some()
    }

    /// Whether an operator has paused changes.
    #[must_use]
    pub fn is_held(&self) -> bool {
        self.parts.is_held
    }

    /// The names of the [namespaces](crate::app::App::namespace) whose writes are all
    /// [changes](crate::change). While there is one, the cluster lets no node with an older wire in.
    #[must_use]
    pub fn agreed(&self) -> &BTreeSet<String> {
        &self.parts.agreed
    }

    /// Whether `namespace` is among the [agreed](Ring::agreed) ones.
    #[must_use]
    pub fn is_agreed(&self, namespace: NamespaceId) -> bool {
        self.agreed.binary_search(&namespace).is_ok()
    }

    /// The replica count that identifies the register for commands with `n` replicas. It does not
    /// change when members come and go.
    #[must_use]
    pub fn register(&self, n: u8) -> u8 {
        n.min(if self.parts.strategy == Strategy::Full {
            REPLICAS_MAX
        } else {
            self.parts.replicas
        })
    }

    /// Why this ring was created.
    #[must_use]
    pub fn reason(&self) -> Reason {
        self.parts.reason
    }

    /// When it was proposed, on its proposer's clock.
    #[must_use]
    pub fn decided_at(&self) -> Wall {
        self.parts.decided_at
    }

    /// The partition that holds `key`.
    #[must_use]
    pub fn partition(&self, key: Key) -> PartitionId {
        self.parts.partitions.of(key)
    }

    /// The preference list of `partition`: its owners, then fallbacks.
    #[must_use]
    pub fn preference(&self, partition: PartitionId) -> &[Seat] {
        self.parts.layout.preference(partition)
    }

    /// The first `n` of the preference list of `partition`, or all of it when it is shorter.
    #[must_use]
    pub fn owners(&self, partition: PartitionId, n: u8) -> &[Seat] {
        self.parts.layout.first(partition, n)
    }

    /// The first `n` future owners of `partition`; `None` if they do not change.
    #[must_use]
    pub fn targets(&self, partition: PartitionId, n: u8) -> Option<&[Seat]> {
        let target = self.parts.target.as_ref()?;
        let is_same = target.owners(partition) == self.parts.layout.owners(partition);
        (!is_same || self.is_altering()).then(|| target.first(partition, n))
    }

    /// The primary among the first `n` owners of `partition`: the first that is not deposed, or the
    /// first owner if all are.
    ///
    /// # Panics
    /// When `n` is zero.
    #[must_use]
    pub fn primary(&self, partition: PartitionId, n: u8) -> Seat {
        let owners = self.owners(partition, n);
        let is_fit = |seat: &&Seat| self.parts.deposed.binary_search(seat).is_err();
        owners.iter().find(is_fit).copied().unwrap_or(owners[0])
    }

    /// Whether `seat` is the primary of `partition` for some replica count.
    #[must_use]
    pub fn is_a_primary(&self, partition: PartitionId, seat: Seat) -> bool {
        (1..=self.replicas()).any(|n| self.primary(partition, n) == seat)
    }

    /// The epoch at which the owners, targets or primary of `partition` last changed.
    ///
    /// Requests for a partition carry this epoch. A node with a different one rejects them.
    #[must_use]
    pub fn layout_epoch(&self, partition: PartitionId) -> Epoch {
        self.parts.layout_epochs[usize::from(partition.0)]
    }

    /// The old name of [`Ring::layout_epoch`].
    #[deprecated(note = "it is called `layout_epoch`")]
    #[must_use]
    pub fn since(&self, partition: PartitionId) -> Epoch {
        self.layout_epoch(partition)
    }

    /// Whether `seat` is an owner or a target of `partition`.
    #[must_use]
    pub fn has_replica(&self, partition: PartitionId, seat: Seat) -> bool {
        let targets = self.parts.target.iter().flat_map(|target| target.owners(partition));
        self.parts.layout.owners(partition).iter().chain(targets).any(|owner| *owner == seat)
    }

    /// The targets of all moving partitions.
    #[must_use]
    pub fn target_seats(&self) -> BTreeSet<Seat> {
        let targets = |partition| self.targets(partition, self.target_replicas());
        self.parts.partitions.iter().filter_map(targets).flatten().copied().collect()
    }

    /// The partitions that `seat` owns.
    pub fn owned_by(&self, seat: Seat) -> impl Iterator<Item = PartitionId> + '_ {
        self.parts.partitions.iter().filter(move |&p| self.parts.layout.owners(p).contains(&seat))
    }

    /// A hash of the whole ring, for comparing rings.
    #[must_use]
    pub fn fingerprint(&self) -> u64 {
        self.fingerprint
    }
}
