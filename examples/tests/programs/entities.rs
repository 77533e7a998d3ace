//! Entities as processes: the first app as its page shows it, and the ledger under kills and backups.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::thread::{scope, sleep};
use std::time::Duration;

use peer_ring_testkit::ports::{free, free_address};
use peer_ring_testkit::process::Process;
use peer_ring_testkit::{PATIENCE, until};
use serde_json::{Value, json};

use crate::harness::Http;

const ACCOUNTS: u64 = 24;
const TOTAL: i64 = 24 * 100_000;

#[test]
fn the_first_app_runs_as_it_is_shown() {
    let page = include_str!("../../../docs/first-app.md");
    let (_, source) = include_str!("../../first_entity.rs").split_once("\n\n").unwrap();
    let (program, test) = source.split_at(source.find("\n#[test]").unwrap());
    for (page, part) in
        [(include_str!("../../../README.md"), program), (page, program), (page, &test[1..])]
    {
        assert!(page.contains(&format!("```rust\n{part}```")), "a page shows another program");
    }
    let (http, peers) = (free(3), free(3));
    let program = || Command::new(env!("CARGO_BIN_EXE_first_entity"));
    let dev = Process::start(
        program().args(format!("dev --http-port {http} --peer-port {peers}").split(' ')),
    );
    until("it is up", PATIENCE, || dev.said().contains("Ctrl-C"));
    for (line, port) in page.lines().filter(|it| it.starts_with("curl ")).zip(http..) {
        let (mut client, path) = (
            Http::new(format!("127.0.0.1:{port}")),
            line[line.find("/v1").unwrap()..].split(' ').next().unwrap(),
        );
        match line.split('\'').nth(1) {
            Some(body) => assert_eq!(client.ask("POST", path, body).pair(), (200, "null")),
            None => assert_eq!(client.get(path).pair(), (200, line.rsplit(' ').next().unwrap())),
        }
    }
    let run = |words: &str| {
        Process::start(
            program().args(format!("entity {words} --address 127.0.0.1:{http}").split(' ')),
        )
        .ended(PATIENCE)
    };
    Http::new(format!("127.0.0.1:{http}")).ask(
        "POST",
        "/v1/bank/wallet/ann/pay_tomorrow",
        json!({"to": "eve", "amount": 1}),
    );
    let (code, shown) = run("show wallet ann");
    assert!(
        code == Some(0) && shown.contains("\"balance\": 7") && shown.contains("eve "),
        "{shown}"
    );
    assert_eq!(run("parked"), (Some(0), "nothing is parked or failing\n".to_owned()));
    assert_eq!(
        [run("retry --all").0, run("discard 12").0, run("show walet ann").0],
        [Some(0), Some(1), Some(1)]
    );
}

/// A cluster of the ledger, with data directories.
struct Ledger {
    folder: tempfile::TempDir,
    http: Vec<SocketAddr>,
}

impl Ledger {
    fn start(nodes: usize, partitions: u32) -> (Self, Vec<Option<Process>>) {
        Self::start_with(nodes, partitions, "")
    }

    /// `data` adds to that section of the configuration.
    fn start_with(nodes: usize, partitions: u32, data: &str) -> (Self, Vec<Option<Process>>) {
        let [peers, http] = [(); 2].map(|()| Vec::from_iter((0..nodes).map(|_| free_address())));
        let members = Vec::from_iter(
            peers.iter().enumerate().map(|(at, it)| format!("{{name: n{at}, address: '{it}'}}")),
        );
        let ledger = Self { folder: tempfile::tempdir().unwrap(), http };
        for (at, (peers, http)) in peers.iter().zip(&ledger.http).enumerate() {
            let text = format!(
                "node: {{name: n{at}, threads: 1}}\nlisten: {{peers: '{peers}', http: '{http}'}}\n\
                 ring: {{bootstrap_expect: {nodes}, partitions: {partitions}}}\ndata: {{directory: {:?}, {data}}}\n\
                 discovery: {{static: {{members: [{}]}}}}\nentities: {{effect_timeout_ms: 1s}}\n",
                ledger.path(at),
                members.join(", ")
            );
            std::fs::write(ledger.path(format!("{at}.yml")), text).unwrap();
        }
        let processes = (0..nodes).map(|at| Some(ledger.start_node(at))).collect();
        (0..nodes).for_each(|at| ledger.client(at).until_replicated(nodes));
        (ledger, processes)
    }

    fn path(&self, name: impl ToString) -> PathBuf {
        self.folder.path().join(name.to_string())
    }

    fn start_node(&self, at: usize) -> Process {
        let mut command = Command::new(env!("CARGO_BIN_EXE_ledger"));
        command.env_clear().env("LEDGER_PAYOUTS", self.path("payouts"));
        Process::start(command.args(["node", "--config"]).arg(self.path(format!("{at}.yml"))))
    }

    fn client(&self, at: usize) -> Http {
        Http::new(self.http[at].to_string())
    }

    /// Calls a method at one node after another, with one request id, until one answers. Returns whether it was not refused.
    fn call(&self, number: u64, path: &str, arguments: &Value) -> bool {
        let (mut at, mut status) = (number as usize, 0);
        until("a node answers", PATIENCE, || {
            at = (at + 1) % self.http.len();
            let mut client = peer_ring_testkit::http::Client::new(self.http[at])
                .with_header(&format!("idempotency-key: {number}"));
            status = client
                .post(&format!("/v1/ledger/account/{path}"), &arguments.to_string())
                .map_or(0, |it| it.status);
            [200, 422].contains(&status)
        });
        status == 200
    }

    /// Moves money while `meanwhile` runs. Returns the number of payments that were planned.
    fn under_load(&self, meanwhile: impl FnOnce()) -> u64 {
        (0..ACCOUNTS).for_each(|it| {
            _ = self.call(it, &format!("{it}/deposit"), &json!({"amount": 100_000}))
        });
        let (next, planned, is_over) =
            (AtomicU64::new(ACCOUNTS), AtomicU64::new(0), AtomicBool::new(false));
        let work = || {
            while !is_over.load(Relaxed) {
                let number = next.fetch_add(1, Relaxed);
                let (from, to, amount) =
                    (number % ACCOUNTS, (number / 7 % ACCOUNTS).to_string(), number % 19 + 1);
                let (method, arguments) = match number % 11 {
                    0 => ("withdraw", json!({"amount": amount})),
                    1..4 => {
                        ("plan", json!({"to": to, "amount": amount, "in_ms": number * 37 % 3_000}))
                    }
                    _ => ("transfer", json!({"to": to, "amount": amount})),
                };
                let is_done = self.call(number, &format!("{from}/{method}"), &arguments);
                planned.fetch_add(u64::from(is_done && method == "plan"), Relaxed);
                sleep(Duration::from_millis(5));
            }
        };
        scope(|scope| {
            (0..4).for_each(|_| _ = scope.spawn(work));
            let outcome = std::panic::catch_unwind(std::panic::AssertUnwindSafe(meanwhile));
            is_over.store(true, Relaxed);
            outcome.unwrap();
        });
        planned.into_inner()
    }

    /// Waits until all is carried out, checks the total, and returns the sum of each field.
    fn audit(&self) -> BTreeMap<String, i64> {
        let (mut client, mut sums, mut before) = (self.client(0), BTreeMap::new(), Vec::new());
        until("the ledger rests", 2 * PATIENCE, || {
            let all = Vec::from_iter((0..ACCOUNTS).map(|it| {
                client.get(&format!("/v1/entity-admin/entity?type=account&id={it}")).json()
            }));
            sums.clear();
            for (field, value) in all.iter().flat_map(|it| it["state"].as_object()).flatten() {
                *sums.entry(field.clone()).or_default() += value.as_i64().unwrap();
            }
            // Two equal passes show one moment.
            let is_idle = all.iter().all(|it| it["pending"] == json!([]));
            std::mem::replace(&mut before, all) == before && is_idle
        });
        assert_eq!(
            (sums["balance"] + sums["paid_out"], sums["reserved"], sums["paid"]),
            (TOTAL, 0, sums["planned"]),
            "{sums:?}"
        );
        sums
    }
}

#[test]
fn money_is_conserved_and_each_timer_acts_once_although_nodes_are_killed() {
    let (ledger, mut nodes) = Ledger::start(3, 8);
    let planned = ledger.under_load(|| {
        for killed in [&[0][..], &[1], &[2], &[0, 1, 2]] {
            sleep(Duration::from_millis(1_000));
            killed.iter().for_each(|at| nodes[*at] = None);
            sleep(Duration::from_millis(700));
            killed.iter().for_each(|at| nodes[*at] = Some(ledger.start_node(*at)));
            ledger.client(killed[0]).until_replicated(3);
        }
    });
    let sums = ledger.audit();
    let payouts = std::fs::read_to_string(ledger.path("payouts")).unwrap();
    let by_id = BTreeMap::from_iter(payouts.lines().filter_map(|it| it.split_once(' ')));
    let paid_out: i64 = by_id.values().map(|it| it.parse::<i64>().unwrap()).sum();
    assert!(planned > 10 && paid_out > 0);
    assert_eq!((sums["paid"], sums["paid_out"]), (planned.cast_signed(), paid_out));
}

#[test]
fn the_tombstones_of_messages_do_not_wait_for_a_node_that_is_down() {
    let (ledger, mut nodes) = Ledger::start_with(3, 8, "memory_bytes_max: 1MiB");
    let planned = ledger.under_load(|| {
        sleep(Duration::from_millis(500));
        nodes[2] = None;
        let metric = |name| ledger.client(0).metric(name);
        until("they are collected", 2 * PATIENCE, || {
            metric("members_lapsed") == 1 && metric("tombstones_collected_total") > 500
        });
        nodes[2] = Some(ledger.start_node(2));
        ledger.client(2).until_replicated(3);
    });
    // The returned node is now needed for a majority. A deleted message that it had kept would be paid twice.
    nodes[1] = None;
    assert_eq!(ledger.audit()["paid"], planned.cast_signed());
}

#[test]
#[ignore = "it takes minutes, and needs the binary peer-ring; .ci/long runs it"]
fn twenty_backups_under_load_each_restore_the_exact_total() {
    let binary = Path::new(env!("CARGO_BIN_EXE_ledger")).with_file_name("peer-ring");
    let run = |command: &str, file: &Path, at: SocketAddr| {
        let mut line = Command::new(&binary);
        let (code, said) = Process::start(
            line.args(command.split(' ')).arg(file).args(["--address", &at.to_string()]),
        )
        .ended(2 * PATIENCE);
        assert_eq!(code, Some(0), "{said}");
    };
    let (source, mut nodes) = Ledger::start(3, 16);
    let files = Vec::from_iter((0..20).map(|it| source.path(format!("{it}.backup"))));
    source.under_load(|| {
        for (number, file) in files.iter().enumerate() {
            nodes[2].take_if(|_| number == 12);
            sleep(Duration::from_millis(200));
            run("backup", file, source.http[number % 2]);
        }
    });
    source.audit();
    drop(nodes);
    for (file, (count, partitions)) in
        files.iter().zip([(1, 4), (2, 64), (4, 8)].into_iter().cycle())
    {
        let (target, _nodes) = Ledger::start(count, partitions);
        run("restore", file, target.http[0]);
        // At once, so that the couriers are at work on what it replaces.
        run("restore --replace-app entities", file, target.http[0]);
        assert!(target.audit()["planned"] > 0);
    }
}
