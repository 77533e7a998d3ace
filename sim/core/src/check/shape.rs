//! A change of partitions or of a namespace switches only when that is safe.
//!
//! - A switch follows a pause that every member has known.
//! - No write is undecided at a switch.
//! - A switch of partitions leaves each position with its owners.
//! - Other replica counts or quorums take effect only at a switch.
//! - In the end each record lies in the partition of its position.

use bytes::Bytes;
use peer_ring_core::id::{Epoch, PartitionId, Seat};
use peer_ring_core::ring::{Definition, Reason, Ring};

use crate::check::Violation;
use crate::check::records::records;
use crate::story::record_key;
use crate::world::World;

/// The name of this checker.
pub const NAME: &str = "shape";

/// Checks the step from `before` to `next`. `knew` gives the latest ring that a member has known.
///
/// # Errors
/// What the step does too early.
pub fn check_step(
    before: &Ring,
    next: &Ring,
    knew: impl Fn(Seat) -> Epoch,
) -> Result<(), Violation> {
    let counts = |it: &Definition| (it.n, it.r, it.w);
    let mut namespaces = before.definitions().into_iter().flatten();
    let is_altered = namespaces.any(|(name, it)| {
        next.definitions()
            .and_then(|all| all.get(name))
            .is_some_and(|then| counts(then) != counts(it))
    });
    let is_regrouped = before.partitions() != next.partitions();
    let keeps_owners = |partition: PartitionId| {
        let mut parts = before.partitions().across(next.partitions(), partition);
        parts.all(|part| {
            before.owners(part, before.replicas()) == next.owners(partition, next.replicas())
        })
    };
    let wrong = if !is_altered && !is_regrouped && next.reason() != Reason::Reshaped {
        return Ok(());
    } else if !before.is_paused() {
        "switches without a pause"
    } else if before.members().iter().any(|member| knew(member.seat()) < before.epoch()) {
        "switches before all members know of the pause"
    } else if is_regrouped && !next.partitions().iter().all(keeps_owners) {
        "merges partitions that have different owners"
    } else {
        return Ok(());
    };
    Err(Violation::new(NAME, format!("ring {} {wrong}", next.epoch())))
}

/// Checks that no member has an undecided write, now that the paused ring `before` has switched. One that
/// has restarted may have forgotten a decision.
///
/// # Errors
/// The first member that has.
pub fn check_closed(world: &World, before: &Ring) -> Result<(), Violation> {
    let members = before.members().iter().map(|member| world.index_of(member.seat()));
    for node in members.filter(|node| world.crashed_at(*node).is_none()) {
        for partition in before.partitions().iter() {
            let registers = world.replica(node, partition).map(|replica| replica.registers());
            if registers.is_some_and(|it| it.undecided().any(|(_, batch)| !batch.writes.is_empty()))
            {
                let text = format!(
                    "ring {} ends while {node} has an undecided write in partition {partition}",
                    before.epoch()
                );
                return Err(Violation::new(NAME, text));
            }
        }
    }
    Ok(())
}

/// Checks that no node has a record in another partition than that of its position.
///
/// # Errors
/// The first such record.
pub fn check_positions(world: &World) -> Result<(), Violation> {
    let partitions = world.partitions().iter().filter(|_| world.was_regrouped());
    for (node, partition) in partitions.flat_map(|it| world.up().map(move |node| (node, it))) {
        let held = world.replica(node, partition).map(|it| records(it.table(), |_, _| ()));
        let is_astray = |key: &Bytes| world.partitions().of(world.position(key)) != partition;
        if let Some(key) = held.unwrap_or_default().into_keys().find(is_astray) {
            let text = format!(
                "{node} has {} in partition {partition}, where nobody looks for it",
                record_key(&key)
            );
            return Err(Violation::new(NAME, text));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use peer_ring_core::actor::Wall;
    use peer_ring_core::id::{ClusterId, NodeName};
    use peer_ring_core::key::Partitions;
    use peer_ring_core::ring::{Blueprint, Member, Strategy};

    use super::*;
    use crate::world::cluster::partitions;

    #[test]
    fn a_switch_that_is_early_or_moves_records_is_reported() {
        let members =
            (1..=5).map(|n| Member::new(NodeName::new(&format!("n{n}")).unwrap())).collect();
        let (epoch, strategy, now) = (Epoch(1), Strategy::default(), Wall(1));
        let blueprint =
            Blueprint { epoch, strategy, partitions: partitions(), replicas: 2, members };
        let first = Ring::found(ClusterId(1), now, blueprint).unwrap();
        let ordered = first.repartition(now, Partitions::new(16).unwrap()).unwrap();
        let paused = ordered.step(now).unwrap();
        let split = paused.step(now).unwrap();
        let verdict = |before, next, knew| check_step(before, next, |_| knew).map_err(|it| it.text);
        assert_eq!(verdict(&paused, &split, paused.epoch()), Ok(()));
        assert!(
            verdict(&ordered, &split, paused.epoch()).unwrap_err().ends_with("without a pause")
        );
        assert!(
            verdict(&paused, &split, ordered.epoch()).unwrap_err().contains("before all members")
        );
        let mut merged = first.repartition(now, Partitions::new(2).unwrap()).unwrap();
        merged = merged.step(now).unwrap().settle(now);
        let merged = merged.step(now).unwrap().step(now).unwrap();
        assert!(
            verdict(&paused, &merged, paused.epoch()).unwrap_err().ends_with("different owners")
        );
    }
}
