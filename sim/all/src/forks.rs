//! Nodes lose what they have acknowledged. The last writes may be lost, but two histories are never merged.
//!
//! These stories drive the world themselves. They check what the swarm does not: that old data survives, and what holds
//! before an upgrade is finalised.

mod former;
mod lapses;
mod story;

use std::time::Duration;

use peer_ring_core::id::PartitionId;
use peer_ring_core::reconfiguration::policy::{Change, Order};
use peer_ring_proto::hello::Protocols;
use peer_ring_sim_core::check::Violation;

use crate::Told;
use story::{LONG, NODES, Story};

/// Each story, which takes a seed, with the planted bug that it shows.
pub const STORIES: [(&str, Tell); 26] = [
    ("the-lapsed-count", former::recovers_after_its_eviction),
    ("the-lapsed-count", lapses::returns_after_a_collection),
    ("plain-records-do-not-wait", lapses::has_the_only_copy),
    ("goes-on-without-a-late-owner", |seed| boots_late(Story::forked(seed, Protocols::OURS))),
    ("goes-on-without-a-late-owner", |seed| boots_late(Story::forked(seed, Protocols::WITH_LEVEL))),
    ("the-lost-bring-their-records", |seed| {
        returns_after_recovery(Story::forked(seed, Protocols::OURS))
    }),
    ("earlier-generation-is-merged", |seed| {
        returns_after_recovery(Story::forked(seed, Protocols::WITH_LEVEL))
    }),
    ("no-checkpoint-is-kept", survives_amid_repair),
    ("rolled-back-disk-counts", is_rolled_back),
    ("heir-vouches-by-hearsay", is_an_heir_amid_its_recovery),
    ("fork-is-copied", |seed| two_fork(seed, Partner::RolledBack, 5)),
    ("partner-of-a-fork-counts", |seed| two_fork(seed, Partner::Down, 5)),
    ("partner-of-a-fork-counts", is_rolled_back_between_two_that_run),
    ("a-partner-dates-the-fork", is_refuted_by_its_partner),
    ("ring-of-a-fork-is-adopted", |seed| returns_to_a_fork_with_rings(seed, 2)),
    ("recovers-from-the-ring-of-a-fork", |seed| returns_to_a_fork_with_rings(seed, 2)),
    ("recovers-from-the-ring-of-a-fork", |seed| returns_to_a_fork_with_rings(seed, 0)),
    ("forks-of-one-epoch-never-meet", |seed| returns_to_a_fork_with_rings(seed, 0)),
    ("owners-yield-to-a-target", all_owners_fork_amid_a_move),
    ("evicted-witness-is-merged", returns_to_a_fork_that_has_evicted_it),
    ("the-given-up-never-leave", leaves_a_fork_that_has_evicted_it),
    ("a-fork-outgrows-its-witness", |seed| two_fork(seed, Partner::RolledBack, 1)),
    ("named-again-unnoticed", returns_after_a_blank),
    ("dropped-keys-are-handed-over", former::returns_after_a_drop),
    ("leftovers-outlive-a-merge", |seed| former::joins_after_a_merge(seed, Protocols::OURS)),
    ("leftovers-outlive-a-merge", |seed| former::joins_after_a_merge(seed, Protocols::WITH_LEVEL)),
];

type Tell = fn(u64) -> Result<(), Violation>;

/// All lose power, and the one with the last writes boots late.
fn boots_late(mut story: Story) -> Result<(), Violation> {
    story.pass(LONG);
    story.add("a", 3);
    story.end()
}

/// An operator gives up two nodes, and the one with the last writes returns with its disk.
fn returns_after_recovery(mut story: Story) -> Result<(), Violation> {
    story.world.crash(NODES[1]);
    story.world.wipe(NODES[1]);
    story.world.go_on_without(NODES[0], NODES[1..].into());
    story.pass(Duration::from_secs(20));
    assert!(story.add("a", 3), "the survivor goes on");
    story.world.start(NODES[1]);
    story.end()
}

/// A node has missed many batches, and has accepted one more, when the two others are lost.
fn survives_amid_repair(seed: u64) -> Result<(), Violation> {
    let mut story = Story::new(seed, Protocols::WITH_LEVEL);
    story.world.crash(NODES[0]);
    story.pass(Duration::from_secs(2));
    story.at = NODES[1];
    assert!(story.add("m1", 40), "two are a majority");
    // No repair can come from the node that knows of the missed writes.
    story.world.crash(NODES[1]);
    story.world.start(NODES[0]);
    story.at = NODES[2];
    story.add("m2", 1);
    for node in &NODES[1..] {
        story.world.crash(*node);
        story.world.wipe(*node);
    }
    story.at = NODES[0];
    story.world.go_on_without(NODES[0], NODES[1..].into());
    story.pass(Duration::from_secs(20));
    story.world.start(NODES[1]);
    story.end()
}

/// A hash is deleted, and its tombstones are collected. Then one node gets its earlier disk back.
fn is_rolled_back(seed: u64) -> Result<(), Violation> {
    let (mut story, node) = (Story::new(seed, Protocols::OURS), NODES[(seed % 3) as usize]);
    story.world.crash(node);
    let snapshot = story.world.copy_disk(node);
    story.world.start(node);
    story.pass(Duration::from_secs(2));
    assert_eq!(story.ask("DEL {0}h"), Some(Told::word(1)));
    story.pass(LONG);
    let bytes = story.world.bytes();
    story.world.crash(node);
    story.world.roll_disk_back(node, snapshot);
    story.world.start(node);
    // A change tells the owners the fence, before they compare their records.
    story.pass(Duration::from_millis(500));
    story.ask("DEL {0}s1");
    story.pass(Duration::from_secs(20));
    match (story.world.is_unfinished(), story.ask("HLEN {0}h"), story.world.bytes()) {
        (None, Some(count), now) if count == Told::word(0) && now == bytes => Ok(()),
        other => {
            Err(Violation::new("fork", format!("there were {bytes} bytes, and now {other:?}")))
        }
    }
}

/// The same, and the node has copied only one owner when the other is lost. It goes back to the state with the hash.
fn is_an_heir_amid_its_recovery(seed: u64) -> Result<(), Violation> {
    let (mut story, [one, heir, lost]) = (Story::new(seed, Protocols::WITH_LEVEL), NODES);
    story.world.crash(heir);
    let snapshot = story.world.copy_disk(heir);
    story.world.start(heir);
    story.pass(Duration::from_secs(2));
    assert_eq!(story.ask("DEL {0}h"), Some(Told::word(1)));
    story.pass(LONG);
    story.ask("SET {0}a #");
    story.world.crash(heir);
    story.world.roll_disk_back(heir, snapshot);
    story.cut(heir, &[lost]);
    story.world.start(heir);
    story.pass(Duration::from_secs(10));
    story.world.crash(lost);
    story.pass(Duration::from_secs(2));
    story.world.go_on_without(one, vec![lost]);
    story.pass(Duration::from_secs(20));
    match (story.ask("HLEN {0}h"), story.ask("GET {0}a")) {
        (Some(count), Some(Told::Word(_))) if count == Told::word(0) => Ok(()),
        other => Err(Violation::new("fork", format!("the two states have left {other:?}"))),
    }
}

/// How the second node of a fork has missed the history of the third.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Partner {
    RolledBack,
    Down,
}

/// A node's disk is put back by up to five `rounds` of writes. The fewer they are, the more others it takes with a partner.
/// The third node returns at once, or meets only one of them at first, or returns after they have restarted.
fn two_fork(seed: u64, partner: Partner, rounds: u32) -> Result<(), Violation> {
    let (mut story, [one, other, witness]) = (Story::new(seed, Protocols::WITH_LEVEL), NODES);
    let snapshots = [one, other].map(|node| {
        story.world.crash(node);
        (node, story.world.copy_disk(node))
    });
    let up = NODES.into_iter().filter(|node| *node != other || partner == Partner::RolledBack);
    up.for_each(|node| story.world.start(node));
    story.write("m", rounds);
    NODES.into_iter().for_each(|node| story.world.crash(node));
    for (node, snapshot) in snapshots {
        story.world.roll_disk_back(node, snapshot);
        story.world.start(node);
    }
    story.pass(Duration::from_secs(8));
    story.write("a", 11 - 2 * rounds);
    if seed % 3 == 1 {
        story.cut(witness, &[if seed % 2 == 1 { other } else { one }]);
    }
    for node in [one, other].into_iter().filter(|_| seed % 3 == 2) {
        story.world.crash(node);
        story.world.start(node);
        story.pass(Duration::from_secs(2));
    }
    story.world.start(witness);
    story.pass(Duration::from_secs(10));
    (0..2).for_each(|id| story.world.cease(id));
    give_up_fork(story, rounds)
}

/// The same while the partner, and then the third node, are only cut off. Neither has restarted when they meet.
fn is_rolled_back_between_two_that_run(seed: u64) -> Result<(), Violation> {
    let (mut story, [one, other, witness]) = (Story::new(seed, Protocols::WITH_LEVEL), NODES);
    story.world.crash(one);
    let snapshot = story.world.copy_disk(one);
    story.cut(other, &[one, witness]);
    story.world.start(one);
    story.write("m", 5);
    story.world.crash(one);
    story.world.roll_disk_back(one, snapshot);
    (0..4).for_each(|id| story.world.cease(id));
    story.cut(witness, &[one, other]);
    story.world.start(one);
    story.pass(Duration::from_secs(8));
    story.write("a", 1);
    let doubts = story.world.copy_disk(other).map(|it| it.state().ledger.doubts.unheard.len());
    assert_eq!(doubts, Some(1), "the partner takes no record from the third before its testimony");
    story.world.crash(one);
    (0..4).for_each(|id| story.world.cease(id));
    story.pass(Duration::from_secs(10));
    story.world.start(one);
    give_up_fork(story, 5)
}

/// A node restarts in a fork while its partner is down. That one meets the third node first, and then brings the news.
fn is_refuted_by_its_partner(seed: u64) -> Result<(), Violation> {
    let (mut story, [one, other, witness]) = (Story::new(seed, Protocols::WITH_LEVEL), NODES);
    story.fork_without_witness();
    [one, other].into_iter().for_each(|node| story.world.crash(node));
    story.pass(Duration::from_secs(2));
    [other, witness].into_iter().for_each(|node| story.world.start(node));
    story.pass(Duration::from_secs(5));
    story.world.crash(witness);
    story.world.start(one);
    story.pass(Duration::from_secs(5));
    if story.world.bytes() > 0 {
        return Err(Violation::new("fork", "its records outlive the news".to_owned()));
    }
    story.world.start(witness);
    give_up_fork(story, 5)
}

/// A fork makes as many rings as the third node knows, and so many `more`, with layouts that are older than that one's
/// records. An operator orders the recovery at a node of the fork first.
fn returns_to_a_fork_with_rings(seed: u64, more: u64) -> Result<(), Violation> {
    let (mut story, [one, _, witness]) = (Story::new(seed, Protocols::WITH_LEVEL), NODES);
    story.fork_without_witness();
    let ring = |story: &Story, node| story.world.copy_disk(node)?.ring().cloned();
    let known = ring(&story, witness).expect("it has a disk");
    let weights = Vec::from_iter(known.members().iter().map(|it| (it.name.clone(), it.weight)));
    let epoch = |story: &Story| ring(story, one).expect("it has a disk").epoch().0;
    for _ in epoch(&story)..known.epoch().0 + more {
        let change = Change { weights: weights.clone(), ..Change::default() };
        story.world.order_for_client(one, Order::Apply { epoch: None, change });
        story.pass(Duration::from_secs(1));
    }
    assert_eq!(epoch(&story), known.epoch().0 + more);
    story.world.start(witness);
    story.pass(Duration::from_secs(10));
    if let Some(Told::Word(_)) = story.ask("GET {0}a") {
        return Err(Violation::new("fork", "it still serves".to_owned()));
    }
    let lost = known.members().iter().filter(|it| it.seat() != story.world.seat(witness));
    story
        .world
        .order_for_client(one, Order::Recover { lost: lost.map(|it| it.name.clone()).collect() });
    story.pass(Duration::from_secs(1));
    if ring(&story, witness).is_none_or(|now| now.fingerprint() != known.fingerprint()) {
        return Err(Violation::new("fork", format!("{witness} has a ring of the fork")));
    }
    give_up_fork(story, 5)
}

/// All owners are in a fork, and the witness has copied the other history as their target. One of the two must be left.
fn all_owners_fork_amid_a_move(seed: u64) -> Result<(), Violation> {
    let mut story = Story::with(seed, Protocols::WITH_LEVEL, |it| it.nodes = 4);
    let mut nodes = Vec::from_iter(story.world.nodes());
    nodes.sort_by_key(|node| story.world.held(*node).map(|(_, count)| count).sum::<u64>());
    let [target, down, one, other] = nodes[..] else { unreachable!("there are four") };
    [down, one, other].into_iter().for_each(|node| story.world.crash(node));
    let snapshots = [one, other].map(|node| (node, story.world.copy_disk(node)));
    [one, other].into_iter().for_each(|node| story.world.start(node));
    story.at = one;
    story.write("m", 2);
    let ring = story.world.ring().expect("it is founded");
    let heavy = ring.member(story.world.seat(target)).map(|it| (it.name.clone(), 100 * it.weight));
    let change = Change { weights: Vec::from_iter(heavy), ..Change::default() };
    story.world.order_for_client(one, Order::Apply { epoch: None, change });
    story.pass(Duration::from_secs(5));
    assert!(story.world.held(target).any(|(_, count)| count > 0), "it has joined");
    story.world.crash(target);
    for (node, snapshot) in snapshots {
        story.world.crash(node);
        story.world.roll_disk_back(node, snapshot);
    }
    [one, other, down].into_iter().for_each(|node| story.world.start(node));
    story.pass(Duration::from_secs(8));
    story.write("a", 1);
    story.world.start(target);
    story.pass(Duration::from_secs(10));
    story.world.go_on_without(target, vec![down, one, other]);
    story.pass(Duration::from_secs(20));
    match (story.ask("HGET {0}h m2-3"), story.ask("HGET {0}h a1-0")) {
        (Some(Told::Nil), Some(Told::Word(_))) => story.end(),
        other => Err(Violation::new("fork", format!("the two histories have left {other:?}"))),
    }
}

/// The third node is told to leave a fork that has evicted it, and has a plain record to hand over.
fn leaves_a_fork_that_has_evicted_it(seed: u64) -> Result<(), Violation> {
    let mut story = Story::evicting(seed, Duration::from_secs(30));
    story.make_plain();
    assert_eq!(story.ask("SET {0}q1 #"), Some(Told::word("OK")));
    story.fork_without_witness();
    story.pass(LONG);
    story.world.start(NODES[2]);
    story.world.leave(NODES[2]);
    story.pass(LONG);
    match (story.world.is_up(NODES[2]), story.ask("HGET {0}h m5-3")) {
        (false, Some(Told::Nil)) => Ok(()),
        other => Err(Violation::new("fork", format!("whether it runs, and its field: {other:?}"))),
    }
}

/// The third node stays away until the fork has evicted it, and has restarted. The fork is then all that counts.
fn returns_to_a_fork_that_has_evicted_it(seed: u64) -> Result<(), Violation> {
    let (mut story, [one, other, witness]) =
        (Story::evicting(seed, Duration::from_secs(30)), NODES);
    story.fork_without_witness();
    story.pass(LONG);
    assert_eq!(story.world.ring().map(|it| it.members().len()), Some(2));
    for node in [one, other].into_iter().filter(|_| seed % 2 == 1) {
        story.world.crash(node);
        story.world.start(node);
        story.pass(Duration::from_secs(3));
    }
    let bytes = story.world.bytes() / 2;
    story.world.start(witness);
    story.pass(Duration::from_secs(20));
    match (story.ask("HGET {0}h m5-3"), story.ask("HGET {0}h a1-0"), story.world.bytes() / 3) {
        (Some(Told::Nil), Some(Told::Word(_)), now) if now == bytes => story.end(),
        other => Err(Violation::new("fork", format!("each had {bytes} bytes, and now {other:?}"))),
    }
}

/// An operator goes on without the two nodes of a fork. The `rounds` of the third must be left, and nothing of the fork.
fn give_up_fork(mut story: Story, rounds: u32) -> Result<(), Violation> {
    let [one, other, witness] = NODES;
    story.pass(Duration::from_secs(10));
    if let Some(Told::Word(_)) = story.ask("GET {0}a") {
        return Err(Violation::new(
            "fork",
            "a write of the fork outlives the return of the third".to_owned(),
        ));
    }
    story.world.go_on_without(witness, vec![one, other]);
    story.pass(Duration::from_secs(20));
    match (story.ask(&format!("HGET {{0}}h m{rounds}-3")), story.ask("HGET {0}h a1-0")) {
        (Some(Told::Word(_)), Some(Told::Nil)) => story.end(),
        other => Err(Violation::new("fork", format!("the two histories have left {other:?}"))),
    }
}

/// A node's disk returns, after a blank node has had its seat. Its replicas must hear of that one, or they would count.
fn returns_after_a_blank(seed: u64) -> Result<(), Violation> {
    let (mut story, node) = (Story::new(seed, Protocols::WITH_LEVEL), NODES[1]);
    story.world.crash(node);
    let disk = story.world.copy_disk(node);
    story.world.wipe(node);
    story.world.start(node);
    story.pass(Duration::from_secs(5));
    story.world.crash(node);
    story.world.roll_disk_back(node, disk);
    story.world.slow_disk(node, true);
    story.world.start(node);
    story.pass(Duration::from_micros(100));
    assert!(story.world.has_caught_up(node, PartitionId(0)), "it knows no better yet");
    let (end, mut has_heard) = (story.world.now().at + Duration::from_secs(5), false);
    while story.world.now().at < end {
        story.pass(Duration::from_micros(100));
        has_heard |= !story.world.has_caught_up(node, PartitionId(0));
    }
    if !has_heard {
        return Err(Violation::new(
            "fork",
            format!("{node} is an owner again, and has not recovered"),
        ));
    }
    story.world.slow_disk(node, false);
    story.end()
}
