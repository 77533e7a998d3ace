//! A lasting fault: some runs have a single fault that lasts until the heal.
//!
//! Most faults end before any node is considered down. Here a node stays silent, down or cut off
//! for longer, while clients continue. The other nodes take over the partitions that it led, and
//! must not lose the writes that it acknowledged before it noticed.

use std::time::Duration;

use crate::faults::{Fault, Kind, Pause, Scheduled};
use crate::plan::faults::{SETTLED_AFTER, Swarm};
use crate::subject::Sizes;
use crate::subject::plan::Patience;
use crate::topology::NodeIndex;
use crate::world::random::Stream;
use crate::world::time::Time;

/// How long such a run lasts until its heal.
pub(super) const TURMOIL: Duration = Duration::from_secs(12);
/// The time after which a hung node is considered down and other nodes lead.
const DOWN_AFTER: Duration = Duration::from_secs(6);
/// One in this many runs with fixed membership has a lasting fault.
const ONE_IN: u64 = 8;
/// The timeouts in such a run: long enough to expose a wait for an unresponsive node.
pub(super) const PATIENCE: Patience =
    Patience { timeout: Duration::from_secs(2), patience: Duration::from_millis(2_100) };
/// The latest start of the fault.
const WITHIN: Duration = Duration::from_secs(2);

/// The fault that is the only one of its run; `None` in most runs.
pub(super) fn draw(
    sizes: Sizes,
    swarm: &Swarm,
    is_ruled_out: impl Fn(Kind) -> bool,
    stream: &mut Stream,
) -> Option<Fault> {
    let Sizes { nodes, founders, .. } = sizes;
    let is_drawn = stream.below(ONE_IN) == 0 && nodes == founders && nodes > 1;
    let kind = *stream.pick(&[Kind::Pause, Kind::Pause, Kind::Partition, Kind::Crash]);
    let may_be = is_drawn && swarm.has(kind) && !is_ruled_out(kind);
    may_be.then(|| Fault::draw(kind, nodes, stream))
}

/// Schedules the fault. If the cluster can continue without two nodes, two may hang together and
/// resume while clients still call them.
pub(super) fn schedule(fault: Fault, nodes: u8, stream: &mut Stream) -> Vec<Scheduled> {
    let at = Time::ZERO + SETTLED_AFTER + stream.span(&(Duration::ZERO..=WITHIN));
    let scheduled = |fault, lasts| Scheduled { id: 0, at, during: None, lasts, fault };
    match fault {
        Fault::Pause(first) if nodes >= 5 && stream.below(4) > 0 => {
            let second = Pause { node: NodeIndex((first.node.0 + 1) % nodes) };
            let lasts = stream.span(&(DOWN_AFTER..=TURMOIL));
            [first, second].map(|pause| scheduled(Fault::Pause(pause), lasts)).into()
        }
        fault => vec![scheduled(fault, TURMOIL)],
    }
}
