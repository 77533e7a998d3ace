//! Storage: the state that replicas persist, so that a killed node resumes as if it had been
//! paused.
//!
//! A [shard](crate::wiring::Shard) outputs its changes in order, and holds back its replicas'
//! messages until those changes are persisted. So other nodes never learn of state that was not
//! persisted.
//!
//! A disk keeps to the number of partitions that its cluster was founded with
//! (`persistence/layout.rs`).

use bytes::Bytes;

pub use crate::persistence::{MetadataKey, after_gap};

use crate::entry::Entry;
use crate::id::PartitionId;
use crate::key::Partitions;
use crate::record::Record;
use crate::replica_counts::ReplicaCounts;

/// When a replica's data counts as persisted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// Once written to the operating system. It survives a process crash but not a power loss.
    Written,
    /// Once synced to disk.
    Synced,
}

/// One item to persist, replacing its previous state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// A record, or the [watermarks](crate::replica::Watermarks::KEY) of its partition.
    Record {
        /// The record's partition.
        partition: PartitionId,
        /// Its table key.
        key: Bytes,
        /// Its new state.
        record: Record,
    },
    /// A record is gone, and leaves no tombstone.
    Removed {
        /// The record's partition.
        partition: PartitionId,
        /// Its table key.
        key: Bytes,
    },
    /// The record that is persisted under one key is also put under another. Only a shard that evicts values asks for it.
    Copied {
        /// The record's partition.
        partition: PartitionId,
        /// The key that it is read from.
        from: Bytes,
        /// The key that it is written to.
        to: Bytes,
    },
    /// A record that a new generation does without is added to a file for the operator. Its key stays as it is.
    SetAside {
        /// The record's partition.
        partition: PartitionId,
        /// Its table key.
        key: Bytes,
        /// The record; `None` if it is evicted, and must be read.
        record: Option<Record>,
    },
    /// The partition's replica holds nothing any more.
    Cleared(PartitionId),
    /// The replica's role in the ring.
    Place(PartitionId, PersistedPlace),
    /// The partitions in all later changes and loads are of this number. Nothing was persisted before.
    Partitions(Partitions),
}

/// A batch of changes that are persisted together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Order {
    /// A strictly increasing sequence number.
    pub number: u64,
    /// The changes; empty if the order only syncs earlier ones.
    pub changes: Vec<Change>,
    /// Whether this order and all earlier ones must be synced to disk.
    pub is_synced: bool,
}

/// The persisted part of a replica's role in the ring.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PersistedPlace {
    /// Whether it was an owner.
    pub is_owner: bool,
    /// The replica counts for which it had caught up as an owner. If it was none, it had [lapsed](crate::ring::Ring::is_lapsed)
    /// since.
    pub caught_up: ReplicaCounts,
    /// The replica counts for which it had joined, if it was a target.
    pub joined: ReplicaCounts,
}

/// A request to read evicted values after all earlier orders have completed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Load {
    /// The load's number, echoed in the response.
    pub number: u64,
    /// The records' partition.
    pub partition: PartitionId,
    /// Their table keys.
    pub keys: Vec<Bytes>,
}

impl Load {
    /// Whether it is for a page of a transfer, and so must not delay the others. Such loads have odd numbers.
    #[must_use]
    pub fn is_background(&self) -> bool {
        self.number % 2 == 1
    }
}

/// The answer to a [`Load`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loaded {
    /// The load's number.
    pub number: u64,
    /// The records that could be read.
    pub records: Vec<Entry>,
}
