//! The runs of the default swarm, on shards that take several commands in one turn, as busy ones do.

use std::ops::Range;
use std::time::Duration;

use peer_ring_sim::plan::{Plan, Swarm};
use peer_ring_sim::queue::Queues;
use peer_ring_sim::store::Store;
use peer_ring_sim::subject::Subject;
use peer_ring_sim::{run, schedule};

fn plan<S: Subject>(subject: &S, seed: u64) -> Plan<S> {
    let mut plan = Plan::draw(subject, seed, &Swarm::default());
    // The last is longer than a shard lets inputs be apart.
    plan.cluster.gathers_for = Duration::from_micros([300, 900, 1_500][seed as usize % 3]);
    plan
}

fn breaks_no_claim<S: Subject>(subject: &S, seeds: Range<u64>) {
    let violation = |seed| Some((seed, run::run(subject, &plan(subject, seed)).violation?));
    assert_eq!(Vec::from_iter(seeds.filter_map(violation)), []);
}

#[test]
fn the_store_breaks_no_claim() {
    breaks_no_claim(&Store::default(), 0..40);
}

#[test]
fn queues_break_no_claim() {
    breaks_no_claim(&Queues, 0..20);
}

#[test]
#[ignore = "it takes a minute; .ci/long runs it"]
fn the_store_breaks_no_claim_in_a_thousand_runs() {
    breaks_no_claim(&Store::default(), 40..1_000);
}

#[test]
fn a_schedule_keeps_how_long_shards_gather() {
    let store = Store::default();
    let text = schedule::write(&store, &schedule::Schedule { plan: plan(&store, 0), found: None });
    assert!(text.contains("\ngathers for 300us\n"), "{text}");
    assert_eq!(schedule::read(&store, &text).unwrap().plan.cluster, plan(&store, 0).cluster);
}
