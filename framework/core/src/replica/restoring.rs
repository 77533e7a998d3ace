//! A proposer's steps of a [restore](crate::backup): the gate, and the records that are deleted and loaded behind it.

use std::ops::{Bound, ControlFlow};
use std::time::Duration;

use bytes::Bytes;

use crate::actor::{Now, Wall};
use crate::app::{Grant, Records, table_key};
use crate::backup::{APP, Lost, Reply, Step, era_key, gate_key, unpack};
use crate::codec::encode;
use crate::id::AppId;
use crate::record::Version;
use crate::refusal::Refusal;
use crate::replica::page::Page;
use crate::replica::{NotDone, ReplicaStore, Room};
use crate::table::page_size::{PAGE_BYTES_MAX, PAGE_RECORDS_MAX};

/// How long an ended restore is remembered against late copies of its steps, if its app has no eras.
const LATE_MAX: Duration = Duration::from_secs(60);

impl ReplicaStore {
    /// Whether the gate of any app is closed.
    pub(crate) fn is_restoring(&self) -> bool {
        let gate = |name| self.table.get(&self.gate_key(AppId::of(name)));
        self.apps.names().filter_map(gate).any(|it| it.value.is_some())
    }

    pub(super) fn gate_key(&self, app: AppId) -> [u8; 16] {
        let (partition, partitions) = self.place.partition_among();
        gate_key(app, partitions.start(partition).position())
    }

    /// Whether `app` has a live record.
    pub(super) fn has_records(&self, now: Now, app: AppId) -> bool {
        let mut has_any = false;
        self.scan_live(now, &table_key(app, b""), b"", |_| {
            has_any = true;
            ControlFlow::Break(())
        });
        has_any
    }

    /// Does a step of the restore `id`, on a complete table. Its writes are left in the effects.
    pub(super) fn restore_step(
        &mut self,
        now: Now,
        (id, app): (u64, AppId),
        version: Version,
        step: Step,
    ) -> Result<Result<Reply, Lost>, NotDone> {
        let has_eras = self.apps.get(app).ok_or(Refusal::UnknownApp)?.has_eras();
        let (partition, partitions) = self.place.partition_among();
        let start = partitions.start(partition).position();
        let (gate_key, era_key) = (gate_key(app, start), era_key(app, start));
        let (gate, era) = (self.value_under(&gate_key)?, self.value_under(&era_key)?);
        let (gate_key, era_key) = (&gate_key[size_of::<AppId>()..], &era_key[size_of::<AppId>()..]);
        let (closed, own_era) = (id.to_be_bytes(), encode(&(self.place.partitioning(), id)));
        let loading = Bytes::from([&closed[..], b"l"].concat());
        let (is_closed, is_own) =
            (gate.is_some(), gate.as_ref().is_some_and(|it| it.starts_with(&closed)));
        let mut reply = Reply::Done;
        match step {
            // A copy of a step may come after the next steps.
            Step::Close { .. } if is_own || era.as_ref() == Some(&own_era) => {}
            Step::Clear(_) if gate.as_ref() == Some(&loading) => {}
            Step::Close { replaces } if replaces || !self.has_records(now, app) => {
                self.writer(now, APP, version).put(gate_key, closed.to_vec());
            }
            Step::Survey | Step::Close { .. } => {
                let has_records = self.has_records(now, app);
                reply = Reply::Found { has_records, is_closed };
            }
            Step::Open if !is_closed => {}
            _ if !is_own => return Ok(Err(Lost::Gate)),
            Step::Open => {
                let mut records = self.writer(now, APP, version);
                records.delete(gate_key);
                records.put_until(era_key, own_era, (!has_eras).then(|| now.wall.after(LATE_MAX)));
            }
            Step::Clear(from) => {
                let (mut keys, mut bytes, mut next) = (Vec::new(), 0, None);
                self.scan_live(now, &table_key(app, b""), &from, |key| {
                    if keys.len() == PAGE_RECORDS_MAX || bytes >= PAGE_BYTES_MAX {
                        next = Some(Bytes::copy_from_slice(&key[size_of::<AppId>()..]));
                        return ControlFlow::Break(());
                    }
                    bytes += key.len();
                    keys.push(Bytes::copy_from_slice(key));
                    ControlFlow::Continue(())
                });
                let mut records = self.writer(now, app, version);
                keys.iter().for_each(|key| _ = records.delete(&key[size_of::<AppId>()..]));
                reply = Reply::Page { records: Bytes::new(), next };
            }
            Step::Load(packed) => {
                if gate.as_ref() != Some(&loading) {
                    self.writer(now, APP, version).put(gate_key, loading);
                }
                let mut records = self.writer(now, app, version);
                for record in unpack(&packed).ok_or(Refusal::BadCommand)? {
                    let expires = Some(Wall(record.expires)).filter(|at| at.0 != 0);
                    records.put_until(record.key, Bytes::copy_from_slice(record.value), expires);
                }
                if self.writes_what_cannot_travel() {
                    return Err(Refusal::BadCommand.into());
                }
                self.check_room(&self.effects.writes, Room::Free)?;
            }
        }
        // Its own fields may be a cache of the records before.
        self.apps.renew(app, &self.spare_apps);
        Ok(Ok(reply))
    }

    fn value_under(&self, table_key: &[u8]) -> Result<Option<Bytes>, NotDone> {
        let keys = [Bytes::copy_from_slice(table_key)].into_iter();
        let records = Page::of(self.table.as_ref(), keys).into_records()?;
        Ok(records.into_iter().find_map(|it| it.record.value))
    }

    /// Visits the table keys of the live records under `prefix`, from that prefix and `from` on.
    fn scan_live(
        &self,
        now: Now,
        prefix: &[u8],
        from: &[u8],
        mut visit: impl FnMut(&[u8]) -> ControlFlow<()>,
    ) {
        self.table.scan(Bound::Included(&[prefix, from].concat()), &mut |key, held| match () {
            () if !key.starts_with(prefix) => ControlFlow::Break(()),
            () if held.is_live(now.wall) => visit(key),
            () => ControlFlow::Continue(()),
        });
    }

    /// The records of `app`, for the first change of a batch that writes.
    fn writer(&mut self, now: Now, app: AppId, version: Version) -> Records<'_> {
        self.effects.is_hint = false;
        Records {
            table: self.table.as_ref(),
            effects: &mut self.effects,
            app,
            grant: Grant::ExecuteAndReplicate(version),
            wants_seen: false,
            notes_scans: false,
            wall: now.wall,
            epoch: self.place.layout_epoch(),
            ring_epoch: self.place.ring_epoch(),
            partition: self.place.partition_among(),
            partitioning: self.place.partitioning(),
            marks: &self.collector.marks,
            pending: &[],
            displaced: &self.displaced,
        }
    }
}
