//! Two reliable streams of bytes, one in each direction, over casts that may be lost, repeated or reordered.
//!
//! A sender keeps its bytes until they are acknowledged. After a silence it goes back to the first of them. A
//! receiver takes only the bytes that come next. If it lacks some that were acknowledged, it has restarted or
//! given up, and the sender must begin a new stream.

use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use peer_ring_core::actor::Instant;
use peer_ring_core::app::encode_after;
use peer_ring_core::planted;
use serde::{Deserialize, Serialize};

/// Links keep the order of casts of this size.
const PACKET_BYTES_MAX: usize = 64 << 10;
/// No more is sent without an acknowledgement.
pub(super) const WINDOW_BYTES: usize = 2 << 20;
const RESEND_AFTER: Duration = Duration::from_millis(250);
/// An acknowledgement waits so long for a packet to travel with.
const ACK_AFTER: Duration = Duration::from_millis(50);

/// A stream: the run of its sender, and its number in that run.
pub(super) type StreamId = (u64, u64);

/// The beginning of a packet. The rest is bytes of the stream.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) enum Header {
    V1 {
        is_from_sidecar: bool,
        stream: StreamId,
        /// How many of its bytes were acknowledged.
        acked: u64,
        /// The place of the bytes that follow.
        offset: u64,
        /// About the stream in the other direction.
        ack: Ack,
    },
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) enum Ack {
    None,
    Upto(StreamId, u64),
    Unknown(StreamId),
}

/// What a packet means besides its bytes.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct News {
    /// The peer has begun a new stream.
    pub is_new: bool,
    /// This node must.
    pub must_restart: bool,
}

/// One end of the two streams.
pub(super) struct Streams {
    id: StreamId,
    /// The bytes that are not acknowledged.
    pub unacked: BytesMut,
    acked: u64,
    sent: u64,
    /// Whether it has gone back, and sends one packet until that is acknowledged.
    is_probing: bool,
    /// Since when it has had bytes to send without any being acknowledged.
    waits_since: Option<Instant>,
    resend_at: Option<Instant>,
    theirs: Ack,
    /// The bytes that have come and were not taken yet.
    pub received: BytesMut,
    ack_at: Option<Instant>,
    bytes_to_ack: usize,
}

impl Streams {
    pub fn new(id: StreamId) -> Self {
        Self {
            id,
            unacked: BytesMut::new(),
            acked: 0,
            sent: 0,
            is_probing: false,
            waits_since: None,
            resend_at: None,
            theirs: Ack::None,
            received: BytesMut::new(),
            ack_at: None,
            bytes_to_ack: 0,
        }
    }

    /// Drops the outgoing stream, and begins another.
    pub fn restart(&mut self, id: StreamId) {
        let (theirs, received) = (self.theirs, std::mem::take(&mut self.received));
        *self = Self { theirs, received, ..Self::new(id) };
    }

    pub fn acked(&self) -> u64 {
        self.acked
    }

    /// The length of the outgoing stream so far.
    pub fn written(&self) -> u64 {
        self.acked + self.unacked.len() as u64
    }

    pub fn waits_since(&self) -> Option<Instant> {
        self.waits_since
    }

    pub fn deadline(&self) -> Option<Instant> {
        self.resend_at.into_iter().chain(self.ack_at).min()
    }

    /// Sends all that is not acknowledged again.
    pub fn go_back(&mut self) {
        planted!(
            "stream-is-not-resent",
            (self.sent, self.is_probing, self.resend_at) = (self.acked, true, None),
            {}
        );
    }

    pub fn take(&mut self, now: Instant, header: Header, bytes: &[u8]) -> News {
        let Header::V1 { stream, acked, offset, ack, .. } = header;
        let mut news = News::default();
        match ack {
            Ack::Upto(id, upto) if id == self.id => self.take_ack(now, upto),
            Ack::Unknown(id) if id == self.id => news.must_restart = true,
            Ack::None | Ack::Upto(..) | Ack::Unknown(_) => {}
        }
        // A restarted peer cannot continue the old stream. Begin a new one now: messages for its new subscribers
        // would be dropped with the old stream later.
        if let (Ack::Upto(last, _) | Ack::Unknown(last), Ack::None) = (self.theirs, ack) {
            news.must_restart = last.0 != stream.0 && self.acked > 0;
        }
        let mut next = match self.theirs {
            Ack::Upto(id, next) if id == stream => next,
            Ack::Upto(id, _) | Ack::Unknown(id) if id.0 == stream.0 && id.1 > stream.1 => {
                return news;
            }
            Ack::None | Ack::Upto(..) | Ack::Unknown(_) => {
                self.received.clear();
                news.is_new = true;
                0
            }
        };
        if acked > next {
            (self.theirs, self.ack_at) = (Ack::Unknown(stream), Some(now));
            return news;
        }
        let known = next.checked_sub(offset).and_then(|known| usize::try_from(known).ok());
        let fresh = known.and_then(|known| bytes.get(known..)).unwrap_or_default();
        self.received.extend_from_slice(fresh);
        next += fresh.len() as u64;
        self.theirs = Ack::Upto(stream, next);
        if !bytes.is_empty() {
            self.bytes_to_ack += fresh.len();
            let is_urgent = news.is_new || self.bytes_to_ack >= WINDOW_BYTES / 8;
            self.ack_at = if is_urgent { Some(now) } else { self.ack_at.or(Some(now + ACK_AFTER)) };
        }
        news
    }

    fn take_ack(&mut self, now: Instant, upto: u64) {
        if upto <= self.acked || upto > self.written() {
            return;
        }
        self.unacked.advance((upto - self.acked) as usize);
        (self.acked, self.sent, self.is_probing) = (upto, self.sent.max(upto), false);
        self.waits_since = (!self.unacked.is_empty()).then_some(now);
        self.resend_at = (self.sent > upto).then_some(now + RESEND_AFTER);
        if self.unacked.is_empty() && self.unacked.capacity() > PACKET_BYTES_MAX {
            self.unacked = BytesMut::new();
        }
    }

    /// The next packet to send, if there is one.
    pub fn next_packet(&mut self, now: Instant, is_from_sidecar: bool) -> Option<Bytes> {
        if self.resend_at.take_if(|at| *at <= now).is_some() {
            self.go_back();
        }
        let start = (self.sent - self.acked) as usize;
        let window = if self.is_probing { PACKET_BYTES_MAX } else { WINDOW_BYTES };
        let end = self.unacked.len().min(window).clamp(start, start + PACKET_BYTES_MAX);
        if end == start && self.ack_at.is_none_or(|at| at > now) {
            return None;
        }
        let (stream, acked, offset, ack) = (self.id, self.acked, self.sent, self.theirs);
        let header = Header::V1 { is_from_sidecar, stream, acked, offset, ack };
        let mut packet = encode_after(Vec::with_capacity(64 + end - start), &header);
        packet.extend_from_slice(&self.unacked[start..end]);
        (self.ack_at, self.bytes_to_ack) = (None, 0);
        if end > start {
            self.sent += (end - start) as u64;
            self.waits_since.get_or_insert(now);
            self.resend_at.get_or_insert(now + RESEND_AFTER);
        }
        Some(packet.into())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    fn deliver(to: &mut Streams, now: Instant, packet: &[u8]) -> News {
        let (header, bytes) = postcard::take_from_bytes(packet).unwrap();
        to.take(now, header, bytes)
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 32, rng_seed: RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn all_bytes_arrive_once_and_in_order(fates in prop::collection::vec(0..4_u8, 0..200)) {
            let (mut ends, mut fates) = ([Streams::new((1, 0)), Streams::new((2, 0))], fates.into_iter());
            let text: Vec<u8> = (0..300_000_u32).map(|at| (at % 251) as u8).collect();
            ends[0].unacked.extend_from_slice(&text);
            let mut late: Vec<(usize, Bytes)> = Vec::new();
            for now in (0..1_000).map(|turn| Instant(turn * 100_000_000)) {
                let mut arriving = std::mem::take(&mut late);
                for (from, end) in ends.iter_mut().enumerate() {
                    while let Some(packet) = end.next_packet(now, false) {
                        let fate = fates.next().unwrap_or(1);
                        arriving.extend((fate & 1 == 1).then(|| (1 - from, packet.clone())));
                        late.extend((fate & 2 == 2).then_some((1 - from, packet)));
                    }
                }
                for (to, packet) in arriving.into_iter().rev() {
                    prop_assert!(!deliver(&mut ends[to], now, &packet).must_restart);
                }
            }
            prop_assert!(ends[1].received == text && ends[0].deadline().is_none());
        }
    }

    #[test]
    fn a_receiver_that_has_forgotten_a_stream_asks_for_a_new_one() {
        let (mut sender, mut receiver, now) =
            (Streams::new((1, 0)), Streams::new((2, 0)), Instant(0));
        let mut round_trip = |receiver: &mut Streams| {
            sender.unacked.extend_from_slice(b"text");
            deliver(receiver, now, &sender.next_packet(now, false).unwrap());
            deliver(&mut sender, now, &receiver.next_packet(now, false).unwrap()).must_restart
        };
        assert!(!round_trip(&mut receiver));
        let mut restarted = Streams::new((3, 0));
        assert!(round_trip(&mut restarted) && restarted.received.is_empty());
    }

    #[test]
    fn headers_keep_their_bytes() {
        peer_ring_testkit::golden::check::<Header>("tests/golden/headers.txt");
    }
}
