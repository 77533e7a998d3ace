//! A proposer's steps of a [restore](crate::backup): the gate, and the records that are deleted and loaded behind it.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use crate::actor::{Now, Wall};
use crate::app::{Grant, Records, table_key};
use crate::backup::{APP, Lost, Reply, Step, gate_key, unpack};
use crate::id::AppId;
use crate::record::Version;
use crate::refusal::Refusal;
use crate::replica::page::Page;
use crate::replica::{NotDone, ReplicaStore, Room};
use crate::table::page_size::{PAGE_BYTES_MAX, PAGE_RECORDS_MAX};

impl ReplicaStore {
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
        self.apps.get(app).ok_or(Refusal::UnknownApp)?;
        let (partition, partitions) = self.place.partition_among();
        let own = gate_key(app, partitions.start(partition).position());
        // A merge of partitions leaves several.
        let mut gates = Vec::new();
        self.scan_live(now, &own[..2 * size_of::<AppId>()], b"", |key| {
            gates.push(Bytes::copy_from_slice(key));
            ControlFlow::Continue(())
        });
        let gate =
            Page::of(self.table.as_ref(), [own.to_vec().into()].into_iter()).into_records()?;
        let is_own = gate.iter().any(|it| it.record.value.as_deref() == Some(&id.to_be_bytes()));
        let mut reply = Reply::Done;
        match step {
            Step::Close { replaces } if replaces || is_own || !self.has_records(now, app) => {
                let key = &own[size_of::<AppId>()..];
                self.writer(now, APP, version).put(key, id.to_be_bytes().to_vec());
            }
            Step::Survey | Step::Close { .. } => {
                let has_records = self.has_records(now, app);
                reply = Reply::Found { has_records, is_closed: !gates.is_empty() };
            }
            Step::Open if gates.is_empty() => {}
            _ if !is_own => return Ok(Err(Lost::Gate)),
            Step::Open => self.delete_all(now, (APP, version), &gates),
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
                self.delete_all(now, (app, version), &keys);
                reply = Reply::Page { records: Bytes::new(), next };
            }
            Step::Load(packed) => {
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

    fn delete_all(&mut self, now: Now, (app, version): (AppId, Version), table_keys: &[Bytes]) {
        let mut records = self.writer(now, app, version);
        table_keys.iter().for_each(|key| _ = records.delete(&key[size_of::<AppId>()..]));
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
            marks: &self.collector.marks,
            pending: &[],
            displaced: &self.displaced,
        }
    }
}
