//! The reply of a write that reads what it replaces, such as a delete, if it gets a second stamp.
//!
//! The second attempt may not see what the write has replaced: the owner that leads it reads only its own copy, which
//! may have missed a write, or hold the first attempt. But a quorum has answered the first. So the freshest of those
//! replies goes to the app with the last one, since only the app knows which part of a reply it needs.
//!
//! An answer is an **echo** if the replica has read the write itself, which a repair or a copy has brought there. It
//! says nothing about what the write has replaced, so it is no part of the quorum of replies. Most overtaken deletes
//! are spared that (see `replica/displaced.rs`).

use bytes::Bytes;
use smallvec::SmallVec;

use crate::actor::Outbox;
use crate::app::{Answers, Kind, Reconcile, seen};
use crate::coordinator::op::{Op, ReplicaAnswer, Stage};
use crate::coordinator::owner::has_quorum_without;
use crate::coordinator::read::{all_saw_the_same, freshest};
use crate::coordinator::{Coordinator, Out};
use crate::failure::Failure;
use crate::id::{RequestId, Seat};
use crate::peer::Response;
use crate::quorum::{Replicas, Tally, WriteState};
use crate::record::Version;

impl Op {
    /// Keeps the freshest reply to an attempt that is superseded, if a quorum has replied and no attempt came before.
    pub(super) fn note_first_reply(&mut self) {
        if self.first_reply.is_none() {
            self.first_reply = self.freshest_reply();
        }
    }

    /// Whether the write may have replaced something, and no quorum has said what. Under a new stamp, it could read itself.
    /// A clocked write replaces nothing before its probe has a reply.
    pub(super) fn has_lost_its_reply(&self) -> bool {
        let may_have_replaced = self.is_maybe_written && !self.is_clocked;
        self.plan.reconcile == Reconcile::App && may_have_replaced && self.first_reply.is_none()
    }

    /// A failure, if this attempt has its quorum only with echoes. Those that have replied may all have missed a write.
    #[inline]
    pub(super) fn lack_of_replies(&self, state: WriteState) -> Option<Failure> {
        let Stage::Write(write) = &self.stage else {
            unreachable!("the stage was matched");
        };
        let unwritten = match state {
            _ if self.plan.reconcile == Reconcile::Freshest => return None,
            WriteState::Open | WriteState::OutOfReach => return None,
            WriteState::Done => &[][..],
            WriteState::Superseded => &write.unwritten,
        };
        let is_echo = |answer: &ReplicaAnswer| seen::has_version(&answer.seen, write.stamp);
        if self.is_sloppy || self.first_reply.is_some() || !write.answers.iter().any(is_echo) {
            return None;
        }
        // Each acknowledged write is at a majority of the owners, also while the partition moves.
        let owners = self.quorums.of_owners();
        let wanted = self.quorums.wanted().min(owners.count() / 2 + 1);
        let replies = write.answers.iter().chain(unwritten).filter(|it| !is_echo(it));
        let acked = replies.map(|it| it.replica).collect::<Replicas>().within(owners).count();
        (acked < wanted).then_some(Failure::QuorumNotMet { acked, wanted, may_have_happened: true })
    }

    /// Leaves the answers that the reply of a finished attempt is made of.
    #[inline]
    pub(super) fn drop_echoes(&mut self) {
        if let Stage::Write(write) = &mut self.stage {
            drop_echoes(&mut write.answers, write.stamp);
        }
    }

    /// The freshest of the owners' replies to this attempt, if the app reconciles them and they are a quorum.
    /// Fewer may all have missed a write.
    fn freshest_reply(&self) -> Option<Bytes> {
        let Stage::Write(write) = &self.stage else {
            unreachable!("the stage was matched");
        };
        if self.plan.reconcile == Reconcile::Freshest {
            return None;
        }
        let is_owner = |it: &&ReplicaAnswer| self.quorums.all().contains(it.replica);
        let mut answers: SmallVec<[ReplicaAnswer; 3]> =
            write.answers.iter().chain(&write.unwritten).filter(is_owner).cloned().collect();
        let mut replied = Tally::new(self.quorums);
        for answer in &answers {
            replied.agree(answer.replica);
        }
        drop_echoes(&mut answers, write.stamp);
        (!answers.is_empty() && replied.is_met())
            .then(|| answers.swap_remove(freshest(&answers)).reply)
    }
}

impl Coordinator {
    /// Whether a write must wait, since this node has just started and may send it to less than a quorum. If it
    /// were stored here now, a repair could bring it to the other owners first, and their answers could be echoes.
    pub(super) fn awaits_links(&self, op: &Op) -> bool {
        let will_testify = |seat| self.view.doubts(seat) && self.is_alive(seat);
        let is_unlinked =
            |seat| seat != self.seat && (self.view.health.id(seat).is_none() || will_testify(seat));
        op.plan.kind == Kind::Write
            && op.plan.reconcile == Reconcile::App
            && !op.is_sloppy
            && !has_quorum_without(op, is_unlinked)
    }

    /// Asks the node that has stamped a forwarded write for a stamp past `by`, and tells it the first reply.
    pub(super) fn hand_back(
        &mut self,
        op: &Op,
        (to, id): (Seat, RequestId),
        by: Version,
        out: &mut Outbox<Out>,
    ) {
        self.clients.remove(&op.client);
        let response =
            Response::Superseded { by, reply: op.first_reply.clone(), seen: Bytes::new() };
        out.push(Out::Respond { to, id, response });
    }

    /// The reply of `op`, whose last attempt has replied `last`.
    #[inline]
    pub(super) fn with_first_reply(&mut self, op: &Op, last: Bytes) -> Result<Bytes, Failure> {
        let first = crate::planted!("leader-replies-alone", op.first_reply.as_ref(), None);
        let Some(first) = first else {
            return Ok(last);
        };
        let answers = Answers { freshest: last, others: vec![first.clone()] };
        // The write succeeded, even if its reply cannot be determined.
        self.reconcile(op, answers).map_err(|_| op.not_met(true))
    }
}

/// Drops the echoes of the write `stamp`, if there is another answer.
fn drop_echoes(answers: &mut SmallVec<[ReplicaAnswer; 3]>, stamp: Version) {
    let is_echo = |answer: &ReplicaAnswer| seen::has_version(&answer.seen, stamp);
    if !all_saw_the_same(answers) && !answers.iter().all(is_echo) {
        answers.retain(|answer| !is_echo(answer));
    }
}
