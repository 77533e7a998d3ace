//! A place in a tree, with the way down to it. So one descent serves to read an entry, and then to write or remove it.

use std::ops::Range;

use smallvec::SmallVec;

use super::descent::{Way, fits};
use super::held::SlotId;
use super::{At, Result, Tree, Write};
use crate::head::CollectionError::Damaged;
use crate::head::page::{Child, LEAF_BYTES_MAX, Page};
use crate::steps;

/// The place of an entry, or where one would be added. The tree holds all pages on the way to it.
pub(crate) struct Cursor<'t, 's> {
    tree: &'t mut Tree<'s>,
    at: At<'t>,
    /// A step for each branch, from the root on. A page's **depth** is the number of steps that lead to it.
    path: SmallVec<[Step; 3]>,
    /// Of the entry in its leaf; empty if there is none.
    span: Range<usize>,
    value_bytes: usize,
}

/// From a branch to one of its children.
struct Step {
    child: Child,
    /// Of the branch's entry.
    span: Range<usize>,
    /// Of the child.
    slot: SlotId,
}

/// What a branch is to know of a child after a write below it.
struct Outcome {
    child: Child,
    /// The new children that follow it, each with its key.
    later: Vec<(Vec<u8>, Child)>,
}

impl<'t, 's> Cursor<'t, 's> {
    #[inline(always)]
    pub(super) fn new(tree: &'t mut Tree<'s>, at: At<'t>) -> Result<Self> {
        let mut cursor = Self { tree, at, path: SmallVec::new(), span: 0..0, value_bytes: 0 };
        cursor.descend()?;
        Ok(cursor)
    }

    /// The value of the entry, if there is one.
    pub fn value(&self) -> Option<&[u8]> {
        let value = self.span.end - self.value_bytes..self.span.end;
        (!self.span.is_empty()).then(|| &self.page(self.path.len()).as_bytes()[value])
    }

    /// The number of entries before it.
    pub fn rank(&self) -> u64 {
        let before = |depth, start| {
            self.page(depth).entries().take_while(move |entry| entry.span.start < start)
        };
        let children = (0..).zip(&self.path).flat_map(|(depth, it)| before(depth, it.span.start));
        let in_leaf = before(self.path.len(), self.span.start).count() as u64;
        children.map(|it| it.child().weight.count).fold(in_leaf, u64::saturating_add)
    }

    /// Writes the entry. Returns whether it is new.
    #[inline(always)]
    pub fn put(mut self, value: &[u8]) -> Result<bool> {
        let key = match self.at {
            At::Key(key) => key,
            At::Rank(_) => &[],
        };
        self.write(Write { key, value, replaces: true })
    }

    /// Adds an entry without a key, before the one that is there.
    pub(super) fn insert(mut self, value: &[u8]) -> Result<()> {
        self.write(Write { key: &[], value, replaces: false }).map(drop)
    }

    /// Removes the entry. Returns whether there was one.
    #[inline(always)]
    pub fn remove(mut self) -> Result<bool> {
        if self.span.is_empty() {
            return Ok(false);
        }
        self.cut_out();
        self.tree.len = self.tree.len.saturating_sub(1);
        self.tree.lower_root().map(|()| true)
    }

    fn descend(&mut self) -> Result<()> {
        let Tree { root, pages, .. } = &mut *self.tree;
        let (mut page, mut at) = (&*root, self.at);
        self.path.clear();
        while let Some(height) = page.height().checked_sub(1) {
            let Way { child, span } = Way::find(page, &mut at)?;
            let slot = match pages.held.find(child.number) {
                Some(slot) => slot,
                None => {
                    let below = pages.reader.read(child, page)?;
                    pages.held.insert(child.number, (below, false))
                }
            };
            page = pages.held.page(slot);
            if !fits(page, child.number, height) {
                return Err(Damaged);
            }
            self.path.push(Step { child, span, slot });
        }
        pages.reader.source.charge(steps::descent(page.end()));
        let (start, entry) = match at {
            At::Key(key) => page.search(key),
            At::Rank(rank) => {
                let mut entries = page.entries();
                let before = (0..rank).zip(&mut entries).last();
                (before.map_or(1, |(_, it)| it.span.end), entries.next())
            }
        };
        (self.span, self.value_bytes) =
            entry.map_or((start..start, 0), |it| (it.span, it.value.len()));
        Ok(())
    }

    /// Returns whether the entry is new.
    fn write(&mut self, write: Write<'_>) -> Result<bool> {
        if self.tree.root.is_full(self.tree.len, write.bytes()) && !self.replaces_in_root(write) {
            self.tree.raise_root()?;
            self.descend()?;
        }
        let is_new = !write.replaces || self.span.is_empty();
        if is_new {
            self.span.end = self.span.start;
        }
        self.tree.len += u64::from(is_new);
        let Some(leaf) = self.path.last().map(|it| it.child) else {
            self.tree.root.replace(self.span.clone(), write.key, write.value);
            return Ok(is_new);
        };
        let (mut outcome, gained_bytes) = self.write_leaf(leaf, write, is_new)?;
        for depth in (1..self.path.len()).rev() {
            let (child, below) = (self.path[depth - 1].child, &self.path[depth]);
            let is_full = self.page(depth).is_full(child.weight.count, write.bytes());
            // A value that keeps its length changes no branch, and each page written is paid for by all owners.
            if outcome.child != below.child || !outcome.later.is_empty() {
                let end = below.span.end;
                outcome.enter(self.page_mut(depth), end);
            }
            let child = child.grown(is_new.into(), gained_bytes);
            outcome = if is_full { self.split(depth, child, 0..0)? } else { child.into() };
        }
        outcome.enter(&mut self.tree.root, self.path[0].span.end);
        Ok(is_new)
    }

    /// Whether the root is a leaf that need not be split for this write, as it has the entry already.
    fn replaces_in_root(&self, write: Write<'_>) -> bool {
        let Tree { root, len, .. } = &*self.tree;
        self.path.is_empty()
            && write.replaces
            && !self.span.is_empty()
            && (*len == 1 || root.end() - self.span.len() + write.bytes() <= LEAF_BYTES_MAX)
    }

    /// Writes to a leaf that is not the root. Also returns the bytes that the leaves have gained.
    fn write_leaf(
        &mut self,
        child: Child,
        write: Write<'_>,
        is_new: bool,
    ) -> Result<(Outcome, i64)> {
        let (depth, span) = (self.path.len(), self.span.clone());
        let leaf = self.page(depth);
        let is_full = leaf.is_full(child.weight.count, write.bytes());
        // An entry at either end of a full leaf begins a new one. So a queue leaves full pages behind.
        if is_full && is_new && [1, leaf.end()].contains(&self.span.start) {
            let (new, is_last) = (Page::leaf(write.key, write.value), self.span.start > 1);
            let separator = if is_last { new.separator(leaf) } else { leaf.separator(&new) };
            let new = self.add(new)?;
            let (child, next) = if is_last { (child, new) } else { (new, child) };
            return Ok((
                Outcome { child, later: vec![(separator, next)] },
                new.weight.bytes as i64,
            ));
        }
        let leaf = self.page_mut(depth);
        let newest = leaf.replace(span.clone(), write.key, write.value);
        let gained_bytes = newest.len() as i64 - span.len() as i64;
        let child = child.grown(is_new.into(), gained_bytes);
        Ok(match is_full && (is_new || leaf.end() > LEAF_BYTES_MAX) {
            true => (self.split(depth, child, newest)?, gained_bytes),
            false => (child.into(), gained_bytes),
        })
    }

    /// [Splits](Page::split) the page at `depth`, which is `child`.
    #[cold]
    fn split(&mut self, depth: usize, mut child: Child, newest: Range<usize>) -> Result<Outcome> {
        let page = self.page_mut(depth);
        let pieces = page.split(newest);
        if !pieces.is_empty() {
            child.weight = page.weight();
        }
        let before = std::iter::once(&*page).chain(&pieces);
        let separators: Vec<_> =
            pieces.iter().zip(before).map(|(it, before)| it.separator(before)).collect();
        let later = separators.into_iter().zip(pieces).map(|(key, it)| Ok((key, self.add(it)?)));
        Ok(Outcome { child, later: later.collect::<Result<_>>()? })
    }

    /// A head that is older than its pages gives out their numbers again. No page on the way may be replaced so.
    fn add(&mut self, page: Page) -> Result<Child> {
        let child = self.tree.pages.add(page);
        let is_taken = self.path.iter().any(|it| it.child.number == child.number);
        if is_taken { Err(Damaged) } else { Ok(child) }
    }

    /// Takes the entry out of its leaf, and frees the pages that are empty without it.
    fn cut_out(&mut self) {
        let (span, lost_bytes) = (self.span.clone(), self.span.len() as i64);
        let leaf = self.page_mut(self.path.len());
        leaf.remove(span);
        let mut is_empty = leaf.is_empty();
        while let Some(Step { child, span, .. }) = self.path.pop() {
            if is_empty {
                self.tree.pages.free(child.number);
            }
            let branch = self.page_mut(self.path.len());
            match is_empty {
                true => branch.remove(span),
                false => branch.set_child(span.end, child.grown(-1, -lost_bytes)),
            }
            is_empty = branch.is_empty();
        }
    }

    #[inline]
    fn page(&self, depth: usize) -> &Page {
        match self.path[..depth].last() {
            Some(step) => self.tree.pages.held.page(step.slot),
            None => &self.tree.root,
        }
    }

    /// The page at `depth`, which then counts as changed.
    #[inline]
    fn page_mut(&mut self, depth: usize) -> &mut Page {
        match self.path[..depth].last() {
            Some(step) => self.tree.pages.held.page_mut(step.slot),
            None => &mut self.tree.root,
        }
    }
}

impl Outcome {
    /// Writes it into the branch whose entry for the child ends at `end`.
    #[inline]
    fn enter(&self, branch: &mut Page, mut end: usize) {
        branch.set_child(end, self.child);
        for (key, child) in &self.later {
            end = branch.insert_child(end, key, *child);
        }
    }
}

impl From<Child> for Outcome {
    fn from(child: Child) -> Self {
        Self { child, later: Vec::new() }
    }
}
