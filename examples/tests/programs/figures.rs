//! How many requests a second each program serves on its own protocol. These print, and judge no speed:
//!
//! `cargo test --release -p peer-ring-examples --test programs figures -- --ignored --nocapture --test-threads 1`

use std::process::Command;
use std::thread::scope;
use std::time::{Duration, Instant};

use futures::future::join_all;
use peer_ring_testkit::process::Process;
use serde_json::json;

use crate::harness::Http;
use crate::{causal_kv, dnd, leaderless_kv, peer_ring_http};

const SPAN: Duration = Duration::from_secs(4);

fn show(what: &str, requests: usize, start: Instant) {
    println!("{what:50} {:7.0} /s", requests as f64 / start.elapsed().as_secs_f64());
}

/// Runs so many clients, spread over `nodes`. A client is given its number and that of its turn.
fn measure(
    what: &str,
    nodes: &[&str],
    clients: usize,
    ask: impl Fn(&mut Http, usize, usize) + Sync,
) {
    let (start, ask) = (Instant::now(), &ask);
    let run = |client: usize| {
        let mut node = Http::new(nodes[client % nodes.len()]);
        move || {
            (0..)
                .take_while(|_| start.elapsed() < SPAN)
                .map(|turn| ask(&mut node, client, turn))
                .count()
        }
    };
    let requests = scope(|threads| {
        let running: Vec<_> = (0..clients).map(|client| threads.spawn(run(client))).collect();
        running.into_iter().map(|client| client.join().unwrap()).sum()
    });
    show(what, requests, start);
}

fn addresses(nodes: &[Http]) -> Vec<&str> {
    nodes.iter().map(|node| node.address.as_str()).collect()
}

#[test]
#[ignore = "it measures"]
fn figures_of_peer_ring_http() {
    let nodes = peer_ring_http::Nodes::found(3, "");
    let nodes = &addresses(&nodes.http[..3]);
    for (what, path) in [
        ("SET, one replica", "/kv"),
        ("SET, two of three", "/kv?replicationFactor=3&quorumCount=2"),
    ] {
        measure(what, nodes, 48, |node, client, turn| {
            let body = json!({ "key": format!("{client}-{}", turn % 200), "value": turn });
            assert_eq!(node.ask("POST", path, body).status, 201);
        });
    }
    measure("GET", nodes, 48, |node, client, turn| {
        assert_eq!(node.get(&format!("/kv/{client}-{}", turn % 200)).status, 200)
    });
}

#[test]
#[ignore = "it measures"]
fn figures_of_causal_kv() {
    let nodes = causal_kv::Nodes::found(6, 2, 6);
    let (mut all, mut client) =
        ((0..6).map(|at| nodes.http(at)).collect::<Vec<_>>(), causal_kv::Client::default());
    let start = Instant::now();
    (0..3_000).for_each(|it| {
        assert_eq!(client.ask(&mut all[it % 6], "PUT", &format!("key{it}"), Some(it.into())).0, 201)
    });
    show("chained PUT, one client, six nodes", 3_000, start);
    let owns_it = all[0].get("/kvs/key0").json()["shard-id"] == "s0";
    for (what, at) in
        [("GET at an owner", usize::from(!owns_it)), ("GET, forwarded", usize::from(owns_it))]
    {
        measure(what, &addresses(&all[at..=at]), 16, |node, _, _| {
            assert_eq!(node.get("/kvs/key0").status, 200)
        });
    }
}

/// A thread for each connection would cost more than the node does.
#[test]
#[ignore = "it measures"]
fn figures_of_dnd() {
    let (_running, mut nodes) = dnd::cluster(2, &[]);
    nodes[0].ask("POST", "/kv/k", 1);
    let script = tempfile::NamedTempFile::new().unwrap();
    for (method, path, body) in [("GET", "health", ""), ("GET", "kv/k", ""), ("POST", "kv/k", "1")]
    {
        std::fs::write(&script, format!("wrk.method = '{method}'; wrk.body = '{body}'")).unwrap();
        let mut wrk = Command::new("wrk");
        wrk.args(["-t1", "-c64", "-d4s", "-s"])
            .arg(script.path())
            .arg(format!("http://{}/{path}", nodes[0].address));
        let said = String::from_utf8(wrk.output().expect("wrk is installed").stdout).unwrap();
        assert!(!said.contains("Non-2xx"), "{said}");
        println!(
            "{method} /{path}: {}",
            said.lines().find(|line| line.starts_with("Requests/sec")).unwrap()
        );
    }
}

#[test]
#[ignore = "it measures"]
fn figures_of_caspaxos_http() {
    for (what, folder) in
        [("without fsync", None), ("with fsync", Some(tempfile::tempdir().unwrap()))]
    {
        let start = |number: u16| {
            let mut command = Command::new(env!("CARGO_BIN_EXE_caspaxos_http"));
            command
                .arg(number.to_string())
                .args(folder.as_ref().map(|it| it.path().join(number.to_string())));
            Process::start(&mut command)
        };
        let (_running, nodes) =
            ([1, 2, 3].map(start), ["127.0.0.1:7901", "127.0.0.1:7902", "127.0.0.1:7903"]);
        nodes.iter().for_each(|node| Http::new(*node).until_replicated(3));
        measure(
            &format!("read, then compare-and-set, {what}"),
            &nodes,
            48,
            |node, client, turn| {
                let mut change = |name, params| {
                    node.ask(
                        "POST",
                        "/change",
                        json!({ "name": name, "key": client.to_string(), "params": params }),
                    )
                };
                let version =
                    change("read", json!(null)).json()["value"]["ver"].as_u64().unwrap_or(0);
                assert_eq!(change("cas", json!({ "ver": version, "val": turn })).status, 200);
            },
        );
    }
}

#[tokio::test]
#[ignore = "it measures"]
async fn figures_of_leaderless_kv() {
    let nodes = leaderless_kv::Nodes::homogeneous(5);
    let channels: Vec<_> = (0..5).map(|at| nodes.channel(at)).collect();
    for (what, bytes, clients) in [
        ("SET of 1 KB", 1_000, 16),
        ("GET of 1 KB", 0, 16),
        ("SET of 10 KB", 10_000, 16),
        ("SET of 10 KB", 10_000, 256),
    ] {
        let (start, value) = (Instant::now(), "x".repeat(bytes));
        let run = async |client: usize| {
            let (channel, mut turns) = (&channels[client % 5], 0);
            while start.elapsed() < SPAN {
                match bytes {
                    0 => drop(
                        leaderless_kv::get(channel, &format!("{client}-{}", turns % 100))
                            .await
                            .unwrap(),
                    ),
                    _ => leaderless_kv::set(channel, &format!("{client}-{turns}"), &value)
                        .await
                        .unwrap(),
                }
                turns += 1;
            }
            turns
        };
        show(
            &format!("{what}, five nodes, {clients} clients"),
            join_all((0..clients).map(run)).await.iter().sum(),
            start,
        );
    }
}
