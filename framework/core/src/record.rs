//! A record: a value with a version, an expiry instant and possibly a tombstone's mark.
//!
//! Records of one key merge by taking the greater [`Freshness`]: first by version (last write wins,
//! ties by node id), then by *touch*. A touch changes the expiry of one specific version and is not
//! a write. It beats the version it touched and loses to every later write, so `EXPIRE` can never
//! undo a `SET` that it has not seen.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::actor::Wall;
use crate::hlc::Stamp;
use crate::id::{Epoch, NodeId};

/// Who wrote a value, and when: last write wins, ties go to the greater node id.
///
/// A write under a later ring always wins. So an unacknowledged write from a coordinator of an
/// earlier ring never hides a write that its successor acknowledges, whatever their clock skew.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Version {
    /// The layout epoch of the key's partition, as known to the coordinator.
    pub epoch: Epoch,
    /// The time on the writer's hybrid logical clock.
    pub stamp: Stamp,
    /// The node that issued the stamp.
    pub node: NodeId,
}

impl Version {
    /// The version of a key that was never written.
    pub const NONE: Self = Self { epoch: Epoch(0), stamp: Stamp::ZERO, node: NodeId(0) };

    /// Whether this is the version of a [watermark](crate::replica::Watermark), not of a write.
    #[must_use]
    pub fn is_fence(&self) -> bool {
        self.node == NodeId(0) && *self != Self::NONE
    }

    /// Whether the stamp and the epoch are plausible, so that a replica may accept this version.
    #[must_use]
    pub fn is_credible(&self) -> bool {
        self.stamp.is_credible() && self.epoch.0 <= u32::MAX.into()
    }
}

/// The order in which records of one key replace each other.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Freshness {
    /// The version of the value.
    pub version: Version,
    /// When its expiry was last changed, or a mixed [change](crate::change) last amended it; zero if
    /// never. A [primary](crate::app::Plan::primary) command that is no change leaves a 1 or a 2 instead of zero.
    pub touched: Stamp,
    /// When it expires, in milliseconds since the Unix epoch; zero if never.
    pub expires: u64,
}

impl Freshness {
    /// The freshness of a key that was never written.
    pub const NONE: Self = Self { version: Version::NONE, touched: Stamp::ZERO, expires: 0 };

    /// The touch of a primary's record until a write quorum is known to have it. See `replica/provisional.rs`.
    pub(crate) const PROVISIONAL: Stamp = Stamp(1);
    /// Its touch from then on.
    pub(crate) const COMMITTED: Stamp = Stamp(2);

    pub(crate) fn is_provisional(&self) -> bool {
        self.touched == Self::PROVISIONAL
    }

    /// Whether a replica may take a record of this freshness; see [`Version::is_credible`].
    #[must_use]
    pub fn is_credible(&self) -> bool {
        self.version.is_credible() && self.touched.is_credible()
    }

    /// Whether a record of this freshness has expired at `wall`.
    #[must_use]
    pub fn is_expired(&self, wall: Wall) -> bool {
        self.expires != 0 && self.expires <= wall.0
    }

    /// When it expires, if it does.
    #[must_use]
    pub fn expiry(&self) -> Option<Wall> {
        (self.expires != 0).then_some(Wall(self.expires))
    }
}

/// A record that owns its value, as it travels between nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// Determines which of two records of one key wins.
    pub freshness: Freshness,
    /// The value; `None` is a tombstone.
    pub value: Option<Bytes>,
}

impl Record {
    /// A borrowed view of this record.
    #[must_use]
    pub fn view(&self) -> RecordRef<'_> {
        RecordRef { freshness: self.freshness, value: self.value.as_deref() }
    }
}

/// A record borrowed from a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordRef<'a> {
    /// Determines which of two records of one key wins.
    pub freshness: Freshness,
    /// The value; `None` is a tombstone.
    pub value: Option<&'a [u8]>,
}

impl<'a> RecordRef<'a> {
    /// The value, unless it is deleted or has expired at `wall`.
    #[must_use]
    pub fn live(&self, wall: Wall) -> Option<&'a [u8]> {
        let is_expired = crate::planted!("expired-served", self.freshness.is_expired(wall), false);
        if is_expired { None } else { self.value }
    }

    /// A copy that owns its value.
    #[must_use]
    pub fn to_record(&self) -> Record {
        Record { freshness: self.freshness, value: self.value.map(Bytes::copy_from_slice) }
    }
}

/// When a record was last written or touched.
#[inline]
pub(crate) fn stamp_of(freshness: Freshness) -> Stamp {
    freshness.version.stamp.max(freshness.touched)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fresh(stamp: u64, node: u64, touched: u64) -> Freshness {
        let version = Version { epoch: Epoch(1), stamp: Stamp(stamp), node: NodeId(node) };
        Freshness { version, touched: Stamp(touched), expires: 0 }
    }

    #[test]
    fn a_touch_beats_its_version_and_loses_to_the_next_write() {
        assert!(fresh(5, 1, 9) > fresh(5, 1, 0));
        assert!(fresh(6, 1, 0) > fresh(5, 1, 9));
    }

    #[test]
    fn a_later_ring_beats_a_later_stamp() {
        let late = fresh(9, 1, 0);
        let mut newer = fresh(5, 1, 0);
        newer.version.epoch = Epoch(2);
        assert!(newer > late);
    }

    #[test]
    fn equal_stamps_are_decided_by_node_id() {
        assert!(fresh(5, 2, 0) > fresh(5, 1, 0));
    }

    #[test]
    fn an_expired_value_is_not_live() {
        let freshness = Freshness { expires: 10, ..fresh(1, 1, 0) };
        let record = RecordRef { freshness, value: Some(b"v") };
        assert_eq!(record.live(Wall(9)), Some(&b"v"[..]));
        assert_eq!(record.live(Wall(10)), None);
    }
}
