//! Other reductions of a plan: fewer nodes, fewer clients, a simpler network.

use std::collections::BTreeSet;
use std::time::Duration;

use peer_ring_core::app;
use peer_ring_core::coordinator;
use peer_ring_core::ring::Strategy;
use peer_ring_proto::hello::Protocols;

use crate::faults::{Crash, Fault, Join, Scheduled, Unsynced};
use crate::run::panics;
use crate::schedule::shrink::erased::{Draft, ErasedSubject};
use crate::schedule::shrink::reworded::{self, moved};
use crate::subject::plan::Planned;
use crate::topology::NodeIndex;
use crate::world::cluster::{self, Latency};
use crate::world::random::Chance;
use crate::world::source::Source;

/// Variants with one node removed. Its faults are dropped, and its calls go to the preceding node.
/// Enough replicas remain for a quorum, or the plan would fail for that reason alone.
pub(super) fn with_fewer_nodes(subject: &dyn ErasedSubject, plan: &Draft) -> Vec<Draft> {
    let nodes = plan.cluster.nodes;
    let had_quorums = has_quorums(subject, plan);
    let all = (0..nodes).rev().map(NodeIndex);
    let without = all.filter(|_| nodes > 1).filter_map(|gone| {
        let settings = subject.fit(plan.settings, nodes - 1)?;
        let mut smaller = Draft { settings, ..plan.clone() };
        smaller.cluster.nodes = nodes - 1;
        let spares = plan.cluster.spares.iter().filter(|spare| **spare != gone);
        smaller.cluster.spares = spares.map(|spare| moved(*spare, gone)).collect();
        smaller.cluster.founders().next()?;
        if gone.at() < smaller.cluster.wire.len() {
            smaller.cluster.wire.remove(gone.at());
        }
        smaller.cluster.ring.replicas = smaller.cluster.ring.replicas.min(nodes - 1);
        smaller.faults.retain_mut(|fault| {
            let left = reworded::without(&fault.fault, gone, nodes);
            left.map(|left| fault.fault = left).is_some()
        });
        for planned in &mut smaller.calls {
            planned.node = NodeIndex(moved(planned.node, gone).0.min(nodes - 2));
        }
        (has_quorums(subject, &smaller) || !had_quorums).then_some(smaller)
    });
    without.collect()
}

/// Whether every call has enough replicas for its quorum.
fn has_quorums(subject: &dyn ErasedSubject, plan: &Draft) -> bool {
    let Draft { settings, cluster, .. } = plan;
    let has_quorum = |planned: &Planned<usize>| {
        let app::Plan { n, need, .. } = subject.plan_of(*settings, planned);
        let replicas = n.min(cluster.ring.replicas);
        need.of(replicas) <= replicas
    };
    // An app may panic when it is asked for a plan. Then it does so on any number of nodes.
    panics::catch(|| plan.calls.iter().all(has_quorum)).unwrap_or(true)
}

/// Variants with all clients merged, with two clients merged, and with clients renumbered.
pub(super) fn with_fewer_clients(plan: &Draft) -> Vec<Draft> {
    let clients: BTreeSet<_> = plan.calls.iter().map(|planned| planned.client).collect();
    let renumbered = |number: &dyn Fn(u32) -> u32| {
        let calls = plan.calls.iter().map(|planned| {
            let client = number(planned.client);
            Planned { client, ..planned.clone() }
        });
        Draft { calls: calls.collect(), ..plan.clone() }
    };
    let mut fewer: Vec<_> = merged(&clients)
        .into_iter()
        .map(|(gone, one)| renumbered(&|client| if gone(client) { one } else { client }))
        .collect();
    if (0..).zip(&clients).any(|(number, client)| number != *client) {
        fewer.push(renumbered(&|client| {
            let before = clients.iter().position(|other| *other == client);
            u32::try_from(before.expect("one of them")).expect("a few clients")
        }));
    }
    fewer
}

/// Variants in which all calls go to one node, or one node's calls go to another.
pub(super) fn with_fewer_asked(plan: &Draft) -> Vec<Draft> {
    let asked: BTreeSet<_> = plan.calls.iter().map(|planned| planned.node.0.into()).collect();
    let fewer = merged(&asked).into_iter().map(|(gone, one)| {
        let mut plan = plan.clone();
        for planned in &mut plan.calls {
            if gone(planned.node.0.into()) {
                planned.node = NodeIndex(u8::try_from(one).expect("the number of a node"));
            }
        }
        plan
    });
    fewer.collect()
}

/// A predicate that selects numbers, and the number that replaces them.
type Merger = (Box<dyn Fn(u32) -> bool>, u32);

/// Mergers of all numbers into one, and of each pair.
fn merged(numbers: &BTreeSet<u32>) -> Vec<Merger> {
    let mut merged: Vec<Merger> = Vec::new();
    if numbers.len() > 1 {
        merged.extend(numbers.iter().map(|one| (Box::new(|_| true) as Box<_>, *one)));
    }
    if numbers.len() > 2 {
        for gone in numbers.iter().copied() {
            let others = numbers.iter().filter(|one| **one != gone);
            merged
                .extend(others.map(|one| (Box::new(move |number| number == gone) as Box<_>, *one)));
        }
    }
    merged
}

/// Variants with one simplification each: one shard, one wire version, enough coordinator capacity,
/// default placement, no disks, instant discovery, no spares, constant latency, no forced rare
/// branches, or faults that do not wait for an activity.
pub(super) fn without_extras(plan: &Draft) -> Vec<Draft> {
    let millisecond = Duration::from_millis(1);
    let even = Latency {
        usual: millisecond..=millisecond,
        slow: Chance::NEVER,
        slow_span: millisecond..=millisecond,
    };
    let changed = |change: &dyn Fn(&mut Draft)| {
        let mut plan = plan.clone();
        change(&mut plan);
        plan
    };
    let mut smaller = Vec::new();
    if plan.intensity > 1 {
        smaller.push(changed(&|plan| plan.intensity = 1));
    }
    if plan.switches.len() > 1 {
        smaller.push(changed(&|plan| plan.switches.clear()));
    }
    for mark in plan.switches.keys() {
        smaller.push(changed(&|plan| {
            plan.switches.remove(mark);
        }));
    }
    if plan.cluster.shards > 1 {
        smaller.push(changed(&|plan| plan.cluster.shards = 1));
    }
    if plan.cluster.wire.iter().any(|wire| wire.max < Protocols::OURS.max) {
        smaller.push(changed(&|plan| plan.cluster.wire.clear()));
    }
    if plan.cluster.ring.strategy != Strategy::default() {
        smaller.push(changed(&|plan| plan.cluster.ring.strategy = Strategy::default()));
    }
    for (at, scheduled) in plan.faults.iter().enumerate() {
        if let Fault::Unsynced(Unsynced { node }) = scheduled.fault {
            smaller.push(changed(&|plan| plan.faults[at].fault = Fault::Crash(Crash { node })));
        }
    }
    if plan.cluster.cache_bytes_max.is_some() {
        smaller.push(changed(&|plan| plan.cluster.cache_bytes_max = None));
    }
    if plan.cluster.records.is_some() {
        smaller.push(changed(&|plan| plan.cluster.records = None));
    }
    if plan.cluster.disk.is_some() {
        smaller.push(changed(&|plan| (plan.cluster.disk, plan.cluster.records) = (None, None)));
    }
    if plan.cluster.discovery.source != Source::default() {
        smaller.push(changed(&|plan| plan.cluster.discovery.source = Source::default()));
    }
    if !plan.cluster.discovery.within.is_zero() {
        smaller.push(changed(&|plan| plan.cluster.discovery.within = Duration::ZERO));
    }
    if !plan.cluster.threads_apart.is_zero() {
        smaller.push(changed(&|plan| plan.cluster.threads_apart = Duration::ZERO));
    }
    if !plan.cluster.gathers_for.is_zero() {
        smaller.push(changed(&|plan| plan.cluster.gathers_for = Duration::ZERO));
    }
    if plan.cluster.transfers != cluster::transfers() {
        smaller.push(changed(&|plan| plan.cluster.transfers = cluster::transfers()));
    }
    if !plan.cluster.spares.is_empty() {
        let joins = |fault: &Scheduled| matches!(fault.fault, Fault::Join(_));
        smaller.push(changed(&|plan| {
            plan.cluster.spares.clear();
            plan.faults.retain(|fault| !joins(fault));
        }));
    }
    for spare in &plan.cluster.spares {
        smaller.push(changed(&|plan| {
            plan.cluster.spares.remove(spare);
            plan.faults.retain(|fault| fault.fault != Fault::Join(Join { node: *spare }));
        }));
    }
    let usual = coordinator::Settings::default();
    if plan.cluster.coordinator != usual {
        smaller.push(changed(&|plan| plan.cluster.coordinator = usual.clone()));
    }
    for (place, _) in plan.faults.iter().enumerate().filter(|(_, fault)| fault.during.is_some()) {
        smaller.push(changed(&|plan| plan.faults[place].during = None));
    }
    if plan.cluster.latency != even {
        smaller.push(changed(&|plan| plan.cluster.latency = even.clone()));
    }
    smaller
}

/// Variants with one fault simplified.
pub(super) fn with_plainer_faults(plan: &Draft) -> Vec<Draft> {
    let mut plainer = Vec::new();
    for (place, fault) in plan.faults.iter().enumerate() {
        for fault in reworded::plainer(&fault.fault, plan.cluster.nodes) {
            let mut plan = plan.clone();
            plan.faults[place].fault = fault;
            plainer.push(plan);
        }
    }
    plainer
}
