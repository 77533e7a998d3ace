//! What a coordinator and its proposers call in their shard on a [short cut](super::steady).

use std::sync::Arc;

use bytes::Bytes;

use crate::actor::Now;
use crate::change::{Ballot, Batch, Computed, Job, Query, QueryAnswer, Slot};
use crate::coordinator::op::Client;
use crate::id::{Epoch, PartitionId, RequestId, Seat};
use crate::peer::Request;
use crate::refusal::Refusal;
use crate::replica::{SoleChange, SoleDecision};

/// The replicas and the outputs of the coordinator's own shard.
///
/// A call does what the message of that name would do, but it overtakes the messages that are still queued. So a replica
/// takes it only in the one state in which none of its proposer's can be among those. Otherwise the caller queues the message.
pub(crate) trait Direct {
    /// The ballot that the acceptor of a register has promised.
    fn promised(&self, register: (PartitionId, u8)) -> Option<Ballot>;

    /// See [`ReplicaStore::query`](crate::replica::ReplicaStore::query).
    fn query(&mut self, now: Now, query: &Query, decided: Option<Slot>) -> QueryAnswer;

    /// See [`ReplicaStore::decide_alone`](crate::replica::ReplicaStore::decide_alone).
    fn decide_alone(
        &mut self,
        now: Now,
        partition: PartitionId,
        change: SoleChange<'_>,
    ) -> Option<Result<SoleDecision, Refusal>>;

    /// Answers a client.
    fn reply(&mut self, client: Client, reply: Bytes);

    /// Whether the methods below may be called: the shard would neither refuse their messages nor hold them back.
    fn takes_changes(&self) -> bool;

    /// Whether the shard persists its records.
    fn has_disk(&self) -> bool;

    /// Runs a job; `None` if the replica declines.
    fn compute(&mut self, now: Now, register: (PartitionId, u8), job: &Job) -> Option<Computed>;

    /// Has the local acceptor accept `batch` in the slot after `previous`. Returns whether it did. With a disk, its answer to
    /// `id` follows as usual.
    fn accept(
        &mut self,
        now: Now,
        register: (PartitionId, u8),
        proposal: (RequestId, Slot),
        batch: &Arc<Batch>,
    ) -> bool;

    /// Has the local acceptor apply the batch in `slot`. Returns whether it did.
    fn decide(&mut self, now: Now, register: (PartitionId, u8), slot: Slot) -> bool;

    /// Sends a request to a peer, under the layout of `epoch`.
    fn send(&mut self, to: (Seat, Urgency), id: (Epoch, RequestId), request: Request);
}

/// When a request must leave.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Urgency {
    Now,
    /// No client waits for it, unless something fails.
    Soon,
}
