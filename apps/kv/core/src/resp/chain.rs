//! A request that reads a key, then writes based on the result: `EXPIRE`, `PERSIST`, `GETDEL` and
//! `SET` with `KEEPTTL`, where they cannot run as changes: beside a node of an earlier release, and in a
//! namespace that does without a majority.
//!
//! The second step does not undo another client's write: a touch applies only to the version that
//! was read, and has no effect if a later version exists. Only `KEEPTTL` writes a new value, with
//! the expiry that was read.

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::failure::Failure;
use peer_ring_fronts::Writer;
use peer_ring_fronts::class::Outcome;
use peer_ring_fronts::resp::failure::fail;

use super::node::NodeRequests;
use super::reply_format::{StoreResult, write_reply, write_value};
use crate::app::{Action, Reply};
use crate::change::{Change, Edit, Shown};
use crate::head::CollectionError;
use crate::record::{Expiry, Found};
use crate::redis::{CommandError, ExpireIf, KeyOp, Op, SetOp};
use crate::ttl::PAST;

/// A request of two steps.
pub struct Chain {
    key: Bytes,
    then: SecondStep,
    step: ChainStep,
    held_bytes: usize,
}

/// The step that follows the read.
enum SecondStep {
    /// Expires the value at this instant.
    Expire(Expiry),
    /// Removes the value's expiry.
    Persist,
    /// Returns and removes the value.
    Take,
    /// Replaces the value and keeps its expiry.
    Replace {
        /// The new value.
        value: Bytes,
        /// The expiry to use if the key had no value.
        fresh: Option<Expiry>,
    },
}

/// The request's progress: reading, then optionally writing, then done.
enum ChainStep {
    Reading,
    /// Holds the reply to send if the write succeeds.
    Writing(StepReply),
    Known(Result<StepReply, Failure>),
}

enum StepReply {
    Number(i64),
    Value(Option<Bytes>),
    Ok,
    WrongType,
}

impl Chain {
    /// The request for `op`, if two steps can do it. `fresh` is the expiry of a new value.
    pub fn of(op: &Op, fresh: Option<Expiry>, now: Wall) -> Option<Self> {
        let Op::Key(key, op) = op else {
            return None;
        };
        let then = match op {
            KeyOp::Expire { time, only } if *only == ExpireIf::default() => SecondStep::Expire(
                u64::try_from(*time).ok().filter(|at| *at > now.0).map_or(PAST, Expiry),
            ),
            KeyOp::Persist => SecondStep::Persist,
            KeyOp::GetAndDelete => SecondStep::Take,
            KeyOp::Set(SetOp { value, keeps_ttl: true, must_exist: None, gets: false, .. }) => {
                SecondStep::Replace { value: value.clone(), fresh }
            }
            _ => return None,
        };
        Some(Self { key: key.clone(), then, step: ChainStep::Reading, held_bytes: 0 })
    }

    /// Sends the first step.
    pub fn ask(&self, requests: &mut NodeRequests<'_>) {
        requests.ask(0, Action::Get { key: self.key.clone() });
    }

    /// Handles the response to a step, and sends the next step.
    pub fn answer(&mut self, answer: StoreResult, requests: &mut NodeRequests<'_>) {
        let step = std::mem::replace(&mut self.step, ChainStep::Reading);
        self.step = match (step, answer) {
            (_, Err(failure)) => ChainStep::Known(Err(failure)),
            (ChainStep::Reading, Ok(Reply::Value(found))) => self.follow(found, requests),
            (ChainStep::Writing(reply), Ok(Reply::Done { .. } | Reply::Changed(_))) => {
                ChainStep::Known(Ok(reply))
            }
            (_, Ok(_)) => ChainStep::Known(Err(Failure::BadCommand)),
        };
    }

    /// Whether a step remains to be sent.
    pub fn has_more(&self) -> bool {
        matches!(self.step, ChainStep::Reading)
    }

    /// Whether the reply is ready.
    pub fn is_done(&self) -> bool {
        matches!(self.step, ChainStep::Known(_))
    }

    /// The bytes of the value that it holds.
    pub fn held_bytes(&self) -> usize {
        self.held_bytes
    }

    /// Writes the reply.
    pub fn write(&self, writer: &mut Writer<'_>) -> Outcome {
        match &self.step {
            ChainStep::Known(Ok(StepReply::Number(number))) => writer.integer(*number),
            ChainStep::Known(Ok(StepReply::Value(value))) => write_value(value.as_deref(), writer),
            ChainStep::Known(Ok(StepReply::Ok)) => writer.simple("OK"),
            ChainStep::Known(Ok(StepReply::WrongType)) => {
                return write_reply(&CommandError::from(CollectionError::WrongType).into(), writer);
            }
            ChainStep::Known(Err(failure)) => return fail(failure, writer),
            ChainStep::Reading | ChainStep::Writing(_) => unreachable!("said before it was known"),
        }
        Outcome::Done
    }

    fn follow(&mut self, found: Option<Found>, requests: &mut NodeRequests<'_>) -> ChainStep {
        let expires = found.as_ref().and_then(|found| found.expires);
        let (expires, reply) = match (&self.then, found.as_ref()) {
            (SecondStep::Replace { value, fresh }, _) => {
                let expires = if found.is_some() { expires } else { *fresh };
                let action = Action::Put { key: self.key.clone(), value: value.clone(), expires };
                requests.ask(0, action);
                return ChainStep::Writing(StepReply::Ok);
            }
            (SecondStep::Take, None) => return ChainStep::Known(Ok(StepReply::Value(None))),
            (SecondStep::Expire(_) | SecondStep::Persist, None) => {
                return ChainStep::Known(Ok(StepReply::Number(0)));
            }
            (SecondStep::Persist, Some(_)) if expires.is_none() => {
                return ChainStep::Known(Ok(StepReply::Number(0)));
            }
            (SecondStep::Persist, Some(_)) => (None, StepReply::Number(1)),
            (SecondStep::Expire(at), Some(_)) => (Some(*at), StepReply::Number(1)),
            (SecondStep::Take, Some(found)) if found.kind().is_some() => {
                return ChainStep::Known(Ok(StepReply::WrongType));
            }
            (SecondStep::Take, Some(found)) => {
                self.held_bytes = found.value.len();
                requests.flow.hold(self.held_bytes);
                (Some(PAST), StepReply::Value(Some(found.value.clone())))
            }
        };
        let key = self.key.clone();
        match found {
            // A touch would put back the head that it has read, over pages that have changed since.
            Some(found) if found.kind().is_some() => {
                let change = Change::new(Edit::Expire(expires)).showing(Shown::Nothing).into();
                requests.ask(0, Action::Change { key, change });
            }
            Some(Found { value, version, .. }) => {
                requests.ask(0, Action::Touch { key, version, value, expires })
            }
            None => {}
        }
        ChainStep::Writing(reply)
    }
}
