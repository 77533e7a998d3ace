//! Tests discovery through etcd and ZooKeeper under registry, node and network faults.

use std::time::Duration;

use peer_ring_kv_core::Kv;
use peer_ring_sim::faults::{DiscoveryOutage, Fault, PartialDiscovery, StaleDiscovery};
use peer_ring_sim::world::NodeIndex;
use peer_ring_sim::world::source::Source;
use peer_ring_sim::{Simulation, Swarm};

const N1: NodeIndex = NodeIndex(0);
const N2: NodeIndex = NodeIndex(1);
const N3: NodeIndex = NodeIndex(2);
const N4: NodeIndex = NodeIndex(3);
/// The longest lease lifetime here, plus the delay until its expiry is checked.
const LEASE: Duration = Duration::from_millis(10_500);
/// The time allowed for missed changes to be reported.
const SOON: Duration = Duration::from_secs(5);

/// One cluster per registry, with three nodes that have found each other and one spare.
fn founded(seed: u64) -> [Simulation<Kv>; 2] {
    [Source::Etcd, Source::Zookeeper].map(|source| {
        let swarm = Swarm::none().by([source]);
        Simulation::new(seed).spares(1).app(Kv::default()).faults(swarm).start()
    })
}

fn stale(node: NodeIndex) -> Fault {
    Fault::StaleDiscovery(StaleDiscovery { node })
}

#[test]
fn who_comes_in_an_outage_is_told_of_after_it() {
    for mut sim in (0..8).flat_map(founded) {
        sim.inject(Fault::DiscoveryOutage(DiscoveryOutage));
        sim.start("n4");
        sim.run_for(SOON);
        assert!(!sim.world().is_told(N1, N4));
        assert!(sim.world().is_told(N1, N2), "an outage takes nobody away");
        sim.heal();
        sim.run_for(SOON);
        assert!(sim.world().is_told(N1, N4) && sim.world().is_told(N4, N1));
    }
}

#[test]
fn the_entry_of_a_node_that_crashed_goes_with_its_lease_and_comes_back() {
    for mut sim in founded(1) {
        sim.crash("n3");
        sim.run_for(Duration::from_secs(1));
        assert!(sim.world().is_told(N1, N3), "nobody has said goodbye");
        sim.run_for(LEASE);
        assert!(!sim.world().is_told(N1, N3));
        sim.start("n3");
        sim.run_for(Duration::from_secs(1));
        assert!(sim.world().is_told(N1, N3) && sim.world().is_told(N3, N1));
    }
}

#[test]
fn two_restarts_within_one_lease_take_nobody_away() {
    for mut sim in founded(2) {
        for _ in 0..2 {
            sim.crash("n3");
            sim.run_for(Duration::from_millis(300));
            sim.start("n3");
            sim.run_for(Duration::from_millis(300));
        }
        for _ in 0..12 {
            sim.run_for(Duration::from_secs(1));
            assert!(sim.world().is_told(N1, N3), "what is left of old leases took the entry away");
        }
    }
}

#[test]
fn a_node_that_leaves_takes_its_entry_along() {
    for mut sim in founded(3) {
        sim.start("n4");
        sim.settle();
        sim.leave("n4");
        sim.settle();
        sim.run_for(Duration::from_secs(1));
        assert!(!sim.world().is_up(N4));
        assert!(!sim.world().is_told(N1, N4));
    }
}

#[test]
fn a_node_that_is_paused_for_longer_than_its_lease_lives_takes_another_one() {
    for mut sim in founded(4) {
        sim.pause("n2");
        sim.run_for(LEASE);
        assert!(!sim.world().is_told(N1, N2));
        sim.resume("n2");
        sim.run_for(SOON);
        assert!(sim.world().is_told(N1, N2));
    }
}

#[test]
fn who_is_cut_off_is_told_nothing_until_it_is_told_all() {
    for mut sim in founded(5) {
        sim.inject(stale(N2));
        sim.start("n4");
        sim.run_for(LEASE);
        assert!(sim.world().is_told(N1, N4) && !sim.world().is_told(N2, N4));
        assert!(!sim.world().is_told(N1, N2), "its lease has run out");
        sim.heal();
        sim.run_for(SOON);
        assert!(sim.world().is_told(N2, N4) && sim.world().is_told(N1, N2));
    }
}

#[test]
fn who_is_hidden_is_lost_to_that_node_alone() {
    for mut sim in founded(6) {
        let hidden = [N3].into_iter().collect();
        sim.inject(Fault::PartialDiscovery(PartialDiscovery { node: N1, hidden }));
        sim.run_for(Duration::from_secs(1));
        assert!(!sim.world().is_told(N1, N3) && sim.world().is_told(N2, N3));
        sim.heal();
        sim.run_for(Duration::from_secs(1));
        assert!(sim.world().is_told(N1, N3));
    }
}
