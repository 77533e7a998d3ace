//! What should be decided next: a pure function of the ring and of what is known of its members.

use std::collections::BTreeSet;

use crate::actor::Wall;
use crate::id::{NodeName, PartitionId, Seat};
use crate::reconfiguration::node_status::NodeStatus;
use crate::reconfiguration::policy::PeerStatuses;
use crate::ring::{Member, Ring, RingError, Tenure};

/// A step to be proposed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// Members have returned with new identities.
    Replace(Vec<Member>),
    /// The complete list of members barred from being primary.
    Depose(Vec<Seat>),
    /// All moving data has arrived.
    Settle,
    /// Start moving to this membership.
    Begin(Target),
    /// Take the next step towards the ring's goal.
    Step,
    /// End a pause without its switch.
    Resume {
        /// Whether it has taken too long. Otherwise a member is lost.
        is_late: bool,
    },
}

/// The desired membership, and how it differs from the current one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// The members, in the order of their names.
    pub members: Vec<Member>,
    /// Nodes that join.
    pub joins: Vec<Seat>,
    /// Members that leave voluntarily.
    pub leaves: Vec<Seat>,
    /// Members evicted for being down too long.
    pub evicted: Vec<Seat>,
}

impl Target {
    /// Whether no node joins, leaves or is evicted.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.joins.is_empty() && self.leaves.is_empty() && self.evicted.is_empty()
    }

    /// This target without the joining nodes.
    #[must_use]
    pub fn without_joins(mut self) -> Self {
        self.members.retain(|member| !self.joins.contains(&member.seat()));
        self.joins.clear();
        self
    }
}

impl Next {
    /// Applies this step to `ring`.
    ///
    /// # Errors
    /// [`RingError`] when the members do not form a valid ring.
    pub fn of(&self, now: Wall, ring: &Ring) -> Result<Ring, RingError> {
        match self {
            Self::Replace(back) => Ok(ring.replace(now, back)),
            Self::Depose(seats) => Ok(ring.depose(now, seats.clone())),
            Self::Settle => Ok(ring.settle(now)),
            Self::Begin(target) => ring.begin(now, target.members.clone()),
            Self::Step => ring.step(now),
            Self::Resume { is_late } => Ok(ring.resume(now, *is_late)),
        }
    }
}

/// The desired membership of the ring after `ring`. Members in `late` (down for too long) may be
/// evicted.
#[must_use]
pub fn target(ring: &Ring, known: &PeerStatuses, late: &BTreeSet<Seat>) -> Target {
    let leaves = known.leaving(ring);
    let evicted = evictable(ring, known, late);
    // A move takes new nodes only when it must begin anew anyway.
    let joins =
        if ring.is_moving() && evicted.is_empty() { Vec::new() } else { known.waiting(ring) };
    let goes = |member: &Member| {
        leaves.contains(&member.seat())
            || evicted.contains(&member.seat())
            || member.tenure == Tenure::Leaving
    };
    let stays = ring.members().iter().filter(|member| !goes(member)).cloned();
    let mut members: Vec<_> = stays.chain(joins.iter().cloned()).collect();
    members.sort_by(|a, b| a.name.cmp(&b.name));
    let joins = joins.iter().map(Member::seat).collect();
    Target { members, joins, leaves, evicted }
}

/// The members of `late` that may be evicted now. Owners go all at once, since a move waits for each one that stays. They
/// go only while every partition can be copied from other owners.
fn evictable(ring: &Ring, known: &PeerStatuses, late: &BTreeSet<Seat>) -> Vec<Seat> {
    // Return early, because the check below scans every partition.
    if late.is_empty() {
        return Vec::new();
    }
    let tenure = |seat: &Seat| ring.member(*seat).map(|member| member.tenure);
    // Skip members that are already leaving: evicting them again would change nothing.
    let stays = |seat: &Seat| tenure(seat) != Some(Tenure::Leaving);
    let is_joining = |seat: &Seat| tenure(seat) == Some(Tenure::Joining);
    let (joining, owning): (Vec<_>, Vec<_>) =
        late.iter().copied().filter(stays).partition(is_joining);
    let owns_nothing = |seat: &Seat| ring.owned_by(*seat).next().is_none();
    let (bare, mut gone): (Vec<_>, Vec<_>) = owning.into_iter().partition(owns_nothing);
    // A member may be heard of through others, and still be down for this node.
    if !can_all_be_copied(ring, &(&sources(ring, known) - late)) {
        gone.clear();
    }
    gone.extend(joining);
    gone.extend(bare);
    gone.sort_unstable();
    gone
}

/// Whether the members `away` may [lapse](Ring::is_lapsed): no member reaches them, and every partition keeps a majority of
/// owners that have their data.
pub(crate) fn may_lapse(ring: &Ring, known: &PeerStatuses, away: &[Seat]) -> bool {
    let mut others = ring.members().iter().filter_map(|it| known.present(it.seat()));
    if !others.all(|it| away.iter().all(|seat| it.down.contains(seat))) {
        return false;
    }
    let mut whole = sources(ring, known);
    whole.retain(|seat| !ring.is_lapsed(*seat));
    ring.partitions()
        .iter()
        .map(|it| ring.owners(it, ring.replicas()))
        .all(|owners| owners.iter().filter(|seat| whole.contains(seat)).count() * 2 > owners.len())
}

/// The members that a later ring than `ring` may list as lapsed, and that will meet an owner which has collected without them.
/// They are a minority of the owners of a partition, of which another is `away` and not `lost`.
pub(crate) fn may_have_lapsed(ring: &Ring, lost: &[Seat], away: &[Seat]) -> Vec<Seat> {
    let mut doubted = BTreeSet::new();
    for partition in ring.partitions().iter().filter(|_| ring.has_generations()) {
        let owners = ring.owners(partition, ring.replicas());
        let (unheard, here): (Vec<Seat>, Vec<Seat>) =
            owners.iter().filter(|it| !lost.contains(it)).partition(|it| away.contains(it));
        if !unheard.is_empty() && here.len() * 2 < owners.len() {
            doubted.extend(here);
        }
    }
    doubted.into_iter().collect()
}

/// The new voters of a settled ring, if they are to change. One is left out if the loss of its zone would otherwise stop all
/// changes. That is done only while all members have data directories: an even number survives more restarts that lose votes.
pub(crate) fn voters(ring: &Ring, known: &PeerStatuses) -> Option<Vec<Seat>> {
    let (all, spare) = ring.voters_and_spare()?;
    let odd: Vec<_> = all.iter().copied().filter(|it| *it != spare).collect();
    let is_current =
        |it: &Member| known.present(it.seat()).filter(|status| status.member.vote == it.vote);
    let statuses: Vec<_> = ring.members().iter().map(is_current).collect::<Option<_>>()?;
    let (before, after) =
        if statuses.iter().any(|it| it.is_ephemeral) { (odd, all) } else { (all, odd) };
    (ring.voters() == before).then_some(after)
}

/// The members that are reachable and have the data identity recorded in `ring`.
pub(super) fn has_data(ring: &Ring, known: &PeerStatuses) -> BTreeSet<Seat> {
    let is_there = |member: &&Member| {
        known.present(member.seat()).is_some_and(|status| status.member.id == member.id)
    };
    ring.members().iter().filter(is_there).map(Member::seat).collect()
}

/// The members that can be copied from. One with pending partitions may have lost its records, so it
/// does not count, except during a move, when any node may have some.
pub(super) fn sources(ring: &Ring, known: &PeerStatuses) -> BTreeSet<Seat> {
    let is_whole = |seat: &Seat| known.present(*seat).is_some_and(|it| it.pending == 0);
    let mut sources = has_data(ring, known);
    sources.retain(|seat| ring.is_moving() || is_whole(seat));
    sources
}

fn can_all_be_copied(ring: &Ring, there: &BTreeSet<Seat>) -> bool {
    ring.partitions().iter().all(|it| can_be_copied(ring.owners(it, ring.replicas()), there))
}

/// Whether enough `owners` of a partition are `there` to copy it from.
pub(super) fn can_be_copied(owners: &[Seat], there: &BTreeSet<Seat>) -> bool {
    let left = owners.iter().filter(|seat| there.contains(seat)).count();
    left > owners.len() - (owners.len() / 2 + 1)
}

/// The new list of members barred from being primary, if it changed. It contains the members that
/// are `down` or slow, and returned members that still lack data or are not reached by a majority. Without
/// the last condition, two nodes that see different halves of the cluster would depose and
/// reinstate a member forever. The flag marks an urgent change: a primary is down, or commands have
/// no primary although an eligible member has returned.
#[must_use]
pub fn deposed(
    ring: &Ring,
    known: &PeerStatuses,
    down: &BTreeSet<Seat>,
) -> Option<(Vec<Seat>, bool)> {
    let known_deposed: BTreeSet<_> = ring.deposed().iter().copied().collect();
    let owns = |seat: &&Seat| ring.owned_by(**seat).next().is_some();
    let is_back = |seat: &Seat| {
        let is_whole = |it: &NodeStatus| it.epoch == ring.epoch() && it.pending == 0;
        let is_reached =
            crate::planted!("deposed-and-taken-back", known.is_reached(ring, *seat), true);
        known.present(*seat).is_some_and(is_whole) && is_reached
    };
    let fallen: BTreeSet<_> = down.iter().filter(owns).copied().collect();
    let left = known_deposed.iter().filter(|seat| down.contains(seat) || !is_back(seat));
    let slow = known.slow(ring);
    let wanted: BTreeSet<_> =
        left.chain(&fallen).chain(slow.iter().filter(owns)).copied().collect();
    if wanted == known_deposed {
        return None;
    }
    // `lacks_primaries` comes last because it scans every partition.
    let is_urgent = !fallen.is_subset(&known_deposed) || lacks_primaries(ring) && slow.is_empty();
    Some((wanted.into_iter().collect(), is_urgent))
}

/// Whether at least the first two owners of some partition are deposed. Commands whose records are
/// only on those owners then have no primary.
fn lacks_primaries(ring: &Ring) -> bool {
    let is_fit = |seat: &Seat| ring.deposed().binary_search(seat).is_err();
    ring.deposed().len() > 1
        && ring.partitions().iter().any(|partition| {
            let owners = ring.owners(partition, ring.replicas());
            owners.iter().position(is_fit).is_none_or(|first| first > 1)
        })
}

/// Whether every partition can still be copied without the members `gone`.
#[must_use]
pub fn can_evict(ring: &Ring, gone: &[Seat]) -> bool {
    let left = ring.members().iter().map(Member::seat).filter(|it| !gone.contains(it)).collect();
    can_all_be_copied(ring, &left)
}

/// The joining and leaving members that are not present, which a recovery must name. It would make them voters, and owners
/// if it ends the move, and the cluster would wait for them. Nor may it drop one unasked: that may have the last copy of a write.
pub(crate) fn missing_movers(ring: &Ring, known: &PeerStatuses) -> Vec<NodeName> {
    let is_missing =
        |it: &&Member| it.tenure != Tenure::Member && known.present(it.seat()).is_none();
    ring.members().iter().filter(is_missing).map(|it| it.name.clone()).collect()
}

/// Whether an owner that recovers its records waits for one of the members `gone`, and so would wait
/// for ever.
#[must_use]
pub fn starves_without(ring: &Ring, known: &PeerStatuses, gone: &[Seat]) -> bool {
    let sources = sources_without(ring, known, gone);
    let recovers = |seat: &Seat| known.present(*seat).is_some() && !sources.contains(seat);
    ring.partitions().iter().map(|it| ring.owners(it, ring.replicas())).any(|owners| {
        owners.iter().any(recovers)
            && owners.iter().any(|seat| gone.contains(seat))
            && !can_be_copied(owners, &sources)
    })
}

/// The partitions that need a generation without the members `gone`. Either only those members have some acknowledged
/// write, or the partition is left with fewer owners, of which no majority may have it. That is judged for all owners, and
/// for the first `n` of them for each `n` in `counts`.
pub(crate) fn stranded_without(
    ring: &Ring,
    known: &PeerStatuses,
    gone: &[Seat],
    mut counts: BTreeSet<u8>,
) -> Vec<PartitionId> {
    let sources = sources_without(ring, known, gone);
    counts.insert(ring.replicas());
    let next = ring.without(ring.decided_at(), gone, &[]).ok();
    let is_stranded = |partition: &PartitionId| {
        let left = next.as_ref().map_or(0, |it| it.owners(*partition, it.replicas()).len());
        let shrinks = |owners: &[Seat]| (2..owners.len()).contains(&left);
        owner_lists(ring, *partition, &counts).any(|it| {
            it.iter().any(|seat| gone.contains(seat))
                && (shrinks(it) || !can_be_copied(it, &sources))
        })
    };
    ring.partitions().iter().filter(is_stranded).collect()
}

/// The partitions that may have writes which only the members `lost` had. That is judged for all owners, and for the first
/// `n` of them for each `n` in `counts`.
pub(crate) fn outnumbered(
    ring: &Ring,
    lost: &[Seat],
    mut counts: BTreeSet<u8>,
) -> Vec<PartitionId> {
    counts.insert(ring.replicas());
    let left = ring.members().iter().map(Member::seat).filter(|it| !lost.contains(it)).collect();
    let is_outnumbered = |partition: &PartitionId| {
        owner_lists(ring, *partition, &counts).any(|it| !can_be_copied(it, &left))
    };
    ring.partitions().iter().filter(is_outnumbered).collect()
}

/// For each `n` in `counts`, the first `n` owners of `partition`.
fn owner_lists<'r>(
    ring: &'r Ring,
    partition: PartitionId,
    counts: &'r BTreeSet<u8>,
) -> impl Iterator<Item = &'r [Seat]> {
    counts.iter().map(move |n| ring.owners(partition, ring.replicas().min(*n)))
}

fn sources_without(ring: &Ring, known: &PeerStatuses, gone: &[Seat]) -> BTreeSet<Seat> {
    // A member that is only away may return with its records.
    let is_away = |seat: &Seat| known.present(*seat).is_none() && !gone.contains(seat);
    let away = ring.members().iter().map(Member::seat).filter(is_away);
    sources(ring, known).into_iter().chain(away).collect()
}
