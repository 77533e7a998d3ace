//! Misconfigured nodes are rejected with a clear error, and do not affect other nodes.

use peer_ring_testkit::{PATIENCE, until};

use crate::harness::binary::{self, run};
use crate::harness::cluster::Cluster;
use crate::harness::growing::Growing;

/// Starts a node that should be rejected, and returns its exit code and output.
fn intruder(cluster: &Cluster, at: usize, variables: &[(&str, &str)]) -> (Option<i32>, String) {
    let config = cluster.config(at);
    let arguments = ["node", "--config", config.to_str().unwrap()];
    binary::start(&arguments, variables).ended(PATIENCE)
}

/// The last two of the three nodes, which are a cluster without the first.
fn last_two() -> Cluster {
    let mut cluster = Cluster::stopped();
    for at in 1..3 {
        cluster.write_config(at, "ring: {bootstrap_expect: 2}\n");
        cluster.launch(at);
    }
    (1..3).for_each(|at| cluster.wait_ready(at));
    cluster
}

/// A process's exit message: the last line, ignoring log lines from other threads.
fn complaint(said: &str) -> &str {
    said.lines().rfind(|line| line.starts_with("peer-ring: ")).unwrap_or_default()
}

/// Checks that the other nodes still work.
fn works(cluster: &Cluster, at: usize) {
    let put = cluster.http(at).put("/v1/kv/default/still", "here").unwrap();
    assert_eq!(put.status, 204, "{}", put.body);
}

#[test]
fn a_node_of_another_cluster_ends_with_both_names_and_hurts_nobody() {
    let cluster = last_two();
    let (code, said) = intruder(&cluster, 0, &[("PEER_RING_CLUSTER", "elsewhere")]);
    assert_eq!(code, Some(78), "{said}");
    let last = complaint(&said);
    assert!(last.starts_with("peer-ring: ") && last.contains("refused by"), "{said}");
    let names_both = |line: &str| line.contains("elsewhere") && line.contains("test");
    assert!(names_both(last), "{said}");
    assert!(cluster.said(1).lines().any(names_both), "{}", cluster.said(1));
    (1..3).for_each(|at| works(&cluster, at));
}

#[test]
fn who_is_refused_is_told_so_and_not_to_go_on_without_the_others() {
    let cluster = last_two();
    let config = cluster.config(0);
    let arguments = ["node", "--config", config.to_str().unwrap()];
    let _stranger = binary::start(&arguments, &[("PEER_RING_CLUSTER", "elsewhere")]);
    let mut said = String::new();
    until("it says who refuses it", PATIENCE, || {
        said = cluster.http(0).get("/readyz").map(|answer| answer.body).unwrap_or_default();
        said.contains("is reachable but refuses this node")
    });
    assert!(!said.contains("--lost"), "{said}");
}

#[test]
fn a_node_of_another_strategy_joins_and_takes_the_ring_as_it_is() {
    let cluster = last_two();
    let config = cluster.config(0);
    let arguments = ["node", "--config", config.to_str().unwrap()];
    let _stranger = binary::start(&arguments, &[("PEER_RING_RING_STRATEGY", "tokens")]);
    until("it is a member", PATIENCE, || {
        let ring = cluster.http(0).get("/v1/ring").map(|answer| answer.body).unwrap_or_default();
        ring.contains("\"name\":\"n1\"") && ring.contains("\"strategy\":\"balanced\"")
    });
}

#[test]
fn a_second_node_of_one_name_ends_with_an_error_and_the_first_goes_on() {
    let cluster = Cluster::start();
    let variables = [
        ("PEER_RING_LISTEN_PEERS", "127.0.0.1:0"),
        ("PEER_RING_LISTEN_HTTP", "null"),
        ("PEER_RING_LISTEN_RESP", "null"),
    ];
    // The node with the first name dials all others. All others dial the node with the last name.
    for (at, name) in [(0, "n1"), (2, "n3")] {
        let (code, said) = intruder(&cluster, at, &variables);
        assert_eq!(code, Some(78), "{said}");
        let last = complaint(&said);
        assert!(last.starts_with("peer-ring: ") && last.contains(name), "{said}");
        assert!(last.contains("in use"), "{said}");
        (0..3).for_each(|at| works(&cluster, at));
    }
}

#[test]
fn a_field_that_does_not_exist_is_named_with_its_line() {
    let cluster = Cluster::stopped();
    cluster.write_config(0, "ring:\n  partitons: 64\n");
    let (code, said) = intruder(&cluster, 0, &[]);
    assert_eq!(code, Some(78), "{said}");
    assert!(said.contains("ring.partitons: unknown field `partitons`"), "{said}");
    assert!(said.contains("| ") && said.contains("partitons: 64"), "{said}");
    assert!(!said.to_lowercase().contains("backtrace"), "{said}");
}

#[test]
fn a_port_in_use_is_named_with_its_field() {
    let mut cluster = Cluster::stopped();
    cluster.launch(0);
    until("n1 answers", PATIENCE, || cluster.http(0).get("/healthz").is_some());
    let (code, said) =
        intruder(&cluster, 1, &[("PEER_RING_LISTEN_RESP", &cluster.resp(0).to_string())]);
    assert_eq!(code, Some(71), "{said}");
    let expected = format!("node n2: listen.resp: cannot listen on {}", cluster.resp(0));
    assert!(said.contains(&expected), "{said}");
    let (code, said) = intruder(&cluster, 0, &[]);
    assert_eq!(code, Some(71), "{said}");
    assert!(said.contains("node n1: listen.peers: cannot listen on"), "{said}");
    assert!(cluster.http(0).get("/healthz").is_some());
}

#[test]
fn a_wrong_variable_is_named() {
    let cluster = Cluster::stopped();
    let (code, said) = intruder(&cluster, 0, &[("PEER_RING_RING_REPLICAS", "three")]);
    assert_eq!(code, Some(78));
    let expected = "\"three\" is not a whole number from 0 to 255";
    assert_eq!(said, format!("peer-ring: PEER_RING_RING_REPLICAS: {expected}\n"));
}

#[test]
fn a_command_line_that_is_wrong_has_its_own_exit_code() {
    let (code, said) = run(&["dev", "--nodes", "0"]);
    assert_eq!(code, Some(64), "{said}");
}

#[test]
fn a_data_directory_of_another_node_is_refused_with_what_to_do() {
    let mut cluster = Growing::new("data: {directory: '{folder}/d{at}'}\n");
    (0..2).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    let config = cluster.config(1);
    let arguments = ["node", "--config", config.to_str().unwrap()];
    let folder = config.parent().unwrap();
    cluster.kill(1);

    // A copy of another node's directory.
    let (copy, copied) = (folder.join("copy"), folder.join("d1/node.kept"));
    std::fs::create_dir(&copy).unwrap();
    std::fs::copy(copied, copy.join("node.kept")).unwrap();
    let variables = [("PEER_RING_DATA_DIRECTORY", copy.to_str().unwrap())];
    let (code, said) = binary::start(&arguments, &variables).ended(PATIENCE);
    assert_eq!(code, Some(78), "{said}");
    let last = complaint(&said);
    assert!(last.contains("/copy is the directory of n1, and this node is n2"), "{said}");
    // The node's own directory is unchanged.
    cluster.launch(1);
    cluster.wait_replicated();
}
