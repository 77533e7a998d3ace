//! Permanently lost nodes. Some runs lose nodes, possibly a majority, before the first request.
//! Other runs lose one node at any time.

use std::time::Duration;

use crate::faults::{Fault, Kind, Recover, Scheduled};
use crate::plan::draw::millis;
use crate::plan::faults::{SETTLED_AFTER, Swarm};
use crate::topology::NodeIndex;
use crate::world::cluster::Cluster;
use crate::world::random::Stream;
use crate::world::time::Time;

/// One in this many runs loses nodes at the start.
const ONE_IN: u64 = 12;
/// One in this many of the other runs loses a node later.
const LATER_ONE_IN: u64 = 8;

/// The fault of such a run, and whether it comes before all else; `None` in most runs.
pub(super) fn draw(
    cluster: &Cluster,
    turmoil: Duration,
    swarm: &Swarm,
    is_ruled_out: impl Fn(Kind) -> bool,
    stream: &mut Stream,
) -> Option<(Scheduled, bool)> {
    let is_first = stream.below(ONE_IN) == 0;
    let is_later = stream.below(LATER_ONE_IN) == 0;
    let founders: Vec<_> = cluster.founders().collect();
    let may_be = founders.len() > 1 && swarm.has(Kind::Recover) && !is_ruled_out(Kind::Recover);
    if !may_be || !is_first && !is_later {
        return None;
    }
    let count = u8::try_from(founders.len()).expect("at most a hundred nodes");
    let Recover { lost, at } = Recover::draw(count, stream);
    let at_founder = |place: NodeIndex| founders[place.at()];
    let mut lost: Vec<_> = lost.into_iter().map(at_founder).collect();
    let after = stream.span(&(Duration::ZERO..=turmoil / 2));
    let after = if is_first { Duration::ZERO } else { after };
    if !is_first {
        lost.truncate(1);
    }
    let fault = Fault::Recover(Recover { lost, at: at_founder(at) });
    let lasts = millis(Kind::Recover.lasts_ms(), stream);
    let at = Time::ZERO + SETTLED_AFTER + after;
    Some((Scheduled { id: 0, at, during: None, lasts, fault }, is_first))
}
