//! Namespaces and the number of partitions change while clients are served.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use peer_ring_testkit::http::Client;
use peer_ring_testkit::{PATIENCE, until};
use serde_json::Value;

use crate::harness::binary::run;
use crate::harness::growing::Growing;

const ON_DISK: &str = "data: {directory: '{folder}/n{at}'}\n";

/// Starts a node with two shards. A starved machine must not make its requests fail.
pub fn launch(cluster: &mut Growing, at: usize) {
    let variables = [
        ("PEER_RING_NODE_THREADS", "2"),
        ("PEER_RING_REQUESTS_TIMEOUT_MS", "20000"),
        ("PEER_RING_MEMBERSHIP_SUSPECT_AFTER_MS", "3000"),
        ("PEER_RING_MEMBERSHIP_DOWN_AFTER_MS", "10000"),
    ];
    cluster.launch_with(at, &variables);
}

pub fn running(nodes: usize, more: &str) -> Growing {
    let ring = format!("ring: {{bootstrap_expect: {nodes}, partitions: 8}}\n");
    let mut cluster = Growing::new(&format!("{ring}{ON_DISK}{more}"));
    (0..nodes).for_each(|at| launch(&mut cluster, at));
    cluster.wait_replicated();
    cluster
}

fn try_order(cluster: &Growing, words: &str) -> (Option<i32>, String) {
    let address = cluster.http(0).to_string();
    run(&words.split(' ').chain(["--address", &address]).collect::<Vec<_>>())
}

pub fn order(cluster: &Growing, words: &str) -> String {
    let (code, said) = try_order(cluster, words);
    assert_eq!(code, Some(0), "{words}: {said}");
    said
}

fn json(cluster: &Growing, at: usize, path: &str) -> Value {
    serde_json::from_str(&cluster.client(at).get(path).unwrap().body).unwrap()
}

/// Writes new keys, reads earlier ones and counts, without a retry. Returns how often.
fn load(address: SocketAddr, client: usize, is_over: &AtomicBool) -> u64 {
    let mut http = Client::new(address);
    let path = |number: u64| format!("/v1/kv/data/c{client}-{number}");
    let mut count = 0;
    while !is_over.load(Ordering::Relaxed) {
        let put = http.put(&path(count), &count.to_string()).unwrap();
        assert_eq!(put.status, 204, "{put:?}");
        let earlier = count * 7 / 11;
        assert_eq!(http.get(&path(earlier)).unwrap().body, earlier.to_string());
        count += 1;
        let counted =
            http.post(&format!("/v1/kv/default/c{client}/change?fn=increment"), "").unwrap();
        assert_eq!(counted.body, count.to_string(), "{counted:?}");
        thread::sleep(Duration::from_millis(5));
    }
    count
}

#[test]
fn nothing_is_lost_and_no_request_fails_while_the_shape_changes_and_a_node_is_killed() {
    let mut cluster = running(5, "namespaces: {data: {consistency: quorum}}\n");
    let steps = [
        ("ring apply --partitions 32", "/v1/ring", "partitions", Value::from(32)),
        ("ring apply --partitions 8", "/v1/ring", "partitions", 8.into()),
        (
            "namespace set data --consistency agreed",
            "/v1/namespaces/data",
            "consistency",
            "agreed".into(),
        ),
        ("namespace set data -n 5 --no-wait", "/v1/namespaces/data", "n", 5.into()),
        ("namespace set data -n 3 --no-wait", "/v1/ring", "replicas", 3.into()),
        (
            "namespace set data --consistency quorum",
            "/v1/namespaces/data",
            "consistency",
            "quorum".into(),
        ),
        (
            "namespace set data --consistency causal --no-wait",
            "/v1/namespaces/data",
            "consistency",
            "causal".into(),
        ),
    ];
    let is_over = AtomicBool::new(false);
    let counts = thread::scope(|scope| {
        let clients = [0, 1, 2].map(|at| {
            let (address, is_over) = (cluster.http(at), &is_over);
            scope.spawn(move || load(address, at, is_over))
        });
        let outcome = catch_unwind(AssertUnwindSafe(|| {
            for (words, path, field, wanted) in steps {
                order(&cluster, words);
                // A causal write that is at its one owner when that dies has an unknown outcome.
                if !words.contains("causal") {
                    cluster.kill(4);
                    launch(&mut cluster, 4);
                }
                until(words, PATIENCE, || json(&cluster, 0, path)[field] == wanted);
                cluster.wait_replicated();
            }
        }));
        is_over.store(true, Ordering::Relaxed);
        let counts = clients.map(|client| client.join().unwrap());
        outcome.map_or_else(|panic| resume_unwind(panic), |()| counts)
    });

    (0..5).for_each(|at| cluster.kill(at));
    (0..5).for_each(|at| launch(&mut cluster, at));
    cluster.wait_replicated();
    let mut http = cluster.client(4);
    for (client, count) in counts.into_iter().enumerate() {
        assert_eq!(http.get(&format!("/v1/kv/default/c{client}")).unwrap().body, count.to_string());
        for number in 0..count {
            assert_eq!(
                http.get(&format!("/v1/kv/data/c{client}-{number}")).unwrap().body,
                number.to_string()
            );
        }
    }
    let copies = 3 * counts.iter().map(|count| count + 1).sum::<u64>();
    let records = || (0..5).map(|at| cluster.metric(at, "peer_ring_records").unwrap()).sum::<u64>();
    until("each record has three copies", PATIENCE, || records() == copies);
}

#[test]
fn the_cluster_overrules_the_file_of_a_node_that_starts_or_joins() {
    let mut cluster = running(2, "");
    assert_eq!(cluster.client(0).put("/v1/kv/default/k", "v").unwrap().status, 204);
    assert!(order(&cluster, "ring plan --partitions 2").contains("0 copies of partitions"));
    order(&cluster, "ring apply --partitions 2");
    cluster.wait_replicated();
    cluster.kill(1);
    cluster.configure(&format!(
        "ring: {{bootstrap_expect: 2, partitions: 64}}\n{ON_DISK}namespaces: {{late: {{}}}}\n"
    ));
    (1..3).for_each(|at| launch(&mut cluster, at));
    cluster.wait_replicated();
    cluster.kill(2);
    launch(&mut cluster, 2);
    cluster.wait_replicated();
    for at in 1..3 {
        for warning in [
            "ring.partitions is 64, and is ignored: the cluster has 2",
            "namespaces.late is ignored",
        ] {
            until(warning, PATIENCE, || cluster.said(at).contains(warning));
        }
        assert_eq!(cluster.client(at).put("/v1/kv/late/k", "v").unwrap().status, 404);
        assert_eq!(cluster.metric(at, "peer_ring_records"), Some(1));
        assert_eq!(cluster.client(at).get("/v1/kv/default/k?r=3").unwrap().body, "v");
    }
}

#[test]
fn a_change_that_waits_for_a_member_can_be_given_up() {
    let mut cluster = running(3, "");
    cluster.kill(2);
    for words in ["ring apply --partitions 32", "namespace set default -n 2 --no-wait"] {
        until(words, PATIENCE, || try_order(&cluster, words).0 == Some(0));
        assert!(order(&cluster, "ring").contains("changing to"));
        until("it says why", PATIENCE, || {
            cluster.client(0).get("/v1/replicated").unwrap().body.contains("n3 is down")
        });
        assert!(try_order(&cluster, "ring apply --partitions 4").1.contains("under way"));
        assert_eq!(cluster.client(0).put("/v1/kv/default/k", "v").unwrap().status, 204);
        until("it is given up", PATIENCE, || {
            try_order(&cluster, "ring cancel").1.contains("given up")
        });
    }
    launch(&mut cluster, 2);
    cluster.wait_replicated();
    assert_eq!(json(&cluster, 2, "/v1/ring")["partitions"], 8);
    assert_eq!(json(&cluster, 2, "/v1/namespaces/default")["n"], 3);
}

#[test]
fn a_new_namespace_with_more_owners_than_the_ring_is_changing_until_it_has_them() {
    let mut cluster = running(3, "");
    cluster.kill(2);
    let state = |cluster: &Growing, name: &str| {
        let shown = json(cluster, 0, &format!("/v1/namespaces/{name}"));
        (shown["n"].as_u64().unwrap(), shown["is_changing"].as_bool().unwrap())
    };
    let create = "namespace create four -n 4 --no-wait";
    until(create, PATIENCE, || try_order(&cluster, create).0 == Some(0));
    assert_eq!([state(&cluster, "four"), state(&cluster, "default")], [(3, true), (3, false)]);
    // Another goal comes first, and its cancel leaves this one.
    let other = "namespace set default -n 2 --no-wait";
    until(other, PATIENCE, || try_order(&cluster, other).0 == Some(0));
    assert_eq!([state(&cluster, "four"), state(&cluster, "default")], [(3, true), (3, true)]);
    for default_is_changing in [true, false] {
        assert_eq!(state(&cluster, "default"), (3, default_is_changing));
        assert_eq!(state(&cluster, "four"), (3, true));
        until("it is given up", PATIENCE, || {
            try_order(&cluster, "ring cancel").1.contains("given up")
        });
    }
    launch(&mut cluster, 2);
    cluster.wait_replicated();
    assert_eq!(state(&cluster, "four"), (3, false));
    // The cancel does not count against later orders.
    order(&cluster, "namespace set four -n 4");
    assert_eq!(state(&cluster, "four"), (4, false));
    cluster.wait_replicated();
    order(&cluster, "namespace create five -n 5");
    assert_eq!(state(&cluster, "five"), (5, false));
}

#[test]
fn a_creation_that_waits_outlasts_the_cancel_of_another_change() {
    let mut cluster = running(4, "");
    cluster.kill(3);
    let split = "ring apply --partitions 32";
    until(split, PATIENCE, || try_order(&cluster, split).0 == Some(0));
    let address = cluster.http(0).to_string();
    let create = ["namespace", "create", "four", "-n", "4", "--address", &address];
    std::thread::scope(|scope| {
        let created = scope.spawn(|| run(&create));
        until("it is ordered", PATIENCE, || {
            cluster.client(0).get("/v1/namespaces/four").unwrap().status == 200
        });
        until("it is given up", PATIENCE, || {
            try_order(&cluster, "ring cancel").1.contains("given up")
        });
        launch(&mut cluster, 3);
        let (code, said) = created.join().unwrap();
        assert_eq!(code, Some(0), "{said}");
    });
    assert_eq!(json(&cluster, 0, "/v1/namespaces/four")["n"], 4);
}

#[test]
fn a_node_that_is_cut_off_denies_no_namespace() {
    let mut cluster = running(3, "");
    let paths = ["/v1/kv/other/k", "/v1/pubsub/watch/other", "/v1/backup"];
    let statuses = |cluster: &Growing| paths.map(|it| cluster.client(0).get(it).unwrap().status);
    assert_eq!(statuses(&cluster), [404, 404, 200]);
    (1..3).for_each(|at| cluster.kill(at));
    until("it doubts", PATIENCE, || statuses(&cluster) == [503; 3]);
}

#[test]
fn a_listing_that_spans_a_switch_misses_no_key() {
    let cluster = running(1, "");
    let mut http = cluster.client(0);
    (0..200).for_each(|key| {
        assert_eq!(http.put(&format!("/v1/kv/default/k{key}"), "").unwrap().status, 204)
    });
    let (mut listed, mut after) = (BTreeSet::new(), Some("0".to_owned()));
    let mut switches = [(3, 64), (6, 2)].into_iter().peekable();
    for page in 0.. {
        let Some(from) = after else { break };
        if let Some((_, partitions)) = switches.next_if(|(at, _)| *at == page) {
            order(&cluster, &format!("ring apply --partitions {partitions}"));
            cluster.wait_replicated();
        }
        let page = json(&cluster, 0, &format!("/v1/kv/default?limit=20&after={from}"));
        listed.extend(page["keys"].as_array().unwrap().iter().map(Value::to_string));
        after = page["after"].as_str().map(str::to_owned);
    }
    assert_eq!((listed.len(), switches.len()), (200, 0));
}

#[test]
fn a_dropped_namespace_is_empty_when_it_is_created_again_though_an_owner_was_away() {
    let mut cluster = running(3, "");
    order(&cluster, "namespace create carts --ttl 1h");
    let mut http = cluster.client(0);
    for key in ["carts/a", "carts:3/b", "default/c"] {
        assert_eq!(http.put(&format!("/v1/kv/{key}"), "v").unwrap().status, 204);
    }
    assert!(http.get("/v1/kv/carts/a").unwrap().header("peer-ring-expires").is_some());
    cluster.kill(2);
    assert_eq!(try_order(&cluster, "namespace drop carts").0, Some(64));
    assert_eq!(http.delete("/v1/namespaces/carts").unwrap().status, 202);
    assert!(http.put("/v1/kv/carts/a", "v").unwrap().body.contains("unknown_namespace"));
    assert!(try_order(&cluster, "namespace create carts").1.contains("being dropped"));
    launch(&mut cluster, 2);
    until("it is gone", PATIENCE, || http.get("/v1/namespaces/carts").unwrap().status == 404);
    order(&cluster, "namespace create carts --consistency quorum");
    for (key, status) in [("carts/a", 404), ("carts:3/b", 404), ("default/c", 200)] {
        assert_eq!(http.get(&format!("/v1/kv/{key}?r=3")).unwrap().status, status, "{key}");
    }
    assert_eq!(order(&cluster, "namespace drop carts --yes").trim(), "carts is dropped");
}

#[test]
fn a_history_that_ends_just_before_a_crash_is_trimmed_after_it() {
    let mut cluster = running(1, "namespaces: {default: {history_ms: 1h}}\n");
    let records = |cluster: &Growing| cluster.metric(0, "peer_ring_records");
    let mut http = cluster.client(0);
    (0..20).for_each(|_| assert_eq!(http.put("/v1/kv/default/k", "v").unwrap().status, 204));
    assert!(records(&cluster) > Some(20));
    assert_eq!(
        http.patch("/v1/namespaces/default", r#"{"history_ms": null}"#).unwrap().status,
        200
    );
    // The node looks for ended histories once a second.
    cluster.kill(0);
    launch(&mut cluster, 0);
    cluster.wait_replicated();
    until("only the key is left", PATIENCE, || records(&cluster) == Some(1));
}

#[test]
fn a_namespace_at_its_memory_limit_evicts_or_refuses_and_spares_the_others() {
    let cluster = running(1, "");
    order(&cluster, "namespace create pages --memory 100kB --cache");
    order(&cluster, "namespace create orders --memory 100kB");
    let (mut http, value) = (cluster.client(0), "v".repeat(1_000));
    let [pages, orders, default] = ["pages", "orders", "default"].map(|name| {
        let mut path = (0..300).map(|key| format!("/v1/kv/{name}/k{key}"));
        let taken = path.clone().filter(|it| http.put(it, &value).unwrap().status == 204).count();
        (taken, path.by_ref().filter(|it| http.get(it).unwrap().status == 200).count())
    });
    assert!(pages.0 == 300 && (20..=100).contains(&pages.1), "{pages:?}");
    assert!(orders.0 == orders.1 && (70..=100).contains(&orders.0), "{orders:?}");
    assert_eq!(default, (300, 300));
    order(&cluster, "namespace set orders --memory 200kB");
    order(&cluster, "ring apply --partitions 32");
    cluster.wait_replicated();
    let more = (300..600)
        .filter(|key| http.put(&format!("/v1/kv/orders/k{key}"), &value).unwrap().status == 204);
    let all = orders.0 + more.count();
    assert!((170..=200).contains(&all), "{all} values: a split must count each record once");
    order(&cluster, "namespace set orders --memory none");
    assert_eq!(http.put("/v1/kv/orders/more", &value).unwrap().status, 204);
}

#[test]
fn settings_that_cannot_be_are_refused_and_change_nothing() {
    let cluster = running(1, "namespaces: {feed: {consistency: causal}}\n");
    let (mut http, before) = (cluster.client(0), json(&cluster, 0, "/v1/ring")["epoch"].clone());
    for (name, body, status, why) in [
        ("default", r#"{"w": 1}"#, 400, "agreed needs a majority"),
        ("default", r#"{"n": 17}"#, 400, "17 is not 1 to 16"),
        ("default", r#"{"r": 3}"#, 400, "only 1 members"),
        ("default", r#"{"nn": 1}"#, 400, "unknown field"),
        ("default", "[]", 400, "body"),
        ("default", r#"{"n": null}"#, 400, "null"),
        ("feed", r#"{"consistency": "quorum"}"#, 400, "copy them to a new namespace"),
        ("a:1", "{}", 400, "name"),
        ("missing", "{}", 404, "no namespace"),
    ] {
        let answer = http.patch(&format!("/v1/namespaces/{name}"), body).unwrap();
        assert!(answer.status == status && answer.body.contains(why), "{body}: {answer:?}");
    }
    assert_eq!(http.put("/v1/namespaces/feed", "{}").unwrap().status, 409);
    assert_eq!(
        http.put("/v1/namespaces/feed", r#"{"consistency": "causal"}"#).unwrap().status,
        200
    );
    assert_eq!(http.delete("/v1/namespaces/default").unwrap().status, 400);
    assert!(try_order(&cluster, "ring apply --partitions 12").1.contains("powers of two"));
    assert_eq!(json(&cluster, 0, "/v1/ring")["epoch"], before);
}

#[test]
#[ignore = "it takes long; .ci/long runs it"]
fn the_largest_number_of_partitions_stops_no_node() {
    let cluster = running(2, "");
    assert_eq!(cluster.client(0).put("/v1/kv/default/k", "v").unwrap().status, 204);
    order(&cluster, "ring apply --partitions 32768");
    let serves = |at| {
        let mut http = cluster.client(at);
        let has_switched =
            http.get("/v1/ring").is_some_and(|it| it.body.contains(r#""partitions":32768"#));
        has_switched && http.get("/v1/kv/default/k").is_some_and(|it| it.body == "v")
    };
    until("both serve", 2 * PATIENCE, || serves(0) && serves(1));
}

#[test]
fn a_thousand_namespaces_are_served_by_a_node_that_never_heard_of_them() {
    let names: String = (0..1_000).map(|number| format!("space{number}: {{}}, ")).collect();
    let mut cluster = running(1, &format!("namespaces: {{{names}}}\n"));
    cluster.configure(&format!("ring: {{bootstrap_expect: 2}}\n{ON_DISK}"));
    launch(&mut cluster, 1);
    cluster.wait_replicated();
    order(&cluster, "namespace create one-more");
    let listed = || json(&cluster, 1, "/v1/namespaces")["namespaces"].as_array().unwrap().len();
    until("all are listed", PATIENCE, || listed() == 1_002);
    assert_eq!(cluster.client(1).put("/v1/kv/space999/k", "v").unwrap().status, 204);
    assert_eq!(cluster.client(0).get("/v1/kv/space999/k").unwrap().body, "v");
}
