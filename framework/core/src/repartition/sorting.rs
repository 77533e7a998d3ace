//! When the replicas of a shard sort their records for other partitions, or gather them after a merge: in short turns,
//! one replica after the other. The switch waits for the sorting, and that for a [restore](crate::backup).

use std::time::Duration;

use crate::actor::{Instant, Now};
use crate::rare::{Mark, switched_on};
use crate::repartition::Repartitioning;
use crate::replica::LocalReplicas;
use crate::ring::Ring;
use crate::table::memory::Grid;

/// The records that one turn moves, and the pause for clients before the next.
const TURN_RECORDS_MAX: usize = 1_024;
const TURN_PAUSE: Duration = Duration::from_millis(2);
/// How often a pass looks whether a restore is over.
const RESTORE_PAUSE: Duration = Duration::from_millis(500);

/// A pass over the replicas. Each ring begins one.
#[derive(Default)]
pub(super) struct Sorting {
    /// The number of replicas that are done.
    done: usize,
    /// When the next turn is due; `None` after the last.
    at: Option<Instant>,
}

impl Repartitioning {
    /// Begins a pass, whose first turn is due at once.
    pub fn begin_sorting(&mut self, now: Now) {
        self.sorting = Sorting { done: 0, at: Some(now.tick) };
    }

    /// When the next turn is due.
    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        self.sorting.at
    }

    /// Takes a turn, if one is due. Returns whether that has ended the pass.
    pub fn sort(&mut self, now: Now, ring: Option<&Ring>, replicas: &mut LocalReplicas) -> bool {
        if self.sorting.at.take_if(|at| *at <= now.tick).is_none() {
            return false;
        }
        let (own, next) = (replicas.partitions(), ring.and_then(Ring::next_partitions));
        let mut budget = TURN_RECORDS_MAX;
        for (partition, store) in own.iter().zip(replicas.slots_mut()).skip(self.sorting.done) {
            if next.is_some() && store.as_ref().is_some_and(|it| it.is_restoring()) {
                self.sorting.at = Some(now.tick + RESTORE_PAUSE);
                return false;
            }
            if let Some(store) = store
                && (store.table().is_parted()
                    || next.is_some() && !store.table().stats().is_empty())
            {
                budget = if switched_on(Mark::PageCutShort) { budget.min(2) } else { budget };
                let positions = own.positions(partition);
                if !store.sort(next.map(|partitions| Grid { positions, partitions }), &mut budget) {
                    self.sorting.at = Some(now.tick + TURN_PAUSE);
                    return false;
                }
            }
            self.sorting.done += 1;
        }
        true
    }

    /// Whether the next switch of `ring` would find records that are not sorted, or a restore.
    pub fn holds_up(&self, ring: Option<&Ring>, replicas: &LocalReplicas) -> bool {
        // A gate may be closed after the pass, by one of the last changes before the pause.
        ring.is_some_and(|it| it.next_partitions().is_some())
            && (self.sorting.at.is_some() || replicas.stores().any(|it| it.is_restoring()))
    }
}
