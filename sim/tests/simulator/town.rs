//! A cluster for testing discovery only.

use std::time::Duration;

use peer_ring_core::app::Apps;
use peer_ring_sim::world::cluster::{Cluster, Discovery};
use peer_ring_sim::world::source::Source;
use peer_ring_sim::world::trace::Trace;
use peer_ring_sim::world::{NodeIndex, World};

/// Five nodes, the last of which has not started yet.
pub struct Town(pub World);

pub const SPARE: NodeIndex = NodeIndex(4);

impl Town {
    /// A cluster founded a second ago.
    pub fn new(seed: u64, source: Source) -> Self {
        let mut town = Self::founding(seed, source);
        town.pass(1_000);
        town
    }

    /// A cluster that is being founded.
    pub fn founding(seed: u64, source: Source) -> Self {
        let mut cluster = Cluster::new(5, 3);
        cluster.spares.insert(SPARE);
        cluster.discovery = Discovery { source, within: Duration::from_millis(100) };
        let mut world = World::new(seed, cluster, Apps::new(), Trace::with_lines());
        world.found();
        Self(world)
    }

    /// Advances time by `millis` milliseconds.
    pub fn pass(&mut self, millis: u64) {
        let end = self.0.now().at + Duration::from_millis(millis);
        while self.0.next(end).is_some() {}
    }

    /// The number of running nodes that have discovered `about`.
    pub fn tellers(&self, about: NodeIndex) -> usize {
        self.0.up().filter(|node| *node != about && self.0.is_told(*node, about)).count()
    }

    /// Whether all running nodes have discovered each other.
    pub fn all_know_all(&self) -> bool {
        self.0.up().all(|about| self.tellers(about) + 1 == self.0.up().count())
    }

    /// Whether any event's description contains `words`.
    #[allow(dead_code, reason = "only some of the tests ask")]
    pub fn says(&self, words: &str) -> bool {
        self.0.trace().lines().iter().any(|line| line.text.contains(words))
    }
}
