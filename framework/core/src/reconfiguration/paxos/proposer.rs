//! The Paxos proposer: makes repeated attempts to get a ring decided.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use crate::actor::{Instant, Now};
use crate::id::{Epoch, NodeId, Seat};
use crate::rare::{Mark, reached};
use crate::reconfiguration::paxos::{Ballot, PaxosMessage};
use crate::ring::{Member, Ring};

/// The timeout of the first attempt. Each retry waits longer.
const ATTEMPT: Duration = Duration::from_millis(300);
/// The number of attempts after which a proposer gives up. The caller may then propose again.
const ATTEMPTS_MAX: u32 = 5;
/// How many of its own failed first-ring proposals a proposer remembers.
const WISHES_MAX: usize = 64;

/// The voters whose agreement is needed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Electorate {
    /// The voters, with the vote identities recorded in the ring.
    pub voters: BTreeMap<Seat, NodeId>,
    /// The vote identities reported by the reachable nodes that hold the seats now.
    pub seen: BTreeMap<Seat, NodeId>,
    /// The nodes that an operator declared permanently gone, with their vote identities.
    pub gone: BTreeMap<Seat, NodeId>,
    /// Whether the vote is on the first ring. It must be unanimous, because the full set of nodes
    /// is unknown.
    pub is_founding: bool,
}

impl Electorate {
    /// Whether `yes` is enough to decide: a majority, or all remaining voters if every majority
    /// includes one of them. See [`crate::reconfiguration::paxos`].
    #[must_use]
    pub fn is_enough(&self, yes: &BTreeSet<Seat>) -> bool {
        let count = self.voters.keys().filter(|seat| yes.contains(seat)).count();
        let lost = self.voters.iter().filter(|(seat, vote)| self.is_lost(**seat, **vote)).count();
        let is_all_left = count > 0
            && self
                .voters
                .iter()
                .all(|(seat, vote)| yes.contains(seat) || self.is_lost(*seat, *vote));
        if self.is_founding {
            return is_all_left;
        }
        let voters = self.voters.len();
        crate::planted!("half-is-a-majority", count * 2 > voters, count * 2 >= voters)
            || is_all_left && lost * 2 <= voters
    }

    /// Whether a vote is permanently lost: another node holds its seat, or an operator declared it.
    fn is_lost(&self, seat: Seat, vote: NodeId) -> bool {
        self.seen.get(&seat).is_some_and(|seen| *seen != vote)
            || self.gone.get(&seat) == Some(&vote)
    }
}

/// The result of passing a message to a proposer.
#[derive(Debug, PartialEq, Eq)]
pub enum Progress {
    /// Nothing yet.
    Wait,
    /// Send this message to all voters.
    Say(PaxosMessage),
    /// This ring is decided.
    Decided(Arc<Ring>),
}

/// Proposes for one node.
#[derive(Debug)]
pub struct Proposer {
    seat: Seat,
    attempts: u64,
    start: u32,
    /// The highest ballot that it has seen or issued.
    last: Ballot,
    /// The ballots under which it proposed its own first ring, because no voter had accepted any.
    ///
    /// Only this proposer could learn that such a ballot succeeded. An abandoned ballot has not
    /// succeeded and never will, so a ring accepted under it is not binding. A proposer that
    /// forgets these ballots must treat such a ring as possibly decided.
    wishes: BTreeSet<Ballot>,
    attempt: Option<Attempt>,
}

#[derive(Debug)]
struct Attempt {
    /// The ring to propose if the voters have accepted none yet.
    wanted: Arc<Ring>,
    electorate: Electorate,
    ballot: Ballot,
    phase: Phase,
    count: u32,
    due: Instant,
}

#[derive(Debug)]
enum Phase {
    Prepare { yes: BTreeSet<Seat>, best: Option<(Ballot, Arc<Ring>)> },
    Accept { yes: BTreeSet<Seat>, ring: Arc<Ring> },
}

impl Proposer {
    /// A proposer with no history for the node on `seat`. `start` is drawn at each startup, so that
    /// its ballots differ from those of other runs.
    #[must_use]
    pub fn new(seat: Seat, start: u32) -> Self {
        let (last, wishes) = (Ballot::default(), BTreeSet::new());
        Self { seat, start, last, wishes, attempts: 0, attempt: None }
    }

    /// How many attempts it has begun.
    #[must_use]
    pub fn attempts(&self) -> u64 {
        self.attempts
    }

    /// Whether an attempt is in progress.
    #[must_use]
    pub fn is_busy(&self) -> bool {
        self.attempt.is_some()
    }

    /// The ring that it wants to have decided.
    #[must_use]
    pub fn wanted(&self) -> Option<&Arc<Ring>> {
        self.attempt.as_ref().map(|attempt| &attempt.wanted)
    }

    /// The voters of the current attempt.
    #[must_use]
    pub fn electorate(&self) -> Option<&Electorate> {
        self.attempt.as_ref().map(|attempt| &attempt.electorate)
    }

    /// The first ring that the current attempt has adopted because other nodes accepted it, and its
    /// members that have not agreed yet.
    #[must_use]
    pub fn adopted(&self) -> Option<(&Arc<Ring>, Vec<Seat>)> {
        let attempt = self.attempt.as_ref().filter(|attempt| attempt.electorate.is_founding)?;
        let (ring, yes) = match &attempt.phase {
            Phase::Prepare { yes, best } => (&best.as_ref()?.1, yes),
            Phase::Accept { yes, ring } => (ring, yes),
        };
        let is_wish = ring.fingerprint() == attempt.wanted.fingerprint();
        let silent = ring.members().iter().filter(|member| {
            let (seat, vote) = (member.seat(), member.vote);
            !yes.contains(&seat) && !attempt.electorate.is_lost(seat, vote)
        });
        (!is_wish).then(|| (ring, silent.map(Member::seat).collect()))
    }

    /// Keeps only the seen vote identities that are still in `now`. A node seen at the start of the
    /// attempt may since have been replaced by the node whose vote is needed.
    pub fn see(&mut self, now: &BTreeMap<Seat, NodeId>) {
        if let Some(attempt) = &mut self.attempt {
            attempt.electorate.seen.retain(|seat, vote| now.get(seat) == Some(vote));
        }
    }

    /// When the current attempt times out.
    #[must_use]
    pub fn due(&self) -> Option<Instant> {
        self.attempt.as_ref().map(|attempt| attempt.due)
    }

    /// Gives up: another ring was decided, or is to be proposed.
    pub fn give_up(&mut self) {
        self.attempt = None;
    }

    /// Starts proposing `ring`, with a ballot above the already promised `past`.
    pub fn propose(
        &mut self,
        now: Now,
        ring: Arc<Ring>,
        electorate: Electorate,
        past: Ballot,
    ) -> PaxosMessage {
        self.last = self.last.max(past);
        self.begin(now, ring, electorate, 1)
    }

    fn begin(
        &mut self,
        now: Now,
        ring: Arc<Ring>,
        electorate: Electorate,
        count: u32,
    ) -> PaxosMessage {
        let ballot = self.last.next(self.seat, self.start);
        self.last = ballot;
        self.attempts += 1;
        let epoch = ring.epoch();
        let phase = Phase::Prepare { yes: BTreeSet::new(), best: None };
        // Jitter makes it unlikely that competing proposers collide again.
        let spread = (self.seat.0 ^ ballot.round.wrapping_mul(0x9e37_79b9_7f4a_7c15)) >> 40 & 127;
        let due = now.tick + ATTEMPT * count + Duration::from_millis(spread);
        self.attempt = Some(Attempt { wanted: ring, electorate, ballot, phase, count, due });
        PaxosMessage::Prepare { epoch, ballot }
    }

    /// Retries if the attempt has timed out. Returns `None` if it has not, or if it was the last.
    pub fn wake(&mut self, now: Now) -> Option<PaxosMessage> {
        let attempt = self.attempt.take_if(|attempt| attempt.due <= now.tick)?;
        reached(Mark::ProposedAgain);
        let Attempt { wanted, mut electorate, count, .. } = attempt;
        if electorate.is_founding {
            electorate.voters.extend(voters(&wanted));
        }
        (count < ATTEMPTS_MAX).then(|| self.begin(now, wanted, electorate, count + 1))
    }

    /// Handles a voter's response.
    pub fn hear(&mut self, now: Now, from: Seat, word: PaxosMessage) -> Progress {
        let Some(attempt) = &mut self.attempt else {
            return Progress::Wait;
        };
        let open = attempt.wanted.epoch();
        match word {
            PaxosMessage::Promise { epoch, ballot, accepted }
                if epoch == open && ballot == attempt.ballot =>
            {
                // This proposer has abandoned all its earlier ballots.
                let accepted = accepted.filter(|(ballot, _)| !self.wishes.contains(ballot));
                let progress = attempt.promised(from, accepted);
                if matches!(progress, Progress::Say(_)) {
                    // Slow promises must leave time for the votes.
                    attempt.due = attempt.due.max(now.tick + ATTEMPT * attempt.count / 2);
                }
                if attempt.asks_for_a_wish() {
                    self.wishes.insert(attempt.ballot);
                    if self.wishes.len() > WISHES_MAX {
                        self.wishes.pop_first();
                    }
                }
                progress
            }
            PaxosMessage::Accepted { epoch, ballot }
                if epoch == open && ballot == attempt.ballot =>
            {
                attempt.accepted(from)
            }
            PaxosMessage::Reject { epoch, promised }
                if epoch == open && promised > attempt.ballot && promised.is_credible() =>
            {
                if !crate::planted!("tries-again-in-vain") {
                    self.last = self.last.max(promised);
                }
                // Back off: the proposer with the higher ballot may be about to succeed.
                attempt.due = attempt.due.max(now.tick + ATTEMPT);
                Progress::Wait
            }
            PaxosMessage::Prepare { .. }
            | PaxosMessage::Accept { .. }
            | PaxosMessage::Promise { .. }
            | PaxosMessage::Accepted { .. }
            | PaxosMessage::Reject { .. } => Progress::Wait,
        }
    }
}

impl Attempt {
    /// Whether this attempt asks voters to accept this node's own first ring.
    fn asks_for_a_wish(&self) -> bool {
        let asks =
            matches!(&self.phase, Phase::Accept { ring, .. } if Arc::ptr_eq(ring, &self.wanted));
        asks && self.electorate.is_founding
    }

    fn promised(&mut self, from: Seat, accepted: Option<(Ballot, Arc<Ring>)>) -> Progress {
        let Phase::Prepare { yes, best } = &mut self.phase else {
            return Progress::Wait;
        };
        yes.insert(from);
        if accepted.as_ref().map(|(ballot, _)| ballot) > best.as_ref().map(|(ballot, _)| ballot) {
            *best = accepted;
        }
        if let Some((_, other)) = best.as_ref().filter(|_| self.electorate.is_founding) {
            // Adopting a first ring with other members requires their votes too, from the next
            // attempt on. If one of them has been replaced, its successor is asked.
            for (seat, vote) in voters(other) {
                self.electorate.voters.entry(seat).or_insert(vote);
            }
        }
        if !self.electorate.is_enough(yes) {
            return Progress::Wait;
        }
        let ring = match best.take() {
            Some((_, ring)) => {
                reached(Mark::ProposedAnothers);
                if self.electorate.is_founding {
                    // Only the ring's own members may decide it.
                    self.electorate.voters = voters(&ring);
                }
                ring
            }
            None => Arc::clone(&self.wanted),
        };
        self.phase = Phase::Accept { yes: BTreeSet::new(), ring: Arc::clone(&ring) };
        Progress::Say(PaxosMessage::Accept { ballot: self.ballot, ring })
    }

    fn accepted(&mut self, from: Seat) -> Progress {
        let Phase::Accept { yes, ring } = &mut self.phase else {
            return Progress::Wait;
        };
        yes.insert(from);
        if self.electorate.is_enough(yes) {
            return Progress::Decided(Arc::clone(ring));
        }
        Progress::Wait
    }
}

/// The voters on a first ring: all its members.
fn voters(ring: &Ring) -> BTreeMap<Seat, NodeId> {
    ring.members().iter().map(|member| (member.seat(), member.vote)).collect()
}

/// The epoch that a message refers to.
#[must_use]
pub fn epoch_of(word: &PaxosMessage) -> Epoch {
    match word {
        PaxosMessage::Prepare { epoch, .. }
        | PaxosMessage::Promise { epoch, .. }
        | PaxosMessage::Accepted { epoch, .. }
        | PaxosMessage::Reject { epoch, .. } => *epoch,
        PaxosMessage::Accept { ring, .. } => ring.epoch(),
    }
}
