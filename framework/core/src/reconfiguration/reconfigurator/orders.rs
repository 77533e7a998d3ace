//! Handling of operators' orders.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::actor::{Now, Outbox};
use crate::change;
use crate::id::{CallerId, Epoch, NodeName, PartitionId, Seat, check_name};
use crate::reconfiguration::node_status::Wants;
use crate::reconfiguration::policy::{self, Change, Order, OrderRefused};
use crate::reconfiguration::reconfigurator::withdrawal::Withdrawal;
use crate::reconfiguration::reconfigurator::{Out, Reconfigurator};
use crate::ring::{FEATURE_LEVEL, Goal, Ring, RingError};

/// An operator waiting for a proposal to be decided.
#[derive(Debug)]
pub(super) struct Waiting {
    caller: CallerId,
    /// The ring that was proposed; `None` when any first one will do.
    fingerprint: Option<u64>,
    /// Its epoch.
    epoch: Epoch,
}

/// The ring that continues without lost members.
enum Recovery {
    /// Too few voters are left to decide it.
    Imposed(Arc<Ring>),
    /// The voters decide it as usual.
    Proposed(Arc<Ring>),
}

impl Reconfigurator {
    pub(super) fn order(
        &mut self,
        now: Now,
        caller: CallerId,
        order: Order,
        out: &mut Outbox<Out>,
    ) {
        let result = match order {
            _ if self.is_sidecar() => Err(OrderRefused::Sidecar),
            Order::Apply { epoch, change } => self.apply(now, epoch, &change).map(Arc::new),
            Order::Cancel => self.cancel(now).map(Arc::new),
            Order::SetAgreed { namespace, is_agreed } => {
                self.set_agreed(now, namespace, is_agreed).map(Arc::new)
            }
            Order::Define(order) => self.define(now, *order).map(Arc::new),
            Order::Repartition { epoch, partitions } => {
                self.repartition(now.wall, epoch, partitions).map(Arc::new)
            }
            Order::Leave => {
                let result = self.leave(now, out);
                return out.push(Out::Answer { caller, result });
            }
            Order::Recover { lost } if self.ring().is_none() => self.found_without(now, &lost),
            Order::Recover { lost } => match self.recover(now, &lost) {
                Ok(Recovery::Imposed(ring)) => {
                    self.impose(now, &ring, out);
                    return out.push(Out::Answer { caller, result: Ok(ring.epoch()) });
                }
                Ok(Recovery::Proposed(ring)) => Ok(ring),
                Err(refused) => Err(refused),
            },
        };
        self.propose_for(now, caller, result, out);
    }

    /// Goes on without the votes of `lost`, as an operator would order. If that is refused, the need is detected again.
    pub(super) fn recover_by_itself(&mut self, now: Now, lost: &[NodeName], out: &mut Outbox<Out>) {
        if let Ok(Recovery::Imposed(ring)) = self.recover(now, lost) {
            self.impose(now, &ring, out);
        }
    }

    fn impose(&mut self, now: Now, ring: &Arc<Ring>, out: &mut Outbox<Out>) {
        self.learn(now, ring, out);
        self.tell_everybody_ring(now, out);
    }

    pub(super) fn finalize(&mut self, now: Now, caller: CallerId, out: &mut Outbox<Out>) {
        let result = self.known_ring().and_then(|ring| match ring.is_finalized() {
            _ if self.is_sidecar() => Err(OrderRefused::Sidecar),
            true => Err(OrderRefused::Nothing),
            false if ring.is_paused() => Err(OrderRefused::Busy),
            false => self.check_wire(ring, FEATURE_LEVEL).map(|()| {
                let of_files = self.definitions.keys().filter(|_| ring.definitions().is_none());
                ring.finalize(now.wall).leaving_unagreed(self.of_apps(ring).chain(of_files)).into()
            }),
        });
        self.propose_for(now, caller, result, out);
    }

    pub(super) fn accept_suspects(
        &mut self,
        now: Now,
        caller: CallerId,
        seen: Epoch,
        out: &mut Outbox<Out>,
    ) {
        let result =
            self.planned_ring(Some(seen)).and_then(|ring| match ring.suspect_partitions() {
                _ if self.is_sidecar() => Err(OrderRefused::Sidecar),
                0 => Err(OrderRefused::Nothing),
                _ if ring.is_paused() => Err(OrderRefused::Busy),
                _ => Ok(ring.accept_suspects(now.wall).into()),
            });
        self.propose_for(now, caller, result, out);
    }

    fn propose_for(
        &mut self,
        now: Now,
        caller: CallerId,
        result: Result<Arc<Ring>, OrderRefused>,
        out: &mut Outbox<Out>,
    ) {
        match result {
            Err(refused) => out.push(Out::Answer { caller, result: Err(refused) }),
            Ok(ring) => {
                let fingerprint = self.ring().map(|_| ring.fingerprint());
                let epoch = ring.epoch();
                self.waiting.push(Waiting { caller, fingerprint, epoch });
                self.proposer.give_up();
                self.propose(now, ring, out);
            }
        }
    }

    /// Replies to orders whose ring was decided or can no longer be decided.
    pub(super) fn answer_orders(&mut self, ring: &Ring, out: &mut Outbox<Out>) {
        let found = ring.epoch();
        for Waiting { caller, fingerprint, epoch } in std::mem::take(&mut self.waiting) {
            let result = if fingerprint.is_none_or(|it| it == ring.fingerprint()) {
                Ok(found)
            } else {
                Err(OrderRefused::Outdated { planned: Epoch(epoch.0 - 1), found })
            };
            out.push(Out::Answer { caller, result });
        }
    }

    /// Fails the orders whose ring got too few votes.
    pub(super) fn give_up_orders(&mut self, out: &mut Outbox<Out>) {
        for Waiting { caller, .. } in std::mem::take(&mut self.waiting) {
            out.push(Out::Answer { caller, result: Err(OrderRefused::NotDecided) });
        }
    }

    pub(super) fn known_ring(&self) -> Result<&Arc<Ring>, OrderRefused> {
        self.ring().ok_or(OrderRefused::NoRing)
    }

    /// The ring, if it is the one that an order was `planned` for.
    pub(super) fn planned_ring(&self, planned: Option<Epoch>) -> Result<&Arc<Ring>, OrderRefused> {
        let ring = self.known_ring()?;
        match planned.filter(|planned| *planned != ring.epoch()) {
            Some(planned) => Err(OrderRefused::Outdated { planned, found: ring.epoch() }),
            None => Ok(ring),
        }
    }

    /// Checks that all members are known to speak `wire`.
    pub(super) fn check_wire(&self, ring: &Ring, wire: u32) -> Result<(), OrderRefused> {
        let old = self.known.with_wire_below(ring, wire);
        let members: Vec<_> = old.map(|it| it.name.clone()).collect();
        if !members.is_empty() {
            return Err(OrderRefused::OldWire { members, wire });
        }
        let away = ring.members().iter().filter(|it| self.known.present(it.seat()).is_none());
        let members: Vec<_> = away.map(|it| it.name.clone()).collect();
        if members.is_empty() { Ok(()) } else { Err(OrderRefused::Unreachable { members }) }
    }

    fn apply(
        &self,
        now: Now,
        planned: Option<Epoch>,
        change: &Change,
    ) -> Result<Ring, OrderRefused> {
        let ring = self.planned_ring(planned)?;
        let target = policy::ordered(ring, &self.known, &self.late(), change)?;
        let is_nothing_new =
            target.is_empty() && change.weights.is_empty() && change.zones.is_empty();
        let next = ring.begin(now.wall, target.members)?;
        // A cancelled weight change leaves its weights in the ring.
        match is_nothing_new && !next.is_moving() {
            true if ring.is_held() => Ok(ring.hold(now.wall, false)),
            true => Err(OrderRefused::Nothing),
            false => Ok(next),
        }
    }

    fn cancel(&self, now: Now) -> Result<Ring, OrderRefused> {
        let ring = self.known_ring()?;
        match ring.goal() {
            Some(_) => Ok(ring.give_up(now.wall)),
            None if ring.is_moving() => Ok(ring.cancel(now.wall)),
            None => Err(OrderRefused::Idle),
        }
    }

    fn set_agreed(&self, now: Now, name: String, is_agreed: bool) -> Result<Ring, OrderRefused> {
        let ring = self.known_ring()?;
        check_name(&name)?;
        if matches!(ring.goal(), Some(Goal::Namespace { name: altered, .. }) if *altered == name) {
            return Err(OrderRefused::Busy);
        }
        let definition = ring.definitions().and_then(|all| all.get(&name));
        if !is_agreed && definition.is_some_and(|it| it.is_logged()) {
            return Err(OrderRefused::Logged);
        }
        let mut agreed = ring.agreed().clone();
        if !if is_agreed { agreed.insert(name.clone()) } else { agreed.remove(&name) } {
            return Err(OrderRefused::Nothing);
        }
        if !is_agreed {
            self.check_collections(ring)?;
        }
        // Once a namespace is agreed, no older node is let in.
        if ring.agreed().is_empty() && !ring.has_shape() {
            self.check_wire(ring, change::WIRE_MIN)?;
        }
        Ok(ring.agree_on(now.wall, agreed).leaving_unagreed([&name].into_iter()))
    }

    /// The namespaces that this node's apps would found as agreed, and that need no definition in `ring`.
    fn of_apps(&self, ring: &Ring) -> impl Iterator<Item = &String> {
        let takes_configured = ring.definitions().is_none();
        let is_own =
            move |name: &&String| takes_configured || !self.definitions.contains_key(*name);
        self.agreed.iter().filter(is_own).filter(|name| check_name(name).is_ok())
    }

    /// Those of them whose consistency nobody has chosen yet.
    fn unchosen(&self, ring: &Ring) -> impl Iterator<Item = &String> {
        self.of_apps(ring).filter(|name| ring.is_unchosen(name))
    }

    /// The namespaces of this member's apps that the cluster was not founded with, and that `ring` still lacks.
    pub(crate) fn added(&self, ring: &Ring) -> impl Iterator<Item = &String> {
        let (is_member, is_first) =
            (ring.member(self.seat).is_some(), ring.awaits(&self.definitions));
        let defined = self.definitions.keys().filter(move |_| is_first);
        self.unchosen(ring).chain(defined).filter(move |_| is_member)
    }

    /// The agreed namespaces of the next ring, if any are [added](Self::added).
    pub(super) fn with_new_apps(&self, ring: &Ring) -> Option<BTreeSet<String>> {
        self.added(ring).next()?;
        Some(self.unchosen(ring).chain(ring.agreed()).cloned().collect())
    }

    /// The ring with those `agreed` namespaces. If it has the first definitions too, no node goes by its own file.
    pub(super) fn add_apps(&self, now: Now, ring: &Ring, agreed: BTreeSet<String>) -> Ring {
        match ring.awaits(&self.definitions) {
            true => ring.adopting(now.wall, &self.definitions, agreed),
            false => ring.agree_on(now.wall, agreed),
        }
    }

    fn leave(&mut self, now: Now, out: &mut Outbox<Out>) -> Result<Epoch, OrderRefused> {
        let seat = self.seat;
        if let Some(ring) = self.ring() {
            let is_other_owner = |it: &crate::ring::Member| it.weight > 0 && it.seat() != seat;
            if !ring.members().iter().any(is_other_owner) {
                return Err(RingError::NoOwners.into());
            }
            if ring.member(seat).is_none() && self.known.own().wants == Wants::Stay {
                self.withdrawal = Some(Withdrawal::lasting(now.tick + self.settings.patience));
            }
        }
        self.is_leaving = true;
        self.refresh(now, out);
        Ok(self.epoch())
    }

    /// The replica counts of the agreed namespaces of `ring`.
    fn agreed_counts(&self, ring: &Ring) -> BTreeSet<u8> {
        let defined = ring.definitions().unwrap_or(&self.definitions);
        let of = |name| defined.get(name).map_or(self.declared_counts.clone(), |it| [it.n].into());
        ring.agreed().iter().flat_map(of).collect()
    }

    fn recover(&mut self, now: Now, lost: &[NodeName]) -> Result<Recovery, OrderRefused> {
        let ring = Arc::clone(self.known_ring()?);
        if let Some(witness) = self.witness_with_another_ring() {
            return Err(OrderRefused::Outdated { planned: ring.epoch(), found: witness.epoch });
        }
        let mut seats: Vec<Seat> = Vec::new();
        for name in lost {
            let member = ring.member(name.seat());
            let member = member.ok_or_else(|| OrderRefused::NotAMember { name: name.clone() })?;
            let present = self.known.present(name.seat());
            if present.is_some_and(|it| it.member.vote == member.vote) {
                return Err(OrderRefused::NotLost { name: name.clone() });
            }
            seats.push(name.seat());
        }
        // A node that is back without its data stays an owner, and recovers.
        let gone: Vec<_> =
            seats.iter().copied().filter(|it| self.known.present(*it).is_none()).collect();
        let away = self.known.unreachable(ring.members().iter().map(|it| it.seat()));
        let stranded =
            policy::stranded_without(&ring, &self.known, &gone, self.agreed_counts(&ring));
        let defined = ring.definitions().unwrap_or(&self.definitions).values();
        let counts = defined.map(|it| it.n).chain(self.declared_counts.iter().copied());
        let given_up = policy::outnumbered(&ring, &seats, counts.collect());
        let voters = ring.voters();
        let left = voters.iter().filter(|seat| !seats.contains(seat)).count();
        if crate::planted!("recovers-without-need", left * 2 > voters.len(), false) {
            if policy::can_evict(&ring, &gone)
                && !policy::starves_without(&ring, &self.known, &gone)
            {
                return Err(OrderRefused::NotNeeded);
            }
            self.check_movers(&ring, lost)?;
            let next = ring.without(now.wall, &gone, &away)?;
            return Ok(Recovery::Proposed(self.conclude(next, &stranded, &given_up)));
        }
        self.check_movers(&ring, lost)?;
        let doubted = policy::may_have_lapsed(&ring, &seats, &away);
        let ring = match left {
            // No voter remains, so the members that have returned become the voters.
            0 => {
                let back = |seat: &Seat| self.known.present(*seat).map(|it| it.member.clone());
                let back: Vec<_> = seats.iter().filter_map(back).collect();
                seats.retain(|seat| !back.iter().any(|it| it.seat() == *seat));
                Arc::new(ring.replace(now.wall, &back))
            }
            _ => ring,
        };
        // A ring needs a member, but no lost node has returned and this node is not a member.
        if ring.members().iter().all(|member| seats.contains(&member.seat())) {
            return Err(OrderRefused::NotAMember { name: self.known.own().member.name.clone() });
        }
        let all_stay = crate::planted!("the-lost-go-on-voting", gone.is_empty(), true);
        let ring = if all_stay { ring } else { ring.without(now.wall, &gone, &away)?.into() };
        let vote = self.known.own().member.vote;
        let next = ring.recover(now.wall, &seats, self.seat).imposed_by(vote);
        let next = next.with_more_lapsed(&doubted);
        Ok(Recovery::Imposed(self.conclude(next, &stranded, &given_up)))
    }

    /// Checks that each [missing mover](policy::missing_movers) is among the `lost`.
    fn check_movers(&self, ring: &Ring, lost: &[NodeName]) -> Result<(), OrderRefused> {
        let mut members = policy::missing_movers(ring, &self.known);
        members.retain(|it| !lost.contains(it));
        if members.is_empty() { Ok(()) } else { Err(OrderRefused::Unreachable { members }) }
    }

    /// The `ring` of a recovery, with its generations and what it gives up.
    fn conclude(
        &mut self,
        ring: Ring,
        stranded: &[PartitionId],
        given_up: &[PartitionId],
    ) -> Arc<Ring> {
        let ring = Arc::new(ring.renewed(stranded, &[]).giving_up(given_up));
        self.giving_up = (!ring.is_finalized()).then(|| (Arc::clone(&ring), given_up.len()));
        ring
    }
}
