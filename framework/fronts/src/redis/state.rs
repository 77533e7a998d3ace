//! What every session knows of its client, whatever commands it serves.
//!
//! A push waits until all requests that have begun are answered. So an invalidation never overtakes the reply
//! that it invalidates.

use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use bytes::BytesMut;
use futures::future::BoxFuture;

use super::access::Access;
use super::clients::RegisteredClient;
use super::front::{ModuleCommand, RedisFront};
use super::hello::HelloArgs;
use super::pushes::Subscriber;
use super::replies::Replies;
use crate::class::Outcome;
use crate::metrics::TurnTally;
use crate::resp::refusal::Refusal;
use crate::resp::reply::{Protocol, Writer};
use crate::resp::request::Request;

/// While more output than this is unsent, pushes stay with their subscriber.
const PUSHES_OUTPUT_BYTES_MAX: usize = 64 * 1024;

/// One client's login, protocol, pushes and unsent replies.
pub struct SessionState {
    pub front: Arc<RedisFront>,
    pub client: Arc<RegisteredClient>,
    pub access: Access,
    pub protocol: Protocol,
    pub pushes: SessionPushes,
    pub output: BytesMut,
    pub tally: TurnTally,
    /// When this turn began.
    pub now: Instant,
    /// Until when `client` has the right time for a request.
    asked_until: Instant,
}

/// What a session knows about its pushes.
#[derive(Default)]
pub struct SessionPushes {
    pub subscriber: Option<Box<dyn Subscriber>>,
    /// Whether pushes wait for replies, or one is half written. No request starts meanwhile.
    pub are_waiting: bool,
    /// Whether the client may be waiting for pushes.
    pub(super) is_subscribed: bool,
    /// Whether the client has lost a right that they may need.
    are_revoked: bool,
    /// Wakes an idle client, whose invalidations may go to another, so that it loses its rights too.
    change_of_users: Option<BoxFuture<'static, ()>>,
}

impl SessionState {
    /// The state of a client that has just connected.
    pub fn new(front: Arc<RedisFront>, client: Arc<RegisteredClient>) -> Self {
        let now = Instant::now();
        Self {
            access: Access::new(front.users.clone(), front.namespace.clone(), Arc::clone(&client)),
            front,
            client,
            protocol: Protocol::default(),
            pushes: SessionPushes::default(),
            output: BytesMut::new(),
            tally: TurnTally::default(),
            now,
            asked_until: now,
        }
    }

    /// Reads the clock and the client's rights once for the whole turn.
    #[inline]
    pub fn begin_turn(&mut self) {
        if let Some(users) = self.access.changed_users() {
            self.change_access(|access| access.follow(&users));
        }
        self.now = Instant::now();
    }

    /// Changes the client's user or rights. Its pushes end if it loses the right to read keys, or that to read some topics.
    #[cold]
    fn change_access<T>(&mut self, change: impl FnOnce(&mut Access) -> T) -> T {
        let module = self.front.pushes.as_ref().map_or("", |it| it.0);
        let (had_keys, topics) = (self.access.may_read_keys(), self.access.readable(module));
        let result = change(&mut self.access);
        let left = self.access.readable(module);
        let has_lost = had_keys && !self.access.may_read_keys()
            || topics.iter().any(|topic| !left.iter().any(|it| topic.starts_with(it)));
        self.pushes.are_revoked |= has_lost && self.pushes.subscriber.is_some();
        result
    }

    /// Runs `AUTH`, apart from its reply. After a wrong password the client stays who it was.
    pub async fn auth(&mut self, request: &Request) -> Result<(), Refusal> {
        let login = self.access.prove_auth(request).await?;
        self.change_access(|access| access.set(Some(login)));
        Ok(())
    }

    /// Records the current command for `CLIENT LIST`, by its index among the front's own.
    #[inline]
    pub fn asks(&mut self, command: usize) {
        if self.now < self.asked_until {
            return self.client.asks_again(command);
        }
        self.asked_until = self.client.asks(command, self.now);
    }

    /// A writer at the end of the output.
    #[inline]
    pub fn writer(&mut self) -> Writer<'_> {
        Writer::new(&mut self.output, self.protocol)
    }

    /// Writes the reply to a request that has taken `time`, and counts it. All earlier requests have been answered.
    #[inline]
    pub fn reply(
        &mut self,
        command: usize,
        time: Duration,
        write: impl FnOnce(&mut Writer<'_>) -> Outcome,
    ) {
        let start = self.output.len();
        let outcome = write(&mut self.writer());
        if outcome != Outcome::Done {
            self.front.errors.count(&self.output[start..]);
        }
        self.tally.add(&self.front.metrics, command, outcome, time);
    }

    /// Runs `HELLO`, apart from its reply.
    pub async fn hello(&mut self, request: &Request) -> Result<(), Refusal> {
        let HelloArgs { protocol, name, login } = HelloArgs::read(request)?;
        match login {
            Some((user, password)) => {
                let login = self.access.prove(user, password).await?;
                self.change_access(|access| access.set(Some(login)));
            }
            None if self.access.is_logged_in() => {}
            None => return Err(Refusal::HelloWithoutLogin),
        }
        if let Some(protocol) = protocol {
            self.protocol = protocol;
            self.client.set_protocol(protocol);
        }
        if let Some(name) = name {
            self.client.set_name(name);
        }
        Ok(())
    }

    /// Runs `RESET`, apart from its reply.
    pub fn reset(&mut self) {
        self.protocol = Protocol::default();
        self.pushes = SessionPushes::default();
        self.client.reset();
        self.access.log_out();
    }

    /// Whether the client can tell no reply from a push, and so has few commands.
    #[inline]
    pub fn only_listens(&self) -> bool {
        self.pushes.is_subscribed && self.protocol == Protocol::Resp2
    }

    /// Checks that the client may send `request` to the modules' command `at`.
    pub fn check_in_module(&self, at: usize, request: &Request) -> Result<(), Refusal> {
        let ModuleCommand { module, spec, handler } = &self.front.modules[at];
        self.access.check_module(module, handler.as_ref(), request)?;
        Refusal::unless_short(spec.name, request)?;
        if self.only_listens() && !handler.is_for_subscribers() {
            return Err(Refusal::WhileSubscribed { command: spec.name });
        }
        match spec.takes(request.count()) {
            true => Ok(()),
            false => Err(Refusal::WrongArity { command: spec.name }),
        }
    }

    /// Serves requests for the modules' command `at`, and writes their replies.
    pub(super) async fn serve_in_module(&mut self, at: usize, requests: &[Request]) {
        let handler = &self.front.modules[at].handler;
        let replies = Replies {
            front: &self.front,
            output: &mut self.output,
            protocol: self.protocol,
            tally: &mut self.tally,
            subscriber: &mut self.pushes.subscriber,
            client: self.client.id(),
            may_read_keys: self.access.may_read_keys(),
            command: self.front.module_index(at),
            since: self.now,
            until: None,
        };
        handler.serve(requests, replies).await;
        if let Some(subscriber) =
            self.pushes.subscriber.as_ref().filter(|_| handler.is_for_subscribers())
        {
            self.pushes.is_subscribed = subscriber.subscriptions() != [0; 3];
            self.client.set_subscriptions(subscriber.subscriptions());
        }
    }

    #[inline]
    pub(super) fn has_room_for_pushes(&self) -> bool {
        self.output.len() < PUSHES_OUTPUT_BYTES_MAX
    }

    /// Writes pushes, if it is their turn. Returns whether it has, or why the connection must be closed.
    #[inline]
    pub(super) fn write_pushes(
        &mut self,
        is_open: bool,
        is_idle: bool,
    ) -> Result<bool, &'static str> {
        let has_room = self.has_room_for_pushes();
        let Some(subscriber) = &mut self.pushes.subscriber else { return Ok(false) };
        if self.pushes.are_revoked {
            return Err("its user has lost the right to read");
        }
        let are_due = subscriber.has_pushes()? && is_open && has_room;
        if are_due && is_idle {
            subscriber.write_pushes(&mut Writer::new(&mut self.output, self.protocol));
        }
        self.pushes.are_waiting = are_due && !is_idle || subscriber.is_amid_push();
        Ok(are_due && is_idle)
    }

    /// Ready if [`SessionState::write_pushes`] has something to do. See [`Subscriber::poll_ready`].
    #[inline]
    pub(super) fn poll_pushes(&mut self, context: &mut Context<'_>, has_room: bool) -> Poll<()> {
        let SessionPushes { subscriber: Some(subscriber), are_revoked, change_of_users, .. } =
            &mut self.pushes
        else {
            return Poll::Pending;
        };
        if *are_revoked || subscriber.poll_ready(context, has_room).is_ready() {
            return Poll::Ready(());
        }
        let change = change_of_users.get_or_insert_with(|| self.access.change_of_users());
        change.as_mut().poll(context).map(|()| *change_of_users = None)
    }
}

/// Answers the `PING` of a client that [only listens](SessionState::only_listens).
pub fn write_pong_as_push(request: &Request, writer: &mut Writer<'_>) -> Outcome {
    writer.array(2);
    writer.bulk(b"pong");
    writer.bulk(request.get(1).unwrap_or_default());
    Outcome::Done
}
