//! The replica store: one partition's records on one node, and the apps beside them.
//!
//! The store executes and answers coordinators' requests one at a time, provided that the sender
//! knows the partition's layout. A replica that learns a newer layout thereby **seals** the
//! partition against the older one. A replica that started without its data is **recovering**: it
//! does not count towards quorums until [`crate::handoff::incoming`] reports that it holds all
//! acknowledged writes again. It still stores new writes. It counts for such a write at once if the
//! write depends on no record and is stamped under the layout that names the replica: all lost
//! records are from earlier layouts, and so are older. See `place.rs` for the other states.

mod accept;
mod aside;
mod changes;
mod checked;
mod checkpoint;
mod close;
mod collect;
mod compute;
mod copying;
mod cuts;
mod digest;
mod displaced;
mod dropped;
mod eviction;
mod execute;
mod generation;
mod hints;
mod lapse;
mod late;
mod local;
mod message;
mod metadata;
mod page;
mod place;
mod provisional;
mod pull;
mod replied;
mod restoring;
mod room;
mod steady;
mod suspect;
mod sweep;
mod transfer_request;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

pub use checkpoint::imaged_key;
pub use digest::digest;
pub use generation::Loss;
pub(crate) use local::LocalReplicas;
pub use message::{
    ExecutedAndReplicated, Generation, In, Leader, Origin, Out, PageSource, TransferRequest, Wants,
};
pub use metadata::{Heritage, ReplicaMetadata};
pub use pull::PullState;
pub use room::{Pressure, Room};
pub(crate) use steady::{SoleChange, SoleDecision};

pub use crate::provenance::{Checkpoint, Provenance};
pub use crate::replica_counts::ReplicaCounts;
pub use crate::table::groups::Groups;
pub use crate::table::memory::{MemoryTable, Packed, PartedTable};
pub use crate::table::page_size::{PAGE_BYTES_MAX, PAGE_RECORDS_MAX, bytes_in};
pub use crate::table::tree::{Branch, FANOUT, HashTree, Summary};
pub use crate::table::{
    CacheMiss, HeldRecord, HeldValue, Replaces, SLOTS, Table, TableStats, Visit, slot,
};
pub use crate::watermarks::{Lag, Watermark, Watermarks};

use crate::actor::{Actor, Instant, Now, Outbox, Wall, earliest};
use crate::app::{Apps, Effects};
use crate::change::{Batch, ChangeRequest, Snapshot, Step};
use crate::entry::Entry;
use crate::hlc::Stamp;
use crate::id::{Epoch, NodeId, PartitionId, RequestId, Seat};
use crate::peer::{PageMarks, Request, Response};
use crate::rare::{Mark, reached, switched_on};
use crate::record::RecordRef;
use crate::refusal::Refusal;
use crate::ring::Ring;
use crate::storage::{Change, PersistedPlace};
use crate::table::displaced::Displaced;
use accept::Acceptor;
use checkpoint::Checkpointer;
use collect::Collector;
use cuts::Cuts;
use hints::Hints;
use page::Page;
use place::ReplicaPlace;
use provisional::Term;
use pull::Pull;
use replied::Replied;

/// A listing counts as abandoned after it is idle for one to two times this interval.
const LISTING_PAUSE: Duration = Duration::from_secs(5);

/// A replica's buffers keep room for so many records between commands. A shard has hundreds of replicas.
const BUFFERED_RECORDS_MAX: usize = 128;

/// One partition's replica on this node.
pub struct ReplicaStore {
    partition: PartitionId,
    seat: Seat,
    place: ReplicaPlace,
    table: Box<dyn Table>,
    apps: Apps,
    /// Pristine copies of the apps, to replace an app that panicked.
    spare_apps: Apps,
    effects: Effects,
    /// The number of expired values swept.
    expired: u64,
    /// The latest expiry that it has swept. A tombstone from elsewhere lowers this to below its own expiry.
    swept_until: Wall,
    /// The key at which the next sample for eviction begins; `None` for the first key.
    eviction_hand: Option<Bytes>,
    evicted_keys: u64,
    listings_end_at: Option<Instant>,
    /// The changes to persist, if persistence is on, and the last persisted place.
    changes: Option<Vec<Change>>,
    persisted: PersistedPlace,
    /// Whether the disk keeps its records by other partitions than the ring's.
    is_shelved: bool,
    /// Whether the position of each write is checked: in debug builds and in the simulator.
    pub(crate) checks_positions: bool,
    pressure: Pressure,
    /// The groups of records that are at their quota, if any.
    full: Option<Arc<Groups>>,
    hints: Hints,
    replied: Replied,
    /// The stamp of the last query.
    queried: Stamp,
    term: Term,
    displaced: Displaced,
    collector: Collector,
    acceptor: Acceptor,
    checkpointer: Checkpointer,
    cuts: Cuts,
    /// The pulls in progress, by the owner that they are from.
    pulls: BTreeMap<Seat, Pull>,
}

/// Why a request was not executed.
enum NotDone {
    Refused(Refusal),
    Missed(CacheMiss),
}

impl From<Refusal> for NotDone {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl From<CacheMiss> for NotDone {
    fn from(miss: CacheMiss) -> Self {
        Self::Missed(miss)
    }
}

impl ReplicaStore {
    /// The replica of `partition` at the node `node` on `seat`.
    #[must_use]
    pub fn new(
        partition: PartitionId,
        seat: Seat,
        node: NodeId,
        table: Box<dyn Table>,
        apps: Apps,
    ) -> Self {
        Self {
            partition,
            seat,
            place: ReplicaPlace::new(partition, seat, node),
            table,
            spare_apps: apps.clone(),
            apps,
            effects: Effects::default(),
            expired: 0,
            swept_until: Wall(0),
            eviction_hand: None,
            evicted_keys: 0,
            listings_end_at: None,
            changes: None,
            persisted: PersistedPlace::default(),
            is_shelved: false,
            checks_positions: cfg!(debug_assertions),
            pressure: Pressure::NONE,
            full: None,
            hints: Hints::default(),
            replied: Replied::default(),
            queried: Stamp::ZERO,
            term: Term::default(),
            displaced: Displaced::default(),
            collector: Collector::default(),
            acceptor: Acceptor::default(),
            checkpointer: Checkpointer::default(),
            cuts: Cuts::default(),
            pulls: BTreeMap::new(),
        }
    }

    /// The table's statistics, with the replica's own counts.
    #[must_use]
    pub fn stats(&self) -> TableStats {
        let table = self.table.stats();
        TableStats {
            expired: self.expired,
            evicted_keys: self.evicted_keys,
            collected: self.collector.removed,
            hints_stored: self.hints.stored,
            hints_refused: self.hints.refused,
            hint_bytes: if self.has_hints() { table.memory_bytes() } else { 0 },
            ..table
        }
    }

    /// Whether the replica still lacks data that it may have acknowledged before it started, and so
    /// does not count towards quorums.
    #[must_use]
    pub fn is_recovering(&self) -> bool {
        !self.place.counts()
    }

    /// Whether the replica is an owner and holds the acknowledged writes that depend on it.
    #[must_use]
    pub fn has_caught_up(&self) -> bool {
        self.place.has_caught_up()
    }

    /// Whether the replica still lacks data that this ring assigns to it, or has a register to close.
    #[must_use]
    pub fn is_pending(&self) -> bool {
        // Checkpoints do not outlive a merge of partitions.
        let is_regrouped = |ring: &Ring| ring.is_paused() && !ring.is_moving();
        let has_checkpoint = !self.checkpointer.is_whole() && self.place.has_caught_up();
        self.place.is_pending()
            || self.open_registers().next().is_some()
            || has_checkpoint && self.place.ring().is_some_and(is_regrouped)
    }

    /// Whether the replica holds records that this ring assigns only to other nodes.
    #[must_use]
    pub fn is_orphaned(&self) -> bool {
        self.place.is_outsider() && !self.table.stats().is_empty()
    }

    /// Replaces its apps, whose namespaces have changed.
    pub fn set_apps(&mut self, apps: &Apps) {
        (self.apps, self.spare_apps) = (apps.clone(), apps.clone());
    }

    /// Its records, for inspection.
    #[must_use]
    pub fn table(&self) -> &dyn Table {
        self.table.as_ref()
    }

    fn answer(
        &mut self,
        now: Now,
        (from, id): (Origin, RequestId),
        epoch: Epoch,
        request: &Request,
        out: &mut Outbox<Out>,
    ) -> Result<Response, NotDone> {
        match self.place.check(epoch) {
            Err(Refusal::NotOwner) => return self.answer_as_fallback(now, request, out),
            checked => checked?,
        }
        // A write may arrive twice, and must not be executed after it was rejected.
        if !request.writes() && switched_on(Mark::ReadRefused) {
            return Err(Refusal::NotReady.into());
        }
        Ok(match request {
            Request::Execute(execute) => self.execute(now, execute, out)?,
            Request::Apply { records, as_primary, is_write, .. } => {
                if *as_primary && !self.is_primary(from) {
                    return Err(Refusal::NotPrimary.into());
                }
                self.check_room(records, Room::Reserve)?;
                let late = self.late_among(records, from);
                self.repair(records, self.ignored_below(from))?;
                if !late.is_empty() {
                    self.keep_late(late);
                }
                let mut epochs = records.iter().map(|it| it.record.freshness.version.epoch);
                let counts = epochs.all(|epoch| self.place.counts_for(epoch));
                match is_write.then(|| self.checked_above_any(records)).flatten() {
                    Some(by) => self.answer_if(counts, Response::superseded(by)),
                    None => self.answer_if(counts, Response::Applied),
                }
            }
            Request::Fetch { keys, .. } => {
                self.unless_recovering(Response::Fetched { records: self.fetch(keys)? })
            }
            Request::Copy { after, until, digest, node, .. } => {
                let copied = match self.place.retains() {
                    true => self.lapsed_page(),
                    false => self.copy(after.as_deref(), until.clone(), *digest)?,
                };
                if let (Origin::Peer(peer), Some(node)) = (from, *node) {
                    out.push(Out::PeerIsRecovering { peer, node });
                }
                copied
            }
            Request::Compare { after, until, digest, .. } => {
                let (after, until) = (after.as_deref(), until.as_deref());
                let is_same = page::is_same(self.table.as_ref(), after, until, *digest);
                self.unless_recovering(Response::Compared { is_same })
            }
            Request::Offer { held, .. } => self.unless_recovering(Response::Lacking {
                keys: self.lacking(held, self.ignored_below(from)),
            }),
            Request::Summarize(request) => self.summarize(now, request, out),
            Request::Change(request) => self.vote(now, (from, id), request, out)?,
            Request::Query(_)
            | Request::Forward { .. }
            | Request::Cancel { .. }
            | Request::Probe => {
                unreachable!("the wiring gives these to others")
            }
        })
    }

    fn is_primary(&self, origin: Origin) -> bool {
        self.place.is_primary(match origin {
            Origin::Here => self.seat,
            Origin::Peer(seat) => seat,
        })
    }

    fn unless_recovering(&self, response: Response) -> Response {
        self.answer_if(self.place.counts(), response)
    }

    fn answer_if(&self, counts: bool, response: Response) -> Response {
        if crate::planted!("blank-counts", counts, true) {
            if !self.place.counts() {
                reached(Mark::RecoveringCounts);
            }
            return response;
        }
        reached(Mark::RecoveringAsked);
        Response::Refused(Refusal::Recovering)
    }

    /// The records under `keys`, in that order, as many as fit in one response.
    fn fetch(&self, keys: &[Bytes]) -> Result<Vec<Entry>, CacheMiss> {
        let mut page = Page::default();
        for key in keys {
            if page.is_full() {
                break;
            }
            if let Some(record) = self.table.get(key) {
                page.add(key.clone(), record);
            }
        }
        page.into_records()
    }

    fn copy(
        &mut self,
        after: Option<&[u8]>,
        until: Option<Bytes>,
        digest: u64,
    ) -> Result<Response, CacheMiss> {
        let table = self.table.as_ref();
        let mut registers = if after.is_none() { self.snapshots()? } else { Vec::new() };
        let is_large = |(_, it): &(u8, Snapshot)| {
            it.decided.is_large() || it.undecided.as_deref().is_some_and(Batch::is_large)
        };
        let is_same = digest != 0 && page::is_same(table, after, until.as_deref(), digest);
        let (records, upto) = match is_same {
            true => (Vec::new(), until),
            // The empty key precedes all records, so this page has only the registers.
            false if registers.iter().any(is_large) => (Vec::new(), Some(Bytes::new())),
            false => page::copy(table, after, until)?,
        };
        if registers.is_empty() {
            registers.extend(self.sign_of_changes(&records));
        }
        let (marks, checked_fence) = (self.page_marks(), self.checked_fence_to_copy());
        let has_more =
            marks != Watermarks::NONE || !registers.is_empty() || checked_fence != Watermark::NONE;
        let marks = has_more.then(|| {
            PageMarks { marks, is_same, registers, checked_fence, has_lapsed: false }.into()
        });
        if upto.is_none() && self.place.goes() && crate::planted!("deleted-before-the-ack") {
            self.clear();
        }
        Ok(Response::Copied { records, upto, is_recovering: !self.place.has_caught_up(), marks })
    }

    fn set_ring(&mut self, now: Now, ring: Arc<Ring>, out: &mut Outbox<Out>) {
        let was_orphaned = self.is_orphaned();
        self.restart_poll();
        let before = self.place.shared_ring();
        if ring.has_generations() {
            self.note_deletes();
        }
        let has_new_layout = self.place.set_ring(Arc::clone(&ring), self.may_hold_obsolete());
        self.follow_tracking(before.is_none());
        before.iter().for_each(|before| self.recount_suspects(&ring, before));
        if has_new_layout {
            self.checkpointer.restart();
            if before.is_some() {
                self.term.begin(self.place.layout_epoch());
            }
            let is_recovered = self.provenance().generation != ring.generation(self.partition)
                || before.as_ref().is_some_and(|it| ring.is_recovered_since(it));
            self.follow_merge(out);
            self.follow_generation(&ring, before.as_deref(), out);
            self.remove_dropped(&ring, before.as_deref());
            if is_recovered {
                self.doubt_handover(out);
            }
            if self.hints.since.is_some() && crate::planted!("hint-dropped-at-replacement") {
                self.clear();
            }
            self.hints.since.take_if(|_| !self.place.is_outsider());
            self.pulls.clear();
            self.cuts = Cuts::default();
            self.restart_acceptor();
            self.begin_closing(now, out);
            if before.is_none() {
                self.recall_late();
            }
            self.restart_collector(now, out);
            if was_orphaned && !self.is_orphaned() {
                reached(Mark::DrainStopped);
            }
            out.push(Out::Wants(self.place.wants()));
            out.push(Out::Orphaned(self.is_orphaned()));
        }
        self.report_suspects(out);
    }

    fn drop_all(&mut self, out: &mut Outbox<Out>) {
        if self.place.is_outsider() {
            self.clear();
            out.push(Out::Orphaned(false));
        }
    }

    /// Plans what an input has made due.
    #[inline]
    fn review(&mut self, now: Now, out: &mut Outbox<Out>) {
        if !self.checkpointer.is_whole() {
            self.review_checkpoint(now, out);
        }
        self.plan_fence(now);
        self.acceptor.watch(now);
        self.listings_end_at = self.listings_end_at.or_else(|| self.next_end_of_listings(now));
    }

    fn next_end_of_listings(&self, now: Now) -> Option<Instant> {
        self.table.keeps_slots().then(|| now.tick + LISTING_PAUSE)
    }
}

impl Actor for ReplicaStore {
    type In = In;
    type Out = Out;

    fn handle(&mut self, now: Now, input: In, out: &mut Outbox<Out>) {
        match input {
            In::Ring(ring) => self.set_ring(now, ring, out),
            In::Request {
                from,
                epoch,
                request: Request::Change(ChangeRequest { n, step: Step::Decide(slot), .. }),
                ..
            } => {
                if self.place.check(epoch).is_ok() {
                    self.decide(now, from, (n, slot), out);
                } else if self
                    .acceptor
                    .registers
                    .undecided()
                    .any(|it| it.0 == slot && !it.1.writes.is_empty())
                {
                    out.push(Out::MissedDecision);
                }
            }
            In::Request { from, id, epoch, ref request } => {
                if let (Request::Offer { held, .. }, false) = (request, id.is_background()) {
                    self.mark_read(held);
                }
                let answer = |response| Out::Answer { to: from, id, response };
                match self.answer(now, (from, id), epoch, request, out) {
                    Ok(response) => out.push(answer(response)),
                    Err(NotDone::Refused(refusal)) => out.push(answer(Response::Refused(refusal))),
                    Err(NotDone::Missed(miss)) => out.push(Out::CacheMiss(input.into(), miss)),
                }
            }
            In::ExecuteAndReplicate { id, app, ref command, stamp, n, leader } => {
                let as_primary = leader == Leader::Primary;
                if as_primary {
                    self.term.lead(stamp);
                }
                let begins = |wants| out.push(Out::Wants(wants));
                let is_fit = self.place.check_lead(n, as_primary, begins).map_err(NotDone::from);
                let answer = |outcome| Out::ExecutedAndReplicated { id, outcome };
                match is_fit.and_then(|()| self.lead(now, app, command, stamp, leader, out)) {
                    Ok(led) => out.push(answer(Ok(led))),
                    Err(NotDone::Refused(refusal)) => out.push(answer(Err(refusal))),
                    Err(NotDone::Missed(miss)) => out.push(Out::CacheMiss(input.into(), miss)),
                }
            }
            In::Task { id, n, ref task } => match self.do_task(now, n, task, out) {
                Ok(result) => out.push(Out::TaskDone { id, result: Ok(result.into()) }),
                Err(NotDone::Refused(no)) => out.push(Out::TaskDone { id, result: Err(no) }),
                Err(NotDone::Missed(miss)) => out.push(Out::CacheMiss(input.into(), miss)),
            },
            In::TransferRequest { to, id, ref wanted } => {
                match self.transfer_request(to, wanted.clone()) {
                    Ok(request) => out.push(Out::Send { to, id, request }),
                    Err(miss) => out.push(Out::CacheMiss(input.into(), miss)),
                }
            }
            In::Merge { id, records, source } => {
                // No replica stores records that are not credible, so dropping such a page loses
                // nothing.
                let before =
                    crate::planted!("copied-and-not-on-disk").then(|| self.changes.clone());
                let news = self.merge_page(now, &records, &source, out).unwrap_or(0);
                if let Some(before) = before {
                    self.changes = before;
                }
                out.push(Out::Merged { id, news });
            }
            In::Pulled { from, id, response } => {
                let state = self.pulled(now, from, response, out);
                out.push(Out::Pulled { id, state });
            }
            In::Forgotten(counts) => {
                self.suspect_forgotten(counts, out);
                self.report_suspects(out);
            }
            In::Outnumbered => {
                self.place.forget_retained();
                out.push(Out::Wants(self.place.wants()));
            }
            In::CaughtUp(counts) => {
                self.drop_outdated_batches();
                self.place.set_caught_up(counts);
                self.note_filled(now, out);
            }
            In::Joined(counts) => {
                self.place.set_joined(counts);
                self.note_filled(now, out);
            }
            In::Leads(counts) => self.place.set_leads(counts),
            In::Polled(fence) => self.end_poll(now, fence, out),
            In::RolledBack(fork) => self.follow_rollback(now, &fork, out),
            In::Undefined(names) => self.set_undefined_aside(&names, out),
            In::Uncompared(names) => self.set_uncompared_aside(&names, out),
            In::OldWire(is_spoken) => self.collector.note_old_member(is_spoken),
            In::Drop => self.drop_all(out),
        }
        self.review(now, out);
    }

    fn deadline(&self) -> Option<Instant> {
        let (collector, acceptor) = (self.collector.deadline(), self.acceptor.deadline());
        let checkpointer = self.checkpointer.ask.map(|(at, _)| at);
        earliest([collector, acceptor, checkpointer, self.listings_end_at, self.cuts.deadline()])
    }

    fn wake(&mut self, now: Now, out: &mut Outbox<Out>) {
        if self.listings_end_at.is_some_and(|at| at <= now.tick) {
            self.table.drop_idle_slots();
            self.listings_end_at = self.next_end_of_listings(now);
        }
        self.cuts.wake(now);
        self.acceptor.wake(now, out);
        self.wake_closing(now, out);
        self.wake_checkpointer(now, out);
        self.wake_collector(now, out);
        self.plan_fence(now);
    }
}

fn replaces(new: RecordRef<'_>, held: HeldRecord<'_>) -> bool {
    if crate::planted!("late-wins") {
        return true;
    }
    if crate::planted!("ties-by-arrival") {
        return new.freshness.version.stamp >= held.freshness.version.stamp;
    }
    new.freshness > held.freshness
}

#[cfg(test)]
mod tests;
