//! Accepts a bounded number of concurrent connections, each served on one of the node's threads.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use peer_ring::security::{FrontTls, NotAccepted, Stream};
use socket2::{SockRef, TcpKeepalive};
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};

use super::closing;
use super::metrics::{Metrics, OpenConnectionGuard};

/// The delay after a failed accept. The usual cause is a lack of file descriptors.
const PAUSE: Duration = Duration::from_millis(100);
/// The idle time after which TCP sends up to three keepalive probes.
pub const KEEPALIVE_AFTER: Duration = Duration::from_secs(60);
const KEEPALIVE_EVERY: Duration = Duration::from_secs(10);
const KEEPALIVE_TIMES: u32 = 3;
/// The maximum number of rejected connections that stay open so that their clients can read the
/// error. Each uses a file descriptor, so the actual number is an eighth of the connection limit,
/// clamped to these bounds. Others are closed immediately.
const REJECTED_MAX: usize = 64;
const REJECTED_MIN: usize = 4;
/// How long a connection with a reserved permit may take for its handshake.
const RESERVED_HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(1);
/// The minimum interval between log messages about failed accepts.
const LOG_EVERY: Duration = Duration::from_secs(10);

/// An accepted connection.
pub struct Accepted {
    stream: std::net::TcpStream,
    /// The client's address.
    pub(crate) address: SocketAddr,
    /// Turns true when the front stops.
    pub(crate) stop: watch::Receiver<bool>,
    /// Counts the connection against the limit and in the metrics.
    permit: ConnectionPermit,
    /// Whether the connection has a reserved permit, because all others are taken.
    pub(crate) is_reserved: bool,
}

/// A permit for one connection to a front, released on drop.
pub(crate) struct ConnectionPermit {
    _permit: OwnedSemaphorePermit,
    _open: OpenConnectionGuard,
}

impl Accepted {
    /// The connection, registered with this thread and past its handshake; `None` if it has ended.
    /// A client that lacks TLS where it is required gets the response `needs_tls`.
    pub(crate) async fn into_stream(
        mut self,
        tls: Option<&FrontTls>,
        needs_tls: &[u8],
    ) -> Option<(Stream, ConnectionPermit)> {
        let tcp = TcpStream::from_std(self.stream).ok()?;
        let Some(tls) = tls else { return Some((tcp.into(), self.permit)) };
        let accepted = tokio::select! {
            accepted = tls.accept(tcp) => accepted,
            _ = self.stop.wait_for(|stops| *stops) => return None,
            () = tokio::time::sleep(RESERVED_HANDSHAKE_TIMEOUT), if self.is_reserved => return None,
        };
        match accepted {
            Ok(stream) => Some((stream, self.permit)),
            Err(NotAccepted::Plain(mut tcp)) => {
                tcp.write_all(needs_tls).await.ok()?;
                closing::close(&mut tcp).await;
                None
            }
            Err(NotAccepted::Failed) => None,
        }
    }
}

/// A listener with its connection limits.
pub(crate) struct Listener {
    pub socket: std::net::TcpListener,
    pub permits: Arc<Semaphore>,
    /// Permits reserved for probes and operators when all others are taken.
    pub reserved: Arc<Semaphore>,
    pub metrics: Arc<Metrics>,
    /// The response to a client above the connection limit.
    pub full: &'static [u8],
    pub stop: watch::Receiver<bool>,
    /// How long a client may leave replies unread.
    pub stall_timeout: Duration,
}

impl Listener {
    /// Accepts connections until the front stops, and passes each to `serve`.
    pub(crate) async fn accept(mut self, serve: impl Fn(Accepted)) -> io::Result<()> {
        let listener = TcpListener::from_std(self.socket.try_clone()?)?;
        let rejected_max = (self.permits.available_permits() / 8).clamp(REJECTED_MIN, REJECTED_MAX);
        let mut rejected = FuturesUnordered::new();
        let mut failures = AcceptFailures::default();
        loop {
            let accepted = tokio::select! {
                biased;
                _ = self.stop.wait_for(|stops| *stops) => return Ok(()),
                Some(()) = rejected.next() => continue,
                accepted = listener.accept() => accepted,
            };
            let (stream, address) = match accepted {
                Ok(accepted) => accepted,
                Err(error) => {
                    if let Some(times) = failures.count(Instant::now()) {
                        tracing::warn!(%error, times, "failed to accept clients");
                    }
                    tokio::time::sleep(PAUSE).await;
                    continue;
                }
            };
            let Some((permit, is_reserved)) = self.permit() else {
                self.reject(&stream);
                if rejected.len() < rejected_max {
                    rejected.push(async move { closing::close(&mut { stream }).await });
                }
                continue;
            };
            let permit = ConnectionPermit { _permit: permit, _open: self.metrics.open() };
            let stop = self.stop.clone();
            // The client may already have disconnected.
            if let Ok(stream) = prepare(stream, self.stall_timeout) {
                serve(Accepted { stream, address, stop, permit, is_reserved });
            }
        }
    }

    /// Acquires a permit, and returns whether it is a reserved one.
    fn permit(&self) -> Option<(OwnedSemaphorePermit, bool)> {
        let take = |permits: &Arc<Semaphore>| Arc::clone(permits).try_acquire_owned().ok();
        let ordinary = take(&self.permits).map(|permit| (permit, false));
        ordinary.or_else(|| take(&self.reserved).map(|permit| (permit, true)))
    }

    fn reject(&self, stream: &TcpStream) {
        self.metrics.refuse();
        // The send buffer is empty, so this fits. If the client has disconnected, the error is
        // harmless.
        let _ = stream.try_write(self.full);
    }
}

/// Failed accepts since the last log message.
#[derive(Default)]
struct AcceptFailures {
    times: u64,
    logged_at: Option<Instant>,
}

impl AcceptFailures {
    /// Counts a failure. Returns the count when a log message is due.
    fn count(&mut self, now: Instant) -> Option<u64> {
        self.times += 1;
        if self.logged_at.is_some_and(|at| now.duration_since(at) < LOG_EVERY) {
            return None;
        }
        self.logged_at = Some(now);
        Some(std::mem::take(&mut self.times))
    }
}

/// The TCP user timeout: how long the kernel keeps data that a client does not accept.
///
/// The kernel applies this timeout even if the client responds to probes. It also applies it to
/// idle connections, in place of the keepalive probe count. So the value is the longer of the stall
/// timeout and the total keepalive time.
fn unsent_for(stall_timeout: Duration) -> Duration {
    stall_timeout.max(KEEPALIVE_AFTER + KEEPALIVE_EVERY * KEEPALIVE_TIMES)
}

/// Enables detection of half-open connections, and deregisters the stream from this thread.
fn prepare(stream: TcpStream, stall_timeout: Duration) -> io::Result<std::net::TcpStream> {
    stream.set_nodelay(true)?;
    let socket = SockRef::from(&stream);
    let keepalive = TcpKeepalive::new()
        .with_time(KEEPALIVE_AFTER)
        .with_interval(KEEPALIVE_EVERY)
        .with_retries(KEEPALIVE_TIMES);
    socket.set_tcp_keepalive(&keepalive)?;
    #[cfg(target_os = "linux")]
    socket.set_tcp_user_timeout(Some(unsent_for(stall_timeout)))?;
    stream.into_std()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_fails_again_and_again_is_said_now_and_then_with_how_often() {
        let (mut failures, start) = (AcceptFailures::default(), Instant::now());
        let logged: Vec<_> =
            (0..=100).filter_map(|at| failures.count(start + at * LOG_EVERY / 50)).collect();
        assert_eq!(logged, [1, 50, 50]);
    }

    #[test]
    fn one_lost_question_ends_no_idle_client_and_a_long_stall_is_allowed_where_it_is_configured() {
        assert_eq!(unsent_for(Duration::from_secs(30)), Duration::from_secs(90));
        assert_eq!(unsent_for(Duration::from_secs(600)), Duration::from_secs(600));
    }
}
