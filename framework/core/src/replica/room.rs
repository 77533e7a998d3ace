//! What a replica accepts when its node is short of memory.

use crate::peer::{Entry, Refusal};
use crate::rare::{Mark, reached};
use crate::replica::ReplicaStore;

/// How much memory a node has left for records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Room {
    /// None.
    Full,
    /// Only the reserve for copies of records that another owner holds.
    Reserve,
    /// Enough for new writes.
    Free,
}

impl ReplicaStore {
    /// Sets the room for the inputs that follow.
    pub fn set_room(&mut self, room: Room) {
        self.room = room;
    }

    /// Whether storing `records` would add data.
    #[must_use]
    pub fn would_grow(&self, records: &[Entry]) -> bool {
        records.iter().any(|Entry { key, record }| match (&record.value, self.table.get(key)) {
            (Some(value), Some(held)) => {
                record.freshness > held.freshness && value.len() > held.value_bytes()
            }
            (Some(_), None) => true,
            // Deletes must work, and their tombstones are collected.
            (None, _) => false,
        })
    }

    /// Refuses `records` that add data, if there is less room than `needed`.
    pub(super) fn check_room(&self, records: &[Entry], needed: Room) -> Result<(), Refusal> {
        if self.room < needed && self.would_grow(records) {
            reached(Mark::MemoryFull);
            return Err(Refusal::OutOfMemory);
        }
        Ok(())
    }
}
