//! The current time: a node's wall clock, bounded by the clocks of a majority.
//!
//! A clock may briefly be hours off, after a machine slept or a time server was wrong. Records
//! would then expire early and stamps would run ahead. So each probe asks the peer for its time,
//! and the node corrects its own clock: a time counts as reached only when a majority of all
//! clocks, its own included, has reached it. Each reading is stored as an offset from this node's
//! monotonic clock, which is never set. The peer read its clock at some moment of the probe's round trip, so a slow
//! network widens the bounds, and corrects no clock that is right.
//!
//! The same responses give the offsets of the peers' monotonic clocks. A node uses them to send a
//! deadline after which the peer must not start a request. The peer may sleep, or the network may
//! delay the request, until the caller has given up.

use std::time::Duration;

use crate::actor::{Instant, Now, Wall};

/// The clock difference that is tolerated without correction. A time to live is that much shorter or longer if one
/// clock sets it and another ends it, and a change waits that long for a majority's clocks.
const TOLERANCE_MS: i64 = 50;
/// Smaller changes of the bounds are not published.
const MOVED_MS: u64 = 25;

/// How far a wall clock is from a monotonic one, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Offset(i64);

impl Offset {
    /// The offset of a wall clock that reads `wall` when the monotonic clock reads `tick`.
    #[must_use]
    pub fn of(wall: Wall, tick: Instant) -> Self {
        Self(signed(wall.0) - signed(tick.0 / 1_000_000))
    }
}

/// The threshold for publishing a changed offset between monotonic clocks.
const TICK_MOVED: Duration = Duration::from_millis(50);

/// How far a peer's monotonic clock is ahead of this node's, in nanoseconds.
///
/// The probe response takes time to arrive, so this slightly underestimates the peer's clock.
/// Deadlines converted with it are slightly early.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TickOffset(i64);

impl TickOffset {
    /// The offset of a clock that reads `theirs` when this node's reads `ours`.
    #[must_use]
    pub fn of(theirs: Instant, ours: Instant) -> Self {
        Self(signed(theirs.0) - signed(ours.0))
    }

    /// Converts `at` from this node's clock to the peer's.
    #[must_use]
    pub fn there(self, at: Instant) -> Instant {
        Instant(at.0.saturating_add_signed(self.0))
    }

    /// Whether this differs significantly from `other`.
    #[must_use]
    pub fn has_moved_from(self, other: Self) -> bool {
        u128::from(self.0.abs_diff(other.0)) > TICK_MOVED.as_nanos()
    }
}

/// The earliest and the latest time that a majority's clocks allow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockBounds {
    /// The lower bound, as an offset; `i64::MIN` if unbounded.
    pub earliest: i64,
    /// The upper bound, as an offset; `i64::MAX` if unbounded.
    pub latest: i64,
}

impl Default for ClockBounds {
    fn default() -> Self {
        Self { earliest: i64::MIN, latest: i64::MAX }
    }
}

/// The offsets of the peers' clocks, latest clock first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Offsets(Vec<Offset>);

impl Offsets {
    /// Replaces a clock's previous reading with a new one.
    ///
    /// # Panics
    /// When `before` is not among the offsets.
    pub fn replace(&mut self, before: Option<Offset>, new: Option<Offset>) {
        if before == new {
            return;
        }
        if let Some(before) = before {
            let at = self.0.binary_search_by(|it| before.cmp(it)).expect("it was put here");
            self.0.remove(at);
        }
        if let Some(new) = new {
            self.0.insert(self.0.partition_point(|it| *it > new), new);
        }
    }

    /// The bounds that these clocks set to this node's.
    #[must_use]
    pub fn bounds(&self) -> ClockBounds {
        // With the clocks sorted latest first, the one at the majority position shows the time that
        // a majority has reached. Counting the local clock, that is the local time clamped to these
        // two.
        let majority = self.0.len().div_ceil(2) + 1;
        let latest = majority.checked_sub(2).and_then(|at| self.0.get(at));
        let earliest = self.0.get(majority - 1);
        ClockBounds {
            earliest: earliest.map_or(i64::MIN, |it| it.0.saturating_sub(TOLERANCE_MS)),
            latest: latest.map_or(i64::MAX, |it| it.0.saturating_add(TOLERANCE_MS)),
        }
    }
}

impl ClockBounds {
    /// Whether these bounds differ significantly from `others`.
    #[must_use]
    pub fn have_moved_from(self, others: Self) -> bool {
        let is_far = |one: i64, other: i64| one.abs_diff(other) > MOVED_MS;
        is_far(self.earliest, others.earliest) || is_far(self.latest, others.latest)
    }

    /// Returns `now` with its wall time clamped to these bounds.
    #[must_use]
    pub fn agree(self, now: Now) -> Now {
        let trusts_one_clock = crate::planted!("one-clock-is-believed");
        if trusts_one_clock || crate::planted!("lock-expires-by-a-fast-clock") {
            return now;
        }
        let tick_ms = signed(now.tick.0 / 1_000_000);
        let at = |offset: i64| tick_ms.saturating_add(offset);
        let wall = signed(now.wall.0).clamp(at(self.earliest), at(self.latest));
        Now { wall: Wall(u64::try_from(wall).unwrap_or(0)), ..now }
    }
}

fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_MS: u64 = 3_600_000;

    /// The corrected time of a node whose clock reads `own` while its peers' clocks read `others`.
    fn agreed(own: u64, others: &[u64]) -> u64 {
        let now = |wall| Now { tick: Instant(7_000_000_000), wall: Wall(wall) };
        let mut offsets = Offsets::default();
        for wall in others {
            offsets.replace(None, Some(Offset::of(Wall(*wall), now(own).tick)));
        }
        offsets.bounds().agree(now(own)).wall.0
    }

    #[test]
    fn a_time_here_is_known_there_whichever_clock_is_ahead() {
        let (young, old) = (Instant(2_000_000_000), Instant(9_000_000_000));
        assert_eq!(
            TickOffset::of(old, young).there(Instant(2_500_000_000)),
            Instant(9_500_000_000)
        );
        assert_eq!(
            TickOffset::of(young, old).there(Instant(9_500_000_000)),
            Instant(2_500_000_000)
        );
        let slower = TickOffset::of(Instant(8_960_000_000), young);
        assert!(!slower.has_moved_from(TickOffset::of(old, young)));
        assert!(slower.has_moved_from(TickOffset::of(Instant(9_020_000_000), young)));
    }

    #[test]
    fn a_new_reading_takes_the_place_of_the_one_before() {
        let mut offsets = Offsets::default();
        for (before, new) in [(None, Some(1)), (None, Some(3)), (None, Some(1)), (Some(1), Some(2))]
        {
            offsets.replace(before.map(Offset), new.map(Offset));
        }
        assert_eq!(offsets, Offsets(vec![Offset(3), Offset(2), Offset(1)]));
        offsets.replace(Some(Offset(2)), None);
        assert_eq!(offsets, Offsets(vec![Offset(3), Offset(1)]));
    }

    #[test]
    fn a_clock_alone_ahead_is_not_believed() {
        let right = 20 * HOUR_MS;
        assert_eq!(agreed(right + HOUR_MS, &[right, right]), right + 50);
        assert_eq!(agreed(right + HOUR_MS, &[right]), right + 50);
        assert_eq!(agreed(right, &[right + HOUR_MS, right]), right);
        assert_eq!(agreed(right, &[right + HOUR_MS]), right);
    }

    #[test]
    fn a_clock_alone_behind_is_not_believed_by_more_than_one_other() {
        let right = 20 * HOUR_MS;
        assert_eq!(agreed(right - HOUR_MS, &[right, right]), right - 50);
        assert_eq!(agreed(right - HOUR_MS, &[right]), right - HOUR_MS, "it may be the right one");
        assert_eq!(agreed(right - HOUR_MS, &[right, right, right]), right - 50);
    }

    #[test]
    fn clocks_that_agree_leave_each_other_alone() {
        assert_eq!(agreed(5_000, &[]), 5_000);
        assert_eq!(agreed(5_100, &[5_000, 5_100, 4_900, 5_050]), 5_100);
    }

    #[test]
    fn a_later_time_is_believed_when_a_majority_has_it() {
        let right = 20 * HOUR_MS;
        assert_eq!(agreed(right - HOUR_MS, &[right, right, right - HOUR_MS, right]), right - 50);
    }
}
