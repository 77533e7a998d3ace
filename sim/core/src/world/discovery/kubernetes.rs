//! `kubernetes`: each node is a pod, and its client lists and watches slices of pods.
//!
//! A node starts in a pod. While the node is down, the pod either stays but is not ready, or is
//! removed, so that the next start gets a new pod in any slice. When the node has left, its pod is
//! deleted. A controller notices shortly afterwards and rewrites the slices one by one. The API
//! server reports each write to all watchers.
//!
//! An outage takes down the API server. Connections break, and the controller catches up
//! afterwards. Sometimes the server is restored from a backup. A node with stale discovery notices
//! nothing until its watch should have ended. Either the connection is dead by then, or the writes
//! made meanwhile arrive late.
//!
//! | file | what it does |
//! |---|---|
//! | `client` | performs for production's view, as `discovery/src/kubernetes/watch.rs` does |
//! | `controller` | knows pods, and cuts them into slices |
//! | `server` | keeps slices with versions, and feeds watches |
//! | `wire` | carries questions and answers, unless the weather forbids it |

mod client;
mod controller;
mod server;
mod wire;

use std::collections::BTreeMap;

use super::outage::OutageEdge;
use super::room::SourceContext;
use super::{DiscoveryEvent, SourceModel};
use crate::topology::NodeIndex;
use client::KubernetesClient;
use controller::Controller;
use server::ApiServer;
use wire::{ApiRequest, ServerMessage};

/// The backend and the clients of this source.
pub(super) struct KubernetesModel {
    controller: Controller,
    server: ApiServer,
    clients: BTreeMap<NodeIndex, KubernetesClient>,
}

/// An event at the backend or at a client.
#[derive(Clone, Debug)]
pub enum KubernetesEvent {
    /// At a client: its deadline may have passed.
    Due,
    /// At a client: a server message for the given turn arrives.
    ServerMessage {
        /// Which turn.
        turn: u32,
        /// The message.
        told: ServerMessage,
    },
    /// At the server: a request arrives.
    Asked {
        /// The client's node.
        node: NodeIndex,
        /// The node's start number.
        start: u32,
        /// In which turn of the client.
        turn: u32,
        /// The request.
        question: ApiRequest,
    },
    /// At the server: a bookmark is due.
    Bookmark {
        /// The watching node.
        node: NodeIndex,
        /// In which watch.
        watch: u64,
    },
    /// At the server: a watch is over.
    Over {
        /// The node.
        node: NodeIndex,
        /// The watch number.
        watch: u64,
        /// Whether the watch ends abnormally.
        is_broken: bool,
    },
    /// At the controller: pods may have changed.
    Reconcile,
}

impl KubernetesModel {
    pub(super) fn new(seed: u64) -> Self {
        let (controller, server) = (Controller::new(seed), ApiServer::new(seed));
        Self { controller, server, clients: BTreeMap::new() }
    }

    /// Applies the controller's writes, unless the server is down.
    fn reconcile(&mut self, room: &mut SourceContext<'_>) {
        if room.outage.is_out() {
            return;
        }
        for (key, endpoints) in self.controller.reconcile(self.server.slices()) {
            self.server.write(room.now, key, endpoints);
        }
        self.feed_all(room);
    }

    fn feed_all(&mut self, room: &mut SourceContext<'_>) {
        for client in self.clients.values_mut() {
            self.server.feed(room, &mut client.wire);
        }
    }

    fn client(&mut self, node: NodeIndex) -> &mut KubernetesClient {
        self.clients.get_mut(&node).expect("words reach only nodes that are up")
    }
}

impl SourceModel for KubernetesModel {
    fn start(&mut self, room: &mut SourceContext<'_>, node: NodeIndex) {
        self.controller.start(room, node);
        self.clients.insert(node, KubernetesClient::start(room, node));
    }

    fn stop(&mut self, room: &mut SourceContext<'_>, node: NodeIndex, said_goodbye: bool) {
        self.clients.remove(&node);
        self.server.hang_up(node);
        self.controller.stop(room, node, said_goodbye);
    }

    fn at_node(&mut self, room: &mut SourceContext<'_>, node: NodeIndex, word: DiscoveryEvent) {
        match word {
            DiscoveryEvent::Kubernetes(KubernetesEvent::Due) => self.client(node).due(room),
            // A message in flight to a node that is cut off is lost, and so is the connection.
            DiscoveryEvent::Kubernetes(KubernetesEvent::ServerMessage { told, .. })
                if room.outage.is_stale(node)
                    || room.outage.is_out() && !matches!(told, ServerMessage::Broken) =>
            {
                self.server.hang_up(node);
            }
            DiscoveryEvent::Kubernetes(KubernetesEvent::ServerMessage { turn, told }) => {
                self.client(node).told(room, turn, told);
            }
            word => unreachable!("{word:?} is none of a pod's"),
        }
    }

    fn at_backend(&mut self, room: &mut SourceContext<'_>, word: DiscoveryEvent) {
        match word {
            DiscoveryEvent::Kubernetes(KubernetesEvent::Asked { node, start, turn, question }) => {
                let client = self.clients.get_mut(&node).filter(|it| it.wire.start == start);
                if let Some(client) = client {
                    self.server.answer(room, &mut client.wire, turn, &question);
                }
            }
            DiscoveryEvent::Kubernetes(KubernetesEvent::Bookmark { node, watch }) => {
                if let Some(client) = self.clients.get_mut(&node) {
                    self.server.bookmark(room, &mut client.wire, watch);
                }
            }
            DiscoveryEvent::Kubernetes(KubernetesEvent::Over { node, watch, is_broken }) => {
                if let Some(client) = self.clients.get_mut(&node) {
                    self.server.end(room, &mut client.wire, watch, is_broken);
                }
            }
            DiscoveryEvent::Kubernetes(KubernetesEvent::Reconcile) => self.reconcile(room),
            word => unreachable!("{word:?} is none of Kubernetes's"),
        }
    }

    fn turn(&mut self, room: &mut SourceContext<'_>, turn: OutageEdge) {
        match turn {
            OutageEdge::Out => {
                self.server.stop();
                self.clients.values_mut().for_each(|client| client.cut_off(room));
            }
            OutageEdge::Back => {
                self.server.restart(room.now);
                self.controller.hurry(room);
            }
            OutageEdge::Stale(node) => {
                if let Some(client) = self.clients.get_mut(&node)
                    && client.wire.dies()
                {
                    self.server.hang_up(node);
                }
            }
            OutageEdge::Fresh(node) => {
                if let Some(client) = self.clients.get_mut(&node) {
                    self.server.feed(room, &mut client.wire);
                }
            }
            OutageEdge::Hidden(_, about) | OutageEdge::Shown(_, about) => {
                if !room.outage.is_out() {
                    self.server.touch(room.now, about);
                    self.feed_all(room);
                }
            }
            OutageEdge::Clock(node) => {
                if let Some(client) = self.clients.get_mut(&node) {
                    client.wind(room);
                }
            }
        }
    }
}
