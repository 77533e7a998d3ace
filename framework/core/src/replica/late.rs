//! Late tombstones: those that reach the owners when a fence already covers them.
//!
//! A former owner may hand over a delete that no owner has, and a [sibling](crate::app::Siblings) is retired some time after
//! its successor was stamped. The other owners may be complete without such a tombstone. If it were collected, their value
//! would come back. So the replica touches it up to the fence, and it lasts until the next collection.
//!
//! The replica does that once it is complete past the tombstone. Until then, another owner may have a later touch of the
//! same version, which this one would outrank.

use bytes::Bytes;

use crate::entry::Entry;
use crate::hlc::Stamp;
use crate::record::{Freshness, Record};
use crate::replica::{Origin, ReplicaStore};
use crate::watermarks::Watermark;

/// Late tombstones, by their keys.
pub(super) type Late = Vec<(Bytes, Freshness)>;

impl ReplicaStore {
    /// The late tombstones among the `records` of `sender`, which are about to be merged. An owner's untouched tombstones
    /// are not late, and neither are agreed or expired ones: some owner had them before it knew the fence.
    pub(super) fn late_among(&self, records: &[Entry], sender: Origin) -> Late {
        let is_outsider = || matches!(sender, Origin::Peer(seat) if !self.place.has_replica(seat));
        let is_late = |Entry { key, record: Record { freshness, value } }: &&Entry| {
            value.is_none()
                && self.collector.marks.fence.covers(*freshness)
                && (freshness.touched != Stamp::ZERO || is_outsider())
                && freshness.expiry().is_none()
                && !self.is_agreed(key)
                && self.lacks(key, *freshness, self.ignored_below(sender))
        };
        records.iter().filter(is_late).map(|it| (it.key.clone(), it.record.freshness)).collect()
    }

    /// Touches those of the `late` tombstones that the replica is complete for, and notes the others.
    pub(super) fn keep_late(&mut self, late: Late) {
        let marks = self.collector.marks;
        for (key, freshness) in late {
            if !self.limit(&key, marks.complete).covers(freshness) {
                self.collector.late.push((key, freshness));
            } else if self.table.get(&key).is_none_or(|held| held.freshness <= freshness) {
                let freshness = Freshness { touched: marks.fence.stamp, ..freshness };
                let entry = Entry { key, record: Record { freshness, value: None } };
                self.store_fresher(&[entry], Watermark::NONE);
            }
        }
    }
}
