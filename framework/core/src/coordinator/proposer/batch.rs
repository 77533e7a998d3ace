//! Making a batch: the waiting commands run at the local replica, and their reads are checked.

use std::sync::Arc;

use bytes::Bytes;
use smallvec::SmallVec;

use crate::actor::{Instant, Wall, pop_and_rewind};
use crate::change::{
    Batch, Check, Checked, Computed, Job, Ran, Receipt, Seen, Slot, Splicing, Task, Ticket,
};
use crate::coordinator::proposer::{Context, Phase, Proposer};
use crate::coordinator::proposers::{Out, Outcome, Waiting};
use crate::entry::Entry;
use crate::hlc::Stamp;
use crate::quorum::Replicas;
use crate::rare::{Mark, reached};
use crate::record::Version;

/// The maximum number of commands in one batch.
const COMMANDS_MAX: usize = 128;

/// A command of the batch in progress.
pub(super) struct Taken {
    pub waiting: Waiting,
    pub reply: Bytes,
    /// See [`Ran::Done`].
    expired: Wall,
}

/// The replies of proposed batches that are too long for their receipts. A primary that was outbid unawares usually finishes
/// its batch itself, under its next ballot.
pub(in crate::coordinator) struct LongReplies {
    /// The replies hold if the next ballot finds this slot as the highest: it finishes that batch, and those before are decided.
    pub slot: Slot,
    /// Each with the deadline of its command.
    replies: Vec<(Ticket, Bytes, Instant)>,
}

impl LongReplies {
    /// Those of the commands `proposed` in `slot`, and the `earlier` ones, as far as anybody waits for them.
    pub(super) fn of(
        slot: Slot,
        earlier: Option<Self>,
        proposed: &[Taken],
        now: Instant,
    ) -> Option<Self> {
        let long = proposed.iter().filter(|it| !Receipt::has_room_for(&it.reply));
        let reply = |it: &Taken| Some((it.ticket()?, it.reply.clone(), it.waiting.deadline));
        let all = earlier.into_iter().flat_map(|it| it.replies).chain(long.filter_map(reply));
        let replies: Vec<_> = all.filter(|(.., deadline)| *deadline > now).collect();
        (!replies.is_empty()).then_some(Self { slot, replies })
    }

    fn get(&self, ticket: Ticket) -> Option<Bytes> {
        self.replies.iter().find(|it| it.0 == ticket).map(|it| it.1.clone())
    }

    pub fn are_overdue(&self, now: Instant) -> bool {
        self.replies.iter().all(|(.., deadline)| *deadline <= now)
    }
}

/// A batch whose reads are being checked.
pub(super) struct Checking {
    pub check: Arc<Check>,
    writes: Vec<Entry>,
    latest: Stamp,
    /// The answers so far, as one: all newer records, and the earliest clock.
    found: Checked,
    /// The time that a majority's clocks must have reached.
    expired: Wall,
    /// The acceptors whose clocks had not reached it.
    slow: Replicas,
}

impl Checking {
    /// Whether to set an answer aside, once, because the clocks of the other acceptors may suffice.
    pub fn passes_over(&mut self, index: u8, checked: &Checked) -> bool {
        let is_first = checked.wall < self.expired && !self.slow.contains(index);
        if is_first {
            self.slow.insert(index);
        }
        is_first
    }

    pub fn add(&mut self, Checked { newer, has_more, wall }: Checked) {
        self.found.newer.extend(newer);
        self.found.has_more |= has_more;
        self.found.wall = self.found.wall.min(wall);
    }
}

impl Taken {
    fn ticket(&self) -> Option<Ticket> {
        self.waiting.change.as_ref().map(|(ticket, _)| *ticket)
    }

    fn is_of_backup(&self) -> bool {
        self.waiting.change.as_ref().is_some_and(|(_, command)| command.app == crate::backup::APP)
    }
}

impl Proposer {
    /// Takes commands from the queue, and answers those that have run before.
    ///
    /// What would cut the batch short is put off. A rival may leave this ballot no other batch, and each command left behind
    /// would take a detour to that rival.
    pub(super) fn begin_batch(&mut self, cx: &mut Context<'_>) {
        self.term().long_replies.take_if(|it| it.are_overdue(cx.now.tick));
        let mut put_off = Vec::new();
        while self.taken.len() + put_off.len() < COMMANDS_MAX
            && let Some(waiting) = pop_and_rewind(&mut self.queue)
        {
            let taken = Taken { waiting, reply: Bytes::new(), expired: Wall(0) };
            let seen = taken.ticket().map_or(Seen::Never, |it| self.term().receipts.seen(it));
            let outcome = match seen {
                _ if taken.waiting.deadline <= cx.now.tick => continue,
                Seen::Replied(reply) if !crate::planted!("retried-change-counts-twice") => {
                    Outcome::Replied(reply)
                }
                Seen::Ended => {
                    let kept = self.term().long_replies.as_ref().zip(taken.ticket());
                    kept.and_then(|(all, it)| all.get(it))
                        .map_or(Outcome::Unknown, Outcome::Replied)
                }
                // It has come by two ways. The second copy will find the receipt of the first.
                _ if taken.ticket().is_some_and(|it| self.has_taken(it)) => {
                    put_off.push(taken.waiting);
                    continue;
                }
                Seen::Never | Seen::Replied(_) => {
                    self.taken.push(taken);
                    continue;
                }
            };
            reached(Mark::ChangeRanBefore);
            cx.out.push(Out::Ended { id: taken.waiting.id, outcome, was_proposed: true });
        }
        // A backup's command ends a batch that has written, or that lacks values.
        if self.term().slot.is_first() && !self.taken.iter().all(Taken::is_of_backup) {
            put_off.extend(self.taken.extract_if(.., |it| it.is_of_backup()).map(|it| it.waiting));
        }
        put_off.into_iter().rev().for_each(|it| self.queue.push_front(it));
        if !self.checked.is_empty() {
            self.checked.clear();
        }
        self.compute(Vec::new(), cx);
    }

    fn has_taken(&self, ticket: Ticket) -> bool {
        self.taken.iter().any(|taken| taken.ticket() == Some(ticket))
    }

    fn compute(&mut self, newer: Vec<Entry>, cx: &mut Context<'_>) {
        let changes = self.taken.iter().filter_map(|taken| taken.waiting.change.as_ref());
        let mut commands = SmallVec::with_capacity(self.taken.len());
        changes.for_each(|(_, command)| commands.push(command.clone()));
        if commands.is_empty() {
            return self.propose_unless_empty(cx);
        }
        let (previous, stamp) = self.term().next(cx.now.wall);
        let version = Version { epoch: self.layout_epoch, stamp, node: cx.node };
        let is_after_failure = std::mem::replace(&mut self.has_failed, true);
        let splicing = match cx.takes_short_cuts && self.replicas.len() > 1 {
            true if cx.health.options().splices_all => Splicing::Always,
            true => Splicing::IfShorter,
            false => Splicing::Never,
        };
        let job = Job { previous, version, commands, newer, is_after_failure, splicing };
        match cx.direct.as_mut().and_then(|it| it.compute(cx.now, self.register, &job)) {
            Some(computed) => self.computed(computed, cx),
            None => self.begin_task(Phase::Compute, Task::Compute(job), cx),
        }
    }

    /// Proposes an empty batch, if any reader waits for one.
    fn propose_unless_empty(&mut self, cx: &mut Context<'_>) {
        if !self.taken.is_empty() {
            self.propose_nothing(cx);
        }
    }

    pub(super) fn computed(&mut self, computed: Computed, cx: &mut Context<'_>) {
        let Computed { mut results, writes, splices, latest, mut check, is_ahead } = computed;
        self.term().is_in_doubt = is_ahead;
        let expired = self.take_results(&mut results, cx);
        if !(check.bases.is_empty() && self.bases.is_empty()) {
            let is_unwritten =
                |it: &&Entry| writes.binary_search_by(|w| w.key.cmp(&it.key)).is_err();
            self.bases = check.bases.iter().filter(is_unwritten).cloned().collect();
        }
        // An earlier check has not shut out the plain writes below a higher fence.
        if std::mem::replace(&mut self.checked_fence, check.fence) < check.fence {
            self.checked.clear();
        }
        check.reads.retain(|(key, _)| !self.checked.contains(key));
        let relies_on_clock =
            crate::planted!("lock-expires-by-a-fast-clock", expired != Wall(0), false);
        if check.reads.is_empty() && check.bases.is_empty() && !relies_on_clock {
            return self.propose_taken((writes, splices), latest, cx);
        }
        let found = Checked { newer: Vec::new(), has_more: false, wall: Wall(u64::MAX) };
        let (check, slow) = (Arc::new(check), Replicas::default());
        let checking = Checking { check, writes, latest, found, expired, slow };
        self.begin_round(Phase::Check(checking.into()), cx);
    }

    /// Gives the commands their replies, and takes those out of the batch that have not run. Returns the latest expiry that
    /// the others rely on.
    #[inline]
    fn take_results(&mut self, results: &mut [Ran], cx: &mut Context<'_>) -> Wall {
        let (mut results, mut left_over, mut latest) = (results.iter_mut(), 0, Wall(0));
        self.taken.retain_mut(|taken| {
            let outcome = match taken.ticket().map(|_| results.next()) {
                None => return true,
                Some(Some(Ran::Done { reply, expired })) => {
                    (taken.reply, taken.expired) = (std::mem::take(reply), *expired);
                    latest = latest.max(*expired);
                    return true;
                }
                Some(None) => {
                    let change = taken.waiting.change.take();
                    self.queue.insert(left_over, Waiting { change, ..taken.waiting });
                    left_over += 1;
                    return false;
                }
                Some(Some(Ran::Early)) => Outcome::Early,
                Some(Some(Ran::Refused(refusal))) => Outcome::Refused(*refusal),
            };
            cx.out.push(Out::Ended { id: taken.waiting.id, outcome, was_proposed: false });
            false
        });
        latest
    }

    /// Proposes a batch that a majority has checked, or runs its commands again.
    pub(super) fn checked(&mut self, checking: Checking, cx: &mut Context<'_>) {
        let Checking { check, writes, latest, found, .. } = checking;
        // A later plain write is concurrent with the commands, so they need not run again for it.
        if !found.has_more {
            self.checked.extend(check.reads.iter().map(|(key, _)| key.clone()));
        }
        let is_early = |taken: &mut Taken| {
            crate::planted!("lock-expires-by-a-fast-clock", taken.expired > found.wall, false)
        };
        let count = self.taken.len();
        for Taken { waiting, .. } in self.taken.extract_if(.., is_early) {
            reached(Mark::ExpiryWaits);
            cx.out.push(Out::Ended {
                id: waiting.id,
                outcome: Outcome::Early,
                was_proposed: false,
            });
        }
        if found.newer.is_empty() && self.taken.len() == count {
            return self.propose_taken((writes, Vec::new()), latest, cx);
        }
        reached(Mark::ChangeRunAgain);
        self.compute(found.newer, cx);
    }

    fn propose_taken(
        &mut self,
        (writes, splices): (Vec<Entry>, Vec<Entry>),
        latest: Stamp,
        cx: &mut Context<'_>,
    ) {
        let receipt = |taken: &Taken| {
            let left = taken.waiting.deadline.since(cx.now.tick);
            Some(Receipt::new(taken.ticket()?, &taken.reply, left))
        };
        let mut receipts = Vec::with_capacity(self.taken.len());
        receipts.extend(self.taken.iter().filter_map(receipt));
        if receipts.is_empty() {
            return self.propose_unless_empty(cx);
        }
        // Nobody learns what a tick has read, and a copy of it that runs later is just a later tick.
        let is_unheard = |it: &Taken| !it.waiting.has_caller && it.ticket().is_some();
        let is_idle_tick =
            writes.is_empty() && cx.takes_short_cuts && self.taken.iter().all(is_unheard);
        let is_skipped =
            crate::planted!("failed-compare-skips-accept", is_idle_tick, writes.is_empty());
        let batch =
            Arc::new(Batch { writes, receipts, latest: latest.max(self.term().last.latest) });
        if self.term().is_in_doubt && !batch.writes.is_empty() {
            self.term().held_back = Some(batch);
            return self.propose_nothing(cx);
        }
        if !is_skipped {
            return self.propose_spliced(batch, splices, cx);
        }
        self.has_failed &= !is_idle_tick;
        self.end_decided(&batch, Replicas::default(), cx);
    }
}
