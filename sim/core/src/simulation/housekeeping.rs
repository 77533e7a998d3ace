//! What a cluster does by itself does no harm, and heals what can be healed.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use peer_ring_core::app::Apps;
use peer_ring_core::handoff::transfer;
use peer_ring_core::id::CallerId;
use peer_ring_core::reconfiguration::policy::Housekeeping;
use peer_ring_core::storage::Durability;
use peer_ring_kv_core::change::{Change, Edit};
use peer_ring_kv_core::{Action, Command, Kv, Reply};
use peer_ring_proto::hello::Protocols;

use super::{Simulation, TIMEOUT};
use crate::faults::{Delay, Fault, Scope};
use crate::subject::ask;
use crate::topology::NodeIndex;
use crate::world::cluster::{Cluster, Latency};
use crate::world::random::Chance;
use crate::world::trace::Trace;
use crate::world::{Happening, World};

const EVICT_AFTER: Duration = Duration::from_secs(60);
const VALUE: [u8; 100] = [7; 100];

/// A cluster with disks, whose transfers have their default settings.
pub(super) fn cluster(nodes: u8, spares: u8) -> Cluster {
    let mut cluster = Cluster::new(nodes + spares, 3);
    cluster.spares = (nodes..nodes + spares).map(NodeIndex).collect();
    cluster.disk = Some(Duration::from_micros(50)..=Duration::from_micros(200));
    cluster.records = Some(Durability::Written);
    cluster.wire = vec![Protocols::WITH_LEVEL; cluster.nodes.into()];
    cluster.transfers = transfer::Settings::default();
    cluster.policy.evict_after = Some(EVICT_AFTER);
    cluster
}

fn start(cluster: Cluster) -> Simulation<Kv> {
    Simulation::found(1, cluster, Kv::default(), Default::default())
}

fn command(action: Action) -> Command {
    Command { namespace: Default::default(), quorum: Default::default(), action }
}

impl Simulation<Kv> {
    fn run(&mut self, node: &str, action: Action) -> Reply {
        let at = self.world.now().at;
        self.ask(node, command(action))
            .unwrap_or_else(|failure| panic!("{node} at {at}: {failure}"))
    }

    fn put(&mut self, node: &str, keys: Range<u32>) {
        for key in keys.map(|key| key.to_string().into()) {
            self.run(node, Action::Put { key, value: VALUE[..].into(), expires: None });
        }
    }

    fn delete(&mut self, node: &str, keys: Range<u32>) {
        for key in keys.map(|key| key.to_string().into()) {
            self.run(node, Action::Delete { key });
        }
    }

    /// Those of `keys` that have a value.
    fn found_of(&mut self, node: &str, keys: Range<u32>) -> Vec<u32> {
        let mut get = |key: &u32| self.run(node, Action::Get { key: key.to_string().into() });
        keys.filter(|key| matches!(get(key), Reply::Value(Some(_)))).collect()
    }

    fn members(&self) -> Vec<&str> {
        self.world.ring().unwrap().members().iter().map(|it| it.name.as_str()).collect()
    }

    /// Has each of `nodes` increment one counter, again and again. Returns the longest wait for a reply.
    fn contend(&mut self, nodes: &[u8], count: usize) -> Duration {
        let change = Change::new(Edit::Increment { by: 1, expires: None }).into();
        let increment = command(Action::Change { key: "counter".into(), change });
        let (mut idle, mut asked) = (nodes.repeat(4), BTreeMap::new());
        let (mut left, mut longest) = (count, Duration::ZERO);
        while left > 0 || !asked.is_empty() {
            while left > 0
                && let Some(node) = idle.pop()
            {
                (self.callers, left) = (self.callers + 1, left - 1);
                let ask = ask::of(&self.app, &increment, TIMEOUT);
                assert!(self.world.ask(NodeIndex(node), CallerId(self.callers), ask).is_ok());
                asked.insert(self.callers, (node, self.world.now().at));
            }
            let happening = self.world.next(self.world.now().at + TIMEOUT * 2).expect("a reply");
            if let Happening::Reply { caller, result } = happening {
                assert_eq!(result.err(), None, "with {left} of {count} left");
                let (node, since) = asked.remove(&caller.0).unwrap();
                longest = longest.max(self.world.now().at.since(since));
                idle.push(node);
            }
        }
        longest
    }
}

#[test]
fn members_that_share_no_partition_are_evicted_together() {
    let mut sim = start(cluster(9, 0));
    sim.put("n1", 0..50);
    let world = &sim.world;
    let meet = |(one, other): &(NodeIndex, NodeIndex)| {
        let owns = |node: &NodeIndex, it| world.owners(it).any(|owner| owner == *node);
        world.partitions().iter().any(|it| owns(one, it) && owns(other, it))
    };
    let others = world.nodes().skip(1);
    let mut pairs = others.clone().flat_map(|one| others.clone().map(move |other| (one, other)));
    let (one, other) = pairs.find(|pair| pair.0 != pair.1 && !meet(pair)).unwrap();
    sim.world.crash(one);
    sim.world.crash(other);
    sim.run_for(EVICT_AFTER);
    sim.settle();
    assert_eq!((sim.members().len(), sim.found_of("n1", 0..50).len()), (7, 50));
    assert_eq!(sim.world.check_steps(), Ok(()));
}

#[test]
fn three_members_stay_three_until_a_new_node_comes() {
    let mut sim = start(cluster(3, 1));
    sim.put("n1", 0..50);
    sim.crash("n3");
    sim.run_for(EVICT_AFTER * 2);
    assert_eq!(sim.members(), ["n1", "n2", "n3"]);
    sim.start("n4");
    sim.settle();
    assert_eq!(sim.members(), ["n1", "n2", "n4"]);
    sim.crash("n1");
    assert_eq!(sim.found_of("n4", 0..50).len(), 50);
    assert_eq!(sim.world.check_steps(), Ok(()));
}

#[test]
fn an_eviction_that_does_not_fit_waits_for_a_new_node() {
    let mut sim = start(cluster(4, 1));
    sim.put("n1", 0..400);
    let used = |node| sim.world.stats(node).memory_bytes();
    let limit = sim.world.up().map(used).max().unwrap() * 5 / 4;
    (0..4).for_each(|node| sim.world.limit_memory(NodeIndex(node), limit));
    sim.run_for(Duration::from_secs(5));
    sim.crash("n4");
    sim.run_for(EVICT_AFTER * 2);
    assert_eq!(sim.members(), ["n1", "n2", "n3", "n4"]);
    sim.put("n1", 400..420);
    sim.start("n5");
    sim.world.limit_memory(NodeIndex(4), limit);
    sim.settle();
    assert_eq!(sim.members(), ["n1", "n2", "n3", "n5"]);
    assert_eq!(sim.found_of("n5", 0..420).len(), 420);
}

#[test]
fn memory_stays_bounded_while_a_minority_is_away_and_nothing_deleted_returns() {
    const LIMIT: u64 = 100_000;
    let crash: fn(&mut Simulation<Kv>) = |sim| sim.crash("n3");
    let cut_off: fn(&mut Simulation<Kv>) = |sim| sim.partition(&["n3"], &["n1", "n2"]);
    for fault in [crash, cut_off] {
        let mut sim = start(cluster(3, 0));
        (0..3).for_each(|node| sim.world.limit_memory(NodeIndex(node), LIMIT));
        sim.put("n1", 0..100);
        fault(&mut sim);
        sim.delete("n1", 50..100);
        for first in (100..10_000).step_by(50) {
            sim.put("n1", first..first + 50);
            sim.delete("n2", first..first + 50);
            sim.run_for(Duration::from_secs(2));
            assert!(sim.world.stats(NodeIndex(0)).memory_bytes() < LIMIT * 3 / 4, "at key {first}");
        }
        sim.heal();
        if !sim.world.is_up(NodeIndex(2)) {
            sim.start("n3");
        }
        assert_eq!(sim.members(), ["n1", "n2", "n3"]);
        sim.settle();
        sim.crash("n1");
        assert_eq!(sim.found_of("n3", 0..200), Vec::from_iter(0..50));
        assert_eq!(sim.world.check_steps(), Ok(()));
    }
}

#[test]
fn a_contended_counter_makes_progress_at_any_steady_latency() {
    let latencies = [100, 20_000, 75_000, 150_000].map(Duration::from_micros);
    for (seed, one_way) in (0..12).zip(latencies.into_iter().cycle()) {
        let latency =
            Latency { slow: Chance::percent(0), ..Latency::between(one_way, one_way * 11 / 10) };
        let mut sim = Simulation::found(
            seed,
            Cluster { latency, ..cluster(3, 0) },
            Kv::default(),
            Default::default(),
        );
        sim.contend(&[0, 1, 2], 300);
        let Reply::Value(Some(found)) = sim.run("n1", Action::Get { key: "counter".into() }) else {
            panic!("there is no counter");
        };
        assert_eq!(found.value, "300", "at {one_way:?}");
    }
}

#[test]
fn a_slow_member_is_primary_only_once_it_is_quick_again() {
    let mut sim = start(cluster(3, 0));
    let (scope, most) = (Scope::From(NodeIndex(2)), Duration::from_millis(300));
    sim.inject(Fault::Delay(Delay { scope, chance: Chance::percent(100), most }));
    sim.run_for(Duration::from_secs(20));
    let deposed = sim.world.ring().unwrap().deposed();
    assert_eq!(Vec::from_iter(deposed.iter().map(|it| sim.world.index_of(*it))), [NodeIndex(2)]);
    assert!(sim.contend(&[0, 1], 100) < Duration::from_millis(100));
    sim.heal();
    sim.settle();
}

#[test]
fn two_lost_votes_are_replaced_without_an_operator_only_where_that_is_asked_for() {
    for recovers in [false, true] {
        let cluster = Cluster { disk: None, records: None, ..cluster(3, 0) };
        let mut world = World::new(1, cluster, Apps::new(), Trace::default());
        let mut housekeeping = Housekeeping::default();
        housekeeping.recovers_by_itself = recovers;
        world.set_housekeeping(housekeeping);
        let pass = |world: &mut World| {
            let end = world.now().at + EVICT_AFTER / 2;
            while world.next(end).is_some() {}
        };
        world.found();
        pass(&mut world);
        [1, 2].into_iter().for_each(|node| world.crash(NodeIndex(node)));
        [1, 2].into_iter().for_each(|node| world.start(NodeIndex(node)));
        pass(&mut world);
        assert_eq!(world.is_whole(), recovers, "{:?}", world.is_unfinished());
    }
}

#[test]
fn a_rollout_of_nameless_nodes_loses_nothing() {
    for stop in [Simulation::leave, Simulation::crash] {
        let mut sim = start(Cluster { disk: None, records: None, ..cluster(3, 3) });
        sim.put("n1", 0..100);
        for (old, new) in [("n1", "n4"), ("n2", "n5"), ("n3", "n6")] {
            stop(&mut sim, old);
            sim.start(new);
            sim.settle();
        }
        assert_eq!(sim.members(), ["n4", "n5", "n6"]);
        assert_eq!(sim.found_of("n4", 0..100).len(), 100);
        assert_eq!(sim.world.check_steps(), Ok(()));
    }
}
