//! A command in flight, and the stages it passes through.
//!
//! A **read** goes to a quorum of replicas, and to spare replicas if those are late or reject it.
//! If the responses differ, a **repair** precedes the reply. A **write** goes to all replicas at
//! once. A **primary** command is **led** (executed) here and then **replicated**. So is a write
//! that found a newer version, with a later stamp. A command for a key that another node owns is
//! **forwarded**. A command that fails because the ring is changing is **parked** and retried. A
//! **change** is **proposed** here, or **relayed** to the owner that proposes.

mod stage;

use std::time::Duration;

use bytes::Bytes;
use smallvec::SmallVec;
pub use stage::{
    Again, Forward, Parked, Read, Relay, Repair, ReplicaAnswer, Replicate, Stage, Stale, Write,
};

use crate::actor::Instant;
use crate::app::{Kind, Plan};
use crate::coordinator::Ask;
use crate::coordinator::change::Change;
use crate::failure::Failure;
use crate::id::{AppId, CallerId, Epoch, NamespaceId, PartitionId, RequestId, Seat};
use crate::key::Key;
use crate::peer::GivenStamp;
use crate::quorum::{Quorums, Replicas};
use crate::refusal::Refusal;
use crate::ring::Ring;

/// The client waiting for the outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Client {
    /// A caller on this node.
    Caller(CallerId),
    /// A peer that forwarded the command under this id.
    Peer(Seat, RequestId),
}

/// A command in flight.
#[derive(Debug)]
pub struct Op {
    pub client: Client,
    pub app: AppId,
    pub key: Key,
    pub partition: PartitionId,
    pub plan: Plan,
    pub namespace: Option<NamespaceId>,
    /// See [`Ask::defined_at`](crate::coordinator::Ask::defined_at).
    pub defined_at: Epoch,
    pub command: Bytes,
    /// Present while the command runs as a change. See `change.rs`.
    pub change: Option<Change>,
    /// Whether all changes from before this read are known to be applied by a majority.
    pub is_settled: bool,
    /// The stamp that the command must use. Either the forwarding peer chose it, or an owner may
    /// already have written with it.
    pub given: Option<GivenStamp>,
    pub deadline: Instant,
    /// The command's owners, followed by the partition's targets that are not owners yet, and then
    /// by the fallbacks of a sloppy write.
    pub replicas: SmallVec<[Seat; 4]>,
    /// Which of them must answer.
    pub quorums: Quorums,
    /// The layout epoch of this attempt. The wiring adds the layout epoch to every request, so an
    /// attempt sends no more requests once the ring has a different one.
    pub layout_epoch: Epoch,
    /// The index of the primary among the replicas.
    pub primary: u8,
    /// Whether some replica may have stored this command's writes.
    pub is_maybe_written: bool,
    /// Whether another node may have been primary since this node led the command.
    pub is_interrupted: bool,
    /// The most recent refusal.
    pub refusal: Option<Refusal>,
    /// Replicas that rejected this attempt or were unreachable for a transient reason, and may
    /// accept the next attempt.
    pub turned_away: Replicas,
    /// Recovering replicas. They store this attempt's writes but do not count towards the quorum.
    pub kept: Replicas,
    /// Replicas that had no room for a request. They may have none for a repair, so a read that
    /// starts again avoids them.
    pub full: Replicas,
    /// Whether one of them was at its memory limit.
    pub is_out_of_memory: bool,
    /// Whether it ever waited for another ring.
    pub was_parked: bool,
    /// How long it was parked the last time under this ring.
    pub pause: Duration,
    /// When the command proceeds without the silent replicas, if it can. See `silent.rs`.
    pub goes_on_at: Option<Instant>,
    /// Whether fallbacks may acknowledge the write. See `sloppy.rs`.
    pub is_sloppy: bool,
    /// Whether it was planned as [`Kind::Clocked`]. It runs as a write whose
    /// first attempt only asks for versions.
    pub is_clocked: bool,
    /// Whether it has waited for the ring to get its namespace.
    pub was_early: bool,
    /// The replicas that this attempt of a sloppy write no longer relies on.
    pub late: Replicas,
    /// What a write has found under its first stamp. See `first_reply.rs`.
    pub first_reply: Option<Bytes>,
    /// The owner that has left its query unanswered, and since when. That time counts towards the wait for a proposer.
    pub silent: Option<(Seat, Instant)>,
    pub stage: Stage,
}

/// Whether a retry may succeed once the rejecting node or this node has a newer ring.
pub fn is_about_the_ring(refusal: Refusal) -> bool {
    match refusal {
        Refusal::NotOwner
        | Refusal::WrongEpoch
        | Refusal::Behind
        | Refusal::NotPrimary
        | Refusal::NotReady => true,
        Refusal::Recovering
        | Refusal::Overloaded
        | Refusal::OutOfMemory
        | Refusal::UnknownApp
        | Refusal::BadCommand
        | Refusal::UnreadableRecord
        | Refusal::Panicked => false,
    }
}

/// Whether the refusal means that the app cannot run the command on any replica.
fn is_the_app_s(refusal: Refusal) -> bool {
    match refusal {
        Refusal::UnknownApp
        | Refusal::BadCommand
        | Refusal::UnreadableRecord
        | Refusal::Panicked => true,
        Refusal::NotOwner
        | Refusal::WrongEpoch
        | Refusal::Behind
        | Refusal::NotPrimary
        | Refusal::Recovering
        | Refusal::Overloaded
        | Refusal::OutOfMemory
        | Refusal::NotReady => false,
    }
}

/// Whether the rejecting replica may execute, or have executed, a duplicate of the request. Its
/// view of the ring can change between the two deliveries.
fn may_be_done_all_the_same(refusal: Refusal) -> bool {
    match refusal {
        Refusal::WrongEpoch | Refusal::Behind | Refusal::NotReady => true,
        Refusal::NotOwner
        | Refusal::NotPrimary
        | Refusal::Recovering
        | Refusal::Overloaded
        | Refusal::OutOfMemory
        | Refusal::UnknownApp
        | Refusal::BadCommand
        | Refusal::UnreadableRecord
        | Refusal::Panicked => false,
    }
}

impl Op {
    /// A command that has no replicas yet.
    pub fn new(began_at: Instant, client: Client, ask: Ask, ring: &Ring) -> Box<Self> {
        let is_clocked = ask.plan.kind == Kind::Clocked;
        Box::new(Self {
            client,
            app: ask.app,
            key: ask.key,
            partition: ring.partition(ask.key),
            plan: if is_clocked { Plan { kind: Kind::Write, ..ask.plan } } else { ask.plan },
            namespace: ask.namespace,
            defined_at: ask.defined_at,
            command: ask.command,
            change: None,
            is_settled: false,
            given: None,
            deadline: began_at + ask.timeout,
            replicas: SmallVec::new(),
            quorums: Quorums::default(),
            layout_epoch: Epoch::NONE,
            primary: 0,
            is_maybe_written: false,
            is_interrupted: false,
            refusal: None,
            turned_away: Replicas::default(),
            kept: Replicas::default(),
            full: Replicas::default(),
            is_out_of_memory: false,
            was_parked: false,
            pause: Duration::ZERO,
            goes_on_at: None,
            is_sloppy: false,
            is_clocked,
            was_early: false,
            late: Replicas::default(),
            first_reply: None,
            silent: None,
            stage: Stage::ExecuteAndReplicate,
        })
    }

    /// When the command next needs attention if no response arrives.
    pub fn due(&self) -> Instant {
        let due = match &self.stage {
            Stage::Read(Read { late_at: Some(at), .. }) | Stage::Parked(Parked { at, .. }) => {
                self.deadline.min(*at)
            }
            Stage::Read(_)
            | Stage::Repair(_)
            | Stage::Seal(_)
            | Stage::Write(_)
            | Stage::ExecuteAndReplicate
            | Stage::Replicate(_)
            | Stage::Forward(_)
            | Stage::Propose
            | Stage::Relay(_) => self.deadline,
        };
        self.goes_on_at.map_or(due, |at| due.min(at))
    }

    /// Enters a stage, with no responses yet.
    pub fn enter(&mut self, stage: Stage) {
        self.goes_on_at = None;
        self.stage = stage;
    }

    /// Whether the command waits for a new ring or a retry delay.
    pub fn is_parked(&self) -> bool {
        matches!(self.stage, Stage::Parked(_))
    }

    /// The index of `seat` among the command's replicas.
    pub fn index_of(&self, seat: Seat) -> Option<u8> {
        let at = self.replicas.iter().position(|replica| *replica == seat)?;
        u8::try_from(at).ok()
    }

    /// Any replica whose response is pending, preferably `index`. Used by a planted bug.
    pub fn anybody(&self, index: u8) -> u8 {
        if self.waits_for(index) {
            return index;
        }
        self.quorums.all().iter().find(|other| self.waits_for(*other)).unwrap_or(index)
    }

    /// Whether a response from the replica or owner at `index` is pending.
    pub fn waits_for(&self, index: u8) -> bool {
        match &self.stage {
            Stage::Read(read) => read.asked_at(index).is_some() && read.tally.is_open(index),
            Stage::Repair(repair) => {
                repair.fetching.contains(index) || repair.applying.contains(index)
            }
            Stage::Seal(tally)
            | Stage::Write(Write { tally, .. })
            | Stage::Replicate(Replicate { tally, .. }) => tally.is_open(index),
            Stage::Forward(forward) => forward.open.contains(index),
            Stage::Relay(relay) => relay.to == index,
            Stage::ExecuteAndReplicate | Stage::Propose | Stage::Parked(_) => false,
        }
    }

    /// Records that an owner may have executed the forwarded write and will not respond. All later
    /// attempts use the same stamp.
    pub fn keep_stamp(&mut self) {
        if let Stage::Forward(Forward { stamp: Some(stamp), .. }) = self.stage {
            self.given = Some(stamp);
        }
    }

    /// Whether an owner may execute, or have executed, the write with a stamp from this node. Any
    /// other owner must then get the same stamp.
    pub fn must_keep_stamp(&self) -> bool {
        let may_be_done = |it: &Forward| it.stamp.is_some() && it.open != Replicas::default();
        self.given.is_some() || matches!(&self.stage, Stage::Forward(it) if may_be_done(it))
    }

    /// Records that the owner at `index` will not answer the forwarded command. Returns whether
    /// other owners still may.
    pub fn is_open_without(&mut self, index: u8) -> bool {
        let Stage::Forward(forward) = &mut self.stage else {
            return false;
        };
        forward.open = forward.open.without(Replicas::only(index));
        forward.open != Replicas::default()
    }

    /// Whether the command was last forwarded to the owner at `index`.
    pub fn is_forwarded_to(&self, index: u8) -> bool {
        matches!(&self.stage, Stage::Forward(forward) if forward.to == index)
    }

    /// How many replicas acknowledged so far, and how many must.
    pub fn progress(&self) -> (u8, u8) {
        match &self.stage {
            Stage::Read(Read { tally, .. })
            | Stage::Repair(Repair { tally, .. })
            | Stage::Seal(tally)
            | Stage::Write(Write { tally, .. })
            | Stage::Replicate(Replicate { tally, .. }) => (tally.acked(), tally.wanted()),
            Stage::ExecuteAndReplicate
            | Stage::Forward(_)
            | Stage::Propose
            | Stage::Relay(_)
            | Stage::Parked(_) => (0, self.quorums.wanted()),
        }
    }

    /// The seat of the replica at `index`.
    pub fn seat(&self, index: u8) -> Seat {
        self.replicas[usize::from(index)]
    }

    /// The command's replicas that are owners.
    pub fn owners(&self) -> &[Seat] {
        &self.replicas[..usize::from(self.quorums.of_owners().count())]
    }

    /// Any replica's reply to a write. Used by a planted bug.
    pub fn reply_so_far(&self) -> Option<Bytes> {
        match &self.stage {
            Stage::Write(write) => write.answers.first().map(|answer| answer.reply.clone()),
            Stage::Replicate(replicate) => Some(replicate.reply.clone()),
            Stage::Read(_)
            | Stage::Repair(_)
            | Stage::Seal(_)
            | Stage::ExecuteAndReplicate
            | Stage::Forward(_)
            | Stage::Propose
            | Stage::Relay(_)
            | Stage::Parked(_) => None,
        }
    }

    /// The failure of a command that timed out.
    pub fn timed_out(&self) -> Failure {
        let (acked, wanted) = self.progress();
        match &self.stage {
            Stage::Parked(parked) => parked.failure.clone(),
            Stage::Seal(_) | Stage::Replicate(Replicate { has_written: false, .. }) => {
                Failure::TimedOut { acked, wanted, may_have_happened: self.is_maybe_written }
            }
            Stage::Read(_)
            | Stage::Repair(_)
            | Stage::Write(_)
            | Stage::ExecuteAndReplicate
            | Stage::Replicate(_)
            | Stage::Forward(_)
            | Stage::Propose
            | Stage::Relay(_) => {
                Failure::TimedOut { acked, wanted, may_have_happened: self.plan.writes() }
            }
        }
    }

    /// The failure to report when the last attempt failed with `last`. An earlier attempt may have
    /// written records that the replicas of the last attempt do not know about.
    pub fn failed_at_last(&self, last: Failure) -> Failure {
        let is_open = self.change.and_then(|it| it.late).is_some_and(|late| late.open > 0);
        let may_have_happened = self.plan.writes() && (self.is_maybe_written || is_open);
        match last {
            _ if !may_have_happened || last.may_have_happened() => last,
            Failure::QuorumNotMet { acked, wanted, .. } => {
                Failure::QuorumNotMet { acked, wanted, may_have_happened }
            }
            Failure::WrongEpoch { .. } => Failure::WrongEpoch { may_have_happened },
            Failure::OutOfMemory { .. } => Failure::OutOfMemory { may_have_happened },
            // `last` would claim that nothing has happened.
            _ => {
                let (acked, wanted) = self.progress();
                Failure::TimedOut { acked, wanted, may_have_happened }
            }
        }
    }

    /// Records a refusal by the replica or owner at `index`.
    pub fn refused_by(&mut self, index: u8, refusal: Refusal) {
        self.refusal = Some(refusal);
        self.is_out_of_memory |= refusal == Refusal::OutOfMemory;
        if matches!(refusal, Refusal::OutOfMemory | Refusal::Overloaded) {
            self.full.insert(index);
        }
        if refusal == Refusal::Recovering {
            self.kept.insert(index);
        }
        if is_about_the_ring(refusal) {
            self.turned_away.insert(index);
        }
        let writes = match &self.stage {
            Stage::Write(_) => true,
            Stage::Replicate(replicate) => replicate.has_written,
            // A forwarded command is sent once, so an owner that rejects it does not execute it.
            Stage::Forward(_) | Stage::Relay(_) => false,
            Stage::Read(_)
            | Stage::Repair(_)
            | Stage::Seal(_)
            | Stage::ExecuteAndReplicate
            | Stage::Propose
            | Stage::Parked(_) => false,
        };
        self.is_maybe_written |= writes && may_be_done_all_the_same(refusal);
    }

    /// Whether the last refusal means that the app cannot run the command.
    pub fn is_refused_by_the_app(&self) -> bool {
        self.refusal.is_some_and(is_the_app_s)
    }

    /// The failure of a command that cannot reach its quorum. `is_open` means that a replica was
    /// sent the write and has not reported the outcome.
    pub fn not_met(&self, is_open: bool) -> Failure {
        let (acked, wanted) = self.progress();
        let may_have_happened = self.plan.writes() && (self.is_maybe_written || is_open);
        match self.refusal {
            Some(refusal) if is_the_app_s(refusal) && acked == 0 && !may_have_happened => {
                self.refused(refusal)
            }
            // The replica has the record, and only lacks room for the response.
            Some(Refusal::Overloaded) if !self.plan.writes() => Failure::Overloaded,
            _ if self.is_out_of_memory => Failure::OutOfMemory { may_have_happened },
            Some(_) | None => Failure::QuorumNotMet { acked, wanted, may_have_happened },
        }
    }

    /// The failure of a command rejected by every replica that could have run it.
    pub fn refused(&self, refusal: Refusal) -> Failure {
        refused(refusal, self.partition, self.app)
    }
}

/// The failure of a command of `app` that every replica of `partition` has rejected.
pub fn refused(refusal: Refusal, partition: PartitionId, app: AppId) -> Failure {
    match refusal {
        Refusal::Recovering => Failure::PrimaryBlank { partition: partition.0 },
        Refusal::UnknownApp => Failure::UnknownApp { app: app.0 },
        Refusal::BadCommand => Failure::BadCommand,
        Refusal::UnreadableRecord => Failure::UnreadableRecord,
        Refusal::Panicked => Failure::Panicked,
        Refusal::Overloaded => Failure::Overloaded,
        Refusal::OutOfMemory => Failure::OutOfMemory { may_have_happened: false },
        Refusal::NotReady => Failure::NotReady,
        Refusal::NotOwner | Refusal::NotPrimary | Refusal::WrongEpoch | Refusal::Behind => {
            Failure::WrongEpoch { may_have_happened: false }
        }
    }
}
