//! Sloppy namespaces take writes while owners are down, and caches make room for new keys.

use peer_ring_testkit::{PATIENCE, until};

use crate::harness::binary::run;
use crate::harness::growing::Growing;

fn running(nodes: usize, more: &str) -> Growing {
    let mut cluster = Growing::new(more);
    (0..nodes).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    cluster
}

fn sum(cluster: &Growing, metric: &str) -> u64 {
    cluster.running().into_iter().map(|at| cluster.metric(at, metric).unwrap()).sum()
}

#[test]
fn hints_survive_the_death_of_their_holders_and_reach_the_owners() {
    let mut cluster = running(
        5,
        "ring: {bootstrap_expect: 5, partitions: 16}\ntransfers: {exchange_every_ms: 1000}\n\
         data: {directory: '{folder}/n{at}'}\nnamespaces: {default: {}, carts: {sloppy: true}}\n",
    );
    (3..5).for_each(|at| cluster.kill(at));
    let (mut client, mut hinted) = (cluster.client(0), Vec::new());
    for key in 0..60 {
        let put = client.put(&format!("/v1/kv/carts/k{key}"), "v").unwrap();
        assert_eq!(put.status, 204, "{put:?}");
        hinted.extend(put.header("peer-ring-hints").map(|hints| (key, hints.to_owned())));
    }
    assert!(!hinted.is_empty() && hinted.iter().all(|(_, hints)| hints == "1" || hints == "2"));
    assert_eq!(sum(&cluster, "peer_ring_writes_hinted_total"), hinted.len() as u64);
    let mut strict = (0..60).map(|key| client.put(&format!("/v1/kv/default/k{key}"), "v").unwrap());
    assert!(strict.any(|put| put.status == 503), "a strict namespace takes no hints");

    let holds_hints = |at: &usize| cluster.metric(*at, "peer_ring_hints_bytes") > Some(0);
    let holder = (0..3).find(holds_hints).unwrap();
    let (_, status) = run(&["status", "--address", &cluster.http(holder).to_string()]);
    assert!(status.contains("hints"), "{status}");

    (0..3).for_each(|at| cluster.kill(at));
    (0..5).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    until("the hints are delivered", PATIENCE, || sum(&cluster, "peer_ring_hints_bytes") == 0);
    for (key, _) in hinted {
        for at in 0..5 {
            let got = cluster.client(at).get(&format!("/v1/kv/carts/k{key}?r=1")).unwrap();
            assert_eq!((got.status, got.body.as_str()), (200, "v"), "k{key} at n{}", at + 1);
        }
    }
}

#[test]
fn a_full_cache_takes_every_write_and_keeps_what_is_read_and_what_is_no_cache() {
    let cluster = running(
        3,
        "ring: {bootstrap_expect: 3, partitions: 4}\ndata: {memory_bytes_max: 1MB}\n\
         namespaces: {default: {}, pages: {cache: true}}\n",
    );
    let (mut client, value) = (cluster.client(0), "v".repeat(5_000));
    assert_eq!(client.put("/v1/kv/default/kept", &value).unwrap().status, 204);
    assert_eq!(client.put("/v1/kv/pages/hot", &value).unwrap().status, 204);
    for key in 0..1_000 {
        assert_eq!(client.get("/v1/kv/pages/hot").unwrap().status, 200, "after {key} keys");
        let put = client.put(&format!("/v1/kv/pages/k{key}"), &value).unwrap();
        assert_eq!(put.status, 204, "k{key}: {put:?}");
    }
    let mut is_there = |key: &str| client.get(&format!("/v1/kv/{key}")).unwrap().status == 200;
    assert!(is_there("default/kept"));
    let left = (0..1_000).filter(|key| is_there(&format!("pages/k{key}"))).count();
    assert!((50..=200).contains(&left), "{left} keys are left");
    assert!(sum(&cluster, "peer_ring_keys_evicted_total") >= 800);
    assert!((0..3).all(|at| cluster.metric(at, "peer_ring_memory_bytes").unwrap() <= 1_000_000));
}

#[test]
fn a_sloppy_namespace_or_a_cache_without_the_exchange_is_refused() {
    for choice in ["sloppy", "cache"] {
        let mut cluster = Growing::new(&format!(
            "transfers: {{exchange_every_ms: 0}}\nnamespaces: {{default: {{{choice}: true}}}}\n"
        ));
        cluster.launch(0);
        let (code, said) = cluster.take(0).ended(PATIENCE);
        assert_eq!(code, Some(78), "{said}");
        assert!(said.contains(&format!("namespaces.default.{choice}")), "{said}");
        assert!(said.contains("it needs the exchange"), "{said}");
    }
}

#[test]
fn a_cache_takes_no_queue_and_a_namespace_with_one_becomes_no_cache() {
    let cluster = running(1, "namespaces: {jobs: {}, pages: {cache: true}}\n");
    let (mut client, address) = (cluster.client(0), cluster.http(0).to_string());
    let made = client.put("/v1/queues/pages/q", "{}").unwrap();
    let sent = client.post("/v1/queues/pages:3/q/messages", r#"{"messages": [{"body": "b"}]}"#);
    for answer in [made, sent.unwrap()] {
        assert!(answer.status == 400 && answer.body.contains("is a cache"), "{answer:?}");
    }
    let set = || run(&["namespace", "set", "jobs", "--cache", "--address", &address]);
    client.put("/v1/queues/jobs:3/q", "{}");
    let (code, said) = set();
    assert!(code != Some(0) && said.contains("would evict the queue q in jobs:3"), "{said}");
    client.delete("/v1/queues/jobs:3/q");
    assert_eq!(set().0, Some(0));
}

#[test]
fn config_get_has_the_memory_limit() {
    let cluster = running(1, "data: {memory_bytes_max: 400MB}\n");
    assert_eq!(cluster.redis(0).ask("CONFIG GET maxmemory"), "*[maxmemory 400000000]");
}
