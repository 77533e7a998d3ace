//! The messages between proposers and voters, and a voter's persistent state.

use std::sync::Arc;

use crate::id::NodeId;
use crate::id::{Epoch, Seat};
use crate::reconfiguration::witness::Ledger;
use crate::ring::Ring;

/// The number of a proposal attempt. The higher ballot wins.
///
/// Ballots are unique, even across a restart in which a node loses its state: the lower half of
/// `round` is drawn afresh each time a proposer starts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ballot {
    /// The attempt's round.
    pub round: u64,
    /// The proposer's seat, which breaks ties.
    pub seat: Seat,
}

impl Ballot {
    /// The lowest invalid round. A voter that promised the highest possible round could never
    /// promise again.
    const ROUND_LIMIT: u64 = 1 << 63;

    /// Whether a voter may promise it.
    #[must_use]
    pub fn is_credible(self) -> bool {
        self.round < Self::ROUND_LIMIT
    }

    /// The next ballot after this one, for the proposer on `seat` that drew `start` at startup.
    #[must_use]
    pub fn next(self, seat: Seat, start: u32) -> Self {
        let count = (self.round >> u32::BITS) + 1;
        Self { round: count << u32::BITS | u64::from(start), seat }
    }
}

/// A message in the decision on the next ring.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PaxosMessage {
    /// Asks a voter to promise to accept no lower ballot for this epoch.
    Prepare {
        /// The epoch to be decided.
        epoch: Epoch,
        /// The proposer's ballot.
        ballot: Ballot,
    },
    /// The voter promises the ballot.
    Promise {
        /// The epoch to be decided.
        epoch: Epoch,
        /// The ballot that was prepared.
        ballot: Ballot,
        /// The highest-ballot proposal that the voter has accepted, if any.
        accepted: Option<(Ballot, Arc<Ring>)>,
    },
    /// Asks a voter to accept this ring for the ring's epoch.
    Accept {
        /// The proposer's ballot.
        ballot: Ballot,
        /// The ring.
        ring: Arc<Ring>,
    },
    /// The voter has accepted the ring.
    Accepted {
        /// The epoch to be decided.
        epoch: Epoch,
        /// The accepted ballot.
        ballot: Ballot,
    },
    /// The voter has promised a higher ballot.
    Reject {
        /// The epoch to be decided.
        epoch: Epoch,
        /// The highest ballot that the voter has promised.
        promised: Ballot,
    },
}

/// A voter's durable state. A node that may restart persists it before sending any message that
/// depends on it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct State {
    /// The latest ring that was decided, as far as this node knows.
    pub ring: Option<Arc<Ring>>,
    /// The greatest ballot that it has promised for the next epoch.
    pub promised: Ballot,
    /// The proposal that it accepted for the next epoch.
    pub accepted: Option<(Ballot, Arc<Ring>)>,
    /// What it knows as a witness.
    pub ledger: Ledger,
}

impl State {
    /// The identity of the votes of a node that started with `first`.
    #[must_use]
    pub fn vote(&self, first: NodeId) -> NodeId {
        self.ledger.vote.map_or(first, NodeId)
    }

    /// The number of partitions that the node's disk keeps to, if it has a ring.
    #[must_use]
    pub fn shelves(&self) -> Option<crate::key::Partitions> {
        self.ring.as_ref().map(|ring| ring.partitioning().founded)
    }
}
