//! A batch: what is decided at once.

use serde::{Deserialize, Serialize};

use crate::change::Receipt;
use crate::hlc::Stamp;
use crate::peer::Entry;
use crate::replica::{PAGE_BYTES_MAX, PAGE_RECORDS_MAX, bytes_in};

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
    /// Whether it has more records than a page. Two such batches may not fit in one message.
    #[must_use]
    pub fn is_large(&self) -> bool {
        self.writes.len() >= PAGE_RECORDS_MAX || bytes_in(&self.writes) >= PAGE_BYTES_MAX as u64
    }
}
