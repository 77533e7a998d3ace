//! The active discovery faults: global, for one node, or between two nodes.

use std::collections::BTreeMap;

use crate::topology::NodeIndex;

/// How many faults of each kind there are at the moment.
#[derive(Debug, Default)]
pub(super) struct Outage {
    outages: u32,
    stale: BTreeMap<NodeIndex, u32>,
    hidden: BTreeMap<(NodeIndex, NodeIndex), u32>,
}

/// The start or end of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OutageEdge {
    /// The backend stops responding, and no gossip arrives.
    Out,
    /// The backend is back.
    Back,
    /// This node stops receiving updates, though it may not notice.
    Stale(NodeIndex),
    /// This node receives updates again.
    Fresh(NodeIndex),
    /// The second node is now hidden from the first.
    Hidden(NodeIndex, NodeIndex),
    /// The second node is visible again, if it exists.
    Shown(NodeIndex, NodeIndex),
    /// This node's clock rate has changed.
    Clock(NodeIndex),
}

impl Outage {
    /// Whether the backend is down.
    pub fn is_out(&self) -> bool {
        self.outages > 0
    }

    /// Whether this node is cut off from the backend.
    pub fn is_stale(&self, node: NodeIndex) -> bool {
        self.stale.contains_key(&node)
    }

    /// Whether this node receives no updates.
    pub fn is_blind(&self, node: NodeIndex) -> bool {
        self.is_out() || self.is_stale(node)
    }

    /// Whether `about` would be shown to `node` if it is there.
    pub fn shows(&self, node: NodeIndex, about: NodeIndex) -> bool {
        !self.hidden.contains_key(&(node, about))
    }

    pub fn begin_outage(&mut self) -> Option<OutageEdge> {
        self.outages += 1;
        (self.outages == 1).then_some(OutageEdge::Out)
    }

    pub fn end_outage(&mut self) -> Option<OutageEdge> {
        let is_over = self.outages == 1;
        self.outages = self.outages.saturating_sub(1);
        is_over.then_some(OutageEdge::Back)
    }

    pub fn begin_stale(&mut self, node: NodeIndex) -> Option<OutageEdge> {
        raise(&mut self.stale, node).then_some(OutageEdge::Stale(node))
    }

    pub fn end_stale(&mut self, node: NodeIndex) -> Option<OutageEdge> {
        lift(&mut self.stale, node).then_some(OutageEdge::Fresh(node))
    }

    pub fn hide(&mut self, node: NodeIndex, about: NodeIndex) -> Option<OutageEdge> {
        raise(&mut self.hidden, (node, about)).then_some(OutageEdge::Hidden(node, about))
    }

    pub fn unhide(&mut self, node: NodeIndex, about: NodeIndex) -> Option<OutageEdge> {
        lift(&mut self.hidden, (node, about)).then_some(OutageEdge::Shown(node, about))
    }
}

/// Increments a count. Returns whether it was zero.
fn raise<K: Ord>(counts: &mut BTreeMap<K, u32>, key: K) -> bool {
    let count = counts.entry(key).or_default();
    *count += 1;
    *count == 1
}

/// Decrements a count. Returns whether it has reached zero.
fn lift<K: Ord>(counts: &mut BTreeMap<K, u32>, key: K) -> bool {
    let Some(count) = counts.get_mut(&key) else {
        return false;
    };
    *count -= 1;
    if *count > 0 {
        return false;
    }
    counts.remove(&key);
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_two_faults_do_is_over_with_the_second() {
        let node = NodeIndex(1);
        let mut outage = Outage::default();
        assert_eq!(outage.begin_stale(node), Some(OutageEdge::Stale(node)));
        assert_eq!(outage.begin_stale(node), None);
        assert_eq!(outage.end_stale(node), None);
        assert!(outage.is_blind(node));
        assert_eq!(outage.end_stale(node), Some(OutageEdge::Fresh(node)));
        assert!(!outage.is_blind(node));
        assert_eq!(outage.end_stale(node), None);
    }
}
