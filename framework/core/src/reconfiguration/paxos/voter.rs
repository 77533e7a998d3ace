//! The Paxos voter: promises ballots, accepts proposals and learns decided rings.

use std::sync::Arc;

use crate::id::{Epoch, NodeId, Seat};
use crate::reconfiguration::paxos::{Ballot, PaxosMessage, State};
use crate::reconfiguration::witness::Ledger;
use crate::ring::Ring;

/// One node's part as a voter, and its memory of the latest ring.
#[derive(Debug)]
pub struct Voter {
    seat: Seat,
    vote: NodeId,
    state: State,
}

impl Voter {
    /// The voter on `seat`, with the vote identity `vote` and its persisted `state`.
    #[must_use]
    pub fn new(seat: Seat, vote: NodeId, mut state: State) -> Self {
        if crate::planted!("promise-not-read-again") {
            state.promised = Ballot::default();
        }
        Self { seat, vote, state }
    }

    /// The latest ring that it knows to be decided.
    #[must_use]
    pub fn ring(&self) -> Option<&Arc<Ring>> {
        self.state.ring.as_ref()
    }

    /// The state that must be persisted.
    #[must_use]
    pub fn state(&self) -> &State {
        &self.state
    }

    /// The epoch that is to be decided next.
    #[must_use]
    pub fn open(&self) -> Epoch {
        self.ring().map_or(Epoch::NONE, |ring| ring.epoch()).next()
    }

    /// The highest ballot promised for the next epoch.
    #[must_use]
    pub fn promised(&self) -> Ballot {
        self.state.promised
    }

    /// Adopts a decided ring if it is the latest. Returns whether it is.
    pub fn learn(&mut self, ring: Arc<Ring>) -> bool {
        if ring.epoch() < self.open() {
            return false;
        }
        let mut ledger = std::mem::take(&mut self.state.ledger);
        ledger.follow(&ring, self.seat, self.vote);
        self.state = State { ring: Some(ring), ledger, ..State::default() };
        true
    }

    pub(crate) fn ledger_mut(&mut self) -> &mut Ledger {
        &mut self.state.ledger
    }

    /// Takes the new identity `vote`, since it may have forgotten votes.
    pub(crate) fn renew(&mut self, vote: NodeId) {
        (self.vote, self.state.ledger.vote) = (vote, Some(vote.0));
    }

    /// Whether this node's votes count: the ring names its vote identity, or there is no ring yet.
    #[must_use]
    pub fn counts(&self) -> bool {
        let Some(ring) = self.ring() else {
            return true;
        };
        ring.voters().contains(&self.seat)
            && ring.member(self.seat).is_some_and(|member| member.vote == self.vote)
    }

    /// The response to a proposer's message. Persist the state before sending it.
    ///
    /// `None` if the message is not for the next epoch, is not a proposer's message, or this node's
    /// votes do not count.
    pub fn answer(&mut self, word: &PaxosMessage) -> Option<PaxosMessage> {
        if !self.counts() {
            return None;
        }
        match word {
            PaxosMessage::Prepare { epoch, ballot }
                if *epoch == self.open() && ballot.is_credible() =>
            {
                Some(self.prepare(*epoch, *ballot))
            }
            PaxosMessage::Accept { ballot, ring }
                if ring.epoch() == self.open() && self.fits(ring) && ballot.is_credible() =>
            {
                Some(self.accept(*ballot, ring))
            }
            PaxosMessage::Prepare { .. }
            | PaxosMessage::Accept { .. }
            | PaxosMessage::Promise { .. }
            | PaxosMessage::Accepted { .. }
            | PaxosMessage::Reject { .. } => None,
        }
    }

    /// Whether `ring` may follow the current ring. A first ring only has to name this node.
    fn fits(&self, ring: &Ring) -> bool {
        match self.ring() {
            Some(known) => {
                known.cluster() == ring.cluster()
                    && known.partitioning().founded == ring.partitioning().founded
            }
            None => ring.member(self.seat).is_some_and(|member| member.vote == self.vote),
        }
    }

    fn prepare(&mut self, epoch: Epoch, ballot: Ballot) -> PaxosMessage {
        if crate::planted!("promise-falls", ballot < self.state.promised, false) {
            return PaxosMessage::Reject { epoch, promised: self.state.promised };
        }
        self.state.promised = ballot;
        let accepted = crate::planted!("accepted-untold", self.state.accepted.clone(), None);
        PaxosMessage::Promise { epoch, ballot, accepted }
    }

    fn accept(&mut self, ballot: Ballot, ring: &Arc<Ring>) -> PaxosMessage {
        let epoch = ring.epoch();
        if crate::planted!("accepts-below-promise", ballot < self.state.promised, false) {
            return PaxosMessage::Reject { epoch, promised: self.state.promised };
        }
        if !crate::planted!("accepting-is-no-promise") {
            self.state.promised = ballot;
        }
        if crate::planted!("first-accepted-stays", true, self.state.accepted.is_none()) {
            self.state.accepted = Some((ballot, Arc::clone(ring)));
        }
        PaxosMessage::Accepted { epoch, ballot }
    }
}
