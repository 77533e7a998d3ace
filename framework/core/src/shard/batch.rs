//! The message that carries records between shards when they repartition.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::id::{Epoch, PartitionId};
use crate::persistence::layout::StoredReplicaMetadata;
use crate::ring::Ring;
use crate::table::memory::{Packed, Part};

/// What one shard gives another when their partitions change.
#[derive(Debug)]
pub struct RepartitionBatch {
    /// The shard that gives it.
    pub from: u8,
    /// The epoch of the ring that it is for.
    pub(crate) epoch: Epoch,
    /// The records of the receiver's partitions.
    pub(crate) records: BTreeMap<PartitionId, Share>,
    /// The state of all the giver's replicas, and what it has found on its disk.
    pub(crate) metadata: Arc<[StoredReplicaMetadata]>,
    /// The giver's disk partitions that are damaged.
    pub(crate) damaged: Vec<PartitionId>,
}

/// The records of one new partition.
#[derive(Debug, Default)]
pub(crate) struct Share {
    /// Those that were sorted in advance, by their old partition.
    pub parts: Vec<(PartitionId, Part)>,
    /// The others, in sorted runs.
    pub loose: Vec<Packed>,
}

impl RepartitionBatch {
    /// Moves its contents into a new batch.
    #[must_use]
    pub fn take(&mut self) -> Self {
        let (records, damaged) =
            (std::mem::take(&mut self.records), std::mem::take(&mut self.damaged));
        Self { records, damaged, metadata: Arc::clone(&self.metadata), ..*self }
    }

    pub(crate) fn is_for(&self, ring: &Ring) -> bool {
        self.epoch == ring.epoch()
    }
}
