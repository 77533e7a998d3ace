//! `dns`: a zone has a record for each node, and nodes query caching resolvers.
//!
//! A node's record is added when the node arrives and removed when it has left. Some zones also
//! remove it while the node is down. A node may query any resolver. Each resolver caches the zone
//! server's response for the TTL, and then queries again. So resolvers can be stale and disagree
//! for a while.
//!
//! In an outage the server is down. Resolvers answer from their caches and then fail, unless they
//! serve stale records. A restarted server may briefly have no records, which resolvers also cache.
//! A node with stale discovery reaches no resolver. Once the cluster is founded, queries
//! occasionally fail, and the server omits a different node from every nth response. A resolver
//! whose look-up was incomplete also omits a node.
//!
//! | file | what it does |
//! |---|---|
//! | `client` | performs for production's directory, as `discovery/src/dns/perform.rs` does |
//! | `zone` | the records, and resolvers |

mod client;
mod zone;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::outage::OutageEdge;
use super::room::SourceContext;
use super::{DiscoveryEvent, SourceModel};
use crate::topology::NodeIndex;
use crate::world::time::Time;
use client::DnsClient;
use zone::DnsZone;

/// The backend and the clients of this source.
pub(super) struct DnsModel {
    zone: DnsZone,
    clients: BTreeMap<NodeIndex, DnsClient>,
}

/// An event at the backend or at a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DnsEvent {
    /// At a client: a query is due, or has timed out.
    Due,
    /// At a client: a response arrives.
    Answered {
        /// The query number.
        number: u32,
        /// The response.
        answer: ResolverAnswer,
    },
    /// At a resolver: a query arrives.
    Asked {
        /// The client's node.
        node: NodeIndex,
        /// The node's start number.
        start: u32,
        /// The query number.
        number: u32,
    },
    /// At the zone: update this node's record.
    Entered(NodeIndex),
    /// At the zone: update all records.
    Reloaded,
}

/// What a resolver answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ResolverAnswer {
    /// A set of records, possibly empty.
    Records {
        /// The nodes that have a record.
        nodes: BTreeSet<NodeIndex>,
        /// The time to live.
        ttl: Duration,
        /// Whether the look-up was complete.
        is_whole: bool,
    },
    /// There is no answer.
    Failed,
}

impl DnsModel {
    pub(super) fn new(seed: u64) -> Self {
        Self { zone: DnsZone::new(seed), clients: BTreeMap::new() }
    }
}

impl SourceModel for DnsModel {
    fn start(&mut self, room: &mut SourceContext<'_>, node: NodeIndex) {
        self.zone.start(node);
        // The founders' records were added beforehand.
        match room.now {
            Time::ZERO => self.zone.enter(node),
            _ => self.zone.hurry(room, DnsEvent::Entered(node)),
        }
        self.clients.insert(node, DnsClient::start(room, node));
    }

    fn stop(&mut self, room: &mut SourceContext<'_>, node: NodeIndex, said_goodbye: bool) {
        self.clients.remove(&node);
        if self.zone.stop(node, said_goodbye) {
            self.zone.hurry(room, DnsEvent::Entered(node));
        }
    }

    fn at_node(&mut self, room: &mut SourceContext<'_>, node: NodeIndex, word: DiscoveryEvent) {
        let client = self.clients.get_mut(&node).expect("words reach only nodes that are up");
        match word {
            DiscoveryEvent::Dns(DnsEvent::Due) => client.due(room),
            DiscoveryEvent::Dns(DnsEvent::Answered { number, answer }) => {
                if !room.outage.is_stale(node) {
                    client.answered(room, number, answer);
                }
            }
            word => unreachable!("{word:?} is none of a directory's"),
        }
    }

    fn at_backend(&mut self, room: &mut SourceContext<'_>, word: DiscoveryEvent) {
        match word {
            DiscoveryEvent::Dns(DnsEvent::Asked { node, start, number }) => {
                let client = self.clients.get_mut(&node).filter(|client| client.start == start);
                if let Some(client) = client.filter(|_| !room.outage.is_stale(node)) {
                    let answer = self.zone.answer(room, node, client.draws());
                    client.is_answered(room, number, answer);
                }
            }
            DiscoveryEvent::Dns(DnsEvent::Entered(node)) => {
                if !room.outage.is_out() {
                    self.zone.enter(node);
                }
            }
            DiscoveryEvent::Dns(DnsEvent::Reloaded) => {
                if !room.outage.is_out() {
                    self.zone.enter_all();
                }
            }
            word => unreachable!("{word:?} is none of a zone's"),
        }
    }

    fn turn(&mut self, room: &mut SourceContext<'_>, turn: OutageEdge) {
        match turn {
            OutageEdge::Out | OutageEdge::Stale(_) | OutageEdge::Fresh(_) => {}
            // Hiding is applied when a query is answered.
            OutageEdge::Hidden(..) | OutageEdge::Shown(..) => {}
            OutageEdge::Back => {
                self.zone.restart(room.now);
                self.zone.hurry(room, DnsEvent::Reloaded);
            }
            OutageEdge::Clock(node) => {
                if let Some(client) = self.clients.get(&node) {
                    client.wind(room);
                }
            }
        }
    }
}
