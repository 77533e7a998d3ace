//! Changes to a replica's table, tracked for persistence if that is on.

use bytes::Bytes;

use crate::actor::Wall;
use crate::change::Register;
use crate::entry::Entry;
use crate::hlc::Stamp;
use crate::id::Epoch;
use crate::provenance::Checkpoint;
use crate::rare::{Mark, reached};
use crate::record::{Freshness, Record, RecordRef, stamp_of};
use crate::refusal::Refusal;
use crate::replica::accept::Acceptor;
use crate::replica::{BUFFERED_RECORDS_MAX, ReplicaMetadata, ReplicaStore, imaged_key, replaces};
use crate::storage::{Change, PersistedPlace};
use crate::watermarks::{Watermark, Watermarks};

impl ReplicaStore {
    /// Starts tracking changes for [`ReplicaStore::take_changes`].
    pub fn note_changes(&mut self) {
        self.changes = Some(Vec::new());
    }

    /// Notes that its shard evicts values, and can read them from the disk.
    pub fn note_eviction(&mut self) {
        self.checkpointer.evicts = true;
    }

    /// Restores the persisted place, before the first ring arrives.
    pub fn restore(&mut self, place: PersistedPlace) {
        self.place.restore(place);
        self.persisted = place;
    }

    /// Loads a persisted record.
    pub fn load(&mut self, key: &[u8], record: RecordRef<'_>) {
        if key == Watermarks::KEY {
            self.take_state(record.value.and_then(ReplicaMetadata::decode).unwrap_or_default());
            self.acceptor.registers.0.iter_mut().for_each(Register::restart);
            self.review_doubt();
        } else if imaged_key(key).is_some() {
            self.checkpointer.keep(key, record.into());
        } else {
            self.see(record);
            self.table.put(key, record);
        }
    }

    /// Evicts values; see [`Table::evict`](crate::replica::Table::evict).
    pub fn evict(&mut self, bytes: u64, is_pinned: &dyn Fn(&[u8]) -> bool) -> bool {
        self.table.evict(bytes, is_pinned)
    }

    /// Takes an evicted value back from the disk, unless the key was written or dropped meanwhile.
    pub fn reload(&mut self, key: &[u8], record: RecordRef<'_>) {
        let is_wanted = self
            .table
            .get(key)
            .is_some_and(|held| held.cached().is_none() && held.freshness == record.freshness);
        if crate::planted!("loaded-replaces-newer", is_wanted, true) {
            self.table.put(key, record);
        } else {
            reached(Mark::LoadOutdated);
        }
    }

    /// Moves the changes since the last call to `into`. Returns whether they must be synced: other
    /// owners remove tombstones when they learn of this replica's watermarks.
    pub fn take_changes(&mut self, into: &mut Vec<Change>) -> bool {
        if self.acceptor.is_dirty {
            self.note_marks_and_registers();
        }
        let Some(changes) = &mut self.changes else {
            return false;
        };
        into.append(changes);
        changes.shrink_to(BUFFERED_RECORDS_MAX);
        let place = self.place.persisted();
        if place != self.persisted {
            self.persisted = place;
            into.push(Change::Place(self.partition, place));
        }
        std::mem::take(&mut self.collector.is_unsynced)
    }

    /// Tracks the record under [`Watermarks::KEY`].
    pub(super) fn note_marks_and_registers(&mut self) {
        self.acceptor.is_dirty = false;
        if self.changes.is_some() {
            let (marks, provenance) = (self.collector.marks, self.provenance_to_persist());
            let value = self.acceptor.registers.encode(marks.encode().into(), provenance);
            let record = Record { freshness: Freshness::NONE, value: Some(value.into()) };
            self.note(|| Entry { key: Bytes::from_static(Watermarks::KEY), record });
        }
    }

    /// Removes a record, and leaves no tombstone.
    pub(super) fn remove(&mut self, key: Bytes) {
        if !self.checkpointer.is_whole() {
            self.preserve(&key, None);
        }
        self.table.remove(&key);
        if let Some(changes) = &mut self.changes {
            changes.push(Change::Removed { partition: self.partition, key });
        }
    }

    pub(super) fn clear(&mut self) {
        self.forget_past();
        self.hints.since = None;
        self.set_checkpoint(Checkpoint::Whole);
        self.checkpointer.newest = Stamp::ZERO;
        self.checkpointer.provenance.checked_fence = Watermark::NONE;
        self.acceptor = Acceptor::default();
        self.acceptor.is_dirty = self.checkpointer.provenance.generation != Epoch::NONE;
        let partition = self.partition;
        match &mut self.changes {
            Some(changes) if self.is_shelved => {
                let keys =
                    self.table.drain().into_iter().map(|it| Bytes::copy_from_slice(it.key()));
                changes.extend(keys.map(|key| Change::Removed { partition, key }));
                self.note_marks_and_registers();
            }
            changes => {
                self.table.clear();
                changes.iter_mut().for_each(|it| it.push(Change::Cleared(partition)));
            }
        }
    }

    /// Merges `records` that another replica has, whichever batches they are of.
    pub(super) fn repair(
        &mut self,
        records: &[Entry],
        obsolete: Watermark,
    ) -> Result<usize, Refusal> {
        check_credible(records)?;
        self.note_repair(records);
        self.note_displaced(records);
        Ok(self.store_fresher(records, obsolete))
    }

    /// As [`Self::store_fresher`], but stores nothing if any record is not credible.
    pub(super) fn merge(
        &mut self,
        records: &[Entry],
        obsolete: Watermark,
    ) -> Result<usize, Refusal> {
        check_credible(records)?;
        Ok(self.store_fresher(records, obsolete))
    }

    /// Stores the credible `records` that are fresher than the table's, and returns their number.
    /// A record below `obsolete` is stored only in place of another one.
    pub(super) fn store_fresher(&mut self, records: &[Entry], obsolete: Watermark) -> usize {
        let mut news = 0;
        for entry in records {
            let freshness = entry.record.freshness;
            if self.is_below(&entry.key, freshness, obsolete)
                && self.table.get(&entry.key).is_none()
            {
                reached(Mark::ObsoleteIgnored);
                continue;
            }
            if !self.checkpointer.is_whole() {
                self.preserve(&entry.key, Some(freshness));
            }
            if !self.table.put_if(&entry.key, entry.record.view(), replaces) {
                reached(Mark::OlderIgnored);
                if crate::planted!("older-on-the-disk") {
                    self.note(|| entry.clone());
                }
                continue;
            }
            if entry.record.value.is_none() && self.is_collected(&entry.key, freshness) {
                self.collect(entry.key.clone());
                continue;
            }
            news += 1;
            self.see(entry.record.view());
            self.note(|| entry.clone());
        }
        news
    }

    /// Notes a record that is put into the table.
    #[inline]
    fn see(&mut self, record: RecordRef<'_>) {
        self.collector.see(record);
        if record.value.is_none() && record.freshness.expires > 1 {
            // Another replica has swept it.
            self.swept_until = self.swept_until.min(Wall(record.freshness.expires - 1));
        }
        self.checkpointer.newest = self.checkpointer.newest.max(stamp_of(record.freshness));
    }

    /// Tracks a changed record.
    pub(super) fn note(&mut self, entry: impl FnOnce() -> Entry) {
        if let Some(changes) = &mut self.changes {
            let (partition, Entry { key, record }) = (self.partition, entry());
            changes.push(Change::Record { partition, key, record });
        }
    }
}

/// Refuses records that no correct node writes.
pub(super) fn check_credible(records: &[Entry]) -> Result<(), Refusal> {
    let is_of_an_app = |key: &[u8]| key != Watermarks::KEY && imaged_key(key).is_none();
    if records.iter().all(|it| it.record.freshness.is_credible() && is_of_an_app(&it.key)) {
        return Ok(());
    }
    reached(Mark::NotCredible);
    Err(Refusal::BadCommand)
}
