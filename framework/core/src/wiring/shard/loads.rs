//! Requests that wait for evicted values.
//!
//! A replica hands such a request back undone. It waits here while the disk is read, and others pass it. Then
//! the replica gets it again. To a peer that is a request which was slow on its way. This node's coordinator and
//! handoff may have given theirs up meanwhile, and then it is dropped.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::actor::{Now, Outbox};
use crate::id::{Epoch, PartitionId};
use crate::peer::{Refusal, Response};
use crate::rare::{Mark, reached};
use crate::replica::{self, CacheMiss, TransferRequest};
use crate::storage::{Load, Loaded};
use crate::wiring::ShardOut;
use crate::wiring::shard::Shard;
use crate::wiring::shard::cache::Cache;

/// Most requests of a shard that wait for the disk. One more is refused.
const WAITING_MAX: usize = 16_384;

/// Loads that are under way.
#[derive(Default)]
pub(super) struct Loads {
    last: u64,
    waiting: BTreeMap<u64, Waiting>,
    /// What the request that is being resumed has pinned. It keeps that if it waits once more.
    resumed: Vec<Bytes>,
}

struct Waiting {
    partition: PartitionId,
    layout_epoch: Epoch,
    input: replica::In,
    pinned: Vec<Bytes>,
}

impl Shard {
    /// Lets a request wait for the values that it misses.
    pub(super) fn begin_load(
        &mut self,
        partition: PartitionId,
        input: replica::In,
        CacheMiss(keys): CacheMiss,
        out: &mut Outbox<ShardOut>,
    ) {
        // The other owners can do such a write, so it waits for no single disk.
        let is_write = matches!(input, replica::In::ExecuteAndReplicate { as_primary: false, .. });
        if is_write || self.loads.waiting.len() >= WAITING_MAX {
            return self.refuse(partition, &input, Refusal::Overloaded, out);
        }
        reached(Mark::CacheMiss);
        self.cache().pin(partition, &keys);
        let mut pinned = std::mem::take(&mut self.loads.resumed);
        pinned.extend_from_slice(&keys);
        self.loads.last += 1;
        let (number, layout_epoch) = (self.loads.last, self.layout_epoch(partition));
        self.loads.waiting.insert(number, Waiting { partition, layout_epoch, input, pinned });
        out.push(ShardOut::Load(Load { number, partition, keys }));
    }

    /// Gives a replica its values back, and the request that waited for them.
    pub(super) fn end_load(&mut self, now: Now, loaded: &Loaded, out: &mut Outbox<ShardOut>) {
        let Some(waiting) = self.loads.waiting.remove(&loaded.number) else {
            return;
        };
        let Waiting { partition, layout_epoch, input, pinned } = waiting;
        let store =
            self.replicas[usize::from(partition.0)].as_mut().expect("it asked for the load");
        loaded.records.iter().for_each(|entry| store.reload(&entry.key, entry.record.view()));
        let is_evicted =
            |key: &Bytes| store.table().get(key).is_some_and(|it| it.cached().is_none());
        let has_failed = pinned.iter().any(is_evicted);
        self.touch(partition);
        self.loads.resumed = pinned;
        if !self.is_awaited(now, &input) {
            reached(Mark::LoadUnwanted);
        } else if layout_epoch != self.layout_epoch(partition) {
            self.refuse(partition, &input, Refusal::WrongEpoch, out);
        } else if has_failed {
            reached(Mark::LoadFailed);
            self.refuse(partition, &input, Refusal::Overloaded, out);
        } else {
            self.tell_replica(now, partition, input, out);
        }
        let pinned = std::mem::take(&mut self.loads.resumed);
        self.cache().unpin(partition, &pinned);
    }

    fn cache(&mut self) -> &mut Cache {
        self.cache.as_mut().expect("values are evicted where there is a cache")
    }

    fn is_awaited(&self, now: Now, input: &replica::In) -> bool {
        match *input {
            replica::In::ExecuteAndReplicate { id, .. } => self.coordinator.awaits(now, id),
            replica::In::TransferRequest { id, .. } => self.outgoing.awaits(id),
            _ => true,
        }
    }

    /// Whether `input` would bring more records while the disk is behind with those it has been given.
    pub(super) fn overruns_disk(&self, now: Now, input: &replica::In) -> bool {
        self.cache.as_ref().is_some_and(|cache| cache.is_disk_behind(now.tick))
            && match input {
                replica::In::Request { request, .. } => request.writes(),
                replica::In::ExecuteAndReplicate { .. } => true,
                replica::In::TransferRequest { wanted, .. } => {
                    matches!(wanted, TransferRequest::Copy { .. })
                }
                _ => false,
            }
    }

    /// Refuses a request in the name of the replica of `partition`.
    pub(super) fn refuse(
        &mut self,
        partition: PartitionId,
        input: &replica::In,
        refusal: Refusal,
        out: &mut Outbox<ShardOut>,
    ) {
        let answer = match *input {
            replica::In::Request { from, id, .. } => {
                replica::Out::Answer { to: from, id, response: Response::Refused(refusal) }
            }
            replica::In::ExecuteAndReplicate { id, as_primary, .. } => {
                // Upon this refusal the coordinator sends a write to all owners.
                let outcome = Err(if as_primary { refusal } else { Refusal::NotReady });
                replica::Out::ExecutedAndReplicated { id, outcome }
            }
            replica::In::TransferRequest { id, .. } => return self.page_undelivered(id),
            _ => unreachable!("only requests are refused"),
        };
        self.from_replica.push(answer);
        self.route_replica(partition, out);
    }
}
