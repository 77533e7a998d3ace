//! Founding a cluster: when it is safe, which nodes block it, and how an operator declares a node
//! gone.
//!
//! A node without a ring cannot be sure that none exists: it may have lost its state, and the nodes
//! that have the ring may be unreachable. So it founds a cluster only after discovery has settled,
//! and only with a majority of the discovered nodes. A lone node also waits, so that the members of
//! any cluster it belonged to have time to connect to it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crate::actor::{Instant, Now, Outbox};
use crate::id::{ClusterId, Epoch, NodeName};
use crate::reconfiguration::node_status::Wants;
use crate::reconfiguration::policy::{OrderRefused, Stuck};
use crate::reconfiguration::reconfigurator::{Out, Reconfigurator};
use crate::ring::{
    Blueprint, FEATURE_LEVEL, LOG_WIRE_MIN, Member, Ring, RingError, SHAPE_WIRE_MIN, Strategy,
};

/// How long to wait for a minority of discovered nodes that do not respond, before founding a
/// cluster without them. They may have a ring.
const PATIENCE: Duration = Duration::from_secs(5);

impl Reconfigurator {
    /// The founding members, if a cluster may be founded now.
    pub(super) fn founders(&self) -> Option<Vec<Member>> {
        let founders = self.enough_founders()?;
        let waited = self.watched_at.since(self.settled_at?);
        let silent = self.silent_peers().count();
        let is_too_soon = silent > 0 && waited < PATIENCE;
        let is_outnumbered = silent >= founders.len();
        let is_left_alone = founders.len() > 1 || waited >= self.settings.alone_for;
        (!is_too_soon && !is_outnumbered && is_left_alone).then_some(founders)
    }

    /// The next time at which founding may become possible without any other event.
    pub(super) fn founding_at(&self) -> Option<Instant> {
        let settled_at = self.settled_at.filter(|_| self.ring().is_none())?;
        let moments = [PATIENCE, self.settings.alone_for].map(|span| settled_at + span);
        moments.into_iter().filter(|at| *at > self.watched_at).min()
    }

    /// All reachable nodes, sorted by name, if none has a ring.
    fn without_ring(&self) -> Option<Vec<Member>> {
        let own = self.known.own();
        let peers = || self.known.present_peers();
        if own.wants == Wants::Leave || peers().any(|peer| peer.epoch != Epoch::NONE) {
            return None;
        }
        let mut founders: Vec<_> = peers().map(|peer| peer.member.clone()).collect();
        founders.push(own.member.clone());
        founders.sort_by(|a, b| a.name.cmp(&b.name));
        Some(founders)
    }

    fn enough_founders(&self) -> Option<Vec<Member>> {
        let are_enough = self.known.present_peers().count() + 1 >= self.settings.bootstrap_expect;
        if are_enough { self.without_ring() } else { None }
    }

    /// The discovered nodes that do not respond.
    fn silent_peers(&self) -> impl Iterator<Item = &NodeName> {
        let named = self.discovered.iter();
        named.filter(|(seat, _)| self.known.present(**seat).is_none()).map(|(_, name)| name)
    }

    /// The members of the adopted first ring that have not responded and are unreachable.
    fn silent_founders(&self) -> impl Iterator<Item = &Member> {
        let adopted = self.adopted.iter();
        let silent =
            adopted.flat_map(|(ring, seats)| seats.iter().filter_map(|it| ring.member(*it)));
        silent.filter(|member| self.known.present(member.seat()).is_none())
    }

    pub(super) fn first_ring(&self, now: Now, founders: &[Member]) -> Result<Ring, RingError> {
        let placement = self.ring.placement.as_ref();
        let blueprint = Blueprint {
            epoch: Epoch::NONE.next(),
            strategy: placement.map_or(self.ring.strategy, |_| Strategy::Custom),
            partitions: self.ring.partitions,
            replicas: self.ring.replicas,
            members: founders.to_vec(),
        };
        // Others may consider an earlier proposal possibly decided, so each gets its own cluster
        // id.
        let wish = self.proposer.attempts().wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let ring =
            Ring::found_by(placement, ClusterId(self.founding.0 ^ wish), now.wall, blueprint)?;
        let may_agree = self.known.with_old_wire(&ring).next().is_none();
        let may_define = self.known.with_wire_below(&ring, SHAPE_WIRE_MIN).next().is_none();
        let ring = if may_agree { ring.founded_with(self.agreed.clone()) } else { ring };
        let defines = may_define && !self.definitions.is_empty();
        let may_log = self.known.with_wire_below(&ring, LOG_WIRE_MIN).next().is_none();
        let configured =
            if may_log { self.definitions.clone() } else { ring.adopted(&self.definitions) };
        let ring = if defines { ring.founded_as(&configured) } else { ring };
        let has_level = self.known.with_wire_below(&ring, FEATURE_LEVEL).next().is_none();
        Ok(if has_level { ring.finalized() } else { ring })
    }

    /// Retries or gives up after an attempt times out. Records which members of an adopted first
    /// ring did not respond.
    pub(super) fn propose_again(&mut self, now: Now, out: &mut Outbox<Out>) {
        let is_over = self.proposer.due().is_some_and(|due| due <= now.tick);
        if let Some((ring, silent)) = self.proposer.adopted().filter(|_| is_over) {
            self.adopted = Some((Arc::clone(ring), silent));
        }
        let was_busy = self.proposer.is_busy();
        if let Some(word) = self.proposer.wake(now) {
            self.say_to_voters(now, &word, out);
        }
        if was_busy && !self.proposer.is_busy() {
            self.give_up_orders(out);
        }
    }

    /// Why this node or its cluster cannot make progress; `None` if this node sees no obstacle.
    #[must_use]
    pub fn stuck(&self) -> Option<Stuck> {
        if self.settings.is_sidecar {
            return None;
        }
        if let Some(ring) = self.ring() {
            // A node that has just started has no links yet.
            if ring.members().iter().any(|member| self.strangers.may_come(member.seat())) {
                return None;
            }
            if let Some(witness) = self.witness_with_another_ring() {
                return Some(Stuck::of_fork(witness));
            }
            if let Some(rival) = self.unrefuted_rival() {
                return Some(Stuck::of_rival(rival));
            }
            return Stuck::of(ring, &self.known)
                .or_else(|| Stuck::of_copies(ring, &self.known))
                .or_else(|| self.endless_move(ring))
                .or_else(|| self.vain_wish(ring));
        }
        let silent: Vec<_> = self.silent_founders().map(|member| member.name.clone()).collect();
        if !silent.is_empty() {
            return Some(Stuck::Founding { silent });
        }
        let waited = self.watched_at.since(self.settled_at?);
        let there = self.without_ring()?;
        let (founders, expected) = (there.len(), self.settings.bootstrap_expect);
        let mut silent: Vec<_> = self.silent_peers().cloned().collect();
        silent.sort_unstable();
        if founders < expected {
            let there = there.into_iter().map(|member| member.name).collect();
            return Some(Stuck::Awaited { there, expected, silent });
        }
        let is_outnumbered = silent.len() >= founders && waited >= PATIENCE;
        is_outnumbered.then_some(Stuck::Outnumbered { founders, silent })
    }

    /// The ring to propose when the nodes that block the founding are permanently gone. If they may
    /// have decided an accepted ring, that ring is proposed as if they had accepted it too. All its
    /// other members must still agree.
    pub(super) fn found_without(
        &mut self,
        now: Now,
        lost: &[NodeName],
    ) -> Result<Arc<Ring>, OrderRefused> {
        let (silent, mut more) = match self.stuck() {
            Some(Stuck::Founding { silent } | Stuck::Outnumbered { silent, .. }) => (silent, 0),
            Some(Stuck::Awaited { there, expected, silent }) => {
                let more = expected.saturating_sub(there.len() + silent.len());
                (silent, more)
            }
            Some(
                Stuck::Refused { .. }
                | Stuck::Voters { .. }
                | Stuck::Copies { .. }
                | Stuck::Move { .. }
                | Stuck::Change { .. },
            )
            | None => return Err(OrderRefused::NoRing),
        };
        for name in BTreeSet::from_iter(lost) {
            if self.known.present(name.seat()).is_some() {
                return Err(OrderRefused::NotLost { name: name.clone() });
            }
            if !silent.contains(name) {
                // The lost node may be one that discovery does not list.
                let left = more.checked_sub(1);
                more = left.ok_or_else(|| OrderRefused::NotAMember { name: name.clone() })?;
            }
        }
        let silent: Vec<_> = silent.into_iter().filter(|name| !lost.contains(name)).collect();
        if !silent.is_empty() || more > 0 {
            return Err(OrderRefused::Awaited { silent, more });
        }
        let gone: Vec<_> = self.silent_founders().map(|it| (it.seat(), it.vote)).collect();
        let Some((ring, _)) = self.adopted.as_ref().filter(|_| !gone.is_empty()) else {
            let founders = self.without_ring().ok_or(OrderRefused::NoRing)?;
            return Ok(Arc::new(self.first_ring(now, &founders)?));
        };
        self.gone.extend(gone);
        Ok(Arc::clone(ring))
    }
}
