//! Tombstone collection: a tombstone is removed once no older record of its key can come back.
//!
//! The owners of a settled partition raise three [`Watermarks`], one after the other:
//!
//! 1. When tombstones have outlived a grace period, the first owner raises the **fence** past them.
//!    An owner that knows the fence treats a write below it as superseded, and the coordinator
//!    stamps that write again. So no new record appears below the fence.
//! 2. An owner is **complete** up to the fence when it has pulled from every other owner (`pull.rs`)
//!    after that owner knew the fence. It then holds every tombstone below, and nothing that one
//!    of them replaces.
//! 3. When all owners report that they are complete, on disk, the partition is **collected** up to
//!    there. Each owner removes the tombstones that this watermark covers.
//!
//! The watermarks travel with the pulls. No step relies on a clock: the grace period only keeps
//! the fence away from writes in flight. An owner that is down stops step 2 until it is back, is evicted or
//! has lapsed (`lapse.rs`). Where writes are sloppy, step 1 also waits for all other members (`hints.rs`).
//!
//! From then on, an old record of a key that a complete replica lacks is obsolete. Such records
//! come in three ways:
//!
//! - A delayed message brings one, or a former owner hands one over. It is ignored.
//! - A replica that recovers or joins has one left from earlier. It removes the old records that
//!   the pages of a complete source lack, and serves no read until then. With generations, any source
//!   that has caught up will do for agreed records (`copying.rs`).
//! - A command touches a value that it read before the delete. The touch does nothing.
//!
//! A tombstone that is new to all owners may still arrive below the fence. It waits for the next collection (`late.rs`).
//!
//! An undecided [change](crate::change) may still bring a record below the fence. So an owner that
//! has computed or accepted one neither adopts that fence nor becomes complete until the change is decided. It loses
//! sight of the change if a later slot takes its place, and assumes so after a restart. The owner then waits until its
//! last slot is decided, and until it has pulled from all others after that. Its own writes are above a fence that waits.
//!
//! A proposer that crashes may keep no trace of what it has sent. So an owner that has adopted the fence refuses a new
//! batch with a write below it: the batch is **late**. A live proposer still holds back its own fence for that batch, and
//! finishes it under a new ballot.
//!
//! Step 3 needs every owner. So if another owner has collected further than this one has ever been, this one's disk
//! was rolled back. It then recovers, which removes the records that were deleted since. This needs no
//! [witness](crate::reconfiguration::witness).
//!
//! Owners that have caught up never remove a live record because another one lacks it.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::time::Duration;

use bytes::Bytes;

use crate::actor::{Instant, Now, Outbox, earliest};
use crate::change::{Batch, Register};
use crate::entry::Entry;
use crate::hlc::Stamp;
use crate::id::{Epoch, Seat};
use crate::rare::{Mark, reached};
use crate::record::{Freshness, RecordRef};
use crate::replica::late::Late;
use crate::replica::{Origin, Out, ReplicaStore};
use crate::table::HeldRecord;
use crate::watermarks::{Watermark, Watermarks};

/// The number of tombstones examined in one step of a removal, and the pause between steps.
const STEP_RECORDS_MAX: usize = 4096;
const STEP_PAUSE: Duration = Duration::from_millis(5);

/// The longest grace period while tombstones take much of the memory.
const GRACE_UNDER_PRESSURE: Duration = Duration::from_millis(250);

/// One replica's state in the protocol.
#[derive(Default)]
pub(super) struct Collector {
    pub marks: Watermarks,
    /// The fence when the records were loaded, inherited or copied, or up to which they have been complete since. A
    /// later one says nothing about them.
    pub first_fence: Watermark,
    /// The number of tombstones removed.
    pub removed: u64,
    /// Whether the watermarks have changed since the last order to persist.
    pub is_unsynced: bool,
    /// The fence that undecided changes hold back, if they hold back anything.
    held_back: Option<Watermark>,
    doubt: Doubt,
    /// The grace period; `None` if this replica starts no collection.
    grace: Option<Duration>,
    /// Covers every tombstone that the table has held, and what handlers have asked about.
    wanted: Watermark,
    /// The next fence, and the end of its grace period.
    next_fence: Option<(Watermark, Instant)>,
    /// The fence for which the fallbacks are being polled.
    polled: Option<Watermark>,
    /// Each owner's watermarks at the start of the last pull that was completed in this layout.
    pulled: BTreeMap<Seat, Watermarks>,
    /// How complete the best source was that this replica has copied in this layout.
    pub copied: Watermark,
    /// Whether it is an heir that has kept a state which may be from before the last collection (`generation.rs`).
    pub may_lack_deletes: bool,
    /// Whether it is an heir that has ignored a touch, since it lacked the value (`copying.rs`).
    pub has_skipped_touch: bool,
    /// The late tombstones that are not touched far enough yet.
    pub late: Late,
    /// Whether a member's wire version has no watermarks. A sole owner then starts no collection, since that member
    /// could get the partition, and take a touch for a write. Other owners hold a collection up if they speak it themselves.
    has_old_member: bool,
    /// The key at which the removal continues, and when.
    removal: Option<(Bytes, Instant)>,
}

/// Whether others may have applied a change that a replica has lost sight of. Pulls from all of them end the doubt.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Doubt {
    #[default]
    None,
    Unasked,
    PullsAsked,
}

impl Collector {
    /// Notes a record that is put into the table.
    pub fn see(&mut self, record: RecordRef<'_>) {
        if record.value.is_none() {
            self.want(Watermark::past(record.freshness));
        }
    }

    /// Has the watermarks raised to `mark`, if this replica starts collections.
    pub fn want(&mut self, mark: Watermark) {
        self.wanted = self.wanted.join(mark);
    }

    /// Notes whether a member's wire version has no watermarks, and has the next fence planned again.
    pub fn note_old_member(&mut self, is_there: bool) {
        (self.has_old_member, self.next_fence, self.polled) = (is_there, None, None);
    }

    /// The watermarks that its own writes go by. They include a fence that it holds back: other owners may enforce that.
    #[inline]
    pub fn heard(&self) -> Watermarks {
        let fence = self.held_back.map_or(self.marks.fence, |it| it.max(self.marks.fence));
        Watermarks { fence, ..self.marks }
    }

    /// The last collection that its records are known to have seen.
    pub fn vouched(&self) -> Watermark {
        self.first_fence.max(self.marks.complete)
    }

    /// Whether the owners exchange their records.
    pub fn is_on(&self) -> bool {
        self.grace.is_some()
    }

    /// Whether the table still has tombstones that other owners have removed.
    pub fn is_removing(&self) -> bool {
        self.removal.is_some()
    }

    pub fn deadline(&self) -> Option<Instant> {
        let removal = self.removal.as_ref().map(|(_, at)| *at);
        earliest([self.next_fence.map(|(_, at)| at), removal])
    }
}

impl ReplicaStore {
    /// Lets this replica start the collection of tombstones that are older than `grace`.
    pub fn collect_after(&mut self, grace: Option<Duration>) {
        self.collector.grace = grace;
    }

    /// Its watermarks, for inspection.
    #[must_use]
    pub fn watermarks(&self) -> Watermarks {
        self.collector.marks
    }

    /// Whether its leftover records may include some whose tombstones others have collected.
    pub(super) fn may_hold_obsolete(&self) -> bool {
        self.collector.grace.is_some() && !self.table.stats().is_empty()
    }

    /// Starts the grace period of the next fence, if there are tombstones above the last one.
    pub(super) fn plan_fence(&mut self, now: Now) {
        let is_alone = || self.place.other_settled_owners().is_some_and(|it| it.count() == 0);
        let waits = self.collector.has_old_member && is_alone();
        let Collector { marks, grace, wanted, next_fence, polled, .. } = &mut self.collector;
        let next = marks.fence.join(*wanted);
        let is_idle = next_fence.is_none() && polled.is_none();
        if next != marks.fence && is_idle && !waits && self.place.starts_collections() {
            *next_fence = grace.map(|grace| (next, now.tick + grace));
        }
        let is_urgent = self.pressure.has_many_tombstones || marks.is_lagging();
        if let Some((_, at)) = next_fence.as_mut().filter(|_| is_urgent) {
            *at = (now.tick + GRACE_UNDER_PRESSURE).min(*at);
        }
    }

    pub(super) fn wake_collector(&mut self, now: Now, out: &mut Outbox<Out>) {
        if let Some((fence, _)) = self.collector.next_fence.take_if(|(_, at)| *at <= now.tick)
            && fence.version().is_credible()
        {
            if self.hints.window.is_some() {
                self.collector.polled = Some(fence);
                out.push(Out::Poll(fence));
            } else {
                self.raise_fence(now, fence, out);
            }
        }
        if let Some((from, _)) = self.collector.removal.take_if(|(_, at)| *at <= now.tick) {
            self.remove_tombstones(now, &from);
        }
    }

    /// Raises `fence` if it is the one that the fallbacks are polled for.
    pub(super) fn end_poll(&mut self, now: Now, fence: Watermark, out: &mut Outbox<Out>) {
        if self.collector.polled.take_if(|polled| *polled == fence).is_some() {
            self.raise_fence(now, fence, out);
        }
    }

    /// Starts the grace period again under a new ring. A member that has just left is not polled,
    /// and needs that time to hand off its hints.
    pub(super) fn restart_poll(&mut self) {
        if self.hints.window.is_some() {
            (self.collector.next_fence, self.collector.polled) = (None, None);
        }
    }

    fn raise_fence(&mut self, now: Now, fence: Watermark, out: &mut Outbox<Out>) {
        self.learn(now, Watermarks { fence, ..Watermarks::NONE }, out);
        self.advance(now, out);
    }

    /// Forgets what holds for one layout only.
    pub(super) fn restart_collector(&mut self, now: Now, out: &mut Outbox<Out>) {
        let collector = &mut self.collector;
        (collector.next_fence, collector.pulled, collector.copied) = Default::default();
        self.follow_lapse(now, out);
        if self.place.has_caught_up() {
            // A restart may have interrupted a removal.
            self.remove_tombstones(now, b"");
            self.advance(now, out);
        } else {
            self.collector.first_fence = self.collector.vouched();
            let marks = Watermarks { complete: Watermark::NONE, ..self.collector.marks };
            self.set_marks(now, marks, out);
        }
    }

    /// Adopts the watermarks of another owner that hold for the whole partition.
    pub(super) fn learn(&mut self, now: Now, theirs: Watermarks, out: &mut Outbox<Out>) {
        let mut own = self.collector.marks;
        if own.is_lagging() || theirs.is_lagging() {
            own = own.lagging(theirs.lag.until, theirs.lag.limit(theirs.collected));
        }
        let collected = own.collected.max(theirs.collected);
        let is_adopted = theirs.fence > own.fence && !self.holds_back(theirs.fence, out);
        let fence = collected.max(if is_adopted { theirs.fence } else { own.fence });
        self.set_marks(now, Watermarks { fence, collected, ..own }, out);
    }

    /// Whether another owner's watermarks show that this replica has lost part of its past. It then begins to recover.
    pub(super) fn is_rolled_back(
        &mut self,
        now: Now,
        theirs: Watermarks,
        out: &mut Outbox<Out>,
    ) -> bool {
        let is_off = crate::planted!("rolled-back-disk-counts") || crate::planted::is_any_chosen();
        if theirs.collected <= self.collector.vouched() || is_off {
            return false;
        }
        self.recover_anew(now, out);
        true
    }

    /// Begins to recover, since the disk was rolled back.
    pub(super) fn recover_anew(&mut self, now: Now, out: &mut Outbox<Out>) {
        if self.keeps_checkpoints() {
            self.note_deletes();
        }
        self.place.distrust();
        self.note_recovery();
        self.pulls.clear();
        self.restart_collector(now, out);
        out.push(Out::RolledBack);
        out.push(Out::CopyAnew);
        out.push(Out::Wants(self.place.wants()));
    }

    /// Whether an undecided change may bring a record below `fence`. If so, notes that it waits, and asks for what it waits for.
    fn holds_back(&mut self, fence: Watermark, out: &mut Outbox<Out>) -> bool {
        self.review_doubt();
        if !self.place.has_caught_up() {
            return false;
        }
        let awaits = |it: &Register| it.has_lost_sight && self.collects_for(it.n);
        let holds = self.acceptor.registers.0.iter().any(awaits)
            || self.collector.doubt != Doubt::None
            || self.acceptor.has_undecided_below(fence);
        if holds {
            reached(Mark::ChangeHoldsFence);
            self.collector.held_back = self.collector.held_back.max(Some(fence));
        }
        if self.collector.doubt == Doubt::Unasked {
            self.collector.doubt = Doubt::PullsAsked;
            out.push(Out::WantsPulls);
        }
        holds
    }

    /// Begins to doubt when an awaited decision has come. Ends the doubt once it has pulled from all other owners. There may be none.
    pub(super) fn review_doubt(&mut self) {
        for register in &mut self.acceptor.registers.0 {
            if register.end_wait() {
                self.collector.doubt = Doubt::Unasked;
                self.collector.pulled.clear();
                self.pulls.clear();
            }
        }
        if self.collector.doubt != Doubt::None
            && let Some(mut others) = self.place.other_settled_owners()
            && others.all(|owner| self.collector.pulled.contains_key(&owner))
        {
            self.collector.doubt = Doubt::None;
        }
    }

    /// Goes on with what undecided changes have held back, as far as they no longer do.
    pub(super) fn resume_collection(&mut self, now: Now, out: &mut Outbox<Out>) {
        self.review_doubt();
        if let Some(fence) = self.collector.held_back.take() {
            self.raise_fence(now, fence, out);
        }
    }

    /// Notes a completed pull from `owner`, which had the watermarks `theirs` at its start.
    pub(super) fn note_pull(
        &mut self,
        now: Now,
        owner: Seat,
        theirs: Watermarks,
        out: &mut Outbox<Out>,
    ) {
        if self.place.ring().is_some_and(|ring| ring.is_moving() && ring.has_generations()) {
            return;
        }
        self.collector.pulled.insert(owner, theirs);
        self.resume_collection(now, out);
        self.advance(now, out);
    }

    /// Notes that this replica has recovered or joined.
    pub(super) fn note_filled(&mut self, now: Now, out: &mut Outbox<Out>) {
        self.note_filled_checkpoint();
        self.displaced.forget_all();
        let Collector { marks, copied, .. } = self.collector;
        self.collector.first_fence = marks.fence;
        self.set_marks(now, Watermarks { complete: marks.complete.max(copied), ..marks }, out);
        self.remove_tombstones(now, b"");
        self.resume_collection(now, out);
        self.advance(now, out);
    }

    /// Whether `batch` has a write that owners may ignore once all below the fence is collected.
    pub(super) fn is_late(&self, batch: &Batch) -> bool {
        let fence = self.collector.marks.fence;
        // A mixed change keeps the version of the value that it amends.
        let is_harmless = |held: HeldRecord<'_>, write: Freshness| {
            let expires = held.freshness.expiry().is_some_and(|at| Stamp::at(at) < fence.stamp);
            let stays = held.value.is_some() && !expires;
            held.freshness >= write || stays && held.freshness.version == write.version
        };
        let is_late = |Entry { key, record }: &Entry| {
            self.is_below(key, record.freshness, fence)
                && !self.table.get(key).is_some_and(|held| is_harmless(held, record.freshness))
        };
        crate::planted!("touch-revives", batch.writes.iter().any(is_late), false)
    }

    /// Records from `sender` below this are ignored if the table has no record of their key.
    pub(super) fn ignored_below(&self, sender: Origin) -> Watermark {
        match sender {
            _ if crate::planted!("obsolete-is-taken") => Watermark::NONE,
            // No owner pulls from a former owner, so its records are new to all of them.
            Origin::Peer(seat) if !self.place.has_replica(seat) => self.collector.marks.fence,
            // The sender may have lapsed, and have no tombstone to tell it what is obsolete.
            Origin::Peer(_) if self.collector.marks.is_lagging() => self.collector.marks.collected,
            Origin::Peer(_) | Origin::Here => self.collector.marks.obsolete_below(),
        }
    }

    /// Raises the watermarks as far as the completed pulls prove.
    pub(super) fn advance(&mut self, now: Now, out: &mut Outbox<Out>) {
        let own = self.collector.marks;
        // A checkpoint may have the values that the tombstones replace.
        if own.complete < own.fence
            && (!self.checkpointer.is_whole() || self.holds_back(own.fence, out))
        {
            return;
        }
        if own.complete < own.fence && own.is_lagging() && self.awaits_slot(out) {
            self.collector.held_back = self.collector.held_back.max(Some(own.fence));
            return;
        }
        let Some(others) = self.place.other_settled_owners() else {
            return;
        };
        let (mut fenced, mut complete) = (own.fence, own.fence);
        for owner in others {
            let theirs = self.collector.pulled.get(&owner).copied().unwrap_or_default();
            if theirs.fence < own.fence && crate::planted!("tombstone-goes-when-reachable-have-it")
            {
                continue;
            }
            (fenced, complete) = (fenced.min(theirs.fence), complete.min(theirs.complete));
        }
        let collected = own.collected.max(complete.min(fenced));
        self.set_marks(
            now,
            Watermarks { complete: own.complete.max(fenced), collected, ..own },
            out,
        );
    }

    pub(super) fn set_marks(&mut self, now: Now, marks: Watermarks, out: &mut Outbox<Out>) {
        let marks = marks.lagging(Epoch::NONE, Watermark::NONE);
        let before = std::mem::replace(&mut self.collector.marks, marks);
        if before == marks {
            return;
        }
        self.end_lag();
        if before.complete_for_all() != marks.complete_for_all() {
            let late = std::mem::take(&mut self.collector.late);
            self.keep_late(late);
        }
        self.collector.is_unsynced = true;
        self.note_marks_and_registers();
        out.push(Out::WatermarksMoved);
        if (before.collected, before.lag.collected) != (marks.collected, marks.lag.collected) {
            self.replied.forget_below(marks.collected);
            self.displaced.forget_below(marks.collected);
            self.remove_tombstones(now, b"");
        }
    }

    /// Removes collected tombstones from the key `from` on, a bounded number at a time.
    fn remove_tombstones(&mut self, now: Now, from: &[u8]) {
        let collected = self.collector.marks.collected;
        if collected == Watermark::NONE {
            return;
        }
        let (mut covered, mut examined, mut next) = (Vec::new(), 0, None);
        self.table.scan_tombstones(from, &mut |key, record| {
            if examined == STEP_RECORDS_MAX {
                next = Some((Bytes::copy_from_slice(key), now.tick + STEP_PAUSE));
                return ControlFlow::Break(());
            }
            examined += 1;
            if self.is_collected(key, record.freshness) {
                covered.push(Bytes::copy_from_slice(key));
            }
            ControlFlow::Continue(())
        });
        self.collector.removal = next;
        for key in covered {
            self.collect(key);
        }
    }

    /// Removes a record that is deleted or expired, and covered by the watermark.
    pub(super) fn collect(&mut self, key: Bytes) {
        reached(Mark::TombstoneCollected);
        self.collector.removed += 1;
        // Its own state may be from before this collection, and then needs the tombstone.
        if !self.place.is_filled()
            && self.collector.marks.collected > self.provenance().deleted_below
        {
            self.note_removal(std::slice::from_ref(&key));
        }
        self.remove(key);
    }
}
