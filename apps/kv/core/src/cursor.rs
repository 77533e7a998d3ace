//! The position in a namespace listing, encoded as one number.
//!
//! Partitions are listed in sequence, each in slot order (see [`page`](crate::page)), so a
//! partition and a slot identify a position. Zero is the start. To clients, it also marks the end.
//!
//! Many clients store a cursor in a double, which is exact only below 2^53. A client's cursor
//! therefore holds the 15 bits of the partition, followed by only the upper 33 bits of the slot.
//! These identify a **group** of 32,768 slots. The next 5 bits are its **era**: zero, or 1 to 31 in
//! turn for each change in the number of partitions. A cursor of another era begins again, so no key is
//! missed. Before the first change, numbers of 2^48 and above have the partition in the upper 16 bits and the whole slot in the
//! lower 48. Only nodes of earlier releases return such numbers.

use peer_ring_core::id::PartitionId;
use peer_ring_core::key::Partitions;

use crate::page::SLOTS;

/// Slots per group.
const GROUP_SLOTS: u64 = 1 << 15;

/// Groups per partition.
const GROUPS: u64 = SLOTS / GROUP_SLOTS;

/// The number of eras.
const ERAS: u64 = 32;

/// The position at which a listing resumes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Cursor {
    partition: PartitionId,
    slot: u64,
    era: u64,
}

impl Cursor {
    /// The beginning of the first partition.
    pub const START: Self = Self { partition: PartitionId(0), slot: 0, era: 0 };

    /// A position past the last possible partition: a listing from here is empty.
    pub const NOWHERE: Self = Self { partition: PartitionId(u16::MAX), slot: 0, era: 0 };

    /// A position in one of `partitions`, chosen by `random`.
    #[must_use]
    pub fn anywhere(partitions: Partitions, random: u64) -> Self {
        Self::from_number(random % (u64::from(partitions.count()) * GROUPS))
    }

    /// Decodes a number from [`Cursor::number`]. Every number is a valid cursor.
    #[must_use]
    pub fn from_number(number: u64) -> Self {
        let (era, partition, slot) = if number < ERAS * SLOTS {
            (number / SLOTS, number % SLOTS / GROUPS, number % GROUPS * GROUP_SLOTS)
        } else {
            (0, number / SLOTS, number % SLOTS)
        };
        let partition = u16::try_from(partition).expect("at most 16 bits are left");
        Self { partition: PartitionId(partition), slot, era }
    }

    /// This cursor among the partitions of `generation`: their start, unless it is one of theirs.
    #[must_use]
    pub fn under(self, generation: u32) -> Self {
        let era = u64::from(generation).checked_sub(1).map_or(0, |it| it % (ERAS - 1) + 1);
        match self {
            Self::NOWHERE => Self { era, ..self },
            _ if self.era == era => self,
            // No node gives an era before the first change, so it is one of the earlier form.
            _ if era == 0 => {
                let partition = PartitionId(u16::try_from(self.era).expect("there are few eras"));
                Self { partition, slot: self.number() % SLOTS, era }
            }
            _ => Self { era, ..Self::START },
        }
    }

    /// Encodes the partition and the slot's group as a number below 2^53, which decodes to the
    /// group's first slot. `NOWHERE` encodes as [`u64::MAX`], which is never sent to a client.
    #[must_use]
    pub fn number(self) -> u64 {
        if u32::from(self.partition.0) >= Partitions::MAX {
            return u64::MAX;
        }
        self.era * SLOTS + u64::from(self.partition.0) * GROUPS + self.slot / GROUP_SLOTS
    }

    /// The cursor as a client sees it: rounded down to the first slot of its group.
    #[must_use]
    pub fn shown(self) -> Self {
        Self { slot: self.slot - self.slot % GROUP_SLOTS, ..self }
    }

    /// The cursor's partition; `None` if that partition does not exist.
    #[must_use]
    pub fn partition(self, partitions: Partitions) -> Option<PartitionId> {
        (u32::from(self.partition.0) < partitions.count()).then_some(self.partition)
    }

    /// The cursor's slot.
    #[must_use]
    pub fn slot(self) -> u64 {
        self.slot
    }

    /// The cursor that follows a page. The page ended before slot `next`, or at the end of its
    /// partition.
    #[must_use]
    pub fn after(self, next: Option<u64>, partitions: Partitions) -> Option<Self> {
        if let Some(slot) = next {
            return Some(Self { slot, ..self });
        }
        let partition = PartitionId(self.partition.0.checked_add(1)?);
        let cursor = Self { partition, slot: 0, ..self };
        cursor.partition(partitions).map(|_| cursor)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Above this, a double cannot represent every integer.
    const EXACT_MAX: u64 = 1 << 53;

    #[test]
    fn a_listing_ends_after_the_last_partition() {
        let two = Partitions::new(2).unwrap();
        let second = Cursor::START.after(None, two).unwrap();
        assert_eq!((second.partition(two), second.slot()), (Some(PartitionId(1)), 0));
        assert_eq!(Cursor::START.after(Some(7), two).unwrap().slot(), 7);
        assert_eq!(second.after(None, two), None);
    }

    #[test]
    fn a_partition_that_does_not_exist_is_nowhere() {
        assert_eq!(Cursor::NOWHERE.partition(Partitions::new(Partitions::MAX).unwrap()), None);
        assert_eq!(Cursor::from_number(u64::MAX).after(None, Partitions::default()), None);
        let nowhere = Cursor::from_number(Cursor::NOWHERE.number());
        assert_eq!(nowhere.partition(Partitions::new(Partitions::MAX).unwrap()), None);
    }

    #[test]
    fn a_cursor_with_a_whole_slot_goes_on_where_it_stood() {
        let cursor = Cursor::from_number(200 * SLOTS + 7);
        assert_eq!((cursor.partition, cursor.slot), (PartitionId(200), 7));
    }

    #[test]
    fn a_cursor_of_other_partitions_begins_again() {
        for generation in [0, 1, 30, 31, 32] {
            let second =
                Cursor::START.under(generation).after(None, Partitions::default()).unwrap();
            let read = Cursor::from_number(second.number());
            assert_eq!(read.under(generation), second);
            assert_eq!(read.under(generation + 1), Cursor::START.under(generation + 1));
            assert_ne!(read.under(generation + 1).number(), 0, "zero would end the listing");
        }
    }

    proptest! {
        #[test]
        fn a_cursor_is_a_number_that_a_double_can_hold(
            partition in 0..u16::try_from(Partitions::MAX).unwrap(), slot in 0..SLOTS, era in 0..ERAS,
        ) {
            let cursor = Cursor { partition: PartitionId(partition), slot, era };
            prop_assert!(cursor.number() < EXACT_MAX);
            let read = Cursor::from_number(cursor.number());
            prop_assert_eq!(read, cursor.shown());
            prop_assert!(read <= cursor && cursor.slot - read.slot < GROUP_SLOTS);
        }

        #[test]
        fn any_number_is_some_cursor(number in any::<u64>()) {
            let cursor = Cursor::from_number(number);
            let exists = u32::from(cursor.partition.0) < Partitions::MAX;
            prop_assert!(!exists || Cursor::from_number(cursor.number()) == cursor.shown());
        }
    }
}
