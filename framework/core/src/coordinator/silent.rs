//! Silent replicas: a command that can proceed without them does so as soon as they are late.
//!
//! A hung node never responds, and its links stay open. A write waits for such a node while its
//! response could complete the quorum. But there may be another way forward. A replica that
//! rejected the write because of the ring accepts it under the next ring. If enough replicas have
//! responded and some hold a newer version, the write can be restamped. A read that was forwarded,
//! or that is repairing a silent replica, can query other replicas. The requests to silent replicas
//! then count as lost: they may have been executed.
//!
//! A replica that announces a large response is not silent. The size was unknown when the command's
//! deadline was set, so the deadline is extended repeatedly, but only while the transfer makes
//! progress.

use std::time::Duration;

use crate::actor::{Now, Outbox};
use crate::app::Kind;
use crate::coordinator::op::{Again, Client, Forward, Op, Read, Replicate, Stage, Write};
use crate::coordinator::{Coordinator, Out, Verdict, owner, seal};
use crate::id::{RequestId, Seat};
use crate::peer::Response;
use crate::quorum::{Tally, WriteState};
use crate::rare::{Mark, reached};

/// The minimum time left to a command after a notice that its response is in transit. Links repeat
/// the notice every few megabytes.
const NOTICE_TIMEOUT: Duration = Duration::from_secs(2);

impl Coordinator {
    /// Extends a command's deadline because a response is in transit, and notifies the forwarding
    /// peer, if any.
    pub(super) fn answer_comes(
        &mut self,
        now: Now,
        from: Seat,
        id: RequestId,
        out: &mut Outbox<Out>,
    ) {
        let hedge_after = self.ops.get(&id).map(|op| self.hedge_after_max(op, 1));
        let Some((op, hedge_after)) = self.ops.get_mut(&id).zip(hedge_after) else {
            return;
        };
        op.change.iter_mut().for_each(|change| change.replying = Some(from));
        if !op.index_of(from).is_some_and(|index| op.waits_for(index)) {
            return;
        }
        op.deadline = op.deadline.max(now.tick + NOTICE_TIMEOUT);
        let late_at = now.tick + hedge_after;
        op.goes_on_at = op.goes_on_at.map(|at| at.max(late_at));
        if let Stage::Read(read) = &mut op.stage {
            read.late_at = read.late_at.map(|at| at.max(late_at));
        }
        if let Client::Peer(to, id) = op.client {
            let response = Response::Alive { wall: None, tick: None, held_up_ms: 0 };
            out.push(Out::Respond { to, id, response });
        }
    }

    /// Sets when a command proceeds without its pending responses, if it can.
    pub(super) fn bound_silence(&mut self, now: Now, id: RequestId, op: &mut Op) {
        if crate::planted!("waits-for-the-silent", op.goes_on_at.is_some(), true) {
            return;
        }
        let can_go_on = self.can_go_on(op);
        if !can_go_on && !op.may_pass_the_silent() {
            return;
        }
        let span = match op.stage {
            _ if !can_go_on => self.hedge_after_max(op, 1),
            Stage::Forward(_) => self.hedge_after_max(op, 2),
            // A repair may be large, and each attempt restarts from the first byte.
            Stage::Repair(_) => {
                op.pause = (op.pause * 2).max(self.hedge_after_max(op, 1));
                op.pause
            }
            // A replica that rejected the write under the old ring accepts it under the new one.
            // But a primary deposed by the new ring can only wait for the pending responses.
            _ if op.plan.kind == Kind::Write && self.is_outdated(op) => Duration::ZERO,
            _ => self.late_without(op),
        };
        op.goes_on_at = Some(now.tick + span);
        self.untimed.push(id);
    }

    /// The delay after which the slowest pending replica is late.
    fn late_without(&self, op: &Op) -> Duration {
        let silent = (0..).zip(&op.replicas).filter(|(index, _)| op.waits_for(*index));
        let span = silent.map(|(_, seat)| self.late_after(*seat)).max().unwrap_or_default();
        span.min(self.hedge_after_max(op, 1)).max(self.settings.hedge_after_min)
    }

    /// Proceeds without the replicas that have not responded.
    pub(super) fn go_on(
        &mut self,
        now: Now,
        id: RequestId,
        mut op: Box<Op>,
        out: &mut Outbox<Out>,
    ) {
        reached(Mark::SilentLeftBehind);
        op.goes_on_at = None;
        // Set the deadline timer again: it may be the timer that just fired.
        self.untimed.push(id);
        let is_forwarded = matches!(op.stage, Stage::Forward(_));
        if op.is_sloppy && (is_forwarded || !self.can_go_on(&op)) {
            let verdict = op.pass_the_silent();
            return self.settle(now, id, op, verdict, out);
        }
        let verdict = match &mut op.stage {
            Stage::Read(_) => Verdict::Park(Again::Start, op.not_met(false)),
            Stage::Repair(repair) => {
                // Record the delay, so that faster replicas are queried first from now on.
                let silent = repair.fetching.iter().chain(repair.applying.iter());
                let silent: Vec<_> = silent.map(|index| op.replicas[usize::from(index)]).collect();
                silent.into_iter().for_each(|seat| self.sample(seat, op.pause));
                return self.retry(now, op, Again::Start, out);
            }
            Stage::Seal(tally) => {
                *tally = tally.without_silent();
                seal::judge_seal(&op)
            }
            Stage::Write(write) => {
                op.is_maybe_written |= write.tally.has_open();
                write.tally = write.tally.without_silent();
                self.judge_write(&mut op)
            }
            Stage::Replicate(replicate) => {
                replicate.tally = replicate.tally.without_silent();
                owner::judge_replication(&mut op)
            }
            Stage::Forward(Forward { tried, open, stamp, .. }) => {
                let (tried, open, stamp) = (*tried, *open, *stamp);
                if !crate::planted!("silent-means-not-done") {
                    op.is_maybe_written |= op.plan.writes();
                }
                self.next_owner(&op, tried).map_or(Verdict::Wait, |to| {
                    let next = Forward { to, tried, open, stamp };
                    self.forward_elsewhere(now, id, &mut op, next, out)
                })
            }
            Stage::Relay(relay) => {
                let relay = *relay;
                self.relay_late(now, id, &mut op, relay, out)
            }
            Stage::ExecuteAndReplicate | Stage::Propose | Stage::Parked(_) => Verdict::Wait,
        };
        self.settle(now, id, op, verdict, out);
    }

    /// Whether a command can still make progress without the replicas that have not responded.
    fn can_go_on(&self, op: &Op) -> bool {
        let is_for_the_ring =
            |tally: Tally| !tally.without_silent().excusing(op.turned_away).is_out_of_reach();
        match &op.stage {
            // While there are spare replicas, those are asked.
            Stage::Read(Read { tally, late_at, .. }) => {
                late_at.is_none() && is_for_the_ring(*tally)
            }
            Stage::Seal(tally) | Stage::Replicate(Replicate { tally, .. }) => {
                is_for_the_ring(*tally)
            }
            Stage::Repair(_) => {
                let mut others = Tally::new(op.quorums);
                for index in op.quorums.all().iter().filter(|index| op.waits_for(*index)) {
                    others.fail(index);
                }
                !others.is_out_of_reach()
            }
            Stage::Write(Write { tally, .. }) => {
                let tally = tally.without_silent();
                tally.write_state() == WriteState::Superseded
                    || tally.excusing(op.turned_away).write_state() != WriteState::OutOfReach
            }
            Stage::Forward(Forward { tried, stamp, .. }) => {
                let may_be_several = !op.plan.writes() || stamp.is_some();
                may_be_several && self.next_owner(op, *tried).is_some()
            }
            // A relayed change has a time of its own to go on.
            Stage::Relay(_) => false,
            Stage::ExecuteAndReplicate | Stage::Propose | Stage::Parked(_) => false,
        }
    }
}
