//! Errors in building a ring.

use thiserror::Error;

use crate::id::{NodeName, PartitionId};
use crate::key::Partitions;
use crate::quorum::REPLICAS_MAX;
use crate::ring::Strategy;

/// Why no ring can be made.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum RingError {
    /// No member is eligible to own partitions.
    #[error("a ring needs at least one member with a weight above zero")]
    NoOwners,
    /// A name occurs twice.
    #[error("the name {name} occurs twice among the members")]
    DuplicateName {
        /// That name.
        name: NodeName,
    },
    /// Two names have one hash, so that their seats cannot be told apart.
    #[error("the names {one} and {other} have the same hash: rename one of them")]
    SeatCollision {
        /// The first name.
        one: NodeName,
        /// The second name.
        other: NodeName,
    },
    /// More owners per partition than a command can address, or none.
    #[error("{replicas} owners per partition: it must be 1 to {REPLICAS_MAX}")]
    Replicas {
        /// The requested count.
        replicas: u8,
    },
    /// Every member would own everything, and there are more than a command can address.
    #[error("the strategy full makes all {members} members owners: the maximum is {REPLICAS_MAX}")]
    TooManyForFull {
        /// How many members have a weight above zero.
        members: usize,
    },
    /// The ring's strategy is custom, and this node does not have the function.
    #[error("the cluster has a custom placement, and this node has none")]
    NoPlacement,
    /// A custom placement has returned an invalid list.
    #[error("the placement must give partition {partition} at least one member, and none twice")]
    BadList {
        /// The partition.
        partition: PartitionId,
    },
    /// A ring received from a peer or read from disk is invalid.
    #[error("invalid ring: {what}")]
    Malformed {
        /// What is wrong with it.
        what: &'static str,
    },
    /// No split is fine enough for both numbers of partitions.
    #[error(
        "{from} partitions cannot become {to} in one change, since their least common multiple is \
         over {}: go by way of a smaller number",
        Partitions::MAX
    )]
    NoCommonMultiple {
        /// The present number.
        from: u32,
        /// The wanted number.
        to: u32,
    },
    /// The strategy does not support this partition count.
    #[error("{partitions} partitions: the strategy {strategy} takes powers of two only")]
    NotAPowerOfTwo {
        /// How many were asked for.
        partitions: u32,
        /// The strategy.
        strategy: Strategy,
    },
}
