//! How a command goes down a tree: it finds, walks, splits and frees the pages below the root.

use std::cmp::Ordering;
use std::ops::{ControlFlow, Range};

use super::{At, PREFETCHED_BYTES_MAX, Pages, Result, Visit, Write};
use crate::head::CollectionError::Damaged;
use crate::head::page::{Child, LEAF_BYTES_MAX, Page};
use crate::open_collection::detached::DETACHED;

/// While it holds so many pages, a tree does not keep the leaves that it only reads.
const HELD_PAGES_MAX: usize = 64;
/// A command that has freed so many pages [detaches](crate::open_collection::detached) the branches that it removes.
const FREED_PAGES_MAX: usize = 256;

/// The child of a branch under which a place lies.
pub(super) struct Way<'k> {
    pub child: Child,
    /// Of the branch's entry.
    span: Range<usize>,
    /// The place within the child.
    at: At<'k>,
    /// The entries under the children before it.
    before: u64,
}

/// A place in a leaf.
pub(super) struct Spot {
    /// Of the entry that is there; empty if there is none.
    pub span: Range<usize>,
    /// Where its value begins.
    value_at: usize,
    before: u64,
}

/// What a write has done below a page.
pub(super) struct Written {
    /// The value that it has replaced.
    pub old: Option<Vec<u8>>,
    /// Where the entry lies, if the page is a leaf.
    span: Range<usize>,
    /// The bytes that the leaves have gained.
    gained_bytes: i64,
}

impl Pages<'_> {
    /// Shows `found` the value at a place, if there is one. Returns the place's rank.
    pub(super) fn look(
        &mut self,
        page: &Page,
        at: At<'_>,
        found: &mut dyn FnMut(&[u8]),
    ) -> Result<u64> {
        if page.height() == 0 {
            let Spot { span, value_at, before } = Spot::find(page, at);
            if !span.is_empty() {
                found(&page.as_bytes()[value_at..span.end]);
            }
            return Ok(before);
        }
        let Way { child, at, before, .. } = Way::find(page, at)?;
        let below = self.take(child, page)?;
        let rank = self.look(&below.0, at, found)?;
        self.held.insert(child.number, below);
        Ok(before.saturating_add(rank))
    }

    pub(super) fn walk(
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
                |(_, entry): (u64, crate::head::page::Entry<'_>)| visit(entry.key, entry.value);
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
            let below = self.take(child, page)?;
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

    pub(super) fn write(
        &mut self,
        page: &mut Page,
        at: At<'_>,
        write: Write<'_>,
    ) -> Result<Written> {
        if page.height() == 0 {
            let Spot { span, value_at, .. } = Spot::find(page, at);
            let is_replaced = write.replaces && !span.is_empty();
            let old = is_replaced.then(|| page.as_bytes()[value_at..span.end].to_vec());
            let span = if is_replaced { span } else { span.start..span.start };
            let old_bytes = span.len() as i64;
            let span = page.replace(span, write.key, write.value);
            return Ok(Written { old, gained_bytes: span.len() as i64 - old_bytes, span });
        }
        let Way { child, span, at, .. } = Way::find(page, at)?;
        let (mut below, has_changed) = self.take(child, page)?;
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
            return Ok(Written { old: None, span: 0..0, gained_bytes: new.weight.bytes as i64 });
        }
        let Written { old, span: newest, gained_bytes } = self.write(&mut below, at, write)?;
        let has_grown = old.is_none() || below.height() > 0 || below.end() > LEAF_BYTES_MAX;
        let pieces = if is_full && has_grown { below.split(newest) } else { Vec::new() };
        let child = match pieces.is_empty() {
            true => child.grown(old.is_none().into(), gained_bytes),
            false => Child { weight: below.weight(), ..child },
        };
        page.set_child(span.end, child);
        let before = std::iter::once(&below).chain(&pieces);
        let separators: Vec<_> =
            pieces.iter().zip(before).map(|(it, before)| it.separator(before)).collect();
        let mut end = span.end;
        for (piece, separator) in pieces.into_iter().zip(separators) {
            end = page.insert_child(end, &separator, self.add(piece));
        }
        self.held.insert(child.number, (below, true));
        Ok(Written { old, span: 0..0, gained_bytes })
    }

    /// Removes the entry of `key`. Returns its value, and its size in its leaf.
    pub(super) fn remove_key(
        &mut self,
        page: &mut Page,
        key: &[u8],
    ) -> Result<Option<(Vec<u8>, i64)>> {
        if page.height() == 0 {
            let Spot { span, value_at, .. } = Spot::find(page, At::Key(key));
            let entry = || (page.as_bytes()[value_at..span.end].to_vec(), span.len() as i64);
            return Ok((!span.is_empty()).then(entry).inspect(|_| page.remove(span)));
        }
        let Way { child, span, .. } = Way::find(page, At::Key(key))?;
        let (mut below, has_changed) = self.take(child, page)?;
        let removed = self.remove_key(&mut below, key)?;
        if below.is_empty() {
            self.free(child.number);
            page.remove(span);
            return Ok(removed);
        }
        if let Some((_, bytes)) = removed {
            page.set_child(span.end, child.grown(-1, -bytes));
        }
        self.held.insert(child.number, (below, has_changed || removed.is_some()));
        Ok(removed)
    }

    pub(super) fn remove(&mut self, page: &mut Page, ranks: Range<u64>) -> Result<()> {
        if page.height() == 0 {
            let entries =
                (0..ranks.end).zip(page.entries()).filter(|(rank, _)| *rank >= ranks.start);
            let span = entries.map(|(_, it)| it.span).reduce(|first, next| first.start..next.end);
            page.remove(span.unwrap_or_default());
            return Ok(());
        }
        for (child, ranks, span) in overlaps(page, ranks).into_iter().rev() {
            let is_whole = ranks == (0..child.weight.count);
            if is_whole && page.height() > 1 && self.freed.len() >= FREED_PAGES_MAX {
                self.held.insert(DETACHED | child.number, (Page::empty(0), true));
                page.remove(span);
                continue;
            }
            if !is_whole || page.height() > 1 {
                let (mut below, _) = self.take(child, page)?;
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
    ///
    /// A page of another size than its parent says is damage. A write to it would correct the parent, and hide the loss.
    pub(super) fn take(&mut self, child: Child, branch: &Page) -> Result<(Page, bool)> {
        let number = child.number;
        let page = self.held.remove(&number).or_else(|| {
            self.reads = self.reads.saturating_add(1);
            let is_alone = self.lone_reads > 0;
            self.lone_reads = self.lone_reads.saturating_sub(1);
            let children = branch.entries().take_while(|_| !is_alone).map(|it| it.child());
            let is_small =
                |it: &Child| branch.height() > 1 || it.weight.bytes <= PREFETCHED_BYTES_MAX;
            let mut others = children.filter(is_small).map(|it| it.number);
            let page = Page::from(self.source.page(&self.id, number, &mut others)?);
            page.has_size(child.weight).then_some((page, false))
        });
        let fits =
            |page: &Page| number > 0 && page.height() == branch.height() - 1 && !page.is_empty();
        page.filter(|(page, _)| fits(page)).ok_or(Damaged)
    }

    pub(super) fn add(&mut self, page: Page) -> Child {
        let child = Child { number: self.new.end, weight: page.weight() };
        self.new.end += 1;
        self.held.insert(child.number, (page, true));
        child
    }

    pub(super) fn free(&mut self, number: u64) {
        self.held.remove(&number);
        if !self.new.contains(&number) {
            self.freed.push(number);
        }
    }
}

impl Write<'_> {
    /// About the size of the entry.
    pub(super) fn bytes(self) -> usize {
        self.key.len() + self.value.len() + 4
    }
}

impl<'k> Way<'k> {
    pub(super) fn find(branch: &Page, at: At<'k>) -> Result<Self> {
        let mut entries = branch.entries();
        let (mut chosen, mut before) = (entries.next().ok_or(Damaged)?, 0_u64);
        for entry in entries {
            let after = before.saturating_add(chosen.child().weight.count);
            let is_past = match at {
                At::Key(key) => compare(entry.key, key).is_gt(),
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
    pub(super) fn find(leaf: &Page, at: At<'_>) -> Self {
        let (mut before, mut end) = (0, 1);
        for entry in leaf.entries() {
            let order = match at {
                At::Key(key) => compare(entry.key, key),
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

/// Compares two keys. Most differ in their first eight bytes, which takes no call of `memcmp`.
#[inline(always)]
fn compare(one: &[u8], other: &[u8]) -> Ordering {
    match (one.first_chunk(), other.first_chunk()) {
        (Some(one), Some(other)) if one != other => {
            u64::from_be_bytes(*one).cmp(&u64::from_be_bytes(*other))
        }
        (Some(_), Some(_)) => one.cmp(other),
        _ => one.iter().cmp(other),
    }
}

/// Whether `write` adds a last entry to `leaf`, or a first one; `None` if neither.
fn edge(leaf: &Page, at: At<'_>, write: Write<'_>) -> Option<bool> {
    let Spot { span, .. } = Spot::find(leaf, at);
    let adds = !write.replaces || span.is_empty();
    (adds && [1, leaf.end()].contains(&span.start)).then_some(span.start > 1)
}

/// The children of `branch` that have some of these ranks, each with those ranks within it and with its entry's span.
pub(super) fn overlaps(branch: &Page, ranks: Range<u64>) -> Vec<(Child, Range<u64>, Range<usize>)> {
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
