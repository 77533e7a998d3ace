//! Frames: the unit of transmission on a link.

mod single;

use bytes::{BufMut, Bytes, BytesMut};
use peer_ring_core::peer::Message;
use prost::Message as _;

use crate::checksum::{self, CHECKSUM, CHECKSUM_BYTES};
use crate::chunk::Chunk;
use crate::error::{WireError, check_count, check_size};
use crate::hello::{Goodbye, Hello, Welcome, decode_goodbye, decode_hello, decode_welcome};
use crate::limits::{WireLimits, records_of};
use crate::message::{self, compact};
use crate::version::WireVersion;
use crate::walk::fields;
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
        let mut messages = Vec::new();
        let other = Self::unpack(&raw, version, limits, |message| messages.push(message))?;
        Ok(other.unwrap_or(Self::Batch(messages)))
    }

    /// As [`Frame::decode`], but gives the messages of a batch to `take`, and returns only other frames.
    ///
    /// # Errors
    /// As [`Frame::decode`]. If the checksum is right, `take` has had the messages before the invalid one.
    #[inline]
    pub fn unpack(
        RawFrame(frame): &RawFrame,
        version: WireVersion,
        limits: &WireLimits,
        take: impl FnMut(Message),
    ) -> Result<Option<Self>, WireError> {
        match opened(frame, version, limits)? {
            (BATCH, batch) => decode_batch(frame, batch, version, limits, take).map(|()| None),
            (number, body) => Self::decode_other(number, frame.slice_ref(body), limits).map(Some),
        }
    }

    fn decode_other(number: u32, body: Bytes, limits: &WireLimits) -> Result<Self, WireError> {
        Ok(match number {
            HELLO => Self::Hello(decode_hello(body, limits)?),
            WELCOME => Self::Welcome(decode_welcome(body, limits)?),
            GOODBYE => Self::Goodbye(decode_goodbye(body, limits)?),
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
            bytes.put_bytes(0, CHECKSUM_BYTES);
            checksum::put(&mut bytes);
        }
        RawFrame(bytes.freeze())
    }
}

/// The field number of the one body that a frame must have, and its content.
#[inline]
fn only_body(bytes: &[u8]) -> Result<(u32, &[u8]), WireError> {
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
        body = Some((number, &bytes[field.payload("a frame")?]));
    }
    body.ok_or(WireError::Missing { what: "a frame's body" })
}

/// A frame's body, after verifying the checksum if `version` requires one.
fn opened<'f>(
    frame: &'f [u8],
    version: WireVersion,
    limits: &WireLimits,
) -> Result<(u32, &'f [u8]), WireError> {
    check_size("a frame", frame.len(), limits.frame_bytes_max)?;
    only_body(if version.has_checksums() { checksum::verified(frame)? } else { frame })
}

/// Gives each message of `batch`, which is a part of `frame`, to `take`.
#[inline]
fn decode_batch(
    frame: &Bytes,
    batch: &[u8],
    version: WireVersion,
    limits: &WireLimits,
    mut take: impl FnMut(Message),
) -> Result<(), WireError> {
    let may_exceed = batch.len() > limits.least();
    let (mut messages, mut records) = (0, 0);
    for field in fields("a batch", batch) {
        let field = field?;
        let number = field.number;
        if !is_message(number, version) {
            continue;
        }
        messages += 1;
        check_count("messages of a batch", messages, limits.batch_messages_max)?;
        let bytes = &batch[field.payload("a batch")?];
        if number == COMPACT && !may_exceed {
            compact::read(frame, bytes, limits.records_max, &mut take)?;
            continue;
        }
        let message = decode_checked(frame, (number, bytes), limits)?;
        records += records_of(&message);
        check_count("records of a batch", records, limits.records_max)?;
        take(message);
    }
    Ok(())
}

/// Whether the field of a batch with this number is a message. Protocol 7 has the frames of version 6.
#[inline]
fn is_message(number: u32, version: WireVersion) -> bool {
    number == MESSAGES || number == COMPACT && version >= WireVersion::V6
}

/// The message in a field of a batch, if it is within all limits.
fn decode_checked(
    frame: &Bytes,
    (number, bytes): (u32, &[u8]),
    limits: &WireLimits,
) -> Result<Message, WireError> {
    if number == MESSAGES {
        return message::decode(frame.slice_ref(bytes), limits);
    }
    check_size("a message", bytes.len(), limits.message_bytes_max)?;
    let message = compact::read(frame, bytes, limits.records_max, |message| message)?;
    limits.check(&message).map(|()| message)
}

fn decode_chunk(bytes: Bytes) -> Result<Chunk, WireError> {
    let chunk =
        wire::Chunk::decode(bytes).map_err(|error| WireError::malformed("a chunk", &error))?;
    Ok(chunk.into())
}

/// Begins `slot` with the key and the length of a field that holds a message. Returns the place for its `bytes`.
#[inline(always)]
pub(crate) fn put_head(slot: &mut [u8], number: u32, bytes: usize) -> &mut [u8] {
    slot[0] = delimited(number);
    let (mut at, mut rest) = (1, bytes);
    while rest >= 0x80 {
        slot[at] = rest as u8 | 0x80;
        (at, rest) = (at + 1, rest >> 7);
    }
    slot[at] = rest as u8;
    &mut slot[at + 1..][..bytes]
}

/// The key of a field with this number that holds a message.
#[inline]
pub(crate) fn delimited(number: u32) -> u8 {
    u8::try_from(number << 3 | 2).expect("the numbers used here are below 16")
}
