//! The short cuts of a settled ring: a read runs as a [query](crate::change::Query), and a sole owner decides a change in one
//! call. Such a command gets an `Op` only if something goes wrong.

use std::time::Duration;

use smallvec::SmallVec;

use crate::actor::{Instant, Now, Outbox};
use crate::app::{Kind, Plan, Reconcile};
use crate::change::{Ballot, Query, QueryAnswer, QueryAnswers, QueryResult, Slot};
use crate::coordinator::op::refused;
use crate::coordinator::proposers::RegisterId;
use crate::coordinator::queries::{COMMAND_BYTES_MAX, List, Pending, Progress};
use crate::coordinator::{Ask, Client, Coordinator, Handed, In, Out, finish};
use crate::id::{Epoch, PartitionId, RequestId, Seat};
use crate::peer::{Request, Response};
use crate::rare::{Mark, switched_on};
use crate::record::Version;
use crate::refusal::Refusal;
use crate::replica::{SoleChange, SoleDecision};
use crate::ring::Ring;
use crate::table::page_size::PAGE_BYTES_MAX;

/// The replicas of the coordinator's own shard. A short cut calls them, and sends them no message.
pub(crate) trait OwnReplicas {
    /// The ballot that the acceptor of a register has promised.
    fn promised(&self, register: (PartitionId, u8)) -> Option<Ballot>;

    /// See [`ReplicaStore::query`](crate::replica::ReplicaStore::query).
    fn query(&mut self, now: Now, query: &Query, decided: Option<Slot>) -> QueryAnswer;

    /// See [`ReplicaStore::decide_alone`](crate::replica::ReplicaStore::decide_alone).
    fn decide_alone(
        &mut self,
        now: Now,
        partition: PartitionId,
        change: SoleChange<'_>,
    ) -> Option<Result<SoleDecision, Refusal>>;
}

/// A register whose partition does not move.
#[derive(Clone, Copy)]
struct Settled {
    register: RegisterId,
    epoch: Epoch,
    owners: u8,
}

impl Coordinator {
    /// Handles `input` if it is a command that can take a short cut, or an answer to one. Returns whether it did.
    #[inline]
    pub(crate) fn short_cut(
        &mut self,
        now: Now,
        input: &mut In,
        own: &mut impl OwnReplicas,
        out: &mut Outbox<Out>,
    ) -> bool {
        let (client, ask, relayed) = match input {
            In::Ask { caller, ask } => (Client::Caller(*caller), ask, &mut None),
            In::Forwarded { from, id, ask, change, .. } => (Client::Peer(*from, *id), ask, change),
            In::Answer { from, id, response: Response::Queried(answers) } => {
                let answers =
                    QueryAnswers { answers: std::mem::take(&mut answers.answers), ..*answers };
                self.queried(now, (*from, *id), answers, own, out);
                return true;
            }
            _ => return false,
        };
        if ask.plan.writes() && !ask.plan.is_query() {
            return matches!(client, Client::Caller(_))
                && self.decide_alone(now, client, ask, own, out);
        }
        // Without a ticket, it waits for an empty batch.
        if relayed.as_ref().is_some_and(|it| it.ticket.is_none()) {
            return false;
        }
        let Some(settled) = self.settled(ask).filter(|_| self.may_be_query(ask)) else {
            return false;
        };
        let Settled { register, epoch, owners } = settled;
        let Some(proposer) = self.proposer_to_query(now, settled, ask.plan, own) else {
            return false;
        };
        let progress = if proposer == self.seat {
            let ((partition, n), command) = (register, std::mem::take(&mut ask.command));
            let query = Query { partition, n, epoch, command: Some((ask.app, command)) };
            let answer = own.query(now, &query, self.proposers.decided(register));
            ask.command = query.command.map(|(_, command)| command).unwrap_or_default();
            match answer {
                QueryAnswer::Ran(ran)
                    if crate::planted!("query-is-not-confirmed", owners == 1, true) =>
                {
                    finish(client, Ok(ran.reply), 0, out);
                    return true;
                }
                QueryAnswer::Ran(ran) => Progress::Ran(proposer, ran),
                QueryAnswer::Declined | QueryAnswer::Promised(_) => return false,
            }
        } else if matches!(client, Client::Caller(_)) || !ask.plan.writes() {
            Progress::Asked
        } else {
            // The sender has chosen this node to propose.
            return false;
        };
        let (deadline, relayed) = (now.tick + ask.timeout, relayed.take());
        let ask = Ask { command: std::mem::take(&mut ask.command), ..*ask };
        let query = Pending { client, ask, relayed, deadline, register, epoch, progress };
        match query.progress {
            Progress::Asked => self.queries.add(query, &[proposer], self.shards),
            _ => self.advance(now, query, own, out),
        }
        true
    }

    /// The register of a command that needs a majority of it and no more, if all is as usual. A command with a namespace
    /// has one only where all writes are changes.
    #[inline]
    fn settled(&self, ask: &Ask) -> Option<Settled> {
        let ring = self.view.ring.as_deref().filter(|_| self.takes_short_cuts)?;
        let (partition, n) = (ring.partition(ask.key), ring.register(ask.plan.n));
        let owners = u8::try_from(ring.owners(partition, n.min(ring.replicas())).len()).ok()?;
        let is_usual = ask.plan.need.of(owners) == owners / 2 + 1
            && ask
                .namespace
                .is_none_or(|it| ring.is_agreed(it) && ask.defined_at == ring.defined_at())
            && ring.targets(partition, n.min(ring.target_replicas())).is_none()
            && !ask.timeout.is_zero()
            && self.has_room_for(ask);
        is_usual.then(|| Settled {
            register: (partition, n),
            epoch: ring.layout_epoch(partition),
            owners,
        })
    }

    /// Notes whether the view allows short cuts.
    pub(super) fn review_short_cuts(&mut self) {
        let is_calm = |ring: &Ring| ring.is_finalized() && !ring.is_paused() && !ring.is_altering();
        let health = &self.view.health;
        let is_alone = |ring: &Ring| ring.owners(PartitionId(0), ring.replicas()).len() == 1;
        self.is_alone = self.view.ring.as_deref().is_some_and(is_alone);
        // After a switch to `agreed`, a failed plain write may be on one owner. Only a read of a majority repairs that.
        self.takes_short_cuts = self.view.ring.as_deref().is_some_and(is_calm)
            && health.options().takes_short_cuts
            && health.trust().doubts.uncompared.is_empty()
            && health.added().is_empty()
            && !health.has_old_wire();
        self.proposers.takes_short_cuts = self.takes_short_cuts;
    }

    #[inline]
    fn may_be_query(&self, ask: &Ask) -> bool {
        // The owners of a cache must all learn what is read.
        let is_of_changes = |namespace| !self.cached_namespaces.contains(&namespace);
        let is_plain_read =
            ask.plan.reconcile == Reconcile::Freshest && ask.namespace.is_some_and(is_of_changes);
        (is_plain_read || ask.plan.is_query())
            && ask.command.len() < COMMAND_BYTES_MAX
            && self.querying_apps.contains(&ask.app)
            && !switched_on(Mark::SpareReadAtOnce)
    }

    /// The owner whose ballot the local acceptor has promised, if it is worth a query.
    #[inline]
    fn proposer_to_query(
        &self,
        now: Now,
        Settled { register, epoch, owners }: Settled,
        plan: Plan,
        own: &impl OwnReplicas,
    ) -> Option<Seat> {
        let ballot = own.promised(register).filter(|ballot| ballot.epoch() == epoch)?;
        let seats = self.owners_of(register);
        let proposer = *seats.get(ballot.position())?;
        // Among more than three owners, another node's query takes a round trip more than a read of a majority.
        let is_near = proposer == self.seat
            || (owners <= 3 || plan.writes())
                && seats.contains(&self.seat)
                && self.is_alive(proposer);
        (is_near && !self.queries.rests(now.tick, register)).then_some(proposer)
    }

    #[inline]
    fn owners_of(&self, (partition, n): RegisterId) -> &[Seat] {
        let ring = self.view.ring.as_deref().expect("a query begins under a ring");
        ring.owners(partition, n.min(ring.replicas()))
    }

    /// Takes the next step of a query that is in no list.
    fn advance(
        &mut self,
        now: Now,
        mut query: Pending,
        own: &mut impl OwnReplicas,
        out: &mut Outbox<Out>,
    ) {
        let ran = match std::mem::replace(&mut query.progress, Progress::Failed) {
            Progress::Confirming(ran) => ran,
            Progress::Ran(proposer, ran) => {
                match self.confirmers(now, &query, (proposer, &ran), own) {
                    Some(seats) if seats.is_empty() => ran,
                    Some(seats) => {
                        query.progress = Progress::Confirming(ran);
                        return self.queries.add(query, &seats, self.shards);
                    }
                    None => return self.fall_back(now, query, None, out),
                }
            }
            Progress::Asked | Progress::Failed => return self.fall_back(now, query, None, out),
            Progress::Abandoned => return,
        };
        self.queries.note_success(query.register);
        finish(query.client, Ok(ran.reply), 0, out);
    }

    /// The peers that must confirm what `proposer` has found, besides the local acceptor. `None` if that does not.
    fn confirmers(
        &self,
        now: Now,
        query: &Pending,
        (proposer, ran): (Seat, &QueryResult),
        own: &mut impl OwnReplicas,
    ) -> Option<SmallVec<[Seat; 2]>> {
        let Pending { register: (partition, n), epoch, .. } = *query;
        if proposer != self.seat {
            let answer = own.query(now, &Query { partition, n, epoch, command: None }, None);
            ran.is_confirmed_by(&answer, now.wall).then_some(())?;
        }
        let owners = self.owners_of(query.register);
        let mut seats = SmallVec::new();
        for _ in 1 + usize::from(proposer != self.seat)..=owners.len() / 2 {
            let is_counted = |index: u8| {
                let seat = owners[usize::from(index)];
                seat == proposer || seat == self.seat || seats.contains(&seat)
            };
            let next = self.fastest(owners, is_counted, |_| true)?;
            seats.push(owners[usize::from(next)]);
        }
        Some(seats)
    }

    /// Starts a query again as an ordinary command. `silent` is the owner that it has waited for in vain, and since when.
    #[cold]
    fn fall_back(
        &mut self,
        now: Now,
        query: Pending,
        silent: Option<(Seat, Instant)>,
        out: &mut Outbox<Out>,
    ) {
        let Pending { client, mut ask, relayed, deadline, register, .. } = query;
        self.queries.note_failure(now.tick, register);
        ask.timeout = deadline.since(now.tick);
        // A copy of a forwarded command may have come meanwhile, and will be answered.
        self.end_turn();
        if !self.clients.contains_key(&client) {
            self.take(
                now,
                client,
                ask,
                Handed { stamp: None, change: relayed.map(|it| *it), silent },
                out,
            );
            self.route_proposers(now, out);
        }
    }

    /// Sends the queries of this turn.
    #[inline]
    pub(crate) fn send_queries(&mut self, now: Now, out: &mut Outbox<Out>) {
        while let Some(mut list) = self.queries.next_unsent() {
            (list.id, list.sent_at) = (self.ids.draw(), now.tick);
            list.due_at = list.due_at.min(now.tick + self.patience_for(&list));
            for (to, _) in &list.to {
                let request = Request::Query(list.queries.iter().map(Pending::to_query).collect());
                out.push(Out::Send { to: *to, id: list.id, request });
            }
            self.queries.note_sent(list);
        }
    }

    /// How long the answers to `list` may take: no longer than a change waits for its proposer. A plain read does not wait
    /// much longer than other owners would take.
    fn patience_for(&self, list: &List) -> Duration {
        let owners = self.owners_of(list.queries[0].register);
        let usual = list.to.iter().map(|(seat, _)| self.late_after(*seat)).max();
        let mut patience = usual.unwrap_or_default().min(self.hedge_among(owners, 4) / 2);
        if !list.has_only_changes {
            let others = owners.iter().filter(|seat| **seat != self.seat && self.is_alive(**seat));
            let mut others: SmallVec<[_; 4]> = others.map(|seat| self.late_after(*seat)).collect();
            others.sort_unstable();
            patience =
                others.get(owners.len() / 2 - 1).map_or(patience, |it| patience.min(*it * 2));
        }
        patience.max(self.settings.hedge_after_min)
    }

    fn queried(
        &mut self,
        now: Now,
        (from, id): (Seat, RequestId),
        answers: QueryAnswers,
        own: &mut impl OwnReplicas,
        out: &mut Outbox<Out>,
    ) {
        let Some(sent_at) = self.queries.awaiting(id, from).map(|list| list.sent_at) else {
            return;
        };
        self.sample(from, now.tick.since(sent_at));
        for query in self.queries.hear((from, id), answers).into_iter().flat_map(|it| it.queries) {
            self.advance(now, query, own, out);
        }
    }

    /// Gives up the lists that wait for `seat`: all, or that of the request `id`.
    pub(super) fn lose_queries(
        &mut self,
        now: Now,
        (seat, id): (Seat, Option<RequestId>),
        out: &mut Outbox<Out>,
    ) {
        while let Some(list) = self.queries.take_lost(seat, id) {
            self.give_up(now, list, out);
        }
    }

    /// Gives up the lists that are late.
    pub(super) fn wake_queries(&mut self, now: Now, out: &mut Outbox<Out>) {
        while let Some(list) = self.queries.take_due(now.tick) {
            list.to.iter().for_each(|(seat, _)| self.sample(*seat, now.tick.since(list.sent_at)));
            self.counters.hedged_reads += list.queries.len() as u64;
            self.give_up(now, list, out);
        }
    }

    fn give_up(&mut self, now: Now, list: List, out: &mut Outbox<Out>) {
        let awaited =
            list.queries.into_iter().filter(|it| !matches!(it.progress, Progress::Abandoned));
        let silent = list.to.first().map(|(seat, _)| (*seat, list.sent_at));
        awaited.for_each(|query| self.fall_back(now, query, silent, out));
    }

    /// Answers a peer's queries. Replies that would make the response larger than a page are declined.
    pub(crate) fn answer_queries(
        &self,
        now: Now,
        queries: &[Query],
        own: &mut impl OwnReplicas,
    ) -> QueryAnswers {
        let mut bytes = 0;
        let answer = |query: &Query| {
            if !self.takes_short_cuts || bytes > PAGE_BYTES_MAX {
                return QueryAnswer::Declined;
            }
            let register = (query.partition, query.n);
            let decided = query.command.as_ref().and_then(|_| self.proposers.decided(register));
            let answer = own.query(now, query, decided);
            if let QueryAnswer::Ran(ran) = &answer {
                bytes += ran.reply.len();
            }
            if bytes > PAGE_BYTES_MAX { QueryAnswer::Declined } else { answer }
        };
        let answers = queries.iter().map(answer).collect();
        QueryAnswers { answers, wall: now.wall, shards: self.shards }
    }

    /// Has a write decided at once, if this node is its only owner and the proposer is idle. Returns whether it has ended.
    #[inline]
    fn decide_alone(
        &mut self,
        now: Now,
        client: Client,
        ask: &Ask,
        own: &mut impl OwnReplicas,
        out: &mut Outbox<Out>,
    ) -> bool {
        let is_change = match ask.plan.kind {
            Kind::Change => true,
            Kind::Write | Kind::Clocked | Kind::Primary => ask.namespace.is_some(),
            Kind::Read | Kind::Led => false,
        };
        let settled =
            if is_change && (self.is_alone || ask.plan.n == 1) { self.settled(ask) } else { None };
        let Some(Settled { register: register @ (partition, n), epoch, owners: 1 }) = settled
        else {
            return false;
        };
        let Some(term) = self.proposers.idle_term(register) else { return false };
        let (previous, stamp) = term.next(now.wall);
        let (version, app) = (Version { epoch, stamp, node: self.node }, ask.app);
        let change = SoleChange { n, previous, version, app, command: &ask.command };
        let Some(result) = own.decide_alone(now, partition, change) else { return false };
        let result = result.map(|SoleDecision { reply, latest, has_writes }| {
            term.decide_alone(latest);
            self.counters.batches += u64::from(has_writes);
            reply
        });
        finish(client, result.map_err(|refusal| refused(refusal, partition, app)), 0, out);
        true
    }
}
