//! The `memory` engine: blocks of packed records, in the order of their keys.
//!
//! The table is a two-level B-tree, designed for look-ups with few slow memory accesses. A key's
//! block is found by the blocks' lowest keys, and the record within it by a hash. So a look-up
//! follows few pointers to keys, whereas a binary tree or a B-tree of pointers follows one per
//! comparison.
//!
//! Values are evicted by the CLOCK algorithm, whose hand moves a block at a time. Each block knows its first expiry, so
//! a sweep opens only the blocks in which something is due.

mod block;
mod indexes;
mod packed;
mod parted;
mod tags;

use std::cell::Cell;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use bytes::Bytes;

pub use packed::Packed;
pub use parted::PartedTable;
pub(crate) use parted::{Grid, Latest, Part};

use crate::actor::Wall;
use crate::hlc::Stamp;
use crate::id::Epoch;
use crate::record::{Freshness, RecordRef, Version};
use crate::short::ShortBytes;
use crate::table::groups::{Groups, Meter};
use crate::table::memory::block::{Block, NEVER, expiry_of};
use crate::table::memory::indexes::Indexes;
use crate::table::memory::tags::Tag;
use crate::table::tree::{Branch, HashTree, path_of};
use crate::table::{HeldRecord, Replaces, Table, TableStats, Visit};

/// An in-memory table. Its records are lost when the process exits.
pub struct MemoryTable {
    /// Never empty.
    blocks: Vec<Block>,
    /// The lower key bound of each block except the first, which holds all lower keys.
    bounds: Vec<ShortBytes>,
    /// The block of the last look-up, unless blocks have been split or joined since.
    recent: Cell<usize>,
    stats: TableStats,
    tree: HashTree,
    /// The block whose values are evicted next.
    hand: usize,
    /// No value expires before this.
    first_expiry: Wall,
    /// No record has a later version.
    latest: (Epoch, Stamp),
    /// The block at which a sweep goes on.
    swept: usize,
    indexes: Indexes,
    meter: Meter,
}

impl MemoryTable {
    /// An empty table.
    #[must_use]
    pub fn new() -> Self {
        let blocks = vec![Block::default()];
        let (stats, indexes) = (TableStats::default(), Indexes::default());
        let (tree, meter) = (HashTree::EMPTY, Meter::default());
        Self {
            blocks,
            bounds: Vec::new(),
            recent: Cell::new(0),
            stats,
            tree,
            hand: 0,
            first_expiry: NEVER,
            latest: Default::default(),
            swept: 0,
            indexes,
            meter,
        }
    }

    /// The table of `records`, which are fastest to take as a few sorted runs. No value is copied. Of two
    /// records under one key, the fresher one stays.
    #[must_use]
    pub fn of(mut records: Vec<Packed>) -> Self {
        let fresher =
            |one: &Packed, other: &Packed| other.record().freshness.cmp(&one.record().freshness);
        records.sort_by(|one, other| one.key().cmp(other.key()).then_with(|| fresher(one, other)));
        records.dedup_by(|later, earlier| later.key() == earlier.key());
        let mut table = Self::new();
        for packed in records {
            let (key, record) = (packed.key(), packed.record());
            let path = path_of(key);
            count(&mut table.stats, key, record, 1);
            table.tree.toggle(path, record.freshness);
            table.widen_bounds(record);
            if table.blocks[table.bounds.len()].is_full() {
                table.bounds.push(key.into());
                table.blocks.push(Block::default());
            }
            table.blocks[table.bounds.len()].push(Tag::of_path(path), packed);
        }
        table
    }

    /// Counts all records of the meter's groups `by` times.
    fn meter_all(&mut self, by: i64) {
        let mut meter = std::mem::take(&mut self.meter);
        for prefix in meter.groups.clone().iter().flat_map(|groups| groups.prefixes()) {
            self.scan(Bound::Included(prefix), &mut |key, record| {
                if !key.starts_with(prefix) {
                    return ControlFlow::Break(());
                }
                meter.count(key, record, by);
                ControlFlow::Continue(())
            });
        }
        self.meter = meter;
    }

    /// The index of the block that would hold `key`.
    fn block_of(&self, key: &[u8]) -> usize {
        self.bounds.partition_point(|lowest| **lowest <= *key)
    }

    /// That block, and the index of the record in it.
    ///
    /// The last block is tried first: the keys of a batch are in order, and a write often follows a read of its key.
    #[inline]
    fn locate(&self, tag: Tag, key: &[u8]) -> (usize, Option<usize>) {
        let recent = self.recent.get();
        if let Some(index) = self.blocks.get(recent).and_then(|block| block.find(tag, key)) {
            return (recent, Some(index));
        }
        let at = self.block_of(key);
        self.recent.set(at);
        (at, if at == recent { None } else { self.blocks[at].find(tag, key) })
    }

    fn insert(&mut self, mut at: usize, tag: Tag, packed: Packed) {
        if self.blocks[at].is_full() {
            let (lowest, upper) = self.blocks[at].split_for(packed.key());
            self.bounds.insert(at, lowest);
            self.blocks.insert(at + 1, upper);
            at = self.block_of(packed.key());
        }
        self.blocks[at].insert(tag, packed);
    }

    /// Counts a record that is added (`by` 1) or removed (-1). Its key has `path`.
    #[inline(always)]
    fn count(&mut self, (key, path): (&[u8], u64), record: HeldRecord<'_>, by: i64) {
        count(&mut self.stats, key, record, by);
        self.meter.count(key, record, by);
        self.tree.toggle(path, record.freshness);
    }

    /// Keeps `first_expiry` and `latest` true of a record that is added.
    #[inline]
    fn widen_bounds(&mut self, record: HeldRecord<'_>) {
        let Version { epoch, stamp, .. } = record.freshness.version;
        self.first_expiry = self.first_expiry.min(expiry_of(record));
        self.latest = self.latest.max((epoch, stamp));
    }

    /// Adds a record of another table, under a key that is not there.
    fn adopt(&mut self, packed: Packed) {
        let (key, record) = (packed.key(), packed.record());
        let path = path_of(key);
        self.count((key, path), record, 1);
        self.widen_bounds(record);
        self.insert(self.block_of(key), Tag::of_path(path), packed);
    }

    /// Takes the record with this `index` out of the block `at`.
    fn take(&mut self, at: usize, index: usize) -> Packed {
        let packed = self.blocks[at].remove(index);
        let (key, record) = (packed.key(), packed.record());
        self.count((key, path_of(key)), record, -1);
        if record.value.is_some() {
            self.indexes.note(key, false);
        }
        self.join_if_small(at + 1);
        self.join_if_small(at);
        packed
    }

    fn take_last(&mut self) -> Option<Packed> {
        let at = self.bounds.len();
        self.blocks[at].last().map(|index| self.take(at, index))
    }

    fn iter_from<'t>(&'t self, from: Bound<&'t [u8]>) -> impl Iterator<Item = &'t Packed> {
        let first = match from {
            Bound::Unbounded => 0,
            Bound::Included(key) | Bound::Excluded(key) => self.block_of(key),
        };
        self.blocks[first..].iter().flat_map(move |block| block.iter_from(from))
    }

    fn iter_branch(&self, branch: Branch) -> impl Iterator<Item = &Packed> {
        self.blocks.iter().flat_map(move |block| block.iter_branch(branch))
    }

    fn tombstones<'t>(&'t self, from: &'t [u8]) -> impl Iterator<Item = &'t Packed> {
        let first = if self.stats.tombstones > 0 { self.block_of(from) } else { self.blocks.len() };
        let tombstones = self.blocks[first..].iter().flat_map(Block::tombstones);
        tombstones.skip_while(move |held| held.key() < from)
    }

    /// Joins the block `upper` to the one before it, if they have few records.
    fn join_if_small(&mut self, upper: usize) {
        if (1..self.blocks.len()).contains(&upper)
            && self.blocks[upper - 1].may_join(&self.blocks[upper])
        {
            let block = self.blocks.remove(upper);
            self.blocks[upper - 1].join(block);
            self.bounds.remove(upper - 1);
            self.hand -= usize::from(self.hand >= upper);
        }
    }
}

impl Default for MemoryTable {
    fn default() -> Self {
        Self::new()
    }
}

impl Table for MemoryTable {
    fn get(&self, key: &[u8]) -> Option<HeldRecord<'_>> {
        let (at, index) = self.locate(Tag::of(key), key);
        Some(self.blocks[at].get(index?))
    }

    fn read(&self, key: &[u8]) -> Option<HeldRecord<'_>> {
        let (at, index) = self.locate(Tag::of(key), key);
        Some(self.blocks[at].read(index?))
    }

    fn is_all_before(&self, version: Version) -> bool {
        self.latest < (version.epoch, version.stamp)
    }

    fn take_read_mark(&mut self, key: &[u8]) -> bool {
        let (at, index) = self.locate(Tag::of(key), key);
        index.is_some_and(|index| self.blocks[at].take_read_mark(index))
    }

    fn evict(&mut self, bytes: u64, is_pinned: &dyn Fn(&[u8]) -> bool) -> bool {
        let goal = self.stats.cached_bytes.saturating_sub(bytes);
        while self.stats.cached_bytes > goal && self.hand < self.blocks.len() {
            let evicted = self.blocks[self.hand].evict(is_pinned);
            self.stats.cached_bytes -= evicted;
            self.stats.evicted_bytes += evicted;
            self.hand += 1;
        }
        let has_ended = self.hand == self.blocks.len() || self.stats.cached_bytes == 0;
        if has_ended {
            self.hand = 0;
        }
        has_ended
    }

    fn first_expiry(&self) -> Option<Wall> {
        (self.stats.expiring > 0).then_some(self.first_expiry)
    }

    fn take_expired(&mut self, wall: Wall, budget: &mut usize) -> Vec<(Bytes, Freshness)> {
        let mut expired = Vec::new();
        let mut take =
            |it: &Packed| expired.push((Bytes::copy_from_slice(it.key()), it.record().freshness));
        while *budget > 0
            && let Some(block) = self.blocks.get_mut(self.swept)
        {
            *budget = budget.saturating_sub(block.take_expired(wall, &mut take));
            self.swept += 1;
        }
        if self.swept >= self.blocks.len() {
            let expiries = self.blocks.iter().map(|block| block.first_expiry);
            (self.swept, self.first_expiry) = (0, expiries.min().unwrap_or(NEVER));
        }
        expired
    }

    fn put_if(&mut self, key: &[u8], record: RecordRef<'_>, replaces: Replaces) -> bool {
        let path = path_of(key);
        let tag = Tag::of_path(path);
        let ((at, index), mut had_value) = (self.locate(tag, key), false);
        if let Some(index) = index {
            let held = self.blocks[at].get(index);
            if !replaces(record, held) {
                return false;
            }
            had_value = held.value.is_some();
            self.meter.count(key, held, -1);
            count(&mut self.stats, key, held, -1);
            self.tree.toggle(path, held.freshness);
            self.blocks[at].replace(index, key, record);
        } else {
            self.insert(at, tag, Packed::new(key, record));
        }
        self.count((key, path), record.into(), 1);
        self.widen_bounds(record.into());
        let has_value = record.value.is_some();
        if has_value != had_value {
            self.indexes.note(key, has_value);
        }
        true
    }

    fn remove(&mut self, key: &[u8]) {
        if let (at, Some(index)) = self.locate(Tag::of(key), key) {
            self.take(at, index);
        }
    }

    fn tree(&self) -> &HashTree {
        &self.tree
    }

    fn scan_branch(&self, branch: Branch, visit: &mut Visit<'_>) {
        visit_all(self.iter_branch(branch), visit);
    }

    fn scan_tombstones(&self, from: &[u8], visit: &mut Visit<'_>) {
        visit_all(self.tombstones(from), visit);
    }

    fn scan(&self, from: Bound<&[u8]>, visit: &mut Visit<'_>) {
        visit_all(self.iter_from(from), visit);
    }

    fn scan_slots(&self, prefix: &[u8], from: u64, visit: &mut Visit<'_>) {
        self.indexes.scan(self, prefix, from, visit);
    }

    fn keeps_slots(&self) -> bool {
        !self.indexes.is_empty()
    }

    fn drop_idle_slots(&mut self) {
        self.indexes.drop_idle();
    }

    fn drain(&mut self) -> Vec<Packed> {
        self.meter_all(-1);
        let emptied = Self { meter: std::mem::take(&mut self.meter), ..Self::new() };
        std::mem::replace(self, emptied).blocks.into_iter().flat_map(Block::into_records).collect()
    }

    fn fill(&mut self, records: Vec<Packed>) {
        *self = Self { meter: std::mem::take(&mut self.meter), ..Self::of(records) };
        self.meter_all(1);
    }

    fn meter(&mut self, groups: &Arc<Groups>) {
        let groups = groups.prefixes().next().is_some().then(|| Arc::clone(groups));
        if groups == self.meter.groups {
            return self.meter.recount();
        }
        self.meter = Meter::of(groups);
        self.meter_all(1);
    }

    fn take_growth(&mut self, add: &mut dyn FnMut(usize, i64)) {
        self.meter.take_growth(add);
    }

    fn into_parted(self: Box<Self>) -> Box<PartedTable> {
        Box::new(PartedTable::of(*self))
    }

    fn clear(&mut self) {
        self.drain();
    }

    fn stats(&self) -> TableStats {
        self.stats
    }
}

/// Visits `records` until told to stop.
fn visit_all<'t>(mut records: impl Iterator<Item = &'t Packed>, visit: &mut Visit<'_>) {
    // The visitor knows whether it stopped the scan.
    let _ = records.try_for_each(|held| visit(held.key(), held.record()));
}

// Inlined, the sign and the kind of value are constants.
#[inline(always)]
fn count(stats: &mut TableStats, key: &[u8], record: HeldRecord<'_>, by: i64) {
    let signed = |bytes: usize| (bytes as u64).cast_signed() * by;
    stats.bytes = stats.bytes.wrapping_add_signed(signed(key.len() + record.value_bytes()));
    stats.cached_bytes = stats.cached_bytes.wrapping_add_signed(signed(record.cached_bytes()));
    let evicted = record.value_bytes() - record.cached_bytes();
    stats.evicted_bytes = stats.evicted_bytes.wrapping_add_signed(signed(evicted));
    if record.value.is_none() {
        stats.tombstones = stats.tombstones.wrapping_add_signed(by);
        stats.tombstone_key_bytes =
            stats.tombstone_key_bytes.wrapping_add_signed(signed(key.len()));
        return;
    }
    stats.records = stats.records.wrapping_add_signed(by);
    if record.freshness.expires != 0 {
        stats.expiring = stats.expiring.wrapping_add_signed(by);
    }
}

#[cfg(test)]
mod tests;
