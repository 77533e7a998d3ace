//! The steps of a drop, between the order that closes a namespace and the one that removes it.
//!
//! A node's admin performs them, and so does the simulator.

use std::num::NonZeroU8;

use peer_ring_core::key::Key;
use peer_ring_core::ring::Ring;

use crate::app::{Action, Command, Quorum};
use crate::keyspace::Sizes;
use crate::namespace::{Consistency, Definition, Namespace};
use crate::redis::Program;

/// What a namespace is defined as while it is dropped.
#[must_use]
pub fn closed(open: Definition) -> Definition {
    let consistency = open.consistency.filter(|_| !open.is_agreed()).or(Some(Consistency::Quorum));
    Definition { is_dropped: true, sloppy: false, history: None, consistency, ..open }
}

/// The first command for the partition that starts `at` a position. It finishes any undecided change, which could write later.
#[must_use]
pub fn settle(namespace: &Namespace, at: u64) -> Command {
    let (watched, ops, sizes) = (Vec::new(), Vec::new(), Sizes::default());
    let action = Action::Redis(Program { position: at, watched, ops, sizes, ttl_ms: None }.into());
    Command { namespace: namespace.remains(), quorum: Quorum::default(), action }
}

/// The second, which needs all owners. It is repeated until it counts no record. Any other reply than a count ends the attempt.
#[must_use]
pub fn clear(ring: &Ring, namespace: &Namespace, at: u64) -> Command {
    let owners = ring.owners(ring.partition(Key::at(at)), ring.replicas()).len();
    let all = u8::try_from(owners).ok().and_then(NonZeroU8::new);
    let at = if peer_ring_core::planted!("drop-clears-one-partition") { 0 } else { at };
    let (quorum, action) = (Quorum { n: all, q: all }, Action::ClearAll { at });
    Command { namespace: namespace.remains(), quorum, action }
}

/// Whether what was cleared under the ring `began` is still clear `now`. With other definitions, the namespace may have
/// been created and dropped again.
#[must_use]
pub fn is_still_clear(began: &Ring, now: &Ring) -> bool {
    let facts = |ring: &Ring| (ring.partitioning(), ring.replicas(), ring.defined_at());
    facts(began) == facts(now) && began.members() == now.members()
}
