//! The cluster under test: which machines there are, and how each node is configured.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use peer_ring_core::handoff::transfer;
use peer_ring_core::key::Partitions;
use peer_ring_core::reconfiguration::{policy, reconfigurator};
use peer_ring_core::storage::Durability;
use peer_ring_core::{coordinator, membership};
use peer_ring_proto::hello::Protocols;

use crate::topology::NodeIndex;
use crate::world::random::{Chance, Stream};
use crate::world::source::Source;

/// Nodes, their settings, and the fault-free network between them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cluster {
    /// The number of nodes, including spares. They are named `n1`, `n2` and so on.
    pub nodes: u8,
    /// Nodes that join later, if at all. The others found the cluster together.
    pub spares: BTreeSet<NodeIndex>,
    /// The number of shards per node, one per thread.
    pub shards: u8,
    /// Ring settings.
    pub ring: reconfigurator::Settings,
    /// The namespaces that are agreed when the cluster is founded.
    pub agreed: BTreeSet<String>,
    /// Failure detection settings.
    pub membership: membership::Settings,
    /// Coordinator limits.
    pub coordinator: coordinator::Settings,
    /// When the ring changes. How many nodes found the cluster, and how fast data moves, is not read
    /// from here.
    pub policy: policy::Settings,
    /// Data transfer limits.
    pub transfers: transfer::Settings,
    /// How nodes find each other.
    pub discovery: Discovery,
    /// How long it takes to persist a vote; `None` when nodes have no disk.
    pub disk: Option<RangeInclusive<Duration>>,
    /// When records are persisted; `None` when they are only in memory.
    pub records: Option<Durability>,
    /// Maximum bytes of values in a node's memory, if records are persisted; `None` for no limit.
    pub cache_bytes_max: Option<u64>,
    /// Maximum delay of a ring or membership update from a node's control thread to its other
    /// threads.
    pub threads_apart: Duration,
    /// How long a shard [gathers](peer_ring_core::actor::Actor::gather) commands and their messages, as a busy
    /// node does. With zero it takes each alone.
    pub gathers_for: Duration,
    /// Message latency.
    pub latency: Latency,
    /// The wire versions of each node at its first start. Nodes beyond the end of the list support
    /// all of this build's versions.
    pub wire: Vec<Protocols>,
}

/// How nodes find each other.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Discovery {
    /// The discovery source.
    pub source: Source,
    /// Maximum one-way latency between the backend and a node.
    pub within: Duration,
}

/// Message latency without faults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Latency {
    /// The latency of most messages.
    pub usual: RangeInclusive<Duration>,
    /// The chance that a message is slow.
    pub slow: Chance,
    /// The latency of slow messages.
    pub slow_span: RangeInclusive<Duration>,
}

impl Cluster {
    /// A cluster of `nodes` nodes that keep each partition on `replicas` of them.
    ///
    /// # Panics
    /// When `nodes` is zero or more than a hundred.
    #[must_use]
    pub fn new(nodes: u8, replicas: u8) -> Self {
        assert!((1..=100).contains(&nodes), "{nodes} is not 1 to 100 nodes");
        let partitions = partitions();
        Self {
            nodes,
            spares: BTreeSet::new(),
            shards: 1,
            ring: reconfigurator::Settings {
                partitions,
                replicas,
                ..reconfigurator::Settings::default()
            },
            agreed: BTreeSet::new(),
            membership: membership::Settings::default(),
            coordinator: coordinator::Settings::default(),
            policy: policy::Settings::default(),
            transfers: transfers(),
            discovery: Discovery::default(),
            disk: None,
            records: None,
            cache_bytes_max: None,
            threads_apart: Duration::ZERO,
            gathers_for: Duration::ZERO,
            latency: Latency::local(),
            wire: Vec::new(),
        }
    }

    /// The settings of the coordinators. They follow the latency of the network and of the disk by themselves. Where changes wait
    /// for a very slow disk, `hedge_after_max` is five round trips with a write to it, as the framework's page asks of an operator.
    pub(super) fn coordinator_settings(&self) -> coordinator::Settings {
        let mut settings = self.coordinator.clone();
        let disk = self.disk.as_ref().filter(|_| self.records.is_some() && !self.agreed.is_empty());
        if let Some(sync) = disk.filter(|sync| *sync.end() * 5 > settings.hedge_after_max) {
            settings.hedge_after_max = (*self.latency.usual.end() * 2 + *sync.end()) * 5;
        }
        settings
    }

    /// The founding nodes, in order.
    pub fn founders(&self) -> impl Iterator<Item = NodeIndex> {
        (0..self.nodes).map(NodeIndex).filter(|node| !self.spares.contains(node))
    }
}

/// The transfer settings of a schedule that names none. The exchange is off, so that schedules
/// without an `exchange` line keep their meaning.
pub(crate) fn transfers() -> transfer::Settings {
    let exchange_every = Duration::ZERO;
    transfer::Settings { exchange_every, fill_all_owners: true, ..transfer::Settings::default() }
}

/// The number of partitions. It is small, so that records share partitions.
#[must_use]
pub fn partitions() -> Partitions {
    Partitions::new(8).expect("a power of two")
}

impl Latency {
    /// A local network: a fraction of a millisecond, occasionally a few milliseconds.
    #[must_use]
    pub fn local() -> Self {
        Self::between(Duration::from_micros(100), Duration::from_micros(600))
    }

    /// Between `least` and `most`. One message in a hundred takes up to ten times as long.
    #[must_use]
    pub fn between(least: Duration, most: Duration) -> Self {
        Self { usual: least..=most, slow: Chance::percent(1), slow_span: most..=most * 10 }
    }

    /// The maximum latency.
    #[must_use]
    pub fn longest(&self) -> Duration {
        *self.usual.end().max(self.slow_span.end())
    }

    /// Draws the latency of one message.
    pub fn draw(&self, stream: &mut Stream) -> Duration {
        let is_slow = stream.happens(self.slow);
        stream.span(if is_slow { &self.slow_span } else { &self.usual })
    }
}
