//! `etcd` and `zookeeper`: each node keeps an entry with a lease, and watches those of the others.
//!
//! Each node runs the production `Registry`, and [`client`] performs its I/O. [`store`] implements
//! the parts of the registry that it uses. There is one server, which is either up or down.

mod client;
mod store;

use std::collections::BTreeMap;
use std::time::Duration;

use peer_ring_core::actor::Instant;
use peer_ring_discovery_core::registry::{Change, In, RegistryRequest as Core};

use self::client::RegistryClient;
use self::store::RegistryStore;
use super::line::{Attempt, BackendLines, LineEnd};
use super::outage::OutageEdge;
use super::room::SourceContext;
use super::{DiscoveryEvent, SourceModel};
use crate::topology::NodeIndex;

/// Which registry it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Dialect {
    /// A watch reports an entry's current value and revision. Responses may overtake watch events.
    Etcd,
    /// A watch reports only which entry changed, and the client then reads it. All messages to a
    /// node stay in order.
    Zookeeper,
}

impl Dialect {
    /// The TTL of a node's lease: either as in production, or so short that the lease sometimes
    /// expires.
    fn ttl(self, room: &SourceContext<'_>, node: NodeIndex) -> Duration {
        let ttls_s = match self {
            Self::Etcd => [2, 3, 10],
            Self::Zookeeper => [2, 4, 6],
        };
        Duration::from_secs(*room.stream("lease", &[node.0.into()]).pick(&ttls_s))
    }
}

/// The backend and the clients of this source.
pub(super) struct RegistryModel {
    dialect: Dialect,
    store: RegistryStore,
    clients: BTreeMap<NodeIndex, RegistryClient>,
    lines: BackendLines,
}

/// An event at the backend or at a client.
#[derive(Clone, Debug)]
pub enum RegistryEvent {
    /// A client's request arrives.
    Asked {
        /// The client's attempt.
        by: Attempt,
        /// The request number.
        number: u32,
        /// The request.
        question: ClientRequest,
    },
    /// A leaving node revokes its lease.
    GivenBack {
        /// Which node.
        node: NodeIndex,
        /// The lease.
        lease: i64,
    },
    /// A lease is checked for expiry.
    Looked {
        /// Which lease.
        lease: i64,
    },
    /// A client is answered.
    Answered {
        /// The client's attempt.
        to: Attempt,
        /// The request number.
        number: u32,
        /// The response; `None` for success without a result.
        answer: Option<In>,
    },
    /// A client receives a watch event.
    Watched {
        /// The client's attempt.
        to: Attempt,
        /// The number of the request that started the watch.
        watch: u32,
        /// The change.
        news: Change,
    },
    /// A client's connection is broken.
    Broken {
        /// The client's attempt.
        to: Attempt,
    },
    /// A client's deadline may have passed.
    Woken {
        /// When, on its clock.
        tick: Instant,
    },
}

/// A client's request.
#[derive(Clone, Debug)]
pub enum ClientRequest {
    /// A request from the production decider.
    Decided(Core),
    /// A lease keep-alive. Other requests do not wait for its response.
    Beat {
        /// The lease.
        lease: i64,
    },
    /// Reads the current entry under this name.
    Read {
        /// The name.
        name: String,
    },
}

impl RegistryModel {
    pub(super) fn new(dialect: Dialect) -> Self {
        let lines = match dialect {
            Dialect::Etcd => BackendLines::of_two_streams(),
            Dialect::Zookeeper => BackendLines::of_one_stream(),
        };
        Self { dialect, store: RegistryStore::new(dialect), clients: BTreeMap::new(), lines }
    }
}

impl SourceModel for RegistryModel {
    fn start(&mut self, room: &mut SourceContext<'_>, node: NodeIndex) {
        let mut client = RegistryClient::new(room, node, self.dialect);
        client.begin(room, &mut self.lines);
        self.clients.insert(node, client);
    }

    fn stop(&mut self, room: &mut SourceContext<'_>, node: NodeIndex, said_goodbye: bool) {
        self.lines.cut(node);
        self.store.hang_up(node);
        let lease = self.clients.remove(&node).and_then(|client| client.lease());
        if let Some(lease) = lease.filter(|_| said_goodbye) {
            self.lines.ask(
                room,
                node,
                DiscoveryEvent::Registry(RegistryEvent::GivenBack { node, lease }),
            );
        }
    }

    fn at_node(&mut self, room: &mut SourceContext<'_>, node: NodeIndex, word: DiscoveryEvent) {
        let DiscoveryEvent::Registry(word) = word else {
            unreachable!("{word:?} is none of a registry's");
        };
        let Some(client) = self.clients.get_mut(&node) else {
            return;
        };
        if let RegistryEvent::Woken { tick } = word {
            return client.wake(room, &mut self.lines, tick);
        }
        let word = self.lines.arrives(room, node, LineEnd::Node, DiscoveryEvent::Registry(word));
        if let Some(DiscoveryEvent::Registry(word)) = word {
            client.take(room, &mut self.lines, word);
        }
    }

    fn at_backend(&mut self, room: &mut SourceContext<'_>, word: DiscoveryEvent) {
        let DiscoveryEvent::Registry(word) = word else {
            unreachable!("{word:?} is none of a registry's");
        };
        match word {
            RegistryEvent::Looked { lease } => self.store.look_at(room, &mut self.lines, lease),
            // No client is left to retry this.
            RegistryEvent::GivenBack { node, lease } => {
                if !room.outage.is_blind(node) {
                    self.store.revoke(room, &mut self.lines, lease);
                }
            }
            RegistryEvent::Asked { by, .. } => {
                let word = DiscoveryEvent::Registry(word);
                let word = self.lines.arrives(room, by.node, LineEnd::Backend, word);
                if let Some(DiscoveryEvent::Registry(RegistryEvent::Asked {
                    by,
                    number,
                    question,
                })) = word
                {
                    self.store.take(room, &mut self.lines, by, number, question);
                }
            }
            RegistryEvent::Answered { .. }
            | RegistryEvent::Watched { .. }
            | RegistryEvent::Broken { .. }
            | RegistryEvent::Woken { .. } => unreachable!("{word:?} is a client's"),
        }
    }

    fn turn(&mut self, room: &mut SourceContext<'_>, turn: OutageEdge) {
        match turn {
            OutageEdge::Out => self.store.go_out(room, &mut self.lines),
            OutageEdge::Back => self.store.come_back(room),
            OutageEdge::Stale(_) => {}
            OutageEdge::Fresh(node) => self.lines.mend(room, node),
            OutageEdge::Hidden(node, about) | OutageEdge::Shown(node, about) => {
                self.store.show(room, &mut self.lines, node, about);
            }
            OutageEdge::Clock(node) => {
                if let Some(client) = self.clients.get_mut(&node) {
                    client.wind(room);
                }
            }
        }
    }
}
