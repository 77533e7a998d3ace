//! A cursor for each position on the ring. They outlast any change of the partitions.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use peer_ring_core::planted;
use peer_ring_kv_core::history::Cursor;

/// Each entry holds from its position up to the next entry. `None` stands for no cursor yet.
pub(super) struct Cursors(BTreeMap<u64, Option<Cursor>>);

impl Cursors {
    pub fn new(everywhere: Option<Cursor>) -> Self {
        Self([(0, everywhere)].into())
    }

    pub fn at(&self, position: u64) -> Option<Cursor> {
        *self.0.range(..=position).next_back().expect("the first entry is at zero").1
    }

    /// The cursors of some positions.
    pub fn within(&self, positions: &RangeInclusive<u64>) -> impl Iterator<Item = Option<Cursor>> {
        let later = self.0.range(positions.clone()).map(|it| *it.1);
        let is_skipped = planted!("merged-partition-has-its-first-cursor");
        std::iter::once(self.at(*positions.start())).chain(later.filter(move |_| !is_skipped))
    }

    /// A cursor that is nowhere ahead of those that some positions have.
    pub fn least(&self, positions: &RangeInclusive<u64>) -> Option<Cursor> {
        self.within(positions).flatten().reduce(|one, other| Cursor {
            stamp: one.stamp.min(other.stamp),
            epoch: one.epoch.min(other.epoch),
        })
    }

    /// Moves the cursors of some positions forward to `to`. Those without one get `first`.
    pub fn advance(&mut self, positions: &RangeInclusive<u64>, to: Cursor, first: Cursor) {
        for edge in [Some(*positions.start()), positions.end().checked_add(1)].into_iter().flatten()
        {
            self.0.insert(edge, self.at(edge));
        }
        for (_, cursor) in self.0.range_mut(positions.clone()) {
            *cursor = Some(cursor.map_or(first, |it| it.max(to)));
        }
    }
}

#[cfg(test)]
mod tests {
    use peer_ring_core::hlc::Stamp;
    use peer_ring_core::id::Epoch;

    use super::*;

    fn cursor(stamp: u64, epoch: u64) -> Cursor {
        Cursor { stamp: Stamp(stamp), epoch: Epoch(epoch) }
    }

    #[test]
    fn a_merged_partition_is_read_from_its_earliest_part_and_no_cursor_goes_back() {
        let mut cursors = Cursors::new(None);
        cursors.advance(&(0..=9), cursor(1, 1), cursor(7, 1));
        cursors.advance(&(10..=19), cursor(1, 1), cursor(3, 2));
        assert_eq!((cursors.least(&(0..=19)), cursors.at(20)), (Some(cursor(3, 1)), None));
        cursors.advance(&(0..=19), cursor(5, 3), cursor(9, 3));
        assert_eq!([9, 10].map(|at| cursors.at(at)), [Some(cursor(7, 1)), Some(cursor(5, 3))]);
    }
}
