//! Runs in which a majority may lose what it has acknowledged, and the generations that begin in them.

use std::ops::RangeInclusive;

use peer_ring_core::id::PartitionId;
use peer_ring_core::key::{Key, Partitions};
use peer_ring_core::ring::Ring;

use crate::world::World;
use crate::world::time::Moment;

/// The moment at which the keys of a partition may go back to a state that they once had.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Renewal {
    /// When a node first followed the ring with the new generation.
    pub at: Moment,
    /// Whether a whole state was known. Otherwise an owner has reported that its keys may be in no such state.
    pub is_checked: bool,
    positions: RangeInclusive<u64>,
}

impl Renewal {
    fn new(at: Moment, is_checked: bool, partitions: Partitions, partition: PartitionId) -> Self {
        let start = |partition| partitions.start(partition).position();
        let next = partitions.iter().find(|it| *it > partition);
        Self {
            at,
            is_checked,
            positions: start(partition)..=next.map_or(u64::MAX, |it| start(it) - 1),
        }
    }

    /// Whether `key` is of its partition.
    #[must_use]
    pub fn has(&self, key: Key) -> bool {
        self.positions.contains(&key.position())
    }

    /// Whether its partition shares keys with `partition`, which is one of `partitions`.
    #[must_use]
    pub fn overlaps(&self, partitions: Partitions, partition: PartitionId) -> bool {
        let [first, last] =
            [self.positions.start(), self.positions.end()].map(|it| partitions.of(Key::at(*it)));
        (first..=last).contains(&partition)
    }
}

impl World {
    /// Lets power failures and `ring recover` exceed the [budget](crate::faults::budget), where votes are persisted.
    /// Disks then keep an order whole or not at all, as real ones do.
    pub fn allow_losses(&mut self) {
        self.renewals = self.keeps_votes().then(Vec::new);
        self.nodes
            .iter_mut()
            .flat_map(|node| &mut node.disk)
            .for_each(|disk| disk.keep_orders_whole());
    }

    /// Whether a majority may lose what it has acknowledged.
    #[must_use]
    pub fn allows_losses(&self) -> bool {
        self.renewals.is_some()
    }

    /// The generations that have begun so far, if losses are allowed. Otherwise none excuses a loss.
    #[must_use]
    pub fn renewals(&self) -> &[Renewal] {
        self.renewals.as_deref().unwrap_or_default()
    }

    /// Whether each member has the newest generations on its disk.
    pub(crate) fn do_all_know_generations(&self) -> bool {
        let Some(newest) = self.ring() else { return true };
        let began = newest.lineage().generations.iter().max().copied().unwrap_or_default();
        let mut members = self.nodes.iter().filter(|it| newest.member(it.seat).is_some());
        members.all(|it| it.disk.iter().flat_map(|it| it.ring()).all(|ring| ring.epoch() >= began))
    }

    pub(super) fn note_renewals(&mut self, before: &Ring, ring: &Ring) {
        let renewed = ring.partitions().iter().filter(|it| ring.generation(*it) > before.epoch());
        if let Some(all) = &mut self.renewals {
            all.extend(renewed.map(|it| Renewal::new(self.now, true, ring.partitions(), it)));
        }
    }

    /// Notes a suspect. Without the exchange every generation has those, so a schedule that turns it off gets no excuse.
    pub(super) fn note_unchecked(&mut self, partition: PartitionId) {
        let renewal = Renewal::new(self.now, !self.exchanges(), self.partitions(), partition);
        self.renewals.iter_mut().for_each(|all| all.push(renewal.clone()));
    }
}
