//! Causal sessions and siblings while nodes hang and die, and in a backup.

use peer_ring_testkit::http::{Answer, Client};
use peer_ring_testkit::process::Process;
use peer_ring_testkit::{PATIENCE, until};

use crate::harness::binary::run;
use crate::harness::growing::Growing;

const NAMESPACES: &str =
    "namespaces: {feed: {consistency: causal}, carts: {consistency: siblings, r: 1, w: 1}}\n";

fn cluster(nodes: usize, more: &str) -> Growing {
    let ring = format!("ring: {{bootstrap_expect: {nodes}, partitions: 4}}\n");
    let mut cluster = Growing::new(&format!("{ring}{more}"));
    (0..nodes).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    cluster
}

/// A client that brings the header `peer-ring-NAME` of an earlier answer.
fn after(client: Client, name: &str, earlier: &Answer) -> Client {
    let name = format!("peer-ring-{name}");
    client.with_header(&format!("{name}: {}", earlier.header(&name).unwrap()))
}

fn command(cluster: &Growing, words: &str) -> String {
    let line = format!("{words} --address {}", cluster.http(0));
    let (code, said) = run(&line.split(' ').collect::<Vec<_>>());
    assert_eq!(code, Some(0), "{said}");
    said
}

#[test]
fn a_node_that_is_alone_serves_sessions_and_the_others_do_not_pretend_to_have_its_writes() {
    let mut cluster = cluster(3, NAMESPACES);
    let (post, cart) = ("/v1/kv/feed/post", "/v1/kv/carts/ada");
    let old = cluster.client(0).put(&format!("{post}?w=3"), "old").unwrap();
    let empty = cluster.client(0).get(cart).unwrap();
    let nodes: Vec<Process> = (0..3).map(|at| cluster.take(at)).collect();
    nodes[1..].iter().for_each(|node| node.signal("STOP"));
    let members = || cluster.client(0).get("/v1/ring").unwrap().body;
    until("n1 is alone", PATIENCE, || members().matches("\"down\"").count() == 2);

    let new = after(cluster.client(0), "session", &old).put(post, "new").unwrap();
    assert_eq!(new.status, 204, "{}", new.body);
    assert_eq!(after(cluster.client(0), "session", &new).get(post).unwrap().body, "new");
    assert_eq!(after(cluster.client(0), "context", &empty).put(cart, "tea").unwrap().status, 204);

    // The others may have those writes in their sockets. If not, they must say so.
    nodes[0].signal("STOP");
    nodes[1..].iter().for_each(|node| node.signal("CONT"));
    let mut session = after(cluster.client(1), "session", &new);
    let told = session.get(&format!("{post}?behind=fail")).unwrap();
    assert!(told.body == "new" || told.status >= 503, "{told:?}");
    assert_eq!(after(cluster.client(1), "context", &empty).put(cart, "jam").unwrap().status, 204);

    nodes[0].signal("CONT");
    until("the session goes on at n2", PATIENCE, || session.get(post).unwrap().body == "new");
    until("n3 has both carts", PATIENCE, || cluster.client(2).get(cart).unwrap().status == 300);
}

#[test]
fn an_owner_that_is_back_without_data_stops_no_session() {
    let mut cluster = cluster(3, NAMESPACES);
    [0, 2].into_iter().for_each(|at| cluster.kill(at));
    cluster.launch(0);
    let members = || cluster.client(1).get("/v1/ring").unwrap().body;
    until("n2 has n1 back", PATIENCE, || members().matches("\"down\"").count() == 1);
    for turn in 0..10 {
        let path = format!("/v1/kv/feed/{turn}");
        let written = cluster.client(1).put(&path, "v").unwrap();
        assert_eq!(written.status, 204, "{}", written.body);
        assert_eq!(after(cluster.client(1), "session", &written).get(&path).unwrap().body, "v");
    }
}

#[test]
fn a_namespace_keeps_its_values_when_it_becomes_causal_or_gets_siblings() {
    let data = "data: {directory: '{folder}/n{at}'}\n";
    let mut cluster = cluster(1, &format!("{data}namespaces: {{feed: {{}}, carts: {{}}}}\n"));
    let paths = ["/v1/kv/feed/k", "/v1/kv/carts/k"];
    paths.iter().for_each(|path| drop(cluster.client(0).put(path, "plain")));
    command(&cluster, "namespace set feed --consistency causal");
    command(&cluster, "namespace set carts --consistency siblings --merge set -w 1");
    cluster.kill(0);
    cluster.launch(0);
    cluster.wait_replicated();
    let folder = tempfile::tempdir().unwrap();
    for verb in ["backup", "restore"] {
        command(&cluster, &format!("{verb} {}", folder.path().join("backup").display()));
    }
    let listed = command(&cluster, "namespace list");
    assert!(listed.contains("causal") && listed.contains("siblings"), "{listed}");
    let mut client = cluster.client(0);
    for path in paths {
        assert_eq!(client.get(path).unwrap().body, "plain");
        client.put(path, "[]");
        assert_eq!(client.get(path).unwrap().body, "[]");
        client.delete(path);
        assert_eq!(client.get(path).unwrap().status, 404);
    }
}

#[test]
fn a_value_shows_its_expiry_after_a_change_to_siblings_until_it_is_replaced() {
    let cluster = cluster(3, "");
    let mut redis = cluster.redis(1);
    assert_eq!(redis.ask("SET k plain EXAT 4102444800"), "+OK");
    command(&cluster, "namespace set default --consistency siblings");
    until("n2 knows it", PATIENCE, || redis.ask("SIBLINGS k").ends_with(" plain]"));
    assert_eq!(redis.ask("EXPIRETIME k"), ":4102444800");
    let read = cluster.client(1).get("/v1/kv/default/k").unwrap();
    assert_eq!(read.header("peer-ring-expires"), Some("4102444800000"));
    assert_eq!([redis.ask("SET k sibling"), redis.ask("TTL k")], ["+OK", ":-1"]);
}

#[test]
fn a_backup_has_every_sibling_and_no_deleted_value() {
    let (from, to) = (cluster(1, NAMESPACES), cluster(1, NAMESPACES));
    let mut beside = from.client(0).with_header("peer-ring-context:");
    ["tea", "jam"].iter().for_each(|it| drop(beside.put("/v1/kv/carts/ada", it)));
    ["kept", "gone"]
        .iter()
        .for_each(|it| drop(from.client(0).put(&format!("/v1/kv/feed/{it}"), it)));
    from.client(0).delete("/v1/kv/feed/gone");
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("backup").display().to_string();
    command(&from, &format!("backup {file}"));
    for option in [" --only-missing", ""] {
        command(&to, &format!("restore {file}{option}"));
        let mut client = to.client(0);
        assert_eq!(client.get("/v1/kv/carts/ada").unwrap().body, r#"{"siblings":["dGVh","amFt"]}"#);
        assert_eq!(client.get("/v1/kv/feed/kept").unwrap().body, "kept");
        assert_eq!(client.get("/v1/kv/feed/gone").unwrap().status, 404);
    }
}
