//! Leading: a command runs at the local replica, and its writes go to the other replicas.
//!
//! Primary commands run this way at the primary, one at a time, unless the ring makes them changes.
//! The other replicas accept a
//! primary's records only from the current primary. Serial execution is free, since the replica
//! store handles one message at a time. A write that found a newer version also runs this way, at
//! any owner, and so does every [`Kind::Led`] command.
//!
//! A primary command that wrote nothing is **confirmed**: the node sends the records it read to the
//! other replicas, as the primary, and a write quorum must accept them. This is needed because a
//! primary may have been deposed without knowing it, and may read records older than those its
//! successor has acknowledged. Before it leads any command, the successor copies from enough owners
//! that know the new ring to intersect any w owners. An owner that knows the new ring rejects the
//! old primary. So if w owners accept, no successor had acknowledged anything when the command ran.
//! With w = 1 there is no confirmation, and a deposed primary may answer.
//!
//! The records that a command read are replicated whether or not it also wrote. They may come from
//! an unacknowledged command and exist only at this primary, so they could be lost with the primary
//! after the reader has seen them. Records found by a scan are not sent.
//!
//! A primary's records are provisional (`replica/provisional.rs`). Once a write quorum has accepted them, they are sent
//! again as committed. No client waits for that.
//!
//! Records rejected because of the ring are resent. For a primary command, this happens only if
//! this node has been primary without interruption. Otherwise another primary may have led commands
//! unaware of this one, and records that it overwrote would be counted as stored.

use bytes::Bytes;

use crate::actor::{Now, Outbox};
use crate::app::Kind;
use crate::coordinator::op::{Again, Client, Op, Replicate, Stage, is_about_the_ring};
use crate::coordinator::{Coordinator, Out, Verdict};
use crate::entry::Entry;
use crate::id::{RequestId, Seat};
use crate::peer::{Request, Response};
use crate::quorum::{Replicas, Tally};
use crate::rare::{Mark, reached};
use crate::record::Freshness;
use crate::refusal::Refusal;
use crate::replica::{ExecutedAndReplicated, Leader};
use crate::view::PeerState;

impl Coordinator {
    pub(super) fn begin_lead(
        &mut self,
        now: Now,
        id: RequestId,
        op: &mut Op,
        out: &mut Outbox<Out>,
    ) {
        let stamp = self.stamp_of(now, op);
        let (app, command) = (op.app, op.command.clone());
        let leader = match op.plan.kind {
            Kind::Primary => Leader::Primary,
            Kind::Led => Leader::Owner,
            Kind::Read | Kind::Write | Kind::Change | Kind::Clocked => Leader::Writer,
        };
        let (partition, n) = (op.partition, op.plan.n);
        out.push(Out::ExecuteAndReplicate { id, partition, app, command, stamp, n, leader });
        op.turned_away = Replicas::default();
        op.kept = Replicas::default();
        op.is_interrupted = false;
        op.enter(Stage::ExecuteAndReplicate);
    }

    /// Whether another owner may lead the command `id` if the local replica refuses. One that is tried again stays here: if
    /// all disks are slow, it has to wait for one.
    pub(crate) fn has_other_leader(&self, id: RequestId) -> bool {
        self.ops.get(&id).is_some_and(|op| {
            op.plan.kind == Kind::Led
                && !op.was_parked
                && self
                    .next_owner(op, Replicas::default())
                    .is_some_and(|it| self.is_alive(op.seat(it)))
        })
    }

    /// Whether enough replicas are not known to be down.
    pub(super) fn may_reach_quorum(&self, op: &Op) -> bool {
        let is_down = |seat| seat != self.seat && self.view.health.state(seat) == PeerState::Down;
        has_quorum_without(op, is_down)
    }

    pub(super) fn led(
        &mut self,
        now: Now,
        id: RequestId,
        outcome: Result<ExecutedAndReplicated, Refusal>,
        out: &mut Outbox<Out>,
    ) {
        let Some(mut op) = self.remove(id) else {
            return;
        };
        let led = match outcome {
            Ok(led) => led,
            Err(refusal) => return self.lead_refused(now, op, refusal, out),
        };
        self.clock.observe(led.latest);
        let ExecutedAndReplicated { reply, mut records, read, retired, .. } = led;
        let has_written = !records.is_empty();
        if self.is_outdated(&op) {
            op.is_maybe_written |= has_written;
            let again =
                if has_written { Again::Replicate { records, reply } } else { Again::Start };
            return self.retry(now, op, again, out);
        }
        let mut tally = Tally::new(op.quorums);
        let mut alone = tally;
        alone.agree(op.index_of(self.seat).expect("only an owner leads"));
        let is_confirmed = op.plan.kind == Kind::Primary
            && crate::planted!("read-by-the-deposed", !alone.is_met(), false);
        let is_unkept = has_written && self.hears_of_own;
        if crate::planted!("own-copy-counts-unkept", !is_unkept, true) {
            tally = alone;
        }
        if crate::planted!("read-not-sent-along", is_confirmed, false) {
            records.extend(read);
        }
        if has_written || is_confirmed {
            self.replicate(&op, id, &records, Some(self.seat), out);
        }
        if !retired.is_empty() {
            self.retire(now, id, &op, retired, out);
        }
        if tally.is_met() && has_written {
            self.unconfirmed.written(
                now,
                id,
                (op.partition, &op.replicas, Some(op.kept)),
                tally,
                out,
            );
        }
        if tally.is_met() || !(has_written || is_confirmed) {
            self.commit(&op, &records, out);
            return self.end(&op, Ok(reply), out);
        }
        op.is_maybe_written |= has_written;
        op.enter(Stage::Replicate(Replicate { tally, reply, records, has_written }));
        if op.is_sloppy {
            self.bound_silence(now, id, &mut op);
        }
        self.keep(id, op);
    }

    fn lead_refused(&mut self, now: Now, mut op: Box<Op>, refusal: Refusal, out: &mut Outbox<Out>) {
        match (if op.is_clocked { Kind::Clocked } else { op.plan.kind }, refusal) {
            (Kind::Write, refusal)
                if matches!(refusal, Refusal::Recovering | Refusal::OutOfMemory)
                    || is_about_the_ring(refusal) =>
            {
                if refusal == Refusal::Recovering {
                    reached(Mark::LeadWhileRecovering);
                }
                // This replica cannot lead now, but other replicas may still accept the write.
                self.write_again(now, op, out);
            }
            (Kind::Write, _) => self.end(&op, Err(op.not_met(true)), out),
            (Kind::Primary, refusal)
                if refusal == Refusal::Recovering || is_about_the_ring(refusal) =>
            {
                op.refusal = Some(refusal);
                let failure = op.refused(refusal);
                self.park(now, op, Again::Start, failure, out);
            }
            (Kind::Led | Kind::Clocked, refusal)
                if matches!(refusal, Refusal::Recovering | Refusal::Overloaded)
                    || is_about_the_ring(refusal) =>
            {
                op.refusal = Some(refusal);
                let Client::Peer(to, id) = op.client else {
                    return self.begin_forward(now, op, out);
                };
                self.clients.remove(&op.client);
                out.push(Out::Respond { to, id, response: Response::Refused(refusal) });
            }
            (Kind::Primary | Kind::Read | Kind::Change | Kind::Led | Kind::Clocked, _) => {
                self.end(&op, Err(op.refused(refusal)), out);
            }
        }
    }

    pub(super) fn replicate_answer(
        &mut self,
        op: &mut Op,
        index: u8,
        response: &Response,
        out: &mut Outbox<Out>,
    ) -> Verdict {
        if let Stage::Replicate(Replicate { tally, .. }) = &mut op.stage {
            match response {
                Response::Applied => tally.agree(index),
                Response::Refused(_) | Response::Superseded { .. } => tally.fail(index),
                Response::Executed { .. }
                | Response::Fetched { .. }
                | Response::Copied { .. }
                | Response::Compared { .. }
                | Response::Summarized(_)
                | Response::Lacking { .. }
                | Response::Voted(_)
                | Response::Queried(_)
                | Response::Forwarded(_)
                | Response::Alive { .. } => false,
            };
        }
        if let Stage::Replicate(Replicate { tally, records, .. }) = &op.stage
            && tally.is_met()
        {
            self.commit(op, records, out);
        }
        judge_replication(op)
    }

    /// Tells all replicas that a write quorum has accepted the provisional ones among `records`.
    fn commit(&mut self, op: &Op, records: &[Entry], out: &mut Outbox<Out>) {
        let provisional = records.iter().filter(|it| it.record.freshness.is_provisional());
        let mut committed: Vec<_> = provisional.cloned().collect();
        if !committed.is_empty() {
            committed.iter_mut().for_each(|it| it.record.freshness.touched = Freshness::COMMITTED);
            let id = self.ids.draw();
            self.replicate(op, id, &committed, None, out);
        }
    }

    /// Resends the records of an already executed command to all current replicas.
    pub(super) fn replicate_again(
        &mut self,
        op: &mut Op,
        id: RequestId,
        records: Vec<Entry>,
        reply: Bytes,
        out: &mut Outbox<Out>,
    ) {
        op.turned_away = Replicas::default();
        op.kept = Replicas::default();
        self.replicate(op, id, &records, None, out);
        let tally = Tally::new(op.quorums);
        op.enter(Stage::Replicate(Replicate { tally, reply, records, has_written: true }));
    }

    fn replicate(
        &self,
        op: &Op,
        id: RequestId,
        records: &[Entry],
        but: Option<Seat>,
        out: &mut Outbox<Out>,
    ) {
        let as_primary = op.plan.kind == Kind::Primary && op.change.is_none();
        let is_write = op.plan.kind == Kind::Write
            && op.change.is_none()
            && !op.is_sloppy
            && self.view.ring.as_ref().is_some_and(|ring| ring.is_finalized());
        for seat in op.replicas.iter().filter(|seat| Some(**seat) != but) {
            let records = records.to_vec();
            let request = Request::Apply { partition: op.partition, records, as_primary, is_write };
            self.send(op.partition, *seat, id, request, out);
        }
    }
}

/// Whether the replicas of `op` that are not missing make a quorum.
pub(super) fn has_quorum_without(op: &Op, is_missing: impl Fn(Seat) -> bool) -> bool {
    let mut tally = Tally::new(op.quorums);
    for index in op.quorums.all().iter().filter(|index| is_missing(op.seat(*index))) {
        tally.fail(index);
    }
    !tally.is_out_of_reach()
}

pub(super) fn replicate_failed(op: &mut Op, index: u8) -> Verdict {
    if let Stage::Replicate(Replicate { tally, .. }) = &mut op.stage {
        tally.fail(index);
    }
    judge_replication(op)
}

pub(super) fn judge_replication(op: &mut Op) -> Verdict {
    let Stage::Replicate(Replicate { tally, reply, records, has_written }) = &mut op.stage else {
        unreachable!("the stage was matched");
    };
    if tally.is_met() {
        return Verdict::End(Ok(reply.clone()));
    }
    if !tally.is_out_of_reach() {
        return Verdict::Wait;
    }
    let is_for_the_ring = !tally.excusing(op.turned_away).is_out_of_reach();
    let again = match std::mem::take(records) {
        records if *has_written => Again::Replicate { records, reply: reply.clone() },
        _ => Again::Start,
    };
    let failure = op.not_met(matches!(again, Again::Replicate { .. }));
    if is_for_the_ring {
        return Verdict::Park(again, failure);
    }
    reached(Mark::ReplicationOutOfReach);
    Verdict::End(Err(failure))
}
