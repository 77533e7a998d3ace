//! A record as a table holds it: its value may be only on disk.

use bytes::Bytes;

use crate::actor::Wall;
use crate::record::{Freshness, RecordRef};

/// A record in a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HeldRecord<'a> {
    /// Decides which of two records with the same key wins.
    pub freshness: Freshness,
    /// The value; `None` is a tombstone.
    pub value: Option<HeldValue<'a>>,
}

/// A value in a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HeldValue<'a> {
    /// It is in memory.
    Cached(&'a [u8]),
    /// It is only on disk. Holds the length in bytes.
    Evicted(u32),
}

/// The table keys of the values that a request needs in memory. At least one is evicted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CacheMiss(pub Vec<Bytes>);

impl<'a> HeldRecord<'a> {
    /// The whole record; `None` when its value is evicted.
    #[must_use]
    pub fn cached(&self) -> Option<RecordRef<'a>> {
        let value = match self.value {
            None => None,
            Some(HeldValue::Cached(value)) => Some(value),
            Some(HeldValue::Evicted(_)) => return None,
        };
        Some(RecordRef { freshness: self.freshness, value })
    }

    /// Whether it has a value that has not expired at `wall`.
    #[must_use]
    pub fn is_live(&self, wall: Wall) -> bool {
        self.value.is_some() && !self.freshness.is_expired(wall)
    }

    /// The length of its value, in memory or on disk.
    #[must_use]
    pub fn value_bytes(&self) -> usize {
        match self.value {
            Some(HeldValue::Evicted(bytes)) => bytes as usize,
            Some(HeldValue::Cached(_)) | None => self.cached_bytes(),
        }
    }

    /// How much of its value is in memory.
    #[must_use]
    pub fn cached_bytes(&self) -> usize {
        match self.value {
            Some(HeldValue::Cached(value)) => value.len(),
            Some(HeldValue::Evicted(_)) | None => 0,
        }
    }
}

impl<'a> From<RecordRef<'a>> for HeldRecord<'a> {
    fn from(record: RecordRef<'a>) -> Self {
        Self { freshness: record.freshness, value: record.value.map(HeldValue::Cached) }
    }
}
