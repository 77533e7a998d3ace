//! What proposers, acceptors and readers say to each other.

use std::sync::Arc;

use bytes::Bytes;

use crate::actor::Wall;
use crate::change::{Ballot, Batch, Slot, Spliced, Ticket};
use crate::entry::Entry;
use crate::id::PartitionId;
use crate::record::Freshness;
use crate::watermarks::Watermark;

/// A proposer's request to an acceptor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeRequest {
    /// The register's partition.
    pub partition: PartitionId,
    /// The register's replica count.
    pub n: u8,
    /// What is asked.
    pub step: Step,
}

/// A step of the protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Promise to accept no lower ballot, and report the register.
    Prepare(Ballot),
    /// Report what is newer than these reads.
    Check(Arc<Check>),
    /// Accept a batch. The answer is [`Response::Applied`](crate::peer::Response::Applied), or a vote
    /// against it.
    Propose {
        /// Its slot.
        slot: Slot,
        /// The last decided batch, which must be applied first.
        previous: Previous,
        /// The batch.
        batch: Arc<Batch>,
    },
    /// As [`Step::Propose`], with [splices](Spliced). Only under a [finalized](crate::ring::Ring::is_finalized) ring.
    Splice {
        /// Its slot.
        slot: Slot,
        /// The last decided slot, which is of the same ballot.
        previous: Slot,
        /// The batch.
        batch: Arc<Spliced>,
    },
    /// The batch in this slot is decided. There is no answer.
    Decide(Slot),
}

/// The last decided batch, as a proposal names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Previous {
    /// By its slot, for an acceptor that has accepted it.
    Slot(Slot),
    /// By its records, with the receipts of all batches so far.
    Batch(Arc<Batch>),
}

/// What some commands have read at the proposer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Check {
    /// Table keys, and how fresh the proposer's records under them are.
    pub reads: Vec<(Bytes, Freshness)>,
    /// The records that mixed changes have read. The acceptor merges them.
    pub bases: Vec<Entry>,
    /// The proposer's fence, if a mixed change of a missing key is written there. The acceptor must count for no plain
    /// write below it.
    pub fence: Watermark,
}

/// An acceptor's answer. It names its register, since it may arrive after its round has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Voted {
    /// The register's partition.
    pub partition: PartitionId,
    /// The register's replica count.
    pub n: u8,
    /// The answer.
    pub vote: Vote,
}

/// An acceptor's answer to a [`Step`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Vote {
    /// To [`Step::Prepare`]: it is promised.
    Promise(Snapshot),
    /// To [`Step::Check`].
    Checked(Checked),
    /// To [`Step::Prepare`] and [`Step::Propose`]: this ballot is promised to another proposer. If it is the proposer's
    /// own ballot, the batch has a write below the acceptor's fence.
    Outbid(Ballot),
    /// To [`Step::Propose`]: the acceptor does not have the previous slot, and needs its records. To [`Step::Splice`]: or it
    /// lacks the base of a splice.
    Behind,
}

/// The state of a register, for a new proposer or a new owner.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Snapshot {
    /// The highest ballot promised.
    pub promised: Ballot,
    /// The highest slot accepted.
    pub slot: Slot,
    /// The batch in that slot, unless it is known to be decided.
    pub undecided: Option<Arc<Batch>>,
    /// The last batch known to be decided, with the receipts of all batches so far.
    pub decided: Batch,
}

/// The result of a [`Check`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checked {
    /// The acceptor's records that are newer than those read, as many as fit in one response.
    pub newer: Vec<Entry>,
    /// Whether there are more.
    pub has_more: bool,
    /// The acceptor's wall clock. If it has swept one of the checked records, this is at least that record's expiry.
    pub wall: Wall,
}

/// What a replica that has served a read knows about changes that the read may have missed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReadVote {
    /// The highest slot that it has accepted.
    pub slot: Slot,
    /// It may have dropped a decided batch before this slot without applying it.
    pub horizon: Slot,
    /// Whether the batch in `slot` is undecided, and writes a record that was read.
    pub is_undecided: bool,
}

impl ReadVote {
    /// Whether a read with these answers of a majority may have missed a decided change.
    pub fn are_in_doubt(mut votes: impl Iterator<Item = Self> + Clone) -> bool {
        let horizon = votes.clone().map(|vote| vote.horizon).max().unwrap_or_default();
        votes.any(|vote| vote.is_undecided || vote.slot < horizon)
    }
}

/// What a forwarded command carries if it is a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Relayed {
    /// Its identity; `None` if there is no command, and only an empty batch is to be decided.
    pub ticket: Option<Ticket>,
    /// How many nodes have failed to reach the primary with it. With [`Relayed::DETOURS_MAX`], the
    /// receiver must propose it itself.
    pub detours: u8,
}

impl Relayed {
    /// The highest number of detours.
    pub const DETOURS_MAX: u8 = 2;
}
