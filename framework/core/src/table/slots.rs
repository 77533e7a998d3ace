//! Orders keys by **slot**, 48 bits of a hash, which is unrelated to key order.
//!
//! A paged listing in this order resumes from a number, and need not remember a key.

use std::collections::BTreeSet;
use std::ops::{Bound, ControlFlow};

use xxhash_rust::xxh3::xxh3_64;

use crate::table::{Table, Visit};

/// Slots are numbers below this.
pub const SLOTS: u64 = 1 << 48;

/// The slot of a key: the lower 48 bits of its xxh3-64 hash.
#[must_use]
pub fn slot(key: &[u8]) -> u64 {
    xxh3_64(key) % SLOTS
}

/// The keys of a table that begin with one prefix and have a value, in the order of the slots of
/// what follows the prefix.
pub(super) struct SlotIndex {
    prefix: Box<[u8]>,
    keys: BTreeSet<(u64, Box<[u8]>)>,
}

impl SlotIndex {
    /// Builds the index of `table` by scanning all keys with the prefix.
    pub fn new<T: Table + ?Sized>(table: &T, prefix: &[u8]) -> Self {
        let mut keys = Vec::new();
        table.scan(Bound::Included(prefix), &mut |key, record| match key.strip_prefix(prefix) {
            Some(rest) => {
                if record.value.is_some() {
                    keys.push((slot(rest), Box::from(key)));
                }
                ControlFlow::Continue(())
            }
            None => ControlFlow::Break(()),
        });
        Self { prefix: prefix.into(), keys: keys.into_iter().collect() }
    }

    /// The prefix of its keys.
    pub fn prefix(&self) -> &[u8] {
        &self.prefix
    }

    /// Records whether `key` now has a value.
    pub fn note(&mut self, key: &[u8], has_value: bool) {
        let Some(rest) = key.strip_prefix(&*self.prefix) else {
            return;
        };
        let entry = (slot(rest), Box::from(key));
        if has_value {
            self.keys.insert(entry);
        } else {
            self.keys.remove(&entry);
        }
    }

    /// Visits the records of `table` under its keys from slot `from` on, until told to stop.
    pub fn visit<T: Table + ?Sized>(
        &self,
        table: &T,
        from: u64,
        visit: &mut Visit<'_>,
    ) -> ControlFlow<()> {
        for (_, key) in self.keys.range((from, Box::default())..) {
            if let Some(record) = table.get(key) {
                visit(key, record)?;
            }
        }
        ControlFlow::Continue(())
    }
}
