//! Released names of what has moved out of the wiring.

use bytes::Bytes;

pub use crate::storage::after_gap;

use crate::id::PartitionId;
use crate::replica::ReplicaMetadata;
use crate::ring::Ring;
use crate::shard::batch::RepartitionBatch;
use crate::storage::MetadataKey;

/// The former name of [`RepartitionBatch`].
pub type Parcel = RepartitionBatch;

/// The former [`MetadataKey`]. An alias could not keep the name of its field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShelfKey {
    /// The partition, as the disk numbers it.
    pub shelf: PartitionId,
    /// The key.
    pub key: Bytes,
}

impl ShelfKey {
    /// See [`MetadataKey::of`].
    #[must_use]
    pub fn of_estate(ring: &Ring, partition: PartitionId) -> Self {
        let MetadataKey { disk_partition, key } = MetadataKey::of(ring, partition);
        Self { shelf: disk_partition, key }
    }

    /// See [`MetadataKey::matches`].
    #[must_use]
    pub fn is_of_estate(key: &[u8]) -> bool {
        MetadataKey::matches(key)
    }

    /// See [`MetadataKey::decode`].
    #[must_use]
    pub fn heritage(&self, value: &[u8]) -> Option<ReplicaMetadata> {
        MetadataKey { disk_partition: self.shelf, key: self.key.clone() }.decode(value)
    }
}
