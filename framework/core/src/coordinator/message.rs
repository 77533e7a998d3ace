//! The coordinator's inputs and outputs.

use std::time::Duration;

use bytes::Bytes;

use crate::app::{AppPanic, Plan, encode};
use crate::backup::{self, Register};
use crate::change::{Relayed, Task, TaskResult};
use crate::entry::Entry;
use crate::failure::Failure;
use crate::id::{AppId, CallerId, Epoch, NamespaceId, PartitionId, RequestId, Seat};
use crate::key::{Key, Partitions};
use crate::peer::{GivenStamp, Request, Response};
use crate::record::Version;
use crate::refusal::Refusal;
use crate::replica;
use crate::view::View;

/// A client's command.
#[derive(Clone, Debug)]
pub struct Ask {
    /// The app that the command belongs to.
    pub app: AppId,
    /// The position of its key on the ring.
    pub key: Key,
    /// How it runs.
    pub plan: Plan,
    /// Its namespace, if it has one.
    pub namespace: Option<NamespaceId>,
    /// The [`Ring::defined_at`](crate::ring::Ring::defined_at) of the definitions that the plan follows.
    pub defined_at: Epoch,
    /// The command, in the app's encoding.
    pub command: Bytes,
    /// How long the caller waits.
    pub timeout: Duration,
}

impl backup::Command {
    /// The request that takes it to `register`, in a ring with these `partitions`.
    #[must_use]
    pub fn ask(&self, partitions: Partitions, (partition, n): Register, timeout: Duration) -> Ask {
        Ask {
            app: backup::APP,
            key: partitions.start(partition),
            plan: Plan::change(n),
            namespace: None,
            defined_at: Epoch::NONE,
            command: encode(self),
            timeout,
        }
    }
}

/// A coordinator's inputs.
#[derive(Debug)]
pub enum In {
    /// The ring or the peers' health has changed.
    View(View),
    /// A caller on this node submits a command.
    Ask {
        /// The caller to reply to.
        caller: CallerId,
        /// The command.
        ask: Ask,
    },
    /// A peer forwards a client's command.
    Forwarded {
        /// Which peer.
        from: Seat,
        /// The peer's id for it.
        id: RequestId,
        /// The command.
        ask: Ask,
        /// The stamp for a write, if the peer has chosen one.
        stamp: Option<GivenStamp>,
        /// Present if the command is a change.
        change: Option<Box<Relayed>>,
    },
    /// A caller, or the peer acting for it, has stopped waiting.
    Abandon(Abandon),
    /// A local or remote replica has responded.
    Answer {
        /// The replica's seat.
        from: Seat,
        /// The request's id.
        id: RequestId,
        /// The answer.
        response: Response,
    },
    /// This node's replica has led a command.
    ExecutedAndReplicated {
        /// The request's id.
        id: RequestId,
        /// The result.
        outcome: Result<replica::ExecutedAndReplicated, Refusal>,
    },
    /// A proposer's task has got values from the disk, and needs more.
    TaskGoesOn {
        /// The request's id.
        id: RequestId,
    },
    /// This node's replica has done a proposer's task.
    TaskDone {
        /// The request's id.
        id: RequestId,
        /// The result.
        result: Result<Box<TaskResult>, Refusal>,
    },
    /// This node's replica holds a batch of changes that stays undecided.
    Settle {
        /// The register's partition.
        partition: PartitionId,
        /// The register's replica count.
        n: u8,
    },
    /// This node's replica has evicted keys of a cache.
    Evicted {
        /// Their partition.
        partition: PartitionId,
        /// Their tombstones.
        records: Vec<Entry>,
    },
    /// A request will not be answered.
    Undelivered {
        /// The destination.
        to: Seat,
        /// The request's id.
        id: RequestId,
        /// Whether the request may still have reached the peer.
        may_have_arrived: bool,
    },
    /// The link to a peer broke. Requests sent over it will not be answered.
    LinkLost(Seat),
}

/// The client that has stopped waiting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Abandon {
    /// A caller on this node.
    Caller(CallerId),
    /// The peer that forwarded a command under this id.
    Peer(Seat, RequestId),
}

/// A coordinator's outputs.
#[derive(Debug)]
pub enum Out {
    /// Pass a request to the local replica of the partition.
    Local {
        /// The request's id, for the answer.
        id: RequestId,
        /// The partition.
        partition: PartitionId,
        /// The request.
        request: Request,
    },
    /// Run a command at the local replica. Its records then go to the other replicas.
    ExecuteAndReplicate {
        /// The request's id, for the answer.
        id: RequestId,
        /// The partition.
        partition: PartitionId,
        /// The app that the command belongs to.
        app: AppId,
        /// The command.
        command: Bytes,
        /// The version of its writes.
        stamp: Version,
        /// The number of owners to replicate to.
        n: u8,
        /// In which role the replica runs it.
        leader: replica::Leader,
    },
    /// Give the local replica a proposer's task.
    Task {
        /// The request's id, for the answer.
        id: RequestId,
        /// The register's partition.
        partition: PartitionId,
        /// The register's replica count.
        n: u8,
        /// The task.
        task: Task,
    },
    /// Send a request to a peer.
    Send {
        /// Which peer.
        to: Seat,
        /// The request's id, for the answer.
        id: RequestId,
        /// The request.
        request: Request,
    },
    /// Answer a peer that forwarded a command.
    Respond {
        /// Which peer.
        to: Seat,
        /// The peer's id for it.
        id: RequestId,
        /// The answer.
        response: Response,
    },
    /// An owner may lack an acknowledged write to the partition.
    Missed {
        /// Which partition.
        partition: PartitionId,
        /// Which owner.
        owner: Seat,
    },
    /// An app panicked while reconciling several replies.
    Panicked(AppPanic),
    /// Answer a caller.
    Reply {
        /// Which caller.
        caller: CallerId,
        /// The app's reply, or why there is none.
        result: Result<Bytes, Failure>,
        /// How many acknowledgements of a sloppy write were hints.
        hints: u8,
    },
}
