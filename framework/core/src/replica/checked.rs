//! The acceptor's part in a [mixed change](crate::change#beside-plain-writes) of a missing key.
//!
//! Such a change is written at the proposer's fence, so it replaces any plain write below that. Its [`Check`] finds those
//! that an acceptor has already. From then on the acceptor counts for no write below that **checked fence**, not even for
//! one that a repair has brought since. So the change has seen every write below it that a majority acknowledges.
//!
//! This is a vote: it is on disk before it is sent, and goes with each copy. It is apart from the replica's own fence, which
//! an undecided batch may hold back.

use bytes::Bytes;

use crate::actor::Now;
use crate::change::{Check, Checked};
use crate::entry::Entry;
use crate::hlc::Stamp;
use crate::record::Version;
use crate::replica::{NotDone, Origin, ReplicaStore};
use crate::watermarks::Watermark;

impl ReplicaStore {
    pub(super) fn check_reads(&mut self, now: Now, check: &Check) -> Result<Checked, NotDone> {
        self.raise_checked_fence(check.fence);
        self.repair(&check.bases, self.ignored_below(Origin::Here))?;
        let is_newer = |(key, read): &&(Bytes, _)| {
            self.table.get(key).is_some_and(|held| held.freshness > *read)
        };
        let keys: Vec<_> = check.reads.iter().filter(is_newer).map(|it| it.0.clone()).collect();
        let newer = self.fetch(&keys)?;
        let wall = self.latest_swept(&check.reads).map_or(now.wall, |at| at.max(now.wall));
        Ok(Checked { has_more: newer.len() < keys.len(), newer, wall })
    }

    pub(super) fn raise_checked_fence(&mut self, fence: Watermark) {
        let own = &mut self.checkpointer.provenance.checked_fence;
        if fence > *own {
            *own = fence;
            self.acceptor.is_dirty |= crate::planted!("checked-fence-is-not-kept", true, false);
        }
    }

    /// The checked fence, if a plain write with `version` is below it.
    #[inline]
    pub(super) fn checked_above(&self, version: Version) -> Option<Version> {
        let fence = self.checkpointer.provenance.checked_fence;
        crate::planted!("fence-is-ignored", fence.is_above(version), false).then(|| fence.version())
    }

    /// The same for the `records` of a write that another owner has led. A touch keeps the version of an older write.
    pub(super) fn checked_above_any(&self, records: &[Entry]) -> Option<Version> {
        let written = records.iter().map(|it| it.record.freshness);
        written.filter(|it| it.touched == Stamp::ZERO).find_map(|it| self.checked_above(it.version))
    }

    /// The checked fence for its pages. Earlier releases do not know it.
    pub(super) fn checked_fence_to_copy(&self) -> Watermark {
        let is_known = self.place.ring().is_some_and(|ring| ring.is_finalized());
        if is_known { self.checkpointer.provenance.checked_fence } else { Watermark::NONE }
    }
}
