//! The slot indexes of the listings in progress. An index is dropped when its listing ends or is abandoned.

use std::cell::RefCell;

use crate::table::{SlotIndex, Table, Visit};

/// With fewer records than this, tombstones included, each page of a listing scans all records.
pub const INDEXED_RECORDS_MIN: u64 = 512;
/// Maximum number of slot indexes, one per prefix.
pub const INDEXES_MAX: usize = 8;

/// The indexes of one table. A listing is read-only but leaves an index.
#[derive(Default)]
pub struct Indexes(pub(super) RefCell<Vec<Index>>);

/// A slot index, and whether it was used recently.
pub struct Index {
    pub(super) slots: SlotIndex,
    is_in_use: bool,
}

impl Indexes {
    /// See [`Table::scan_slots`].
    pub fn scan(&self, table: &impl Table, prefix: &[u8], from: u64, visit: &mut Visit<'_>) {
        // The index is taken out during the visit, since a visitor may start another listing.
        let slots = self.take(prefix).unwrap_or_else(|| SlotIndex::new(table, prefix));
        let (was_stopped, stats) = (slots.visit(table, from, visit).is_break(), table.stats());
        if was_stopped && stats.records + stats.tombstones >= INDEXED_RECORDS_MIN {
            let mut indexes = self.0.borrow_mut();
            if indexes.len() == INDEXES_MAX {
                indexes.remove(0);
            }
            indexes.push(Index { slots, is_in_use: true });
        }
    }

    /// Records whether `key` now has a value.
    #[inline]
    pub fn note(&mut self, key: &[u8], has_value: bool) {
        self.0.get_mut().iter_mut().for_each(|index| index.slots.note(key, has_value));
    }

    pub fn is_empty(&self) -> bool {
        self.0.borrow().is_empty()
    }

    /// Drops those that were not used since the last call.
    pub fn drop_idle(&mut self) {
        self.0.get_mut().retain_mut(|index| std::mem::take(&mut index.is_in_use));
    }

    fn take(&self, prefix: &[u8]) -> Option<SlotIndex> {
        let mut indexes = self.0.borrow_mut();
        let at = indexes.iter().position(|index| index.slots.prefix() == prefix)?;
        Some(indexes.remove(at).slots)
    }
}
