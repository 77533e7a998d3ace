//! Writes the frames of a plain connection: all that wait, in one system call.

use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use futures::Stream;
use peer_ring_proto::RawFrame;
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tonic::Status;

use super::flow::{Allowance, Flow};
use super::{BURST_BYTES_MAX, CREDIT_BIT, header};

/// Frames are copied together up to this size. The one that exceeds it is written from its own place.
const COPIED_BYTES_MAX: usize = 16 * 1024;

/// The bytes of one write.
#[derive(Default)]
struct Gathered {
    copied: Vec<u8>,
    /// How many of those are written.
    written: usize,
    last: Option<Bytes>,
    /// The bytes that were gathered since the task last waited for frames.
    burst_bytes: usize,
    has_ended: bool,
}

/// Sends `frames` until they end or fail, and then closes this direction.
pub(super) async fn write(
    mut socket: impl AsyncWrite + Unpin,
    flow: Arc<Flow>,
    frames: impl Stream<Item = Result<RawFrame, Status>>,
) -> io::Result<()> {
    let (mut frames, mut gathered) = (pin!(frames), Gathered::default());
    let send = |context: &mut Context<'_>| {
        // Once the frames have said in this poll that they will wake the task, they need not be asked again.
        let mut has_more = true;
        loop {
            ready!(gathered.poll_write(context, &mut socket))?;
            if gathered.has_ended {
                return Poll::Ready(io::Result::Ok(()));
            }
            if !has_more {
                gathered.burst_bytes = 0;
                return Poll::Pending;
            }
            if gathered.burst_bytes >= BURST_BYTES_MAX {
                gathered.burst_bytes = 0;
                ready!(pin!(tokio::task::yield_now()).poll(context));
            }
            has_more = gathered.fill(context, &flow, frames.as_mut());
        }
    };
    poll_fn(send).await?;
    socket.shutdown().await
}

impl Gathered {
    /// Writes and flushes what is gathered.
    #[inline]
    fn poll_write(
        &mut self,
        context: &mut Context<'_>,
        socket: &mut (impl AsyncWrite + Unpin),
    ) -> Poll<io::Result<()>> {
        if self.copied.is_empty() {
            return Poll::Ready(Ok(()));
        }
        loop {
            let mut rest = &self.copied[self.written..];
            let count = match self.last.as_mut().filter(|last| !last.is_empty()) {
                Some(last) => {
                    ready!(pin!(socket.write_buf(&mut (&mut rest).chain(last))).poll(context))?
                }
                None if rest.is_empty() => break,
                None => {
                    let count = ready!(Pin::new(&mut *socket).poll_write(context, rest))?;
                    rest.advance(count);
                    count
                }
            };
            if count == 0 {
                return Poll::Ready(Err(ErrorKind::WriteZero.into()));
            }
            self.written = self.copied.len() - rest.len();
        }
        ready!(Pin::new(socket).poll_flush(context))?;
        self.copied.clear();
        (self.written, self.last) = (0, None);
        Poll::Ready(Ok(()))
    }

    /// Takes what may be sent now. A frame stays in its queue until then, where later messages can join or overtake it.
    ///
    /// Returns whether more may be ready. Otherwise the task is woken: by the next frame, or by the credit that opens the window.
    #[inline]
    fn fill(
        &mut self,
        context: &mut Context<'_>,
        flow: &Flow,
        mut frames: Pin<&mut impl Stream<Item = Result<RawFrame, Status>>>,
    ) -> bool {
        let Allowance { credit_bytes, room_bytes } = flow.allowance(context.waker());
        if let Some(bytes) = credit_bytes {
            // Only a peer that ignores the window is owed more than fits.
            self.copied.extend(header(CREDIT_BIT | u32::try_from(bytes).unwrap_or(u32::MAX)));
        }
        let mut taken_bytes = 0;
        while taken_bytes < room_bytes && self.last.is_none() && !self.has_ended {
            match frames.as_mut().poll_next(context) {
                Poll::Ready(Some(Ok(RawFrame(frame)))) => {
                    taken_bytes += frame.len();
                    self.add(frame);
                }
                Poll::Ready(Some(Err(_)) | None) => self.has_ended = true,
                Poll::Pending => break,
            }
        }
        if !self.copied.is_empty() {
            self.burst_bytes += taken_bytes;
            flow.note_sent(taken_bytes);
        }
        self.last.is_some()
    }

    #[inline]
    fn add(&mut self, frame: Bytes) {
        let length = u32::try_from(frame.len()).ok().filter(|length| *length < CREDIT_BIT);
        self.copied.extend_from_slice(&header(length.expect("a frame is far below 2 GiB")));
        if self.copied.len() + frame.len() <= COPIED_BYTES_MAX {
            self.copied.extend_from_slice(&frame);
        } else {
            self.last = Some(frame);
        }
    }
}
