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

pub use control::{Control, ControlIn, ControlOut};
pub use former::{Parcel, ShelfKey, after_gap};
pub use shard::{Owned, Shard};

pub use crate::reconfiguration::reconfigurator::control_settings::ControlSettings;
pub use crate::shard::batch::RepartitionBatch;
pub use crate::shard::message::{SEND_SOON_WITHIN, ShardIn, ShardOut, ShardSettings};
pub use crate::shard::shard_of;

use crate::id::ActorId;
use crate::key::Partitions;
use crate::peer::{Body, Message};

/// Which actor of a node with `shards` shards takes a peer's message.
#[inline(always)]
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
