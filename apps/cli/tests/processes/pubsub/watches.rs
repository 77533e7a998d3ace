//! Watches over HTTP.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::{Duration, Instant};

use peer_ring_testkit::{PATIENCE, until};
use serde_json::json;

use super::{Events, HISTORY, one, one_with, order};
use crate::harness::growing::Growing;
use crate::sidecar::{redis, sidecar, three};

/// Writes a key, and returns the version.
fn put(cluster: &Growing, key: &str, value: &str) -> String {
    let answer = cluster.client(0).put(&format!("/v1/kv/default/{key}"), value).unwrap();
    answer.header("peer-ring-version").unwrap().to_owned()
}

fn watch(cluster: &Growing, query: &str) -> Events {
    Events::get(cluster.http(0), &format!("watch/default?{query}"), "")
}

#[test]
fn a_watch_misses_nothing_while_its_node_dies_one_joins_and_the_partitions_change() {
    let mut cluster = three(HISTORY);
    let mut events = watch(&cluster, "prefix=k");
    assert_eq!(events.next().unwrap().0, "progress");
    let (is_over, mut writer) = (AtomicBool::new(false), cluster.redis(1));
    let written = AtomicU32::new(0);
    let write_more = |more: u32| {
        let wanted = written.load(Ordering::Relaxed) + more;
        until("more is written", PATIENCE, || written.load(Ordering::Relaxed) >= wanted);
    };
    let acknowledged: BTreeSet<_> = std::thread::scope(|scope| {
        let writing = scope.spawn(|| {
            let numbers = (0..).take_while(|_| !is_over.load(Ordering::Relaxed));
            let set = |at: &u32| {
                std::thread::sleep(Duration::from_millis(5));
                writer.ask(&format!("SET k{} {at}", at % 50)) == "+OK"
            };
            numbers.filter(set).inspect(|_| _ = written.fetch_add(1, Ordering::Relaxed)).collect()
        });
        let changed = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            write_more(50);
            cluster.launch(3);
            cluster.wait_replicated();
            for count in [32, 8] {
                let (code, said) = order(&cluster, &format!("ring apply --partitions {count}"));
                assert_eq!(code, Some(0), "{said}");
                cluster.wait_replicated();
            }
            cluster.kill(0);
            write_more(50);
        }));
        is_over.store(true, Ordering::Relaxed);
        changed.unwrap();
        writing.join().unwrap()
    });
    let number =
        |update: serde_json::Value| update["value"].as_str().unwrap().parse::<u32>().unwrap();
    let first: Vec<_> = std::iter::from_fn(|| events.update()).map(number).collect();
    let mut missing: BTreeSet<_> = &acknowledged - &first.iter().copied().collect();
    assert!(first.len() > 50 && !missing.is_empty(), "{} and {}", first.len(), missing.len());
    assert!(
        (0..50).all(|key| first.iter().filter(|it| *it % 50 == key).is_sorted_by(|a, b| a < b))
    );
    let mut events = Events::get(
        cluster.http(3),
        "watch/default?prefix=k",
        &format!("last-event-id: {}", events.id),
    );
    let began = Instant::now();
    while !missing.is_empty() {
        let (kind, update) = events.next().unwrap();
        assert!(began.elapsed() < PATIENCE, "{missing:?}");
        if kind == "update" {
            missing.remove(&number(update));
        }
    }
}

#[test]
fn an_update_comes_long_before_the_next_sweep_also_through_a_sidecar() {
    let cluster = three(HISTORY);
    assert!(!cluster.said(0).contains("is ignored"), "{}", cluster.said(0));
    let (_process, client, _) = sidecar(&cluster, "");
    let (prefix, key) = ("prefix=k%2A", "key=k*1&values=false");
    let queries = [(client.address(), prefix), (cluster.http(2), prefix), (cluster.http(2), key)];
    let [mut all, mut beside, mut single] =
        queries.map(|(at, query)| Events::get(at, &format!("watch/default?{query}"), ""));
    let began = Instant::now();
    for round in 0..8 {
        put(&cluster, "k1", "other");
        let version = put(&cluster, "k*1", &round.to_string());
        let (update, short) = (all.update().unwrap(), single.update().unwrap());
        assert_eq!(
            (&update["value"], &update["version"]),
            (&json!(round.to_string()), &json!(version))
        );
        assert_eq!(beside.update().as_ref(), Some(&update));
        assert_eq!((&short["value_bytes"], &short["value"]), (&json!(1), &json!(null)));
    }
    assert!(began.elapsed() < Duration::from_secs(20), "eight sweeps take longer");
}

#[test]
fn a_watch_begins_after_a_version_or_says_that_it_cannot() {
    let cluster = one("");
    let (stays, goes) = (put(&cluster, "stays", "0"), put(&cluster, "goes", "0"));
    let second = put(&cluster, "goes", "1");
    assert_eq!(watch(&cluster, "key=stays").status, 409);
    assert_eq!(order(&cluster, "namespace set default --history 1h").0, Some(0));
    let logged = put(&cluster, "goes", "2");
    assert_eq!(order(&cluster, "namespace create default --history 1h").0, Some(0), "it goes on");
    redis(cluster.resp(0).port(), "DEL goes\r\nSELECT 1\r\nSET goes other");
    let mut unchanged = watch(&cluster, &format!("key=stays&after={stays}"));
    put(&cluster, "stays", "1");
    assert_eq!(unchanged.update().unwrap()["value"], "1");
    let mut changed = watch(&cluster, &format!("key=goes&after={second}"));
    assert_eq!(changed.update().unwrap()["events"], json!(["set"]));
    for mut events in [
        watch(&cluster, &format!("key=goes&after={}", changed.id)),
        watch(&cluster, &format!("key=goes&after={logged}")),
        watch(&cluster, &format!("prefix=g&after={logged}")),
    ] {
        let update = events.update().unwrap();
        assert_eq!((&update["events"], &update["exists"]), (&json!(["del"]), &json!(false)));
    }
    let mut other =
        Events::get(cluster.http(0), &format!("watch/default:1?prefix&after={}", changed.id), "");
    assert_eq!(other.update().unwrap()["value"], "other");
    for (query, status) in [
        (format!("key=goes&after={goes}"), 410),
        (format!("prefix=&after={second}"), 410),
        ("key=a&after=0000000000000001.1".to_owned(), 410),
        ("key=a&after=7000000000000001.9".to_owned(), 400),
        ("key=a&after=yesterday".to_owned(), 400),
        ("key=a&prefix=b".to_owned(), 400),
        (String::new(), 400),
    ] {
        assert_eq!(watch(&cluster, &query).status, status, "{query}");
    }

    let (code, said) = order(&cluster, "namespace set default --consistency quorum");
    assert!(code != Some(0) && said.contains("history"), "{said}");
    assert_eq!(order(&cluster, "namespace set default --history none").0, Some(0));
    assert_eq!(
        changed.update().map(|_| changed.update().unwrap()["error"]["code"].clone()).unwrap(),
        "no_history"
    );
    assert_eq!(order(&cluster, "namespace set default --history 1h").0, Some(0));
    assert_eq!(
        watch(&cluster, &format!("key=stays&after={}", unchanged.id)).status,
        410,
        "it had a gap"
    );
}

#[test]
fn a_history_passes_and_leaves_no_record() {
    let cluster = one(
        "namespaces: {default: {history_ms: 1s}}\ntransfers: {tombstone_grace_ms: 200, exchange_every_ms: 200}\n",
    );
    let mut events = watch(&cluster, "prefix");
    redis(cluster.resp(0).port(), "SET stays 1\r\nSET goes 1 PX 100");
    let updates: BTreeSet<_> =
        (0..3).map(|_| events.update().unwrap()["events"].to_string()).collect();
    assert_eq!(
        updates,
        [r#"["expired"]"#, r#"["new","set","expire"]"#, r#"["new","set"]"#]
            .map(str::to_owned)
            .into()
    );
    assert_eq!(redis(cluster.resp(0).port(), "KEYS *\r\nDBSIZE"), "*1 $5 stays :1 +OK ");
    until("the cursor is too old", PATIENCE, || {
        watch(&cluster, &format!("prefix&after={}", events.id)).status == 410
    });
    until("only the value is left", PATIENCE, || cluster.metric(0, "peer_ring_records") == Some(1));
}

#[test]
fn a_history_that_is_changed_turned_off_or_dropped_frees_its_records() {
    let names = "{default: {history_ms: 1h}, off: {history_ms: 1h}, dropped: {history_ms: 1h}, kept: {history_ms: 1h}}";
    let cluster = one(&format!(
        "namespaces: {names}\ntransfers: {{tombstone_grace_ms: 200, exchange_every_ms: 200}}\n"
    ));
    redis(cluster.resp(0).port(), &["SET k v EX 9000"; 1_500].join("\r\n"));
    for name in ["off", "dropped", "kept"] {
        cluster.client(0).put(&format!("/v1/kv/{name}/k?ttl=1d"), "v");
    }
    for line in ["set default --history 2h", "set off --history none", "drop dropped --yes"] {
        assert_eq!(order(&cluster, &format!("namespace {line}")).0, Some(0));
    }
    until("three values, two timers and an update are left", PATIENCE, || {
        cluster.metric(0, "peer_ring_records") == Some(6)
    });
}

#[test]
fn a_full_node_still_deletes_and_a_large_value_is_left_out() {
    let cluster = one_with(
        &format!("{HISTORY}data: {{memory_bytes_max: 4MiB}}\n"),
        &[("PEER_RING_NODE_THREADS", "1")],
    );
    let (mut events, mut client) = (watch(&cluster, "key=large"), cluster.redis(0));
    assert_eq!(client.ask("SETRANGE large 1100000 x"), ":1100001");
    assert_eq!(events.update().unwrap()["value_bytes"], 1_100_001);
    assert!((0..200).any(|at| client.ask(&format!("SETRANGE k{at} 50000 x")).starts_with('-')));
    assert_eq!([client.ask("DEL k0"), client.ask("DEL large")], [":1"; 2]);
    assert_eq!(events.update().unwrap()["events"], json!(["del"]));
}

#[test]
fn a_history_needs_the_newest_wire_on_every_member() {
    let cluster = one_with(HISTORY, &[("PEER_RING_LINKS_WIRE_MAX", "5")]);
    assert_eq!(watch(&cluster, "prefix").status, 409);
    let (code, said) = order(&cluster, "namespace set default --history 1h");
    assert!(code != Some(0) && said.contains("version 6"), "{said}");
}

#[test]
fn values_that_are_older_than_the_history_expire_with_an_update() {
    let cluster = one("");
    let mut redis = cluster.redis(0);
    let fill =
        "EVAL \"for at = 1, 1500 do redis.call('SET', '{t}' .. at, 'v', 'EX', 12) end\" 1 {t}";
    let others = Vec::from_iter((0..20).map(|it| format!("SET k{it} v EX 12"))).join("\r\n");
    redis.send(&format!("SET lasting v\r\n{others}\r\nSELECT 3\r\n{fill}")).take(23);
    assert_eq!(order(&cluster, "namespace set default --history 1h").0, Some(0));
    for (mut events, count) in [("default", 20), ("default:3", 1_500)].map(|(name, count)| {
        (Events::get(cluster.http(0), &format!("watch/{name}?prefix="), ""), count)
    }) {
        let (mut expired, began) = (BTreeSet::new(), Instant::now());
        while expired.len() < count {
            assert!(began.elapsed() < PATIENCE, "{} of {count} have expired", expired.len());
            let (_, data) = events.next().unwrap();
            expired.extend((data["events"][0] == "expired").then(|| data["key"].to_string()));
        }
    }
}
