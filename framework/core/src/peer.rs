//! The messages between nodes.
//!
//! Requests and responses are matched by [`RequestId`]. Every message carries an epoch from the
//! sender's ring: the layout epoch if the message concerns a partition, otherwise the ring's epoch.
//! A request concerns either one partition or the receiving node itself. [`Request::partition`]
//! returns which, and so determines the actor that handles it.

use std::sync::Arc;

use bytes::Bytes;

pub use crate::entry::Entry;
pub use crate::refusal::Refusal;

use crate::actor::{Instant, Wall};
use crate::app::Plan;
use crate::change::{ChangeRequest, Query, QueryAnswers, ReadVote, Relayed, Snapshot, Step, Voted};
use crate::failure::Failure;
use crate::id::{AppId, Epoch, NamespaceId, NodeId, PartitionId, RequestId};
use crate::key::Key;
use crate::reconfiguration::node_status::NodeStatus;
use crate::reconfiguration::paxos;
use crate::reconfiguration::witness::Testimony;
use crate::record::{Freshness, Version};
use crate::ring::Ring;
use crate::table::tree::{Branch, Summary};
use crate::watermarks::{Watermark, Watermarks};

/// The first wire version that has [casts](Body::Cast).
pub const CAST_WIRE_MIN: u32 = 6;

/// One message from a node to a peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The sender's ring epoch, or the layout epoch if the message concerns a partition.
    pub epoch: Epoch,
    /// The payload.
    pub body: Body,
}

/// Which of the two streams between a pair of nodes a message takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Lane {
    /// Traffic that a client waits for.
    Foreground,
    /// Data transfers, which no client waits for.
    Background,
}

impl Message {
    /// The message's stream. Background work has its own in both directions.
    #[must_use]
    pub fn lane(&self) -> Lane {
        match &self.body {
            Body::Request { id, .. } | Body::Response { id, .. } if id.is_background() => {
                Lane::Background
            }
            Body::Request { .. }
            | Body::Response { .. }
            | Body::Leaving
            | Body::Testimony(_)
            | Body::Cast { .. }
            | Body::NodeStatus(_)
            | Body::Ring(_)
            | Body::Paxos(_) => Lane::Foreground,
        }
    }

    /// The kind of message, as shown to operators.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match &self.body {
            Body::Request { request, .. } => match request {
                Request::Execute(_) => "a peer's execute request",
                Request::Apply { .. } => "a peer's apply request",
                Request::Fetch { .. } => "a peer's fetch request",
                Request::Copy { .. } => "a peer's copy request",
                Request::Offer { .. } => "a peer's offer",
                Request::Compare { .. } => "a peer's comparison",
                Request::Summarize(_) => "a peer's pull",
                Request::Change(_) => "a peer's change",
                Request::Query(_) => "a peer's queries",
                Request::Forward { .. } => "a peer's forward request",
                Request::Cancel { .. } => "a peer's cancel request",
                Request::Probe => "a peer's probe",
            },
            Body::Response { .. } => "a peer's response",
            Body::Leaving => "a peer's leave notice",
            Body::Cast { .. } => "a peer's cast",
            Body::NodeStatus(_) => "a peer's status",
            Body::Testimony(_) => "a peer's testimony",
            Body::Ring(_) => "a peer's ring",
            Body::Paxos(_) => "a Paxos message",
        }
    }
}

/// A request, a response, or a one-way message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Body {
    /// A request.
    Request {
        /// Chosen by the sender, echoed in the response.
        id: RequestId,
        /// The requested operation.
        request: Request,
    },
    /// The response to a request.
    Response {
        /// The request's id.
        id: RequestId,
        /// The result.
        response: Response,
    },
    /// The sender is about to stop gracefully.
    Leaving,
    /// The sender's status.
    NodeStatus(Arc<NodeStatus>),
    /// How far the sender's disk has come, and the receiver's. Sent only under a ring with a feature level.
    Testimony(Box<Testimony>),
    /// This ring has been decided.
    Ring(Arc<Ring>),
    /// A Paxos message for deciding the next ring.
    Paxos(paxos::PaxosMessage),
    /// A one-way message for the service of the same name on the peer. No actor of this crate gets it.
    Cast {
        /// The hash of the service's name.
        service: AppId,
        /// The message, in the service's encoding.
        payload: Bytes,
    },
}

/// A request to a peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Run an app's command on this replica's records.
    Execute(Execute),
    /// Merge these records into this replica's.
    Apply {
        /// The records' partition.
        partition: PartitionId,
        /// Table keys and records.
        records: Vec<Entry>,
        /// Whether the sender writes as the partition's primary. If so, it must be the primary.
        as_primary: bool,
        /// Whether they are a plain write that the sender has led, and that a client waits for. Only under a
        /// [finalized](Ring::is_finalized) ring.
        is_write: bool,
    },
    /// Return the records under these table keys.
    Fetch {
        /// The records' partition.
        partition: PartitionId,
        /// Table keys.
        keys: Vec<Bytes>,
    },
    /// Return a page of the partition, unless the requester holds the same records.
    Copy {
        /// Which partition.
        partition: PartitionId,
        /// The last table key of the page before; `None` for the first page.
        after: Option<Bytes>,
        /// The last table key of the page; `None` when it is to end with the partition.
        until: Option<Bytes>,
        /// The [`crate::replica::digest`] of the requester's records from `after` to `until`; zero
        /// if it has none.
        digest: u64,
        /// The requester's data identity. The request proves that this identity started without the
        /// data. `None` from a peer whose wire version lacks the field.
        node: Option<NodeId>,
    },
    /// Report whether this range of the partition matches that of the sender, a former owner.
    Compare {
        /// Which partition.
        partition: PartitionId,
        /// The table key after which the part begins; `None` for the first part.
        after: Option<Bytes>,
        /// The last table key of the part; `None` when it is to end with the partition.
        until: Option<Bytes>,
        /// The [`crate::replica::digest`] of the sender's records in the range.
        digest: u64,
        /// Whether the sender is a restarted owner, which may also lack records of the receiver.
        asks_back: bool,
    },
    /// Report which records of the sender, a former owner, this replica lacks. From a coordinator:
    /// these keys of a cache were read at other owners.
    Offer {
        /// Which partition.
        partition: PartitionId,
        /// Table keys, and how fresh the sender's records under them are.
        held: Vec<(Bytes, Freshness)>,
    },
    /// Describe a branch of this replica's hash tree.
    Summarize(Box<Summarize>),
    /// Vote as an acceptor of [changes](crate::change).
    Change(ChangeRequest),
    /// Answer these queries, which are about partitions of one shard. Only under a [finalized](Ring::is_finalized) ring.
    Query(Vec<Query>),
    /// Coordinate a client's command for a key that you own.
    Forward {
        /// The command's app.
        app: AppId,
        /// The command's key.
        key: Key,
        /// How it runs.
        plan: Plan,
        /// The command, in the app's encoding.
        command: Bytes,
        /// How much of the client's deadline is left, in milliseconds.
        timeout_ms: u32,
        /// The same deadline on the receiver's monotonic clock. No work starts after it. `None`
        /// from a peer that does not know it.
        until: Option<Instant>,
        /// The stamp for a write; `None` lets the receiver choose.
        stamp: Option<GivenStamp>,
        /// The command's namespace, if it has one.
        namespace: Option<NamespaceId>,
        /// Present if the command is a change.
        change: Option<Box<Relayed>>,
    },
    /// The caller no longer waits for the command forwarded under this message's id.
    Cancel {
        /// The command's key.
        key: Key,
    },
    /// A liveness check.
    Probe,
}

/// The stamp of a forwarded write, chosen by the node that forwards it.
///
/// The same write may be forwarded to several owners. The shared stamp makes it a single write,
/// however many of them execute it and however late.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GivenStamp {
    /// The version of all records written.
    pub version: Version,
    /// Whether this stamp replaces an earlier one that was superseded at a quorum.
    pub is_second: bool,
}

/// An app's command, as a replica is asked to run it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Execute {
    /// The partition whose records it runs on.
    pub partition: PartitionId,
    /// The command's app.
    pub app: AppId,
    /// The command, in the app's encoding.
    pub command: Bytes,
    /// The version of everything it writes; `None` when it only reads.
    pub stamp: Option<Version>,
    /// Whether the response must include the read set, for comparison with other replicas.
    pub wants_seen: bool,
    /// For a read, or a write that the app reconciles: the replica count of the register whose undecided changes it must
    /// not miss.
    pub register: Option<u8>,
}

/// A step of a pull by another owner.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summarize {
    /// Which partition.
    pub partition: PartitionId,
    /// The branch to describe.
    pub branch: Branch,
    /// The hash of that branch at the sender.
    pub hash: u64,
    /// The sender's watermarks.
    pub marks: Watermarks,
    /// Whether the receiver must pull from the sender, too.
    pub asks_back: bool,
}

/// The response to a [`Summarize`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summarized {
    /// The description of the branch.
    pub summary: Summary,
    /// The responder's watermarks.
    pub marks: Watermarks,
    /// Whether the responder is known to have no undecided batch.
    pub is_settled: bool,
}

/// What the receiver of a page learns besides its records: which of its own are obsolete, and what
/// the sender has accepted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PageMarks {
    /// The sender's watermarks.
    pub marks: Watermarks,
    /// Whether the records are omitted because the receiver has the same.
    pub is_same: bool,
    /// With the first page: the sender's registers, by replica count. An empty one in any page shows that the partition
    /// has had changes.
    pub registers: Vec<(u8, Snapshot)>,
    /// The sender's [checked fence](crate::replica::Provenance::checked_fence).
    pub checked_fence: Watermark,
    /// Whether the sender has [lapsed](crate::ring::Ring::is_lapsed), and so is no source. The page then has only a fence,
    /// below which the sender has all deletes.
    pub has_lapsed: bool,
}

/// The response to a [`Request`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    /// To [`Request::Execute`]: it ran.
    Executed {
        /// The app's reply, in the app's encoding.
        reply: Bytes,
        /// The read set, encoded by [`crate::app::seen`]; empty unless requested.
        seen: Bytes,
        /// The state of [`Execute::register`]; the default if the replica has none.
        vote: ReadVote,
    },
    /// To [`Request::Execute`]: nothing was written, because this replica holds a newer version. To
    /// [`Request::Forward`] with a stamp: too many replicas hold a newer version, and the write
    /// needs a later stamp.
    Superseded {
        /// The newest version encountered.
        by: Version,
        /// What the app has replied, if the command read records. A later attempt may not find them.
        reply: Option<Bytes>,
        /// The read set of that reply, as in [`Response::Executed`].
        seen: Bytes,
    },
    /// To [`Request::Apply`]: this replica now holds these records or newer ones. To a proposal: it
    /// is accepted.
    Applied,
    /// To [`Request::Fetch`]: the first requested records, as many as fit in one response. Records
    /// that the replica lacks are omitted.
    Fetched {
        /// Table keys and records.
        records: Vec<Entry>,
    },
    /// To [`Request::Copy`].
    Copied {
        /// Table keys and records, in order; none when both hold the same.
        records: Vec<Entry>,
        /// The table key up to which the page goes; `None` when it ends with the partition.
        upto: Option<Bytes>,
        /// Whether the responding replica is itself recovering, so its records may be incomplete.
        is_recovering: bool,
        /// `None` if the replica has neither watermarks nor registers, or the wire version lacks them.
        marks: Option<Box<PageMarks>>,
    },
    /// To [`Request::Summarize`].
    Summarized(Box<Summarized>),
    /// To [`Request::Compare`]. To [`Request::Summarize`]: the wire version has no hash trees.
    Compared {
        /// Whether this replica holds exactly the sender's records.
        is_same: bool,
    },
    /// To [`Request::Offer`].
    Lacking {
        /// The table keys whose records are missing or older on this replica.
        keys: Vec<Bytes>,
    },
    /// To [`Request::Change`].
    Voted(Box<Voted>),
    /// To [`Request::Query`].
    Queried(QueryAnswers),
    /// To [`Request::Forward`]: the app's reply or why there is none.
    Forwarded(Result<Bytes, Failure>),
    /// To [`Request::Probe`]. To any other request that a client waits for: a large response is in
    /// flight and follows under the same id. The link layer sends that notice itself. With a `tick`, to a change: its
    /// proposer is reading from the disk, or moving large records.
    Alive {
        /// The responder's wall clock; `None` if not reported.
        wall: Option<Wall>,
        /// The responder's monotonic clock; `None` if not reported.
        tick: Option<Instant>,
        /// How long large records may hold up the change, or zero.
        held_up_ms: u32,
    },
    /// To any request: it was not done, and nothing happened.
    Refused(Refusal),
}

impl Response {
    /// [`Response::Superseded`] for a write that has read nothing.
    #[must_use]
    pub fn superseded(by: Version) -> Self {
        Self::Superseded { by, reply: None, seen: Bytes::new() }
    }
}

impl Request {
    /// The partition this is about; `None` when it is about the node.
    #[must_use]
    pub fn partition(&self, partition_of: impl Fn(Key) -> PartitionId) -> Option<PartitionId> {
        match self {
            Self::Execute(execute) => Some(execute.partition),
            Self::Summarize(summarize) => Some(summarize.partition),
            Self::Change(change) => Some(change.partition),
            Self::Query(queries) => Some(queries.first().map_or(PartitionId(0), |it| it.partition)),
            Self::Apply { partition, .. }
            | Self::Fetch { partition, .. }
            | Self::Copy { partition, .. }
            | Self::Compare { partition, .. }
            | Self::Offer { partition, .. } => Some(*partition),
            Self::Forward { key, .. } | Self::Cancel { key } => Some(partition_of(*key)),
            Self::Probe => None,
        }
    }

    /// Whether the request may cause a write at the receiver.
    #[must_use]
    pub fn writes(&self) -> bool {
        match self {
            Self::Execute(execute) => execute.stamp.is_some(),
            Self::Forward { plan, .. } => plan.writes(),
            Self::Change(change) => {
                matches!(change.step, Step::Propose { .. } | Step::Splice { .. })
            }
            Self::Apply { .. } => true,
            Self::Fetch { .. }
            | Self::Copy { .. }
            | Self::Compare { .. }
            | Self::Offer { .. }
            | Self::Summarize(_)
            | Self::Query(_)
            | Self::Cancel { .. }
            | Self::Probe => false,
        }
    }
}
