//! The carrier: the transport for a link's streams of frames. Production uses gRPC.

use std::future::ready;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::future::BoxFuture;
use futures::{FutureExt, Stream, StreamExt};
use hyper_util::rt::TokioIo;
use peer_ring_proto::RawFrame;
use peer_ring_proto::grpc::PeerClient;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status};

use crate::links::outbound::FramesGuard;
use crate::links::transport::ErasedTransport;
use crate::links::{DialError, Frames, Links};
use crate::security;

/// The windows are large enough that a stream is limited by the CPU, not by round trips within a
/// site. They are small enough that a small message does not wait long behind earlier chunks.
pub(super) const STREAM_WINDOW_BYTES: u32 = 1024 * 1024;
pub(super) const CONNECTION_WINDOW_BYTES: u32 = 4 * 1024 * 1024;
/// Each HTTP/2 frame takes a system call to write, and the default is 16 KiB.
pub(super) const HTTP2_FRAME_BYTES_MAX: u32 = 256 * 1024;

/// The incoming frames of a link, or the error that ended them.
pub type Inbound = Pin<Box<dyn Stream<Item = Result<RawFrame, Status>> + Send>>;

/// Connects to peers.
pub trait Carrier: Send + Sync + 'static {
    /// Connects to the peer at `address`.
    fn connect<'a>(
        &'a self,
        links: &'a Links,
        address: &'a str,
    ) -> BoxFuture<'a, Result<Box<dyn PeerConnection>, DialError>>;
}

/// A connection to a peer on which nothing has been sent yet.
pub trait PeerConnection: Send {
    /// Opens a stream that sends `frames` to the peer, and returns the peer's frames. Dropping the
    /// result or the pending future ends the stream.
    fn open(self: Box<Self>, frames: Frames) -> BoxFuture<'static, Result<Inbound, Status>>;
}

/// gRPC streams, each on its own connection: of this transport, or else of TCP.
pub struct Grpc(pub Option<Arc<dyn ErasedTransport>>);

impl Carrier for Grpc {
    fn connect<'a>(
        &'a self,
        links: &'a Links,
        address: &'a str,
    ) -> BoxFuture<'a, Result<Box<dyn PeerConnection>, DialError>> {
        self.dial(links, address).boxed()
    }
}

impl Grpc {
    async fn dial(
        &self,
        links: &Links,
        address: &str,
    ) -> Result<Box<dyn PeerConnection>, DialError> {
        let settings = &links.0.settings;
        // The addresses of another transport need not fit into a URL.
        let host = if self.0.is_some() { "peer" } else { address };
        let endpoint = Endpoint::from_shared(format!("http://{host}"))
            .map_err(|source| DialError::Address { address: address.to_owned(), source })?
            .connect_timeout(settings.connect_timeout)
            .tcp_nodelay(true)
            .http2_keep_alive_interval(settings.keepalive)
            .keep_alive_timeout(settings.keepalive)
            .keep_alive_while_idle(true)
            .max_frame_size(HTTP2_FRAME_BYTES_MAX)
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES);
        let channel = if let Some(transport) = &self.0 {
            over(endpoint, transport.connect(address).await.map_err(DialError::Socket)?).await
        } else if let Some(stream) = secured(links, address).await? {
            over(endpoint, stream).await
        } else {
            endpoint.connect().await
        };
        let limits = &links.0.limits;
        let client = PeerClient::new(channel.map_err(DialError::Connect)?)
            .max_decoding_message_size(limits.frame_bytes_max)
            .max_encoding_message_size(limits.frame_bytes_max);
        Ok(Box::new(client))
    }
}

/// A channel over `stream`. A link ends with its connection, so tonic never needs a second one.
async fn over(
    endpoint: Endpoint,
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
) -> Result<Channel, tonic::transport::Error> {
    let mut stream = Some(TokioIo::new(stream));
    let once = move |_| ready(stream.take().ok_or("the connection has ended"));
    endpoint.connect_with_connector(tower::service_fn(once)).await
}

/// A TLS connection to `address`; `None` if the link is to be plain.
async fn secured(links: &Links, address: &str) -> Result<Option<security::Stream>, DialError> {
    let Some(tls) = &links.0.tls else { return Ok(None) };
    let limit = links.0.settings.connect_timeout;
    let attempt = async {
        let tcp = TcpStream::connect(address).await.map_err(DialError::Socket)?;
        tcp.set_nodelay(true).map_err(DialError::Socket)?;
        Ok(tls.connect(tcp).await?)
    };
    timeout(limit, attempt).await.unwrap_or(Err(DialError::TimedOut(limit)))
}

impl PeerConnection for PeerClient<Channel> {
    fn open(mut self: Box<Self>, frames: Frames) -> BoxFuture<'static, Result<Inbound, Status>> {
        let end = frames.end();
        async move {
            let inbound = self.link(Request::new(frames)).await?.into_inner().boxed();
            Ok(OpenedStream { inbound, _end: end }.boxed())
        }
        .boxed()
    }
}

/// The incoming half of a stream that this node opened. Dropping it ends the outgoing half too.
/// Otherwise HTTP/2 would keep the stream open with no reader, and the peer would treat it as a
/// live link.
struct OpenedStream {
    inbound: Inbound,
    _end: FramesGuard,
}

impl Stream for OpenedStream {
    type Item = Result<RawFrame, Status>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.inbound.poll_next_unpin(context)
    }
}
