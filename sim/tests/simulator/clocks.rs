//! A key expires only when a majority of clocks agree. One clock that is hours ahead for a few
//! seconds removes nothing, then or later.

use std::time::Duration;

use peer_ring_kv_core::change::{Change, Edit};
use peer_ring_kv_core::{Action, Command, Expiry, Kv, Reply};
use peer_ring_sim::Simulation;
use peer_ring_sim::world::NodeIndex;

const HOUR_MS: i64 = 3_600_000;

fn command(action: Action) -> Command {
    Command { namespace: Default::default(), quorum: Default::default(), action }
}

/// How many of the keys a node returns.
fn shown(sim: &mut Simulation<Kv>, node: &str) -> usize {
    let keys = (0..20).filter(|key: &u8| {
        let key = key.to_string().into();
        let found = sim.ask(node, command(Action::Get { key })).unwrap();
        matches!(found, Reply::Value(Some(_)))
    });
    keys.count()
}

#[test]
fn a_clock_that_is_ahead_for_a_while_takes_no_key_away() {
    let mut sim = Simulation::new(7).nodes(3).app(Kv::default()).start();
    let expires = sim.world().clock(NodeIndex(0)).wall.after(Duration::from_secs(3_600));
    for key in 0..20_u8 {
        let (key, value) = (key.to_string().into(), "1".into());
        let put = Action::Put { key, value, expires: Some(Expiry(expires.0)) };
        sim.ask("n1", command(put)).unwrap();
    }
    sim.jump_clock("n2", 2 * HOUR_MS);
    for node in ["n1", "n2", "n3"] {
        assert_eq!(shown(&mut sim, node), 20, "{node} while n2's clock is ahead");
    }
    sim.run_for(Duration::from_secs(5));
    sim.jump_clock("n2", -2 * HOUR_MS);
    sim.run_for(Duration::from_secs(10));
    for node in ["n1", "n2", "n3"] {
        assert_eq!(shown(&mut sim, node), 20, "{node} when n2's clock is right again");
    }
    sim.crash("n3");
    sim.start("n3");
    sim.settle();
    for node in ["n1", "n2", "n3"] {
        assert_eq!(shown(&mut sim, node), 20, "{node} after n3 was filled again");
    }
    for node in ["n1", "n3"] {
        sim.jump_clock(node, 2 * HOUR_MS);
    }
    sim.run_for(Duration::from_secs(2));
    assert_eq!(shown(&mut sim, "n2"), 0, "a majority's clocks say that they are over");
}

#[test]
fn a_primary_whose_clock_is_a_little_ahead_ends_no_key_early() {
    let mut sim = Simulation::new(7).nodes(3).app(Kv::default()).start();
    sim.jump_clock("n1", 45);
    sim.run_for(Duration::from_secs(2));
    for key in 0..20_u8 {
        let exists = |sim: &mut Simulation<Kv>, edit| {
            let (key, change) = (key.to_string().into(), Change::new(edit).into());
            match sim.ask("n2", command(Action::Change { key, change })).unwrap() {
                Reply::Changed(changed) => changed.existed,
                other => panic!("{other:?}"),
            }
        };
        exists(&mut sim, Edit::Put { value: "1".into(), expires: None });
        let ends_at = sim.world().clock(NodeIndex(1)).wall.after(Duration::from_millis(40));
        assert!(exists(&mut sim, Edit::Expire(Some(Expiry(ends_at.0)))));
        let is_there = exists(&mut sim, Edit::Read);
        assert!(is_there || sim.world().clock(NodeIndex(1)).wall >= ends_at, "key {key}");
    }
}
