//! When the replicas of a shard sort their records for other partitions, or gather them after a merge: in short turns,
//! one replica after the other. The switch waits for the sorting.

use std::time::Duration;

use crate::actor::{Instant, Now};
use crate::rare::{Mark, switched_on};
use crate::replica::Grid;
use crate::wiring::shard::Shard;

/// The records that one turn moves, and the pause for clients before the next.
const TURN_RECORDS_MAX: usize = 1_024;
const TURN_PAUSE: Duration = Duration::from_millis(2);

/// A pass over the replicas. Each ring begins one.
#[derive(Default)]
pub(super) struct Sorting {
    /// The number of replicas that are done.
    done: usize,
    /// When the next turn is due; `None` after the last.
    pub at: Option<Instant>,
}

impl Shard {
    /// Begins a pass, and takes its first turn.
    pub(super) fn begin_sorting(&mut self, now: Now) {
        self.sorting = Sorting { done: 0, at: Some(now.tick) };
        self.sort(now);
    }

    /// Takes a turn, if one is due.
    pub(super) fn sort(&mut self, now: Now) {
        if self.sorting.at.take_if(|at| *at <= now.tick).is_none() {
            return;
        }
        let (next, mut budget) =
            (self.ring().and_then(|it| it.next_partitions()), TURN_RECORDS_MAX);
        for (partition, store) in
            self.partitions.iter().zip(&mut self.replicas).skip(self.sorting.done)
        {
            if let Some(store) = store
                && (store.table().is_parted()
                    || next.is_some() && !store.table().stats().is_empty())
            {
                budget = if switched_on(Mark::PageCutShort) { budget.min(2) } else { budget };
                let positions = self.partitions.positions(partition);
                if !store.sort(next.map(|partitions| Grid { positions, partitions }), &mut budget) {
                    self.sorting.at = Some(now.tick + TURN_PAUSE);
                    return;
                }
            }
            self.sorting.done += 1;
        }
        self.has_moved = true;
    }

    /// Whether the next switch would find records that are not sorted.
    pub(super) fn is_sorting(&self) -> bool {
        self.sorting.at.is_some() && self.ring().is_some_and(|it| it.next_partitions().is_some())
    }
}
