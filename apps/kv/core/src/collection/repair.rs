//! Rebuilds a damaged collection from its leaves, in steps of bounded size.
//!
//! The new tree grows beside the old one, under the same id and with higher page numbers. Each step moves the entries
//! of some old leaves into it, and drops those leaves in the same change. All that the next step must know is in the
//! head. So a repair that is interrupted loses nothing, and any later one goes on with it.
//!
//! Meanwhile the root is a **fence**: a branch whose only child has the number zero, and a [`Rebuild`] as its key.
//! Every release takes that for damage, so no client writes to the half-built tree.

mod report;

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::rules;
use crate::head::CollectionError;
use crate::head::CollectionError::Damaged;
use crate::head::page::{Child, Page, Weight};
use crate::head::{Head, Id, Kind};
use crate::history::Event;
use crate::open_collection::Collection;
use crate::open_collection::detached::{DETACHED, STEP_MARKERS_MAX, release};
use crate::open_collection::entries::{decode, encode, key_of};
use crate::open_collection::rules::{Fate, Rules};
use crate::open_collection::store::RawStore;
use crate::open_collection::tree::{Entry, PREFETCHED_BYTES_MAX, Source, Tree};
use report::Report;

/// A step ends when it has so many entries or bytes, or has read so many pages.
const STEP_ENTRIES: usize = 256;
const STEP_BYTES: usize = 256 << 10;
const STEP_PAGES: usize = 64;
/// So many evicted pages of unknown size are loaded together.
const UNKNOWN_PAGES_MAX: usize = 8;
/// New page numbers begin so far above those that the head knows. Another history may have used some more.
const NUMBER_GAP: u64 = 1 << 32;
/// How often a repair begins again because its new tree is damaged too.
const RESTARTS_MAX: u8 = 3;

type Result<T> = std::result::Result<T, CollectionError>;

/// A repair between two steps.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Rebuild {
    stage: Stage,
    /// The lowest number of a new page.
    first_new: u64,
    /// Of the new tree.
    root: Bytes,
    restarts: u8,
    report: Report,
}

#[derive(Debug, Serialize, Deserialize)]
enum Stage {
    /// It reads the pages that the old tree names, in their order. These are next, the last one first, each with
    /// whether it is small. A page that was read is emptied, so that the next stage need not skip tombstones.
    Named(Vec<(u64, bool)>),
    /// It reads and deletes all old pages from this number on. Those that still hold something are **strays**.
    Strays(u64),
    /// It [settles](Rules::settle) the new entries from `from` on. Those before have this sum of shares.
    Settling {
        from: Bytes,
        sum: u64,
    },
    Done,
}

/// The entries that one step has taken.
#[derive(Default)]
struct Batch {
    entries: Vec<Entry>,
    bytes: usize,
}

/// Begins the repair of the collection under `key`, or goes on with it. Returns its report after the last step.
pub(super) fn step(store: &impl RawStore, key: &Bytes, kind: Kind) -> Result<Option<Report>> {
    let mut collection = store.open(key, kind)?;
    let rules = rules::of(&collection.head)?;
    let Some(mut rebuild) = Rebuild::behind(collection.root()) else {
        if free_detached(store, &mut collection) {
            return store.commit(collection).map(|()| None);
        }
        let report = Report::new(kind, collection.len());
        return begin(store, collection, Vec::new(), (0, report)).map(|()| None);
    };
    collection.replace_root(rebuild.root.to_vec().into());
    match rebuild.advance(store, &*rules, &mut collection) {
        Ok(()) if matches!(rebuild.stage, Stage::Done) => {
            collection.note(Event::Restore);
            store.commit(collection).map(|()| Some(rebuild.report))
        }
        Ok(()) => rebuild.fence(store, collection).map(|()| None),
        Err(Damaged) => restart(store, key, kind).map(|()| None),
        Err(error) => Err(error),
    }
}

/// Frees some detached branches, whose leaves would pass for strays. Returns whether there were any.
fn free_detached(store: &impl RawStore, collection: &mut Collection<'_>) -> bool {
    let Some((id, _)) = collection.head.pages else { return false };
    let markers = store.page_numbers(&id, DETACHED + 1..u64::MAX, STEP_MARKERS_MAX);
    for marker in &markers {
        let writes = release(*marker, |number| store.page(&id, number, &mut std::iter::empty()));
        writes.into_iter().for_each(|(number, page)| collection.overwrite(number, page));
        collection.note(Event::Restore);
    }
    !markers.is_empty()
}

/// Makes the root an ordinary old page, the first to be read. The pages `later` are read after those below it.
fn begin<'s>(
    store: &'s impl RawStore,
    mut collection: Collection<'s>,
    mut later: Vec<(u64, bool)>,
    (restarts, report): (u8, Report),
) -> Result<()> {
    let pages = collection.head.pages.filter(|(id, _)| !is_of_another(store, id, &collection.key));
    let (id, mut number) = pages.unwrap_or_default();
    loop {
        number = number.checked_add(NUMBER_GAP).filter(|it| *it < u64::MAX / 2).ok_or(Damaged)?;
        let Some(taken) = store.page_numbers(&id, number..u64::MAX, 1).pop() else { break };
        number = taken;
    }
    let old_root = collection.replace_root(Page::empty(0));
    collection.head.pages = pages;
    collection.tree = Tree::new(store, Page::empty(0), Some((id, number + 1)));
    collection.overwrite(number, Some(old_root));
    // This writes the anchor again.
    collection.has_moved = true;
    later.push((number, false));
    let stage = Stage::Named(later);
    Rebuild { stage, first_new: number + 1, root: Bytes::new(), restarts, report }
        .fence(store, collection)
}

/// Takes the new tree for one more damaged one.
fn restart(store: &impl RawStore, key: &Bytes, kind: Kind) -> Result<()> {
    let mut collection = store.open(key, kind)?;
    let rebuild = Rebuild::behind(collection.root()).filter(|it| it.restarts < RESTARTS_MAX);
    let Rebuild { stage, root, restarts, report, .. } = rebuild.ok_or(Damaged)?;
    collection.replace_root(root.to_vec().into());
    let later = if let Stage::Named(later) = stage { later } else { Vec::new() };
    begin(store, collection, later, (restarts + 1, report))
}

/// Whether the pages belong to another key, as after a `RENAME` of which only a part is lost.
fn is_of_another(store: &impl RawStore, id: &Id, key: &[u8]) -> bool {
    let owner = || {
        let anchor = store.page(id, 0, &mut std::iter::empty())?;
        let (_, other) = decode::<(u8, &[u8])>(&anchor).ok().filter(|it| it.1 != key)?;
        Head::read(&store.value(other)?).ok()?.0.pages
    };
    owner().is_some_and(|(owned, _)| owned == *id)
}

impl Rebuild {
    /// The repair whose fence is `root`, if it is one.
    pub(super) fn behind(root: &Page) -> Option<Self> {
        let fence = root.entries().next().filter(|it| root.height() > 0 && it.child().number == 0);
        decode(fence?.key).ok()
    }

    /// Commits the new tree behind a fence.
    fn fence(mut self, store: &impl RawStore, mut collection: Collection<'_>) -> Result<()> {
        self.root = Bytes::copy_from_slice(collection.root().as_bytes());
        // A leaf that goes as a whole is not read, so the child must be a branch.
        let mut fence = Page::empty(2);
        let weight = Weight { count: self.report.counted.max(2), bytes: 0 };
        fence.insert_child(1, &encode(&self), Child { number: 0, weight });
        collection.replace_root(fence);
        collection.note(Event::Restore);
        store.commit(collection)
    }

    fn advance(
        &mut self,
        store: &impl RawStore,
        rules: &dyn Rules,
        new: &mut Collection<'_>,
    ) -> Result<()> {
        let (id, _) = new.head.pages.ok_or(Damaged)?;
        let mut batch = Batch::default();
        match std::mem::replace(&mut self.stage, Stage::Done) {
            Stage::Named(next) => {
                self.stage = self.take_named((store, &id), next, new, &mut batch);
                batch.salvage(rules, new, &mut self.report).map(drop)
            }
            Stage::Strays(from) => {
                self.stage = self.take_strays((store, &id), from, new, &mut batch);
                self.report.strays += batch.salvage(rules, new, &mut self.report)?;
                Ok(())
            }
            Stage::Settling { from, sum } => {
                self.stage = self.settle(rules, new, &from, sum)?;
                Ok(())
            }
            Stage::Done => Ok(()),
        }
    }

    fn take_named(
        &mut self,
        (source, id): (&dyn Source, &Id),
        mut next: Vec<(u64, bool)>,
        new: &mut Tree<'_>,
        batch: &mut Batch,
    ) -> Stage {
        let mut met = BTreeSet::new();
        while !batch.is_full() && met.len() < STEP_PAGES {
            let Some((number, _)) = next.pop() else { return Stage::Strays(1) };
            if !met.insert(number) {
                continue;
            }
            let mut others = next.iter().rev().take(STEP_PAGES).filter(|it| it.1).map(|it| it.0);
            let is_old = (1..self.first_new).contains(&number);
            let Some(page) = is_old.then(|| source.page(id, number, &mut others)).flatten() else {
                self.report.missing_pages += 1;
                continue;
            };
            let page = Page::from(page);
            let children = page.entries().filter(|_| page.height() > 0).map(|it| it.child());
            let is_small = |it: Child| page.height() > 1 || it.weight.bytes <= PREFETCHED_BYTES_MAX;
            next.extend(
                Vec::from_iter(children).into_iter().rev().map(|it| (it.number, is_small(it))),
            );
            batch.add_leaf(&page);
            new.overwrite(number, Some(Page::empty(0)));
        }
        Stage::Named(next)
    }

    fn take_strays(
        &self,
        (store, id): (&impl RawStore, &Id),
        from: u64,
        new: &mut Tree<'_>,
        batch: &mut Batch,
    ) -> Stage {
        let numbers = store.page_numbers(id, from..self.first_new, STEP_PAGES + 1);
        for (at, number) in numbers.iter().enumerate() {
            if batch.is_full() || at == STEP_PAGES {
                return Stage::Strays(*number);
            }
            let mut others = numbers[at..].iter().copied().take(UNKNOWN_PAGES_MAX);
            batch.add_leaf(&store.page(id, *number, &mut others).unwrap_or_default().into());
            new.overwrite(*number, None);
        }
        Stage::Settling { from: Bytes::new(), sum: 0 }
    }

    fn settle(
        &mut self,
        rules: &dyn Rules,
        new: &mut Collection<'_>,
        from: &[u8],
        mut sum: u64,
    ) -> Result<Stage> {
        let mut batch = Batch::default();
        if matches!(new.head.kind, Kind::Stream | Kind::Queue) {
            let ranks = new.rank(from)?..new.len();
            new.walk(ranks, false, |key, value| {
                batch.add(key, value);
                batch.bytes += rules.related_bytes(key, value);
                if batch.is_full() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            })?;
        }
        let (reads_before, mut last) = (new.reads(), None);
        for (key, value) in &batch.entries {
            self.report.count(rules.settle(new, key, value)?);
            (sum, last) = (sum.saturating_add(rules.share(key, value)), Some(key));
            if (new.reads() - reads_before) as usize >= STEP_PAGES {
                break;
            }
        }
        if let Some(last) = last {
            return Ok(Stage::Settling { from: [&last[..], &[0]].concat().into(), sum });
        }
        self.report.kept = rules.finish(new, sum)?;
        Ok(Stage::Done)
    }
}

impl Batch {
    fn is_full(&self) -> bool {
        self.entries.len() >= STEP_ENTRIES || self.bytes >= STEP_BYTES
    }

    fn add(&mut self, key: &[u8], value: &[u8]) {
        self.bytes += key.len() + value.len();
        self.entries.push((key.to_vec(), value.to_vec()));
    }

    /// Adds nothing of a branch.
    fn add_leaf(&mut self, page: &Page) {
        page.entries().filter(|_| page.height() == 0).for_each(|it| self.add(it.key, it.value));
    }

    /// Puts the entries into the new tree. Returns how many of them it has lacked.
    fn salvage(
        self,
        rules: &dyn Rules,
        new: &mut Collection<'_>,
        report: &mut Report,
    ) -> Result<u64> {
        let small = self.entries.iter().filter(|(key, value)| rules.related_bytes(key, value) == 0);
        let related = small.flat_map(|(key, value)| rules.related(key, value));
        let own = self.entries.iter().map(|(key, _)| key_of(&[key]));
        new.prefetch(Vec::from_iter(own.chain(related)).into_iter())?;
        let mut added = 0;
        for (key, value) in &self.entries {
            let fate = rules.salvage(new, key, value)?;
            added += u64::from(fate == Fate::Kept);
            report.count(fate);
        }
        report.read += self.entries.len() as u64;
        Ok(added)
    }
}
