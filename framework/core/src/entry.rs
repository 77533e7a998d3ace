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
