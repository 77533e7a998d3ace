//! A node is isolated, paused, cut off from one other node, or busy with a large value: changes go on.

use std::time::Duration;

use peer_ring_core::key::Key;
use peer_ring_kv_core::change::{Change, Edit};
use peer_ring_kv_core::{Action, Command, Kv, Reply};
use peer_ring_sim::Simulation;
use peer_ring_sim::faults::{Fault, Scope, Slow};
use peer_ring_sim::world::{NodeIndex, World};

const WAIT_MAX: Duration = Duration::from_millis(500);
const KEYS: usize = 8;

/// Writes, increments and reads every key through each of `nodes`. `count` is each counter's value.
fn round(sim: &mut Simulation<Kv>, nodes: &[&str], count: &mut u64) {
    for node in nodes {
        *count += 1;
        let mut ask = |action| {
            let command =
                Command { namespace: Default::default(), quorum: Default::default(), action };
            sim.ask_within(node, command, WAIT_MAX)
                .unwrap_or_else(|failure| panic!("{node}: {failure}"))
        };
        for key in (0..KEYS).map(|key| format!("key-{key}")) {
            ask(Action::Put {
                key: format!("{{{key}}}plain").into(),
                value: "v".into(),
                expires: None,
            });
            let change = Change::new(Edit::Increment { by: 1, expires: None }).into();
            ask(Action::Change { key: key.clone().into(), change });
            let Reply::Value(Some(found)) = ask(Action::Get { key: key.into() }) else {
                panic!("{node} finds no counter");
            };
            assert_eq!(found.value, count.to_string());
        }
    }
}

fn goes_on(through: &[&str], fault: fn(&mut Simulation<Kv>)) {
    for seed in 0..3 {
        let (mut sim, mut count) = (Simulation::new(seed).app(Kv::default()).start(), 0);
        round(&mut sim, &["n1"], &mut count);
        fault(&mut sim);
        // Until long after the node is known to be down.
        for _ in 0..20 {
            round(&mut sim, through, &mut count);
            sim.run_for(Duration::from_millis(700));
        }
    }
}

#[test]
fn changes_go_on_while_a_node_is_isolated() {
    goes_on(&["n2", "n3"], |sim| sim.partition(&["n1"], &["n2", "n3"]));
}

#[test]
fn changes_go_on_while_a_node_is_paused() {
    goes_on(&["n2", "n3"], |sim| sim.pause("n1"));
}

#[test]
fn changes_go_on_through_all_nodes_while_two_are_cut_off_from_each_other() {
    goes_on(&["n1", "n2", "n3"], |sim| sim.partition(&["n1"], &["n2"]));
    goes_on(&["n1", "n2", "n3"], |sim| sim.cut("n1", "n2"));
}

#[test]
fn nobody_outbids_a_primary_that_sends_a_large_value_for_a_small_change() {
    let mut sim = Simulation::new(0).nodes(4).app(Kv::default()).start();
    let append = |suffix: Vec<u8>| {
        let change = Change::new(Edit::Append { suffix: suffix.into(), expires: None }).into();
        let action = Action::Change { key: "log".into(), change };
        Command { namespace: Default::default(), quorum: Default::default(), action }
    };
    sim.ask("n1", append(vec![0; 2 << 20])).unwrap();
    for scope in (0..4).map(|node| Scope::From(NodeIndex(node))) {
        sim.inject(Fault::Slow(Slow { scope, bytes_per_second: 8 << 20, queue_bytes: u64::MAX }));
    }
    let ballots = |world: &World| {
        let replicas = world.nodes().filter_map(|node| world.replica_at(node, Key::from("log")));
        replicas.map(|it| it.registers().promised(3)).max().unwrap()
    };
    let before = ballots(sim.world());
    assert_ne!(before, Default::default());
    for node in ["n1", "n2", "n3", "n4"] {
        sim.run_for(Duration::from_secs(5));
        sim.ask(node, append(vec![1])).unwrap_or_else(|failure| panic!("{node}: {failure}"));
        assert_eq!(ballots(sim.world()), before, "{node}");
    }
}
