//! What a shard does when a node is gone that may have known of missed writes.

use std::sync::Arc;

use super::*;
use crate::actor::{Actor, Now, Outbox, Wall};
use crate::reconfiguration::witness::Trust;
use crate::record::Freshness;
use crate::ring::{Definition, Definitions, Member, Ring};
use crate::view::{Health, View};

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

/// Tells `a` the ring and its `uncompared` namespaces. Ignores its outputs: the cluster would take any loss for a mistake.
fn told<'a>(cluster: &'a mut Cluster, uncompared: &[&str]) -> &'a Shard {
    let mut trust = Trust::default();
    trust.doubts.uncompared.extend(uncompared.iter().map(ToString::to_string));
    let health = Arc::new(Health::default().with_trust(trust));
    let view = View { ring: Some(Arc::clone(&cluster.ring)), health };
    cluster.call(seat("a"), 0, |shard, now, _| {
        shard.handle(now, ShardIn::View(view), &mut Outbox::new());
    });
    cluster.shard("a")
}

#[test]
fn an_evicted_node_keeps_its_records_unless_they_are_uncompared() {
    for (names, kept) in [(&[][..], 1), (&["other"], 1), (&[sample::APP], 0)] {
        let mut cluster = with_a_failed_write();
        cluster.stop("a");
        agree(&mut cluster, names);
        assert_eq!(told(&mut cluster, names).stats().records, 1, "as a member");
        cluster.decide(cluster.ring.without(Wall::default(), &[seat("a")], &[]).unwrap());
        let shard = told(&mut cluster, names);
        assert_eq!((shard.stats().records, shard.progress().under_replicated), (kept, 0));
    }
}

/// The same cluster once `a` is cut off, and a move has made `change` to the members.
fn moved(change: impl Fn(&mut Vec<Member>)) -> Cluster {
    let mut cluster = with_a_failed_write();
    cluster.stop("a");
    let mut members = cluster.ring.members().to_vec();
    change(&mut members);
    cluster.decide(cluster.ring.begin(Wall::default(), members).unwrap());
    cluster.tell_ring("a");
    cluster.wait(2);
    cluster.decide(cluster.ring.settle(Wall::default()));
    cluster.tell_ring("a");
    cluster
}

#[test]
fn a_leaver_hands_no_failed_write_over_after_a_switch() {
    let mut cluster = moved(|members| members.retain(|it| it.seat() != seat("a")));
    assert_eq!(cluster.shard("a").stats().records, 1);
    agree(&mut cluster, &[sample::APP]);
    assert_eq!(told(&mut cluster, &[sample::APP]).stats().records, 0);
}

#[test]
fn a_former_owner_that_is_a_member_is_awaited_after_a_switch_until_it_has_handed_over() {
    let mut cluster = moved(|members| members[0].weight = 0);
    assert_eq!(cluster.shard("a").progress().under_replicated, 0);
    agree(&mut cluster, &[sample::APP]);
    assert_eq!(told(&mut cluster, &[sample::APP]).progress().under_replicated, 1);
    cluster.come_back("a");
    cluster.tell_ring("a");
    cluster.wait(20);
    assert_eq!(told(&mut cluster, &[sample::APP]).progress().under_replicated, 0);
    assert_eq!(NODES.map(|it| cluster.shard(it).stats().records), [0, 1, 1]);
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

#[test]
fn a_node_takes_no_short_cuts_while_a_namespace_is_uncompared() {
    let mut cluster = Cluster::new(&NODES);
    cluster.decide(Ring::clone(&cluster.ring).finalized());
    assert!(told(&mut cluster, &[]).coordinator().takes_short_cuts());
    assert!(!told(&mut cluster, &["n"]).coordinator().takes_short_cuts());
}
