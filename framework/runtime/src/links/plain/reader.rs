//! Reads the frames of a plain connection.

use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::{Buf, BytesMut};
use futures::Stream;
use peer_ring_proto::{RawFrame, WireError};
use tokio::io::{AsyncRead, AsyncReadExt, ReadHalf};
use tokio::sync::oneshot;
use tonic::Status;

use super::flow::Flow;
use super::{BURST_BYTES_MAX, CREDIT_BIT, HEADER_BYTES, word_of};

/// Small frames share a buffer of this size, which lives as long as any of their messages.
const BUFFER_BYTES: usize = 16 * 1024;
/// A read has at least this much room.
const READ_BYTES_MIN: usize = 2 * 1024;
/// The most room that is made for bytes that the peer has only announced.
const RESERVE_BYTES_MAX: usize = 512 * 1024;

/// The incoming frames. The socket is read only while they are polled.
pub(super) struct Reader<S> {
    /// The socket, and who gets it when the reader is dropped. `None` after a failure.
    socket: Option<(ReadHalf<S>, oneshot::Sender<ReadHalf<S>>)>,
    flow: Arc<Flow>,
    frame_bytes_max: usize,
    buffer: BytesMut,
    /// The bytes that were read since the task last waited.
    burst_bytes: usize,
}

/// What the buffer begins with.
enum Buffered {
    Frame(RawFrame),
    Incomplete { missing_bytes: usize },
}

impl<S: AsyncRead> Reader<S> {
    /// A reader, and the receiver of its socket.
    pub fn new(
        half: ReadHalf<S>,
        flow: Arc<Flow>,
        frame_bytes_max: usize,
    ) -> (Self, oneshot::Receiver<ReadHalf<S>>) {
        let (heir, unread) = oneshot::channel();
        let (socket, buffer) = (Some((half, heir)), BytesMut::new());
        (Self { socket, flow, frame_bytes_max, buffer, burst_bytes: 0 }, unread)
    }

    fn poll_frame(&mut self, context: &mut Context<'_>) -> Poll<Result<Option<RawFrame>, Status>> {
        loop {
            let missing_bytes = match self.take()? {
                Buffered::Frame(frame) => return Poll::Ready(Ok(Some(frame))),
                Buffered::Incomplete { missing_bytes } => missing_bytes,
            };
            let Poll::Ready(count) = self.poll_read(context, missing_bytes)? else {
                let has_heard = std::mem::take(&mut self.burst_bytes) > 0;
                return match self.flow.listen(context.waker(), has_heard) {
                    true => Poll::Pending,
                    false => Poll::Ready(Err(Status::unavailable("the peer does not answer"))),
                };
            };
            self.burst_bytes += count;
            if count == 0 {
                return Poll::Ready(if self.buffer.is_empty() { Ok(None) } else { Err(broken()) });
            }
        }
    }

    /// Takes the credits at the front of the buffer, and the frame after them.
    fn take(&mut self) -> Result<Buffered, Status> {
        while let Some(header) = self.buffer.first_chunk() {
            let word = word_of(*header).ok_or_else(|| Status::data_loss("a damaged header"))?;
            let bytes = (word & !CREDIT_BIT) as usize;
            if word & CREDIT_BIT != 0 {
                self.buffer.advance(HEADER_BYTES);
                self.flow.credit(bytes);
                continue;
            }
            if bytes > self.frame_bytes_max {
                let (what, bytes_max) = ("a frame", self.frame_bytes_max);
                let error = WireError::TooLarge { what, bytes, bytes_max };
                return Err(Status::out_of_range(error.to_string()));
            }
            let missing_bytes = (HEADER_BYTES + bytes).saturating_sub(self.buffer.len());
            if missing_bytes > 0 {
                return Ok(Buffered::Incomplete { missing_bytes });
            }
            self.buffer.advance(HEADER_BYTES);
            self.flow.note_read(bytes);
            return Ok(Buffered::Frame(RawFrame(self.buffer.split_to(bytes).freeze())));
        }
        Ok(Buffered::Incomplete { missing_bytes: 0 })
    }

    fn poll_read(
        &mut self,
        context: &mut Context<'_>,
        missing_bytes: usize,
    ) -> Poll<Result<usize, Status>> {
        let Some((half, _)) = &mut self.socket else { return Poll::Ready(Err(broken())) };
        if self.burst_bytes >= BURST_BYTES_MAX {
            ready!(pin!(tokio::task::yield_now()).poll(context));
        }
        // With room to spare, a short read shows that the socket is empty, which saves a system call.
        let wanted_bytes = missing_bytes.min(RESERVE_BYTES_MAX) + READ_BYTES_MIN;
        if self.buffer.capacity() - self.buffer.len() < wanted_bytes {
            self.buffer.reserve(wanted_bytes.max(BUFFER_BYTES));
        }
        pin!(half.read_buf(&mut self.buffer)).poll(context).map_err(|_| broken())
    }
}

fn broken() -> Status {
    Status::unavailable("the connection broke")
}

impl<S: AsyncRead> Stream for Reader<S> {
    type Item = Result<RawFrame, Status>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let outcome = ready!(self.poll_frame(context));
        if outcome.is_err() {
            self.socket = None;
        }
        Poll::Ready(outcome.transpose())
    }
}

impl<S> Drop for Reader<S> {
    fn drop(&mut self) {
        if let Some((half, heir)) = self.socket.take() {
            // The connection may have ended.
            let _ = heir.send(half);
        }
    }
}
