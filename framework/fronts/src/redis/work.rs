//! The [steps](peer_ring_core::work) that a connection's task takes for modules before it yields.
//!
//! A module's command runs on the connection's thread, and a pipeline, a transaction or a script may bring thousands.

use std::cell::Cell;

use peer_ring_core::work::STEPS_MAX;

/// A few milliseconds.
const STEPS_BEFORE_YIELDING: u64 = 50_000;

thread_local! {
    static STEPS: Cell<u64> = const { Cell::new(0) };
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
