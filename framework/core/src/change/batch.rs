//! A batch: what is decided at once.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::change::Receipt;
use crate::entry::Entry;
use crate::hlc::Stamp;
use crate::table::page_size::{PAGE_BYTES_MAX, PAGE_RECORDS_MAX, bytes_in};
use crate::watermarks::Watermark;

/// From this size on, a message takes so long that the usual waits do not apply to it.
pub(crate) const BULKY_BYTES: u64 = 1 << 20;
/// The lowest transfer rate assumed, in bytes per second.
const BYTES_A_SECOND: u64 = 4 << 20;

/// How long `bytes` may take to arrive.
pub(crate) fn transfer_time(bytes: u64) -> Duration {
    Duration::from_millis(bytes * 1_000 / BYTES_A_SECOND)
}

/// The effects of some commands, which ran one after the other.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// The records that they wrote, in key order.
    pub writes: Vec<Entry>,
    /// Their receipts.
    pub receipts: Vec<Receipt>,
    /// The latest stamp of this batch and of all before it. Later changes are stamped after it.
    pub latest: Stamp,
}

impl Batch {
    /// Whether it is from before the collection up to `collected`. An old version alone may be that of a mixed change.
    pub(crate) fn is_below(&self, collected: Watermark) -> bool {
        self.latest < collected.stamp
            && self.writes.iter().any(|it| collected.is_above(it.record.freshness.version))
    }

    /// How much longer than usual it may take to get here and to go on.
    pub(crate) fn delay(&self) -> Duration {
        let bytes = bytes_in(&self.writes);
        if bytes >= BULKY_BYTES { transfer_time(2 * bytes) } else { Duration::ZERO }
    }

    /// Whether it has more records than a page. Two such batches may not fit in one message.
    #[must_use]
    pub fn is_large(&self) -> bool {
        self.writes.len() >= PAGE_RECORDS_MAX || bytes_in(&self.writes) >= PAGE_BYTES_MAX as u64
    }
}
