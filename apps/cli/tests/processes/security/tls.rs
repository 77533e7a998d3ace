//! TLS between peers and for clients.

use std::path::Path;
use std::time::{Duration, SystemTime};
use std::{fs, thread};

use peer_ring_testkit::redis::Redis;
use peer_ring_testkit::{PATIENCE, until};

use super::{add_user, fail, succeed};
use crate::harness::binary;
use crate::harness::growing::Growing;

const EXPIRY: &str = "peer_ring_certificate_expires_at_seconds";

/// The block `tls` for the files of `peer-ring certs` in `folder`.
fn tls(folder: &Path, name: &str, modes: &str) -> String {
    let folder = folder.display();
    format!(
        "tls: {{{modes}, certificate: {folder}/{name}.pem, key: {folder}/{name}.key, \
         authority: {folder}/authority.pem}}\n"
    )
}

fn certs(folder: &Path, options: &str) {
    succeed(format!("certs {} --cluster test {options}", folder.display()).trim_end());
}

/// Lets the nodes that use `folder` trust exactly the authorities of these folders.
fn trust(folder: &Path, authorities: &[&Path]) {
    let read = |folder: &&Path| fs::read_to_string(folder.join("authority.pem")).unwrap();
    fs::write(folder.join("authority.pem"), authorities.iter().map(read).collect::<String>())
        .unwrap();
}

#[test]
fn a_node_without_the_clusters_certificate_gets_no_link_and_both_logs_say_why() {
    let folder = tempfile::tempdir().unwrap();
    let [ours, wrong, trusting] = ["ours", "wrong", "trusting"].map(|it| folder.path().join(it));
    [&ours, &wrong, &trusting].into_iter().for_each(|it| certs(it, ""));
    trust(&trusting, &[&ours]);
    certs(&ours, "--name expired --valid-for 3s");
    succeed(&format!("certs {} --cluster other --name other", ours.display()));
    thread::sleep(Duration::from_secs(4));
    let peer = |folder, name| tls(folder, name, "peers: required");
    let untrusted = "is not signed by a trusted authority";
    let cases = [
        (String::new(), "does not speak TLS", "requires TLS from its peers"),
        (peer(&wrong, "node"), untrusted, untrusted),
        (peer(&trusting, "node"), untrusted, "it rejects this node's certificate"),
        (peer(&ours, "expired"), "its certificate has expired", "which has expired"),
        (peer(&ours, "other"), "lacks the name test.cluster.internal", "is for another cluster"),
    ];
    for (config, member_says, stranger_says) in cases {
        let mut cluster = Growing::new(&peer(&ours, "node"));
        cluster.launch(0);
        cluster.configure(&config);
        cluster.launch(1);
        until(member_says, PATIENCE, || cluster.said(0).contains(member_says));
        until(stranger_says, PATIENCE, || {
            cluster.said(1).lines().any(|it| it.contains("no link") && it.contains(stranger_says))
        });
        assert!((0..2).all(|at| !cluster.said(at).contains(" linked ")), "{config}");
    }
}

#[test]
fn optional_tls_links_with_a_node_that_has_none_and_with_one_that_requires_it() {
    let folder = tempfile::tempdir().unwrap();
    certs(folder.path(), "");
    let [optional, required] =
        ["optional", "required"].map(|mode| tls(folder.path(), "node", &format!("peers: {mode}")));
    for pair in [["", &optional], [&optional, ""], [&optional, &required], [&required, &optional]] {
        let mut cluster = Growing::new("");
        for (at, config) in pair.iter().enumerate() {
            cluster.configure(&format!("ring: {{bootstrap_expect: 2, partitions: 4}}\n{config}"));
            cluster.launch(at);
        }
        cluster.wait_replicated();
    }
}

#[test]
fn links_over_tls_are_plain_unless_either_end_is_set_to_grpc() {
    let folder = tempfile::tempdir().unwrap();
    certs(folder.path(), "");
    let tls = tls(folder.path(), "node", "peers: required");
    for (ends, carrier) in
        [(["plain", "plain"], "Plain"), (["plain", "grpc"], "Grpc"), (["grpc", "plain"], "Grpc")]
    {
        let mut cluster = Growing::new("");
        cluster.configure(&format!("ring: {{bootstrap_expect: 2, partitions: 4}}\n{tls}"));
        for (at, end) in ends.into_iter().enumerate() {
            cluster.launch_with(at, &[("PEER_RING_NODE_LINK_CARRIER", end)]);
        }
        cluster.wait_replicated();
        let set = format!("SET key {}", "v".repeat(3_000_000));
        for at in 0..2 {
            let mut redis = Redis::to(cluster.resp(at));
            until("a large value is stored", PATIENCE, || redis.ask(&set) == "+OK");
        }
        for said in [cluster.said(0), cluster.said(1)] {
            let linked: Vec<_> = said.lines().filter(|it| it.contains(" linked ")).collect();
            let has_it = |line: &&str| line.contains(&format!("carrier={carrier}"));
            assert!(!linked.is_empty() && linked.iter().all(has_it), "{said}");
        }
    }
}

#[test]
fn the_authority_the_certificates_and_a_password_rotate_under_load_and_no_request_fails() {
    let folder = tempfile::tempdir().unwrap();
    let [live, next] = ["live", "next"].map(|it| folder.path().join(it));
    certs(&live, "--valid-for 1d");
    certs(&next, "--valid-for 2d");
    let users = live.join("users");
    fs::write(&users, "default nopass\n").unwrap();
    let old = add_user(&live, "shop read,write:default");
    let mut cluster = Growing::new(&format!(
        "ring: {{bootstrap_expect: 3, partitions: 16}}\nusers: {{file: {}}}\n{}",
        users.display(),
        tls(&live, "node", "peers: required, resp: required, http: optional"),
    ));
    // The last load sends 25 MB at once, and shares the machine with other tests.
    let patient = [("PEER_RING_REQUESTS_TIMEOUT_MS", "30000")];
    (0..3).for_each(|at| cluster.launch_with(at, &patient));
    cluster.wait_replicated();
    let bench = |cluster: &Growing, trusted: &Path, password: &str, load: &str| {
        format!(
            "bench mixed --clients 4 --keys 50 --warm-up 0s --user shop --password {password} \
             --authority {}/authority.pem --address {},{} {load}",
            trusted.display(),
            cluster.resp(0),
            cluster.resp(1),
        )
    };
    let load = bench(&cluster, &live, &old, "--rate 100 --duration 10s");
    let load = binary::start(&load.split(' ').collect::<Vec<_>>(), &[]);
    until("the load is connected", PATIENCE, || {
        cluster.metric(0, "peer_ring_kv_connections_opened_total{front=\"redis\"}") >= Some(5)
    });
    let all_reload = |what: &str, change: &dyn Fn()| {
        let count = |at| cluster.said(at).matches(&format!("reloaded {what}")).count();
        let before = [0, 1, 2].map(count);
        change();
        until(what, PATIENCE, || (0..3).all(|at| count(at) > before[at]));
    };
    let for_peers = "the certificates for peers";
    all_reload(for_peers, &|| trust(&live, &[&live, &next]));
    all_reload(for_peers, &|| {
        for file in ["node.pem", "node.key"] {
            fs::copy(next.join(file), live.join(file)).unwrap();
        }
    });
    all_reload(for_peers, &|| trust(&live, &[&next]));
    let new = add_user(&next, "shop read,write:default");
    let next_users = fs::read_to_string(next.join("users")).unwrap() + "default nopass\n";
    all_reload("the users", &|| fs::write(&users, &next_users).unwrap());
    let (code, said) = load.ended(PATIENCE);
    assert_eq!(code, Some(0), "{said}");

    // Only the new files can make these links and connections.
    cluster.kill(2);
    cluster.launch_with(2, &patient);
    cluster.wait_replicated();
    let large = "--requests 20 --size 500000 --pipeline 8 --timeout 30s";
    succeed(&bench(&cluster, &next, &new, large));
    fail(&bench(&cluster, &next, &old, "--requests 1"), "WRONGPASS");
    let now_s = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs();
    let hours_left = (cluster.metric(0, EXPIRY).unwrap() - now_s) / 3_600;
    assert_eq!(hours_left, 47);
}

#[test]
fn a_client_is_told_what_tls_it_lacks() {
    let folder = tempfile::tempdir().unwrap();
    let [ours, wrong] = ["ours", "wrong"].map(|it| folder.path().join(it));
    [&ours, &wrong].into_iter().for_each(|it| certs(it, ""));
    let mut cluster =
        Growing::new(&tls(&ours, "node", "peers: required, resp: required, http: required"));
    cluster.launch(0);
    let (http, resp) = (cluster.http(0), cluster.resp(0));
    let trusting = |folder: &Path| format!("--authority {}/authority.pem", folder.display());
    succeed(&format!("wait --replicated --timeout 30 --address {http} {}", trusting(&ours)));
    succeed(&format!("status --address {http} {}", trusting(&ours)));
    fail(&format!("status --address {http} {}", trusting(&wrong)), "not signed by a trusted");
    fail(&format!("status --address {http}"), "this port requires TLS; see --authority");
    fail(&format!("bench put --address {resp}"), "requires TLS: see --authority");
}

#[test]
fn a_file_that_is_wrong_stops_a_start_and_not_a_running_node() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    certs(folder, "");
    let mut cluster = Growing::new(&tls(folder, "node", "peers: required"));
    cluster.launch(0);
    cluster.wait_replicated();
    fs::copy(folder.join("authority.key"), folder.join("node.key")).unwrap();
    let says = "node.key: it is not the key of the certificate";
    until("the log says so", PATIENCE, || cluster.said(0).contains(says));
    assert_eq!(cluster.client(0).put("/v1/kv/default/k", "v").unwrap().status, 204);
    assert!(succeed(&format!("status --address {}", cluster.http(0))).contains("invalid file:"));
    fail(&format!("node --check --config {}", cluster.config(0).display()), says);
}

#[test]
fn a_renewal_keeps_the_names_and_a_failed_one_keeps_the_files() {
    let folder = tempfile::tempdir().unwrap();
    let [ours, wrong] = ["ours", "wrong"].map(|it| folder.path().join(it));
    [&ours, &wrong].into_iter().for_each(|it| certs(it, "--host kv.example.org"));
    let renew = format!("certs {}", ours.display());
    assert!(succeed(&renew).contains("test.cluster.internal, kv.example.org, localhost"));
    let own = || ["node.pem", "node.key"].map(|file| fs::read(ours.join(file)).unwrap());
    let before = own();
    fs::copy(wrong.join("authority.key"), ours.join("authority.key")).unwrap();
    fail(&renew, "nothing was written");
    assert_eq!(own(), before);
}
