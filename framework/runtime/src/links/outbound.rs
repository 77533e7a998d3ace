//! The sending half of a link: messages in, frames out.
//!
//! A message that does not fit in the queue is rejected immediately. The sender of a request learns
//! this from the result of [`Outbound::send`]. A peer that waits for a response receives a small
//! error response instead.

use std::pin::Pin;
use std::sync::{Arc, Mutex, OnceLock, Weak};
use std::task::{Context, Poll, Waker};

use futures::stream::BoxStream;
use futures::{Stream, StreamExt};
use peer_ring_core::failure::Failure;
use peer_ring_core::peer::{Body, Message, Refusal, Response};
use peer_ring_core::ring::LOG_WIRE_MIN;
use peer_ring_proto::{Frame, PackError, Packer, QueueLimits, RawFrame, WireLimits, WireVersion};

use crate::links::shared_task::SharedTask;
use crate::lock::lock;

/// The first protocol whose nodes read by [`for_stored_keys`].
const STORED_KEYS_PROTOCOL_MIN: u32 = 7;

/// Takes messages for one link, from any thread.
#[derive(Clone)]
pub struct Outbound(Arc<Shared>);

/// What a link has to send, as a stream of frames. Dropping it closes the link's sending half.
pub struct Frames(Arc<Shared>);

struct Shared {
    queue: Mutex<Queue>,
    /// The task that takes the frames, if the link is plain.
    writer: OnceLock<Weak<SharedTask>>,
}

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
        let queue = Mutex::new(Queue {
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
        });
        let shared = Arc::new(Shared { queue, writer: OnceLock::new() });
        (Self(Arc::clone(&shared)), Frames(shared))
    }

    /// Switches to the negotiated version. Only the handshake has been queued at this point.
    pub fn speak(&self, protocol: u32) {
        let (mut queue, version) = (lock(&self.0.queue), spoken(protocol));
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
        lock(&self.0.queue).protocol
    }

    /// The wire version in use.
    #[must_use]
    pub fn version(&self) -> WireVersion {
        lock(&self.0.queue).version
    }

    /// Queues a message, and wakes the link's task. Returns `false` if the link is closed, the queue is full, or the
    /// message is too large for the peer.
    #[must_use]
    pub fn send(&self, message: Message) -> bool {
        self.queue(message).inspect(|_| lock(&self.0.queue).wake()).is_some()
    }

    /// As [`Outbound::send`], but the message may stay until a [flush](Outbound::flush). Returns the bytes in the queue.
    #[must_use]
    pub fn queue(&self, message: Message) -> Option<usize> {
        self.queue_with(|queue| queue.push(message))
    }

    /// The same by [`Packer::try_push`], which moves no message. After `None`, [`Outbound::queue`] decides.
    #[inline(always)]
    #[must_use]
    pub(crate) fn try_queue(&self, message: &Message) -> Option<usize> {
        self.queue_with(|queue| queue.packer.try_push(message))
    }

    #[inline(always)]
    fn queue_with(&self, push: impl FnOnce(&mut Queue) -> bool) -> Option<usize> {
        let mut queue = lock(&self.0.queue);
        let is_queued = !queue.is_closed && push(&mut queue);
        queue.sent += u64::from(is_queued);
        is_queued.then(|| queue.packer.pending_bytes())
    }

    /// Sends what is queued. This thread writes it to a plain link's socket, as far as that takes no waiting.
    pub fn flush(&self) {
        let writer = self.0.writer.get().and_then(Weak::upgrade);
        if !writer.is_some_and(|writer| writer.run_here()) {
            lock(&self.0.queue).wake();
        }
    }

    /// Sends what is queued and then nothing more.
    pub fn close(&self) {
        let mut queue = lock(&self.0.queue);
        queue.is_closed = true;
        queue.wake();
    }

    /// Returns the bytes queued, messages sent and messages rejected.
    #[must_use]
    pub fn counts(&self) -> (usize, u64, u64) {
        let queue = lock(&self.0.queue);
        (queue.packer.pending_bytes(), queue.sent, queue.refused)
    }
}

impl Queue {
    /// Adds any message, or the refusal that stands for it. Returns whether it has.
    fn push(&mut self, message: Message) -> bool {
        // An older sidecar would take it for another ring. Its link is about to be closed.
        let is_too_new = matches!(&message.body, Body::Ring(ring)
            if self.protocol < LOG_WIRE_MIN && ring.has_logs() || self.protocol < ring.lineage().level);
        if is_too_new {
            return false;
        }
        let refusal = refusal_of(&message);
        let Err(unsent) = self.packer.push(message) else { return true };
        self.refused += 1;
        match unsent {
            PackError::Full { .. } => {}
            PackError::Wire(error) => {
                tracing::warn!(%error, "a message is too large for the peer and was not sent");
            }
        }
        refusal.is_some_and(|refusal| self.packer.push(refusal).is_ok())
    }

    fn wake(&self) {
        self.waker.iter().for_each(Waker::wake_by_ref);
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
    /// Names the task that takes these frames, so that a flush can run it.
    pub(super) fn written_by(self, writer: Weak<SharedTask>) -> Self {
        self.0.writer.get_or_init(|| writer);
        self
    }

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
        let mut queue = lock(&self.0.queue);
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
        lock(&self.0.queue).is_closed = true;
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
mod tests;
