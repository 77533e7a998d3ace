//! Incoming handoff: a replica copies the acknowledged records that it lacks.
//!
//! A node that held its records only in memory restarts empty, on a seat that has acknowledged
//! writes. If it counted at once, a quorum could consist of replicas that have lost those writes.
//! So each of its partitions starts as **recovering** (see [`crate::replica`]) and **recovers**
//! from the other owners, page by page, in the background. A future owner **joins** a partition by
//! copying from the current owners. A new primary **leads** only after it has copied the writes
//! that its predecessor acknowledged, and so does a proposer of [changes](crate::change) with each
//! new ballot.
//!
//! # How much is enough
//!
//! Suppose a record is stored on the first N owners of its partition, and M is a majority of N. M
//! owners hold a write that a majority acknowledged, so any N - M + 1 owners include one that holds
//! it. Every source of a copy is *sealed*: it responds under this node's layout, and so
//! acknowledges nothing more under an earlier one. To join or to lead, a replica must copy N - M +
//! 1 owners, and counts itself if it is an owner that has caught up. A recovering replica may
//! itself have been one of the M. Its copy is complete when
//! - it has copied N - M + 1 other owners that are not recovering, one of which must hold the
//!   write; or
//! - M owners, including itself, have been recovering since it started, and it has copied every
//!   other owner, also those that are recovering. Either the cluster is new, or more replicas were lost at once
//!   than a majority quorum tolerates. Even then, surviving data is not discarded: the replica waits a
//!   while for an owner that has not responded yet.
//!
//! A replica that has only [lapsed](Ring::is_lapsed) has lost nothing, and copies one owner. It copies none if N - M
//! others have lapsed too, and have no later deletes.
//!
//! Where [changes](crate::change) are persisted, it waits for that owner until it responds, or until an operator
//! removes it. The owner may return with batches that the others have lost.
//!
//! In the second case the partition is **stranded**. If the ring has [generations](Ring::generation), the replica
//! reports that, and its copy counts only under the layout with which the next one begins.
//!
//! Apps may store records on fewer than all owners, as set by the `n` of a command's plan. So the
//! rule applies to each N separately ([`ReplicaCounts`]). A recovering or joining replica copies
//! until it is complete for every N. If an owner stays silent for a while, it only needs to be
//! complete for the full number of owners and for the counts that apps declare
//! ([`crate::app::App::replica_counts`]). A later command with another N waits until its replica is
//! complete for that N too.
//!
//! While the ring is [altering](Ring::is_altering), a target copies every owner. The next quorums must
//! meet writes that fewer than a majority of the new replica count hold.
//!
//! # How it is copied
//!
//! Owners are copied one at a time, so later owners need not resend what the first one sent. The
//! replica describes one of its own pages, and the owner sends records only if its page differs. A
//! pass that found new records is followed by a verification pass. If an owner is slow, the replica
//! starts on the next one. A silent owner does not block copies that clients wait for. When the
//! layout changes, all passes restart. They finish quickly, since little has changed.
//!
//! A recovering replica includes its node id in page requests, so two recovering replicas learn of
//! each other without waiting for a response. Such a request proves nothing about the node's
//! successor on that seat, and counts only once. A late request, whose sender has recovered and is
//! already being copied, does not undo that copy.

mod coming;
mod message;
mod work;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

pub use message::{In, Out};

use crate::actor::{Actor, Instant, Now, Outbox};
use crate::handoff::transfer::{Counters, Page, Pages, RETRY_PAUSE, Settings, Transfer, Waits};
use crate::id::{ActorId, NodeId, PartitionId, RequestId, RequestIds, Seat};
use crate::quorum::REPLICAS_MAX;
use crate::replica::{TransferRequest, Wants};
use crate::replica_counts::ReplicaCounts;
use crate::ring::Ring;
use work::{Waited, Work};

/// If a majority of the owners have lost their records, a silent owner is assumed to have lost its
/// records too after this many page timeouts. A node that hangs or starts slowly may have the only
/// copy. It does not apply after [`IncomingHandoff::expect_owners`].
const LOST_AFTER: u32 = 30;

/// Copies the records that one shard's replicas need from other nodes.
pub struct IncomingHandoff {
    seat: Seat,
    node: NodeId,
    /// How long to wait for an unresponsive owner.
    timeout: Duration,
    /// The replica counts known to be in use.
    known: ReplicaCounts,
    /// Whether a silent owner may return with changes on its disk, and so is never taken for lost.
    expects_owners: bool,
    ring: Option<Arc<Ring>>,
    works: BTreeMap<PartitionId, Work>,
    /// The requested pages and their results.
    pages: Pages<Option<PageResult>>,
    /// Page requests from an earlier layout, with partition and peer. Their records prove nothing
    /// now, but a report that the peer is recovering is valid under any layout.
    outdated: BTreeMap<RequestId, (PartitionId, Seat)>,
    counters: Counters,
}

/// The result of a page request, held while its records are merged.
struct PageResult {
    /// The page's last key; `None` at the end of the owner's data.
    upto: Option<Bytes>,
    is_recovering: bool,
    has_lapsed: bool,
}

impl IncomingHandoff {
    /// The handoff for the shard `actor` of `node` on `seat`. The replica counts known to be in use
    /// are `known` and the full number of owners.
    #[must_use]
    pub fn new(
        seat: Seat,
        node: NodeId,
        actor: ActorId,
        settings: &Settings,
        known: impl IntoIterator<Item = u8>,
    ) -> Self {
        Self {
            seat,
            node,
            timeout: settings.timeout,
            known: known.into_iter().chain([REPLICAS_MAX]).collect(),
            expects_owners: false,
            ring: None,
            works: BTreeMap::new(),
            pages: Pages::new(RequestIds::new(actor, node), settings),
            outdated: BTreeMap::new(),
            counters: Counters::default(),
        }
    }

    /// Replaces the replica counts that are known to be in use, from the next layout on.
    pub fn know(&mut self, known: impl IntoIterator<Item = u8>) {
        self.known = known.into_iter().chain([REPLICAS_MAX]).collect();
    }

    /// Notes that owners persist changes. From now on no silent owner is taken for lost.
    pub fn expect_owners(&mut self) {
        self.expects_owners = crate::planted!("goes-on-without-a-late-owner", true, false);
    }

    /// The number of page requests in flight.
    #[must_use]
    pub fn pages_inflight(&self) -> usize {
        self.pages.len()
    }

    /// Counters of the data received.
    #[must_use]
    pub fn counters(&self) -> Counters {
        self.counters
    }

    /// The transfers in progress, by partition.
    pub fn transfers(&self) -> impl Iterator<Item = Transfer> {
        let works = self.works.iter().filter(|(_, work)| !work.is_idle());
        works.map(|(&partition, work)| work.describe(self.pages.turns.has(partition)))
    }

    /// Whether a majority of the owners of `partition` lost their records at once. For records with a smaller replica count,
    /// only the owners that keep them count.
    #[must_use]
    pub fn was_forgotten(&self, partition: PartitionId) -> bool {
        self.works.get(&partition).and_then(Work::forgotten_owners).is_some()
    }

    /// Those of `counts` that have lost a majority of their owners in `partition`, and get no generation for that.
    #[must_use]
    pub fn forgotten_among(&self, partition: PartitionId, counts: ReplicaCounts) -> ReplicaCounts {
        self.works.get(&partition).map_or(ReplicaCounts::NONE, |it| it.forgotten_among(counts))
    }

    /// Whether one of those owners that never lost its records has been copied.
    #[must_use]
    pub fn has_copied(&self, partition: PartitionId) -> bool {
        self.works.get(&partition).is_some_and(Work::has_copied)
    }

    fn set_ring(&mut self, now: Now, ring: Arc<Ring>, out: &mut Outbox<Out>) {
        // Requests under an old layout are rejected, and earlier copies prove nothing now.
        let works = &self.works;
        let dropped = self
            .pages
            .retain(|partition| works[&partition].layout_epoch == ring.layout_epoch(partition));
        self.outdated.extend(dropped);
        for (&partition, work) in &mut self.works {
            let is_outdated = work.layout_epoch != ring.layout_epoch(partition);
            if crate::planted!("old-copies-count", is_outdated, false) {
                let (seat, known) = (self.seat, self.known);
                *work = Work::new(now.tick, partition, seat, &ring, known, Some(work));
            }
        }
        self.ring = Some(ring);
        self.ask(now, out);
    }

    fn set_wants(&mut self, now: Now, partition: PartitionId, wants: Wants, out: &mut Outbox<Out>) {
        let Some(ring) = &self.ring else {
            return;
        };
        let (seat, known) = (self.seat, self.known);
        let work = self.works.entry(partition);
        let work = work.or_insert_with(|| Work::new(now.tick, partition, seat, ring, known, None));
        work.set_wants(wants);
        if !work.is_idle() {
            self.pages.retry_while(now.tick, true);
        }
        self.fulfil(partition, Waited::Little, out);
        self.queue(partition);
        self.ask(now, out);
    }

    /// Reports the copies that the replica of `partition` has completed.
    fn fulfil(&mut self, partition: PartitionId, waited: Waited, out: &mut Outbox<Out>) {
        let Some(work) = self.works.get_mut(&partition) else {
            return;
        };
        while let Some((kind, counts)) = work.fulfil(waited) {
            out.push(Out::Done(partition, kind, counts));
        }
        if work.is_outnumbered() {
            out.push(Out::Outnumbered(partition));
        }
        if let Some(stranded) = work.take_stranded(waited) {
            out.push(Out::Stranded(stranded));
        }
    }

    /// Queues `partition`, at the front if clients wait for it.
    fn queue(&mut self, partition: PartitionId) {
        match self.works.get(&partition) {
            Some(work) if work.is_idle() => {}
            Some(work) if work.is_urgent() => self.pages.turns.push_front(partition),
            Some(_) => self.pages.turns.push_back(partition),
            None => {}
        }
    }

    /// Requests pages for the queued partitions, as far as the limits allow.
    fn ask(&mut self, now: Now, out: &mut Outbox<Out>) {
        while let Some(partition) = self.pages.turns.front() {
            let work = self.works.get_mut(&partition);
            let is_urgent = work.as_ref().is_some_and(|work| work.is_urgent());
            if !self.pages.has_room_for(now.tick, is_urgent) {
                return;
            }
            let closed = work.as_ref().and_then(|work| work.closed(now.tick, &self.pages.gate));
            if let Some(work) = work {
                work.waits = closed;
            }
            if closed.is_some() {
                return;
            }
            self.pages.turns.pop();
            self.ask_page(now, partition, None, out);
        }
    }

    /// Requests the next page of `partition`, from `first` if possible.
    fn ask_page(
        &mut self,
        now: Now,
        partition: PartitionId,
        first: Option<Seat>,
        out: &mut Outbox<Out>,
    ) {
        let Some(work) = self.works.get_mut(&partition).filter(|work| !work.is_idle()) else {
            return;
        };
        let is_urgent = work.is_urgent();
        let may_be_asked = |owner| !is_urgent || !self.pages.is_silent(now.tick, owner);
        let Some((from, after)) = work.next(now.tick, first, may_be_asked) else {
            return;
        };
        if !is_urgent {
            self.pages.gate.pass(now.tick);
        }
        if let Some(at) = work.stalls_at().filter(|_| work.is_awaited()) {
            self.pages.retry_by(at);
        }
        let node = work.is_recovering().then_some(self.node);
        let wanted = TransferRequest::Copy { after: after.clone(), node };
        let id = self.pages.send(now.tick, Page::new(partition, from, after));
        out.push(Out::Ask { to: from, id, partition, wanted });
    }

    /// Requests the next page of `partition` at once, so that started transfers finish first.
    /// Queues it instead if clients wait for another partition, or if it already has a later turn.
    fn go_on(
        &mut self,
        now: Now,
        partition: PartitionId,
        first: Option<Seat>,
        out: &mut Outbox<Out>,
    ) {
        let is_urgent = self.works.get(&partition).is_some_and(Work::is_urgent);
        let work = self.works.get(&partition);
        let is_open = work.is_some_and(|it| it.closed(now.tick, &self.pages.gate).is_none());
        let next = self.pages.turns.front().and_then(|next| self.works.get(&next));
        let is_first = is_urgent || !next.is_some_and(Work::is_pressing);
        let has_turn_later = self.pages.turns.has(partition);
        let has_room = self.pages.has_room_for(now.tick, is_urgent);
        if is_open && is_first && has_room && !has_turn_later {
            self.ask_page(now, partition, first, out);
        } else {
            self.queue(partition);
        }
        self.ask(now, out);
    }

    fn retry(&mut self, now: Now, out: &mut Outbox<Out>) {
        for (id, from) in self.pages.given_up(now.tick) {
            self.give_up(now, id, Duration::ZERO, Some(Waits::Silent(from)), out);
        }
        let partitions: Vec<_> = self.works.keys().copied().collect();
        for partition in partitions {
            let work = &self.works[&partition];
            if work.is_idle() {
                continue;
            }
            let waited = match now.tick.since(work.began_at) {
                span if span >= self.timeout * LOST_AFTER && !self.expects_owners => Waited::Long,
                span if span >= self.timeout => Waited::Enough,
                _ => Waited::Little,
            };
            match work.stalls_at().filter(|at| *at > now.tick) {
                Some(at) if work.is_awaited() => self.pages.retry_by(at),
                Some(_) => {}
                None => self.queue(partition),
            }
            self.fulfil(partition, waited, out);
        }
        self.ask(now, out);
        // A lost page counts against the limit until it times out, even if no longer needed.
        let is_wanted = self.works.values().any(|work| !work.is_idle()) || self.pages.len() > 0;
        if !is_wanted {
            self.outdated.clear();
        }
        self.pages.retry_while(now.tick, is_wanted);
    }

    fn hear_recovering(
        &mut self,
        partition: PartitionId,
        peer: Seat,
        node: NodeId,
        out: &mut Outbox<Out>,
    ) {
        if let Some(work) = self.works.get_mut(&partition) {
            work.hear_recovering(peer, node);
            self.fulfil(partition, Waited::Little, out);
        }
    }
}

impl Actor for IncomingHandoff {
    type In = In;
    type Out = Out;

    fn handle(&mut self, now: Now, input: In, out: &mut Outbox<Out>) {
        match input {
            In::Ring(ring) => self.set_ring(now, ring, out),
            In::Wants { partition, wants } => self.set_wants(now, partition, wants, out),
            In::CopyAnew(partition) => {
                self.pages.forget(partition);
                self.works.entry(partition).and_modify(Work::forget_copies);
            }
            In::Answer { from, id, response } => self.answer(now, from, id, response, out),
            In::Merged { id, news } => self.merged(now, id, news, out),
            In::Undelivered { id } => self.give_up(now, id, RETRY_PAUSE, None, out),
            In::LinkLost(seat) => self.link_lost(now, seat, out),
            In::PeerIsRecovering { peer, node, partition } => {
                self.hear_recovering(partition, peer, node, out);
            }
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
        self.pages.deadline(true)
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
