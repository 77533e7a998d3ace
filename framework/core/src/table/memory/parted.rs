//! A table in parts, around a change of partitions.
//!
//! Before the switch a replica sorts its records, a few at a time, into one part for each new partition. The switch
//! hands over whole parts, so its cost does not depend on the number of records. A merged partition then has one part
//! for each old partition, and gathers them in the same way. The table serves throughout.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::fmt;
use std::ops::{Bound, RangeInclusive};
use std::sync::Arc;

use bytes::Bytes;

use crate::actor::Wall;
use crate::hlc::Stamp;
use crate::id::PartitionId;
use crate::key::Partitions;
use crate::record::{Freshness, RecordRef, stamp_of};
use crate::table::groups::{Groups, Meter};
use crate::table::memory::block::NEVER;
use crate::table::memory::indexes::Indexes;
use crate::table::memory::{MemoryTable, Packed, visit_all};
use crate::table::positions::AppPositions;
use crate::table::tree::{Branch, HashTree};
use crate::table::{HeldRecord, Replaces, Table, TableStats, Visit};
use crate::watermarks::Watermark;

/// The records of one partition, in several tables. A key is in at most one: that of its bin, or the rest.
pub struct PartedTable {
    bins: BTreeMap<Bin, Part>,
    /// What tells the bin of a key; `None` if all records are in the rest.
    grid: Option<(Grid, AppPositions)>,
    /// Whether records move into the bins of their keys. Otherwise they move out of them.
    is_sorting: bool,
    groups: Option<Arc<Groups>>,
    sum: Sum,
    indexes: Indexes,
}

/// How the positions of a table are divided.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Grid {
    pub positions: RangeInclusive<u64>,
    pub partitions: Partitions,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Bin {
    Rest,
    /// The records that have no position, or one outside the table's.
    Misfits,
    Of(PartitionId),
}

/// Some of the records.
#[derive(Default)]
pub(crate) struct Part {
    table: MemoryTable,
    latest: Latest,
}

/// What a replica must know of the records that it inherits.
#[derive(Clone, Copy, Default)]
pub(crate) struct Latest {
    /// The stamp of the newest.
    pub stamp: Stamp,
    /// Covers all tombstones.
    pub wanted: Watermark,
}

/// All parts together.
struct Sum {
    stats: TableStats,
    tree: HashTree,
    first_expiry: Wall,
    growth: Vec<(usize, i64)>,
}

impl PartedTable {
    /// The table whose records are all in the rest.
    pub(in crate::table) fn of(mut table: MemoryTable) -> Self {
        let indexes = std::mem::take(&mut table.indexes);
        let (stats, growth) = (TableStats::default(), Vec::new());
        let mut sum = Sum { stats, tree: HashTree::EMPTY, first_expiry: NEVER, growth };
        sum.add(&mut table);
        let groups = table.meter.groups.clone();
        let bins = [(Bin::Rest, Part { table, latest: Latest::default() })].into();
        Self { bins, grid: None, is_sorting: false, groups, sum, indexes }
    }

    /// The table of `loose` records, and of `parts` that `grid` divides. Of two records under one key, the fresher stays.
    pub(crate) fn join(
        (grid, apps): (Grid, impl Into<AppPositions>),
        mut parts: Vec<(PartitionId, Part)>,
        mut loose: Vec<Packed>,
    ) -> (Box<dyn Table>, Latest) {
        let mut latest = Latest::default();
        loose.iter().for_each(|it| latest.see(it.record()));
        parts.iter().for_each(|(_, part)| latest.join(part.latest));
        if parts.is_empty() {
            return (Box::new(MemoryTable::of(loose)), latest);
        }
        if parts.len() == 1 && loose.is_empty() {
            return (Box::new(parts.remove(0).1.table), latest);
        }
        let mut table = Self { grid: Some((grid, apps.into())), ..Self::of(MemoryTable::new()) };
        for (partition, mut part) in parts {
            table.sum.add(&mut part.table);
            table.bins.insert(Bin::Of(partition), part);
        }
        for packed in loose.drain(..) {
            let (key, freshness) = (packed.key(), packed.record().freshness);
            if table.get(key).is_none_or(|held| held.freshness < freshness) {
                table.remove(key);
                table.change(Bin::Rest, |rest| rest.table.adopt(packed));
            }
        }
        (Box::new(table), latest)
    }

    /// Moves about `budget` records, and subtracts them: into the parts of `wanted`, or into one table. Returns whether
    /// all are there.
    pub(crate) fn sort(
        &mut self,
        wanted: Option<Grid>,
        apps: impl Into<AppPositions>,
        budget: &mut usize,
    ) -> bool {
        self.is_sorting &= self.grid.as_ref().map(|(grid, _)| grid) == wanted.as_ref();
        while !self.is_sorting
            && let Some((&bin, _)) = self.bins.last_key_value().filter(|it| *it.0 != Bin::Rest)
        {
            if !self.empty(bin, budget) {
                return false;
            }
        }
        if !self.is_sorting {
            self.is_sorting = wanted.is_some();
            self.grid = wanted.map(|grid| (grid, apps.into()));
        }
        !self.is_sorting || self.empty(Bin::Rest, budget)
    }

    /// This table, or a plain one if it has no parts.
    pub(crate) fn into_table(mut self: Box<Self>) -> Box<dyn Table> {
        if self.grid.is_some() {
            return self;
        }
        let mut table = std::mem::take(&mut self.part(Bin::Rest).table);
        table.meter.give_back(self.sum.growth);
        Box::new(MemoryTable { indexes: self.indexes, ..table })
    }

    /// The parts that are sorted for `partitions`, and all other records.
    pub(crate) fn divide(self, partitions: Partitions) -> (Vec<(PartitionId, Part)>, Vec<Packed>) {
        let is_sorted =
            self.is_sorting && self.grid.is_some_and(|(it, _)| it.partitions == partitions);
        let (mut parts, mut loose) = (Vec::new(), Vec::new());
        for (bin, mut part) in self.bins {
            match bin {
                Bin::Of(partition) if is_sorted => parts.push((partition, part)),
                Bin::Of(_) | Bin::Misfits | Bin::Rest => loose.extend(part.table.drain()),
            }
        }
        (parts, loose)
    }

    /// Moves the records of the bin `from` to where they belong. Returns whether none is left.
    fn empty(&mut self, from: Bin, budget: &mut usize) -> bool {
        let Some(mut source) = self.bins.remove(&from) else { return true };
        while *budget > 0
            && let Some(packed) = source.table.take_last()
        {
            *budget -= 1;
            let part = self.part(self.bin_for_new(packed.key()));
            part.latest.see(packed.record());
            part.table.adopt(packed);
            part.table.take_growth(&mut |_, _| {});
        }
        source.table.take_growth(&mut |_, _| {});
        let is_empty = source.table.stats.is_empty();
        self.bins.extend((!is_empty).then_some((from, source)));
        is_empty
    }

    fn bin_of(&self, key: &[u8]) -> Bin {
        let Some((Grid { positions, partitions }, apps)) = &self.grid else { return Bin::Rest };
        let position = crate::planted!(
            "split-by-the-table-key",
            apps.position(key),
            crate::key::Key::new(key)
        );
        match positions.contains(&position.position()) && !apps.is_unplaced(key) {
            true => Bin::Of(partitions.of(position)),
            false => Bin::Misfits,
        }
    }

    fn bin_for_new(&self, key: &[u8]) -> Bin {
        if self.is_sorting { self.bin_of(key) } else { Bin::Rest }
    }

    /// The bin that has `key`, and its table.
    fn find(&self, key: &[u8]) -> Option<(Bin, &MemoryTable)> {
        let has = |bin| Some((bin, &self.bins.get(&bin).filter(|it| it.has(key))?.table));
        has(Bin::Rest).or_else(|| has(self.bin_of(key)))
    }

    fn part(&mut self, bin: Bin) -> &mut Part {
        self.bins.entry(bin).or_insert_with(|| Part::metered(&self.groups))
    }

    /// Lets `act` change a part, and keeps the sum.
    fn change<T>(&mut self, bin: Bin, act: impl FnOnce(&mut Part) -> T) -> T {
        let part = self.bins.entry(bin).or_insert_with(|| Part::metered(&self.groups));
        self.sum.subtract(&part.table);
        let result = act(part);
        self.sum.add(&mut part.table);
        result
    }

    fn bins_that(&self, is_wanted: impl Fn(&MemoryTable) -> bool) -> Vec<Bin> {
        self.bins.iter().filter(|(_, part)| is_wanted(&part.table)).map(|it| *it.0).collect()
    }

    /// What `records` yields of each table, in the order of all keys.
    fn merged<'t, I: Iterator<Item = &'t Packed>>(
        &'t self,
        records: impl Fn(&'t MemoryTable) -> I,
    ) -> impl Iterator<Item = &'t Packed> {
        let mut runs = Vec::from_iter(self.bins.values().map(|it| records(&it.table).peekable()));
        let head = |at: usize, first: Option<&&'t Packed>| Some(Reverse((first?.key(), at)));
        let heads = runs.iter_mut().enumerate().filter_map(|(at, run)| head(at, run.peek()));
        let mut heads = BinaryHeap::from_iter(heads);
        std::iter::from_fn(move || {
            let Reverse((_, at)) = heads.pop()?;
            let first = runs[at].next();
            heads.extend(head(at, runs[at].peek()));
            first
        })
    }
}

impl Table for PartedTable {
    fn get(&self, key: &[u8]) -> Option<HeldRecord<'_>> {
        self.find(key)?.1.get(key)
    }

    fn read(&self, key: &[u8]) -> Option<HeldRecord<'_>> {
        self.find(key)?.1.read(key)
    }

    fn take_read_mark(&mut self, key: &[u8]) -> bool {
        let bin = self.find(key).map(|(bin, _)| bin);
        bin.is_some_and(|bin| self.part(bin).table.take_read_mark(key))
    }

    fn evict(&mut self, bytes: u64, is_pinned: &dyn Fn(&[u8]) -> bool) -> bool {
        let goal = self.sum.stats.cached_bytes.saturating_sub(bytes);
        self.bins_that(|table| table.stats.cached_bytes > 0).into_iter().all(|bin| {
            let left = self.sum.stats.cached_bytes.saturating_sub(goal);
            left > 0 && self.change(bin, |part| part.table.evict(left, is_pinned))
        })
    }

    fn first_expiry(&self) -> Option<Wall> {
        (self.sum.stats.expiring > 0).then_some(self.sum.first_expiry)
    }

    fn take_expired(&mut self, wall: Wall, budget: &mut usize) -> Vec<(Bytes, Freshness)> {
        let mut expired = Vec::new();
        self.sum.first_expiry = NEVER;
        for Part { table, .. } in self.bins.values_mut() {
            if *budget > 0 && table.first_expiry <= wall {
                expired.extend(table.take_expired(wall, budget));
            }
            self.sum.first_expiry = self.sum.first_expiry.min(table.first_expiry);
        }
        expired
    }

    fn put_if(&mut self, key: &[u8], record: RecordRef<'_>, replaces: Replaces) -> bool {
        let bin = self.find(key).map_or_else(|| self.bin_for_new(key), |(bin, _)| bin);
        let is_stored = self.change(bin, |part| part.table.put_if(key, record, replaces));
        if is_stored {
            self.part(bin).latest.see(record.into());
            self.indexes.note(key, record.value.is_some());
        }
        is_stored
    }

    fn remove(&mut self, key: &[u8]) {
        if let Some((bin, _)) = self.find(key) {
            self.change(bin, |part| part.table.remove(key));
            self.indexes.note(key, false);
        }
    }

    fn tree(&self) -> &HashTree {
        &self.sum.tree
    }

    fn scan_branch(&self, branch: Branch, visit: &mut Visit<'_>) {
        visit_all(self.merged(|table| table.iter_branch(branch)), visit);
    }

    fn scan_tombstones(&self, from: &[u8], visit: &mut Visit<'_>) {
        visit_all(self.merged(|table| table.tombstones(from)), visit);
    }

    fn scan(&self, from: Bound<&[u8]>, visit: &mut Visit<'_>) {
        visit_all(self.merged(|table| table.iter_from(from)), visit);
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
        self.indexes = Indexes::default();
        let bins = self.bins_that(|_| true).into_iter();
        let mut all = Vec::from_iter(bins.flat_map(|it| self.change(it, |it| it.table.drain())));
        self.bins.clear();
        all.sort_by(|one, other| one.key().cmp(other.key()));
        all
    }

    fn fill(&mut self, records: Vec<Packed>) {
        self.indexes = Indexes::default();
        self.change(Bin::Rest, |rest| rest.table.fill(records));
    }

    fn meter(&mut self, groups: &Arc<Groups>) {
        self.sum.growth.clear();
        self.groups = groups.prefixes().next().is_some().then(|| Arc::clone(groups));
        for bin in self.bins_that(|_| true) {
            self.change(bin, |part| part.table.meter(groups));
        }
    }

    fn take_growth(&mut self, add: &mut dyn FnMut(usize, i64)) {
        self.sum.growth.drain(..).for_each(|(group, bytes)| add(group, bytes));
    }

    fn into_parted(self: Box<Self>) -> Box<PartedTable> {
        self
    }

    fn is_parted(&self) -> bool {
        true
    }

    fn clear(&mut self) {
        self.drain();
    }

    fn stats(&self) -> TableStats {
        self.sum.stats
    }
}

impl Part {
    fn metered(groups: &Option<Arc<Groups>>) -> Self {
        let table = MemoryTable { meter: Meter::of(groups.clone()), ..MemoryTable::new() };
        Self { table, latest: Latest::default() }
    }

    fn has(&self, key: &[u8]) -> bool {
        self.table.get(key).is_some()
    }
}

impl fmt::Debug for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Part").field(&self.table.stats).finish()
    }
}

impl Latest {
    fn see(&mut self, HeldRecord { freshness, value }: HeldRecord<'_>) {
        let wanted = if value.is_none() { Watermark::past(freshness) } else { Watermark::NONE };
        self.join(Self { stamp: stamp_of(freshness), wanted });
    }

    fn join(&mut self, other: Self) {
        (self.stamp, self.wanted) = (self.stamp.max(other.stamp), self.wanted.join(other.wanted));
    }
}

impl Sum {
    fn add(&mut self, table: &mut MemoryTable) {
        self.stats.add(table.stats);
        self.tree.toggle_all(&table.tree);
        self.first_expiry = self.first_expiry.min(table.first_expiry);
        table.take_growth(&mut |group, bytes| self.growth.push((group, bytes)));
    }

    fn subtract(&mut self, table: &MemoryTable) {
        let (sum, part) = (&mut self.stats, table.stats);
        sum.records -= part.records;
        sum.tombstones -= part.tombstones;
        sum.expiring -= part.expiring;
        sum.bytes -= part.bytes;
        sum.tombstone_key_bytes -= part.tombstone_key_bytes;
        sum.cached_bytes -= part.cached_bytes;
        sum.evicted_bytes -= part.evicted_bytes;
        self.tree.toggle_all(&table.tree);
    }
}

#[cfg(test)]
mod tests;
