//! Packs a link's outgoing messages into few frames.
//!
//! Messages are encoded on arrival into one *open* batch, which [`Packer::pop`] closes. Frames
//! therefore grow automatically when messages arrive faster than the link sends them, and the
//! queued size is known exactly. A large message is sent in chunks, and the batches that wait go before
//! each chunk. Small messages thus overtake it. They also have their own queue limit, however many
//! large messages are waiting.
//!
//! Large messages are sent one at a time, so the last one may wait long. While a large response is
//! queued or being sent, the requester gets repeated notices that it is in flight.

mod large;

use std::collections::VecDeque;

use bytes::Bytes;
use peer_ring_core::id::RequestId;
use peer_ring_core::peer::{Body, Message, Response};
use prost::Message as _;
use thiserror::Error;

use crate::checksum::{self, CHECKSUM_BYTES};
use crate::error::{WireError, check_size};
use crate::frame::{BATCH, COMPACT, Frame, MESSAGES, RawFrame, put_head};
use crate::limits::{WireLimits, has_valid_plan};
use crate::message;
use crate::message::compact::{self, Compact};
use crate::version::WireVersion;
use crate::wire;
use large::LargeMessage;

/// Bytes reserved before an open batch for its frame's key and length.
const HEAD_BYTES: usize = 11;
/// Bytes reserved in a frame for everything except its chunk or single message.
const OVERHEAD_BYTES: usize = 64;
/// The buffer of the open batch is used again while it is no larger.
const KEPT_BYTES_MAX: usize = 16 * 1024;
/// The largest batch of several messages. A peer answers none of them until the whole batch has arrived.
const BATCH_BYTES_MAX: usize = 64 * 1024;
/// The in-flight notices are repeated after this many bytes of large messages.
const NOTICE_BYTES: usize = 4 * 1024 * 1024;

/// The limits on a link's queued bytes. A message is accepted while the queue is below its limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueLimits {
    /// In messages that travel in one piece.
    pub small_bytes_max: usize,
    /// In messages that travel in chunks.
    pub large_bytes_max: usize,
}

impl Default for QueueLimits {
    fn default() -> Self {
        Self { small_bytes_max: 64 * 1024 * 1024, large_bytes_max: 256 * 1024 * 1024 }
    }
}

/// Why a message was not added.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum PackError {
    /// The queue for messages of this size is full.
    #[error("{bytes} bytes are already queued")]
    Full {
        /// The queued bytes.
        bytes: usize,
    },
    /// The message exceeds the limits, so the peer would drop the link.
    #[error(transparent)]
    Wire(#[from] WireError),
}

/// The send queue of one link.
#[derive(Debug)]
pub struct Packer {
    limits: WireLimits,
    version: WireVersion,
    /// Whether the peer reads compact messages.
    is_compact: bool,
    /// The largest batch of several messages under these limits.
    batch_bytes_max: usize,
    /// A message up to this size is within all limits, and so are the records of its batch.
    unchecked_bytes_max: usize,
    /// The open batch, and room after it.
    open: Vec<u8>,
    open_bytes: usize,
    open_messages: usize,
    open_records: usize,
    room: QueueLimits,
    closed: VecDeque<RawFrame>,
    closed_bytes: usize,
    large: VecDeque<LargeMessage>,
    large_bytes: usize,
    /// Bytes of large messages since the last in-flight notice.
    unnoticed_bytes: usize,
    /// How many more batches go before the next chunk; `None` until they are counted.
    batches_due: Option<usize>,
    last_stream: u64,
}

impl Packer {
    /// An empty packer for a link that uses `version` and queues up to `room`.
    ///
    /// # Panics
    /// When `limits` allow a chunk that does not fit in a frame.
    #[must_use]
    pub fn new(limits: &WireLimits, version: WireVersion, room: QueueLimits) -> Self {
        let WireLimits { frame_bytes_max, chunk_bytes_max, .. } = *limits;
        assert!(
            chunk_bytes_max > 0 && chunk_bytes_max + OVERHEAD_BYTES <= frame_bytes_max,
            "a chunk of {chunk_bytes_max} bytes does not fit into a frame of {frame_bytes_max}"
        );
        let batch_bytes_max = frame_bytes_max.min(BATCH_BYTES_MAX);
        let unchecked_bytes_max = match batch_bytes_max <= limits.least() {
            true => batch_bytes_max.min(chunk_bytes_max),
            false => 0,
        };
        Self {
            batch_bytes_max,
            unchecked_bytes_max,
            limits: *limits,
            version,
            is_compact: false,
            open: Vec::new(),
            open_bytes: 0,
            open_messages: 0,
            open_records: 0,
            room,
            closed: VecDeque::new(),
            closed_bytes: 0,
            large: VecDeque::new(),
            large_bytes: 0,
            unnoticed_bytes: 0,
            batches_due: None,
            last_stream: 0,
        }
    }

    /// Switches to the version that the two sides have negotiated.
    ///
    /// # Panics
    /// When the packer is not empty, because its content is already encoded.
    pub fn speak(&mut self, version: WireVersion) {
        assert!(self.is_empty(), "{} bytes are encoded already", self.pending_bytes());
        self.version = version;
    }

    /// The same packer for a link that has agreed on `protocol`. From 7 on, frequent messages take a compact form.
    #[must_use]
    pub fn under(self, protocol: u32) -> Self {
        Self { is_compact: protocol >= compact::PROTOCOL_MIN, ..self }
    }

    /// Adds a message.
    ///
    /// # Errors
    /// [`PackError`] says why it was not added.
    pub fn push(&mut self, message: Message) -> Result<(), PackError> {
        let records = self.limits.check_and_count(&message)?;
        let small_bytes_max = self.limits.chunk_bytes_max.min(self.limits.message_bytes_max);
        let compact = Compact::of(&message).filter(|_| self.is_compact);
        if let Some(compact) = compact.filter(|it| it.size() <= small_bytes_max) {
            self.check_small_room()?;
            self.push_compact(&compact, records);
            return Ok(());
        }
        self.push_any(message, records)
    }

    /// Adds a message if it is compact and too small to exceed a limit, and there is room. Returns `false` if
    /// [`Packer::push`] must decide. The bytes are the same either way.
    #[inline]
    #[must_use]
    pub fn try_push(&mut self, message: &Message) -> bool {
        let Some(compact) = Compact::of(message) else { return false };
        let fits = self.is_compact
            && compact.size() <= self.unchecked_bytes_max
            && has_valid_plan(message)
            && self.check_small_room().is_ok();
        if fits {
            self.push_compact(&compact, 0);
        }
        fits
    }

    #[inline(always)]
    fn push_compact(&mut self, compact: &Compact<'_>, records: usize) {
        compact.write(self.slot_for(COMPACT, compact.size(), records));
    }

    fn push_any(&mut self, message: Message, records: usize) -> Result<(), PackError> {
        let (epoch, answers) = (message.epoch, answered(&message));
        let message = message::to_wire(message, self.version);
        let bytes = message.encoded_len();
        check_size("a message", bytes, self.limits.message_bytes_max)?;
        if bytes > self.limits.chunk_bytes_max {
            if self.large_bytes >= self.room.large_bytes_max {
                return Err(PackError::Full { bytes: self.large_bytes });
            }
            let notice = answers.filter(|_| self.version.has_notices()).map(|id| {
                let response = Response::Alive { wall: None, tick: None, held_up_ms: 0 };
                Message { epoch, body: Body::Response { id, response } }
            });
            self.push_large(message, notice.map(|notice| message::to_wire(notice, self.version)));
            return Ok(());
        }
        self.check_small_room()?;
        self.push_small(&message, bytes, records);
        Ok(())
    }

    #[inline]
    fn check_small_room(&self) -> Result<(), PackError> {
        let bytes = self.closed_bytes + self.open_bytes;
        if bytes < self.room.small_bytes_max { Ok(()) } else { Err(PackError::Full { bytes }) }
    }

    fn push_small(&mut self, message: &wire::Message, bytes: usize, records: usize) {
        message
            .encode(&mut self.slot_for(MESSAGES, bytes, records))
            .expect("its room was measured");
    }

    /// Adds a message of this size to the open batch, and returns the place for its bytes.
    #[inline(always)]
    fn slot_for(&mut self, field: u32, bytes: usize, records: usize) -> &mut [u8] {
        let field_bytes = 1 + prost::length_delimiter_len(bytes) + bytes;
        if !self.has_room(field_bytes, records) {
            self.close();
        }
        self.open_messages += 1;
        self.open_records += records;
        let began = self.open_bytes.max(HEAD_BYTES);
        self.open_bytes = began + field_bytes;
        if self.open.len() < self.open_bytes + CHECKSUM_BYTES {
            self.open.resize(self.open_bytes + CHECKSUM_BYTES, 0);
        }
        put_head(&mut self.open[began..], field, bytes)
    }

    /// The next frame to send, with whatever was added up to now.
    #[inline]
    pub fn pop(&mut self) -> Option<RawFrame> {
        if self.large.is_empty() {
            return self.pop_batch();
        }
        let waiting = self.closed.len() + usize::from(self.open_messages > 0);
        let most = self.limits.frame_bytes_max.div_ceil(BATCH_BYTES_MAX);
        self.batches_due = self.batches_due.unwrap_or(waiting.min(most)).checked_sub(1);
        if self.batches_due.is_some() { self.pop_batch() } else { self.pop_chunk() }
    }

    /// The number of queued bytes.
    #[inline]
    #[must_use]
    pub fn pending_bytes(&self) -> usize {
        self.closed_bytes + self.open_bytes + self.large_bytes
    }

    /// Whether there is nothing to send.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.pending_bytes() == 0
    }

    /// Whether one more message fits into the open batch.
    #[inline]
    fn has_room(&self, field_bytes: usize, records: usize) -> bool {
        self.open_messages < self.limits.batch_messages_max
            && self.open_records + records <= self.limits.records_max
            && self.open_bytes + field_bytes + CHECKSUM_BYTES <= self.batch_bytes_max
    }

    fn push_large(&mut self, message: wire::Message, notice: Option<wire::Message>) {
        if let Some(notice) = &notice {
            self.push_small(notice, notice.encoded_len(), 0);
        }
        self.last_stream += 1;
        let large = LargeMessage::new(self.last_stream, message, notice);
        self.large_bytes += large.bytes();
        self.large.push_back(large);
    }

    fn pop_chunk(&mut self) -> Option<RawFrame> {
        let large = self.large.front_mut()?;
        let chunk = large.cut(self.limits.chunk_bytes_max)?;
        if chunk.is_last {
            self.large.pop_front();
        }
        self.large_bytes -= chunk.bytes.len();
        self.unnoticed_bytes += chunk.bytes.len();
        if self.unnoticed_bytes >= NOTICE_BYTES {
            self.unnoticed_bytes = 0;
            self.give_notice();
        }
        Some(Frame::Chunk(chunk).encode(self.version))
    }

    /// Sends an in-flight notice for each pending large response.
    fn give_notice(&mut self) {
        let large = std::mem::take(&mut self.large);
        for notice in large.iter().filter_map(|large| large.notice.as_ref()) {
            self.push_small(notice, notice.encoded_len(), 0);
        }
        self.large = large;
    }

    #[inline]
    fn pop_batch(&mut self) -> Option<RawFrame> {
        let Some(frame) = self.closed.pop_front() else {
            return (self.open_messages > 0).then(|| self.take_open());
        };
        self.closed_bytes -= frame.0.len();
        Some(frame)
    }

    #[inline]
    fn close(&mut self) {
        if self.open_messages > 0 {
            let frame = self.take_open();
            self.closed_bytes += frame.0.len();
            self.closed.push_back(frame);
        }
    }

    /// Turns the open batch into a frame by writing the header directly before it and any trailer
    /// directly after it.
    fn take_open(&mut self) -> RawFrame {
        self.open_messages = 0;
        self.open_records = 0;
        let open_bytes = std::mem::take(&mut self.open_bytes);
        let batch_bytes = open_bytes - HEAD_BYTES;
        let head_at = HEAD_BYTES - 1 - prost::length_delimiter_len(batch_bytes);
        let end = open_bytes + if self.version.has_checksums() { CHECKSUM_BYTES } else { 0 };
        put_head(&mut self.open[head_at..], BATCH, batch_bytes);
        if self.version.has_checksums() {
            checksum::put(&mut self.open[head_at..end]);
        }
        RawFrame(match self.open.len() <= KEPT_BYTES_MAX {
            true => Box::<[u8]>::from(&self.open[head_at..end]).into(),
            false => Bytes::from(std::mem::take(&mut self.open)).slice(head_at..end),
        })
    }
}

/// The request that a message answers, if a client waits for it.
fn answered(message: &Message) -> Option<RequestId> {
    match &message.body {
        Body::Response { id, .. } if !id.is_background() => Some(*id),
        Body::Request { .. }
        | Body::Response { .. }
        | Body::Leaving
        | Body::Testimony(_)
        | Body::Cast { .. }
        | Body::NodeStatus(_)
        | Body::Ring(_)
        | Body::Paxos(_) => None,
    }
}

#[cfg(test)]
#[path = "pack/tests.rs"]
mod tests;
