//! Reads: sent to a quorum of replicas, fastest first, and to spare replicas if those are late or
//! reject the read. If the responses differ, a repair runs before the reply.
//!
//! While the partition moves, targets are queried too, although they may have no data yet. The
//! repair sends them the records read, so that a later read in the new layout sees those records.

use bytes::Bytes;
use smallvec::SmallVec;

use crate::actor::{Instant, Now, Outbox};
use crate::app::{Answers, Reconcile, seen};
use crate::buffers::{Claim, LARGE_BYTES_MIN};
use crate::change::ReadVote;
use crate::coordinator::op::{Again, Op, Read, ReplicaAnswer, Stage};
use crate::coordinator::repair::{needless, stale_replicas};
use crate::coordinator::{Coordinator, Out, Verdict};
use crate::id::RequestId;
use crate::peer::{Execute, Request, Response};
use crate::quorum::{Replicas, Tally, Wanting};
use crate::rare::{Mark, reached, switched_on};
use crate::record::Freshness;
use crate::refusal::Refusal;

impl Coordinator {
    pub(super) fn begin_read(
        &mut self,
        now: Now,
        id: RequestId,
        op: &mut Op,
        out: &mut Outbox<Out>,
    ) {
        let mut read = Read {
            tally: Tally::new(op.quorums),
            asked: SmallVec::new(),
            answers: SmallVec::new(),
            late_at: None,
            overdue: Replicas::default(),
            votes: SmallVec::new(),
        };
        if op.quorums.are_two() {
            reached(Mark::JointRead);
        }
        for index in op.full.within(op.quorums.all()).iter() {
            let mut without = read.tally;
            without.fail(index);
            if crate::planted!("full-is-asked-again", !without.is_out_of_reach(), false) {
                read.tally = without;
                read.asked.push((index, now.tick));
            }
        }
        self.ask_quorum(now, id, op, &mut read, out);
        if switched_on(Mark::SpareReadAtOnce) {
            let anybody = op.quorums.wanting(Replicas::default());
            self.ask(now, id, op, &mut read, anybody, out);
        }
        op.enter(Stage::Read(read));
    }

    /// Queries as many more replicas as make a quorum with those that have responded. Returns whether it found any.
    #[inline]
    fn ask_quorum(
        &self,
        now: Now,
        id: RequestId,
        op: &Op,
        read: &mut Read,
        out: &mut Outbox<Out>,
    ) -> bool {
        let mut counted = read.tally.agreed();
        while let Some(index) = self.ask(now, id, op, read, op.quorums.wanting(counted), out) {
            counted.insert(index);
        }
        counted != read.tally.agreed()
    }

    /// Queries one more replica for each layout that needs responses, or one for both if possible.
    fn ask_spares(
        &self,
        now: Now,
        id: RequestId,
        op: &Op,
        read: &mut Read,
        mut wanting: Wanting,
        out: &mut Outbox<Out>,
    ) {
        let mut has_asked = false;
        while let Some(index) = self.ask(now, id, op, read, wanting, out) {
            wanting.serve(index);
            has_asked = true;
        }
        if !has_asked {
            read.late_at = None;
        }
    }

    /// Queries the fastest replica that is needed and not yet queried, preferring one that counts
    /// in both layouts. Returns its index.
    fn ask(
        &self,
        now: Now,
        id: RequestId,
        op: &Op,
        read: &mut Read,
        wanting: Wanting,
        out: &mut Outbox<Out>,
    ) -> Option<u8> {
        if wanting.is_none() {
            return None;
        }
        let is_passed_over = |index| read.asked_at(index).is_some() || !wanting.has(index);
        let index = self.fastest(&op.replicas, is_passed_over, |index| wanting.in_both(index))?;
        read.asked.push((index, now.tick));
        let execute = Execute {
            partition: op.partition,
            app: op.app,
            command: op.command.clone(),
            stamp: None,
            wants_seen: op.quorums.want_several() || !self.cache_prefixes.is_empty(),
            // A smaller quorum may miss a change anyway.
            register: (op.quorums.reach_majority() && !op.is_settled)
                .then(|| self.register_of(op).1),
        };
        self.send(op.partition, op.seat(index), id, Request::Execute(execute), out);
        read.late_at = self.late_at(now, op, read);
        Some(index)
    }

    /// When the slowest of the replicas that may still be on time is late; `None` when there is no spare.
    fn late_at(&self, now: Now, op: &Op, read: &Read) -> Option<Instant> {
        if crate::planted!("no-spare-is-asked", read.asked.len() == op.replicas.len(), true) {
            return None;
        }
        let is_expected = |index| read.tally.is_open(index) && !read.overdue.contains(index);
        let open = read.asked.iter().filter(|(index, _)| is_expected(*index));
        let span = open.map(|(index, _)| self.late_after(op.seat(*index))).max();
        let (min, max) = (self.settings.hedge_after_min, self.hedge_after_max(op, 1));
        Some(now.tick + span.unwrap_or_default().min(max).max(min))
    }

    /// Sends a read to a spare for each replica that is late.
    pub(super) fn hedge_read(
        &mut self,
        now: Now,
        op: &mut Op,
        id: RequestId,
        out: &mut Outbox<Out>,
    ) {
        let Stage::Read(mut read) = std::mem::replace(&mut op.stage, Stage::ExecuteAndReplicate)
        else {
            unreachable!("only reads fall due before their deadline");
        };
        for (index, asked_at) in &read.asked {
            if read.tally.is_open(*index) {
                self.sample(op.seat(*index), now.tick.since(*asked_at));
                read.overdue.insert(*index);
            }
        }
        read.late_at = None;
        if self.ask_quorum(now, id, op, &mut read, out) {
            self.counters.hedged_reads += 1;
            reached(Mark::SpareRead);
        }
        op.stage = Stage::Read(read);
    }

    pub(super) fn read_answer(
        &mut self,
        now: Now,
        op: &mut Op,
        index: u8,
        id: RequestId,
        response: Response,
        out: &mut Outbox<Out>,
    ) -> Verdict {
        let Response::Executed { mut reply, seen, vote } = response else {
            return self.read_failed(now, op, index, id, out);
        };
        let (seat, bytes) = (op.seat(index), reply.len());
        // It may wait here for a slower owner. The local replica has taken the memory of its own reply.
        let is_large = bytes >= LARGE_BYTES_MIN && seat != self.seat;
        if is_large && self.apps.buffers().hold(&mut reply, bytes, Claim::Output).is_err() {
            return Verdict::End(Err(op.refused(Refusal::Overloaded)));
        }
        let Stage::Read(read) = &mut op.stage else {
            unreachable!("the stage was matched");
        };
        let Some(asked_at) = read.asked_at(index).filter(|_| read.tally.agree(index)) else {
            return Verdict::Wait;
        };
        self.sample(seat, now.tick.since(asked_at));
        read.answers.push(ReplicaAnswer { replica: index, reply, seen });
        read.votes.push(vote);
        if crate::planted!("first-answer-read", !read.tally.is_met(), false) {
            return Verdict::Wait;
        }
        // After a rollback there may be too few acceptors to decide anything. No namespace is agreed then.
        if ReadVote::are_in_doubt(read.votes.iter().copied()) && !self.view.health.has_old_wire() {
            self.counters.settled_reads += 1;
            return Self::settle_for_read(op);
        }
        let answers = std::mem::take(&mut read.answers);
        self.share_read(op, &answers, out);
        self.conclude_read(op, &answers, out)
    }

    pub(super) fn read_failed(
        &mut self,
        now: Now,
        op: &mut Op,
        index: u8,
        id: RequestId,
        out: &mut Outbox<Out>,
    ) -> Verdict {
        let Stage::Read(mut read) = std::mem::replace(&mut op.stage, Stage::ExecuteAndReplicate)
        else {
            unreachable!("the stage was matched");
        };
        if read.tally.fail(index) && !read.tally.is_out_of_reach() {
            reached(Mark::ReadFailedOver);
            let wanting = op.quorums.wanting(read.tally.agreed()).around(index);
            self.ask_spares(now, id, op, &mut read, wanting, out);
            // The spare replica may become late before the replicas queried first.
            self.untimed.push(id);
        }
        let is_lost = read.tally.is_out_of_reach();
        let is_for_the_ring = !read.tally.excusing(op.turned_away).is_out_of_reach();
        op.stage = Stage::Read(read);
        if !is_lost {
            return Verdict::Wait;
        }
        let failure = op.not_met(false);
        if is_for_the_ring {
            return Verdict::Park(Again::Start, failure);
        }
        reached(Mark::ReadOutOfReach);
        Verdict::End(Err(failure))
    }

    fn conclude_read(
        &mut self,
        op: &mut Op,
        answers: &[ReplicaAnswer],
        out: &mut Outbox<Out>,
    ) -> Verdict {
        if self.needs_the_proposer(op, answers) {
            return self.read_as_change(op);
        }
        let reply = match self.one_reply(op, answers) {
            Ok(reply) => reply,
            Err(refusal) => return Verdict::End(Err(op.refused(refusal))),
        };
        let mut stale = stale_replicas(answers);
        if stale.is_empty() && switched_on(Mark::RepairForNothing) {
            stale = needless(answers);
        }
        if crate::planted!("no-write-back", stale.is_empty(), true) {
            return Verdict::End(Ok(reply));
        }
        let behind: Replicas = stale.iter().map(|stale| stale.replica).collect();
        let is_whole = answers.iter().any(|answer| !behind.contains(answer.replica));
        // The app can reconcile several incomplete replies.
        let stands = is_whole || op.plan.reconcile == Reconcile::App;
        let reply = stands.then_some(reply);
        self.counters.read_repairs += 1;
        reached(Mark::RepairBegun);
        Verdict::WaitAs(self.begin_repair(op, answers, reply, stale, out))
    }

    /// Reconciles the replicas' replies into one.
    pub(super) fn one_reply(
        &mut self,
        op: &Op,
        answers: &[ReplicaAnswer],
    ) -> Result<Bytes, Refusal> {
        let best = freshest(answers);
        match op.plan.reconcile {
            Reconcile::Freshest => Ok(answers[best].reply.clone()),
            Reconcile::App => {
                let others = answers.iter().enumerate().filter(|(at, _)| *at != best);
                let others = others.map(|(_, answer)| answer.reply.clone()).collect();
                let freshest = answers[best].reply.clone();
                self.reconcile(op, Answers { freshest, others })
            }
        }
    }

    pub(super) fn reconcile(&mut self, op: &Op, answers: Answers<Bytes>) -> Result<Bytes, Refusal> {
        let reply = self.apps.reconcile(op.app, &op.command, answers);
        reply.map_err(|no| no.refusal(|panic| self.panics.push(panic)))
    }

    /// Whether replies that the app would merge differ in an agreed namespace. A scan does not report the
    /// tombstones that it passes, so no merge could tell a key that one replica lacks from one that it has deleted.
    fn needs_the_proposer(&self, op: &Op, answers: &[ReplicaAnswer]) -> bool {
        let is_agreed = |it| self.view.ring.as_ref().is_some_and(|ring| ring.is_agreed(it));
        op.plan.reconcile == Reconcile::App
            && op.namespace.is_some_and(is_agreed)
            && op.quorums.reach_majority()
            && answers.windows(2).any(|pair| {
                crate::planted!("listings-are-merged", pair[0].reply != pair[1].reply, false)
            })
    }
}

/// Whether all replicas read the same versions, or were not asked to report them.
pub(super) fn all_saw_the_same(answers: &[ReplicaAnswer]) -> bool {
    answers.windows(2).all(|pair| pair[0].seen == pair[1].seen)
}

/// The index of the response that read the freshest record, or the first on a tie. A complete
/// response ranks above one that lacks records that others read, such as that of a target still
/// receiving its data.
pub(super) fn freshest(answers: &[ReplicaAnswer]) -> usize {
    if all_saw_the_same(answers) {
        return 0;
    }
    let stale: Replicas = stale_replicas(answers).iter().map(|stale| stale.replica).collect();
    let newest = |answer: &ReplicaAnswer| {
        let read = seen::entries(answer.seen.clone()).unwrap_or_default();
        read.into_iter().map(|(_, freshness)| freshness).max().unwrap_or(Freshness::NONE)
    };
    let rank = |(at, answer): (usize, &ReplicaAnswer)| {
        (!stale.contains(answer.replica), newest(answer), usize::MAX - at)
    };
    let best = answers.iter().enumerate().max_by_key(|&pair| rank(pair));
    best.map_or(0, |(at, _)| at)
}
