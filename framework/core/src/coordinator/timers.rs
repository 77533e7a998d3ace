//! Timers for commands that wait for responses.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use crate::actor::Instant;
use crate::id::RequestId;

/// Up to this many timers, a sweep for those of ended commands is not worth its cost.
const IDLE_MAX: usize = 1024;

/// One or more timers for each command in flight, plus leftover timers of ended commands.
///
/// A command usually ends long before its deadline, and removing its timer then would cost more
/// than leaving it. [`Timers::tidy`] removes the leftovers.
pub struct Timers {
    heap: BinaryHeap<Reverse<(Instant, RequestId)>>,
    tidy_at: usize,
}

impl Timers {
    pub fn new() -> Self {
        Self { heap: BinaryHeap::new(), tidy_at: IDLE_MAX }
    }

    pub fn set(&mut self, at: Instant, id: RequestId) {
        self.heap.push(Reverse((at, id)));
    }

    /// When the next timer is due.
    pub fn next_at(&self) -> Option<Instant> {
        self.heap.peek().map(|Reverse((at, _))| *at)
    }

    /// Removes a timer that is due at `tick`.
    pub fn pop_due(&mut self, tick: Instant) -> Option<RequestId> {
        if self.next_at()? > tick {
            return None;
        }
        self.heap.pop().map(|Reverse((_, id))| id)
    }

    /// Removes the timers of ended commands, once they may make up half of all timers.
    pub fn tidy(&mut self, is_under_way: impl Fn(RequestId) -> bool) {
        if self.heap.len() > self.tidy_at {
            self.heap.retain(|Reverse((_, id))| is_under_way(*id));
            self.tidy_at = self.heap.len() * 2 + IDLE_MAX;
        }
    }

    /// The number of timers.
    #[cfg(test)]
    pub fn len(&self) -> usize {
        self.heap.len()
    }
}
