//! `peer_ring_http`.

use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use peer_ring_testkit::http::Answer;
use peer_ring_testkit::ports::ips;
use peer_ring_testkit::process::Process;
use peer_ring_testkit::{PATIENCE, until};
use serde_json::{Value, json};

use crate::harness::Http;

const JSON: &str = "application/json; charset=utf-8";

pub struct Nodes {
    ips: Vec<String>,
    running: Vec<Option<Process>>,
    pub http: Vec<Http>,
}

impl Nodes {
    /// So many nodes run, and there is an address for one more.
    pub fn found(count: usize, flags: &str) -> Self {
        let ips = ips(count + 1);
        let http = ips.iter().map(|ip| Http::new(format!("{ip}:4444"))).collect();
        let mut nodes = Self { running: ips.iter().map(|_| None).collect(), ips, http };
        (0..count).for_each(|at| nodes.start(at, &format!("--founders {count} {flags}")));
        nodes.http[..count].iter_mut().for_each(|node| node.until_replicated(count));
        nodes
    }

    fn start(&mut self, at: usize, flags: &str) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_peer_ring_http"));
        command.args(["--ip", &self.ips[at], "--peers", &self.ips[..self.ips.len() - 1].join(",")]);
        self.running[at] =
            Some(Process::start(command.args(flags.split_whitespace()).env_remove("PORT")));
        self.http[at] = Http::new(&self.http[at].address);
    }

    fn set(
        &mut self,
        at: usize,
        key: impl ToString,
        value: impl Into<Value>,
        query: &str,
    ) -> Answer {
        self.http[at].ask(
            "POST",
            &format!("/kv{query}"),
            json!({ "key": key.to_string(), "value": value.into() }),
        )
    }

    fn execute(
        &mut self,
        at: usize,
        (namespace, command): (&str, &str),
        key: &str,
        payload: Value,
    ) -> Value {
        let opts = json!({ "replicationFactor": 3, "quorumCount": 3 });
        let body = json!({ "namespace": namespace, "command": command, "key": key, "payload": payload, "opts": opts });
        self.http[at].ask("POST", "/execute", body).json()
    }

    fn copies(&mut self, key: &str) -> Value {
        self.execute(0, ("PeerRing_KvStore", "copies"), key, Value::Null)
    }

    fn sum(&mut self, nodes: &[usize], metric: &str) -> u64 {
        nodes.iter().map(|at| self.http[*at].metric(metric)).sum()
    }
}

fn counts(factor: usize, quorum: usize) -> String {
    format!("?replicationFactor={factor}&quorumCount={quorum}")
}

#[test]
fn the_routes_answer_byte_for_byte_at_a_node_and_at_a_sidecar() {
    let mut nodes = Nodes::found(1, "");
    nodes.start(1, "--sidecar");
    until("the sidecar is ready", PATIENCE, || nodes.http[1].get("/readyz").status == 200);
    for at in 0..2 {
        let whole = |answer: Answer| {
            (
                answer.status,
                answer.header("content-type").unwrap_or_default().to_owned(),
                answer.body,
            )
        };
        for value in [
            json!(null),
            json!(0),
            json!(false),
            json!({"a": 1}),
            json!([1]),
            json!(""),
            json!("é \""),
        ] {
            assert_eq!(
                whole(nodes.set(at, "k", value.clone(), "")),
                (201, JSON.into(), "{}".into())
            );
            assert_eq!(nodes.http[at].ask("POST", "/kv", r#"{"key": "k"}"#).pair(), (201, "{}"));
            let expected = value.as_str().map_or((JSON, value.to_string()), |text| {
                ("text/plain; charset=utf-8", text.into())
            });
            assert_eq!(whole(nodes.http[at].get("/kv/k")), (200, expected.0.into(), expected.1));
        }
        assert_eq!(nodes.http[at].ask("DELETE", "/kv/k", "").pair(), (200, ""));
        assert_eq!(nodes.http[at].get("/kv/k").pair(), (200, ""));
        let zero = r#"{"statusCode":500,"code":"ERR_ASSERTION","error":"Internal Server Error","message":"replicationFactor must be greater than 0"}"#;
        assert_eq!(nodes.set(at, "k", 1, &counts(0, 1)).pair(), (500, zero));
        assert_eq!(
            nodes.set(at, "k", 1, &counts(1, 0)).json()["message"],
            "quorumCount must be greater than 0"
        );
        assert_eq!(
            nodes.execute(at, ("Y", "X"), "k", Value::Null)["message"],
            "command X not found in namespace Y."
        );
    }
    assert_eq!(nodes.http[0].get("/v1/ring").json()["members"].as_array().unwrap().len(), 1);
}

#[test]
fn counts_beyond_the_cluster_succeed_unless_the_call_is_strict_and_never_hang() {
    let mut nodes = Nodes::found(2, "--request-timeout 500");
    assert_eq!(nodes.set(0, "k", 1, &counts(9, 9)).status, 201);
    assert_eq!(nodes.sum(&[0, 1], "records"), 2);
    let strict = |factor| format!("{}&strict=true", counts(factor, factor));
    assert_eq!(nodes.set(0, "k", 2, &strict(3)).json()["code"], "ERR_QUORUM");
    nodes.running[1].as_ref().unwrap().signal("STOP");
    let (start, late) = (Instant::now(), nodes.set(0, "k", 3, &strict(2)).json());
    assert_eq!(
        (&late["code"], &late["message"]),
        (&json!("10"), &json!("Request did not finish within 500ms"))
    );
    assert!(start.elapsed() < Duration::from_secs(5));
    nodes.running[1] = None;
    until("it serves alone", PATIENCE, || nodes.set(0, "k", 4, &counts(2, 2)).status == 201);
    assert_eq!(nodes.http[0].get(&format!("/kv/k{}", counts(2, 2))).body, "4");
    assert_eq!(nodes.set(0, "k", 5, &strict(2)).status, 500);
}

#[test]
fn a_write_reaches_all_its_replicas_and_a_read_repairs_the_others() {
    let mut nodes = Nodes::found(3, "");
    let (all, mut differed) = (json!([{"value": 1}, {"value": 1}, {"value": 1}]), 0);
    for key in 0..10 {
        nodes.set(key % 3, format!("three{key}"), 1, &counts(3, 1));
        until("three copies", PATIENCE, || nodes.copies(&format!("three{key}")) == all);
    }
    assert!(nodes.sum(&[0, 1, 2], "exchange_records_total") < 10, "the writes made the copies");
    for key in (0..10).map(|it| format!("one{it}")) {
        nodes.set(0, &key, 1, "");
        differed += usize::from(nodes.copies(&key) == json!([{"value": 1}, {}, {}]));
        assert_eq!(nodes.http[1].get(&format!("/kv/{key}{}", counts(3, 3))).body, "1");
        assert_eq!(nodes.copies(&key), all);
    }
    assert!(differed > 0, "the exchange cannot have been first every time");
}

#[test]
fn a_set_after_a_delete_is_seen_with_all_counts_through_all_nodes() {
    let mut nodes = Nodes::found(4, "");
    for (factor, quorum) in [(1, 1), (2, 1), (2, 2), (3, 1), (3, 2), (3, 3), (5, 5)] {
        let (key, query) = (format!("k{factor}{quorum}"), counts(factor, quorum));
        let path = format!("/kv/{key}{query}");
        for turn in 0..24 {
            assert_eq!(nodes.http[turn % 4].ask("DELETE", &path, "").status, 200);
            assert_eq!(nodes.set((turn + turn / 4) % 4, &key, turn, &query).status, 201);
            assert_eq!(nodes.http[(turn + 2) % 4].get(&path).body, turn.to_string(), "{query}");
        }
    }
}

#[test]
fn a_value_expires_on_time_also_where_it_has_moved_to() {
    let mut nodes = Nodes::found(1, "--owners 1 --tokens 16");
    let mut set = |key: &str, ttl| {
        nodes.http[0].ask("POST", "/kv", json!({ "key": key, "value": 1, "ttl": ttl }))
    };
    let start = Instant::now();
    (0..40).for_each(|key| drop(set(&key.to_string(), 12_000)));
    let (end, _) = (Instant::now() + Duration::from_millis(12_050), set("name", 1_000));
    assert_eq!(nodes.http[0].get("/kv/name").body, "1");
    nodes.start(1, "--founders 2 --virtual-nodes 99");
    nodes.http[1].until_replicated(2);
    assert_eq!(nodes.http[0].get("/kv/name").body, "");
    let moved = nodes.http[1].metric("records");
    assert!(moved > 0 || start.elapsed() > Duration::from_secs(12));
    sleep(end.saturating_duration_since(Instant::now()));
    assert!((0..40).all(|key| nodes.http[1].get(&format!("/kv/{key}")).pair() == (200, "")));
}

#[test]
fn limits_and_topics_hold_through_all_nodes() {
    let mut nodes = Nodes::found(3, "--tokens 16");
    let limit = json!({ "limit": 4, "window": 60_000 });
    let allowed: Vec<_> = (0..6)
        .map(|it| {
            nodes.execute(it % 3, ("Limiter", "take"), "ann", limit.clone())["allowed"].take()
        })
        .collect();
    assert_eq!(allowed, [true, true, true, true, false, false]);
    (0..3).for_each(|at| {
        assert_eq!(nodes.execute(at, ("Topics", "publish"), "news", json!([at])), at)
    });
    assert_eq!(
        nodes.execute(0, ("Topics", "poll"), "news", json!({"from": 1})),
        json!([[1, [1]], [2, [2]]])
    );
}

#[test]
#[ignore = "it takes long"]
fn three_hundred_keys_outlive_a_kill_an_eviction_and_a_return() {
    let mut nodes = Nodes::found(4, "--evict-after 8000");
    (0..300).for_each(|key| assert_eq!(nodes.set(key % 4, key, key, &counts(2, 2)).status, 201));
    let check = |nodes: &mut Nodes, step: &str| {
        for (key, query) in (0..300)
            .flat_map(|key| [(1, 1), (2, 1), (2, 2), (3, 1)].map(|(n, q)| (key, counts(n, q))))
        {
            assert_eq!(
                nodes.http[key % 3].get(&format!("/kv/{key}{query}")).body,
                key.to_string(),
                "{step} {query}"
            );
        }
    };
    until("the exchange has filled all owners", PATIENCE, || {
        nodes.sum(&[0, 1, 2, 3], "records") == 900
    });
    nodes.running[3] = None;
    (0..3).for_each(|at| {
        until("it is missed", PATIENCE, || nodes.http[at].get("/v1/ring").body.contains("\"down\""))
    });
    check(&mut nodes, "killed");
    nodes.http[..3].iter_mut().for_each(|node| node.until_replicated(3));
    assert_eq!(nodes.sum(&[0, 1, 2], "records"), 900);
    check(&mut nodes, "evicted");
    nodes.start(3, "");
    check(&mut nodes, "returning");
    nodes.http[..4].iter_mut().for_each(|node| node.until_replicated(4));
    check(&mut nodes, "returned");
    let owners: Vec<_> =
        (0..300).map(|key| nodes.http[0].get(&format!("/owners/{key}")).body).collect();
    for node in &mut nodes.http[..4] {
        let owned = owners.iter().filter(|owners| owners.contains(&node.address)).count();
        until("each has just its own keys", PATIENCE, || node.metric("records") == owned as u64);
    }
    (0..300).for_each(|key| drop(nodes.http[0].ask("DELETE", &format!("/kv/{key}"), "")));
    until("nothing is left", PATIENCE, || {
        nodes.sum(&[0, 1, 2, 3], "records") + nodes.sum(&[0, 1, 2, 3], "tombstones") == 0
    });
}
