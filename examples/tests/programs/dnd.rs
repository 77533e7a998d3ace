//! `dnd`.

use std::process::Command;
use std::thread::scope;
use std::time::{Duration, Instant};

use peer_ring_testkit::ports::ips;
use peer_ring_testkit::process::Process;
use peer_ring_testkit::{PATIENCE, until};
use serde_json::json;

use crate::harness::Http;
use crate::namespaces::Subnet;

const PROGRAM: &str = env!("CARGO_BIN_EXE_dnd");

/// The first node starts with `flags`, and each other one joins the one before it.
fn cluster_at(
    ips: &[String],
    flags: &[&str],
    host: impl Fn(usize) -> Command,
) -> (Vec<Process>, Vec<Http>) {
    let start = |(at, ip): (usize, &String)| {
        let mut command = host(at);
        command.args(["-a", ip, "--evict-after", "20"]);
        match at {
            0 => command.arg("start").args(flags),
            _ => command.args(["join", &format!("{}:5000", ips[at - 1])]),
        };
        Process::start(&mut command)
    };
    let running = ips.iter().enumerate().map(start).collect();
    let mut nodes: Vec<_> = ips.iter().map(|ip| Http::new(format!("{ip}:6000"))).collect();
    nodes.iter_mut().for_each(|node| node.until_replicated(ips.len()));
    (running, nodes)
}

pub fn cluster(count: usize, flags: &[&str]) -> (Vec<Process>, Vec<Http>) {
    cluster_at(&ips(count), flags, |_| Command::new(PROGRAM))
}

fn until_all_have(nodes: &mut [Http], path: &str, expected: (u16, &str)) {
    nodes.iter_mut().for_each(|node| until(path, PATIENCE, || node.get(path).pair() == expected));
}

#[test]
fn flags_and_routes_are_those_of_the_original() {
    let help = String::from_utf8(Command::new(PROGRAM).arg("-h").output().unwrap().stdout).unwrap();
    assert!(
        ["5000]", "6000]", "127.0.0.1]"].iter().all(|default| help.contains(default)),
        "{help}"
    );
    let start = |words: &str| Process::start(Command::new(PROGRAM).args(words.split(' ')));
    let first = start("-vv -p 11700 --server-port 11701 start");
    let second = start("-qq --port 11702 --server-port 11703 join localhost:11700");
    let mut nodes = [11701, 11703].map(|port| Http::new(format!("127.0.0.1:{port}")));
    nodes[1].until_replicated(2);
    assert_eq!(nodes[0].get("/health").pair(), (200, "OK"));
    assert_eq!(nodes[0].get("/kv/k").pair(), (404, "None"));
    assert_eq!(nodes[1].ask("POST", "/kv/k", r#"{ "a": [1, null] }"#).pair(), (200, "OK"));
    until_all_have(&mut nodes, "/kv/k", (200, r#"{"a":[1,null]}"#));
    let large = r#"{"a": [1180591620717411303425]}"#;
    nodes[1].ask("POST", "/kv/k", large);
    until_all_have(&mut nodes, "/kv/k", (200, large));
    assert_eq!(nodes[0].ask("POST", "/kv/k", "{").status, 400);
    assert_eq!(nodes[0].ask("PUT", "/kv/k", "").status, 405);
    assert!(first.said().contains("DEBUG") || first.said().contains("TRACE"));
    assert_eq!(second.said(), "");
}

#[test]
fn concurrent_writes_of_equal_number_reach_every_node() {
    let (_running, mut nodes) = cluster(3, &[]);
    scope(|threads| {
        for (at, node) in nodes.iter_mut().enumerate() {
            threads.spawn(move || {
                for key in (0..20).map(|it| format!("{at}-{it}")).chain(["shared".into()]) {
                    assert_eq!(node.ask("POST", &format!("/kv/{key}"), at).status, 200);
                }
            });
        }
    });
    until("each node has all", PATIENCE, || {
        nodes.iter_mut().all(|node| node.metric("records") == 61)
    });
    until("one write wins", PATIENCE, || {
        nodes
            .iter_mut()
            .map(|it| it.get("/kv/shared").body)
            .collect::<Vec<_>>()
            .windows(2)
            .all(|two| two[0] == two[1])
    });
    nodes[0].ask("POST", "/kv/shared", "\"last\"");
    until_all_have(&mut nodes, "/kv/shared", (200, "\"last\""));
    assert!(nodes.iter_mut().all(|node| node.metric("requests_forwarded_total") == 0));
}

#[test]
fn with_replicas_a_key_is_on_so_many_nodes_and_found_at_all() {
    let (_running, mut nodes) = cluster(3, &["--replicas", "2"]);
    (0..30).for_each(|key| {
        assert_eq!(nodes[key % 3].ask("POST", &format!("/kv/{key}"), 7).status, 200)
    });
    (0..30).for_each(|key| until_all_have(&mut nodes, &format!("/kv/{key}"), (200, "7")));
    until("two copies", PATIENCE, || {
        nodes.iter_mut().map(|node| node.metric("records")).sum::<u64>() == 60
    });
}

#[test]
#[ignore = "it takes long"]
fn a_dead_peer_is_forgotten_and_brings_no_deleted_key_back() {
    let (running, mut nodes) = cluster(3, &[]);
    nodes[0].ask("POST", "/kv/k", 1);
    until_all_have(&mut nodes, "/kv/k", (200, "1"));
    running[2].signal("STOP");
    let second = nodes[1].address.replace("6000", "5000");
    until("it is no peer", PATIENCE, || nodes[0].get("/peers").json() == json!([second]));
    assert_eq!(nodes[0].ask("DELETE", "/kv/k", "").pair(), (200, "OK"));
    nodes[0].until_replicated(2);
    until("the tombstone is gone", PATIENCE, || nodes[0].metric("tombstones") == 0);
    running[2].signal("CONT");
    nodes.iter_mut().for_each(|node| node.until_replicated(3));
    assert!(nodes.iter_mut().all(|node| node.get("/kv/k").status == 404));
}

#[test]
#[ignore = "it takes long"]
fn ten_nodes_with_a_hundred_megabytes_see_a_write_within_two_seconds() {
    let (_running, mut nodes) = cluster(10, &[]);
    let large = format!("\"{}\"", "x".repeat(250_000));
    for key in 0..400 {
        let node = &mut nodes[key % 10];
        until("a large write", PATIENCE, || {
            node.ask("POST", &format!("/kv/large{key}"), &large).status == 200
        });
    }
    until("each node has all", PATIENCE, || {
        nodes.iter_mut().all(|node| node.metric("records") == 400)
    });
    for writer in 0..10 {
        let start = Instant::now();
        nodes[writer].ask("POST", "/kv/k", writer);
        until_all_have(&mut nodes, "/kv/k", (200, &writer.to_string()));
        assert!(start.elapsed() < Duration::from_secs(2), "{:?}", start.elapsed());
    }
}

#[test]
#[ignore = "it needs network namespaces"]
fn nodes_that_reach_no_other_take_writes_and_share_them_later() {
    let Some(subnet) = Subnet::enter() else { return };
    let ips: Vec<_> = (2..=4).map(|it| format!("10.10.0.{it}")).collect();
    let (_running, mut nodes) = cluster_at(&ips, &[], |at| subnet.host(at + 2, PROGRAM));
    subnet.cut(2, &[3, 4]);
    subnet.cut(3, &[4]);
    let mut count = 0;
    until("all are alone", PATIENCE, || {
        for node in &mut nodes {
            count += 1;
            assert_eq!(node.ask("POST", &format!("/kv/{count}"), count).status, 200);
            assert_eq!(node.get(&format!("/kv/{count}")).body, count.to_string());
        }
        nodes.iter_mut().all(|node| node.get("/peers").json() == json!([]))
    });
    (0..3).for_each(|at| assert_eq!(nodes[at].ask("POST", "/kv/k", at).status, 200));
    subnet.heal(2, &[3, 4]);
    subnet.heal(3, &[4]);
    until("each node has all", PATIENCE, || {
        nodes.iter_mut().all(|node| node.metric("records") == count + 1)
    });
    let winner = nodes[2].get("/kv/k").body;
    until_all_have(&mut nodes, "/kv/k", (200, &winner));
}
