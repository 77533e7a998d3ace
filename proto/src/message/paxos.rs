//! The Paxos messages that decide the next ring.

use std::sync::Arc;

use peer_ring_core::id::{Epoch, Seat};
use peer_ring_core::reconfiguration::paxos::{Ballot, PaxosMessage};
use peer_ring_core::ring::Ring;

use crate::error::WireError;
use crate::limits::WireLimits;
use crate::message::ring;
use crate::wire::{self, paxos::Word as WireWord};

impl From<PaxosMessage> for wire::Paxos {
    fn from(word: PaxosMessage) -> Self {
        let word = match word {
            PaxosMessage::Prepare { epoch, ballot } => {
                WireWord::Prepare(wire::Prepare { epoch: epoch.0, ballot: Some(ballot.into()) })
            }
            PaxosMessage::Promise { epoch, ballot, accepted } => WireWord::Promise(wire::Promise {
                epoch: epoch.0,
                ballot: Some(ballot.into()),
                accepted: accepted.map(|(ballot, ring)| from_proposal(ballot, &ring)),
            }),
            PaxosMessage::Accept { ballot, ring } => WireWord::Accept(from_proposal(ballot, &ring)),
            PaxosMessage::Accepted { epoch, ballot } => {
                WireWord::Accepted(wire::Accepted { epoch: epoch.0, ballot: Some(ballot.into()) })
            }
            PaxosMessage::Reject { epoch, promised } => {
                WireWord::Reject(wire::Reject { epoch: epoch.0, promised: Some(promised.into()) })
            }
        };
        Self { word: Some(word) }
    }
}

pub(super) fn to_word(paxos: wire::Paxos, limits: &WireLimits) -> Result<PaxosMessage, WireError> {
    let word = paxos.word.ok_or(WireError::Missing { what: "a Paxos message" })?;
    Ok(match word {
        WireWord::Prepare(wire::Prepare { epoch, ballot }) => {
            PaxosMessage::Prepare { epoch: Epoch(epoch), ballot: to_ballot(ballot)? }
        }
        WireWord::Promise(wire::Promise { epoch, ballot, accepted }) => PaxosMessage::Promise {
            epoch: Epoch(epoch),
            ballot: to_ballot(ballot)?,
            accepted: accepted.map(|accepted| to_proposal(accepted, limits)).transpose()?,
        },
        WireWord::Accept(proposal) => {
            let (ballot, ring) = to_proposal(proposal, limits)?;
            PaxosMessage::Accept { ballot, ring }
        }
        WireWord::Accepted(wire::Accepted { epoch, ballot }) => {
            PaxosMessage::Accepted { epoch: Epoch(epoch), ballot: to_ballot(ballot)? }
        }
        WireWord::Reject(wire::Reject { epoch, promised }) => {
            PaxosMessage::Reject { epoch: Epoch(epoch), promised: to_ballot(promised)? }
        }
    })
}

impl From<Ballot> for wire::Ballot {
    fn from(ballot: Ballot) -> Self {
        Self { round: ballot.round, seat: ballot.seat.0 }
    }
}

pub(crate) fn to_ballot(ballot: Option<wire::Ballot>) -> Result<Ballot, WireError> {
    let wire::Ballot { round, seat } = ballot.ok_or(WireError::Missing { what: "a ballot" })?;
    Ok(Ballot { round, seat: Seat(seat) })
}

pub(crate) fn from_proposal(ballot: Ballot, ring: &Ring) -> wire::Proposal {
    wire::Proposal { ballot: Some(ballot.into()), ring: ring::encode(ring) }
}

pub(crate) fn to_proposal(
    proposal: wire::Proposal,
    limits: &WireLimits,
) -> Result<(Ballot, Arc<Ring>), WireError> {
    let ballot = to_ballot(proposal.ballot)?;
    Ok((ballot, Arc::new(ring::decode(proposal.ring, limits)?)))
}
