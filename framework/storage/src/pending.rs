//! The changes waiting to be written, in arrival order.

use std::collections::BTreeSet;

use peer_ring_core::storage::Change;

/// Up to this many changes are buffered without compaction.
const CHANGES_MIN: usize = 65_536;
/// Room for so many is kept after a write.
const CHANGES_BUFFERED_MAX: usize = 8_192;

/// Changes that are written together. While the disk rejects writes, compaction keeps only the last
/// change to each item.
#[derive(Debug, Default)]
pub(crate) struct PendingBatch {
    changes: Vec<Change>,
    /// The number of changes left after the last compaction.
    left: usize,
}

impl PendingBatch {
    pub fn changes(&self) -> &[Change] {
        &self.changes
    }

    pub fn take(&mut self, changes: Vec<Change>) {
        self.changes.extend(changes);
        if self.changes.len() > CHANGES_MIN.max(2 * self.left) {
            self.squeeze();
        }
    }

    pub fn clear(&mut self) {
        self.changes.clear();
        self.changes.shrink_to(CHANGES_BUFFERED_MAX);
        self.left = 0;
    }

    fn squeeze(&mut self) {
        let (mut records, mut places, mut cleared) =
            (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        self.changes.reverse();
        self.changes.retain(|change| match change {
            Change::Record { partition, key, .. } | Change::Removed { partition, key } => {
                !cleared.contains(partition) && records.insert((*partition, key.clone()))
            }
            Change::Place(partition, _) => places.insert(*partition),
            Change::Cleared(partition) => cleared.insert(*partition),
            Change::Partitions(_) | Change::Copied { .. } | Change::SetAside { .. } => true,
        });
        self.changes.reverse();
        self.left = self.changes.len();
    }
}

#[cfg(test)]
mod tests {
    use peer_ring_core::id::PartitionId;
    use peer_ring_core::record::{Freshness, Record};

    use super::*;

    fn record(partition: u16, key: &'static str, value: &'static str) -> Change {
        let record = Record { freshness: Freshness::NONE, value: Some(value.into()) };
        Change::Record { partition: PartitionId(partition), key: key.into(), record }
    }

    #[test]
    fn of_many_changes_the_last_of_each_key_in_each_partition_stays_in_order() {
        let mut pending = PendingBatch::default();
        pending.take(vec![record(1, "a", "old"); CHANGES_MIN - 1]);
        pending.take(vec![record(2, "b", "cleared")]);
        let last =
            [record(1, "a", "new"), Change::Cleared(PartitionId(2)), record(2, "a", "elsewhere")];
        pending.take(last.to_vec());
        assert_eq!(pending.changes(), last);
    }
}
