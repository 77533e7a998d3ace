//! How long a command may hold its thread.
//!
//! Work is counted in **steps**, so a node that is paused or starved refuses nothing. A step takes 40 to 100 ns.
//! What reads, writes or matches for a command [charges](crate::app::Records::charge) it. A command that has too many
//! steps is unwound at that place, so its code needs no checks of its own.
//!
//! A pipeline may bring a thousand long commands at once. So a **turn**, the inputs that a shard is given at one instant, has
//! a limit too. Beyond it the shard takes only short ones.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicU64, Ordering};

use crate::actor::Instant;

/// The default limit of one command.
pub const STEPS_MAX: u64 = 5_000_000;
/// Copying so many bytes is a step.
pub const BYTES_A_STEP: u64 = 48;
/// A command of up to so many steps is short.
pub(crate) const SHORT_STEPS_MAX: u64 = 20_000;
/// A turn takes long commands until they add up to so many of the longest.
const LONGEST_IN_A_TURN: u64 = 3;

/// The work of a shard's current turn, which its replicas share.
#[derive(Debug)]
pub(crate) struct Turn {
    steps_max: AtomicU64,
    long_steps: AtomicU64,
    /// When they were taken.
    at: AtomicU64,
}

impl Default for Turn {
    fn default() -> Self {
        Self { steps_max: AtomicU64::new(STEPS_MAX), long_steps: 0.into(), at: 0.into() }
    }
}

impl Turn {
    pub fn set_limit(&self, steps_max: u64) {
        self.steps_max.store(steps_max, Ordering::Relaxed);
    }

    /// Ends the turn, unless it is that of `now`.
    #[inline]
    pub fn go_on(&self, now: Instant) {
        if self.at.load(Ordering::Relaxed) != now.0 {
            self.long_steps.store(0, Ordering::Relaxed);
        }
    }

    /// Counts a command that has ended.
    #[inline]
    pub fn add(&self, now: Instant, steps: u64) {
        if steps > SHORT_STEPS_MAX {
            self.at.store(now.0, Ordering::Relaxed);
            self.long_steps.fetch_add(steps.min(self.steps_max()), Ordering::Relaxed);
        }
    }

    #[inline]
    pub fn is_full(&self) -> bool {
        let long_steps = self.long_steps.load(Ordering::Relaxed);
        long_steps > 0 && long_steps / LONGEST_IN_A_TURN >= self.steps_max.load(Ordering::Relaxed)
    }

    /// The limit of the next command.
    #[inline]
    pub fn steps_max(&self) -> u64 {
        if self.is_full() { SHORT_STEPS_MAX } else { self.steps_max.load(Ordering::Relaxed) }
    }

    /// Unwinds a long command, if it has too many `steps`.
    #[cold]
    pub fn review(&self, steps: u64) {
        match self.steps_max() {
            steps_max if steps <= steps_max => {}
            _ if self.is_full() => give_way(),
            steps_max => resume_unwind(Box::new(TooMuchWork { steps_max })),
        }
    }
}

/// A command has exceeded its own limit, and would do so again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TooMuchWork {
    /// That limit.
    pub steps_max: u64,
}

struct GivesWay;

/// Unwinds a command that may succeed later. It fails as overloaded.
pub(crate) fn give_way() -> ! {
    resume_unwind(Box::new(GivesWay))
}

impl TooMuchWork {
    /// Does `work`, so that the app can answer with an error of its own. Otherwise the command fails as overloaded.
    ///
    /// # Errors
    /// It was unwound halfway. The caller must discard its writes.
    pub fn catch<T>(work: impl FnOnce() -> T) -> Result<T, Self> {
        catch_unwind(AssertUnwindSafe(work))
            .map_err(|cause| *cause.downcast().unwrap_or_else(|other| resume_unwind(other)))
    }
}

/// Whether a handler was unwound for its work, and has not panicked.
pub(crate) fn is_cause(of_unwinding: &(dyn Any + Send)) -> bool {
    of_unwinding.is::<TooMuchWork>() || of_unwinding.is::<GivesWay>()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_gets_its_steps_and_no_more() {
        let turn = Turn::default();
        let results = [STEPS_MAX, STEPS_MAX + 1].map(|it| TooMuchWork::catch(|| turn.review(it)));
        assert_eq!(results, [Ok(()), Err(TooMuchWork { steps_max: STEPS_MAX })]);
    }

    #[test]
    fn only_long_commands_fill_a_turn_and_only_they_are_then_turned_away() {
        let turn = Turn::default();
        (0..10_000).for_each(|_| turn.add(Instant(1), SHORT_STEPS_MAX));
        turn.add(Instant(1), u64::MAX);
        turn.add(Instant(1), STEPS_MAX);
        assert_eq!(turn.steps_max(), STEPS_MAX);
        turn.add(Instant(1), STEPS_MAX);
        turn.review(SHORT_STEPS_MAX);
        let unwound = catch_unwind(|| TooMuchWork::catch(|| turn.review(SHORT_STEPS_MAX + 1)));
        assert!(is_cause(unwound.unwrap_err().as_ref()), "an app must not answer it as too large");
        turn.go_on(Instant(1));
        assert!(turn.is_full());
        turn.go_on(Instant(2));
        assert_eq!(turn.steps_max(), STEPS_MAX);
    }
}
