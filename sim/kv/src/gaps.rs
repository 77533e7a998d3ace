//! A node misses a few batches amid a flurry of puts to a few keys of one partition.
//!
//! An acceptor that is behind is sent only the last batch. For the keys of earlier ones it votes on old records until it is repaired,
//! which takes a few round trips. The usual calls are too far apart to meet that.

use std::time::Duration;

use peer_ring_core::key::Key;
use peer_ring_sim_core::faults::{Drop, Fault, Scheduled, Scope};
use peer_ring_sim_core::plan::{Plan, Planned};
use peer_ring_sim_core::world::random::{Chance, Stream};
use peer_ring_sim_core::world::time::Time;

use crate::{Call, Store, key_name};

/// The calls of a flurry, and the gaps in it.
const CALLS: usize = 120;
const GAPS: u32 = 6;
/// The keys of a flurry.
const KEYS: usize = 4;

/// Turns some calls into puts that follow each other at once, and drops all that is sent to one node for moments in between.
pub(crate) fn add(plan: &mut Plan<Store>, stream: &mut Stream) {
    let end = plan.heal.since(Time::ZERO);
    let mut at = Time::ZERO + stream.span(&(end / 4..=end / 2));
    let founders = Vec::from_iter(plan.cluster.founders());
    let node = *stream.pick(&founders);
    // A client of the node that is cut off would wait out the flurry.
    let Some(&asked) = founders.iter().find(|it| **it != node) else { return };
    let partition = |key| plan.cluster.ring.partitions.of(Key::new(&key_name(key)));
    let keys = Vec::from_iter((0..).filter(|key| partition(*key) == partition(0)).take(KEYS));
    for planned in plan.calls.iter_mut().filter(|it| (at..plan.heal).contains(&it.at)).take(CALLS) {
        let call = Call::Put { key: *stream.pick(&keys), bytes: 8, lives: None };
        *planned = Planned { at, node: asked, call, ..*planned };
    }
    plan.calls.sort_by_key(|it| (it.at, it.id));
    let hop: Duration = *plan.cluster.latency.usual.end();
    let first = plan.faults.iter().map(|it| it.id + 1).max().unwrap_or(0);
    for id in first..first + GAPS {
        at = at + hop * 12;
        let fault = Fault::Drop(Drop { scope: Scope::To(node), chance: Chance::percent(100) });
        let gap = Scheduled { id, at, during: None, lasts: hop * 5, fault };
        plan.faults.extend((at + gap.lasts < plan.heal).then_some(gap));
    }
}
