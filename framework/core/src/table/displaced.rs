//! The records that tombstones have replaced in a table. `replica/displaced.rs` says which are kept, and why.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::record::{Record, Version};
use crate::watermarks::Watermark;

/// The records with empty values, by the tombstone's version and key. They go for later ones, with the tombstones, or when
/// the replica recovers or joins.
#[derive(Default)]
pub(crate) struct Displaced(pub BTreeMap<(Version, Bytes), Record>);

impl Displaced {
    #[cfg(test)]
    pub const NONE: &Self = &Self(BTreeMap::new());

    /// What the tombstone of the write `stamp` has replaced under `key`.
    #[inline]
    pub fn get(&self, stamp: Version, key: &[u8]) -> Option<&Record> {
        let from = self.0.range((stamp, Bytes::new())..);
        let mut of_write = from.take_while(|((by, _), _)| *by == stamp);
        of_write.find(|((_, at), _)| at == key).map(|(_, record)| record)
    }

    /// A replica that has recovered or joined answers for its sources too, which may have held later records.
    pub fn forget_all(&mut self) {
        self.0.clear();
    }

    pub fn forget_below(&mut self, collected: Watermark) {
        self.0.retain(|(by, _), _| !collected.is_above(*by));
    }
}
