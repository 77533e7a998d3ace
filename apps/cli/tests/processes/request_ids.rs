//! A write with a request id is applied once, whatever happens to the cluster before it is repeated.

use peer_ring_testkit::{PATIENCE, until};

use crate::harness::growing::Growing;
use crate::reshaping::{launch, order, running};

const KEYS: usize = 40;

/// Increments the keys that begin with `path`, always with the same id, and checks that each then has `count`.
#[track_caller]
fn increment(cluster: &Growing, path: &str, count: &str) {
    let mut client = cluster.client(0).with_header("idempotency-key: order-17");
    for key in 0..KEYS {
        let sum = client.post(&format!("/v1/kv/{path}{key}/change?fn=increment"), "").unwrap();
        assert_eq!(sum.pair(), (200, count), "{path}{key}");
    }
}

#[test]
fn an_id_outlives_splits_merges_and_restarts() {
    let mut cluster = running(3, "");
    increment(&cluster, "default/first", "1");
    for partitions in [32, 4] {
        order(&cluster, &format!("ring apply --partitions {partitions}"));
        cluster.wait_replicated();
        let paths = ["default/first".to_owned(), format!("default/among-{partitions}-")];
        paths.iter().for_each(|path| increment(&cluster, path, "1"));
        (0..3).for_each(|at| cluster.kill(at));
        (0..3).for_each(|at| launch(&mut cluster, at));
        cluster.wait_replicated();
        paths.iter().for_each(|path| increment(&cluster, path, "1"));
    }
}

#[test]
fn an_id_ends_with_its_namespace() {
    let cluster = running(1, "");
    order(&cluster, "namespace create shop");
    ["shop/k", "shop:3/k"].iter().for_each(|path| increment(&cluster, path, "1"));
    order(&cluster, "namespace drop shop --yes");
    until("no record is left", PATIENCE, || cluster.metric(0, "peer_ring_records") == Some(0));
    order(&cluster, "namespace create shop");
    for key in 0..KEYS {
        assert_eq!(cluster.client(0).put(&format!("/v1/kv/shop/k{key}"), "7").unwrap().status, 204);
    }
    increment(&cluster, "shop/k", "8");
}
