//! Which faults a swarm draws from, and drawing them.

use std::collections::BTreeSet;
use std::time::Duration;

use peer_ring_proto::WireVersion;

use crate::faults::{Crash, Fault, Jump, Kind, Replace, Scheduled, Unsynced, Upgrade};
use crate::plan::draw::millis;
use crate::topology::NodeIndex;
use crate::world::Activity;
use crate::world::cluster::Cluster;
use crate::world::random::{Chance, Stream};
use crate::world::source::Source;
use crate::world::time::Time;

/// Faults begin after this: by then a cluster is whole.
pub(super) const SETTLED_AFTER: Duration = Duration::from_secs(1);
/// The disk faults.
const DISKS: [Kind; 3] = [Kind::FullDisk, Kind::SlowDisk, Kind::BitRot];
/// Longer than any run.
const FOR_EVER: Duration = Duration::from_secs(3_600);

/// The kinds of faults, and the sources of discovery, that runs draw from: all of them, unless told
/// otherwise.
///
/// The draws for one kind depend neither on the other enabled kinds nor on the source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Swarm {
    kinds: BTreeSet<Kind>,
    has_switches: bool,
    sources: Vec<Source>,
}

impl Default for Swarm {
    fn default() -> Self {
        let kinds = Kind::ALL.iter().copied().collect();
        Self { kinds, has_switches: true, sources: Source::ALL.to_vec() }
    }
}

impl Swarm {
    /// Only these kinds, and no forced rare branches.
    #[must_use]
    pub fn only(kinds: impl IntoIterator<Item = Kind>) -> Self {
        Self { kinds: kinds.into_iter().collect(), has_switches: false, ..Self::default() }
    }

    /// No faults at all.
    #[must_use]
    pub fn none() -> Self {
        Self::only([])
    }

    /// Disables `kind`.
    #[must_use]
    pub fn without(mut self, kind: Kind) -> Self {
        self.kinds.remove(&kind);
        self
    }

    /// Restricts discovery to `sources`.
    ///
    /// # Panics
    /// When `sources` is empty.
    #[must_use]
    pub fn by(self, sources: impl IntoIterator<Item = Source>) -> Self {
        let sources: Vec<_> = sources.into_iter().collect();
        assert!(!sources.is_empty(), "nodes must find each other somehow");
        Self { sources, ..self }
    }

    /// The enabled discovery sources.
    #[must_use]
    pub fn sources(&self) -> &[Source] {
        &self.sources
    }

    /// Whether rare branches are forced.
    #[must_use]
    pub fn has_switches(&self) -> bool {
        self.has_switches
    }

    /// Whether `kind` is enabled.
    #[must_use]
    pub fn has(&self, kind: Kind) -> bool {
        self.kinds.contains(&kind)
    }
}

pub(super) fn draw(
    cluster: &Cluster,
    turmoil: Duration,
    swarm: &Swarm,
    is_ruled_out: impl Fn(Kind) -> bool,
    stream: &mut Stream,
) -> Vec<Scheduled> {
    let nodes = cluster.nodes;
    let mut faults = Vec::new();
    skew_clocks(nodes, swarm, stream, &mut faults);
    let is_calm = stream.below(12) == 0;
    let share = *stream.pick(&[10, 25, 50]);
    // Clustered faults overlap more often than faults at independent times.
    let together = (stream.below(3) == 0).then(|| stream.span(&(Duration::ZERO..=turmoil)));
    // The activities to wait for, and the chance out of four that a fault waits.
    let (activities, waiting) = match cluster.spares.is_empty() {
        true => (&Activity::USUAL[..], 1),
        false => (&Activity::CHURN[..], 2),
    };
    // Membership changes and address reassignments are drawn elsewhere.
    let is_drawn_here = |kind: &Kind| {
        !Kind::CHURN.contains(kind)
            && !Kind::SHAPE.contains(kind)
            && ![Kind::Readdress, Kind::Recover].contains(kind)
            && ![Kind::Unsynced, Kind::Blackout, Kind::FailingDisk, Kind::FullMemory].contains(kind)
            && !DISKS.contains(kind)
    };
    for kind in Kind::ALL.iter().copied().filter(is_drawn_here) {
        // A single node has no links to break.
        if nodes < 2 && !kind.is_of_node() {
            continue;
        }
        let is_on = stream.happens(Chance::percent(share));
        for _ in 0..stream.within(1..=4) {
            let activity = *stream.pick(activities);
            let during = (stream.below(4) < waiting).then_some(activity);
            let scheduled =
                Scheduled { during, ..draw_one(kind, nodes, turmoil, together, stream) };
            if is_on && !is_calm && swarm.has(kind) && !is_ruled_out(kind) {
                faults.push(scheduled);
            }
        }
    }
    let restarts = restarts(nodes, turmoil, stream);
    if !is_calm
        && restarts.iter().all(|r| swarm.has(r.fault.kind()) && !is_ruled_out(r.fault.kind()))
    {
        faults.extend(restarts);
    }
    faults
}

/// In every other run something is wrong with a disk or two, where there are disks.
pub(super) fn disks(
    cluster: &Cluster,
    turmoil: Duration,
    swarm: &Swarm,
    is_ruled_out: impl Fn(Kind) -> bool,
    stream: &mut Stream,
) -> Vec<Scheduled> {
    let kind = *stream.pick(&DISKS);
    if cluster.disk.is_none() || stream.below(2) > 0 || !swarm.has(kind) || is_ruled_out(kind) {
        return Vec::new();
    }
    one_or_two(kind, cluster.nodes, turmoil, stream)
}

/// In every fourth run reads of a disk or two fail, where values are evicted.
pub(super) fn reads(
    cluster: &Cluster,
    turmoil: Duration,
    swarm: &Swarm,
    is_ruled_out: impl Fn(Kind) -> bool,
    stream: &mut Stream,
) -> Vec<Scheduled> {
    let is_ruled_out = |kind| cluster.cache_bytes_max.is_none() || is_ruled_out(kind);
    now_and_then(Kind::FailingDisk, cluster.nodes, turmoil, swarm, is_ruled_out, stream)
}

/// In every twelfth run a node or two run out of memory.
pub(super) fn memory(
    nodes: u8,
    turmoil: Duration,
    swarm: &Swarm,
    is_ruled_out: impl Fn(Kind) -> bool,
    stream: &mut Stream,
) -> Vec<Scheduled> {
    let is_drawn = stream.below(3) == 0;
    now_and_then(
        Kind::FullMemory,
        nodes,
        turmoil,
        swarm,
        |kind| !is_drawn || is_ruled_out(kind),
        stream,
    )
}

/// In every fourth run machines lose power or are replaced, one by one, or all lose power at once.
pub(super) fn power(
    cluster: &Cluster,
    turmoil: Duration,
    swarm: &Swarm,
    is_ruled_out: impl Fn(Kind) -> bool,
    stream: &mut Stream,
) -> Vec<Scheduled> {
    let kind = *stream.pick(&[Kind::Unsynced, Kind::Replace, Kind::Blackout]);
    let mut faults = now_and_then(kind, cluster.nodes, turmoil, swarm, is_ruled_out, stream);
    // A recovering node may go down again.
    if let Some(Scheduled { at, lasts, fault, .. }) = faults.first()
        && let Fault::Unsynced(Unsynced { node }) | Fault::Replace(Replace { node }) = *fault
        && stream.below(2) == 0
        && swarm.has(Kind::Crash)
    {
        let (at, during) = (*at + *lasts, Some(Activity::Fill));
        let (lasts, fault) = (millis(10..=500, stream), Fault::Crash(Crash { node }));
        faults.push(Scheduled { id: 0, at, during, lasts, fault });
    }
    faults
}

/// One or two faults of this kind in every fourth run.
fn now_and_then(
    kind: Kind,
    nodes: u8,
    turmoil: Duration,
    swarm: &Swarm,
    is_ruled_out: impl Fn(Kind) -> bool,
    stream: &mut Stream,
) -> Vec<Scheduled> {
    if stream.below(4) > 0 || !swarm.has(kind) || is_ruled_out(kind) {
        return Vec::new();
    }
    one_or_two(kind, nodes, turmoil, stream)
}

fn one_or_two(kind: Kind, nodes: u8, turmoil: Duration, stream: &mut Stream) -> Vec<Scheduled> {
    (0..stream.within(1..=2)).map(|_| draw_one(kind, nodes, turmoil, None, stream)).collect()
}

/// In every fourth run one or two addresses are reassigned.
pub(super) fn readdress(
    nodes: u8,
    turmoil: Duration,
    swarm: &Swarm,
    is_ruled_out: impl Fn(Kind) -> bool,
    stream: &mut Stream,
) -> Vec<Scheduled> {
    if nodes < 2 {
        return Vec::new();
    }
    now_and_then(Kind::Readdress, nodes, turmoil, swarm, is_ruled_out, stream)
}

/// Some runs have a rolling restart of all nodes, either unchanged or with the newest wire version.
/// A node that has not recovered by its turn is skipped.
fn restarts(nodes: u8, turmoil: Duration, stream: &mut Stream) -> Vec<Scheduled> {
    let what = stream.below(8);
    let mut order: Vec<_> = (0..nodes).map(NodeIndex).collect();
    stream.shuffle(&mut order);
    let (away, pause) = (millis(10..=300, stream), millis(100..=1_500, stream));
    let mut at = Time::ZERO + SETTLED_AFTER + stream.span(&(Duration::ZERO..=turmoil / 2));
    let mut restarts = Vec::new();
    for node in order {
        let fault = match what {
            0 => Fault::Crash(Crash { node }),
            1 => Fault::Upgrade(Upgrade { node, newest: WireVersion::NEWEST }),
            _ => break,
        };
        restarts.push(Scheduled { id: 0, at, during: None, lasts: away, fault });
        at = at + away + pause;
    }
    restarts
}

/// In every other run, clocks are wrong from the start.
fn skew_clocks(nodes: u8, swarm: &Swarm, stream: &mut Stream, faults: &mut Vec<Scheduled>) {
    let most_ms = *stream.pick(&[0, 0, 3, 5_000]);
    for node in (0..nodes).map(NodeIndex) {
        let by_ms = stream.within(0..=2 * most_ms).cast_signed() - most_ms.cast_signed();
        if by_ms != 0 && swarm.has(Kind::Jump) {
            let fault = Fault::Jump(Jump { node, by_ms });
            faults.push(Scheduled { id: 0, at: Time::ZERO, during: None, lasts: FOR_EVER, fault });
        }
    }
}

pub(super) fn draw_one(
    kind: Kind,
    nodes: u8,
    turmoil: Duration,
    together: Option<Duration>,
    stream: &mut Stream,
) -> Scheduled {
    let after = match together {
        Some(after) => after + millis(0..=300, stream),
        None => stream.span(&(Duration::ZERO..=turmoil)),
    };
    let at = Time::ZERO + SETTLED_AFTER + after;
    let fault = Fault::draw(kind, nodes, stream);
    Scheduled { id: 0, at, during: None, lasts: millis(kind.lasts_ms(), stream), fault }
}
