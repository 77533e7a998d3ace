//! The inputs and outputs of incoming handoff.

use std::sync::Arc;

use crate::entry::Entry;
use crate::handoff::transfer::Kind;
use crate::id::{NodeId, PartitionId, RequestId, Seat};
use crate::peer::Response;
use crate::reconfiguration::node_status::Stranded;
use crate::replica::{PageSource, TransferRequest, Wants};
use crate::replica_counts::ReplicaCounts;
use crate::ring::Ring;

/// The inputs of incoming handoff.
#[derive(Debug)]
pub enum In {
    /// The ring has changed.
    Ring(Arc<Ring>),
    /// The data that a replica must copy under this ring.
    Wants {
        /// Which partition.
        partition: PartitionId,
        /// The data needed.
        wants: Wants,
    },
    /// Only pages that are requested from now on count for what this partition's replica wants.
    CopyAnew(PartitionId),
    /// An owner's answer to a page request.
    Answer {
        /// Which owner.
        from: Seat,
        /// The request's id.
        id: RequestId,
        /// The answer.
        response: Response,
    },
    /// An [`Out::Merge`] has completed.
    Merged {
        /// The id of the request whose answer was merged.
        id: RequestId,
        /// How many of its records were new.
        news: usize,
    },
    /// A page request will not be answered.
    Undelivered {
        /// The request's id.
        id: RequestId,
    },
    /// The link to a peer broke. Its page requests will not be answered.
    LinkLost(Seat),
    /// A peer asked for pages of a partition because it is recovering there.
    PeerIsRecovering {
        /// Which peer.
        peer: Seat,
        /// The id of the recovering node.
        node: NodeId,
        /// Which partition.
        partition: PartitionId,
    },
    /// Whether transfers are throttled because too many commands are in flight.
    ForegroundBusy(bool),
    /// From now on so many bytes may be transferred in a second.
    Rate(u64),
}

/// The outputs of incoming handoff.
#[derive(Debug)]
pub enum Out {
    /// Have the replica of this partition request a page from an owner.
    Ask {
        /// Which owner.
        to: Seat,
        /// The request's id.
        id: RequestId,
        /// Which partition.
        partition: PartitionId,
        /// Which page.
        wanted: TransferRequest,
    },
    /// Merge these records into the replica of this partition, then send [`In::Merged`].
    Merge {
        /// Which partition.
        partition: PartitionId,
        /// The id of the request that they answer.
        id: RequestId,
        /// The records.
        records: Vec<Entry>,
        /// The page that they are from.
        source: PageSource,
    },
    /// The replica of this partition has completed this kind of copy for these replica counts.
    Done(PartitionId, Kind, ReplicaCounts),
    /// The replica of this partition has lapsed, and most of its owners are recovering.
    Outnumbered(PartitionId),
    /// A partition needs a new generation.
    Stranded(Stranded),
}
