//! The records of one partition, as an app's handler sees them during one command.
//!
//! What a handler writes is gathered first and kept only when the whole command may stand, so a
//! command that met something newer leaves no trace.
//!
//! A handler that reads an evicted value is abandoned: its stack is unwound, and the command runs again
//! when the value is loaded. So it never sees anything but what is there.

mod scan;

use std::cell::{Cell, RefCell};
use std::panic::resume_unwind;

use bytes::{BufMut, Bytes, BytesMut};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::actor::Wall;
use crate::app::{Undecodable, decode, encode, seen};
use crate::hlc::Stamp;
use crate::id::{AppId, Epoch};
use crate::peer::Entry;
use crate::rare::{Mark, reached};
use crate::record::{Freshness, Record, RecordRef, Version};
use crate::replica::{CacheMiss, HeldRecord, Table};

/// What a command is allowed to do to records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Grant {
    /// Read only.
    Read,
    /// Write at this version, unless the replica holds something newer.
    Write(Version),
    /// Write at this version; what is newer was written meanwhile, and stands.
    WriteBehind(Version),
    /// Write at this version or past what is held: where one replica's records go to the others.
    ExecuteAndReplicate(Version),
}

/// What a command did, kept apart until it is known that it may stand.
#[derive(Debug, Default)]
pub struct Effects {
    /// What it read, if that was asked for; see [`seen`].
    pub seen: RefCell<BytesMut>,
    /// What it wrote: one record for each key, in the order of the keys.
    pub writes: Vec<Entry>,
    /// The newest version it met that forbids its writes.
    pub superseded: Option<Version>,
    /// The latest stamp it met.
    pub latest: Stamp,
    /// Whether it tried to write although it may only read.
    pub has_overstepped: bool,
    /// Whether it looked at any record, so that what it did may depend on what is held.
    pub has_looked: Cell<bool>,
    /// Whether it took a record for another type than the record is of.
    pub has_misread: bool,
    /// The evicted values for which it was abandoned.
    pub(crate) miss: RefCell<Option<CacheMiss>>,
    scratch: Vec<u8>,
}

impl Effects {
    /// Forgets everything and keeps the room.
    pub fn clear(&mut self) {
        self.seen.get_mut().clear();
        self.writes.clear();
        self.superseded = None;
        self.latest = Stamp::ZERO;
        self.has_overstepped = false;
        self.has_looked.set(false);
        self.has_misread = false;
    }

    /// Takes what it read out.
    pub fn take_seen(&mut self) -> Bytes {
        self.seen.get_mut().split().freeze()
    }
}

/// The records of one app in one partition, lent to a handler for one command.
pub struct Records<'a> {
    pub(crate) table: &'a dyn Table,
    pub(crate) effects: &'a mut Effects,
    pub(crate) app: AppId,
    pub(crate) grant: Grant,
    pub(crate) wants_seen: bool,
    /// Whether what a scan visits counts as read.
    pub(crate) notes_scans: bool,
    pub(crate) wall: Wall,
    pub(crate) epoch: Epoch,
}

impl Records<'_> {
    /// The live value under `key`.
    pub fn get(&mut self, key: impl AsRef<[u8]>) -> Option<&[u8]> {
        let wall = self.wall;
        self.record(key).and_then(|record| record.live(wall))
    }

    /// The live value under `key`, decoded; `None` when there is none.
    ///
    /// When there is one that is not a `T`, the command fails with
    /// [`Failure::UnreadableRecord`](crate::failure::Failure::UnreadableRecord), and nothing that it
    /// writes is kept: else what was taken for nothing would be overwritten. [`Records::read_as`] lets
    /// the app decide.
    pub fn get_as<T: DeserializeOwned>(&mut self, key: impl AsRef<[u8]>) -> Option<T> {
        let read = self.read_as(key);
        self.effects.has_misread |= read.is_err();
        read.unwrap_or_default()
    }

    /// The live value under `key`, decoded; `None` when there is none.
    ///
    /// # Errors
    /// [`Undecodable`] when there is one that is not a `T`, such as one that an earlier version of
    /// the app wrote.
    pub fn read_as<T: DeserializeOwned>(
        &mut self,
        key: impl AsRef<[u8]>,
    ) -> Result<Option<T>, Undecodable> {
        self.get(key).map(decode).transpose()
    }

    /// The record under `key`, be it live, expired or a tombstone.
    pub fn record(&mut self, key: impl AsRef<[u8]>) -> Option<RecordRef<'_>> {
        self.effects.has_looked.set(true);
        self.select(key.as_ref());
        let cached = self.selected()?.cached();
        cached.or_else(|| self.abandon(vec![Bytes::copy_from_slice(&self.effects.scratch)]))
    }

    /// Writes `value` under `key`, for ever.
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
    /// Where a command runs at each replica, it should bring the time with it: their clocks differ.
    pub fn put_as_until<T: Serialize>(
        &mut self,
        key: impl AsRef<[u8]>,
        value: &T,
        expires: Option<Wall>,
    ) {
        self.write(key.as_ref(), Some(encode(value)), expires);
    }

    /// Deletes what is under `key`. Whether there was a live value.
    pub fn delete(&mut self, key: impl AsRef<[u8]>) -> bool {
        self.effects.has_looked.set(true);
        self.select(key.as_ref());
        let was_live = self.selected().is_some_and(|record| record.is_live(self.wall));
        self.write(key.as_ref(), None, None);
        was_live
    }

    /// Changes when the value under `key` expires, if it is still `version`: a later write is left
    /// as it is.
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
        // Two nodes may touch at the same stamp. Of these the longer expiry stays wherever both come to,
        // as in [`Freshness`]: so the shorter one, which may be the later, goes past it.
        let is_touched_since =
            |stamp| held.version == version && (held.touched, held.expires) > (stamp, until);
        let touched = match self.grant {
            Grant::Read => return self.overstep(),
            Grant::Write(_) | Grant::WriteBehind(_) | Grant::ExecuteAndReplicate(_)
                if held.version > version && !crate::planted!("touch-undoes-a-write") =>
            {
                return;
            }
            Grant::Write(by) if is_touched_since(by.stamp) => {
                return self.meet(Version { stamp: held.touched, ..by });
            }
            Grant::ExecuteAndReplicate(by) if is_touched_since(by.stamp) => held.touched.next(),
            Grant::Write(by) | Grant::WriteBehind(by) | Grant::ExecuteAndReplicate(by) => by.stamp,
        };
        let version = if crate::planted!("touch-undoes-a-write") {
            Version { stamp: touched, ..version.max(held.version) }
        } else {
            version
        };
        let freshness = Freshness { version, touched, expires: until };
        let record = Record { freshness, value: Some(value.into()) };
        self.gather(Entry { key: table_key(self.app, key.as_ref()), record }, touched);
    }

    /// The version of what this command writes, or of the latest that it has written so far.
    #[must_use]
    pub fn version(&self) -> Option<Version> {
        match self.grant {
            Grant::Read => None,
            Grant::Write(by) | Grant::WriteBehind(by) => Some(by),
            Grant::ExecuteAndReplicate(by) => {
                Some(Version { stamp: by.stamp.max(self.effects.latest), ..by })
            }
        }
    }

    /// The wall clock of this replica: for what is not replicated, such as a remaining life time.
    #[must_use]
    pub fn wall(&self) -> Wall {
        self.wall
    }

    /// The ring epoch under which this command runs.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// Ends the handler, which needs the evicted values under these table keys.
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
        let held = self.table.read(scratch);
        let held = held.filter(|it| it.value.is_some() || !crate::planted!("tombstone-is-nothing"));
        if self.wants_seen {
            let freshness = held.map_or(Freshness::NONE, |record| record.freshness);
            seen::note(&mut self.effects.seen.borrow_mut(), scratch, freshness);
        }
        held
    }

    fn write(&mut self, key: &[u8], value: Option<Bytes>, expires: Option<Wall>) {
        let key = table_key(self.app, key);
        let held = self.table.get(&key).map_or(Version::NONE, |r| r.freshness.version);
        let version = match self.grant {
            Grant::Read => return self.overstep(),
            Grant::Write(by) if is_newer(held, by) => return self.meet(held),
            Grant::ExecuteAndReplicate(by) if (held.epoch, held.stamp) >= (by.epoch, by.stamp) => {
                reached(Mark::LeadPastHeld);
                Version { epoch: held.epoch, stamp: held.stamp.next(), ..by }
            }
            Grant::Write(by) | Grant::WriteBehind(by) | Grant::ExecuteAndReplicate(by) => by,
        };
        let freshness = Freshness { version, touched: Stamp::ZERO, expires: expiry(expires) };
        self.gather(Entry { key, record: Record { freshness, value } }, version.stamp);
    }

    fn gather(&mut self, entry: Entry, stamp: Stamp) {
        self.effects.latest = self.effects.latest.max(stamp);
        let writes = &mut self.effects.writes;
        match writes.binary_search_by(|written| written.key.cmp(&entry.key)) {
            Ok(at) => writes[at] = entry,
            Err(at) => writes.insert(at, entry),
        }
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

/// The key in a partition's table of an app's own key.
#[must_use]
pub fn table_key(app: AppId, key: &[u8]) -> Bytes {
    let mut whole = BytesMut::with_capacity(4 + key.len());
    whole.put_u32(app.0);
    whole.put_slice(key);
    whole.freeze()
}

/// The number that stands for an expiry in a record, where zero means never.
fn expiry(expires: Option<Wall>) -> u64 {
    expires.map_or(0, |wall| wall.0.max(1))
}

fn is_newer(held: Version, stamp: Version) -> bool {
    if crate::planted!("ties-by-arrival") {
        (held.epoch, held.stamp) > (stamp.epoch, stamp.stamp)
    } else {
        held > stamp
    }
}

#[cfg(test)]
mod tests;
