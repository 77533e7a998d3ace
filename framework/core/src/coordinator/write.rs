//! Writes: sent to all replicas at once, and acknowledged when a quorum holds them.
//!
//! A replica that holds a version newer than the write's stamp reports that instead of writing, and
//! does not count. When too few replicas remain for a quorum, the coordinator advances its clock
//! past that version and writes again before it acknowledges. So every acknowledged write is
//! visible, whatever the clock skew. See [`Tally::write_state`] for the argument.
//!
//! The coordinator leads the second attempt (see `owner.rs`). By then a quorum has reported its
//! versions, so a version newer than the second stamp is concurrent with this command and may be
//! ordered after it. A replica that keeps a newer version therefore counts, and no third stamp is
//! needed, however many clients write at once. These are the two phases of Lynch and Shvartsman,
//! *Robust Emulation of Shared Memory Using Dynamic Quorum-Acknowledged Broadcasts* (1997). The
//! first phase is skipped as long as no replica objects. So a reader may see the first attempt, and the
//! write may take effect twice. A **clocked** write never skips it: its first attempt is a probe, to which
//! every replica objects.
//!
//! A write that replicas reject because of the ring is resent with the same stamp. To replicas that
//! already have it, this is just a duplicate message. By then the replicas may have changed, and
//! the sender may no longer be one of them. `first_reply.rs` says what a write replies after a second stamp.

use smallvec::SmallVec;

use crate::actor::{Now, Outbox};
use crate::app::Reconcile;
use crate::coordinator::op::{Again, Op, ReplicaAnswer, Stage, Write};
use crate::coordinator::{Coordinator, Out, Verdict};
use crate::failure::Failure;
use crate::hlc::Stamp;
use crate::id::{RequestId, Seat};
use crate::peer::{Execute, Request, Response};
use crate::quorum::{Need, Replicas, Tally, WriteState};
use crate::rare::{Mark, reached};
use crate::record::Version;
use crate::refusal::Refusal;

impl Coordinator {
    /// Sends the write to all replicas, with the stamp that it has or a new one, and stores it until
    /// they answer.
    pub(super) fn send_write(
        &mut self,
        now: Now,
        id: RequestId,
        mut op: Box<Op>,
        stamp: Option<Version>,
        out: &mut Outbox<Out>,
    ) {
        let probe = crate::planted!("clocks-are-not-asked", op.is_clocked, false)
            .then_some(Version { epoch: op.layout_epoch, stamp: Stamp::PROBE, node: self.node });
        let stamp = stamp.or(probe).unwrap_or_else(|| self.stamp_of(now, &op));
        if op.quorums.are_two() {
            reached(Mark::JointWrite);
        }
        op.turned_away = Replicas::default();
        op.kept = Replicas::default();
        op.late = Replicas::default();
        op.replicas.truncate(op.quorums.all().count().into());
        for seat in &op.replicas {
            self.send_execute(id, &op, *seat, stamp, out);
        }
        op.enter(Stage::Write(Write {
            stamp,
            tally: match op.plan.need {
                Need::All => Tally::unanimous(op.quorums, stamp.epoch == op.layout_epoch),
                Need::Majority | Need::Exactly(_) | Need::UpTo(_) => Tally::new(op.quorums),
            },
            answers: SmallVec::new(),
            unwritten: Vec::new(),
            newest: Version::NONE,
            fenced: Replicas::default(),
            sent_at: now.tick,
        }));
        if op.is_sloppy {
            // No owner may ever answer.
            return self.settle(now, id, op, Verdict::Wait, out);
        }
        self.keep(id, op);
    }

    pub(super) fn send_execute(
        &self,
        id: RequestId,
        op: &Op,
        to: Seat,
        stamp: Version,
        out: &mut Outbox<Out>,
    ) {
        let has_reply = op.plan.reconcile == Reconcile::App;
        let execute = Execute {
            partition: op.partition,
            app: op.app,
            command: op.command.clone(),
            stamp: Some(stamp),
            // A forwarded write may come again. Its read set then shows that the first reply stands.
            wants_seen: op.quorums.want_several() || has_reply && op.given.is_some(),
            register: has_reply.then(|| self.register_of(op).1),
        };
        self.send(op.partition, to, id, Request::Execute(execute), out);
    }

    pub(super) fn write_answer(
        &mut self,
        now: Now,
        op: &mut Op,
        index: u8,
        response: Response,
    ) -> Verdict {
        let seat = op.seat(index);
        let Stage::Write(write) = &mut op.stage else {
            unreachable!("the stage was matched");
        };
        let waited = now.tick.since(write.sent_at);
        match response {
            Response::Executed { reply, seen, .. } => {
                op.is_maybe_written = true;
                if write.tally.agree(index) {
                    write.answers.push(ReplicaAnswer { replica: index, reply, seen });
                }
            }
            Response::Superseded { by, reply, seen } => {
                if write.tally.supersede(index) {
                    if by.is_fence() {
                        write.fenced.insert(index);
                    }
                    let answer = reply.map(|reply| ReplicaAnswer { replica: index, reply, seen });
                    write.unwritten.extend(answer);
                }
                write.newest = write.newest.max(by);
            }
            Response::Refused(refusal) => {
                if refusal == Refusal::Recovering {
                    reached(Mark::WriteMetRecovering);
                    op.is_maybe_written = true;
                }
                write.tally.fail(index);
            }
            Response::Applied
            | Response::Fetched { .. }
            | Response::Copied { .. }
            | Response::Compared { .. }
            | Response::Summarized(_)
            | Response::Lacking { .. }
            | Response::Voted(_)
            | Response::Queried(_)
            | Response::Forwarded(_)
            | Response::Alive { .. } => {}
        }
        self.sample(seat, waited);
        self.judge_write(op)
    }

    /// Whether `newest` was stamped under a later layout than this node knows. No stamp from this
    /// node can exceed it.
    pub(super) fn is_behind(&self, op: &Op, newest: Version) -> bool {
        self.view.ring.as_ref().is_some_and(|ring| ring.layout_epoch(op.partition) < newest.epoch)
    }

    pub(super) fn write_failed(&mut self, op: &mut Op, index: u8) -> Verdict {
        if let Stage::Write(write) = &mut op.stage {
            write.tally.fail(index);
        }
        self.judge_write(op)
    }

    pub(super) fn judge_write(&mut self, op: &mut Op) -> Verdict {
        if op.has_fallbacks() {
            prefer_replies_of_owners(op);
        }
        let Stage::Write(write) = &op.stage else {
            unreachable!("the stage was matched");
        };
        if !crate::planted!("not-past-newer") {
            self.clock.observe(write.newest.stamp);
        }
        let Write { tally, newest, stamp, fenced, .. } = *write;
        let state = tally.write_state();
        if let Some(failure) = op.lack_of_replies(state) {
            return if tally.has_open() { Verdict::Wait } else { Verdict::End(Err(failure)) };
        }
        match state {
            WriteState::Open | WriteState::OutOfReach => {}
            WriteState::Done => op.drop_echoes(),
            WriteState::Superseded => {
                op.note_first_reply();
                self.seal_for(op);
            }
        }
        match state {
            WriteState::Open => Verdict::Wait,
            WriteState::Superseded if self.is_behind(op, newest) => {
                reached(Mark::WriteOfLaterLayout);
                Verdict::Park(Again::Write(stamp), Failure::WrongEpoch { may_have_happened: false })
            }
            // A replica may have accepted the write under an earlier layout, and a reader may have
            // seen it before the newer version. It must not take effect again, and its outcome is
            // unknown.
            WriteState::Superseded if op.plan.need == Need::All && op.is_maybe_written => {
                Verdict::End(Err(op.not_met(true)))
            }
            WriteState::Superseded => Verdict::WriteAgain,
            // A fence is no later write, so a replica that it stopped lacks this one.
            WriteState::Done if fenced.count() > 0 && !tally.is_met() => {
                reached(Mark::FencedInPart);
                Verdict::End(Err(op.not_met(true)))
            }
            WriteState::Done => match self.one_reply(op, answers_of(op)) {
                Ok(reply) => Verdict::End(Ok(reply)),
                // The write succeeded, but its reply cannot be determined.
                Err(_) => Verdict::End(Err(op.not_met(true))),
            },
            // The app failed at some replicas. The outcome depends on the remaining responses.
            WriteState::OutOfReach if tally.has_open() && op.is_refused_by_the_app() => {
                Verdict::Wait
            }
            WriteState::OutOfReach => {
                let failure = op.not_met(tally.has_open());
                if tally.excusing(op.turned_away).write_state() != WriteState::OutOfReach {
                    op.is_maybe_written |= tally.has_open();
                    return Verdict::Park(Again::Write(stamp), failure);
                }
                reached(Mark::WriteOutOfReach);
                Verdict::End(Err(failure))
            }
        }
    }
}

/// Drops the replies of fallbacks if an owner has replied, since they know none of its records.
fn prefer_replies_of_owners(op: &mut Op) {
    let is_owner = |answer: &ReplicaAnswer| op.quorums.all().contains(answer.replica);
    if let Stage::Write(write) = &mut op.stage
        && write.answers.iter().any(is_owner)
    {
        write.answers.retain(|answer| is_owner(answer));
    }
}

fn answers_of(op: &Op) -> &[ReplicaAnswer] {
    let Stage::Write(write) = &op.stage else {
        unreachable!("the stage was matched");
    };
    &write.answers
}
