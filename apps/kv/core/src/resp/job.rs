//! A request in flight: its pending commands and its reply.

use bytes::{Bytes, BytesMut};
use peer_ring_core::actor::Wall;
use peer_ring_fronts::class::Outcome;
use peer_ring_fronts::{Protocol, Writer};

use super::chain::Chain;
use super::exec::Exec;
use super::gather::Gather;
use super::keys::KeySearch;
use super::node::NodeRequests;
use super::reply_format::{ReplyFormat, StoreResult, answer_bytes};
use super::sweep::{Scan, Sweep};
use crate::app::Action;
use crate::redis::Value;

/// A parsed request.
pub enum RequestPlan {
    /// One command, whose response determines the reply.
    Single(ReplyFormat, Action),
    /// Several commands.
    Many(Box<MultiCommandRequest>),
    /// No command: the reply is known.
    Known(Value),
}

/// A request of several commands.
pub enum MultiCommandRequest {
    /// One for each of its keys.
    Gather(Gather),
    /// One after the other.
    Chain(Chain),
    /// One for each page.
    Scan(Scan),
    /// One for each partition.
    Sweep(Sweep),
    /// One for each page of each partition.
    Keys(KeySearch),
    /// One for each run of commands with one hash tag.
    Exec(Exec),
}

/// A request in flight.
///
/// A request that does not need the store is *answered* immediately, but its reply waits for
/// earlier replies. A *single* command waits for its response, and then possibly for earlier
/// replies. A request of *many* commands sends more as responses arrive, until its reply is ready.
pub enum Job {
    /// The encoded reply.
    Answered(Bytes),
    /// One command, with its response if that has arrived.
    Single(ReplyFormat, Option<StoreResult>),
    /// Several commands.
    Many(Box<MultiCommandRequest>),
}

impl Job {
    /// Handles a response. Returns whether the reply is ready.
    pub fn answer(
        &mut self,
        part: u32,
        answer: StoreResult,
        requests: &mut NodeRequests<'_>,
    ) -> bool {
        match self {
            Self::Answered(_) => unreachable!("it has asked for nothing"),
            Self::Single(_, held) => {
                requests.flow.hold(answer_bytes(&answer));
                *held = Some(answer);
                true
            }
            Self::Many(many) => {
                many.answer(part, answer, requests);
                many.is_done()
            }
        }
    }

    /// Whether the reply is ready.
    #[inline]
    pub fn is_done(&self) -> bool {
        match self {
            Self::Answered(_) => true,
            Self::Single(_, answer) => answer.is_some(),
            Self::Many(many) => many.is_done(),
        }
    }

    /// The transaction, if it is one.
    pub fn exec(&mut self) -> Option<&mut Exec> {
        let Self::Many(many) = self else { return None };
        if let MultiCommandRequest::Exec(exec) = &mut **many { Some(exec) } else { None }
    }

    /// The bytes that it holds for its reply.
    #[inline]
    pub fn held_bytes(&self) -> usize {
        match self {
            Self::Answered(bytes) => bytes.len(),
            Self::Single(_, answer) => answer.as_ref().map_or(0, answer_bytes),
            Self::Many(many) => many.held_bytes(),
        }
    }

    /// Writes the reply if it is ready. Returns the outcome if it still needs to be counted.
    pub fn write(
        self,
        wall: impl FnOnce() -> Wall,
        protocol: Protocol,
        output: &mut BytesMut,
    ) -> Option<Outcome> {
        match self {
            Self::Answered(bytes) => {
                output.extend_from_slice(&bytes);
                None
            }
            Self::Single(format, answer) => {
                Some(format.write(&answer?, wall, &mut Writer::new(output, protocol)))
            }
            Self::Many(many) => Some(many.write(&mut Writer::new(output, protocol))),
        }
    }
}

impl MultiCommandRequest {
    /// Sends the first commands.
    pub fn ask(&mut self, requests: &mut NodeRequests<'_>) {
        match self {
            Self::Gather(gather) => gather.ask(requests),
            Self::Chain(chain) => chain.ask(requests),
            Self::Scan(scan) => scan.ask(requests),
            Self::Sweep(sweep) => sweep.ask(requests),
            Self::Keys(search) => search.ask(requests),
            Self::Exec(exec) => exec.ask(requests),
        }
    }

    /// Whether later requests must wait, so that they do not overtake this request's unsent
    /// commands.
    pub fn holds_back(&self) -> bool {
        match self {
            Self::Gather(gather) => gather.has_more(),
            Self::Chain(chain) => chain.has_more(),
            Self::Scan(scan) => !scan.is_done(),
            Self::Sweep(sweep) => !sweep.is_done(),
            Self::Keys(search) => !search.is_done(),
            Self::Exec(exec) => exec.has_more(),
        }
    }

    /// Whether the reply is ready.
    #[inline]
    pub fn is_done(&self) -> bool {
        match self {
            Self::Gather(gather) => gather.is_done(),
            Self::Chain(chain) => chain.is_done(),
            Self::Scan(scan) => scan.is_done(),
            Self::Sweep(sweep) => sweep.is_done(),
            Self::Keys(search) => search.is_done(),
            Self::Exec(exec) => exec.is_done(),
        }
    }

    fn answer(&mut self, part: u32, answer: StoreResult, requests: &mut NodeRequests<'_>) {
        match self {
            Self::Gather(gather) => gather.answer(part, answer, requests),
            Self::Chain(chain) => chain.answer(answer, requests),
            Self::Scan(scan) => scan.answer(answer, requests),
            Self::Sweep(sweep) => sweep.answer(part, answer, requests),
            Self::Keys(search) => search.answer(answer, requests),
            Self::Exec(exec) => exec.answer(answer, requests),
        }
    }

    #[inline]
    fn held_bytes(&self) -> usize {
        match self {
            Self::Gather(gather) => gather.held_bytes(),
            Self::Chain(chain) => chain.held_bytes(),
            Self::Scan(scan) => scan.held_bytes(),
            Self::Sweep(_) => 0,
            Self::Keys(search) => search.held_bytes(),
            Self::Exec(exec) => exec.held_bytes(),
        }
    }

    fn write(self, writer: &mut Writer<'_>) -> Outcome {
        match self {
            Self::Gather(gather) => gather.write(writer),
            Self::Chain(chain) => chain.write(writer),
            Self::Scan(scan) => scan.write(writer),
            Self::Sweep(sweep) => sweep.write(writer),
            Self::Keys(search) => search.write(writer),
            Self::Exec(exec) => exec.write(writer),
        }
    }
}
