//! Eviction from caches, among three shards.

use super::*;
use crate::handoff::transfer;

const LIMIT: u64 = 100_000;

fn limited() -> Cluster {
    let transfers = transfer::Settings::default();
    let mut cluster = Cluster::with_apps(1, 1, &NODES, transfers, sample::loose_apps());
    NODES.iter().for_each(|node| cluster.tell(seat(node), 0, ShardIn::MemoryLimit(LIMIT)));
    cluster
}

/// Writes a cached key. Each takes about a hundred bytes.
fn write(cluster: &mut Cluster, key: u64) {
    cluster.run("a", Plan::write(3, 2), &set(&format!("cached-{key}"), key)).unwrap();
    cluster.pass(Duration::from_millis(10));
    cluster.settle();
}

fn has(cluster: &mut Cluster, key: &str) -> bool {
    cluster.run("a", Plan::read(3, 2), &get(key)).unwrap().is_some()
}

#[test]
fn a_cache_takes_writes_without_end_and_evicts_nothing_else() {
    let mut cluster = limited();
    cluster.run("a", Plan::write(3, 2), &set("kept", 1)).unwrap();
    for key in 0..4_000 {
        write(&mut cluster, key);
        assert!(NODES.iter().all(|node| cluster.shard(node).stats().memory_bytes() < LIMIT));
    }
    cluster.wait(30);
    let held = NODES.map(|node| cluster.shard(node).stats());
    assert!(held.iter().all(|it| (it.records, it.tombstones) == (held[0].records, 0)), "{held:?}");
    assert!(held[0].memory_bytes() > LIMIT * 2 / 3, "{held:?}");
    assert!(has(&mut cluster, "kept"));
    let mut count = |keys: std::ops::Range<u64>| {
        keys.filter(|key| has(&mut cluster, &format!("cached-{key}"))).count()
    };
    let (oldest, newest) = (count(0..100), count(3_900..4_000));
    assert!(oldest < 10 && newest > 80, "{oldest} of the oldest, {newest} of the newest");
}

#[test]
fn a_key_in_use_stays_although_one_owner_serves_no_read() {
    let mut cluster = limited();
    for key in 0..3_000 {
        write(&mut cluster, key);
        assert!(has(&mut cluster, "cached-0"), "after {key} writes");
    }
}

#[test]
fn no_older_value_comes_back_from_an_owner_that_missed_the_evicted_one() {
    let mut cluster = limited();
    cluster.run("a", Plan::write(3, 3), &set("cached", 1)).unwrap();
    cluster.stop("c");
    cluster.run("a", Plan::write(3, 2), &set("cached", 2)).unwrap();
    cluster.tell(seat("a"), 0, ShardIn::MemoryLimit(0));
    cluster.wait(30);
    cluster.come_back("c");
    assert_eq!(cluster.run("c", Plan::read(3, 2), &get("cached")), Ok(None));
    cluster.wait(30);
    assert!(NODES.iter().all(|node| cluster.shard(node).stats().is_empty()));
}
