//! What a shard does when a node is gone that may have known of missed writes.

use std::sync::Arc;

use super::*;
use crate::actor::{Actor, Now, Outbox, Wall};
use crate::record::Freshness;
use crate::ring::{Definition, Definitions, Member, Ring};
use crate::view::View;

#[test]
fn owners_compare_their_records_when_a_former_owner_loses_its_memory() {
    let (partitions, first) = (Partitions::new(8).unwrap(), sample::ring_of(8, &NODES));
    let second = sample::begin_with(&first, &["a", "b", "c", "d"]).settle(Wall::default());
    let back = Member { id: NodeId(9), ..second.member(seat("b")).unwrap().clone() };
    let third = second.replace(Wall::default(), &[back]);
    let count = |names: &[&str]| {
        partitions
            .iter()
            .filter(|it| names.iter().all(|name| second.has_replica(*it, seat(name))))
            .count()
    };
    let own = count(&["a"]);
    assert!(count(&["a", "b"]) < own, "the join has displaced b from some");

    let mut shard =
        Shard::new(ShardSettings { node: NodeId::default(), partitions, ..shard_settings() });
    for ring in [first, Arc::new(second), Arc::new(third)] {
        assert_eq!(shard.progress().under_replicated, 0);
        let view = View { ring: Some(ring), ..View::default() };
        shard.handle(Now::default(), ShardIn::View(view), &mut Outbox::new());
    }
    assert_eq!(shard.progress().under_replicated as usize, own);
}

#[test]
fn an_owner_compares_with_the_new_owner_that_replaces_a_member_that_is_gone() {
    let first = sample::ring(&["a", "b"]);
    let moving = sample::begin_with(&first, &["a", "c"]);
    let settled = Arc::new(moving.settle(Wall::default()));
    let mut shard = Shard::new(ShardSettings { node: NodeId::default(), ..shard_settings() });
    let under_replicated = [first, moving, settled].map(|ring| {
        let view = View { ring: Some(ring), ..View::default() };
        shard.handle(Now::default(), ShardIn::View(view), &mut Outbox::new());
        shard.progress().under_replicated
    });
    assert_eq!(under_replicated, [0, 0, 1]);
}

#[test]
fn owners_compare_their_records_when_a_namespace_becomes_agreed_unless_it_is_new() {
    let (wall, settings) = (Wall::default(), "".into());
    let plain =
        Definition { app: AppId(1), n: 3, r: None, w: None, settings, logged_since: Epoch::NONE };
    let configured: Definitions = [("old".to_owned(), plain.clone())].into();
    let define = |ring: &Ring, name, is_agreed| {
        ring.define(wall, &configured, (name, Some(plain.clone())), (is_agreed, false))
    };
    let compares = |before: &Ring, now: Ring| {
        let mut shard = Shard::new(ShardSettings { node: NodeId::default(), ..shard_settings() });
        for ring in [before.clone(), now] {
            let view = View { ring: Some(Arc::new(ring)), ..View::default() };
            shard.handle(Now::default(), ShardIn::View(view), &mut Outbox::new());
        }
        shard.progress().under_replicated > 0
    };
    let undefined = sample::ring(&NODES);
    let defined = Ring::clone(&undefined).founded_as(&configured);
    for ring in [&*undefined, &defined] {
        assert!(compares(ring, define(ring, "old", true)));
        assert!(compares(ring, ring.agree_on(wall, ["app".to_owned()].into())));
        assert!(!compares(ring, define(ring, "old", false)));
    }
    assert!(!compares(&defined, define(&defined, "new", true)));
    assert!(compares(&defined, define(&define(&defined, "new", true), "old", true)));
    let agreed = define(&defined, "old", true);
    assert!(!compares(&agreed, agreed.hold(wall, true)));
    assert!(!compares(&agreed, define(&agreed, "old", false)));
}

/// A cluster in which `a` alone has a primary's write.
fn with_a_failed_write() -> Cluster {
    let mut cluster = Cluster::new(&NODES);
    let mut failed = exchange::record("k", 1, Some(1));
    failed.record.freshness.touched = Freshness::PROVISIONAL;
    exchange::give(&mut cluster, &["a"], &[failed]);
    cluster
}

fn agree(cluster: &mut Cluster, names: &[&str]) {
    let names = names.iter().map(|it| (*it).to_owned()).collect();
    cluster.decide(cluster.ring.agree_on(Wall::default(), names));
}

/// Evicts `a`, and tells it.
fn evict(cluster: &mut Cluster) -> &Shard {
    cluster.stop("a");
    cluster.decide(cluster.ring.without(Wall::default(), &[seat("a")], &[]).unwrap());
    told(cluster)
}

/// Tells `a` the ring, and ignores its outputs: the cluster would take any loss for a mistake.
fn told(cluster: &mut Cluster) -> &Shard {
    let view = View { ring: Some(Arc::clone(&cluster.ring)), ..View::default() };
    cluster.call(seat("a"), 0, |shard, now, _| {
        shard.handle(now, ShardIn::View(view), &mut Outbox::new());
    });
    cluster.shard("a")
}

#[test]
fn an_evicted_node_keeps_its_records_unless_they_are_agreed_and_uncompared() {
    let keeps = |steps: &dyn Fn(&mut Cluster)| {
        let mut cluster = with_a_failed_write();
        steps(&mut cluster);
        evict(&mut cluster).stats().records == 1
    };
    assert!(keeps(&|_| {}));
    assert!(!keeps(&|it| agree(it, &[sample::APP])), "it knew of the switch");
    assert!(!keeps(&|it| {
        it.stop("a");
        agree(it, &[sample::APP]);
    }));
    assert!(keeps(&|it| {
        agree(it, &[sample::APP]);
        it.wait(1);
    }));
    assert!(keeps(&|it| {
        agree(it, &[sample::APP]);
        agree(it, &[]);
    }));
}

/// The same cluster once `a` has begun to leave, and is cut off.
fn leaving() -> Cluster {
    let mut cluster = with_a_failed_write();
    cluster.stop("a");
    let mut others = cluster.ring.members().to_vec();
    others.retain(|it| it.seat() != seat("a"));
    cluster.decide(cluster.ring.begin(Wall::default(), others).unwrap());
    cluster.tell_ring("a");
    cluster.wait(2);
    cluster
}

fn end_move(cluster: &mut Cluster) {
    cluster.decide(cluster.ring.settle(Wall::default()));
}

#[test]
fn a_node_that_leaves_amid_a_switch_is_awaited_until_it_has_handed_over() {
    let switch: fn(&mut Cluster) = |it| agree(it, &[sample::APP]);
    for steps in [[end_move, switch], [switch, end_move]] {
        let mut cluster = leaving();
        for step in steps {
            step(&mut cluster);
            cluster.tell_ring("a");
            cluster.wait(2);
        }
        assert_eq!(cluster.shard("a").progress().under_replicated, 1);
        cluster.come_back("a");
        cluster.wait(20);
        assert_eq!(cluster.shard("a").progress().under_replicated, 0);
        assert_eq!(NODES.map(|it| cluster.shard(it).stats().records), [0, 1, 1]);
    }
}

#[test]
fn a_leaver_that_has_missed_its_leave_and_a_switch_keeps_no_failed_write() {
    let mut cluster = leaving();
    end_move(&mut cluster);
    agree(&mut cluster, &[sample::APP]);
    assert_eq!(told(&mut cluster).stats().records, 0);
}

#[test]
fn a_second_switch_neither_forgets_an_uncompared_namespace_nor_doubts_a_compared_one() {
    let records = [0, 1].map(|seconds| {
        let mut cluster = with_a_failed_write();
        agree(&mut cluster, &[sample::APP]);
        cluster.wait(seconds);
        agree(&mut cluster, &[sample::APP, "other"]);
        evict(&mut cluster).stats().records
    });
    assert_eq!(records, [0, 1]);
}

#[test]
fn the_records_that_an_evicted_node_keeps_are_not_under_replicated() {
    for names in [&[][..], &["other"]] {
        let mut cluster = with_a_failed_write();
        cluster.stop("a");
        agree(&mut cluster, names);
        let progress = evict(&mut cluster).progress();
        assert_eq!((progress.strays, progress.under_replicated), (1, 0), "{names:?}");
    }
}

#[test]
fn a_node_without_a_replica_compares_nothing_at_a_switch() {
    let names = ["a", "b", "c", "d"];
    let mut cluster = Cluster::new(&names);
    agree(&mut cluster, &[sample::APP]);
    for name in names {
        let is_owner = cluster.ring.has_replica(PartitionId(0), seat(name));
        assert_eq!(cluster.shard(name).progress().under_replicated, u32::from(is_owner), "{name}");
    }
}

#[test]
fn at_a_switch_each_owner_asks_the_others_to_compare_back() {
    let mut cluster = with_a_failed_write();
    agree(&mut cluster, &[sample::APP]);
    let asks_back = |body: &Body| {
        matches!(body, Body::Request { request: Request::Compare { asks_back: true, .. }, .. })
    };
    for node in NODES {
        assert!(cluster.wire.iter().any(|it| it.from == seat(node) && asks_back(&it.message.body)));
    }
    cluster.wait(1);
    assert_eq!(NODES.map(|it| cluster.shard(it).stats().records), [1, 1, 1]);
}
