//! A node misses a few batches amid a flurry of calls.
//!
//! An acceptor then votes on old records until it is repaired, which takes a few round trips. The usual calls are too far apart to
//! meet that.

use std::time::Duration;

use peer_ring_sim_core::faults::{Drop, Fault, Scheduled, Scope};
use peer_ring_sim_core::plan::Plan;
use peer_ring_sim_core::world::random::{Chance, Stream};
use peer_ring_sim_core::world::time::Time;

use crate::Store;

/// The calls of a flurry, and the gaps in it.
const CALLS: usize = 120;
const GAPS: u32 = 6;

/// Makes some calls follow each other at once, and drops all that is sent to one node for moments in between.
pub(crate) fn add(plan: &mut Plan<Store>, stream: &mut Stream) {
    let end = plan.heal.since(Time::ZERO);
    let mut at = Time::ZERO + stream.span(&(end / 4..=end / 2));
    let flurry = plan.calls.iter_mut().filter(|it| (at..plan.heal).contains(&it.at));
    flurry.take(CALLS).for_each(|it| it.at = at);
    let node = *stream.pick(&Vec::from_iter(plan.cluster.founders()));
    let hop: Duration = *plan.cluster.latency.usual.end();
    let first = plan.faults.iter().map(|it| it.id + 1).max().unwrap_or(0);
    for id in first..first + GAPS {
        at = at + hop * 12;
        let fault = Fault::Drop(Drop { scope: Scope::To(node), chance: Chance::percent(100) });
        let gap = Scheduled { id, at, during: None, lasts: hop * 5, fault };
        plan.faults.extend((at + gap.lasts < plan.heal).then_some(gap));
    }
}
