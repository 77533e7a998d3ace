//! Faults by which nodes lose what they have acknowledged, for a subject that [allows](Subject::allows_losses) that.

use std::time::Duration;

use peer_ring_core::rare::Mark;
use peer_ring_core::storage::Durability;

use crate::faults::{BitRot, Crash, Fault, Recover, Scheduled, Unsynced};
use crate::plan::Plan;
use crate::subject::Subject;
use crate::world::cluster::Cluster;
use crate::world::time::Time;
use crate::{Kind, Stream};

/// An operator needs this long to see that nodes are gone.
const RECOVERED_WITHIN: Duration = Duration::from_secs(2);

/// Most nodes lose power, and boot at different times. Or they are lost, and an operator goes on without them. In every
/// other run, a node that is spared has been down until just before.
pub fn add<S: Subject>(plan: &mut Plan<S>, stream: &mut Stream) {
    let cluster = &mut plan.cluster;
    cluster.disk.get_or_insert(Duration::from_millis(1)..=Duration::from_millis(2));
    cluster.records = Some(cluster.records.unwrap_or(Durability::Written));
    turn_exchange_on(cluster);
    plan.switches.extend((stream.below(2) == 0).then_some((Mark::PageCutShort, 500)));
    // No generation mends damage. The operator knows only of the nodes that are lost here.
    let left_out = [Kind::BitRot, Kind::Recover, Kind::Replace, Kind::Evict];
    plan.faults.retain(|it| !left_out.contains(&it.fault.kind()));
    let mut nodes: Vec<_> = cluster.founders().collect();
    stream.shuffle(&mut nodes);
    let millis = |most: u64, stream: &mut Stream| Duration::from_millis(stream.below(most));
    let latest = plan.heal.since(Time::ZERO).saturating_sub(RECOVERED_WITHIN);
    let at = Time::ZERO + stream.span(&(latest * 2 / 3..=latest)).max(RECOVERED_WITHIN);
    let (spared, mut faults) = (nodes[0], Vec::new());
    let down = Time::ZERO + Duration::from_secs(1);
    if stream.below(2) == 0 {
        let before = millis(*stream.pick(&[20, 100, 500]), stream);
        faults.push((down, at.since(down) - before, Fault::Crash(Crash { node: spared })));
    }
    let lost = nodes.split_off(1 + stream.index(nodes.len().div_ceil(2)).min(nodes.len() - 1));
    if stream.below(2) == 0 && !lost.is_empty() {
        // In half of these runs, the lost are back with empty disks before the operator's order.
        let span = millis(2_000, stream);
        let lasts = if span < RECOVERED_WITHIN / 2 { span / 4 } else { RECOVERED_WITHIN + span };
        faults.push((at, lasts, Fault::Recover(Recover { lost, at: spared })));
    } else {
        cluster.records = Some(Durability::Written);
        let others = nodes.into_iter().filter(|_| stream.below(2) == 0);
        for node in others.collect::<Vec<_>>().into_iter().chain(lost) {
            let lasts = millis(*stream.pick(&[50, 2_000]), stream);
            faults.push((at + millis(5, stream), lasts, Fault::Unsynced(Unsynced { node })));
        }
    }
    // The namespaces are on fewer than all owners. Two nodes are a majority of three of them, and not of all.
    let founders = cluster.founders().count() as u8;
    if founders > cluster.ring.replicas && stream.below(3) == 0 {
        cluster.ring.replicas = founders;
        if stream.below(3) > 0 {
            cluster.records = Some(Durability::Written);
            let mut others = Vec::from_iter(cluster.founders().filter(|it| *it != spared));
            stream.shuffle(&mut others);
            let loses_power =
                |node: &_| (at, millis(50, stream), Fault::Unsynced(Unsynced { node: *node }));
            faults = others[..2].iter().map(loses_power).collect();
            faults.push((down, at.since(down), Fault::Crash(Crash { node: spared })));
        }
    }
    let first = next_id(plan);
    let scheduled = |(id, (at, lasts, fault))| Scheduled { id, at, during: None, lasts, fault };
    plan.faults.extend((first..).zip(faults).map(scheduled));
}

/// A disk is put back to a snapshot, late enough for the witnesses to know better. No majority loses anything.
pub fn add_rollback<S: Subject>(plan: &mut Plan<S>, stream: &mut Stream) {
    let end = plan.heal.since(Time::ZERO);
    let at = Time::ZERO + stream.span(&(end * 3 / 5..=end));
    let node = *stream.pick(&plan.cluster.founders().collect::<Vec<_>>());
    let (id, lasts) = (next_id(plan), Duration::from_millis(stream.below(300)));
    plan.faults.push(Scheduled {
        id,
        at,
        during: None,
        lasts,
        fault: Fault::BitRot(BitRot { node }),
    });
}

/// Lets the owners compare their records, if they do not.
pub fn turn_exchange_on(Cluster { transfers, .. }: &mut Cluster) {
    if transfers.exchange_every.is_zero() {
        transfers.exchange_every = Duration::from_secs(5);
        transfers.tombstone_grace = Duration::from_millis(200);
    }
}

fn next_id<S: Subject>(plan: &Plan<S>) -> u32 {
    plan.faults.iter().map(|it| it.id + 1).max().unwrap_or(0)
}
