//! Pages: the records that fit in one message, and how two replicas find their differences.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use crate::entry::Entry;
use crate::rare::{Mark, switched_on};
use crate::record::Freshness;
use crate::replica::digest::{Digest, digest_of};
use crate::table::page_size::{PAGE_BYTES_MAX, PAGE_RECORDS_MAX, bytes_of};
use crate::table::{CacheMiss, HeldRecord, Table};

/// The records of one answer.
#[derive(Default)]
pub(super) struct Page {
    records: Vec<Entry>,
    /// The keys of records whose values are evicted.
    missed: Vec<Bytes>,
    bytes: usize,
}

impl Page {
    /// The records of `table` under `keys`, with no size limit.
    pub fn of(table: &dyn Table, keys: impl Iterator<Item = Bytes>) -> Self {
        let mut page = Self::default();
        for key in keys {
            if let Some(record) = table.get(&key) {
                page.add(key, record);
            }
        }
        page
    }

    /// Whether no more may be added.
    pub fn is_full(&self) -> bool {
        let records = self.records.len() + self.missed.len();
        is_full(records, self.bytes) || (records > 0 && switched_on(Mark::PageCutShort))
    }

    /// Adds a record.
    pub fn add(&mut self, key: Bytes, record: HeldRecord<'_>) {
        self.bytes += bytes_of(&key, record);
        match record.cached() {
            Some(record) => self.records.push(Entry { key, record: record.to_record() }),
            None if crate::planted!("evicted-is-left-out") => {}
            None => self.missed.push(key),
        }
    }

    /// Its records, if all their values are in memory.
    pub fn into_records(self) -> Result<Vec<Entry>, CacheMiss> {
        if self.missed.is_empty() { Ok(self.records) } else { Err(CacheMiss(self.missed)) }
    }
}

fn is_full(records: usize, bytes: usize) -> bool {
    records == PAGE_RECORDS_MAX || bytes >= PAGE_BYTES_MAX
}

/// A page of a replica, without its records.
pub(super) struct Outline {
    /// Its last key; `None` when it ends with the table.
    pub until: Option<Bytes>,
    /// Its digest.
    pub digest: u64,
}

/// The page of `table` that begins after `after`.
pub(super) fn outline(table: &dyn Table, after: Option<&[u8]>) -> Outline {
    let (mut records, mut bytes, mut digest) = (0, 0, Digest::default());
    let (mut last, mut until) = (Vec::new(), None);
    table.scan(after.map_or(Bound::Unbounded, Bound::Excluded), &mut |key, record| {
        if is_full(records, bytes) || records > 0 && switched_on(Mark::PageCutShort) {
            until = Some(Bytes::copy_from_slice(&last));
            return ControlFlow::Break(());
        }
        records += 1;
        bytes += bytes_of(key, record);
        digest.add(key, record.freshness);
        last.clear();
        last.extend_from_slice(key);
        ControlFlow::Continue(())
    });
    Outline { until, digest: digest.finish() }
}

/// The keys in `table` after `after` and up to `until`, with their freshness.
pub(super) fn held(
    table: &dyn Table,
    after: Option<&[u8]>,
    until: Option<&[u8]>,
) -> Vec<(Bytes, Freshness)> {
    let mut held = Vec::new();
    if until.is_some() && crate::planted!("cut-off-is-not-offered") {
        return held;
    }
    table.scan(after.map_or(Bound::Unbounded, Bound::Excluded), &mut |key, record| {
        if until.is_some_and(|until| key > until) || held.len() == PAGE_RECORDS_MAX {
            return ControlFlow::Break(());
        }
        held.push((Bytes::copy_from_slice(key), record.freshness));
        ControlFlow::Continue(())
    });
    held
}

/// Whether the records of `table` after `after` and up to `until` match `digest`.
pub(super) fn is_same(
    table: &dyn Table,
    after: Option<&[u8]>,
    until: Option<&[u8]>,
    digest: u64,
) -> bool {
    // The sender's page cannot have more records than this.
    digest_of(table, after, until, PAGE_RECORDS_MAX) == Some(digest)
}

/// The records of `table` after `after` and up to `until`, and the last key covered. The range is
/// cut short if it does not fit in one response.
pub(super) fn copy(
    table: &dyn Table,
    after: Option<&[u8]>,
    until: Option<Bytes>,
) -> Result<(Vec<Entry>, Option<Bytes>), CacheMiss> {
    let mut page = Page::default();
    let mut upto = until.clone();
    table.scan(after.map_or(Bound::Unbounded, Bound::Excluded), &mut |key, record| {
        if until.as_ref().is_some_and(|until| key > until) {
            return ControlFlow::Break(());
        }
        if page.is_full() {
            upto = page.records.last().map(|entry| entry.key.clone());
            return ControlFlow::Break(());
        }
        page.add(Bytes::copy_from_slice(key), record);
        ControlFlow::Continue(())
    });
    Ok((page.into_records()?, upto))
}
