//! A proposer's parts of [snapshots](crate::backup): its marks, the writes that it holds back, and the old values.

use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow};
use std::time::Duration;

use bytes::Bytes;

use crate::actor::{Instant, Now, Outbox, Wall};
use crate::app::{decode, encode, table_key};
use crate::backup::{Command, IDLE_MAX, Lost, Range, RawRecord, Reply};
use crate::change::{Ballot, Computed};
use crate::id::AppId;
use crate::record::{Record, Version};
use crate::refusal::Refusal;
use crate::replica::compute::Skipped;
use crate::replica::page::Page;
use crate::replica::{Out, ReplicaStore};
use crate::table::page_size::{PAGE_BYTES_MAX, PAGE_RECORDS_MAX};
use crate::table::{CacheMiss, HeldRecord, RECORD_OVERHEAD_BYTES};

/// A replica takes part in so many snapshots. A further one displaces the one that was named least recently.
const CUTS_MAX: usize = 4;
/// The old values of a snapshot may take as much memory as the table at its mark, and so much more.
const SPARE_BYTES: u64 = 32 << 20;
/// The longest hold, whatever a mark asks for.
const HOLD_MAX: Duration = Duration::from_millis(1_200);
/// A page ends when so many records were looked at, live or not.
const VISITS_MAX: usize = 8_192;

/// The snapshots that a replica takes part in.
#[derive(Default)]
pub(super) struct Cuts {
    open: Vec<Cut>,
    /// The last one that a write has ended, and why.
    lost: Option<(u64, Lost)>,
}

/// One replica's part of a snapshot.
struct Cut {
    id: u64,
    /// By the replica count of the register.
    marks: BTreeMap<u8, Marked>,
    /// What the table had under the keys that changes have written since. `None` stands for no record.
    old: BTreeMap<Bytes, Option<Record>>,
    bytes: u64,
    bytes_max: u64,
    ends_at: Instant,
}

struct Marked {
    ballot: Ballot,
    /// `None` once it is confirmed.
    holds_until: Option<Instant>,
}

impl Cuts {
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    /// The memory that the old values take.
    #[inline]
    pub fn bytes(&self) -> u64 {
        self.open.iter().map(|it| it.bytes).sum()
    }

    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        self.open.iter().map(|it| it.ends_at).min()
    }

    /// Drops those that are abandoned.
    pub fn wake(&mut self, now: Now) {
        self.open.retain(|it| it.ends_at > now.tick);
    }

    fn lose(&mut self, why: Lost, is_lost: impl Fn(&Cut) -> bool) {
        if let Some(last) = self.open.extract_if(.., |it| is_lost(it)).last() {
            self.lost = Some((last.id, why));
        }
    }

    /// The snapshot `id`, if the register `n` is marked in it under `ballot`.
    fn find(&mut self, now: Now, id: u64, (n, ballot): (u8, Ballot)) -> Result<&mut Cut, Lost> {
        let why = self.lost.filter(|it| it.0 == id).map_or(Lost::Proposer, |it| it.1);
        let is_it =
            |it: &&mut Cut| it.id == id && it.marks.get(&n).is_some_and(|it| it.is_of(ballot));
        let cut = self.open.iter_mut().find(is_it).ok_or(why)?;
        cut.ends_at = now.tick + IDLE_MAX;
        Ok(cut)
    }
}

impl Marked {
    fn is_of(&self, ballot: Ballot) -> bool {
        crate::planted!("snapshot-outlives-its-ballot", self.ballot == ballot, true)
    }
}

impl ReplicaStore {
    /// Runs a [`Command`] in the register `n`, after those in `computed`. Its writes are left in the effects.
    #[cold]
    pub(super) fn run_backup(
        &mut self,
        now: Now,
        (n, version): (u8, Version),
        command: &[u8],
        computed: &Computed,
        out: &mut Outbox<Out>,
    ) -> Result<Bytes, Skipped> {
        self.effects.clear();
        let command = decode(command).or(Err(Refusal::BadCommand))?;
        // As for a scan, the table must have all that was decided before.
        if matches!(
            command,
            Command::Prepare { .. } | Command::Mark { .. } | Command::Restore { .. }
        ) {
            if !self.place.leads(n) {
                return Err(Skipped::Early);
            }
            if !computed.writes.is_empty() {
                return Err(Skipped::NotFirst);
            }
        }
        let register = (n, self.promised(n));
        let reply = match command {
            Command::Mark { partitions, .. } | Command::Restore { partitions, .. }
                if partitions != self.place.partition_among().1.count() =>
            {
                Err(Lost::Partitions)
            }
            Command::Refresh => {
                self.copy_anew(n, out);
                Ok(Reply::Done)
            }
            Command::Prepare { undeclared } => {
                let is_used = undeclared.into_iter().any(|app| self.has_records(now, AppId(app)));
                Ok(Reply::Registers(if is_used { self.register_counts() } else { Vec::new() }))
            }
            Command::Mark { id, hold_ms, .. } => {
                self.mark(now, id, register, Duration::from_millis(hold_ms.into()));
                Ok(Reply::Done)
            }
            Command::Confirm(id) => self.cuts.find(now, id, register).map(|cut| {
                cut.marks.entry(n).and_modify(|it| it.holds_until = None);
                Reply::Done
            }),
            Command::Read(id, range) => self.read_cut(now, (id, n), &range)?,
            Command::Keep(id) => self.cuts.find(now, id, register).map(|_| Reply::Done),
            Command::End(id) => {
                self.cuts.open.retain(|it| it.id != id);
                Ok(Reply::Done)
            }
            Command::Restore { id, app, step, .. } => {
                self.restore_step(now, (id, AppId(app)), version, step)?
            }
        };
        Ok(encode(&reply.unwrap_or_else(Reply::Lost)))
    }

    fn register_counts(&self) -> Vec<u8> {
        self.acceptor.registers.0.iter().map(|it| it.n).collect()
    }

    fn mark(&mut self, now: Now, id: u64, (n, ballot): (u8, Ballot), hold: Duration) {
        let (open, ends_at) = (&mut self.cuts.open, now.tick + IDLE_MAX);
        // A mark that runs again forgets what was kept since its first run.
        open.retain(|it| it.id != id || it.old.is_empty());
        let at = open.iter().position(|it| it.id == id).unwrap_or_else(|| {
            open.sort_by_key(|it| std::cmp::Reverse(it.ends_at));
            open.truncate(CUTS_MAX - 1);
            let stats = self.table.stats();
            let bytes_max = stats.memory_bytes() + stats.evicted_bytes + SPARE_BYTES;
            let (marks, old) = Default::default();
            open.push(Cut { id, marks, old, bytes: 0, bytes_max, ends_at });
            open.len() - 1
        });
        let holds_until = Some(now.tick + hold.min(HOLD_MAX));
        open[at].marks.insert(n, Marked { ballot, holds_until });
    }

    /// Holds back the command that has just run in the register `n`, or keeps the old values of its writes.
    #[cold]
    pub(super) fn guard_cuts(&mut self, now: Now, n: u8) -> Result<(), Skipped> {
        if self.effects.writes.is_empty() {
            return Ok(());
        }
        let (ballot, has_room) = (self.promised(n), self.pressure.has_room_for_images);
        self.cuts.lose(Lost::Proposer, |it| it.marks.get(&n).is_some_and(|it| !it.is_of(ballot)));
        let hold = |cut: &Cut| cut.marks.get(&n).and_then(|it| it.holds_until);
        if !crate::planted!("snapshot-without-a-barrier") {
            if self.cuts.open.iter().filter_map(hold).any(|until| now.tick < until) {
                return Err(Skipped::Early);
            }
            self.cuts.lose(Lost::Late, |it| hold(it).is_some());
        }
        let is_marked = |cut: &&mut Cut| {
            crate::planted!("snapshot-keeps-no-old-values", cut.marks.contains_key(&n), false)
        };
        for cut in self.cuts.open.iter_mut().filter(is_marked) {
            let keys = self.effects.writes.iter().map(|it| &it.key);
            let keys: Vec<_> = keys.filter(|key| !cut.old.contains_key(*key)).collect();
            let held = Page::of(self.table.as_ref(), keys.iter().copied().cloned());
            let mut held = held.into_records()?.into_iter().peekable();
            for key in keys {
                let record = held.next_if(|it| it.key == *key).map(|it| it.record);
                let value = record.as_ref().and_then(|it| it.value.as_ref());
                cut.bytes +=
                    (key.len() + value.map_or(0, Bytes::len)) as u64 + RECORD_OVERHEAD_BYTES;
                // The key may be a slice of a large command.
                cut.old.insert(Bytes::copy_from_slice(key), record);
            }
        }
        self.cuts.lose(Lost::Memory, |it| it.bytes > if has_room { it.bytes_max } else { 0 });
        Ok(())
    }

    fn read_cut(
        &mut self,
        now: Now,
        (id, n): (u64, u8),
        range: &Range,
    ) -> Result<Result<Reply, Lost>, CacheMiss> {
        let counts = range.registers.clone().unwrap_or_else(|| self.register_counts());
        let are_marked = counts.into_iter().all(|n| {
            let register = (n, self.promised(n));
            self.cuts.find(now, id, register).is_ok()
        });
        let (register, gate) = ((n, self.promised(n)), self.gate_key(AppId(range.app)));
        let cut = match self.cuts.find(now, id, register) {
            Ok(cut) => cut,
            Err(lost) => return Ok(Err(lost)),
        };
        let old_gate = cut.old.get(&gate[..]).map(|it| it.as_ref().map(|it| it.view().into()));
        if old_gate.unwrap_or_else(|| self.table.get(&gate)).is_some_and(|it| it.value.is_some()) {
            return Ok(Err(Lost::Restoring));
        }
        let from = table_key(AppId(range.app), &range.from);
        let mut page = CutPage::new(range, now.wall);
        let mut old = cut.old.range(from.clone()..).peekable();
        let mut flow = ControlFlow::Continue(());
        self.table.scan(Bound::Included(&from), &mut |key, held| {
            let mut is_overwritten = false;
            while flow.is_continue()
                && let Some((old_key, record)) = old.next_if(|(it, _)| it[..] <= *key)
            {
                is_overwritten = old_key[..] == *key;
                flow = page.add(old_key, record.as_ref().map(|it| it.view().into()));
            }
            if flow.is_continue() && !is_overwritten {
                flow = page.add(key, Some(held));
            }
            flow
        });
        if flow.is_continue() {
            _ = old.try_for_each(|(key, it)| page.add(key, it.as_ref().map(|it| it.view().into())));
        }
        let CutPage { records, next, missed, .. } = page;
        if !missed.is_empty() {
            return Err(CacheMiss(missed));
        }
        // An app that has not declared its counts, and has no records, has not used the other registers.
        let is_sure = are_marked || range.registers.is_none() && records.is_empty();
        Ok(is_sure.then(|| Reply::Page { records: records.into(), next }).ok_or(Lost::Register))
    }
}

/// A page of a snapshot, while it is filled.
struct CutPage<'r> {
    range: &'r Range,
    wall: Wall,
    records: Vec<u8>,
    next: Option<Bytes>,
    /// The evicted values that it begins with, and those that follow them closely.
    missed: Vec<Bytes>,
    visits: usize,
    bytes: usize,
}

impl<'r> CutPage<'r> {
    fn new(range: &'r Range, wall: Wall) -> Self {
        Self {
            range,
            wall,
            records: Vec::new(),
            next: None,
            missed: Vec::new(),
            visits: 0,
            bytes: 0,
        }
    }

    fn add(&mut self, table_key: &[u8], held: Option<HeldRecord<'_>>) -> ControlFlow<()> {
        let key = table_key.strip_prefix(&self.range.app.to_be_bytes());
        let Some(key) =
            key.filter(|key| self.range.before.as_ref().is_none_or(|it| **key < it[..]))
        else {
            return ControlFlow::Break(());
        };
        let live = held.filter(|it| it.is_live(self.wall));
        let is_evicted = live.is_some_and(|it| it.cached().is_none());
        let is_full = self.visits == VISITS_MAX
            || self.bytes >= PAGE_BYTES_MAX
            || self.missed.len() == PAGE_RECORDS_MAX;
        // So one load is enough for a page, however small the cache is.
        if is_full || is_evicted && self.missed.is_empty() && !self.records.is_empty() {
            self.next = Some(Bytes::copy_from_slice(key));
            return ControlFlow::Break(());
        }
        self.visits += 1;
        self.bytes += live.map_or(0, |it| key.len() + it.value_bytes());
        if is_evicted {
            self.missed.push(Bytes::copy_from_slice(table_key));
        } else if let Some(record) = live.and_then(|it| it.cached()) {
            let (value, expires) = (record.value.unwrap_or_default(), record.freshness.expires);
            RawRecord { key, value, expires }.pack(&mut self.records);
        }
        ControlFlow::Continue(())
    }
}
