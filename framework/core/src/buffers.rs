//! The memory that a node's requests, replies and messages share.
//!
//! Whoever makes a buffer takes a [`Share`] of the node's [`Budget`] for it. There are few such places, and all commands
//! pass them: a connection's input and output, an HTTP body, and a replica's reply and undecided writes. A share that
//! [travels with its bytes](Budget::hold) ends when their last user drops them, wherever that is.
//!
//! Small buffers are not counted. So usual requests touch no shared state, and go on while large ones are refused.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;

/// A smaller buffer counts as none.
pub const COUNTED_BYTES_MIN: usize = 16 << 10;
/// A smaller buffer has the best [`Claim`], whatever it is for.
pub const LARGE_BYTES_MIN: usize = 64 << 10;

/// The memory of all buffers of a node. It has no limit until it is given one.
#[derive(Debug)]
pub struct Budget {
    bytes_max: AtomicUsize,
    bytes: AtomicUsize,
}

/// What a buffer is for. The further a request has come, the more room it finds, so that few fail halfway.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Claim {
    /// A new request, up to the limit.
    Request,
    /// What a command has made, and may still give up: up to one and a half times the limit.
    Result,
    /// What is on its way to a client: up to twice the limit.
    Output,
}

/// One holder's part of the budget.
#[derive(Debug)]
pub struct Share {
    budget: Arc<Budget>,
    bytes: usize,
}

/// Too little of the budget is free.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NoRoom;

impl Default for Budget {
    fn default() -> Self {
        Self { bytes_max: AtomicUsize::new(usize::MAX), bytes: AtomicUsize::new(0) }
    }
}

impl Budget {
    /// Sets the limit for new requests.
    pub fn set_limit(&self, bytes_max: usize) {
        self.bytes_max.store(bytes_max, Ordering::Relaxed);
    }

    /// The sum of all shares.
    pub fn used(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    /// An empty share.
    pub fn share(self: &Arc<Self>) -> Share {
        Share { budget: Arc::clone(self), bytes: 0 }
    }

    /// Takes a share of `weight` bytes, which lasts as long as `bytes` or any clone or slice of them.
    ///
    /// # Errors
    /// There is no room, and `bytes` are as they were.
    pub fn hold(
        self: &Arc<Self>,
        bytes: &mut Bytes,
        weight: usize,
        claim: Claim,
    ) -> Result<(), NoRoom> {
        let mut share = self.share();
        share.resize(weight, claim)?;
        *bytes = Bytes::from_owner(Held { bytes: std::mem::take(bytes), _share: share });
        Ok(())
    }
}

impl Share {
    /// Resizes this share to `bytes`.
    ///
    /// # Errors
    /// There is no room, and the share is as it was.
    #[inline]
    pub fn resize(&mut self, bytes: usize, claim: Claim) -> Result<(), NoRoom> {
        let bytes = if bytes < COUNTED_BYTES_MIN { 0 } else { bytes };
        if bytes == self.bytes { Ok(()) } else { self.change(bytes, claim) }
    }

    fn change(&mut self, bytes: usize, claim: Claim) -> Result<(), NoRoom> {
        let limit = self.budget.bytes_max.load(Ordering::Relaxed);
        let limit = match if bytes < LARGE_BYTES_MIN { Claim::Output } else { claim } {
            Claim::Request => limit,
            Claim::Result => limit.saturating_add(limit / 2),
            Claim::Output => limit.saturating_mul(2),
        };
        let changed = |all: usize| {
            (all - self.bytes).checked_add(bytes).filter(|it| bytes < self.bytes || *it <= limit)
        };
        self.budget
            .bytes
            .try_update(Ordering::Relaxed, Ordering::Relaxed, changed)
            .or(Err(NoRoom))?;
        self.bytes = bytes;
        Ok(())
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        if self.bytes > 0 {
            self.budget.bytes.fetch_sub(self.bytes, Ordering::Relaxed);
        }
    }
}

struct Held {
    bytes: Bytes,
    _share: Share,
}

impl AsRef<[u8]> for Held {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn budget_of(bytes_max: usize) -> Arc<Budget> {
        let budget = Arc::<Budget>::default();
        budget.set_limit(bytes_max);
        budget
    }

    #[test]
    fn requests_stop_at_the_limit_and_what_they_make_goes_further() {
        let budget = budget_of(1_000_000);
        let (mut one, mut other) = (budget.share(), budget.share());
        assert_eq!(one.resize(700_000, Claim::Request), Ok(()));
        for (claim, room) in
            [(Claim::Request, 300_000), (Claim::Result, 800_000), (Claim::Output, 1_300_000)]
        {
            assert_eq!([room + 1, room].map(|it| other.resize(it, claim)), [Err(NoRoom), Ok(())]);
        }
        assert_eq!(one.resize(600_000, Claim::Request), Ok(()), "a share can always shrink");
        drop((one, other));
        assert_eq!(budget.used(), 0);
    }

    #[test]
    fn a_small_request_finds_room_when_large_ones_do_not() {
        let budget = budget_of(LARGE_BYTES_MIN - 1);
        let fits =
            |budget: &Arc<Budget>, bytes| budget.share().resize(bytes, Claim::Request).is_ok();
        let mut full = budget.share();
        full.resize(LARGE_BYTES_MIN - 1, Claim::Request).unwrap();
        assert!(fits(&budget, LARGE_BYTES_MIN - 1) && !fits(&budget, LARGE_BYTES_MIN));
        let none = budget_of(0);
        assert!(fits(&none, COUNTED_BYTES_MIN - 1) && !fits(&none, COUNTED_BYTES_MIN));
    }

    #[test]
    fn held_bytes_count_until_their_last_slice_is_dropped() {
        let (budget, mut bytes) = (budget_of(1 << 20), Bytes::from_static(b"value"));
        budget.hold(&mut bytes, 100_000, Claim::Result).unwrap();
        let slice = bytes.slice(1..);
        drop(bytes);
        assert_eq!((&slice[..], budget.used()), (&b"alue"[..], 100_000));
        drop(slice);
        assert_eq!(budget.used(), 0);
    }
}
