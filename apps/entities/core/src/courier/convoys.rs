//! The deliveries that a busy courier holds back, so that those for one partition leave together.
//!
//! Its proposer then decides them in one batch, with one round trip and one write to each log. A convoy leaves as soon as the
//! courier is no longer busy, so no capacity is left unused.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::actor::Instant;
use peer_ring_core::id::PartitionId;

use crate::courier::follow::{CHORES_EVERY, TURNS};

/// Deadlines are rounded down to this, the time between two turns of the chores, so that both share a wake-up.
const STEP: Duration = CHORES_EVERY.checked_div(TURNS as u32).unwrap();
/// The most deliveries in all convoys. So one seldom waits until its reading is outdated.
const HELD_MAX: usize = 4_096;

/// The keys of the tasks that wait.
#[derive(Default)]
pub(super) struct Convoys {
    waiting: BTreeMap<PartitionId, VecDeque<Bytes>>,
    /// When each has to leave, in that order. The first may have begun to.
    order: VecDeque<(Instant, PartitionId)>,
    held: usize,
}

impl Convoys {
    pub fn has_room(&self) -> bool {
        self.held < HELD_MAX
    }

    /// Adds a delivery that has to leave by `latest`.
    pub fn add(&mut self, Instant(latest): Instant, partition: PartitionId, key: Bytes) {
        let convoy = self.waiting.entry(partition).or_default();
        if convoy.is_empty() {
            self.order.push_back((Instant(latest - latest % STEP.as_nanos() as u64), partition));
        }
        convoy.push_back(key);
        self.held += 1;
    }

    pub fn deadline(&self, is_busy: bool) -> Option<Instant> {
        self.order.front().map(|it| if is_busy { it.0 } else { Instant(0) })
    }

    /// The next delivery that is to be sent.
    pub fn next(&mut self, now: Instant, is_busy: bool) -> Option<(PartitionId, Bytes)> {
        self.deadline(is_busy).filter(|at| *at <= now)?;
        let (_, partition) = self.order.pop_front()?;
        let convoy = self.waiting.get_mut(&partition)?;
        let key = convoy.pop_front()?;
        if convoy.is_empty() {
            self.waiting.remove(&partition);
        } else {
            self.order.push_front((now, partition));
        }
        self.held -= 1;
        Some((partition, key))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WAIT_MAX: Duration = Duration::from_millis(250);

    fn of(all: &[(u16, &'static str)]) -> Convoys {
        let mut convoys = Convoys::default();
        for (at, (partition, key)) in (0..).zip(all) {
            convoys.add(Instant(at) + WAIT_MAX, PartitionId(*partition), Bytes::from(*key));
        }
        convoys
    }

    fn sent(convoys: &mut Convoys, now: Instant) -> Vec<Bytes> {
        std::iter::from_fn(|| Some(convoys.next(now, true)?.1)).collect()
    }

    #[test]
    fn the_oldest_convoy_leaves_whole_when_one_place_is_free() {
        let mut convoys = of(&[(7, "a"), (3, "b"), (7, "c"), (7, "d")]);
        assert_eq!(convoys.next(Instant(9), true), None);
        assert_eq!(convoys.next(Instant(9), false), Some((PartitionId(7), "a".into())));
        assert_eq!(sent(&mut convoys, Instant(9)), ["c", "d"]);
    }

    #[test]
    fn a_courier_that_stays_busy_sends_each_convoy_in_time() {
        let mut convoys = of(&[(7, "a"), (7, "c")]);
        convoys.add(Instant(9) + STEP + WAIT_MAX, PartitionId(3), "b".into());
        assert_eq!(convoys.deadline(true), Some(Instant(0) + WAIT_MAX));
        assert_eq!(sent(&mut convoys, Instant(0) + WAIT_MAX), ["a", "c"]);
        assert_eq!(sent(&mut convoys, Instant(0) + STEP + WAIT_MAX), ["b"]);
        assert_eq!((convoys.deadline(false), convoys.held), (None, 0));
    }

    #[test]
    fn the_room_is_bounded() {
        let mut convoys = of(&[(1, "a"); HELD_MAX]);
        assert!(!convoys.has_room());
        convoys.next(Instant(0), false);
        assert!(convoys.has_room());
    }
}
