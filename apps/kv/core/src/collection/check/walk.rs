//! Walks a tree without trusting it: each page on the way must be what its parent says.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use crate::head::Id;
use crate::head::page::{Child, Page};
use crate::open_collection::rules::Damage;
use crate::open_collection::tree::{PREFETCHED_BYTES_MAX, Source};

/// Takes the rank, the key and the value of an entry, and says whether to go on.
type Visit<'v> = dyn FnMut(u64, &[u8], &[u8]) -> ControlFlow<()> + 'v;

/// The lowest key that a page may have, and the lowest above it that it may not.
type Bounds<'k> = (&'k [u8], Option<&'k [u8]>);

/// Where a walk begins.
#[derive(Clone, Copy)]
pub(super) enum Start<'k> {
    Key(&'k [u8]),
    /// In a list, whose keys are all empty.
    Rank(u64),
}

/// One walk.
pub(super) struct Walk<'w> {
    source: &'w dyn Source,
    pages: Option<(Id, u64)>,
    start: Start<'w>,
    met: BTreeSet<u64>,
}

impl<'w> Walk<'w> {
    /// `pages` has the tree's id and its next free number, if it has pages.
    pub fn new(source: &'w dyn Source, pages: Option<(Id, u64)>, start: Start<'w>) -> Self {
        Self { source, pages, start, met: BTreeSet::new() }
    }

    /// Visits the entries from the start on, until told to stop.
    pub fn run(mut self, root: &Page, visit: &mut Visit<'_>) -> Result<(), Damage> {
        self.descend((0, root), (&[], None), 0, visit).map(drop)
    }

    /// `rank` is that of the first entry under `page`.
    fn descend(
        &mut self,
        (number, page): (u64, &Page),
        bounds: Bounds<'_>,
        mut rank: u64,
        visit: &mut Visit<'_>,
    ) -> Result<ControlFlow<()>, Damage> {
        if !page.is_well_formed() {
            return Err(Damage::Unreadable(number));
        }
        if !self.is_ordered(page, bounds) {
            return Err(Damage::Disordered(number));
        }
        let entries: Vec<_> = page.entries().collect();
        for (at, entry) in entries.iter().enumerate() {
            let (first, is_leaf) = (rank, page.height() == 0);
            rank = rank.saturating_add(if is_leaf { 1 } else { entry.child().weight.count });
            let high = entries.get(at + 1).map(|next| next.key).or(bounds.1);
            let flow = match self.start {
                Start::Rank(start) if rank <= start => continue,
                Start::Key(start) if is_leaf && entry.key < start => continue,
                Start::Key(start) if high.is_some_and(|high| high <= start) => continue,
                _ if is_leaf => visit(first, entry.key, entry.value),
                _ => {
                    let (child, later) = (entry.child(), entries[at..].iter().map(|it| it.child()));
                    let below = self.read(child, page.height() - 1, later)?;
                    let low = if at == 0 { bounds.0 } else { entry.key };
                    self.descend((child.number, &below), (low, high), first, visit)?
                }
            };
            if flow.is_break() {
                return Ok(flow);
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    fn is_ordered(&self, page: &Page, (low, high): Bounds<'_>) -> bool {
        let keys = || page.entries().skip(usize::from(page.height() > 0)).map(|it| it.key);
        match self.start {
            Start::Rank(_) => keys().all(<[u8]>::is_empty),
            Start::Key(_) => {
                keys().next().is_none_or(|first| first >= low)
                    && keys().chain(high).is_sorted_by(|one, next| one < next)
            }
        }
    }

    /// If the child is evicted, the small ones of its `later` siblings are loaded with it.
    fn read(
        &mut self,
        Child { number, weight }: Child,
        height: u8,
        later: impl Iterator<Item = Child>,
    ) -> Result<Page, Damage> {
        // A number that is still free would be given to another page.
        let pages = self.pages.filter(|(_, free)| number < *free && self.met.insert(number));
        let (id, _) = pages.ok_or(Damage::Misplaced(number))?;
        let small = later.filter(|it| height > 0 || it.weight.bytes <= PREFETCHED_BYTES_MAX);
        let page = self.source.page(&id, number, &mut small.map(|it| it.number));
        let page = Page::from(page.ok_or(Damage::Missing(number))?);
        let found = page.weight();
        match () {
            () if page.height() != height => Err(Damage::Misplaced(number)),
            () if found.count != weight.count => {
                Err(Damage::Count { page: number, found: found.count, counted: weight.count })
            }
            () if found.bytes != weight.bytes => {
                Err(Damage::Bytes { page: number, found: found.bytes, counted: weight.bytes })
            }
            () => Ok(page),
        }
    }
}
