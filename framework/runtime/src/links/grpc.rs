//! Dials links over gRPC: each is a stream on a connection of its own.

use std::future::ready;
use std::sync::Arc;

use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use hyper_util::rt::TokioIo;
use peer_ring_proto::grpc::PeerClient;
use tokio::io::{AsyncRead, AsyncWrite};
use tonic::body::Body;
use tonic::codegen::http;
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status};
use tower::ServiceExt;

use crate::links::carrier::STREAM_WINDOW_BYTES;
use crate::links::transport::ErasedTransport;
use crate::links::{DialError, Frames, Inbound, Links, PeerConnection};

pub(super) const CONNECTION_WINDOW_BYTES: u32 = 4 * 1024 * 1024;
/// Each HTTP/2 frame takes a system call to write, and the default is 16 KiB.
pub(super) const HTTP2_FRAME_BYTES_MAX: u32 = 256 * 1024;

/// The way to one peer.
pub(super) struct Grpc {
    endpoint: Endpoint,
    frame_bytes_max: usize,
}

impl Grpc {
    /// Connects nothing yet.
    pub fn to(links: &Links, address: &str) -> Result<Self, DialError> {
        let settings = &links.0.settings;
        let endpoint = Endpoint::from_shared(format!("http://{address}"))
            .map_err(|source| DialError::Address { address: address.to_owned(), source })?
            .connect_timeout(settings.connect_timeout)
            .tcp_nodelay(true)
            .http2_keep_alive_interval(settings.keepalive)
            .keep_alive_timeout(settings.keepalive)
            .keep_alive_while_idle(true)
            .max_frame_size(HTTP2_FRAME_BYTES_MAX)
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES);
        Ok(Self { endpoint, frame_bytes_max: links.0.limits.frame_bytes_max })
    }

    /// Connects over a program's own transport.
    pub async fn over_transport(
        links: &Links,
        transport: &Arc<dyn ErasedTransport>,
        address: &str,
    ) -> Result<Box<dyn PeerConnection>, DialError> {
        // Its addresses need not fit into a URL.
        let grpc = Self::to(links, "peer")?;
        grpc.over(transport.connect(address).await.map_err(DialError::Socket)?).await
    }

    /// Connects over TCP.
    pub async fn connect(&self) -> Result<Box<dyn PeerConnection>, DialError> {
        Ok(self.client(self.endpoint.connect().await.map_err(DialError::Connect)?))
    }

    /// Connects over TCP, and waits for any answer of HTTP/2. The method that it calls does not exist, so no peer acts on it.
    pub async fn probe(&self) -> Option<Box<dyn PeerConnection>> {
        let channel = self.endpoint.connect().await.ok()?;
        let request = http::Request::post("/peer_ring.peer.v1.Peer/Probe")
            .header("content-type", "application/grpc")
            .body(Body::empty());
        channel.clone().oneshot(request.expect("all its parts are valid")).await.ok()?;
        Some(self.client(channel))
    }

    /// Connects over `stream`. A link ends with its connection, so tonic never needs a second one.
    pub async fn over(
        &self,
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    ) -> Result<Box<dyn PeerConnection>, DialError> {
        let mut stream = Some(TokioIo::new(stream));
        let once = move |_| ready(stream.take().ok_or("the connection has ended"));
        let channel = self.endpoint.connect_with_connector(tower::service_fn(once)).await;
        Ok(self.client(channel.map_err(DialError::Connect)?))
    }

    fn client(&self, channel: Channel) -> Box<dyn PeerConnection> {
        let client = PeerClient::new(channel)
            .max_decoding_message_size(self.frame_bytes_max)
            .max_encoding_message_size(self.frame_bytes_max);
        Box::new(client)
    }
}

impl PeerConnection for PeerClient<Channel> {
    fn open(mut self: Box<Self>, frames: Frames) -> BoxFuture<'static, Result<Inbound, Status>> {
        let end = frames.end();
        async move { Ok(end.tied_to(self.link(Request::new(frames)).await?.into_inner().boxed())) }
            .boxed()
    }
}
