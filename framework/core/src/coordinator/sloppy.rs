//! Sloppy quorums: when too few owners answer, other nodes acknowledge a write in their place.
//!
//! This follows section 4.6 of DeCandia and others, *Dynamo* (2007). A sloppy write starts like any
//! other write. When the owners that may still answer are too few, it also goes to **fallbacks**,
//! and any `w` nodes make its quorum. A fallback stores the write as a hint
//! (`replica/hints.rs`). An owner does not count as one that may answer if it is suspect, or late.
//!
//! Only the client's own node turns to fallbacks, so only that node needs to know their number. A
//! forwarded write is strict at the owner. If it fails there, or the owner is silent, the client's
//! node takes the write over and sends it to all owners itself.
//!
//! Two sloppy quorums need not overlap. So sloppy writes are ordered by their stamps alone, and
//! need no sealing.

use std::iter;

use bytes::Bytes;

use crate::actor::{Now, Outbox};
use crate::app::{Kind, Plan};
use crate::coordinator::op::{Client, Op, Stage};
use crate::coordinator::{Coordinator, Out, Verdict};
use crate::failure::Failure;
use crate::id::{AppId, RequestId, Seat};
use crate::quorum::{Need, REPLICAS_MAX, Replicas, Tally, WriteState};
use crate::rare::{Mark, reached};
use crate::ring::Member;
use crate::view::PeerState;

impl Coordinator {
    /// Whether fallbacks may acknowledge this command.
    pub(super) fn is_sloppy(
        &self,
        client: Client,
        plan: Plan,
        (app, command): (AppId, &Bytes),
    ) -> bool {
        let is_allowed = || self.has_sloppy_writes && self.apps.is_sloppy(app, command);
        plan.kind == Kind::Write
            && plan.need != Need::All
            && matches!(client, Client::Caller(_))
            && crate::planted!("hint-counted-as-strict", is_allowed(), true)
    }

    /// Whether `seat` is this node's, or that of a peer that answers probes.
    pub(super) fn is_alive(&self, seat: Seat) -> bool {
        seat == self.seat || self.view.health.state(seat) == PeerState::Alive
    }

    /// Replaces the verdict on a sloppy write that the owners alone cannot acknowledge.
    pub(super) fn loosen(
        &mut self,
        now: Now,
        id: RequestId,
        op: &mut Op,
        verdict: Verdict,
        out: &mut Outbox<Out>,
    ) -> Verdict {
        let is_in_vain = op.is_out_of_memory || op.is_refused_by_the_app();
        if is_in_vain || op.deadline <= now.tick {
            return verdict;
        }
        match (&op.stage, &verdict) {
            (Stage::Write(write), Verdict::Wait | Verdict::End(Err(_)) | Verdict::Park(..))
                if !self.is_outdated(op) =>
            {
                let tally = write.tally;
                self.ask_fallbacks(id, op, tally, out).unwrap_or(verdict)
            }
            (
                Stage::Forward(_) | Stage::Replicate(_),
                Verdict::End(Err(failure)) | Verdict::Park(_, failure),
            ) if matches!(failure, Failure::QuorumNotMet { .. } | Failure::OwnersDown { .. }) => {
                op.is_maybe_written |= failure.may_have_happened();
                Verdict::TakeOver
            }
            _ => verdict,
        }
    }

    /// Sends the write to as many fallbacks as its quorum lacks. `None` if it lacks none, or cannot
    /// be met even with them.
    fn ask_fallbacks(
        &mut self,
        id: RequestId,
        op: &mut Op,
        tally: Tally,
        out: &mut Outbox<Out>,
    ) -> Option<Verdict> {
        // Owners that refused because of the ring get one more attempt.
        let mut expected = if op.was_parked { tally } else { tally.excusing(op.turned_away) };
        for index in tally.open().iter() {
            if op.late.contains(index) || !self.is_alive(op.seat(index)) {
                expected.fail(index);
            }
        }
        if expected.write_state() != WriteState::OutOfReach {
            return None;
        }
        // While the partition moves, the larger quorum holds.
        let (asked, wanted) = (op.replica_count(), op.quorums.lack(Replicas::default()));
        let lacking = wanted.saturating_sub(asked - expected.failed().count());
        let fallbacks = self.fallbacks(op, lacking);
        let count = asked + u8::try_from(fallbacks.len()).expect("no more than were lacking");
        let widened = (count <= REPLICAS_MAX).then(|| tally.widened(count, wanted));
        let widened = widened.filter(|it| it.write_state() != WriteState::OutOfReach)?;
        let Stage::Write(write) = &mut op.stage else {
            unreachable!("the stage was matched");
        };
        write.tally = widened;
        let stamp = write.stamp;
        for seat in fallbacks {
            reached(Mark::FallbackAsked);
            op.replicas.push(seat);
            self.send_execute(id, op, seat, stamp, out);
        }
        Some(self.judge_write(op))
    }

    /// Up to `count` live members that `op` has not asked: this node, then the preference list,
    /// then all others.
    fn fallbacks(&self, op: &Op, count: u8) -> Vec<Seat> {
        let ring = self.view.ring.as_ref().expect("what was begun was begun under a ring");
        let preferred = ring.preference(op.partition).iter().copied();
        let members = ring.members().iter().map(Member::seat);
        let mut found = Vec::new();
        for seat in iter::once(self.seat).chain(preferred).chain(members) {
            if found.len() == usize::from(count) {
                break;
            }
            let is_new = !op.replicas.contains(&seat) && !found.contains(&seat);
            if is_new && self.is_alive(seat) && ring.member(seat).is_some() {
                found.push(seat);
            }
        }
        found
    }
}

impl Op {
    /// Whether this is a sloppy write that turns to other nodes if the pending responses are late.
    pub fn may_pass_the_silent(&self) -> bool {
        self.is_sloppy
            && match &self.stage {
                Stage::Write(write) => write.tally.open().without(self.late) != Replicas::default(),
                Stage::Forward(_) | Stage::Replicate(_) => true,
                Stage::Read(_)
                | Stage::Repair(_)
                | Stage::Seal(_)
                | Stage::ExecuteAndReplicate
                | Stage::Propose
                | Stage::Relay(_)
                | Stage::Parked(_) => false,
            }
    }

    /// Stops relying on the pending responses to a sloppy write.
    pub fn pass_the_silent(&mut self) -> Verdict {
        self.is_maybe_written = true;
        let Stage::Write(write) = &self.stage else {
            return Verdict::TakeOver;
        };
        self.late = write.tally.open();
        Verdict::Wait
    }

    /// Whether this attempt has gone to fallbacks.
    pub fn has_fallbacks(&self) -> bool {
        self.replica_count() > self.quorums.all().count()
    }

    /// How many acknowledgements of a write that is done are hints: those that its strict quorum
    /// lacks.
    pub fn hints(&self) -> u8 {
        match &self.stage {
            Stage::Write(write) if self.is_sloppy => self.quorums.lack(write.tally.agreed()),
            _ => 0,
        }
    }

    fn replica_count(&self) -> u8 {
        u8::try_from(self.replicas.len()).expect("at most 32 replicas")
    }
}
