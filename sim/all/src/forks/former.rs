//! A former owner has records that were deleted since. It must not bring them back.

use std::time::Duration;

use peer_ring_core::id::PartitionId;
use peer_ring_core::key::Partitions;
use peer_ring_core::rare::{self, Chances, Mark};
use peer_ring_core::reconfiguration::policy::{Change, Order};
use peer_ring_core::ring::Ring;
use peer_ring_proto::hello::Protocols;
use peer_ring_sim_core::check::{Violation, convergence};
use peer_ring_sim_core::world::NodeIndex;

use super::story::{LONG, NODES, Story};
use crate::Told;

/// A node has the only copy of a key, and is evicted. It returns when the namespace is dropped, and created again.
pub fn returns_after_a_drop(seed: u64) -> Result<(), Violation> {
    let mut story = Story::evicting(seed, Duration::from_secs(8));
    story.make_plain();
    story.cut(NODES[2], &NODES[..2]);
    story.at = NODES[2];
    assert_eq!(story.ask("SET {0}q1 #"), Some(Told::word("OK")));
    story.world.crash(NODES[2]);
    (0..4).for_each(|id| story.world.cease(id));
    story.pass(Duration::from_secs(30));
    story.at = NODES[0];
    assert_eq!(story.ask("DROP"), Some(Told::word("OK")));
    // An agreed namespace is also spared because the node has missed a switch.
    if seed.is_multiple_of(2) {
        story.make_plain();
    }
    story.world.start(NODES[2]);
    story.pass(Duration::from_secs(30));
    match (story.world.is_unfinished(), story.ask("GET {0}q1")) {
        (None, Some(Told::Nil)) => Ok(()),
        other => Err(Violation::new("fork", format!("the dropped key is {other:?}"))),
    }
}

/// An owner is evicted while it is down, and the others change the hash. Then three of them are lost, and the fourth is
/// down. The evicted node is told to recover, and knows nothing of all that.
pub fn recovers_after_its_eviction(seed: u64) -> Result<(), Violation> {
    let mut story = Story::with(seed, Protocols::WITH_LEVEL, |it| {
        (it.nodes, it.policy.evict_after) = (5, Some(Duration::from_secs(8)));
    });
    let mut nodes = Vec::from_iter(story.world.nodes());
    nodes.sort_by_key(|node| story.world.held(*node).map(|(_, count)| count).sum::<u64>());
    let evicted = nodes.pop().expect("there are five");
    let survivor = nodes.remove(seed as usize % nodes.len());
    story.world.crash(evicted);
    story.at = survivor;
    story.pass(Duration::from_secs(20));
    assert!(!story.world.is_member(evicted), "it is overdue");
    assert_eq!(story.ask("HDEL {0}h m-0 m-1"), Some(Told::word(2)));
    assert!(story.add("a", 3), "nothing else is wrong");
    story.pass(LONG);
    story.world.crash(survivor);
    for lost in &nodes {
        story.world.crash(*lost);
        story.world.wipe(*lost);
    }
    story.world.start(evicted);
    story.world.go_on_without(evicted, nodes);
    story.pass(Duration::from_secs(5));
    story.world.start(survivor);
    story.pass(LONG);
    let mut hash = |at| {
        story.at = at;
        (story.ask("HLEN {0}h"), story.ask("HGETALL {0}h"))
    };
    match [evicted, survivor].map(&mut hash) {
        [(Some(count), Some(Told::List(all))), other]
            if count == Told::word(all.len() / 2)
                && [40, 41].contains(&(all.len() / 2))
                && other.0.as_ref() == Some(&count) => {}
        other => return Err(Violation::new("fork", format!("the hash is {other:.200?}"))),
    }
    convergence::check(&story.world).map_err(|it| Violation::new("fork", it.text))
}

/// A node leaves, and its handover is put off. A hash and a plain key are deleted and collected, and all partitions are
/// merged. The node joins again before the merged partition has had a collection.
pub fn joins_after_a_merge(seed: u64, wire: Protocols) -> Result<(), Violation> {
    let mut story = Story::with(seed, wire, |it| it.nodes = 4);
    story.make_plain();
    assert_eq!(story.ask("SET {0}q1 #"), Some(Told::word("OK")));
    story.pass(Duration::from_secs(1));
    let mut nodes = Vec::from_iter(story.world.nodes());
    nodes.sort_by_key(|node| story.world.held(*node).map(|(_, count)| count).sum::<u64>());
    let [at, goes, _, former] = nodes[..] else { unreachable!("there are four") };
    story.at = at;
    rare::choose(Chances { seed, per_mille: [(Mark::HandoverPutOff, 1_000)].into() });
    story.world.leave(former);
    story.pass(Duration::from_secs(15));
    for call in ["DEL {0}h", "DEL {0}q1"] {
        assert_eq!(story.ask(call), Some(Told::word(1)));
    }
    story.pass(LONG);
    let partitions = Partitions::new(1).expect("a power of two");
    story.world.order_for_client(at, Order::Repartition { epoch: None, partitions });
    until(&mut story, former, |ring| ring.partitions() == partitions && ring.goal().is_none());
    story.pass(Duration::from_millis(20));
    let has_records = story.world.held(former).any(|(_, count)| count > 1);
    // An owner that is down holds the collection up.
    story.world.crash(goes);
    story.world.crash(former);
    story.world.start(former);
    story.pass(Duration::from_secs(10));
    let goes_name = story.world.ring().and_then(|it| it.member(story.world.seat(goes)));
    let change =
        Change { remove: Vec::from_iter(goes_name.map(|it| it.name.clone())), ..Change::default() };
    story.world.order_for_client(at, Order::Apply { epoch: None, change });
    story.pass(LONG);
    rare::choose(Chances::default());
    assert!(has_records, "it keeps what may be the last copy of the hash");
    assert!(story.world.has_caught_up(former, PartitionId(0)), "it is an owner again");
    match (story.ask("HLEN {0}h"), story.ask("GET {0}q1")) {
        (Some(count), Some(Told::Nil)) if count == Told::word(0) => Ok(()),
        other => Err(Violation::new("fork", format!("the deleted keys are {other:?}"))),
    }
}

/// Lets time pass until the ring of `node` `is_it`.
fn until(story: &mut Story, node: NodeIndex, is_it: impl Fn(&Ring) -> bool) {
    let end = story.world.now().at + LONG;
    while !story.world.view(node).and_then(|view| view.ring.as_deref()).is_some_and(&is_it) {
        assert!(story.world.now().at < end, "nothing holds the ring up");
        story.pass(Duration::from_millis(1));
    }
}
