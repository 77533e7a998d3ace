//! One client's session: accepts requests, sends commands to the store, and writes replies in
//! order.
//!
//! The session does no I/O. The caller passes in requests and responses; commands go to a
//! [`SessionNode`], and replies are appended to the output buffer. Requests start in arrival order
//! and run concurrently, so their commands complete in any order. Each request has an entry in a
//! queue, and replies at the front are written as soon as they are ready. A multi-step request
//! blocks later requests until it has sent its last command. Commands on the same key wait for each
//! other unless they only read. A pipeline therefore gets the same replies as sequential requests.

mod collections;
mod levels;
mod modules;
mod multi;
mod own;
mod pushes;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Instant;

use bytes::{Bytes, BytesMut};
use peer_ring::security::Rights;
use peer_ring_core::actor::Wall;

use collections::Run;
pub use modules::Replies;
use pushes::SessionPushes;

use super::Front;
use super::access::Access;
use super::attempts::Attempts;
use super::clients::RegisteredClient;
use super::job::{Job, RequestPlan};
use super::key_order::KeyAccess;
use super::levels::LevelRequest;
use super::node::{RequestContext, SessionNode};
use super::parse::{Obstacle, ParseContext, parse};
use super::refusal::RequestRefusal;
use super::reply::{Protocol, Writer};
use super::reply_format::{StoreResult, fail, say_reply};
use super::request::Request;
use super::stranger::is_http;
use super::tag::{ReadKind, Tag};
use super::terms::NamespaceTerms;
use super::tracking::{Tracking, say_changed};
use super::transaction::Transaction;
use crate::app::Reply;
use crate::fronts::metrics::{Class, Outcome, TurnTally};
use crate::long_key;
use crate::redis::command::{ALL, CommandSpec, KeyPositions, Name};
use crate::redis::parse::Arguments;
use crate::rejection::Rejection;

/// A client's session.
pub(super) struct Session<N> {
    front: Arc<Front>,
    client: Arc<RegisteredClient>,
    access: Access,
    namespace: NamespaceTerms,
    asking: RequestContext<N>,
    protocol: Protocol,
    transaction: Option<Transaction>,
    causal: crate::client::Session,
    pushes: SessionPushes,
    queue: VecDeque<QueuedRequest>,
    run: Option<Run>,
    /// The number of the request at the front of the queue, counted from the connection's start.
    first: u64,
    /// Whether the last request in the queue still has commands to send.
    is_held_back: bool,
    output: BytesMut,
    tally: TurnTally,
    now: Instant,
    wall: Wall,
}

/// A request in the queue.
struct QueuedRequest {
    /// The command's index in the metrics.
    command: usize,
    since: Instant,
    request_bytes: usize,
    job: Job,
}

/// What the caller must do after starting a request.
pub(super) enum NextAction {
    /// Continue with the next request.
    Go,
    /// Retry this request after some earlier requests have completed.
    Wait(Request),
    /// Collect the node's information and pass it to [`Session::say_info`].
    Info(Request),
    /// Pass this request to [`Session::serve`].
    Serve(Name, Box<LevelRequest>),
    /// Pass this request, and those of the same command that follow it, to [`Session::serve_in_module`].
    Module(usize, Request),
    /// Make these attempts, and pass the result to [`Session::end_attempts`].
    Block(Box<Attempts>),
    /// Pass this to [`Session::track`].
    Track(Box<Tracking>),
    /// Close the connection after all output has been sent.
    Close,
    /// Close the connection immediately: the client speaks HTTP.
    HangUp,
}

impl<N: SessionNode> Session<N> {
    /// The session of a client that has just connected.
    pub(super) fn new(front: Arc<Front>, client: Arc<RegisteredClient>, node: N) -> Self {
        let wall = node.wall();
        Self {
            access: Access::new(front.users.clone(), front.namespace.clone(), Arc::clone(&client)),
            asking: RequestContext::new(node, front.namespace.clone(), front.limits),
            namespace: front.terms,
            front,
            client,
            protocol: Protocol::default(),
            transaction: None,
            causal: crate::client::Session::default(),
            pushes: SessionPushes::default(),
            queue: VecDeque::new(),
            run: None,
            first: 0,
            is_held_back: false,
            output: BytesMut::new(),
            tally: TurnTally::default(),
            now: Instant::now(),
            wall,
        }
    }

    /// Whether the client may run commands other than `AUTH`.
    pub(super) fn is_logged_in(&self) -> bool {
        self.access.is_logged_in()
    }

    /// Reads the clocks, the client's rights and the namespace's settings once for the whole turn.
    pub(super) fn begin_turn(&mut self) {
        if self.access.follow_users(self.front.pushes.as_ref().map_or("", |it| it.0)) {
            self.pushes.are_revoked = self.pushes.subscriber.is_some();
        }
        if let Some(terms) = self.asking.node.new_terms(&self.front.namespace) {
            self.namespace = terms;
        }
        self.asking.has_history = self.namespace.has_history;
        self.now = Instant::now();
        self.wall = self.asking.node.wall();
    }

    /// The settings of its namespace.
    pub(super) fn namespace(&self) -> &NamespaceTerms {
        &self.namespace
    }

    /// When this turn began.
    pub(super) fn now(&self) -> Instant {
        self.now
    }

    /// Flushes the turn's metrics.
    pub(super) fn end_turn(&mut self) {
        self.tally.hand_over(&self.front.metrics);
    }

    /// The session's node.
    pub(super) fn node(&mut self) -> &mut N {
        &mut self.asking.node
    }

    /// The output buffer.
    pub(super) fn output(&mut self) -> &mut BytesMut {
        &mut self.output
    }

    /// Whether there is room for another request.
    pub(super) fn has_room(&self) -> bool {
        !self.is_held_back
            && !self.pushes.are_waiting
            && self.queue.len() < self.front.limits.pipeline_max as usize
            && self.asking.flow.has_room(self.output.len())
    }

    /// The number of buffered reply bytes.
    pub(super) fn reply_bytes(&self) -> usize {
        self.asking.flow.held_bytes() + self.output.len()
    }

    /// The bytes that are kept for the next `EXEC`.
    pub(super) fn transaction_bytes(&self) -> usize {
        self.transaction.as_ref().map_or(0, Transaction::bytes) + self.asking.watches.bytes()
    }

    /// Whether every request has been answered.
    pub(super) fn is_idle(&self) -> bool {
        self.queue.is_empty()
    }

    /// Whether the unread replies exceed the client's limit.
    pub(super) fn is_overfull(&self) -> bool {
        self.asking.flow.is_overfull(self.output.len())
    }

    /// Begins a request.
    pub(super) fn start(&mut self, request: Request) -> NextAction {
        if self.pushes.is_exception {
            self.start_exception(request)
        } else {
            self.dispatch(request)
        }
    }

    fn dispatch(&mut self, request: Request) -> NextAction {
        let name = Name::find(request.name());
        let is_of_collections = name.is_some_and(|name| name.row().group.is_of_collections());
        if !is_of_collections {
            self.send_run();
        }
        let Some(name) = name else {
            if let Some(at) = self.module_of(&request) {
                return self.start_in_module(at, request);
            }
            if is_http(request.name()) {
                return NextAction::HangUp;
            }
            self.refuse_unknown(&request);
            return NextAction::Go;
        };
        self.client.asks(name, self.now);
        if !name.takes(request.count()) {
            if name == Name::Exec {
                // The client assumes that its transaction has ended.
                self.transaction = None;
                self.asking.watches.take();
                self.refuse(name as usize, &RequestRefusal::ExecArity);
            } else {
                self.refuse(
                    name as usize,
                    &RequestRefusal::WrongArity { command: name.row().name },
                );
            }
            return NextAction::Go;
        }
        if self.only_listens() && self.answer_listener(name, &request) {
            return NextAction::Go;
        }
        if self.transaction.is_some() && !Transaction::is_control(name) {
            self.queue_for_exec(name, request);
            return NextAction::Go;
        }
        if is_of_collections && !self.is_on_level(name) {
            return self.start_on_collection(name, request);
        }
        if !self.queue.is_empty() && self.must_wait(name, &request) {
            return NextAction::Wait(request);
        }
        let needed = match self.access.check(name, &request) {
            Ok(needed) => needed,
            Err(refusal) => {
                self.refuse(name as usize, &refusal);
                return NextAction::Go;
            }
        };
        if self.namespace.is_closed && name.row().class != Class::Local {
            self.refuse(name as usize, &RequestRefusal::Rejected(Rejection::NoNamespace));
            return NextAction::Go;
        }
        if self.is_on_level(name) {
            return self.start_on_level(name, request);
        }
        if name == Name::Watch && !self.may_watch(&request) {
            return NextAction::Go;
        }
        self.track_keys(name, &request);
        self.note_caching(name, &request);
        let parsed = parse(name, &request, &self.terms());
        if needed == Rights::OPERATE && parsed.is_ok() {
            self.access.log_order(name, &request);
        }
        match parsed {
            Ok(Some(plan)) => self.begin(name, request.frame_bytes(), plan),
            Ok(None) => return self.start_local(name, request),
            Err(obstacle) => self.say_obstacle(name, obstacle),
        }
        NextAction::Go
    }

    fn terms(&self) -> ParseContext<'_> {
        ParseContext {
            limits: &self.front.limits,
            scripts: &self.front.scripts,
            allows_flush: self.front.allows_flush,
            namespace: &self.namespace,
            wall: self.wall,
            node: &self.asking.node,
        }
    }

    fn say_obstacle(&mut self, name: Name, obstacle: Obstacle) {
        match obstacle {
            Obstacle::Refused(refusal) => self.refuse(name as usize, &refusal),
            Obstacle::Failed(failure) => {
                self.transaction.iter_mut().for_each(Transaction::abort);
                self.say_now(name as usize, |writer| fail(&failure, writer));
            }
        }
    }

    /// Handles the response to a command.
    pub(super) fn answer(&mut self, tag: Tag, answer: StoreResult) {
        self.asking.answered(tag, &answer);
        let at = usize::try_from(tag.requests_after(self.first)).unwrap_or(usize::MAX);
        let answer = match tag.reads() {
            ReadKind::LongKey => answer.and_then(long_key::opened),
            ReadKind::NoValue | ReadKind::Key | ReadKind::Keys => match answer {
                Ok(Reply::Publishing(publishing)) => Ok(self.publish(at, *publishing)),
                answer => answer,
            },
        };
        if let Ok(Reply::Value(found)) = &answer {
            self.tally.read(found.is_some());
        }
        let is_last = at + 1 == self.queue.len();
        let place = self.queue.get_mut(at).expect("a request waits for all its answers");
        if tag.part() > 1 && matches!(place.job, Job::Single(..)) {
            return self.answer_run(at, tag.part() as usize, answer);
        }
        let answer = match answer {
            Err(failure) if is_read(place.command) => Err(failure.without_effect()),
            answer => answer,
        };
        if at == 0
            && let Job::Single(says, None) = place.job
        {
            let start = self.output.len();
            let writer = &mut Writer::new(&mut self.output, self.protocol);
            let outcome = says.say(&answer, self.wall, writer);
            if outcome != Outcome::Done {
                self.front.errors.count(&self.output[start..]);
            }
            self.leave_queue(Some(outcome));
            return self.say_known();
        }
        let sequence = self.first.wrapping_add(at as u64);
        let mut requests = self.asking.for_request(sequence, self.output.len());
        let is_known = place.job.answer(tag.part(), answer, &mut requests);
        if is_last && let Job::Many(many) = &place.job {
            self.is_held_back = many.holds_back();
        }
        if is_known && at == 0 {
            self.say_known();
        }
    }

    fn begin(&mut self, name: Name, request_bytes: usize, plan: RequestPlan) {
        let sequence = self.first.wrapping_add(self.queue.len() as u64);
        let mut requests = self.asking.for_request(sequence, self.output.len());
        let job = match plan {
            RequestPlan::Known(reply) => {
                return self.say_now(name as usize, |writer| say_reply(&reply, writer));
            }
            RequestPlan::Single(says, action) => {
                requests.ask(0, action);
                Job::Single(says, None)
            }
            RequestPlan::Many(mut many) => {
                many.ask(&mut requests);
                self.is_held_back = many.holds_back();
                Job::Many(many)
            }
        };
        self.asking.flow.begin(request_bytes);
        let is_done = job.is_done();
        let since = self.now;
        self.queue.push_back(QueuedRequest { command: name as usize, since, request_bytes, job });
        if is_done {
            self.say_known();
        }
    }

    /// Whether some of the requests in the queue must be answered before this one begins.
    #[inline]
    fn must_wait(&self, name: Name, request: &Request) -> bool {
        let (order, CommandSpec { class, keys, .. }) = (&self.asking.order, *name.row());
        // A script counts as a write while it runs, even if it only reads.
        let writes = class == Class::Write || keys == KeyPositions::Counted;
        let access = if writes { KeyAccess::Write } else { KeyAccess::Read };
        match (class, keys) {
            // A command that changes the session or every key waits for all earlier requests.
            (Class::Write, KeyPositions::None) => true,
            (Class::Local, _) => {
                matches!(
                    name,
                    Name::Hello
                        | Name::Reset
                        | Name::Quit
                        | Name::Info
                        | Name::Select
                        | Name::Exec
                        | Name::Discard
                        | Name::Unwatch
                )
            }
            (Class::Read, KeyPositions::None) | (Class::Sweep, _) => order.has_writes(),
            (Class::Read | Class::Write, _) => {
                keys.of(request).any(|at| order.must_wait(request.word(at), access))
            }
        }
    }

    /// Writes the ready replies at the front of the queue.
    fn say_known(&mut self) {
        while let Some(place) = self.queue.front_mut()
            && place.job.is_done()
        {
            self.asking.flow.release(place.job.held_bytes());
            let job = std::mem::replace(&mut place.job, Job::Answered(Bytes::new()));
            let start = self.output.len();
            let outcome = job.say(self.wall, self.protocol, &mut self.output);
            if outcome.is_some_and(|outcome| outcome != Outcome::Done) {
                self.front.errors.count(&self.output[start..]);
            }
            self.leave_queue(outcome);
        }
    }

    /// Removes the first request from the queue, and counts its outcome.
    fn leave_queue(&mut self, outcome: Option<Outcome>) {
        let Some(QueuedRequest { command, since, request_bytes, .. }) = self.queue.pop_front()
        else {
            return;
        };
        self.first = self.first.wrapping_add(1);
        if self.keeps_untracked() && is_read(command) {
            say_changed(&mut Writer::new(&mut self.output, self.protocol));
        }
        self.asking.flow.end(request_bytes);
        if let Some(outcome) = outcome {
            let time = self.now.saturating_duration_since(since);
            self.tally.add(&self.front.metrics, command, outcome, time);
        }
    }
}

/// Whether the command with this metrics index is a read.
fn is_read(command: usize) -> bool {
    ALL.get(command).is_some_and(|name| name.row().class == Class::Read)
}
