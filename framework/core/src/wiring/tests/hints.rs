//! Sloppy quorums and hinted handoff, among five shards of which three own the only partition.

use super::*;
use crate::handoff::transfer;

const FIVE: [&str; 5] = ["a", "b", "c", "d", "e"];

/// The cluster, the owners, and the other two nodes.
fn sloppy(transfers: transfer::Settings) -> (Cluster, [String; 3], [&'static str; 2]) {
    let cluster = Cluster::with_apps(1, 1, &FIVE, transfers, sample::loose_apps());
    let owners = [0, 1, 2].map(|index| cluster.owner(index));
    let others: Vec<_> = FIVE.into_iter().filter(|it| !owners.contains(&(*it).into())).collect();
    (cluster, owners, [others[0], others[1]])
}

fn write(cluster: &mut Cluster, node: &str, note: &Note) -> Result<u8, Failure> {
    cluster.run(node, Plan::write(3, 2), note).map(|_| cluster.hints)
}

fn records(cluster: &Cluster, node: &str) -> u64 {
    cluster.shard(node).stats().records
}

#[test]
fn the_answer_counts_the_hints_that_stand_in_for_owners() {
    for (down, hints) in [(0, 0), (1, 0), (2, 1), (3, 2)] {
        let (mut cluster, owners, others) = sloppy(transfer::Settings::default());
        owners[..down].iter().for_each(|owner| cluster.stop(owner));
        assert_eq!(write(&mut cluster, others[0], &set("k", 1)), Ok(hints), "{down} down");
        assert_eq!(others.map(|it| records(&cluster, it)).iter().sum::<u64>(), hints.into());
    }
}

#[test]
fn hints_reach_every_owner_and_are_dropped_only_then() {
    let (mut cluster, owners, [fallback, _]) = sloppy(transfer::Settings::default());
    owners.iter().for_each(|owner| cluster.stop(owner));
    write(&mut cluster, fallback, &set("k", 1)).unwrap();
    for owner in &owners {
        assert_eq!(records(&cluster, fallback), 1);
        assert!(cluster.shard(fallback).progress().under_replicated > 0);
        cluster.come_back(owner);
        cluster.wait(1);
        assert_eq!(records(&cluster, owner), 1);
    }
    assert_eq!(records(&cluster, fallback), 0);
}

#[test]
fn owners_that_hang_are_passed_before_the_timeout() {
    let (mut cluster, owners, _) = sloppy(transfer::Settings::default());
    let caller = cluster.ask(&owners[0], Plan::write(3, 2), &set("k", 1));
    cluster.wire.clear();
    cluster.pass(coordinator::Settings::default().hedge_after_max);
    cluster.settle();
    assert_eq!((cluster.reply(caller), cluster.hints), (Some(Ok(Some(1))), 1));
}

#[test]
fn a_strict_write_and_a_write_that_reads_get_no_hint() {
    let (mut cluster, owners, others) = sloppy(transfer::Settings::default());
    owners[1..].iter().for_each(|owner| cluster.stop(owner));
    for note in [set("strict", 1), Note::Add("k".into(), 1)] {
        assert_eq!(write(&mut cluster, &owners[0], &note).unwrap_err().code(), "quorum_not_met");
    }
    assert_eq!(others.map(|it| records(&cluster, it)), [0, 0]);
}

#[test]
fn a_delete_is_hinted_and_answered_by_the_owner() {
    let (mut cluster, owners, [fallback, _]) = sloppy(transfer::Settings::default());
    write(&mut cluster, fallback, &set("k", 1)).unwrap();
    owners[1..].iter().for_each(|owner| cluster.stop(owner));
    let existed = cluster.run(fallback, Plan::write(3, 2), &Note::Drop("k".into()));
    assert_eq!((existed, cluster.hints), (Ok(Some(0)), 1));
}

#[test]
fn the_window_and_the_bytes_refuse_new_hints_and_drop_none() {
    let usual = transfer::Settings::default();
    let short = transfer::Settings { hint_window: Duration::from_secs(1), ..usual.clone() };
    for transfers in [short, transfer::Settings { hint_bytes_max: 1, ..usual }] {
        let (mut cluster, owners, [fallback, _]) = sloppy(transfers);
        owners.iter().for_each(|owner| cluster.stop(owner));
        write(&mut cluster, fallback, &set("first", 1)).unwrap();
        cluster.wait(2);
        assert!(write(&mut cluster, fallback, &set("second", 1)).is_err());
        owners.iter().for_each(|owner| cluster.come_back(owner));
        cluster.wait(1);
        assert_eq!(cluster.run(fallback, Plan::read(3, 3), &get("first")), Ok(Some(1)));
        owners.iter().for_each(|owner| cluster.stop(owner));
        assert_eq!(write(&mut cluster, fallback, &set("third", 1)), Ok(2), "there is room again");
    }
}

#[test]
fn a_fallback_at_its_memory_limit_takes_no_hint_even_of_a_delete() {
    let (mut cluster, owners, [fallback, _]) = sloppy(transfer::Settings::default());
    owners.iter().for_each(|owner| cluster.stop(owner));
    write(&mut cluster, fallback, &set("first", 1)).unwrap();
    let used = cluster.shard(fallback).stats().memory_bytes();
    cluster.tell(seat(fallback), 0, ShardIn::MemoryLimit(used));
    for note in [set("second", 1), Note::Drop("third".into())] {
        assert!(write(&mut cluster, fallback, &note).is_err());
        assert_eq!(records(&cluster, fallback), 1, "{note:?}");
    }
}

#[test]
fn no_tombstone_is_collected_past_a_hint() {
    let (mut cluster, owners, others) = sloppy(transfer::Settings::default());
    owners.iter().for_each(|owner| cluster.stop(owner));
    write(&mut cluster, others[0], &set("hinted", 1)).unwrap();
    others.iter().for_each(|it| cluster.stop(it));
    owners.iter().for_each(|owner| cluster.come_back(owner));
    cluster.wait(1);
    write(&mut cluster, &owners[0], &Note::Drop("other".into())).unwrap();
    cluster.wait(60);
    others.iter().for_each(|it| cluster.come_back(it));
    cluster.wait(30);
    let (_, replica) = cluster.shard(&owners[0]).replicas().next().unwrap();
    assert_eq!((replica.stats().records, replica.stats().tombstones), (1, 0));
}

#[test]
fn the_window_begins_with_the_oldest_hint() {
    let window = Duration::from_secs(3);
    let transfers = transfer::Settings { hint_window: window, ..transfer::Settings::default() };
    let (mut cluster, owners, [fallback, _]) = sloppy(transfers);
    owners.iter().for_each(|owner| cluster.stop(owner));
    for key in ["first", "second"] {
        write(&mut cluster, fallback, &set(key, 1)).unwrap();
        cluster.wait(2);
    }
    assert!(write(&mut cluster, fallback, &set("third", 1)).is_err());
}
