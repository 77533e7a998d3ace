//! The records of one partition, as an app's handler sees them during one command.
//!
//! A handler's writes are buffered, and applied only if the whole command is accepted. A command
//! that is superseded by a newer version therefore has no effect.
//!
//! A handler that reads an evicted value is abandoned: its stack is unwound, and the command runs
//! again when the value is loaded. Eviction is therefore invisible to handlers.

mod progress;
mod scan;
pub(super) mod siblings;

use std::cell::{Cell, RefCell};
use std::ops::RangeInclusive;
use std::panic::resume_unwind;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::actor::Wall;
use crate::app::seen;
use crate::backup::{era_key, gate_key};
use crate::buffers::{Budget, Claim};
use crate::codec::{Undecodable, decode, encode};
use crate::entry::Entry;
use crate::hlc::Stamp;
use crate::id::{AppId, Epoch, PartitionId};
use crate::key::Partitions;
use crate::rare::{Mark, reached};
use crate::record::{Freshness, Record, RecordRef, Version};
use crate::table::displaced::Displaced;
use crate::table::{CacheMiss, HeldRecord, Table};
use crate::watermarks::{Watermark, Watermarks};
use crate::work::{self, SHORT_STEPS_MAX, Turn};

/// A read of a larger value is a long command.
const LARGE_READ_BYTES_MIN: usize = 4 << 20;

/// What a command is allowed to do to records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Grant {
    /// Read only.
    Read,
    /// Write at this version, unless the replica holds a newer one.
    Write(Version),
    /// Write at this version. A newer version was written concurrently and is retained.
    WriteBehind(Version),
    /// Write at this version, or above the stored one. Used when one replica's records are
    /// replicated to the others.
    ExecuteAndReplicate(Version),
    /// Write directly after the stored record: under its version, and touched at this stamp or later.
    /// Used by a mixed [change](crate::change).
    Amend(Version),
}

/// The effects of a command, buffered until the command is accepted.
#[derive(Debug, Default)]
pub struct Effects {
    /// The read set, if requested; see [`seen`].
    pub seen: RefCell<BytesMut>,
    /// The writes: one record per key, in key order.
    pub writes: Vec<Entry>,
    /// The tombstones to write once all replicas have the writes.
    pub(crate) retired: Vec<Entry>,
    /// How complete the command would like the replica to be.
    pub(crate) wanted: Watermark,
    /// The newest stored version that supersedes the command's writes.
    pub superseded: Option<Version>,
    /// The latest stamp encountered.
    pub latest: Stamp,
    /// Whether a read-only command tried to write.
    pub has_overstepped: bool,
    /// Whether the command read any record, so that its effects may depend on stored data.
    pub has_looked: Cell<bool>,
    /// Whether the command scanned.
    pub(crate) has_scanned: Cell<bool>,
    /// Whether a read looked at a record for which a write is pending.
    pub(crate) has_met_pending: Cell<bool>,
    /// The latest expiry of the records that the command found expired; zero if there is none.
    pub(crate) expired: Cell<Wall>,
    /// The record of that expiry, as a read set.
    pub(crate) last_expired: RefCell<BytesMut>,
    /// Whether the command decoded a record as the wrong type.
    pub has_misread: bool,
    /// Whether the replica's partition may be merged from parts that had collected more than others.
    pub(crate) may_be_merged: bool,
    /// Whether the command is a change. A key that it finds missing is then missing at a majority.
    pub(crate) is_change: bool,
    /// Whether the command is a query: a change whose writes would be discarded.
    pub(crate) is_query: bool,
    /// Whether the command must wait until the merged partition has collected as much.
    pub(crate) is_early: bool,
    /// Whether the command's app has not asked for [eras](Records::era).
    pub(crate) lacks_eras: bool,
    /// Whether the command runs as a hint, on a node without the partition's records.
    pub(crate) is_hint: bool,
    /// See [`Records::use_reserve`].
    pub(crate) uses_reserve: bool,
    /// The evicted values that caused the handler to be abandoned.
    pub(crate) miss: RefCell<Option<CacheMiss>>,
    /// See [`Records::charge`].
    pub(crate) steps: Cell<u64>,
    is_waived: bool,
    pub(crate) turn: Arc<Turn>,
    pub(crate) buffers: Arc<Budget>,
    scratch: Vec<u8>,
}

impl Effects {
    /// Clears all effects and keeps the capacity.
    pub fn clear(&mut self) {
        self.seen.get_mut().clear();
        self.writes.clear();
        self.retired.clear();
        self.wanted = Watermark::NONE;
        self.superseded = None;
        self.latest = Stamp::ZERO;
        self.has_overstepped = false;
        self.has_looked.set(false);
        self.has_scanned.set(false);
        self.has_met_pending.set(false);
        if self.expired.take() != Wall(0) {
            self.last_expired.get_mut().clear();
        }
        self.has_misread = false;
        self.is_early = false;
        self.uses_reserve = false;
        self.steps.set(0);
        self.is_waived = false;
    }

    /// Removes and returns the read set.
    pub fn take_seen(&mut self) -> Bytes {
        self.seen.get_mut().split().freeze()
    }

    /// Removes and returns the read set of the record whose expiry the command relies on, if any.
    pub(crate) fn take_expired(&mut self) -> Option<Bytes> {
        (self.expired.get() != Wall(0)).then(|| self.last_expired.get_mut().split().freeze())
    }
}

/// The records of one app in one partition, lent to a handler for one command.
pub struct Records<'a> {
    pub(crate) table: &'a dyn Table,
    pub(crate) effects: &'a mut Effects,
    pub(crate) app: AppId,
    pub(crate) grant: Grant,
    pub(crate) wants_seen: bool,
    /// Whether scanned records are added to the read set.
    pub(crate) notes_scans: bool,
    pub(crate) wall: Wall,
    pub(crate) epoch: Epoch,
    pub(crate) ring_epoch: Epoch,
    pub(crate) partition: (PartitionId, Partitions),
    /// How often the number of partitions has changed.
    pub(crate) partitioning: u32,
    pub(crate) marks: &'a Watermarks,
    /// Writes that are not in the table yet, in key order. A change sees those of the commands before
    /// it in its batch. A read only notes that it has met one of an undecided batch, and a plain write sees
    /// that batch only where it deletes.
    pub(crate) pending: &'a [Entry],
    pub(crate) displaced: &'a Displaced,
}

impl Records<'_> {
    /// The live value under `key`.
    pub fn get(&mut self, key: impl AsRef<[u8]>) -> Option<&[u8]> {
        let wall = self.wall;
        self.record(key).and_then(|record| record.live(wall))
    }

    /// The live value under `key`, decoded; `None` when there is none.
    ///
    /// If the value is not a `T`, the command fails with
    /// [`Failure::UnreadableRecord`](crate::failure::Failure::UnreadableRecord) and its writes are
    /// discarded. Otherwise the app could treat the value as absent and overwrite it.
    /// [`Records::read_as`] lets the app decide.
    pub fn get_as<T: DeserializeOwned>(&mut self, key: impl AsRef<[u8]>) -> Option<T> {
        let read = self.read_as(key);
        self.effects.has_misread |= read.is_err();
        read.unwrap_or_default()
    }

    /// The live value under `key`, decoded; `None` when there is none.
    ///
    /// # Errors
    /// [`Undecodable`] when the value is not a `T`, for example because an earlier version of the
    /// app wrote it.
    pub fn read_as<T: DeserializeOwned>(
        &mut self,
        key: impl AsRef<[u8]>,
    ) -> Result<Option<T>, Undecodable> {
        self.get(key).map(decode).transpose()
    }

    /// The record under `key`, be it live, expired or a tombstone. The last two are collected after
    /// a while.
    pub fn record(&mut self, key: impl AsRef<[u8]>) -> Option<RecordRef<'_>> {
        self.effects.has_looked.set(true);
        self.select(key.as_ref());
        let cached = self.selected()?.cached();
        let bytes = cached.and_then(|it| it.value).map_or(0, <[u8]>::len);
        if bytes > LARGE_READ_BYTES_MIN && (self.grant == Grant::Read || self.effects.is_query) {
            self.admit_large_read(bytes);
        }
        cached.or_else(|| self.abandon(vec![Bytes::copy_from_slice(&self.effects.scratch)]))
    }

    /// The freshness of the record under `key`, and whether it has a value, expired or not. It loads no
    /// value, and a change does not wait for clocks because of it.
    pub fn freshness(&mut self, key: impl AsRef<[u8]>) -> Option<(Freshness, bool)> {
        self.effects.has_looked.set(true);
        self.select(key.as_ref());
        let expired = self.effects.expired.get();
        let held = self.selected().map(|held| (held.freshness, held.value.is_some()));
        self.effects.expired.set(expired);
        held
    }

    /// Whether any value of this partition is on disk only. If not, there is nothing to [prefetch](Records::prefetch).
    #[must_use]
    pub fn has_evicted_values(&self) -> bool {
        self.table.stats().evicted_bytes > 0
    }

    /// If the value under `key` is evicted, has those under `others` loaded with it. Otherwise a handler that
    /// reads them one by one runs again for each. `others` is not looked at unless it is needed.
    pub fn prefetch(&mut self, key: &[u8], others: impl IntoIterator<Item: AsRef<[u8]>>) {
        let evicted = |key: &[u8]| {
            let key = table_key(self.app, key);
            self.table.get(&key).is_some_and(|held| held.cached().is_none()).then_some(key)
        };
        if self.has_evicted_values()
            && let Some(first) = evicted(key)
        {
            let others = others.into_iter().filter(|it| it.as_ref() != key);
            self.abandon(
                [first].into_iter().chain(others.filter_map(|it| evicted(it.as_ref()))).collect(),
            );
        }
    }

    /// Lets this command write although memory is short or a quota is used up, while the node has a reserve.
    ///
    /// It is for commands that must add a little before much can be freed, such as taking a job off a queue.
    pub fn use_reserve(&mut self) {
        self.effects.uses_reserve = true;
    }

    /// Counts [work](crate::work), and unwinds the handler if that is too much.
    #[doc(hidden)]
    #[inline]
    pub fn charge(&self, steps: u64) {
        self.effects.steps.update(|before| before.saturating_add(steps));
        if self.effects.steps.get() > SHORT_STEPS_MAX && !self.effects.is_waived {
            self.effects.turn.review(self.effects.steps.get());
        }
    }

    /// Lifts the limit on [work](crate::work), for a command that bounds its own and that its sender cannot split.
    #[doc(hidden)]
    pub fn waive_steps(&mut self) {
        self.effects.is_waived = true;
    }

    /// Unwinds a read before it copies a value, if its turn is full or its reply would find no room.
    #[cold]
    fn admit_large_read(&self, bytes: usize) {
        if self.effects.buffers.share().resize(bytes, Claim::Result).is_err() {
            work::give_way();
        }
        self.charge(SHORT_STEPS_MAX + 1);
    }

    /// The steps so far and their limit, for an interpreter that counts its own.
    #[doc(hidden)]
    #[inline]
    #[must_use]
    pub fn steps(&self) -> (&Cell<u64>, u64) {
        (&self.effects.steps, self.effects.turn.steps_max())
    }

    /// Writes `value` under `key`, with no expiry.
    pub fn put(&mut self, key: impl AsRef<[u8]>, value: impl Into<Bytes>) {
        self.write(key.as_ref(), Some(value.into()), None);
    }

    /// Writes `value` under `key` until `expires`, or for ever when that is `None`.
    pub fn put_until(
        &mut self,
        key: impl AsRef<[u8]>,
        value: impl Into<Bytes>,
        expires: Option<Wall>,
    ) {
        self.write(key.as_ref(), Some(value.into()), expires);
    }

    /// Writes `value`, encoded, under `key`.
    pub fn put_as<T: Serialize>(&mut self, key: impl AsRef<[u8]>, value: &T) {
        self.write(key.as_ref(), Some(encode(value)), None);
    }

    /// Writes `value`, encoded, under `key` until `expires`, or for ever when that is `None`.
    ///
    /// A command that runs at every replica should carry the time, because replica clocks differ.
    pub fn put_as_until<T: Serialize>(
        &mut self,
        key: impl AsRef<[u8]>,
        value: &T,
        expires: Option<Wall>,
    ) {
        self.write(key.as_ref(), Some(encode(value)), expires);
    }

    /// Deletes `key`. Returns whether it had a live value.
    ///
    /// A node that takes the command as a [hint](crate::app::App::is_sloppy) knows only the values
    /// of other hints, so the writes of a sloppy command must not depend on the result.
    pub fn delete(&mut self, key: impl AsRef<[u8]>) -> bool {
        self.effects.has_looked.update(|has_looked| has_looked || !self.effects.is_hint);
        self.select(key.as_ref());
        let held = self.before_this_write().or_else(|| self.selected());
        let mut was_live = held.is_some_and(|record| record.is_live(self.wall));
        let scratch = &self.effects.scratch;
        let find = |entries: &[Entry]| entries.binary_search_by(|entry| entry.key[..].cmp(scratch));
        if let Ok(at) = find(self.pending)
            && find(&self.effects.writes).is_err()
            && let entry = &self.pending[at]
            && self.may_be_decided(entry)
        {
            was_live = HeldRecord::from(entry.record.view()).is_live(self.wall);
            if self.wants_seen {
                seen::note(&mut self.effects.seen.borrow_mut(), scratch, entry.record.freshness);
            }
        }
        self.write(key.as_ref(), None, None);
        was_live
    }

    /// Writes an empty value that expires `at`, or its tombstone at once if this command's stamp is later. That saves the
    /// sweep. [`Records::freshness`] has the expiry until [`Records::collected_to`] is past it.
    pub fn expire(&mut self, key: impl AsRef<[u8]>, at: Wall) {
        // A tombstone takes the fence along, and with it the stamps of later writes.
        let is_ahead = self.version().is_none_or(|own| own.stamp < Stamp::at(at));
        self.write(key.as_ref(), is_ahead.then(Bytes::new), Some(at));
    }

    /// The selected record before this plain delete, without its value, if a repair has brought the tombstone first.
    fn before_this_write(&self) -> Option<HeldRecord<'_>> {
        let Grant::Write(by) = self.grant else { return None };
        let Effects { writes, scratch, .. } = &*self.effects;
        let displaced = self.displaced.get(by, scratch)?;
        if self.table.get(scratch)?.freshness.version != by
            || writes.iter().any(|it| it.key == scratch[..])
        {
            return None;
        }
        if self.wants_seen {
            seen::note(&mut self.effects.seen.borrow_mut(), scratch, displaced.freshness);
        }
        Some(displaced.view().into())
    }

    /// The keys under `prefix` that an undecided change creates. No scan of this replica shows them yet. The
    /// change may be acknowledged already, so a write that deletes what it scans must delete these too.
    ///
    /// Only a plain write that is [reconciled by the app](crate::app::Plan::reconciled_by_app) finds any.
    #[must_use]
    pub fn undecided_keys(&self, prefix: &[u8]) -> Vec<Vec<u8>> {
        let prefix = table_key(self.app, prefix);
        let is_new = |entry: &&Entry| {
            entry.key.starts_with(&prefix)
                && HeldRecord::from(entry.record.view()).is_live(self.wall)
                && self.table.get(&entry.key).is_none_or(|held| !held.is_live(self.wall))
                && self.may_be_decided(entry)
        };
        let new = self.pending.iter().filter(is_new);
        new.map(|entry| entry.key[size_of::<AppId>()..].to_vec()).collect()
    }

    /// Whether this is a plain write, and a majority may have accepted the `pending` record in place of the table's.
    fn may_be_decided(&self, pending: &Entry) -> bool {
        matches!(self.grant, Grant::Write(_))
            && self.table.get(&pending.key).is_none_or(|it| it.freshness < pending.record.freshness)
    }

    /// Changes the expiry of the value under `key` if it is still at `version`. A later write is
    /// unaffected.
    ///
    /// `value` is that version's value, for a replica that does not hold it yet.
    pub fn touch(
        &mut self,
        key: impl AsRef<[u8]>,
        version: Version,
        value: impl Into<Bytes>,
        expires: Option<Wall>,
    ) {
        self.select(key.as_ref());
        let held = self.selected().map_or(Freshness::NONE, |record| record.freshness);
        let until = expiry(expires);
        // Two nodes may touch with the same stamp, and [`Freshness`] then prefers the longer
        // expiry. The shorter expiry may be the later touch, so it gets a higher stamp.
        let is_touched_since =
            |stamp| held.version == version && (held.touched, held.expires) > (stamp, until);
        let collected = match self.grant {
            Grant::ExecuteAndReplicate(_) => self.marks.collected,
            Grant::Read | Grant::Write(_) | Grant::WriteBehind(_) | Grant::Amend(_) => {
                self.marks.lag.limit(self.marks.collected)
            }
        };
        let is_obsolete = held == Freshness::NONE && collected.is_above(version);
        let is_in_doubt = held == Freshness::NONE && self.marks.fence.is_above(version);
        // The other replicas of a led write may lack the later one, and must still get the touch.
        let is_replaced = held.version > version && !matches!(self.grant, Grant::WriteBehind(_));
        let fence = self.marks.fence.version();
        let touched = match self.grant {
            Grant::Read => return self.overstep(),
            _ if crate::planted!("touch-revives", is_obsolete, false) => return,
            _ if is_in_doubt && self.effects.may_be_merged => {
                self.effects.is_early |= !self.effects.is_change;
                return;
            }
            _ if crate::planted!("touch-undoes-a-write", is_replaced, false) => return,
            Grant::Write(by) if is_touched_since(by.stamp) => {
                return self.meet(Version { stamp: held.touched, ..by });
            }
            Grant::Write(by) | Grant::WriteBehind(by) if by.stamp < fence.stamp => {
                return self.meet(Version { epoch: by.epoch, ..fence });
            }
            Grant::ExecuteAndReplicate(by) | Grant::Amend(by) if held.version == version => {
                let freshness = self.after(held, true, by.stamp, until);
                let record = Record { freshness, value: Some(value.into()) };
                let entry = Entry { key: table_key(self.app, key.as_ref()), record };
                return self.gather(entry, freshness.touched);
            }
            Grant::Write(by)
            | Grant::WriteBehind(by)
            | Grant::ExecuteAndReplicate(by)
            | Grant::Amend(by) => by.stamp,
        };
        let version = crate::planted!(
            "touch-undoes-a-write",
            version,
            Version { stamp: touched, ..version.max(held.version) }
        );
        let freshness = Freshness { version, touched, expires: until };
        let record = Record { freshness, value: Some(value.into()) };
        self.gather(Entry { key: table_key(self.app, key.as_ref()), record }, touched);
    }

    /// Forgets all that this command has written so far.
    pub fn discard_writes(&mut self) {
        self.effects.writes.clear();
        self.effects.retired.clear();
    }

    /// The keys that this command has written or deleted so far, in order. A scan does not see these writes.
    pub fn written_keys(&self) -> impl Iterator<Item = &[u8]> {
        self.effects.writes.iter().map(|entry| &entry.key[size_of::<AppId>()..])
    }

    /// Whether `peer-ring restore` is loading this app's records, or was interrupted while it did.
    ///
    /// This is true in all partitions before the first record is deleted or loaded, and in each until the last is. An app
    /// whose records must agree with each other refuses its commands meanwhile.
    pub fn is_restoring(&mut self) -> bool {
        let gate = gate_key(self.app, *self.positions().start());
        self.select_table_key(&gate);
        self.selected().is_some_and(|held| held.value.is_some())
    }

    /// A number that each restore of this app and each change of partitions replaces with a new one. It is zero before the
    /// first.
    ///
    /// What a service has read after some partition had begun this era still holds. What it has read before may not. All
    /// partitions are in the same era, except after a restore that has given up, or a majority's loss.
    ///
    /// # Panics
    /// Without [`App::HAS_ERAS`](crate::app::App::HAS_ERAS), since a restore would go unnoticed. That fails the command.
    pub fn era(&mut self) -> u64 {
        assert!(!self.effects.lacks_eras, "`Records::era` needs `App::HAS_ERAS`");
        let key = era_key(self.app, *self.positions().start());
        self.select_table_key(&key);
        let stored = self.selected().map(|held| {
            held.cached().unwrap_or_else(|| self.abandon(vec![Bytes::copy_from_slice(&key)]))
        });
        let stored = stored.and_then(|it| decode::<(u32, u64)>(it.value?).ok());
        let counts = |it: &(u32, u64)| it.0 == self.partitioning;
        stored.filter(counts).map_or(self.partitioning.into(), |it| it.1)
    }

    fn select_table_key(&mut self, key: &[u8]) {
        self.effects.has_looked.set(true);
        self.effects.scratch.clear();
        self.effects.scratch.extend_from_slice(key);
    }

    /// Whether this is a change in a namespace that is not agreed. Its scans may miss plain writes.
    #[must_use]
    pub fn is_beside_plain_writes(&self) -> bool {
        matches!(self.grant, Grant::Amend(_))
    }

    /// Whether the number of partitions has never changed.
    #[must_use]
    pub fn has_founding_partitions(&self) -> bool {
        !self.effects.may_be_merged
    }

    /// The version of this command's writes, or of its latest write so far. Those of the changes in
    /// one partition only grow, so a change may use it as a fencing token.
    #[must_use]
    pub fn version(&self) -> Option<Version> {
        match self.grant {
            Grant::Read => None,
            Grant::Write(by) | Grant::WriteBehind(by) => Some(by),
            Grant::ExecuteAndReplicate(by) | Grant::Amend(by) => {
                Some(Version { stamp: by.stamp.max(self.effects.latest), ..by })
            }
        }
    }

    /// This replica's wall clock. Use it for results that are not replicated, such as a remaining
    /// time to live.
    #[must_use]
    pub fn wall(&self) -> Wall {
        self.wall
    }

    /// Whether [`Records::wall`] has reached `at`. If so, a change waits until a majority's clocks have too, as it does
    /// for an expired record.
    #[must_use]
    pub fn has_reached(&self, at: Wall) -> bool {
        // The earliest expiry stands for an immediate one, on which all clocks agree.
        if (2..=self.wall.0).contains(&at.0) {
            self.effects.expired.update(|latest| latest.max(at));
        }
        at <= self.wall
    }

    /// The ring epoch under which this command runs.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// The [positions](crate::key::Key::position) of this partition. Its caller may know another
    /// number of partitions.
    #[must_use]
    pub fn positions(&self) -> RangeInclusive<u64> {
        self.partition.1.positions(self.partition.0)
    }

    /// Unwinds the handler because it needs the evicted values under these table keys.
    fn abandon(&self, keys: Vec<Bytes>) -> ! {
        self.effects.miss.replace(Some(CacheMiss(keys)));
        resume_unwind(Box::new(()))
    }

    /// Makes the table key of `key`, for [`Records::selected`].
    fn select(&mut self, key: &[u8]) {
        let scratch = &mut self.effects.scratch;
        scratch.clear();
        scratch.extend_from_slice(&self.app.0.to_be_bytes());
        scratch.extend_from_slice(key);
    }

    fn selected(&self) -> Option<HeldRecord<'_>> {
        let Effects { writes, scratch, .. } = &*self.effects;
        if let Ok(at) = writes.binary_search_by(|entry| entry.key[..].cmp(scratch)) {
            return Some(writes[at].record.view().into());
        }
        if let Ok(at) = self.pending.binary_search_by(|entry| entry.key[..].cmp(scratch)) {
            if !matches!(self.grant, Grant::Read | Grant::Write(_)) {
                return Some(self.note_expiry(self.pending[at].record.view().into()));
            }
            self.effects.has_met_pending.set(true);
        }
        let held = self.table.read(scratch);
        let held =
            crate::planted!("tombstone-is-nothing", held, held.filter(|it| it.value.is_some()));
        if self.wants_seen {
            let freshness = held.map_or(Freshness::NONE, |record| record.freshness);
            seen::note(&mut self.effects.seen.borrow_mut(), scratch, freshness);
        }
        held.map(|held| self.note_expiry(held))
    }

    fn note_expiry<'r>(&self, held: HeldRecord<'r>) -> HeldRecord<'r> {
        let Effects { expired, last_expired, scratch, .. } = &*self.effects;
        // The earliest expiry stands for an immediate one, on which all clocks agree.
        if held.freshness.expires > expired.get().0.max(1) && !held.is_live(self.wall) {
            expired.set(Wall(held.freshness.expires));
            let mut list = last_expired.borrow_mut();
            list.clear();
            seen::note(&mut list, scratch, held.freshness);
        }
        held
    }

    /// The freshness that stands directly after `held`, and before every later plain write.
    fn after(&self, held: Freshness, has_value: bool, stamp: Stamp, expires: u64) -> Freshness {
        let fence = self.marks.fence.version();
        // Other owners may have collected such a record, and would ignore its version.
        let may_be_gone = !has_value || held.expiry().is_some_and(|at| Stamp::at(at) < fence.stamp);
        let version = if may_be_gone { held.version.max(fence) } else { held.version };
        Freshness { version, touched: stamp.max(held.touched.next()), expires }
    }

    fn amend(&mut self, key: &[u8], value: Option<Bytes>, expires: Option<Wall>, by: Version) {
        self.select(key);
        let held = self.selected().map(|held| (held.freshness, held.value.is_some()));
        let (held, has_value) = held.unwrap_or_default();
        let freshness = self.after(held, has_value, by.stamp, expiry(expires));
        let entry = Entry { key: table_key(self.app, key), record: Record { freshness, value } };
        self.gather(entry, freshness.touched);
    }

    fn write(&mut self, key: &[u8], value: Option<Bytes>, expires: Option<Wall>) {
        if let Grant::Amend(by) = self.grant {
            return self.amend(key, value, expires, by);
        }
        let key = table_key(self.app, key);
        let held = self.rival_of_write(&key);
        let fence = self.marks.fence.version();
        let version = match self.grant {
            Grant::Read => return self.overstep(),
            Grant::Write(by) if is_newer(held, by) => return self.meet(held),
            Grant::Write(by) | Grant::WriteBehind(by)
                if held < by && crate::planted!("fence-is-ignored", by < fence, false) =>
            {
                reached(Mark::WriteFenced);
                return self.meet(fence);
            }
            Grant::ExecuteAndReplicate(by) if (held.epoch, held.stamp) >= (by.epoch, by.stamp) => {
                reached(Mark::LeadPastHeld);
                Version { epoch: held.epoch, stamp: held.stamp.next(), ..by }
            }
            Grant::Write(by)
            | Grant::WriteBehind(by)
            | Grant::ExecuteAndReplicate(by)
            | Grant::Amend(by) => by,
        };
        let freshness = Freshness { version, touched: Stamp::ZERO, expires: expiry(expires) };
        self.gather(Entry { key, record: Record { freshness, value } }, version.stamp);
    }

    /// The version under a table key. It may be given as none if this command's version is clearly later.
    fn rival_of_write(&self, key: &[u8]) -> Version {
        if let Grant::Write(by) | Grant::WriteBehind(by) | Grant::ExecuteAndReplicate(by) =
            self.grant
            && self.table.is_all_before(by)
        {
            return Version::NONE;
        }
        self.table.get(key).map_or(Version::NONE, |held| held.freshness.version)
    }

    fn gather(&mut self, entry: Entry, stamp: Stamp) {
        self.effects.latest = self.effects.latest.max(stamp);
        entry.put_into(&mut self.effects.writes);
    }

    fn overstep(&mut self) {
        self.effects.has_overstepped = true;
    }

    fn meet(&mut self, newer: Version) {
        let known = self.effects.superseded.unwrap_or_default();
        self.effects.superseded = Some(known.max(newer));
        self.effects.latest = self.effects.latest.max(newer.stamp);
    }
}

/// Converts an app's key to its key in the partition's table.
#[must_use]
pub fn table_key(app: AppId, key: &[u8]) -> Bytes {
    let mut whole = Vec::with_capacity(size_of::<AppId>() + key.len());
    whole.extend_from_slice(&app.0.to_be_bytes());
    whole.extend_from_slice(key);
    whole.into_boxed_slice().into()
}

/// Encodes an expiry for a record; zero means never.
fn expiry(expires: Option<Wall>) -> u64 {
    expires.map_or(0, |wall| wall.0.max(1))
}

fn is_newer(held: Version, stamp: Version) -> bool {
    crate::planted!(
        "ties-by-arrival",
        held > stamp,
        (held.epoch, held.stamp) > (stamp.epoch, stamp.stamp)
    )
}

#[cfg(test)]
mod tests;
