//! The CASPaxos example, as processes.

use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

use peer_ring_testkit::ports;
use peer_ring_testkit::process::Process;
use peer_ring_testkit::{PATIENCE, until};
use serde_json::{Value, json};

use crate::harness::Http;

struct Acceptors {
    /// The ports of the acceptors follow this one.
    base: u16,
    running: Vec<(u16, Process)>,
    folder: tempfile::TempDir,
}

impl Acceptors {
    fn three() -> Self {
        let base = ports::free(20);
        let mut acceptors =
            Self { base, folder: tempfile::tempdir().unwrap(), running: Vec::new() };
        acceptors.found();
        acceptors
    }

    fn found(&mut self) {
        (1..=3).for_each(|number| self.start(number));
        (1..=3).for_each(|number| {
            until("it is replicated", PATIENCE, || {
                ask(self.base + number, "GET /v1/replicated", &Value::Null).0 == 200
            })
        });
    }

    fn start(&mut self, number: u16) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_caspaxos_http"));
        command.arg(number.to_string()).arg(self.folder.path().join(number.to_string()));
        command.arg(self.base.to_string());
        self.running.push((number, Process::start(&mut command)));
    }

    fn signal(&self, number: u16, signal: &str) {
        self.running.iter().find(|(it, _)| *it == number).unwrap().1.signal(signal);
    }

    fn post(&self, number: u16, path: &str, body: &Value) -> (u16, Value) {
        ask(self.base + number, &format!("POST {path}"), body)
    }

    fn get(&self, number: u16, path: &str) -> Value {
        ask(self.base + number, &format!("GET {path}"), &Value::Null).1
    }

    fn change(&self, number: u16, name: &str, key: &str, params: Value) -> (u16, Value) {
        change(self.base + number, name, key, params)
    }

    /// The sum of a metric over the first three nodes.
    fn metric(&self, name: &str) -> u64 {
        (1..=3).map(|number| client(self.base + number).metric(name)).sum()
    }
}

/// The status, and the value or the error's code.
fn change(port: u16, name: &str, key: &str, params: Value) -> (u16, Value) {
    let (status, body) =
        ask(port, "POST /change", &json!({"name": name, "key": key, "params": params}));
    (status, body[if status == 200 { "value" } else { "code" }].clone())
}

/// The status, which is zero without a connection, and the body.
fn ask(port: u16, request: &str, body: &Value) -> (u16, Value) {
    let (method, path) = request.split_once(' ').unwrap();
    let answer = client(port).ask(method, path, body);
    (answer.status, serde_json::from_str(&answer.body).unwrap_or_else(|_| answer.body.into()))
}

fn client(port: u16) -> Http {
    Http::new(format!("127.0.0.1:{port}"))
}

#[test]
fn five_acceptors_on_their_own_addresses_outlive_any_two() {
    let ips = ports::ips(5);
    let all = Vec::from_iter(ips.iter().map(|ip| format!("{ip}:7910"))).join(",");
    let start = |at: usize| {
        let (number, http) = ((at + 1).to_string(), format!("{}:7900", ips[at]));
        let mut command = Command::new(env!("CARGO_BIN_EXE_caspaxos_http"));
        Process::start(command.args([&number, "--acceptors", &all, "--http", &http]))
    };
    let (mut running, http) =
        (Vec::from_iter((0..5).map(start)), |at| Http::new(format!("{}:7900", ips[at])));
    until("all are acceptors", PATIENCE, || {
        // A majority founds the cluster, and any other is admitted.
        (1..=5).for_each(|it| drop(http(0).ask("POST", &format!("/control/add-accept/a{it}"), "")));
        let shown = http(0).get("/configuration");
        shown.status == 200 && shown.json()["prepare"]["nodes"].as_array().unwrap().len() == 5
    });
    assert_eq!(http(0).get("/configuration").json()["accept"]["quorum"], 3);
    let all_increase = |to: u64| {
        for key in 0..20 {
            let change = json!({"name": "inc", "key": key.to_string()});
            assert_eq!(http(0).ask("POST", "/change", change).json()["value"], to);
        }
    };
    all_increase(1);
    running.truncate(3);
    all_increase(2);
}

#[test]
fn changes_have_their_shapes_and_errors() {
    let acceptors = Acceptors::three();
    let first = || json!({"ver": 0, "val": "a"});
    assert_eq!(acceptors.change(3, "get", "k", Value::Null), (200, json!({"ver": 0, "val": null})));
    assert_eq!(acceptors.change(1, "cas", "k", first()), (200, json!({"ver": 1, "val": "a"})));
    assert_eq!(acceptors.change(2, "cas", "k", first()), (400, json!("UpdateError")));
    let greater = json!(["if", ["<", ["or", ["state"], 0], ["params"]], ["params"], ["state"]]);
    let register =
        |body| acceptors.post(1, "/register-change", &json!({"name": "max", "body": body}));
    assert_eq!(register(json!(["eval", "1"])).1["code"], "CantEvalBody");
    assert_eq!(register(json!("_ => state => state")).1["code"], "CantEvalBody");
    let built_in = acceptors.post(1, "/register-change", &json!({"name": "read", "body": 7}));
    assert_eq!(built_in.1["code"], "CantEvalBody");
    assert_eq!(acceptors.post(1, "/change", &json!({})).1["code"], "UnknownError");
    assert_eq!(register(greater), (200, json!("OK")));
    assert_eq!([5, 3].map(|it| acceptors.change(1, "max", "m", it.into()).1), [5, 5]);
    assert_eq!(acceptors.change(2, "max", "m", json!(1)), (404, json!("UnknownChangeFunction")));
    scope(|threads| {
        for client in 0..6 {
            let port = acceptors.base + 1 + client % 3;
            threads.spawn(move || {
                (0..10).for_each(|_| assert_eq!(change(port, "inc", "n", json!(1)).0, 200))
            });
        }
    });
    assert_eq!(
        acceptors.get(3, "/control/dump"),
        json!({"k": {"ver": 1, "val": "a"}, "m": 5, "n": 60})
    );
}

#[test]
fn a_change_takes_one_round_and_a_delete_leaves_nothing() {
    let acceptors = Acceptors::three();
    (1..=50).for_each(|sum| assert_eq!(acceptors.change(1, "inc", "n", json!(1)).1, sum));
    // A busy machine may make a node give up on the proposer for a moment.
    assert!(acceptors.metric("change_ballots_total") < 10);
    assert_eq!(acceptors.change(2, "delete", "n", Value::Null), (200, Value::Null));
    until("nothing is left", PATIENCE, || {
        acceptors.metric("records") + acceptors.metric("tombstones") == 0
    });
    assert_eq!(acceptors.change(3, "inc", "n", json!(1)).1, 1);
}

#[test]
fn one_acceptor_may_hang_and_all_may_die() {
    let mut acceptors = Acceptors::three();
    let keys: Vec<_> = (0..6).map(|it| format!("key{it}")).collect();
    let all_at = |acceptors: &Acceptors, node, sum: u64| {
        keys.iter().for_each(|key| {
            assert_eq!(acceptors.change(node, "inc", key, json!(1)), (200, sum.into()))
        });
    };
    all_at(&acceptors, 1, 1);
    acceptors.signal(1, "STOP");
    all_at(&acceptors, 2, 2);
    all_at(&acceptors, 3, 3);
    acceptors.signal(2, "STOP");
    let hurried = json!({"name": "read", "key": "other", "failFast": true});
    let mut codes = scope(|threads| {
        let code = || acceptors.post(3, "/change", &hurried).1["code"].to_string();
        [threads.spawn(code), threads.spawn(code)].map(|thread| thread.join().unwrap())
    });
    codes.sort_by_key(|code| !code.contains("Concurrent"));
    assert_eq!(codes[0], "\"ConcurrentRequestError\"");
    assert!(["\"PrepareError\"", "\"CommitError\""].contains(&&codes[1][..]), "{codes:?}");
    acceptors.running.clear();
    acceptors.found();
    all_at(&acceptors, 1, 4);
}

#[test]
#[ignore = "it needs a machine that is not busy"]
fn two_acceptors_never_pause_while_the_third_hangs() {
    let acceptors = Acceptors::three();
    // The longest time between two changes of a client that counts through `node` for three seconds.
    let longest_pause = |node: u16| {
        let (start, mut last, mut longest) = (Instant::now(), Instant::now(), Duration::ZERO);
        for key in (0..6).cycle().take_while(|_| start.elapsed() < Duration::from_secs(3)) {
            if change(acceptors.base + node, "inc", &format!("{node}-{key}"), json!(1)).0 == 200 {
                longest = longest.max(std::mem::replace(&mut last, Instant::now()).elapsed());
            }
        }
        longest.max(last.elapsed())
    };
    for (signal, nodes) in [("STOP", 2..=3), ("CONT", 1..=3)] {
        acceptors.signal(1, signal);
        scope(|threads| {
            for node in nodes {
                let allowed = Duration::from_secs(if node == 1 { 3 } else { 1 });
                threads.spawn(move || {
                    assert!(longest_pause(node) < allowed, "a{node} after {signal}")
                });
            }
        });
    }
}

#[test]
fn acceptors_come_and_go_under_load() {
    let mut acceptors = Acceptors::three();
    acceptors.start(4);
    let (acceptors, is_over) = (&acceptors, AtomicBool::new(false));
    let verb = |path: &str| acceptors.post(2, &format!("/control/{path}"), &Value::Null).0;
    let prepare = || acceptors.get(2, "/control/ls")["prepare"]["nodes"].as_array().unwrap().len();
    let load = || {
        let (start, mut sums) = (Instant::now(), [0; 8]);
        while !is_over.load(Ordering::Relaxed) && start.elapsed() < Duration::from_secs(120) {
            for (key, sum) in sums.iter_mut().enumerate() {
                *sum += 1;
                assert_eq!(
                    acceptors.change(3, "inc", &key.to_string(), json!(1)),
                    (200, json!(sum))
                );
                sleep(Duration::from_millis(10));
            }
        }
    };
    let mut stale = acceptors.get(2, "/configuration");
    assert_eq!(acceptors.post(2, "/configuration", &stale).0, 200);
    stale["accept"]["quorum"] = 1.into();
    assert_eq!(acceptors.post(2, "/configuration", &stale).1["code"], "ConfigWriteProblem");
    scope(|threads| {
        threads.spawn(load);
        assert_eq!([verb("add-prepare/a4"), verb("rm-accept/a1"), verb("wipe")], [400; 3]);
        until("a4 is added", PATIENCE, || verb("add-accept/a4") == 200);
        assert_eq!(["add-accept/a4", "rescan", "add-prepare/a4"].map(verb), [200; 3]);
        assert_eq!(prepare(), 4);
        assert_eq!(
            ["rm-prepare/a1", "rm-prepare/a1", "rm-accept/a1", "rm-accept/a1"].map(verb),
            [200; 4]
        );
        assert_eq!((prepare(), acceptors.post(1, "/control/wipe", &Value::Null).0), (3, 200));
        is_over.store(true, Ordering::Relaxed);
    });
    assert_eq!(acceptors.post(2, "/configuration", &stale).1["code"], "ConfigVersionMismatch");
}
