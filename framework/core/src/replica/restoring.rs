//! A proposer's steps of a [restore](crate::backup): the gate, and the records that are deleted and loaded behind it.

use std::ops::{Bound, ControlFlow};
use std::time::Duration;

use bytes::Bytes;

use crate::actor::{Now, Wall};
use crate::app::{Grant, Records, table_key};
use crate::backup::{APP, Lost, Reply, Step, gate_key, unpack};
use crate::id::AppId;
use crate::record::Version;
use crate::refusal::Refusal;
use crate::replica::page::Page;
use crate::replica::{NotDone, ReplicaStore, Room};
use crate::table::HeldRecord;
use crate::table::page_size::{PAGE_BYTES_MAX, PAGE_RECORDS_MAX};

/// For so long after a restore, no change of partitions makes [`Records::restored_at`] forget it.
const REMEMBERED_FOR: Duration = Duration::from_secs(10);

impl ReplicaStore {
    /// Whether the gate of any app is closed.
    pub(crate) fn is_restoring(&self) -> bool {
        self.gates().any(|it| it.value.is_some())
    }

    /// Whether that is so, or has just been.
    pub(crate) fn remembers_restore(&self, now: Now) -> bool {
        let is_recent =
            |it: HeldRecord<'_>| now.wall < it.freshness.version.stamp.wall().after(REMEMBERED_FOR);
        self.is_restoring() || self.gates().any(is_recent)
    }

    fn gates(&self) -> impl Iterator<Item = HeldRecord<'_>> {
        self.apps.names().filter_map(|name| self.table.get(&self.gate_key(AppId::of(name))))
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
        self.apps.get(app).ok_or(Refusal::UnknownApp)?;
        let own = Bytes::copy_from_slice(&self.gate_key(app));
        let gate = Page::of(self.table.as_ref(), [own.clone()].into_iter()).into_records()?;
        let is_closed = gate.iter().any(|it| it.record.value.is_some());
        let is_own = gate.iter().any(|it| it.record.value.as_deref() == Some(&id.to_be_bytes()));
        let mut reply = Reply::Done;
        match step {
            Step::Close { replaces } if replaces || is_own || !self.has_records(now, app) => {
                let key = &own[size_of::<AppId>()..];
                self.writer(now, APP, version).put(key, id.to_be_bytes().to_vec());
            }
            Step::Survey | Step::Close { .. } => {
                let has_records = self.has_records(now, app);
                reply = Reply::Found { has_records, is_closed };
            }
            Step::Open if !is_closed => {}
            _ if !is_own => return Ok(Err(Lost::Gate)),
            Step::Open => self.delete_all(now, (APP, version), &[own]),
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
