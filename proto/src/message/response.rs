//! Responses.

use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::{Epoch, NodeId};
use peer_ring_core::peer::{PageMarks, Refusal, Response};
use peer_ring_core::record::Version;

use crate::error::WireError;
use crate::message::change::{
    from_fence, from_read_vote, from_register, into_read_vote, into_register,
};
use crate::message::pull;
use crate::message::record::{from_entries, into_entries};
use crate::wire::{self, forwarded::Outcome, message::Body as WireBody};

impl From<Response> for WireBody {
    #[inline]
    fn from(response: Response) -> Self {
        match response {
            Response::Executed { reply, seen, vote } => {
                Self::Executed(wire::Executed { reply, seen, vote: into_read_vote(vote) })
            }
            Response::Queried(answers) => Self::Queried(super::compact::answers_to_bytes(&answers)),
            Response::Voted(voted) => Self::Voted(Box::new((*voted).into())),
            Response::Superseded { by, reply, seen } => Self::Superseded(wire::Superseded {
                epoch: by.epoch.0,
                stamp: by.stamp.0,
                stamp_node: by.node.0,
                reply,
                seen,
            }),
            Response::Applied => Self::Applied(wire::Applied {}),
            Response::Fetched { records } => {
                Self::Fetched(wire::Fetched { records: into_entries(records) })
            }
            Response::Copied { records, upto, is_recovering, marks } => {
                let has_lapsed = marks.as_ref().is_some_and(|it| it.has_lapsed);
                let (watermarks, is_same, registers, checked) = marks
                    .map(|it| (it.marks.encode(), it.is_same, it.registers, it.checked_fence))
                    .unwrap_or_default();
                Self::Copied(wire::Copied {
                    records: into_entries(records),
                    upto,
                    is_recovering,
                    watermarks,
                    is_same,
                    registers: registers.into_iter().map(into_register).collect(),
                    checked_epoch: checked.epoch.0,
                    checked_stamp: checked.stamp.0,
                    has_lapsed,
                })
            }
            Response::Compared { is_same } => {
                Self::Compared(wire::Compared { is_same, ..Default::default() })
            }
            Response::Summarized(summarized) => Self::Compared((*summarized).into()),
            Response::Lacking { keys } => Self::Lacking(wire::Lacking { keys }),
            Response::Forwarded(outcome) => {
                let outcome = match outcome {
                    Ok(reply) => Outcome::Reply(reply),
                    Err(failure) => Outcome::Failure(failure.into()),
                };
                Self::Forwarded(wire::Forwarded { outcome: Some(outcome) })
            }
            Response::Alive { wall, tick, held_up_ms } => Self::Alive(wire::Alive {
                wall_ms: wall.map_or(0, |wall| wall.0),
                tick: tick.map_or(0, |tick| tick.0),
                held_up_ms,
            }),
            Response::Refused(refusal) => {
                Self::Refused(wire::Refused { refusal: wire::Refusal::from(refusal).into() })
            }
        }
    }
}

impl From<wire::Executed> for Response {
    #[inline]
    fn from(executed: wire::Executed) -> Self {
        let wire::Executed { reply, seen, vote } = executed;
        Self::Executed { reply, seen, vote: from_read_vote(vote) }
    }
}

impl From<wire::Superseded> for Response {
    #[inline]
    fn from(superseded: wire::Superseded) -> Self {
        let epoch = Epoch(superseded.epoch);
        let (stamp, node) = (Stamp(superseded.stamp), NodeId(superseded.stamp_node));
        let wire::Superseded { reply, seen, .. } = superseded;
        Self::Superseded { by: Version { epoch, stamp, node }, reply, seen }
    }
}

impl From<wire::Fetched> for Response {
    #[inline]
    fn from(fetched: wire::Fetched) -> Self {
        Self::Fetched { records: from_entries(fetched.records) }
    }
}

impl TryFrom<wire::Copied> for Response {
    type Error = WireError;

    #[inline]
    fn try_from(copied: wire::Copied) -> Result<Self, WireError> {
        let checked_fence = from_fence(copied.checked_epoch, copied.checked_stamp)?;
        let has_lapsed = copied.has_lapsed;
        let wire::Copied { records, upto, is_recovering, watermarks, is_same, registers, .. } =
            copied;
        let registers = registers.into_iter().map(from_register).collect::<Result<_, _>>()?;
        let marks = (!watermarks.is_empty()).then(|| pull::watermarks(&watermarks)).transpose()?;
        let marks = marks
            .map(|marks| PageMarks { marks, is_same, registers, checked_fence, has_lapsed }.into());
        Ok(Self::Copied { records: from_entries(records), upto, is_recovering, marks })
    }
}

impl TryFrom<wire::Forwarded> for Response {
    type Error = WireError;

    #[inline]
    fn try_from(forwarded: wire::Forwarded) -> Result<Self, WireError> {
        let missing = WireError::Missing { what: "a forwarded command's outcome" };
        Ok(Self::Forwarded(match forwarded.outcome.ok_or(missing)? {
            Outcome::Reply(reply) => Ok(reply),
            Outcome::Failure(failure) => Err(failure.try_into()?),
        }))
    }
}

impl TryFrom<wire::Refused> for Response {
    type Error = WireError;

    #[inline]
    fn try_from(refused: wire::Refused) -> Result<Self, WireError> {
        let wrong = WireError::NoSuchValue { what: "a refusal", value: refused.refusal };
        let refusal = match wire::Refusal::try_from(refused.refusal) {
            Ok(wire::Refusal::NotOwner) => Refusal::NotOwner,
            Ok(wire::Refusal::WrongEpoch) => Refusal::WrongEpoch,
            Ok(wire::Refusal::NotPrimary) => Refusal::NotPrimary,
            Ok(wire::Refusal::Recovering) => Refusal::Recovering,
            Ok(wire::Refusal::Overloaded) => Refusal::Overloaded,
            Ok(wire::Refusal::UnknownApp) => Refusal::UnknownApp,
            Ok(wire::Refusal::BadCommand) => Refusal::BadCommand,
            Ok(wire::Refusal::NotReady) => Refusal::NotReady,
            Ok(wire::Refusal::Behind) => Refusal::Behind,
            Ok(wire::Refusal::UnreadableRecord) => Refusal::UnreadableRecord,
            Ok(wire::Refusal::Panicked) => Refusal::Panicked,
            Ok(wire::Refusal::OutOfMemory) => Refusal::OutOfMemory,
            Ok(wire::Refusal::Unspecified) | Err(_) => return Err(wrong),
        };
        Ok(Self::Refused(refusal))
    }
}

impl From<Refusal> for wire::Refusal {
    #[inline]
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::NotOwner => Self::NotOwner,
            Refusal::WrongEpoch => Self::WrongEpoch,
            Refusal::NotPrimary => Self::NotPrimary,
            Refusal::Recovering => Self::Recovering,
            Refusal::Overloaded => Self::Overloaded,
            Refusal::UnknownApp => Self::UnknownApp,
            Refusal::BadCommand => Self::BadCommand,
            Refusal::NotReady => Self::NotReady,
            Refusal::Behind => Self::Behind,
            Refusal::UnreadableRecord => Self::UnreadableRecord,
            Refusal::Panicked => Self::Panicked,
            Refusal::OutOfMemory => Self::OutOfMemory,
        }
    }
}
