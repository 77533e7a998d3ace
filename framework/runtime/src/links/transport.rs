//! A transport that a program supplies for the links, instead of TCP.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tonic::transport::server::Connected;

/// Makes the byte streams over which a node talks to its peers.
///
/// A stream must deliver its bytes in order or fail. The node adds the rest: handshakes, framing,
/// checksums, flow control, keepalive, timeouts and reconnects. It keeps two streams open to each peer.
///
/// ```no_run
/// use tokio::net::{UnixListener, UnixStream};
///
/// /// Addresses are the paths of Unix sockets.
/// struct Unix(UnixListener);
///
/// impl peer_ring::Transport for Unix {
///     type Stream = UnixStream;
///
///     async fn connect(&self, address: &str) -> std::io::Result<UnixStream> {
///         UnixStream::connect(address).await
///     }
///
///     async fn accept(&self) -> std::io::Result<UnixStream> {
///         Ok(self.0.accept().await?.0)
///     }
/// }
/// ```
pub trait Transport: Send + Sync + 'static {
    /// One end of a connection. Dropping it closes the connection.
    type Stream: AsyncRead + AsyncWrite + Unpin + Send + 'static;

    /// Connects to the peer that discovery lists under `address`. The future is dropped after
    /// `links.connect_timeout`.
    fn connect(&self, address: &str) -> impl Future<Output = io::Result<Self::Stream>> + Send;

    /// Waits for a peer to connect. After an error the node pauses, and calls it again.
    fn accept(&self) -> impl Future<Output = io::Result<Self::Stream>> + Send;
}

/// A [`Transport`] without its type.
pub trait ErasedTransport: Send + Sync {
    fn connect<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<ErasedStream>>;
    fn accept(&self) -> BoxFuture<'_, io::Result<ErasedStream>>;
}

impl<T: Transport> ErasedTransport for T {
    fn connect<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<ErasedStream>> {
        async { Ok(ErasedStream(Box::pin(Transport::connect(self, address).await?))) }.boxed()
    }

    fn accept(&self) -> BoxFuture<'_, io::Result<ErasedStream>> {
        async { Ok(ErasedStream(Box::pin(Transport::accept(self).await?))) }.boxed()
    }
}

/// A stream of any transport.
pub struct ErasedStream(Pin<Box<dyn Duplex>>);

trait Duplex: AsyncRead + AsyncWrite + Send {}

impl<S: AsyncRead + AsyncWrite + Send> Duplex for S {}

impl AsyncRead for ErasedStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.0.as_mut().poll_read(context, into)
    }
}

impl AsyncWrite for ErasedStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.0.as_mut().poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.0.as_mut().poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.0.as_mut().poll_shutdown(context)
    }
}

impl Connected for ErasedStream {
    type ConnectInfo = ();

    fn connect_info(&self) {}
}
