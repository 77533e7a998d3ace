//! Scans: a handler visits many records, in the order of keys or of slots, with their values or without.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use crate::app::{Records, seen, table_key};
use crate::id::AppId;
use crate::record::RecordRef;
use crate::table::page_size::PAGE_BYTES_MAX;
use crate::table::{HeldRecord, Visit};

/// The length of the app id at the start of a table key.
const APP_BYTES: usize = size_of::<AppId>();
/// The minimum number of records that a scan reads ahead at an evicted value, unless they are
/// large.
const READ_AHEAD_MIN: usize = 16;

/// The records that a scan visits.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    Live,
    All,
}

impl Records<'_> {
    /// Visits the app's live records with keys after `after`, in order, until told to stop.
    ///
    /// The scan does not see this command's own writes. Visited records count as read, so replicas
    /// that differ in them are repaired, unless the app merges the replies itself
    /// ([`Plan::reconciled_by_app`](crate::app::Plan::reconciled_by_app)).
    pub fn scan(
        &self,
        after: Bound<&[u8]>,
        visit: impl FnMut(&[u8], RecordRef<'_>) -> ControlFlow<()>,
    ) {
        self.with_values(|each| self.by_key(after, Scope::Live, each), visit);
    }

    /// As [`Records::scan`], with the expired records and the tombstones that are not collected yet.
    pub fn scan_all(
        &self,
        after: Bound<&[u8]>,
        visit: impl FnMut(&[u8], RecordRef<'_>) -> ControlFlow<()>,
    ) {
        self.with_values(|each| self.by_key(after, Scope::All, each), visit);
    }

    /// As [`Records::scan`], without the values: none is loaded from the disk.
    pub fn scan_keys(&self, after: Bound<&[u8]>, mut visit: impl FnMut(&[u8]) -> ControlFlow<()>) {
        self.by_key(after, Scope::Live, &mut |key, _| visit(&key[APP_BYTES..]));
    }

    /// Visits the app's live records whose keys begin with `prefix`, until `visit` breaks. The
    /// order is by the [slot](crate::replica::slot) of the rest of the key, starting at slot
    /// `from`.
    ///
    /// Use this to list keys page by page: resuming a scan does not iterate over all records again.
    /// Otherwise it behaves like [`Records::scan`].
    pub fn scan_slots(
        &self,
        prefix: &[u8],
        from: u64,
        visit: impl FnMut(&[u8], RecordRef<'_>) -> ControlFlow<()>,
    ) {
        self.with_values(|each| self.by_slot(prefix, from, each), visit);
    }

    /// As [`Records::scan_slots`], without the values: none is loaded from the disk.
    pub fn scan_slot_keys(
        &self,
        prefix: &[u8],
        from: u64,
        mut visit: impl FnMut(&[u8]) -> ControlFlow<()>,
    ) {
        self.by_slot(prefix, from, &mut |key, _| visit(&key[APP_BYTES..]));
    }

    fn by_key(&self, after: Bound<&[u8]>, scope: Scope, visit: &mut Visit<'_>) {
        let prefix = table_key(self.app, b"");
        self.note_scan(&prefix);
        let start = match after.map(|key| table_key(self.app, key)) {
            Bound::Unbounded => Bound::Included(prefix.clone()),
            bounded => bounded,
        };
        self.table.scan(start.as_ref().map(|key| &key[..]), &mut |key, record| match key
            .starts_with(&prefix)
        {
            true => self.pass(key, record, scope, visit),
            false => ControlFlow::Break(()),
        });
    }

    fn by_slot(&self, prefix: &[u8], from: u64, visit: &mut Visit<'_>) {
        let prefix = table_key(self.app, prefix);
        self.note_scan(&prefix);
        self.table.scan_slots(&prefix, from, &mut |key, record| {
            self.pass(key, record, Scope::Live, visit)
        });
    }

    fn note_scan(&self, prefix: &[u8]) {
        self.effects.has_looked.set(true);
        self.effects.has_scanned.set(true);
        let is_pending = self.pending.iter().any(|entry| entry.key.starts_with(prefix));
        self.effects.has_met_pending.update(|has_met| has_met || is_pending);
    }

    /// Passes a scanned record to `visit` if it is in `scope`.
    fn pass(
        &self,
        key: &[u8],
        record: HeldRecord<'_>,
        scope: Scope,
        visit: &mut Visit<'_>,
    ) -> ControlFlow<()> {
        // A tombstone also counts as read: another replica may have missed the delete.
        if self.notes_scans {
            seen::note(&mut self.effects.seen.borrow_mut(), key, record.freshness);
        }
        if scope == Scope::All || record.is_live(self.wall) {
            visit(key, record)
        } else {
            ControlFlow::Continue(())
        }
    }

    /// Visits the records of `scan` up to the first evicted value, and abandons the handler there.
    /// The read-ahead equals the distance scanned, so a scan of n records runs about log n times.
    fn with_values(
        &self,
        scan: impl FnOnce(&mut Visit<'_>),
        mut visit: impl FnMut(&[u8], RecordRef<'_>) -> ControlFlow<()>,
    ) {
        let (mut records_ahead, mut bytes_ahead) = (READ_AHEAD_MIN, PAGE_BYTES_MAX);
        let mut missed = Vec::new();
        scan(&mut |key, held| {
            match held.cached() {
                Some(record) if missed.is_empty() => {
                    records_ahead += 1;
                    bytes_ahead += held.value_bytes();
                    return visit(&key[APP_BYTES..], record);
                }
                Some(_) => {}
                None => missed.push(Bytes::copy_from_slice(key)),
            }
            records_ahead -= 1;
            bytes_ahead = bytes_ahead.saturating_sub(held.value_bytes());
            match records_ahead.min(bytes_ahead) {
                0 => ControlFlow::Break(()),
                _ => ControlFlow::Continue(()),
            }
        });
        if !missed.is_empty() {
            self.abandon(missed);
        }
    }
}
