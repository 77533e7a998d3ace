//! A command succeeds promptly while a quorum of its owners is available, whatever happens to the
//! others.
//!
//! A hung node keeps its links but does not respond. A node that is cut off does not respond across
//! the cut. Until such a node is considered down, it is indistinguishable from a slow one. But it
//! is not needed while enough other owners respond. So a command must not wait for it or fail
//! because of it, either before it is considered down or while the ring reassigns the partitions
//! that it led.
//!
//! A node is *available* if it has been up and unpaused for a while, holds all its data, has a disk
//! that accepts writes, and its links to the node that took the call have delivered every message
//! on time. The disk of the node that took the call does not matter if enough others are available.
//! A command run by the primary needs all owners, because a new primary first copies the
//! acknowledged writes from each. A node that does not own the key tries the owners in turn. One of
//! them may be silent; the others must also be available to each other. A write that takes effect
//! only once is forwarded to one owner, so then none may be silent.
//!
//! Where there are changes, a majority of the owners must be available to each other, and to the node
//! that took the call. A command run by the primary is a change only in an agreed namespace.

use std::time::Duration;

use peer_ring_core::app::{Kind, Plan};
use peer_ring_core::failure::Failure;
use peer_ring_core::key::Key;
use peer_ring_core::quorum::Need;

use crate::check::Violation;
use crate::topology::NodeIndex;
use crate::world::World;
use crate::world::cluster::Cluster;
use crate::world::time::Time;

/// The name of this checker.
pub const NAME: &str = "prompt";

/// How long a command may take, excluding message latency.
pub const ENDS_WITHIN: Duration = Duration::from_millis(500);
/// The maximum number of sequential one-way trips of a command: a round trip for each attempt.
const JOURNEYS_MAX: u32 = 10;
/// The same where there are changes. A new proposer prepares, finishes a batch, checks and proposes.
const CHANGE_JOURNEYS_MAX: u32 = 24;
/// How long nodes must have been available before a command, so that all of them know it.
const KNOWN_AFTER: Duration = Duration::from_secs(1);

/// A command that has finished, or was abandoned by its client.
#[derive(Clone, Copy, Debug)]
pub struct EndedCommand<'a> {
    /// Which node was asked.
    pub node: NodeIndex,
    /// The command's key.
    pub key: Key,
    /// The command's execution plan.
    pub plan: Plan,
    /// When it was asked.
    pub invoked: Time,
    /// The command's timeout.
    pub timeout: Duration,
    /// Why it was not done, if it was refused or failed.
    pub failure: Option<&'a Failure>,
}

/// When a change was last seen to wait for a majority's clocks to reach an expiry time. No bound holds for that while
/// they are far apart.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ClockWaits {
    count: u64,
    seen_at: Option<Time>,
}

impl ClockWaits {
    pub(crate) fn see(&mut self, now: Time, count: u64) {
        if count > self.count {
            *self = Self { count, seen_at: Some(now) };
        }
    }

    pub(crate) fn were_seen_after(self, invoked: Time) -> bool {
        self.seen_at > Some(invoked)
    }
}

/// How long a command may take in this world.
#[must_use]
pub fn ends_within(world: &World) -> Duration {
    let Cluster { latency, disk, records, cache_bytes_max, .. } = world.cluster();
    if !world.has_changes() {
        return ENDS_WITHIN + latency.longest() * JOURNEYS_MAX;
    }
    // Every vote waits for the disk, and so may each value that a command reads.
    let sync = disk.as_ref().filter(|_| records.is_some()).map_or(Duration::ZERO, |it| *it.end());
    let disk = if cache_bytes_max.is_some() { sync * 2 } else { sync / 2 };
    ENDS_WITHIN + (latency.longest() + disk) * CHANGE_JOURNEYS_MAX
}

/// Checks that a finished command neither waited for an unavailable node nor failed because of one.
///
/// # Errors
/// How long the command took, or how it failed. `in_words` describes the command.
pub fn check(
    world: &World,
    ended: &EndedCommand<'_>,
    in_words: impl FnOnce() -> String,
) -> Result<(), Violation> {
    let (took, within) = (world.now().at.since(ended.invoked), ends_within(world));
    // A write to all owners fails if another one runs concurrently.
    let may_fail = ended.plan.need == Need::All;
    // A command that was retried until its deadline had too little time. An owner that it was
    // forwarded to measures the time on its own clock.
    let has_time = took * 2 < ended.timeout;
    let has_failed = !may_fail && has_time && ended.failure.is_some_and(is_for_want_of_nodes);
    if took <= within && !has_failed || !has_quorum(world, ended) {
        return Ok(());
    }
    let what = match ended.failure.filter(|_| has_failed) {
        Some(failure) => format!("it failed ({failure})"),
        None => format!("it took {took:?}, and not {within:?}"),
    };
    Err(Violation::of_liveness(NAME, format!("with a quorum there {what}: {}", in_words())))
}

/// Whether a failure reports missing nodes. The duration of a timeout is checked separately.
fn is_for_want_of_nodes(failure: &Failure) -> bool {
    match failure {
        Failure::QuorumNotMet { .. }
        | Failure::PrimaryDown { .. }
        | Failure::OwnersDown { .. }
        | Failure::NotReady
        | Failure::PrimaryBlank { .. }
        | Failure::WrongEpoch { .. } => true,
        Failure::TimedOut { .. }
        | Failure::Overloaded
        | Failure::UnknownApp { .. }
        | Failure::BadCommand
        | Failure::UnreadableRecord
        | Failure::Panicked
        | Failure::OldWire
        | Failure::OutOfMemory { .. }
        | Failure::TooLarge { .. }
        | Failure::Stopping { .. } => false,
    }
}

/// Whether enough owners were available throughout, including all that the command requires.
fn has_quorum(world: &World, ended: &EndedCommand<'_>) -> bool {
    let EndedCommand { node, key, plan, invoked, .. } = ended;
    let since = invoked.before(KNOWN_AFTER);
    let is_known = !world.ring().is_none_or(|ring| ring.is_moving() || ring.is_paused())
        && world.ring_seen_at() < since;
    let Some(ring) = world.ring().filter(|_| is_known && world.was_awake(*node, since)) else {
        return false;
    };
    let partition = ring.partition(*key);
    // A node that is cut off from all others may not know that it is an owner.
    if !world.is_current(*node, partition) {
        return false;
    }
    let owners = ring.owners(partition, plan.n.min(ring.replicas()));
    let count = u8::try_from(owners.len()).expect("at most sixteen owners");
    let owners: Vec<_> = owners.iter().map(|owner| world.index_of(*owner)).collect();
    // A node of an older release does not accept fewer owners for a forwarded command.
    let are_former = world.were_former(since);
    let wanted = usize::from(match plan.need {
        Need::UpTo(wanted) if are_former => wanted.get(),
        need => need.of(count),
    });
    if owners.len() < wanted {
        return false;
    }
    // Only the first owner knows whether a superseded write had been applied.
    let is_with_one = plan.kind == Kind::Write
        && (world.was_superseded(*node, *invoked) || world.handed_on_untimed(*node, *invoked));
    // A write that takes effect only once goes to one owner.
    let is_once = matches!(plan.kind, Kind::Led | Kind::Clocked);
    let is_with_one = is_with_one || is_once;
    let is_near =
        |it: &&NodeIndex| world.was_there(**it, since) && world.were_linked(*node, **it, since);
    // An owner whose disk does not keep up forwards it like any other node, and cannot tell which owner is silent.
    let is_forwarded =
        is_once && world.cluster().cache_bytes_max.is_some() && !world.was_there(*node, since);
    if is_forwarded && !owners.iter().filter(|it| *it != node).all(|it| is_near(&it)) {
        return false;
    }
    if world.has_changes() && !(plan.kind == Kind::Primary && world.needs_primary(*key)) {
        let near: Vec<_> = owners.iter().filter(is_near).collect();
        let are_linked =
            |one: &&NodeIndex| near.iter().all(|other| world.were_linked(**one, **other, since));
        let absent_max =
            if owners.contains(node) { owners.len() } else { usize::from(!is_with_one) };
        let wanted = wanted.max(owners.len() / 2 + 1).max(owners.len() - absent_max);
        return near.len() >= wanted && near.iter().all(are_linked);
    }
    let primary = world.index_of(ring.primary(partition, count));
    // A primary requests a lost page again after this timeout.
    let asks_again_after = match plan.kind {
        Kind::Primary => world.cluster().transfers.timeout,
        Kind::Read | Kind::Write | Kind::Change | Kind::Led | Kind::Clocked => Duration::ZERO,
    };
    let linked_since = invoked.before(KNOWN_AFTER.max(asks_again_after));
    // The node that sends the requests to the others.
    let leader = if plan.kind == Kind::Primary { primary } else { *node };
    let is_there = |owner: &NodeIndex| {
        world.was_there(*owner, since) && world.were_linked(leader, *owner, linked_since)
    };
    if !owners.contains(node) {
        let is_near =
            |owner: &&NodeIndex| is_there(owner) && world.were_linked(*node, **owner, since);
        let near: Vec<_> = owners.iter().filter(is_near).collect();
        let are_linked =
            |one: &&NodeIndex| near.iter().all(|other| world.were_linked(**one, **other, since));
        // A primary has no substitute, and a node of an older release chooses its own stamps.
        let absent_max = usize::from(plan.kind != Kind::Primary && !are_former && !is_with_one);
        return near.len() >= wanted.max(owners.len() - absent_max) && near.iter().all(are_linked);
    }
    let are_there = owners.iter().filter(|owner| is_there(owner)).count();
    if plan.kind == Kind::Primary {
        // A new primary first asks this many owners for the acknowledged writes.
        let asked = owners.len() - owners.len() / 2;
        return world.were_linked(*node, leader, since)
            && is_there(&leader)
            && are_there >= wanted.max(asked);
    }
    are_there >= wanted
}

#[cfg(test)]
mod tests {
    use peer_ring_kv_core::Kv;

    use super::*;
    use crate::Simulation;

    #[test]
    fn only_a_wait_for_clocks_during_a_command_excuses_it() {
        let at = |seconds| Time::ZERO + Duration::from_secs(seconds);
        let mut waits = ClockWaits::default();
        waits.see(at(1), 0);
        assert!(!waits.were_seen_after(at(0)));
        waits.see(at(2), 1);
        waits.see(at(4), 1);
        assert_eq!([1, 3].map(|invoked| waits.were_seen_after(at(invoked))), [true, false]);
    }

    /// The verdict on a command with this outcome that was sent to n1 long ago, after `befalls`.
    fn ended(
        plan: Plan,
        failure: Option<&Failure>,
        befalls: impl FnOnce(&mut Simulation<Kv>),
    ) -> Result<(), Violation> {
        let mut simulation = Simulation::new(1).app(Kv::default()).start();
        simulation.run_for(KNOWN_AFTER * 2);
        let invoked = simulation.world().now().at;
        befalls(&mut simulation);
        if failure.is_none() {
            simulation.run_for(Duration::from_secs(1));
        }
        let (node, key, timeout) = (NodeIndex(0), Key::new(b"a"), Duration::from_secs(2));
        let ended = EndedCommand { node, key, plan, invoked, timeout, failure };
        check(simulation.world(), &ended, || "a call".to_owned())
    }

    fn late(plan: Plan, befalls: impl FnOnce(&mut Simulation<Kv>)) -> Result<(), Violation> {
        ended(plan, None, befalls)
    }

    #[test]
    fn a_command_that_waits_for_one_silent_owner_of_three_is_reported() {
        let violation = late(Plan::write(3, 2), |sim| sim.pause("n3")).unwrap_err();
        assert_eq!(violation.class, crate::check::Class::Liveness);
        assert!(violation.text.ends_with("a call"), "{}", violation.text);
    }

    #[test]
    fn a_command_may_wait_for_whom_it_cannot_do_without() {
        assert_eq!(late(Plan::write(3, 3), |sim| sim.pause("n3")), Ok(()));
        assert_eq!(late(Plan::write(3, 2), |sim| sim.pause("n1")), Ok(()));
        let two = |sim: &mut Simulation<Kv>| {
            sim.pause("n2");
            sim.pause("n3");
            sim.run_for(Duration::from_millis(10));
            sim.resume("n3");
        };
        assert_eq!(late(Plan::read(3, 2), two), Ok(()));
    }

    #[test]
    fn a_command_that_fails_for_want_of_nobody_is_reported() {
        let failure = Failure::OwnersDown { partition: 1 };
        let fails = |plan, befalls: fn(&mut Simulation<Kv>)| ended(plan, Some(&failure), befalls);
        assert!(
            fails(Plan::write(3, 2), |sim| sim.crash("n3")).unwrap_err().text.contains("failed")
        );
        assert_eq!(fails(Plan::write(3, 3), |sim| sim.crash("n3")), Ok(()));
        let full = ended(Plan::write(3, 2), Some(&Failure::Overloaded), |_| {});
        assert_eq!(full, Ok(()), "it is a matter of room");
    }
}
