//! The messages of changes.

use std::sync::Arc;

use peer_ring_core::actor::Wall;
use peer_ring_core::change::{
    Ballot, Batch, ChangeRequest, Check, Checked, Previous, ReadVote, Receipt, Relayed, Slot,
    Snapshot, Spliced, Step, Ticket, Vote, Voted,
};
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::{Epoch, NodeId};
use peer_ring_core::peer::Entry;
use peer_ring_core::quorum::REPLICAS_MAX;
use peer_ring_core::replica::Watermark;

use crate::error::{WireError, in_range};
use crate::message::record::{from_entries, from_held, into_entries, into_held};
use crate::message::request::partition;
use crate::wire::{self, change::Step as WireStep, voted::Vote as WireVote};

impl From<ChangeRequest> for wire::Change {
    #[inline]
    fn from(ChangeRequest { partition, n, step }: ChangeRequest) -> Self {
        let step = match step {
            Step::Prepare(ballot) => WireStep::Prepare(ballot.0),
            Step::Check(check) => {
                let Check { reads, bases, fence } = Arc::unwrap_or_clone(check);
                WireStep::Check(wire::Check {
                    reads: reads.into_iter().map(into_held).collect(),
                    bases: into_entries(bases),
                    fence_epoch: fence.epoch.0,
                    fence_stamp: fence.stamp.0,
                })
            }
            Step::Propose { slot, previous, batch } => {
                let (previous_number, previous) = match previous {
                    Previous::Slot(slot) => (slot.number, None),
                    Previous::Batch(batch) => (0, Some(Box::new(into_batch(batch)))),
                };
                let (slot, batch) = (Some(slot.into()), Some(into_batch(batch)));
                let splices = Vec::new();
                WireStep::Propose(wire::Propose { slot, previous_number, previous, batch, splices })
            }
            Step::Splice { slot, previous, batch } => {
                let Spliced { rest, splices } = Arc::unwrap_or_clone(batch);
                WireStep::Propose(wire::Propose {
                    slot: Some(slot.into()),
                    previous_number: previous.number,
                    previous: None,
                    batch: Some(rest.into()),
                    splices: into_entries(splices),
                })
            }
            Step::Decide(slot) => WireStep::Decide(slot.into()),
        };
        Self { partition: partition.0.into(), n: n.into(), step: Some(step) }
    }
}

impl TryFrom<wire::Change> for ChangeRequest {
    type Error = WireError;

    #[inline]
    fn try_from(change: wire::Change) -> Result<Self, WireError> {
        let step = match change.step.ok_or(WireError::Missing { what: "a change's step" })? {
            WireStep::Prepare(ballot) => Step::Prepare(Ballot(ballot)),
            WireStep::Check(wire::Check { reads, bases, fence_epoch, fence_stamp }) => {
                let fence = from_fence(fence_epoch, fence_stamp)?;
                let reads = reads.into_iter().map(from_held).collect();
                Step::Check(Arc::new(Check { reads, bases: from_entries(bases), fence }))
            }
            WireStep::Propose(wire::Propose {
                slot,
                previous_number,
                previous,
                batch,
                splices,
            }) => {
                let slot = from_slot(slot);
                let previous = match previous {
                    Some(batch) => Previous::Batch(Arc::new((*batch).try_into()?)),
                    None => Previous::Slot(Slot { number: previous_number, ..slot }),
                };
                proposal(
                    slot,
                    previous,
                    batch.unwrap_or_default().try_into()?,
                    from_entries(splices),
                )?
            }
            WireStep::Decide(slot) => Step::Decide(from_slot(Some(slot))),
        };
        Ok(Self { partition: partition(change.partition)?, n: count(change.n)?, step })
    }
}

/// The step that proposes `rest` and `splices`.
#[inline]
pub(super) fn proposal(
    slot: Slot,
    previous: Previous,
    rest: Batch,
    splices: Vec<Entry>,
) -> Result<Step, WireError> {
    match previous {
        previous if splices.is_empty() => {
            Ok(Step::Propose { slot, previous, batch: Arc::new(rest) })
        }
        Previous::Slot(previous) => {
            Ok(Step::Splice { slot, previous, batch: Arc::new(Spliced { rest, splices }) })
        }
        Previous::Batch(_) => {
            Err(WireError::Missing { what: "the slot before a proposal with splices" })
        }
    }
}

impl From<Voted> for wire::Voted {
    fn from(Voted { partition, n, vote }: Voted) -> Self {
        let vote = match vote {
            Vote::Promise(snapshot) => WireVote::Promise(into_register((n, snapshot))),
            Vote::Checked(Checked { newer, has_more, wall }) => {
                let newer = into_entries(newer);
                WireVote::Checked(wire::Checked { newer, has_more, wall_ms: wall.0 })
            }
            Vote::Outbid(ballot) => WireVote::Outbid(ballot.0),
            Vote::Behind => WireVote::Behind(wire::Behind {}),
        };
        Self { partition: partition.0.into(), n: n.into(), vote: Some(vote) }
    }
}

impl TryFrom<wire::Voted> for Voted {
    type Error = WireError;

    fn try_from(voted: wire::Voted) -> Result<Self, WireError> {
        let vote = match voted.vote.ok_or(WireError::Missing { what: "a vote" })? {
            WireVote::Promise(register) => Vote::Promise(from_register(register)?.1),
            WireVote::Checked(wire::Checked { newer, has_more, wall_ms }) => {
                Vote::Checked(Checked { newer: from_entries(newer), has_more, wall: Wall(wall_ms) })
            }
            WireVote::Outbid(ballot) => Vote::Outbid(Ballot(ballot)),
            WireVote::Behind(wire::Behind {}) => Vote::Behind,
        };
        Ok(Self { partition: partition(voted.partition)?, n: count(voted.n)?, vote })
    }
}

pub(super) fn from_fence(epoch: u64, stamp: u64) -> Result<Watermark, WireError> {
    let fence = Watermark { epoch: Epoch(epoch), stamp: Stamp(stamp) };
    let is_credible = fence.version().is_credible();
    is_credible.then_some(fence).ok_or(WireError::Missing { what: "a valid watermark" })
}

pub(super) fn into_register((n, snapshot): (u8, Snapshot)) -> wire::Register {
    let Snapshot { promised, slot, undecided, decided } = snapshot;
    wire::Register {
        n: n.into(),
        promised: promised.0,
        slot: Some(slot.into()),
        undecided: undecided.map(into_batch),
        decided: Some(decided.into()),
    }
}

pub(super) fn from_register(register: wire::Register) -> Result<(u8, Snapshot), WireError> {
    let wire::Register { n, promised, slot, undecided, decided } = register;
    let snapshot = Snapshot {
        promised: Ballot(promised),
        slot: from_slot(slot),
        undecided: undecided.map(Batch::try_from).transpose()?.map(Arc::new),
        decided: decided.unwrap_or_default().try_into()?,
    };
    Ok((count(n)?, snapshot))
}

/// The default vote is absent, so that an answer without one is encoded as in earlier versions.
pub(super) fn into_read_vote(vote: ReadVote) -> Option<wire::ReadVote> {
    let ReadVote { slot, horizon, is_undecided } = vote;
    let horizon = (horizon != Slot::default()).then(|| horizon.into());
    (vote != ReadVote::default()).then(|| wire::ReadVote {
        slot: Some(slot.into()),
        horizon,
        is_undecided,
    })
}

pub(super) fn from_read_vote(vote: Option<wire::ReadVote>) -> ReadVote {
    let wire::ReadVote { slot, horizon, is_undecided } = vote.unwrap_or_default();
    ReadVote { slot: from_slot(slot), horizon: from_slot(horizon), is_undecided }
}

impl From<Relayed> for wire::Relayed {
    fn from(Relayed { ticket, detours }: Relayed) -> Self {
        Self { ticket: ticket.map(Into::into), detours: detours.into() }
    }
}

impl TryFrom<wire::Relayed> for Relayed {
    type Error = WireError;

    fn try_from(wire::Relayed { ticket, detours }: wire::Relayed) -> Result<Self, WireError> {
        let detours = in_range("a change's detours", detours, 0, Self::DETOURS_MAX.into())?;
        Ok(Self { ticket: ticket.map(Into::into), detours })
    }
}

/// A register's replica count.
pub(super) fn count(n: u32) -> Result<u8, WireError> {
    in_range("a register's n", n, 1, REPLICAS_MAX.into())
}

pub(super) fn latest_stamp(latest: u64) -> Result<Stamp, WireError> {
    in_range("a batch's latest stamp", latest, 0, Stamp::LIMIT.0 - 1).map(Stamp)
}

fn into_batch(batch: Arc<Batch>) -> wire::Writes {
    Arc::unwrap_or_clone(batch).into()
}

impl From<Batch> for wire::Writes {
    fn from(Batch { writes, receipts, latest }: Batch) -> Self {
        let receipt = |Receipt { ticket, reply, keep_ms }| wire::Receipt {
            ticket: Some(Ticket::into(ticket)),
            reply,
            keep_ms,
        };
        let receipts = receipts.into_iter().map(receipt).collect();
        Self { records: into_entries(writes), receipts, latest: latest.0 }
    }
}

impl TryFrom<wire::Writes> for Batch {
    type Error = WireError;

    fn try_from(
        wire::Writes { records, receipts, latest }: wire::Writes,
    ) -> Result<Self, WireError> {
        let receipt = |wire::Receipt { ticket, reply, keep_ms }| Receipt {
            ticket: Option::<wire::Ticket>::unwrap_or_default(ticket).into(),
            reply,
            keep_ms,
        };
        let latest = latest_stamp(latest)?;
        let receipts = receipts.into_iter().map(receipt).collect();
        Ok(Self { writes: from_entries(records), receipts, latest })
    }
}

impl From<Ticket> for wire::Ticket {
    fn from(Ticket { origin, number, floor }: Ticket) -> Self {
        Self { origin: origin.0, number, floor }
    }
}

impl From<wire::Ticket> for Ticket {
    fn from(wire::Ticket { origin, number, floor }: wire::Ticket) -> Self {
        Self { origin: NodeId(origin), number, floor }
    }
}

impl From<Slot> for wire::Slot {
    fn from(Slot { ballot, number }: Slot) -> Self {
        Self { ballot: ballot.0, number }
    }
}

pub(super) fn from_slot(slot: Option<wire::Slot>) -> Slot {
    let wire::Slot { ballot, number } = slot.unwrap_or_default();
    Slot { ballot: Ballot(ballot), number }
}
