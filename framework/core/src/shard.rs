//! Which shard has a partition, and the messages of a shard. Its parts use these, and [`crate::wiring`] connects the parts.

pub(crate) mod batch;
pub(crate) mod message;

use crate::id::PartitionId;

/// Which shard of a node with `shards` of them has the replica of `partition`, and coordinates
/// the commands for its keys.
#[must_use]
#[expect(clippy::cast_possible_truncation, reason = "less than `shards`")]
pub fn shard_of(partition: PartitionId, shards: u8) -> u8 {
    assert!(shards > 0, "a node has at least one shard");
    (partition.0 % u16::from(shards)) as u8
}
