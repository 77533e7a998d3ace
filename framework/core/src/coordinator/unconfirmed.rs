//! Writes that were acknowledged before every replica had confirmed them.
//!
//! The other replicas usually confirm a moment later. A replica that rejects the write, is down,
//! becomes unreachable, or is silent for [`CONFIRMED_WITHIN`] may never get the write.
//! [`Out::Missed`] reports that, and the partition is under-replicated until the two replicas have
//! been compared.

use std::collections::VecDeque;
use std::collections::hash_map::Entry;
use std::sync::Arc;
use std::time::Duration;

use ahash::AHashMap;
use smallvec::SmallVec;

use crate::actor::{Instant, Now, Outbox};
use crate::coordinator::Out;
use crate::coordinator::op::{Op, Replicate, Stage, Write};
use crate::id::{PartitionId, RequestId, Seat};
use crate::peer::Response;
use crate::quorum::{Replicas, Tally};
use crate::refusal::Refusal;
use crate::view::{Health, PeerState};

/// Maximum number of writes awaiting confirmation. Further writes count as missed at once.
const WRITES_MAX: usize = 65_536;

/// The timeout for a confirmation, which a full link may have dropped.
const CONFIRMED_WITHIN: Duration = Duration::from_secs(3);

/// Acknowledged writes with replicas that have not answered.
pub(super) struct Unconfirmed {
    seat: Seat,
    /// Whether the local replica must also confirm.
    pub doubts_own: bool,
    health: Arc<Health>,
    writes: AHashMap<RequestId, Unanswered>,
    /// The writes in timeout order, including some that have since been confirmed.
    due: VecDeque<(Instant, RequestId)>,
}

struct Unanswered {
    partition: PartitionId,
    by: SmallVec<[Seat; 2]>,
    is_change: bool,
}

impl Unconfirmed {
    /// An empty set, for the node on `seat`.
    pub fn new(seat: Seat) -> Self {
        let hasher = ahash::RandomState::with_seeds(seat.0, 0, 0, 0);
        let writes = AHashMap::with_hasher(hasher);
        Self { seat, doubts_own: false, health: Arc::default(), writes, due: VecDeque::new() }
    }

    /// When the next write times out.
    pub fn deadline(&self) -> Option<Instant> {
        self.due.front().map(|(at, _)| *at)
    }

    /// Drops the timeouts of confirmed writes.
    fn tidy(&mut self) {
        while self.due.front().is_some_and(|(_, id)| !self.writes.contains_key(id)) {
            self.due.pop_front();
        }
    }

    /// Reports the replicas whose confirmation has timed out.
    pub fn wake(&mut self, now: Now, out: &mut Outbox<Out>) {
        while self.deadline().is_some_and(|at| at <= now.tick)
            && let Some((_, id)) = self.due.pop_front()
        {
            let Some(Unanswered { partition, by, .. }) = self.writes.remove(&id) else {
                continue;
            };
            for owner in by {
                out.push(Out::Missed { partition, owner });
            }
        }
        self.tidy();
    }

    /// Stops waiting for any confirmation.
    pub fn forget(&mut self) {
        self.writes.clear();
        self.due.clear();
    }

    /// The number of unconfirmed writes.
    pub fn len(&self) -> usize {
        self.writes.len()
    }

    /// Updates peer health. A peer that goes down may never respond, even if its link stays open.
    pub fn see(&mut self, health: &Arc<Health>, out: &mut Outbox<Out>) {
        let before = std::mem::replace(&mut self.health, Arc::clone(health));
        for peer in health.peers().iter().filter(|peer| peer.state == PeerState::Down) {
            if before.state(peer.seat) != PeerState::Down {
                self.link_lost(peer.seat, out);
            }
        }
    }

    /// Reports the replicas whose fence has stopped a write. Others may hold it, even if it has failed.
    pub fn report_fenced(op: &Op, out: &mut Outbox<Out>) {
        if let Stage::Write(Write { fenced, .. }) = &op.stage {
            for index in fenced.iter() {
                out.push(Out::Missed { partition: op.partition, owner: op.seat(index) });
            }
        }
    }

    /// Records the missing confirmations of an acknowledged command, if it is a write.
    pub fn acknowledged(&mut self, now: Now, id: RequestId, op: &Op, out: &mut Outbox<Out>) {
        match &op.stage {
            Stage::Write(Write { tally, .. })
            | Stage::Replicate(Replicate { tally, has_written: true, .. }) => {
                self.written(now, id, (op.partition, &op.replicas, Some(op.kept)), *tally, out);
            }
            Stage::Replicate(Replicate { has_written: false, .. })
            | Stage::Read(_)
            | Stage::Repair(_)
            | Stage::Seal(_)
            | Stage::ExecuteAndReplicate
            | Stage::Forward(_)
            | Stage::Propose
            | Stage::Relay(_)
            | Stage::Parked(_) => {}
        }
    }

    /// Records the confirmations missing from the `tally` of an acknowledged write to `replicas`. Those
    /// in `kept` have stored the write, although they do not count. `None` is for a change, which a
    /// recovering replica does not store.
    pub fn written(
        &mut self,
        now: Now,
        id: RequestId,
        (partition, replicas, kept): (PartitionId, &[Seat], Option<Replicas>),
        tally: Tally,
        out: &mut Outbox<Out>,
    ) {
        let seats = |indices: Replicas| {
            indices
                .iter()
                .map(|index| replicas[usize::from(index)])
                .filter(|seat| self.doubts_own || *seat != self.seat)
        };
        for seat in seats(tally.failed().without(kept.unwrap_or_default())) {
            out.push(Out::Missed { partition, owner: seat });
        }
        let is_full = self.writes.len() >= WRITES_MAX;
        let mut by = SmallVec::new();
        for owner in seats(tally.open()) {
            let is_down = owner != self.seat && self.health.state(owner) == PeerState::Down;
            if is_full || is_down {
                out.push(Out::Missed { partition, owner });
            } else {
                by.push(owner);
            }
        }
        if !by.is_empty() {
            self.writes.insert(id, Unanswered { partition, by, is_change: kept.is_none() });
            self.due.push_back((now.tick + CONFIRMED_WITHIN, id));
        }
    }

    /// Handles a response that arrived after the reply to the client.
    pub fn answered(
        &mut self,
        id: RequestId,
        from: Seat,
        response: &Response,
        out: &mut Outbox<Out>,
    ) {
        let is_held = match response {
            // A recovering replica still stores the write.
            Response::Refused(refusal) => {
                *refusal == Refusal::Recovering
                    && self.writes.get(&id).is_some_and(|it| !it.is_change)
            }
            Response::Superseded { by, .. } => !by.is_fence(),
            Response::Executed { .. } | Response::Applied => true,
            Response::Fetched { .. }
            | Response::Copied { .. }
            | Response::Compared { .. }
            | Response::Summarized(_)
            | Response::Lacking { .. }
            | Response::Voted(_)
            | Response::Queried(_)
            | Response::Forwarded(_)
            | Response::Alive { .. } => false,
        };
        if let Some(partition) = self.take(id, from).filter(|_| !is_held) {
            out.push(Out::Missed { partition, owner: from });
        }
    }

    /// Takes the late acceptance of a change by `from`. Returns whether the request `id` waited for that.
    #[inline]
    pub fn confirm_change(&mut self, id: RequestId, from: Seat) -> bool {
        self.take_if(id, from, |write| write.is_change).is_some()
    }

    /// Records that `owner` will not respond.
    pub fn undelivered(&mut self, id: RequestId, owner: Seat, out: &mut Outbox<Out>) {
        if let Some(partition) = self.take(id, owner) {
            out.push(Out::Missed { partition, owner });
        }
    }

    /// Records that `owner` will not respond to any request sent so far.
    pub fn link_lost(&mut self, owner: Seat, out: &mut Outbox<Out>) {
        let waits = |(_, write): &(&RequestId, &Unanswered)| write.by.contains(&owner);
        let mut ids: Vec<_> = self.writes.iter().filter(waits).map(|(id, _)| *id).collect();
        ids.sort_unstable();
        for id in ids {
            self.undelivered(id, owner, out);
        }
    }

    /// Stops waiting for `seat`. Returns the write's partition if its confirmation was pending.
    fn take(&mut self, id: RequestId, seat: Seat) -> Option<PartitionId> {
        self.take_if(id, seat, |_| true)
    }

    #[inline]
    fn take_if(
        &mut self,
        id: RequestId,
        seat: Seat,
        is_meant: impl FnOnce(&Unanswered) -> bool,
    ) -> Option<PartitionId> {
        let Entry::Occupied(mut entry) = self.writes.entry(id) else { return None };
        let write = Some(entry.get_mut()).filter(|write| is_meant(write))?;
        let at = write.by.iter().position(|waiting| *waiting == seat)?;
        write.by.swap_remove(at);
        let partition = write.partition;
        if write.by.is_empty() {
            entry.remove();
            self.tidy();
        }
        Some(partition)
    }
}
