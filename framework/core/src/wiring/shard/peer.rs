//! A shard's messages to and from peers, and their epochs.

use std::time::Duration;

use crate::actor::{Now, Outbox};
use crate::coordinator::{self, Abandon, Ask};
use crate::handoff::exchange;
use crate::handoff::incoming;
use crate::handoff::outgoing;
use crate::handoff::poll;
use crate::id::{Epoch, PartitionId, RequestId, Seat};
use crate::peer::{Body, Message, Request, Response};
use crate::rare::{Mark, reached, switched_on};
use crate::reconfiguration::node_status::Report;
use crate::refusal::Refusal;
use crate::replica::{self, Origin};
use crate::shard::message::ShardOut;
use crate::wiring::shard::{Shard, Step};

/// The maximum timeout of a forwarded command, whatever its sender requests.
const FORWARD_TIMEOUT_MAX: Duration = Duration::from_secs(60);

impl Shard {
    #[inline(always)]
    pub(super) fn peer(
        &mut self,
        now: Now,
        from: Seat,
        message: Message,
        out: &mut Outbox<ShardOut>,
    ) {
        match message.body {
            Body::Request { id, request: Request::Change(ref request) }
                if self.steps_at_once()
                    && self.vote_directly(now, (from, id, message.epoch), request, out) => {}
            Body::Request { id, request } => {
                self.request(now, from, id, message.epoch, request, out);
            }
            // Its request was sent before the peer was excluded, and times out.
            Body::Response { .. } if self.excludes(from) => {}
            Body::Response { id, response } => {
                if let Response::Refused(Refusal::WrongEpoch | Refusal::Behind) = response {
                    out.push(ShardOut::Report(Report::OtherRing(from)));
                }
                match id.is_background() {
                    true => self.take_response(from, id, response),
                    false => self.for_coordinator(
                        now,
                        coordinator::In::Answer { from, id, response },
                        out,
                    ),
                }
            }
            Body::Leaving
            | Body::Testimony(_)
            | Body::Cast { .. }
            | Body::NodeStatus(_)
            | Body::Ring(_)
            | Body::Paxos(_) => {}
        }
    }

    #[inline]
    fn take_response(&mut self, from: Seat, id: RequestId, response: Response) {
        self.steps.push_back(if !id.is_background() {
            Step::Coordinator(coordinator::In::Answer { from, id, response })
        } else if self.exchange.awaits(id) {
            Step::Exchange(exchange::In::Answer { from, id, response })
        } else if self.poll.awaits(id) {
            Step::HintPoll(poll::In::Answer { from, id, response })
        } else if self.outgoing.awaits(id) {
            Step::OutgoingHandoff(outgoing::In::Answer { from, id, response })
        } else {
            Step::IncomingHandoff(incoming::In::Answer { from, id, response })
        });
    }

    /// Whether one of the two disks may have been [put back](crate::reconfiguration::witness), for all that is known.
    #[inline]
    fn excludes(&self, peer: Seat) -> bool {
        self.persistence.trust().excludes(peer) && peer != self.seat
    }

    fn request(
        &mut self,
        now: Now,
        from: Seat,
        id: RequestId,
        epoch: Epoch,
        request: Request,
        out: &mut Outbox<ShardOut>,
    ) {
        let partition = request.partition(|key| self.partitions().of(key));
        let Some(partition) = partition.filter(|partition| self.replicas.has(*partition)) else {
            let refusal = Response::Refused(self.refusal_without_replica(partition, epoch));
            return self.respond(from, id, self.epoch(), refusal, out);
        };
        if self.excludes(from) && !matches!(request, Request::Cancel { .. }) {
            let refusal = Response::Refused(Refusal::NotReady);
            return self.respond(from, id, self.layout_epoch(partition), refusal, out);
        }
        if begins_a_page(&request) && self.is_too_busy_for(now, partition, from) {
            reached(Mark::SourceBusy);
            self.counters.refused_busy += 1;
            let layout_epoch = self.layout_epoch(partition);
            return self.respond(
                from,
                id,
                layout_epoch,
                Response::Refused(Refusal::Overloaded),
                out,
            );
        }
        match request {
            Request::Forward {
                app,
                key,
                plan,
                command,
                timeout_ms,
                until,
                stamp,
                namespace,
                change,
            } => {
                let until = crate::planted!("begun-too-late", until, None);
                let left = until.map_or(Duration::MAX, |until| until.since(now.tick));
                let may_begin = if left.is_zero() {
                    reached(Mark::ForwardLate);
                    Err(Refusal::Overloaded)
                } else {
                    self.check(partition, epoch)
                };
                if let Err(refusal) = may_begin {
                    let layout_epoch = self.layout_epoch(partition);
                    return self.respond(from, id, layout_epoch, Response::Refused(refusal), out);
                }
                let timeout = Duration::from_millis(timeout_ms.into());
                let timeout = timeout.min(left).min(FORWARD_TIMEOUT_MAX);
                // The sender has this layout, and so the same definitions.
                let defined_at = self.defined_at;
                let ask = Ask { app, key, plan, namespace, defined_at, command, timeout };
                let input = coordinator::In::Forwarded { from, id, ask, stamp, change };
                self.for_coordinator(now, input, out);
            }
            Request::Query(queries) if self.steps_at_once() => {
                self.answer_queries(now, (from, id), &queries, out);
            }
            Request::Query(queries) => self.steps.push_back(Step::Queries((from, id), queries)),
            Request::Cancel { .. } => {
                // The cancellation applies even if the sender has another ring.
                if self.check(partition, epoch).is_err() {
                    out.push(ShardOut::Report(Report::OtherRing(from)));
                }
                let whose = Abandon::Peer(from, id);
                self.steps.push_back(Step::Coordinator(coordinator::In::Abandon(whose)));
            }
            Request::Execute(_)
            | Request::Apply { .. }
            | Request::Fetch { .. }
            | Request::Copy { .. }
            | Request::Compare { .. }
            | Request::Offer { .. }
            | Request::Summarize(_)
            | Request::Change(_)
            | Request::Probe => {
                if let Request::Compare { asks_back: true, .. } = request {
                    self.look_back(partition, from);
                }
                if matches!(&request, Request::Summarize(it) if it.asks_back) {
                    let input = exchange::In::AskedBack { partition, owner: from };
                    self.steps.push_back(Step::Exchange(input));
                }
                let from = Origin::Peer(from);
                let input = replica::In::Request { from, id, epoch, request };
                self.steps.push_back(Step::Replica(partition, input));
            }
        }
    }

    /// The refusal of a request under the layout of `epoch` for a partition that this shard lacks. Either
    /// side may have other partitions, or this node routed the request while it got new ones.
    fn refusal_without_replica(&self, partition: Option<PartitionId>, epoch: Epoch) -> Refusal {
        let since = self.ring.as_ref().map_or(Epoch::NONE, |ring| ring.partitioning().since);
        match partition {
            _ if epoch > self.epoch() => Refusal::Behind,
            _ if epoch < since => Refusal::WrongEpoch,
            Some(it) if since != Epoch::NONE && u32::from(it.0) < self.partitions().count() => {
                Refusal::NotReady
            }
            Some(_) | None => Refusal::NotOwner,
        }
    }

    /// Whether a request by `peer` for data of `partition` must yield to client commands. A primary
    /// is always served, since clients wait for it. Other requests are served one per interval.
    fn is_too_busy_for(&mut self, now: Now, partition: PartitionId, peer: Seat) -> bool {
        let is_primary = self.ring.as_ref().is_some_and(|ring| ring.is_a_primary(partition, peer));
        if is_primary {
            return false;
        }
        if !self.is_foreground_busy {
            let is_former = self.ring.as_ref().is_some_and(|it| !it.has_replica(partition, peer));
            return switched_on(Mark::SourceThoughtBusy)
                || is_former && switched_on(Mark::HandoverPutOff);
        }
        let is_open = self.window.is_open(now.tick);
        if is_open {
            self.window.pass(now.tick);
        }
        !is_open
    }

    /// Whether a request with the layout epoch `epoch` may run here.
    fn check(&self, partition: PartitionId, epoch: Epoch) -> Result<(), Refusal> {
        let layout_epoch = self.layout_epoch(partition);
        if layout_epoch == Epoch::NONE {
            return Err(Refusal::NotReady);
        }
        Refusal::between(epoch, layout_epoch).map_or(Ok(()), Err)
    }

    /// The ring's epoch; `Epoch::NONE` before the first ring.
    pub(super) fn epoch(&self) -> Epoch {
        self.ring.as_ref().map_or(Epoch::NONE, |ring| ring.epoch())
    }

    /// The layout epoch of `partition`; `Epoch::NONE` before the first ring.
    pub(super) fn layout_epoch(&self, partition: PartitionId) -> Epoch {
        self.ring.as_ref().map_or(Epoch::NONE, |ring| ring.layout_epoch(partition))
    }

    pub(super) fn respond(
        &self,
        to: Seat,
        id: RequestId,
        epoch: Epoch,
        response: Response,
        out: &mut Outbox<ShardOut>,
    ) {
        if let Response::Refused(Refusal::WrongEpoch | Refusal::Behind) = response {
            out.push(ShardOut::Report(Report::OtherRing(to)));
        }
        let message = Message { epoch, body: Body::Response { id, response } };
        out.push(ShardOut::Send { to, message });
    }

    pub(super) fn send(
        &mut self,
        to: Seat,
        id: RequestId,
        request: Request,
        out: &mut Outbox<ShardOut>,
    ) {
        if self.excludes(to) && !matches!(request, Request::Cancel { .. }) {
            return self.take_response(to, id, Response::Refused(Refusal::NotReady));
        }
        let partition = request.partition(|key| self.partitions().of(key));
        let epoch = partition.map_or(self.epoch(), |partition| self.layout_epoch(partition));
        let message = Message { epoch, body: Body::Request { id, request } };
        out.push(ShardOut::Send { to, message });
    }
}

/// Whether the request starts a page transfer. An offer only continues a comparison.
fn begins_a_page(request: &Request) -> bool {
    match request {
        Request::Copy { .. } | Request::Compare { .. } => true,
        Request::Execute(_)
        | Request::Apply { .. }
        | Request::Fetch { .. }
        | Request::Offer { .. }
        | Request::Summarize(_)
        | Request::Change(_)
        | Request::Query(_)
        | Request::Forward { .. }
        | Request::Cancel { .. }
        | Request::Probe => false,
    }
}
