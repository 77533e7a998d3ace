//! An app that a later release adds never runs with another consistency than it asks for.

use std::time::Duration;

use peer_ring_core::failure::Failure;

use super::housekeeping::cluster;
use super::{Simulation, user_app};
use crate::sample::Pages;
use crate::service::AnyServices;
use crate::world::World;
use crate::world::trace::Trace;

const NAMES: [&str; 5] = ["n1", "n2", "n3", "n4", "n5"];

/// Two of five nodes have restarted. They are a quorum of some partitions, and no majority of the voters.
fn minority(is_added: bool) -> Simulation<Pages> {
    let world = World::new(1, cluster(5, 0), user_app::apps_of(&Pages), Trace::default());
    let (services, faults) = (AnyServices::default(), Vec::new());
    let mut simulation = Simulation { world, app: Pages, services, callers: 0, faults, count: 0 };
    simulation.world.found();
    simulation.settle();
    NAMES.iter().for_each(|name| simulation.crash(name));
    if is_added {
        simulation.world.add_apps();
    }
    NAMES[..2].iter().for_each(|name| simulation.start(name));
    simulation.run_for(Duration::from_secs(5));
    simulation
}

#[test]
fn it_takes_no_write_until_a_majority_has_put_it_into_the_ring() {
    let mut of_quorums = minority(false);
    assert!((0..20).any(|page| of_quorums.ask("n1", (page, Some(1))).is_ok()));

    let mut simulation = minority(true);
    for page in 0..20 {
        assert_eq!(simulation.ask("n1", (page, Some(1))), Err(Failure::NotReady), "{page}");
    }
    NAMES[2..].iter().for_each(|name| simulation.start(name));
    simulation.settle();
    for page in 0..20 {
        assert_eq!(simulation.ask("n5", (page, None)), Ok(None));
        assert_eq!(simulation.ask("n1", (page, Some(2))), Ok(Some(2)));
    }
}
