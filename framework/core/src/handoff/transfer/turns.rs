//! Turns: which partition's data moves next.

use std::collections::{BTreeSet, VecDeque};

use crate::id::PartitionId;

/// A queue of partitions, without duplicates.
#[derive(Debug, Default)]
pub(crate) struct Turns {
    order: VecDeque<PartitionId>,
    waiting: BTreeSet<PartitionId>,
}

impl Turns {
    /// Adds `partition` at the back, unless it is already queued.
    pub fn push_back(&mut self, partition: PartitionId) {
        if self.waiting.insert(partition) {
            self.order.push_back(partition);
        }
    }

    /// Adds `partition` at the front. If it is already queued, it keeps its position.
    pub fn push_front(&mut self, partition: PartitionId) {
        if self.waiting.insert(partition) {
            self.order.push_front(partition);
        }
    }

    /// The first partition.
    pub fn front(&self) -> Option<PartitionId> {
        self.order.front().copied()
    }

    /// Removes the first partition.
    pub fn pop(&mut self) -> Option<PartitionId> {
        let partition = self.order.pop_front()?;
        self.waiting.remove(&partition);
        Some(partition)
    }

    /// Whether `partition` is queued.
    pub fn has(&self, partition: PartitionId) -> bool {
        self.waiting.contains(&partition)
    }

    /// Removes `partition`, if it is queued.
    pub fn remove(&mut self, partition: PartitionId) {
        if self.waiting.remove(&partition) {
            self.order.retain(|waiting| *waiting != partition);
        }
    }

    /// Keeps only the partitions for which `wants` holds.
    pub fn retain(&mut self, wants: impl Fn(PartitionId) -> bool) {
        self.order.retain(|partition| wants(*partition));
        self.waiting.retain(|partition| wants(*partition));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: PartitionId = PartitionId(1);
    const B: PartitionId = PartitionId(2);

    #[test]
    fn nobody_waits_twice_nor_is_put_off_by_asking_again() {
        let mut turns = Turns::default();
        turns.push_back(A);
        turns.push_back(B);
        turns.push_back(A);
        turns.push_front(B);
        assert_eq!((turns.pop(), turns.pop(), turns.pop()), (Some(A), Some(B), None));
    }

    #[test]
    fn who_wants_nothing_any_more_may_come_back_last() {
        let mut turns = Turns::default();
        turns.push_back(A);
        turns.push_back(B);
        turns.remove(A);
        assert!(!turns.has(A));
        turns.push_back(A);
        assert_eq!((turns.pop(), turns.pop()), (Some(B), Some(A)));
    }
}
