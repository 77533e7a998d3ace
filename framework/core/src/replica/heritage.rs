//! What a replica takes over, besides records, from those whose positions it gets.
//!
//! The owners' lists are the same before and after, and all registers are closed
//! (`ring/reshape.rs`). So a part of a partition has all that the whole had. A merged partition has the
//! highest fence of its parts, and is as complete and as collected as the least of them. Until it has
//! caught up with the fence, it cannot tell whether a key without a record was deleted. A touch of such a
//! key waits.

use std::ops::ControlFlow;

use crate::actor::Now;
use crate::change::Registers;
use crate::replica::{Packed, ReplicaCounts, ReplicaStore, Watermark, Watermarks};
use crate::storage::PersistedPlace;

/// The state of a replica apart from its records.
#[derive(Clone, Debug, Default)]
pub struct Heritage {
    /// Its place in the ring.
    pub place: PersistedPlace,
    /// Its watermarks.
    pub marks: Watermarks,
    /// Its registers.
    pub registers: Registers,
}

impl Heritage {
    /// What a replica gets from `parts`, which cover its positions; nothing if there are none.
    #[must_use]
    pub fn of(now: Now, parts: &[&Self]) -> Self {
        let Some(first) = parts.first() else {
            return Self::default();
        };
        let (mut place, mut marks, mut registers) =
            (first.place, first.marks, Registers::default());
        let both = |one: ReplicaCounts, other| one.without(one.without(other));
        for part in parts {
            place.is_owner &= part.place.is_owner;
            place.caught_up = both(place.caught_up, part.place.caught_up);
            place.joined = both(place.joined, part.place.joined);
            marks.fence = marks.fence.max(part.marks.fence);
            marks.complete = marks.complete.min(part.marks.complete);
            marks.collected = marks.collected.min(part.marks.collected);
            for closed in &part.registers.0 {
                if !crate::planted!("receipts-stay-behind") {
                    registers.entry(closed.n).inherit(now.tick, closed);
                }
            }
        }
        Self { place, marks, registers }
    }
}

impl ReplicaStore {
    /// Its state apart from its records.
    #[must_use]
    pub fn heritage(&self) -> Heritage {
        let (place, marks) = (self.place.persisted(), self.collector.marks);
        Heritage { place, marks, registers: self.acceptor.registers.clone() }
    }

    /// Takes all its records out. The disk keeps them.
    pub fn drain(&mut self) -> Vec<Packed> {
        self.table.drain()
    }

    /// Makes a new replica the heir of the records in its table, and of `heritage`. From now on the disk
    /// keeps its records by other partitions.
    pub fn inherit(&mut self, Heritage { place, marks, registers }: Heritage) {
        self.is_shelved = true;
        self.place.inherit(place);
        (self.collector.marks, self.acceptor.registers) = (marks, registers);
        self.collector.first_fence = marks.fence;
        self.table.scan_tombstones(b"", &mut |_, tombstone| {
            self.collector.want(Watermark::past(tombstone.freshness));
            ControlFlow::Continue(())
        });
        self.note_marks_and_registers();
    }

    /// Drops all that it has inherited.
    pub fn disinherit(&mut self) {
        self.place.inherit(PersistedPlace::default());
        self.clear();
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
            Watermarks { fence, complete, collected }
        };
        let [one, other] =
            [[9, 8, 2], [5, 4, 3]].map(|it| Heritage { marks: marks(it), ..Heritage::default() });
        assert_eq!(Heritage::of(Now::default(), &[&one, &other]).marks, marks([9, 4, 2]));
    }
}
