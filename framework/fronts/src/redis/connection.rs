//! One client's connection: performs the I/O for its [`Session`].

mod blocked;

use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::{Duration, Instant};

use bytes::{Buf, BytesMut};
use futures::FutureExt as _;
use peer_ring::security::Stream;
use peer_ring::{Handle, NotYet};
use tokio::io::{AsyncReadExt, Interest};

use super::Front;
use super::attempts::Attempts;
use super::info::{InfoData, info};
use super::port::SessionPort;
use super::reply_format::StoreResult;
use super::request::{self, Request, RequestParser};
use super::session::{NextAction, Session};
use super::tag::{PARTS_MAX, Tag};
use crate::app::Kv;
use crate::client::KvClient;
use crate::fronts::budget::Share;
use crate::fronts::closing;
use crate::fronts::listener::Arrival;
use crate::waiters::Waiters;

/// The initial and maximum read sizes. The size doubles whenever a read fills the buffer.
const READ_BYTES_MIN: usize = 4 * 1024;
const READ_BYTES_MAX: usize = 256 * 1024;
/// An empty output buffer with a larger capacity is freed.
const OUTPUT_BYTES_KEPT: usize = 64 * 1024;
/// The maximum size of an inline command, the same as in Redis.
const INLINE_BYTES_MAX: u32 = 64 * 1024;
/// The maximum of unfinished requests, and of unread replies, of a client that has not logged in.
const STRANGER_BYTES_MAX: usize = 16 * 1024;
/// The response to a client that lacks TLS where it is required.
const NEEDS_TLS: &[u8] = b"-ERR this port requires TLS\r\n";

/// Serves a client until either side closes the connection.
pub(super) async fn run(front: Arc<Front>, handle: Handle<Kv>, arrival: Arrival) {
    let (address, mut stop) = (arrival.address, arrival.stop.clone());
    let Some((stream, _place)) = arrival.into_stream(front.tls.as_ref(), NEEDS_TLS).await else {
        return;
    };
    let client = front.clients.enter(address, stream.tcp().local_addr().unwrap_or(front.address));
    let session = Session::new(Arc::clone(&front), Arc::clone(&client), SessionPort::new(handle));
    let ended = client.ended();
    let stopping = async move {
        tokio::select! {
            // An error means that the front was dropped, which also counts as a stop.
            _ = stop.wait_for(|stops| *stops) => {}
            Ok(()) = ended => {}
        }
    };
    match RespConnection::new(Arc::clone(&front), stream, session).serve(stopping).await {
        Ok(()) | Err(CloseReason::Gone) => {}
        Err(CloseReason::Dropped(reason)) => {
            front.metrics.dropped();
            tracing::debug!(%address, reason, "a client was disconnected");
        }
    }
    front.clients.leave(&client);
}

/// Why a connection ends without a final reply.
enum CloseReason {
    /// The client has closed it, or it broke.
    Gone,
    /// The server dropped the client for this reason.
    Dropped(&'static str),
}

impl From<io::Error> for CloseReason {
    fn from(_: io::Error) -> Self {
        Self::Gone
    }
}

/// The state of a connection.
///
/// A connection is *open* until the client has sent its last byte. It is then *heard*: the requests
/// already received are still answered. A *closing* connection starts no more requests, and replies
/// only to those in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ConnectionPhase {
    Open,
    Heard,
    Closing,
}

struct RespConnection {
    front: Arc<Front>,
    stream: Stream,
    session: Session<SessionPort>,
    parser: RequestParser,
    phase: ConnectionPhase,
    input: BytesMut,
    /// The size of the next read.
    read_bytes: usize,
    /// A request that cannot start until some earlier requests have completed.
    waiting: Option<Request>,
    /// A request that takes attempts. No other starts before it has ended.
    blocked: Option<Box<Attempts>>,
    heard_at: Instant,
    /// When the client stopped accepting pending output.
    stalled_since: Option<Instant>,
    /// The deadline for closing the connection, even if replies are pending.
    ends_at: Option<Instant>,
    share: Share,
    bytes_in: usize,
    bytes_out: usize,
}

/// After a request that took this long, the replies so far are sent before the next one starts.
const SLOW_REQUEST: Duration = Duration::from_millis(5);

/// An event that a connection waits for.
enum ConnectionEvent {
    Answer(u64, StoreResult),
    Read(usize),
    Writable,
    Pushes,
    Watch,
    Stop,
}

/// Whether the buffered requests have been started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum InputState {
    /// All have started, or the rest must wait for a response.
    Used,
    /// There was no room to start all of them.
    Left,
}

impl RespConnection {
    fn new(front: Arc<Front>, stream: Stream, session: Session<SessionPort>) -> Self {
        Self {
            parser: RequestParser::new(protocol_limits(&front)),
            share: front.budget.share(),
            front,
            stream,
            session,
            phase: ConnectionPhase::Open,
            input: BytesMut::new(),
            read_bytes: READ_BYTES_MIN,
            waiting: None,
            blocked: None,
            heard_at: Instant::now(),
            stalled_since: None,
            ends_at: None,
            bytes_in: 0,
            bytes_out: 0,
        }
    }

    /// Runs turns until the last reply has been sent.
    async fn serve(mut self, stopping: impl Future<Output = ()>) -> Result<(), CloseReason> {
        let mut stopping = pin!(stopping);
        let mut watch = pin!(tokio::time::sleep(self.watch_pause()));
        let mut is_stopping = false;
        while !self.is_over() {
            let (has_output, wants_input) = (self.has_output(), self.wants_input());
            let (is_watched, is_open) = (self.is_watched(), self.phase == ConnectionPhase::Open);
            let input = wants_input.then_some(&mut self.input);
            let (node, pushes, has_room) = self.session.sources();
            let event = tokio::select! {
                biased;
                (tag, answer) = node.client.next() => ConnectionEvent::Answer(tag, answer),
                event = socket_event(&mut self.stream, input, has_output) => event?,
                () = &mut watch, if is_watched => ConnectionEvent::Watch,
                () = &mut stopping, if !is_stopping => ConnectionEvent::Stop,
                () = poll_fn(|context| pushes.poll_ready(context, has_room)), if is_open => ConnectionEvent::Pushes,
            };
            self.session.begin_turn();
            match event {
                ConnectionEvent::Answer(tag, answer) => self.session.answer(Tag(tag), answer),
                ConnectionEvent::Read(1..) if self.has_given_up() => return Err(CloseReason::Gone),
                ConnectionEvent::Read(bytes) => self.read(bytes),
                ConnectionEvent::Writable | ConnectionEvent::Pushes => {}
                ConnectionEvent::Watch => {
                    self.check_patience()?;
                    watch.as_mut().reset((Instant::now() + self.watch_pause()).into());
                }
                ConnectionEvent::Stop => {
                    is_stopping = true;
                    watch.as_mut().reset(self.stop().into());
                }
            }
            self.turn().await?;
            while let Some(attempts) = self.blocked.take() {
                if Box::pin(self.block(*attempts, stopping.as_mut())).await? {
                    is_stopping = true;
                    watch.as_mut().reset(self.stop().into());
                }
                self.turn().await?;
            }
        }
        self.close().await;
        Ok(())
    }

    /// Starts no more requests. Returns when the connection closes, even if replies are pending.
    fn stop(&mut self) -> Instant {
        self.phase = ConnectionPhase::Closing;
        *self.ends_at.insert(self.session.now() + self.front.grace)
    }

    /// Handles responses, starts buffered requests, and sends ready replies.
    async fn turn(&mut self) -> Result<(), CloseReason> {
        while let Some((tag, answer)) = self.session.node().client.try_next() {
            self.session.answer(Tag(tag), answer);
        }
        let is_open = self.phase == ConnectionPhase::Open;
        if self.session.write_pushes(is_open).map_err(CloseReason::Dropped)? {
            tokio::task::consume_budget().await;
        }
        loop {
            let input = self.start_requests().await?;
            self.session.send_run();
            self.session.node().client.flush();
            if self.session.is_overfull() {
                return Err(CloseReason::Dropped("it has too many pending replies"));
            }
            self.send()?;
            if !self.session.is_logged_in() && self.session.reply_bytes() > STRANGER_BYTES_MAX {
                return Err(CloseReason::Dropped("it neither logs in nor reads its replies"));
            }
            self.check_memory();
            // Sending may have made room for requests that are still buffered.
            if input == InputState::Used || !self.session.has_room() {
                break;
            }
        }
        self.session.end_turn();
        self.front.metrics.bytes(self.bytes_in, self.bytes_out);
        (self.bytes_in, self.bytes_out) = (0, 0);
        Ok(())
    }

    /// Starts buffered requests while there is room.
    async fn start_requests(&mut self) -> Result<InputState, CloseReason> {
        while self.phase != ConnectionPhase::Closing && self.session.has_room() {
            let request = match self.waiting.take() {
                Some(request) => request,
                None => match self.parser.next(&mut self.input) {
                    Ok(Some(request)) => request,
                    Ok(None) => return Ok(InputState::Used),
                    Err(error) => {
                        self.session.say_protocol_error(error);
                        self.phase = ConnectionPhase::Closing;
                        return Ok(InputState::Used);
                    }
                },
            };
            match self.session.start(request) {
                NextAction::Go => {}
                NextAction::Wait(request) => {
                    self.waiting = Some(request);
                    return Ok(InputState::Used);
                }
                NextAction::Info(request) => self.say_info(&request).await,
                NextAction::Serve(name, request) => {
                    let client = KvClient::new(self.session.node().handle.clone());
                    let since = Instant::now();
                    Box::pin(self.session.serve(client, name, *request)).await;
                    if since.elapsed() >= SLOW_REQUEST {
                        return Ok(InputState::Left);
                    }
                }
                NextAction::Module(at, first) => {
                    self.serve_in_module(at, first).await;
                    // Other connections get their turn, even if the module has waited for nothing.
                    tokio::task::consume_budget().await;
                    return Ok(InputState::Left);
                }
                NextAction::Block(attempts) => {
                    self.blocked = Some(attempts);
                    return Ok(InputState::Used);
                }
                NextAction::Track(tracking) => self.session.track(*tracking).await,
                NextAction::Close => self.phase = ConnectionPhase::Closing,
                NextAction::HangUp => return Err(CloseReason::Dropped("it speaks HTTP")),
            }
        }
        Ok(if self.phase == ConnectionPhase::Closing { InputState::Used } else { InputState::Left })
    }

    /// Serves `first` together with the buffered requests of the same command that follow it.
    async fn serve_in_module(&mut self, at: usize, first: Request) {
        let (mut requests, mut broken) = (vec![first], None);
        while requests.len() < self.front.limits.pipeline_max as usize {
            match self.parser.next(&mut self.input) {
                Ok(Some(next)) if next.name().eq_ignore_ascii_case(requests[0].name()) => {
                    requests.push(next)
                }
                next => {
                    (broken, self.waiting) =
                        next.map_or_else(|error| (Some(error), None), |next| (None, next));
                    break;
                }
            }
        }
        self.session.serve_in_module(at, &requests).await;
        if let Some(error) = broken {
            self.session.say_protocol_error(error);
            self.phase = ConnectionPhase::Closing;
        }
    }

    /// Closes the connection if the shared memory budget is exceeded, or a stranger would use it.
    fn check_memory(&mut self) {
        if !self.session.is_logged_in() && self.input.len() > STRANGER_BYTES_MAX {
            self.input = BytesMut::new();
            self.session.say_not_logged_in();
            self.phase = ConnectionPhase::Closing;
        }
        if self.share.resize(self.held_bytes()).is_err() && self.phase != ConnectionPhase::Closing {
            self.input = BytesMut::new();
            self.session.say_overloaded();
            self.phase = ConnectionPhase::Closing;
        }
    }

    fn held_bytes(&self) -> usize {
        self.input.len() + self.session.reply_bytes() + self.session.transaction_bytes()
    }

    /// Whether the client disconnected while the node was suspended. If so, none of its requests
    /// start.
    fn has_given_up(&self) -> bool {
        // No need to wait: the disconnect is already visible when the client's bytes are read.
        let is_closed = || self.stream.tcp().ready(Interest::READABLE).now_or_never()?.ok();
        self.front.awake.has_just_woken() && is_closed().is_some_and(|it| it.is_read_closed())
    }

    /// Records a read of `bytes` bytes. Zero means end of input.
    fn read(&mut self, bytes: usize) {
        if bytes == 0 {
            self.phase = ConnectionPhase::Heard;
            return;
        }
        self.heard_at = self.session.now();
        self.bytes_in += bytes;
        if bytes >= self.read_bytes {
            self.read_bytes = (self.read_bytes * 2).min(READ_BYTES_MAX);
        } else if bytes < self.read_bytes / 4 {
            self.read_bytes = (self.read_bytes / 2).max(READ_BYTES_MIN);
        }
    }

    /// Sends as much as the socket takes.
    fn send(&mut self) -> Result<(), CloseReason> {
        let output = self.session.output();
        let sent = self.stream.send_now(output)?;
        output.advance(sent);
        self.bytes_out += sent;
        if !output.is_empty() || self.stream.has_unsent() {
            let has_moved = sent > 0 || self.stalled_since.is_none();
            if has_moved {
                self.stalled_since = Some(self.session.now());
            }
            return Ok(());
        }
        self.stalled_since = None;
        output.clear();
        if output.capacity() > OUTPUT_BYTES_KEPT {
            *output = BytesMut::new();
        }
        Ok(())
    }

    /// Whether the last reply has been sent.
    fn is_over(&mut self) -> bool {
        self.phase != ConnectionPhase::Open && self.session.is_idle() && !self.has_output()
    }

    fn has_output(&mut self) -> bool {
        !self.session.output().is_empty() || self.stream.has_unsent()
    }

    /// Whether there is room for more input. If so, reserves buffer space.
    fn wants_input(&mut self) -> bool {
        let wants_input = self.phase == ConnectionPhase::Open
            && self.waiting.is_none()
            && self.session.has_room();
        if !wants_input {
            return false;
        }
        // Free a buffer that grew for a large request.
        if self.input.is_empty() && self.input.capacity() > READ_BYTES_MAX {
            self.input = BytesMut::new();
        }
        self.input.reserve(self.read_bytes);
        true
    }

    fn is_watched(&self) -> bool {
        self.stalled_since.is_some() || self.ends_at.is_some() || self.front.idle_timeout.is_some()
    }

    fn watch_pause(&self) -> Duration {
        let stall = self.front.limits.stall_timeout();
        let shortest = self.front.idle_timeout.map_or(stall, |idle| idle.min(stall));
        (shortest / 4).clamp(Duration::from_millis(10), Duration::from_secs(10))
    }

    /// Checks the stall and idle timeouts.
    fn check_patience(&mut self) -> Result<(), CloseReason> {
        let now = self.session.now();
        let is_past = |since: Instant, timeout| now.saturating_duration_since(since) >= timeout;
        if self.ends_at.is_some_and(|end| now >= end) {
            return Err(CloseReason::Dropped("its replies were pending at the close deadline"));
        }
        let stall_timeout = self.front.limits.stall_timeout();
        if self.stalled_since.is_some_and(|since| is_past(since, stall_timeout)) {
            return Err(CloseReason::Dropped("it does not read its replies"));
        }
        let idle_timeout = self
            .front
            .idle_timeout
            .filter(|_| self.session.is_idle() && !self.session.is_subscribed());
        if idle_timeout.is_some_and(|timeout| is_past(self.heard_at, timeout)) {
            return Err(CloseReason::Dropped("it exceeded the idle timeout"));
        }
        Ok(())
    }

    async fn say_info(&mut self, request: &Request) {
        let handle = self.session.node().handle.clone();
        let (view, stats) = (handle.view(), handle.stats().await);
        let uptime_s = handle.started().elapsed().as_secs();
        let commands = self.front.metrics.commands_so_far();
        // A stopping node does not report loading, because waiting for it would be useless.
        let is_loading =
            handle.ready().is_err_and(|why| !matches!(why, NotYet::Stopping | NotYet::Stopped));
        let facts = InfoData {
            node: handle.name().as_str(),
            id: handle.id().to_string(),
            cluster: handle.cluster(),
            namespace: self.front.namespace.name(),
            port: self.front.address.port(),
            uptime_s,
            connections_max: self.front.limits.connections_max,
            is_loading,
            blocked: Waiters::of(&handle).count(),
            started_s: (handle.wall().0 / 1_000).saturating_sub(uptime_s),
            commands_per_second: self.front.pace.per_second(self.session.now(), commands),
            metrics: &self.front.metrics,
            errors: &self.front.errors,
            eviction_policy: self.session.namespace().eviction_policy,
            view: &view,
            stats: &stats,
        };
        let text = info(request, &facts);
        self.session.say_info(&text);
    }

    /// Closes the connection, unless the client already has.
    async fn close(mut self) {
        if self.phase != ConnectionPhase::Heard {
            closing::close(&mut self.stream).await;
        }
    }
}

/// Waits until bytes are read into `input`, if that is given, or the socket has room for output.
fn socket_event(
    stream: &mut Stream,
    mut input: Option<&mut BytesMut>,
    has_output: bool,
) -> impl Future<Output = io::Result<ConnectionEvent>> {
    poll_fn(move |context| {
        if let Some(input) = &mut input
            && let Poll::Ready(read) = pin!(stream.read_buf(input)).poll(context)
        {
            return Poll::Ready(read.map(ConnectionEvent::Read));
        }
        match has_output {
            true => stream.tcp().poll_write_ready(context).map_ok(|()| ConnectionEvent::Writable),
            false => Poll::Pending,
        }
    })
}

fn protocol_limits(front: &Front) -> request::Limits {
    request::Limits {
        arguments_max: front.limits.arguments_max.min(PARTS_MAX),
        bulk_bytes_max: front.limits.request_bytes_max,
        inline_bytes_max: INLINE_BYTES_MAX.min(front.limits.request_bytes_max),
        request_bytes_max: front.limits.request_bytes_max,
    }
}
