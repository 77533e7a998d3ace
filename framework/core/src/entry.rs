//! A record with its table key, as messages and batches carry it.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::record::Record;

/// A table key and its record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The key in the partition's table: the app's id, then the app's own key.
    pub key: Bytes,
    /// The record under it.
    pub record: Record,
}

/// The largest record that can travel between nodes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RecordLimits {
    pub key_bytes_max: usize,
    pub value_bytes_max: usize,
}

impl Default for RecordLimits {
    fn default() -> Self {
        Self { key_bytes_max: Entry::KEY_BYTES_MAX, value_bytes_max: Entry::VALUE_BYTES_MAX }
    }
}

impl Entry {
    /// The default limit on a key. A client's key is prefixed with an app's id, a namespace's name and its length.
    #[doc(hidden)]
    pub const KEY_BYTES_MAX: usize = (64 << 10) + 512;
    /// The default limit on a value.
    #[doc(hidden)]
    pub const VALUE_BYTES_MAX: usize = (64 << 20) + (4 << 10);

    /// Puts it among `entries`, which are in key order, in place of any other under its key.
    #[inline]
    pub(crate) fn put_into(self, entries: &mut Vec<Self>) {
        // Most commands write in that order.
        if entries.last().is_none_or(|last| last.key < self.key) {
            return entries.push(self);
        }
        match entries.binary_search_by(|other| other.key.cmp(&self.key)) {
            Ok(at) => entries[at] = self,
            Err(at) => entries.insert(at, self),
        }
    }
}
