//! A change goes to the primary's proposer as a [brief](Brief), and gets an `Op` only if anything but its reply follows.
//!
//! The messages are those of `change.rs` and `relay.rs`, and so is all that happens once the `Op` is built. That `Op` is the
//! one that the command would have had from its start: the view is still the same, since a new one first has all built.

use bytes::Bytes;

use crate::actor::{Now, Outbox};
use crate::app::Kind;
use crate::change::{BULKY_BYTES, Command, Relayed};
use crate::coordinator::begin::lay_out;
use crate::coordinator::direct::Urgency;
use crate::coordinator::op::{Op, Stage, refused};
use crate::coordinator::proposers::{self, Needs, Waiting};
use crate::coordinator::steady::Settled;
use crate::coordinator::steady::briefs::Brief;
use crate::coordinator::{Ask, Client, Coordinator, Direct, Out, finish};
use crate::id::{Epoch, RequestId, Seat};
use crate::peer::Request;
use crate::record::Version;
use crate::replica::{SoleChange, SoleDecision};

impl Coordinator {
    /// Begins a write, if it is a change that the primary can be given at once. Returns whether it did.
    #[inline]
    pub(super) fn begin_brief(
        &mut self,
        now: Now,
        (client, ask, relayed): (Client, &mut Ask, Option<&Relayed>),
        direct: &mut impl Direct,
        out: &mut Outbox<Out>,
    ) -> bool {
        let is_change = match ask.plan.kind {
            Kind::Change => true,
            Kind::Write | Kind::Clocked | Kind::Primary => ask.namespace.is_some(),
            Kind::Read | Kind::Led => false,
        };
        let Some(settled) = is_change.then(|| self.settled(ask)).flatten() else { return false };
        let is_own = matches!(client, Client::Caller(_));
        if settled.owners == 1
            && is_own
            && self.decide_alone(now, client, ask, settled, direct, out)
        {
            return true;
        }
        // Only the node that the client asked gives a ticket.
        let Some(proposer) = (is_own || relayed.is_some())
            .then(|| self.proposer_of_brief(now, client, ask, settled))
            .flatten()
            .filter(|_| direct.takes_changes())
        else {
            return false;
        };
        let relayed = relayed.copied().unwrap_or_else(|| self.draw_ticket(settled.register.0));
        let command = ask.command.clone();
        let kept = Ask { command: std::mem::take(&mut ask.command), ..*ask };
        let brief = Brief { client, ask: kept, relayed, began_at: now.tick, proposer };
        let id = self.briefs.add(brief, self.proposers.patience.least);
        if !is_own {
            self.clients.insert(client, id);
        }
        if proposer != self.seat {
            self.relay_brief(now, (proposer, settled.epoch, id), (ask, command), relayed, direct);
            return true;
        }
        let is_plain = matches!(ask.plan.kind, Kind::Write | Kind::Clocked);
        let command = Command { app: ask.app, bytes: command, is_mixed: false, is_plain };
        let waiting = Waiting {
            id,
            deadline: now.tick + ask.timeout,
            change: relayed.ticket.map(|ticket| (ticket, command)),
            has_caller: !matches!(client, Client::Caller(it) if it.is_own()),
            needs: Needs::Reply { has_queries: self.has_queries(ask) },
        };
        let from_proposers = &mut self.from_proposers;
        self.proposers.submit(now, settled.register, waiting, Some(direct), from_proposers);
        self.follow_proposers(now, direct, out);
        true
    }

    /// The primary, if `relay.rs` would choose it too, and has nothing to note about this change.
    #[inline]
    fn proposer_of_brief(
        &mut self,
        now: Now,
        client: Client,
        ask: &Ask,
        Settled { register: (partition, _), owners, .. }: Settled,
    ) -> Option<Seat> {
        let primary = self.view.ring.as_ref()?.primary(partition, owners);
        let is_fit = match client {
            Client::Caller(_) if primary == self.seat => true,
            Client::Caller(_) => {
                (ask.command.len() as u64) < BULKY_BYTES
                    && self.is_alive(primary)
                    && self.contacts.will_ask(now, primary)
            }
            Client::Peer(..) => primary == self.seat && !self.is_under_way(client),
        };
        (is_fit && self.hosts(partition) && self.apps.get(ask.app).is_some()).then_some(primary)
    }

    #[inline]
    fn relay_brief(
        &mut self,
        now: Now,
        (to, epoch, id): (Seat, Epoch, RequestId),
        (&Ask { app, key, plan, namespace, timeout, .. }, command): (&Ask, Bytes),
        relayed: Relayed,
        direct: &mut impl Direct,
    ) {
        self.counters.forwarded += 1;
        let request = Request::Forward {
            app,
            key,
            plan,
            command,
            timeout_ms: u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX),
            until: self.view.health.tick_there(to, now.tick + timeout),
            stamp: None,
            namespace,
            change: Some(Box::new(Relayed { detours: Relayed::DETOURS_MAX, ..relayed })),
        };
        direct.send((to, Urgency::Now), (epoch, id), request);
    }

    /// Takes an acceptance, if the request `id` was a proposal. Returns whether it did.
    #[inline]
    pub(super) fn accepted(
        &mut self,
        now: Now,
        (from, id): (Seat, RequestId),
        direct: &mut impl Direct,
        out: &mut Outbox<Out>,
    ) -> bool {
        let Some(register) = self.proposers.register_of_round(id) else {
            let is_confirmation = self.unconfirmed.confirm_change(id, from);
            if is_confirmation {
                self.contacts.hear(now, from, || false);
            }
            return is_confirmation;
        };
        if !direct.takes_changes() {
            return false;
        }
        self.contacts.hear(now, from, || true);
        self.proposers.accepted(now, register, from, direct, &mut self.from_proposers);
        self.follow_proposers(now, direct, out);
        true
    }

    /// Passes on the proposer's reply, if the request `id` was a brief. Returns whether it did.
    #[inline]
    pub(super) fn replied(
        &mut self,
        now: Now,
        (from, id): (Seat, RequestId),
        reply: &mut Bytes,
        direct: &mut impl Direct,
    ) -> bool {
        let is_its = |brief: &Brief| brief.proposer == from;
        let Some(client) =
            self.briefs.get(id).is_some_and(is_its).then(|| self.end_brief(id)).flatten()
        else {
            return false;
        };
        self.contacts.hear(now, from, || true);
        direct.reply(client, std::mem::take(reply));
        true
    }

    /// As [`Coordinator::route_proposers`], but it answers the briefs directly.
    #[inline]
    fn follow_proposers(&mut self, now: Now, direct: &mut impl Direct, out: &mut Outbox<Out>) {
        while let Some(order) = self.from_proposers.pop() {
            match order {
                proposers::Out::Replied { id, reply } => match self.end_brief(id) {
                    Some(client) => direct.reply(client, reply),
                    None => self.follow_proposer(now, proposers::Out::Replied { id, reply }, out),
                },
                order => self.follow_proposer(now, order, out),
            }
        }
    }

    /// Forgets a brief that has got its reply, and returns its client.
    #[inline]
    pub(in crate::coordinator) fn end_brief(&mut self, id: RequestId) -> Option<Client> {
        let Brief { client, relayed, .. } = self.briefs.remove(id)?;
        match client {
            Client::Caller(_) => relayed.ticket.into_iter().for_each(|it| self.tickets.close(it)),
            Client::Peer(..) => _ = self.clients.remove(&client),
        }
        Some(client)
    }

    /// Builds the `Op` of the command `id`, if that is a brief.
    #[inline]
    pub(in crate::coordinator) fn build_op(&mut self, id: RequestId) {
        if let Some(brief) = self.briefs.remove(id) {
            self.build_op_of(id, brief);
        }
    }

    /// Builds the `Op` of each brief.
    pub(in crate::coordinator) fn build_ops(&mut self) {
        let ids: Vec<_> = self.briefs.iter().map(|(id, _)| id).collect();
        ids.into_iter().for_each(|id| self.build_op(id));
    }

    /// Builds those whose timers may be due.
    pub(in crate::coordinator) fn build_due_ops(&mut self, now: Now) {
        let due = self.briefs.due(now.tick, self.proposers.patience.least);
        let due = crate::planted!("brief-is-never-due", due, Vec::new());
        due.into_iter().for_each(|id| self.build_op(id));
    }

    #[cold]
    fn build_op_of(&mut self, id: RequestId, brief: Brief) {
        let Brief { client, ask, relayed, began_at, proposer } = brief;
        let ring = self.view.ring.as_deref().expect("a brief begins under a ring");
        let mut op = Op::new(began_at, client, ask, ring);
        op.change = Some(relayed.into());
        lay_out(&mut op, ring).expect("a majority of the owners is possible");
        match proposer == self.seat {
            true => op.enter(Stage::Propose),
            false => self.await_relay(began_at, (op.primary, Relayed::DETOURS_MAX), &mut op),
        }
        self.untimed.push(id);
        self.keep(id, op);
    }

    /// Has a write decided at once, if this node is its only owner and the proposer is idle. Returns whether it has ended.
    #[inline]
    fn decide_alone(
        &mut self,
        now: Now,
        client: Client,
        ask: &Ask,
        Settled { register: register @ (partition, n), epoch, .. }: Settled,
        direct: &mut impl Direct,
        out: &mut Outbox<Out>,
    ) -> bool {
        let Some(term) = self.proposers.idle_term(register) else { return false };
        let (previous, stamp) = term.next(now.wall);
        let (version, app) = (Version { epoch, stamp, node: self.node }, ask.app);
        let change = SoleChange { n, previous, version, app, command: &ask.command };
        match direct.decide_alone(now, partition, change) {
            Some(Ok(SoleDecision { reply, latest, has_writes })) => {
                term.decide_alone(latest);
                self.counters.batches += u64::from(has_writes);
                direct.reply(client, reply);
            }
            Some(Err(refusal)) => finish(client, Err(refused(refusal, partition, app)), 0, out),
            None => return false,
        }
        true
    }
}
