//! Tracks what a source has reported, and turns changes in its backend into facts.

use std::borrow::Borrow;
use std::collections::BTreeMap;

use peer_ring_core::id::NodeName;
use peer_ring_core::membership::{Fact, Sighting};

/// The nodes that a source has reported, and whether it has settled.
///
/// Each backend response is compared with the earlier reports. Duplicates produce no facts, and
/// after an outage exactly the changes are reported.
#[derive(Debug, Default)]
pub struct ReportedNodes {
    nodes: BTreeMap<NodeName, Sighting>,
    is_settled: bool,
}

impl ReportedNodes {
    /// Records that a node exists as described.
    pub fn seen(&mut self, sighting: impl Borrow<Sighting>) -> Option<Fact> {
        let sighting = sighting.borrow();
        if self.nodes.get(&sighting.name) == Some(sighting) {
            return None;
        }
        self.nodes.insert(sighting.name.clone(), sighting.clone());
        Some(Fact::Seen(sighting.clone()))
    }

    /// Records that a node no longer exists.
    pub fn lost(&mut self, name: &NodeName) -> Option<Fact> {
        self.nodes.remove(name).map(|node| Fact::Lost(node.name))
    }

    /// Replaces the set of nodes. Reports new and changed nodes, then lost nodes, and then, on the
    /// first call, that the source has settled.
    pub fn all(&mut self, nodes: BTreeMap<NodeName, impl Borrow<Sighting>>) -> Vec<Fact> {
        let gone: Vec<NodeName> =
            self.nodes.keys().filter(|name| !nodes.contains_key(*name)).cloned().collect();
        let mut facts: Vec<Fact> =
            nodes.into_values().filter_map(|sighting| self.seen(sighting)).collect();
        facts.extend(gone.iter().filter_map(|name| self.lost(name)));
        if !self.is_settled {
            self.is_settled = true;
            facts.push(Fact::Settled);
        }
        facts
    }

    /// The last reported sighting of a node.
    #[must_use]
    pub fn get(&self, name: &NodeName) -> Option<&Sighting> {
        self.nodes.get(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str, address: &str) -> Sighting {
        Sighting::new(NodeName::new(name).unwrap(), address)
    }

    fn nodes(all: &[Sighting]) -> BTreeMap<NodeName, Sighting> {
        all.iter().map(|node| (node.name.clone(), node.clone())).collect()
    }

    #[test]
    fn settles_once_after_its_first_complete_listing() {
        let mut said = ReportedNodes::default();
        let (a, b) = (node("a", "h:1"), node("b", "h:2"));
        assert_eq!(
            said.all(nodes(std::slice::from_ref(&a))),
            [Fact::Seen(a.clone()), Fact::Settled]
        );
        assert_eq!(said.all(nodes(&[a, b.clone()])), [Fact::Seen(b)]);
    }

    #[test]
    fn what_is_said_again_is_no_news() {
        let mut said = ReportedNodes::default();
        assert!(said.seen(node("a", "h:1")).is_some());
        assert_eq!(said.seen(node("a", "h:1")), None);
        assert_eq!(said.seen(node("a", "h:9")), Some(Fact::Seen(node("a", "h:9"))));
    }

    #[test]
    fn who_is_missing_from_a_listing_is_lost_after_the_new_ones_are_seen() {
        let mut said = ReportedNodes::default();
        said.all(nodes(&[node("a", "h:1"), node("b", "h:2")]));
        let facts = said.all(nodes(&[node("b", "h:3")]));
        let lost = Fact::Lost(NodeName::new("a").unwrap());
        assert_eq!(facts, [Fact::Seen(node("b", "h:3")), lost.clone()]);
        assert_eq!(said.lost(&NodeName::new("a").unwrap()), None, "{lost:?} was said");
    }
}
