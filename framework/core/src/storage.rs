//! Storage: what a node's replicas ask to be kept, so that one whose process is killed comes back as one
//! that was paused.
//!
//! A [shard](crate::wiring::Shard) says what has changed, in order, and nobody hears what its replicas say
//! before that is kept. So whatever was kept in the end, the others have been told no more than that.

use bytes::Bytes;

use crate::id::PartitionId;
use crate::peer::Entry;
use crate::record::Record;
use crate::replica::ReplicaCounts;

/// When what a replica holds is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// When the operating system has it: it survives the process, and not a loss of power.
    Written,
    /// When the disk has it.
    Synced,
}

/// One thing to be kept instead of what was kept in its place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// A record.
    Record {
        /// Where it belongs.
        partition: PartitionId,
        /// Its table key.
        key: Bytes,
        /// What it is now.
        record: Record,
    },
    /// The partition's replica holds nothing any more.
    Cleared(PartitionId),
    /// What the partition's replica is in the ring.
    Place(PartitionId, PersistedPlace),
}

/// Changes that are kept together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Order {
    /// Greater than that of all before it.
    pub number: u64,
    /// What has changed; nothing when only what came before is to be synced.
    pub changes: Vec<Change>,
    /// Whether the disk must have it, and all before it, and not only the operating system.
    pub is_synced: bool,
}

/// What a replica must not forget of its place in the ring.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PersistedPlace {
    /// Whether it was an owner.
    pub is_owner: bool,
    /// For records on how many owners it had caught up, as one of them.
    pub caught_up: ReplicaCounts,
    /// For records on how many owners it had joined, if it was to become an owner.
    pub joined: ReplicaCounts,
}

/// Evicted values that are to be read, after all orders before this are done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Load {
    /// Its number, for the answer.
    pub number: u64,
    /// Where the records belong.
    pub partition: PartitionId,
    /// Their table keys.
    pub keys: Vec<Bytes>,
}

/// The answer to a [`Load`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loaded {
    /// The load's number.
    pub number: u64,
    /// The records that could be read.
    pub records: Vec<Entry>,
}
