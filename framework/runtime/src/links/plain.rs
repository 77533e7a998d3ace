//! Plain links: frames directly over TCP or TLS, each after its length.
//!
//! Each end first sends a **preface**: [`PREFACE`], and its keepalive in milliseconds. Then it sends **headers**. A header is
//! a big-endian word of 32 bits and its complement, so that a damaged length is noticed at once.
//!
//! | highest bit | the other bits | what follows |
//! |---|---|---|
//! | 0 | a length | a frame of that length |
//! | 1 | a **credit**: the bytes of frames that were read since the last credit | nothing |
//!
//! Credits bound what is in flight, whatever the kernels and proxies on the way would buffer. So a small message does not
//! wait long behind chunks. An end with nothing to send sends a credit now and then, as a heartbeat, even while it does not
//! read. An end that hears nothing for twice its keepalive drops the connection.
//!
//! The task that takes the frames reads the socket itself, and a second task writes, unless a sender does that in its place. A third has the timers, so that no
//! frame pays for one.

mod flow;
mod reader;
mod writer;

use std::io::{self, ErrorKind};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::future::{BoxFuture, join, ready};
use futures::{FutureExt, Stream, StreamExt, TryFutureExt};
use peer_ring_proto::RawFrame;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadHalf};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use tonic::Status;

use crate::config::LinkSettings;
use crate::links::shared_task::SharedTask;
use crate::links::{Frames, Inbound, LinkCarrier, PeerConnection};
use flow::Flow;
use reader::Reader;

/// No request of HTTP or TLS begins with its first byte. It is longer than the preface of HTTP/2, and ends like a head of
/// HTTP/1, so that a server of either refuses it without waiting for more.
pub(super) const PREFACE: &[u8] = b"\x89peer-ring plain link 1\r\n\r\n";

const HEADER_BYTES: usize = 8;
const CREDIT_BIT: u32 = 1 << 31;

/// The bytes that a task reads or writes before it yields to the thread's other tasks.
const BURST_BYTES_MAX: usize = 1024 * 1024;

/// How often a connection is looked at within the shorter keepalive of its ends.
const TICKS: u32 = 4;
const TICK_MIN: Duration = Duration::from_millis(1);

/// A connection whose ends have exchanged their prefaces.
pub(super) struct Connection<S> {
    stream: S,
    frame_bytes_max: usize,
    timers: Timers,
    writer: Arc<SharedTask>,
}

#[derive(Clone, Copy)]
struct Timers {
    tick: Duration,
    silence_max: Duration,
    /// How long one direction may outlast the other.
    linger: Duration,
}

impl<S: AsyncRead + AsyncWrite + Unpin + Send + 'static> Connection<S> {
    /// Exchanges the prefaces. The caller bounds the wait.
    ///
    /// # Errors
    /// The connection has ended, or the other end has sent a byte that is not the preface's.
    pub async fn greet(
        mut stream: S,
        settings: &LinkSettings,
        frame_bytes_max: usize,
    ) -> io::Result<Self> {
        let keepalive_ms = u32::try_from(settings.keepalive.as_millis()).unwrap_or(u32::MAX);
        stream.write_all(&[PREFACE, &keepalive_ms.to_be_bytes()].concat()).await?;
        stream.flush().await?;
        let (mut expected, mut bytes) = (PREFACE, [0; PREFACE.len()]);
        while !expected.is_empty() {
            let count = stream.read(&mut bytes[..expected.len()]).await?;
            let rest = expected.strip_prefix(&bytes[..count]).filter(|_| count > 0);
            expected = rest.ok_or_else(|| io::Error::new(ErrorKind::InvalidData, "no preface"))?;
        }
        let theirs = Duration::from_millis(stream.read_u32().await?.into());
        let timers = Timers {
            tick: (settings.keepalive.min(theirs) / TICKS).max(TICK_MIN),
            silence_max: settings.keepalive.saturating_mul(2),
            linger: settings.connect_timeout,
        };
        Ok(Self { stream, frame_bytes_max, timers, writer: Arc::default() })
    }

    /// The task that will send the frames.
    pub fn writer(&self) -> Weak<SharedTask> {
        Arc::downgrade(&self.writer)
    }

    /// Gives the incoming frames to `admit`, and sends the frames that it returns.
    pub fn serve<F>(self, admit: impl FnOnce(Inbound) -> F)
    where
        F: Future<Output = Result<Inbound, Status>> + Send + 'static,
    {
        self.run(|inbound| (admit(inbound).try_flatten_stream(), ()));
    }

    /// Starts the connection's tasks. `connect` takes the incoming frames, and returns the outgoing ones first.
    fn run<O, T>(self, connect: impl FnOnce(Inbound) -> (O, T)) -> T
    where
        O: Stream<Item = Result<RawFrame, Status>> + Send + 'static,
    {
        let ((from_peer, to_peer), flow) = (tokio::io::split(self.stream), Arc::<Flow>::default());
        let (reader, unread) = Reader::new(from_peer, Arc::clone(&flow), self.frame_bytes_max);
        let (outgoing, result) = connect(reader.boxed());
        let writer = self
            .writer
            .spawn(writer::write(to_peer, Arc::clone(&flow), outgoing).map(drop).boxed());
        tokio::spawn(supervise(flow, self.timers, unread, writer));
        result
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin + Send + 'static> PeerConnection for Connection<S> {
    fn open(self: Box<Self>, frames: Frames) -> BoxFuture<'static, Result<Inbound, Status>> {
        let frames = frames.written_by(self.writer());
        let inbound = self.run(|inbound| {
            let inbound = frames.end().tied_to(inbound);
            (frames.map(Ok), inbound)
        });
        ready(Ok(inbound)).boxed()
    }

    fn carrier(&self) -> LinkCarrier {
        LinkCarrier::Plain
    }
}

/// Keeps the time for a connection, and ends it. `unread` yields what a dropped reader leaves, unless it has failed.
async fn supervise<S: AsyncRead>(
    flow: Arc<Flow>,
    Timers { tick, silence_max, linger }: Timers,
    mut unread: oneshot::Receiver<ReadHalf<S>>,
    mut writer: JoinHandle<()>,
) {
    // Ticks are counted, so that a pause of this node is not taken for the peer's silence.
    let silence = async {
        while tick.saturating_mul(flow.tick()) < silence_max {
            sleep(tick).await;
        }
    };
    // Closing a socket with unread bytes resets it, and the peer may then lose the last frames.
    let discard = async |mut half| tokio::io::copy(&mut half, &mut tokio::io::sink()).await;
    tokio::select! {
        biased;
        half = &mut unread => if let Ok(half) = half {
            flow.lift_window();
            let _ = timeout(linger, join(discard(half), &mut writer)).await;
        },
        _ = &mut writer => {
            let _ = timeout(linger, async { discard(unread.await.ok()?).await.ok() }).await;
        }
        () = silence => {}
    }
    writer.abort();
    flow.give_up();
}

fn header(word: u32) -> [u8; HEADER_BYTES] {
    (u64::from(word) << 32 | u64::from(!word)).to_be_bytes()
}

/// The inverse of [`header`]; `None` if the bytes are damaged.
fn word_of(header: [u8; HEADER_BYTES]) -> Option<u32> {
    let [a, b, c, d, complement @ ..] = header;
    Some(u32::from_be_bytes([a, b, c, d])).filter(|word| !word == u32::from_be_bytes(complement))
}

#[cfg(test)]
mod tests;
