//! Frames: the unit of transmission on a link.

mod single;

use std::ops::Range;

use bytes::{Bytes, BytesMut};
use peer_ring_core::peer::Message;
use prost::Message as _;

use crate::checksum::{self, CHECKSUM, CHECKSUM_BYTES};
use crate::chunk::Chunk;
use crate::error::{WireError, check_count, check_size};
use crate::hello::{Goodbye, Hello, Welcome, decode_goodbye, decode_hello, decode_welcome};
use crate::limits::{WireLimits, records_of};
use crate::message::{self, compact};
use crate::version::WireVersion;
use crate::walk::{Field, fields};
use crate::wire::{self, frame::Body};

/// The fields of [`wire::Frame`].
const HELLO: u32 = 1;
const WELCOME: u32 = 2;
const GOODBYE: u32 = 3;
pub(crate) const BATCH: u32 = 4;
const CHUNK: u32 = 5;
/// The fields of [`wire::Batch`].
pub(crate) const MESSAGES: u32 = 1;
pub(crate) const COMPACT: u32 = 2;

/// About what a message of a small command takes.
const USUAL_MESSAGE_BYTES: usize = 48;

/// The bytes of one frame, as a link carries them. They are unchecked until
/// [`Frame::decode`] validates them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RawFrame(pub Bytes);

/// One frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Frame {
    /// The first message from the side that opened the stream.
    Hello(Hello),
    /// Accepts a hello.
    Welcome(Welcome),
    /// Rejects a hello. This is the last frame of the stream.
    Goodbye(Goodbye),
    /// The messages that the sender queued in one turn, in order. [`crate::Packer`] builds batches.
    Batch(Vec<Message>),
    /// A piece of a big message, for [`crate::Reassembler`].
    Chunk(Chunk),
}

impl Frame {
    /// Decodes the first frame from either side of a stream. No version is agreed yet, so the
    /// checksum is verified only if present.
    ///
    /// # Errors
    /// As [`Frame::decode`].
    pub fn decode_first(raw: RawFrame, limits: &WireLimits) -> Result<Self, WireError> {
        check_size("a frame", raw.0.len(), limits.frame_bytes_max)?;
        let last = fields("a frame", &raw.0).last();
        let has_checksum = matches!(last, Some(Ok(field)) if field.number == CHECKSUM);
        let version = if has_checksum { WireVersion::V2 } else { WireVersion::V1 };
        Self::decode(raw, version, limits)
    }

    /// Decodes a frame from a link that uses `version`.
    ///
    /// # Errors
    /// [`WireError`] when the bytes are not a frame, were corrupted in transit, or exceed `limits`.
    pub fn decode(
        raw: RawFrame,
        version: WireVersion,
        limits: &WireLimits,
    ) -> Result<Self, WireError> {
        let (number, body) = opened(raw, version, limits)?;
        Ok(match number {
            HELLO => Self::Hello(decode_hello(body, limits)?),
            WELCOME => Self::Welcome(decode_welcome(body, limits)?),
            GOODBYE => Self::Goodbye(decode_goodbye(body, limits)?),
            BATCH => Self::Batch(decode_batch(&body, version, limits)?),
            _ => Self::Chunk(decode_chunk(body)?),
        })
    }

    /// Encodes the frame in `version`.
    #[must_use]
    pub fn encode(self, version: WireVersion) -> RawFrame {
        let body = match self {
            Self::Hello(hello) => Body::Hello(hello.into()),
            Self::Welcome(welcome) => Body::Welcome(welcome.into()),
            Self::Goodbye(goodbye) => Body::Goodbye(goodbye.into()),
            Self::Batch(messages) => {
                let to_wire = |message| message::to_wire(message, version);
                Body::Batch(wire::Batch {
                    messages: messages.into_iter().map(to_wire).collect(),
                    compact: Vec::new(),
                })
            }
            Self::Chunk(chunk) => Body::Chunk(chunk.into()),
        };
        let frame = wire::Frame { body: Some(body), checksum: None };
        let mut bytes = BytesMut::with_capacity(frame.encoded_len() + CHECKSUM_BYTES);
        frame.encode(&mut bytes).expect("a buffer grows as needed");
        if version.has_checksums() {
            checksum::put(&mut bytes, 0);
        }
        RawFrame(bytes.freeze())
    }
}

/// The field number of the one body that a frame must have, and where its content is.
fn only_body(bytes: &[u8]) -> Result<(u32, Range<usize>), WireError> {
    let mut body = None;
    for field in fields("a frame", bytes) {
        let field = field?;
        let number = field.number;
        if !(HELLO..=CHUNK).contains(&number) {
            continue;
        }
        if let Some((first, _)) = body {
            return Err(WireError::TwoBodies { first, second: number });
        }
        body = Some((number, field.payload("a frame")?));
    }
    body.ok_or(WireError::Missing { what: "a frame's body" })
}

/// A frame's body, after verifying the checksum if `version` requires one.
fn opened(
    raw: RawFrame,
    version: WireVersion,
    limits: &WireLimits,
) -> Result<(u32, Bytes), WireError> {
    let RawFrame(bytes) = raw;
    check_size("a frame", bytes.len(), limits.frame_bytes_max)?;
    let covered = if version.has_checksums() { checksum::verified(&bytes)? } else { &bytes };
    let (number, at) = only_body(covered)?;
    Ok((number, bytes.slice(at)))
}

fn decode_batch(
    bytes: &Bytes,
    version: WireVersion,
    limits: &WireLimits,
) -> Result<Vec<Message>, WireError> {
    let mut messages = Vec::with_capacity((bytes.len() / USUAL_MESSAGE_BYTES).clamp(1, 256));
    let mut records = 0;
    for field in fields("a batch", bytes) {
        let field = field?;
        if !is_message(field.number, version) {
            continue;
        }
        check_count("messages of a batch", messages.len() + 1, limits.batch_messages_max)?;
        records += decode_message(bytes, field, limits, &mut messages)?;
        check_count("records of a batch", records, limits.records_max)?;
    }
    Ok(messages)
}

/// Whether the field of a batch with this number is a message. Protocol 7 has the frames of version 6.
#[inline]
fn is_message(number: u32, version: WireVersion) -> bool {
    number == MESSAGES || number == COMPACT && version >= WireVersion::V6
}

/// Adds the message in a field of `batch` to `messages`. Returns the number of its records.
#[inline]
fn decode_message(
    batch: &Bytes,
    field: Field,
    limits: &WireLimits,
    messages: &mut Vec<Message>,
) -> Result<usize, WireError> {
    let (number, at) = (field.number, field.payload("a batch")?);
    if number == MESSAGES {
        messages.push(message::decode(batch.slice(at), limits)?);
        return Ok(messages.last().map_or(0, records_of));
    }
    check_size("a message", at.len(), limits.message_bytes_max)?;
    messages.push(compact::read(batch, &batch[at], limits.records_max)?);
    messages.last().map_or(Ok(0), |message| limits.check_and_count(message))
}

fn decode_chunk(bytes: Bytes) -> Result<Chunk, WireError> {
    let chunk =
        wire::Chunk::decode(bytes).map_err(|error| WireError::malformed("a chunk", &error))?;
    Ok(chunk.into())
}

/// The key of a field with this number that holds a message.
pub(crate) fn delimited(number: u32) -> u8 {
    u8::try_from(number << 3 | 2).expect("the numbers used here are below 16")
}
