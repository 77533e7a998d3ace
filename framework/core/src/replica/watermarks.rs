//! Watermarks: how far the owners of a partition are in collecting its tombstones.
//!
//! `collect.rs` explains the protocol.

use bytes::{Buf, Bytes};
use serde::{Deserialize, Serialize};

use crate::actor::Wall;
use crate::hlc::Stamp;
use crate::id::{Epoch, NodeId};
use crate::record::{Freshness, Version};

/// A position in the order of versions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Watermark {
    /// Versions of earlier epochs are below it.
    pub epoch: Epoch,
    /// So are versions of this epoch with an earlier stamp.
    pub stamp: Stamp,
}

impl Watermark {
    /// No version is below this.
    pub const NONE: Self = Self { epoch: Epoch::NONE, stamp: Stamp::ZERO };

    /// Whether `version` is below this watermark.
    #[must_use]
    pub fn is_above(self, version: Version) -> bool {
        (version.epoch, version.stamp) < (self.epoch, self.stamp)
    }

    /// Whether a tombstone's write, touch and expiry are all below this watermark.
    #[must_use]
    pub fn covers(self, tombstone: Freshness) -> bool {
        self.is_above(tombstone.version) && last_event(tombstone) < self.stamp
    }

    /// The lowest version that is not below it. No node writes it, since none has the id zero.
    #[must_use]
    pub fn version(self) -> Version {
        Version { epoch: self.epoch, stamp: self.stamp, node: NodeId(0) }
    }

    /// The lowest watermark that covers `tombstone`.
    pub(super) fn past(tombstone: Freshness) -> Self {
        let Version { epoch, stamp, .. } = tombstone.version;
        Self { epoch, stamp: stamp.max(last_event(tombstone)).next() }
    }

    /// The lowest watermark that covers all that either one covers.
    pub(super) fn join(self, other: Self) -> Self {
        Self { epoch: self.epoch.max(other.epoch), stamp: self.stamp.max(other.stamp) }
    }
}

fn last_event(tombstone: Freshness) -> Stamp {
    tombstone.touched.max(Stamp::at(Wall(tombstone.expires)))
}

/// The watermarks of one replica.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Watermarks {
    /// The replica accepts no new write below this.
    pub fence: Watermark,
    /// The replica lacks no write below this.
    pub complete: Watermark,
    /// Every owner was complete up to this, so the tombstones that it covers are removed.
    pub collected: Watermark,
}

impl Watermarks {
    /// Those of a replica that has taken part in no collection.
    pub const NONE: Self =
        Self { fence: Watermark::NONE, complete: Watermark::NONE, collected: Watermark::NONE };
    /// The table key under which they are persisted. The key of a record begins with an app's id.
    /// The replica's [registers](crate::change::Registers) follow them in the same value.
    pub const KEY: &[u8] = b"";
    /// The length of their encoding.
    pub const BYTES: usize = 48;

    /// A write below this is obsolete if the replica has no record of its key.
    #[must_use]
    pub fn obsolete_below(&self) -> Watermark {
        self.complete.min(self.collected)
    }

    /// Encodes them for the disk and the wire: epoch and stamp of each, 64 bits, little-endian.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let all = [self.fence, self.complete, self.collected].into_iter();
        all.flat_map(|it| [it.epoch.0, it.stamp.0]).flat_map(u64::to_le_bytes).collect()
    }

    /// Decodes them; `None` if bytes are missing, or a watermark is not credible.
    #[must_use]
    pub fn decode(mut bytes: &[u8]) -> Option<Self> {
        let mut next = || {
            let (epoch, stamp) = (bytes.try_get_u64_le().ok()?, bytes.try_get_u64_le().ok()?);
            let watermark = Watermark { epoch: Epoch(epoch), stamp: Stamp(stamp) };
            watermark.version().is_credible().then_some(watermark)
        };
        Some(Self { fence: next()?, complete: next()?, collected: next()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::freshness;

    #[test]
    fn an_old_write_is_not_covered_before_its_touch_and_its_expiry_are() {
        let written = freshness(5);
        for later in
            [Freshness { touched: Stamp(6), ..written }, Freshness { expires: 1, ..written }]
        {
            assert!(!Watermark::past(written).covers(later));
            assert!(Watermark::past(later).covers(later));
        }
    }

    #[test]
    fn watermarks_that_are_cut_or_not_credible_are_rejected() {
        let marks = Watermarks { complete: Watermark::past(freshness(5)), ..Watermarks::NONE };
        assert_eq!(Watermarks::decode(&marks.encode()), Some(marks));
        assert_eq!(Watermarks::decode(&marks.encode()[1..]), None);
        assert_eq!(Watermarks::decode(&[u8::MAX; 48]), None);
    }
}
