//! The changes of members that would make things worse, and therefore wait for an operator or for new nodes.

use std::collections::BTreeMap;

use thiserror::Error;

use crate::actor::Wall;
use crate::id::{NodeName, Seat};
use crate::reconfiguration::node_status::{Capacity, NodeStatus};
use crate::reconfiguration::policy::{PeerStatuses, Target};
use crate::ring::{Member, Ring, Tenure};

/// How full a change may leave a member that it gives more data. A new node may be filled to its limit, as the one was whose
/// place it takes.
const PERCENT_MAX: u64 = 90;

/// Why a change of members is not made.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum HeldBack {
    /// An eviction would leave fewer owners than each partition is to have.
    #[error(
        "it would leave {left} owners where each record is to have {wanted}; start the members that are down, or a new node for \
         each"
    )]
    #[non_exhaustive]
    TooFewOwners {
        /// The owners that would be left.
        left: usize,
        /// The replica count.
        wanted: usize,
    },
    /// A node has no room for what it would own.
    #[error(
        "{name} would need about {needed} bytes of {resource}, and may hold {room}; add a node{}, or give it more {resource}",
        .zone.as_ref().map(|zone| format!(" in zone {zone}")).unwrap_or_default()
    )]
    #[non_exhaustive]
    DoesNotFit {
        /// The first such node.
        name: NodeName,
        /// Its zone.
        zone: Option<String>,
        /// `memory` or `disk`.
        resource: &'static str,
        /// The bytes that it would hold, if all partitions were of one size.
        needed: u64,
        /// The bytes that it may hold.
        room: u64,
    },
}

impl HeldBack {
    /// The reason without its numbers.
    #[must_use]
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::TooFewOwners { .. } => "it would leave fewer owners than each record is to have",
            Self::DoesNotFit { .. } => "the data would not fit",
        }
    }
}

/// Why the cluster does not go to `target` by itself. Members that only leave were asked to, and are not held back.
pub(crate) fn held_back(ring: &Ring, known: &PeerStatuses, target: &Target) -> Option<HeldBack> {
    let is_settled =
        |seat: &Seat| ring.member(*seat).is_some_and(|it| it.tenure != Tenure::Joining);
    let evicts =
        target.evicted.iter().any(|it| is_settled(it) && ring.owned_by(*it).next().is_some());
    if !evicts && (target.joins.is_empty() || ring.is_moving()) {
        return None;
    }
    let owns = |member: &&Member| member.weight > 0;
    let owners = ring.members().iter().filter(owns).filter(|it| is_settled(&it.seat())).count();
    let (left, wanted) =
        (target.members.iter().filter(owns).count(), owners.min(ring.replicas_min().into()));
    if evicts && left < wanted {
        return Some(HeldBack::TooFewOwners { left, wanted });
    }
    misfit(ring, known, &target.members)
}

/// The first of `members` that would have no room for its share of the partitions of `ring`.
pub(crate) fn misfit(ring: &Ring, known: &PeerStatuses, members: &[Member]) -> Option<HeldBack> {
    let has_limit = |it: &NodeStatus| it.memory.max.or(it.disk.max).is_some();
    if !members.iter().filter_map(|it| known.status(it.seat())).any(has_limit) {
        return None;
    }
    let owned = |ring: &Ring| {
        BTreeMap::from_iter(ring.balance().iter().map(|it| (it.name.seat(), it.owned as u64)))
    };
    let begun = ring.begin(Wall::default(), members.to_vec()).ok().filter(Ring::is_moving)?;
    let (before, after) = (owned(ring), owned(&begun.settle(Wall::default())));
    let first = |resource, of: fn(&NodeStatus) -> Capacity| {
        // Earlier releases report no sizes, and a node that is being filled says little about a partition.
        let is_sample = |it: &&NodeStatus| of(it).used > 0 && (it.pending == 0 || ring.is_moving());
        let samples = before.iter().filter_map(|(seat, count)| {
            Some((of(known.present(*seat).filter(is_sample)?).used, *count))
        });
        let (bytes, copies) =
            samples.fold((0u64, 0), |sum, it| (sum.0.saturating_add(it.0), sum.1 + it.1));
        members.iter().find_map(|member| {
            let had = before.get(&member.seat()).copied().unwrap_or(0);
            let gained = after.get(&member.seat())?.checked_sub(had).filter(|it| *it > 0)?;
            let Capacity { used, max } = of(known.status(member.seat())?);
            let room = if had == 0 { max? } else { max? / 100 * PERCENT_MAX };
            // A member that is being filled has a part of its gain already.
            let used =
                if ring.is_moving() { (bytes / copies.max(1)).saturating_mul(had) } else { used };
            let needed = (bytes / copies.max(1)).saturating_mul(gained).saturating_add(used);
            let (name, zone) = (member.name.clone(), member.zone.as_deref().map(str::to_owned));
            (needed > room).then_some(HeldBack::DoesNotFit { name, zone, resource, needed, room })
        })
    };
    first("memory", |it| it.memory).or_else(|| first("disk", |it| it.disk))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample;

    /// Why `a`, whose memory is so, does not evict the last of `names`.
    fn eviction(names: &[&str], memory: Capacity) -> Option<HeldBack> {
        let ring = sample::ring_of(16, names);
        let mut members = ring.members().to_vec();
        let evicted = vec![members.pop().unwrap().seat()];
        let known = PeerStatuses::new(NodeStatus {
            memory,
            pending: 0,
            ..NodeStatus::new(members[0].clone(), 3)
        });
        held_back(
            &ring,
            &known,
            &Target { members, joins: Vec::new(), leaves: Vec::new(), evicted },
        )
    }

    #[test]
    fn an_eviction_leaves_as_many_owners_as_each_record_is_to_have() {
        let too_few = HeldBack::TooFewOwners { left: 2, wanted: 3 };
        assert_eq!(eviction(&["a", "b", "c"], Capacity::default()), Some(too_few));
        assert_eq!(eviction(&["a", "b", "c", "d"], Capacity::default()), None);
    }

    #[test]
    fn a_member_needs_room_for_what_it_has_and_what_it_gains() {
        // It has 12 of the 16 partitions, and would have all.
        let under = |max| eviction(&["a", "b", "c", "d"], Capacity { used: 1_200, max: Some(max) });
        assert!(matches!(under(1_700), Some(HeldBack::DoesNotFit { needed: 1_600, .. })));
        assert_eq!(under(1_800), None);
    }
}
