//! Tests the description of a run, from the first call to the violation.

use peer_ring_sim_core::schedule;
use peer_ring_sim_core::story::explain::explain;

use crate::Store;

#[test]
fn a_run_is_told_from_the_first_call_to_the_violation() {
    let text = "\
peer-ring schedule 1
app kv n=3 r=1 w=1 linearizable
seed 1
cluster 3 nodes 3 replicas 1 shards
latency 1ms to 1ms and 0% 1ms to 1ms
heal at 3s
fault #0 at 1s for 1s partition n1 | n2 n3
call #0 client 0 at 1.1s at n1 put key-0
call #1 client 1 at 1.2s at n2 get key-0
";
    let store = Store::default();
    let plan = schedule::read(&store, text).unwrap().plan;
    let told = explain(&store, &plan);
    let expected = [
        "fault #0 begins: partition n1 | n2 n3",
        "client 0 asks n1: put key-0  (call #0)",
        "n1 answers client 0: ok",
        "client 1 asks n2: get key-0  (call #1)",
        "n2 answers client 1: found nothing",
        "fault #0 is over",
        "Broken, as seen at",
    ];
    let mut rest = told.as_str();
    for line in expected {
        let at = rest.find(line).unwrap_or_else(|| panic!("no '{line}' in\n{told}"));
        rest = &rest[at..];
    }
}
