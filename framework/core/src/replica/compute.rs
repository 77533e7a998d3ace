//! Runs a proposer's commands on the replica's records, without storing their writes.

use bytes::Bytes;

use crate::actor::{Now, Outbox};
use crate::app::{Grant, seen};
use crate::backup;
use crate::change::{Command, Computed, Job, Ran, Splicing, Task, TaskResult};
use crate::entry::Entry;
use crate::rare::{Mark, reached};
use crate::record::{Record, Version};
use crate::refusal::Refusal;
use crate::replica::execute::Run;
use crate::replica::page::Page;
use crate::replica::{BUFFERED_RECORDS_MAX, NotDone, Origin, Out, ReplicaStore};
use crate::table::CacheMiss;
use crate::table::page_size::{PAGE_BYTES_MAX, PAGE_RECORDS_MAX, bytes_in};

/// Why a command is not part of a batch.
pub(super) enum Skipped {
    /// It must be the first of a batch.
    NotFirst,
    /// See [`Ran::Early`].
    Early,
    NotDone(NotDone),
}

impl<T: Into<NotDone>> From<T> for Skipped {
    fn from(not_done: T) -> Self {
        Self::NotDone(not_done.into())
    }
}

impl ReplicaStore {
    pub(super) fn do_task(
        &mut self,
        now: Now,
        n: u8,
        task: &Task,
        out: &mut Outbox<Out>,
    ) -> Result<TaskResult, NotDone> {
        self.check_vote(self.place.layout_epoch(), n, out)?;
        Ok(match task {
            Task::Volunteer { more, yields } => {
                let promised = self.acceptor.registers.promised(n);
                // A ballot ends with its layout.
                let waits = promised.epoch() == self.place.layout_epoch()
                    && self.acceptor.has_rival(now, n, *more, *yields);
                if waits { TaskResult::Wait } else { TaskResult::Fit(promised) }
            }
            Task::Compute(job) => TaskResult::Computed(self.compute(now, n, job, out)?),
        })
    }

    pub(super) fn compute(
        &mut self,
        now: Now,
        n: u8,
        job: &Job,
        out: &mut Outbox<Out>,
    ) -> Result<Computed, NotDone> {
        self.place.check(job.version.epoch)?;
        if !self.acceptor.registers.get(n).is_some_and(|it| it.rests_at(job.previous)) {
            return Err(Refusal::NotPrimary.into());
        }
        if !job.newer.is_empty() {
            self.repair(&job.newer, self.ignored_below(Origin::Here))?;
        }
        if job.is_after_failure {
            self.apps = self.spare_apps.clone();
        }
        let fence = self.collector.heard().fence;
        let mut version = self.past_fence(job.version);
        let (mut computed, mut bytes) = (Computed::default(), 0);
        computed.is_ahead = self.is_ahead_of(n);
        // Most batches have one command. Growing would allocate for four, and the last batch stays in memory.
        computed.results.reserve_exact(job.commands.len());
        computed.writes.reserve_exact(job.commands.len());
        for command in &job.commands {
            let result = match self.compute_one(now, n, command, version, &mut computed, out) {
                Ok((reply, written_bytes)) => {
                    bytes += written_bytes;
                    computed.latest = version.stamp.max(self.effects.latest);
                    version.stamp = computed.latest.next();
                    Ran::Done { reply, expired: self.effects.expired.get() }
                }
                Err(Skipped::Early) => Ran::Early,
                Err(Skipped::NotDone(NotDone::Refused(refusal))) => Ran::Refused(refusal),
                Err(Skipped::NotDone(NotDone::Missed(miss))) => {
                    match self.plan_load(now, job, (computed.results.len(), version), miss) {
                        Some(miss) => return Err(miss.into()),
                        None => break,
                    }
                }
                Err(Skipped::NotFirst) => break,
            };
            computed.results.push(result);
            let records = computed.writes.len().max(computed.check.reads.len());
            let is_full = bytes >= PAGE_BYTES_MAX as u64 || records >= PAGE_RECORDS_MAX;
            if is_full || self.effects.turn.is_full() {
                break;
            }
        }
        if computed.writes.iter().any(|it| it.record.freshness.version == fence.version()) {
            computed.check.fence = fence;
        }
        // Hold back the fence until these writes are proposed. A check, or the empty batch of rule 14, may come first.
        let slot = if computed.is_ahead { job.previous.next() } else { job.previous }.next();
        let lowest = computed.writes.iter().map(|it| it.record.freshness.version).min();
        self.acceptor.registers.entry(n).computed = lowest.map(|lowest| (slot, lowest));
        computed.splices = self.splices(job.splicing, &computed.writes);
        Ok(computed)
    }

    /// What to load before `job` runs again, whose command `at` has missed values. With `None`, the batch ends before that
    /// command, so that the earlier ones do not wait for the disk.
    ///
    /// The first batch of a ballot waits all the same, if it lacks less than a page. The other owners leave a proposer alone
    /// for just that batch. If each served only a few of the commands that wait for it, they would outbid each other in turn.
    #[cold]
    fn plan_load(
        &mut self,
        now: Now,
        job: &Job,
        (at, version): (usize, Version),
        CacheMiss(mut keys): CacheMiss,
    ) -> Option<CacheMiss> {
        let (have_run, later) = (&job.commands[..at], &job.commands[at + 1..]);
        let may_run_again = || have_run.iter().all(|it| it.app != backup::APP);
        if at > 0 && !(job.previous.is_first() && may_run_again()) {
            return None;
        }
        have_run.iter().for_each(|it| self.apps.renew(it.app, &self.spare_apps));
        let is_whole = self.read_ahead(now, later, version, &mut keys);
        (at == 0 || is_whole).then_some(CacheMiss(keys))
    }

    /// Adds to `keys` what `commands` lack, up to a page, and returns whether that is all. Otherwise each would take a
    /// load and a batch of its own. They run on trial, and nothing of that is kept.
    fn read_ahead(
        &mut self,
        now: Now,
        commands: &[Command],
        version: Version,
        keys: &mut Vec<Bytes>,
    ) -> bool {
        let grant = Grant::ExecuteAndReplicate(version);
        let mut bytes: usize = keys.iter().map(|key| self.value_bytes(key)).sum();
        let is_full =
            |bytes, keys: &[Bytes]| bytes >= PAGE_BYTES_MAX || keys.len() >= PAGE_RECORDS_MAX;
        for Command { app, bytes: command, .. } in commands {
            if *app == backup::APP || is_full(bytes, keys) {
                return false;
            }
            let run =
                Run { app: *app, command, grant, wants_seen: false, is_change: true, pending: &[] };
            let outcome = self.run(now, run, &mut Outbox::default());
            let Err(NotDone::Missed(CacheMiss(more))) = outcome else {
                bytes += bytes_in(&self.effects.writes) as usize;
                self.apps.renew(*app, &self.spare_apps);
                continue;
            };
            for key in more {
                if !keys.contains(&key) {
                    bytes += self.value_bytes(&key);
                    keys.push(key);
                }
            }
        }
        !is_full(bytes, keys)
    }

    fn value_bytes(&self, key: &[u8]) -> usize {
        self.table.get(key).map_or(0, |it| it.value_bytes())
    }

    /// The splices for `writes`. Where values are evicted, an acceptor would often have to read the base from its disk.
    fn splices(&self, splicing: Splicing, writes: &[Entry]) -> Vec<Entry> {
        let (mut splices, mut buffer) = (Vec::new(), Vec::new());
        let mut splice_of = |Entry { key, record }: &Entry| {
            let value = record.value.as_ref().filter(|value| splicing.tries(value))?;
            let base = self.table.get(key).filter(|_| !self.checkpointer.evicts)?.cached()?;
            splicing.splice((base.freshness, base.value?), value, &mut buffer)
        };
        for (at, write) in writes.iter().enumerate() {
            if let value @ Some(_) = splice_of(write) {
                let record = Record { freshness: write.record.freshness, value };
                splices.reserve(writes.len() - at);
                splices.push(Entry { key: write.key.clone(), record });
            }
        }
        splices
    }

    /// Runs one command, and adds its effects to `computed`. Returns its reply, and the bytes added.
    fn compute_one(
        &mut self,
        now: Now,
        n: u8,
        Command { app, bytes: command, is_mixed, is_plain }: &Command,
        version: Version,
        computed: &mut Computed,
        out: &mut Outbox<Out>,
    ) -> Result<(Bytes, u64), Skipped> {
        let is_complete = crate::planted!("proposer-skips-the-check", self.place.leads(n), true);
        let amends = crate::planted!("mixed-change-takes-a-version", *is_mixed && !is_plain, false);
        let grant = match amends {
            true => Grant::Amend(version),
            false => Grant::ExecuteAndReplicate(version),
        };
        let wants_seen = *is_mixed || !is_complete;
        let pending = &computed.writes;
        let run = Run { app: *app, command, grant, wants_seen, is_change: true, pending };
        let reply = match *app {
            backup::APP => self.run_backup(now, (n, version), command, computed, out)?,
            _ => self.run(now, run, out)?,
        };
        // A scan sees neither the writes of this batch nor what the replica lacks.
        if self.effects.has_scanned.get() && !(is_complete && computed.writes.is_empty()) {
            reached(Mark::ScanWaits);
            self.apps.renew(*app, &self.spare_apps);
            return Err(if is_complete { Skipped::NotFirst } else { Skipped::Early });
        }
        if !self.cuts.is_empty() {
            self.guard_cuts(now, n).inspect_err(|_| self.apps.renew(*app, &self.spare_apps))?;
        }
        let mut bytes = bytes_in(&self.effects.writes);
        if *app != backup::APP {
            self.hold_writes(bytes).inspect_err(|_| self.apps.renew(*app, &self.spare_apps))?;
        }
        let seen = match wants_seen {
            true => Some(self.effects.take_seen()),
            // An acceptor that has swept this record need not look at its clock.
            false => self.effects.take_expired(),
        };
        if let Some(seen) = seen {
            let mut reads = seen::entries(seen).unwrap_or_default();
            reads.sort_unstable();
            reads.dedup();
            reads.retain(|read| !computed.check.reads.contains(read));
            if *is_mixed {
                let bases = Page::of(self.table.as_ref(), reads.iter().map(|it| it.0.clone()));
                let bases = bases.into_records();
                let bases = bases.map_err(|miss| Skipped::NotDone(self.abandon(*app, miss)))?;
                bytes += bytes_in(&bases);
                computed.check.bases.extend(bases);
            }
            computed.check.reads.extend(reads);
        }
        match computed.writes.is_empty() {
            true => computed.writes.append(&mut self.effects.writes),
            false => self.effects.writes.drain(..).for_each(|it| it.put_into(&mut computed.writes)),
        }
        self.effects.writes.shrink_to(BUFFERED_RECORDS_MAX);
        Ok((reply, bytes))
    }
}
