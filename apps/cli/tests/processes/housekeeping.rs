//! What a cluster does by itself, and what it refuses to do.

use peer_ring_testkit::{PATIENCE, until};

use crate::harness::binary::run;
use crate::harness::growing::Growing;

/// Runs a command of the binary at the node `at`.
fn at(cluster: &Growing, at: usize, words: &[&str]) -> (Option<i32>, String) {
    run(&[words, &["--address", &cluster.http(at).to_string()]].concat())
}

#[test]
fn the_check_of_status_fails_only_without_a_quorum() {
    let mut cluster = Growing::new("ring: {settle_delay_ms: 100}\n");
    (0..3).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    let check = |cluster: &Growing| at(cluster, 0, &["status", "--check"]).0;
    cluster.kill(2);
    until("n3 is missed", PATIENCE, || cluster.said(0).contains("n3 is down"));
    assert_eq!(check(&cluster), Some(0));
    cluster.kill(1);
    until("it fails", PATIENCE, || check(&cluster).is_some_and(|code| code != 0));
    assert_eq!(at(&cluster, 0, &["status"]).0, Some(0));
}

#[test]
fn the_check_of_status_fails_while_the_future_owners_have_no_quorum() {
    let mut cluster =
        Growing::new("ring: {settle_delay_ms: 100}\ntransfers: {bytes_per_second: 2000}\n");
    (0..3).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    let (mut client, long) = (cluster.client(0), "v".repeat(4_000));
    for key in 0..200 {
        assert_eq!(client.put(&format!("/v1/kv/default/{key}"), &long).unwrap().status, 204);
    }
    cluster.launch(3);
    cluster.wait_moving(3);
    let check = |cluster: &Growing| at(cluster, 0, &["status", "--check"]);
    cluster.kill(3);
    until("n4 is missed", PATIENCE, || cluster.said(0).contains("n4 is down"));
    assert_eq!(check(&cluster).0, Some(0));
    cluster.kill(2);
    until("it fails", PATIENCE, || check(&cluster).0.is_some_and(|code| code != 0));
    assert!(at(&cluster, 0, &["status"]).1.contains("no majority: "));
}

#[test]
fn status_shows_a_lapse_until_the_member_is_back() {
    let mut cluster = Growing::new(
        "ring: {bootstrap_expect: 3, partitions: 4}\ndata: {directory: '{folder}/{at}', memory_bytes_max: 1MiB}\n",
    );
    (0..3).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    cluster.kill(2);
    let (mut client, long) = (cluster.client(0), "k".repeat(2_000));
    for key in 0..100 {
        let path = format!("/v1/kv/default/{key}{long}");
        assert_eq!(client.put(&path, "v").unwrap().status, 204);
        assert_eq!(client.delete(&path).unwrap().status, 204);
    }
    let is_shown =
        |cluster: &Growing| at(cluster, 0, &["status"]).1.contains("lapsed: 1 of 3 members");
    until("n3 lapses", PATIENCE, || is_shown(&cluster));
    cluster.launch(2);
    until("n3 is back", PATIENCE, || cluster.metric(0, "peer_ring_members_lapsed") == Some(0));
    assert!(!is_shown(&cluster));
}

#[test]
fn a_change_that_does_not_fit_is_made_only_by_force() {
    let mut cluster =
        Growing::new("ring: {settle_delay_ms: 100}\ndata: {memory_bytes_max: 4MiB}\n");
    (0..4).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    let (mut client, value) = (cluster.client(0), "v".repeat(4_000));
    for key in 0..1_050 {
        assert_eq!(client.put(&format!("/v1/kv/default/k{key}"), &value).unwrap().status, 204);
    }
    until("the sizes are known", PATIENCE, || {
        let plan = cluster.client(3).get("/v1/ring/plan?remove=n4").unwrap().body;
        plan.contains("would need about")
    });
    for order in [&["leave"][..], &["ring", "apply", "--remove", "n4"]] {
        let (code, said) = at(&cluster, 3, order);
        assert!(code != Some(0) && said.contains("--force goes on anyway"), "{said}");
    }
    assert_eq!(cluster.metric(0, "peer_ring_ring_moving"), Some(0));
    assert_eq!(at(&cluster, 3, &["leave", "--force"]).0, Some(0));
    until("it leaves", PATIENCE, || {
        cluster.metric(0, "peer_ring_ring_moving") == Some(1)
            || cluster.metric(0, "peer_ring_ring_members") == Some(3)
    });
}

#[test]
fn a_reload_lets_an_eviction_pass_that_is_held_back() {
    let ring = "ring: {settle_delay_ms: 100, evict_after_ms: 500, hold_back: true}\n";
    let mut cluster = Growing::new(ring);
    (0..3).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    cluster.kill(2);
    until("it is held back", PATIENCE, || {
        at(&cluster, 0, &["status"]).1.contains("eviction of n3")
    });
    for node in 0..2 {
        let file = std::fs::read_to_string(cluster.config(node)).unwrap();
        std::fs::write(cluster.config(node), file.replace("hold_back: true", "hold_back: false"))
            .unwrap();
        assert_eq!(at(&cluster, node, &["config", "reload"]).0, Some(0));
    }
    until("n3 is evicted", PATIENCE, || cluster.metric(0, "peer_ring_ring_members") == Some(2));
}

#[test]
fn the_automatic_handoff_ends_at_the_timeout_for_leaving() {
    let mut cluster = Growing::new("ring: {settle_delay_ms: 100}\n");
    (0..3).for_each(|at| cluster.launch(at));
    cluster.configure("ring: {settle_delay_ms: 100, leave_timeout_ms: 700000}\n");
    cluster.launch(3);
    cluster.wait_replicated();
    let process = cluster.take(3);
    process.signal("TERM");
    let (code, said) = process.ended(PATIENCE);
    assert!(code == Some(0) && said.contains("leaving timeout=700s"), "{said}");
    cluster.wait_replicated();
}

#[test]
fn a_zone_with_half_of_the_members_is_replaced_without_an_operator() {
    let mut cluster = Growing::new(
        "ring: {settle_delay_ms: 100, evict_after_ms: 1000, replicas: 3}\ndata: {directory: '{folder}/d{at}'}\n",
    );
    let launch =
        |cluster: &mut Growing, at, zone| cluster.launch_with(at, &[("PEER_RING_NODE_ZONE", zone)]);
    (0..).zip(["a", "a", "b", "c"]).for_each(|(at, zone)| launch(&mut cluster, at, zone));
    cluster.wait_replicated();
    until("one of that zone has no vote", PATIENCE, || {
        let ring = cluster.client(2).get("/v1/ring").unwrap().body;
        let ring: serde_json::Value = serde_json::from_str(&ring).unwrap();
        ring["members"].as_array().unwrap().iter().filter(|it| it["is_voter"] == true).count() == 3
    });
    assert_eq!(cluster.client(2).put("/v1/kv/default/k", "v").unwrap().status, 204);
    (0..2).for_each(|at| cluster.kill(at));
    launch(&mut cluster, 4, "a");
    cluster.wait_replicated();
    assert_eq!(cluster.client(4).get("/v1/kv/default/k").unwrap().body, "v");
}
