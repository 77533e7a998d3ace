//! Runs an app's command on a replica's records, and stores its writes.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use bytes::Bytes;

use crate::actor::{Now, Outbox};
use crate::app::{AppPanic, Effects, ErasedApp, Grant, Records, seen};
use crate::buffers::{Claim, LARGE_BYTES_MIN, NoRoom};
use crate::entry::Entry;
use crate::hlc::Stamp;
use crate::id::AppId;
use crate::panic::text_of;
use crate::peer::{Execute, Response};
use crate::rare::{Mark, reached};
use crate::record::Version;
use crate::refusal::Refusal;
use crate::replica::page::Page;
use crate::replica::{
    BUFFERED_RECORDS_MAX, ExecutedAndReplicated, Leader, NotDone, Out, ReplicaStore, Room,
};
use crate::table::CacheMiss;
use crate::table::page_size::PAGE_BYTES_MAX;
use crate::watermarks::Watermark;
use crate::work::{self, Turn};

/// A command to run, and its terms.
pub(super) struct Run<'a> {
    pub app: AppId,
    pub command: &'a Bytes,
    pub grant: Grant,
    pub wants_seen: bool,
    pub is_change: bool,
    /// See [`Records::pending`].
    pub pending: &'a [Entry],
}

impl ReplicaStore {
    pub(super) fn execute(
        &mut self,
        now: Now,
        execute: &Execute,
        out: &mut Outbox<Out>,
    ) -> Result<Response, NotDone> {
        if !self.place.is_whole() {
            let plan = self.apps.plan(execute.app, &execute.command);
            let plan = plan.map_err(|no| no.refusal(|panic| out.push(Out::Panicked(panic))));
            let begins = |wants| out.push(Out::Wants(wants));
            self.place.check_count(plan?.n, begins)?;
        }
        let grant = match execute.stamp {
            Some(stamp) => Grant::Write(stamp),
            None if !self.place.counts() => {
                reached(Mark::RecoveringAsked);
                return Err(Refusal::Recovering.into());
            }
            None => Grant::Read,
        };
        let Execute { app, ref command, wants_seen, register, .. } = *execute;
        let undecided = register.and_then(|n| self.acceptor.registers.get(n)?.undecided.clone());
        let pending = undecided.as_ref().map_or(&[][..], |batch| &batch.writes);
        let run = Run { app, command, grant, wants_seen, is_change: false, pending };
        let reply = self.run(now, run, out)?;
        let counts = match execute.stamp {
            Some(stamp) if !self.effects.has_looked.get() => self.place.counts_for(stamp.epoch),
            Some(_) | None => self.place.counts(),
        };
        let looked = execute.stamp.filter(|_| self.effects.has_looked.get());
        let seen = self.effects.take_seen();
        let first = looked.and_then(|stamp| self.replied.first(stamp, &seen));
        let is_first = first.is_none();
        let (reply, seen) = first.unwrap_or((reply, seen));
        let probe = execute.stamp.filter(|it| it.stamp == Stamp::PROBE);
        if let Some(by) = self.effects.superseded.max(probe) {
            reached(Mark::Superseded);
            self.effects.writes.clear();
            let response = match looked {
                Some(_) => Response::Superseded { by, reply: Some(reply), seen },
                None => Response::superseded(by),
            };
            return Ok(self.answer_if(counts, response));
        }
        self.store_writes()?;
        if let Some(stamp) = looked.filter(|_| is_first && counts && !seen.is_empty()) {
            self.replied.keep(now.tick, stamp, reply.clone(), seen.clone());
        }
        let register = register.filter(|_| grant == Grant::Read);
        let is_undecided = self.effects.has_met_pending.get();
        let vote = register.map(|n| self.acceptor.read_vote(n, is_undecided)).unwrap_or_default();
        Ok(self.answer_if(counts, Response::Executed { reply, seen, vote }))
    }

    /// Stores the writes of the command that has just run. Returns how many of them were new.
    pub(super) fn store_writes(&mut self) -> Result<usize, Refusal> {
        let mut writes = std::mem::take(&mut self.effects.writes);
        let merged = self.merge(&writes, Watermark::NONE);
        if writes.capacity() <= BUFFERED_RECORDS_MAX {
            writes.clear();
            self.effects.writes = writes;
        }
        merged
    }

    pub(super) fn lead(
        &mut self,
        now: Now,
        app: AppId,
        command: &Bytes,
        stamp: Version,
        leader: Leader,
        out: &mut Outbox<Out>,
    ) -> Result<ExecutedAndReplicated, NotDone> {
        let grant = match leader {
            Leader::Primary | Leader::Owner => Grant::ExecuteAndReplicate(self.past_fence(stamp)),
            Leader::Writer => Grant::WriteBehind(stamp),
        };
        let wants_seen = leader == Leader::Primary;
        let run = Run { app, command, grant, wants_seen, is_change: false, pending: &[] };
        let reply = self.run(now, run, out)?;
        // The write is below the fence. The coordinator learns that when it sends it to all owners.
        if self.effects.superseded.is_some() {
            return Err(Refusal::NotReady.into());
        }
        let mut records = std::mem::take(&mut self.effects.writes);
        let seen = seen::entries(self.effects.take_seen()).unwrap_or_default();
        let is_written = |key: &Bytes| records.iter().any(|entry| entry.key == *key);
        let read = seen.into_iter().map(|(key, _)| key).filter(|key| !is_written(key));
        let read = Page::of(self.table.as_ref(), read).into_records();
        let mut read = read.map_err(|miss| self.abandon(app, miss))?;
        if leader == Leader::Primary {
            let fence = self.collector.heard().fence.stamp;
            self.term.mark(self.table.as_ref(), (fence, now.wall), &mut records, &mut read);
            let stamps = records.iter().map(|it| it.record.freshness.version.stamp);
            self.effects.latest = stamps.fold(self.effects.latest, Stamp::max);
        }
        self.merge(&records, Watermark::NONE)?;
        let retired = std::mem::take(&mut self.effects.retired);
        Ok(ExecutedAndReplicated { reply, records, read, retired, latest: self.effects.latest })
    }

    /// `version`, with a stamp that is not below the fence.
    #[inline]
    pub(super) fn past_fence(&self, version: Version) -> Version {
        Version { stamp: version.stamp.max(self.collector.heard().fence.stamp), ..version }
    }

    /// Lets its commands count towards `turn`, and see the node's buffers.
    pub(crate) fn work_in(&mut self, turn: &Arc<Turn>) {
        self.effects.turn = Arc::clone(turn);
        self.effects.buffers = Arc::clone(self.apps.buffers());
    }

    /// Runs a command, and leaves its writes in the effects. One that fails leaves none, since they may be large.
    #[inline]
    pub(super) fn run(
        &mut self,
        now: Now,
        run: Run<'_>,
        out: &mut Outbox<Out>,
    ) -> Result<Bytes, NotDone> {
        self.run_handler(now, run, out).inspect_err(|_| self.effects.writes.clear())
    }

    fn run_handler(
        &mut self,
        now: Now,
        Run { app, command, grant, wants_seen, is_change, pending }: Run<'_>,
        out: &mut Outbox<Out>,
    ) -> Result<Bytes, NotDone> {
        self.effects.clear();
        self.effects.turn.go_on(now.tick);
        self.effects.is_hint = self.place.is_outsider();
        (self.effects.may_be_merged, self.effects.is_change) = (self.is_shelved, is_change);
        let marks = &if self.effects.is_hint { self.hints.marks } else { self.collector.heard() };
        let handler = self.apps.get_mut(app).ok_or(Refusal::UnknownApp)?;
        let (epoch, checks_positions) = (self.place.layout_epoch(), self.checks_positions);
        let mut records = Records {
            table: self.table.as_ref(),
            effects: &mut self.effects,
            app,
            grant,
            wants_seen,
            notes_scans: false,
            wall: now.wall,
            epoch,
            ring_epoch: self.place.ring_epoch(),
            partition: self.place.partition_among(),
            partitioning: self.place.partitioning(),
            marks,
            pending,
            displaced: &self.displaced,
        };
        let outcome = catch_unwind(AssertUnwindSafe(|| {
            let reply = handler.execute(&mut records, command);
            if checks_positions {
                assert_positions(handler, &records);
            }
            reply
        }));
        self.effects.turn.add(now.tick, self.effects.steps.get());
        if let Some(miss) = self.effects.miss.get_mut().take() {
            return Err(self.abandon(app, miss));
        }
        self.collector.want(self.effects.wanted);
        let mut reply = match outcome {
            Ok(reply) => reply.map_err(|_| Refusal::BadCommand)?,
            Err(cause) if work::is_cause(cause.as_ref()) => {
                self.apps.renew(app, &self.spare_apps);
                return Err(Refusal::Overloaded.into());
            }
            Err(panic) => {
                reached(Mark::AppPanicked);
                let (name, message) = (handler.name(), text_of(panic.as_ref()));
                out.push(Out::Panicked(AppPanic { app: name, command: command.clone(), message }));
                // The app's own state may be inconsistent.
                self.apps.renew(app, &self.spare_apps);
                return Err(Refusal::Panicked.into());
            }
        };
        if let Grant::Write(by) | Grant::WriteBehind(by) = grant {
            self.effects.superseded = self.effects.superseded.max(self.checked_above(by));
        }
        // The other owners run a plain write anyway.
        if reply.len() >= LARGE_BYTES_MIN && (is_change || grant == Grant::Read) {
            self.hold_reply(now, &mut reply)?;
        }
        match self.effects {
            Effects { has_misread: true, .. } => Err(Refusal::UnreadableRecord.into()),
            Effects { is_early: true, .. } => {
                // The collection that it waits for would otherwise go on only with the next round.
                out.push(Out::WantsPulls);
                Err(Refusal::NotReady.into())
            }
            Effects { has_overstepped: true, .. } => Err(Refusal::BadCommand.into()),
            _ if self.effects.writes.is_empty() => Ok(reply),
            _ if self.writes_what_cannot_travel() => Err(Refusal::BadCommand.into()),
            Effects { uses_reserve, .. } => {
                let needed = if uses_reserve { Room::Reserve } else { Room::Free };
                self.check_room(&self.effects.writes, needed)?;
                Ok(reply)
            }
        }
    }

    /// Takes the memory of a large reply from the node's buffers, until the reply has left the node.
    #[cold]
    fn hold_reply(&self, now: Now, reply: &mut Bytes) -> Result<(), Refusal> {
        let bytes = reply.len();
        let copying = bytes as u64 / work::BYTES_A_STEP;
        self.effects.turn.add(now.tick, copying.saturating_sub(self.effects.steps.get()));
        self.apps.buffers().hold(reply, bytes, Claim::Result).map_err(|NoRoom| Refusal::Overloaded)
    }

    /// The same for writes of so many bytes, until they are decided. Less than a page stays with its proposer after that.
    #[inline]
    pub(super) fn hold_writes(&mut self, bytes: u64) -> Result<(), Refusal> {
        let mut values = self.effects.writes.iter_mut().filter_map(|it| it.record.value.as_mut());
        let Some(value) = (bytes >= PAGE_BYTES_MAX as u64).then(|| values.next()).flatten() else {
            return Ok(());
        };
        self.apps.buffers().hold(value, bytes as usize, Claim::Result).map_err(|NoRoom| {
            self.effects.writes.clear();
            Refusal::Overloaded
        })
    }

    /// Whether the command writes a record that no peer would take, and that would so hold up each move of its partition.
    /// A long key that is stored already can still be changed and deleted.
    #[inline]
    pub(super) fn writes_what_cannot_travel(&self) -> bool {
        let limits = self.apps.record_limits();
        self.effects.writes.iter().any(|Entry { key, record }| {
            record.value.as_ref().is_some_and(|value| value.len() > limits.value_bytes_max)
                || key.len() > limits.key_bytes_max && self.table.get(key).is_none()
        })
    }

    /// Resets an app's own state after a command that must run again.
    pub(super) fn abandon(&mut self, app: AppId, miss: CacheMiss) -> NotDone {
        self.apps.renew(app, &self.spare_apps);
        NotDone::Missed(miss)
    }
}

/// Fails a command whose writes a change of partitions would lose.
#[cold]
fn assert_positions(app: &dyn ErasedApp, records: &Records<'_>) {
    let Some(position) = app.position() else { return };
    for key in records.written_keys() {
        let is_unplaced = app.unplaced().is_some_and(|prefix| key.starts_with(prefix));
        assert!(
            records.positions().contains(&position(key).position())
                || is_unplaced && records.has_founding_partitions(),
            "App::POSITION puts the record \"{}\" outside the partition of its command",
            key[..key.len().min(100)].escape_ascii()
        );
    }
}
