//! What a request needs to know of the ring on its way to a shard. Reading it takes no lock.

use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

use peer_ring_core::id::Epoch;
use peer_ring_core::key::Partitions;
use peer_ring_core::ring::Ring;

/// It may be one ring behind. A shard then passes the request on, or plans it anew.
#[derive(Debug)]
pub(crate) struct Routing {
    partitions: AtomicU32,
    defined_at: AtomicU64,
}

impl Routing {
    pub fn new(partitions: Partitions) -> Self {
        Self { partitions: partitions.count().into(), defined_at: Epoch::NONE.0.into() }
    }

    pub fn follow(&self, ring: &Ring) {
        self.partitions.store(ring.partitions().count(), Ordering::Release);
        self.defined_at.store(ring.defined_at().0, Ordering::Release);
    }

    #[inline]
    pub fn partitions(&self) -> Partitions {
        Partitions::any(self.partitions.load(Ordering::Acquire)).expect("a ring had this count")
    }

    #[inline]
    pub fn defined_at(&self) -> Epoch {
        Epoch(self.defined_at.load(Ordering::Acquire))
    }
}
