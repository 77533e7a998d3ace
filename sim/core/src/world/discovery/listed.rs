//! `static`: each node has a list, which is rewritten when a machine is added or removed.
//!
//! A machine exists from its node's first start until that node has left; a crash does not remove
//! it. Each node's list is updated independently, with a separate delay for each machine.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use peer_ring_discovery_core::said::ReportedNodes;

use super::outage::OutageEdge;
use super::room::SourceContext;
use super::{DiscoveryEvent, SourceModel};
use crate::topology::NodeIndex;
use crate::world::random::Stream;

/// All lists.
pub(super) struct Lists {
    seed: u64,
    /// The existing machines.
    there: BTreeSet<NodeIndex>,
    /// The delay until the first node's list is up to date about the second node.
    delays: BTreeMap<(NodeIndex, NodeIndex), Stream>,
    clients: BTreeMap<NodeIndex, NodeList>,
}

/// The list of a node that is up.
#[derive(Default)]
struct NodeList {
    list: BTreeSet<NodeIndex>,
    /// Whether it has been written once.
    is_written: bool,
    said: ReportedNodes,
}

/// What happens to a node's list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListEvent {
    /// The entry for this machine is updated.
    About(NodeIndex),
    /// The list is complete.
    All,
}

impl Lists {
    pub(super) fn new(seed: u64) -> Self {
        Self { seed, there: BTreeSet::new(), delays: BTreeMap::new(), clients: BTreeMap::new() }
    }

    fn plan_all(&mut self, room: &mut SourceContext<'_>, node: NodeIndex) {
        for about in all(room) {
            self.plan(room, node, about);
        }
        room.at_node(room.within, node, DiscoveryEvent::Listed(ListEvent::All));
    }

    fn plan_of(&mut self, room: &mut SourceContext<'_>, about: NodeIndex) {
        let nodes: Vec<_> = self.clients.keys().copied().filter(|node| *node != about).collect();
        nodes.into_iter().for_each(|node| self.plan(room, node, about));
    }

    fn plan(&mut self, room: &mut SourceContext<'_>, node: NodeIndex, about: NodeIndex) {
        let (seed, numbers) = (self.seed, [node.0.into(), about.0.into()]);
        let stream = || Stream::new(seed, "discovery", &numbers);
        let delays = self.delays.entry((node, about)).or_insert_with(stream);
        let after = match room.within.is_zero() {
            true => Duration::ZERO,
            false => delays.span(&(Duration::ZERO..=room.within)),
        };
        room.at_node(after, node, DiscoveryEvent::Listed(ListEvent::About(about)));
    }
}

impl SourceModel for Lists {
    fn start(&mut self, room: &mut SourceContext<'_>, node: NodeIndex) {
        self.clients.insert(node, NodeList::default());
        let is_new = self.there.insert(node);
        self.plan_all(room, node);
        if is_new {
            self.plan_of(room, node);
        }
    }

    fn stop(&mut self, room: &mut SourceContext<'_>, node: NodeIndex, said_goodbye: bool) {
        self.clients.remove(&node);
        if said_goodbye && self.there.remove(&node) {
            self.plan_of(room, node);
        }
    }

    fn at_node(&mut self, room: &mut SourceContext<'_>, node: NodeIndex, word: DiscoveryEvent) {
        let DiscoveryEvent::Listed(word) = word else {
            unreachable!("{word:?} is none of a list's");
        };
        let Some(client) = self.clients.get_mut(&node).filter(|_| !room.outage.is_blind(node))
        else {
            return;
        };
        let facts = match word {
            ListEvent::All => {
                client.is_written = true;
                let sightings = client.list.iter().map(|about| room.sighting(*about));
                client.said.all(sightings.map(|it| (it.name.clone(), it)).collect())
            }
            ListEvent::About(about) => {
                let is_there = self.there.contains(&about);
                let is_listed = about == node || is_there && room.outage.shows(node, about);
                let fact = match is_listed {
                    true => {
                        client.list.insert(about);
                        client.said.seen(room.sighting(about))
                    }
                    false => {
                        client.list.remove(&about);
                        client.is_written.then(|| client.said.lost(room.name(about))).flatten()
                    }
                };
                fact.into_iter().collect()
            }
        };
        facts.into_iter().for_each(|fact| room.say(node, fact));
    }

    fn at_backend(&mut self, _: &mut SourceContext<'_>, word: DiscoveryEvent) {
        unreachable!("nobody but nodes has a list: {word:?}");
    }

    fn turn(&mut self, room: &mut SourceContext<'_>, turn: OutageEdge) {
        match turn {
            OutageEdge::Out | OutageEdge::Stale(_) | OutageEdge::Clock(_) => {}
            OutageEdge::Back => {
                let nodes: Vec<_> = self.clients.keys().copied().collect();
                nodes.into_iter().for_each(|node| self.plan_all(room, node));
            }
            OutageEdge::Fresh(node) => self.plan_all(room, node),
            OutageEdge::Hidden(node, about) | OutageEdge::Shown(node, about) => {
                self.plan(room, node, about)
            }
        }
    }
}

fn all(room: &SourceContext<'_>) -> impl Iterator<Item = NodeIndex> + use<> {
    let count = u8::try_from(room.nodes.len()).expect("at most a hundred");
    (0..count).map(NodeIndex)
}
