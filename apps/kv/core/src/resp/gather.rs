//! A multi-key request that runs one command per key: `MGET`, `MSET`, `DEL`, `EXISTS` and `WATCH`.
//! Keys with one hash tag are one change instead.
//!
//! The commands are sent in argument order, as many at once as flow control allows, and complete in
//! any order. If one fails, no more are sent and the whole request fails. The request is not a
//! transaction, so the error reports its progress.

use bytes::Bytes;
use peer_ring_core::failure::Failure;
use peer_ring_fronts::class::Outcome;
use peer_ring_fronts::resp::arguments::Arguments;
use peer_ring_fronts::resp::failure;
use peer_ring_fronts::{Request, Writer};

use super::node::NodeRequests;
use super::refusal::RequestRefusal;
use super::reply_format::{StoreResult, write_value};
use crate::app::{Action, Reply};
use crate::open_collection::entries::decode;
use crate::record::Expiry;
use crate::redis::{Program, Value, WatchedState};

/// A multi-key request.
pub struct Gather {
    wants: KeyOperation,
    /// Holds the keys and values.
    request: Request,
    total: u32,
    asked: u32,
    answered: u32,
    done: u32,
    count: i64,
    values: Vec<Option<Bytes>>,
    values_bytes: usize,
    problem: Option<GatherError>,
}

/// The operation on each key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyOperation {
    /// `MGET`: reads the value.
    Values,
    /// `EXISTS`: counts the key if it exists.
    Exist,
    /// `WATCH`: notes the key's state.
    Watch,
    /// `DEL`: deletes the key, and counts it if it existed.
    Delete,
    /// `MSET`: writes the next argument as the value, with this expiry.
    Put(Option<Expiry>),
}

enum GatherError {
    Failed(Failure),
    Refused(RequestRefusal),
}

impl Gather {
    /// Wraps a request whose argument sizes have already been checked.
    pub fn new(wants: KeyOperation, request: Request) -> Self {
        let arguments = request.count() - 1;
        let total = match wants {
            KeyOperation::Values
            | KeyOperation::Exist
            | KeyOperation::Watch
            | KeyOperation::Delete => arguments,
            KeyOperation::Put(_) => arguments / 2,
        };
        let values = match wants {
            KeyOperation::Values => vec![None; total],
            KeyOperation::Exist
            | KeyOperation::Watch
            | KeyOperation::Delete
            | KeyOperation::Put(_) => Vec::new(),
        };
        Self {
            wants,
            request,
            total: u32::try_from(total).expect("arguments are bounded at the door"),
            asked: 0,
            answered: 0,
            done: 0,
            count: 0,
            values,
            values_bytes: 0,
            problem: None,
        }
    }

    /// Sends as many commands as there is room for, and at least one if none is in flight.
    pub fn ask(&mut self, requests: &mut NodeRequests<'_>) {
        while self.has_more() && (self.asked == self.answered || requests.has_room()) {
            let action = self.action(self.asked, requests);
            if self.asked > self.answered && requests.writes_again(&action) {
                return;
            }
            requests.ask(self.asked, action);
            self.asked += 1;
        }
    }

    /// Handles the response for key number `part`, and sends more commands.
    pub fn answer(&mut self, part: u32, answer: StoreResult, requests: &mut NodeRequests<'_>) {
        self.answered += 1;
        match answer {
            Ok(Reply::Value(found)) => {
                self.done += 1;
                self.count += i64::from(found.is_some());
                if self.wants == KeyOperation::Watch {
                    self.watch(part, WatchedState::of_value(found.as_ref()), requests);
                }
                if self.wants == KeyOperation::Values && self.problem.is_none() {
                    let string = found.filter(|found| found.kind().is_none());
                    self.take_value(part, string.map(|found| found.value), requests);
                }
            }
            Ok(Reply::Redis(Some(replies))) => match &replies[..] {
                [Value::Bulk(state)] => match decode(state) {
                    Ok(state) => self.watch(part, state, requests),
                    Err(_) => self.fail(Failure::BadCommand),
                },
                _ => self.fail(Failure::BadCommand),
            },
            Ok(Reply::Done { existed, .. }) => {
                self.done += 1;
                self.count += i64::from(existed);
            }
            Ok(Reply::Rejected(why)) => {
                _ = self.problem.get_or_insert(GatherError::Refused(why.into()))
            }
            Ok(_) => self.fail(Failure::BadCommand),
            Err(failure) => self.fail(failure),
        }
        if self.wants == KeyOperation::Watch && self.problem.is_some() {
            requests.watches.spoil();
        }
        self.ask(requests);
    }

    /// Whether commands remain to be sent.
    pub fn has_more(&self) -> bool {
        self.asked < self.total && self.problem.is_none()
    }

    /// Whether the reply is ready.
    pub fn is_done(&self) -> bool {
        self.asked == self.answered && !self.has_more()
    }

    /// The bytes of the values that it holds.
    pub fn held_bytes(&self) -> usize {
        self.values_bytes
    }

    /// Writes the reply.
    pub fn write(&self, writer: &mut Writer<'_>) -> Outcome {
        match &self.problem {
            Some(GatherError::Failed(failure)) => return self.write_failure(failure, writer),
            Some(GatherError::Refused(refusal)) => {
                writer.error(refusal.code(), refusal);
                return Outcome::Refused;
            }
            None => {}
        }
        match self.wants {
            KeyOperation::Values => {
                writer.array(self.values.len());
                for value in &self.values {
                    write_value(value.as_deref(), writer);
                }
            }
            KeyOperation::Exist | KeyOperation::Delete => writer.integer(self.count),
            KeyOperation::Put(_) | KeyOperation::Watch => writer.simple("OK"),
        }
        Outcome::Done
    }

    fn watch(&self, part: u32, state: WatchedState, requests: &mut NodeRequests<'_>) {
        requests.watches.add(self.request.word(1 + part as usize), state);
    }

    fn action(&self, part: u32, requests: &NodeRequests<'_>) -> Action {
        let argument = |at: usize| {
            self.request.bytes(at).expect("there are as many arguments as the total says")
        };
        let part = part as usize;
        match self.wants {
            KeyOperation::Watch if requests.is_finalized() => {
                Action::Redis(Program::watch(argument(1 + part)).into())
            }
            KeyOperation::Values | KeyOperation::Exist | KeyOperation::Watch => {
                Action::Get { key: argument(1 + part) }
            }
            KeyOperation::Delete => Action::Delete { key: argument(1 + part) },
            KeyOperation::Put(expires) => {
                let (key, value) = (argument(1 + 2 * part), argument(2 + 2 * part));
                Action::Put { key, value, expires }
            }
        }
    }

    fn take_value(&mut self, part: u32, value: Option<Bytes>, requests: &mut NodeRequests<'_>) {
        let bytes = value.as_ref().map_or(0, Bytes::len);
        self.values_bytes += bytes;
        requests.flow.hold(bytes);
        let bytes_max = requests.flow.values_bytes_max();
        if self.values_bytes > bytes_max as usize {
            requests.flow.release(self.values_bytes);
            self.values = Vec::new();
            self.values_bytes = 0;
            self.problem = Some(GatherError::Refused(RequestRefusal::ReplyTooLarge { bytes_max }));
        } else if let Some(place) = self.values.get_mut(part as usize) {
            *place = value;
        }
    }

    fn fail(&mut self, failure: Failure) {
        self.problem.get_or_insert(GatherError::Failed(failure));
    }

    fn write_failure(&self, failure: &Failure, writer: &mut Writer<'_>) -> Outcome {
        let code = failure::code(failure);
        let (done, total) = (self.done, self.total);
        match self.wants {
            KeyOperation::Values | KeyOperation::Exist | KeyOperation::Watch => {
                writer.error(code, failure)
            }
            KeyOperation::Delete => {
                writer.error(code, format_args!("{failure}; {done} of {total} keys were deleted"));
            }
            KeyOperation::Put(_) => {
                writer.error(code, format_args!("{failure}; {done} of {total} keys were written"));
            }
        }
        Outcome::Failed
    }
}
