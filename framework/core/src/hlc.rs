//! The hybrid logical clock: stamps that respect causality and stay near wall time.
//!
//! Kulkarni, Demirbas, Madappa, Avva and Leone, *Logical Physical Clocks* (2014). A stamp is one
//! number: milliseconds since the Unix epoch in the upper 48 bits, a counter in the lower 16. The
//! counter may overflow into the milliseconds, which only means that the clock runs ahead of the
//! wall for a moment.

use serde::{Deserialize, Serialize};

use crate::actor::Wall;
use crate::rare::{Mark, reached};

const COUNTER_BITS: u32 = 16;

/// A hybrid logical timestamp. Zero precedes all others and is never given to a write.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Stamp(pub u64);

impl Stamp {
    /// The stamp that comes before all others.
    pub const ZERO: Self = Self(0);
    /// The stamp of a write that only asks for the replicas' versions. No replica stores it.
    pub const PROBE: Self = Self(1);
    /// The lowest stamp that replicas reject. It is in the year 6429, so no correct clock gives it.
    ///
    /// A record with such a stamp would win forever, and clocks that observed it would overflow.
    pub const LIMIT: Self = Self(1 << 63);

    /// Whether the stamp is below [`Stamp::LIMIT`], so that a replica may accept it.
    #[must_use]
    pub fn is_credible(self) -> bool {
        self < Self::LIMIT
    }

    /// The first stamp of the millisecond `wall`.
    #[must_use]
    pub fn at(wall: Wall) -> Self {
        Self(wall.0.min(Self::LIMIT.wall().0) << COUNTER_BITS)
    }

    /// The stamp right after it.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    /// Its wall part.
    #[must_use]
    pub fn wall(self) -> Wall {
        Wall(self.0 >> COUNTER_BITS)
    }
}

/// One node's hybrid logical clock.
#[derive(Clone, Debug, Default)]
pub struct Clock {
    last: Stamp,
}

impl Clock {
    /// A stamp later than every one given or observed before, and not before `wall`.
    pub fn tick(&mut self, wall: Wall) -> Stamp {
        let next = crate::planted!("same-stamp", self.last.next(), self.last);
        self.last = Stamp::at(wall).max(next);
        if self.last.wall().0 >= wall.0.saturating_add(1_000) {
            reached(Mark::ClockFarBehind);
        }
        self.last
    }

    /// Makes every later stamp come after `seen`, unless that is not credible.
    pub fn observe(&mut self, seen: Stamp) {
        if seen.is_credible() {
            self.last = self.last.max(seen);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stamps_only_ever_grow() {
        let mut clock = Clock::default();
        let first = clock.tick(Wall(1_000));
        let jumped_back = clock.tick(Wall(10));
        assert!(jumped_back > first);
        assert_eq!(first.wall(), Wall(1_000));
    }

    #[test]
    fn a_stamp_comes_after_all_that_was_observed() {
        let mut clock = Clock::default();
        let ahead = Stamp(u64::from(u32::MAX) << 16 | 9);
        clock.observe(ahead);
        assert!(clock.tick(Wall(1)) > ahead);
    }

    #[test]
    fn a_stamp_that_nobody_can_have_given_does_not_move_the_clock() {
        let mut clock = Clock::default();
        clock.observe(Stamp(u64::MAX));
        assert_eq!(clock.tick(Wall(7)).wall(), Wall(7));
    }

    #[test]
    fn a_wall_clock_that_has_gone_mad_does_not_wrap_around() {
        let mut clock = Clock::default();
        assert!(clock.tick(Wall(u64::MAX)) >= Stamp::LIMIT);
    }

    #[test]
    fn a_full_counter_carries_into_the_milliseconds() {
        let mut clock = Clock::default();
        clock.observe(Stamp(5 << 16 | 0xffff));
        assert_eq!(clock.tick(Wall(5)).wall(), Wall(6));
    }
}
