//! What the ends of a source may see and do.

use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::actor::{Instant, Now};
use peer_ring_core::id::NodeName;
use peer_ring_core::membership::{Fact, Sighting};

use super::DiscoveryEvent;
use super::outage::Outage;
use crate::topology::{Hop, NodeIndex};
use crate::world::network::Network;
use crate::world::node::Node;
use crate::world::random::Stream;
use crate::world::time::Time;

/// The world as the ends of a source see it.
pub(super) struct SourceContext<'a> {
    pub(super) seed: u64,
    pub(super) now: Time,
    /// The maximum latency between a node and the backend.
    pub(super) within: Duration,
    pub(super) outage: &'a Outage,
    /// The nodes that found the cluster: seeds, where a source needs some.
    pub(super) founders: Vec<NodeIndex>,
    pub(super) nodes: &'a [Node],
    pub(super) network: &'a mut Network,
    pub(super) orders: Vec<SourceOrder>,
}

/// What the ends of a source ask for.
pub(super) enum SourceOrder {
    /// Reports a fact to the node.
    Say(NodeIndex, Fact),
    /// Schedules an event at the client of the node's current start.
    AtNode { at: Time, node: NodeIndex, word: DiscoveryEvent },
    /// Schedules an event at the backend.
    AtBackend { at: Time, word: DiscoveryEvent },
}

impl SourceContext<'_> {
    /// Reports a fact to a node.
    pub(super) fn say(&mut self, node: NodeIndex, fact: Fact) {
        self.orders.push(SourceOrder::Say(node, fact));
    }

    /// Schedules an event at a node's client after a delay. It is dropped if the node goes down
    /// first.
    pub(super) fn at_node(&mut self, after: Duration, node: NodeIndex, word: DiscoveryEvent) {
        self.orders.push(SourceOrder::AtNode { at: self.now + after, node, word });
    }

    /// Schedules an event at the backend after a delay.
    pub(super) fn at_backend(&mut self, after: Duration, word: DiscoveryEvent) {
        self.orders.push(SourceOrder::AtBackend { at: self.now + after, word });
    }

    /// Schedules an event at a node's client for when the node's clock shows `tick`.
    pub(super) fn when(&mut self, tick: Instant, node: NodeIndex, word: DiscoveryEvent) {
        let at = self.nodes[node.at()].clock.when(tick).max(self.now);
        self.orders.push(SourceOrder::AtNode { at, node, word });
    }

    /// What the clocks of a node show.
    pub(super) fn clock(&self, node: NodeIndex) -> Now {
        self.nodes[node.at()].clock.read(self.now)
    }

    /// The node's start number.
    pub(super) fn starts(&self, node: NodeIndex) -> u32 {
        self.nodes[node.at()].starts
    }

    /// A node's name.
    pub(super) fn name(&self, node: NodeIndex) -> &NodeName {
        &self.nodes[node.at()].name
    }

    /// What a node advertises about itself.
    pub(super) fn sighting(&self, node: NodeIndex) -> Sighting {
        let name = self.name(node).clone();
        let address = name.to_string();
        Sighting::new(name, address)
    }

    /// The randomness of one part of a source.
    pub(super) fn stream(&self, part: &str, numbers: &[u64]) -> Stream {
        Stream::new(self.seed, part, numbers)
    }

    /// Sends a datagram. `word` turns the received bytes into the event at the other node. Faults
    /// may drop, duplicate, delay, reorder or corrupt it like any message.
    pub(super) fn send_datagram(
        &mut self,
        hop: Hop,
        bytes: Bytes,
        word: impl Fn(Bytes) -> DiscoveryEvent,
    ) {
        for (at, bytes) in self.network.send_datagram(self.now, hop, bytes) {
            self.orders.push(SourceOrder::AtNode { at, node: hop.to, word: word(bytes) });
        }
    }
}
