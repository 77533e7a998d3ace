//! Witnesses: the members remember how far each other's disks have come, so that a disk that is rolled back is noticed.
//!
//! A node has a **count** in its persisted state. It raises the count with each vote, and now and then while its
//! records change. Once a count is synced, the node tells the other members, and they persist it in turn. A node that
//! starts with a lower count than a witness has from an earlier run has lost part of its past.
//!
//! So a node that starts with a ring neither votes nor serves before the members that it reaches have **testified**, and
//! it exchanges no records with a member that has not. If it is refuted, it takes a new identity for its votes, and all
//! its replicas recover once a ring names that.
//!
//! Before it met the witness, it may have decided batches on its old records: a [`Fork`]. Other nodes that were put back
//! may have the same batches, so the witness also passes on its readings of them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::actor::{Instant, Wall};
use crate::id::Seat;

/// The least time between two writes of the state for the witnesses' sake. A disk that is rolled back by less, within
/// one run of its node, may go unnoticed.
pub const COUNT_EVERY: Duration = Duration::from_secs(2);

/// How far a node's disk has come. The fields and their order are a persisted format, and one of the wire.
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
}

/// What one member tells another.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Testimony {
    /// The sender's own reading.
    pub own: Reading,
    /// The one that it has of the receiver.
    pub yours: Option<Reading>,
    /// Whether the sender waits for the receiver's testimony.
    pub asks: bool,
    /// If it refutes the receiver: all its readings, by seat.
    pub others: BTreeMap<u64, Reading>,
}

/// The persisted part. The fields and their order are a format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ledger {
    /// This node's count.
    pub count: u64,
    /// The identity of its votes, if that has replaced the one that it started with.
    pub vote: Option<u64>,
    /// The readings of the other members, by seat.
    pub readings: BTreeMap<u64, Reading>,
    /// These are persisted after the rest, unless they are empty.
    #[serde(skip)]
    pub doubts: Doubts,
}

/// What a node's records may not agree with. The fields and their order are a persisted format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Doubts {
    /// The members that have not testified since some start of this node, or that it has refuted: by seat, since when.
    pub unheard: BTreeMap<u64, Wall>,
    /// That of its last refutation.
    pub fork: Fork,
}

/// The time in which a node may have served with a disk that was put back. The fields and their order are a persisted format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fork {
    /// When it began.
    pub since: Wall,
    /// The seats of the members that exchanged records with the node in that time.
    pub shared_with: BTreeSet<u64>,
}

/// What a node's shards are told about its disk.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Trust {
    pub verdict: Verdict,
    pub doubts: Doubts,
}

/// Whether a node may rely on its disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Verdict {
    /// Nothing speaks against it.
    #[default]
    Trusted,
    /// It waits for witnesses.
    Pending,
    /// It has lost part of its past.
    RolledBack,
}

/// One node's part as a witness, and as the subject of others.
#[derive(Debug, Default)]
pub(super) struct Witness {
    /// What this node has told, or may tell.
    pub own: Reading,
    /// The counts on their way to the disk, each with the number of its write.
    pub unsynced: Vec<(u64, u64)>,
    /// While it waits for witnesses: those that have testified.
    pub heard: Option<BTreeSet<Seat>>,
    /// Until when it waits although it reaches no member.
    pub waits_until: Option<Instant>,
    /// Whether its records have changed since the last write.
    pub has_written: bool,
    /// Whether the readings of others have.
    pub has_news: bool,
    pub next_write_at: Instant,
}

impl Reading {
    /// Whether this reading at a witness shows that the node of `theirs` runs on an earlier state of its disk.
    #[must_use]
    pub fn refutes(&self, theirs: &Self) -> bool {
        self.vote == theirs.vote && self.run != theirs.run && self.count > theirs.began
    }
}

impl Ledger {
    /// The fork of a node that `witness` refutes now.
    pub(super) fn fork(&self, witness: Seat) -> Fork {
        let unheard = &self.doubts.unheard;
        let since = unheard.get(&witness.0).or(unheard.values().min()).copied().unwrap_or_default();
        let was_heard =
            |seat: &u64| *seat != witness.0 && unheard.get(seat).is_none_or(|it| *it > since);
        Fork { since, shared_with: self.readings.keys().copied().filter(was_heard).collect() }
    }
}

impl Trust {
    /// Whether no records may pass between this node and `peer`.
    #[inline]
    pub fn excludes(&self, peer: Seat) -> bool {
        (self.verdict == Verdict::RolledBack || self.doubts.unheard.contains_key(&peer.0))
            && !crate::planted!("fork-is-copied")
    }
}

impl Witness {
    pub fn deadline(&self) -> Option<Instant> {
        let is_due = self.has_news || self.has_written && self.heard.is_none();
        self.waits_until.into_iter().chain(is_due.then_some(self.next_write_at)).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_higher_count_of_another_run_under_the_same_identity_refutes() {
        let known = Reading { vote: 1, run: 1, began: 0, count: 5 };
        let refutes = |(vote, run, began)| known.refutes(&Reading { vote, run, began, count: 9 });
        assert_eq!(
            [(1, 2, 4), (1, 2, 5), (1, 1, 0), (2, 2, 0)].map(refutes),
            [true, false, false, false]
        );
    }

    #[test]
    fn a_fork_begins_with_the_first_run_that_did_not_hear_the_witness() {
        let readings = [1, 2, 3, 4].map(|seat| (seat, Reading::default())).into();
        let mut ledger = Ledger { readings, ..Ledger::default() };
        ledger.doubts.unheard = [(1, Wall(10)), (2, Wall(10)), (3, Wall(20))].into();
        assert_eq!(ledger.fork(Seat(1)), Fork { since: Wall(10), shared_with: [3, 4].into() });
        assert_eq!(ledger.fork(Seat(3)), Fork { since: Wall(20), shared_with: [4].into() });
        assert_eq!(ledger.fork(Seat(4)), Fork { since: Wall(10), shared_with: [3].into() });
    }
}
