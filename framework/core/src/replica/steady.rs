//! A replica on the short cuts: it answers the queries of a [steady](crate::change::Query) proposer, takes the usual steps of
//! a change without a message, and decides alone if it is the only owner.

use std::sync::Arc;

use bytes::Bytes;

use crate::actor::{Now, Outbox};
use crate::app::Grant;
use crate::backup;
use crate::change::{
    Ballot, Batch, Computed, Job, Query, QueryAnswer, QueryResult, Register, Slot, Spliced,
};
use crate::hlc::Stamp;
use crate::id::{AppId, Epoch};
use crate::rare::{Mark, switched_on};
use crate::record::Version;
use crate::refusal::Refusal;
use crate::replica::execute::Run;
use crate::replica::{BUFFERED_RECORDS_MAX, NotDone, Origin, Out, ReplicaStore};

/// A change that a sole owner is to run and to decide.
pub(crate) struct SoleChange<'a> {
    /// The replica count of its register.
    pub n: u8,
    /// The last decided slot.
    pub previous: Slot,
    /// The lowest version for its writes.
    pub version: Version,
    pub app: AppId,
    pub command: &'a Bytes,
}

/// What a sole owner has decided.
pub(crate) struct SoleDecision {
    pub reply: Bytes,
    /// The latest stamp used.
    pub latest: Stamp,
    pub has_writes: bool,
}

impl ReplicaStore {
    /// The ballot that it has promised in the register `n`.
    #[inline]
    pub(crate) fn promised(&self, n: u8) -> Ballot {
        self.acceptor.registers.promised(n)
    }

    /// Answers a query. `decided` is the last slot that the local proposer has decided, if that has a ballot.
    #[inline]
    pub(crate) fn query(
        &mut self,
        now: Now,
        query: &Query,
        decided: Option<Slot>,
        out: &mut Outbox<Out>,
    ) -> QueryAnswer {
        let Query { n, epoch, ref command, .. } = *query;
        if self.check_vote(epoch, n, out).is_err() || switched_on(Mark::ReadRefused) {
            return QueryAnswer::Declined;
        }
        let Some((app, command)) = command else {
            return QueryAnswer::Promised(self.promised(n));
        };
        let Some(Slot { ballot, .. }) = decided.filter(|decided| self.is_steady(n, *decided))
        else {
            return QueryAnswer::Declined;
        };
        let (app, grant) = (*app, Grant::ExecuteAndReplicate(self.version_for_query(now, query)));
        let run = Run { app, command, grant, wants_seen: false, is_change: true, pending: &[] };
        self.effects.is_query = true;
        let outcome = self.run(now, run, out);
        self.effects.is_query = false;
        match outcome {
            Ok(reply) if self.effects.writes.is_empty() => {
                QueryAnswer::Ran(QueryResult { ballot, reply, expired: self.effects.expired.get() })
            }
            Ok(_) | Err(NotDone::Refused(_)) => {
                self.apps.renew(app, &self.spare_apps);
                QueryAnswer::Declined
            }
            Err(NotDone::Missed(_)) => QueryAnswer::Declined,
        }
    }

    /// The version that a change would get now, and another for each query. Apps take the time from it, and random numbers.
    #[inline]
    fn version_for_query(&mut self, now: Now, Query { n, epoch, .. }: &Query) -> Version {
        let latest = self.acceptor.registers.get(*n).map_or(Stamp::ZERO, |it| it.latest);
        self.queried = Stamp::at(now.wall).max(latest.max(self.queried).next());
        self.past_fence(Version { epoch: *epoch, stamp: self.queried, node: self.place.node() })
    }

    /// Whether its table has all that was decided up to the local proposer's slot `decided`.
    ///
    /// That very slot may still await its decision here. The proposer has queued that together with its replies, so nobody
    /// who has seen the batch can have asked yet. But [`leads`](super::place::ReplicaPlace::leads) is of this ballot only
    /// once its first slot is applied.
    #[inline]
    fn is_steady(&self, n: u8, decided: Slot) -> bool {
        let follows = self.acceptor.registers.get(n).is_some_and(|register| {
            register.promised == decided.ballot
                && register.slot >= decided
                && register.slot.number > 1
        });
        follows && self.place.leads(n)
    }

    /// Runs a proposer's job; `None` if that must be tried as a task.
    #[inline]
    pub(crate) fn compute_next(
        &mut self,
        now: Now,
        n: u8,
        job: &Job,
        out: &mut Outbox<Out>,
    ) -> Option<Computed> {
        self.check_vote(job.version.epoch, n, out).ok().filter(|()| job.newer.is_empty())?;
        self.compute(now, n, job, out).ok()
    }

    /// Accepts a batch in the slot after `previous`, if that is applied and its ballot holds. Returns whether it did.
    ///
    /// An acceptor in that state would [judge](crate::change::Register::judge) the proposal new, and has had every earlier
    /// message about the register. The table stays as it is.
    #[inline]
    pub(crate) fn accept_next(
        &mut self,
        now: Now,
        (from, epoch): (Origin, Epoch),
        (n, previous): (u8, Slot),
        batch: &Arc<Batch>,
        out: &mut Outbox<Out>,
    ) -> bool {
        let slot = previous.next();
        let follows = |it: &Register| {
            crate::planted!(
                "outbid-acceptor-goes-on",
                it.rests_at(previous),
                it.slot == previous && it.undecided.is_none()
            ) && it.decided_early != slot
        };
        self.acceptor.registers.get(n).is_some_and(follows)
            && self.checkpointer.is_whole()
            && !self.is_ahead_of(n)
            && self.check_vote(epoch, n, out).is_ok()
            && self.take(now, (from, n), (slot, batch), None, out) == Ok(true)
    }

    /// The whole of a batch for [`Self::accept_next`], if the base of each splice is at hand.
    pub(crate) fn unsplice(&self, n: u8, batch: &Spliced) -> Option<Arc<Batch>> {
        self.rebuild(n, batch).map(Arc::new)
    }

    /// Applies the batch in `slot`, if that is the accepted one and not the first of its ballot. Returns whether it did.
    #[inline]
    pub(crate) fn decide_next(
        &mut self,
        now: Now,
        (from, epoch): (Origin, Epoch),
        (n, slot): (u8, Slot),
        out: &mut Outbox<Out>,
    ) -> bool {
        let is_usual = !slot.is_first()
            && self.acceptor.registers.get(n).is_some_and(|it| it.slot == slot)
            && self.place.check(epoch).is_ok();
        if is_usual {
            self.apply_decided(now, from, (n, slot), out);
            self.review(now, out);
        }
        is_usual
    }

    /// Plans what [`Self::compute_next`] and [`Self::accept_next`] have left, if no decision has come since. Returns whether
    /// that is so.
    #[inline]
    pub(super) fn review_unsettled(&mut self, now: Now, out: &mut Outbox<Out>) -> bool {
        let is_unsettled = self.acceptor.registers.0.iter().any(Register::is_unsettled);
        if is_unsettled {
            self.review(now, out);
        }
        is_unsettled
    }

    /// Runs a change, and accepts and applies its writes in the next slot. Returns `None` if the replica is not steady.
    ///
    /// The only acceptor is a majority, so its acceptance is the decision, and its clock is the majority's. It has no disk
    /// to wait for. The command needs no receipt, since it has not left this call.
    #[inline]
    pub(crate) fn decide_alone(
        &mut self,
        now: Now,
        SoleChange { n, previous, version, app, command }: SoleChange<'_>,
        out: &mut Outbox<Out>,
    ) -> Option<Result<SoleDecision, Refusal>> {
        let is_usual = self.check_vote(version.epoch, n, out).is_ok()
            && self.acceptor.registers.get(n).is_some_and(|it| it.rests_at(previous))
            && self.is_steady(n, previous)
            && self.checkpointer.is_whole()
            && !self.is_ahead_of(n)
            && self.cuts.is_empty()
            && app != backup::APP;
        if !is_usual {
            return None;
        }
        let version = self.past_fence(version);
        let grant = Grant::ExecuteAndReplicate(version);
        let run = Run { app, command, grant, wants_seen: false, is_change: true, pending: &[] };
        let reply = match self.run(now, run, out) {
            Ok(reply) => reply,
            Err(NotDone::Missed(_)) => return None,
            Err(NotDone::Refused(refusal)) => {
                self.apps.renew(app, &self.spare_apps);
                return Some(Err(refusal));
            }
        };
        let latest = version.stamp.max(self.effects.latest);
        let writes = std::mem::take(&mut self.effects.writes);
        let has_writes = !writes.is_empty();
        let batch = Batch { writes, receipts: Vec::new(), latest };
        let decided = self.accept_decided(now, (n, previous.next()), &batch, out);
        if batch.writes.capacity() <= BUFFERED_RECORDS_MAX {
            self.effects.writes = batch.writes;
            self.effects.writes.clear();
        }
        self.review(now, out);
        Some(decided.map(|()| SoleDecision { reply, latest, has_writes }))
    }
}
