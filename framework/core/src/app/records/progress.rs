//! What a handler needs to order its writes after a client's, and to tell whether it has seen them.

use std::time::Duration;

use crate::app::{Grant, Records};
use crate::hlc::Stamp;
use crate::id::Epoch;
use crate::watermarks::{Watermark, Watermarks};

const CLIENT_STAMP_LEAD_MAX: Duration = Duration::from_secs(24 * 60 * 60);

impl Records<'_> {
    /// The epoch of the newest ring that this replica knows. [`Records::epoch`] is that of the last
    /// one that changed its partition.
    #[must_use]
    pub fn ring_epoch(&self) -> Epoch {
        self.ring_epoch
    }

    /// Whether a stamp that a client brings is at most a day ahead of this node. Every clock would
    /// follow a later one.
    #[must_use]
    pub fn may_follow(&self, stamp: Stamp) -> bool {
        let now = self.version().map_or(self.wall, |by| by.stamp.wall().max(self.wall));
        stamp.wall() <= now.after(CLIENT_STAMP_LEAD_MAX)
    }

    /// Gives the writes of a [led](crate::app::Plan::led) command later stamps than `stamp`.
    pub fn write_after(&mut self, stamp: Stamp) {
        if let Grant::ExecuteAndReplicate(by) = &mut self.grant {
            by.stamp = by.stamp.max(stamp.next());
        }
    }

    /// Whether this replica lacks no write up to `stamp`, from its layout or an earlier one.
    ///
    /// If it may lack one, and is the partition's first owner, it has the owners make sure that they
    /// do not. That takes as long as the collection of a tombstone, and needs all of them.
    pub fn is_complete_to(&mut self, stamp: Stamp) -> bool {
        let mark = Watermark { epoch: self.epoch, stamp: stamp.next() };
        if stamp.wall() <= self.wall {
            self.effects.wanted = self.effects.wanted.max(mark);
        }
        self.marks.lag.limit(self.marks.complete) >= mark
    }

    /// How far the tombstones of this replica are collected.
    #[must_use]
    pub fn watermarks(&self) -> Watermarks {
        *self.marks
    }

    /// A record that was deleted, or has expired, before this stamp may have left no trace.
    #[must_use]
    pub fn collected_to(&self) -> Stamp {
        self.marks.collected.stamp
    }
}
