//! Requests that wait for evicted values.
//!
//! A replica returns such a request unexecuted. The request waits here during the disk read, while
//! other requests overtake it, and is then resubmitted. To a peer this looks like network delay. If
//! the local coordinator or handoff has abandoned its request meanwhile, the request is dropped.
//!
//! A load waits behind the writes before it. If the disk leaves the oldest one unanswered for a while, it has **stalled**,
//! and this node proposes no changes until it answers. The other owners do that meanwhile.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::actor::{Instant, Now, Outbox};
use crate::coordinator;
use crate::id::{Epoch, PartitionId};
use crate::peer::{Refusal, Request, Response};
use crate::persistence::cache::Cache;
use crate::rare::{Mark, reached};
use crate::replica::{self, CacheMiss, Leader, Origin, TransferRequest};
use crate::storage::{Load, Loaded};
use crate::wiring::ShardOut;
use crate::wiring::shard::{Shard, Step};

/// Maximum number of requests per shard that wait for the disk. Further requests are rejected.
const WAITING_MAX: usize = 16_384;

/// The loads in flight.
#[derive(Default)]
pub(super) struct Loads {
    last: u64,
    waiting: BTreeMap<u64, Waiting>,
    /// The keys pinned by the request being resumed. They stay pinned if it waits again.
    resumed: Vec<Bytes>,
    /// When the disk has stalled, unless it answers before.
    pub stalls_at: Option<Instant>,
    is_stalled: bool,
}

struct Waiting {
    partition: PartitionId,
    layout_epoch: Epoch,
    input: replica::In,
    pinned: Vec<Bytes>,
    /// The number of shelves that have still to answer.
    shelves: usize,
}

impl Shard {
    /// Suspends a request until its evicted values are loaded.
    pub(super) fn begin_load(
        &mut self,
        partition: PartitionId,
        input: replica::In,
        CacheMiss(keys): CacheMiss,
        out: &mut Outbox<ShardOut>,
    ) {
        // The other owners can execute such a write, so it need not wait for this disk.
        let is_write =
            matches!(input, replica::In::ExecuteAndReplicate { leader: Leader::Writer, .. });
        if is_write || self.loads.waiting.len() >= WAITING_MAX {
            return self.refuse(partition, &input, Refusal::Overloaded, out);
        }
        reached(Mark::CacheMiss);
        self.cache().pin(partition, &keys);
        let mut pinned = std::mem::take(&mut self.loads.resumed);
        if let replica::In::Task { id, .. } = input
            && !pinned.is_empty()
        {
            self.steps.push_back(Step::Coordinator(coordinator::In::TaskGoesOn { id }));
        }
        pinned.extend_from_slice(&keys);
        self.loads.last += 1;
        let (number, layout_epoch) = (self.loads.last, self.layout_epoch(partition));
        let mut by_shelf = BTreeMap::<_, Vec<_>>::new();
        for key in keys {
            by_shelf
                .entry(self.shelves.partition_of(&self.apps, partition, &key))
                .or_default()
                .push(key);
        }
        let waiting = Waiting { partition, layout_epoch, input, pinned, shelves: by_shelf.len() };
        self.loads.waiting.insert(number, waiting);
        for (partition, keys) in by_shelf {
            out.push(ShardOut::Load(Load { number, partition, keys }));
        }
    }

    /// Refuses all requests that wait, since their partitions end. Only the coordinator stays to hear that.
    pub(super) fn end_loads(&mut self, now: Now, out: &mut Outbox<ShardOut>) {
        for Waiting { partition, input, .. } in
            std::mem::take(&mut self.loads.waiting).into_values()
        {
            if self.is_awaited(now, &input) {
                self.refuse(partition, &input, Refusal::WrongEpoch, out);
            }
        }
        (self.loads.stalls_at, self.loads.is_stalled) = (None, false);
        let heard = std::mem::take(&mut self.steps).into_iter();
        self.regrouping.refused = heard.filter(|it| matches!(it, Step::Coordinator(_))).collect();
    }

    /// Gives the loaded values to the replica and resumes the waiting request.
    pub(super) fn end_load(&mut self, now: Now, loaded: &Loaded, out: &mut Outbox<ShardOut>) {
        let Some(mut waiting) = self.loads.waiting.remove(&loaded.number) else {
            return;
        };
        if self.loads.waiting.range(..loaded.number).next().is_none() {
            (self.loads.stalls_at, self.loads.is_stalled) = (None, false);
        }
        let store = self.replicas[usize::from(waiting.partition.0)].as_mut();
        let store = store.expect("it asked for the load");
        loaded.records.iter().for_each(|entry| store.reload(&entry.key, entry.record.view()));
        waiting.shelves -= 1;
        if waiting.shelves > 0 {
            self.loads.waiting.insert(loaded.number, waiting);
            return;
        }
        let Waiting { partition, layout_epoch, input, pinned, .. } = waiting;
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

    /// Sets the time in which the disk must answer, if a load waits.
    #[inline]
    pub(super) fn watch_loads(&mut self, now: Now) {
        if !self.loads.waiting.is_empty() && !self.loads.is_stalled {
            let timeout = self.coordinator.settings().hedge_after_max;
            self.loads.stalls_at.get_or_insert(now.tick + timeout);
        }
    }

    /// Refuses the proposers' tasks that wait, if the disk has stalled.
    pub(super) fn wake_loads(&mut self, now: Now) {
        if self.loads.stalls_at.take_if(|at| *at <= now.tick).is_none() {
            return;
        }
        self.loads.is_stalled = true;
        for waiting in self.loads.waiting.values() {
            if let replica::In::Task { id, .. } = waiting.input {
                let result = Err(Refusal::NotReady);
                self.steps.push_back(Step::Coordinator(coordinator::In::TaskDone { id, result }));
            }
        }
    }

    /// Whether `input` is a proposer's task, and the disk has stalled.
    pub(super) fn is_stalled_for(&self, input: &replica::In) -> bool {
        self.loads.is_stalled && matches!(input, replica::In::Task { .. })
    }

    fn cache(&mut self) -> &mut Cache {
        self.cache.as_mut().expect("values are evicted where there is a cache")
    }

    fn is_awaited(&self, now: Now, input: &replica::In) -> bool {
        match *input {
            replica::In::ExecuteAndReplicate { id, .. } | replica::In::Task { id, .. } => {
                self.coordinator.awaits(now, id)
            }
            replica::In::TransferRequest { id, .. } => self.outgoing.awaits(id),
            _ => true,
        }
    }

    /// Whether `input` would add records while the disk is behind.
    pub(super) fn overruns_disk(&self, now: Now, input: &replica::In) -> bool {
        self.cache.as_ref().is_some_and(|cache| cache.is_disk_behind(now.tick))
            && match input {
                // A proposer's own replica must follow what it has begun.
                replica::In::Request {
                    from: Origin::Here, request: Request::Change(_), ..
                } => false,
                replica::In::Request { request, .. } => request.writes(),
                replica::In::ExecuteAndReplicate { .. } | replica::In::Task { .. } => true,
                replica::In::TransferRequest { wanted, .. } => {
                    matches!(wanted, TransferRequest::Copy { .. } | TransferRequest::ContinuePull)
                }
                _ => false,
            }
    }

    /// Rejects a request on behalf of the replica of `partition`.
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
            replica::In::ExecuteAndReplicate { id, leader, .. } => {
                // Upon this refusal the coordinator sends a write to all owners.
                let outcome =
                    Err(if leader == Leader::Writer { Refusal::NotReady } else { refusal });
                replica::Out::ExecutedAndReplicated { id, outcome }
            }
            replica::In::Task { id, .. } => replica::Out::TaskDone { id, result: Err(refusal) },
            replica::In::TransferRequest { id, .. } | replica::In::Merge { id, .. } => {
                return self.page_undelivered(id);
            }
            _ => unreachable!("only requests are refused"),
        };
        self.from_replica.push(answer);
        self.route_replica(partition, out);
    }
}
