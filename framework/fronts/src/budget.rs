//! The memory budget that all connections of one front share.
//!
//! Each connection has its own limits, but there are many connections. Small amounts are not
//! counted, so connections with small requests touch no shared state and never wait.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// A connection's usage below this size counts as zero.
const SMALL_BYTES: usize = 64 * 1024;

/// The total memory that all connections may hold.
#[derive(Debug)]
pub struct Budget {
    bytes_max: usize,
    bytes: AtomicUsize,
}

/// One connection's share of the budget.
#[derive(Debug)]
pub struct Share {
    budget: Arc<Budget>,
    bytes: usize,
}

/// Too little of the budget is free.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NoRoom;

impl Budget {
    /// A budget of `bytes_max` bytes.
    pub fn new(bytes_max: u32) -> Arc<Self> {
        Arc::new(Self { bytes_max: bytes_max as usize, bytes: AtomicUsize::new(0) })
    }

    /// An empty share.
    pub fn share(self: &Arc<Self>) -> Share {
        Share { budget: Arc::clone(self), bytes: 0 }
    }
}

impl Share {
    /// Resizes this share to `bytes`. The share is unchanged if the budget has no room.
    #[inline]
    pub fn resize(&mut self, bytes: usize) -> Result<(), NoRoom> {
        let bytes = if bytes < SMALL_BYTES { 0 } else { bytes };
        if bytes <= self.bytes {
            if bytes < self.bytes {
                self.budget.bytes.fetch_sub(self.bytes - bytes, Ordering::Relaxed);
                self.bytes = bytes;
            }
            return Ok(());
        }
        let more = bytes - self.bytes;
        let before = self.budget.bytes.fetch_add(more, Ordering::Relaxed);
        if before + more > self.budget.bytes_max {
            self.budget.bytes.fetch_sub(more, Ordering::Relaxed);
            return Err(NoRoom);
        }
        self.bytes = bytes;
        Ok(())
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.budget.bytes.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_together_hold_no_more_than_the_budget() {
        let budget = Budget::new(1_000_000);
        let (mut one, mut other) = (budget.share(), budget.share());
        assert_eq!(one.resize(700_000), Ok(()));
        assert_eq!(other.resize(700_000), Err(NoRoom));
        assert_eq!(other.resize(300_000), Ok(()));
        assert_eq!(one.resize(800_000), Err(NoRoom));
        drop(other);
        assert_eq!(one.resize(800_000), Ok(()));
        assert_eq!(one.resize(0), Ok(()));
        assert_eq!(budget.bytes.load(Ordering::Relaxed), 0);
    }

    #[test]
    fn what_is_small_needs_no_room() {
        let budget = Budget::new(1);
        assert_eq!(budget.share().resize(SMALL_BYTES - 1), Ok(()));
        assert_eq!(budget.share().resize(SMALL_BYTES), Err(NoRoom));
    }
}
