//! The messages between a node's client and the API server, and their delivery.

use std::time::Duration;

use peer_ring_discovery_core::kubernetes::In;

use super::KubernetesEvent;
use crate::topology::NodeIndex;
use crate::world::discovery::DiscoveryEvent;
use crate::world::discovery::room::SourceContext;
use crate::world::random::Stream;
use crate::world::time::Time;

/// Message latency even on a local network.
const LEAST_MAX: Duration = Duration::from_millis(1);

/// What a client asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ApiRequest {
    /// Everything.
    List,
    /// All that happens from this version on.
    Watch(String),
}

/// A message to a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServerMessage {
    /// Its watch has begun.
    Opened,
    /// An input for the view.
    Says(In),
    /// There is no answer, or no more: the connection is broken.
    Broken,
}

/// The connection between a node's client and the API server.
pub(super) struct ApiConnection {
    pub node: NodeIndex,
    /// The node's start number.
    pub start: u32,
    draws: Stream,
    /// When the last answer arrives: none overtakes another.
    arrives: Time,
}

impl ApiConnection {
    pub fn new(room: &SourceContext<'_>, node: NodeIndex) -> Self {
        let start = room.starts(node);
        let draws = room.stream("kubernetes wire", &[node.0.into(), start.into()]);
        Self { node, start, draws, arrives: room.now }
    }

    /// Asks the server.
    pub fn ask(&mut self, room: &mut SourceContext<'_>, turn: u32, question: ApiRequest) {
        if room.outage.is_blind(self.node) {
            return self.fail(room, turn);
        }
        let after = self.delay(room);
        let (node, start) = (self.node, self.start);
        room.at_backend(
            after,
            DiscoveryEvent::Kubernetes(KubernetesEvent::Asked { node, start, turn, question }),
        );
    }

    /// Answers the client.
    pub fn tell(&mut self, room: &mut SourceContext<'_>, turn: u32, told: ServerMessage) {
        self.arrives = self.arrives.max(room.now + self.delay(room));
        let word = DiscoveryEvent::Kubernetes(KubernetesEvent::ServerMessage { turn, told });
        room.at_node(self.arrives.since(room.now), self.node, word);
    }

    /// Fails a request. The client is usually notified, if it is reachable.
    pub fn fail(&mut self, room: &mut SourceContext<'_>, turn: u32) {
        let is_told = self.draws.below(4) > 0;
        if is_told && room.outage.is_out() && !room.outage.is_stale(self.node) {
            self.tell(room, turn, ServerMessage::Broken);
        }
    }

    /// Whether the connection dies from the interruption between its ends.
    pub fn dies(&mut self) -> bool {
        self.draws.below(2) == 0
    }

    /// The server's random stream for this client.
    pub fn draws(&mut self) -> &mut Stream {
        &mut self.draws
    }

    /// Half of a round-trip time.
    fn delay(&mut self, room: &SourceContext<'_>) -> Duration {
        let most = room.within / 2 + LEAST_MAX;
        self.draws.span(&(Duration::ZERO..=most))
    }
}
