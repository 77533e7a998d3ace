//! The transitions from one ring to the next, each a pure function.
//!
//! A settled ring **begins** moving to a new membership. A moving ring is **settled** when all
//! targets hold their data, **cancelled** back to its old layout, or **redirected** when a target
//! is lost. Either kind may **replace** the identities of members that returned without data,
//! **depose** primaries that are down, and be held or released by an operator.
//!
//! Only partitions whose owners, targets or primaries change get a new [`Ring::layout_epoch`]. So
//! nodes with the old ring have their requests rejected only for those partitions.

use std::collections::BTreeSet;

use crate::actor::Wall;
use crate::id::{ClusterId, Epoch, PartitionId, Seat};
use crate::ring::blueprint::check_seats;
use crate::ring::{Blueprint, Layout, Member, Parts, Placement, Ring, RingError, Tenure};

/// The maximum number of voters. In a larger cluster, the voters are spread over zones.
pub const VOTERS_MAX: usize = 7;

/// The minimum epoch jump of a recovery, to skip any rings that the lost voters may have decided.
/// Recoveries ordered at two nodes very likely get different epochs, and the higher one wins.
const RECOVERY_EPOCHS: u64 = 1_000;
const RECOVERY_SPREAD: u64 = 1_000;

/// Why a ring was created.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Reason {
    /// The cluster was founded.
    Founded,
    /// Partitions begin to move, or are redirected on their way.
    Moving,
    /// A move completed.
    Settled,
    /// A move was cancelled.
    Cancelled,
    /// Members returned without data, under new identities.
    Replaced,
    /// Primaries are down, or back.
    Primacy,
    /// An operator paused or resumed changes.
    Held,
    /// An operator recovered the cluster without its lost voters.
    Recovered,
    /// An operator changed the consistency of a namespace.
    Consistency,
    /// A namespace was created, changed or removed. Or it has become [suspect](super::Suspects), or was accepted.
    Defined,
    /// An operator ordered another number of partitions, or a namespace that needs a move.
    Reshaping,
    /// Changes wait for a switch of shape.
    Paused,
    /// That switch is put off.
    Resumed,
    /// The partitions, the number of owners or a namespace have switched.
    Reshaped,
}

impl Reason {
    /// The reason as a lower-case word.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Founded => "founded",
            Self::Moving => "moving",
            Self::Settled => "settled",
            Self::Cancelled => "cancelled",
            Self::Replaced => "replaced",
            Self::Primacy => "primacy",
            Self::Held => "held",
            Self::Recovered => "recovered",
            Self::Consistency => "consistency",
            Self::Defined => "defined",
            Self::Reshaping => "reshaping",
            Self::Paused => "paused",
            Self::Resumed => "resumed",
            Self::Reshaped => "reshaped",
        }
    }

    /// A short description for the ring history.
    #[must_use]
    pub fn in_words(self) -> &'static str {
        match self {
            Self::Founded => "founded",
            Self::Moving => "partitions move",
            Self::Settled => "all has moved",
            Self::Cancelled => "nothing moves",
            Self::Replaced => "a node is back, and copies what it lacks",
            Self::Primacy => "other primaries",
            Self::Held => "changes are held, or not",
            Self::Recovered => "goes on without the lost",
            Self::Consistency => "a namespace has another consistency",
            Self::Defined => "other namespaces",
            Self::Reshaping => "a change of partitions or of a namespace is ordered",
            Self::Paused => "changes pause for a switch",
            Self::Resumed => "the switch is put off",
            Self::Reshaped => "switched",
        }
    }
}

impl Ring {
    /// The first ring of a cluster.
    ///
    /// # Errors
    /// [`RingError`] when the blueprint is invalid.
    pub fn found(cluster: ClusterId, now: Wall, blueprint: Blueprint) -> Result<Self, RingError> {
        Self::found_by(None, cluster, now, blueprint)
    }

    /// As [`Ring::found`], with the function that a custom strategy needs.
    ///
    /// # Errors
    /// [`RingError`] when the blueprint is invalid.
    pub fn found_by(
        placement: Option<&Placement>,
        cluster: ClusterId,
        now: Wall,
        blueprint: Blueprint,
    ) -> Result<Self, RingError> {
        let ring = Self::build_by(placement, blueprint, None)?;
        Ok(ring.with(Parts { cluster, decided_at: now, ..ring.to_parts() }))
    }

    /// The ring that starts moving to the desired `members`. It is settled immediately if no data
    /// has to move. If this ring is already moving, the new move starts from its current owners.
    ///
    /// # Errors
    /// [`RingError`] when `members` do not form a valid ring.
    pub fn begin(&self, now: Wall, mut members: Vec<Member>) -> Result<Self, RingError> {
        members.sort_by(|a, b| a.name.cmp(&b.name));
        let target = self.place(&members)?;
        let is_settled = |member: &&Member| member.tenure != Tenure::Joining;
        let old: BTreeSet<_> =
            self.parts.members.iter().filter(is_settled).map(Member::seat).collect();
        let stays: BTreeSet<_> = members.iter().map(Member::seat).collect();
        for member in &mut members {
            let is_old = old.contains(&member.seat());
            member.tenure = if is_old { Tenure::Member } else { Tenure::Joining };
        }
        let leaves = |member: &&Member| is_settled(member) && !stays.contains(&member.seat());
        let leaving = self.parts.members.iter().filter(leaves).cloned();
        members.extend(leaving.map(|member| Member { tenure: Tenure::Leaving, ..member }));
        members.sort_by(|a, b| a.name.cmp(&b.name));
        check_seats(&members)?;
        let mut moving = Parts {
            members,
            target: Some(target),
            is_held: false,
            reason: Reason::Moving,
            ..self.to_parts()
        };
        moving.shape.is_altering = false;
        let moving = self.succeed(now, moving);
        let mut partitions = self.parts.partitions.iter();
        let moves = partitions.any(|p| moving.targets(p, moving.target_replicas()).is_some());
        if moves { Ok(moving) } else { Ok(self.succeed(now, moving.settled_parts())) }
    }

    /// The ring that completes the move.
    ///
    /// # Panics
    /// When it is not moving.
    #[must_use]
    pub fn settle(&self, now: Wall) -> Self {
        self.succeed(now, self.settled_parts())
    }

    /// The ring that cancels the move and pauses automatic changes.
    ///
    /// # Panics
    /// When it is not moving.
    #[must_use]
    pub fn cancel(&self, now: Wall) -> Self {
        assert!(self.is_moving(), "only what moves is cancelled");
        self.succeed(now, self.cancelled_parts())
    }

    pub(super) fn cancelled_parts(&self) -> Parts {
        let mut parts =
            Parts { target: None, is_held: true, reason: Reason::Cancelled, ..self.to_parts() };
        parts.members.retain(|member| member.tenure != Tenure::Joining);
        parts.become_members();
        parts
    }

    /// The ring in which the members in `back` have their new data identities, vote identities and
    /// addresses. Those that are neither joining nor leaving become voters, up to [`VOTERS_MAX`]. None of them is
    /// [lapsed](Ring::is_lapsed) any more.
    #[must_use]
    pub fn replace(&self, now: Wall, back: &[Member]) -> Self {
        let mut parts = Parts { reason: Reason::Replaced, ..self.to_parts() };
        for member in &mut parts.members {
            if let Some(back) = back.iter().find(|back| back.name == member.name) {
                (member.id, member.vote) = (back.id, back.vote);
                member.address = back.address.clone();
                if may_vote_again(&parts.voters, member) && !self.is_spare_voter(member) {
                    parts.voters.push(back.seat());
                }
            }
        }
        parts.voters.sort_unstable();
        let mut lapsed = self.lineage.lapsed.clone();
        lapsed.retain(|seat| back.iter().all(|it| it.seat() != *seat));
        self.succeed(now, parts).with_lapsed(lapsed)
    }

    /// Whether `member` could be a voter but is not, because a recovery removed its vote and left
    /// few voters.
    #[must_use]
    pub fn may_vote_again(&self, member: &Member) -> bool {
        may_vote_again(&self.parts.voters, member) && !self.is_spare_voter(member)
    }

    /// The voters that its members would have, and the one of them that stands in the way: with it, one zone has exactly half
    /// of the votes, and without it no zone has half.
    pub(crate) fn voters_and_spare(&self) -> Option<(Vec<Seat>, Seat)> {
        let voters = choose_voters(&self.parts.members);
        let zone_of = |seat: &Seat| self.member(*seat).and_then(|it| it.zone.as_ref());
        let crowd = |seat: &Seat| {
            voters.iter().filter(|it| zone_of(it).is_some() && zone_of(it) == zone_of(seat)).count()
        };
        let half: Vec<_> = voters.iter().filter(|it| crowd(it) * 2 == voters.len()).collect();
        let is_one_zone = half.len() > 1 && half.len() * 2 == voters.len();
        let spare = **half.last().filter(|_| is_one_zone && self.is_finalized())?;
        Some((voters, spare))
    }

    /// Whether `member` is the one that was left out of the voters for the sake of the zones.
    fn is_spare_voter(&self, member: &Member) -> bool {
        self.voters_and_spare().is_some_and(|(all, spare)| {
            spare == member.seat() && all.iter().filter(|it| **it != spare).eq(self.voters())
        })
    }

    /// The ring with these `voters`, which are in order.
    pub(crate) fn elect(&self, now: Wall, voters: Vec<Seat>) -> Self {
        self.succeed(now, Parts { voters, reason: Reason::Settled, ..self.to_parts() })
    }

    /// The ring in which exactly `deposed` are barred from being primary where another owner is
    /// eligible.
    #[must_use]
    pub fn depose(&self, now: Wall, mut deposed: Vec<Seat>) -> Self {
        deposed.sort_unstable();
        deposed.dedup();
        self.succeed(now, Parts { deposed, reason: Reason::Primacy, ..self.to_parts() })
    }

    /// The ring with automatic changes paused or resumed.
    #[must_use]
    pub fn hold(&self, now: Wall, is_held: bool) -> Self {
        self.succeed(now, Parts { is_held, reason: Reason::Held, ..self.to_parts() })
    }

    /// This first ring, with the namespaces `agreed`.
    #[must_use]
    pub fn founded_with(self, agreed: BTreeSet<String>) -> Self {
        self.with(Parts { agreed, ..self.to_parts() })
    }

    /// The ring in which exactly the namespaces `agreed` are agreed. Every partition gets a new layout
    /// epoch, so that no command of the earlier consistency is acknowledged after one of the later.
    #[must_use]
    pub fn agree_on(&self, now: Wall, agreed: BTreeSet<String>) -> Self {
        // Without an agreed namespace, older nodes may read the ring. They know no such reason.
        let reason =
            if agreed.is_empty() && !self.has_shape() { Reason::Held } else { Reason::Consistency };
        self.succeed(now, Parts { agreed, reason, ..self.to_parts() })
    }

    /// The settled ring without the members `gone`, which hand nothing over. A move is abandoned.
    ///
    /// Every other owner keeps its partitions. New owners take the free places, and recover from
    /// the owners that are left. Its targets are chosen first: they may have its last copy. Members that are `away`
    /// are chosen last: they may not know yet that an earlier move took the partition from them.
    ///
    /// # Errors
    /// [`RingError`] when the remaining members make no ring.
    pub fn without(&self, now: Wall, gone: &[Seat], away: &[Seat]) -> Result<Self, RingError> {
        let mut parts = Parts { target: None, reason: Reason::Recovered, ..self.to_parts() };
        parts.members.retain(|member| !gone.contains(&member.seat()));
        parts.become_members();
        parts.voters = choose_voters(&parts.members);
        let placed = self.place(&parts.members)?;
        let list = |partition| {
            let owners = self.owners(partition, self.replicas());
            let new = placed.preference(partition).iter().filter(|seat| !owners.contains(seat));
            let (last, mut first): (Vec<&Seat>, Vec<_>) = new.partition(|seat| away.contains(seat));
            first
                .sort_by_key(|seat| self.has_generations() && !self.has_replica(partition, **seat));
            let staying = owners.iter().filter(|seat| !gone.contains(seat));
            let length = placed.preference(partition).len().max(staying.clone().count());
            staying.chain(first).chain(last).take(length).copied().collect()
        };
        let lists: Vec<Vec<_>> = parts.partitions.iter().map(list).collect();
        parts.layout = Layout::of_lists(placed.replicas(), &lists);
        Ok(self.succeed(now, parts))
    }

    /// The ring in which `lost` are no longer voters. Any state that only they had is lost.
    ///
    /// Its epoch is far ahead of any ring that the lost voters may have decided unannounced. The
    /// distance depends on `by`, the seat that received the order.
    #[must_use]
    pub fn recover(&self, now: Wall, lost: &[Seat], by: Seat) -> Self {
        let mut parts = Parts { reason: Reason::Recovered, ..self.to_parts() };
        let staying: Vec<_> =
            self.parts.members.iter().filter(|m| !lost.contains(&m.seat())).collect();
        if !crate::planted!("the-lost-go-on-voting") {
            parts.voters = choose_voters(staying);
        }
        let ahead = RECOVERY_EPOCHS + by.0 % RECOVERY_SPREAD;
        parts.epoch = Epoch(self.parts.epoch.0 + ahead);
        // The lost voters' rings may have changed any partition.
        parts.layout_epochs = vec![parts.epoch; parts.layout_epochs.len()];
        parts.shape.is_paused = false;
        // The lost voters may have other namespaces with the same `defined_at`, and would keep them.
        if self.is_finalized() && parts.shape.definitions.is_some() {
            parts.shape.defined_at = parts.epoch;
        }
        parts.decided_at = now;
        self.with(parts)
    }

    /// Whether a recovery is known to lie between `earlier` and this ring. One that a majority of the voters has
    /// decided shows only until the next ring.
    pub(crate) fn is_recovered_since(&self, earlier: &Self) -> bool {
        let ahead = self.epoch().0.saturating_sub(earlier.epoch().0);
        ahead >= RECOVERY_EPOCHS || ahead > 0 && self.reason() == Reason::Recovered
    }

    /// The number of owners per partition in the target layout, or in the current one if settled.
    #[must_use]
    pub fn target_replicas(&self) -> u8 {
        self.parts.target.as_ref().unwrap_or(&self.parts.layout).replicas()
    }

    fn settled_parts(&self) -> Parts {
        let mut parts = Parts { reason: Reason::Settled, ..self.to_parts() };
        parts.layout = parts.target.take().expect("only what moves settles");
        parts.members.retain(|member| member.tenure != Tenure::Leaving);
        parts.become_members();
        if !crate::planted!("voters-stay-as-they-were") {
            parts.voters = choose_voters(&parts.members);
        }
        parts
    }

    /// Builds the next ring from `parts`, and updates the derived fields.
    pub(super) fn succeed(&self, now: Wall, mut parts: Parts) -> Self {
        parts.epoch = self.parts.epoch.next();
        parts.decided_at = now;
        let is_member = |seat: &Seat| parts.members.iter().any(|member| member.seat() == *seat);
        parts.deposed.retain(is_member);
        parts.shape.is_paused &= parts.reason == Reason::Paused;
        parts.shape.is_altering &= parts.target.is_some();
        if self.concerns_all(&parts) {
            parts.layout_epochs.fill(parts.epoch);
            return self.with(parts);
        }
        let mut next = Self::of(parts);
        let changed = next.parts.members.iter().filter(|member| self.is_news(member));
        let changed: Vec<_> = changed.map(Member::seat).collect();
        for partition in self.parts.partitions.iter() {
            if self.is_laid_out_anew(&next, partition, &changed) {
                next.parts.layout_epochs[usize::from(partition.0)] = next.parts.epoch;
            }
        }
        self.with(next.parts)
    }

    /// Whether no command of this ring may be acknowledged under `next`, in any partition.
    fn concerns_all(&self, next: &Parts) -> bool {
        let terms = |it: &Parts| {
            let shape = &it.shape;
            (shape.defined_at, shape.partitioning, shape.is_altering, shape.is_paused)
        };
        self.parts.agreed != next.agreed || terms(&self.parts) != terms(next)
    }

    /// Whether `member` has other data than this ring records for its seat: by its identity, or by that of its votes,
    /// which a node changes when it is refuted. Targets must then join again.
    fn is_news(&self, member: &Member) -> bool {
        self.member(member.seat()).is_some_and(|known| {
            known.id != member.id || self.is_finalized() && known.vote != member.vote
        })
    }

    fn is_laid_out_anew(&self, next: &Self, partition: PartitionId, changed: &[Seat]) -> bool {
        let n = self.replicas().max(next.replicas());
        let owners = next.owners(partition, next.replicas());
        let targets = next.targets(partition, next.target_replicas());
        let is_primary_same = |n| self.primary(partition, n) == next.primary(partition, n);
        self.owners(partition, self.replicas()) != owners
            || self.targets(partition, self.target_replicas()) != targets
            || !(1..=n).all(is_primary_same)
            || crate::planted!(
                "same-layout-for-another-node",
                changed.iter().any(|seat| next.has_replica(partition, *seat)),
                false
            )
    }
}

impl Parts {
    fn become_members(&mut self) {
        for member in &mut self.members {
            member.tenure = Tenure::Member;
        }
    }
}

/// Whether `member` may be added to `voters`. It must be neither joining nor leaving.
fn may_vote_again(voters: &[Seat], member: &Member) -> bool {
    let is_settled = member.tenure == Tenure::Member;
    let has_room = crate::planted!("one-vote-too-many", voters.len() < VOTERS_MAX, true);
    is_settled && has_room && !voters.contains(&member.seat())
}

/// All members, or [`VOTERS_MAX`] of them from as many zones as possible, in seat order.
pub(super) fn choose_voters<'a>(members: impl IntoIterator<Item = &'a Member>) -> Vec<Seat> {
    let mut left: Vec<&Member> = members.into_iter().collect();
    let mut chosen: Vec<&Member> = Vec::new();
    while chosen.len() < VOTERS_MAX && !left.is_empty() {
        let crowd = |member: &Member| match &member.zone {
            Some(_) => chosen.iter().filter(|it| it.zone == member.zone).count(),
            None => 0,
        };
        let at = (0..left.len()).min_by_key(|&at| (crowd(left[at]), at)).expect("some are left");
        chosen.push(left.remove(at));
    }
    let mut seats: Vec<_> = chosen.into_iter().map(Member::seat).collect();
    seats.sort_unstable();
    seats
}
