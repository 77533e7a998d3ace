//! Sealing: no write starts under a partition's new layout until a majority of its owners know it.
//!
//! An owner that knows a layout rejects requests under earlier layouts. Until a majority know it,
//! owners that missed the change may still acknowledge writes among themselves, with stamps of the
//! earlier layout. A write under the new layout would replace those writes, even if its client had
//! already been told that it may have failed. So before its first write under a layout, a
//! coordinator asks the owners whether they know that layout. The request fetches no records. Any
//! owner that answers knows the layout, even if it is recovering.
//!
//! If the write quorum is sloppy, or less than a majority, consecutive writes may miss each other
//! anyway, so sealing is skipped.

use crate::actor::Outbox;
use crate::coordinator::op::{Again, Op, Stage};
use crate::coordinator::{Coordinator, Out, Verdict};
use crate::id::{Epoch, RequestId};
use crate::peer::{Request, Response};
use crate::quorum::{Need, Quorums, Tally};
use crate::rare::{Mark, reached};
use crate::refusal::Refusal;
use crate::replica_counts::ReplicaCounts;
use crate::ring::Ring;

/// For each partition, the latest layout confirmed by a majority of its owners, and the replica
/// counts for which that holds.
#[derive(Default)]
pub struct Sealed(Vec<(Epoch, ReplicaCounts)>);

impl Sealed {
    /// Allocates entries for the partitions of `ring`. The first layout needs no sealing.
    pub fn see(&mut self, ring: &Ring) {
        self.0.resize(ring.partitions().count() as usize, (Epoch::NONE.next(), ReplicaCounts::ALL));
    }

    fn has(&self, op: &Op) -> bool {
        let (epoch, counts) = self.0[usize::from(op.partition.0)];
        epoch == op.layout_epoch && counts.contains(op.quorums.of_owners().count())
    }

    fn add(&mut self, op: &Op) {
        let (epoch, counts) = &mut self.0[usize::from(op.partition.0)];
        if *epoch > op.layout_epoch {
            return;
        }
        let known = if *epoch == op.layout_epoch { *counts } else { ReplicaCounts::NONE };
        *counts = known.and(ReplicaCounts::only(op.quorums.of_owners().count()));
        *epoch = op.layout_epoch;
    }
}

impl Coordinator {
    /// Whether a write may be stamped under the layout of `op`.
    pub(super) fn is_sealed(&self, op: &Op) -> bool {
        !overlaps(op) || crate::planted!("written-unsealed", self.sealed.has(op), true)
    }

    /// Asks the owners whether they know the layout.
    pub(super) fn begin_seal(&self, id: RequestId, op: &mut Op, out: &mut Outbox<Out>) {
        reached(Mark::Sealing);
        for seat in op.owners() {
            let request = Request::Fetch { partition: op.partition, keys: Vec::new() };
            self.send(op.partition, *seat, id, request, out);
        }
        let count = op.quorums.of_owners().count();
        op.enter(Stage::Seal(Tally::new(Quorums::among(count, Need::Majority))));
    }

    /// Records that a quorum for `op` knows the layout, since it responded under that layout.
    pub(super) fn seal_for(&mut self, op: &Op) {
        if overlaps(op) {
            self.sealed.add(op);
        }
    }

    pub(super) fn seal_answer(&mut self, op: &mut Op, index: u8, response: &Response) -> Verdict {
        let knows_it = match response {
            Response::Fetched { .. } | Response::Refused(Refusal::Recovering) => true,
            Response::Refused(_)
            | Response::Executed { .. }
            | Response::Superseded { .. }
            | Response::Applied
            | Response::Copied { .. }
            | Response::Compared { .. }
            | Response::Summarized(_)
            | Response::Lacking { .. }
            | Response::Voted(_)
            | Response::Queried(_)
            | Response::Forwarded(_)
            | Response::Alive { .. } => false,
        };
        if let Stage::Seal(tally) = &mut op.stage
            && knows_it
        {
            tally.agree(index);
            if tally.is_met() {
                self.sealed.add(op);
                return Verdict::BeginAnew;
            }
            return Verdict::Wait;
        }
        seal_failed(op, index)
    }
}

/// Whether any two write quorums of this size have an owner in common.
fn overlaps(op: &Op) -> bool {
    !op.is_sloppy && op.quorums.wanted() > op.quorums.of_owners().count() / 2
}

pub(super) fn seal_failed(op: &mut Op, index: u8) -> Verdict {
    if let Stage::Seal(tally) = &mut op.stage {
        tally.fail(index);
    }
    judge_seal(op)
}

pub(super) fn judge_seal(op: &Op) -> Verdict {
    match &op.stage {
        Stage::Seal(tally) if tally.is_out_of_reach() => {
            let failure = op.not_met(false);
            if tally.excusing(op.turned_away).is_out_of_reach() {
                return Verdict::End(Err(failure));
            }
            Verdict::Park(Again::Start, failure)
        }
        _ => Verdict::Wait,
    }
}
