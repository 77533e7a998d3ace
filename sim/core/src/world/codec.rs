//! Nodes exchange bytes: every message is encoded into a wire frame and decoded again.
//!
//! Each message has its own frame, in the wire version of its session, so that faults can hit
//! messages individually. Production batches the messages of one turn and splits large ones. Actors
//! cannot observe the difference.

use std::mem::discriminant;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use peer_ring_core::peer::{Body, Message};
use peer_ring_proto::{RawFrame, WireError, WireLimits, WireVersion};

use crate::world::damage::Damage;

/// The maximum overhead of a frame.
const FRAME_EXTRA_BYTES: usize = 64;

/// A frame was corrupted in flight.
pub struct Damaged;

/// Frame limits that admit any single message.
#[must_use]
pub fn limits() -> WireLimits {
    let limits = WireLimits::default();
    WireLimits { frame_bytes_max: limits.message_bytes_max + FRAME_EXTRA_BYTES, ..limits }
}

/// A message in flight.
#[derive(Clone, Debug)]
pub struct EncodedFrame {
    /// Its bytes.
    pub bytes: Bytes,
    /// The decoded message, cached by the first receiver when several get the same bytes.
    read: Option<Arc<OnceLock<Message>>>,
}

impl From<Bytes> for EncodedFrame {
    fn from(bytes: Bytes) -> Self {
        Self { bytes, read: None }
    }
}

/// Encodes messages. A message sent to several nodes in a row is encoded once.
#[derive(Default)]
pub struct Encoder {
    /// The last encoded message of each kind and version.
    last: Vec<Encoded>,
}

struct Encoded {
    message: Message,
    version: WireVersion,
    frame: EncodedFrame,
}

impl Encoder {
    /// The frame of a message, on a link that has agreed on `protocol`.
    pub fn encode(&mut self, message: &Message, protocol: u32) -> EncodedFrame {
        let version = WireVersion::under(protocol).expect("a link speaks what both ends do");
        let bytes = || RawFrame::under(message.clone(), protocol).expect("it has a version").0;
        match message.body {
            Body::Request { .. }
            | Body::Response { .. }
            | Body::Leaving
            | Body::Testimony(_)
            | Body::Cast { .. } => {
                return bytes().into();
            }
            Body::NodeStatus(_) | Body::Ring(_) | Body::Paxos(_) => {}
        }
        let kind = discriminant(&message.body);
        let is_of_kind =
            |it: &Encoded| it.version == version && discriminant(&it.message.body) == kind;
        let place = self.last.iter().position(is_of_kind);
        if let Some(last) = place.map(|at| &self.last[at]).filter(|it| it.message == *message) {
            return last.frame.clone();
        }
        let frame = EncodedFrame { bytes: bytes(), read: Some(Arc::default()) };
        let encoded = Encoded { message: message.clone(), version, frame: frame.clone() };
        match place {
            Some(at) => self.last[at] = encoded,
            None => self.last.push(encoded),
        }
        frame
    }
}

/// Applies `damage` to a frame.
///
/// Without checksums corruption is undetectable and nothing is guaranteed. In that case the frame
/// is emptied, so that every node rejects it.
#[must_use]
pub fn damaged(bytes: Bytes, version: WireVersion, damage: Damage) -> Bytes {
    if version.has_checksums() { damage.apply(&bytes) } else { Bytes::new() }
}

/// The message in a frame.
///
/// # Errors
/// The frame was corrupted, and the receiver detects it.
///
/// # Panics
/// When an intact frame cannot be decoded. Sending a frame that the peer cannot read is a bug.
pub fn decode(
    frame: EncodedFrame,
    version: WireVersion,
    limits: &WireLimits,
) -> Result<Message, Damaged> {
    let EncodedFrame { bytes, read } = frame;
    let Some(read) = read else {
        return decode_bytes(bytes, version, limits);
    };
    if let Some(message) = read.get() {
        return Ok(message.clone());
    }
    let message = decode_bytes(bytes, version, limits)?;
    Ok(read.get_or_init(|| message).clone())
}

fn decode_bytes(
    bytes: Bytes,
    version: WireVersion,
    limits: &WireLimits,
) -> Result<Message, Damaged> {
    if bytes.is_empty() {
        return Err(Damaged);
    }
    match RawFrame(bytes).only_message(version, limits) {
        Ok(message) => Ok(message),
        Err(error) if error.is_damage() => Err(Damaged),
        Err(error) => panic!("a node sent what its peer cannot read: {error}"),
    }
}

/// Decodes a message for an observer, whether or not the bytes are corrupted.
///
/// # Errors
/// The bytes cannot be decoded.
pub fn read(bytes: Bytes) -> Result<Message, WireError> {
    // The first version checks no sum, and knows no compact message.
    let read = |version| RawFrame(bytes.clone()).only_message(version, &limits());
    read(WireVersion::V1).or_else(|_| read(WireVersion::NEWEST))
}
