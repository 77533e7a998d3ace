//! Previews the result of a change.

use std::collections::BTreeSet;

use crate::actor::Wall;
use crate::id::{NodeName, Seat, check_name};
use crate::reconfiguration::node_status::Wants;
use crate::reconfiguration::policy::next::{Target, target};
use crate::reconfiguration::policy::{
    Change, ChangeMode, OrderRefused, PeerStatuses, Plan, Settings, Stuck,
};
use crate::ring::report::Moves;
use crate::ring::{Member, Ring};

/// Why a change waits for members that are down.
pub const MEMBER_DOWN: &str =
    "a member is down: the change is applied when that member is back or evicted";

/// Why no change can finish while too few owners of a partition are reachable.
const TOO_FEW_COPIES: &str = "too many owners of some partitions are down, and no change can \
     finish until they are back; if they are gone for good, start nodes under all of their \
     names, with empty data directories if need be, or run `peer-ring ring recover`";

/// The desired membership after an operator's `change` and the automatic changes.
///
/// # Errors
/// [`OrderRefused::NotAMember`] for an unknown name, [`OrderRefused::Busy`] while data moves.
pub fn ordered(
    ring: &Ring,
    known: &PeerStatuses,
    late: &BTreeSet<Seat>,
    change: &Change,
) -> Result<Target, OrderRefused> {
    if ring.is_moving() || ring.is_paused() {
        return Err(OrderRefused::Busy);
    }
    let mut target = target(ring, known, late);
    for name in &change.remove {
        let at = target.members.iter().position(|member| member.name == *name);
        if at.is_none() && ring.member(name.seat()).is_some() {
            // The member is already leaving.
            continue;
        }
        let at = at.ok_or_else(|| OrderRefused::NotAMember { name: name.clone() })?;
        let seat = target.members.remove(at).seat();
        target.joins.retain(|joins| *joins != seat);
        if ring.member(seat).is_some() {
            target.leaves.push(seat);
        }
    }
    for (name, weight) in &change.weights {
        member_of(&mut target, name)?.weight = *weight;
    }
    for (name, zone) in &change.zones {
        zone.iter().try_for_each(|zone| check_name(zone))?;
        member_of(&mut target, name)?.zone = zone.as_deref().map(Into::into);
    }
    Ok(target)
}

fn member_of<'a>(target: &'a mut Target, name: &NodeName) -> Result<&'a mut Member, OrderRefused> {
    let member = target.members.iter_mut().find(|member| member.name == *name);
    member.ok_or_else(|| OrderRefused::NotAMember { name: name.clone() })
}

/// Previews the change to `target`.
///
/// # Errors
/// [`OrderRefused::Ring`] when it does not produce a valid ring.
pub fn plan(
    ring: &Ring,
    known: &PeerStatuses,
    target: &Target,
    settings: &Settings,
) -> Result<Plan, OrderRefused> {
    let begun = ring.begin(Wall::default(), target.members.clone())?;
    let after = if begun.is_moving() { begun.settle(Wall::default()) } else { begun };
    let moves = after.moves(ring);
    let before = ring.balance();
    Ok(Plan {
        epoch: ring.epoch(),
        join: names(&target.members, |seat| target.joins.contains(&seat)),
        leave: names(ring.members(), |seat| {
            target.leaves.contains(&seat) || target.evicted.contains(&seat)
        }),
        before,
        after: after.balance(),
        moves,
        bytes: bytes_of_a_copy(ring, known) * moves.gained as u64,
        bytes_per_second: settings.bytes_per_second,
        crowding: after.crowding(),
        waits: match Stuck::of_copies(ring, known) {
            Some(_) => Some(TOO_FEW_COPIES),
            None => waits(ring, known, target, settings),
        },
    })
}

/// Previews all steps from `ring` to the goal of `ordered`.
///
/// # Errors
/// [`OrderRefused::Ring`] when a step does not produce a valid ring.
pub fn plan_goal(
    ring: &Ring,
    known: &PeerStatuses,
    ordered: Ring,
    settings: &Settings,
) -> Result<Plan, OrderRefused> {
    let (mut after, mut moves, mut bytes) = (ordered, Moves::default(), 0);
    while after.goal().is_some() {
        let next = after.step(Wall::default())?;
        let is_move = next.is_moving() && !next.is_altering();
        let next = if is_move { next.settle(Wall::default()) } else { next };
        let Moves { gained, led_anew } = next.moves(&after);
        (moves.gained, moves.led_anew) = (moves.gained + gained, moves.led_anew + led_anew);
        bytes += bytes_of_a_copy(&next, known) * gained as u64;
        after = next;
    }
    let is_down = ring.members().iter().any(|member| !known.is_there(member.seat()));
    Ok(Plan {
        epoch: ring.epoch(),
        join: Vec::new(),
        leave: Vec::new(),
        before: ring.balance(),
        after: after.balance(),
        moves,
        bytes,
        bytes_per_second: settings.bytes_per_second,
        crowding: after.crowding(),
        waits: is_down.then_some(MEMBER_DOWN),
    })
}

/// The mean size of one replica of a partition of `ring`.
fn bytes_of_a_copy(ring: &Ring, known: &PeerStatuses) -> u64 {
    let owned: u64 = ring.balance().iter().map(|load| load.owned as u64).sum();
    let members = ring.members().iter().filter_map(|member| known.status(member.seat()));
    members.map(|status| status.bytes).sum::<u64>() / owned.max(1)
}

fn names(members: &[Member], are: impl Fn(Seat) -> bool) -> Vec<NodeName> {
    let members = members.iter().filter(|member| are(member.seat()));
    members.map(|member| member.name.clone()).collect()
}

/// Why a change does not start automatically; `None` if it does, or if there is no change.
#[must_use]
pub fn waits(
    ring: &Ring,
    known: &PeerStatuses,
    target: &Target,
    settings: &Settings,
) -> Option<&'static str> {
    let is_own_wish = target.joins.is_empty() && target.evicted.is_empty();
    if target.is_empty() {
        None
    } else if ring.is_held() {
        Some("an operator has cancelled the last change: apply a change to resume")
    } else if settings.change == ChangeMode::Manual && !is_own_wish {
        Some("ring.change is manual: apply it")
    } else if !known.is_of_one_version(ring) && !is_own_wish {
        Some(
            "nodes of two versions are running: the change is applied when all run the same \
             version",
        )
    } else if target.members.iter().any(|member| !known.is_there(member.seat())) {
        Some(MEMBER_DOWN)
    } else if target.members.iter().all(|member| member.weight == 0) {
        Some("no node would be left to own partitions")
    } else {
        None
    }
}

/// Whether a node may stop. Either it is no longer a member and enough members know that to
/// continue without it, or it wants to leave and never joined.
#[must_use]
pub fn has_left(ring: Option<&Ring>, known: &PeerStatuses) -> bool {
    let own = known.own();
    // This node may have decided its own removal, and no other node may know yet.
    let do_others_know = |ring: &Ring| {
        if crate::planted!("goes-unnoticed") {
            return true;
        }
        let knows = |seat: &&Seat| known.status(**seat).is_some_and(|it| it.epoch >= ring.epoch());
        let (count, half) = (ring.voters().iter().filter(knows).count(), ring.voters().len() / 2);
        crate::planted!("goes-only-at-a-bare-majority", count > half, count == half + 1)
    };
    own.wants == Wants::Leave
        && own.strays == 0
        && ring.is_none_or(|ring| ring.member(own.member.seat()).is_none() && do_others_know(ring))
}
