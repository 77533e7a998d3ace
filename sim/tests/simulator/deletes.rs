//! What a delete counts outside agreed namespaces: just after a change, while the consistency is switched, and at an
//! owner that has missed the key's last write.

use std::ops::Range;
use std::time::Duration;

use peer_ring_core::app::{Apps, decode};
use peer_ring_core::id::CallerId;
use peer_ring_core::reconfiguration::policy::Order;
use peer_ring_core::storage::Durability;
use peer_ring_kv_core::change::{Change, Condition, Edit};
use peer_ring_kv_core::{Action, Command, Consistency, Kv, Namespace, Namespaces, Reply};
use peer_ring_sim::Simulation;
use peer_ring_sim::faults::{Delay, Fault, Partition, Reorder, Scope};
use peer_ring_sim::subject::ask;
use peer_ring_sim::world::cluster::Cluster;
use peer_ring_sim::world::random::Chance;
use peer_ring_sim::world::trace::Trace;
use peer_ring_sim::world::{Happening, NodeIndex, World};

const NODES: [&str; 4] = ["n1", "n2", "n3", "n4"];

fn command(action: Action) -> Command {
    Command { namespace: Default::default(), quorum: Default::default(), action }
}

fn ask(sim: &mut Simulation<Kv>, node: &str, action: Action) -> Reply {
    sim.ask(node, command(action)).unwrap()
}

fn change(key: &str, edit: Edit) -> Action {
    Action::Change { key: key.to_owned().into(), change: Change::new(edit).into() }
}

/// Runs `test` with a new key for each pair of nodes, several times, under both consistencies.
fn for_each_pair(test: impl Fn(&mut Simulation<Kv>, &str, &str, &str)) {
    for consistency in [Consistency::Quorum, Consistency::QuorumClock] {
        let chosen = [(Namespace::default(), consistency)];
        let kv = Kv::new(Namespaces::default().with_consistencies(chosen));
        let mut sim = Simulation::new(3).nodes(4).app(kv).start();
        for turn in 0..320 {
            test(&mut sim, NODES[turn % 4], NODES[turn / 4 % 4], &turn.to_string());
        }
    }
}

#[test]
fn a_delete_says_whether_the_change_before_it_has_left_a_value() {
    for_each_pair(|sim, one, other, key| {
        let put = Edit::Put { value: "1".into(), expires: None };
        for (edits, has_value) in [(vec![put.clone()], true), (vec![put, Edit::Delete], false)] {
            for edit in edits {
                ask(sim, one, change(key, edit));
            }
            let reply = ask(sim, other, Action::Delete { key: key.to_owned().into() });
            assert!(matches!(reply, Reply::Done { existed, .. } if existed == has_value), "{key}");
        }
    });
}

#[test]
fn a_flush_deletes_what_the_change_before_it_has_written() {
    for_each_pair(|sim, one, other, key| {
        ask(sim, one, change(key, Edit::Put { value: "1".into(), expires: None }));
        let at = peer_ring_core::key::Key::new(key.as_bytes()).position();
        // An owner that lags may also count a key of an earlier turn.
        assert!(matches!(ask(sim, other, Action::Clear { at }), Reply::Count(1..)), "{key}");
        let key = key.to_owned().into();
        assert_eq!(ask(sim, other, Action::Get { key }), Reply::Value(None));
    });
}

/// Sends `action` for each of a hundred keys, at the `nodes` in turn. Returns `existed` of each that succeeds.
fn wave(world: &mut World, kv: &Kv, nodes: Range<u8>, action: fn(String) -> Action) -> Vec<bool> {
    let mut existed = Vec::new();
    for (key, node) in (0..100_u8).zip(nodes.cycle()) {
        let ask = ask::of(kv, &command(action(key.to_string())), Duration::from_secs(2));
        world.ask(NodeIndex(node), CallerId(key.into()), ask).unwrap();
        let end = world.now().at + Duration::from_micros(if key < 99 { 100 } else { 300_000 });
        while let Some(happening) = world.next(end) {
            if let Happening::Reply { result: Ok(reply), .. } = happening {
                existed.push(matches!(decode(&reply), Ok(Reply::Done { existed: true, .. })));
            }
        }
    }
    existed
}

fn put(key: String) -> Action {
    change(&key, Edit::Put { value: "1".into(), expires: None })
}

fn delete(key: String) -> Action {
    Action::Delete { key: key.into() }
}

fn started(seed: u64, cluster: Cluster, consistency: Consistency) -> (World, Kv) {
    let chosen = [(Namespace::default(), consistency)];
    let kv = Kv::new(Namespaces::default().with_consistencies(chosen));
    let mut apps = Apps::new();
    apps.add(kv.clone()).unwrap();
    let mut world = World::new(seed, cluster, apps, Trace::default());
    world.nodes().for_each(|node| world.start(node));
    while world.is_unfinished().is_some() {
        world.next(world.now().at + Duration::from_millis(10));
    }
    (world, kv)
}

/// What deletes say while their namespace becomes agreed. If `is_deleted`, one owner misses an earlier delete, and hears of the switch late.
fn existed_amid_a_switch(seed: u64, nodes: u8, from: Consistency, is_deleted: bool) -> Vec<bool> {
    let (mut world, kv) = started(seed, Cluster::new(nodes, 3), from);
    assert_eq!(wave(&mut world, &kv, 0..nodes, put).len(), 100);
    let (one, other) = ((0..2).map(NodeIndex).collect(), (2..nodes).map(NodeIndex).collect());
    let partition = is_deleted.then_some(Fault::Partition(Partition { one, other }));
    if let Some(partition) = &partition {
        partition.begin(1, &mut world);
        assert_eq!(wave(&mut world, &kv, 0..2, delete).len(), 100);
    }
    let order = Order::SetAgreed { namespace: "default".into(), is_agreed: true };
    world.order_for_client(NodeIndex(0), order);
    if let Some(partition) = &partition {
        let end = world.now().at + Duration::from_millis(20);
        while world.next(end).is_some() {}
        partition.end(1, &mut world);
    }
    wave(&mut world, &kv, 0..nodes, delete)
}

#[test]
fn a_delete_counts_right_while_its_namespace_becomes_agreed() {
    for seed in 0..10 {
        let existed = existed_amid_a_switch(seed, 3, Consistency::QuorumClock, true);
        assert_eq!(existed, [false; 100], "seed {seed}");
    }
}

/// Without a probe, the few deletes that only one owner has stored cannot know what they have replaced.
#[test]
fn a_plain_delete_counts_right_or_fails_while_its_namespace_becomes_agreed() {
    // Of four nodes, one forwards.
    for (nodes, is_deleted) in [(4, false), (3, true)] {
        for seed in 0..10 {
            let existed = existed_amid_a_switch(seed, nodes, Consistency::Quorum, is_deleted);
            assert!(existed.len() >= 90, "{} succeed at seed {seed}", existed.len());
            assert!(!existed.contains(&is_deleted), "{nodes} nodes, seed {seed}");
        }
    }
}

/// What deletes say at an owner that restarts and has missed the writes, while some of its messages are slow.
fn existed_at_a_late_owner(seed: u64) -> Vec<bool> {
    let mut cluster = Cluster::new(3, 3);
    cluster.disk = Some(Duration::ZERO..=Duration::from_micros(100));
    cluster.records = Some(Durability::Written);
    let (mut world, kv) = started(seed, cluster, Consistency::Quorum);
    let late = NodeIndex(2);
    world.crash(late);
    assert_eq!(wave(&mut world, &kv, 0..2, put).len(), 100);
    let (chance, most) = (Chance::percent(10), Duration::from_millis(100));
    Fault::Delay(Delay { scope: Scope::From(late), chance, most }).begin(2, &mut world);
    world.start(late);
    wave(&mut world, &kv, 2..3, delete)
}

/// Sends `actions` to the two owners that are left of three, while the first one's messages overtake each other. Returns
/// how many deletes succeed and count their key.
fn counted_at_two_owners(seed: u64, actions: fn(String) -> Action) -> usize {
    let (mut world, kv) = started(seed, Cluster::new(3, 3), Consistency::Quorum);
    assert_eq!(wave(&mut world, &kv, 0..3, put).len(), 100);
    world.crash(NodeIndex(2));
    let (chance, most) = (Chance::percent(30), Duration::from_millis(50));
    Fault::Reorder(Reorder { scope: Scope::From(NodeIndex(0)), chance, most }).begin(1, &mut world);
    wave(&mut world, &kv, 0..2, actions).into_iter().filter(|it| *it).count()
}

/// One node deletes each even key, and the other is at once sent `next` for it.
fn delete_then(key: &str, next: fn(String) -> Action) -> Action {
    match key.parse::<u8>().unwrap() {
        even if even % 2 == 0 => delete(even.to_string()),
        odd => next((odd - 1).to_string()),
    }
}

#[test]
fn a_delete_at_two_owners_succeeds_though_a_read_repair_overtakes_it() {
    let actions = |key: String| delete_then(&key, |key| Action::Get { key: key.into() });
    for seed in 0..10 {
        assert_eq!(counted_at_two_owners(seed, actions), 50, "seed {seed}");
    }
}

#[test]
fn a_delete_at_two_owners_succeeds_though_the_check_of_a_change_overtakes_it() {
    // Its condition never holds, so it only writes back what it has read.
    fn swap(key: String) -> Action {
        let change = Change::new(Edit::Delete).only_if(Condition::Equals("2".into()));
        Action::Change { key: key.into(), change: change.into() }
    }
    for seed in 0..10 {
        assert_eq!(counted_at_two_owners(seed, |key| delete_then(&key, swap)), 50, "seed {seed}");
    }
}

#[test]
fn a_delete_counts_right_or_fails_if_a_repair_overtakes_it() {
    let existed = Vec::from_iter((0..10).flat_map(existed_at_a_late_owner));
    assert!(existed.len() >= 500, "{} succeed", existed.len());
    assert!(!existed.contains(&false));
}
