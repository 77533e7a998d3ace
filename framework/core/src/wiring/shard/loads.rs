//! Connects the requests that wait for evicted values to the replicas and the coordinator.

use crate::actor::{Now, Outbox};
use crate::coordinator;
use crate::id::PartitionId;
use crate::peer::Response;
use crate::persistence::{Admission, SuspendedRequest};
use crate::rare::{Mark, reached};
use crate::refusal::Refusal;
use crate::replica::{self, Leader};
use crate::shard::message::ShardOut;
use crate::storage::Loaded;
use crate::table::CacheMiss;
use crate::wiring::shard::{Shard, Step};

impl Shard {
    /// Suspends a request until its evicted values are loaded.
    pub(super) fn begin_load(
        &mut self,
        partition: PartitionId,
        input: replica::In,
        miss: CacheMiss,
        out: &mut Outbox<ShardOut>,
    ) {
        let goes_elsewhere = self.persistence.is_stalled()
            && matches!(input, replica::In::ExecuteAndReplicate { id, .. } if self.coordinator.has_other_leader(id));
        if goes_elsewhere {
            return self.refuse(partition, &input, Refusal::NotReady, out);
        }
        if !self.persistence.may_suspend(&input) {
            return self.refuse(partition, &input, Refusal::Overloaded, out);
        }
        let request =
            SuspendedRequest { partition, layout_epoch: self.layout_epoch(partition), input };
        match self.persistence.admit(request) {
            Admission::Load(request) => {
                let shard = (&self.apps, &self.replicas);
                if let Some(id) = self.persistence.begin_load(shard, request, miss, out) {
                    self.steps.push_back(Step::Coordinator(coordinator::In::TaskGoesOn { id }));
                }
            }
            Admission::Queued => {}
            Admission::Replaced(earlier) => {
                self.refuse(partition, &earlier.input, Refusal::Overloaded, out);
            }
        }
    }

    /// Resumes the request that waited for these values, if it waits for no others.
    pub(super) fn end_load(&mut self, now: Now, loaded: &Loaded, out: &mut Outbox<ShardOut>) {
        let Some((request, has_failed)) = self.persistence.end_load(loaded, &mut self.replicas)
        else {
            return;
        };
        let partition = request.partition;
        self.resume(now, request, has_failed, out);
        self.persistence.unpin_resumed(partition);
        while let Some(page) = self.persistence.next_page() {
            self.resume(now, page, false, out);
        }
    }

    fn resume(
        &mut self,
        now: Now,
        SuspendedRequest { partition, layout_epoch, input }: SuspendedRequest,
        has_failed: bool,
        out: &mut Outbox<ShardOut>,
    ) {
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
    }

    /// Refuses all requests that wait, since their partitions end. Only the coordinator stays to hear that.
    pub(super) fn cancel_loads(&mut self, now: Now, out: &mut Outbox<ShardOut>) {
        for SuspendedRequest { partition, input, .. } in self.persistence.cancel_loads() {
            if self.is_awaited(now, &input) {
                self.refuse(partition, &input, Refusal::WrongEpoch, out);
            }
        }
        let for_coordinator =
            |step| if let Step::Coordinator(input) = step { Some(input) } else { None };
        self.repartitioning.defer(self.steps.drain(..).filter_map(for_coordinator).collect());
    }

    /// If the disk has stalled, refuses the waiting requests that another owner can take. They stay unexecuted, since
    /// nothing awaits them when their values arrive.
    pub(super) fn wake_loads(&mut self, now: Now) {
        for input in self.persistence.stalled_requests(now) {
            let refusal = match *input {
                replica::In::Task { id, .. } => {
                    coordinator::In::TaskDone { id, result: Err(Refusal::NotReady) }
                }
                replica::In::ExecuteAndReplicate { id, .. }
                    if self.coordinator.has_other_leader(id) =>
                {
                    coordinator::In::ExecutedAndReplicated { id, outcome: Err(Refusal::NotReady) }
                }
                _ => continue,
            };
            self.steps.push_back(Step::Coordinator(refusal));
        }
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
