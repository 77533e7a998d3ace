//! A B-tree whose branches count their entries. So an entry is found by its key, or by its **rank**: the number of
//! entries before it. A list uses only ranks, and leaves all keys empty.
//!
//! Pages are split when full and freed when empty, and never merged. At worst each entry has a page of its own.
//!
//! A new proposer may run a command on pages of different ages, before it learns that and runs it again. So
//! anything inconsistent is an error here, and never a panic.

use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};

use super::CollectionError::{self, Damaged};
use super::Id;
use super::page::{Child, LEAF_BYTES_MAX, Page, Weight};

/// While it holds so many pages, a tree does not keep the leaves that it only reads.
const HELD_PAGES_MAX: usize = 64;
/// A leaf up to this size is loaded with a sibling, and a tree up to this size without delay.
const PREFETCHED_BYTES_MAX: u64 = 64 << 10;
/// What an entry that was read takes besides its bytes.
const ENTRY_OVERHEAD_BYTES: u64 = 16;

type Result<T> = std::result::Result<T, CollectionError>;

/// A key and a value.
pub(crate) type Entry = (Vec<u8>, Vec<u8>);

/// Takes the entries of a walk, and says whether to go on.
type Visit<'v> = dyn FnMut(&[u8], &[u8]) -> ControlFlow<()> + 'v;

/// Where pages are read.
pub(crate) trait Source {
    /// If the page must be loaded from a disk, so are `others`.
    fn page(&self, id: &Id, number: u64, others: &mut dyn Iterator<Item = u64>) -> Option<Vec<u8>>;

    /// Whether some pages may be on a disk only.
    fn has_evicted(&self) -> bool;

    /// Has all of these pages loaded at once.
    fn prefetch(&self, id: &Id, numbers: &[u64]);

    /// How many bytes of entries one command may collect.
    fn read_bytes_max(&self) -> u64;
}

/// Ordered entries. After an error it must be dropped.
pub(crate) struct Tree<'s> {
    root: Page,
    len: u64,
    pages: Pages<'s>,
}

/// The pages below a root, as one command sees them.
struct Pages<'s> {
    source: &'s dyn Source,
    id: Id,
    /// Each with whether it has changed.
    held: BTreeMap<u64, (Page, bool)>,
    /// Stored pages that are no longer needed.
    freed: Vec<u64>,
    /// The numbers that this command has given out.
    new: Range<u64>,
    /// How many more pages are read without their siblings. One way down needs none of those.
    lone_reads: u8,
    /// How many pages this command has read.
    reads: u32,
}

/// What a command has done to a tree.
pub(super) struct Writes {
    pub root: Page,
    /// `None` deletes a page.
    pub pages: Vec<(u64, Option<Page>)>,
    pub next_number: u64,
}

/// A place among the entries.
#[derive(Clone, Copy)]
enum At<'k> {
    Key(&'k [u8]),
    Rank(u64),
}

/// An entry to be written.
#[derive(Clone, Copy)]
struct Write<'w> {
    key: &'w [u8],
    value: &'w [u8],
    /// Whether it takes the place of an entry that is there.
    replaces: bool,
}

/// The child of a branch under which a place lies.
struct Way<'k> {
    child: Child,
    /// Of the branch's entry.
    span: Range<usize>,
    /// The place within the child.
    at: At<'k>,
    /// The entries under the children before it.
    before: u64,
}

/// A place in a leaf.
struct Spot {
    /// Of the entry that is there; empty if there is none.
    span: Range<usize>,
    /// Where its value begins.
    value_at: usize,
    before: u64,
}

impl<'s> Tree<'s> {
    /// The tree under `root`. `pages` has its id and its next free number, if it has pages.
    pub(super) fn new(source: &'s dyn Source, root: Page, pages: Option<(Id, u64)>) -> Self {
        let (id, next) = pages.unwrap_or((Id::default(), 1));
        let Weight { count, bytes } = root.weight();
        let lone_reads = if bytes <= PREFETCHED_BYTES_MAX { 0 } else { root.height() };
        let pages = Pages {
            source,
            id,
            held: BTreeMap::new(),
            freed: Vec::new(),
            new: next..next,
            lone_reads,
            reads: 0,
        };
        Self { len: count, root, pages }
    }

    pub fn len(&self) -> u64 {
        self.len
    }

    /// How many pages this command has read.
    pub fn reads(&self) -> u32 {
        self.pages.reads
    }

    /// The number of entries with lower keys.
    pub fn rank(&mut self, key: &[u8]) -> Result<u64> {
        self.pages.look(&self.root, At::Key(key), &mut |_| {})
    }

    /// The ranks of the keys that begin with `prefix`, which has a byte below 255.
    pub fn ranks_of(&mut self, prefix: &[u8]) -> Result<Range<u64>> {
        let last =
            prefix.iter().rposition(|byte| *byte < u8::MAX).expect("prefixes begin with a letter");
        let mut after = prefix[..=last].to_vec();
        after[last] += 1;
        let start = self.rank(prefix)?;
        Ok(start..self.rank(&after)?.max(start))
    }

    pub fn get(&mut self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        let mut found = None;
        self.pages.look(&self.root, At::Key(key), &mut |value| found = Some(value.to_vec()))?;
        Ok(found)
    }

    pub fn contains(&mut self, key: &[u8]) -> Result<bool> {
        let mut is_there = false;
        self.pages.look(&self.root, At::Key(key), &mut |_| is_there = true)?;
        Ok(is_there)
    }

    /// The entry of this rank, which must exist.
    pub fn at(&mut self, rank: u64) -> Result<Entry> {
        self.entries(rank..rank.saturating_add(1))?.pop().ok_or(Damaged)
    }

    /// The first entry whose key begins with `prefix`.
    pub fn first_of(&mut self, prefix: &[u8]) -> Result<Option<Entry>> {
        let rank = self.rank(prefix)?;
        Ok(self.entries(rank..rank + 1)?.pop().filter(|(key, _)| key.starts_with(prefix)))
    }

    /// The same without its value, which may be large.
    pub fn first_key_of(&mut self, prefix: &[u8]) -> Result<Option<Vec<u8>>> {
        let (rank, mut first) = (self.rank(prefix)?, None);
        self.walk(rank..rank + 1, false, |key, _| {
            first = key.starts_with(prefix).then(|| key.to_vec());
            ControlFlow::Break(())
        })?;
        Ok(first)
    }

    /// Checks that a command may collect so many bytes.
    pub fn check_read(&self, bytes: u64) -> Result<()> {
        let bytes_max = self.pages.source.read_bytes_max();
        if bytes > bytes_max { Err(CollectionError::ReadsTooMuch(bytes_max)) } else { Ok(()) }
    }

    /// The first of these ranks, up to the one at which they have a quarter of what a command may collect.
    pub fn fitting(&mut self, ranks: Range<u64>) -> Result<Range<u64>> {
        let (mut room, mut end) = (self.pages.source.read_bytes_max() / 4, ranks.start);
        self.walk(ranks.clone(), false, |key, value| {
            (room, end) = (room.saturating_sub(size(key, value)), end + 1);
            if room == 0 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        Ok(ranks.start..end)
    }

    /// The entries of those of these ranks that exist.
    pub fn entries(&mut self, ranks: Range<u64>) -> Result<Vec<Entry>> {
        let (bytes_max, mut bytes) = (self.pages.source.read_bytes_max(), 0);
        let mut entries = Vec::new();
        self.walk(ranks, false, |key, value| {
            bytes += size(key, value);
            entries.push((key.to_vec(), value.to_vec()));
            if bytes > bytes_max { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        self.check_read(bytes).map(|()| entries)
    }

    /// Visits the entries of those of these ranks that exist, until told to stop.
    pub fn walk(
        &mut self,
        ranks: Range<u64>,
        is_backwards: bool,
        mut visit: impl FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<()> {
        match self.pages.source.has_evicted() {
            true => self.walk_prefetching(ranks, is_backwards, &mut visit),
            false => self.pages.walk(&self.root, ranks, is_backwards, &mut visit).map(drop),
        }
    }

    /// Writes an entry, and returns the value that it replaces.
    pub fn put(&mut self, key: &[u8], value: &[u8]) -> Result<Option<Vec<u8>>> {
        self.write(At::Key(key), Write { key, value, replaces: true })
    }

    /// Adds an entry without a key, so that it has this rank.
    pub fn insert_at(&mut self, rank: u64, value: &[u8]) -> Result<()> {
        self.write(At::Rank(rank), Write { key: &[], value, replaces: false }).map(drop)
    }

    /// Replaces an entry without a key.
    pub fn set_at(&mut self, rank: u64, value: &[u8]) -> Result<()> {
        self.write(At::Rank(rank), Write { key: &[], value, replaces: true }).map(drop)
    }

    /// Removes an entry, and returns its value.
    pub fn remove(&mut self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        let mut found = None;
        let rank =
            self.pages.look(&self.root, At::Key(key), &mut |it| found = Some(it.to_vec()))?;
        self.remove_ranks(rank..rank + u64::from(found.is_some()))?;
        Ok(found)
    }

    /// Removes the entries of these ranks. A leaf that goes as a whole is not read.
    pub fn remove_ranks(&mut self, ranks: Range<u64>) -> Result<()> {
        if ranks.is_empty() {
            return Ok(());
        }
        self.pages.remove(&mut self.root, ranks)?;
        self.len = self.root.weight().count;
        while self.root.height() > 0 {
            let first_two: Vec<_> = self.root.entries().take(2).map(|it| it.child()).collect();
            match first_two[..] {
                [] => self.root = Page::empty(0),
                // A full leaf stays where it is, or it would move at each push and pop.
                [only]
                    if self.root.height() > 1 || only.weight.bytes < LEAF_BYTES_MAX as u64 / 2 =>
                {
                    self.root = self.pages.take(only.number, &self.root)?.0;
                    self.pages.free(only.number);
                }
                _ => break,
            }
        }
        Ok(())
    }

    pub(super) fn into_writes(self) -> Writes {
        let Pages { held, freed, new, .. } = self.pages;
        let changed = held.into_iter().filter(|(_, (_, has_changed))| *has_changed);
        let changed = changed.map(|(number, (page, _))| (number, Some(page)));
        let pages = changed.chain(freed.into_iter().map(|number| (number, None))).collect();
        Writes { root: self.root, pages, next_number: new.end }
    }

    fn write(&mut self, at: At<'_>, write: Write<'_>) -> Result<Option<Vec<u8>>> {
        if self.root.is_full(self.len, write.bytes()) && !self.replaces_in_place(at, write) {
            let above = Page::empty(self.root.height().checked_add(1).ok_or(Damaged)?);
            let child = self.pages.add(std::mem::replace(&mut self.root, above));
            self.root.insert_child(1, b"", child);
        }
        let (old, _) = self.pages.write(&mut self.root, at, write)?;
        self.len += u64::from(old.is_none());
        Ok(old)
    }

    /// Whether the root is a leaf that need not be split for this write, as it has the entry already.
    fn replaces_in_place(&self, at: At<'_>, write: Write<'_>) -> bool {
        let old_bytes = || Spot::find(&self.root, at).span.len();
        self.root.height() == 0
            && write.replaces
            && old_bytes() > 0
            && (self.len == 1 || self.root.end() - old_bytes() + write.bytes() <= LEAF_BYTES_MAX)
    }
}

impl Pages<'_> {
    /// Shows `found` the value at a place, if there is one. Returns the place's rank.
    fn look(&mut self, page: &Page, at: At<'_>, found: &mut dyn FnMut(&[u8])) -> Result<u64> {
        if page.height() == 0 {
            let Spot { span, value_at, before } = Spot::find(page, at);
            if !span.is_empty() {
                found(&page.as_bytes()[value_at..span.end]);
            }
            return Ok(before);
        }
        let Way { child, at, before, .. } = Way::find(page, at)?;
        let below = self.take(child.number, page)?;
        let rank = self.look(&below.0, at, found)?;
        self.held.insert(child.number, below);
        Ok(before.saturating_add(rank))
    }

    fn walk(
        &mut self,
        page: &Page,
        ranks: Range<u64>,
        is_backwards: bool,
        visit: &mut Visit<'_>,
    ) -> Result<ControlFlow<()>> {
        if page.height() == 0 {
            let mut entries =
                (0..ranks.end).zip(page.entries()).filter(|(rank, _)| *rank >= ranks.start);
            let mut visit =
                |(_, entry): (u64, super::page::Entry<'_>)| visit(entry.key, entry.value);
            return Ok(match is_backwards {
                true => entries.collect::<Vec<_>>().into_iter().rev().try_for_each(&mut visit),
                false => entries.try_for_each(&mut visit),
            });
        }
        let mut parts = overlaps(page, ranks);
        if is_backwards {
            parts.reverse();
        }
        for (child, ranks, _) in parts {
            let below = self.take(child.number, page)?;
            let flow = self.walk(&below.0, ranks, is_backwards, visit)?;
            if below.1 || below.0.height() > 0 || self.held.len() < HELD_PAGES_MAX {
                self.held.insert(child.number, below);
            }
            if flow.is_break() {
                return Ok(flow);
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    /// Returns the value that was replaced, and where the entry lies if `page` is a leaf.
    fn write(
        &mut self,
        page: &mut Page,
        at: At<'_>,
        write: Write<'_>,
    ) -> Result<(Option<Vec<u8>>, Range<usize>)> {
        if page.height() == 0 {
            let Spot { span, value_at, .. } = Spot::find(page, at);
            let is_replaced = write.replaces && !span.is_empty();
            let old = is_replaced.then(|| page.as_bytes()[value_at..span.end].to_vec());
            let span = if is_replaced { span } else { span.start..span.start };
            return Ok((old, page.replace(span, write.key, write.value)));
        }
        let Way { child, span, at, .. } = Way::find(page, at)?;
        let (mut below, has_changed) = self.take(child.number, page)?;
        let is_full = below.is_full(child.weight.count, write.bytes());
        // An entry at either end of a full leaf begins a new one. So a queue leaves full pages behind.
        if let Some(is_last) =
            (is_full && below.height() == 0).then(|| edge(&below, at, write)).flatten()
        {
            let new = Page::leaf(write.key, write.value);
            let separator = if is_last { new.separator(&below) } else { below.separator(&new) };
            let new = self.add(new);
            let (first, second) = if is_last { (child, new) } else { (new, child) };
            page.set_child(span.end, first);
            page.insert_child(span.end, &separator, second);
            self.held.insert(child.number, (below, has_changed));
            return Ok((None, 0..0));
        }
        let (old, newest) = self.write(&mut below, at, write)?;
        let has_grown = old.is_none() || below.height() > 0 || below.end() > LEAF_BYTES_MAX;
        let pieces = if is_full && has_grown { below.split(newest) } else { Vec::new() };
        page.set_child(span.end, Child { weight: below.weight(), ..child });
        let before = std::iter::once(&below).chain(&pieces);
        let separators: Vec<_> =
            pieces.iter().zip(before).map(|(it, before)| it.separator(before)).collect();
        let mut end = span.end;
        for (piece, separator) in pieces.into_iter().zip(separators) {
            end = page.insert_child(end, &separator, self.add(piece));
        }
        self.held.insert(child.number, (below, true));
        Ok((old, 0..0))
    }

    fn remove(&mut self, page: &mut Page, ranks: Range<u64>) -> Result<()> {
        if page.height() == 0 {
            let entries =
                (0..ranks.end).zip(page.entries()).filter(|(rank, _)| *rank >= ranks.start);
            let span = entries.map(|(_, it)| it.span).reduce(|first, next| first.start..next.end);
            page.remove(span.unwrap_or_default());
            return Ok(());
        }
        for (child, ranks, span) in overlaps(page, ranks).into_iter().rev() {
            let is_whole = ranks == (0..child.weight.count);
            if !is_whole || page.height() > 1 {
                let (mut below, _) = self.take(child.number, page)?;
                self.remove(&mut below, ranks)?;
                page.set_child(span.end, Child { weight: below.weight(), ..child });
                self.held.insert(child.number, (below, true));
            }
            if is_whole {
                self.free(child.number);
                page.remove(span);
            }
        }
        Ok(())
    }

    /// Takes a child of `branch` out of the pages that are held, or reads it.
    fn take(&mut self, number: u64, branch: &Page) -> Result<(Page, bool)> {
        let page = self.held.remove(&number).or_else(|| {
            self.reads = self.reads.saturating_add(1);
            let is_alone = self.lone_reads > 0;
            self.lone_reads = self.lone_reads.saturating_sub(1);
            let children = branch.entries().take_while(|_| !is_alone).map(|it| it.child());
            let is_small =
                |it: &Child| branch.height() > 1 || it.weight.bytes <= PREFETCHED_BYTES_MAX;
            let mut others = children.filter(is_small).map(|it| it.number);
            Some((self.source.page(&self.id, number, &mut others)?.into(), false))
        });
        let fits =
            |page: &Page| number > 0 && page.height() == branch.height() - 1 && !page.is_empty();
        page.filter(|(page, _)| fits(page)).ok_or(Damaged)
    }

    fn add(&mut self, page: Page) -> Child {
        let child = Child { number: self.new.end, weight: page.weight() };
        self.new.end += 1;
        self.held.insert(child.number, (page, true));
        child
    }

    fn free(&mut self, number: u64) {
        self.held.remove(&number);
        if !self.new.contains(&number) {
            self.freed.push(number);
        }
    }
}

impl Write<'_> {
    /// About the size of the entry.
    fn bytes(self) -> usize {
        self.key.len() + self.value.len() + 4
    }
}

impl<'k> Way<'k> {
    fn find(branch: &Page, at: At<'k>) -> Result<Self> {
        let mut entries = branch.entries();
        let (mut chosen, mut before) = (entries.next().ok_or(Damaged)?, 0_u64);
        for entry in entries {
            let after = before.saturating_add(chosen.child().weight.count);
            let is_past = match at {
                At::Key(key) => entry.key > key,
                At::Rank(rank) => after > rank,
            };
            if is_past {
                break;
            }
            (chosen, before) = (entry, after);
        }
        let at = if let At::Rank(rank) = at { At::Rank(rank - before) } else { at };
        Ok(Self { child: chosen.child(), span: chosen.span, at, before })
    }
}

impl Spot {
    fn find(leaf: &Page, at: At<'_>) -> Self {
        let (mut before, mut end) = (0, 1);
        for entry in leaf.entries() {
            let order = match at {
                At::Key(key) => entry.key.cmp(key),
                At::Rank(rank) => before.cmp(&rank),
            };
            if order.is_eq() {
                return Self {
                    value_at: entry.span.end - entry.value.len(),
                    span: entry.span,
                    before,
                };
            }
            if order.is_gt() {
                break;
            }
            (before, end) = (before + 1, entry.span.end);
        }
        Self { span: end..end, value_at: end, before }
    }
}

/// What an entry takes once it is read.
fn size(key: &[u8], value: &[u8]) -> u64 {
    (key.len() + value.len()) as u64 + ENTRY_OVERHEAD_BYTES
}

/// Whether `write` adds a last entry to `leaf`, or a first one; `None` if neither.
fn edge(leaf: &Page, at: At<'_>, write: Write<'_>) -> Option<bool> {
    let Spot { span, .. } = Spot::find(leaf, at);
    let adds = !write.replaces || span.is_empty();
    (adds && [1, leaf.end()].contains(&span.start)).then_some(span.start > 1)
}

/// The children of `branch` that have some of these ranks, each with those ranks within it and with its entry's span.
fn overlaps(branch: &Page, ranks: Range<u64>) -> Vec<(Child, Range<u64>, Range<usize>)> {
    let (mut parts, mut before) = (Vec::new(), 0);
    for entry in branch.entries() {
        if before >= ranks.end {
            break;
        }
        let child = entry.child();
        let within =
            ranks.start.saturating_sub(before)..(ranks.end - before).min(child.weight.count);
        if !within.is_empty() {
            parts.push((child, within, entry.span));
        }
        before = before.saturating_add(child.weight.count);
    }
    parts
}

mod prefetch;
#[cfg(test)]
mod tests;
