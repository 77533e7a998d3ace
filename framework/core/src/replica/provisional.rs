//! Provisional records: those that a primary has written, and that a write quorum is not known to have accepted.
//!
//! A later primary may have missed such a record, and left an unacknowledged write of its own, which has a higher version. If
//! the first were then read as it is, the second could still replace it. So a primary **renews** a provisional record from
//! an earlier term before it reveals it: it writes the record again, above all that other primaries have written.
//!
//! A record that a quorum has accepted is **committed** (`coordinator/owner.rs`). Every later primary has copied it, so it
//! keeps its version until it expires. It is then renewed too: an unacknowledged write may have extended its life.
//!
//! Both states are kept in [`Freshness::touched`], which every release stores and merges.
//!
//! [`Freshness::touched`]: crate::record::Freshness::touched

use crate::actor::Wall;
use crate::entry::Entry;
use crate::hlc::Stamp;
use crate::id::Epoch;
use crate::record::{Freshness, Version};
use crate::table::Table;

/// The time in which one run of a node leads under one layout.
#[derive(Default)]
pub(super) struct Term {
    /// Its lowest version: the start of the layout or, if an earlier run may have led in that, this run's first command.
    first: Version,
}

impl Term {
    /// Notes a layout that has begun during this run.
    pub fn begin(&mut self, epoch: Epoch) {
        self.first = Version { epoch, ..Version::NONE };
    }

    /// Notes a command for the primary. The first one starts the copy of all that was acknowledged before it.
    pub fn lead(&mut self, stamp: Version) {
        if self.first.epoch < stamp.epoch {
            self.first = stamp;
        }
        self.first.node = stamp.node;
    }

    /// Makes a command's `written` records provisional, and moves those to them that it has `read` and must renew. `table` does
    /// not have its writes yet.
    pub fn mark(
        &self,
        table: &dyn Table,
        (fence, wall): (Stamp, Wall),
        written: &mut Vec<Entry>,
        read: &mut Vec<Entry>,
    ) {
        let is_in_doubt = |it: Freshness| {
            it.is_provisional() || it.touched == Freshness::COMMITTED && it.is_expired(wall)
        };
        let is_renewed = |it: Freshness| is_in_doubt(it) && it.version < self.first;
        written.extend(read.extract_if(.., |it| is_renewed(it.record.freshness)));
        for Entry { key, record } in written {
            let Freshness { version, touched, .. } = &mut record.freshness;
            // A touch is renewed too, since it would make the version pass for committed.
            let held = table.get(key).map(|it| it.freshness);
            if held.is_some_and(|it| is_in_doubt(it) && it.version == *version) {
                // The lowest version that will do, so that a plain write of this term still wins.
                let stamp = self.first.stamp.max(fence).max(version.stamp.next());
                let epoch = self.first.epoch.max(version.epoch);
                (*version, *touched) = (Version { epoch, stamp, ..self.first }, Stamp::ZERO);
            }
            if *touched == Stamp::ZERO {
                *touched = Freshness::PROVISIONAL;
            }
        }
    }
}
