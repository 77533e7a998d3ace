//! What a replica takes over, besides records, from those whose positions it gets.
//!
//! The owners' lists are the same before and after, and all registers are closed
//! (`ring/reshape.rs`). So a part of a partition has all that the whole had. A merged partition has the
//! highest fence of its parts, and is as complete and as collected as the least of them. Until it has
//! caught up with the fence, it cannot tell whether a key without a record was deleted. A touch of such a
//! key waits.
//!
//! A merge waits for the handovers of all members, but not for that of a node which has left. The lowest `collected` hides
//! which of its records are obsolete. Its handover is still safe, since owners take nothing new from it below their fence.
//! So it keeps the records that [predate the merge](Provenance::predates_merge), unless it becomes a target or an owner again.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use crate::actor::{Now, Outbox};
use crate::change::Registers;
use crate::id::PartitionId;
use crate::key::Partitions;
use crate::provenance::{Checkpoint, Provenance};
use crate::replica::{Loss, Out, ReplicaStore};
use crate::replica_counts::ReplicaCounts;
use crate::storage::PersistedPlace;
use crate::table::memory::{Grid, Latest, MemoryTable, Packed, Part, PartedTable};
use crate::watermarks::{Lag, Watermark, Watermarks};

/// The state of a replica apart from its records.
#[derive(Clone, Debug, Default)]
pub struct ReplicaMetadata {
    /// Its place in the ring.
    pub place: PersistedPlace,
    /// Its watermarks.
    pub marks: Watermarks,
    /// Its registers.
    pub registers: Registers,
    /// Its generation and its checkpoint.
    pub provenance: Provenance,
}

/// The former name of [`ReplicaMetadata`].
pub type Heritage = ReplicaMetadata;

impl ReplicaMetadata {
    /// Decodes the value under [`Watermarks::KEY`], which has all but the place.
    #[must_use]
    pub fn decode(value: &[u8]) -> Option<Self> {
        let (marks, (registers, provenance)) =
            (Watermarks::decode(value)?, Registers::decode(value));
        Some(Self { marks, registers, provenance, ..Self::default() })
    }

    /// Appends to `bytes` what [`ReplicaMetadata::decode`] reads.
    pub(crate) fn encode(&self, mut bytes: Vec<u8>) -> Vec<u8> {
        bytes.extend_from_slice(&self.marks.encode());
        self.registers.encode(bytes, self.provenance)
    }

    /// Notes that the records may lack any write or delete. The votes stay.
    pub(crate) fn doubt(&mut self) {
        let Provenance { checkpoint, deleted_below, .. } = &mut self.provenance;
        (*checkpoint, *deleted_below) = (Checkpoint::Unknown, Watermark::NONE);
        self.marks.complete = Watermark::NONE;
    }

    /// What a replica gets from `parts`, which cover its positions; nothing if there are none.
    #[must_use]
    pub fn of(now: Now, parts: &[&Self]) -> Self {
        let Some(first) = parts.first() else {
            return Self::default();
        };
        let (mut place, mut marks, mut registers) =
            (first.place, first.marks, Registers::default());
        let both = |one: ReplicaCounts, other| one.without(one.without(other));
        let mut provenance = first.provenance;
        for part in parts {
            provenance.generation = provenance.generation.max(part.provenance.generation);
            provenance.deleted_below = provenance.deleted_below.min(part.provenance.deleted_below);
            provenance.had_registers |= part.provenance.had_registers;
            provenance.predates_merge |= part.provenance.predates_merge;
            provenance.repaired = provenance.repaired.max(part.provenance.repaired);
            provenance.checked_fence = provenance.checked_fence.max(part.provenance.checked_fence);
            provenance.is_heir |= part.provenance.is_heir;
            provenance.suspect = provenance.suspect.and(part.provenance.suspect);
            if parts.len() > 1 && part.provenance.checkpoint != Checkpoint::Whole {
                provenance.checkpoint = Checkpoint::Unknown;
            }
            place.is_owner &= part.place.is_owner;
            place.caught_up = both(place.caught_up, part.place.caught_up);
            place.joined = both(place.joined, part.place.joined);
            marks.fence = marks.fence.max(part.marks.fence);
            // Owners have no lag when the partitions change, so no former owner's matters any more.
            marks.lag = Lag::NONE;
            marks.complete = marks.complete.min(part.marks.complete);
            marks.collected = marks.collected.min(part.marks.collected);
            for closed in &part.registers.0 {
                if !crate::planted!("receipts-stay-behind") {
                    registers.entry(closed.n).inherit(now.tick, closed);
                }
            }
        }
        let is_outsider = |it: &&Self| !it.place.is_owner && it.place.joined.is_none();
        provenance.predates_merge |= parts.len() > 1 && parts.iter().all(is_outsider);
        Self { place, marks, registers, provenance }
    }
}

impl ReplicaStore {
    /// Its state apart from its records.
    #[must_use]
    pub fn metadata(&self) -> ReplicaMetadata {
        let (place, marks) = (self.place.persisted(), self.collector.marks);
        ReplicaMetadata {
            place,
            marks,
            registers: self.acceptor.registers.clone(),
            provenance: self.provenance_to_persist(),
        }
    }

    /// The former name of [`ReplicaStore::metadata`].
    #[must_use]
    pub fn heritage(&self) -> ReplicaMetadata {
        self.metadata()
    }

    /// Sorts about `budget` records for the `next` partitions, or gathers them into one table, and subtracts them. Returns
    /// whether it is done.
    pub(crate) fn sort(&mut self, next: Option<Grid>, budget: &mut usize) -> bool {
        let mut table = self.take_table();
        let is_done = table.sort(next, &self.apps, budget);
        self.table = table.into_table();
        is_done
    }

    /// Takes all its records and images out: the parts that are sorted for `partitions`, and the others. The disk keeps them.
    pub(crate) fn divide(
        &mut self,
        partitions: Partitions,
    ) -> (Vec<(PartitionId, Part)>, Vec<Packed>) {
        let (parts, mut loose) = self.take_table().divide(partitions);
        loose.extend(self.checkpointer.take_images().into_values());
        (parts, loose)
    }

    fn take_table(&mut self) -> Box<PartedTable> {
        std::mem::replace(&mut self.table, Box::new(MemoryTable::new())).into_parted()
    }

    /// Makes a new replica the heir of the records in its table, of `images`, and of `metadata`. From now on the disk
    /// keeps its records by other partitions.
    pub(crate) fn inherit(
        &mut self,
        mut metadata: ReplicaMetadata,
        images: &[Packed],
        latest: Latest,
    ) {
        metadata.provenance.predates_merge &= !self.table.stats().is_empty();
        self.is_shelved = true;
        self.place.inherit(metadata.place);
        self.take_state(metadata);
        images.iter().for_each(|image| self.checkpointer.keep(image.key(), image.record()));
        self.checkpointer.newest = latest.stamp;
        self.collector.want(latest.wanted);
        self.note_marks_and_registers();
    }

    /// Takes all of `metadata` but the place.
    pub(super) fn take_state(
        &mut self,
        ReplicaMetadata { marks, registers, provenance, .. }: ReplicaMetadata,
    ) {
        (self.collector.marks, self.collector.first_fence) = (marks, marks.fence);
        (self.acceptor.registers, self.checkpointer.provenance) = (registers, provenance);
    }

    /// Reviews the records that predate a merge under a new layout. An owner that has not joined sets them aside, since others
    /// may copy them at once.
    pub(super) fn follow_merge(&mut self, out: &mut Outbox<Out>) {
        let predates = self.provenance().predates_merge
            && crate::planted!("leftovers-outlive-a-merge", self.may_hold_obsolete(), false);
        self.set_predates_merge(predates);
        if predates
            && self.place.wants().recover
            && let Some(loss) = self.set_all_aside()
        {
            out.push(Out::Lost(loss));
        }
    }

    /// Of a target's records that predate a merge, removes the agreed ones and all below an owner's `fence`. The target has
    /// not counted yet, and copies those that the owners still have.
    pub(super) fn yield_to_fence(&mut self, fence: Watermark, out: &mut Outbox<Out>) {
        self.give_up_state(false, out);
        let mut old = Vec::new();
        self.table.scan(Bound::Unbounded, &mut |key, held| {
            if fence.is_above(held.freshness.version) {
                old.push(Bytes::copy_from_slice(key));
            }
            ControlFlow::Continue(())
        });
        old.into_iter().for_each(|key| self.remove(key));
        out.push(Out::CopyAnew);
        out.push(Out::Wants(self.place.wants()));
    }

    pub(super) fn set_predates_merge(&mut self, predates: bool) {
        let own = &mut self.checkpointer.provenance.predates_merge;
        self.acceptor.is_dirty |= std::mem::replace(own, predates) != predates;
    }

    /// Drops all that it has inherited, and sets the values aside.
    pub fn disinherit(&mut self) -> Option<Loss> {
        self.place.inherit(PersistedPlace::default());
        self.set_all_aside()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hlc::Stamp;

    #[test]
    fn a_merged_partition_has_the_highest_fence_and_is_as_collected_as_its_least_part() {
        let marks = |all: [u64; 3]| {
            let [fence, complete, collected] =
                all.map(|it| Watermark { stamp: Stamp(it), ..Watermark::NONE });
            Watermarks { fence, complete, collected, ..Watermarks::NONE }
        };
        let [one, other] = [[9, 8, 2], [5, 4, 3]]
            .map(|it| ReplicaMetadata { marks: marks(it), ..ReplicaMetadata::default() });
        assert_eq!(ReplicaMetadata::of(Now::default(), &[&one, &other]).marks, marks([9, 4, 2]));
    }

    #[test]
    fn a_merged_partition_has_the_latest_repair_and_is_an_heir_if_any_part_is() {
        let provenance = Provenance {
            repaired: Stamp(7),
            is_heir: true,
            suspect: ReplicaCounts::only(2),
            checked_fence: Watermark { stamp: Stamp(3), ..Watermark::NONE },
            ..Provenance::default()
        };
        let (one, other) = (
            ReplicaMetadata { provenance, ..ReplicaMetadata::default() },
            ReplicaMetadata::default(),
        );
        for parts in [[&one, &other], [&other, &one]] {
            let merged = ReplicaMetadata::of(Now::default(), &parts).provenance;
            assert_eq!((merged.repaired, merged.is_heir), (Stamp(7), true));
            assert_eq!(merged.checked_fence, provenance.checked_fence);
        }
    }

    #[test]
    fn a_merged_partition_has_the_deletes_of_all_parts_and_had_the_registers_of_any() {
        let [one, other] = [(9, false), (5, true)].map(|(stamp, had_registers)| {
            let deleted_below = Watermark { stamp: Stamp(stamp), ..Watermark::NONE };
            let provenance = Provenance { deleted_below, had_registers, ..Provenance::default() };
            ReplicaMetadata { provenance, ..ReplicaMetadata::default() }
        });
        for parts in [[&one, &other], [&other, &one]] {
            let merged = Provenance { predates_merge: true, ..other.provenance };
            assert_eq!(ReplicaMetadata::of(Now::default(), &parts).provenance, merged);
        }
    }
}
