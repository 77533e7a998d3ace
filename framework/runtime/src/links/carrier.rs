//! The carrier: what a link's frames travel in, and how the dialling node chooses it.
//!
//! A link is plain (`plain.rs`) if both ends and all between them allow it. Otherwise it is a gRPC stream (`grpc.rs`).
//! With TLS, the handshake decides (ALPN). Without, the dialling node sends the plain preface, and connects again for gRPC
//! if it gets anything else back. Nothing is remembered, so a peer may be upgraded or rolled back between two dials.

use std::future::pending;
use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{FutureExt, Stream};
use peer_ring_proto::RawFrame;
use serde::{Deserialize, Serialize};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tonic::Status;

use crate::links::grpc::Grpc;
use crate::links::transport::ErasedTransport;
use crate::links::{DialError, Frames, Links, plain};
use crate::security;

/// The window is large enough that a link is limited by the CPU, not by round trips within a
/// site. It is small enough that a small message does not wait long behind earlier chunks.
pub(super) const STREAM_WINDOW_BYTES: u32 = 1024 * 1024;

/// An unanswered preface is doubted after this part of the connect timeout, or after [`DOUBT_AFTER_MAX`].
const DOUBT_AFTER_PARTS: u32 = 8;
const DOUBT_AFTER_MAX: Duration = Duration::from_millis(500);

/// What the links of a node travel in; see [`Builder::link_carrier`](crate::Builder::link_carrier).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum LinkCarrier {
    /// Frames directly over TCP or TLS. A link uses gRPC instead if the peer, or a proxy before it, takes nothing else.
    #[default]
    Plain,
    /// Only gRPC, whichever end dials. It takes more CPU time.
    Grpc,
}

/// The incoming frames of a link, or the error that ended them.
pub type Inbound = Pin<Box<dyn Stream<Item = Result<RawFrame, Status>> + Send>>;

/// Connects to peers.
pub trait Carrier: Send + Sync + 'static {
    /// Connects to the peer at `address`. The caller bounds the wait.
    fn connect<'a>(
        &'a self,
        links: &'a Links,
        address: &'a str,
    ) -> BoxFuture<'a, Result<Box<dyn PeerConnection>, DialError>>;
}

/// A connection to a peer on which no frame has been sent yet.
pub trait PeerConnection: Send {
    /// Opens a stream that sends `frames` to the peer, and returns the peer's frames. Dropping the
    /// result or the pending future ends the stream.
    fn open(self: Box<Self>, frames: Frames) -> BoxFuture<'static, Result<Inbound, Status>>;

    /// What its frames travel in, for the log.
    fn carrier(&self) -> LinkCarrier {
        LinkCarrier::Grpc
    }
}

/// The carrier of a real node.
pub enum Network {
    /// TCP, with TLS if the node has it.
    Tcp(LinkCarrier),
    /// gRPC over a program's own transport.
    Transport(Arc<dyn ErasedTransport>),
}

impl Carrier for Network {
    fn connect<'a>(
        &'a self,
        links: &'a Links,
        address: &'a str,
    ) -> BoxFuture<'a, Result<Box<dyn PeerConnection>, DialError>> {
        match self {
            Self::Tcp(carrier) => over_tcp(links, address, *carrier).boxed(),
            Self::Transport(transport) => Grpc::over_transport(links, transport, address).boxed(),
        }
    }
}

async fn over_tcp(
    links: &Links,
    address: &str,
    carrier: LinkCarrier,
) -> Result<Box<dyn PeerConnection>, DialError> {
    let grpc = Grpc::to(links, address)?;
    if let Some(tls) = &links.0.tls {
        let tcp = socket(address).await.map_err(DialError::Socket)?;
        match tls.connect(tcp, carrier == LinkCarrier::Plain).await? {
            Some(stream) if stream.is_for_plain_link() => {
                return greet(links, stream).await.map_err(DialError::Socket);
            }
            Some(stream) => return grpc.over(stream).await,
            None => {}
        }
    }
    match carrier {
        LinkCarrier::Plain => plain_or_grpc(links, address, &grpc).await,
        LinkCarrier::Grpc => grpc.connect().await,
    }
}

/// Connects without TLS.
async fn plain_or_grpc(
    links: &Links,
    address: &str,
    grpc: &Grpc,
) -> Result<Box<dyn PeerConnection>, DialError> {
    let plain = async || greet(links, socket(address).await?.into()).await;
    let doubt_after = (links.0.settings.connect_timeout / DOUBT_AFTER_PARTS).min(DOUBT_AFTER_MAX);
    // A proxy may swallow the preface. But a peer that is starting or cut off is silent too, and must not be left with
    // gRPC. So silence counts only once HTTP/2 has been answered.
    let despite_silence = async {
        sleep(doubt_after).await;
        let Some(answered) = grpc.probe().await else { return pending().await };
        timeout(doubt_after, plain()).await.ok().and_then(Result::ok).unwrap_or(answered)
    };
    tokio::select! {
        biased;
        outcome = plain() => match outcome {
            Ok(connection) => Ok(connection),
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => {
                Err(DialError::Socket(error))
            }
            Err(error) => {
                tracing::debug!(address, %error, "no plain link: trying gRPC");
                grpc.connect().await
            }
        },
        connection = despite_silence => Ok(connection),
    }
}

async fn socket(address: &str) -> io::Result<TcpStream> {
    let tcp = TcpStream::connect(address).await?;
    tcp.set_nodelay(true)?;
    Ok(tcp)
}

async fn greet(links: &Links, stream: security::Stream) -> io::Result<Box<dyn PeerConnection>> {
    let (settings, frame_bytes_max) = (&links.0.settings, links.0.limits.frame_bytes_max);
    Ok(Box::new(plain::Connection::greet(stream, settings, frame_bytes_max).await?))
}
