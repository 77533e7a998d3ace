//! A read runs as a [query](crate::change::Query), and gets an `Op` only if that fails.

use std::time::Duration;

use smallvec::SmallVec;

use crate::actor::{Instant, Now, Outbox};
use crate::app::{Plan, Reconcile};
use crate::change::{Query, QueryAnswer, QueryAnswers, QueryResult, Relayed};
use crate::coordinator::proposers::RegisterId;
use crate::coordinator::queries::{COMMAND_BYTES_MAX, List, Pending, Progress};
use crate::coordinator::steady::Settled;
use crate::coordinator::{Ask, Client, Coordinator, Direct, Handed, Out};
use crate::id::{RequestId, Seat};
use crate::peer::Request;
use crate::rare::{Mark, switched_on};
use crate::table::page_size::PAGE_BYTES_MAX;

impl Coordinator {
    /// Begins a command that cannot write as a query, if it may be one. Returns whether it did.
    #[inline]
    pub(super) fn begin_query(
        &mut self,
        now: Now,
        (client, ask, relayed): (Client, &mut Ask, &mut Option<Box<Relayed>>),
        direct: &mut impl Direct,
        out: &mut Outbox<Out>,
    ) -> bool {
        let Some(settled) = self.settled(ask).filter(|_| self.may_be_query(ask)) else {
            return false;
        };
        let Settled { register, epoch, owners } = settled;
        let Some(proposer) = self.proposer_to_query(now, settled, ask.plan, direct) else {
            return false;
        };
        let progress = if proposer == self.seat {
            let ((partition, n), command) = (register, std::mem::take(&mut ask.command));
            let query = Query { partition, n, epoch, command: Some((ask.app, command)) };
            let answer = direct.query(now, &query, self.proposers.decided(register));
            ask.command = query.command.map(|(_, command)| command).unwrap_or_default();
            match answer {
                QueryAnswer::Ran(ran)
                    if crate::planted!("query-is-not-confirmed", owners == 1, true) =>
                {
                    direct.reply(client, ran.reply);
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
        let mut query = Pending { client, ask, relayed, deadline, register, epoch, progress };
        match query.progress {
            Progress::Asked => self.queries.add(query, &[proposer], self.shards),
            _ => self.advance(now, &mut query, direct, out),
        }
        true
    }

    #[inline]
    fn may_be_query(&self, ask: &Ask) -> bool {
        let may_be = match ask.plan.is_query() {
            true => self.querying_apps.contains(&ask.app),
            false => {
                ask.plan.reconcile == Reconcile::Freshest
                    && ask.namespace.is_some()
                    && self.has_queries(ask)
            }
        };
        may_be && ask.command.len() < COMMAND_BYTES_MAX && !switched_on(Mark::SpareReadAtOnce)
    }

    /// Whether all reads in the namespace of `ask` may be queries. The owners of a cache must all learn what is read.
    #[inline]
    pub(super) fn has_queries(&self, ask: &Ask) -> bool {
        self.querying_apps.contains(&ask.app)
            && ask.namespace.is_none_or(|it| !self.cached_namespaces.contains(&it))
    }

    /// The owner whose ballot the local acceptor has promised, if it is worth a query.
    #[inline]
    fn proposer_to_query(
        &self,
        now: Now,
        Settled { register, epoch, owners }: Settled,
        plan: Plan,
        direct: &impl Direct,
    ) -> Option<Seat> {
        let ballot = direct.promised(register).filter(|ballot| ballot.epoch() == epoch)?;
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

    /// Takes the next step of a query that is in no list. What is left of it is of no use.
    #[inline]
    fn advance(
        &mut self,
        now: Now,
        query: &mut Pending,
        direct: &mut impl Direct,
        out: &mut Outbox<Out>,
    ) {
        let ran = match std::mem::replace(&mut query.progress, Progress::Failed) {
            Progress::Confirming(ran) => ran,
            Progress::Ran(proposer, ran) => {
                match self.confirmers(now, query, (proposer, &ran), direct) {
                    Some(seats) if seats.is_empty() => ran,
                    Some(seats) => {
                        let query = query.go_on(Progress::Confirming(ran));
                        return self.queries.add(query, &seats, self.shards);
                    }
                    None => return self.fall_back(now, query.go_on(Progress::Failed), None, out),
                }
            }
            Progress::Asked | Progress::Failed => {
                return self.fall_back(now, query.go_on(Progress::Failed), None, out);
            }
            Progress::Abandoned => return,
        };
        self.queries.note_success(query.register);
        direct.reply(query.client, ran.reply);
    }

    /// The peers that must confirm what `proposer` has found, besides the local acceptor. `None` if that does not.
    fn confirmers(
        &self,
        now: Now,
        query: &Pending,
        (proposer, ran): (Seat, &QueryResult),
        direct: &mut impl Direct,
    ) -> Option<SmallVec<[Seat; 2]>> {
        let Pending { register: (partition, n), epoch, .. } = *query;
        if proposer != self.seat {
            let answer = direct.query(now, &Query { partition, n, epoch, command: None }, None);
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
        if !self.is_under_way(client) {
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

    pub(super) fn queried(
        &mut self,
        now: Now,
        (from, id): (Seat, RequestId),
        answers: QueryAnswers,
        direct: &mut impl Direct,
        out: &mut Outbox<Out>,
    ) {
        let Some(sent_at) = self.queries.awaiting(id, from).map(|list| list.sent_at) else {
            return;
        };
        self.sample(from, now.tick.since(sent_at));
        if let Some(mut list) = self.queries.hear((from, id), answers) {
            list.queries.iter_mut().for_each(|query| self.advance(now, query, direct, out));
            self.queries.recycle(list);
        }
    }

    /// Gives up the lists that wait for `seat`: all, or that of the request `id`.
    pub(in crate::coordinator) fn lose_queries(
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
    pub(in crate::coordinator) fn wake_queries(&mut self, now: Now, out: &mut Outbox<Out>) {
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
        direct: &mut impl Direct,
    ) -> QueryAnswers {
        let mut bytes = 0;
        let answer = |query: &Query| {
            if !self.takes_short_cuts || bytes > PAGE_BYTES_MAX {
                return QueryAnswer::Declined;
            }
            let register = (query.partition, query.n);
            let decided = query.command.as_ref().and_then(|_| self.proposers.decided(register));
            let answer = direct.query(now, query, decided);
            if let QueryAnswer::Ran(ran) = &answer {
                bytes += ran.reply.len();
            }
            if bytes > PAGE_BYTES_MAX { QueryAnswer::Declined } else { answer }
        };
        let answers = queries.iter().map(answer).collect();
        QueryAnswers { answers, wall: now.wall, shards: self.shards }
    }
}
