//! One client's connection: performs the I/O for its [`Session`].

mod event;
mod rare;
mod session;
mod socket;

use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Context;
use std::time::Instant;

use bytes::BytesMut;
use peer_ring::Failure;
use peer_ring::security::{Stream, audit};
use peer_ring_core::buffers::{Claim, LARGE_BYTES_MIN, Share};

pub use session::{NextAction, Session};

use super::front::{ModuleCommand, RedisFront};
use super::state::SessionState;
use super::work::{self, Traffic, give_way};
use crate::closing;
use crate::listener::Accepted;
use crate::resp::Effect;
use crate::resp::failure::fail;
use crate::resp::refusal::{Refusal, write_protocol_error};
use crate::resp::request::{self, ProtocolError, Request, RequestParser};
use event::ConnectionEvent;
use rare::Rare;
use socket::{READ_BYTES_MIN, SocketEvent, poll_socket};

/// The maximum size of an inline command, the same as in Redis.
const INLINE_BYTES_MAX: u32 = 64 * 1024;
/// The maximum of unfinished requests, and of unread replies, of a client that has not logged in.
const ANONYMOUS_BYTES_MAX: usize = 16 * 1024;
/// The response to a client that lacks TLS where it is required.
const NEEDS_TLS: &[u8] = b"-ERR this port requires TLS\r\n";

/// Serves a client with the session that `open` makes, until either side closes the connection.
pub async fn serve<S: Session>(
    front: Arc<RedisFront>,
    accepted: Accepted,
    open: impl FnOnce(SessionState) -> S,
) {
    let (address, mut stop) = (accepted.address, accepted.stop.clone());
    let Some((stream, _permit)) = accepted.into_stream(front.tls.as_ref(), NEEDS_TLS).await else {
        return;
    };
    let client = front.clients.enter(address, stream.tcp().local_addr().unwrap_or(front.address));
    let session = open(SessionState::new(Arc::clone(&front), Arc::clone(&client)));
    let ended = client.ended();
    let stopping = async move {
        tokio::select! {
            // An error means that the front was dropped, which also counts as a stop.
            _ = stop.wait_for(|stops| *stops) => {}
            Ok(()) = ended => {}
        }
    };
    match Connection::new(Arc::clone(&front), stream, session).serve(stopping).await {
        Ok(()) | Err(CloseReason::Gone) => {}
        Err(CloseReason::Dropped(reason)) => {
            front.metrics.dropped();
            tracing::debug!(%address, reason, "a client was disconnected");
        }
    }
    front.clients.leave(&client);
}

/// Why a connection ends without a final reply.
pub enum CloseReason {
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

/// A client's socket, with its buffers and timeouts.
pub struct Connection<S: Session> {
    pub session: S,
    front: Arc<RedisFront>,
    stream: Stream,
    parser: RequestParser,
    phase: ConnectionPhase,
    input: BytesMut,
    /// Its largest capacity since it was last empty.
    input_peak_bytes: usize,
    /// The size of the next read.
    read_bytes: usize,
    /// A request that cannot start until some earlier requests have completed.
    waiting: Option<Request>,
    /// A request that may wait for long. No other starts before it has ended.
    blocked: Option<S::Blocked>,
    heard_at: Instant,
    /// When the client stopped accepting pending output.
    stalled_since: Option<Instant>,
    /// The deadline for closing the connection, even if replies are pending.
    ends_at: Option<Instant>,
    share: Share,
    /// The part of that share which is for requests that have not begun.
    request_bytes: usize,
    /// The most that the output has held since it was last empty. Sending a part of it frees nothing.
    output_peak_bytes: usize,
    bytes_in: usize,
    bytes_out: usize,
    traffic: Traffic,
}

/// Why a [wait](Connection::wait) has ended.
pub enum WaitEnd {
    Woken,
    TimedOut,
    Stopping,
}

/// Whether the buffered requests have been started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum InputState {
    /// All have started, or the rest must wait for a response.
    Used,
    /// There was no room to start all of them.
    Left,
}

/// How far the buffered requests have been started.
enum Started<Work> {
    /// As far as they can be now.
    All(InputState),
    /// Up to one that must be awaited: see [`NextAction::Perform`].
    UpToWork(Work),
    /// The same for [`NextAction::Module`].
    UpToModule(usize, Request),
}

impl<S: Session> Connection<S> {
    /// Waits for `woken` on behalf of a blocked request.
    ///
    /// The socket is read meanwhile, so that nothing is done for a client that has left.
    pub async fn wait<F: Future<Output = ()>>(
        &mut self,
        woken: impl Fn() -> F,
        deadline: Option<Instant>,
        mut stopping: Pin<&mut impl Future<Output = ()>>,
    ) -> Result<WaitEnd, CloseReason> {
        while self.phase == ConnectionPhase::Open {
            let has_output = self.has_output();
            self.input.reserve(self.read_bytes);
            let ends = tokio::time::sleep_until(deadline.unwrap_or_else(Instant::now).into());
            let socket = |context: &mut Context<'_>| {
                poll_socket(&mut self.stream, Some(&mut self.input), has_output, context)
            };
            let event = tokio::select! {
                biased;
                event = poll_fn(socket) => event?,
                () = &mut stopping => return Ok(WaitEnd::Stopping),
                () = ends, if deadline.is_some() => break,
                () = woken() => return Ok(WaitEnd::Woken),
            };
            match event {
                SocketEvent::Read(0) => return Err(CloseReason::Gone),
                SocketEvent::Read(bytes) => self.read(bytes),
                SocketEvent::Writable => self.send()?,
            }
            if self.share.resize(self.held_bytes(), Claim::Request).is_err() {
                return Err(CloseReason::Dropped("it sends too much while it is blocked"));
            }
        }
        Ok(WaitEnd::TimedOut)
    }

    fn new(front: Arc<RedisFront>, stream: Stream, session: S) -> Self {
        Self {
            parser: RequestParser::new(protocol_limits(&front, S::ARGUMENTS_MAX)),
            share: front.buffers.share(),
            request_bytes: 0,
            output_peak_bytes: 0,
            front,
            stream,
            session,
            phase: ConnectionPhase::Open,
            input: BytesMut::new(),
            input_peak_bytes: 0,
            read_bytes: READ_BYTES_MIN,
            waiting: None,
            blocked: None,
            heard_at: Instant::now(),
            stalled_since: None,
            ends_at: None,
            bytes_in: 0,
            bytes_out: 0,
            traffic: Traffic::default(),
        }
    }

    async fn serve(mut self, stopping: impl Future<Output = ()>) -> Result<(), CloseReason> {
        let stopping = pin!(stopping);
        let ended = self.run_turns(stopping).await;
        // Their writes are made. No client is left to hold back, so they do not wait for room.
        while let Some(effect) = self.session.next_left_effect() {
            (effect.run)();
            give_way().await;
        }
        ended?;
        self.close().await;
        Ok(())
    }

    /// Runs turns until the last reply has been sent.
    async fn run_turns(
        &mut self,
        stopping: Pin<&mut impl Future<Output = ()>>,
    ) -> Result<(), CloseReason> {
        let mut stopping = pin!(Rare::new(stopping));
        let mut watch = pin!(tokio::time::sleep(self.watch_pause()));
        let mut is_stopping = false;
        while !self.is_over() {
            let event = poll_fn(|context| {
                let stopping = (!is_stopping).then_some(stopping.as_mut());
                self.poll_event(watch.as_mut(), stopping, context)
            })
            .await?;
            self.session.begin_turn();
            match event {
                ConnectionEvent::Socket(SocketEvent::Read(1..)) if self.has_given_up() => {
                    return Err(CloseReason::Gone);
                }
                ConnectionEvent::Socket(SocketEvent::Read(bytes)) => self.read(bytes),
                ConnectionEvent::Answers
                | ConnectionEvent::Socket(SocketEvent::Writable)
                | ConnectionEvent::Pushes => {}
                ConnectionEvent::Watch => {
                    self.check_timeouts()?;
                    watch.as_mut().reset((Instant::now() + self.watch_pause()).into());
                }
                ConnectionEvent::Stop => {
                    is_stopping = true;
                    watch.as_mut().reset(self.stop().into());
                }
            }
            self.turn().await?;
            while let Some(blocked) = self.blocked.take() {
                let has_stopped = Box::pin(S::block(self, blocked, stopping.as_mut())).await?;
                self.heard_at = self.session.state().now;
                if has_stopped {
                    is_stopping = true;
                    watch.as_mut().reset(self.stop().into());
                }
                self.turn().await?;
            }
        }
        Ok(())
    }

    /// Starts no more requests. Returns when the connection closes, even if replies are pending.
    fn stop(&mut self) -> Instant {
        self.phase = ConnectionPhase::Closing;
        *self.ends_at.insert(self.session.state().now + self.front.grace)
    }

    /// Handles responses, starts buffered requests, and sends ready replies.
    async fn turn(&mut self) -> Result<(), CloseReason> {
        work::begin();
        self.session.take_answers();
        while let Some(effect) = self.session.next_effect() {
            Box::pin(self.take_effect(effect)).await?;
        }
        let (is_open, is_idle) = (self.phase == ConnectionPhase::Open, self.session.is_idle());
        if self.session.state_mut().write_pushes(is_open, is_idle).map_err(CloseReason::Dropped)? {
            tokio::task::consume_budget().await;
        }
        loop {
            let input = loop {
                match self.start_requests()? {
                    Started::All(input) => break input,
                    Started::UpToWork(work) => {
                        if self.session.perform(work).await {
                            break InputState::Left;
                        }
                    }
                    Started::UpToModule(at, first) => {
                        self.serve_in_module(at, first).await;
                        // Other connections get their turn, even if the module has waited for nothing.
                        tokio::task::consume_budget().await;
                        break InputState::Left;
                    }
                }
            };
            self.session.flush();
            give_way().await;
            if self.session.is_overfull() {
                return Err(CloseReason::Dropped("it has too many pending replies"));
            }
            self.send()?;
            if !self.is_logged_in() && self.session.reply_bytes() > ANONYMOUS_BYTES_MAX {
                return Err(CloseReason::Dropped("it neither logs in nor reads its replies"));
            }
            self.check_memory()?;
            // Sending may have made room for requests that are still buffered.
            if input == InputState::Used || !self.session.has_room() {
                break;
            }
        }
        self.session.state_mut().tally.flush(&self.front.metrics);
        self.front.metrics.bytes(self.bytes_in, self.bytes_out);
        let is_much = self.traffic.add(self.bytes_in, self.bytes_out);
        (self.bytes_in, self.bytes_out) = (0, 0);
        if is_much {
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    /// Runs an effect once its module has room. Meanwhile no reply is sent, and no request starts.
    async fn take_effect(&mut self, effect: Effect) -> Result<(), CloseReason> {
        give_way().await;
        tokio::task::consume_budget().await;
        self.front.modules[effect.command].handler.room_for_effect().await;
        (effect.run)();
        self.session.begin_turn();
        // Answers may come faster than their effects find room.
        self.session.take_answers();
        self.check_memory()
    }

    /// Starts buffered requests while there is room.
    fn start_requests(&mut self) -> Result<Started<S::Work>, CloseReason> {
        while self.phase != ConnectionPhase::Closing {
            if !self.session.has_room() {
                return Ok(Started::All(InputState::Left));
            }
            let next = match self.waiting.take() {
                Some(request) => self.session.start(request),
                None => match self.parser.next(&mut self.input) {
                    Ok(Some(request)) => self.session.start(request),
                    Ok(None) => break,
                    Err(error) => {
                        self.refuse_input(error);
                        break;
                    }
                },
            };
            match next {
                NextAction::Go => {}
                NextAction::Wait(request) => {
                    self.waiting = Some(request);
                    break;
                }
                NextAction::Perform(work) => return Ok(Started::UpToWork(work)),
                NextAction::Module(at, first) => return Ok(Started::UpToModule(at, first)),
                NextAction::Block(blocked) => {
                    self.blocked = Some(blocked);
                    break;
                }
                NextAction::Close => self.phase = ConnectionPhase::Closing,
                NextAction::HangUp => return Err(CloseReason::Dropped("it speaks HTTP")),
            }
        }
        Ok(Started::All(InputState::Used))
    }

    /// Serves `first` together with the buffered requests of the same command that follow it.
    async fn serve_in_module(&mut self, at: usize, first: Request) {
        let (mut requests, mut broken) = (vec![first], None);
        let ModuleCommand { module, spec, handler } = &self.front.modules[at];
        // Rights by prefix are checked for each request.
        let has_all = self.session.state().access.has(handler.rights(), module);
        let is_alike = |next: &Request| {
            spec.is_named(next.name())
                && spec.takes(next.count())
                && Refusal::unless_short(spec.name, next).is_ok()
        };
        while has_all && requests.len() < self.front.limits.pipeline_max as usize {
            match self.parser.next(&mut self.input) {
                Ok(Some(next)) if is_alike(&next) => requests.push(next),
                next => {
                    (broken, self.waiting) =
                        next.map_or_else(|error| (Some(error), None), |next| (None, next));
                    break;
                }
            }
        }
        self.session.state_mut().serve_in_module(at, &requests).await;
        self.session.begin_turn();
        if let Some(error) = broken {
            self.refuse_input(error);
        }
    }

    fn refuse_input(&mut self, error: ProtocolError) {
        self.session.write_last(|writer| write_protocol_error(error, writer));
        self.phase = ConnectionPhase::Closing;
    }

    fn is_logged_in(&self) -> bool {
        self.session.state().access.is_logged_in()
    }

    /// Takes its buffers from the node's. It closes if there is no room, or an anonymous client would take some.
    fn check_memory(&mut self) -> Result<(), CloseReason> {
        if !self.is_logged_in() && self.input.len() > ANONYMOUS_BYTES_MAX {
            self.input = BytesMut::new();
            audit::refused(
                self.session.state().client.address(),
                None,
                "a large request",
                "not logged in",
            );
            self.session.write_last(|writer| Refusal::NotLoggedIn.write(writer));
            self.phase = ConnectionPhase::Closing;
        }
        let request_bytes = self.input.len() + self.session.prepared_bytes();
        let has_grown = std::mem::replace(&mut self.request_bytes, request_bytes) < request_bytes;
        if has_grown
            && request_bytes >= LARGE_BYTES_MIN
            && self.phase != ConnectionPhase::Closing
            && !self.session.state().pushes.are_waiting
            && self.share.resize(self.held_bytes(), Claim::Request).is_err()
        {
            self.input = BytesMut::new();
            self.session.write_last(|writer| fail(&Failure::Overloaded, writer));
            self.phase = ConnectionPhase::Closing;
        }
        let held = self.share.resize(self.held_bytes(), Claim::Output);
        held.or(Err(CloseReason::Dropped("the node has no memory for its replies")))
    }

    #[inline]
    fn held_bytes(&self) -> usize {
        let replies = self.session.reply_bytes().max(self.output_peak_bytes);
        self.input.len() + self.session.prepared_bytes() + self.session.inflight_bytes() + replies
    }

    /// Closes the connection, unless the client already has.
    async fn close(mut self) {
        if self.phase != ConnectionPhase::Heard {
            closing::close(&mut self.stream).await;
        }
    }
}

fn protocol_limits(front: &RedisFront, arguments_max: u32) -> request::Limits {
    request::Limits {
        arguments_max: front.limits.arguments_max.min(arguments_max),
        bulk_bytes_max: front.limits.request_bytes_max,
        inline_bytes_max: INLINE_BYTES_MAX.min(front.limits.request_bytes_max),
        request_bytes_max: front.limits.request_bytes_max,
    }
}
