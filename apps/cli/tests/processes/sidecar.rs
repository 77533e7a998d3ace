//! `peer-ring sidecar` beside a cluster that changes.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpStream};

use peer_ring_testkit::http::Client;
use peer_ring_testkit::process::Process;
use peer_ring_testkit::{PATIENCE, ports, until};

use crate::harness::binary::{self, run};
use crate::harness::growing::Growing;

pub fn three(more: &str) -> Growing {
    let mut cluster =
        Growing::new(&format!("ring: {{bootstrap_expect: 3, partitions: 16}}\n{more}"));
    (0..3).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    cluster
}

/// A ready sidecar that is told of the first node only, its HTTP client, and its Redis port.
pub fn sidecar(cluster: &Growing, flags: &str) -> (Process, Client, u16) {
    let (port, member) = (ports::free(2), cluster.peers(0));
    let line = format!(
        "sidecar --cluster test --member {member} --http {port} --resp {} {flags}",
        port + 1
    );
    let process = binary::start(&line.split_whitespace().collect::<Vec<_>>(), &[]);
    let mut client = Client::new((Ipv4Addr::LOCALHOST, port).into());
    until("it is ready", PATIENCE, || client.get("/readyz").is_some_and(|it| it.status == 200));
    (process, client, port + 1)
}

pub fn redis(port: u16, commands: &str) -> String {
    let (mut stream, mut replies) =
        (TcpStream::connect((Ipv4Addr::LOCALHOST, port)).unwrap(), String::new());
    stream.write_all(format!("{commands}\r\nQUIT\r\n").as_bytes()).unwrap();
    stream.read_to_string(&mut replies).unwrap();
    replies.replace("\r\n", " ")
}

#[test]
fn a_sidecar_serves_through_changes_of_the_ring_and_is_never_part_of_it() {
    let mut cluster = three("namespaces: {jobs: {}}\n");
    let ring = |cluster: &Growing| cluster.client(1).get("/v1/ring").unwrap().body;
    let before = ring(&cluster);
    let (process, mut client, resp) = sidecar(&cluster, "--namespace jobs");
    assert_eq!(redis(resp, "INCR n\r\nGET n"), ":1 $1 1 +OK ");
    assert_eq!(cluster.client(2).put("/v1/kv/jobs/n", "7").unwrap().status, 204);
    assert_eq!(client.get("/v1/kv/jobs/n").unwrap().body, "7", "it has no cache");
    let (code, said) =
        run(&["ring", "apply", "--remove", "n2", "--address", &client.address().to_string()]);
    assert!(code == Some(1) && said.contains("this node is a sidecar"), "{said}");
    assert!(!cluster.client(1).get("/v1/transfers").unwrap().body.contains("sidecar"));
    assert_eq!(ring(&cluster), before);

    cluster.launch(3);
    let mut count = 7;
    until("a fourth node has joined", PATIENCE, || {
        count += 1;
        assert_eq!(redis(resp, "INCR n"), format!(":{count} +OK "));
        cluster.client(3).get("/v1/replicated").is_some_and(|it| it.status == 200)
    });
    cluster.kill(0);
    for key in (0..40).map(|it| format!("/v1/kv/default/{it}")) {
        until("a write", PATIENCE, || client.put(&key, "v").unwrap().status == 204);
        assert_eq!(cluster.client(3).get(&key).unwrap().body, "v");
    }
    assert!(client.get("/metrics").unwrap().body.contains("\npeer_ring_records 0\n"));
    process.signal("TERM");
    assert_eq!(process.ended(PATIENCE).0, Some(0));
}

#[test]
fn a_cache_hides_the_writes_of_others_for_its_time_and_never_its_own() {
    let cluster = three("fronts: {resp: {allow_flush: true}}\n");
    let (_long, mut client, resp) = sidecar(&cluster, "--cache 1h");
    let (_short, mut brief, _) = sidecar(&cluster, "--cache 200ms");
    let (astray, mut tiny, _) = sidecar(&cluster, "--namespace nope --cache 1h --cache-memory 1");
    (0..2).for_each(|_| drop(tiny.get("/v1/kv/default/k")));
    assert!(tiny.get("/metrics").unwrap().body.contains("\npeer_ring_reads_cached_total 0\n"));
    until("it warns", PATIENCE, || astray.said().contains("no namespace \"nope\""));
    let path = "/v1/kv/default/k";
    assert_eq!(redis(resp, "GET k\r\nSET k 1\r\nGET k"), "$-1 +OK $1 1 +OK ");
    assert_eq!(brief.get(path).unwrap().body, "1");
    cluster.client(0).put(path, "2");
    until("the short cache has run out", PATIENCE, || brief.get(path).unwrap().body == "2");
    assert_eq!(redis(resp, "GET k"), "$1 1 +OK ");
    assert_eq!(redis(resp, "INCR k\r\nGET k"), ":3 $1 3 +OK ");
    assert_eq!(redis(resp, "GET {k}2"), "$-1 +OK ", "another key at the same position");
    client.delete(path);
    assert_eq!(redis(resp, "GET k"), "$-1 +OK ");
    assert!(client.get("/metrics").unwrap().body.contains("\npeer_ring_reads_cached_total 1\n"));
}
