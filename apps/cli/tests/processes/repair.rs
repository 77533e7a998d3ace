//! Copies heal without reads, and deleted keys leave nothing behind.

use std::fs;

use peer_ring_testkit::redis::Redis;
use peer_ring_testkit::{PATIENCE, until};

use crate::harness::QUORUM;
use crate::harness::binary::run;
use crate::harness::growing::Growing;

fn three(more: &str) -> Growing {
    let mut cluster = Growing::new(more);
    (0..3).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    cluster
}

fn put(cluster: &Growing, count: u32, query: &str) {
    let mut client = cluster.client(0);
    for key in 0..count {
        assert_eq!(client.put(&format!("/v1/kv/default/k{key}?{query}"), "v").unwrap().status, 204);
    }
}

/// Whether every running node holds so many values, and no tombstone.
fn all_hold(cluster: &Growing, records: u64) -> bool {
    let held = |at| ["peer_ring_records", "peer_ring_tombstones"].map(|it| cluster.metric(at, it));
    cluster.running().into_iter().all(|at| held(at) == [Some(records), Some(0)])
}

#[test]
fn an_operator_starts_a_repair() {
    let cluster = three(&format!(
        "{QUORUM}ring: {{bootstrap_expect: 3}}\ntransfers: {{exchange_every_ms: 600000}}\n"
    ));
    put(&cluster, 50, "n=2");
    assert!(!all_hold(&cluster, 50));
    let address = cluster.http(0).to_string();
    let (code, said) = run(&["repair", "--partition", "256", "--address", &address]);
    assert!(code == Some(1) && said.contains("numbered 0 to 255"), "{said}");
    let (code, said) = run(&["repair", "--address", &address]);
    assert!(code == Some(0) && said.contains("partitions to compare: 256"), "{said}");
    assert!(all_hold(&cluster, 50));
}

#[test]
fn a_node_that_was_away_during_a_delete_and_its_collection_brings_nothing_back() {
    let mut cluster = three(
        "ring: {bootstrap_expect: 3, partitions: 16, settle_delay_ms: 100, evict_after_ms: 2000, hold_back: false}\n\
         transfers: {exchange_every_ms: 1000, tombstone_grace_ms: 200}\n\
         data: {directory: '{folder}/n{at}'}\n",
    );
    put(&cluster, 100, "w=3");
    cluster.kill(2);
    let mut client = cluster.client(0);
    for key in 10..100 {
        until("the key is deleted", PATIENCE, || {
            client.delete(&format!("/v1/kv/default/k{key}")).is_some_and(|it| it.status < 500)
        });
    }
    until("the tombstones are collected", PATIENCE, || all_hold(&cluster, 10));
    (0..2).for_each(|at| cluster.kill(at));
    (0..3).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    until("all three hold the rest", PATIENCE, || all_hold(&cluster, 10));
    let status = |key| cluster.client(2).get(&format!("/v1/kv/default/{key}?r=3")).unwrap().status;
    assert_eq!(["k9", "k10"].map(status), [200, 404]);
}

#[test]
fn nodes_at_their_memory_limit_serve_reads_and_take_writes_again_after_deletes() {
    let cluster = three("ring: {bootstrap_expect: 3}\ndata: {memory_bytes_max: 100KB}\n");
    let (mut client, value) = (cluster.client(0), "v".repeat(10_000));
    let mut put = |key: u32| client.put(&format!("/v1/kv/default/k{key}?w=3"), &value).unwrap();
    assert!((0..10).all(|key| put(key).status == 204));
    let refused = put(10);
    assert!(refused.status == 507 && refused.body.contains("out_of_memory"), "{}", refused.body);
    assert!(Redis::to(cluster.resp(0)).ask(&format!("SET k11 {value}")).starts_with("-OOM "));
    until("the log warns", PATIENCE, || cluster.said(1).contains("% of its memory limit"));
    assert_eq!(cluster.client(1).get("/v1/kv/default/k0").unwrap().body, value);
    assert_eq!(cluster.client(1).delete("/v1/kv/default/k0?w=3").unwrap().status, 204);
    assert_eq!(put(10).status, 204);
}

#[test]
fn an_owner_that_is_back_empty_while_another_is_lost_waits_for_the_operator_and_not_for_ever() {
    let mut cluster = Growing::new(
        "ring: {bootstrap_expect: 5, partitions: 8, settle_delay_ms: 100, evict_after_ms: 3000}\n\
         data: {directory: '{folder}/n{at}'}\n",
    );
    (0..5).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    put(&cluster, 40, "w=3");
    [0, 4].into_iter().for_each(|at| cluster.kill(at));
    fs::remove_dir_all(cluster.config(0).with_extension("")).unwrap();
    cluster.launch(0);
    let address = cluster.http(1).to_string();
    until("the status names the cure", PATIENCE, || {
        let (_, said) = run(&["status", "--address", &address]);
        said.contains("too few owners left to be copied from: n5 is unreachable")
            && said.contains("ring recover")
    });
    let (code, said) = run(&["ring", "recover", "--lost", "n5", "--yes", "--address", &address]);
    assert_eq!(code, Some(0), "{said}");
    cluster.wait_replicated();
    let mut client = cluster.client(0);
    assert!(
        (0..40).all(|key| client.get(&format!("/v1/kv/default/k{key}")).unwrap().status == 200)
    );
}
