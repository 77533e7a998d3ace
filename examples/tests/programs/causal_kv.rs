//! `causal_kv`.

use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{scope, sleep};
use std::time::Duration;

use peer_ring_testkit::http::Answer;
use peer_ring_testkit::ports::ips;
use peer_ring_testkit::process::Process;
use peer_ring_testkit::{PATIENCE, until};
use serde_json::{Value, json};

use crate::harness::Http;
use crate::namespaces::Subnet;

const PROGRAM: &str = env!("CARGO_BIN_EXE_causal_kv");
const BEHIND: &str = "Causal dependencies not satisfied; try again later";

pub struct Nodes {
    pub addresses: Vec<String>,
    running: Vec<Option<Process>>,
}

impl Nodes {
    /// The first `founders` of so many nodes run.
    pub fn found(founders: usize, shards: usize, nodes: usize) -> Self {
        Self::found_at(ips(nodes), (founders, shards), |_| Command::new(PROGRAM))
    }

    fn found_at(
        ips: Vec<String>,
        (founders, shards): (usize, usize),
        host: impl Fn(usize) -> Command,
    ) -> Self {
        let addresses: Vec<_> = ips.iter().map(|ip| format!("{ip}:8090")).collect();
        let mut nodes = Self { running: addresses.iter().map(|_| None).collect(), addresses };
        (0..founders).for_each(|at| nodes.start(at, host(at), founders, Some(shards)));
        (0..founders).for_each(|at| nodes.http(at).until_replicated(founders));
        nodes
    }

    fn start(&mut self, at: usize, mut command: Command, view: usize, shards: Option<usize>) {
        command
            .env("SOCKET_ADDRESS", &self.addresses[at])
            .env("VIEW", self.addresses[..view].join(","));
        command.envs(shards.map(|count| ("SHARD_COUNT", count.to_string())));
        self.running[at] = Some(Process::start(&mut command));
    }

    pub fn http(&self, at: usize) -> Http {
        Http::new(&self.addresses[at])
    }

    fn field(&self, at: usize, path: &str, name: &str) -> Value {
        self.http(at).get(path).json()[name].take()
    }

    fn view(&self, at: usize) -> Value {
        self.field(at, "/view", "view")
    }

    fn members(&self, at: usize, shard: usize) -> Vec<Value> {
        self.field(at, &format!("/shard/members/s{shard}"), "shard-members")
            .as_array()
            .unwrap()
            .clone()
    }

    fn key_count(&self, at: usize, shard: usize) -> u64 {
        self.field(at, &format!("/shard/key-count/s{shard}"), "shard-key-count").as_u64().unwrap()
    }

    fn reshard(&self, at: usize, count: usize) -> Answer {
        self.http(at).ask("PUT", "/shard/reshard", json!({ "shard-count": count }))
    }

    fn add_member(&self, at: usize, shard: &str, address: &str) -> Answer {
        self.http(at).ask(
            "PUT",
            &format!("/shard/add-member/{shard}"),
            json!({ "socket-address": address }),
        )
    }
}

/// A client that carries its metadata from node to node.
#[derive(Clone, Default)]
pub struct Client(pub Value);

impl Client {
    pub fn ask(
        &mut self,
        node: &mut Http,
        method: &str,
        key: &str,
        value: Option<Value>,
    ) -> (u16, Value) {
        let mut body = json!({ "causal-metadata": self.0 });
        value.into_iter().for_each(|value| body["value"] = value);
        let answer = node.ask(method, &format!("/kvs/{key}"), body);
        let mut body = answer.json();
        if let Some(fields) = body.as_object_mut().filter(|it| it.contains_key("result")) {
            self.0 = fields.remove("causal-metadata").unwrap();
            assert!(fields.remove("shard-id").unwrap().is_string());
        }
        (answer.status, body)
    }

    /// Writes `key{number}` at each node in turn, and tries again after a 503.
    fn write(&mut self, nodes: &mut [Http], numbers: impl Iterator<Item = usize>) {
        for number in numbers {
            let node = &mut nodes[number % nodes.len()];
            until("a write", PATIENCE, || {
                self.ask(node, "PUT", &format!("key{number}"), Some(number.into())).0 / 100 == 2
            });
        }
    }

    fn check(&mut self, nodes: &mut [Http], numbers: impl Iterator<Item = usize>) {
        for number in numbers {
            let (node, mut answer) = (&mut nodes[(number + 1) % nodes.len()], Default::default());
            until("a read", PATIENCE, || {
                answer = self.ask(node, "GET", &format!("key{number}"), None);
                answer.0 != 503
            });
            assert_eq!(answer, found(number), "at {}", node.address);
        }
    }
}

fn found(value: impl Into<Value>) -> (u16, Value) {
    (200, json!({ "result": "found", "value": value.into() }))
}

fn result(status: u16, text: &str) -> (u16, Value) {
    (status, json!({ "result": text }))
}

fn error(status: u16, text: &str) -> (u16, Value) {
    (status, json!({ "error": text }))
}

fn of(answer: Answer) -> (u16, Value) {
    (answer.status, answer.json())
}

#[test]
fn every_verb_answers_alike_at_owners_and_elsewhere() {
    let (nodes, mut client) = (Nodes::found(4, 2, 4), Client::default());
    for node in &mut (0..4).map(|at| nodes.http(at)).collect::<Vec<_>>() {
        let mut ask = |method, value: Option<Value>| client.ask(node, method, "key", value);
        assert_eq!(
            [ask("GET", None), ask("DELETE", None)],
            [0, 0].map(|_| error(404, "Key does not exist"))
        );
        assert_eq!(ask("PUT", None), error(400, "PUT request does not specify a value"));
        assert_eq!(ask("PUT", Some(json!(null))), result(201, "created"));
        assert_eq!(ask("PUT", Some(json!({"a": [1]}))), result(200, "updated"));
        assert_eq!(ask("GET", None), found(json!({"a": [1]})));
        assert_eq!(ask("DELETE", None), result(200, "deleted"));
    }
    let mut put =
        |length| client.ask(&mut nodes.http(0), "PUT", &"k".repeat(length), Some(1.into()));
    assert_eq!([put(50), put(51)], [result(201, "created"), error(400, "Key is too long")]);

    assert_eq!(nodes.field(3, "/shard/ids", "shard-ids"), json!(["s0", "s1"]));
    assert_eq!(nodes.field(3, "/shard/node-shard-id", "node-shard-id"), "s1");
    assert_eq!(nodes.members(0, 1), [1, 3].map(|at| json!(nodes.addresses[at])));
    assert_eq!(nodes.key_count(0, 0) + nodes.key_count(0, 1), 1);
    let statuses =
        ["members", "key-count"].map(|it| nodes.http(0).get(&format!("/shard/{it}/s2")).status);
    assert_eq!(statuses, [404, 404]);
    let too_many = "Not enough nodes to provide fault tolerance with requested shard count";
    assert_eq!(of(nodes.reshard(0, 3)), error(400, too_many));

    let view = |method| {
        of(nodes.http(0).ask(method, "/view", json!({ "socket-address": nodes.addresses[2] })))
    };
    assert_eq!(
        [view("PUT"), view("DELETE")],
        [result(200, "already present"), result(200, "deleted")]
    );
    assert_eq!([0, 1, 3].map(|at| nodes.view(at).as_array().unwrap().len()), [3; 3]);
    assert_eq!(
        [view("DELETE"), view("PUT")],
        [error(404, "View has no such replica"), result(201, "added")]
    );
    assert!((0..4).all(|at| nodes.view(at) == json!(nodes.addresses)));
}

#[test]
fn nodes_that_all_lack_a_count_are_one_shard() {
    let (mut nodes, mut client) = (Nodes::found(0, 0, 4), Client::default());
    (0..4).for_each(|at| nodes.start(at, Command::new(PROGRAM), 4, None));
    (0..4).for_each(|at| nodes.http(at).until_replicated(4));
    client.write(&mut [nodes.http(0), nodes.http(1)], 0..10);
    assert_eq!(nodes.add_member(0, "s0", &nodes.addresses[3]).status, 200);
    assert_eq!((nodes.members(0, 0).len(), nodes.key_count(1, 0)), (4, 10));
    assert_eq!(of(nodes.reshard(0, 2)), result(200, "resharded"));
    client.check(&mut [nodes.http(2), nodes.http(3)], 0..10);
}

#[test]
#[ignore = "it takes long"]
fn the_others_finish_a_resharding_whose_node_stays_dead() {
    let (mut nodes, mut client) = (Nodes::found(7, 2, 7), Client::default());
    client.write(&mut [nodes.http(0)], 0..200);
    // No move ends while a member is stopped.
    nodes.running[6].as_ref().unwrap().signal("STOP");
    let mut first = nodes.http(0);
    let order =
        std::thread::spawn(move || first.ask("PUT", "/shard/reshard", json!({ "shard-count": 3 })));
    until("it is decided", PATIENCE, || {
        nodes.field(1, "/shard/ids", "shard-ids").as_array().unwrap().len() == 3
    });
    nodes.running[0] = None;
    nodes.running[6].as_ref().unwrap().signal("CONT");
    order.join().unwrap();
    (1..7).for_each(|at| nodes.http(at).until_replicated(6));
    assert_eq!([0, 1, 2].map(|shard| nodes.members(1, shard).len()), [2; 3]);
    client.check(&mut [nodes.http(1), nodes.http(6)], 0..200);
}

#[test]
fn no_metadata_or_body_stops_a_node() {
    let nodes = Nodes::found(1, 1, 1);
    let node = &mut nodes.http(0);
    assert_eq!(node.ask("PUT", "/kvs/k", r#"{"value": 1}"#).status, 201);
    assert_eq!(node.get("/kvs/k").status, 200);
    let mut read = |metadata| Client(metadata).ask(node, "GET", "k", None).0;
    assert_eq!([json!(null), json!(0), json!(""), json!({})].map(&mut read), [200; 4]);
    assert_eq!([json!([1, 2]), json!(7), json!("AQAA"), json!({"a": 1})].map(&mut read), [400; 4]);
    let odd = [
        "null",
        "[]",
        "-1",
        "1e99",
        "0",
        "\"\"",
        "\":\"",
        "\"x:99999\"",
        "{}",
        "18446744073709551615",
    ];
    let fields = ["value", "causal-metadata", "socket-address", "shard-count"];
    let bodies = fields.iter().flat_map(|name| odd.map(|it| format!("{{\"{name}\": {it}}}")));
    for body in bodies.chain(odd.map(String::from)).chain(["".into(), "{".into(), "[".repeat(999)])
    {
        for path in [
            "/kvs/k",
            "/kvs/%ff",
            "/view",
            "/shard/reshard",
            "/shard/add-member/s0",
            "/shard/members/-1",
        ] {
            for method in ["GET", "PUT", "DELETE"] {
                assert!(
                    (200..500).contains(&node.ask(method, path, &body).status),
                    "{method} {path} {body}"
                );
                *node = nodes.http(0);
            }
        }
    }
}

#[test]
fn a_dead_node_leaves_every_view_and_comes_back_with_its_keys() {
    let (mut nodes, mut client) = (Nodes::found(4, 2, 4), Client::default());
    client.write(&mut [nodes.http(0)], 0..20);
    nodes.running[3] = None;
    (0..3).for_each(|at| {
        until("it is gone", PATIENCE, || nodes.view(at) == json!(nodes.addresses[..3]))
    });
    assert_eq!(nodes.members(0, 1), [json!(nodes.addresses[1])]);
    // The last node of a shard of two serves sessions of up to 16 keys.
    for keys in [20..30, 30..40] {
        Client::default().write(&mut [nodes.http(0), nodes.http(1)], keys);
    }
    nodes.start(3, Command::new(PROGRAM), 4, Some(2));
    (0..4).for_each(|at| nodes.http(at).until_replicated(4));
    assert!((0..4).all(|at| nodes.view(at) == json!(nodes.addresses)));
    assert_eq!(nodes.http(3).metric("records"), nodes.key_count(0, 1));
    client.check(&mut [nodes.http(3)], 0..40);
}

#[test]
fn a_resharding_goes_on_without_a_node_that_dies_as_it_begins() {
    let mut nodes = Nodes::found(6, 2, 6);
    Client::default().write(&mut [nodes.http(0)], 0..30);
    nodes.running[5] = None;
    let answer = nodes.http(0).ask("PUT", "/shard/reshard", json!({ "shard-count": 1 }));
    assert_eq!((answer.status, answer.json()), result(200, "resharded"));
    assert_eq!((nodes.members(1, 0).len(), nodes.key_count(1, 0)), (5, 30));
    assert!(nodes.http(0).ask("PUT", "/kvs/%ff", "{}").json()["error"].is_string());
}

#[test]
fn concurrent_writes_end_as_one_value() {
    let nodes = Nodes::found(3, 1, 3);
    scope(|threads| {
        for at in 0..3 {
            let mut node = nodes.http(at);
            threads.spawn(move || {
                (0..30).for_each(|_| {
                    drop(Client::default().ask(&mut node, "PUT", "k", Some(at.into())))
                })
            });
        }
    });
    let read = |at| Client::default().ask(&mut nodes.http(at), "GET", "k", None);
    let first = read(0);
    assert_eq!((first.0, read(1), read(2)), (200, first.clone(), first));
}

/// Six nodes in two shards; a seventh joins one; three shards; all the while a client writes.
fn grows_and_reshards(ips: Vec<String>, host: impl Fn(usize) -> Command, keys: usize) {
    let (mut nodes, mut client) = (Nodes::found_at(ips, (6, 2), &host), Client::default());
    let all = |nodes: &Nodes, count| (0..count).map(|at| nodes.http(at)).collect::<Vec<_>>();
    client.write(&mut all(&nodes, 6), 0..keys);
    client.check(&mut all(&nodes, 6), 0..keys);
    assert_eq!(nodes.key_count(0, 0) + nodes.key_count(0, 1), keys as u64);

    let (is_over, mut six) = (AtomicBool::new(false), all(&nodes, 6));
    let written = scope(|threads| {
        let load = threads.spawn(|| {
            let (mut writer, mut next) = (Client::default(), keys);
            while !is_over.load(Ordering::Relaxed) && next < keys + 5_000 {
                writer.write(&mut six, next..next + 1);
                writer.check(&mut six, next..next + 1);
                next += 1;
            }
            next
        });
        nodes.start(6, host(6), 7, None);
        (0..7).for_each(|at| {
            until("all see it", PATIENCE, || nodes.view(at) == json!(nodes.addresses))
        });
        until("it has a ring", PATIENCE, || nodes.http(6).get("/shard/ids").status == 200);
        assert_eq!(nodes.field(6, "/shard/node-shard-id", "node-shard-id"), Value::Null);
        let seventh = &nodes.addresses[6];
        assert_eq!(
            [nodes.add_member(0, "s9", seventh), nodes.add_member(0, "s1", "none:1")]
                .map(|it| it.status),
            [404; 2]
        );
        assert_eq!(of(nodes.add_member(6, "s1", seventh)), result(200, "node added to shard"));
        until("all know", PATIENCE, || (0..7).all(|at| nodes.members(at, 1).len() == 4));
        assert!(nodes.http(6).metric("records") > keys as u64 / 3);
        assert_eq!(nodes.reshard(0, 4).status, 400);
        assert_eq!(of(nodes.reshard(0, 3)), result(200, "resharded"));
        is_over.store(true, Ordering::Relaxed);
        load.join().unwrap()
    });

    assert!(written > keys, "the load ran");
    client.check(&mut all(&nodes, 7), 0..written);
    assert_eq!([0, 1, 2].map(|shard| nodes.members(6, shard).len()), [3, 2, 2]);
    let counts = [0, 1, 2].map(|shard| nodes.key_count(5, shard));
    assert_eq!(counts.iter().sum::<u64>(), written as u64);
    until("each node has just its shard", PATIENCE, || {
        (0..7).all(|at| nodes.http(at).metric("records") == counts[at % 3])
    });
}

#[test]
fn a_seventh_node_joins_a_shard_and_two_shards_become_three() {
    grows_and_reshards(ips(7), |_| Command::new(PROGRAM), 60);
}

#[test]
#[ignore = "it needs network namespaces"]
fn the_same_with_six_hundred_keys_on_seven_hosts() {
    let Some(subnet) = Subnet::enter() else { return };
    grows_and_reshards(
        (2..=8).map(|it| format!("10.10.0.{it}")).collect(),
        |at| subnet.host(at + 2, PROGRAM),
        600,
    );
}

#[test]
#[ignore = "it takes long"]
fn a_resharding_goes_on_when_the_node_that_took_it_dies() {
    let (mut nodes, mut client) = (Nodes::found(8, 2, 8), Client::default());
    client.write(&mut [nodes.http(0)], 0..200);
    for (count, pause_ms) in [(3, 0), (4, 30), (1, 100), (3, 400)] {
        let mut first = nodes.http(0);
        let order = std::thread::spawn(move || {
            first.ask("PUT", "/shard/reshard", json!({ "shard-count": count }))
        });
        until("it is decided", PATIENCE, || {
            nodes.field(1, "/shard/ids", "shard-ids").as_array().unwrap().len() == count
        });
        sleep(Duration::from_millis(pause_ms));
        nodes.running[0] = None;
        order.join().unwrap();
        let mut others = [nodes.http(1), nodes.http(2)];
        (0..20).for_each(|key| Client::default().check(&mut others, key..=key));
        nodes.start(0, Command::new(PROGRAM), 8, Some(2));
        (0..8).for_each(|at| nodes.http(at).until_replicated(8));
        client.check(&mut [nodes.http(0), nodes.http(7)], 0..200);
    }
    assert_eq!([0, 1, 2].map(|shard| nodes.members(0, shard).len()), [3, 3, 2]);
}

#[test]
#[ignore = "it needs network namespaces"]
fn a_node_that_is_cut_off_serves_the_past_and_refuses_the_future() {
    let Some(subnet) = Subnet::enter() else { return };
    let ips = (2..=7).map(|it| format!("10.10.0.{it}")).collect();
    let nodes = Nodes::found_at(ips, (6, 2), |at| subnet.host(at + 2, PROGRAM));
    let key_in = |shard: &str| {
        let shard_of = |key: &String| {
            nodes.http(0).ask("PUT", &format!("/kvs/{key}"), r#"{"value": 0}"#).json()["shard-id"]
                .take()
        };
        (0..).map(|it| format!("key{it}")).find(|key| shard_of(key) == shard).unwrap()
    };
    let ((post, comment), mut writer) = ((key_in("s0"), key_in("s1")), Client::default());
    writer.ask(&mut nodes.http(0), "PUT", &post, Some("old".into()));
    let (mut earlier, mut cut_off) = (writer.clone(), nodes.http(0));
    subnet.cut(2, &[3, 4, 5, 6, 7]);
    until("it is alone", PATIENCE, || nodes.view(0) == json!(nodes.addresses[..1]));
    until("the others know", PATIENCE, || {
        (1..6).all(|at| nodes.view(at) == json!(nodes.addresses[1..]))
    });
    assert_eq!(writer.ask(&mut nodes.http(2), "PUT", &post, Some("new".into())).0, 200);
    assert_eq!(writer.ask(&mut nodes.http(2), "PUT", &comment, Some("nice".into())).0, 200);

    // It has never read the post, but it has read a comment on it, in the other shard.
    let mut reader = Client::default();
    assert_eq!(reader.ask(&mut nodes.http(1), "GET", &comment, None), found("nice"));
    assert_eq!(reader.ask(&mut cut_off, "GET", &post, None), error(503, BEHIND));
    assert_eq!(writer.ask(&mut cut_off, "PUT", &post, Some(1.into())), error(503, BEHIND));
    assert_eq!(earlier.ask(&mut cut_off, "GET", &post, None), found("old"));
    subnet.heal(2, &[3, 4, 5, 6, 7]);
    until("it has caught up", PATIENCE, || {
        reader.ask(&mut cut_off, "GET", &post, None) == found("new")
    });
}

#[test]
fn a_node_that_is_deleted_from_the_view_counts_for_no_shard() {
    let nodes = Nodes::found(4, 1, 4);
    let gone = json!({ "socket-address": nodes.addresses[3] });
    assert_eq!(nodes.http(0).ask("DELETE", "/view", gone).status, 200);
    assert_eq!(nodes.reshard(0, 2).status, 400);
}
