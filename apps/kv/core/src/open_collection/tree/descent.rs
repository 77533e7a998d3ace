//! How a command goes down a tree: it reads, walks and frees the pages below the root.

use std::ops::{ControlFlow, Range};

use super::{At, PREFETCHED_BYTES_MAX, Pages, Reader, Result, Visit};
use crate::head::CollectionError::Damaged;
use crate::head::page::{Child, Entry, Page};
use crate::open_collection::detached::DETACHED;
use crate::steps;

/// While it holds so many pages, a tree does not keep the leaves that it only reads.
const HELD_PAGES_MAX: usize = 64;
/// A command that has freed so many pages [detaches](crate::open_collection::detached) the branches that it removes.
const FREED_PAGES_MAX: usize = 256;

/// The child of a branch under which a place lies.
pub(super) struct Way {
    pub child: Child,
    /// Of the branch's entry.
    pub span: Range<usize>,
}

impl Pages<'_> {
    pub(super) fn walk(
        &mut self,
        page: &Page,
        ranks: Range<u64>,
        is_backwards: bool,
        visit: &mut Visit<'_>,
    ) -> Result<ControlFlow<()>> {
        self.reader.source.charge(steps::walk(page.end()));
        if page.height() == 0 {
            let mut entries =
                (0..ranks.end).zip(page.entries()).filter(|(rank, _)| *rank >= ranks.start);
            let mut visit = |(_, entry): (u64, Entry<'_>)| visit(entry.key, entry.value);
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
    pub(super) fn take(&mut self, child: Child, branch: &Page) -> Result<(Page, bool)> {
        let taken = match self.held.remove(child.number) {
            Some(held) => held,
            None => (self.reader.read(child, branch)?, false),
        };
        if fits(&taken.0, child.number, branch.height() - 1) { Ok(taken) } else { Err(Damaged) }
    }

    pub(super) fn add(&mut self, page: Page) -> Child {
        let child = Child { number: self.new.end, weight: page.weight() };
        self.new.end += 1;
        self.held.insert(child.number, (page, true));
        child
    }

    pub(super) fn free(&mut self, number: u64) {
        self.held.remove(number);
        if !self.new.contains(&number) {
            self.freed.push(number);
        }
    }
}

impl Reader<'_> {
    /// Reads a child of `branch`.
    ///
    /// A page of another size than its parent says is damage. A write to it would correct the parent, and hide the loss.
    pub(super) fn read(&mut self, child: Child, branch: &Page) -> Result<Page> {
        self.reads = self.reads.saturating_add(1);
        let is_alone = self.lone_reads > 0;
        self.lone_reads = self.lone_reads.saturating_sub(1);
        let children = branch.entries().take_while(|_| !is_alone).map(|it| it.child());
        let is_small = |it: &Child| branch.height() > 1 || it.weight.bytes <= PREFETCHED_BYTES_MAX;
        let mut others = children.filter(is_small).map(|it| it.number);
        let page = self.source.page(&self.id, child.number, &mut others).map(Page::from);
        page.filter(|page| page.has_size(child.weight)).ok_or(Damaged)
    }
}

impl Way {
    /// Finds the way to `at`, which becomes the place within the child.
    #[inline(always)]
    pub(super) fn find(branch: &Page, at: &mut At<'_>) -> Result<Self> {
        let entry = match at {
            At::Key(key) => branch.entry_above(key).ok_or(Damaged)?,
            At::Rank(rank) => {
                let mut entries = branch.entries();
                let mut chosen = entries.next().ok_or(Damaged)?;
                for entry in entries {
                    let Some(later) = rank.checked_sub(chosen.child().weight.count) else { break };
                    (chosen, *rank) = (entry, later);
                }
                chosen
            }
        };
        Ok(Self { child: entry.child(), span: entry.span })
    }
}

/// Whether `page` can be the child that has this number and height.
pub(super) fn fits(page: &Page, number: u64, height: u8) -> bool {
    number > 0 && page.height() == height && !page.is_empty()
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
