//! A shard that is given several inputs before it must act on any.

use super::*;
use crate::actor::{Actor, Now, Outbox};
use crate::id::CallerId;
use crate::id::Seat;
use crate::sample::cluster::Packet;
use crate::storage::Durability;
use crate::view::View;

fn add(number: u64) -> ShardIn {
    let ask = sample::ask(Plan::primary(3, 2), &Note::Add("k".into(), 1));
    ShardIn::Ask { caller: CallerId(1_000 + number), ask }
}

fn sum(cluster: &Cluster, number: u64) -> Option<u64> {
    cluster.reply(CallerId(1_000 + number)).and_then(Result::unwrap)
}

fn gather(cluster: &mut Cluster, node: Seat, input: ShardIn) {
    cluster.call(node, 0, |shard, now, out| shard.gather(now, input, out));
}

fn release(cluster: &mut Cluster, node: Seat) {
    cluster.call(node, 0, |shard, _, out| shard.release(out));
}

#[test]
fn commands_wait_for_the_release_and_then_run_in_order() {
    let mut cluster = Cluster::new(&["a"]);
    (1..=3).for_each(|number| gather(&mut cluster, seat("a"), add(number)));
    assert_eq!(sum(&cluster, 1), None);
    release(&mut cluster, seat("a"));
    assert_eq!([1, 2, 3].map(|number| sum(&cluster, number)), [1, 2, 3].map(Some));
}

#[test]
fn any_other_call_comes_after_the_commands_that_wait() {
    let mut cluster = Cluster::new(&["a"]);
    let calls: [fn(&mut Cluster); 4] = [
        |cluster| cluster.call(seat("a"), 0, Shard::wake),
        |cluster| cluster.tell(seat("a"), 0, ShardIn::Stopping),
        |cluster| gather(cluster, seat("a"), ShardIn::Abandon(CallerId(1_003))),
        |cluster| {
            cluster.now.tick = cluster.now.tick + Duration::from_millis(2);
            gather(cluster, seat("a"), add(5));
        },
    ];
    for (number, call) in (1..).zip(calls) {
        gather(&mut cluster, seat("a"), add(number));
        call(&mut cluster);
        assert_eq!(sum(&cluster, number), Some(number));
    }
    assert_eq!(sum(&cluster, 5), None);
}

#[test]
fn a_command_that_waits_runs_under_the_ring_that_it_has_met() {
    let mut cluster = Cluster::new(&["a"]);
    gather(&mut cluster, seat("a"), add(1));
    cluster.ring = sample::begin_with(&cluster.ring, &["a", "b", "c"]);
    cluster.tell_ring("a");
    assert_eq!(sum(&cluster, 1), Some(1));
}

#[test]
fn no_more_than_a_few_commands_wait() {
    let mut cluster = Cluster::new(&["a"]);
    (1..=100).for_each(|number| gather(&mut cluster, seat("a"), add(number)));
    assert_eq!((sum(&cluster, 64), sum(&cluster, 100)), (Some(64), None));
}

#[test]
fn a_command_that_is_forwarded_twice_in_one_turn_runs_once() {
    let mut cluster = Cluster::new(&NODES);
    let other = cluster.owner(1);
    let caller = cluster.ask(&other, Plan::primary(3, 2), &Note::Add("k".into(), 1));
    let Packet { from, to, message } = cluster.wire.pop_back().unwrap();
    assert!(matches!(message.body, Body::Request { request: Request::Forward { .. }, .. }));
    for _ in 0..2 {
        gather(&mut cluster, to, ShardIn::Peer { from, message: message.clone() });
    }
    release(&mut cluster, to);
    cluster.settle();
    assert_eq!(cluster.reply(caller), Some(Ok(Some(1))));
    assert_eq!(cluster.run(&other, Plan::read(3, 2), &get("k")), Ok(Some(1)));
}

#[test]
fn a_cancel_finds_a_command_of_the_same_turn() {
    let mut cluster = Cluster::new(&NODES);
    let (owner, other) = (cluster.owner(0), cluster.owner(1));
    let caller = cluster.ask(&other, Plan::primary(3, 2), &Note::Add("k".into(), 1));
    cluster.abandon(&other, caller);
    assert_eq!(cluster.wire.len(), 2, "the command and its cancellation");
    for Packet { from, to, message } in std::mem::take(&mut cluster.wire) {
        gather(&mut cluster, to, ShardIn::Peer { from, message });
    }
    release(&mut cluster, seat(&owner));
    assert_eq!(cluster.shard(&owner).coordinator().inflight(), 0);
}

#[test]
fn a_gathered_write_is_answered_only_when_it_is_persisted() {
    let durability = Some(Durability::Written);
    let mut shard =
        Shard::new(ShardSettings { node: NodeId::default(), durability, ..shard_settings() });
    let (now, mut out) = (Now::default(), Outbox::new());
    let view = View { ring: Some(sample::ring(&["a"])), ..Default::default() };
    let persist_all = |shard: &mut Shard, out: &mut Outbox<ShardOut>| {
        while let Some(said) = out.pop() {
            if let ShardOut::Persist(order) = said {
                shard.handle(now, ShardIn::Persisted(order.number), out);
            }
        }
    };
    shard.handle(now, ShardIn::View(view), &mut out);
    persist_all(&mut shard, &mut out);
    shard.handle(now, add(1), &mut out);
    persist_all(&mut shard, &mut out);
    shard.gather(now, add(2), &mut out);
    shard.release(&mut out);
    let said: Vec<_> = out.drain().collect();
    assert!(said.iter().any(|it| matches!(it, ShardOut::Persist(_))), "{said:?}");
    assert!(!said.iter().any(|it| matches!(it, ShardOut::Reply { .. })), "{said:?}");
}
