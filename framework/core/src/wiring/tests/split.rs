//! Shards whose partitions are split.

use super::*;
use crate::actor::Wall;

/// The only node of a cluster, with so many records, under the first ring of a split.
fn splitting(records: u64) -> Cluster {
    let mut cluster = Cluster::new(&["a"]);
    for key in 0..records {
        cluster.run("a", Plan::write(3, 2), &set(&key.to_string(), key)).unwrap();
    }
    cluster.decide(cluster.ring.repartition(Wall(2), Partitions::new(2).unwrap()).unwrap());
    cluster
}

#[test]
fn a_node_that_has_seen_the_pause_keeps_its_records_and_counts_them_once() {
    let mut cluster = splitting(20);
    let used = cluster.shard("a").progress().memory.used;
    while cluster.ring.partitions().count() == 1 {
        cluster.decide(cluster.ring.step(Wall(2)).unwrap());
    }
    let shard = cluster.shard("a");
    assert_eq!((shard.stats().records, shard.progress().memory.used), (20, used));
}

#[test]
fn a_switch_waits_for_a_sorting_that_takes_several_turns() {
    let mut cluster = splitting(1_100);
    assert!(cluster.shard("a").progress().is_lagging);
    cluster.wait(1);
    assert!(!cluster.shard("a").progress().is_lagging);
}
