//! What the reconfigurator does by itself about members that are down, and what it refrains from.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::actor::{Instant, Now};
use crate::id::{NodeName, Seat};
use crate::options::Options;
use crate::reconfiguration::policy::{self, Change, HeldBack, OrderRefused, Stuck, Target};
use crate::reconfiguration::reconfigurator::{Reconfigurator, STATUS_PAUSE};
use crate::ring::{Member, Ring, Tenure};

/// How long a member that joins or has a data directory may be down before a new node takes its place. A restart takes less.
const REPLACED_AFTER: Duration = Duration::from_secs(5);

/// Whether a change that is due would do harm. Finding that out places all partitions, which is too slow for each input.
#[derive(Debug)]
pub(super) struct Review {
    target: Target,
    held_back: Option<HeldBack>,
    until: Instant,
}

impl Reconfigurator {
    pub(crate) fn options(&self) -> &Options {
        &self.options
    }

    /// The change of members that is due and not made, in words, and why.
    #[must_use]
    pub fn held_back(&self) -> Option<(String, HeldBack)> {
        let (ring, Review { target, held_back, .. }) = self.ring().zip(self.review.as_ref())?;
        let why = held_back.clone()?;
        let names = |members: &[Member], seats: &[Seat]| {
            let named = members.iter().filter(|it| seats.contains(&it.seat()));
            Vec::from_iter(named.map(|it| it.name.as_str())).join(" and ")
        };
        let what = match target.evicted.is_empty() {
            true => format!("the join of {}", names(&target.members, &target.joins)),
            false => format!("the eviction of {}", names(ring.members(), &target.evicted)),
        };
        Some((what, why))
    }

    /// The first node that would have no room after an operator's `change` and all pending ones.
    ///
    /// # Errors
    /// [`OrderRefused`] when the change cannot be made.
    pub fn misfit(&self, change: &Change) -> Result<Option<HeldBack>, OrderRefused> {
        let ring = self.known_ring()?;
        let target = policy::ordered(ring, &self.known, &self.late(), change)?;
        Ok(policy::misfit(ring, &self.known, &target.members)
            .filter(|_| self.options.housekeeping.holds_back))
    }

    /// If this member were to leave: how many owners each record would lack, among the reachable nodes that stay or join, and
    /// the first of those that would have no room.
    #[must_use]
    pub fn without_itself(&self) -> Option<(usize, Option<HeldBack>)> {
        let ring = self.ring().filter(|ring| ring.member(self.seat).is_some())?;
        let mut members = policy::target(ring, &self.known, &self.late()).members;
        // Those that wait for the end of a move will join too.
        let mut waiting = self.known.waiting(ring);
        waiting.retain(|it| !members.contains(it));
        members.extend(waiting);
        members.retain(|it| it.seat() != self.seat);
        let owners = members.iter().filter(|it| it.weight > 0 && self.known.is_there(it.seat()));
        let misfit = policy::misfit(ring, &self.known, &members);
        let lacking = usize::from(ring.replicas_min()).saturating_sub(owners.count());
        Some((lacking, misfit.filter(|_| self.options.housekeeping.holds_back)))
    }

    pub(super) fn holds_back(&self, ring: &Ring, target: &Target) -> Option<HeldBack> {
        self.options
            .housekeeping
            .holds_back
            .then(|| policy::held_back(ring, &self.known, target))?
    }

    /// Whether the change to `target` does no harm. The `last` review stands until new sizes may have come.
    pub(super) fn allows(
        &mut self,
        now: Now,
        ring: &Ring,
        target: &Target,
        last: Option<Review>,
    ) -> bool {
        let review =
            last.filter(|it| it.target == *target && now.tick < it.until).unwrap_or_else(|| {
                Review {
                    target: target.clone(),
                    held_back: self.holds_back(ring, target),
                    until: now.tick + STATUS_PAUSE,
                }
            });
        self.review.insert(review).held_back.is_none()
    }

    /// How long the member on `seat` may be down if its place is wanted, or it is deleted; `None` if neither is so.
    pub(super) fn replaced_after(&self, seat: Seat) -> Option<Duration> {
        let ring = self.ring().filter(|_| self.options.housekeeping.replaces_at_once)?;
        let is_ephemeral = self.known.status(seat).is_some_and(|it| it.is_ephemeral);
        let owns = |it: &Member| it.weight > 0 && it.tenure != Tenure::Leaving;
        let down = self.down_since.keys().filter(|it| ring.member(**it).is_some_and(owns)).count();
        let is_replaced =
            self.known.waiting(ring).iter().filter(|it| owns(it)).count() >= down.max(1);
        // Two new nodes that few voters reach would take each other's place at each round trip.
        let is_joining = ring.member(seat).is_some_and(|it| it.tenure == Tenure::Joining);
        let is_gone = is_ephemeral && (is_replaced && !is_joining || self.deleted.contains(&seat));
        if is_gone { Some(Duration::ZERO) } else { is_replaced.then_some(REPLACED_AFTER) }
    }

    /// The members that are to [lapse](Ring::is_lapsed), if any.
    pub(super) fn lapsing(&self, ring: &Ring) -> Option<Vec<Seat>> {
        let away =
            Vec::from_iter(self.down_since.keys().copied().filter(|it| !ring.is_lapsed(*it)));
        let mut members = ring.members().iter().filter_map(|it| self.known.present(it.seat()));
        let is_due = !away.is_empty()
            && self.options.housekeeping.collects_without_absent
            && ring.has_generations()
            && members.any(|it| it.has_too_many_tombstones);
        (is_due && policy::may_lapse(ring, &self.known, &away)).then_some(away)
    }

    /// The voters to go on without, if the cluster recovers by itself and this node has its votes.
    pub(super) fn lost_voters(&self, ring: &Ring) -> Option<Vec<NodeName>> {
        if !self.options.housekeeping.recovers_by_itself || !ring.agreed().is_empty() {
            return None;
        }
        let Some(Stuck::Voters { away, lost, returns_help: false, .. }) = self.stuck() else {
            return None;
        };
        let is_intact =
            ring.voters().contains(&self.seat) && !lost.contains(&self.known.own().member.name);
        is_intact.then(|| BTreeSet::from_iter(away.into_iter().chain(lost)).into_iter().collect())
    }

    /// Refuses an order that would take a namespace out of collections that have gone on without a member. That member, or a
    /// former one, may still have records whose tombstones are gone.
    pub(super) fn check_collections(&self, ring: &Ring) -> Result<(), OrderRefused> {
        let lapsed = ring.members().iter().filter(|it| ring.is_lapsed(it.seat()));
        let members = Vec::from_iter(lapsed.map(|it| it.name.clone()));
        if !members.is_empty() {
            return Err(OrderRefused::Unreachable { members });
        }
        let mut statuses = ring.members().iter().filter_map(|it| self.known.status(it.seat()));
        if statuses.any(|it| it.is_lagging) { Err(OrderRefused::Busy) } else { Ok(()) }
    }
}
