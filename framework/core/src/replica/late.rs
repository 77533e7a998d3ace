//! Late tombstones: those that reach the owners when a fence already covers them.
//!
//! A former owner may hand over a delete that no owner has, and a [sibling](crate::app::Siblings) is retired some time after
//! its successor was stamped. The other owners may be complete without such a tombstone. If it were collected, their value
//! would come back. So the replica touches it up to that fence, and it lasts until the next collection.
//!
//! The touch goes only as far as the replica is complete. Beyond that, another owner may have a touch of the same version,
//! which this one would outrank.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use bytes::Bytes;

use crate::entry::Entry;
use crate::hlc::Stamp;
use crate::record::{Freshness, Record};
use crate::replica::{Origin, ReplicaStore};
use crate::watermarks::Watermark;

/// Late tombstones by their keys, each with the stamp of the fence that it arrived below.
pub(super) type Late = BTreeMap<Bytes, (Freshness, Stamp)>;

impl ReplicaStore {
    /// The late tombstones among the `records` of `sender`, which are about to be merged. An owner's untouched tombstones
    /// are not late: it had them before it knew the fence.
    pub(super) fn late_among(&self, records: &[Entry], sender: Origin) -> Late {
        let is_outsider = || matches!(sender, Origin::Peer(seat) if !self.place.has_replica(seat));
        let mut late = Late::new();
        for Entry { key, record: Record { freshness, value } } in records {
            if value.is_none()
                && self.may_be_late(key, *freshness)
                && (freshness.touched != Stamp::ZERO || is_outsider())
                && self.lacks(key, *freshness, self.ignored_below(sender))
            {
                late.insert(key.clone(), (*freshness, self.collector.marks.fence.stamp));
            }
        }
        late
    }

    /// Takes all loaded or inherited tombstones for late that may be, since it no longer knows which are.
    pub(super) fn recall_late(&mut self) {
        let (marks, mut late) = (self.collector.marks, Late::new());
        if marks.complete_for_all() < marks.fence {
            self.table.scan_tombstones(b"", &mut |key, held| {
                if self.may_be_late(key, held.freshness)
                    && !marks.complete_for_all().covers(held.freshness)
                {
                    late.insert(Bytes::copy_from_slice(key), (held.freshness, marks.fence.stamp));
                }
                ControlFlow::Continue(())
            });
        }
        self.collector.late = late;
    }

    /// Touches the `late` tombstones as far as the replica is complete, and notes those that have further to go.
    pub(super) fn keep_late(&mut self, late: Late) {
        let complete = self.collector.marks.complete_for_all();
        for (key, (mut freshness, fence)) in late {
            if self.table.get(&key).is_some_and(|held| held.freshness > freshness) {
                continue;
            }
            if complete.covers(freshness) {
                freshness.touched = complete.stamp.min(fence);
                let record = Record { freshness, value: None };
                self.store_fresher(&[Entry { key: key.clone(), record }], Watermark::NONE);
            }
            if freshness.touched < fence {
                self.collector.late.insert(key, (freshness, fence));
            }
        }
    }

    /// Whether the fence covers this tombstone. Agreed ones reach a majority first, and an expired one has the
    /// version of a value that may have been touched since.
    fn may_be_late(&self, key: &[u8], tombstone: Freshness) -> bool {
        self.collector.marks.fence.covers(tombstone)
            && tombstone.expiry().is_none()
            && !self.is_agreed(key)
    }
}
