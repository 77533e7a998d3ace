//! Parking: a command that fails because the ring is changing is retried until its deadline.
//!
//! A replica rejects a request if its ring differs from this node's, or if it is not the primary or
//! owner that the request needs. The rejected node learns the newer ring one message later. So a
//! command that failed only for this reason waits for that ring, or for a short delay if the
//! replica is the one behind. A primary command whose primary is down also waits, since a new
//! primary will be named. A command that fails because replicas are down fails at once: no ring
//! brings them back. The exception is a node that has just started and may not be linked to all
//! live peers. It retries the peers it has not reached yet. A command of a new app waits until the
//! ring has that app's namespaces.
//!
//! A write whose consistency changes meanwhile starts again. It ends in doubt instead if it has lost
//! its reply (see `first_reply.rs`).
//!
//! An attempt sends requests under one layout only. Responses from different layouts do not form a
//! quorum: a replica that does not yet know it was replaced, and its replacement, may both lack a
//! write acknowledged in between. So a read, which may have to query more replicas, restarts as
//! soon as the layout changes. A write goes to all replicas at the start, and waits for their
//! responses unless they are late (see `silent.rs`).

use std::time::Duration;

use crate::actor::{Now, Outbox};
use crate::app::Kind;
use crate::coordinator::begin::lay_out;
use crate::coordinator::op::{Again, Client, Op, Parked, Stage};
use crate::coordinator::{Coordinator, Out, proposers};
use crate::failure::Failure;
use crate::id::{RequestId, Seat};
use crate::rare::{Mark, reached};
use crate::ring::Ring;
use crate::view::View;

/// The first and the maximum retry delay of a parked command.
const PAUSE_MIN: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(100);

impl Coordinator {
    /// Handles a change of the ring or of peer health.
    pub(super) fn see(&mut self, now: Now, view: View, out: &mut Outbox<Out>) {
        self.build_ops();
        let mut before = std::mem::replace(&mut self.view, view);
        if let Some(ring) = self.view.ring.clone()
            && before.ring.take_if(|it| it.partitioning() != ring.partitioning()).is_some()
        {
            self.regroup(&ring);
        }
        self.unconfirmed.see(&self.view.health, out);
        self.contacts.retain(|seat| self.view.health.knows(seat));
        self.queries.retain(|seat| self.view.health.knows(seat));
        self.review_short_cuts();
        self.tell_proposers(now, proposers::In::View(self.view.clone()));
        let Some(ring) = self.view.ring.clone() else {
            return;
        };
        if before.ring.as_ref().is_some_and(|before| before.epoch() == ring.epoch()) {
            return;
        }
        self.sealed.see(&ring);
        self.tickets.tidy();
        let mut ids: Vec<_> = self.ops.keys().copied().collect();
        ids.sort_unstable();
        for id in ids {
            if let Some(op) = self.remove(id) {
                self.meet_ring(now, id, op, before.ring.as_deref(), &ring, out);
            }
        }
    }

    fn meet_ring(
        &mut self,
        now: Now,
        id: RequestId,
        mut op: Box<Op>,
        before: Option<&Ring>,
        ring: &Ring,
        out: &mut Outbox<Out>,
    ) {
        op.is_interrupted |= !is_primary_throughout(self.seat, &op, before, ring);
        match op.stage {
            Stage::Parked(_) => {
                op.pause = Duration::ZERO;
                self.unpark(now, op, out);
            }
            Stage::Read(_) | Stage::Repair(_) | Stage::Seal(_) if self.is_outdated(&op) => {
                reached(Mark::ReadBegunAnew);
                self.retry(now, op, Again::Start, out);
            }
            Stage::Write(_) | Stage::Replicate(_) => {
                op.goes_on_at = None;
                self.bound_silence(now, id, &mut op);
                self.keep(id, op);
            }
            Stage::Read(_)
            | Stage::Repair(_)
            | Stage::Seal(_)
            | Stage::ExecuteAndReplicate
            | Stage::Forward(_)
            | Stage::Propose
            | Stage::Relay(_) => self.keep(id, op),
        }
    }

    /// Parks a command whose last attempt failed with `failure`. Retries it at once if this node
    /// already has a newer layout.
    pub(super) fn park(
        &mut self,
        now: Now,
        mut op: Box<Op>,
        again: Again,
        failure: Failure,
        out: &mut Outbox<Out>,
    ) {
        if self.is_outdated(&op) {
            return self.retry(now, op, again, out);
        }
        if op.was_parked {
            reached(Mark::ParkedAgain);
        } else {
            reached(Mark::Parked);
            self.counters.parked += 1;
        }
        op.was_parked = true;
        let id = self.id_for(&op);
        op.pause = (op.pause * 2).clamp(PAUSE_MIN, PAUSE_MAX);
        let at = now.tick + op.pause;
        op.enter(Stage::Parked(Parked { again, failure, at }));
        self.keep(id, op);
    }

    /// Retries a parked command.
    pub(super) fn unpark(&mut self, now: Now, mut op: Box<Op>, out: &mut Outbox<Out>) {
        if op.deadline <= now.tick {
            return self.time_out(&op, out);
        }
        match std::mem::replace(&mut op.stage, Stage::ExecuteAndReplicate) {
            Stage::Parked(parked) => self.retry(now, op, parked.again, out),
            _ => unreachable!("only what is parked is tried again"),
        }
    }

    /// Retries a command under a new id, so that responses to earlier attempts are ignored.
    pub(super) fn retry(&mut self, now: Now, mut op: Box<Op>, again: Again, out: &mut Outbox<Out>) {
        if op.deadline <= now.tick {
            return self.time_out(&op, out);
        }
        let ring = self.view.ring.clone().expect("what was begun was begun under a ring");
        // A write may take effect again in another way. A primary's command must not.
        let is_write = op.plan.kind == Kind::Write;
        let has_lost_its_reply = op.has_lost_its_reply();
        let runs_otherwise = self.plan_anew(&mut op, &ring);
        if is_write && (runs_otherwise || self.has_become_change(&op)) {
            if has_lost_its_reply {
                return self.end(&op, Err(Failure::WrongEpoch { may_have_happened: true }), out);
            }
            return self.begin(now, op, &ring, out);
        }
        if matches!(again, Again::Start) {
            return self.begin(now, op, &ring, out);
        }
        if let Err(failure) = lay_out(&mut op, &ring) {
            return self.end(&op, Err(failure), out);
        }
        let id = self.next_id();
        match again {
            Again::Start => unreachable!("handled before"),
            Again::Write(stamp) => {
                reached(Mark::RetriedWrite);
                self.send_write(now, id, op, Some(stamp), out);
            }
            Again::Replicate { records, reply } => {
                let is_primary = op.seat(op.primary) == self.seat && !op.is_interrupted;
                let may_lead = is_primary && !self.has_become_change(&op);
                if op.plan.kind == Kind::Primary && op.change.is_none() && !may_lead {
                    reached(Mark::DeposedUnderWay);
                    let failure = Failure::WrongEpoch { may_have_happened: true };
                    return self.end(&op, Err(failure), out);
                }
                reached(Mark::RetriedWrite);
                self.replicate_again(&mut op, id, records, reply, out);
                self.keep(id, op);
            }
        }
    }

    /// Leads a write that found a newer version. If this node may not lead, resends the write to
    /// all replicas with a later stamp.
    pub(super) fn lead_write(&mut self, now: Now, mut op: Box<Op>, out: &mut Outbox<Out>) {
        // After a pause, a node handles responses before its timers.
        if op.deadline <= now.tick {
            return self.time_out(&op, out);
        }
        if crate::planted!("chooses-the-next-stamp-itself", op.is_sloppy, true) {
            op.given = None;
        }
        if let (Client::Caller(_), Some(_)) = (op.client, op.given) {
            return self.end(&op, Err(op.not_met(true)), out);
        }
        if let (Client::Peer(to, id), Some(_), Stage::Write(write)) =
            (op.client, op.given, &op.stage)
        {
            // The node that chose the stamp also chooses the next: another owner may be executing
            // the same write.
            return self.hand_back(&op, (to, id), write.newest, out);
        }
        if self.has_old_plan(&op) {
            return self.retry(now, op, Again::Start, out);
        }
        if let Err(failure) = self.lay_out_anew(&mut op) {
            return self.end(&op, Err(failure), out);
        }
        if !op.owners().contains(&self.seat) || op.has_fallbacks() || self.has_become_change(&op) {
            return self.write_again(now, op, out);
        }
        if !self.is_sealed(&op) {
            return self.retry(now, op, Again::Start, out);
        }
        let id = self.next_id();
        self.begin_lead(now, id, &mut op, out);
        self.keep(id, op);
    }

    /// Sends a write to all replicas with a new stamp.
    pub(super) fn write_again(&mut self, now: Now, mut op: Box<Op>, out: &mut Outbox<Out>) {
        if self.has_old_plan(&op) {
            return self.retry(now, op, Again::Start, out);
        }
        if let Err(failure) = self.lay_out_anew(&mut op) {
            return self.end(&op, Err(failure), out);
        }
        if !self.is_sealed(&op) || self.has_become_change(&op) || op.is_clocked {
            return self.retry(now, op, Again::Start, out);
        }
        let id = self.next_id();
        self.send_write(now, id, op, None, out);
    }

    /// Sends a sloppy write from this node to all replicas, after it was forwarded or led in vain.
    pub(super) fn take_over(&mut self, now: Now, mut op: Box<Op>, out: &mut Outbox<Out>) {
        reached(Mark::SloppyTakenOver);
        op.given = None;
        self.write_again(now, op, out);
    }

    /// Ends a command with a timeout, which its client may already have seen.
    fn time_out(&mut self, op: &Op, out: &mut Outbox<Out>) {
        reached(Mark::TimedOut);
        self.end(op, Err(op.timed_out()), out);
    }

    fn lay_out_anew(&self, op: &mut Op) -> Result<(), Failure> {
        match &self.view.ring {
            Some(ring) if self.is_outdated(op) => lay_out(op, ring),
            Some(_) | None => Ok(()),
        }
    }
}

/// Whether `seat` is the primary under both rings and all rings between them.
fn is_primary_throughout(seat: Seat, op: &Op, before: Option<&Ring>, ring: &Ring) -> bool {
    let Some(before) = before else {
        return false;
    };
    let layout_epoch = ring.layout_epoch(op.partition);
    if before.layout_epoch(op.partition) == layout_epoch {
        return true;
    }
    let is_primary =
        |ring: &Ring| ring.primary(op.partition, op.plan.n.min(ring.replicas())) == seat;
    // Otherwise the layout may have changed more than once, and the layouts between are unknown.
    layout_epoch == before.epoch().next() && is_primary(before) && is_primary(ring)
}
