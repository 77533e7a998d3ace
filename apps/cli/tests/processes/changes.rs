//! Changes go on while one of three nodes hangs, and a namespace becomes agreed while it serves.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use peer_ring_testkit::http::Client;
use peer_ring_testkit::{PATIENCE, until};

use crate::harness::TRUSTING;
use crate::harness::binary::run;
use crate::harness::cluster::Cluster;
use crate::harness::growing::Growing;

const KEYS: usize = 12;

fn three(more: &str) -> Growing {
    let mut cluster =
        Growing::new(&format!("ring: {{bootstrap_expect: 3, partitions: 16}}\n{more}"));
    (0..3).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    cluster
}

/// Increments each key, and checks that it then has `count`.
fn count_to(client: &mut Client, count: u32) {
    for key in 0..KEYS {
        let sum = client.post(&format!("/v1/kv/default/n{key}/change?fn=increment"), "").unwrap();
        assert_eq!((sum.status, sum.body), (200, count.to_string()), "n{key}");
    }
}

fn namespace(cluster: &Growing, words: &str) -> (Option<i32>, String) {
    let line = format!("namespace {words} --address {}", cluster.http(1));
    run(&line.split(' ').collect::<Vec<_>>())
}

#[test]
fn counts_go_on_while_a_node_hangs_and_survive_the_death_of_all() {
    let mut cluster = three("data: {directory: '{folder}/n{at}'}\n");
    count_to(&mut cluster.client(0), 1);
    let hanging = cluster.take(0);
    hanging.signal("STOP");
    let start = Instant::now();
    (2..6).for_each(|count| count_to(&mut cluster.client(1 + count as usize % 2), count));
    assert!(start.elapsed() < Duration::from_secs(5), "no command waited for its timeout");
    hanging.signal("CONT");
    count_to(&mut cluster.client(1), 6);
    drop(hanging);
    (1..3).for_each(|at| cluster.kill(at));
    (0..3).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    count_to(&mut cluster.client(0), 7);
}

#[test]
fn a_large_write_outlasts_the_wait_for_a_primary_that_hangs() {
    let cluster = Cluster::start_with(TRUSTING);
    let mut client = cluster.http(0);
    let mut json = |path: &str| -> serde_json::Value {
        serde_json::from_str(&client.get(path).unwrap().body).unwrap()
    };
    until("all is replicated", PATIENCE, || json("/v1/replicated")["replicated"] == true);
    let is_of_n2 = |key: &u32| json(&format!("/v1/ring/owners/{key}"))["owners"][0] == "n2";
    let path = format!("/v1/kv/default/{}", (0..).find(is_of_n2).unwrap());
    until("it is written", PATIENCE, || client.put(&path, "small").unwrap().status == 204);
    cluster.signal(1, "STOP");
    let value = "v".repeat(8 << 20);
    let answer = client.put(&path, &value).unwrap();
    assert_eq!(answer.status, 204, "{}", answer.body);
    assert!(cluster.http(2).get(&path).unwrap().body == value);
}

#[test]
fn the_consistency_changes_while_clients_count() {
    let cluster = three("namespaces: {default: {consistency: quorum}, fast: {w: 1}}\n");
    let (cluster, is_over) = (&cluster, &AtomicBool::new(false));
    let shown = || namespace(cluster, "list").1.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(shown().contains("default quorum 3 2 2 - fast quorum 3 2 1 -"), "{}", shown());
    thread::scope(|scope| {
        scope.spawn(move || {
            let (mut clients, start) = ([0, 1, 2].map(|at| cluster.client(at)), Instant::now());
            let goes_on = |_: &u32| !is_over.load(Ordering::Relaxed) && start.elapsed() < PATIENCE;
            for count in (1..).take_while(goes_on) {
                let [writer, reader, counter] = &mut clients;
                assert_eq!(
                    writer.put("/v1/kv/default/plain", &count.to_string()).unwrap().status,
                    204
                );
                assert_eq!(reader.get("/v1/kv/default/plain").unwrap().body, count.to_string());
                count_to(counter, count);
                clients.rotate_left(1);
            }
        });
        for consistency in ["agreed", "quorum", "agreed", "agreed"] {
            let (code, said) =
                namespace(cluster, &format!("set default --consistency {consistency}"));
            assert_eq!(code, Some(0), "{said}");
            assert!(shown().contains(&format!("default {consistency}")));
            cluster.wait_replicated();
        }
        is_over.store(true, Ordering::Relaxed);
    });
    for (name, why) in [("fast", "below a majority"), ("other", "no namespace")] {
        let (code, said) = namespace(cluster, &format!("set {name} --consistency agreed"));
        assert!(code == Some(1) && said.contains(why), "{said}");
    }
}

#[test]
fn a_switch_to_agreed_warns_unless_all_owners_have_compared_their_records() {
    let mut cluster =
        three("namespaces: {default: {consistency: quorum}, clock: {consistency: quorum-clock}}\n");
    let set = |cluster: &Growing, words: &str| {
        let (code, said) = namespace(cluster, &format!("set {words}"));
        assert_eq!(code, Some(0), "{said}");
        said.contains("wait --replicated")
    };
    cluster.kill(2);
    assert!(set(&cluster, "default --consistency agreed"));
    assert!(set(&cluster, "default --consistency agreed"), "it still holds");
    count_to(&mut cluster.client(0), 1);
    assert!(!set(&cluster, "default --consistency agreed --no-wait"));
    assert!(!set(&cluster, "default --consistency quorum"));
    assert!(set(&cluster, "clock --consistency agreed"));

    cluster.launch(2);
    cluster.wait_replicated();
    until("they have compared", PATIENCE, || !set(&cluster, "default --consistency agreed"));
}

#[test]
fn a_node_on_an_older_wire_holds_changes_back_and_is_named() {
    let mut cluster = Growing::new("ring: {bootstrap_expect: 3, partitions: 16}\n");
    (0..2).for_each(|at| cluster.launch(at));
    cluster.launch_with(2, &[("PEER_RING_LINKS_WIRE_MAX", "3")]);
    cluster.wait_replicated();
    let (code, said) = namespace(&cluster, "set default --consistency agreed");
    assert!(code == Some(1) && said.contains("n3") && said.contains("links.wire_max"), "{said}");
    let refused = cluster.client(0).post("/v1/kv/default/n/change?fn=increment", "").unwrap();
    assert!(refused.status == 503 && refused.body.contains("old_wire"), "{refused:?}");
    assert_eq!(cluster.client(0).put("/v1/kv/default/plain", "v").unwrap().status, 204);

    cluster.kill(2);
    cluster.launch(2);
    cluster.wait_replicated();
    until("it is agreed", PATIENCE, || {
        namespace(&cluster, "set default --consistency agreed").0 == Some(0)
    });
    count_to(&mut cluster.client(1), 1);
}

#[test]
fn a_configuration_that_contradicts_the_ring_is_logged_and_listed() {
    let mut cluster =
        Growing::new("ring: {bootstrap_expect: 3, partitions: 16}\nnamespaces: {extra: {}}\n");
    // A cluster of this wire version takes its namespaces from the files.
    (0..3).for_each(|at| cluster.launch_with(at, &[("PEER_RING_LINKS_WIRE_MAX", "4")]));
    cluster.wait_replicated();
    cluster.kill(2);
    cluster.launch_with(2, &[("PEER_RING_NAMESPACES", "{default: {r: 1}, late: {}}")]);
    for line in [
        "default is agreed, but this node does not serve it so",
        "the consistency of late is quorum, whatever the configuration says",
    ] {
        until(line, PATIENCE, || cluster.said(2).contains(line));
    }
    assert!(cluster.client(2).get("/v1/namespaces").unwrap().body.contains("extra"));
}
