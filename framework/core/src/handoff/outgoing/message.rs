//! The inputs and outputs of outgoing handoff.

use std::sync::Arc;

use bytes::Bytes;

use crate::id::{PartitionId, RequestId, Seat};
use crate::peer::Response;
use crate::replica::TransferRequest;
use crate::ring::Ring;
use crate::view::Health;

/// The inputs of outgoing handoff.
#[derive(Debug)]
pub enum In {
    /// The ring has changed.
    Ring(Arc<Ring>),
    /// Whether a replica holds records of a partition that this node does not own.
    Orphaned {
        /// Which partition.
        partition: PartitionId,
        /// Whether the replica is orphaned.
        is_orphaned: bool,
    },
    /// The replica of this partition has stored a hint.
    Hinted(PartitionId),
    /// The peers' health.
    Health(Arc<Health>),
    /// An owner may lack writes acknowledged by the local replica, which is also an owner.
    Missed {
        /// Which partition.
        partition: PartitionId,
        /// Which owner.
        owner: Seat,
        /// Whether the local replica may also lack records that the owner has.
        asks_back: bool,
    },
    /// A peer knows a newer layout of this partition than this node does.
    Outdated(PartitionId),
    /// The page that an owner was asked to compare.
    Described {
        /// The request's id.
        id: RequestId,
        /// The page's last key; `None` when it ends with the table.
        until: Option<Bytes>,
    },
    /// Records were sent to an owner.
    Given {
        /// The request's id.
        id: RequestId,
        /// How many records.
        records: u64,
        /// Bytes of their keys and values.
        bytes: u64,
    },
    /// An owner's answer.
    Answer {
        /// Which owner.
        from: Seat,
        /// The request's id.
        id: RequestId,
        /// The answer.
        response: Response,
    },
    /// A request will not be answered.
    Undelivered {
        /// The request's id.
        id: RequestId,
    },
    /// The link to a peer broke. Its requests will not be answered.
    LinkLost(Seat),
    /// Whether transfers are throttled because too many commands are in flight.
    ForegroundBusy(bool),
    /// From now on so many bytes may be transferred in a second.
    Rate(u64),
}

/// The outputs of outgoing handoff.
#[derive(Debug)]
pub enum Out {
    /// Have the replica of this partition send a request to an owner.
    Ask {
        /// Which owner.
        to: Seat,
        /// The request's id.
        id: RequestId,
        /// Which partition.
        partition: PartitionId,
        /// The request.
        wanted: TransferRequest,
    },
    /// Drop the local records of this partition: all owners hold them.
    Drop(PartitionId),
}
