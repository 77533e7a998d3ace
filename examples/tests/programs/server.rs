//! An author's server as processes. `.ci/outside` runs these tests on a build of it outside the checkout.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use peer_ring_testkit::ports::{free, free_address, free_port};
use peer_ring_testkit::process::Process;
use peer_ring_testkit::{PATIENCE, until};

use crate::harness::Http;

const ADD: &str = r#"{"name": "hits", "by": 1}"#;

fn server() -> Command {
    let built = std::env::var_os("SERVER_EXAMPLE");
    let mut command = Command::new(built.unwrap_or(env!("CARGO_BIN_EXE_server").into()));
    command.env_clear();
    command
}

/// The exit code and the output of a command.
fn run(words: &str) -> (Option<i32>, String) {
    Process::start(server().args(words.split(' '))).ended(PATIENCE)
}

fn start(file: &Path) -> Process {
    Process::start(server().args(["node", "--config"]).arg(file))
}

/// Runs three nodes whose files have the block `discovery`, by the addresses of all and the node's own index. Each
/// is killed in turn.
fn no_increment_is_lost_with(discovery: impl Fn(&[SocketAddr; 3], usize) -> String) {
    let folder = tempfile::tempdir().unwrap();
    let [peers, http] = [(); 2].map(|()| [(); 3].map(|()| free_address()));
    let files = [0, 1, 2].map(|at| {
        let (file, data) = (folder.path().join(format!("{at}.yml")), folder.path().join(at.to_string()));
        let text = format!(
            "node: {{name: n{at}, threads: 1}}\nlisten: {{peers: '{}', http: '{}'}}\n\
             ring: {{bootstrap_expect: 3, partitions: 8}}\ndata: {{directory: {data:?}}}\ndiscovery: {}\n",
            peers[at],
            http[at],
            discovery(&peers, at)
        );
        std::fs::write(&file, text).unwrap();
        file
    });
    let mut nodes = files.each_ref().map(|file| Some(start(file)));
    let mut clients = http.map(|address| Http::new(address.to_string()));
    let mut total = 0;
    for killed in 0..3 {
        clients.iter_mut().for_each(|client| client.until_replicated(3));
        nodes[killed] = None;
        for at in [1, 2].map(|step| (killed + step) % 3) {
            total += 1;
            let answer = clients[at].ask("POST", "/v1/counters/ask", ADD);
            assert_eq!(answer.pair(), (200, &total.to_string()[..]));
        }
        nodes[killed] = Some(start(&files[killed]));
    }
    clients[0].until_replicated(3);
    let (code, status) = run(&format!("status --address {}", http[0]));
    assert!(code == Some(0) && status.contains("3 of 3"), "{status}");
    for node in nodes.into_iter().flatten() {
        node.signal("TERM");
        assert_eq!(node.ended(PATIENCE).0, Some(0));
    }
}

#[test]
fn its_file_chooses_a_static_list() {
    no_increment_is_lost_with(|peers, _| {
        let members = [0, 1, 2].map(|at| format!("{{name: n{at}, address: '{}'}}", peers[at]));
        format!("{{static: {{members: [{}]}}}}", members.join(", "))
    });
}

#[test]
fn its_file_chooses_swim() {
    no_increment_is_lost_with(|peers, at| {
        let (own, seed, other) = (peers[at], peers[0], peers[1]);
        format!(
            "{{swim: {{listen: '{own}', seeds: ['{seed}', '{other}'], keys: [a key for tests only]}}}}"
        )
    });
}

#[cfg(feature = "etcd")]
#[test]
fn its_file_chooses_etcd() {
    use peer_ring_testkit::servers::{etcd::EtcdServer, is_there};
    if is_there("etcd") {
        let etcd = EtcdServer::start();
        let block = format!("{{etcd: {{endpoints: ['{}'], lease_ttl_ms: 2s}}}}", etcd.endpoint());
        no_increment_is_lost_with(|_, _| block.clone());
    }
}

#[test]
fn dev_serves_the_app_and_names_no_store() {
    let (http, peers) = (free_port(), free_port());
    let words = format!("dev --nodes 1 --http-port {http} --peer-port {peers}");
    let dev = Process::start(server().args(words.split(' ')));
    until("it is up", PATIENCE, || dev.said().contains("Ctrl-C"));
    let said = dev.said();
    assert!(said.contains("server ring --address") && !said.contains("redis"), "{said}");
    let mut client = Http::new(format!("127.0.0.1:{http}"));
    assert_eq!(client.ask("POST", "/v1/counters/ask", ADD).pair(), (200, "1"));
    assert_eq!(client.get("/dashboard").status, 200);
    assert_eq!(client.get("/v1/kv/default/a").status, 404);
}

#[test]
fn the_commands_of_an_operator_and_a_sidecar_need_no_store() {
    let (http, peers, beside) = (free(3), free(3), free_port());
    let words = format!("dev --http-port {http} --peer-port {peers}");
    let dev = Process::start(server().args(words.split(' ')));
    until("it is up", PATIENCE, || dev.said().contains("Ctrl-C"));
    for command in ["wait --replicated", "repair", "ring", "transfers", "config show"] {
        let (code, said) = run(&format!("{command} --address 127.0.0.1:{http}"));
        assert_eq!(code, Some(0), "{command}: {said}");
    }
    let words = format!("sidecar --cluster dev --member 127.0.0.1:{peers} --http {beside}");
    let _sidecar = Process::start(server().args(words.split(' ')));
    let mut client = Http::new(format!("127.0.0.1:{beside}"));
    until("the sidecar is ready", PATIENCE, || client.get("/readyz").status == 200);
    assert_eq!(client.ask("POST", "/v1/counters/ask", ADD).pair(), (200, "1"));
}

#[test]
fn its_help_and_its_errors_have_its_own_name() {
    let (code, help) = run("node --help");
    assert!(code == Some(0) && help.contains("  server node --config node.yml"), "{help}");
    let (code, said) = run("node --check --config /nowhere/node.yml");
    assert!(code == Some(78) && said.starts_with("server: cannot read /nowhere"), "{said}");
    assert_eq!(run("bench").0, Some(64));
}

/// Runs `dev` with one node.
fn dev() -> (Process, Http) {
    let http = free_port();
    let words = format!("dev --nodes 1 --http-port {http} --peer-port {}", free_port());
    let node = Process::start(server().args(words.split(' ')));
    let mut client = Http::new(format!("127.0.0.1:{http}"));
    client.until_replicated(1);
    (node, client)
}

#[test]
fn a_single_node_stores_no_key_that_it_could_not_hand_over() {
    let (_node, mut client) = dev();
    for (bytes, status) in [(64 << 10, 200), (70_000, 500)] {
        let add = format!(r#"{{"name": "{}", "by": 1}}"#, "x".repeat(bytes));
        assert_eq!(client.ask("POST", "/v1/counters/ask", &add).status, status);
    }
}
