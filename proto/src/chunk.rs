//! Splits large messages into chunks and reassembles them.
//!
//! The sender splits a message whose encoding is longer than a chunk, and the receiver reassembles
//! it. No frame or intermediate queue holds more than one chunk of the message at a time, and small
//! messages can pass between chunks. Only the order of chunks within a message matters, and links
//! preserve it.

use std::collections::BTreeMap;

use bytes::{Bytes, BytesMut};
use prost::encoding::{WireType, decode_key, decode_varint};

use crate::error::{WireError, check_count, check_size};
use crate::limits::WireLimits;
use crate::wire;

/// A piece of one encoded message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chunk {
    /// Identifies the message on its link. Each new message has a higher number than all earlier
    /// ones.
    pub stream: u64,
    /// The piece; never empty.
    pub bytes: Bytes,
    /// Whether this chunk completes the message.
    pub is_last: bool,
}

impl Chunk {
    /// Cuts the next piece of at most `chunk_bytes_max` off `rest`; `None` when nothing is left.
    ///
    /// # Panics
    /// When `chunk_bytes_max` is zero.
    pub fn cut(stream: u64, rest: &mut Bytes, chunk_bytes_max: usize) -> Option<Self> {
        assert!(chunk_bytes_max > 0, "a chunk needs at least one byte");
        if rest.is_empty() {
            return None;
        }
        let bytes = rest.split_to(rest.len().min(chunk_bytes_max));
        Some(Self { stream, bytes, is_last: rest.is_empty() })
    }
}

/// Reassembles the chunks of one link.
#[derive(Debug)]
pub struct Reassembler {
    limits: WireLimits,
    begun: Option<u64>,
    open: BTreeMap<u64, BytesMut>,
    held_bytes: usize,
}

impl Reassembler {
    /// An empty reassembler.
    #[must_use]
    pub fn new(limits: &WireLimits) -> Self {
        Self { limits: *limits, begun: None, open: BTreeMap::new(), held_bytes: 0 }
    }

    /// Adds the next chunk. If it completes a message, returns the encoded message for
    /// [`crate::message::decode`].
    ///
    /// # Errors
    /// [`WireError`] when the chunk is invalid or exceeds a limit. The caller should then drop the
    /// link and the reassembler.
    pub fn push(&mut self, chunk: Chunk) -> Result<Option<Bytes>, WireError> {
        let Chunk { stream, bytes, is_last } = chunk;
        if bytes.is_empty() {
            return Err(WireError::EmptyChunk { stream });
        }
        if !self.open.contains_key(&stream) {
            self.begin(stream)?;
        }
        let held_bytes = self.held_bytes + bytes.len();
        check_size("the reassembly buffer", held_bytes, self.limits.reassembly_bytes_max)?;
        let room = || BytesMut::with_capacity(whole_len(&bytes).min(self.limits.message_bytes_max));
        let message = self.open.entry(stream).or_insert_with(room);
        let message_bytes = message.len() + bytes.len();
        check_size("a message", message_bytes, self.limits.message_bytes_max)?;
        message.extend_from_slice(&bytes);
        self.held_bytes = held_bytes;
        if !is_last {
            return Ok(None);
        }
        self.held_bytes -= message_bytes;
        Ok(self.open.remove(&stream).map(BytesMut::freeze))
    }

    /// Bytes of messages that are not complete yet.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        self.held_bytes
    }

    fn begin(&mut self, stream: u64) -> Result<(), WireError> {
        if let Some(begun) = self.begun.filter(|begun| stream <= *begun) {
            return Err(WireError::StreamNotOpen { stream, begun });
        }
        check_count("messages in chunks", self.open.len() + 1, self.limits.chunk_streams_max)?;
        self.begun = Some(stream);
        Ok(())
    }
}

/// The total length of a message with this beginning, or zero if the beginning does not show it.
///
/// The large field comes last in a message and starts with its length. Allocating the full size at
/// once avoids a copy each time the buffer doubles.
fn whole_len(mut beginning: &[u8]) -> usize {
    let all = beginning.len();
    while let Ok((_, wire_type)) = decode_key(&mut beginning) {
        let Ok(number) = decode_varint(&mut beginning) else {
            return 0;
        };
        match wire_type {
            WireType::Varint => {}
            WireType::LengthDelimited => {
                let len = usize::try_from(number).unwrap_or(usize::MAX);
                return (all - beginning.len()).saturating_add(len);
            }
            WireType::SixtyFourBit
            | WireType::StartGroup
            | WireType::EndGroup
            | WireType::ThirtyTwoBit => return 0,
        }
    }
    0
}

impl From<Chunk> for wire::Chunk {
    fn from(chunk: Chunk) -> Self {
        Self { stream: chunk.stream, bytes: chunk.bytes, is_last: chunk.is_last }
    }
}

impl From<wire::Chunk> for Chunk {
    fn from(chunk: wire::Chunk) -> Self {
        Self { stream: chunk.stream, bytes: chunk.bytes, is_last: chunk.is_last }
    }
}

#[cfg(test)]
mod tests {
    use peer_ring_core::id::{Epoch, RequestId};
    use peer_ring_core::peer::{Body, Message, Response};

    use super::*;
    use crate::version::WireVersion;

    fn piece(stream: u64, bytes: &'static [u8], is_last: bool) -> Chunk {
        Chunk { stream, bytes: Bytes::from_static(bytes), is_last }
    }

    fn small() -> WireLimits {
        let message_bytes_max = 8;
        WireLimits {
            message_bytes_max,
            reassembly_bytes_max: 12,
            chunk_streams_max: 2,
            ..WireLimits::default()
        }
    }

    #[test]
    fn pieces_of_two_messages_may_alternate() {
        let mut reassembler = Reassembler::new(&small());
        assert_eq!(reassembler.push(piece(1, b"ab", false)), Ok(None));
        assert_eq!(reassembler.push(piece(2, b"xy", false)), Ok(None));
        assert_eq!(reassembler.push(piece(1, b"cd", true)), Ok(Some(Bytes::from("abcd"))));
        assert_eq!(reassembler.push(piece(2, b"z", true)), Ok(Some(Bytes::from("xyz"))));
        assert_eq!(reassembler.held_bytes(), 0);
    }

    #[test]
    fn a_message_is_cut_into_pieces_that_make_it_again() {
        for chunk_bytes_max in [1, 3, 7, 8] {
            let mut rest = Bytes::from("message");
            let mut reassembler = Reassembler::new(&small());
            let mut whole = None;
            while let Some(chunk) = Chunk::cut(5, &mut rest, chunk_bytes_max) {
                assert!(whole.is_none() && chunk.bytes.len() <= chunk_bytes_max);
                whole = reassembler.push(chunk).unwrap();
            }
            assert_eq!(whole, Some(Bytes::from("message")));
        }
    }

    #[test]
    fn a_message_has_all_its_room_from_its_first_piece_on() {
        let (reply, seen) = (Bytes::from(vec![7; 100_000]), Bytes::new());
        let body = Body::Response {
            id: RequestId(1),
            response: Response::Executed { reply, seen, vote: Default::default() },
        };
        let message = Message { epoch: Epoch(300), body };
        let whole = crate::message::encode(&message, WireVersion::NEWEST);
        assert_eq!(whole_len(&whole[..1_000]), whole.len());
        for odd in [&b""[..], b"\xff", b"\x08", b"\x09\x01"] {
            assert_eq!(whole_len(odd), 0, "{odd:?}");
        }
    }

    #[test]
    fn what_a_message_says_of_its_length_takes_no_more_room_than_it_may() {
        let mut reassembler = Reassembler::new(&small());
        let boast = b"\x1a\xff\xff\xff\x7f";
        assert_eq!(reassembler.push(piece(1, boast, false)), Ok(None));
        assert!(reassembler.open[&1].capacity() <= 8);
    }

    #[test]
    fn a_finished_or_older_stream_is_not_begun_again() {
        let mut reassembler = Reassembler::new(&small());
        reassembler.push(piece(3, b"a", true)).unwrap();
        let wrong = WireError::StreamNotOpen { stream: 3, begun: 3 };
        assert_eq!(reassembler.push(piece(3, b"a", true)), Err(wrong));
        let wrong = WireError::StreamNotOpen { stream: 2, begun: 3 };
        assert_eq!(reassembler.push(piece(2, b"a", true)), Err(wrong));
    }

    #[test]
    fn an_empty_piece_is_refused() {
        let wrong = WireError::EmptyChunk { stream: 1 };
        assert_eq!(Reassembler::new(&small()).push(piece(1, b"", true)), Err(wrong));
    }

    #[test]
    fn one_message_all_messages_and_their_number_are_bounded() {
        let mut reassembler = Reassembler::new(&small());
        reassembler.push(piece(1, b"12345678", false)).unwrap();
        let one = reassembler.push(piece(1, b"9", false)).unwrap_err();
        assert_eq!(one, WireError::TooLarge { what: "a message", bytes: 9, bytes_max: 8 });
        let all = reassembler.push(piece(2, b"12345", false)).unwrap_err();
        let what = "the reassembly buffer";
        assert_eq!(all, WireError::TooLarge { what, bytes: 13, bytes_max: 12 });

        let mut reassembler = Reassembler::new(&small());
        reassembler.push(piece(1, b"1", false)).unwrap();
        reassembler.push(piece(2, b"1", false)).unwrap();
        let count = reassembler.push(piece(3, b"1", false)).unwrap_err();
        let what = "messages in chunks";
        assert_eq!(count, WireError::TooMany { what, count: 3, count_max: 2 });
    }
}
