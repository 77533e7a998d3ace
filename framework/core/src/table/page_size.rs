//! How many records fit in one message, and how their bytes are counted.

use crate::entry::Entry;
use crate::table::HeldRecord;

/// Maximum number of records in one response.
pub const PAGE_RECORDS_MAX: usize = 512;
/// Bytes of keys and values after which no more records are added to an answer.
pub const PAGE_BYTES_MAX: usize = 256 * 1024;

/// The bytes of the keys and values of these records.
#[must_use]
pub fn bytes_in(records: &[Entry]) -> u64 {
    records.iter().map(|entry| bytes_of(&entry.key, entry.record.view().into()) as u64).sum()
}

pub(crate) fn bytes_of(key: &[u8], record: HeldRecord<'_>) -> usize {
    key.len() + record.value_bytes()
}
