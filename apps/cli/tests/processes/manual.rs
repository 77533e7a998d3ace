//! The first pages of the manual work as printed.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::Command;

use peer_ring_testkit::http::Client;
use peer_ring_testkit::process::Process;
use peer_ring_testkit::servers::is_there;
use peer_ring_testkit::{PATIENCE, ports, until};

use crate::harness::binary;

const FIRST_CLUSTER: &str = include_str!("../../../../docs/first-cluster.md");
const HOSTS: [&str; 2] = ["host-a", "host-b"];

/// A page's blocks of code in one language.
fn blocks<'a>(page: &'a str, language: &str) -> Vec<&'a str> {
    let blocks = page.split("```").skip(1).step_by(2);
    blocks.filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n')).collect()
}

/// The commands in those blocks, each with what its comment says that it prints.
fn steps<'a>(page: &'a str, language: &str) -> Vec<(&'a str, &'a str)> {
    let mut steps = Vec::new();
    for line in blocks(page, language).into_iter().flat_map(str::lines) {
        let (command, comment) = line.split_once('#').unwrap_or((line, ""));
        steps.push((command.trim(), comment.strip_prefix(" prints: ").unwrap_or_default()));
    }
    assert!(!steps.is_empty(), "the page has no block of {language}");
    steps
}

/// The page's file for two hosts.
fn two_hosts() -> &'static str {
    blocks(FIRST_CLUSTER, "yaml").into_iter().find(|block| block.contains("host-a")).unwrap()
}

/// The arguments of the page's command that ends with `end`, with `file` for its `node.yml`.
fn node_arguments<'a>(end: &str, file: &'a Path) -> Vec<&'a str> {
    let mut commands = steps(FIRST_CLUSTER, "sh").into_iter().map(|(command, _)| command);
    let words = commands.find(|command| command.ends_with(end)).unwrap().split(' ').skip(1);
    words.map(|word| if word == "node.yml" { file.to_str().unwrap() } else { word }).collect()
}

#[test]
fn the_first_cluster_prints_what_its_page_says() {
    if !is_there("redis-cli") || !is_there("curl") {
        return;
    }
    let first = ports::free(12);
    let mut page = FIRST_CLUSTER.split_once("\n## On two hosts").unwrap().0.to_owned();
    for at in 0..3 {
        page = page.replace(&format!("-p {}", 7401 + at), &format!("-p {}", first + at));
        page = page.replace(&format!(":{}", 7501 + at), &format!(":{}", first + 4 + at));
    }
    let [resp, http, peers] = [first, first + 4, first + 8].map(|port| port.to_string());
    let address = format!("127.0.0.1:{http}");

    let mut shell = steps(&page, "sh").into_iter();
    assert_eq!(shell.next(), Some(("peer-ring dev", "")));
    let arguments = ["dev", "--resp-port", &resp, "--http-port", &http, "--peer-port", &peers];
    let mut cluster = binary::start_told(&arguments);
    until("the cluster runs", PATIENCE, || cluster.said().contains("Ctrl-C stops it."));
    for (command, printed) in shell {
        let mut words = command.split(' ');
        let (code, said) = match words.next().unwrap() {
            "peer-ring" => {
                binary::run(&words.chain(["--address", address.as_str()]).collect::<Vec<_>>())
            }
            program => Process::start(Command::new(program).args(words)).ended(PATIENCE),
        };
        assert!(code == Some(0) && said.contains(printed), "{command}: {said}");
    }
    for (line, printed) in steps(&page, "text") {
        let before = cluster.said().len();
        cluster.tell(line);
        until(printed, PATIENCE, || cluster.said()[before..].contains(printed));
    }
}

#[cfg(feature = "sim")]
#[test]
fn the_first_simulation_prints_what_its_page_says() {
    let folder = tempfile::tempdir().unwrap();
    for (command, printed) in steps(include_str!("../../../../docs/first-simulation.md"), "sh") {
        // The tests of the examples run that one.
        if command.starts_with("cargo run -p peer-ring-examples ") {
            continue;
        }
        let arguments: Vec<_> = command.strip_prefix("peer-ring ").unwrap().split(' ').collect();
        // A simulation gets only the cores that other tests leave idle.
        let (code, said) = binary::start_in(folder.path(), &arguments).ended(PATIENCE * 7);
        let shows_a_failure = command.contains("weak") || command.contains("sim-failures");
        assert_eq!(code, Some(i32::from(shows_a_failure)), "{command}: {said}");
        assert!(said.contains(printed), "{command}: {said}");
    }
    assert!(folder.path().join("picture.svg").exists());
}

#[test]
fn the_file_for_two_hosts_lets_them_reach_each_other() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, two_hosts()).unwrap();
    let arguments = node_arguments("--check", file.path());
    for host in HOSTS {
        let check = binary::start(&arguments, &[("PEER_RING_NODE_NAME", host)]);
        let (code, said) = check.ended(PATIENCE);
        assert_eq!(code, Some(0), "{said}");
        assert!(!said.contains("only from this machine"), "{said}");
    }
}

#[test]
fn two_nodes_with_the_file_for_two_hosts_form_a_cluster() {
    let first = ports::free(6);
    let port = |kind: usize, at: usize| first + u16::try_from(2 * kind + at).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let mut nodes = Vec::new();
    for (at, host) in HOSTS.iter().enumerate() {
        // Both nodes run on this host, so each needs its own ports.
        let mut text = two_hosts().to_owned();
        for (kind, known) in ["7601", "7401", "7501"].iter().enumerate() {
            text =
                text.replace(&format!("0.0.0.0:{known}"), &format!("0.0.0.0:{}", port(kind, at)));
        }
        for (other, host) in HOSTS.iter().enumerate() {
            let here = format!("127.0.0.1:{}", port(0, other));
            text = text.replace(&format!("{host}:7601"), &here);
        }
        let file = folder.path().join(host);
        std::fs::write(&file, text).unwrap();
        let arguments = node_arguments("node.yml", &file);
        nodes.push(binary::start(&arguments, &[("PEER_RING_NODE_NAME", host)]));
    }
    let client = |at| Client::new(SocketAddr::from((Ipv4Addr::LOCALHOST, port(2, at))));
    for (at, node) in nodes.iter().enumerate() {
        until(&format!("{} is ready: {}", HOSTS[at], node.said()), PATIENCE, || {
            client(at).get("/readyz").is_some_and(|answer| answer.status == 200)
        });
    }
    assert_eq!(client(0).put("/v1/kv/default/greeting", "hello").unwrap().status, 204);
    assert_eq!(client(1).get("/v1/kv/default/greeting").unwrap().body, "hello");
}

#[test]
fn the_table_of_errors_has_every_failure() {
    let errors = include_str!("../../../../docs/errors.md");
    for code in peer_ring::Failure::CODES {
        assert!(errors.contains(&format!("`{code}`")), "{code}");
    }
}
