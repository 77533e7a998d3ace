//! The inputs and outputs of the exchange.

use std::sync::Arc;

use crate::id::{PartitionId, RequestId, Seat};
use crate::peer::Response;
use crate::replica::{PullState, TransferRequest};
use crate::ring::Ring;
use crate::view::Health;

/// The inputs of the exchange.
#[derive(Debug)]
pub enum In {
    /// From now on so many bytes may be transferred in a second.
    Rate(u64),
    /// The ring has changed.
    Ring {
        /// The new ring.
        ring: Arc<Ring>,
        /// The partitions to exchange under it. This node owns them.
        partitions: Vec<PartitionId>,
    },
    /// The peers' health.
    Health(Arc<Health>),
    /// A replica's watermarks have moved, and the other owners should learn that soon.
    WatermarksMoved(PartitionId),
    /// A replica may have a part of some batch.
    Wanted(PartitionId),
    /// An operator asks for a repair of this partition, or of all.
    Repair(Option<PartitionId>),
    /// An operator has asked another owner for a repair.
    AskedBack {
        /// Which partition.
        partition: PartitionId,
        /// Which owner.
        owner: Seat,
    },
    /// An owner's response.
    Answer {
        /// Which owner.
        from: Seat,
        /// The request's id.
        id: RequestId,
        /// The response.
        response: Response,
    },
    /// A request has ended: the replica has handled its response, or none will come.
    Settled {
        /// The request's id.
        id: RequestId,
        /// The state of its pull.
        state: PullState,
    },
    /// The link to a peer broke. Its requests will not be answered.
    LinkLost(Seat),
}

/// The outputs of the exchange.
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
    /// Give a response to the replica of this partition.
    Pulled {
        /// Which partition.
        partition: PartitionId,
        /// The owner that responded.
        from: Seat,
        /// The request's id.
        id: RequestId,
        /// The response.
        response: Response,
    },
    /// More pulls may be overdue.
    Progress,
}
