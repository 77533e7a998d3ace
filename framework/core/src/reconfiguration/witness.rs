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
//! Before it met the witness, it may have decided batches on its old records: a [`Fork`]. Its partners in those were put
//! back too, or were away since the snapshot. So a testimony has the [`Runs`] of all members. They show which partners
//! know the fork, and those count as refuted too. A node that learns of a restart doubts the members that it does not
//! reach, since one of them may be the witness.
//!
//! The fork may have made rings of its own. A member that is known to have a ring of another history is a **rival**, and
//! stays in doubt until the two have one ring. So the hello to a member in doubt need not compare rings.
//!
//! A witness that the fork has evicted comes too late. The members go on doubting it, and it is **given up** when it
//! contradicts them: it sets its own agreed records aside.

mod runs;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::actor::{Instant, Wall, earliest};
use crate::codec::encode;
use crate::id::{Epoch, NodeId, Seat};
use crate::ring::Ring;
pub use runs::{Reading, Runs};

/// The least time between two writes of the state for the witnesses' sake. A disk that is rolled back by less, within
/// one run of its node, may go unnoticed.
pub const COUNT_EVERY: Duration = Duration::from_secs(2);
/// How many former members stay in doubt.
const FORMER_MAX: usize = 16;

/// What one member tells another. The fields and their order are a format of the wire.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Testimony {
    /// The sender's own reading.
    pub own: Reading,
    /// The sender's clock.
    pub wall: Wall,
    /// Whether the sender waits for the receiver's testimony.
    pub asks: bool,
    /// All that the sender knows; `None` if it only tells its new count, which ends no doubt.
    pub runs: Option<Runs>,
    /// If the receiver contradicts the sender, and is no member: the sender's ring.
    pub given_up_at: Option<Epoch>,
    /// The epoch and the fingerprint of the sender's ring.
    pub ring: (Epoch, u64),
}

/// The persisted part.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ledger {
    /// This node's count.
    pub count: u64,
    /// The identity of its votes, if that has replaced the one that it started with.
    pub vote: Option<u64>,
    /// The runs of all members, its own too.
    pub runs: Runs,
    /// Whom it does not trust.
    pub doubts: Doubts,
    /// How many batches of records the node had written. The runtime sets it, and distrusts a database with fewer.
    pub records_written: u64,
}

/// What a node's records may not agree with.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Doubts {
    /// The members that have not testified since some start, or that this node has refuted: by seat, since when. That is the
    /// earliest time on the clock of any member that has testified since, so no later batch has an earlier stamp.
    pub unheard: BTreeMap<u64, Wall>,
    /// That of its last refutation.
    pub fork: Fork,
    /// Whether it was given up or refuted as a former member, and no ring has named it since.
    pub is_given_up: bool,
    /// The namespaces that it had before a refutation or a recovery, and that no ring has defined since. Its replicas set
    /// their records aside, also after a crash.
    pub undefined: BTreeSet<String>,
    /// The namespaces that have become agreed, until no partition of this node is under-replicated. It may be alone with
    /// failed plain writes of them, so its replicas set their records aside if it ceases to be a member.
    pub uncompared: BTreeSet<String>,
}

/// The time in which a node may have served with a disk that was put back, or together with such a disk.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fork {
    /// When it began.
    pub since: Wall,
    /// The seats of the members that exchanged records with the node in that time.
    pub shared_with: BTreeSet<u64>,
    /// The seats of those that were put back; empty if the node itself was.
    pub put_back: BTreeSet<u64>,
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
    /// The members that have testified in this run, each with its own reading.
    pub heard: BTreeMap<Seat, Reading>,
    /// The members that have had a ring of another history, and have not testified to this node's since.
    pub rivals: BTreeSet<Seat>,
    /// Whether it waits for witnesses.
    pub is_waiting: bool,
    /// Until when it waits although it reaches no member.
    pub waits_until: Option<Instant>,
    /// When the members that it reaches and has not heard are asked again.
    pub asks_at: Option<Instant>,
    /// Whether its records have changed since the last write.
    pub has_written: bool,
    /// Whether the readings of others have.
    pub has_news: bool,
    pub next_write_at: Instant,
}

impl Ledger {
    /// Its persisted form: the postcards of its parts. The third is a map of the last reading of each member, which is
    /// only read. The parts after that may be missing.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let Doubts { unheard, fork, is_given_up, undefined, uncompared } = &self.doubts;
        let Fork { since, shared_with, put_back } = fork;
        let first = (self.count, self.vote, BTreeMap::<u64, [u64; 4]>::new());
        let parts = (first, (unheard, since, shared_with), (put_back, is_given_up, &self.runs));
        match (self.records_written, undefined.is_empty()) {
            (written, _) if !uncompared.is_empty() => {
                encode(&(parts, written, undefined, uncompared))
            }
            (0, true) => encode(&parts),
            (written, true) => encode(&(parts, written)),
            (written, false) => encode(&(parts, written, undefined)),
        }
    }

    /// The inverse of [`Ledger::encode`]; `None` if the bytes are malformed.
    #[must_use]
    pub fn decode(mut bytes: &[u8]) -> Option<Self> {
        let (count, vote, last): (_, _, BTreeMap<u64, [u64; 4]>) = next_part(&mut bytes)?;
        let (unheard, since, shared_with) = next_part(&mut bytes)?;
        let (put_back, is_given_up, mut runs): (_, _, Runs) = next_part(&mut bytes)?;
        for (seat, [vote, run, began, count]) in last {
            runs.note(Seat(seat), Reading { vote, run, began, count, started: Wall::default() });
        }
        let (records_written, undefined) = (next_part(&mut bytes)?, next_part(&mut bytes)?);
        let (fork, uncompared) = (Fork { since, shared_with, put_back }, next_part(&mut bytes)?);
        let doubts = Doubts { unheard, fork, is_given_up, undefined, uncompared };
        bytes.is_empty().then_some(Self { count, vote, runs, doubts, records_written })
    }

    /// Adopts `ring`, at the node on `seat` that votes as `vote`.
    pub(super) fn follow(&mut self, ring: &Ring, seat: Seat, vote: NodeId) {
        let is_member = |seat: &u64| ring.member(Seat(*seat)).is_some();
        self.runs.0.retain(|seat, _| is_member(seat));
        self.doubts.is_given_up &= ring.member(seat).is_none_or(|it| it.vote != vote);
        let unheard = &mut self.doubts.unheard;
        let former = unheard.iter().filter(|(seat, _)| !is_member(seat));
        let mut former: Vec<_> = former.map(|(seat, since)| (*since, *seat)).collect();
        former.sort_unstable();
        former.iter().rev().skip(FORMER_MAX).for_each(|(_, seat)| _ = unheard.remove(seat));
    }

    /// The fork that `witness`, a member of `ring` with this seat and vote, has shown to this node.
    ///
    /// The fork began with the earliest doubt of any member: the witness may be a partner that only passes the news on. A
    /// witness that has a new vote was refuted itself, perhaps by a former member, so those count too. The partners are
    /// the members that this node still trusted when it parted from the witness.
    pub(super) fn fork(
        &self,
        ring: &Ring,
        witness: (Seat, NodeId),
        put_back: BTreeSet<u64>,
    ) -> Fork {
        let ((witness, vote), unheard) = (witness, &self.doubts.unheard);
        let of_members = unheard.iter().filter(|(seat, _)| ring.member(Seat(**seat)).is_some());
        let first = of_members.map(|(_, since)| since).min();
        let parted = unheard.get(&witness.0).or(first).copied().unwrap_or_default();
        let since = match ring.member(witness).is_some_and(|it| it.vote == vote) {
            _ if crate::planted!("a-partner-dates-the-fork") => Some(&parted),
            true => first,
            false => unheard.values().min(),
        };
        let was_heard =
            |seat: &u64| *seat != witness.0 && unheard.get(seat).is_none_or(|it| *it > parted);
        let shared_with = self.runs.0.keys().copied().filter(was_heard).collect();
        Fork { since: since.copied().unwrap_or_default(), shared_with, put_back }
    }
}

fn next_part<T: DeserializeOwned + Default>(bytes: &mut &[u8]) -> Option<T> {
    if bytes.is_empty() {
        return Some(T::default());
    }
    let (part, rest) = postcard::take_from_bytes(bytes).ok()?;
    *bytes = rest;
    Some(part)
}

impl Doubts {
    /// Notes the clock of a member. Returns whether that dates some doubt earlier.
    pub(super) fn date_by(&mut self, wall: Wall) -> bool {
        let later = self.unheard.values_mut().filter(|since| **since > wall);
        later.map(|since| *since = wall).count() > 0
    }
}

impl Fork {
    /// This fork, and an `earlier` one that the replicas may not have given up yet.
    pub(super) fn joined(self, earlier: &Self) -> Self {
        let is_own = self.put_back.is_empty() || earlier.put_back.is_empty();
        Self {
            since: self.since.min(earlier.since),
            shared_with: &self.shared_with & &earlier.shared_with,
            put_back: if is_own { BTreeSet::new() } else { &self.put_back | &earlier.put_back },
        }
    }
}

impl Trust {
    /// Whether no records may pass between this node and `peer`.
    #[inline]
    pub fn excludes(&self, peer: Seat) -> bool {
        let is_doubted =
            self.verdict == Verdict::RolledBack || self.doubts.unheard.contains_key(&peer.0);
        crate::planted!("fork-is-copied", is_doubted, false)
    }

    /// Whether the witnesses have spoken, and no peer is [excluded](Self::excludes).
    #[inline]
    pub(crate) fn is_whole(&self) -> bool {
        !matches!(self.verdict, Verdict::Pending | Verdict::RolledBack)
            && self.doubts.unheard.is_empty()
    }
}

impl Witness {
    pub fn deadline(&self) -> Option<Instant> {
        let is_due = self.has_news || self.has_written && !self.is_waiting;
        earliest([self.waits_until, self.asks_at, is_due.then_some(self.next_write_at)])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample;

    const MEMBERS: [&str; 4] = ["a", "b", "c", "d"];

    /// The fork that the member `witness` shows, as its date and the names in it. Others are `unheard` since some time.
    fn fork_by(witness: &str, is_refuted: bool, unheard: &[(&str, u64)]) -> (u64, String) {
        let (ring, seat) = (sample::ring(&MEMBERS), |name| sample::seat(name).0);
        let unheard = Vec::from_iter(unheard.iter().map(|(name, at)| (seat(name), *at)));
        let witness = ring.member(sample::seat(witness)).unwrap();
        let vote = NodeId(witness.vote.0 + u64::from(is_refuted));
        let fork = ledger(&unheard).fork(&ring, (witness.seat(), vote), [].into());
        (
            fork.since.0,
            MEMBERS
                .into_iter()
                .filter(|it| fork.shared_with.contains(&sample::seat(it).0))
                .collect(),
        )
    }

    fn ledger(unheard: &[(u64, u64)]) -> Ledger {
        let runs = Runs(MEMBERS.map(|name| (sample::seat(name).0, Vec::new())).into());
        let mut ledger = Ledger { runs, ..Ledger::default() };
        ledger.doubts.unheard = unheard.iter().map(|(seat, at)| (*seat, Wall(*at))).collect();
        ledger
    }

    fn fork(since: u64, shared_with: &[u64], put_back: &[u64]) -> Fork {
        let [shared_with, put_back] =
            [shared_with, put_back].map(|it| it.iter().copied().collect());
        Fork { since: Wall(since), shared_with, put_back }
    }

    #[test]
    fn a_fork_begins_with_the_first_doubt_and_has_those_that_were_heard_after_the_witness() {
        let by = |witness| fork_by(witness, false, &[("a", 10), ("b", 10), ("c", 20)]);
        assert_eq!(
            ["a", "c", "d"].map(by),
            [(10, "cd".into()), (10, "d".into()), (10, "c".into())]
        );
    }

    #[test]
    fn a_former_member_dates_a_fork_only_through_a_witness_that_was_in_it() {
        let by = |is_refuted| fork_by("d", is_refuted, &[("former", 3), ("a", 10)]);
        assert_eq!([false, true].map(by), [(10, "bc".into()), (3, "bc".into())]);
    }

    #[test]
    fn a_doubt_is_dated_by_the_slowest_clock_that_took_part() {
        let mut ledger = ledger(&[(1, 10)]);
        assert_eq!([12, 7].map(|wall| ledger.doubts.date_by(Wall(wall))), [false, true]);
        assert_eq!(ledger.doubts.unheard[&1], Wall(7));
    }

    #[test]
    fn the_last_former_members_stay_in_doubt() {
        let mut ledger = ledger(&Vec::from_iter((0..20).map(|seat| (seat, 100 - seat))));
        ledger.follow(&crate::sample::ring(&["a"]), Seat(0), NodeId(0));
        assert!(ledger.doubts.unheard.into_keys().eq(0..FORMER_MAX as u64));
    }

    #[test]
    fn two_forks_give_up_what_either_would() {
        let joined = |put_back| fork(5, &[1, 2], &[1]).joined(&fork(3, &[2, 3], put_back));
        assert_eq!([joined(&[3]), joined(&[])], [fork(3, &[2], &[1, 3]), fork(3, &[2], &[])]);
    }

    #[test]
    fn a_ledger_with_only_the_last_readings_is_read() {
        let bytes = [5, 1, 6, 1, 7, 1, 2, 3, 4, 1, 7, 8, 9, 1, 10];
        let reading = Reading { vote: 1, run: 2, began: 3, count: 4, started: Wall(0) };
        let runs = Runs([(7, vec![reading])].into());
        let plain = Ledger { count: 5, vote: Some(6), runs, ..Ledger::default() };
        assert_eq!(Ledger::decode(&bytes[..9]).as_ref(), Some(&plain));
        let doubts = Doubts {
            unheard: [(7, Wall(8))].into(),
            fork: fork(9, &[10], &[]),
            ..Doubts::default()
        };
        assert_eq!(Ledger::decode(&bytes), Some(Ledger { doubts, ..plain }));
        assert_eq!(Ledger::decode(&bytes[..14]), None);
    }

    #[test]
    fn how_far_the_records_have_come_is_a_last_part() {
        let noted = Ledger { records_written: 5, ..ledger(&[(1, 10)]) };
        assert_eq!(noted.encode(), [&ledger(&[(1, 10)]).encode()[..], &[5]].concat());
        assert_eq!(Ledger::decode(&noted.encode()), Some(noted));
    }

    #[test]
    fn the_undefined_namespaces_follow_that() {
        let mut ledger = Ledger::default();
        ledger.doubts.undefined.insert("x".to_owned());
        assert_eq!(ledger.encode(), [&Ledger::default().encode()[..], &[0, 1, 1, b'x']].concat());
        assert_eq!(Ledger::decode(&ledger.encode()), Some(ledger));
    }

    #[test]
    fn the_uncompared_namespaces_come_last() {
        let mut ledger = Ledger::default();
        ledger.doubts.uncompared.insert("x".to_owned());
        assert_eq!(
            ledger.encode(),
            [&Ledger::default().encode()[..], &[0, 0, 1, 1, b'x']].concat()
        );
        assert_eq!(Ledger::decode(&ledger.encode()), Some(ledger));
    }
}
