//! Voters keep their promises: the ballot promised for an undecided ring never decreases, and a
//! voter sends nothing that a crash would make it forget.
//!
//! A rejected proposer must exceed the promised ballot that was reported to it, or its retry is
//! futile. A node follows a new ring only after enough voters have accepted it.
//!
//! Consensus on the next ring rests on the first two rules. A voter that breaks or forgets a
//! promise allows two rings to be decided for one epoch.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use peer_ring_core::id::{Epoch, NodeId};
use peer_ring_core::reconfiguration::paxos::{Ballot, PaxosMessage, State};

use crate::check::Violation;
use crate::story::{Names, nodes};
use crate::topology::NodeIndex;
use crate::world::time::Time;

/// The name of this checker.
pub const NAME: &str = "votes";

/// How long an attempt lasts at least, by any clock.
const ATTEMPT_MIN: Duration = Duration::from_millis(200);

/// The observed votes.
#[derive(Debug, Default)]
pub struct Votes {
    /// The promised ballots, by voting identity and epoch.
    promised: BTreeMap<(NodeId, Epoch), Ballot>,
    /// Each node's last proposal, and the promises reported to it since.
    attempts: BTreeMap<NodeIndex, BallotAttempt>,
    /// The accepted proposals by ballot, for the latest epoch only.
    accepted: BTreeMap<(Epoch, Ballot), AcceptedProposal>,
    wrong: Option<String>,
}

/// An attempt to have the next ring decided.
#[derive(Clone, Copy, Debug)]
struct BallotAttempt {
    epoch: Epoch,
    began: Time,
    /// The greatest ballot that the proposer knows of.
    known: Ballot,
}

/// The fingerprint of a proposed ring, and the voters that accepted it.
#[derive(Debug, Default)]
struct AcceptedProposal {
    ring: Option<u64>,
    by: BTreeSet<NodeIndex>,
}

impl Votes {
    /// Records a Paxos message sent by `node`, whose voting identity is `vote`. `kept` is the state
    /// on its disk at that time, if it has a disk.
    pub fn see(
        &mut self,
        now: Time,
        node: NodeIndex,
        vote: NodeId,
        word: &PaxosMessage,
        kept: Option<&State>,
    ) {
        let (epoch, ballot, is_accepted) = match word {
            PaxosMessage::Promise { epoch, ballot, .. } => (*epoch, *ballot, false),
            PaxosMessage::Accepted { epoch, ballot } => (*epoch, *ballot, true),
            PaxosMessage::Prepare { epoch, ballot } => {
                return self.see_attempt(now, node, *epoch, *ballot);
            }
            PaxosMessage::Accept { ballot, ring } => {
                let accepted = self.accepted.entry((ring.epoch(), *ballot)).or_default();
                accepted.ring = Some(ring.fingerprint());
                accepted.by.insert(node);
                return;
            }
            PaxosMessage::Reject { .. } => return,
        };
        if is_accepted {
            self.accepted.entry((epoch, ballot)).or_default().by.insert(node);
        }
        let promised = self.promised.entry((vote, epoch)).or_default();
        if ballot < *promised {
            let [before, now] = [*promised, ballot].map(|it| Names::simulated().ballot(it));
            let text = format!(
                "{node} promised {before} for ring {epoch}, and then says {now}, which is less"
            );
            self.wrong.get_or_insert(text);
        }
        *promised = ballot.max(*promised);
        if kept.is_some_and(|kept| !is_kept(kept, epoch, ballot, is_accepted)) {
            let text = format!("{node} votes about ring {epoch} before that is on its disk");
            self.wrong.get_or_insert(text);
        }
    }

    /// Records an attempt. A ballot below a promise reported to the proposer cannot succeed.
    fn see_attempt(&mut self, now: Time, node: NodeIndex, epoch: Epoch, ballot: Ballot) {
        let last = self.attempts.get(&node).filter(|last| last.epoch == epoch).copied();
        if let Some(known) = last.map(|last| last.known).filter(|known| *known > ballot) {
            let [before, now] = [known, ballot].map(|it| Names::simulated().ballot(it));
            let text = format!(
                "{node} proposes ring {epoch} with {now}, and was told that {before} is promised"
            );
            self.wrong.get_or_insert(text);
        }
        let is_same = last.is_some_and(|last| last.known == ballot);
        if !is_same {
            self.attempts.insert(node, BallotAttempt { epoch, began: now, known: ballot });
        }
    }

    /// Records a message that `node` receives during its attempt. A node may forget later messages.
    pub fn hear(&mut self, now: Time, node: NodeIndex, word: &PaxosMessage) {
        if let (PaxosMessage::Reject { epoch, promised }, Some(last)) =
            (word, self.attempts.get_mut(&node))
            && last.epoch == *epoch
            && now.since(last.began) < ATTEMPT_MIN
            && promised.is_credible()
        {
            last.known = last.known.max(*promised);
        }
    }

    /// Forgets what `node` has received, because it lost its memory.
    pub fn forget(&mut self, node: NodeIndex) {
        self.attempts.remove(&node);
    }

    /// Records that the ring with this epoch and fingerprint is followed for the first time.
    /// `voters` decide the ring; some of them may be permanently lost.
    pub fn decided(
        &mut self,
        (epoch, fingerprint): (Epoch, u64),
        voters: &[NodeIndex],
        is_lost: impl Fn(NodeIndex) -> bool,
    ) {
        let lost = voters.iter().filter(|voter| is_lost(**voter)).count();
        let is_enough = |by: &BTreeSet<NodeIndex>| {
            let count = voters.iter().filter(|voter| by.contains(voter)).count();
            let is_all_left = voters.iter().all(|voter| by.contains(voter) || is_lost(*voter));
            count * 2 > voters.len() || is_all_left && lost * 2 <= voters.len()
        };
        let mut proposed = self.accepted.iter().filter(|((of, _), _)| *of == epoch);
        let is_decided = voters.len() < 2
            || proposed.any(|(_, it)| it.ring == Some(fingerprint) && is_enough(&it.by));
        if !is_decided {
            let voters = nodes(voters);
            let text =
                format!("ring {epoch} is followed, and too few of {voters} have accepted it");
            self.wrong.get_or_insert(text);
        }
        self.accepted.retain(|(of, _), _| *of > epoch);
    }

    /// Checks that all nodes followed the voting rules.
    ///
    /// # Errors
    /// The first violation.
    pub fn check(&self) -> Result<(), Violation> {
        match &self.wrong {
            None => Ok(()),
            Some(text) => Err(Violation::new(NAME, text.clone())),
        }
    }
}

/// Whether a voter that restarts with `kept` still remembers this vote.
fn is_kept(kept: &State, epoch: Epoch, ballot: Ballot, is_accepted: bool) -> bool {
    let open = kept.ring.as_ref().map_or(Epoch::NONE, |ring| ring.epoch()).next();
    if open != epoch {
        return open > epoch;
    }
    let accepted = kept.accepted.as_ref().is_some_and(|(accepted, _)| *accepted >= ballot);
    kept.promised >= ballot && (accepted || !is_accepted)
}

#[cfg(test)]
mod tests {
    use peer_ring_core::id::NodeName;

    use super::*;

    const EPOCH: Epoch = Epoch(1);

    fn ballot(round: u64) -> Ballot {
        Ballot { round: round << u32::BITS, seat: NodeName::new("n2").unwrap().seat() }
    }

    fn said(rounds: [u64; 2], kept: Option<&State>) -> Result<(), Violation> {
        let mut votes = Votes::default();
        for round in rounds {
            let word =
                PaxosMessage::Promise { epoch: EPOCH, ballot: ballot(round), accepted: None };
            votes.see(Time::ZERO, NodeIndex(0), NodeId(7), &word, kept);
        }
        votes.check()
    }

    #[test]
    fn a_promise_that_falls_is_reported() {
        assert_eq!(said([1, 2], None), Ok(()));
        assert_eq!(said([2, 2], None), Ok(()), "a message may come twice");
        assert!(said([2, 1], None).unwrap_err().text.starts_with("n1 promised 2/n2 for ring 1"));
    }

    #[test]
    fn who_proposes_less_than_it_knows_to_be_promised_is_reported() {
        let verdict = |epoch, round| {
            let mut votes = Votes::default();
            let mut propose = |epoch, round, told: Option<u64>| {
                let word = PaxosMessage::Prepare { epoch, ballot: ballot(round) };
                votes.see(Time::ZERO, NodeIndex(0), NodeId(7), &word, None);
                let promised = told.map(ballot);
                if let Some(promised) = promised {
                    let word = PaxosMessage::Reject { epoch, promised };
                    votes.hear(Time::ZERO, NodeIndex(0), &word);
                }
            };
            propose(EPOCH, 1, Some(5));
            propose(epoch, round, None);
            votes.check()
        };
        assert_eq!((verdict(EPOCH, 6), verdict(EPOCH.next(), 4)), (Ok(()), Ok(())));
        assert!(verdict(EPOCH, 4).unwrap_err().text.starts_with("n1 proposes ring 1 with 4/n2"));
    }

    #[test]
    fn a_ring_that_too_few_have_accepted_is_reported() {
        let verdict = |voters: &[u8], lost: &[u8]| {
            let mut votes = Votes::default();
            let accepted =
                AcceptedProposal { ring: Some(7), by: [NodeIndex(0), NodeIndex(1)].into() };
            votes.accepted.insert((EPOCH, ballot(1)), accepted);
            let voters: Vec<_> = voters.iter().copied().map(NodeIndex).collect();
            votes.decided((EPOCH, 7), &voters, |voter| lost.contains(&voter.0));
            votes.check()
        };
        assert_eq!((verdict(&[0, 1, 2], &[]), verdict(&[0, 1, 2, 3], &[2, 3])), (Ok(()), Ok(())));
        assert!(verdict(&[0, 1, 2, 3], &[2]).unwrap_err().text.starts_with("ring 1 is followed"));
    }

    #[test]
    fn a_vote_that_is_not_on_the_disk_is_reported() {
        let kept = State { promised: ballot(2), ..State::default() };
        assert_eq!(said([1, 2], Some(&kept)), Ok(()));
        assert!(said([1, 3], Some(&kept)).unwrap_err().text.ends_with("on its disk"));
        assert!(!is_kept(&kept, EPOCH, ballot(2), true), "it has promised and not accepted");
    }
}
