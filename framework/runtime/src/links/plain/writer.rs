//! Writes the frames of a plain connection: all that wait, in one system call.

use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};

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
    while !gathered.has_ended {
        poll_fn(|context| gathered.poll_fill(context, &flow, frames.as_mut())).await;
        match gathered.last.take() {
            Some(last) => socket.write_all_buf(&mut Buf::chain(&gathered.copied[..], last)).await?,
            None => socket.write_all(&gathered.copied).await?,
        }
        socket.flush().await?;
        gathered.copied.clear();
        if gathered.burst_bytes >= BURST_BYTES_MAX {
            gathered.burst_bytes = 0;
            tokio::task::yield_now().await;
        }
    }
    socket.shutdown().await
}

impl Gathered {
    /// Takes what may be sent now. A frame stays in its queue until then, where later messages can join or overtake it.
    fn poll_fill(
        &mut self,
        context: &mut Context<'_>,
        flow: &Flow,
        mut frames: Pin<&mut impl Stream<Item = Result<RawFrame, Status>>>,
    ) -> Poll<()> {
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
        if self.copied.is_empty() && !self.has_ended {
            self.burst_bytes = 0;
            return Poll::Pending;
        }
        self.burst_bytes += taken_bytes;
        flow.note_sent(taken_bytes);
        Poll::Ready(())
    }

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
