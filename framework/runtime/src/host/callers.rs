//! The table of a shard's callers.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};

use peer_ring_core::id::CallerId;

/// What is kept for each caller.
pub struct Callers<T> {
    /// A command that is answered at once never enters the map.
    newest: Option<(CallerId, T)>,
    /// The node numbers its callers itself, so nobody can choose ids that collide.
    others: HashMap<CallerId, T, BuildHasherDefault<Fibonacci>>,
}

impl<T> Callers<T> {
    pub fn new() -> Self {
        Self { newest: None, others: HashMap::default() }
    }

    /// Adds a caller whose id is new.
    #[inline(always)]
    pub fn insert(&mut self, caller: CallerId, kept: T) {
        if let Some((caller, kept)) = self.newest.replace((caller, kept)) {
            self.others.insert(caller, kept);
        }
    }

    #[inline(always)]
    pub fn remove(&mut self, caller: CallerId) -> Option<T> {
        match self.newest.take_if(|(newest, _)| *newest == caller) {
            Some((_, kept)) => Some(kept),
            None => self.others.remove(&caller),
        }
    }

    #[cfg(test)]
    pub fn is_empty(&self) -> bool {
        self.newest.is_none() && self.others.is_empty()
    }
}

/// Fibonacci hashing: one multiplication spreads consecutive numbers.
#[derive(Default)]
struct Fibonacci(u64);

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
