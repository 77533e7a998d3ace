//! Requests that wait for evicted values.
//!
//! A replica returns such a request unexecuted. The request waits here during the disk read, while
//! other requests overtake it, and is then resubmitted. To a peer this looks like network delay. If
//! the local coordinator or handoff has abandoned its request meanwhile, the request is dropped.
//!
//! A load waits behind the writes before it. If the disk leaves the oldest one unanswered for a while, it has **stalled**,
//! and until it answers, this node proposes no changes. It also leaves a led write that needs a load to another owner, if
//! one can take it. The [`pages`] of transfers take long on any disk, so they never count as a stall.

mod pages;

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;

use crate::actor::{Instant, Now, Outbox};
use crate::app::Apps;
use crate::id::{Epoch, PartitionId, RequestId};
use crate::peer::Request;
use crate::persistence::Persistence;
use crate::persistence::cache::Cache;
use crate::rare::{Mark, reached};
use crate::replica::{self, Leader, LocalReplicas, Origin, ReplicaStore, TransferRequest};
use crate::shard::message::ShardOut;
use crate::storage::{Load, Loaded};
use crate::table::CacheMiss;
pub(crate) use pages::Admission;
use pages::PageLoads;

/// Maximum number of requests per shard that wait for the disk. Further requests are rejected.
const WAITING_MAX: usize = 16_384;

/// A request that a replica has returned unexecuted.
pub(crate) struct SuspendedRequest {
    pub partition: PartitionId,
    /// The partition's layout epoch when the request began to wait.
    pub layout_epoch: Epoch,
    pub input: replica::In,
}

/// The loads in flight.
#[derive(Default)]
pub(super) struct Loads {
    last: u64,
    /// All but the pages.
    waiting: BTreeMap<u64, Waiting>,
    pub pages: PageLoads,
    /// The keys pinned by the request being resumed. They stay pinned if it waits again.
    resumed: Vec<Bytes>,
    /// Whether that request [is overrun](Waiting::is_overrun).
    is_resumed_overrun: bool,
    /// When the disk has stalled, unless it answers before.
    stalls_at: Option<Instant>,
    is_stalled: bool,
}

pub(super) struct Waiting {
    request: SuspendedRequest,
    pinned: Vec<Bytes>,
    /// The number of disk partitions that have still to answer.
    unanswered: usize,
    /// Whether it is a page, and more was written meanwhile than it may pin. It then does not wait again, but is refused.
    is_overrun: bool,
}

impl Persistence {
    /// Whether `input` may wait for its evicted values.
    pub fn may_suspend(&self, input: &replica::In) -> bool {
        // The other owners can execute such a write, so it need not wait for this disk.
        let is_write =
            matches!(input, replica::In::ExecuteAndReplicate { leader: Leader::Writer, .. });
        !is_write && !self.loads.is_resumed_overrun && self.loads.waiting.len() < WAITING_MAX
    }

    /// Decides whether the values of `request` are loaded now.
    pub fn admit(&mut self, request: SuspendedRequest) -> Admission {
        let has_waited = !self.loads.resumed.is_empty();
        if has_waited { Admission::Load(request) } else { self.loads.pages.admit(request) }
    }

    /// A page that has waited for its turn, and is to be resubmitted.
    pub fn next_page(&mut self) -> Option<SuspendedRequest> {
        self.loads.pages.next()
    }

    /// Suspends a request until its evicted values are loaded. Returns its id if it is a proposer's task that has waited before.
    pub fn begin_load(
        &mut self,
        (apps, replicas): (&Apps, &LocalReplicas),
        request: SuspendedRequest,
        CacheMiss(keys): CacheMiss,
        out: &mut Outbox<ShardOut>,
    ) -> Option<RequestId> {
        reached(Mark::CacheMiss);
        let partition = request.partition;
        self.cache().pin(partition, &keys);
        let mut pinned = std::mem::take(&mut self.loads.resumed);
        let waits_again = !pinned.is_empty();
        let task = task_id(&request.input).filter(|_| waits_again);
        pinned.extend_from_slice(&keys);
        let is_page = request.is_page();
        self.loads.last += 2;
        let number = self.loads.last + u64::from(is_page);
        let store = replicas.get(partition).expect("it asks for the load");
        let mut by_disk_partition = BTreeMap::<_, Vec<_>>::new();
        for key in keys.into_iter().filter(|key| is_evicted(store, key)) {
            let disk_partition = self.layout.partition_of(apps, partition, &key);
            by_disk_partition.entry(disk_partition).or_default().push(key);
        }
        debug_assert!(!by_disk_partition.is_empty(), "a miss names an evicted value");
        let waiting =
            Waiting { request, pinned, unanswered: by_disk_partition.len(), is_overrun: false };
        if is_page {
            self.loads.pages.begin(number, waiting, store, waits_again);
        } else {
            self.loads.waiting.insert(number, waiting);
        }
        for (partition, keys) in by_disk_partition {
            out.push(ShardOut::Load(Load { number, partition, keys }));
        }
        task
    }

    /// Gives the loaded values to the replica. After a request's last load, returns the request and whether a value is
    /// still missing. Its values stay pinned until [`Self::unpin_resumed`].
    pub fn end_load(
        &mut self,
        loaded: &Loaded,
        replicas: &mut LocalReplicas,
    ) -> Option<(SuspendedRequest, bool)> {
        let (number, loads) = (loaded.number, &mut self.loads);
        if loads.waiting.first_key_value().is_some_and(|(oldest, _)| *oldest == number) {
            (loads.stalls_at, loads.is_stalled) = (None, false);
        }
        let waiting = loads.waiting.get_mut(&number).or_else(|| loads.pages.get_mut(number))?;
        let store = replicas.get_mut(waiting.request.partition).expect("it asked for the load");
        loaded.records.iter().for_each(|entry| store.reload(&entry.key, entry.record.view()));
        waiting.unanswered -= 1;
        if waiting.unanswered > 0 {
            return None;
        }
        let Waiting { request, pinned, is_overrun, .. } =
            loads.waiting.remove(&number).or_else(|| loads.pages.end(number))?;
        let has_failed = pinned.iter().any(|key| is_evicted(store, key));
        self.touch(request.partition);
        (self.loads.resumed, self.loads.is_resumed_overrun) = (pinned, is_overrun);
        Some((request, has_failed))
    }

    /// Unpins the values of the request that was resumed, unless it waits again.
    pub fn unpin_resumed(&mut self, partition: PartitionId) {
        let pinned = std::mem::take(&mut self.loads.resumed);
        self.loads.is_resumed_overrun = false;
        self.cache().unpin(partition, &pinned);
    }

    /// Gives up all loads, since their partitions end. Returns the requests that waited.
    pub fn cancel_loads(&mut self) -> Vec<SuspendedRequest> {
        (self.loads.stalls_at, self.loads.is_stalled) = (None, false);
        let waiting = std::mem::take(&mut self.loads.waiting).into_values();
        waiting.map(|it| it.request).chain(self.loads.pages.take_all()).collect()
    }

    /// Sets the time in which the disk must answer, if a load waits.
    #[inline]
    pub fn watch_loads(&mut self, now: Now, timeout: Duration) {
        if !self.loads.waiting.is_empty() && !self.loads.is_stalled {
            self.loads.stalls_at.get_or_insert(now.tick + timeout);
        }
    }

    /// When the disk has stalled, unless it answers before.
    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        self.loads.stalls_at
    }

    /// The requests that wait, if the disk has just stalled.
    pub fn stalled_requests(&mut self, now: Now) -> impl Iterator<Item = &replica::In> {
        let stalls = self.loads.stalls_at.take_if(|at| *at <= now.tick).is_some();
        self.loads.is_stalled |= stalls;
        self.loads.waiting.values().take_while(move |_| stalls).map(|it| &it.request.input)
    }

    /// Whether the disk has stalled.
    pub fn is_stalled(&self) -> bool {
        self.loads.is_stalled
    }

    /// Whether `input` is a proposer's task, and the disk has stalled.
    #[inline]
    pub fn is_stalled_for(&self, input: &replica::In) -> bool {
        self.loads.is_stalled && task_id(input).is_some()
    }

    /// Whether `input` would add records while the disk is behind.
    #[inline]
    pub fn overruns_disk(&self, now: Now, input: &replica::In) -> bool {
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

    fn cache(&mut self) -> &mut Cache {
        self.cache.as_mut().expect("values are evicted where there is a cache")
    }
}

fn is_evicted(store: &ReplicaStore, key: &[u8]) -> bool {
    store.table().get(key).is_some_and(|it| it.cached().is_none())
}

fn task_id(input: &replica::In) -> Option<RequestId> {
    if let replica::In::Task { id, .. } = *input { Some(id) } else { None }
}
