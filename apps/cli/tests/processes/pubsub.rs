//! Topics and watches, through each front, while nodes come and go.

mod embedded;
mod keyspace;
mod topics;
mod watches;

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};

use peer_ring_testkit::redis::inline::{Redis, connect};
use peer_ring_testkit::{PATIENCE, until};
use serde_json::Value;

use crate::harness::binary::run;
use crate::harness::growing::Growing;
use crate::security::add_user;

const HISTORY: &str = "namespaces: {default: {history_ms: 1h}}\n";

/// One node with `more` in its configuration.
fn one(more: &str) -> Growing {
    one_with(more, &[])
}

fn one_with(more: &str, variables: &[(&str, &str)]) -> Growing {
    let mut cluster = Growing::new(&format!("ring: {{partitions: 4}}\n{more}"));
    cluster.launch_with(0, variables);
    cluster.wait_replicated();
    cluster
}

/// Runs a command of the binary against the first node that is up.
fn order(cluster: &Growing, line: &str) -> (Option<i32>, String) {
    let line = format!("{line} --address {}", cluster.http(cluster.running()[0]));
    run(&line.split(' ').collect::<Vec<_>>())
}

/// A stream of server-sent events.
struct Events {
    stream: BufReader<TcpStream>,
    status: u16,
    /// The id of the last event.
    id: String,
}

impl Events {
    /// HTTP/1.0 has no chunks.
    fn get(address: SocketAddr, path: &str, header: &str) -> Self {
        let (mut stream, mut line) = (connect(address), String::new());
        write!(stream.get_mut(), "GET /v1/pubsub/{path} HTTP/1.0\r\n{header}\r\n\r\n").unwrap();
        stream.read_line(&mut line).unwrap();
        Self { stream, status: line[9..12].parse().unwrap(), id: String::new() }
    }

    /// The next event with its type; `None` at the end.
    fn next(&mut self) -> Option<(String, Value)> {
        let (mut kind, mut id) = (String::new(), None);
        for line in self.stream.by_ref().lines().map_while(Result::ok) {
            match line.split_once(": ") {
                Some(("id", text)) => id = Some(text.to_owned()),
                Some(("event", text)) => kind = text.to_owned(),
                Some(("data", text)) => {
                    let data = serde_json::from_str(text).ok()?;
                    self.id = id.unwrap_or_default();
                    return Some((kind, data));
                }
                _ => {}
            }
        }
        None
    }

    /// The next event that is no progress.
    fn update(&mut self) -> Option<Value> {
        std::iter::from_fn(|| self.next()).find(|it| it.0 != "progress").map(|it| it.1)
    }
}

#[cfg(feature = "sim")]
#[test]
fn the_binary_simulates_it_and_explains_its_schedules() {
    let (code, said) = run(&["sim", "run", "--app", "pubsub", "--seeds", "2"]);
    assert_eq!(code, Some(0), "{said}");
    let kept = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../sim/schedules/pubsub/delete-is-not-logged.schedule"
    );
    let (code, said) = run(&["sim", "diagram", kept]);
    assert!(code == Some(0) && said.contains("poll"), "{said}");
}

#[test]
fn the_page_lists_every_metric() {
    let (metrics, page) = (
        one("").client(0).get("/metrics").unwrap().body,
        include_str!("../../../../docs/pubsub.md"),
    );
    let names = metrics
        .lines()
        .filter_map(|line| line.strip_prefix("# TYPE peer_ring_pubsub_")?.split(' ').next());
    assert_eq!(
        names
            .map(|name| assert!(page.contains(&format!("`peer_ring_pubsub_{name}")), "{name}"))
            .count(),
        13
    );
}

#[test]
fn a_script_publishes_before_an_error_of_its_own_but_not_if_it_is_stopped() {
    let cluster = one("");
    let [mut listener, mut redis] = [0, 0].map(|at| cluster.redis(at));
    listener.ask("SUBSCRIBE news");
    for (message, end) in [
        ("steps", "while true do end"),
        ("memory", "pcall(string.rep, 'x', 2 ^ 27 + 1)"),
        ("foreign", "redis.pcall('GET', 'other')"),
        ("large", "redis.pcall('SETRANGE', KEYS[1], 2 ^ 26, 'x')"),
        ("own", "error('no')"),
    ] {
        let line = format!(r#"EVAL "redis.call('PUBLISH', 'news', '{message}') {end}" 1 k"#);
        assert!(redis.ask(&line).starts_with('-'), "{end}");
    }
    assert_eq!(listener.next(), "*[message news own]");
}

#[test]
fn a_script_behind_a_stalled_request_publishes_when_its_connection_is_killed() {
    let mut cluster = Growing::new("ring: {bootstrap_expect: 2, replicas: 1, partitions: 16}\n");
    let patient = ["PEER_RING_REQUESTS_TIMEOUT_MS", "PEER_RING_MEMBERSHIP_DOWN_AFTER_MS"];
    (0..2).for_each(|at| cluster.launch_with(at, &patient.map(|name| (name, "60000"))));
    cluster.wait_replicated();
    let owner =
        |key: &u32| cluster.client(0).get(&format!("/v1/ring/owners/{key}")).unwrap().json();
    let [near, far] =
        ["n1", "n2"].map(|name| (0..).find(|it| owner(it)["owners"][0] == name).unwrap());
    let [mut listener, mut writer, mut other] = [0; 3].map(|at| cluster.redis(at));
    listener.ask("SUBSCRIBE news");
    let id = writer.ask("CLIENT ID");
    let stalled = cluster.take(1);
    stalled.signal("STOP");

    let script = "redis.call('SET', KEYS[1], 'made') redis.call('PUBLISH', 'news', 'left')";
    writer.send(&format!("GET {far}\r\nEVAL \"{script}\" 1 {near}"));
    until("the script has run", PATIENCE, || other.ask(&format!("GET {near}")) == "made");
    other.ask("PUBLISH news first");
    assert_eq!(other.ask(&format!("CLIENT KILL ID {}", &id[1..])), ":1");
    assert_eq!(listener.take(2), ["*[message news first]", "*[message news left]"]);
}

#[test]
fn a_script_whose_message_is_refused_says_so() {
    let folder = tempfile::tempdir().unwrap();
    let users = ["ann read,write:default", "bob read,write:*"];
    let [ann, bob] = users.map(|user| add_user(folder.path(), user));
    let mut cluster = Growing::new(&format!("users: {{file: {}/users}}", folder.path().display()));
    cluster.launch(0);
    until("it is ready", PATIENCE, || {
        cluster.client(0).get("/readyz").is_some_and(|it| it.status == 200)
    });
    for (user, password, bytes, code) in [("ann", ann, 1, "NOPERM"), ("bob", bob, 9_000, "ERR")] {
        let mut redis = cluster.redis(0);
        assert_eq!(redis.ask(&format!("AUTH {user} {password}")), "+OK");
        let script = format!(
            r#"EVAL "redis.call('INCR', KEYS[1]) redis.call('PUBLISH', ('t'):rep({bytes}), 'm')" 1 {user}"#
        );
        let error = format!("-{code} a script's writes were made, but a message was not sent");
        let alone = redis.ask(&script);
        assert!(alone.starts_with(&error), "{alone}");
        let lines = format!("MULTI\r\nINCR {user}\r\n{script}\r\nINCR {user}\r\nEXEC");
        assert_eq!(redis.send(&lines).take(5)[4], format!("*[:2 {alone} :4]"));
    }
}
