//! Tracks whether any peer has accepted this node, and why others reject it.
//!
//! Waiting cannot resolve two conflicts, and the node stops if either lasts long enough. In the
//! first, a peer reports that another node has this node's name or id. In the second, this node has
//! never had a link, and all reachable peers report that it belongs to another cluster: one with a
//! different name, or one founded separately.
//!
//! A single peer cannot stop a member that shares its ring with others, because that peer may be
//! mistaken or belong to another cluster. The member stops when a majority of the others, and at
//! least two, report that its name or id is taken. It ignores reports of a different cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use peer_ring_core::id::Seat;
use peer_ring_proto::hello::RefusalCode;
use tokio::time::Instant;

/// The peers' responses to this node's hellos.
#[derive(Default)]
pub(super) struct Refusals {
    was_linked: bool,
    /// The number of other members in the ring that includes this node.
    fellows: usize,
    refusals: BTreeMap<Seat, (RefusalReason, Instant)>,
    /// The reasons given by the peers that currently reject this node.
    said: BTreeMap<Seat, String>,
}

/// Why a peer refuses.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RefusalReason {
    /// Another node has this node's name or id.
    Taken,
    /// This node belongs to another cluster.
    Foreign,
    /// The peer has another ring of the same epoch.
    Forked,
    /// A reason that may be temporary.
    Other,
}

impl RefusalReason {
    fn of(code: RefusalCode) -> Self {
        match code {
            RefusalCode::NameInUse | RefusalCode::NodeIdInUse => Self::Taken,
            RefusalCode::ForeignCluster | RefusalCode::FoundedApart => Self::Foreign,
            RefusalCode::DifferentRing => Self::Forked,
            RefusalCode::IncompatibleProtocol
            | RefusalCode::Itself
            | RefusalCode::AnotherNode
            | RefusalCode::Other => Self::Other,
        }
    }
}

impl Refusals {
    /// Sets the number of other members in this node's ring.
    pub fn set_fellows(&mut self, fellows: usize) {
        self.fellows = fellows;
    }

    /// Records that a link to `peer` is established.
    pub fn linked(&mut self, peer: Seat) {
        self.was_linked = true;
        self.said.remove(&peer);
        self.refusals.remove(&peer);
    }

    /// Goes on as if no link had ever been established.
    pub fn forget_links(&mut self) {
        self.was_linked = false;
    }

    /// Records the reason why `peer` rejects this node.
    pub fn say(&mut self, peer: Seat, reason: String) {
        self.said.insert(peer, reason);
    }

    /// Clears the reason when `peer` is no longer known to reject this node.
    pub fn forget(&mut self, peer: Seat) {
        self.said.remove(&peer);
    }

    /// The reason why `peer` rejects this node, if it does.
    pub fn said(&self, peer: Seat) -> Option<&String> {
        self.said.get(&peer)
    }

    /// Whether `peer` rejects this node for its ring.
    pub fn has_another_ring(&self, peer: Seat) -> bool {
        self.refusals.get(&peer).is_some_and(|(ground, _)| *ground == RefusalReason::Forked)
    }

    /// Records that `peer` could not be reached.
    pub fn not_reached(&mut self, peer: Seat) {
        self.refusals.remove(&peer);
    }

    /// Records a rejection by `peer`. Returns `true` if it has lasted for `patience` and waiting
    /// cannot resolve it.
    pub fn refused(&mut self, peer: Seat, code: RefusalCode, patience: Duration) -> bool {
        let ground = RefusalReason::of(code);
        let (before, since) = self.refusals.entry(peer).or_insert((ground, Instant::now()));
        if *before != ground {
            (*before, *since) = (ground, Instant::now());
        }
        let is_long = since.elapsed() >= patience;
        is_long
            && match ground {
                RefusalReason::Taken => self.is_taken(),
                RefusalReason::Foreign => {
                    self.fellows == 0 && !self.was_linked && self.is_foreign_to_all()
                }
                RefusalReason::Forked | RefusalReason::Other => false,
            }
    }

    /// Whether enough peers report that this node's name or id is taken.
    fn is_taken(&self) -> bool {
        let says = |(ground, _): &&(RefusalReason, Instant)| *ground == RefusalReason::Taken;
        let count = self.refusals.values().filter(says).count();
        self.fellows == 0 || count > (self.fellows / 2).max(1)
    }

    fn is_foreign_to_all(&self) -> bool {
        self.refusals.values().all(|(ground, _)| *ground == RefusalReason::Foreign)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NONE: Duration = Duration::ZERO;
    const LONG: Duration = Duration::from_secs(60);
    const FOREIGN: RefusalCode = RefusalCode::ForeignCluster;

    #[test]
    fn another_ring_is_known_while_the_peer_refuses_for_it_and_ends_no_node() {
        let mut refusals = Refusals::default();
        assert!(!refusals.refused(Seat(1), RefusalCode::DifferentRing, NONE));
        assert!(!refusals.refused(Seat(2), RefusalCode::Other, NONE));
        assert_eq!([1, 2].map(|it| refusals.has_another_ring(Seat(it))), [true, false]);
        refusals.linked(Seat(1));
        assert!(!refusals.has_another_ring(Seat(1)));
    }

    #[test]
    fn a_node_that_all_peers_call_foreign_ends_when_that_has_lasted() {
        let mut refusals = Refusals::default();
        assert!(!refusals.refused(Seat(1), FOREIGN, LONG));
        assert!(refusals.refused(Seat(2), FOREIGN, NONE));
    }

    #[test]
    fn a_node_that_was_founded_apart_from_all_peers_ends_as_well() {
        let mut refusals = Refusals::default();
        assert!(!refusals.refused(Seat(1), RefusalCode::FoundedApart, LONG));
        assert!(refusals.refused(Seat(2), FOREIGN, NONE));
    }

    #[test]
    fn a_node_that_was_linked_once_leaves_foreign_peers_alone() {
        let mut refusals = Refusals::default();
        refusals.linked(Seat(2));
        assert!(!refusals.refused(Seat(1), FOREIGN, NONE));
    }

    #[test]
    fn one_peer_of_the_own_cluster_is_enough_to_stay() {
        let mut refusals = Refusals::default();
        assert!(!refusals.refused(Seat(2), RefusalCode::Other, NONE));
        assert!(!refusals.refused(Seat(1), FOREIGN, NONE));
        refusals.not_reached(Seat(2));
        assert!(refusals.refused(Seat(1), FOREIGN, NONE));
    }

    #[test]
    fn a_member_does_not_end_on_one_peers_word() {
        let mut refusals = Refusals::default();
        refusals.set_fellows(2);
        for code in [RefusalCode::NameInUse, RefusalCode::FoundedApart, FOREIGN] {
            assert!(!refusals.refused(Seat(1), code, NONE), "{code:?}");
        }
        assert!(!refusals.refused(Seat(1), RefusalCode::NameInUse, NONE));
        assert!(refusals.refused(Seat(2), RefusalCode::NameInUse, NONE), "both others say it");
        refusals.set_fellows(1);
        refusals.linked(Seat(2));
        assert!(!refusals.refused(Seat(1), RefusalCode::NodeIdInUse, NONE), "the only other one");
    }

    #[test]
    fn one_peer_that_knows_another_of_the_name_is_enough_to_end() {
        let mut refusals = Refusals::default();
        refusals.linked(Seat(2));
        assert!(!refusals.refused(Seat(1), RefusalCode::NameInUse, LONG));
        assert!(refusals.refused(Seat(1), RefusalCode::NodeIdInUse, NONE));
    }
}
