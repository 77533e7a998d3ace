//! Faults during founding: in some runs founders crash, pause and are cut off right at the start,
//! and no other fault occurs.
//!
//! The first ring needs the vote of every member, and these nodes have only just met. Whatever the
//! faults, and whether or not votes are persisted, one cluster must form once all nodes are back.

use crate::faults::{Fault, Kind, Scheduled};
use crate::plan::draw::millis;
use crate::plan::faults::Swarm;
use crate::subject::Sizes;
use crate::world::random::Stream;
use crate::world::time::Time;

/// One in this many runs with fixed membership has founding faults.
const ONE_IN: u64 = 8;
/// The kinds to draw from. Crashes are the most likely.
const KINDS: [Kind; 6] =
    [Kind::Crash, Kind::Crash, Kind::Crash, Kind::Pause, Kind::Cut, Kind::Partition];
/// The windows in which the faults begin. Some clusters are founded in a few milliseconds, others
/// take long.
const WITHIN_MS: [u64; 4] = [10, 50, 200, 900];
/// The maximum durations of a fault.
const LASTS_MS: [u64; 3] = [50, 500, 3_000];

/// The faults of such a run, which has no others; `None` in most runs.
pub(super) fn draw(
    sizes: Sizes,
    swarm: &Swarm,
    is_ruled_out: impl Fn(Kind) -> bool,
    stream: &mut Stream,
) -> Option<Vec<Scheduled>> {
    let Sizes { nodes, founders, .. } = sizes;
    if stream.below(ONE_IN) > 0 || nodes > founders || nodes < 2 {
        return None;
    }
    let (within, lasts) = (*stream.pick(&WITHIN_MS), *stream.pick(&LASTS_MS));
    let mut faults: Vec<_> = (0..stream.within(1..=4))
        .map(|_| {
            let at = Time::ZERO + millis(1..=within, stream);
            let fault = Fault::draw(*stream.pick(&KINDS), nodes, stream);
            Scheduled { id: 0, at, during: None, lasts: millis(1..=lasts, stream), fault }
        })
        .collect();
    faults.retain(|it| swarm.has(it.fault.kind()) && !is_ruled_out(it.fault.kind()));
    (!faults.is_empty()).then_some(faults)
}
