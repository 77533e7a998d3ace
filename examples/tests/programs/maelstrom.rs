//! `maelstrom`, on a network that reorders messages and cuts a node off, as Maelstrom's does.

use std::collections::{BTreeSet, HashMap};
use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Mutex};
use std::thread::{scope, sleep, spawn};
use std::time::Duration;

use peer_ring_sim::check::linearizable::{self, Action, History, Limit, Operation, Verdict};
use peer_ring_testkit::process::Process;
use peer_ring_testkit::{PATIENCE, until};
use serde_json::{Value, json};

const NODES: [&str; 3] = ["n0", "n1", "n2"];

#[derive(Default)]
struct Network {
    inputs: Mutex<HashMap<String, Sender<String>>>,
    waiting: Mutex<HashMap<u64, Sender<Value>>>,
    cut_off: Mutex<Option<&'static str>>,
    clock: AtomicU64,
}

impl Network {
    fn start(workload: &str) -> (Arc<Self>, [Process; 3]) {
        let network = Arc::<Self>::default();
        let running = NODES.map(|name| {
            let mut command = Command::new(env!("CARGO_BIN_EXE_maelstrom"));
            command.arg(workload).stdin(Stdio::piped()).stdout(Stdio::piped());
            let mut node = command.stderr(Stdio::piped()).spawn().unwrap();
            let (mut input, output) = (node.stdin.take().unwrap(), node.stdout.take().unwrap());
            let ((sender, lines), routing) = (channel(), Arc::clone(&network));
            network.inputs.lock().unwrap().insert(name.to_owned(), sender);
            // Lines that wait together are delivered in reverse.
            spawn(move || {
                while let Ok(first) = lines.recv() {
                    let batch: Vec<_> = [first].into_iter().chain(lines.try_iter()).collect();
                    batch.iter().rev().try_for_each(|line| writeln!(input, "{line}")).ok();
                }
            });
            spawn(move || {
                BufReader::new(output)
                    .lines()
                    .map_while(Result::ok)
                    .for_each(|line| routing.route(line))
            });
            Process::of(node)
        });
        scope(|threads| {
            for name in NODES {
                let (network, init) =
                    (&network, json!({ "type": "init", "node_id": name, "node_ids": NODES }));
                threads.spawn(move || assert_eq!(network.ask(name, init)["type"], "init_ok"));
            }
        });
        (network, running)
    }

    fn route(&self, line: String) {
        let message: Value = serde_json::from_str(&line).unwrap();
        let (from, to) = (message["src"].as_str().unwrap(), message["dest"].as_str().unwrap());
        if to == "c1" {
            let id = message["body"]["in_reply_to"].as_u64().unwrap();
            self.waiting
                .lock()
                .unwrap()
                .remove(&id)
                .unwrap()
                .send(message["body"].clone())
                .unwrap();
        } else if !self.cut_off.lock().unwrap().is_some_and(|node| node == from || node == to) {
            self.inputs.lock().unwrap()[to].send(line.clone()).unwrap();
        }
    }

    fn now(&self) -> u64 {
        self.clock.fetch_add(1, SeqCst)
    }

    fn ask(&self, node: &str, mut body: Value) -> Value {
        let (id, (sender, reply)) = (self.now(), channel());
        body["msg_id"] = id.into();
        self.waiting.lock().unwrap().insert(id, sender);
        let line = json!({ "src": "c1", "dest": node, "body": body }).to_string();
        self.inputs.lock().unwrap()[node].send(line).unwrap();
        reply.recv_timeout(Duration::from_secs(30)).unwrap()
    }

    /// Runs a client at each node, while one node is cut off for a while. Returns what they return.
    fn under_a_cut<T: Send>(&self, client: impl Fn(u32, &str, u64) -> T + Sync) -> Vec<T> {
        let (client, phase) = (&client, &AtomicU64::new(0));
        scope(|threads| {
            let run = |(at, node): (u32, &'static str)| {
                let turn = move |_| {
                    sleep(Duration::from_millis(25));
                    client(at, node, self.now())
                };
                threads.spawn(move || {
                    (0..).take_while(|_| phase.load(SeqCst) < 3).map(turn).collect::<Vec<_>>()
                })
            };
            let clients: Vec<_> = (0..).zip(NODES).map(run).collect();
            for (cut_off, seconds) in [(None, 1), (Some("n0"), 3), (None, 3)] {
                *self.cut_off.lock().unwrap() = cut_off;
                sleep(Duration::from_secs(seconds));
                phase.fetch_add(1, SeqCst);
            }
            clients.into_iter().flat_map(|client| client.join().unwrap()).collect()
        })
    }
}

#[test]
fn echoes_come_back_and_ids_are_unique() {
    let (network, _running) = Network::start("unique-ids");
    assert_eq!(network.ask("n0", json!({"type": "echo", "echo": [1]}))["echo"], json!([1]));
    let ids = NODES
        .iter()
        .cycle()
        .take(30)
        .map(|node| network.ask(node, json!({"type": "generate"}))["id"].to_string());
    assert_eq!(ids.collect::<BTreeSet<_>>().len(), 30);
    assert_eq!(network.ask("n0", json!({"type": "cas"}))["code"], 10);
}

/// Each node takes each `add` of `field`, and in the end `holds` for every node's read.
fn converges(workload: &str, (add, field): (&str, &str), holds: impl Fn(&Value, &[i64]) -> bool) {
    let (network, _running) = Network::start(workload);
    let added = network.under_a_cut(|_, node, number| {
        let number = number as i64 - 100;
        assert_eq!(
            network.ask(node, json!({ "type": add, field: number }))["type"],
            format!("{add}_ok")
        );
        number
    });
    NODES.iter().for_each(|node| {
        until(workload, PATIENCE, || holds(&network.ask(node, json!({"type": "read"})), &added))
    });
}

fn has_just(list: &Value, added: &[i64]) -> bool {
    list.as_array().is_some_and(|list| {
        list.len() == added.len() && added.iter().all(|it| list.contains(&json!(it)))
    })
}

#[test]
#[ignore = "it takes long"]
fn broadcasts_sets_and_counters_lose_nothing_on_either_side_of_a_cut() {
    converges("broadcast", ("broadcast", "message"), |read, added| {
        has_just(&read["messages"], added)
    });
    converges("g-set", ("add", "element"), |read, added| has_just(&read["value"], added));
    converges("pn-counter", ("add", "delta"), |read, added| {
        read["value"] == added.iter().sum::<i64>()
    });
}

#[test]
fn registers_are_linearizable_under_a_cut() {
    let (network, _running) = Network::start("lin-kv");
    let seen = AtomicU64::new(0);
    let operations = network.under_a_cut(|process, node, invoked| {
        let from = seen.load(SeqCst);
        let kind = ["read", "read", "write", "cas", "cas"][invoked as usize % 5];
        let reply = network.ask(
            node,
            json!({ "type": kind, "key": 1, "value": invoked, "from": from, "to": invoked }),
        );
        reply["value"].as_u64().inspect(|value| seen.store(*value, SeqCst));
        let action = match (kind, reply["code"].as_u64()) {
            ("read", None | Some(20)) => Action::Read { value: reply["value"].as_u64() },
            ("write", None | Some(0)) => Action::Write { value: invoked },
            ("cas", None | Some(0)) => Action::Swap { from: Some(from), to: Some(invoked) },
            _ => return None,
        };
        Some(Operation {
            process,
            invoked,
            returned: (reply["code"] != 0).then(|| network.now()),
            action,
        })
    });
    let mut history = History::new();
    operations.iter().flatten().for_each(|operation| history.record("1", *operation));
    assert!(operations.iter().flatten().count() > 30);
    assert!(matches!(linearizable::check(&history, Limit::default()), Verdict::Linearizable));
    until("the node is back", PATIENCE, || {
        network.ask("n0", json!({"type": "read", "key": 2}))["code"] == 20
    });
}

#[test]
#[ignore = "it takes long"]
fn transactions_see_prefixes_of_one_order_on_all_keys() {
    let (network, _running) = Network::start("txn-list-append");
    let transact = |node: &str, number: u64| {
        let steps =
            json!([["append", 1, number], ["append", 2, number], ["r", 1, null], ["r", 2, null]]);
        let done = network.ask(node, json!({ "type": "txn", "txn": steps }))["txn"].take();
        assert_eq!(done[2][2], done[3][2]);
        done[2][2].as_array().inspect(|list| assert_eq!(list.last(), Some(&json!(number)))).cloned()
    };
    let (lists, mut last) = (network.under_a_cut(|_, node, number| transact(node, number)), None);
    until("the last one", PATIENCE, || {
        last = transact("n0", network.now());
        last.is_some()
    });
    assert!(lists.iter().flatten().count() > 30);
    assert!(lists.iter().flatten().all(|list| last.as_ref().unwrap().starts_with(list)));
}
