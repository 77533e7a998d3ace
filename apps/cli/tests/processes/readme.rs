//! The README's examples work as printed.

use std::net::{Ipv4Addr, SocketAddr};

use peer_ring_testkit::http::Client;
use peer_ring_testkit::{PATIENCE, ports, until};

use crate::harness::binary;

const HOSTS: [&str; 2] = ["host-a", "host-b"];

/// The file of the README for two hosts.
fn two_hosts() -> &'static str {
    let readme = include_str!("../../../../docs/first-cluster.md");
    let mut blocks = readme.split("```yaml\n").skip(1).filter_map(|rest| rest.split("```").next());
    blocks.find(|block| block.contains("host-a")).unwrap()
}

#[test]
fn the_file_for_two_hosts_lets_them_reach_each_other() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, two_hosts()).unwrap();
    let arguments = ["node", "--check", "--config", file.path().to_str().unwrap()];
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
        let arguments = ["node", "--config", file.to_str().unwrap()];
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
