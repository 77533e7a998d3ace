//! Encodes and decodes core's messages.
//!
//! Encoding cannot fail and copies no payload until the bytes are written. Decoding checks the
//! size, counts repeated fields, decodes, and then validates each value. Payloads remain slices of
//! the receive buffer. Copy a payload before holding it for long, or it keeps the whole buffer
//! alive.

mod change;
pub(crate) mod compact;
mod failure;
mod member;
mod node_status;
pub(crate) mod paxos;
mod plan;
mod pull;
mod record;
mod request;
mod response;
pub(crate) mod ring;
pub(crate) mod shape;

use std::sync::Arc;

use bytes::Bytes;
use peer_ring_core::actor::{Instant, Wall};
use peer_ring_core::app;
use peer_ring_core::id::{AppId, Epoch, RequestId};
use peer_ring_core::peer::{Body, Message, Request, Response};
use prost::Message as _;

use crate::error::{WireError, check_count, check_size};
use crate::limits::WireLimits;
use crate::version::WireVersion;
use crate::walk::fields;
use crate::wire::{self, message::Body as WireBody};

/// Encodes `message` in `version`, without a frame.
#[must_use]
pub fn encode(message: &Message, version: WireVersion) -> Bytes {
    to_wire(message.clone(), version).encode_to_vec().into()
}

/// Decodes a message of any version. Fields that its version lacks are absent.
///
/// # Errors
/// [`WireError`] when the bytes are not a message or exceed `limits`.
pub fn decode(bytes: Bytes, limits: &WireLimits) -> Result<Message, WireError> {
    check_size("a message", bytes.len(), limits.message_bytes_max)?;
    count_elements(&bytes, limits)?;
    let message =
        wire::Message::decode(bytes).map_err(|error| WireError::malformed("a message", &error))?;
    let message = from_wire(message, limits)?;
    limits.check(&message)?;
    Ok(message)
}

/// The length of the output of [`encode`] for `message`.
///
/// A [`crate::Packer`] tracks its size without calling this.
#[must_use]
pub fn encoded_len(message: &Message, version: WireVersion) -> usize {
    to_wire(message.clone(), version).encoded_len()
}

/// Converts `message` to its wire form in `version`.
#[inline]
pub(crate) fn to_wire(message: Message, version: WireVersion) -> wire::Message {
    let mut message = wire::Message::from(message);
    version.leave_out(&mut message);
    message
}

/// Refuses a message with more records or keys than `limits` allow, before they take memory.
///
/// Each takes two bytes at least, so a small message cannot have too many.
fn count_elements(bytes: &Bytes, limits: &WireLimits) -> Result<(), WireError> {
    if bytes.len() / 2 <= limits.records_max {
        return Ok(());
    }
    count_within(bytes, MESSAGE, &mut 0, limits.records_max)
}

fn count_within(
    bytes: &[u8],
    shape: Shape,
    count: &mut usize,
    max: usize,
) -> Result<(), WireError> {
    for field in fields("a message", bytes) {
        let field = field?;
        let Some((_, inner)) = shape.0.iter().find(|(number, _)| *number == field.number) else {
            continue;
        };
        *count += usize::from(inner.0.is_empty());
        check_count("records of a message", *count, max)?;
        if field.is_delimited && !inner.0.is_empty() {
            count_within(&bytes[field.at], *inner, count, max)?;
        }
    }
    Ok(())
}

/// The numbers of a message's fields that repeat, or that lead to such fields.
#[derive(Clone, Copy)]
struct Shape(&'static [(u32, Shape)]);

const ONE: Shape = Shape(&[]);
const WRITES: Shape = Shape(&[(1, ONE), (2, ONE)]);
const REGISTER: Shape = Shape(&[(1, ONE), (4, WRITES), (5, WRITES)]);
const FIRST: Shape = Shape(&[(1, ONE)]);
const SECOND: Shape = Shape(&[(2, ONE)]);
const MESSAGE: Shape = Shape(&[
    (5, SECOND),                                                                    // Apply
    (13, Shape(&[(4, WRITES), (5, Shape(&[(3, WRITES), (4, WRITES), (5, ONE)]))])), // Change
    (16, SECOND),                                                                   // Fetch
    (17, FIRST),                                                                    // Fetched
    (19, Shape(&[(1, ONE), (7, REGISTER)])),                                        // Copied
    (22, Shape(&[(4, ONE)])),                                                       // Compared
    (23, SECOND),                                                                   // Offer
    (24, FIRST),                                                                    // Lacking
    (25, Shape(&[(3, REGISTER), (4, FIRST)])),                                      // Voted
]);

impl From<Message> for wire::Message {
    #[inline]
    fn from(message: Message) -> Self {
        let (request_id, body) = match message.body {
            Body::Request { id, request } => (id.0, request.into()),
            Body::Response { id, response } => (id.0, response.into()),
            Body::Cast { service, payload } => {
                (0, WireBody::Cast(wire::Cast { service: service.0, payload }))
            }
            Body::Leaving => (0, WireBody::Leaving(wire::Leaving {})),
            Body::NodeStatus(status) => (0, WireBody::NodeStatus(Box::new((&*status).into()))),
            Body::Testimony(testimony) => (0, WireBody::Testimony(app::encode(&testimony))),
            Body::Ring(ring) => (0, WireBody::Ring(ring::encode(&ring))),
            Body::Paxos(word) => (0, WireBody::Paxos(word.into())),
        };
        Self { epoch: message.epoch.0, request_id, body: Some(body) }
    }
}

#[inline]
fn from_wire(message: wire::Message, limits: &WireLimits) -> Result<Message, WireError> {
    let id = RequestId(message.request_id);
    let request = |request| Body::Request { id, request };
    let response = |response| Body::Response { id, response };
    let body = message.body.ok_or(WireError::Missing { what: "a message's body" })?;
    let body = match body {
        WireBody::Execute(execute) => request(Request::Execute(execute.try_into()?)),
        WireBody::Apply(apply) => request(apply.try_into()?),
        WireBody::Fetch(fetch) => request(fetch.try_into()?),
        WireBody::Copy(copy) => request(copy.try_into()?),
        WireBody::Compare(compare) => request(compare.try_into()?),
        WireBody::Offer(offer) => request(offer.try_into()?),
        WireBody::Change(change) => request(Request::Change(change.try_into()?)),
        WireBody::Queries(list) => request(Request::Query(compact::queries_from(&list)?)),
        WireBody::Queried(list) => response(Response::Queried(compact::answers_from(&list)?)),
        WireBody::Forward(forward) => request(forward.try_into()?),
        WireBody::Cancel(cancel) => request(cancel.into()),
        WireBody::Probe(wire::Probe {}) => request(Request::Probe),
        WireBody::Executed(executed) => response(executed.into()),
        WireBody::Superseded(superseded) => response(superseded.into()),
        WireBody::Applied(wire::Applied {}) => response(Response::Applied),
        WireBody::Fetched(fetched) => response(fetched.into()),
        WireBody::Copied(copied) => response(copied.try_into()?),
        WireBody::Compared(compared) => response(compared.try_into()?),
        WireBody::Lacking(wire::Lacking { keys }) => response(Response::Lacking { keys }),
        WireBody::Voted(voted) => response(Response::Voted(Box::new((*voted).try_into()?))),
        WireBody::Forwarded(forwarded) => response(forwarded.try_into()?),
        WireBody::Alive(wire::Alive { wall_ms, tick, held_up_ms }) => {
            let wall = (wall_ms != 0).then_some(Wall(wall_ms));
            response(Response::Alive {
                wall,
                tick: (tick != 0).then_some(Instant(tick)),
                held_up_ms,
            })
        }
        WireBody::Refused(refused) => response(refused.try_into()?),
        WireBody::Leaving(wire::Leaving {}) => Body::Leaving,
        WireBody::Cast(wire::Cast { service, payload }) => {
            Body::Cast { service: AppId(service), payload }
        }
        WireBody::NodeStatus(status) => Body::NodeStatus(Arc::new((*status).try_into()?)),
        WireBody::Testimony(bytes) => Body::Testimony(
            app::decode(&bytes).or(Err(WireError::Missing { what: "a valid testimony" }))?,
        ),
        WireBody::Ring(ring) => Body::Ring(Arc::new(ring::decode(ring, limits)?)),
        WireBody::Paxos(said) => Body::Paxos(paxos::to_word(said, limits)?),
    };
    Ok(Message { epoch: Epoch(message.epoch), body })
}
