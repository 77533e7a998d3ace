//! The inputs and outputs of a replica store.

use std::sync::Arc;

use bytes::Bytes;

use crate::app::AppPanic;
use crate::change::{Task, TaskResult};
use crate::entry::Entry;
use crate::hlc::Stamp;
use crate::id::{AppId, Epoch, NodeId, RequestId, Seat};
use crate::peer::{PageMarks, Request, Response};
use crate::reconfiguration::witness::Fork;
use crate::record::Version;
use crate::refusal::Refusal;
use crate::replica::{Loss, PullState};
use crate::replica_counts::ReplicaCounts;
use crate::ring::Ring;
use crate::table::CacheMiss;
use crate::watermarks::Watermark;

/// The sender of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The local coordinator.
    Here,
    /// A peer.
    Peer(Seat),
}

/// A replica store's inputs.
#[derive(Debug)]
pub enum In {
    /// The ring has changed.
    Ring(Arc<Ring>),
    /// A request about this partition.
    Request {
        /// The sender.
        from: Origin,
        /// The request's id, for the answer.
        id: RequestId,
        /// The layout epoch under which it was sent.
        epoch: Epoch,
        /// The request.
        request: Request,
    },
    /// The local coordinator runs a command at this replica only, and then replicates its writes.
    ExecuteAndReplicate {
        /// The request's id, for the answer.
        id: RequestId,
        /// The app that the command belongs to.
        app: AppId,
        /// The command.
        command: Bytes,
        /// The version of its writes, unless the replica holds a newer one.
        stamp: Version,
        /// The number of owners to replicate to.
        n: u8,
        /// In which role the replica runs it.
        leader: Leader,
    },
    /// The local proposer has a task for this replica.
    Task {
        /// The request's id, for the answer.
        id: RequestId,
        /// The replica count of the proposer's register.
        n: u8,
        /// The task.
        task: Task,
    },
    /// Build a request to a peer from this replica's records.
    TransferRequest {
        /// Which peer.
        to: Seat,
        /// The request's id.
        id: RequestId,
        /// The request to build.
        wanted: TransferRequest,
    },
    /// Records that a peer handed over.
    Merge {
        /// The id of the request that they answer.
        id: RequestId,
        /// The records.
        records: Vec<Entry>,
        /// The page that they are from.
        source: PageSource,
    },
    /// The response to a request of a pull.
    Pulled {
        /// The owner that responded.
        from: Seat,
        /// The request's id.
        id: RequestId,
        /// The response.
        response: Response,
    },
    /// This replica has lapsed, and most owners have lost their records since. It must take part in their recovery.
    Outnumbered,
    /// Most of the owners for these replica counts were lost, and no generation begins. It comes before [`In::CaughtUp`].
    Forgotten(ReplicaCounts),
    /// This replica now holds the writes acknowledged before it started, for these replica counts.
    CaughtUp(ReplicaCounts),
    /// This future owner now holds the writes that the owners acknowledged, for these replica
    /// counts.
    Joined(ReplicaCounts),
    /// This primary now holds the writes that its predecessor acknowledged, for these replica
    /// counts.
    Leads(ReplicaCounts),
    /// No fallback holds a hint below the fence of an [`Out::Poll`], so it may be raised.
    Polled(Watermark),
    /// The node's disk was rolled back, so the replica may lack what it has acknowledged.
    RolledBack(Arc<Fork>),
    /// These namespaces are of a history that the cluster has gone on without.
    Undefined(Arc<[String]>),
    /// These namespaces have become agreed, and the node has ceased to be a member before it had compared its records.
    Uncompared(Arc<[String]>),
    /// Whether a member speaks no wire version with watermarks.
    OldWire(bool),
    /// Drop the records: this replica is not an owner, and all owners hold them.
    Drop,
}

/// A request to a peer about this replica's records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TransferRequest {
    /// Fetch a page unless the local page is identical: [`Request::Copy`].
    Copy {
        /// The key after which it begins.
        after: Option<Bytes>,
        /// The identity of this node's data, if this replica is recovering.
        node: Option<NodeId>,
    },
    /// Ask whether the peer's page is identical: [`Request::Compare`].
    Compare {
        /// The key after which it begins.
        after: Option<Bytes>,
        /// Whether this replica may lack something, too.
        asks_back: bool,
    },
    /// Ask which records of a page the peer lacks: [`Request::Offer`].
    Offer {
        /// The key after which it begins.
        after: Option<Bytes>,
        /// Its last key; `None` when it ends with the table.
        until: Option<Bytes>,
    },
    /// Send the records that the peer lacks: [`Request::Apply`].
    Give {
        /// Their keys.
        keys: Vec<Bytes>,
    },
    /// Start a pull: [`Request::Summarize`].
    StartPull {
        /// Whether the peer must pull from this replica, too.
        asks_back: bool,
    },
    /// Continue a pull: [`Request::Summarize`] or [`Request::Fetch`].
    ContinuePull,
}

/// The range of a copied page, and the state of the replica that sent it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PageSource {
    /// The key after which the page begins.
    pub after: Option<Bytes>,
    /// Its last key; `None` when it ends with the table.
    pub upto: Option<Bytes>,
    /// Whether the sender is recovering.
    pub is_recovering: bool,
    /// The sender's watermarks, if it has any.
    pub marks: Option<Box<PageMarks>>,
}

/// The data that a replica must copy from other owners.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Wants {
    /// The writes that it may have acknowledged before it started.
    pub recover: bool,
    /// The writes that the owners have acknowledged, because it is becoming an owner.
    pub join: bool,
    /// The acknowledged writes for these replica counts. A command needed them, but the replica has
    /// caught up only for other counts.
    pub count: ReplicaCounts,
    /// The writes that the previous primary acknowledged, for these replica counts.
    pub lead: ReplicaCounts,
    /// Whether its own records count as an owner's copy.
    pub has_caught_up: bool,
    /// The replica counts for which it has only [lapsed](crate::ring::Ring::is_lapsed), so that one source will do.
    pub retained: ReplicaCounts,
    /// Whether it may recover if a majority of the owners has lost its records.
    pub generation: Generation,
}

/// How a layout stands to the [generations](crate::ring::Ring::generation) of its partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Generation {
    /// The ring has none.
    #[default]
    Unused,
    /// The present one is under way, so going on without a majority takes a new one.
    Running,
    /// One begins with this layout.
    Beginning,
}

/// A replica store's outputs.
#[derive(Debug)]
pub enum Out {
    /// The answer to a request.
    Answer {
        /// The sender of the request.
        to: Origin,
        /// The request's id.
        id: RequestId,
        /// The answer.
        response: Response,
    },
    /// The outcome of [`In::ExecuteAndReplicate`].
    ExecutedAndReplicated {
        /// The request's id.
        id: RequestId,
        /// The app's reply and the records that the other replicas need.
        outcome: Result<ExecutedAndReplicated, Refusal>,
    },
    /// The outcome of [`In::Task`].
    TaskDone {
        /// The request's id.
        id: RequestId,
        /// The result.
        result: Result<Box<TaskResult>, Refusal>,
    },
    /// This node has decided a change that wrote [announced](crate::app::App::ANNOUNCED) records.
    Announce {
        /// Their app.
        app: AppId,
        /// The records.
        records: Vec<Entry>,
    },
    /// The fate of a batch is unknown, so another one must be decided after it.
    Unsettled {
        /// The replica count of its register.
        n: u8,
    },
    /// What this replica has copied so far does not count for the data that it wants next.
    CopyAnew,
    /// A peer asked for pages of this partition because it is recovering.
    PeerIsRecovering {
        /// Which peer.
        peer: Seat,
        /// The id of the recovering node.
        node: NodeId,
    },
    /// Send the request built for [`In::TransferRequest`] to a peer.
    Send {
        /// Which peer.
        to: Seat,
        /// The request's id.
        id: RequestId,
        /// The request.
        request: Request,
    },
    /// The result of [`In::Merge`].
    Merged {
        /// The id of the request whose answer was merged.
        id: RequestId,
        /// How many of its records were new here.
        news: usize,
    },
    /// The result of [`In::Pulled`].
    Pulled {
        /// The request's id.
        id: RequestId,
        /// The state of its pull.
        state: PullState,
    },
    /// The replica has stored a hint, which all owners must get.
    Hinted,
    /// Ask the fallbacks whether this fence may be raised, then send [`In::Polled`].
    Poll(Watermark),
    /// The replica's watermarks have changed.
    WatermarksMoved,
    /// This input needs evicted values and had no effect. Resubmit it once they are loaded.
    CacheMiss(Box<In>, CacheMiss),
    /// An app panicked.
    Panicked(AppPanic),
    /// The replica has found that it runs on an earlier state of its disk, and recovers.
    RolledBack,
    /// The loss of a majority has cost the replica records, or its last whole state.
    Lost(Loss),
    /// The ring must list the agreed namespaces with these replica counts as [suspects](crate::ring::Suspects) here.
    Suspect(ReplicaCounts),
    /// The replica may lack some batch, or a part of one, and needs pulls from the other owners.
    WantsPulls,
    /// A batch that the replica has accepted was decided under another layout. Its proposer takes it for applied.
    MissedDecision,
    /// The data that the replica must copy has changed, or the ring has.
    Wants(Wants),
    /// Whether the replica holds records that the ring assigns only to other nodes.
    Orphaned(bool),
}

/// The role in which a replica leads a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Leader {
    /// The primary, once it holds the writes that its predecessors acknowledged.
    Primary,
    /// Any owner. The writes replace what it holds.
    Owner,
    /// Any owner, for the second attempt of a plain write. A newer record stays.
    Writer,
}

/// The result of a command at the replica that led it.
#[derive(Debug)]
pub struct ExecutedAndReplicated {
    /// The app's reply.
    pub reply: Bytes,
    /// The records written.
    pub records: Vec<Entry>,
    /// The records read but not written, for a primary command. The reply may expose them, and the
    /// other replicas may lack them.
    pub read: Vec<Entry>,
    /// The tombstones to write once all replicas have the records.
    pub retired: Vec<Entry>,
    /// The latest stamp among the records. A write with an earlier stamp would need restamping.
    pub latest: Stamp,
}
