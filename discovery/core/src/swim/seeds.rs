//! Whether a node has heard of a majority of its seeds. Two groups of nodes cannot both have.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use peer_ring_core::id::Seat;

use super::identity::GossipIdentity;

/// The seeds of a node that waits for most of them.
#[derive(Default)]
pub(super) struct AwaitedSeeds {
    /// Their addresses; `None` before their names were first resolved.
    pub addresses: Option<Vec<SocketAddr>>,
    /// How many have no address yet.
    pub unresolved: usize,
    /// The nodes that have answered as seeds, perhaps from other addresses.
    pub answered: BTreeSet<Seat>,
}

impl AwaitedSeeds {
    /// Whether a majority is among the nodes that are `up`, which include this one.
    pub fn are_among<'i>(&self, up: impl Iterator<Item = &'i GossipIdentity>) -> bool {
        let Some(addresses) = &self.addresses else { return false };
        let is_seed = |it: &&GossipIdentity| {
            addresses.contains(&it.gossip()) || self.answered.contains(&it.seat())
        };
        2 * up.filter(is_seed).count() > addresses.len() + self.unresolved
    }
}
