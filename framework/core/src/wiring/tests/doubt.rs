//! What a shard does when a node is gone that may have known of missed writes.

use std::sync::Arc;

use super::*;
use crate::actor::{Actor, Now, Outbox, Wall};
use crate::ring::Member;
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
