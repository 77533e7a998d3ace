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

const ON_DISK: &str =
    "ring: {bootstrap_expect: 3, partitions: 4}\ndata: {directory: '{folder}/{at}'}\n";
const OLDER: &[(&str, &str)] = &[("PEER_RING_LINKS_WIRE_MAX", "5")];

fn order(cluster: &Growing, words: &str) -> (Option<i32>, String) {
    run(&format!("{words} --address {}", cluster.http(0)).split(' ').collect::<Vec<_>>())
}

fn recover_alone(cluster: &mut Growing) {
    (1..3).for_each(|at| cluster.kill(at));
    until("the order is taken", PATIENCE, || {
        order(cluster, "ring recover --lost n2 n3 --yes").0 == Some(0)
    });
}

/// Only n2 and n3 have the key `lost`, and n1 goes on without them. Then n2 returns.
fn return_after_a_recovery(variables: &[(&str, &str)]) -> Growing {
    let mut cluster = Growing::new(ON_DISK);
    (0..3).for_each(|at| cluster.launch_with(at, variables));
    cluster.wait_replicated();
    cluster.kill(0);
    until("the two others take a write", PATIENCE, || {
        cluster.client(1).put("/v1/kv/default/lost", "its value").is_some_and(|it| it.status == 204)
    });
    // Until its decision is logged, the write is not among the records.
    assert_eq!(cluster.client(1).put("/v1/kv/default/lost", "its value").unwrap().status, 204);
    (1..3).for_each(|at| cluster.kill(at));
    cluster.launch_with(0, variables);
    recover_alone(&mut cluster);
    cluster.launch_with(1, variables);
    cluster
}

#[test]
fn a_node_that_was_declared_lost_sets_its_records_aside_and_joins_again() {
    let cluster = return_after_a_recovery(&[]);
    until("it is a member", PATIENCE, || order(&cluster, "ring").1.contains("n2"));
    cluster.wait_replicated();
    assert_eq!(cluster.client(1).get("/v1/kv/default/lost").unwrap().status, 404);
    assert!(cluster.said(1).contains("records.set-aside"), "{}", cluster.said(1));
    let aside =
        std::fs::read_to_string(cluster.config(1).with_file_name("2/records.set-aside")).unwrap();
    assert!(aside.ends_with("lost\tits value\n") && aside.lines().count() == 1, "{aside}");
}

#[test]
fn it_sets_its_plain_records_aside_too_and_also_after_a_change_of_partitions() {
    for partitions in [None, Some(2)] {
        let mut cluster =
            Growing::new(&format!("{ON_DISK}namespaces: {{plain: {{consistency: quorum}}}}\n"));
        (0..3).for_each(|at| cluster.launch(at));
        cluster.wait_replicated();
        cluster.kill(0);
        until("the two others take a write", PATIENCE, || {
            cluster
                .client(1)
                .put("/v1/kv/plain/lost", "its value")
                .is_some_and(|it| it.status == 204)
        });
        (1..3).for_each(|at| cluster.kill(at));
        cluster.launch(0);
        recover_alone(&mut cluster);
        cluster.wait_replicated();
        if let Some(partitions) = partitions {
            let (code, said) = order(&cluster, &format!("ring apply --partitions {partitions}"));
            assert_eq!(code, Some(0), "{said}");
            until("the partitions are merged", PATIENCE, || {
                cluster
                    .client(0)
                    .get("/v1/ring")
                    .is_some_and(|it| it.body.contains(r#""partitions":2"#))
            });
        }
        cluster.launch(1);
        let aside = cluster.config(1).with_file_name("2/records.set-aside");
        until("the value is set aside, and the log says so", PATIENCE, || {
            std::fs::read_to_string(&aside).is_ok_and(|it| it.ends_with("lost\tits value\n"))
                && cluster.said(1).contains("records.set-aside")
        });
    }
}

#[test]
fn a_survivor_that_has_restarted_reports_the_loss_of_partitions_that_it_never_owned() {
    let mut cluster = Growing::new(&ON_DISK.replace("expect: 3", "expect: 4"));
    (0..4).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    let marker = cluster.config(0).with_file_name("1/holds-records");
    until("it has noted the records of its three partitions", PATIENCE, || {
        (0..40).for_each(|at| _ = cluster.client(0).put(&format!("/v1/kv/default/{at}"), "v"));
        std::fs::read(&marker).is_ok_and(|flags| flags.iter().filter(|it| **it == 1).count() == 3)
    });
    (0..4).for_each(|at| cluster.kill(at));
    cluster.launch(0);
    until("the order is taken", PATIENCE, || {
        order(&cluster, "ring recover --lost n2 n3 n4 --yes").0 == Some(0)
    });
    until("it says so", PATIENCE, || {
        order(&cluster, "status").1.contains("lost: the data in 1 partition")
    });
}

#[test]
fn before_an_upgrade_is_final_a_node_that_was_declared_lost_stops_and_brings_nothing_back() {
    let mut cluster = return_after_a_recovery(OLDER);
    until("it says why it stops", PATIENCE, || {
        cluster.said(1).contains("`ring recover` has gone on without this node")
    });
    cluster.kill(1);
    cluster.wait_replicated();
    assert_eq!(cluster.client(0).get("/v1/kv/default/lost").unwrap().status, 404);
}

#[test]
fn a_survivor_amid_a_repair_goes_back_to_its_checkpoint_also_after_a_restart() {
    let in_memory = "directory: '{folder}/{at}'";
    for data in [in_memory, "cache_bytes_max: 0, directory: '{folder}/{at}'"] {
        let slow = "transfers: {bytes_per_second: 20000}";
        let mut cluster = Growing::new(&(ON_DISK.replace(in_memory, data) + slow));
        (0..3).for_each(|at| cluster.launch(at));
        cluster.wait_replicated();
        let fill = |cluster: &Growing, value: &str| {
            for first in (0..6_000).step_by(200) {
                let pairs: String =
                    (first..first + 200).map(|at| format!(" {{t}}{at} {value}")).collect();
                until("it is written", PATIENCE, || {
                    cluster.redis(1).ask(&format!("MSET{pairs}")).contains("OK")
                });
            }
        };
        fill(&cluster, "old");
        cluster.wait_replicated();
        cluster.kill(0);
        fill(&cluster, &"new".repeat(30));
        cluster.launch(0);
        // A read of a majority would run at the proposer alone.
        until("a read repairs one key", PATIENCE, || {
            cluster
                .client(0)
                .get("/v1/kv/default/%7Bt%7D5999?r=3")
                .is_some_and(|it| it.body.starts_with("new"))
        });
        (0..3).for_each(|at| cluster.kill(at));
        cluster.launch(0);
        recover_alone(&mut cluster);
        cluster.wait_replicated();
        let keys: String = (0..6_000).step_by(7).map(|at| format!(" {{t}}{at}")).collect();
        let values = cluster.redis(0).ask(&format!("MGET{keys}"));
        assert_eq!(values.matches("old").count(), 858, "{data}: {}", cluster.said(0));
        assert!(cluster.said(0).contains("goes back to its last whole state"));
    }
}

#[test]
fn a_disk_that_is_put_back_in_place_is_refuted_by_witnesses() {
    let mut cluster = Growing::new(ON_DISK);
    (0..3).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    cluster.kill(2);
    let (data, snapshot) = ["3", "snapshot"].map(|it| cluster.config(2).with_file_name(it)).into();
    let shell = |line: &str| {
        let status =
            std::process::Command::new("sh").args(["-c", line]).args([&data, &snapshot]).status();
        assert!(status.unwrap().success());
    };
    shell(r#"cp -r "$0" "$1""#);
    cluster.launch(2);
    cluster.wait_replicated();
    cluster.kill(1);
    until("n1 and n3 take a write", PATIENCE, || {
        cluster.client(0).put("/v1/kv/default/k", "v").is_some_and(|it| it.status == 204)
    });
    cluster.kill(2);
    shell(r#"find "$0" -type f -delete && cp -r "$1"/. "$0""#);
    cluster.launch(2);
    until("it notices", PATIENCE, || cluster.said(2).contains("as after a disk was rolled back"));
    cluster.launch(1);
    cluster.wait_replicated();
    cluster.kill(0);
    until("the two others have the write", PATIENCE, || {
        cluster.client(1).get("/v1/kv/default/k").is_some_and(|it| it.body == "v")
    });
}

#[test]
fn a_node_that_was_only_down_gives_up_what_it_wrote_with_a_disk_that_was_put_back() {
    fork_and_recover(false);
}

#[test]
fn a_fork_with_as_many_rings_as_its_witness_gives_up_and_refuses_the_order() {
    fork_and_recover(true);
}

/// The disk of n3 is put back while n1 is down, and n2 serves with it. Both sides change the ring: n1's more often,
/// unless they `are_tied`.
fn fork_and_recover(are_tied: bool) {
    let mut cluster = Growing::new(ON_DISK);
    (0..3).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    (1..3).for_each(|at| cluster.kill(at));
    let (data, snapshot) = ["3", "snapshot"].map(|it| cluster.config(2).with_file_name(it)).into();
    let shell = |line: &str| {
        let status =
            std::process::Command::new("sh").args(["-c", line]).args([&data, &snapshot]).status();
        assert!(status.unwrap().success());
    };
    // The pause lets the witnesses persist what they were told.
    let write = |cluster: &Growing, key: &str| {
        until("two nodes take a write", PATIENCE, || {
            cluster
                .client(2)
                .put(&format!("/v1/kv/default/{key}"), "v")
                .is_some_and(|it| it.status == 204)
        });
        std::thread::sleep(2 * peer_ring_core::reconfiguration::witness::COUNT_EVERY);
    };
    shell(r#"cp -r "$0" "$1""#);
    cluster.launch(2);
    write(&cluster, "%7Bt%7Dfirst");
    for name in ["a", "b", "c"].into_iter().take(if are_tied { 1 } else { 3 }) {
        until("the ring changes", PATIENCE, || {
            order(&cluster, &format!("namespace create {name}")).0 == Some(0)
        });
    }
    let epoch = |cluster: &Growing, at: usize| {
        let ring = cluster.client(at).get("/v1/ring").unwrap().body;
        serde_json::from_str::<serde_json::Value>(&ring).unwrap()["epoch"].as_u64().unwrap()
    };
    let known = epoch(&cluster, 0);
    [0, 2].into_iter().for_each(|at| cluster.kill(at));
    shell(r#"find "$0" -type f -delete && cp -r "$1"/. "$0""#);
    (1..3).for_each(|at| cluster.launch(at));
    write(&cluster, "%7Bt%7Dforked");
    let at_n2 = format!("--address {}", cluster.http(1));
    let order_n2 = |words: &str| run(&Vec::from_iter(words.split(' ').chain(at_n2.split(' '))));
    let create = "namespace create space --consistency quorum";
    until("the fork has a namespace", PATIENCE, || order_n2(create).0 == Some(0));
    until("it has a key", PATIENCE, || {
        cluster.client(1).put("/v1/kv/space/k", "v").is_some_and(|it| it.status == 204)
    });
    until("the fork has as many rings", PATIENCE, || {
        let own = epoch(&cluster, 1);
        let has_enough = !are_tied || own >= known;
        if !has_enough {
            order_n2(&format!("namespace create fork{own}"));
        }
        has_enough
    });
    cluster.kill(2);
    cluster.launch(0);
    until("n2 notices", PATIENCE, || cluster.said(1).contains("as after a disk was rolled back"));
    cluster.launch(2);
    if are_tied {
        until("n2 sends the operator to n1", PATIENCE, || {
            order_n2("status").1.contains("it keeps its ring")
        });
        let (code, said) = order_n2("ring recover --lost n2 n3 --yes");
        assert!(code == Some(1) && said.contains("nothing was done: n1"), "{said}");
    }
    until("it goes on", PATIENCE, || {
        order(&cluster, "ring recover --lost n2 n3 --yes").0 == Some(0)
    });
    cluster.wait_replicated();
    for at in 0..3 {
        assert_eq!(cluster.redis(at).ask("MGET {t}first {t}forked"), "*[v $-1]");
    }
    assert!(cluster.said(1).contains("gone on without a namespace"));
    until("the name is free", PATIENCE, || order(&cluster, create).0 == Some(0));
    cluster.wait_replicated();
    assert_eq!(cluster.client(0).get("/v1/kv/space/k?r=3").unwrap().status, 404);
}

#[test]
fn an_upgrade_is_finalized_once_all_can_and_then_shuts_out_older_nodes() {
    let mut cluster = Growing::new(ON_DISK);
    (0..3).for_each(|at| cluster.launch_with(at, if at == 2 { OLDER } else { &[] }));
    cluster.wait_replicated();
    assert!(order(&cluster, "status").1.contains("peer-ring ring finalize"));
    let (code, said) = order(&cluster, "ring finalize");
    assert!(code == Some(1) && said.contains("n3 must speak wire version 7"), "{said}");
    cluster.restart(2);
    until("it is final", PATIENCE, || order(&cluster, "ring finalize").0 == Some(0));
    assert_eq!(order(&cluster, "ring finalize").0, Some(0), "and stays so");
    cluster.wait_replicated();
    assert!(!order(&cluster, "status").1.contains("finalize"));
    let kept = std::fs::read(cluster.config(0).with_file_name("1/node.kept")).unwrap();
    assert_eq!(kept[14], 4, "older builds read up to version 3");
    cluster.kill(2);
    cluster.launch_with(2, OLDER);
    until("it is refused", PATIENCE, || cluster.said(2).contains("finalized with protocol 7"));
}
