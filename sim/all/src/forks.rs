//! Nodes lose what they have acknowledged. The last writes may be lost, but two histories are never merged.
//!
//! These stories drive the world themselves. They check what the swarm does not: that old data survives, and what holds
//! before an upgrade is finalised.

use std::num::NonZeroU8;
use std::time::Duration;

use peer_ring_core::id::{CallerId, PartitionId};
use peer_ring_core::reconfiguration::policy::{Change, Define, Order};
use peer_ring_core::storage::Durability;
use peer_ring_kv::namespace::{Consistency, Patch};
use peer_ring_proto::hello::Protocols;
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::faults::{Cut, Fault};
use peer_ring_sim_core::subject::dialogue::Turn;
use peer_ring_sim_core::subject::{Asking, Subject};
use peer_ring_sim_core::world::cluster::Cluster;
use peer_ring_sim_core::world::trace::Trace;
use peer_ring_sim_core::world::{Happening, Hop, NodeIndex, World};

use crate::settings::limited;
use crate::{Call, Product, Reply, Settings, Told};

/// Each story, which takes a seed, with the planted bug that it shows.
pub const STORIES: [(&str, Tell); 21] = [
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
    ("dropped-keys-are-handed-over", returns_after_a_drop),
];

type Tell = fn(u64) -> Result<(), Violation>;

const SETTINGS: &str = "replicas=3 tags=1 value_bytes=400 history=0 quota=5000 | replicas=3 mixed=0 shards=1 groups=1 \
    visibility_ms=20 deliveries_max=0 dedup_ms=1000 body_bytes=1 | algorithm=gcra limit=4 period=300ms";
const NODES: [NodeIndex; 3] = [NodeIndex(0), NodeIndex(1), NodeIndex(2)];
const TIMEOUT: Duration = Duration::from_secs(2);
/// Longer than a node without a disk waits for an owner.
const LONG: Duration = Duration::from_secs(70);
const OLD_FIELDS: u32 = 40;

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

/// A node has the only copy of a key, and is evicted. It returns when the namespace is dropped, and created again.
fn returns_after_a_drop(seed: u64) -> Result<(), Violation> {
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
    story.world.start(NODES[2]);
    story.pass(Duration::from_secs(30));
    match (story.world.is_unfinished(), story.ask("GET {0}q1")) {
        (None, Some(Told::Nil)) => Ok(()),
        other => Err(Violation::new("fork", format!("the dropped key is {other:?}"))),
    }
}

struct Story {
    world: World,
    settings: Settings,
    calls: u32,
    /// The node that is asked.
    at: NodeIndex,
}

impl Story {
    /// All three have the old fields of a hash on their disks.
    fn new(seed: u64, wire: Protocols) -> Self {
        Self::with(seed, wire, |_| ())
    }

    fn with(seed: u64, wire: Protocols, alter: impl FnOnce(&mut Cluster)) -> Self {
        let settings = Product::default().read_settings(SETTINGS).expect("they are valid");
        let (apps, mut cluster) = (Product::default().apps(&settings), Cluster::new(3, 3));
        cluster.agreed = apps.agreed_namespaces();
        cluster.disk = Some(Duration::from_millis(1)..=Duration::from_millis(2));
        cluster.records = Some(Durability::Written);
        cluster.transfers.exchange_every = Duration::from_secs(5);
        alter(&mut cluster);
        cluster.wire = vec![wire; cluster.nodes.into()];
        let world = World::new(seed, cluster, apps, Trace::default());
        let mut story = Self { world, settings, calls: 0, at: NODES[0] };
        story.world.found();
        story.pass(Duration::from_secs(2));
        assert!(story.add("m", OLD_FIELDS), "nothing is wrong yet");
        // Their operating systems write all out.
        for node in NODES {
            story.world.crash(node);
            story.world.start(node);
            story.pass(Duration::from_secs(2));
        }
        story
    }

    /// The last one is down, and has more fields than the others have kept through a power failure.
    fn forked(seed: u64, wire: Protocols) -> Self {
        let mut story = Self::new(seed, wire);
        assert!(story.add("m1", 20), "all are back");
        story.world.crash(NODES[2]);
        story.world.black_out();
        story.world.end_blackout();
        story
    }

    fn evicting(seed: u64, after: Duration) -> Self {
        Self::with(seed, Protocols::WITH_LEVEL, |it| it.policy.evict_after = Some(after))
    }

    /// The first node writes with the third. Then its disk is put back, and it writes with the second.
    fn fork_without_witness(&mut self) {
        let [one, other, witness] = NODES;
        [one, other].into_iter().for_each(|node| self.world.crash(node));
        let snapshot = self.world.copy_disk(one);
        self.world.start(one);
        self.write("m", 5);
        [one, witness].into_iter().for_each(|node| self.world.crash(node));
        self.world.roll_disk_back(one, snapshot);
        [one, other].into_iter().for_each(|node| self.world.start(node));
        self.pass(Duration::from_secs(8));
        self.write("a", 1);
    }

    /// Has one copy suffice for a write to the namespace of the keys `q`.
    fn make_plain(&mut self) {
        let plain = Patch {
            consistency: Some(Consistency::Quorum),
            w: Some(NonZeroU8::new(1)),
            ..Patch::default()
        };
        let ring = self.world.ring().expect("it is founded");
        let order = Define {
            defined_at: ring.defined_at(),
            name: limited().name().to_owned(),
            definition: Some(self.settings.limited().patched(plain).in_ring()),
            is_agreed: false,
            waits: false,
        };
        self.world.order_for_client(NODES[0], Order::Define(order.into()));
        self.pass(Duration::from_secs(15));
    }

    fn pass(&mut self, span: Duration) {
        let end = self.world.now().at + span;
        while self.world.next(end).is_some() {}
    }

    /// Cuts the links between `node` and `others`, by faults that are numbered from zero.
    fn cut(&mut self, node: NodeIndex, others: &[NodeIndex]) {
        let hops =
            others.iter().flat_map(|it| [Hop { from: node, to: *it }, Hop { from: *it, to: node }]);
        (0..).zip(hops).for_each(|(id, hop)| self.world.meddle(id, Fault::Cut(Cut { hop })));
    }

    /// Sets the key `start`, and adds fields in `rounds`, each of which raises the counts that the witnesses know.
    fn write(&mut self, start: &str, rounds: u32) {
        self.pass(Duration::from_secs(2));
        self.ask(&format!("SET {{0}}{start} #"));
        for round in 1..=rounds {
            assert!(self.add(&format!("{start}{round}"), 4), "a majority knows no better");
            self.pass(Duration::from_secs(3));
        }
    }

    /// Adds fields that begin with `start`. Returns whether that has succeeded.
    fn add(&mut self, start: &str, count: u32) -> bool {
        (0..count).all(|at| self.ask(&format!("HSET {{0}}h {start}-{at} #*")).is_some())
    }

    fn ask(&mut self, text: &str) -> Option<Told> {
        let call = Call::Store(text.to_owned());
        let mut dialogue = Product::default().dialogue(&self.settings, &call)?;
        let mut answer = None;
        loop {
            self.calls += 1;
            let (id, wall) = (self.calls, self.world.clock(self.at).wall);
            let ring = self.world.view(self.at).and_then(|view| view.ring.as_deref());
            let asking = Asking { id, wall, timeout: TIMEOUT, told: None, is_former: false, ring };
            match dialogue.turn(answer.as_ref(), asking) {
                Turn::Ask(ask) => self.world.ask(self.at, CallerId(id.into()), ask).ok()?,
                Turn::Done(Reply::Store(told)) => return Some(told),
                Turn::Pause(order) => {
                    order.into_iter().for_each(|it| self.world.order_for_client(self.at, it));
                    self.pass(Duration::from_millis(100));
                    answer = None;
                    continue;
                }
                _ => return None,
            }
            let end = self.world.now().at + 2 * TIMEOUT;
            answer = loop {
                if let Happening::Reply { result, .. } = self.world.next(end)? {
                    break Some(result);
                }
            };
        }
    }

    /// The late node returns. The hash must then have its old fields, and know its length.
    fn end(mut self) -> Result<(), Violation> {
        let torn = |text| Err(Violation::new("fork", text));
        self.world.start(NODES[2]);
        self.pass(Duration::from_secs(20));
        if let Some(unfinished) = self.world.is_unfinished() {
            return Err(Violation::of_liveness("fork", unfinished));
        }
        match (self.ask("HLEN {0}h"), self.ask("HGETALL {0}h")) {
            (Some(count), Some(Told::List(all))) if count == Told::word(all.len() / 2) => {}
            (count, Some(Told::List(all))) => {
                return torn(format!(
                    "the hash has {} fields, and HLEN is {count:?}",
                    all.len() / 2
                ));
            }
            (_, other) => return torn(format!("HGETALL is {other:?}")),
        }
        (0..OLD_FIELDS).try_for_each(|at| match self.ask(&format!("HGET {{0}}h m-{at}")) {
            Some(Told::Word(_)) => Ok(()),
            other => torn(format!("the old field m-{at} is {other:?}")),
        })
    }
}
