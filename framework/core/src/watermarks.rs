//! Watermarks: how far the owners of a partition are in collecting its tombstones.
//!
//! `collect.rs` explains the protocol.

use bytes::{Buf, Bytes};
use serde::{Deserialize, Serialize};

use crate::actor::Wall;
use crate::hlc::Stamp;
use crate::id::{Epoch, NodeId};
use crate::record::{Freshness, Version};

/// The first wire version that carries watermarks.
pub(crate) const WIRE_MIN: u32 = 3;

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
    pub(crate) fn past(tombstone: Freshness) -> Self {
        let Version { epoch, stamp, .. } = tombstone.version;
        Self { epoch, stamp: stamp.max(last_event(tombstone)).next() }
    }

    /// The lowest watermark that covers all that either one covers.
    pub(crate) fn join(self, other: Self) -> Self {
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
    /// How far these hold for the records that need all owners.
    pub lag: Lag,
}

/// What watermarks leave out that were raised without a [lapsed](crate::ring::Ring::is_lapsed) member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lag {
    /// The last layout that went on without it; [`Epoch::NONE`] if there is no lag. Later watermarks hold for all records.
    pub until: Epoch,
    /// The last collection in which all owners took part.
    pub collected: Watermark,
}

impl Lag {
    /// No lag.
    pub const NONE: Self = Self { until: Epoch::NONE, collected: Watermark::NONE };

    /// How far `mark` holds for all records.
    #[must_use]
    #[inline]
    pub fn limit(self, mark: Watermark) -> Watermark {
        if self.until == Epoch::NONE || mark.epoch > self.until {
            mark
        } else {
            mark.min(self.collected)
        }
    }
}

impl Watermarks {
    /// Those of a replica that has taken part in no collection.
    pub const NONE: Self = Self {
        fence: Watermark::NONE,
        complete: Watermark::NONE,
        collected: Watermark::NONE,
        lag: Lag::NONE,
    };
    /// The table key under which they are persisted. The key of a record begins with an app's id.
    /// The replica's [registers](crate::change::Registers) follow them in the same value.
    pub const KEY: &[u8] = b"";
    /// The length of their encoding without a lag.
    pub const BYTES: usize = 48;
    /// The byte that announces a lag. Registers begin with another.
    const HAS_LAG: u8 = 2;

    /// Whether they hold further for agreed records than for others.
    #[must_use]
    #[inline]
    pub fn is_lagging(&self) -> bool {
        self.lag.until != Epoch::NONE
    }

    /// These watermarks, which may also have been raised without some member under the layouts up to `until`. All owners have
    /// taken part in the collection up to `collected`.
    pub(crate) fn lagging(self, until: Epoch, collected: Watermark) -> Self {
        let until = until.max(self.lag.until);
        let collected = collected.max(self.lag.limit(self.collected));
        let has_ended = until == Epoch::NONE || self.collected.epoch > until;
        Self { lag: if has_ended { Lag::NONE } else { Lag { until, collected } }, ..self }
    }

    /// How far the replica is complete for the records that need all owners.
    pub(crate) fn complete_for_all(&self) -> Watermark {
        self.lag.limit(self.complete)
    }

    /// A write below this is obsolete if the replica has no record of its key.
    #[must_use]
    pub fn obsolete_below(&self) -> Watermark {
        self.complete.min(self.collected)
    }

    /// Encodes them for the disk and the wire: epoch and stamp of each, 64 bits, little-endian. A lag follows as one byte, its
    /// epoch and its watermark.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let bytes_of =
            |it: Watermark| [it.epoch.0, it.stamp.0].into_iter().flat_map(u64::to_le_bytes);
        let mut bytes: Vec<_> =
            [self.fence, self.complete, self.collected].into_iter().flat_map(bytes_of).collect();
        if self.is_lagging() {
            bytes.push(Self::HAS_LAG);
            bytes.extend(
                self.lag.until.0.to_le_bytes().into_iter().chain(bytes_of(self.lag.collected)),
            );
        }
        bytes.into()
    }

    /// Decodes them; `None` if bytes are missing, or a watermark is not credible.
    #[must_use]
    pub fn decode(mut bytes: &[u8]) -> Option<Self> {
        Self::take(&mut bytes)
    }

    /// The same, and leaves `bytes` at what follows them.
    pub(crate) fn take(bytes: &mut &[u8]) -> Option<Self> {
        let next = |bytes: &mut &[u8]| {
            let (epoch, stamp) = (bytes.try_get_u64_le().ok()?, bytes.try_get_u64_le().ok()?);
            let watermark = Watermark { epoch: Epoch(epoch), stamp: Stamp(stamp) };
            watermark.version().is_credible().then_some(watermark)
        };
        let (fence, complete, collected) = (next(bytes)?, next(bytes)?, next(bytes)?);
        let mut lag = Lag::NONE;
        if let [Self::HAS_LAG, rest @ ..] = *bytes {
            *bytes = rest;
            lag = Lag { until: Epoch(bytes.try_get_u64_le().ok()?), collected: next(bytes)? };
        }
        Some(Self { fence, complete, collected, lag })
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

    fn at(epoch: u64, stamp: u64) -> Watermark {
        Watermark { epoch: Epoch(epoch), stamp: Stamp(stamp) }
    }

    #[test]
    fn a_lag_holds_the_last_collection_of_all_until_one_of_a_later_layout() {
        let marks = Watermarks { collected: at(1, 5), ..Watermarks::NONE };
        let marks = marks.lagging(Epoch(2), Watermark::NONE);
        let ahead = Watermarks { collected: at(2, 9), ..marks }.lagging(Epoch(4), at(1, 3));
        assert_eq!(ahead.lag, Lag { until: Epoch(4), collected: at(1, 5) });
        assert_eq!(
            [at(1, 4), at(4, 9), at(5, 0)].map(|it| ahead.lag.limit(it)),
            [at(1, 4), at(1, 5), at(5, 0)]
        );
        let ended = Watermarks { collected: at(5, 0), ..ahead };
        assert!(!ended.lagging(Epoch(4), at(1, 5)).is_lagging());
    }

    #[test]
    fn a_lag_is_stored_after_the_watermarks() {
        let marks = Watermarks::NONE.lagging(Epoch(7), at(3, 4));
        let expected = [&[0; 48][..], &[2], &[7u64, 3, 4].map(u64::to_le_bytes).concat()].concat();
        assert_eq!(marks.encode(), expected);
        assert_eq!(
            (Watermarks::decode(&expected), Watermarks::decode(&expected[..60])),
            (Some(marks), None)
        );
    }

    #[test]
    fn watermarks_that_are_cut_or_not_credible_are_rejected() {
        let marks = Watermarks { complete: Watermark::past(freshness(5)), ..Watermarks::NONE };
        assert_eq!(Watermarks::decode(&marks.encode()), Some(marks));
        assert_eq!(Watermarks::decode(&marks.encode()[1..]), None);
        assert_eq!(Watermarks::decode(&[u8::MAX; 48]), None);
    }
}
