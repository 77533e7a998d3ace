//! The contract between actors, which decide, and runtimes, which perform the effects.
//!
//! An actor is a value that handles one typed message at a time and outputs typed messages. It
//! never blocks, and has no clock, socket, thread or random source beyond what is passed in. The
//! runtime (actix in production, the simulator in tests) passes the time with every call, performs
//! the outputs, and wakes the actor at its [`Actor::deadline`].

use std::collections::VecDeque;
use std::ops::Add;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The logic of one concern of a node. A runtime performs its effects.
pub trait Actor {
    /// The actor's inputs: every event except the passage of time.
    type In;
    /// The effects that the actor can request.
    type Out;

    /// Handles one message and pushes the resulting outputs to `out`.
    fn handle(&mut self, now: Now, input: Self::In, out: &mut Outbox<Self::Out>);

    /// As [`Actor::handle`], for a runtime that has more messages at hand. The actor may put the work off
    /// until [`Actor::release`], or until any other call.
    fn gather(&mut self, now: Now, input: Self::In, out: &mut Outbox<Self::Out>) {
        self.handle(now, input, out);
    }

    /// Does the work that [`Actor::gather`] has put off.
    fn release(&mut self, _out: &mut Outbox<Self::Out>) {}

    /// When [`Actor::wake`] is next due; `None` while the actor only waits for messages.
    ///
    /// May change with every call of `handle` or `wake`; the latest answer is the valid one.
    fn deadline(&self) -> Option<Instant>;

    /// Runs the work that is due. An early call is harmless.
    fn wake(&mut self, now: Now, out: &mut Outbox<Self::Out>);
}

/// A point on a node's own monotonic clock, in nanoseconds since an arbitrary start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Instant(pub u64);

impl Instant {
    /// The time from `earlier` to `self`; zero when `earlier` is later.
    #[must_use]
    pub fn since(self, earlier: Self) -> Duration {
        Duration::from_nanos(self.0.saturating_sub(earlier.0))
    }

    /// The same in whole milliseconds.
    #[inline]
    pub(crate) fn millis_since(self, earlier: Self) -> u64 {
        self.0.saturating_sub(earlier.0) / 1_000_000
    }
}

impl Add<Duration> for Instant {
    type Output = Self;

    #[inline]
    fn add(self, span: Duration) -> Self {
        let nanos = u64::try_from(span.as_nanos()).unwrap_or(u64::MAX);
        Self(self.0.saturating_add(nanos))
    }
}

/// The earliest of some deadlines. This runs for every input, and is cheaper than a chain of iterators.
#[inline]
pub(crate) fn earliest<const N: usize>(all: [Option<Instant>; N]) -> Option<Instant> {
    let at = all.iter().fold(u64::MAX, |at, it| at.min(it.map_or(u64::MAX, |it| it.0)));
    (at < u64::MAX || all.iter().any(Option::is_some)).then_some(Instant(at))
}

/// A reading of a node's wall clock, in milliseconds since the Unix epoch.
///
/// Wall clocks differ between nodes and may jump. They are used only for stamps (corrected by the
/// hybrid logical clock) and expiry.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Wall(pub u64);

impl Wall {
    /// The instant `span` later, rounded up to a whole millisecond.
    #[must_use]
    pub fn after(self, span: Duration) -> Self {
        let millis = u64::try_from(span.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX);
        Self(self.0.saturating_add(millis))
    }
}

/// The current time, passed to an actor with every call.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Now {
    /// The monotonic clock: for deadlines and latencies.
    pub tick: Instant,
    /// The wall clock: for stamps and expiry.
    pub wall: Wall,
}

/// The outputs of one call to an actor, in order.
#[derive(Debug)]
pub struct Outbox<T>(VecDeque<T>);

impl<T> Outbox<T> {
    /// An empty outbox.
    #[must_use]
    pub fn new() -> Self {
        Self(VecDeque::new())
    }

    /// Appends an output.
    #[inline]
    pub fn push(&mut self, order: T) {
        self.0.push_back(order);
    }

    /// Removes and returns the oldest output.
    #[inline]
    pub fn pop(&mut self) -> Option<T> {
        pop_and_rewind(&mut self.0)
    }

    /// Removes all outputs, oldest first, and keeps the capacity.
    pub fn drain(&mut self) -> impl Iterator<Item = T> + '_ {
        self.0.drain(..)
    }

    /// Iterates over the outputs, oldest first.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &T> {
        self.0.iter()
    }

    /// Whether there are no outputs.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The number of queued outputs.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }
}

impl<T> Default for Outbox<T> {
    fn default() -> Self {
        Self::new()
    }
}

/// Removes the first element. A queue that has none starts again at the beginning of its buffer.
/// Otherwise it would walk through all the room that it has ever needed, and out of the processor's cache.
#[inline]
pub(crate) fn pop_and_rewind<T>(queue: &mut VecDeque<T>) -> Option<T> {
    if queue.is_empty() {
        queue.clear();
    }
    queue.pop_front()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_to_live_below_a_millisecond_still_lives_one() {
        assert_eq!(Wall(5).after(Duration::from_nanos(1)), Wall(6));
        assert_eq!(Wall(5).after(Duration::from_millis(2)), Wall(7));
    }

    #[test]
    fn instants_do_not_overflow() {
        assert_eq!(Instant(3) + Duration::MAX, Instant(u64::MAX));
        assert_eq!(Instant(3).since(Instant(9)), Duration::ZERO);
    }
}
