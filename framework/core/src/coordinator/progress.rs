//! Advances a command when a response arrives or a request is reported lost.

use bytes::Bytes;

use crate::actor::{Now, Outbox};
use crate::coordinator::change::Purpose;
use crate::coordinator::op::{Again, Op, Stage};
use crate::coordinator::unconfirmed::Unconfirmed;
use crate::coordinator::{Coordinator, Out, owner, proposers, repair, seal};
use crate::failure::Failure;
use crate::id::{RequestId, Seat};
use crate::peer::Response;
use crate::rare::{Mark, reached, switched_on};
use crate::refusal::Refusal;

/// What an answer means for the operation it belongs to.
pub(super) enum Verdict {
    /// Keep waiting.
    Wait,
    /// Keep waiting, under a new request id.
    WaitAs(RequestId),
    /// Reply to the client.
    End(Result<Bytes, Failure>),
    /// Write again with a later stamp.
    WriteAgain,
    /// Send a sloppy write from this node to all replicas.
    TakeOver,
    /// Restart at once.
    BeginAnew,
    /// Give a change to another owner than the one at this index, which may have failed so.
    Pass(u8, Option<Failure>),
    /// Retry later, since a new ring may let it succeed. Report the failure if none does.
    Park(Again, Failure),
}

impl Coordinator {
    pub(super) fn answer(
        &mut self,
        now: Now,
        from: Seat,
        id: RequestId,
        response: Response,
        out: &mut Outbox<Out>,
    ) {
        if from != self.seat && switched_on(Mark::LinkThoughtLost) {
            return self.link_lost(now, from, out);
        }
        self.build_op(id);
        let is_awaited = self.proposers.awaits(id);
        // A busy proposer also answers changes that have timed out here.
        let is_forwarded = matches!(response, Response::Forwarded(_));
        self.contacts.hear(now, from, || is_awaited || is_forwarded || self.ops.contains_key(&id));
        if let Response::Applied = response {
            self.successor_applied(now, id, from, out);
        }
        if is_awaited || matches!(response, Response::Voted(_)) {
            if !is_awaited {
                self.unconfirmed.answered(id, from, &response, out);
            }
            return self.tell_proposers(now, proposers::In::Answer { from, id, response });
        }
        match response {
            // The proposer is at work. `hear` has noted that, and the deadline stays.
            Response::Alive { tick: Some(_), held_up_ms, .. } => {
                return self.held_up(now, (from, id), held_up_ms, out);
            }
            Response::Alive { .. } => return self.answer_comes(now, from, id, out),
            _ => {}
        }
        let Some(mut op) = self.remove(id) else {
            self.unconfirmed.answered(id, from, &response, out);
            if let Response::Refused(_) = response {
                self.lose_queries(now, (from, Some(id)), out);
            }
            return reached(Mark::AnswerLate);
        };
        let Some(mut index) = op.index_of(from) else {
            return self.keep(id, op);
        };
        if crate::planted!("anybody-s-answer") {
            index = op.anybody(index);
        }
        if let Response::Refused(refusal) = response {
            op.refused_by(index, refusal);
            // The write may have run, with only its response dropped by a full link.
            let may_have_run = refusal == Refusal::Overloaded && from != self.seat;
            op.is_maybe_written |= may_have_run && matches!(op.stage, Stage::Write(_));
        }
        let verdict = match op.stage {
            Stage::Read(_) => self.read_answer(now, &mut op, index, id, response, out),
            Stage::Repair(_) => self.repair_answer(&mut op, index, id, response, out),
            Stage::Seal(_) => self.seal_answer(&mut op, index, &response),
            Stage::Write(_) => self.write_answer(now, &mut op, index, response),
            Stage::Replicate(_) => self.replicate_answer(&mut op, index, &response, out),
            Stage::Forward(_) => self.forward_answer(now, &mut op, index, id, response, out),
            Stage::Relay(_) | Stage::Propose | Stage::Parked(_) => {
                self.relay_answer(now, &mut op, index, response, out)
            }
            Stage::ExecuteAndReplicate => Verdict::Wait,
        };
        self.settle(now, id, op, verdict, out);
    }

    pub(super) fn undelivered(
        &mut self,
        now: Now,
        to: Seat,
        id: RequestId,
        may_have_arrived: bool,
        out: &mut Outbox<Out>,
    ) {
        self.build_op(id);
        let Some(mut op) = self.remove(id) else {
            self.tell_proposers(now, proposers::In::Undelivered { to, id });
            self.lose_queries(now, (to, Some(id)), out);
            return self.unconfirmed.undelivered(id, to, out);
        };
        let Some(index) = op.index_of(to) else {
            return self.keep(id, op);
        };
        op.is_maybe_written |= may_have_arrived && !matches!(op.stage, Stage::Seal(_));
        // A peer not linked since this node started may be up: links are made one by one.
        let is_unlinked_yet = self.view.health.id(to).is_none() && !may_have_arrived;
        if is_unlinked_yet && !matches!(op.stage, Stage::Forward(_)) {
            reached(Mark::NotLinkedYet);
            op.turned_away.insert(index);
        }
        let verdict = match op.stage {
            Stage::Read(_) => self.read_failed(now, &mut op, index, id, out),
            Stage::Repair(_) => repair::failed(&mut op, index),
            Stage::Seal(_) => seal::seal_failed(&mut op, index),
            Stage::Write(_) => self.write_failed(&mut op, index),
            Stage::Replicate(_) => owner::replicate_failed(&mut op, index),
            Stage::Forward(_) => {
                self.forward_failed(now, &mut op, index, id, may_have_arrived, out)
            }
            Stage::Relay(_) => Verdict::Pass(index, None),
            Stage::ExecuteAndReplicate | Stage::Propose | Stage::Parked(_) => Verdict::Wait,
        };
        self.settle(now, id, op, verdict, out);
    }

    /// Treats every request in flight to `seat` as lost, in id order.
    pub(super) fn link_lost(&mut self, now: Now, seat: Seat, out: &mut Outbox<Out>) {
        self.build_ops();
        self.unconfirmed.link_lost(seat, out);
        self.tell_proposers(now, proposers::In::LinkLost(seat));
        let waits = |op: &Op| op.index_of(seat).is_some_and(|index| op.waits_for(index));
        let waiting = self.ops.iter().filter(|(_, op)| waits(op));
        let mut ids: Vec<_> = waiting.map(|(id, _)| *id).collect();
        ids.sort_unstable();
        for id in ids {
            reached(Mark::LinkLostUnderWay);
            self.undelivered(now, seat, id, true, out);
        }
        self.lose_queries(now, (seat, None), out);
    }

    pub(super) fn settle(
        &mut self,
        now: Now,
        id: RequestId,
        mut op: Box<Op>,
        verdict: Verdict,
        out: &mut Outbox<Out>,
    ) {
        let verdict = match op.is_sloppy {
            true => self.loosen(now, id, &mut op, verdict, out),
            false => verdict,
        };
        match verdict {
            Verdict::Wait => {
                self.bound_silence(now, id, &mut op);
                self.keep(id, op);
            }
            Verdict::WaitAs(id) => {
                self.bound_silence(now, id, &mut op);
                self.keep(id, op);
            }
            Verdict::End(Ok(_)) if op.is_for(Purpose::BeforeRead) => {
                (op.change, op.is_settled) = (None, true);
                self.retry(now, op, Again::Start, out);
            }
            Verdict::End(result) if op.is_for(Purpose::Read) => {
                let verdict = self.end_read_as_change(&mut op, result);
                self.settle(now, id, op, verdict, out);
            }
            Verdict::End(result) => {
                Unconfirmed::report_fenced(&op, out);
                if result.is_ok() {
                    self.unconfirmed.acknowledged(now, id, &op, out);
                }
                self.end(&op, result, out);
            }
            Verdict::WriteAgain => {
                self.counters.restamped_writes += 1;
                reached(Mark::WriteAgain);
                self.lead_write(now, op, out);
            }
            Verdict::Pass(index, failure) => self.pass(now, op, (index, failure), out),
            Verdict::TakeOver => self.take_over(now, op, out),
            Verdict::BeginAnew => self.retry(now, op, Again::Start, out),
            Verdict::Park(again, failure) => self.park(now, op, again, failure, out),
        }
    }
}
