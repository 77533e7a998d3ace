//! In some runs an operator changes the shape of the cluster, and faults aim at its steps.

use std::time::Duration;

use peer_ring_core::key::Partitions;
use peer_ring_core::ring::Strategy;
use peer_ring_proto::hello::Protocols;

use crate::faults::{Alter, Fault, Kind, Repartition, Scheduled};
use crate::plan::Swarm;
use crate::plan::draw::millis;
use crate::plan::faults::{SETTLED_AFTER, draw_one};
use crate::subject::Subject;
use crate::subject::plan::Plan;
use crate::world::Activity;
use crate::world::random::Stream;
use crate::world::time::Time;

/// The faults that wait for a step.
const AIMED: [Kind; 8] = [
    Kind::Crash,
    Kind::Crash,
    Kind::Unsynced,
    Kind::Blackout,
    Kind::Pause,
    Kind::Partition,
    Kind::Delay,
    Kind::Drop,
];

/// Adds changes of shape to a plan, if they are drawn. The other plans stay as they are.
pub(super) fn add<S: Subject>(subject: &S, plan: &mut Plan<S>, swarm: &Swarm, turmoil: Duration) {
    let mut stream = Stream::new(plan.seed, "reshaping", &[]);
    let is_on = |kind| swarm.has(kind) && !subject.rules_out(&plan.settings, kind);
    let has_positions = subject.apps(&plan.settings).without_positions().is_none();
    let alterations = subject.alterations(&plan.settings);
    let kinds = [(Kind::Repartition, has_positions), (Kind::Alter, !alterations.is_empty())];
    let mut kinds: Vec<_> = kinds
        .into_iter()
        .filter(|(kind, is_able)| *is_able && is_on(*kind))
        .map(|it| it.0)
        .collect();
    if !stream.happens(subject.reshapes())
        || kinds.is_empty()
        || subject.former_apps(&plan.settings).is_some()
    {
        return;
    }
    if stream.below(3) > 0 {
        kinds = vec![*stream.pick(&kinds)];
    }
    let (cluster, mut faults) = (&plan.cluster, Vec::new());
    let mut at = Time::ZERO + SETTLED_AFTER;
    for _ in 0..stream.within(1..=4) {
        at = at + stream.span(&(Duration::ZERO..=turmoil / 3));
        let mut next = draw_one(*stream.pick(&kinds), cluster.nodes, turmoil, None, &mut stream);
        match &mut next.fault {
            Fault::Alter(Alter { to, .. }) => *to = *stream.pick(&alterations),
            Fault::Repartition(Repartition { to, .. }) => {
                let any = Partitions::any(*stream.pick(&[3, 6, 12]))
                    .filter(|_| cluster.ring.strategy == Strategy::Modulo);
                *to = *stream.pick(&[
                    *to,
                    any.unwrap_or(*to),
                    any.unwrap_or(*to),
                    cluster.ring.partitions,
                ]);
                // A round of the exchange must fit into its interval.
                let is_slow = cluster.transfers.pages_max == 1
                    || cluster.latency.longest() > Duration::from_millis(100);
                if is_slow && to.count() > cluster.ring.partitions.count() {
                    *to = cluster.ring.partitions;
                }
            }
            _ => {}
        }
        faults.push(Scheduled { at, ..next });
        let (kind, step) = (
            *stream.pick(&AIMED),
            *stream.pick(&[Activity::Pause, Activity::Switch, Activity::Sync]),
        );
        if stream.below(2) == 0 && is_on(kind) && (kind.is_of_node() || cluster.nodes > 1) {
            let aimed = draw_one(kind, cluster.nodes, turmoil, None, &mut stream);
            faults.push(Scheduled {
                at,
                during: Some(step),
                lasts: millis(10..=800, &mut stream),
                ..aimed
            });
        }
    }
    if kinds.contains(&Kind::Repartition) {
        plan.calls.retain(|planned| !subject.depends_on_partitions(&planned.call));
    }
    // Only the newest wire has shapes.
    plan.cluster.wire.fill(Protocols::OURS);
    plan.faults.retain(|it| it.fault.kind() != Kind::Upgrade);
    let first = plan.faults.iter().map(|it| it.id + 1).max().unwrap_or(0);
    plan.faults.extend((first..).zip(faults).map(|(id, it)| Scheduled { id, ..it }));
}
