//! A run of packed records in the order of their keys, with a [tag](super::tags) beside each.

use std::cell::Cell;
use std::ops::Bound;

use crate::actor::Wall;
use crate::record::RecordRef;
use crate::short::ShortBytes;
use crate::table::HeldRecord;
use crate::table::memory::packed::Packed;
use crate::table::memory::tags::{Tag, Tags};
use crate::table::tree::{Branch, path_of};

/// Maximum number of records in a block: each has one bit in a `u64`.
pub const BLOCK_RECORDS_MAX: usize = u64::BITS as usize;

/// A run of records.
pub struct Block {
    tags: Tags,
    /// In key order. Each record has the same index as its tag.
    records: Vec<Packed>,
    /// A bit for each record that has bytes to evict.
    cached: u64,
    /// A bit for each record that was read since the last eviction pass.
    used: Cell<u64>,
    /// No value expires before this. A record that is replaced or removed may leave it too early.
    pub first_expiry: Wall,
}

/// The first expiry of records that have none.
pub const NEVER: Wall = Wall(u64::MAX);

impl Default for Block {
    fn default() -> Self {
        let tags = Tags::NONE;
        Self { tags, records: Vec::new(), cached: 0, used: Cell::new(0), first_expiry: NEVER }
    }
}

impl Block {
    /// The record with this index.
    #[inline(always)]
    pub fn get(&self, at: usize) -> HeldRecord<'_> {
        self.records[at].record()
    }

    /// The record with this index, which is marked as read.
    #[inline(always)]
    pub fn read(&self, at: usize) -> HeldRecord<'_> {
        self.used.update(|used| used | 1 << at);
        self.get(at)
    }

    /// Whether the record with this index is marked as read. Removes the mark.
    pub fn take_read_mark(&self, at: usize) -> bool {
        self.used.replace(self.used.get() & !(1 << at)) >> at & 1 == 1
    }

    /// Replaces the record with this index, which is that of `key`.
    pub fn replace(&mut self, at: usize, key: &[u8], record: RecordRef<'_>) {
        self.records[at].replace(key, record);
        self.first_expiry = self.first_expiry.min(expiry_of(record.into()));
        self.cached = self.cached & !(1 << at) | cached_bit(at, record);
    }

    /// Adds a record under a key that is not there.
    pub fn insert(&mut self, tag: Tag, packed: Packed) {
        let (key, record) = (packed.key(), packed.record());
        let at = self.records.partition_point(|held| held.key() < key);
        self.tags.shift(at..self.records.len(), at + 1);
        self.tags.set(at, tag);
        self.first_expiry = self.first_expiry.min(expiry_of(record));
        let below = (1 << at) - 1;
        let with_gap = |bits: u64| bits & below | (bits & !below) << 1;
        self.cached = with_gap(self.cached) | u64::from(record.cached_bytes() > 0) << at;
        self.used.update(with_gap);
        self.records.insert(at, packed);
    }

    /// Adds a record whose key is after all others.
    pub fn push(&mut self, tag: Tag, record: Packed) {
        self.cached |= u64::from(record.record().cached_bytes() > 0) << self.records.len();
        self.tags.set(self.records.len(), tag);
        self.first_expiry = self.first_expiry.min(expiry_of(record.record()));
        self.records.push(record);
    }

    /// Its records, in order.
    pub fn into_records(self) -> Vec<Packed> {
        self.records
    }

    /// Removes the record with this index.
    pub fn remove(&mut self, at: usize) -> Packed {
        self.tags.shift(at + 1..self.records.len(), at);
        let below = (1 << at) - 1;
        for bits in [&mut self.cached, self.used.get_mut()] {
            *bits = *bits & below | *bits >> 1 & !below;
        }
        self.records.remove(at)
    }

    /// The index of the last record.
    pub fn last(&self) -> Option<usize> {
        self.records.len().checked_sub(1)
    }

    /// Whether one of two blocks is empty, or both together fill at most half a block.
    pub fn may_join(&self, upper: &Self) -> bool {
        let (own, other) = (self.records.len(), upper.records.len());
        own.min(other) == 0 || own + other <= BLOCK_RECORDS_MAX / 2
    }

    /// Appends the records of the next block.
    pub fn join(&mut self, upper: Self) {
        if !upper.records.is_empty() {
            self.first_expiry = self.first_expiry.min(upper.first_expiry);
            self.cached |= upper.cached << self.records.len();
            *self.used.get_mut() |= upper.used.get() << self.records.len();
            for at in 0..upper.records.len() {
                self.tags.set(self.records.len() + at, upper.tags.get(at));
            }
            self.records.extend(upper.records);
        }
    }

    /// The records of a branch of the hash tree. Their tags rule out nearly all others.
    pub fn iter_branch(&self, branch: Branch) -> impl Iterator<Item = &Packed> {
        let is_in = move |(at, held): &(usize, &Packed)| {
            branch.matches(self.tags.get(*at).bits().into(), u16::MAX.into())
                && branch.matches(path_of(held.key()), u64::MAX)
        };
        self.records.iter().enumerate().filter(is_in).map(|(_, held)| held)
    }

    /// The tombstones. Records whose values are in memory are skipped unread.
    pub fn tombstones(&self) -> impl Iterator<Item = &Packed> {
        let uncached = self.records.iter().enumerate().filter(|(at, _)| self.cached >> at & 1 == 0);
        uncached.map(|(_, held)| held).filter(|held| held.record().value.is_none())
    }

    /// Passes the values that have expired at `wall` to `take`, and no longer counts their expiries. Returns the number of
    /// records that it has examined.
    pub fn take_expired(&mut self, wall: Wall, mut take: impl FnMut(&Packed)) -> usize {
        if self.first_expiry > wall {
            return 0;
        }
        self.first_expiry = NEVER;
        for held in &self.records {
            match expiry_of(held.record()) {
                expiry if expiry <= wall && expiry != NEVER => take(held),
                expiry => self.first_expiry = self.first_expiry.min(expiry),
            }
        }
        self.records.len()
    }

    /// Evicts unpinned values that were not read since the last call. Returns the bytes freed.
    pub fn evict(&mut self, is_pinned: &dyn Fn(&[u8]) -> bool) -> u64 {
        let (mut unused, mut bytes) = (self.cached & !self.used.take(), 0);
        while unused != 0 {
            let at = unused.trailing_zeros() as usize;
            unused &= unused - 1;
            if !is_pinned(self.records[at].key()) {
                bytes += u64::from(self.records[at].evict());
                self.cached &= !(1 << at);
            }
        }
        bytes
    }

    /// Whether the block has the maximum number of records.
    pub fn is_full(&self) -> bool {
        self.records.len() == BLOCK_RECORDS_MAX
    }

    /// Makes room for `key` in a full block by splitting off the upper half. If `key` sorts last,
    /// the new block is empty instead, so that sequential inserts leave full blocks. Returns the
    /// new block's shortest lower bound, and the new block.
    pub fn split_for(&mut self, key: &[u8]) -> (ShortBytes, Self) {
        let is_after_all = self.records.last().is_some_and(|last| last.key() < key);
        let at = if is_after_all { self.records.len() } else { self.records.len() / 2 };
        let mut tags = self.tags;
        tags.shift(at..BLOCK_RECORDS_MAX, 0);
        let mut upper = Self {
            tags,
            records: self.records.split_off(at),
            cached: split_bits(&mut self.cached, at),
            used: split_bits(self.used.get_mut(), at).into(),
            first_expiry: self.first_expiry,
        };
        if self.first_expiry != NEVER {
            for half in [&mut *self, &mut upper] {
                half.first_expiry =
                    half.records.iter().map(|it| expiry_of(it.record())).min().unwrap_or(NEVER);
            }
        }
        let lowest = upper.records.first().map_or(key, Packed::key);
        let before = self.records[at - 1].key();
        let shared = lowest.iter().zip(before).take_while(|(one, other)| one == other).count();
        (lowest[..=shared].into(), upper)
    }

    /// The records with keys after `from`, in order.
    pub fn iter_from(&self, from: Bound<&[u8]>) -> impl Iterator<Item = &Packed> {
        let at = match from {
            Bound::Unbounded => 0,
            Bound::Included(key) => self.records.partition_point(|held| held.key() < key),
            Bound::Excluded(key) => self.records.partition_point(|held| held.key() <= key),
        };
        self.records[at..].iter()
    }

    /// The index of the record under `key`.
    #[inline(always)]
    pub fn find(&self, tag: Tag, key: &[u8]) -> Option<usize> {
        let has_key = |at| self.records.get(at).is_some_and(|held: &Packed| held.key() == key);
        self.tags.find(tag, has_key)
    }
}

#[inline]
pub fn expiry_of(record: HeldRecord<'_>) -> Wall {
    record.value.and(record.freshness.expiry()).unwrap_or(NEVER)
}

fn cached_bit(at: usize, record: RecordRef<'_>) -> u64 {
    u64::from(record.value.is_some_and(|value| !value.is_empty())) << at
}

/// Takes the bits from `at` on out of `bits`.
fn split_bits(bits: &mut u64, at: usize) -> u64 {
    if at == BLOCK_RECORDS_MAX {
        return 0;
    }
    let upper = *bits >> at;
    *bits &= (1 << at) - 1;
    upper
}
