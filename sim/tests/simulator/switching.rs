//! Plain writes that have failed before their namespace becomes agreed.

use std::time::Duration;

use peer_ring_core::app::{Apps, decode};
use peer_ring_core::id::CallerId;
use peer_ring_core::reconfiguration::policy::Order;
use peer_ring_core::ring::Ring;
use peer_ring_core::storage::Durability;
use peer_ring_kv_core::change::{Change, Edit};
use peer_ring_kv_core::{Action, Command, Consistency, Kv, Namespace, Namespaces, Reply};
use peer_ring_sim::faults::{Fault, Partition};
use peer_ring_sim::subject::ask;
use peer_ring_sim::world::cluster::Cluster;
use peer_ring_sim::world::trace::Trace;
use peer_ring_sim::world::{Happening, NodeIndex, World};

const KEYS: u8 = 32;

fn run_for(world: &mut World, span: Duration) {
    let end = world.now().at + span;
    while world.next(end).is_some() {}
}

/// Runs until all data is replicated.
fn settle(world: &mut World) {
    while world.is_unfinished().is_some() {
        world.next(world.now().at + Duration::from_millis(10));
    }
}

/// Runs until the first node's ring `is_it`.
fn until_it_knows(world: &mut World, is_it: impl Fn(&Ring) -> bool) {
    while !world.view(NodeIndex(0)).unwrap().ring.as_deref().is_some_and(&is_it) {
        world.next(world.now().at + Duration::from_micros(100));
    }
}

/// Sends `action` for each key to the node `at`. Returns the replies, by key.
fn wave(
    world: &mut World,
    kv: &Kv,
    at: u8,
    action: impl Fn(String) -> Action,
) -> Vec<Option<Reply>> {
    for key in 0..KEYS {
        let action = action(key.to_string());
        let command = Command { namespace: Default::default(), quorum: Default::default(), action };
        let ask = ask::of(kv, &command, Duration::from_millis(900));
        world.ask(NodeIndex(at), CallerId(key.into()), ask).unwrap();
    }
    let (mut replies, end) = (vec![None; KEYS.into()], world.now().at + Duration::from_secs(1));
    while let Some(happening) = world.next(end) {
        if let Happening::Reply { caller, result: Ok(reply), .. } = happening {
            replies[usize::try_from(caller.0).unwrap()] = decode(&reply).ok();
        }
    }
    replies
}

fn put(value: &'static str) -> impl Fn(String) -> Action {
    move |key| Action::Put { key: key.into(), value: value.into(), expires: None }
}

fn change(edit: Edit) -> impl Fn(String) -> Action {
    move |key| Action::Change { key: key.into(), change: Change::new(edit.clone()).into() }
}

fn numbers(world: &mut World, kv: &Kv, at: u8) -> Vec<i64> {
    let number = |reply| match reply {
        Some(Reply::Value(Some(found))) => str::from_utf8(&found.value).unwrap().parse().unwrap(),
        other => panic!("{other:?}"),
    };
    wave(world, kv, at, |key| Action::Get { key: key.into() }).into_iter().map(number).collect()
}

/// A cluster whose first node is cut off, and alone has a failed write of 100 over each key's 1.
fn with_failed_writes(seed: u64, cluster: Cluster) -> (World, Kv, Fault) {
    let chosen = [(Namespace::default(), Consistency::Quorum)];
    let kv = Kv::new(Namespaces::default().with_consistencies(chosen));
    let mut apps = Apps::new();
    apps.add(kv.clone()).unwrap();
    let mut world = World::new(seed, cluster, apps, Trace::default());
    world.nodes().for_each(|node| world.start(node));
    settle(&mut world);
    assert!(wave(&mut world, &kv, 0, put("1")).iter().all(Option::is_some));
    let (one, other) = ((0..1).map(NodeIndex).collect(), world.nodes().skip(1).collect());
    let partition = Fault::Partition(Partition { one, other });
    partition.begin(1, &mut world);
    assert!(wave(&mut world, &kv, 0, put("100")).iter().all(Option::is_none));
    (world, kv, partition)
}

fn switch(world: &mut World, kv: &Kv) {
    let order = Order::SetAgreed { namespace: "default".into(), is_agreed: true };
    world.order_for_client(NodeIndex(1), order);
    run_for(world, Duration::from_millis(100));
    // The proposers copy each other, and not the owner that is cut off.
    assert!(wave(world, kv, 1, change(Edit::Read)).iter().all(Option::is_some));
}

/// Reads all keys, and checks that an increment builds on that. Returns what it has read.
fn count_on(world: &mut World, kv: &Kv, seed: u64) -> Vec<i64> {
    let read = numbers(world, kv, 0);
    let increment = change(Edit::Increment { by: 1, expires: None });
    assert!(wave(world, kv, 0, increment).iter().all(Option::is_some));
    let counted: Vec<_> = read.iter().map(|it| it + 1).collect();
    assert_eq!(numbers(world, kv, 0), counted, "seed {seed}");
    read
}

#[test]
fn once_all_is_replicated_a_change_builds_on_the_failed_write_that_a_read_has_shown() {
    for (seed, every) in (0..8).zip([Duration::ZERO, Duration::from_secs(60)].into_iter().cycle()) {
        let mut cluster = Cluster::new(3, 3);
        cluster.transfers.exchange_every = every;
        let (mut world, kv, partition) = with_failed_writes(seed, cluster);
        switch(&mut world, &kv);
        partition.end(1, &mut world);
        settle(&mut world);
        assert!(count_on(&mut world, &kv, seed).contains(&100), "seed {seed}");
    }
}

#[test]
fn an_evicted_owner_brings_no_failed_write_into_an_agreed_namespace() {
    for (seed, is_evicted_first) in (0..8).zip([true, false].into_iter().cycle()) {
        let mut cluster = Cluster::new(4, 3);
        cluster.policy.evict_after = Some(Duration::from_secs(20));
        let (mut world, kv, partition) = with_failed_writes(seed, cluster);
        for is_eviction in [is_evicted_first, !is_evicted_first] {
            match is_eviction {
                true => run_for(&mut world, Duration::from_secs(40)),
                false => switch(&mut world, &kv),
            }
        }
        assert_eq!(world.ring().unwrap().members().len(), 3);
        partition.end(1, &mut world);
        run_for(&mut world, Duration::from_secs(20));
        assert_eq!(world.ring().unwrap().members().len(), 4);
        assert_eq!(count_on(&mut world, &kv, seed), [1; KEYS as usize], "seed {seed}");
    }
}

#[test]
fn nor_does_one_that_restarts_after_it_has_heard_of_the_switch() {
    for seed in 0..4 {
        let mut cluster = Cluster::new(4, 3);
        cluster.policy.evict_after = Some(Duration::from_secs(20));
        cluster.transfers.exchange_every = Duration::ZERO;
        cluster.disk = Some(Duration::ZERO..=Duration::from_micros(100));
        cluster.records = Some(Durability::Written);
        let (mut world, kv, partition) = with_failed_writes(seed, cluster);
        switch(&mut world, &kv);
        partition.end(1, &mut world);
        until_it_knows(&mut world, |ring| !ring.agreed().is_empty());
        partition.begin(2, &mut world);
        run_for(&mut world, Duration::from_secs(1));
        world.crash(NodeIndex(0));
        partition.end(2, &mut world);
        run_for(&mut world, Duration::from_secs(40));
        assert_eq!(world.ring().unwrap().members().len(), 3);
        let read = numbers(&mut world, &kv, 1);
        world.start(NodeIndex(0));
        run_for(&mut world, Duration::from_secs(20));
        assert_eq!(world.ring().unwrap().members().len(), 4);
        assert_eq!(count_on(&mut world, &kv, seed), read, "seed {seed}");
    }
}

#[test]
fn nor_does_a_leaver_that_is_cut_off_before_it_has_handed_over() {
    for seed in 0..4 {
        let mut cluster = Cluster::new(4, 3);
        cluster.transfers.exchange_every = Duration::ZERO;
        let (mut world, kv, partition) = with_failed_writes(seed, cluster);
        partition.end(1, &mut world);
        world.leave(NodeIndex(0));
        until_it_knows(&mut world, |ring| ring.members().len() == 3);
        partition.begin(2, &mut world);
        run_for(&mut world, Duration::from_secs(10));
        switch(&mut world, &kv);
        run_for(&mut world, Duration::from_secs(10));
        let read = numbers(&mut world, &kv, 1);
        assert!(world.strays(NodeIndex(0)) > 0, "seed {seed}");
        partition.end(2, &mut world);
        settle(&mut world);
        assert_eq!(numbers(&mut world, &kv, 1), read, "seed {seed}");
    }
}
