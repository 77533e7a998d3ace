//! The exchange, and the collection of tombstones, among three shards.

use super::*;
use crate::actor::{Actor, Wall};
use crate::handoff::transfer;
use crate::hlc::Stamp;
use crate::id::PartitionId;
use crate::peer::Entry;
use crate::record::{Freshness, Record, Version};
use crate::replica::{Summary, TableStats};
use crate::sample::cluster::Packet;
use crate::sample::table_key_of;
use crate::view::{Health, View};

fn exchanging() -> Cluster {
    let transfers = transfer::Settings { fill_all_owners: true, ..transfer::Settings::default() };
    Cluster::with_transfers(1, 1, &NODES, transfers)
}

pub(super) fn record(key: &str, stamp: u64, value: Option<u64>) -> Entry {
    let version = Version { epoch: Epoch(1), stamp: Stamp(stamp), node: NodeId(9) };
    let freshness = Freshness { version, ..Freshness::NONE };
    Entry {
        key: table_key_of(key),
        record: Record { freshness, value: value.as_ref().map(encode) },
    }
}

/// Gives records to some nodes, and tells no coordinator.
pub(super) fn give(cluster: &mut Cluster, nodes: &[&str], records: &[Entry]) {
    for node in nodes {
        let partition = PartitionId(0);
        let request = Request::Apply {
            partition,
            records: records.to_vec(),
            as_primary: false,
            is_write: false,
        };
        let body = Body::Request { id: RequestId(1), request };
        let message = Message { epoch: cluster.ring.layout_epoch(partition), body };
        cluster.tell(seat(node), 0, ShardIn::Peer { from: seat("a"), message });
    }
    cluster.settle();
}

fn each(cluster: &Cluster, of: impl Fn(TableStats) -> u64) -> [u64; 3] {
    NODES.map(|node| of(cluster.shard(node).stats()))
}

fn many(count: u32, stamp: u64, value: Option<u64>) -> Vec<Entry> {
    (0..count).map(|key| record(&key.to_string(), stamp, value)).collect()
}

#[test]
fn replicas_that_differ_in_ten_records_exchange_ten() {
    let mut cluster = exchanging();
    give(&mut cluster, &NODES, &many(50_000, 1, Some(1)));
    give(&mut cluster, &["a"], &many(10, 2, Some(2)));
    cluster.stop("c");
    cluster.pass(Duration::from_secs(5));
    let (mut keys, mut hashes) = (0, 0);
    while let Some(packet) = cluster.wire.pop_front() {
        if let Body::Response { response: Response::Summarized(it), .. } = &packet.message.body {
            keys += it.summary.keys().len();
            hashes += usize::from(matches!(it.summary, Summary::Children(_)));
        }
        cluster.deliver(packet);
    }
    assert_eq!(["a", "b"].map(|node| cluster.shard(node).transferred().records_pulled), [0, 10]);
    assert!(keys < 400 && hashes < 50, "{keys} keys, {hashes} lists of hashes");
}

#[test]
fn what_two_owners_hold_is_fetched_from_one() {
    for count in [1, 5_000] {
        let mut cluster = exchanging();
        give(&mut cluster, &["a", "b"], &many(count, 1, Some(1)));
        cluster.wait(6);
        assert_eq!(each(&cluster, |it| it.records), [count.into(); 3]);
        assert_eq!(cluster.shard("c").transferred().records_pulled, u64::from(count));
    }
}

#[test]
fn an_owner_that_does_not_answer_a_fetch_holds_up_the_other_only_briefly() {
    let mut cluster = exchanging();
    give(&mut cluster, &["a", "b"], &many(1, 1, Some(1)));
    cluster.pass(Duration::from_secs(5));
    let mut lost = 0;
    while let Some(packet) = cluster.wire.pop_front() {
        match packet.message.body {
            Body::Request { request: Request::Fetch { .. }, .. } => lost += 1,
            _ => cluster.deliver(packet),
        }
    }
    assert_eq!(lost, 1);
    cluster.pass(Duration::from_millis(100));
    cluster.settle();
    assert_eq!(each(&cluster, |it| it.records), [1; 3]);
}

fn is_fetch(packet: &Packet) -> bool {
    matches!(packet.message.body, Body::Request { request: Request::Fetch { .. }, .. })
}

#[test]
fn a_pull_that_waits_for_its_turn_sleeps_and_holds_up_no_other_partition() {
    let mut cluster = Cluster::with_transfers(2, 1, &NODES, exchanging().transfers);
    give(&mut cluster, &["a", "b"], &many(1, 1, Some(1)));
    cluster.pass(Duration::from_secs(5));
    cluster.settle_where(|it| !is_fetch(it));
    assert!(cluster.shard("c").deadline() > Some(cluster.now.tick));
    cluster.tell(seat("c"), 0, ShardIn::Repair(Some(PartitionId(1))));
    cluster.settle_where(|it| !is_fetch(it));
    assert_eq!(cluster.shard("c").transferred().pulls, 4);
}

#[test]
fn large_values_are_fetched_from_one_owner() {
    let mut cluster = exchanging();
    let mut large = many(20, 1, None);
    large.iter_mut().for_each(|entry| entry.record.value = Some(vec![0; 100_000].into()));
    give(&mut cluster, &["a", "b"], &large);
    cluster.pass(Duration::from_secs(5));
    cluster.settle();
    assert_eq!(cluster.shard("c").transferred().records_pulled, 20);
}

#[test]
fn a_pull_that_waits_for_the_budget_sleeps() {
    let mut transfers = exchanging().transfers;
    transfers.bytes_per_second = 1;
    let mut cluster = Cluster::with_transfers(1, 1, &NODES, transfers);
    give(&mut cluster, &["a", "b"], &many(1, 1, Some(1)));
    cluster.wait(6);
    assert_eq!(cluster.shard("c").transferred().records_pulled, 1);
    assert!(cluster.shard("c").deadline() > Some(cluster.now.tick));
}

#[test]
fn a_pull_still_fetches_a_newer_record_than_another_has_brought() {
    for [older, newer] in [["a", "b"], ["b", "a"]] {
        let mut cluster = exchanging();
        give(&mut cluster, &[older], &[record("k", 1, Some(1))]);
        give(&mut cluster, &[newer], &[record("k", 2, None)]);
        cluster.pass(Duration::from_secs(5));
        cluster.settle();
        assert_eq!(each(&cluster, |it| it.tombstones), [1; 3]);
    }
}

#[test]
fn values_that_do_not_fit_into_one_response_are_all_pulled() {
    let mut cluster = exchanging();
    let mut large = many(20, 1, None);
    large.iter_mut().for_each(|entry| entry.record.value = Some(vec![0; 100_000].into()));
    give(&mut cluster, &["a"], &large);
    cluster.wait(6);
    assert_eq!(each(&cluster, |it| it.records), [20; 3]);
}

#[test]
fn a_repair_goes_both_ways_at_once_and_shows_until_it_is_done() {
    let mut cluster = exchanging();
    give(&mut cluster, &["a"], &[record("own", 1, Some(1))]);
    give(&mut cluster, &["b", "c"], &[record("theirs", 1, Some(1))]);
    cluster.tell(seat("a"), 0, ShardIn::Repair(None));
    assert_eq!(cluster.shard("a").progress().under_replicated, 1);
    cluster.settle();
    assert_eq!(each(&cluster, |it| it.records), [2; 3]);
    assert_eq!(cluster.shard("a").progress().under_replicated, 0);
}

#[test]
fn a_partition_is_under_replicated_after_ten_seconds_without_a_pull() {
    let mut cluster = exchanging();
    cluster.stop("c");
    for (seconds, partitions) in [(9, 0), (1, 1)] {
        cluster.wait(seconds);
        assert_eq!(cluster.shard("a").progress().under_replicated, partitions);
    }
    cluster.come_back("c");
    cluster.wait(10);
    assert_eq!(cluster.shard("a").progress().under_replicated, 0);
}

#[test]
fn tombstones_wait_for_their_grace_period_and_for_every_owner() {
    let mut cluster = exchanging();
    give(&mut cluster, &NODES, &many(10_000, 1, None));
    cluster.wait(9);
    let away = cluster.owner(2);
    cluster.stop(&away);
    cluster.wait(30);
    assert_eq!(each(&cluster, |it| it.tombstones), [10_000; 3]);
    cluster.come_back(&away);
    cluster.wait(40);
    assert_eq!(each(&cluster, |it| it.tombstones + it.bytes), [0; 3]);
}

#[test]
fn a_delayed_write_does_not_bring_back_a_collected_key() {
    let mut cluster = exchanging();
    give(&mut cluster, &NODES, &[record("k", 2, None)]);
    cluster.wait(11);
    give(&mut cluster, &NODES, &[record("k", 1, Some(1))]);
    assert_eq!(each(&cluster, |it| it.records + it.tombstones), [0; 3]);
}

#[test]
fn a_write_below_the_fence_is_stamped_past_it() {
    let mut cluster = exchanging();
    give(&mut cluster, &NODES, &[record("other", 1 << 60, None)]);
    cluster.wait(11);
    cluster.run("b", Plan::write(3, 2), &set("k", 5)).unwrap();
    assert_eq!(cluster.shard("b").coordinator().counters().restamped_writes, 1);
    cluster.run("c", Plan::primary(3, 2), &set("led", 5)).unwrap();
    assert_eq!(each(&cluster, |it| it.records), [2; 3]);
}

#[test]
fn an_evicted_owner_brings_back_nothing_that_was_deleted_and_collected() {
    for hands_over_first in [false, true] {
        let mut cluster = exchanging();
        give(&mut cluster, &NODES, &many(2_000, 1, Some(1)));
        let all = cluster.ring.members().to_vec();
        let move_to = |cluster: &mut Cluster, count| {
            cluster.decide(cluster.ring.begin(Wall(0), all[..count].to_vec()).unwrap());
            let read = cluster.run("a", Plan::read(3, 2), &get("0"));
            cluster.wait(3);
            cluster.decide(cluster.ring.settle(Wall(0)));
            cluster.wait(20);
            read
        };
        cluster.stop("c");
        give(&mut cluster, &["a", "b"], &many(1_500, 2, None));
        move_to(&mut cluster, 2).unwrap();
        assert_eq!(each(&cluster, |it| it.records + it.tombstones), [500, 500, 2_000]);
        cluster.come_back("c");
        cluster.wait(hands_over_first.into());
        assert_eq!(move_to(&mut cluster, 3), Ok(None));
        assert_eq!(each(&cluster, |it| it.records), [500; 3]);
    }
}

#[test]
fn an_expired_value_is_not_pulled_back_from_an_owner_that_has_not_swept_it() {
    let mut cluster = exchanging();
    let mut expiring = record("k", 1, Some(1));
    expiring.record.freshness.expires = cluster.now.wall.0 + 60_000;
    let first = cluster.owner(0);
    cluster.set_ahead(&first, Duration::from_secs(60));
    give(&mut cluster, &NODES, &[expiring]);
    cluster.wait(30);
    let shard = cluster.shard(&first);
    assert_eq!((shard.stats().collected, shard.transferred().records_pulled), (1, 0));
}

#[test]
fn deletes_free_an_owner_that_was_too_full_for_its_repair() {
    let mut cluster = exchanging();
    give(&mut cluster, &NODES, &many(110, 1, Some(1)));
    let limit = cluster.shard("c").stats().memory_bytes() * 4 / 5;
    cluster.tell(seat("c"), 0, ShardIn::MemoryLimit(limit));
    give(&mut cluster, &NODES, &[record("missed", 1, Some(1))]);
    cluster.wait(6);
    assert_eq!(each(&cluster, |it| it.records), [111, 111, 110]);
    give(&mut cluster, &NODES, &many(50, 2, None));
    cluster.wait(20);
    assert_eq!(each(&cluster, |it| it.records + it.tombstones), [61; 3]);
}

#[test]
fn a_full_owner_takes_the_deletes_that_it_has_missed() {
    let mut cluster = exchanging();
    give(&mut cluster, &NODES, &many(1_000, 1, Some(1)));
    cluster.tell(seat("c"), 0, ShardIn::MemoryLimit(50_000));
    let new: Vec<_> = (0..200).map(|key| record(&format!("new {key}"), 2, Some(1))).collect();
    give(&mut cluster, &["a", "b"], &[many(1_000, 2, None), new].concat());
    cluster.wait(6);
    assert_eq!(each(&cluster, |it| it.tombstones), [1_000; 3]);
    cluster.wait(20);
    assert_eq!(each(&cluster, |it| it.records + it.tombstones), [200; 3]);
}

#[test]
fn a_sole_owner_keeps_its_tombstones_until_every_wire_has_watermarks() {
    let transfers = transfer::Settings { fill_all_owners: true, ..transfer::Settings::default() };
    let mut cluster = Cluster::with_transfers(1, 1, &["a"], transfers);
    for (lacks, tombstones) in [(true, 1), (false, 0)] {
        let health = Health::default().lacking_watermarks(lacks).into();
        let view = View { ring: Some(cluster.ring.clone()), health };
        cluster.tell(seat("a"), 0, ShardIn::View(view));
        give(&mut cluster, &["a"], &[record("k", 2, None)]);
        cluster.wait(11);
        assert_eq!(cluster.shard("a").stats().tombstones, tombstones);
    }
}
