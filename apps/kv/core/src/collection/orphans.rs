//! Finds and deletes the pages that no head refers to.
//!
//! One replica's read only suspects them. A change then looks at the head again, and deletes. An id is never used
//! again, so pages that are orphans once stay so.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;
use peer_ring_core::app::Records;
use peer_ring_core::key::Key;
use serde::{Deserialize, Serialize};

use crate::head::{Head, Id};
use crate::history::Log;
use crate::keyspace::{Keyspace, Sizes};
use crate::long_key;
use crate::namespace::{DEFAULT, Namespace};
use crate::open_collection::detached::{DETACHED, STEP_MARKERS_MAX, release};
use crate::open_collection::{PAGES, page_key, pages_of, position_of, split_page_key};
use crate::record::{RecordKey, record_key};

/// One search looks at so many collections, and finds so many pages.
const COLLECTIONS_MAX: usize = 256;
const PAGES_MAX: usize = 1_000;

/// The result of one search in a partition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Orphans {
    /// The suspects.
    pub found: Vec<Orphan>,
    /// Whether it has met any page.
    pub has_pages: bool,
    /// Where the search goes on; `None` at the end.
    pub next: Option<Bytes>,
}

/// Some pages of a collection that seems to be gone, or some markers of one that is not.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Orphan {
    /// The collection's namespace.
    pub namespace: Namespace,
    id: Id,
    numbers: Vec<u64>,
}

impl Orphans {
    /// Searches from the key `from` on.
    pub(super) fn find(records: &mut Records<'_>, from: &[u8]) -> Self {
        let (mut from, mut found, mut room) =
            (RecordKey::from_slice(from.max(&PAGES)), Vec::new(), PAGES_MAX);
        for looked_at in 0..COLLECTIONS_MAX {
            let Some(mut orphan) = pages_from(records, &from, 1) else {
                return Self { found, has_pages: looked_at > 0, next: None };
            };
            let mut last = u64::MAX;
            if orphan.lost_head(records).is_some() {
                orphan = pages_from(records, &from, room).unwrap_or(orphan);
                last = orphan.numbers.last().copied().unwrap_or(last);
                room -= orphan.numbers.len();
                found.push(orphan.clone());
            } else if let Some(detached) = orphan.detached(records) {
                (last, room) = (detached.numbers.last().copied().unwrap_or(last), 0);
                found.push(detached);
            }
            from = page_key(&orphan.namespace, &orphan.id, last);
            from.push(0);
            if room == 0 {
                break;
            }
        }
        Self { found, has_pages: true, next: Some(Bytes::copy_from_slice(&from)) }
    }
}

impl Orphan {
    pub(super) fn key(&self) -> Key {
        position_of(&self.id)
    }

    /// The first markers of its collection, from its own first number on.
    fn detached(&self, records: &Records<'_>) -> Option<Self> {
        let from = page_key(&self.namespace, &self.id, DETACHED.max(*self.numbers.first()?));
        pages_from(records, &from, STEP_MARKERS_MAX)
            .filter(|it| (&it.namespace, it.id) == (&self.namespace, self.id))
    }

    /// Frees the branches of those of its numbers that are markers. Returns how many pages that deletes.
    fn release(&self, records: &mut Records<'_>) -> u64 {
        let (key, mut deleted) = (|number| page_key(&self.namespace, &self.id, number), 0);
        records.use_reserve();
        for marker in self.numbers.iter().take(STEP_MARKERS_MAX) {
            for (number, page) in
                release(*marker, |it| records.get(key(it)).map(|page| page.to_vec()))
            {
                deleted += u64::from(page.is_none());
                match page {
                    Some(page) => records.put(key(number), page.into_bytes()),
                    None => _ = records.delete(key(number)),
                }
            }
        }
        deleted
    }

    /// Deletes the pages, unless a head refers to them. Returns how many.
    pub(super) fn delete(&self, records: &mut Records<'_>) -> u64 {
        let Some(vacant) = self.lost_head(records) else { return self.release(records) };
        // An owner with a slower clock, or one that has not evicted the head yet, must not find it again.
        if let Some(key) = vacant {
            records.delete(key);
        }
        for number in &self.numbers {
            records.delete(page_key(&self.namespace, &self.id, *number));
        }
        self.numbers.len() as u64
    }

    /// `None` if a head refers to these pages. Otherwise the record key of the former head, if it has no value now.
    fn lost_head(&self, records: &mut Records<'_>) -> Option<Option<RecordKey>> {
        let anchor = records.read_as::<(u8, Bytes)>(page_key(&self.namespace, &self.id, 0));
        let Some((database, key)) = anchor.ok()? else { return Some(None) };
        let database = self.namespace.database(database)?;
        let Some(found) =
            Keyspace::new(records, &database, Sizes::default(), Log::new(None)).get(&key)
        else {
            return Some(Some(record_key(&database, &long_key::stored_key(&key))));
        };
        let id = Head::read(&found.value).ok().and_then(|(head, _)| head.pages).map(|(id, _)| id);
        (id != Some(self.id)).then_some(None)
    }
}

/// Deletes some pages of a namespace that is being dropped, and returns their number.
pub(crate) fn clear_pages(records: &mut Records<'_>, namespace: &Namespace) -> u64 {
    let (prefix, mut found) = (pages_of(namespace), Vec::new());
    records.scan_keys(Bound::Included(&prefix), |key| {
        if !key.starts_with(&prefix) || found.len() == PAGES_MAX {
            return ControlFlow::Break(());
        }
        found.push(RecordKey::from_slice(key));
        ControlFlow::Continue(())
    });
    found.iter().for_each(|key| _ = records.delete(key));
    found.len() as u64
}

/// The first pages from a key on that have one id, `count` at most.
fn pages_from(records: &Records<'_>, from: &[u8], count: usize) -> Option<Orphan> {
    let mut run: Option<(Vec<u8>, Id, Vec<u64>)> = None;
    records.scan_keys(Bound::Included(from), |key| {
        let Some((name, id, number)) = split_page_key(key) else { return ControlFlow::Break(()) };
        let run = run.get_or_insert_with(|| (name.to_vec(), id, Vec::new()));
        if (&run.0[..], run.1) != (name, id) || run.2.len() == count {
            return ControlFlow::Break(());
        }
        run.2.push(number);
        ControlFlow::Continue(())
    });
    let (name, id, numbers) = run?;
    let name = str::from_utf8(&name).ok()?;
    Some(Orphan {
        namespace: Namespace::new(if name.is_empty() { DEFAULT } else { name }).ok()?,
        id,
        numbers,
    })
}
