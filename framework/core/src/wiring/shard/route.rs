//! Routes messages between a shard's inner actors.

use crate::actor::{Actor, Now, Outbox, pop_and_rewind};
use crate::coordinator;
use crate::handoff::exchange;
use crate::handoff::incoming;
use crate::handoff::outgoing;
use crate::handoff::poll;
use crate::handoff::transfer::Kind;
use crate::id::{PartitionId, RequestId, Seat};
use crate::peer::{Request, Response};
use crate::rare::{Mark, reached};
use crate::reconfiguration::node_status::Report;
use crate::reconfiguration::witness::Verdict;
use crate::refusal::Refusal;
use crate::replica::{self, Origin, Room};
use crate::shard::message::ShardOut;
use crate::table::page_size::bytes_in;
use crate::wiring::shard::{Shard, Step};

impl Shard {
    /// Delivers messages between the inner actors until none are left.
    pub(super) fn run(&mut self, now: Now, out: &mut Outbox<ShardOut>) {
        if self.memory.are_shares_due() {
            self.review_shares(now);
        }
        self.evict_keys(now);
        loop {
            while let Some(step) = pop_and_rewind(&mut self.steps) {
                self.step(now, step, out);
            }
            self.coordinator.send_queries(now, &mut self.from_coordinator);
            self.route_coordinator(out);
            self.weigh_foreground();
            if self.steps.is_empty() {
                break;
            }
        }
        self.coordinator.end_turn();
        self.persistence.watch_loads(now, self.coordinator.settings().hedge_after_max);
    }

    fn step(&mut self, now: Now, step: Step, out: &mut Outbox<ShardOut>) {
        match step {
            Step::Coordinator(input) => self.tell_coordinator(now, input, out),
            Step::Queries(from, queries) => self.answer_queries(now, from, &queries, out),
            Step::Replica(
                _,
                replica::In::Request {
                    from: Origin::Peer(from),
                    id,
                    epoch,
                    request: Request::Change(ref request),
                },
            ) if self.vote_directly(now, (from, id, epoch), request, out) => {}
            Step::Replica(partition, input) => self.tell_replica(now, partition, input, out),
            Step::IncomingHandoff(input) => {
                self.incoming.handle(now, input, &mut self.from_incoming);
                self.route_incoming(out);
            }
            Step::Exchange(input) => {
                self.exchange.handle(now, input, &mut self.from_exchange);
                self.route_exchange();
            }
            Step::HintPoll(input) => {
                self.poll.handle(now, input, &mut self.from_poll);
                self.route_poll(out);
            }
            Step::OutgoingHandoff(input) => {
                self.outgoing.handle(now, input, &mut self.from_outgoing);
                self.route_outgoing();
            }
        }
    }

    #[inline(always)]
    pub(super) fn tell_coordinator(
        &mut self,
        now: Now,
        mut input: coordinator::In,
        out: &mut Outbox<ShardOut>,
    ) {
        if !self.short_cut(now, &mut input, out) {
            self.coordinator.handle(now, input, &mut self.from_coordinator);
        }
        self.route_coordinator(out);
    }

    pub(super) fn tell_replica(
        &mut self,
        now: Now,
        partition: PartitionId,
        input: replica::In,
        out: &mut Outbox<ShardOut>,
    ) {
        // Only the coordinator asks for a replica that another shard has got. No replica answers before the witnesses.
        let is_pending = self.persistence.trust().verdict == Verdict::Pending && is_request(&input);
        if !self.replicas.has(partition) || is_pending || self.persistence.is_stalled_for(&input) {
            return self.refuse(partition, &input, Refusal::NotReady, out);
        }
        if self.persistence.overruns_disk(now, &input) {
            reached(Mark::DiskBehind);
            return self.refuse(partition, &input, Refusal::Overloaded, out);
        }
        let pressure = self.memory.pressure(self.persistence.cached_bytes());
        if pressure.room < Room::Free || self.memory.full_groups().is_some() {
            self.coordinator.doubt_own();
        }
        // The copy that makes this node an owner waits until there is room.
        if pressure.room == Room::Full && self.is_fill(partition, &input) {
            return self.refuse(partition, &input, Refusal::OutOfMemory, out);
        }
        self.has_moved |= crate::planted!("arrival-unsaid", is_about_moves(&input), false);
        if let Some(store) = self.replicas.get_mut(partition) {
            store.set_pressure(pressure);
            store.set_full(self.memory.full_groups());
            let is_paused = self.ring.as_ref().is_some_and(|ring| ring.is_paused());
            let (was_pending, was_lagging) = (is_paused && store.is_pending(), store.is_lagging());
            store.handle(now, input, &mut self.from_replica);
            self.has_moved |= is_paused && was_pending != store.is_pending();
            self.has_moved |= was_lagging != store.is_lagging();
            self.note_replica(now, partition);
            self.route_replica(partition, out);
        }
    }

    /// Whether `input` is a page with more data for a replica that has not caught up.
    fn is_fill(&self, partition: PartitionId, input: &replica::In) -> bool {
        let store = self.replicas.get(partition);
        let (Some(store), replica::In::Merge { records, .. }) = (store, input) else {
            return false;
        };
        !store.has_caught_up() && store.would_grow(records)
    }

    /// Tells the handoffs when throttling for client load starts or ends. Parked commands do not
    /// count, since they may be waiting for the very data being transferred.
    fn weigh_foreground(&mut self) {
        let under_way = self.coordinator.inflight() - self.coordinator.parked();
        let is_busy = under_way > self.transfers.foreground_max;
        if is_busy != self.is_foreground_busy {
            self.is_foreground_busy = is_busy;
            self.steps.push_back(Step::IncomingHandoff(incoming::In::ForegroundBusy(is_busy)));
            self.steps.push_back(Step::OutgoingHandoff(outgoing::In::ForegroundBusy(is_busy)));
        }
    }

    /// A short cut leaves nothing to route.
    #[inline(always)]
    pub(super) fn route_coordinator(&mut self, out: &mut Outbox<ShardOut>) {
        if !self.from_coordinator.is_empty() {
            self.route_orders_of_coordinator(out);
        }
    }

    fn route_orders_of_coordinator(&mut self, out: &mut Outbox<ShardOut>) {
        while let Some(order) = self.from_coordinator.pop() {
            match order {
                coordinator::Out::Local { id, partition, request }
                    if !self.replicas.has(partition) =>
                {
                    self.send(self.seat, id, request, out);
                }
                coordinator::Out::Local { id, partition, request } => {
                    let (from, epoch) = (Origin::Here, self.layout_epoch(partition));
                    let input = replica::In::Request { from, id, epoch, request };
                    self.steps.push_back(Step::Replica(partition, input));
                }
                coordinator::Out::ExecuteAndReplicate {
                    id,
                    partition,
                    app,
                    command,
                    stamp,
                    n,
                    leader,
                } => {
                    let input =
                        replica::In::ExecuteAndReplicate { id, app, command, stamp, n, leader };
                    self.steps.push_back(Step::Replica(partition, input));
                }
                coordinator::Out::Task { id, partition, n, task } => {
                    self.steps
                        .push_back(Step::Replica(partition, replica::In::Task { id, n, task }));
                }
                coordinator::Out::Send { to, id, request } => self.send(to, id, request, out),
                coordinator::Out::Respond { to, id, response } => {
                    let epoch = self.epoch();
                    self.respond(to, id, epoch, response, out);
                }
                coordinator::Out::Missed { .. } if crate::planted!("missed-for-good") => {}
                // The partition has gone to another shard, and the exchange repairs it.
                coordinator::Out::Missed { partition, .. } if !self.replicas.has(partition) => {}
                coordinator::Out::Missed { partition, owner } if owner == self.seat => {
                    self.doubt_own(partition)
                }
                coordinator::Out::Missed { partition, owner } => {
                    self.steps.push_back(Step::OutgoingHandoff(outgoing::In::Missed {
                        asks_back: false,
                        partition,
                        owner,
                    }));
                }
                coordinator::Out::Panicked(panic) => out.push(ShardOut::AppPanicked(panic)),
                coordinator::Out::Reply { caller, result, .. } if caller.is_own() => {
                    let app = self.ticks.app_of(caller).and_then(|app| self.apps.get(app));
                    if let (Some(app), Err(failure)) = (app, result) {
                        out.push(ShardOut::TickFailed { app: app.name(), failure });
                    }
                }
                coordinator::Out::Reply { caller, result, hints } => {
                    out.push(ShardOut::Reply { caller, result, hints });
                }
            }
        }
    }

    pub(super) fn route_replica(&mut self, partition: PartitionId, out: &mut Outbox<ShardOut>) {
        while let Some(order) = self.from_replica.pop() {
            match order {
                replica::Out::Answer { to: Origin::Here, id, response } => {
                    let input = coordinator::In::Answer { from: self.seat, id, response };
                    match self.persistence.is_on() {
                        true => self.persistence.hold_answer(input),
                        false => self.steps.push_back(Step::Coordinator(input)),
                    }
                }
                replica::Out::Answer { to: Origin::Peer(to), id, response } => {
                    if id.is_background() && response == Response::Applied {
                        self.pass_repair_on(partition, to);
                    }
                    self.note_answer(partition, &response);
                    let layout_epoch = self.layout_epoch(partition);
                    self.respond(to, id, layout_epoch, response, out);
                }
                replica::Out::ExecutedAndReplicated { id, outcome } => {
                    let has_written = outcome.as_ref().is_ok_and(|it| !it.records.is_empty());
                    let shows_records = outcome.is_ok() && !has_written;
                    let input = coordinator::In::ExecutedAndReplicated { id, outcome };
                    match self.persistence.is_on() {
                        true if shows_records => self.persistence.hold_answer(input),
                        true if has_written => {
                            // The write is replicated at once. The local copy counts once
                            // persisted.
                            self.steps.push_back(Step::Coordinator(input));
                            let (from, response) = (self.seat, Response::Applied);
                            self.persistence.hold_answer(coordinator::In::Answer {
                                from,
                                id,
                                response,
                            });
                        }
                        true | false => self.steps.push_back(Step::Coordinator(input)),
                    }
                }
                replica::Out::TaskDone { id, result } => {
                    self.steps
                        .push_back(Step::Coordinator(coordinator::In::TaskDone { id, result }));
                }
                replica::Out::Announce { app, records } => {
                    out.push(ShardOut::Announce { app, records });
                }
                replica::Out::Unsettled { n } => {
                    self.steps
                        .push_back(Step::Coordinator(coordinator::In::Settle { partition, n }));
                }
                replica::Out::CopyAnew => {
                    self.steps.push_back(Step::IncomingHandoff(incoming::In::CopyAnew(partition)));
                }
                replica::Out::PeerIsRecovering { peer, node } => {
                    let input = incoming::In::PeerIsRecovering { peer, node, partition };
                    self.steps.push_back(Step::IncomingHandoff(input));
                }
                replica::Out::Send { to, id, request } => {
                    self.send_transfer_request(to, id, request, out)
                }
                replica::Out::Merged { id, news } => {
                    self.steps.push_back(Step::IncomingHandoff(incoming::In::Merged { id, news }));
                }
                replica::Out::Pulled { id, state } => {
                    self.steps.push_back(Step::Exchange(exchange::In::Settled { id, state }));
                }
                replica::Out::Hinted => {
                    self.has_moved |= !self.outgoing.hands_over(partition);
                    // Handoff must know of the hint before it next decides to drop the table.
                    self.steps.push_front(Step::OutgoingHandoff(outgoing::In::Hinted(partition)));
                }
                replica::Out::Poll(fence) => {
                    self.steps.push_back(Step::HintPoll(poll::In::Begin(partition, fence)));
                }
                replica::Out::WatermarksMoved => {
                    self.steps.push_back(Step::Exchange(exchange::In::WatermarksMoved(partition)));
                }
                replica::Out::CacheMiss(input, miss) => {
                    self.begin_load(partition, *input, miss, out)
                }
                replica::Out::Panicked(panic) => out.push(ShardOut::AppPanicked(panic)),
                replica::Out::RolledBack => out.push(ShardOut::RolledBack(partition)),
                replica::Out::Lost(loss) => out.push(ShardOut::Lost(partition, loss)),
                replica::Out::Suspect(counts) => {
                    let epoch = self.epoch();
                    out.push(ShardOut::Report(Report::Suspect { epoch, partition, counts }));
                }
                replica::Out::MissedDecision => self.doubt_own(partition),
                replica::Out::WantsPulls => {
                    self.steps.push_back(Step::Exchange(exchange::In::Wanted(partition)));
                }
                replica::Out::Wants(wants) => {
                    if self.persists_changes(partition) {
                        self.incoming.expect_owners();
                    }
                    let input = incoming::In::Wants { partition, wants };
                    self.steps.push_back(Step::IncomingHandoff(input));
                }
                replica::Out::Orphaned(is_orphaned) => {
                    let input = outgoing::In::Orphaned { partition, is_orphaned };
                    self.steps.push_back(Step::OutgoingHandoff(input));
                    // The handover replaces any comparison that an own miss has asked for.
                    if is_orphaned && self.own_misses.contains(&partition) {
                        self.doubt_own(partition);
                    }
                }
            }
        }
    }

    /// Updates the transfer state from a replica's response to a peer.
    fn note_answer(&mut self, partition: PartitionId, response: &Response) {
        if let Response::Copied { records, .. } = response {
            self.counters.records_out += records.len() as u64;
            self.counters.bytes_out += bytes_in(records);
        }
        if *response == Response::Refused(Refusal::Behind) {
            self.steps.push_back(Step::OutgoingHandoff(outgoing::In::Outdated(partition)));
        }
    }

    /// Sends a request for either handoff, and reports its contents to outgoing handoff.
    fn send_transfer_request(
        &mut self,
        to: Seat,
        id: RequestId,
        request: Request,
        out: &mut Outbox<ShardOut>,
    ) {
        match &request {
            Request::Compare { until, .. } => {
                let input = outgoing::In::Described { id, until: until.clone() };
                self.steps.push_back(Step::OutgoingHandoff(input));
            }
            Request::Apply { records, .. } => {
                let (bytes, records) = (bytes_in(records), records.len() as u64);
                self.steps.push_back(Step::OutgoingHandoff(outgoing::In::Given {
                    id,
                    records,
                    bytes,
                }));
            }
            Request::Execute(_)
            | Request::Fetch { .. }
            | Request::Copy { .. }
            | Request::Offer { .. }
            | Request::Summarize(_)
            | Request::Change(_)
            | Request::Query(_)
            | Request::Forward { .. }
            | Request::Cancel { .. }
            | Request::Probe => {}
        }
        self.send(to, id, request, out);
    }

    /// Counts a replica that recovered after a majority of the owners lost their records. Writes
    /// that only those owners acknowledged are lost.
    fn note_recovered(&mut self, partition: PartitionId) {
        let replica = self.replicas.get(partition);
        // A replica may recover again, for a smaller replica count.
        let Some(replica) = replica.filter(|it| !it.has_caught_up()) else {
            return;
        };
        if self.incoming.was_forgotten(partition) {
            let was_empty = self.persistence.was_empty(self.partitions(), partition);
            match replica.stats().is_empty() {
                // If an owner that never lost its records has none, the partition was empty.
                true if self.incoming.has_copied(partition) || was_empty => {}
                true => self.counters.found_empty += 1,
                false => self.counters.filled_by_few += 1,
            }
        }
    }

    pub(super) fn route_incoming(&mut self, out: &mut Outbox<ShardOut>) {
        while let Some(order) = self.from_incoming.pop() {
            let (partition, input) = match order {
                incoming::Out::Stranded(stranded) => {
                    out.push(ShardOut::Report(Report::Stranded(stranded)));
                    continue;
                }
                incoming::Out::Outnumbered(partition) => (partition, replica::In::Outnumbered),
                incoming::Out::Ask { to, id, partition, wanted } => {
                    (partition, replica::In::TransferRequest { to, id, wanted })
                }
                incoming::Out::Merge { partition, id, records, source } => {
                    (partition, replica::In::Merge { id, records, source })
                }
                incoming::Out::Done(partition, kind, counts) => (
                    partition,
                    match kind {
                        Kind::Recover => {
                            self.note_recovered(partition);
                            let forgotten = self.incoming.forgotten_among(partition, counts);
                            if !forgotten.is_none() {
                                let input = replica::In::Forgotten(forgotten);
                                self.steps.push_back(Step::Replica(partition, input));
                            }
                            replica::In::CaughtUp(counts)
                        }
                        Kind::Join => replica::In::Joined(counts),
                        Kind::Lead => replica::In::Leads(counts),
                        Kind::OutgoingHandoff | Kind::Repair => {
                            unreachable!("draining copies nothing")
                        }
                    },
                ),
            };
            self.steps.push_back(Step::Replica(partition, input));
        }
    }

    pub(super) fn route_outgoing(&mut self) {
        while let Some(order) = self.from_outgoing.pop() {
            match order {
                outgoing::Out::Ask { to, id, partition, wanted } => {
                    let input = replica::In::TransferRequest { to, id, wanted };
                    self.steps.push_back(Step::Replica(partition, input));
                }
                // No hint may be stored between the decision and the drop.
                outgoing::Out::Drop(partition) => {
                    self.steps.push_front(Step::Replica(partition, replica::In::Drop));
                }
            }
        }
    }
}

fn is_request(input: &replica::In) -> bool {
    use replica::In::{ExecuteAndReplicate, Request, Task, TransferRequest};
    matches!(
        input,
        Request { .. } | ExecuteAndReplicate { .. } | Task { .. } | TransferRequest { .. }
    )
}

/// Whether this input may change a replica's progress.
fn is_about_moves(input: &replica::In) -> bool {
    match input {
        replica::In::Ring(_)
        | replica::In::Forgotten(_)
        | replica::In::Outnumbered
        | replica::In::CaughtUp(_)
        | replica::In::Joined(_)
        | replica::In::RolledBack(_)
        | replica::In::Undefined(_)
        | replica::In::Uncompared(_)
        | replica::In::Drop => true,
        replica::In::Request { .. }
        | replica::In::ExecuteAndReplicate { .. }
        | replica::In::Task { .. }
        | replica::In::TransferRequest { .. }
        | replica::In::Merge { .. }
        | replica::In::Pulled { .. }
        | replica::In::Polled(_)
        | replica::In::OldWire(_)
        | replica::In::Leads(_) => false,
    }
}
