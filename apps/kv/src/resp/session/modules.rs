//! Starts and ends the requests that a [module](crate::fronts::Module) serves.

use std::any::Any;
use std::fmt;
use std::sync::Arc;
use std::time::Instant;

use bytes::BytesMut;
use peer_ring::Failure;

use super::{NextAction, Session};
use crate::fronts::metrics::{Outcome, TurnTally};
use crate::fronts::{Deferred, Subscriber};
use crate::resp::node::SessionNode;
use crate::resp::refusal::RequestRefusal;
use crate::resp::reply::{Protocol, Writer};
use crate::resp::reply_format::fail;
use crate::resp::request::Request;
use crate::resp::transaction::Queued;
use crate::resp::{Front, MODULES_AT};

/// Takes the replies of a [`RedisCommand`](crate::fronts::RedisCommand), and counts them.
pub struct Replies<'a> {
    front: &'a Front,
    output: &'a mut BytesMut,
    protocol: Protocol,
    tally: &'a mut TurnTally,
    subscriber: &'a mut Option<Box<dyn Subscriber>>,
    client: u64,
    may_read_keys: bool,
    command: usize,
    since: Instant,
    /// The time of the first reply.
    until: Option<Instant>,
}

impl<N: SessionNode> Session<N> {
    /// The index of the module's command that a request names.
    pub(super) fn module_of(&self, request: &Request) -> Option<usize> {
        let mut names = self.front.modules.iter().map(|(_, command)| command.name().as_bytes());
        names.position(|name| name.eq_ignore_ascii_case(request.name()))
    }

    /// Starts the module's command with the index `at`.
    pub(super) fn start_in_module(&mut self, at: usize, request: Request) -> NextAction {
        let (module, command) = &self.front.modules[at];
        let refusal = if let Err(refusal) = self.access.check_module(module, command.as_ref()) {
            refusal
        } else if self.only_listens() && !command.is_for_subscribers() {
            RequestRefusal::WhileSubscribed { command: command.name() }
        } else if self.transaction.is_some() {
            let Err(refusal) = self.queue_in_module(at, request) else { return NextAction::Go };
            refusal
        } else if self.queue.is_empty() {
            return NextAction::Module(at, request);
        } else {
            return NextAction::Wait(request);
        };
        self.refuse(MODULES_AT + at, &refusal);
        NextAction::Go
    }

    fn queue_in_module(&mut self, at: usize, request: Request) -> Result<(), RequestRefusal> {
        self.defer(at, &request)?;
        let transaction = self.transaction.as_mut().expect("a transaction is open");
        transaction.queue(Queued::OfModule(at), request, self.front.limits.request_bytes_max)?;
        self.say_now(MODULES_AT + at, |writer| {
            writer.simple("QUEUED");
            Outcome::Done
        });
        Ok(())
    }

    /// Prepares a module's request for the end of a transaction.
    pub(super) fn defer(&self, at: usize, request: &Request) -> Result<Deferred, RequestRefusal> {
        let (module, command) = &self.front.modules[at];
        self.access.check_module(module, command.as_ref())?;
        command.defer(request).map_err(RequestRefusal::OfModule)
    }

    /// Serves requests for the module's command with the index `at`, and writes their replies.
    pub(in crate::resp) async fn serve_in_module(&mut self, at: usize, requests: &[Request]) {
        let front = Arc::clone(&self.front);
        let replies = Replies {
            front: &front,
            output: &mut self.output,
            protocol: self.protocol,
            tally: &mut self.tally,
            subscriber: &mut self.pushes.subscriber,
            client: self.client.id(),
            may_read_keys: self.access.may_read_keys(),
            command: MODULES_AT + at,
            since: self.now,
            until: None,
        };
        front.modules[at].1.serve(requests, replies).await;
        if let Some(subscriber) =
            self.pushes.subscriber.as_ref().filter(|_| front.modules[at].1.is_for_subscribers())
        {
            self.pushes.is_subscribed = subscriber.subscriptions() != [0; 3];
            self.client.set_subscriptions(subscriber.subscriptions());
        }
        self.begin_turn();
    }
}

impl Replies<'_> {
    /// The connection's subscriber, and a writer for what precedes a reply; `None` unless the front's
    /// [pushes](crate::fronts::Module::pushes) make subscribers of this type.
    pub fn subscriber<S: Subscriber>(&mut self) -> Option<(&mut S, Writer<'_>)> {
        let (_, pushes) = self.front.pushes.as_ref()?;
        let open = || pushes.subscriber(self.client, &self.front.namespace);
        let subscriber: &mut dyn Any = self.subscriber.get_or_insert_with(open).as_mut();
        Some((subscriber.downcast_mut()?, Writer::new(self.output, self.protocol)))
    }

    /// Whether the client has the right to read the front's namespace.
    #[must_use]
    pub fn may_read_keys(&self) -> bool {
        self.may_read_keys
    }

    /// Writes the reply of a request that has succeeded.
    pub fn succeed(&mut self, write: impl FnOnce(&mut Writer<'_>)) {
        self.say(|writer| {
            write(writer);
            Outcome::Done
        });
    }

    /// Writes the error of an invalid request.
    pub fn refuse(&mut self, problem: impl fmt::Display) {
        self.refuse_as("ERR", problem);
    }

    /// As [`Replies::refuse`], with another code than `ERR`.
    pub fn refuse_as(&mut self, code: &str, problem: impl fmt::Display) {
        self.say(|writer| {
            writer.error(code, problem);
            Outcome::Refused
        });
    }

    /// Writes the error of a request that the cluster has not carried out.
    pub fn fail(&mut self, failure: &Failure) {
        self.say(|writer| fail(failure, writer));
    }

    fn say(&mut self, write: impl FnOnce(&mut Writer<'_>) -> Outcome) {
        let start = self.output.len();
        let outcome = write(&mut Writer::new(self.output, self.protocol));
        if outcome != Outcome::Done {
            self.front.errors.count(&self.output[start..]);
        }
        let time = *self.until.get_or_insert_with(Instant::now) - self.since;
        self.tally.add(&self.front.metrics, self.command, outcome, time);
    }
}
