//! When the replicas of a shard sweep their expired values: only when one is due, and all within one budget.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::actor::{Instant, Now, Wall};
use crate::id::PartitionId;
use crate::memory::Memory;
use crate::replica::{LocalReplicas, Pressure};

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
    at: Option<Instant>,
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

/// One turn at sweeping.
pub(crate) struct SweepTurn {
    /// The records that it may still examine.
    budget: usize,
    pressure: Pressure,
}

impl Memory {
    /// When the next turn at sweeping is due.
    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        self.sweeps.at
    }

    /// Begins a turn, if one is due.
    pub fn begin_sweep(&mut self, now: Now, cached_bytes: u64) -> Option<SweepTurn> {
        self.sweeps.at.take_if(|at| *at <= now.tick)?;
        Some(SweepTurn { budget: TURN_RECORDS_MAX, pressure: self.pressure(cached_bytes) })
    }

    /// Sweeps one more replica, which must be [counted](Self::count) before the next call. Returns `None`, and plans the next
    /// turn, when this one is over.
    pub fn sweep_next(
        &mut self,
        now: Now,
        turn: &mut SweepTurn,
        replicas: &mut LocalReplicas,
    ) -> Option<PartitionId> {
        let due = self.sweeps.first_due(now);
        let Some(partition) = due.filter(|_| turn.budget > 0) else {
            self.sweeps.at = due.map(|_| now.tick + TURN_PAUSE);
            self.sweeps.plan(now);
            return None;
        };
        let store = replicas.get_mut(partition).expect("only its own replicas are noted");
        store.set_pressure(turn.pressure);
        store.sweep(now, &mut turn.budget);
        turn.budget = turn.budget.saturating_sub(1);
        Some(partition)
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
