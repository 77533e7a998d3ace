//! What a replica accepts when its node is short of memory.

use std::sync::Arc;

use crate::entry::Entry;
use crate::rare::{Mark, reached};
use crate::refusal::Refusal;
use crate::replica::ReplicaStore;
use crate::table::groups::Groups;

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
    /// Whether checkpoints may grow.
    pub has_room_for_images: bool,
}

impl Pressure {
    /// There is enough memory.
    pub const NONE: Self = Self {
        room: Room::Free,
        are_hints_full: false,
        has_many_tombstones: false,
        has_room_for_images: true,
    };
}

impl ReplicaStore {
    /// Sets the pressure for the inputs that follow.
    pub fn set_pressure(&mut self, pressure: Pressure) {
        self.pressure = pressure;
    }

    /// Sets the groups of records that are at their quota.
    #[inline]
    pub fn set_full(&mut self, full: Option<&Arc<Groups>>) {
        if self.full.as_ref().map(Arc::as_ptr) != full.map(Arc::as_ptr) {
            self.full = full.cloned();
        }
    }

    /// See [`Table::meter`](crate::replica::Table::meter).
    pub fn meter(&mut self, groups: &Arc<Groups>) {
        self.table.meter(groups);
    }

    /// See [`Table::take_growth`](crate::replica::Table::take_growth).
    pub fn take_growth(&mut self, add: &mut dyn FnMut(usize, i64)) {
        self.table.take_growth(add);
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

    /// Refuses `records` that add data, if there is less room than `needed`. A quota leaves a reserve.
    pub(super) fn check_room(&self, records: &[Entry], needed: Room) -> Result<(), Refusal> {
        let is_over_quota = |full: &Arc<Groups>| {
            records.chunks(1).any(|one| full.find(&one[0].key).is_some() && self.would_grow(one))
        };
        let is_over_quota = needed == Room::Free && self.full.as_ref().is_some_and(is_over_quota);
        let is_short = self.pressure.room < needed;
        if is_over_quota || is_short && self.would_grow(records) && !self.only_deletes(records) {
            reached(Mark::MemoryFull);
            return Err(Refusal::OutOfMemory);
        }
        Ok(())
    }

    /// Whether `records` are deletes, and what an app announces with them.
    fn only_deletes(&self, records: &[Entry]) -> bool {
        let announced: usize = self.apps.announced(records).map(|(_, it)| it.len()).sum();
        let values = records.iter().filter(|it| it.record.value.is_some()).count();
        values <= announced && values < records.len()
    }
}
