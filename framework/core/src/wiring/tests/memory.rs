//! Shards at their memory limit.

use super::*;

fn limit(cluster: &mut Cluster, node: &str, bytes: u64) {
    cluster.tell(seat(node), 0, ShardIn::MemoryLimit(bytes));
}

#[test]
fn only_commands_that_add_data_are_refused() {
    let mut cluster = Cluster::new(&NODES);
    let (write, read) = (Plan::write(3, 2), Plan::read(3, 2));
    cluster.run("a", write, &set("k", 1)).unwrap();
    let used = cluster.shard("a").stats().memory_bytes();
    NODES.iter().for_each(|node| limit(&mut cluster, node, used));
    for (plan, note) in
        [(write, set("new", 1)), (write, set("k", u64::MAX)), (Plan::primary(3, 2), set("new", 1))]
    {
        assert_eq!(cluster.run("a", plan, &note).unwrap_err().code(), "out_of_memory");
    }
    cluster.run("a", write, &set("k", 2)).unwrap();
    assert_eq!(cluster.run("b", read, &get("k")), Ok(Some(2)));
    cluster.run("a", write, &Note::Drop("k".into())).unwrap();
    cluster.run("a", write, &set("new", 1)).unwrap();
}

#[test]
fn an_owner_that_is_full_alone_takes_copies_until_its_reserve_is_used() {
    let mut cluster = Cluster::new(&NODES);
    limit(&mut cluster, "c", 10_000);
    for key in 0..200 {
        cluster.run("a", Plan::write(3, 2), &set(&key.to_string(), 1)).unwrap();
    }
    assert!((11_000..11_200).contains(&cluster.shard("c").stats().memory_bytes()));
    assert_eq!(cluster.shard("a").progress().under_replicated, 1);
}
