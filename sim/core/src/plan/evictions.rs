//! Overlapping evictions: more members go down while the partitions of an evicted one move.
//!
//! The fault budget allows that only for members that share no partition, so it takes a large
//! cluster. These are the only faults of their run.

use std::time::Duration;

use crate::faults::{Evict, Fault, Kind, Scheduled};
use crate::plan::faults::{SETTLED_AFTER, Swarm};
use crate::world::Activity;
use crate::world::cluster::Cluster;
use crate::world::random::Stream;
use crate::world::time::Time;

/// The faults of such a run; `None` in most runs.
pub(super) fn draw(
    cluster: &Cluster,
    turmoil: Duration,
    swarm: &Swarm,
    is_ruled_out: impl Fn(Kind) -> bool,
    stream: &mut Stream,
) -> Option<Vec<Scheduled>> {
    let evict_after = cluster.policy.evict_after.filter(|after| *after * 2 < turmoil)?;
    let mut members: Vec<_> = cluster.founders().collect();
    let is_large = members.len() > 2 * usize::from(cluster.ring.replicas).max(3);
    if !is_large || !swarm.has(Kind::Evict) || is_ruled_out(Kind::Evict) || stream.below(4) == 0 {
        return None;
    }
    stream.shuffle(&mut members);
    let first_at = Time::ZERO + SETTLED_AFTER;
    let evicted = |(place, node)| {
        let (at, during) = match place {
            0 => (first_at, None),
            _ => (first_at + evict_after, Some(Activity::Sync)),
        };
        Scheduled { id: 0, at, during, lasts: turmoil, fault: Fault::Evict(Evict { node }) }
    };
    Some(members.into_iter().enumerate().map(evicted).collect())
}
