//! A cluster that loses its founder or a majority of its votes needs at most one command to
//! recover, and names that command.

use peer_ring_testkit::{PATIENCE, until};

use crate::harness::binary::run;
use crate::harness::cluster::Cluster;
use crate::harness::growing::Growing;

/// The reason that a node gives for not being ready.
fn reason(cluster: &Growing, at: usize) -> String {
    cluster.client(at).get("/readyz").map(|answer| answer.body).unwrap_or_default()
}

/// The identity of the cluster that a node is in; empty while it has no ring.
fn cluster_id(cluster: &Growing, at: usize) -> String {
    let ring = cluster.client(at).get("/v1/ring").map(|answer| answer.body).unwrap_or_default();
    let (_, rest) = ring.split_once("\"cluster_id\":\"").unwrap_or_default();
    rest.split('"').next().unwrap_or_default().to_owned()
}

#[test]
fn two_of_three_that_restart_at_once_are_named_with_the_order_that_mends_it() {
    let mut cluster = Growing::new("ring: {bootstrap_expect: 3, settle_delay_ms: 200}\n");
    (0..3).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    let put = cluster.client(0).put("/v1/kv/default/kept?n=3&w=3", "by the one that stayed");
    assert_eq!(put.unwrap().status, 204);
    for at in [1, 2] {
        cluster.kill(at);
    }
    for at in [1, 2] {
        cluster.launch(at);
    }
    let order = "peer-ring ring recover --lost n2 n3";
    until("those that restarted say what to order", PATIENCE, || {
        [1, 2].iter().all(|at| reason(&cluster, *at).contains(order))
    });
    let address = cluster.http(0).to_string();
    let (_, said) = run(&["ring", "--address", &address]);
    assert!(said.contains("\nstuck: ring ") && said.contains(order), "{said}");
    let all = [0, 1, 2].map(|at| cluster.http(at).to_string()).join(",");
    let (_, said) = run(&["status", "--address", &all]);
    assert_eq!(said.matches(order).count(), 1, "{said}");
    until("the log of the one that stayed says it, too", PATIENCE, || {
        cluster.said(0).contains(order)
    });

    let arguments = order.split(' ').skip(1).chain(["--yes", "--address", &address]);
    let (code, said) = run(&arguments.collect::<Vec<_>>());
    assert!(code == Some(0) && said.contains(": recovered"), "{said}");
    cluster.wait_replicated();
    let kept = cluster.client(1).get("/v1/kv/default/kept").unwrap();
    assert_eq!((kept.status, kept.body.as_str()), (200, "by the one that stayed"));
    until("that it is over is said", PATIENCE, || {
        cluster.said(0).contains("the ring can be decided again")
    });
    // All three vote again: one may be lost.
    cluster.kill(0);
    cluster.launch(0);
    cluster.wait_replicated();
}

#[test]
fn a_lone_founder_that_restarts_and_is_told_of_nobody_is_found_by_its_cluster() {
    let mut cluster = Growing::new("ring: {bootstrap_expect: 1, settle_delay_ms: 200}\n");
    cluster.launch(0);
    cluster.wait_replicated();
    (1..3).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    let founded = cluster_id(&cluster, 1);
    cluster.kill(0);
    // The node lists only itself as a member, and has lost all its state.
    cluster.launch(0);
    until("it has a ring", PATIENCE, || !cluster_id(&cluster, 0).is_empty());
    assert_eq!(cluster_id(&cluster, 0), founded);
    cluster.wait_replicated();
}

/// Where a node listens for its `peers`, or for `http`.
fn listens(cluster: &Cluster, at: usize, what: &str) -> String {
    let config = std::fs::read_to_string(cluster.config(at)).unwrap();
    let (_, rest) = config.split_once(&format!("{what}: '")).unwrap();
    rest.split('\'').next().unwrap().to_owned()
}

#[test]
fn who_is_missing_to_found_a_cluster_is_named_everywhere_and_need_not_come() {
    let mut cluster = Cluster::stopped();
    (0..2).for_each(|at| cluster.launch(at));
    let mut client = cluster.http(0);
    until("n3 is waited for", PATIENCE, || {
        let answer = client.get("/readyz").map(|answer| answer.body).unwrap_or_default();
        answer.contains("2 of 3 nodes are present (n1, n2); waiting for n3;")
    });
    let address = listens(&cluster, 0, "http");
    let order = "peer-ring ring recover --lost n3";
    for question in ["status", "ring"] {
        let (code, said) = run(&[question, "--address", &address]);
        assert!(code == Some(1) && said.contains(order), "{question}: {said}");
    }
    until("the log names it", PATIENCE, || cluster.said(0).contains("(n1, n2), unreachable: n3;"));
    until("and warns", PATIENCE, || {
        let said = cluster.said(0);
        said.lines().any(|line| line.contains("WARN") && line.contains(order))
    });
    let (code, said) = run(&["ring", "recover", "--lost", "n3", "--yes", "--address", &address]);
    assert!(code == Some(0) && said.contains("ring 1: recovered"), "{said}");
    (0..2).for_each(|at| cluster.wait_ready(at));
}

#[test]
fn a_node_that_cannot_leave_while_another_is_down_says_so() {
    let mut cluster = Growing::new("ring: {settle_delay_ms: 100, leave_on_stop: true}\n");
    (0..4).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    cluster.kill(2);
    let address = cluster.http(3).to_string();
    assert_eq!(run(&["leave", "--address", &address]).0, Some(0));
    let why = "n4 waits to leave, and ring ";
    until("status says why it is still there", PATIENCE, || {
        let (_, said) = run(&["status", "--address", &address]);
        said.contains(why) && said.contains("n3 is down")
    });
    let transfers = cluster.client(3).get("/v1/transfers").unwrap().body;
    assert!(transfers.contains(&format!("\"stuck\":\"{why}")), "{transfers}");
    let process = cluster.take(3);
    process.signal("TERM");
    until("its log does, too", PATIENCE, || {
        process.said().lines().any(|it| it.contains("leaving: ring ") && it.contains(why))
    });
    cluster.launch(2);
    let (code, said) = process.ended(PATIENCE);
    assert!(
        code == Some(0) && said.contains("left: other nodes now own this node's partitions"),
        "{said}"
    );
}

#[test]
fn who_lost_most_copies_of_a_partition_gets_the_rest_when_all_lost_names_start_again() {
    let mut cluster = Growing::new("ring: {settle_delay_ms: 100, evict_after_ms: 1000}\n");
    (0..5).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    for key in 0..100 {
        let put = cluster.client(0).put(&format!("/v1/kv/default/k{key}?n=3&w=3"), "v");
        assert_eq!(put.unwrap().status, 204);
    }
    cluster.kill(1);
    cluster.kill(2);
    let address = cluster.http(0).to_string();
    let remedy = "if n2 and n3 are gone for good, start nodes under all of these names";
    until("what to do is said", PATIENCE, || {
        run(&["ring", "--address", &address]).1.contains(remedy)
    });
    let (_, said) = run(&["ring", "plan", "--address", &address]);
    assert!(said.contains("start nodes under all of their names"), "{said}");
    let order = ["ring", "recover", "--lost", "n2", "--yes", "--address", &address];
    let (code, said) = run(&order);
    assert!(code == Some(1) && said.contains("nothing was done"), "{said}");
    cluster.launch(1);
    cluster.launch(2);
    cluster.wait_replicated();
    for key in 0..100 {
        let got = cluster.client(1).get(&format!("/v1/kv/default/k{key}")).unwrap();
        assert_eq!((got.status, got.body.as_str()), (200, "v"), "k{key}");
    }
}

#[test]
fn the_last_copy_serves_quorums_after_a_recovery() {
    // Of three nodes the voters' majority is lost, too. Of five it is not.
    for nodes in [3, 5] {
        let mut cluster = Growing::new("ring: {settle_delay_ms: 100}\n");
        (0..nodes).for_each(|at| cluster.launch(at));
        cluster.wait_replicated();
        let mut client = cluster.client(0);
        for key in 0..100 {
            assert_eq!(
                client.put(&format!("/v1/kv/default/k{key}?n=3&w=3"), "v").unwrap().status,
                204
            );
        }
        (1..3).for_each(|at| cluster.kill(at));
        let address = cluster.http(0).to_string();
        let order = ["ring", "recover", "--lost", "n2", "n3", "--yes", "--address", &address];
        until("the order is carried out", PATIENCE, || run(&order).0 == Some(0));
        cluster.wait_replicated();
        for key in 0..100 {
            assert_eq!(client.get(&format!("/v1/kv/default/k{key}")).unwrap().body, "v", "k{key}");
        }
    }
}

#[test]
fn a_peers_address_that_is_another_port_of_it_is_suspected() {
    let mut cluster = Cluster::stopped();
    let (peers, http) = (listens(&cluster, 1, "peers"), listens(&cluster, 1, "http"));
    let text = std::fs::read_to_string(cluster.config(0)).unwrap();
    std::fs::write(cluster.config(0), text.replace(&peers, &http)).unwrap();
    (0..2).for_each(|at| cluster.launch(at));
    until("the port is suspected", PATIENCE, || cluster.said(0).contains("(listen.peers)?"));
}

#[test]
fn a_node_that_was_declared_lost_stops_and_brings_nothing_back() {
    let mut cluster = Growing::new(
        "ring: {bootstrap_expect: 3, partitions: 4}\ndata: {directory: '{folder}/{at}'}",
    );
    (0..3).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    cluster.kill(0);
    until("the two others take a write", PATIENCE, || {
        cluster.client(1).put("/v1/kv/default/lost", "v").is_some_and(|it| it.status == 204)
    });
    (1..3).for_each(|at| cluster.kill(at));
    cluster.launch(0);
    let order = format!("ring recover --lost n2 n3 --yes --address {}", cluster.http(0));
    until("the order is taken", PATIENCE, || {
        run(&order.split(' ').collect::<Vec<_>>()).0 == Some(0)
    });
    cluster.launch(1);
    until("it says why it stops", PATIENCE, || {
        cluster.said(1).contains("`ring recover` has gone on without this node")
    });
    cluster.kill(1);
    cluster.wait_replicated();
    assert_eq!(cluster.client(0).get("/v1/kv/default/lost").unwrap().status, 404);
}
