//! What a connection's task does before it yields: [steps](peer_ring_core::work) for modules, and bytes for its socket.
//!
//! A module's command runs on the connection's thread, and a pipeline, a transaction or a script may bring thousands.

use std::cell::Cell;

use peer_ring_core::work::STEPS_MAX;

/// A few milliseconds.
const STEPS_BEFORE_YIELDING: u64 = 50_000;

/// Otherwise each of hundreds of subscribers would fill its socket, which takes megabytes, while other clients wait.
const BYTES_BEFORE_YIELDING: usize = 512 << 10;
/// Input counts so many times, so that subscribers keep up with a publisher on their thread.
const INPUT_WEIGHT: usize = 4;

thread_local! {
    static STEPS: Cell<u64> = const { Cell::new(0) };
}

/// Forgets the count of a task that has ended in the middle of a turn.
#[inline]
pub(super) fn begin() {
    STEPS.set(0);
}

/// Counts steps. The task must call [`give_way`] before it waits for more input.
#[inline]
pub fn charge(steps: u64) {
    STEPS.set(STEPS.get().saturating_add(steps));
}

/// Whether [`give_way`] would yield.
#[inline]
#[must_use]
pub fn is_long() -> bool {
    STEPS.get() > STEPS_BEFORE_YIELDING
}

/// Whether work that cannot yield must be refused.
#[must_use]
pub fn is_too_much() -> bool {
    STEPS.get() > STEPS_MAX
}

/// Begins a new count, and lets the thread's other tasks run if the last one was long.
#[inline]
pub async fn give_way() {
    if STEPS.take() > STEPS_BEFORE_YIELDING {
        tokio::task::yield_now().await;
    }
}

/// The bytes that a connection has moved since it last yielded for them.
#[derive(Default)]
pub(super) struct Traffic(usize);

impl Traffic {
    /// Counts a turn, and returns whether the task must yield.
    #[inline]
    pub fn add(&mut self, bytes_in: usize, bytes_out: usize) -> bool {
        self.0 += INPUT_WEIGHT * bytes_in + bytes_out;
        let is_much = self.0 >= BYTES_BEFORE_YIELDING;
        if is_much {
            self.0 = 0;
        }
        is_much
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[test]
    fn a_task_gives_way_once_after_its_steps_add_up_to_a_long_turn() {
        let yields_after = |charges: &[u64]| {
            charges.iter().copied().for_each(charge);
            give_way().now_or_never().is_none()
        };
        assert!(!yields_after(&[STEPS_BEFORE_YIELDING]));
        assert!(yields_after(&[STEPS_BEFORE_YIELDING, 1]));
        assert!(!yields_after(&[1]));
    }

    #[test]
    fn a_connection_yields_once_for_each_half_megabyte_and_sooner_for_input() {
        let mut traffic = Traffic::default();
        assert_eq!([256 << 10; 4].map(|bytes| traffic.add(0, bytes)), [false, true, false, true]);
        assert_eq!([64 << 10; 2].map(|bytes| traffic.add(bytes, 0)), [false, true]);
    }
}
