//! Accepting: takes the connections of peers, plain or gRPC, and answers their hellos.

use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::{Stream, StreamExt, stream};
use peer_ring_core::peer::Lane;
use peer_ring_proto::grpc::{Peer, PeerServer};
use peer_ring_proto::hello::{
    Agreement, Hello, HelloRefusal, PeerIdentity, Purpose, Welcome, negotiate,
};
use peer_ring_proto::{Frame, RawFrame, WireVersion};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tonic::service::Routes;
use tonic::transport::Server;
use tonic::transport::server::Connected;
use tonic::{Request, Response, Status, Streaming};

use crate::links::carrier::STREAM_WINDOW_BYTES;
use crate::links::grpc::{CONNECTION_WINDOW_BYTES, HTTP2_FRAME_BYTES_MAX};
use crate::links::outbound::spoken;
use crate::links::read::{LinkEnd, pump};
use crate::links::shared_task::SharedTask;
use crate::links::table::MadeBy;
use crate::links::transport::ErasedTransport;
use crate::links::{Inbound, LinkCarrier, Links, Outbound, plain};
use crate::node::stop::ShutdownPhase;
use crate::security;

/// Streams that one connection may open: one per lane, and one more while a link is replaced.
const STREAMS_MAX: u32 = 4;
/// The same where clients share the port.
const SHARED_STREAMS_MAX: u32 = 1_024;

/// Connections that have yet to finish TLS, or to show their carrier. Further ones wait in the listener's backlog.
const HANDSHAKES_MAX: usize = 1024;

/// Keeps a deadline within the range of the clock.
const HANDSHAKE_TIME_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// The delay after a failed accept. The usual cause is the limit on open files.
const PAUSE: Duration = Duration::from_millis(200);

/// Where the connections of peers come in.
pub enum Listener {
    Tcp(std::net::TcpListener, LinkCarrier),
    Transport(Arc<dyn ErasedTransport>),
}

/// The next connection. A failed accept is logged, and tried again.
async fn next<S, F: Future<Output = io::Result<S>>>(accept: impl Fn() -> F) -> S {
    let mut fails = false;
    loop {
        match accept().await {
            Ok(connection) => return connection,
            Err(error) => {
                if !std::mem::replace(&mut fails, true) {
                    tracing::warn!(%error, "failed to accept a peer: retrying");
                }
                sleep(PAUSE).await;
            }
        }
    }
}

/// Serves a plain link, or returns a connection for the gRPC server. Drops one that fails the TLS handshake that this node
/// may require, or that stays silent while there are no routes for clients.
async fn sort(
    links: Links,
    connection: TcpStream,
    carrier: LinkCarrier,
    has_routes: bool,
) -> Option<security::Stream> {
    let (settings, takes_plain) = (&links.0.settings, carrier == LinkCarrier::Plain);
    let deadline = Instant::now() + settings.connect_timeout.min(HANDSHAKE_TIME_MAX);
    // These fail if the connection has already closed.
    connection.set_nodelay(true).ok()?;
    let from = connection.peer_addr().ok()?.to_string();
    tracing::debug!(from, "accepted a connection");
    let stream = match &links.0.tls {
        Some(tls) => timeout_at(deadline, tls.accept(connection, takes_plain)).await.ok()??,
        None => connection.into(),
    };
    match timeout_at(deadline, async { takes_plain && is_plain(&stream).await }).await {
        Ok(true) => {}
        Ok(false) => return Some(stream),
        Err(_) => return has_routes.then_some(stream),
    }
    let greeting = plain::Connection::greet(stream, settings, links.0.limits.frame_bytes_max);
    let connection = timeout_at(deadline, greeting).await.ok()?.ok()?;
    let acceptor = Acceptor { links, carrier, writer: connection.writer() };
    connection.serve(|inbound| async move { acceptor.admit(&from, inbound).await });
    None
}

/// Whether the other end wants a plain link. It reads nothing.
async fn is_plain(stream: &security::Stream) -> bool {
    if stream.is_tls() {
        return stream.is_for_plain_link();
    }
    let mut first = [0];
    stream.tcp().peek(&mut first).await.is_ok() && plain::PREFACE.starts_with(&first)
}

/// Accepts peers until the node stops, and serves `routes` beside them.
///
/// # Errors
/// When the listener cannot be used.
pub async fn listen(
    links: Links,
    listener: Listener,
    routes: Option<axum::Router>,
) -> io::Result<()> {
    match listener {
        Listener::Tcp(listener, carrier) => {
            let accept = async |it: TcpListener| Some((next(|| it.accept()).await.0, it));
            let (sorting, has_routes) = (links.clone(), routes.is_some());
            let incoming = stream::unfold(TcpListener::from_std(listener)?, accept)
                .map(move |connection| sort(sorting.clone(), connection, carrier, has_routes))
                .buffer_unordered(HANDSHAKES_MAX)
                .filter_map(std::future::ready);
            serve(links, incoming, routes).await
        }
        Listener::Transport(transport) => {
            let accept =
                async |it: Arc<dyn ErasedTransport>| Some((next(|| it.accept()).await, it));
            serve(links, stream::unfold(transport, accept), routes).await
        }
    }
}

async fn serve(
    links: Links,
    incoming: impl Stream<Item: AsyncRead + AsyncWrite + Connected + Unpin + Send + 'static>,
    routes: Option<axum::Router>,
) -> io::Result<()> {
    let stopped = links.0.stopper.reached(ShutdownPhase::Stopped);
    let limits = &links.0.limits;
    let frame_bytes_max = limits.frame_bytes_max;
    let keepalive = links.0.settings.keepalive;
    let service = PeerServer::new(Acceptor::of_grpc(links))
        .max_decoding_message_size(frame_bytes_max)
        .max_encoding_message_size(frame_bytes_max);
    let server = Server::builder()
        .http2_keepalive_interval(Some(keepalive))
        .http2_keepalive_timeout(Some(keepalive))
        .accept_http1(routes.is_some())
        .max_concurrent_streams(if routes.is_some() { SHARED_STREAMS_MAX } else { STREAMS_MAX })
        .max_frame_size(HTTP2_FRAME_BYTES_MAX)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .add_routes(routes.map(Routes::from).unwrap_or_default().add_service(service))
        .serve_with_incoming(incoming.map(io::Result::Ok));
    tokio::select! {
        biased;
        () = stopped => Ok(()),
        outcome = server => outcome.map_err(io::Error::other),
    }
}

struct Acceptor {
    links: Links,
    carrier: LinkCarrier,
    /// The task that writes a plain connection.
    writer: Weak<SharedTask>,
}

#[tonic::async_trait]
impl Peer for Acceptor {
    type LinkStream = Inbound;

    async fn link(
        &self,
        request: Request<Streaming<RawFrame>>,
    ) -> Result<Response<Inbound>, Status> {
        let from = request.remote_addr().map(|address| address.to_string()).unwrap_or_default();
        self.admit(&from, request.into_inner().boxed()).await.map(Response::new)
    }
}

impl Links {
    /// Accepts a stream opened by a peer. Takes the incoming frames and returns the outgoing
    /// frames.
    ///
    /// # Errors
    /// The status describes what was wrong with the first frame.
    pub async fn accept(&self, from: &str, inbound: Inbound) -> Result<Inbound, Status> {
        Acceptor::of_grpc(self.clone()).admit(from, inbound).await
    }
}

impl Acceptor {
    fn of_grpc(links: Links) -> Self {
        Self { links, carrier: LinkCarrier::Grpc, writer: Weak::new() }
    }

    async fn admit(&self, from: &str, mut inbound: Inbound) -> Result<Inbound, Status> {
        let hello = match self.first_word(&mut inbound).await {
            Ok(hello) => hello,
            Err(status) => {
                tracing::warn!(from, reason = status.message(), "a connection sent no hello");
                return Err(status);
            }
        };
        let answer = match hello.purpose {
            Purpose::Link(lane) => self
                .judge(&hello, lane)
                .await
                .map(|accepted| self.welcome(hello.identity, lane, &accepted, inbound)),
            Purpose::Who => self.links.introduce(&hello.identity).map(last_word),
        };
        Ok(answer.unwrap_or_else(|refusal| {
            match &refusal {
                // The caller keeps retrying and logs the reason itself.
                HelloRefusal::OursToDial { .. }
                | HelloRefusal::AnotherNode { .. }
                | HelloRefusal::Itself { .. } => {
                    tracing::debug!(from, %refusal, "a peer is told to wait");
                }
                refusal => tracing::warn!(from, %refusal, "a peer is refused"),
            }
            last_word(Frame::Goodbye((&refusal).into()).encode(WireVersion::V1))
        }))
    }

    async fn judge(&self, hello: &Hello, lane: Lane) -> Result<Agreement, HelloRefusal> {
        // Run the local checks before querying other nodes.
        negotiate(&self.links.identity_for(&hello.identity.name), hello)?;
        self.links.check_contact(&hello.identity).await?;
        self.links.judge(hello, lane)
    }

    async fn first_word(&self, inbound: &mut Inbound) -> Result<Hello, Status> {
        let patience: Duration = self.links.0.settings.connect_timeout;
        let word = timeout(patience, inbound.next()).await;
        let word = word.map_err(|_| Status::deadline_exceeded("no hello in time"))?;
        let raw = word.ok_or_else(|| Status::invalid_argument("no hello"))??;
        match Frame::decode_first(raw, &self.links.0.limits) {
            Ok(Frame::Hello(hello)) => Ok(hello),
            Ok(_) => Err(Status::invalid_argument("the first frame must be a hello")),
            Err(error) => Err(Status::invalid_argument(error.to_string())),
        }
    }

    fn welcome(
        &self,
        peer: PeerIdentity,
        lane: Lane,
        accepted: &Agreement,
        inbound: Inbound,
    ) -> Inbound {
        let links = self.links.clone();
        let shared = &links.0;
        let (identity, protocol) = (links.identity_for(&peer.name), accepted.protocol);
        let welcome = Frame::Welcome(Welcome { identity, protocol });
        let version = spoken(accepted.protocol);
        let (outbound, frames) =
            Outbound::new(welcome, version, &shared.limits, shared.settings.room());
        outbound.speak(protocol);
        let number = links.up(&peer, lane, (MadeBy::Peer, self.carrier), &outbound);
        tokio::spawn(async move {
            let stopped = links.0.stopper.reached(ShutdownPhase::Stopped);
            let end = tokio::select! {
                biased;
                () = stopped => LinkEnd::Stopping,
                end = pump(&links, peer.name.seat(), version, inbound) => end,
            };
            outbound.close();
            links.down(&peer.name, lane, number, &end);
        });
        frames.written_by(self.writer.clone()).map(Ok).boxed()
    }
}

/// A stream that ends after `frame`.
fn last_word(frame: RawFrame) -> Inbound {
    stream::iter([Ok(frame)]).boxed()
}
