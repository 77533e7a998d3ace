//! The partitions and a namespace change under load, and no call fails for it.

use std::fmt::Write;

use peer_ring_core::rare::Mark;
use peer_ring_sim::run::{self, Outcomes};
use peer_ring_sim::schedule;
use peer_ring_sim::store::Store;

const STEPS: [&str; 8] = [
    "repartition n1 to 32",
    "repartition n2 to 8",
    "alter n3 to n=5",
    "alter n4 to n=3",
    "alter n1 to agreed",
    "repartition n1 to 2",
    "alter n2 to quorum",
    "alter n3 to causal",
];

/// Five nodes of two shards take one step every three seconds, while twelve clients call without a pause.
/// `beside` gives the fault that goes with the step at a time.
fn take_the_steps(beside: impl Fn(usize) -> Option<String>) -> Outcomes {
    let mut text = "peer-ring schedule 2
app kv n=3 r=2 w=2 mixed
seed 3
cluster 5 nodes 3 replicas 2 shards
latency 500us to 5ms and 1% 5ms to 50ms
patience 5s then 5.1s
heal at 26s
agreed counters
threads apart 30ms
disks 100us to 5ms
records synced
exchange every 1s grace 200ms
"
    .to_owned();
    let at = |step| 1_000 + 3_000 * step;
    let steps = STEPS.iter().enumerate().map(|(step, it)| format!("at {}ms for 2s {it}", at(step)));
    for (id, fault) in steps.chain((0..STEPS.len()).map(at).filter_map(beside)).enumerate() {
        writeln!(text, "fault #{id} {fault}").unwrap();
    }
    for id in 0..9_600 {
        let verb = ["put key", "get key", "append key", "hit counter", "put key"][id % 5];
        let (client, node, key, at) = (id % 12, 1 + id % 3, id % 997, at(id / 1_200) - 50);
        writeln!(text, "call #{id} client {client} at {at}ms at n{node} {verb}-{key}").unwrap();
    }
    let store = Store::default();
    let outcomes = run::run(&store, &schedule::read(&store, &text).unwrap().plan);
    assert_eq!(outcomes.violation, None);
    assert!(outcomes.marks[&Mark::Regrouped] >= 3 * 5 * 2, "{:?}", outcomes.marks);
    assert!(outcomes.marks.contains_key(&Mark::ChangePaused));
    outcomes
}

#[test]
fn every_call_succeeds_while_the_shape_changes() {
    let calls = take_the_steps(|_| None).operations;
    assert_eq!((calls.failed, calls.unknown), (0, 0));
}

#[test]
fn a_node_that_is_killed_amid_each_pause_only_puts_the_switch_off() {
    let outcomes = take_the_steps(|at| Some(format!("at {at}ms during pause for 300ms crash n5")));
    assert!(outcomes.marks.contains_key(&Mark::SwitchPutOff));
    assert_eq!((outcomes.operations.failed, outcomes.operations.unknown), (0, 0));
}
