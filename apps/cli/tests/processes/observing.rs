//! Seeing a cluster: `explain`, sampled traces, slow requests, the overview and the canary.

#[cfg(feature = "otlp")]
mod otlp;

use peer_ring::trace::{SpanKind, Trace};
use peer_ring_testkit::redis::inline::Redis;
use peer_ring_testkit::{PATIENCE, until};
use serde_json::Value;

use crate::harness::cluster::Cluster;
use crate::harness::{QUORUM, TRUSTING};

fn json(cluster: &Cluster, path: &str) -> Value {
    serde_json::from_str(&cluster.http(0).get(path).unwrap().body).unwrap()
}

/// A key whose primary is n2, and which has been written.
fn key_of_n2(cluster: &Cluster) -> String {
    until("all is replicated", PATIENCE, || json(cluster, "/v1/replicated")["replicated"] == true);
    let is_of_n2 =
        |key: &String| json(cluster, &format!("/v1/ring/owners/{key}"))["owners"][0] == "n2";
    let key = (0..).map(|number| format!("key-{number}")).find(is_of_n2).unwrap();
    until("it is written", PATIENCE, || {
        cluster.command(0, &format!("explain set {key} 0")).0 == Some(0)
    });
    key
}

fn explain(cluster: &Cluster, request: &str) -> Trace {
    let (code, said) = cluster.command(0, &format!("explain {request} --json"));
    assert_eq!(code, Some(0), "{said}");
    serde_json::from_value(serde_json::from_str::<Value>(&said).unwrap()["traces"][0].take())
        .unwrap()
}

/// The requests that peers have served, in sorted order.
fn served(trace: &Trace) -> Vec<String> {
    let served = trace.spans.iter().filter(|span| span.kind == SpanKind::Served);
    let mut all: Vec<_> = served
        .map(|it| format!("{} {} at {}", it.peer.as_ref().unwrap(), it.name, it.node))
        .collect();
    all.sort();
    all
}

#[test]
fn an_agreed_write_is_traced_over_three_nodes_and_has_its_effect() {
    let cluster = Cluster::start_with("data: {directory: '{own}', durability: always}\n");
    let key = key_of_n2(&cluster);
    let mut trace = Trace::default();
    // On a busy machine a write may take a detour.
    until("a write takes the direct way", PATIENCE, || {
        trace = explain(&cluster, &format!("set {key} new"));
        served(&trace) == ["n1 forward at n2", "n2 propose at n1", "n2 propose at n3"]
    });
    assert_eq!((trace.primary.as_str(), trace.owners, trace.spans.len()), ("n2", 3, 7));
    assert!(trace.spans.iter().all(|span| !span.is_failed), "{trace:?}");
    assert_eq!(cluster.http(2).get(&format!("/v1/kv/default/{key}")).unwrap().body, "new");
    let (code, said) = cluster.command(0, "explain get absent");
    assert!(code == Some(0) && said.starts_with("absent: there is no such key"), "{said}");
    let (code, said) = cluster.command(0, "explain get a --namespace absent");
    assert!(code == Some(1) && said.contains("there is no namespace"), "{said}");
}

#[test]
fn explain_names_a_node_that_hangs_and_the_request_is_logged_as_slow() {
    let cluster = Cluster::start_with(&format!("{TRUSTING}log: {{slow_ms: 50}}\n"));
    let key = key_of_n2(&cluster);
    // Both others hang, so that the write waits. Its primary comes back too late.
    cluster.signal(1, "STOP");
    cluster.signal(2, "STOP");
    let (code, said) = cluster.command(0, &format!("explain set {key} late"));
    assert_eq!(code, Some(1), "{said}");
    assert!(
        said.contains("n1 -> n2: forward")
            && said.contains("Slowest: n2 did not answer the forward"),
        "{said}"
    );
    let slow = &json(&cluster, "/v1/overview")["nodes"][0]["slow"][0];
    assert!(
        slow["name"] == "kv write" && slow["owners"][0] == "n2" && slow["failure"].is_string(),
        "{slow}"
    );
    assert!(cluster.metric(0, "requests_slow_total") >= Some(1));
    let said = cluster.said(0);
    assert!(said.contains("a request was slow") && !said.contains(&key), "{said}");
}

#[test]
fn a_trace_shows_a_hedge_a_repair_and_a_write_that_waits_for_nobody() {
    let more = format!("{QUORUM}{TRUSTING}transfers: {{exchange_every_ms: 0}}\n");
    let cluster = Cluster::start_with(&more);
    let key = key_of_n2(&cluster);
    let ask = |method: &str, query: &str| {
        let path = format!("/v1/kv/default/{key}?explain&{query}");
        let answer = if method == "PUT" {
            cluster.http(0).put(&path, "v")
        } else {
            cluster.http(0).get(&path)
        };
        let mut explained: Value = serde_json::from_str(&answer.unwrap().body).unwrap();
        serde_json::from_value::<Trace>(explained["traces"][0].take()).unwrap()
    };
    assert_eq!(served(&ask("PUT", "w=1")), ["n1 write at n2", "n1 write at n3"]);

    assert_eq!(
        cluster.http(1).put(&format!("/v1/kv/default/{key}?n=1&w=1"), "only at n2").unwrap().status,
        204
    );
    let repaired = ask("GET", "r=3");
    assert_eq!(
        served(&repaired),
        ["n1 apply at n3", "n1 fetch at n2", "n1 read at n2", "n1 read at n3"]
    );
    assert_eq!(repaired.spans[0].notes[0].text, "repairs stale replicas");

    let mut hangs = 1;
    until("a read asks the node that hangs first", PATIENCE, || {
        hangs = 3 - hangs;
        cluster.signal(hangs, "STOP");
        let trace = ask("GET", "r=2");
        cluster.signal(hangs, "CONT");
        served(&trace) == [format!("n1 read (hedge) at n{}", 4 - hangs)]
            && trace.slowest.is_some_and(|it| {
                it.node == format!("n{}", hangs + 1) && it.text.ends_with("went on without it")
            })
    });
}

#[test]
fn requests_are_traced_only_as_often_as_the_setting_says() {
    let cluster = Cluster::start();
    let mut redis = Redis::at(cluster.resp(0).port());
    let traces = || json(&cluster, "/v1/traces")["traces"].as_array().unwrap().len();
    let mut read = || (0..500).for_each(|_| _ = redis.ask("GET a"));
    read();
    assert_eq!(traces(), 0);
    cluster.write_config(0, "traces: {sample_every: 100}\n");
    assert_eq!(cluster.command(0, "config reload").0, Some(0));
    read();
    // The node's own commands count, too.
    until("five are traced", PATIENCE, || traces() >= 5);
    assert!(traces() < 12, "{}", traces());
}

#[test]
fn the_overview_has_each_member_that_is_up() {
    let mut cluster = Cluster::start();
    let names = |cluster: &Cluster| {
        let overview = json(cluster, "/v1/overview");
        let mut names: Vec<_> =
            overview["nodes"].as_array().unwrap().iter().map(|it| it["name"].to_string()).collect();
        names.sort();
        names.concat().replace('"', "")
    };
    until("all answer", PATIENCE, || names(&cluster) == "n1n2n3");
    cluster.kill(1);
    until("two answer", PATIENCE, || names(&cluster) == "n1n3");
}

#[test]
fn the_canary_finds_lost_writes_and_takes_no_outage_for_one() {
    let mut cluster = Cluster::start_with("canary: {every_ms: 2}\n");
    let checks = |cluster: &Cluster, outcome| {
        cluster.metric(0, &format!("canary_checks_total{{outcome=\"{outcome}\"}}")).unwrap()
    };
    until("it misses its namespace", PATIENCE, || {
        cluster.said(0).contains("the canary checks nothing")
    });
    assert!(json(&cluster, "/v1/overview").to_string().contains("n1 lacks its namespace"));
    until("that is created", PATIENCE, || {
        cluster.command(0, "namespace create canary").0 == Some(0)
    });
    until("it has gone round its keys", PATIENCE, || checks(&cluster, "fresh") > 300);
    cluster.signal(1, "STOP");
    cluster.kill(2);
    let failed = checks(&cluster, "failed");
    until("checks fail", PATIENCE, || checks(&cluster, "failed") > failed);
    cluster.signal(1, "CONT");
    let fresh = checks(&cluster, "fresh");
    until("checks succeed again", PATIENCE, || checks(&cluster, "fresh") > fresh + 10);
    assert_eq!(checks(&cluster, "stale"), 0);

    until("it finds a key that was deleted", PATIENCE, || {
        (0..256)
            .for_each(|at| _ = cluster.http(0).delete(&format!("/v1/kv/canary/canary:n1:{at}")));
        checks(&cluster, "stale") > 0
    });
    assert!(
        json(&cluster, "/v1/overview")["nodes"][0]["troubles"].to_string().contains("stale reads")
    );
    until("it logs that", PATIENCE, || {
        cluster.said(0).contains("a read has missed an acknowledged write")
    });
}

#[test]
fn the_simulator_draws_in_the_colours_of_the_dashboard() {
    assert_eq!(
        include_str!("../../../../sim/core/src/story/diagram/palette.css"),
        include_str!("../../../../framework/runtime/src/operating/admin/dashboard/palette.css")
    );
}

#[test]
fn the_canary_takes_no_refused_write_for_a_lost_one() {
    let cluster = Cluster::start_with(
        "canary: {every_ms: 2}\ndata: {memory_bytes_max: 100}\nnamespaces: {default: {}, canary: {}}\n",
    );
    let checks = |it: &str| cluster.metric(0, &format!("canary_checks_total{{outcome=\"{it}\"}}"));
    until("it has gone round its keys twice", PATIENCE, || checks("failed") > Some(512));
    assert_eq!(checks("stale"), Some(0));
}
