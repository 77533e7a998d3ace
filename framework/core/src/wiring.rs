//! The wiring: routes messages between actors.
//!
//! A node is one [`Control`] (membership and ring view) and one [`Shard`] per thread (a
//! coordinator, the replica stores of every n-th partition, and their handoffs). Each is an actor
//! made of actors. Messages between its inner actors are delivered within the same call. Only
//! messages that leave the node, or go to another of these outer actors, become outputs. Production
//! and the simulator run exactly the same actors.

mod control;
mod former;
mod shard;

pub use control::{Control, ControlIn, ControlOut, ControlSettings};
pub use former::{Parcel, ShelfKey, after_gap};
pub use shard::{Owned, Shard, ShardIn, ShardOut, ShardSettings};

pub use crate::repartition::RepartitionBatch;

use crate::id::{ActorId, PartitionId};
use crate::key::Partitions;
use crate::peer::{Body, Message};

/// Which shard of a node with `shards` of them has the replica of `partition`, and coordinates
/// the commands for its keys.
#[must_use]
#[expect(clippy::cast_possible_truncation, reason = "less than `shards`")]
pub fn shard_of(partition: PartitionId, shards: u8) -> u8 {
    assert!(shards > 0, "a node has at least one shard");
    (partition.0 % u16::from(shards)) as u8
}

/// Which actor of a node with `shards` shards takes a peer's message.
#[must_use]
pub fn actor_of(message: &Message, partitions: Partitions, shards: u8) -> ActorId {
    match &message.body {
        Body::Request { request, .. } => match request.partition(|key| partitions.of(key)) {
            Some(partition) => ActorId::Shard(shard_of(partition, shards)),
            None => ActorId::Control,
        },
        Body::Response { id, .. } => match id.actor() {
            ActorId::Shard(index) if index >= shards => ActorId::Control,
            actor => actor,
        },
        Body::Leaving
        | Body::Testimony(_)
        | Body::Cast { .. }
        | Body::NodeStatus(_)
        | Body::Ring(_)
        | Body::Paxos(_) => ActorId::Control,
    }
}

#[cfg(test)]
mod tests;
