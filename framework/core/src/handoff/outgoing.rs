//! Outgoing handoff: a node hands over a partition that it no longer owns, then drops it.
//!
//! A former owner may hold the only copy of a write: one that was never acknowledged, or one that
//! the new owners could not copy while the node was unreachable. So its table stays until every
//! owner has confirmed all of it, page by page. An owner compares digests. If they differ, the node
//! offers the page's keys and sends the records that the owner lacks. Only the owners of a
//! **settled** ring can confirm, since those of a moving ring may not stay. A confirmation holds
//! for one layout, so all comparisons restart when the layout changes. An unreachable or recovering
//! owner cannot confirm, and the table waits for it. An owner takes no record below its
//! [fence](crate::replica::Watermarks) for a key that it lacks: the key may have been deleted.
//!
//! A fallback hands over its hints in the same way. An owner that has begun to confirm the table
//! when another hint arrives must confirm it once more.
//!
//! A node that remains an owner checks the other owners in the same way. If another owner may have
//! missed an acknowledged write, it is asked to confirm the whole partition and is sent the records
//! it lacks. Until then the partition is **under-replicated**.

mod delivery;
mod message;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

pub use message::{In, Out};

use crate::actor::{Actor, Instant, Now, Outbox};
use crate::handoff::transfer::{
    Counters, Page, Pages, RETRY_PAUSE, Settings, Transfer, Waits, rest_after,
};
use crate::id::{ActorId, NodeId, PartitionId, RequestId, RequestIds, Seat};
use crate::peer::Response;
use crate::rare::{Mark, reached};
use crate::refusal::Refusal;
use crate::replica::TransferRequest;
use crate::ring::Ring;
use crate::view::Health;
use delivery::Delivery;

/// The outgoing handoff of one shard.
pub struct OutgoingHandoff {
    ring: Option<Arc<Ring>>,
    health: Arc<Health>,
    deliveries: BTreeMap<PartitionId, Delivery>,
    /// The pages awaiting an owner's confirmation.
    pages: Pages<Described>,
    counters: Counters,
}

/// A page as the local replica described it to an owner.
#[derive(Default)]
struct Described {
    /// Its last key; `None` when it ends with the table.
    until: Option<Bytes>,
}

impl OutgoingHandoff {
    /// The handoff for the shard `actor` of `node`.
    #[must_use]
    pub fn new(node: NodeId, actor: ActorId, settings: &Settings) -> Self {
        // Keeps these ids far from those that incoming handoff uses for the same actor.
        let ids = RequestIds::new(actor, NodeId(!node.0));
        Self {
            ring: None,
            health: Arc::default(),
            deliveries: BTreeMap::new(),
            pages: Pages::new(ids, settings),
            counters: Counters::default(),
        }
    }

    /// Whether it waits for the answer to the request `id`.
    #[must_use]
    pub fn awaits(&self, id: RequestId) -> bool {
        self.pages.has(id)
    }

    /// The number of pages awaiting an owner's response.
    #[must_use]
    pub fn pages_inflight(&self) -> usize {
        self.pages.len()
    }

    /// Counters of the data sent.
    #[must_use]
    pub fn counters(&self) -> Counters {
        self.counters
    }

    /// The transfers in progress, by partition.
    pub fn transfers(&self) -> impl Iterator<Item = Transfer> {
        self.deliveries.values().map(Delivery::describe)
    }

    /// The number of partitions with an owner that may lack writes acknowledged by this node.
    #[must_use]
    pub fn under_replicated(&self) -> usize {
        self.deliveries.values().filter(|delivery| delivery.stays).count()
    }

    /// Whether `partition` is one of those.
    #[must_use]
    pub fn repairs(&self, partition: PartitionId) -> bool {
        self.deliveries.get(&partition).is_some_and(|delivery| delivery.stays)
    }

    /// Whether the table of `partition` is orphaned, and being handed over.
    #[must_use]
    pub fn hands_over(&self, partition: PartitionId) -> bool {
        self.deliveries.get(&partition).is_some_and(|delivery| !delivery.stays)
    }

    /// The ring, while it is settled.
    fn settled(&self) -> Option<&Arc<Ring>> {
        self.ring.as_ref().filter(|ring| !ring.is_moving() || ring.is_altering())
    }

    fn set_ring(&mut self, now: Now, ring: Arc<Ring>, out: &mut Outbox<Out>) {
        // This node may own a partition under its new layout. If not, the replica reports it as
        // orphaned again.
        let is_as_before =
            |partition, delivery: &Delivery| delivery.layout_epoch == ring.layout_epoch(partition);
        self.deliveries
            .retain(|&partition, delivery| delivery.stays || is_as_before(partition, delivery));
        let deliveries = &self.deliveries;
        self.pages.retain(|partition| {
            deliveries.get(&partition).is_some_and(|delivery| is_as_before(partition, delivery))
        });
        for (&partition, delivery) in &mut self.deliveries {
            delivery.is_outdated = false;
            if !is_as_before(partition, delivery) {
                delivery.begin_anew(&ring);
            }
        }
        self.ring = Some(ring);
        self.begin_all(now, out);
    }

    fn set_orphaned(
        &mut self,
        now: Now,
        partition: PartitionId,
        is_orphaned: bool,
        out: &mut Outbox<Out>,
    ) {
        let stays = self.deliveries.get(&partition).is_some_and(|delivery| delivery.stays);
        if is_orphaned == stays {
            self.forget(partition);
        }
        if let Some(ring) = self.ring.as_ref().filter(|_| is_orphaned) {
            self.deliveries.entry(partition).or_insert_with(|| Delivery::new(partition, ring));
            self.begin(now, partition, out);
        }
    }

    fn set_hinted(&mut self, now: Now, partition: PartitionId, out: &mut Outbox<Out>) {
        let Some(delivery) = self.deliveries.get_mut(&partition).filter(|it| !it.stays) else {
            return self.set_orphaned(now, partition, true, out);
        };
        if crate::planted!("hint-during-handoff", delivery.miss_all(), false) {
            self.begin(now, partition, out);
        }
    }

    fn set_missed(
        &mut self,
        now: Now,
        partition: PartitionId,
        (owner, asks_back): (Seat, bool),
        out: &mut Outbox<Out>,
    ) {
        // The report may be late and name an owner from an earlier ring.
        let ring = self.ring.as_ref().filter(|ring| ring.has_replica(partition, owner));
        let Some(ring) = ring else {
            return;
        };
        let own = || Delivery::that_stays(partition, ring);
        // While the owner is down, every write causes this report.
        if self.deliveries.entry(partition).or_insert_with(own).miss(owner, asks_back) {
            reached(Mark::OwnerMissed);
            self.begin(now, partition, out);
        }
    }

    /// Queues one partition. It looks at no other, since thousands may be begun in one turn.
    fn begin(&mut self, now: Now, partition: PartitionId, out: &mut Outbox<Out>) {
        self.pages.turns.push_back(partition);
        self.ask(now, out);
        let may_go_on =
            self.deliveries.get(&partition).is_some_and(|it| it.may_go_on(&self.health));
        if may_go_on && self.settled().is_some() {
            self.pages.retry_while(now.tick, true);
        }
    }

    /// Finishes the confirmed partitions and queues all others.
    fn begin_all(&mut self, now: Now, out: &mut Outbox<Out>) {
        let deliveries: Vec<_> = self.deliveries.keys().copied().collect();
        for partition in deliveries {
            if !self.drop_confirmed(partition, out) {
                self.pages.turns.push_back(partition);
            }
        }
        self.ask(now, out);
        let may_go_on = |delivery: &Delivery| delivery.may_go_on(&self.health);
        let is_wanted = self.settled().is_some() && self.deliveries.values().any(may_go_on);
        self.pages.retry_while(now.tick, is_wanted);
    }

    /// Sends page comparisons to owners, up to the in-flight limit.
    fn ask(&mut self, now: Now, out: &mut Outbox<Out>) {
        if self.settled().is_none() {
            return;
        }
        while let Some(partition) = self.pages.next_turn() {
            let closed = self.pages.gate.closed(now.tick, false);
            let Some(delivery) = self.deliveries.get_mut(&partition) else {
                self.pages.turns.pop();
                continue;
            };
            if closed.is_some() && !delivery.is_outdated {
                delivery.waits = closed;
                return;
            }
            let next =
                if delivery.is_outdated { None } else { delivery.next(now.tick, &self.health) };
            let Some((owner, after, asks_back)) = next else {
                self.pages.turns.pop();
                continue;
            };
            self.pages.gate.pass(now.tick);
            let wanted = TransferRequest::Compare { after: after.clone(), asks_back };
            let id = self.pages.send(now.tick, Page::new(partition, owner, after));
            out.push(Out::Ask { to: owner, id, partition, wanted });
        }
    }

    fn answer(
        &mut self,
        now: Now,
        from: Seat,
        id: RequestId,
        response: Response,
        out: &mut Outbox<Out>,
    ) {
        let Some(page) = self.pages.get(id).filter(|page| page.peer == from) else {
            return;
        };
        let partition = page.partition;
        self.pages.hear(now.tick, id);
        match response {
            Response::Compared { is_same: true } => {
                self.counters.pages_same += 1;
                self.confirm(now, id, out);
            }
            Response::Compared { is_same: false } => {
                self.counters.pages_differing += 1;
                self.go_on(now, id, out, |page| {
                    let (after, until) = (page.after.clone(), page.known.until.clone());
                    TransferRequest::Offer { after, until }
                });
            }
            Response::Lacking { keys }
                if crate::planted!("offered-is-given", !keys.is_empty(), false) =>
            {
                reached(Mark::DrainOffered);
                self.go_on(now, id, out, |_| TransferRequest::Give { keys });
            }
            Response::Lacking { .. } | Response::Applied => self.confirm(now, id, out),
            refused => {
                if refused == Response::Refused(Refusal::WrongEpoch) {
                    self.set_outdated(partition);
                }
                let (at_least, waits) = rest_after(from, &refused);
                self.give_up(now, id, at_least, waits, out);
            }
        }
    }

    /// Sends the next request about a page to its owner, under a new id.
    fn go_on(
        &mut self,
        now: Now,
        id: RequestId,
        out: &mut Outbox<Out>,
        wanted: impl FnOnce(&Page<Described>) -> TransferRequest,
    ) {
        let Some(page) = self.pages.take(id) else {
            return;
        };
        let (to, partition, wanted) = (page.peer, page.partition, wanted(&page));
        let id = self.pages.send(now.tick, page);
        out.push(Out::Ask { to, id, partition, wanted });
    }

    fn confirm(&mut self, now: Now, id: RequestId, out: &mut Outbox<Out>) {
        let Some(Page { partition, peer: owner, known, .. }) = self.pages.take(id) else {
            return;
        };
        if let Some(delivery) = self.deliveries.get_mut(&partition) {
            delivery.confirm(owner, known.until);
        }
        if !self.drop_confirmed(partition, out) {
            // Finish a started transfer before starting the next.
            self.pages.turns.push_front(partition);
        }
        self.ask(now, out);
    }

    /// Suspends confirming and dropping the partition until a newer ring arrives.
    fn set_outdated(&mut self, partition: PartitionId) {
        if let Some(delivery) = self.deliveries.get_mut(&partition) {
            delivery.is_outdated = true;
        }
    }

    /// Finishes a delivery that all owners have confirmed, and drops the table if it is orphaned.
    /// Returns whether the delivery finished.
    fn drop_confirmed(&mut self, partition: PartitionId, out: &mut Outbox<Out>) -> bool {
        let is_settled = self.settled().is_some();
        let delivery = self.deliveries.get(&partition);
        let is_confirmed = delivery.is_some_and(|it| !it.is_outdated && it.is_confirmed());
        if !is_settled || !is_confirmed {
            return false;
        }
        let stays = delivery.is_some_and(|delivery| delivery.stays);
        self.forget(partition);
        if stays {
            reached(Mark::OwnerRepaired);
        } else {
            reached(Mark::Drained);
            self.counters.drained += 1;
            out.push(Out::Drop(partition));
        }
        true
    }

    /// Cancels a partition's delivery and ignores further responses.
    fn forget(&mut self, partition: PartitionId) {
        if self.deliveries.remove(&partition).is_some() {
            self.pages.forget(partition);
        }
    }

    fn given(&mut self, now: Now, id: RequestId, records: u64, bytes: u64) {
        self.pages.gate.spend(now.tick, bytes);
        self.counters.records_out += records;
        self.counters.bytes_out += bytes;
        let Some(&Page { partition, peer, .. }) = self.pages.get(id) else { return };
        self.pages.allow_for(now.tick, peer, bytes);
        if let Some(delivery) = self.deliveries.get_mut(&partition) {
            delivery.records += records;
            delivery.bytes += bytes;
        }
    }

    /// Treats a page as unconfirmed and backs off from its owner.
    fn give_up(
        &mut self,
        now: Now,
        id: RequestId,
        at_least: Duration,
        waits: Option<Waits>,
        out: &mut Outbox<Out>,
    ) {
        let Some(Page { partition, peer: owner, .. }) = self.pages.take(id) else {
            return;
        };
        if let Some(delivery) = self.deliveries.get_mut(&partition) {
            delivery.waits = waits.or(delivery.waits);
            if let Some(until) = delivery.rest(now.tick, owner, at_least) {
                self.pages.retry_by(until);
            }
        }
        self.ask(now, out);
    }

    fn retry(&mut self, now: Now, out: &mut Outbox<Out>) {
        for (id, owner) in self.pages.given_up(now.tick) {
            self.give_up(now, id, Duration::ZERO, Some(Waits::Silent(owner)), out);
        }
        self.begin_all(now, out);
    }

    fn link_lost(&mut self, now: Now, seat: Seat, out: &mut Outbox<Out>) {
        for id in self.pages.of(seat) {
            self.give_up(now, id, RETRY_PAUSE, Some(Waits::Silent(seat)), out);
        }
    }
}

impl Actor for OutgoingHandoff {
    type In = In;
    type Out = Out;

    fn handle(&mut self, now: Now, input: In, out: &mut Outbox<Out>) {
        match input {
            In::Ring(ring) => self.set_ring(now, ring, out),
            In::Orphaned { partition, is_orphaned } => {
                self.set_orphaned(now, partition, is_orphaned, out)
            }
            In::Hinted(partition) => self.set_hinted(now, partition, out),
            In::Health(health) => {
                self.health = health;
                self.begin_all(now, out);
            }
            In::Missed { partition, owner, asks_back } => {
                self.set_missed(now, partition, (owner, asks_back), out);
            }
            In::Outdated(partition) => self.set_outdated(partition),
            In::Described { id, until } => {
                if let Some(page) = self.pages.get_mut(id) {
                    page.known = Described { until };
                }
            }
            In::Given { id, records, bytes } => self.given(now, id, records, bytes),
            In::Answer { from, id, response } => self.answer(now, from, id, response, out),
            In::Undelivered { id } => self.give_up(now, id, RETRY_PAUSE, None, out),
            In::LinkLost(seat) => self.link_lost(now, seat, out),
            In::Rate(bytes_per_second) => {
                self.pages.gate.set_rate(now.tick, bytes_per_second);
                self.ask(now, out);
            }
            In::ForegroundBusy(is_busy) => {
                self.pages.gate.set_foreground_busy(is_busy);
                self.ask(now, out);
            }
        }
    }

    fn deadline(&self) -> Option<Instant> {
        self.pages.deadline(self.settled().is_some())
    }

    fn wake(&mut self, now: Now, out: &mut Outbox<Out>) {
        if self.pages.begins_retry(now.tick) {
            self.retry(now, out);
        } else {
            self.ask(now, out);
        }
    }
}

#[cfg(test)]
mod tests;
