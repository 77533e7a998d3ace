//! Forwarding: a command for a key that this node does not own goes to an owner.
//!
//! Commands for one partition go to the same owner unless that owner does not respond. A read may
//! then go to another owner. So may a command that has certainly had no effect yet: the request
//! never left this node, the owner rejected it, or the owner reached too few replicas.
//!
//! A **write** may also go to another owner, because this node chooses its stamp. Executions with
//! the same stamp are one write, even if a paused owner resumes later and repeats it. An owner that
//! finds the stamp too old reports that and does not restamp: a later stamp could make this write
//! overwrite the client's subsequent writes. This node does not restamp either, once another owner
//! may have executed the write. An owner that has not reported its clock yet may run a release that
//! does not support given stamps. Such an owner chooses its own stamp, and then no other owner is
//! tried.
//!
//! When no owner is left, the command is parked and later restarts.

use crate::actor::{Now, Outbox};
use crate::app::{Kind, Plan};
use crate::change::Relayed;
use crate::coordinator::op::{Again, Forward, Op, Stage, is_about_the_ring};
use crate::coordinator::{Coordinator, Out, Verdict};
use crate::failure::Failure;
use crate::id::{RequestId, Seat};
use crate::peer::{GivenStamp, Request, Response};
use crate::quorum::{Need, Replicas};
use crate::rare::{Mark, reached};
use crate::record::Version;
use crate::refusal::Refusal;
use crate::view::PeerState;

impl Coordinator {
    /// Forwards a command and stores it until the response arrives.
    pub(super) fn begin_forward(&mut self, now: Now, mut op: Box<Op>, out: &mut Outbox<Out>) {
        let tried = Replicas::default();
        let Some(to) = self.next_owner(&op, tried) else {
            reached(Mark::ForwardNobody);
            let failure = nobody_left(&op);
            return self.park(now, op, Again::Start, failure, out);
        };
        let id = self.next_id();
        self.counters.forwarded += 1;
        let stamp = op.given.or_else(|| self.stamp_to_give(now, &op, false));
        let open = Replicas::default();
        self.forward(now, id, &mut op, Forward { to, tried, open, stamp }, out);
        self.bound_silence(now, id, &mut op);
        self.keep(id, op);
    }

    /// The owner to try next, after those in `tried`.
    ///
    /// An unresponsive owner may still have an open link. Forwarding to it would leave the outcome
    /// unknown, even after the caller's timeout. So owners that are down are skipped, as are
    /// leaving owners, which may be gone before they respond. Suspect owners are skipped too if
    /// another owner rejected the command because of the ring, since that owner will soon accept
    /// it.
    pub(super) fn next_owner(&self, op: &Op, tried: Replicas) -> Option<u8> {
        let is_other_shard = |index: u8| op.seat(index) == self.seat && !self.hosts(op.partition);
        let state = |index: u8| match is_other_shard(index) {
            true => PeerState::Alive,
            false => self.view.health.state(op.seat(index)),
        };
        let may_be_asked = |index: &u8| match state(*index) {
            PeerState::Alive => true,
            PeerState::Suspect => op.turned_away == Replicas::default(),
            PeerState::Leaving | PeerState::Down => false,
        };
        let next = match op.plan.kind {
            Kind::Primary | Kind::Change => {
                Some(op.primary).filter(|primary| !tried.contains(*primary))
            }
            Kind::Read | Kind::Write | Kind::Led | Kind::Clocked => {
                let count = op.quorums.of_owners().count();
                let first = self.first_choice(count);
                let turns = (0..count).map(|turn| (first + turn) % count);
                // An owner forwards a command if its own replica cannot lead it.
                let is_other = |index: u8| op.seat(index) != self.seat || is_other_shard(index);
                let untried = turns.filter(|it| !tried.contains(*it) && is_other(*it));
                untried.min_by_key(|index| state(*index))
            }
        };
        let must_keep_stamp = op.must_keep_stamp();
        next.filter(may_be_asked)
            .filter(|index| !must_keep_stamp || self.takes_stamps(op.seat(*index)))
    }

    /// Whether the node on `seat` accepts given stamps. Every node that reports its clock does.
    fn takes_stamps(&self, seat: Seat) -> bool {
        seat == self.seat || self.view.health.clock(seat).is_some()
    }

    /// The stamp that any owner must use for a write. A write that must take effect only once gets
    /// none, and runs at a single owner.
    fn stamp_to_give(&mut self, now: Now, op: &Op, is_second: bool) -> Option<GivenStamp> {
        (op.plan.kind == Kind::Write && op.plan.need != Need::All && !op.is_clocked)
            .then(|| GivenStamp { version: self.stamp(now, op.partition), is_second })
    }

    /// The position that this node tries first in every preference list of `count` owners.
    ///
    /// This node forwards all commands for one partition to one owner while that owner is alive, so
    /// they arrive in order. Different partitions spread the load over the cluster, and different
    /// forwarding nodes spread it over the owners of a partition.
    fn first_choice(&self, count: u8) -> u8 {
        u8::try_from(self.seat.0 % u64::from(count)).expect("less than a number of 8 bits")
    }

    pub(super) fn forward_answer(
        &mut self,
        now: Now,
        op: &mut Op,
        index: u8,
        id: RequestId,
        response: Response,
        out: &mut Outbox<Out>,
    ) -> Verdict {
        if !op.waits_for(index) {
            return Verdict::Wait;
        }
        let is_open = op.is_open_without(index);
        match response {
            // The link has no room for the response, and does not know that a read has no effect.
            Response::Forwarded(Err(failure))
                if failure.may_have_happened() && !op.plan.writes() =>
            {
                op.refusal = Some(Refusal::Overloaded);
                self.forward_failed(now, op, index, id, false, out)
            }
            // The command has since gone to another owner, which may still execute it.
            Response::Forwarded(Err(failure)) if is_open && !op.is_forwarded_to(index) => {
                if failure.may_have_happened() {
                    op.keep_stamp();
                }
                Verdict::Wait
            }
            Response::Forwarded(Err(failure @ Failure::QuorumNotMet { .. })) => {
                self.forward_past(now, op, id, failure, out)
            }
            // The owner cannot finish the write under its new ring. Its stamp makes another attempt safe.
            Response::Forwarded(Err(failure @ Failure::WrongEpoch { may_have_happened: true }))
                if matches!(op.stage, Stage::Forward(Forward { stamp: Some(_), .. })) =>
            {
                op.keep_stamp();
                op.is_maybe_written = true;
                Verdict::Park(Again::Start, failure)
            }
            Response::Forwarded(result) => Verdict::End(result),
            Response::Refused(_) => self.forward_failed(now, op, index, id, false, out),
            // An owner tried earlier may have executed it, and will report that.
            Response::Superseded { .. } if is_open => Verdict::Wait,
            Response::Superseded { by, reply, .. } => {
                op.first_reply = op.first_reply.take().or(reply);
                self.forward_again(now, op, index, by, out)
            }
            Response::Executed { .. }
            | Response::Applied
            | Response::Fetched { .. }
            | Response::Copied { .. }
            | Response::Compared { .. }
            | Response::Summarized(_)
            | Response::Lacking { .. }
            | Response::Voted(_)
            | Response::Queried(_)
            | Response::Alive { .. } => Verdict::Wait,
        }
    }

    pub(super) fn forward_failed(
        &mut self,
        now: Now,
        op: &mut Op,
        index: u8,
        id: RequestId,
        may_have_arrived: bool,
        out: &mut Outbox<Out>,
    ) -> Verdict {
        let is_open = op.is_open_without(index);
        let Stage::Forward(Forward { to, tried, open, stamp }) = op.stage else {
            unreachable!("the stage was matched");
        };
        if may_have_arrived || is_open {
            op.keep_stamp();
        }
        if to != index {
            return if is_open { Verdict::Wait } else { Verdict::End(Err(op.not_met(true))) };
        }
        if may_have_arrived && op.plan.writes() && stamp.is_none() {
            reached(Mark::ForwardLost);
            return Verdict::End(Err(op.not_met(true)));
        }
        if self.is_outdated(op) {
            return Verdict::Park(Again::Start, nobody_left(op));
        }
        let Some(to) = self.next_owner(op, tried) else {
            reached(Mark::ForwardNobody);
            let failure = nobody_left(op);
            return match op.refusal {
                Some(refusal) if refusal != Refusal::Recovering && !is_about_the_ring(refusal) => {
                    Verdict::End(Err(failure))
                }
                Some(_) | None => Verdict::Park(Again::Start, failure),
            };
        };
        self.forward_elsewhere(now, id, op, Forward { to, tried, open, stamp }, out)
    }

    /// Forwards a command to a further owner. That owner would take an old plan for a current one, so a command that
    /// has one starts again.
    pub(super) fn forward_elsewhere(
        &self,
        now: Now,
        id: RequestId,
        op: &mut Op,
        next: Forward,
        out: &mut Outbox<Out>,
    ) -> Verdict {
        if self.has_old_plan(op) {
            if op.must_keep_stamp() {
                op.keep_stamp();
            }
            return Verdict::BeginAnew;
        }
        reached(Mark::ForwardElsewhere);
        self.forward(now, id, op, next, out);
        Verdict::Wait
    }

    /// Forwards a command to the next owner because the last owner reached too few replicas. That
    /// owner's own links may be the cause.
    fn forward_past(
        &mut self,
        now: Now,
        op: &mut Op,
        id: RequestId,
        failure: Failure,
        out: &mut Outbox<Out>,
    ) -> Verdict {
        let Stage::Forward(Forward { tried, open, stamp, .. }) = op.stage else {
            unreachable!("the stage was matched");
        };
        let may_have_happened = failure.may_have_happened();
        if op.deadline <= now.tick || may_have_happened && stamp.is_none() {
            return Verdict::End(Err(failure));
        }
        if may_have_happened {
            op.keep_stamp();
            op.is_maybe_written = true;
        }
        let is_alive = |to: &u8| self.view.health.state(op.seat(*to)) == PeerState::Alive;
        let Some(to) = self.next_owner(op, tried).filter(is_alive) else {
            return Verdict::End(Err(failure));
        };
        self.forward_elsewhere(now, id, op, Forward { to, tried, open, stamp }, out)
    }

    /// Resends a write with a later stamp to an owner that found a newer version.
    ///
    /// The request gets a new id, so responses for the old stamp are ignored.
    fn forward_again(
        &mut self,
        now: Now,
        op: &mut Op,
        index: u8,
        by: Version,
        out: &mut Outbox<Out>,
    ) -> Verdict {
        self.clock.observe(by.stamp);
        // Another owner may have executed the write, and a reader may have seen it before the newer
        // version. Then it must not take effect again.
        if op.given.is_some() {
            return Verdict::End(Err(op.not_met(true)));
        }
        op.is_maybe_written = true;
        // After a pause, a node handles responses before its timers.
        if op.deadline <= now.tick {
            return Verdict::End(Err(op.timed_out()));
        }
        if self.is_outdated(op) || self.has_old_plan(op) || self.is_behind(op, by) {
            return Verdict::Park(Again::Start, Failure::WrongEpoch { may_have_happened: true });
        }
        reached(Mark::ForwardStampedAgain);
        let id = self.next_id();
        let stamp = self.stamp_to_give(now, op, true);
        let (tried, open) = (Replicas::default(), Replicas::default());
        self.forward(now, id, op, Forward { to: index, tried, open, stamp }, out);
        Verdict::WaitAs(id)
    }

    /// Forwards a command to one owner.
    fn forward(
        &self,
        now: Now,
        id: RequestId,
        op: &mut Op,
        mut next: Forward,
        out: &mut Outbox<Out>,
    ) {
        let to = op.seat(next.to);
        next.tried.insert(next.to);
        next.open.insert(next.to);
        next.stamp = next.stamp.filter(|_| self.takes_stamps(to));
        let stamp = crate::planted!("forwarded-twice", next.stamp, None);
        let request = self.forward_request(now, op, next.to, stamp, None);
        out.push(Out::Send { to, id, request });
        op.enter(Stage::Forward(next));
    }

    /// The request that hands `op` to the owner at index `to`.
    ///
    /// The request may be delayed or the receiver paused, so it carries a start deadline on the
    /// receiver's clock. Otherwise a write already reported to its client as having an unknown
    /// outcome could be stamped later than that client's subsequent writes.
    pub(super) fn forward_request(
        &self,
        now: Now,
        op: &Op,
        to: u8,
        stamp: Option<GivenStamp>,
        change: Option<Relayed>,
    ) -> Request {
        let left = op.deadline.since(now.tick).as_millis();
        let plan = match op.plan {
            plan if op.is_clocked => Plan { kind: Kind::Clocked, ..plan },
            plan @ Plan { kind: Kind::Read, need: Need::Majority, .. }
                if change.is_none() && crate::planted!("forwarded-read-ignores-its-token") =>
            {
                Plan { need: Need::up_to(1), ..plan }
            }
            plan => plan,
        };
        Request::Forward {
            app: op.app,
            key: op.key,
            plan,
            command: op.command.clone(),
            timeout_ms: u32::try_from(left).unwrap_or(u32::MAX),
            until: match op.seat(to) {
                own if own == self.seat => Some(op.deadline),
                peer => self.view.health.tick_there(peer, op.deadline),
            },
            stamp,
            namespace: op.namespace,
            change: change.map(Box::new),
        }
    }
}

/// The failure when no owner ran the command. The last refusal is more informative than that other
/// owners were unreachable.
fn nobody_left(op: &Op) -> Failure {
    let partition = op.partition.0;
    match (op.refusal, op.plan.kind) {
        (Some(refusal), _) => op.refused(refusal),
        (None, Kind::Primary) => Failure::PrimaryDown { partition },
        (None, Kind::Read | Kind::Write | Kind::Change | Kind::Led | Kind::Clocked) => {
            Failure::OwnersDown { partition }
        }
    }
}
