//! Ballots and slots: the order of proposals.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::id::Epoch;

const OWNER_BITS: u32 = 5;
const ROUND_BITS: u32 = 27;
const ROUND_MAX: u64 = (1 << ROUND_BITS) - 1;

/// The right of one owner to propose. From the highest bits down: the layout epoch (32 bits), a round
/// (27), and the owner's position in that layout (5).
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Ballot(pub u64);

impl Ballot {
    /// The next ballot of the owner at `position` in the layout of `epoch`.
    #[must_use]
    pub fn next(self, epoch: Epoch, position: u8) -> Self {
        let round = if self.epoch() == epoch { ROUND_MAX.min(self.round() + 1) } else { 1 };
        Self((u64::from(epoch.packed()) << ROUND_BITS | round) << OWNER_BITS | u64::from(position))
    }

    /// The epoch of its layout.
    #[must_use]
    pub fn epoch(self) -> Epoch {
        Epoch(self.0 >> (ROUND_BITS + OWNER_BITS))
    }

    /// The position of its owner in that layout.
    pub(crate) fn position(self) -> usize {
        (self.0 % (1 << OWNER_BITS)) as usize
    }

    fn round(self) -> u64 {
        self.0 >> OWNER_BITS & ROUND_MAX
    }
}

impl fmt::Display for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.epoch(), self.round(), self.position())
    }
}

/// The identity of a proposal.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Slot {
    /// The ballot under which it is made.
    pub ballot: Ballot,
    /// Its number under that ballot. Proposals count from one. An heir that has dropped a batch may hold zero, or a number
    /// that no proposal reaches.
    pub number: u64,
}

impl Slot {
    /// The slot after it, under the same ballot.
    #[must_use]
    pub fn next(self) -> Self {
        Self { number: self.number + 1, ..self }
    }

    /// A slot above all that the proposer of its ballot can have reached.
    pub(crate) fn last(self) -> Self {
        Self { number: u64::MAX / 2, ..self }
    }

    /// Whether it is the first of its ballot, and so finishes what earlier ballots have left.
    #[must_use]
    pub fn is_first(self) -> bool {
        self.number == 1
    }
}

impl fmt::Display for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}#{}", self.ballot, self.number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_owner_can_outbid_any_other() {
        let last = Ballot::default().next(Epoch(3), 15);
        assert!(last.next(Epoch(3), 0) > last);
        assert_ne!(last.next(Epoch(3), 0), last.next(Epoch(3), 1));
    }

    #[test]
    fn a_later_layout_outbids_every_round_of_an_earlier_one() {
        let many = (0..1_000).fold(Ballot::default(), |ballot, _| ballot.next(Epoch(3), 2));
        let first = many.next(Epoch(4), 0);
        assert!(first > many);
        assert_eq!(first.to_string(), "4.1.0");
    }
}
