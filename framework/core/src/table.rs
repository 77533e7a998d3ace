//! The synchronous, ordered table that holds a partition's records.

pub(crate) mod displaced;
pub(crate) mod groups;
mod held;
pub(crate) mod memory;
pub(crate) mod page_size;
pub(crate) mod positions;
mod slots;
pub(crate) mod tree;

use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use bytes::Bytes;

pub use held::{CacheMiss, HeldRecord, HeldValue};
use slots::SlotIndex;
pub use slots::{SLOTS, slot};

use crate::actor::Wall;
use crate::record::{Freshness, RecordRef, Version};
use crate::table::groups::Groups;
use crate::table::memory::{MemoryTable, Packed, PartedTable};
use crate::table::tree::{Branch, HashTree};

/// Called with each key and record of a scan. Returns whether to continue.
pub type Visit<'a> = dyn FnMut(&[u8], HeldRecord<'_>) -> ControlFlow<()> + 'a;

/// Whether the first record replaces the second.
pub type Replaces = fn(RecordRef<'_>, HeldRecord<'_>) -> bool;

/// An ordered map from table keys to records, of one partition.
pub trait Table: Send {
    /// The record under `key`.
    fn get(&self, key: &[u8]) -> Option<HeldRecord<'_>>;

    /// As [`Table::get`], and counts as a use of the value: unused ones are evicted first.
    fn read(&self, key: &[u8]) -> Option<HeldRecord<'_>>;

    /// Whether every record is known to have an earlier epoch than `version`, or the same and an earlier stamp. A write
    /// at that version need not look up what it replaces.
    #[doc(hidden)]
    fn is_all_before(&self, version: Version) -> bool {
        let _ = version;
        false
    }

    /// Whether `key` was [read](Table::read) since the last call for it.
    fn take_read_mark(&mut self, key: &[u8]) -> bool;

    /// Evicts values until `bytes` are free, from where the last call stopped. A value stays if it
    /// is pinned, or was read since the last pass. Returns whether a pass over the table has ended.
    fn evict(&mut self, bytes: u64, is_pinned: &dyn Fn(&[u8]) -> bool) -> bool;

    /// A time before which no value expires; `None` if none ever does.
    fn first_expiry(&self) -> Option<Wall>;

    /// Values that have expired at `wall`, from where the last call stopped. It examines about `budget` records, and subtracts
    /// them. The caller must replace or remove these values: they are not found again.
    fn take_expired(&mut self, wall: Wall, budget: &mut usize) -> Vec<(Bytes, Freshness)>;

    /// Replaces the record under `key`.
    fn put(&mut self, key: &[u8], record: RecordRef<'_>) {
        self.put_if(key, record, |_, _| true);
    }

    /// Stores the record if `key` is absent or `replaces(new, held)` is true. Returns whether it
    /// was stored.
    fn put_if(&mut self, key: &[u8], record: RecordRef<'_>, replaces: Replaces) -> bool;

    /// Removes the record under `key`, if there is one.
    fn remove(&mut self, key: &[u8]);

    /// The hash tree of all records.
    fn tree(&self) -> &HashTree;

    /// Visits the records of a branch of that tree.
    fn scan_branch(&self, branch: Branch, visit: &mut Visit<'_>);

    /// Visits the tombstones from the key `from` on, in the order of their keys.
    fn scan_tombstones(&self, from: &[u8], visit: &mut Visit<'_>);

    /// Visits records in the order of their keys.
    fn scan(&self, from: Bound<&[u8]>, visit: &mut Visit<'_>);

    /// Visits the records that have a value and whose keys begin with `prefix`, in the order of the
    /// [slots](slot) of what follows it, from slot `from` on.
    ///
    /// A table may keep this order for a while, so that the next visit need not look at every key.
    fn scan_slots(&self, prefix: &[u8], from: u64, visit: &mut Visit<'_>) {
        // The visitor already knows whether it stopped the scan.
        let _ = SlotIndex::new(self, prefix).visit(self, from, visit);
    }

    /// Whether the table has a slot index.
    fn keeps_slots(&self) -> bool {
        false
    }

    /// Drops the slot indexes not used since the last call.
    fn drop_idle_slots(&mut self) {}

    /// Takes all records out, in the order of their keys.
    fn drain(&mut self) -> Vec<Packed>;

    /// Puts `records` into this empty table. Their values may be evicted.
    fn fill(&mut self, records: Vec<Packed>);

    /// Starts counting the bytes of the records in these groups, with those that it has.
    fn meter(&mut self, groups: &Arc<Groups>);

    /// Passes on by how many bytes each group has grown since the last call.
    fn take_growth(&mut self, add: &mut dyn FnMut(usize, i64));

    /// The same records, in a table that can sort them for other partitions.
    fn into_parted(mut self: Box<Self>) -> Box<PartedTable> {
        Box::new(PartedTable::of(MemoryTable::of(self.drain())))
    }

    /// Whether it is such a table.
    fn is_parted(&self) -> bool {
        false
    }

    /// Drops all records.
    fn clear(&mut self);

    /// The table's statistics.
    fn stats(&self) -> TableStats;
}

/// How much a table holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TableStats {
    /// Records with a value, expired ones included until they are swept.
    pub records: u64,
    /// Records that mark a value as deleted.
    pub tombstones: u64,
    /// Records with a value that will expire.
    pub expiring: u64,
    /// Bytes of keys and values.
    pub bytes: u64,
    /// Bytes of the keys of tombstones.
    pub tombstone_key_bytes: u64,
    /// Bytes of the values that are in memory.
    pub cached_bytes: u64,
    /// Bytes of the values that are only on disk.
    pub evicted_bytes: u64,
    /// Values that have expired since startup. The replica counts these, not the table.
    pub expired: u64,
    /// Tombstones collected since startup. The replica counts these, too.
    pub collected: u64,
    /// Keys of caches that this node has evicted since startup, by the replica's count.
    pub evicted_keys: u64,
    /// Hints stored since startup, by the replica's count.
    pub hints_stored: u64,
    /// Hints refused since startup because of a limit, by the replica's count.
    pub hints_refused: u64,
    /// The memory that hints take, by the replica's count.
    pub hint_bytes: u64,
}

/// The memory that a record takes besides its key and value: its head, its place in a block that is
/// partly filled, and the allocator's rounding.
pub(crate) const RECORD_OVERHEAD_BYTES: u64 = 80;

impl TableStats {
    /// An estimate of the memory that the records take.
    #[must_use]
    pub fn memory_bytes(&self) -> u64 {
        self.bytes - self.evicted_bytes + (self.records + self.tombstones) * RECORD_OVERHEAD_BYTES
    }

    /// The part of [`TableStats::memory_bytes`] that tombstones take.
    #[must_use]
    pub fn tombstone_bytes(&self) -> u64 {
        self.tombstone_key_bytes + self.tombstones * RECORD_OVERHEAD_BYTES
    }

    /// Whether there is nothing, not even a tombstone.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.records == 0 && self.tombstones == 0
    }

    /// Adds another table's statistics.
    pub fn add(&mut self, other: Self) {
        self.records += other.records;
        self.tombstones += other.tombstones;
        self.expiring += other.expiring;
        self.bytes += other.bytes;
        self.tombstone_key_bytes += other.tombstone_key_bytes;
        self.cached_bytes += other.cached_bytes;
        self.evicted_bytes += other.evicted_bytes;
        self.expired += other.expired;
        self.collected += other.collected;
        self.evicted_keys += other.evicted_keys;
        self.hints_stored += other.hints_stored;
        self.hints_refused += other.hints_refused;
        self.hint_bytes += other.hint_bytes;
    }
}
