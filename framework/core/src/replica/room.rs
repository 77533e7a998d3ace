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

/// How short of memory a replica's shard is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pressure {
    /// The room for records.
    pub room: Room,
    /// Whether hints have reached their own limit.
    pub are_hints_full: bool,
    /// Whether tombstones take so much of the limit that their grace period is cut short.
    pub has_many_tombstones: bool,
}

impl Pressure {
    /// There is enough memory.
    pub const NONE: Self =
        Self { room: Room::Free, are_hints_full: false, has_many_tombstones: false };
}

impl ReplicaStore {
    /// Sets the pressure for the inputs that follow.
    pub fn set_pressure(&mut self, pressure: Pressure) {
        self.pressure = pressure;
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
        if self.pressure.room < needed && self.would_grow(records) {
            reached(Mark::MemoryFull);
            return Err(Refusal::OutOfMemory);
        }
        Ok(())
    }
}
