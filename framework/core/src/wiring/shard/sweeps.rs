//! When the replicas of a shard sweep their expired values: only when one is due, and all within one budget.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::actor::{Instant, Now, Wall};
use crate::id::PartitionId;
use crate::persistence::cache::Cache;
use crate::wiring::shard::Shard;

/// The records that one turn examines, and the pause for clients before the next.
const TURN_RECORDS_MAX: usize = 1_024;
const TURN_PAUSE: Duration = Duration::from_millis(2);
/// The shortest pause when nothing more is due, so that one sweep takes many values.
const PAUSE_MIN: Duration = Duration::from_millis(100);
/// The longest one, since the wall clock may jump.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// The first expiry of each replica.
pub(super) struct Sweeps {
    by_partition: Vec<Option<Wall>>,
    in_order: BTreeSet<(Wall, PartitionId)>,
    /// When the next turn is due.
    pub at: Option<Instant>,
}

impl Sweeps {
    pub fn new(partitions: usize) -> Self {
        Self { by_partition: vec![None; partitions], in_order: BTreeSet::new(), at: None }
    }

    /// Notes the first expiry of a replica.
    #[inline]
    pub fn note(&mut self, now: Now, partition: PartitionId, first: Option<Wall>) {
        let before = std::mem::replace(&mut self.by_partition[usize::from(partition.0)], first);
        if before != first {
            before.map(|it| self.in_order.remove(&(it, partition)));
            self.in_order.extend(first.map(|it| (it, partition)));
            self.plan(now);
        }
    }

    fn plan(&mut self, now: Now) {
        self.at = self.in_order.first().map(|(first, _)| {
            let left = Duration::from_millis(first.0.saturating_sub(now.wall.0));
            let at = now.tick + left.clamp(PAUSE_MIN, PAUSE_MAX);
            self.at.map_or(at, |planned| planned.min(at))
        });
    }

    fn first_due(&self, now: Now) -> Option<PartitionId> {
        let early = Duration::from_secs(crate::planted!("swept-too-early", 0, 2));
        self.in_order.first().filter(|(first, _)| *first <= now.wall.after(early)).map(|it| it.1)
    }
}

impl Shard {
    /// Takes a turn at sweeping, if one is due.
    pub(super) fn sweep(&mut self, now: Now) {
        if self.sweeps.at.take_if(|at| *at <= now.tick).is_none() {
            return;
        }
        let mut budget = TURN_RECORDS_MAX;
        let pressure = self.memory.pressure(self.cache.as_ref().map_or(0, Cache::bytes));
        while budget > 0
            && let Some(partition) = self.sweeps.first_due(now)
        {
            let store = self.replicas[usize::from(partition.0)].as_mut();
            let store = store.expect("only its own replicas are noted");
            store.set_pressure(pressure);
            store.sweep(now, &mut budget);
            budget = budget.saturating_sub(1);
            self.note_replica(now, partition);
        }
        self.sweeps.at = self.sweeps.first_due(now).map(|_| now.tick + TURN_PAUSE);
        self.sweeps.plan(now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_turn_is_planned_for_the_first_expiry_and_none_without_one() {
        let (mut sweeps, now) = (Sweeps::new(2), Now::default());
        let mut note = |partition, first: Option<u64>| {
            sweeps.note(now, PartitionId(partition), first.map(Wall));
            sweeps.at.map(|at| at.since(now.tick).as_millis())
        };
        assert_eq!(note(0, Some(86_400_000)), Some(1_000));
        assert_eq!(note(1, Some(700)), Some(700));
        assert_eq!(note(1, Some(1)), Some(100));
        assert_eq!((note(0, None), note(1, None)), (Some(100), None));
    }
}
