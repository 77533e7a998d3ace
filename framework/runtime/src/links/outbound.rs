//! The sending half of a link: messages in, frames out.
//!
//! A message that does not fit in the queue is rejected immediately. The sender of a request learns
//! this from the result of [`Outbound::send`]. A peer that waits for a response receives a small
//! error response instead.

use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use futures::stream::BoxStream;
use futures::{Stream, StreamExt};
use peer_ring_core::failure::Failure;
use peer_ring_core::peer::{Body, Message, Refusal, Response};
use peer_ring_core::ring::LOG_WIRE_MIN;
use peer_ring_proto::{Frame, PackError, Packer, QueueLimits, RawFrame, WireLimits, WireVersion};

use crate::lock::lock;

/// The first protocol whose nodes read by [`for_stored_keys`].
const STORED_KEYS_PROTOCOL_MIN: u32 = 7;

/// Takes messages for one link, from any thread.
#[derive(Clone)]
pub struct Outbound(Arc<Mutex<Queue>>);

/// What a link has to send, as a stream of frames. Dropping it closes the link's sending half.
pub struct Frames(Arc<Mutex<Queue>>);

struct Queue {
    /// Frames of the handshake go first.
    first: Vec<RawFrame>,
    packer: Packer,
    limits: WireLimits,
    room: QueueLimits,
    version: WireVersion,
    /// The protocol that both sides have agreed on, which may be a feature level.
    protocol: u32,
    waker: Option<Waker>,
    is_closed: bool,
    sent: u64,
    refused: u64,
}

impl Outbound {
    /// Creates a link's sending half and its stream of frames, in wire version `version`. The
    /// stream starts with `first`.
    #[must_use]
    pub fn new(
        first: Frame,
        version: WireVersion,
        limits: &WireLimits,
        room: QueueLimits,
    ) -> (Self, Frames) {
        let queue = Arc::new(Mutex::new(Queue {
            first: vec![first.encode(version)],
            packer: Packer::new(limits, version, room),
            limits: *limits,
            room,
            version,
            protocol: version.number(),
            waker: None,
            is_closed: false,
            sent: 0,
            refused: 0,
        }));
        (Self(Arc::clone(&queue)), Frames(queue))
    }

    /// Switches to the negotiated version. Only the handshake has been queued at this point.
    pub fn speak(&self, protocol: u32) {
        let (mut queue, version) = (lock(&self.0), spoken(protocol));
        queue.packer.speak(version);
        if protocol >= STORED_KEYS_PROTOCOL_MIN {
            queue.packer =
                Packer::new(&for_stored_keys(&queue.limits), version, queue.room).under(protocol);
        }
        (queue.version, queue.protocol) = (version, protocol);
    }

    /// The protocol in use.
    #[must_use]
    pub fn protocol(&self) -> u32 {
        lock(&self.0).protocol
    }

    /// The wire version in use.
    #[must_use]
    pub fn version(&self) -> WireVersion {
        lock(&self.0).version
    }

    /// Queues a message. Returns `false` if the link is closed, the queue is full, or the message
    /// is too large for the peer.
    #[must_use]
    pub fn send(&self, message: Message) -> bool {
        let mut queue = lock(&self.0);
        // An older sidecar would take it for another ring. Its link is about to be closed.
        let is_too_new = matches!(&message.body, Body::Ring(ring)
            if queue.protocol < LOG_WIRE_MIN && ring.has_logs() || queue.protocol < ring.lineage().level);
        if queue.is_closed || is_too_new {
            return false;
        }
        let refusal = refusal_of(&message);
        if let Err(unsent) = queue.packer.push(message) {
            queue.refused += 1;
            match unsent {
                PackError::Full { .. } => {}
                PackError::Wire(error) => {
                    tracing::warn!(%error, "a message is too large for the peer and was not sent");
                }
            }
            if refusal.is_none_or(|refusal| queue.packer.push(refusal).is_err()) {
                return false;
            }
        }
        queue.sent += 1;
        let waker = queue.waker.take();
        drop(queue);
        if let Some(waker) = waker {
            waker.wake();
        }
        true
    }

    /// Sends what is queued and then nothing more.
    pub fn close(&self) {
        let mut queue = lock(&self.0);
        queue.is_closed = true;
        if let Some(waker) = queue.waker.take() {
            waker.wake();
        }
    }

    /// Returns the bytes queued, messages sent and messages rejected.
    #[must_use]
    pub fn counts(&self) -> (usize, u64, u64) {
        let queue = lock(&self.0);
        (queue.packer.pending_bytes(), queue.sent, queue.refused)
    }
}

/// The error response that replaces `message`, a possibly large response, if it cannot be sent.
fn refusal_of(message: &Message) -> Option<Message> {
    let Body::Response { id, response } = &message.body else {
        return None;
    };
    let response = match response {
        Response::Executed { .. }
        | Response::Queried(_)
        | Response::Fetched { .. }
        | Response::Copied { .. }
        | Response::Summarized(_) => Response::Refused(Refusal::Overloaded),
        Response::Forwarded(Ok(_)) => {
            // It is not known here whether the command was a write.
            let (acked, wanted, may_have_happened) = (0, 0, true);
            Response::Forwarded(Err(Failure::TimedOut { acked, wanted, may_have_happened }))
        }
        Response::Superseded { by, reply: Some(_), .. } => Response::superseded(*by),
        // A proposer asks again for a vote.
        Response::Voted(_)
        | Response::Superseded { reply: None, .. }
        | Response::Applied
        | Response::Compared { .. }
        | Response::Lacking { .. }
        | Response::Forwarded(Err(_))
        | Response::Alive { .. }
        | Response::Refused(_) => return None,
    };
    Some(Message { epoch: message.epoch, body: Body::Response { id: *id, response } })
}

impl Frames {
    /// Returns a guard whose drop ends the stream after the queued frames.
    #[must_use]
    pub fn end(&self) -> FramesGuard {
        FramesGuard(Outbound(Arc::clone(&self.0)))
    }
}

/// Ends a link's frames when it is dropped.
pub struct FramesGuard(Outbound);

impl FramesGuard {
    /// Makes the frames end when `inbound` is dropped. Otherwise the stream would stay open with no reader, and the peer
    /// would treat it as a live link.
    pub(super) fn tied_to<T: 'static>(
        self,
        mut inbound: BoxStream<'static, T>,
    ) -> BoxStream<'static, T> {
        let poll = move |context: &mut Context<'_>| {
            let _end = &self;
            inbound.poll_next_unpin(context)
        };
        futures::stream::poll_fn(poll).boxed()
    }
}

impl Drop for FramesGuard {
    fn drop(&mut self) {
        self.0.close();
    }
}

impl Stream for Frames {
    type Item = RawFrame;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<RawFrame>> {
        let mut queue = lock(&self.0);
        if let Some(frame) = queue.first.pop() {
            return Poll::Ready(Some(frame));
        }
        if let Some(frame) = queue.packer.pop() {
            return Poll::Ready(Some(frame));
        }
        if queue.is_closed {
            return Poll::Ready(None);
        }
        if !queue.waker.as_ref().is_some_and(|waker| waker.will_wake(context.waker())) {
            queue.waker = Some(context.waker().clone());
        }
        Poll::Pending
    }
}

impl Drop for Frames {
    fn drop(&mut self) {
        lock(&self.0).is_closed = true;
    }
}

/// The wire version for a negotiated protocol number.
pub(super) fn spoken(protocol: u32) -> WireVersion {
    WireVersion::under(protocol).expect("one of those that this node says it speaks")
}

/// `limits` without the default limit on keys. No command writes a longer key, but earlier releases have stored such
/// keys, and their partitions must be able to move.
pub(super) fn for_stored_keys(limits: &WireLimits) -> WireLimits {
    match limits.key_bytes_max == WireLimits::default().key_bytes_max {
        true => WireLimits { key_bytes_max: limits.message_bytes_max, ..*limits },
        false => *limits,
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use futures::FutureExt;
    use peer_ring_core::id::{Epoch, RequestId};
    use peer_ring_core::peer::{Body, Response};
    use peer_ring_proto::hello::{Goodbye, RefusalCode};

    use super::*;

    const NEWEST: WireVersion = WireVersion::NEWEST;

    fn link(small_bytes_max: usize) -> (Outbound, Frames) {
        let room = QueueLimits { small_bytes_max, large_bytes_max: 1_000_000 };
        let first = Goodbye { code: RefusalCode::Other, text: String::new() };
        let (outbound, mut frames) =
            Outbound::new(Frame::Goodbye(first), NEWEST, &WireLimits::default(), room);
        assert!(frames.next().now_or_never().is_some(), "the handshake goes first");
        (outbound, frames)
    }

    fn message(bytes: usize) -> Message {
        let (reply, seen) = (Bytes::from(vec![0; bytes]), Bytes::new());
        let response = Response::Executed { reply, seen, vote: Default::default() };
        Message { epoch: Epoch(1), body: Body::Response { id: RequestId(1), response } }
    }

    fn next(frames: &mut Frames) -> Option<Option<Frame>> {
        let raw = frames.next().now_or_never()?;
        Some(raw.map(|raw| Frame::decode(raw, NEWEST, &WireLimits::default()).unwrap()))
    }

    #[test]
    fn what_was_queued_meanwhile_goes_out_as_one_frame() {
        let (outbound, mut frames) = link(1_000);
        for _ in 0..3 {
            assert!(outbound.send(message(1)));
        }
        assert_eq!(next(&mut frames), Some(Some(Frame::Batch(vec![message(1); 3]))));
        assert_eq!(next(&mut frames), None);
    }

    #[test]
    fn a_key_above_the_limit_goes_only_to_a_peer_that_reads_it() {
        for (protocol, is_sent) in [(6, false), (7, true)] {
            let (outbound, _frames) = link(1_000);
            outbound.speak(protocol);
            let response = Response::Lacking { keys: vec![Bytes::from(vec![0; 70_000])] };
            let body = Body::Response { id: RequestId(1), response };
            let _ = outbound.send(Message { epoch: Epoch(1), body });
            let (_, _, refused) = outbound.counts();
            assert_eq!(refused == 0, is_sent, "protocol {protocol}");
        }
    }

    #[test]
    fn a_limit_on_keys_that_was_chosen_stays() {
        let limits = WireLimits { key_bytes_max: 100, ..WireLimits::default() };
        assert_eq!(for_stored_keys(&limits).key_bytes_max, 100);
    }

    #[test]
    fn a_link_with_too_much_to_send_refuses_more() {
        let (outbound, mut frames) = link(100);
        assert!(outbound.send(message(200)));
        assert!(!outbound.send(message(1)));
        let (_, sent, refused) = outbound.counts();
        assert_eq!((sent, refused), (1, 1));
        assert!(next(&mut frames).is_some());
        assert!(outbound.send(message(1)));
    }

    #[test]
    fn who_waits_for_an_answer_that_finds_no_room_is_told_at_once() {
        let (outbound, mut frames) = link(1_000);
        assert!(outbound.send(message(600_000)) && outbound.send(message(600_000)));
        assert!(outbound.send(message(600_000)), "a refusal is sent instead");
        let Some(Some(Frame::Batch(messages))) = next(&mut frames) else { panic!() };
        let refused = Response::Refused(Refusal::Overloaded);
        let last = Body::Response { id: RequestId(1), response: refused };
        assert_eq!(messages.last().map(|message| &message.body), Some(&last));
        assert_eq!(outbound.counts().2, 1);
    }

    #[test]
    fn who_handed_a_command_on_whose_answer_finds_no_room_is_told_that_it_may_have_happened() {
        let (outbound, mut frames) = link(1_000);
        let response = Response::Forwarded(Ok(vec![0; 600_000].into()));
        let answer =
            Message { epoch: Epoch(1), body: Body::Response { id: RequestId(1), response } };
        assert!((0..3).all(|_| outbound.send(answer.clone())));
        let Some(Some(Frame::Batch(mut messages))) = next(&mut frames) else { panic!() };
        let Some(Message { body: Body::Response { response, .. }, .. }) = messages.pop() else {
            panic!()
        };
        let may_have_happened = |failure: &Failure| failure.may_have_happened();
        assert!(matches!(&response, Response::Forwarded(Err(it)) if may_have_happened(it)));
    }

    #[test]
    fn a_closed_link_sends_what_it_has_and_takes_no_more() {
        let (outbound, mut frames) = link(100);
        assert!(outbound.send(message(1)));
        outbound.close();
        assert!(!outbound.send(message(1)));
        assert!(matches!(next(&mut frames), Some(Some(Frame::Batch(_)))));
        assert_eq!(next(&mut frames), Some(None));
    }

    #[test]
    fn what_is_queued_still_goes_out_when_the_end_is_dropped() {
        let (outbound, mut frames) = link(100);
        let end = frames.end();
        assert!(outbound.send(message(1)));
        drop(end);
        assert!(matches!(next(&mut frames), Some(Some(Frame::Batch(_)))));
        assert_eq!(next(&mut frames), Some(None));
    }

    #[test]
    fn a_link_whose_frames_nobody_takes_any_more_is_closed() {
        let (outbound, frames) = link(100);
        drop(frames);
        assert!(!outbound.send(message(1)));
    }
}
