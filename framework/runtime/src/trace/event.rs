//! What nodes tell each other about a trace, and the words for requests and responses.

use std::time::{SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use peer_ring_core::change::{Step, Vote};
use peer_ring_core::id::{AppId, Epoch};
use peer_ring_core::peer::{Body, Message, Refusal, Request, Response};
use serde::{Deserialize, Serialize};

/// The name of the service whose casts these are.
pub(crate) const SERVICE: &str = "peer-ring.trace";

/// A trace: the seat that collects it, and its number there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct TraceKey {
    pub origin: u64,
    pub number: u64,
}

/// A request between two seats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Hop {
    pub from: u64,
    pub to: u64,
    pub id: u64,
}

/// A message of the service. A node ignores one that it cannot decode.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Cast {
    /// Watch this request, which follows.
    Watch { trace: TraceKey, hop: Hop, partition: u16 },
    /// This has happened in your trace.
    Events { number: u64, events: Vec<Event> },
}

/// Something that a node has seen, and when by its own clock.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Event {
    pub at_us: u64,
    pub what: What,
}

/// `within` is the request that the node serves; `None` at the origin.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum What {
    Sent { hop: Hop, within: Option<Hop>, name: String },
    Received(Hop),
    Responded(Hop),
    Answered(Hop, Outcome),
    Noted { within: Option<Hop>, text: String },
    Ended(Outcome),
}

/// The outcome of a request whose link has broken.
pub(super) const LOST: &str = "the link is down";

/// How a request or a command has ended, in words.
pub(super) type Outcome = Result<String, String>;

impl Cast {
    pub fn into_message(self) -> Message {
        let payload = Bytes::from(postcard::to_vec(&self).expect("numbers and text"));
        Message { epoch: Epoch::NONE, body: Body::Cast { service: AppId::of(SERVICE), payload } }
    }
}

pub(super) fn now_us() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_micros()).unwrap_or(u64::MAX)
}

/// The name of a request; `None` if it has no response.
pub(super) fn name_of(request: &Request) -> Option<&'static str> {
    Some(match request {
        Request::Execute(execute) if execute.stamp.is_some() => "write",
        Request::Execute(_) => "read",
        Request::Query(queries) if queries.iter().all(|it| it.command.is_none()) => "confirm",
        Request::Query(_) => "read",
        Request::Apply { .. } => "apply",
        Request::Fetch { .. } => "fetch",
        Request::Forward { .. } => "forward",
        Request::Change(change) => match change.step {
            Step::Prepare(_) => "prepare",
            Step::Check(_) => "check",
            Step::Propose { .. } | Step::Splice { .. } => "propose",
            Step::Decide(_) => return None,
        },
        Request::Cancel { .. }
        | Request::Copy { .. }
        | Request::Compare { .. }
        | Request::Offer { .. }
        | Request::Summarize(_)
        | Request::Probe => return None,
    })
}

/// What a response says; `None` if it only announces a large one.
pub(super) fn outcome_of(response: &Response) -> Option<Outcome> {
    let failed = |text: &str| Some(Err(text.to_owned()));
    let text = match response {
        Response::Alive { .. } => return None,
        Response::Superseded { .. } => return failed("has a newer version"),
        Response::Forwarded(Err(failure)) => return failed(&failure.to_string()),
        Response::Refused(refusal) => return failed(&format!("refused: {}", reason(*refusal))),
        Response::Voted(voted) => match voted.vote {
            Vote::Promise(_) => "promised",
            Vote::Checked(_) => "ok",
            Vote::Outbid(_) => return failed("promised to another proposer"),
            Vote::Behind => return failed("lacks the batch before"),
        },
        Response::Executed { .. }
        | Response::Queried(_)
        | Response::Applied
        | Response::Fetched { .. }
        | Response::Forwarded(Ok(_))
        | Response::Copied { .. }
        | Response::Summarized(_)
        | Response::Compared { .. }
        | Response::Lacking { .. } => "ok",
    };
    Some(Ok(text.to_owned()))
}

fn reason(refusal: Refusal) -> &'static str {
    match refusal {
        Refusal::NotOwner => "it is no owner",
        Refusal::WrongEpoch => "it has a newer ring",
        Refusal::Behind => "it has an older ring",
        Refusal::NotPrimary => "the sender is not the primary",
        Refusal::Recovering => "it is recovering its data",
        Refusal::Overloaded => "it is overloaded",
        Refusal::UnknownApp => "it does not run the app",
        Refusal::BadCommand => "it cannot run the command",
        Refusal::UnreadableRecord => "it cannot read a record",
        Refusal::Panicked => "the app panicked",
        Refusal::OutOfMemory => "it is out of memory",
        Refusal::NotReady => "it has no ring yet",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn casts_keep_their_service_and_their_bytes() {
        assert_eq!(SERVICE, "peer-ring.trace");
        peer_ring_testkit::golden::check::<Cast>("tests/casts/trace.txt");
    }
}
