//! The settings of a running node: where they came from, and what a reload changes.

use std::time::{Duration, Instant};

use peer_ring_testkit::{PATIENCE, until};
use serde_json::{Value, json};

use crate::harness::TRUSTING;
use crate::harness::binary;
use crate::harness::cluster::Cluster;
use crate::harness::growing::Growing;

/// The value and the origin of a field.
fn field(cluster: &Cluster, name: &str) -> Value {
    let all: Value =
        serde_json::from_str(&cluster.http(0).get("/v1/config").unwrap().body).unwrap();
    json!([all["fields"][name]["value"], all["fields"][name]["origin"]])
}

fn reload(cluster: &Cluster, more: &str) -> (Option<i32>, String) {
    cluster.write_config(0, more);
    cluster.command(0, "config reload")
}

#[test]
fn each_value_has_its_origin_and_a_variable_outlasts_a_reload() {
    let cluster = Cluster::stopped();
    cluster.write_config(0, "log: {slow_ms: 1s, level: warn}\nx-anchors: [1]\n");
    let variables = [
        ("PEER_RING_LOG", "info"),
        ("PEER_RING_STOP", "{grace_ms: 1s}"),
        ("PEER_RING_REQUESTS_INFLIGHT_MAX", "7"),
    ];
    let _node =
        binary::start(&["node", "--config", cluster.config(0).to_str().unwrap()], &variables);
    until("it answers", PATIENCE, || cluster.http(0).get("/healthz").is_some());
    assert_eq!(cluster.command(0, "config reload"), (Some(0), "nothing has changed\n".to_owned()));
    for (name, expected) in [
        ("log.slow_ms", json!([1000, "file"])),
        ("log.level", json!(["info", "PEER_RING_LOG"])),
        ("log.format", json!(["text", "default"])),
        ("stop.grace_ms", json!([1000, "PEER_RING_STOP"])),
        ("requests.inflight_max", json!([7, "PEER_RING_REQUESTS_INFLIGHT_MAX"])),
        ("ring.bootstrap_expect", json!([3, "derived"])),
    ] {
        assert_eq!(field(&cluster, name), expected, "{name}");
    }
    let (_, said) = cluster.command(0, "config show");
    assert!(said.contains("log.slow_ms") && !said.contains("log.format"), "{said}");
}

#[test]
fn a_reload_applies_what_it_can_and_names_the_rest() {
    let cluster = Cluster::start();
    let (code, said) =
        reload(&cluster, "log: {slow_ms: 5}\nstop: {grace_ms: 1}\nring: {partitions: 8}\n");
    assert_eq!(code, Some(1), "{said}");
    for part in [
        "log.slow_ms was reloaded: 5,",
        "stop.grace_ms stays 5000: 1 needs a restart",
        "8 only founds",
    ] {
        assert!(said.contains(part), "{part} in {said}");
        until("the log has it too", PATIENCE, || cluster.said(0).contains(part));
    }
    assert_eq!(field(&cluster, "stop.grace_ms"), json!([5000, "default"]));
    assert!(cluster.command(0, "config show").1.contains("1 needs a restart"));

    let (code, said) = reload(&cluster, "log: {slow_ms: 6, level: loud}\n");
    assert!(code == Some(1) && said.contains("nothing has changed: "), "{said}");
    assert_eq!(field(&cluster, "log.slow_ms"), json!([5, "file"]));
    assert_eq!(reload(&cluster, "").0, Some(0));
    assert!(!cluster.command(0, "config show").1.contains("needs a restart"));
}

#[test]
fn reloaded_limits_take_effect() {
    let cluster = Cluster::start_with(TRUSTING);
    let put = |key: usize| {
        cluster.http(0).put(&format!("/v1/kv/default/{key}?w=3"), &"v".repeat(1000)).unwrap().status
    };
    until("it takes writes", PATIENCE, || put(0) == 204);
    assert_eq!(
        reload(&cluster, &format!("{TRUSTING}data: {{memory_bytes_max: 100}}\n")).0,
        Some(0)
    );
    assert_eq!(cluster.metric(0, "memory_bytes_max"), Some(100));
    assert_ne!(put(1), 204);
    assert_eq!(
        reload(&cluster, &format!("{TRUSTING}requests: {{timeout_ms: 3s, inflight_max: 1}}\n")).0,
        Some(0)
    );
    until("it takes writes again", PATIENCE, || put(2) == 204);

    (1..3).for_each(|at| cluster.signal(at, "STOP"));
    let get = || {
        (Instant::now(), cluster.http(0).get("/v1/kv/default/0").unwrap().status, Instant::now())
    };
    let mut both = std::thread::scope(|scope| {
        [scope.spawn(get), scope.spawn(get)].map(|it| it.join().unwrap())
    });
    both.sort_by_key(|(_, status, _)| *status);
    let [(_, refused, _), (began, _, ended)] = both;
    assert!(refused == 429 && ended - began > Duration::from_millis(2_500), "{both:?}");
}

#[test]
fn the_log_level_changes_by_order_until_the_next_reload() {
    let cluster = Cluster::start_with("log: {level: error}\n");
    let (code, said) = cluster.command(0, "config log-level loud");
    assert!(code == Some(1) && said.contains("not a valid filter"), "{said}");
    assert_eq!(cluster.command(0, "config log-level info").0, Some(0));
    assert_eq!(field(&cluster, "log.level"), json!(["info", "order"]));
    until("it logs more", PATIENCE, || cluster.said(0).contains("log.level was reloaded"));
    cluster.signal(0, "HUP");
    until("the file's level is back", PATIENCE, || {
        field(&cluster, "log.level") == json!(["error", "file"])
    });
    assert_eq!(cluster.said(0).matches("log.level was reloaded").count(), 1);
}

#[test]
fn a_reloaded_memory_limit_is_shared_by_the_threads() {
    let mut cluster = Growing::new("ring: {bootstrap_expect: 1, partitions: 16}\n");
    cluster.launch_with(0, &[("PEER_RING_NODE_THREADS", "4")]);
    cluster.wait_replicated();
    let file = std::fs::read_to_string(cluster.config(0)).unwrap();
    std::fs::write(cluster.config(0), file + "data: {memory_bytes_max: 100KB}\n").unwrap();
    let mut http = cluster.client(0);
    assert_eq!(http.post("/v1/config/reload", "").unwrap().status, 200);
    let value = "v".repeat(1_000);
    let put = |key: &u32| http.put(&format!("/v1/kv/default/{key}"), &value).unwrap().status == 204;
    let taken = (0..400).filter(put).count();
    assert!((50..=110).contains(&taken), "{taken}");
}
