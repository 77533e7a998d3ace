//! Outside agreed namespaces, a delete sees a change that was acknowledged before it, though the owners that answer may
//! not have heard of the decision.

use peer_ring_kv::change::{Change, Edit};
use peer_ring_kv::{Action, Command, Consistency, Kv, Namespace, Namespaces, Reply};
use peer_ring_sim::Simulation;

const NODES: [&str; 4] = ["n1", "n2", "n3", "n4"];

fn ask(sim: &mut Simulation<Kv>, node: &str, action: Action) -> Reply {
    let command = Command { namespace: Default::default(), quorum: Default::default(), action };
    sim.ask(node, command).unwrap()
}

fn change(key: &str, edit: Edit) -> Action {
    Action::Change { key: key.to_owned().into(), change: Change::new(edit).into() }
}

/// Runs `test` with a new key for each pair of nodes, several times, under both consistencies.
fn for_each_pair(test: impl Fn(&mut Simulation<Kv>, &str, &str, &str)) {
    for consistency in [Consistency::Quorum, Consistency::QuorumClock] {
        let chosen = [(Namespace::default(), consistency)];
        let kv = Kv::new(Namespaces::default().with_consistencies(chosen));
        let mut sim = Simulation::new(3).nodes(4).app(kv).start();
        for turn in 0..320 {
            test(&mut sim, NODES[turn % 4], NODES[turn / 4 % 4], &turn.to_string());
        }
    }
}

#[test]
fn a_delete_says_whether_the_change_before_it_has_left_a_value() {
    for_each_pair(|sim, one, other, key| {
        let put = Edit::Put { value: "1".into(), expires: None };
        for (edits, has_value) in [(vec![put.clone()], true), (vec![put, Edit::Delete], false)] {
            for edit in edits {
                ask(sim, one, change(key, edit));
            }
            let reply = ask(sim, other, Action::Delete { key: key.to_owned().into() });
            assert!(matches!(reply, Reply::Done { existed, .. } if existed == has_value), "{key}");
        }
    });
}

#[test]
fn a_flush_deletes_what_the_change_before_it_has_written() {
    for_each_pair(|sim, one, other, key| {
        ask(sim, one, change(key, Edit::Put { value: "1".into(), expires: None }));
        let at = peer_ring_core::key::Key::new(key.as_bytes()).position();
        // An owner that lags may also count a key of an earlier turn.
        assert!(matches!(ask(sim, other, Action::Clear { at }), Reply::Count(1..)), "{key}");
        let key = key.to_owned().into();
        assert_eq!(ask(sim, other, Action::Get { key }), Reply::Value(None));
    });
}
