//! The table of a shard's callers.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};

use peer_ring_core::id::CallerId;

/// What is kept for each caller. The node numbers its callers itself, so nobody can choose ids that collide.
pub type Callers<T> = HashMap<CallerId, T, BuildHasherDefault<Fibonacci>>;

/// Fibonacci hashing: one multiplication spreads consecutive numbers.
#[derive(Default)]
pub struct Fibonacci(u64);

impl Hasher for Fibonacci {
    #[inline]
    fn write_u64(&mut self, number: u64) {
        self.0 = (self.0 ^ number).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    }

    fn write(&mut self, bytes: &[u8]) {
        bytes.iter().for_each(|byte| self.write_u64((*byte).into()));
    }

    /// The table takes its index from the low bits, and the high ones are the well-mixed ones.
    #[inline]
    fn finish(&self) -> u64 {
        self.0.rotate_left(26)
    }
}
