//! The runs of the members, and the counts that each has given.
//!
//! On a disk that only goes forward, each run begins with the count at which the last one ended. So two runs that have
//! given the same count show that the disk was put back between them, whoever holds the two readings.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::actor::Wall;
use crate::id::Seat;

/// How many runs of one member are remembered while some member is doubted.
const RUNS_MAX: usize = 64;
/// For how many of its identities the last run is remembered otherwise. A snapshot may have an earlier one.
const IDENTITIES_MAX: usize = 4;

/// How far a node's disk has come in one run. The fields and their order are a persisted format, and one of the wire.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reading {
    /// The identity of its votes.
    pub vote: u64,
    /// A number that no other run of the node has.
    pub run: u64,
    /// The count with which that run began.
    pub began: u64,
    /// Its latest count that is synced.
    pub count: u64,
    /// When the run began. It only decides which of two histories is given up while their node is away.
    pub started: Wall,
}

/// By seat, the readings of the runs that have raised their count.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Runs(pub BTreeMap<u64, Vec<Reading>>);

/// The seats whose runs contradict each other at two nodes, by the node that knows the fork.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Contradictions {
    pub here: BTreeSet<u64>,
    pub there: BTreeSet<u64>,
}

impl Reading {
    /// Whether this reading shows that the present run of a node, `theirs`, began on an earlier state of its disk.
    #[must_use]
    pub fn refutes(&self, theirs: &Self) -> bool {
        self.vote == theirs.vote && self.run != theirs.run && self.count > theirs.began
    }

    fn overlaps(&self, other: &Self) -> bool {
        self.refutes(other) && other.refutes(self)
    }
}

impl Runs {
    /// Those of `seat`.
    #[must_use]
    pub fn of(&self, seat: Seat) -> &[Reading] {
        self.0.get(&seat.0).map_or(&[], Vec::as_slice)
    }

    /// Whether the node on `seat`, whose present run has the reading `theirs`, has lost part of its past.
    pub(crate) fn refute(&self, seat: Seat, theirs: &Reading) -> bool {
        self.of(seat).iter().any(|known| known.refutes(theirs))
    }

    /// Whether the run of `reading` is among them.
    pub(crate) fn have(&self, seat: Seat, reading: &Reading) -> bool {
        self.of(seat).iter().any(|it| (it.vote, it.run) == (reading.vote, reading.run))
    }

    /// Adds `reading`. Returns whether it is news.
    pub(crate) fn note(&mut self, seat: Seat, reading: Reading) -> bool {
        if reading.count <= reading.began {
            return false;
        }
        let all = self.0.entry(seat.0).or_default();
        match all.iter_mut().find(|it| (it.vote, it.run) == (reading.vote, reading.run)) {
            Some(known) if known.count >= reading.count => return false,
            Some(known) => *known = reading,
            None => all.push(reading),
        }
        if all.len() > RUNS_MAX {
            all.remove(0);
        }
        true
    }

    /// Compares them with those of another node. `here` and `there` are the seats and votes of the two nodes. A node's own
    /// runs lead to its present disk, so they are the fork. Of another node's, the later one is.
    pub(crate) fn compare(&self, theirs: &Self, [here, there]: [(Seat, u64); 2]) -> Contradictions {
        let mut found = Contradictions::default();
        for (seat, all) in &self.0 {
            for own in all {
                for other in theirs.of(Seat(*seat)).iter().filter(|it| it.overlaps(own)) {
                    let is_here = match (Seat(*seat), own.vote) {
                        who if who == here => true,
                        who if who == there => false,
                        _ => (own.started, own.run) > (other.started, other.run),
                    };
                    if is_here { &mut found.here } else { &mut found.there }.insert(*seat);
                }
            }
        }
        found
    }

    /// Forgets all runs but the last of each identity, and the earliest identities.
    pub(crate) fn keep_last(&mut self) {
        for all in self.0.values_mut().filter(|all| all.len() > 1) {
            all.sort_by_key(|it| (it.vote, Reverse(it.count)));
            all.dedup_by_key(|it| it.vote);
            all.sort_by_key(|it| it.started);
            all.drain(..all.len().saturating_sub(IDENTITIES_MAX));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SEAT: Seat = Seat(7);
    const OTHERS: [(Seat, u64); 2] = [(Seat(1), 1), (Seat(2), 1)];

    fn reading((run, began, count): (u64, u64, u64)) -> Reading {
        Reading { vote: 1, run, began, count, started: Wall(run) }
    }

    fn runs(all: &[(u64, u64, u64)]) -> Runs {
        let mut runs = Runs::default();
        all.iter().for_each(|it| _ = runs.note(SEAT, reading(*it)));
        runs
    }

    #[test]
    fn only_a_higher_count_of_another_run_under_the_same_identity_refutes() {
        let refutes = |(vote, run, began)| {
            runs(&[(1, 0, 5)]).refute(SEAT, &Reading { vote, ..reading((run, began, 9)) })
        };
        assert_eq!(
            [(1, 2, 4), (1, 2, 5), (1, 1, 0), (2, 2, 0)].map(refutes),
            [true, false, false, false]
        );
    }

    #[test]
    fn runs_that_follow_each_other_do_not_contradict_nor_do_those_without_a_count() {
        let (one, other) = (runs(&[(1, 0, 5), (4, 7, 7)]), runs(&[(1, 0, 3), (2, 5, 9)]));
        assert_eq!(one.compare(&other, OTHERS), Contradictions::default());
    }

    #[test]
    fn both_sides_take_the_later_run_for_the_fork_also_when_its_successor_has_come_further() {
        let (witness, partner) = (runs(&[(1, 0, 5)]), runs(&[(2, 3, 8), (3, 8, 9)]));
        assert_eq!(partner.compare(&witness, OTHERS).here, [SEAT.0].into());
        assert_eq!(witness.compare(&partner, OTHERS).there, [SEAT.0].into());
    }

    #[test]
    fn a_nodes_own_run_is_the_fork_whatever_its_clock_says() {
        let (own, witness) = (runs(&[(1, 3, 8)]), runs(&[(2, 0, 5)]));
        assert_eq!(own.compare(&witness, [(SEAT, 1), OTHERS[0]]).here, [SEAT.0].into());
        assert_eq!(witness.compare(&own, [OTHERS[0], (SEAT, 1)]).there, [SEAT.0].into());
    }

    #[test]
    fn runs_are_bounded_and_the_last_one_outlives_the_doubts() {
        let mut all = runs(&Vec::from_iter((0..100).map(|run| (run, run, run + 1))));
        assert_eq!(all.of(SEAT).len(), RUNS_MAX);
        all.keep_last();
        assert_eq!(all, runs(&[(99, 99, 100)]));
        (2..9).for_each(|vote| _ = all.note(SEAT, Reading { vote, ..reading((100 + vote, 0, 1)) }));
        all.keep_last();
        assert_eq!(Vec::from_iter(all.of(SEAT).iter().map(|it| it.vote)), [5, 6, 7, 8]);
    }

    #[test]
    fn an_earlier_reading_of_a_run_does_not_lower_its_count() {
        let mut all = runs(&[(1, 0, 5)]);
        assert!(!all.note(SEAT, reading((1, 0, 3))));
        assert_eq!(all, runs(&[(1, 0, 5)]));
    }
}
