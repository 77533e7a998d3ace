//! The Rust client of a program that is no member, beside a cluster that changes.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use peer_ring::security::{CertificateFiles, PeerTls};
use peer_ring_kv::Ttl;
use peer_ring_kv::change::{Change, Edit};
use peer_ring_kv::client::{ConnectError, Remote};
use peer_ring_testkit::{PATIENCE, until};
use tokio::runtime::Runtime;

use crate::harness::binary::run;
use crate::harness::growing::Growing;
use crate::sidecar::three;

fn connect(runtime: &Runtime, cluster: &Growing) -> Remote {
    runtime.block_on(Remote::to([cluster.peers(0).to_string()]).cluster("test").connect()).unwrap()
}

/// Clears its flag even if the test fails, so that the test's other thread ends.
struct Clears<'a>(&'a AtomicBool);

impl Drop for Clears<'_> {
    fn drop(&mut self) {
        self.0.store(false, Ordering::Relaxed);
    }
}

#[test]
fn no_command_fails_or_counts_twice_while_nodes_join_leave_and_die_and_partitions_split() {
    let (mut cluster, runtime) = (three(""), Runtime::new().unwrap());
    let store = connect(&runtime, &cluster);
    let (client, goes_on) = (store.clone().timeout(Duration::from_secs(20)), AtomicBool::new(true));
    let count = async {
        let mut round = 0;
        while goes_on.load(Ordering::Relaxed) {
            round += 1;
            for key in (0..32).map(|key| key.to_string()) {
                assert_eq!(
                    client.increment(key.clone(), 1, Ttl::Never).await,
                    Ok(Ok(round)),
                    "{key}"
                );
                assert_eq!(client.get(key).await.unwrap().unwrap().value, round.to_string());
            }
        }
        round
    };
    let ring = || store.handle().view().ring.clone().filter(|ring| !ring.is_changing());
    let rounds = std::thread::scope(|scope| {
        let (counter, stop) = (scope.spawn(|| runtime.block_on(count)), Clears(&goes_on));
        let order = |cluster: &Growing, at, words: &str| {
            let (code, said) = run(&format!("{words} --address {}", cluster.http(at))
                .split(' ')
                .collect::<Vec<_>>());
            assert_eq!(code, Some(0), "{said}");
        };
        cluster.launch(3);
        until("n4 has joined", PATIENCE, || ring().is_some_and(|it| it.members().len() == 4));
        order(&cluster, 1, "ring apply --partitions 32");
        until("they are split", PATIENCE, || {
            ring().is_some_and(|it| it.partitions().count() == 32)
        });
        // It is the only member that the client was told of.
        order(&cluster, 0, "leave --wait");
        order(&cluster, 1, "wait --safe-to-stop");
        cluster.kill(1);
        until("others are primaries", PATIENCE, || {
            ring().is_some_and(|it| !it.deposed().is_empty())
        });
        drop(stop);
        counter.join().unwrap()
    });
    assert!(rounds > 1, "{rounds}");
}

#[test]
fn a_write_goes_straight_to_its_primary_and_a_request_id_is_that_of_http() {
    let (cluster, runtime) = (three(""), Runtime::new().unwrap());
    let store = connect(&runtime, &cluster);
    for key in 0..16 {
        until("it is written without a detour", PATIENCE, || {
            let (_, traces) = runtime.block_on(store.handle().traced(store.put(
                key.to_string(),
                "v",
                Ttl::Never,
            )));
            let forwards: Vec<_> =
                traces[0].spans.iter().filter(|span| span.name == "forward").collect();
            matches!(forwards[..], [_, served] if served.node == traces[0].primary)
        });
    }
    let order = Change::new(Edit::Increment { by: 5, expires: None }).with_id("order-17");
    for _ in 0..2 {
        assert_eq!(
            runtime.block_on(store.change("sum", order.clone())).unwrap().found.unwrap().value,
            "5"
        );
    }
    let again = cluster
        .client(1)
        .with_header("idempotency-key: order-17")
        .post("/v1/kv/default/sum/change?fn=increment&by=5", "");
    assert_eq!(again.unwrap().body, "5");
}

#[test]
fn without_a_cluster_it_says_what_to_check() {
    let options = Remote::to([format!("127.0.0.1:{}", peer_ring_testkit::ports::free(1))])
        .within(Duration::from_millis(200));
    let error = Runtime::new().unwrap().block_on(options.connect()).err().unwrap();
    assert!(
        matches!(error, ConnectError::NoRing { .. }) && error.to_string().contains("for peers"),
        "{error}"
    );
}

#[test]
fn a_remote_with_a_certificate_reaches_a_cluster_that_requires_tls() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path().to_str().unwrap();
    assert_eq!(run(&["certs", at, "--cluster", "test"]).0, Some(0));
    let mut cluster = Growing::new(&format!(
        "ring: {{bootstrap_expect: 1}}\ntls: {{peers: required, certificate: {at}/node.pem, \
         key: {at}/node.key, authority: {at}/authority.pem}}\n"
    ));
    cluster.launch(0);
    cluster.wait_replicated();
    let file = |name: &str| folder.path().join(name);
    let own = CertificateFiles { certificate: file("node.pem"), key: file("node.key") };
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let tls = PeerTls::watch(&own, &file("authority.pem"), "test").unwrap();
        let options = Remote::to([cluster.peers(0).to_string()]).cluster("test").tls(tls);
        let store = options.within(Duration::from_secs(10)).connect().await.unwrap();
        store.put("a", "v", Ttl::Never).await.unwrap();
    });
}
