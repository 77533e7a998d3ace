//! The replica as an acceptor of [changes](crate::change).

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::actor::{Instant, Now, Outbox, earliest};
use crate::change::{
    Accepting, Batch, ChangeRequest, Previous, ReadVote, Register, Registers, Slot, Snapshot,
    Spliced, Step, Vote, Voted, splice,
};
use crate::entry::Entry;
use crate::id::{Epoch, RequestId};
use crate::peer::Response;
use crate::rare::{Mark, reached};
use crate::refusal::Refusal;
use crate::replica::page::Page;
use crate::replica::{NotDone, Origin, Out, ReplicaStore, Room, changes};
use crate::table::CacheMiss;
use crate::watermarks::Watermark;

/// An acceptor has an empty batch decided when one batch stays undecided for once to twice this time.
const SETTLE_AFTER: Duration = Duration::from_millis(500);

/// How long a new proposer may take for each of its first steps before this owner outbids it.
const START_STEP_MAX: Duration = Duration::from_millis(200);

/// One replica's state as an acceptor.
#[derive(Default)]
pub(super) struct Acceptor {
    pub registers: Registers,
    /// Whether the registers have changed since they were last persisted.
    pub is_dirty: bool,
    /// The slot of an unsettled register, and when to check it again.
    watched: Option<(Slot, Instant)>,
    /// When to look for open registers again, while the ring is paused, and the wait until then.
    pub closes: Option<(Instant, Duration)>,
}

impl Acceptor {
    pub fn deadline(&self) -> Option<Instant> {
        earliest([self.watched.map(|(_, at)| at), self.closes.map(|(at, _)| at)])
    }

    /// Watches the oldest unsettled register, unless one is watched already.
    pub fn watch(&mut self, now: Now) {
        if self.watched.is_none() {
            self.watched = self.unsettled().min_by_key(|it| it.slot).map(|it| {
                let delay = it.undecided.as_deref().map_or(Duration::ZERO, Batch::delay);
                (it.slot, now.tick + SETTLE_AFTER + delay)
            });
        }
    }

    /// Reports the registers whose proposer, or whose decision, seems to be lost.
    pub fn wake(&mut self, now: Now, out: &mut Outbox<Out>) {
        if let Some((slot, _)) = self.watched.take_if(|(_, at)| *at <= now.tick) {
            let stuck = self.unsettled().filter(|it| it.slot == slot);
            stuck.for_each(|it| out.push(Out::Unsettled { n: it.n }));
        }
        self.watch(now);
    }

    fn unsettled(&self) -> impl Iterator<Item = &Register> {
        self.registers.0.iter().filter(|it| it.is_unsettled())
    }

    /// Whether a batch that is computed or accepted here, and not decided, has a record below `watermark`.
    pub fn has_undecided_below(&self, watermark: Watermark) -> bool {
        let writes = self.registers.undecided().flat_map(|(_, batch)| &batch.writes);
        let unproposed = self.registers.0.iter().filter_map(|it| Some(it.computed?.1));
        let mut versions = writes.map(|entry| entry.record.freshness.version).chain(unproposed);
        versions.any(|version| watermark.is_above(version))
    }

    pub fn read_vote(&self, n: u8, is_undecided: bool) -> ReadVote {
        let Some(Register { slot, horizon, .. }) = self.registers.get(n) else {
            return ReadVote::default();
        };
        let is_undecided = crate::planted!("read-ignores-undecided", is_undecided, false);
        ReadVote { slot: *slot, horizon: *horizon, is_undecided }
    }

    /// Whether another owner is on its way to a bulky batch or, if this one `yields`, to its first commands under a new
    /// ballot. It may be late by `more`.
    pub fn has_rival(&self, now: Now, n: u8, more: Duration, yields: bool) -> bool {
        let due_at = |it: &Register| it.bulky_due_at.max(it.rival_due_at.filter(|_| yields));
        self.registers.get(n).and_then(due_at).is_some_and(|at| now.tick < at + more)
    }

    /// Notes a step that was granted to a proposer. The second slot of a ballot has its first commands. Its start ends when
    /// those are accepted: the next proposer would finish them, and the notice of their decision may be lost.
    fn note_step(&mut self, now: Now, n: u8, from: Origin, slot: Slot) {
        let is_starting = from != Origin::Here && slot.number < 2;
        let register = self.registers.entry(n);
        // An outbid proposer may still decide its last batch. Its rival is starting all the same, and must be left alone.
        if slot.ballot < register.promised {
            return;
        }
        register.rival_due_at = is_starting.then(|| now.tick + START_STEP_MAX);
        register.bulky_due_at.take_if(|_| !is_starting);
    }

    /// Gives a rival the time to move a bulky `batch`. Otherwise each small command that waits behind it
    /// would have it outbid.
    fn allow_for(&mut self, now: Now, n: u8, from: Origin, batch: &Batch) {
        if from != Origin::Here && !batch.delay().is_zero() {
            let due_at = &mut self.registers.entry(n).bulky_due_at;
            *due_at = (*due_at).max(Some(now.tick + batch.delay()));
        }
    }

    fn change(&mut self, n: u8) -> &mut Register {
        self.is_dirty = true;
        self.registers.entry(n)
    }
}

impl ReplicaStore {
    /// Its registers, for inspection.
    #[must_use]
    pub fn registers(&self) -> &Registers {
        &self.acceptor.registers
    }

    /// Whether this replica may vote in the register for `n`, under the layout of `epoch`.
    #[inline]
    pub(super) fn check_vote(
        &mut self,
        epoch: Epoch,
        n: u8,
        out: &mut Outbox<Out>,
    ) -> Result<(), Refusal> {
        self.place.check(epoch)?;
        if crate::planted!("acceptor-counts-before-it-has-state", !self.place.counts(), false) {
            reached(Mark::RecoveringAsked);
            return Err(Refusal::Recovering);
        }
        self.place.check_count(n, |wants| out.push(Out::Wants(wants)))
    }

    pub(super) fn vote(
        &mut self,
        now: Now,
        (from, id): (Origin, RequestId),
        request: &ChangeRequest,
        out: &mut Outbox<Out>,
    ) -> Result<Response, NotDone> {
        let ChangeRequest { partition, n, ref step } = *request;
        self.check_vote(self.place.layout_epoch(), n, out)?;
        let bulky_promised_to = self.acceptor.registers.get(n).and_then(|it| it.bulky_promised_to);
        let vote = match step {
            Step::Prepare(_) if bulky_promised_to == Some(id) => {
                return Err(Refusal::NotReady.into());
            }
            Step::Prepare(ballot) => match self.acceptor.change(n).promise(*ballot, id) {
                Ok(()) => {
                    self.acceptor.note_step(now, n, from, Slot { ballot: *ballot, number: 0 });
                    let snapshot = self.snapshot(n)?;
                    let undecided = snapshot.undecided.as_deref();
                    for batch in undecided.into_iter().chain([&snapshot.decided]) {
                        if !batch.delay().is_zero() {
                            self.acceptor.registers.entry(n).bulky_promised_to = Some(id);
                        }
                        self.acceptor.allow_for(now, n, from, batch);
                    }
                    Vote::Promise(snapshot)
                }
                Err(promised) => Vote::Outbid(promised),
            },
            Step::Check(check) => Vote::Checked(self.check_reads(now, check)?),
            Step::Propose { slot, previous, batch } => {
                match self.acceptor.registers.entry(n).judge(*slot, previous) {
                    Accepting::New => {
                        match self.take(now, (from, n), (*slot, batch), Some(previous), out)? {
                            true => return Ok(Response::Applied),
                            false => Vote::Outbid(slot.ballot),
                        }
                    }
                    Accepting::Again => return Ok(Response::Applied),
                    Accepting::Late => return Err(Refusal::NotReady.into()),
                    Accepting::Outbid(promised) => {
                        self.acceptor.allow_for(now, n, from, batch);
                        Vote::Outbid(promised)
                    }
                    Accepting::Behind => Vote::Behind,
                }
            }
            Step::Splice { slot, previous, batch } => {
                let previous = Previous::Slot(*previous);
                let is_new =
                    self.acceptor.registers.entry(n).judge(*slot, &previous) == Accepting::New;
                // A proposal that is not new gets its answer whatever its records are.
                match if is_new { self.rebuild(n, batch) } else { Some(Batch::default()) } {
                    Some(batch) => {
                        let step = Step::Propose { slot: *slot, previous, batch: batch.into() };
                        return self.vote(
                            now,
                            (from, id),
                            &ChangeRequest { partition, n, step },
                            out,
                        );
                    }
                    None => Vote::Behind,
                }
            }
            Step::Decide(_) => unreachable!("a decision is not voted on"),
        };
        Ok(Response::Voted(Voted { partition, n, vote }.into()))
    }

    /// Accepts a new batch, unless it is late. `previous` is `None` if that is applied.
    #[inline]
    pub(super) fn take(
        &mut self,
        now: Now,
        (from, n): (Origin, u8),
        (slot, batch): (Slot, &Arc<Batch>),
        previous: Option<&Previous>,
        out: &mut Outbox<Out>,
    ) -> Result<bool, Refusal> {
        // A batch that may be decided already must be finished, even if it is late or finds no room.
        if from != Origin::Here && !slot.is_first() {
            if self.is_late(batch) {
                return Ok(false);
            }
            self.check_room(&batch.writes, Room::Reserve)?;
        }
        changes::check_credible(&batch.writes)?;
        previous.map_or(Ok(()), |previous| self.apply_previous(now, n, previous, out))?;
        self.accept(now, n, (slot, batch), out)?;
        self.acceptor.note_step(now, n, from, slot);
        self.acceptor.allow_for(now, n, from, batch);
        Ok(true)
    }

    /// The whole of a batch, if the base of each splice is at hand. That may be in the batch before, which is not yet applied.
    pub(super) fn rebuild(&self, n: u8, batch: &Spliced) -> Option<Batch> {
        let before = self.acceptor.registers.get(n).and_then(|it| it.undecided.as_deref());
        let before = before.map_or(&[][..], |batch| &batch.writes);
        let value = |Entry { key, record }: &Entry| {
            let edits = record.value.as_ref()?;
            let accepted = before.binary_search_by(|it| it.key.cmp(key)).ok();
            let base = match accepted {
                Some(at) => before[at].record.view(),
                None => self.table.get(key)?.cached()?,
            };
            let base = base.value.filter(|_| splice::is_based_on(edits, base.freshness))?;
            splice::apply(edits, base, self.apps.record_limits().value_bytes_max)
        };
        batch.whole(value)
    }

    /// Applies the batch in `slot`, if this replica has accepted it.
    pub(super) fn decide(
        &mut self,
        now: Now,
        from: Origin,
        (n, slot): (u8, Slot),
        out: &mut Outbox<Out>,
    ) {
        if self.acceptor.registers.get(n).is_some_and(|register| register.slot == slot) {
            self.apply_decided(now, from, (n, slot), out);
        } else if self.acceptor.registers.get(n).is_some_and(|it| it.slot.next() == slot) {
            self.acceptor.registers.entry(n).decided_early = slot;
        }
        // All that earlier ballots decided is now in the tables of a majority, to be copied from there.
        let leads_anew = from == Origin::Here && slot.is_first() && !self.place.is_paused();
        if crate::planted!("proposer-trusts-old-copy", leads_anew, false) {
            self.copy_anew(n, out);
        }
    }

    /// Stops leading in the register `n`, until it has copied from a majority again.
    pub(super) fn copy_anew(&mut self, n: u8, out: &mut Outbox<Out>) {
        self.place.lead_anew(n);
        out.push(Out::CopyAnew);
        out.push(Out::Wants(self.place.wants()));
    }

    /// Applies the accepted batch, which is in `slot`.
    #[inline]
    pub(super) fn apply_decided(
        &mut self,
        now: Now,
        from: Origin,
        (n, slot): (u8, Slot),
        out: &mut Outbox<Out>,
    ) {
        if from == Origin::Here
            && let Some(batch) = self.acceptor.registers.get(n).and_then(|it| it.undecided.as_ref())
        {
            self.announce(&batch.writes, out);
        }
        self.apply_undecided(now, n, out);
        self.acceptor.note_step(now, n, from, slot);
    }

    fn apply_previous(
        &mut self,
        now: Now,
        n: u8,
        previous: &Previous,
        out: &mut Outbox<Out>,
    ) -> Result<(), Refusal> {
        match previous {
            Previous::Slot(_) if crate::planted!("decided-dropped-by-next") => {
                self.acceptor.change(n).undecided = None;
            }
            Previous::Slot(_) => self.apply_undecided(now, n, out),
            Previous::Batch(_) if crate::planted!("previous-is-not-applied") => {}
            Previous::Batch(previous) => {
                self.note_jump(n, previous);
                // A promise has the present records under the batch's keys, which may be of later batches.
                let later = |it: &&Entry| it.record.freshness.version.stamp > previous.latest;
                self.note_repair(
                    &previous.writes.iter().filter(later).cloned().collect::<Vec<_>>(),
                );
                self.apply(now, n, previous)?;
            }
        }
        Ok(())
    }

    #[inline]
    fn accept(
        &mut self,
        now: Now,
        n: u8,
        (slot, batch): (Slot, &Arc<Batch>),
        out: &mut Outbox<Out>,
    ) -> Result<(), Refusal> {
        self.note_acceptance(n);
        let register = self.acceptor.change(n);
        if register.accept(slot, Some(Arc::clone(batch))) {
            reached(Mark::UndecidedDropped);
        }
        let is_decided = register.decided_early == slot;
        if crate::planted!("read-returns-accepted") {
            self.apply(now, n, batch)?;
        }
        if is_decided {
            self.apply_undecided(now, n, out);
        }
        Ok(())
    }

    /// Accepts a batch that needs no other vote, and applies it. The slot before it is applied.
    #[inline]
    pub(super) fn accept_decided(
        &mut self,
        now: Now,
        (n, slot): (u8, Slot),
        batch: &Batch,
        out: &mut Outbox<Out>,
    ) -> Result<(), Refusal> {
        self.note_acceptance(n);
        self.apply(now, n, batch)?;
        self.acceptor.change(n).accept(slot, None);
        self.announce(&batch.writes, out);
        self.resume_collection(now, out);
        Ok(())
    }

    #[inline]
    fn announce(&self, writes: &[Entry], out: &mut Outbox<Out>) {
        if writes.iter().any(|write| self.apps.may_announce(write)) {
            self.announce_some(writes, out);
        }
    }

    #[inline(never)]
    fn announce_some(&self, writes: &[Entry], out: &mut Outbox<Out>) {
        let by_key = self.apps.announced(writes).map(|(app, records)| (app, records.to_vec()));
        for (app, records) in by_key.chain(self.apps.announced_values(writes)) {
            out.push(Out::Announce { app, records });
        }
    }

    fn apply_undecided(&mut self, now: Now, n: u8, out: &mut Outbox<Out>) {
        if let Some(batch) = self.acceptor.change(n).undecided.take() {
            self.apply(now, n, &batch).expect("what is accepted is credible");
            self.resume_collection(now, out);
        }
    }

    fn apply(&mut self, now: Now, n: u8, batch: &Batch) -> Result<(), Refusal> {
        self.merge(&batch.writes, self.ignored_below(Origin::Here))?;
        if crate::planted!("register-deleted-before-all-know") {
            let deleted = batch.writes.iter().filter(|entry| entry.record.value.is_none());
            deleted.for_each(|entry| self.remove(entry.key.clone()));
        }
        self.acceptor.change(n).note_applied(now.tick, batch);
        self.pass_receipts_on(now, n);
        Ok(())
    }

    fn snapshot(&self, n: u8) -> Result<Snapshot, CacheMiss> {
        let register = self.acceptor.registers.get(n).expect("it was created or listed");
        let Register { promised, slot, latest, .. } = *register;
        let keys = register.decided_keys.iter().map(|key| Bytes::copy_from_slice(key));
        let writes = Page::of(self.table.as_ref(), keys).into_records()?;
        let decided = Batch { writes, receipts: register.receipts.all(), latest };
        Ok(Snapshot { promised, slot, undecided: register.undecided.clone(), decided })
    }

    /// All registers, for the first page of a copy.
    pub(super) fn snapshots(&self) -> Result<Vec<(u8, Snapshot)>, CacheMiss> {
        self.acceptor.registers.0.iter().map(|it| Ok((it.n, self.snapshot(it.n)?))).collect()
    }

    /// Merges a register of the replica that this one copies.
    pub(super) fn adopt(
        &mut self,
        now: Now,
        n: u8,
        theirs: &Snapshot,
        out: &mut Outbox<Out>,
    ) -> Result<(), Refusal> {
        let is_needed = self.place.is_among(n) && !self.place.is_settled_for(n);
        if crate::planted!("acceptors-replaced-by-empty-ones", !is_needed, true) {
            return Ok(());
        }
        theirs.undecided.iter().try_for_each(|it| changes::check_credible(&it.writes))?;
        let Register { slot: own, latest: own_latest, .. } = *self.acceptor.registers.entry(n);
        self.note_copied_batch(n, &theirs.decided);
        if theirs.slot > own {
            if theirs.undecided.is_some() {
                self.note_copied_acceptance();
            }
            self.apply(now, n, &theirs.decided)?;
            let slot = crate::planted!("repair-copies-value-not-ballot", theirs.slot, own);
            self.acceptor.change(n).accept(slot, theirs.undecided.clone());
            self.review_doubt();
        } else {
            self.merge(&theirs.decided.writes, self.collector.marks.collected)?;
            self.acceptor.change(n).note_receipts(now.tick, &theirs.decided);
        }
        // A replica that has gone back to its checkpoint lacks the batch of its own slot. To others this is no news.
        let is_decided = self.acceptor.registers.entry(n).undecided.is_none();
        if let Some(batch) = theirs.undecided.as_ref().filter(|_| theirs.slot == own && is_decided)
        {
            self.note_copied_batch(n, batch);
            self.apply(now, n, batch)?;
        }
        let is_known_decided = theirs.slot == own && theirs.undecided.is_none();
        if crate::planted!("copied-acceptance-counts", is_known_decided, true) {
            self.apply_undecided(now, n, out);
        }
        let is_heir = self.is_recovering_heir();
        let register = self.acceptor.change(n);
        // The stamp beside an undecided batch tells which state it was computed from.
        if is_heir && register.undecided.is_some() {
            register.latest = if theirs.slot > own { theirs.decided.latest } else { own_latest };
        }
        register.promised = register.promised.max(theirs.promised);
        // The source may have dropped what this replica once accepted.
        register.horizon = register.slot;
        Ok(())
    }

    /// Drops the registers in which this replica has no vote under the new layout.
    pub(super) fn restart_acceptor(&mut self) {
        let Acceptor { registers, is_dirty, .. } = &mut self.acceptor;
        if !registers.0.is_empty() {
            self.place.stop_leading();
            registers.0.retain(|register| self.place.has_register(register.n));
            self.checkpointer.provenance.had_registers = registers.0.is_empty()
                && self.place.ring().is_some_and(|ring| ring.has_generations());
            *is_dirty = true;
        }
    }
}
