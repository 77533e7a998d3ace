//! One client's session: accepts requests, sends commands to the store, and writes replies in
//! order.
//!
//! The session does no I/O. The caller passes in requests and responses; commands go to a
//! [`SessionNode`], and replies are appended to the output buffer. Requests start in arrival order
//! and run concurrently, so their commands complete in any order. Each request has an entry in a
//! queue, and replies at the front are written as soon as they are ready. A multi-step request
//! blocks later requests until it has sent its last command. Commands on the same key wait for each
//! other unless they only read, or share one change (see `runs.rs`). A pipeline therefore gets the same replies as sequential requests.

mod levels;
mod modules;
mod multi;
mod own;
mod plain;
mod pushes;
mod queue;
mod runs;
#[cfg(test)]
mod tests;

use std::cell::OnceCell;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Instant;

use peer_ring_core::actor::Wall;
use peer_ring_fronts::class::{Class, Outcome};
use peer_ring_fronts::redis::state::SessionState;
use peer_ring_fronts::resp::Effect;
use peer_ring_fronts::resp::arguments::Arguments;
use peer_ring_fronts::resp::failure::fail;
use peer_ring_fronts::resp::other_protocols::is_http;
use peer_ring_fronts::resp::refusal::Refusal;
use peer_ring_fronts::resp::spec::Need;
use peer_ring_fronts::{CommandSpec, KeyPositions, Request, Tracking, TrackingMode};
use peer_ring_kv_core::long_action;
use peer_ring_kv_core::resp::exec::Exec;
use peer_ring_kv_core::resp::job::{Job, RequestPlan};
use peer_ring_kv_core::resp::key_order::KeyAccess;
use peer_ring_kv_core::resp::node::{RequestContext, SessionNode};
use peer_ring_kv_core::resp::parse::{Obstacle, ParseContext, parse};
use peer_ring_kv_core::resp::refusal::RequestRefusal;
use peer_ring_kv_core::resp::reply_format::{ReplyFormat, StoreResult, write_reply};
use peer_ring_kv_core::resp::run::SentRun;
use peer_ring_kv_core::resp::tag::{ReadKind, Tag};
use peer_ring_kv_core::resp::terms::NamespaceTerms;
use peer_ring_kv_core::resp::transaction::Transaction;

use super::attempts::Attempts;
use super::front::StoreFront;
use super::levels::LevelRequest;
use crate::app::Reply;
use crate::redis::command::{ROWS, find};
use crate::redis::row::{Handler, PlannedCommand, Row, SessionCommand};
use crate::rejection::Rejection;
use runs::Run;

/// A client's session.
pub(super) struct Session<N> {
    pub(super) state: SessionState,
    pub(super) store: Arc<StoreFront>,
    namespace: NamespaceTerms,
    pub(super) asking: RequestContext<N>,
    transaction: Option<Transaction>,
    causal: crate::client::Session,
    /// The client's mode, if its subscriber tracks its keys.
    tracked: TrackingMode,
    /// Whether the last command was `CLIENT CACHING`.
    is_exception: bool,
    queue: VecDeque<QueuedRequest>,
    run: Option<Run>,
    /// The runs in flight, each with the number of its first open request.
    sent_runs: VecDeque<(u64, SentRun)>,
    /// What transactions and scripts have left to modules, by the number of the request and the place in it.
    effects: BTreeMap<(u64, usize), VecDeque<Effect>>,
    /// Whether the request that starts has had to wait for another on its key.
    has_waited: bool,
    /// The number of the request at the front of the queue, counted from the connection's start.
    first: u64,
    /// Whether the last request in the queue still has commands to send.
    is_held_back: bool,
    /// The time of this turn, once something has needed it.
    wall: OnceCell<Wall>,
}

/// A request in the queue.
struct QueuedRequest {
    /// The command's index in the metrics.
    command: usize,
    since: Instant,
    request_bytes: usize,
    job: Job,
}

/// What the caller must do after starting a request. The result of attempts goes to [`Session::end_attempts`].
pub(super) type NextAction = peer_ring_fronts::redis::connection::NextAction<Work, Box<Attempts>>;

/// A request that is awaited before the next one starts.
pub(super) enum Work {
    /// Collect the node's information and pass it to [`Session::write_info`].
    Info(Request),
    /// Pass this request to [`Session::serve`].
    OnLevel(&'static Row, Box<LevelRequest>),
    /// Pass this `AUTH` or `HELLO` to [`Session::log_in`].
    LogIn(&'static Row, Request),
    /// Pass this to [`Session::track`].
    Track(Box<Tracking>),
}

impl<N: SessionNode> Session<N> {
    /// The session of a client that has just connected.
    pub(super) fn new(state: SessionState, store: Arc<StoreFront>, node: N) -> Self {
        Self {
            asking: RequestContext::new(node, state.front.namespace.clone(), state.front.limits),
            namespace: store.terms,
            state,
            store,
            transaction: None,
            causal: crate::client::Session::default(),
            tracked: TrackingMode::Off,
            is_exception: false,
            queue: VecDeque::new(),
            run: None,
            sent_runs: VecDeque::new(),
            effects: BTreeMap::new(),
            has_waited: false,
            first: 0,
            is_held_back: false,
            wall: OnceCell::new(),
        }
    }

    /// Reads the clocks, the client's rights and the namespace's settings once for the whole turn.
    pub(super) fn begin_turn(&mut self) {
        self.state.begin_turn();
        if let Some(terms) = self.asking.node.new_terms(&self.state.front.namespace) {
            self.namespace = terms;
        }
        self.asking.has_history = self.namespace.has_history;
        self.wall.take();
    }

    fn wall(&self) -> Wall {
        *self.wall.get_or_init(|| self.asking.node.wall())
    }

    /// The settings of its namespace.
    pub(super) fn namespace(&self) -> &NamespaceTerms {
        &self.namespace
    }

    /// The session's node.
    pub(super) fn node(&mut self) -> &mut N {
        &mut self.asking.node
    }

    /// Whether there is room for another request.
    pub(super) fn has_room(&self) -> bool {
        !self.is_held_back
            && !self.state.pushes.are_waiting
            && self.queue.len() < self.state.front.limits.pipeline_max as usize
            && self.asking.flow.has_room(self.state.output.len())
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
        self.asking.flow.is_overfull(self.state.output.len())
    }

    /// Begins a request.
    #[inline]
    pub(super) fn start(&mut self, request: Request) -> NextAction {
        if self.start_plain(&request) {
            return NextAction::Go;
        }
        if self.is_exception { self.start_exception(request) } else { self.dispatch(request) }
    }

    fn dispatch(&mut self, request: Request) -> NextAction {
        let row = find(request.name());
        let travels_as_words = row.is_some_and(Row::travels_as_words);
        let has_waited = std::mem::take(&mut self.has_waited);
        if !travels_as_words && !row.is_some_and(|row| self.may_continue_run(row, &request)) {
            self.send_run();
        }
        let Some(row) = row else {
            if let Some(at) = self.state.front.find_in_modules(request.name()) {
                return self.start_in_module(at, request);
            }
            if is_http(request.name()) {
                return NextAction::HangUp;
            }
            self.refuse_unknown(&request);
            return NextAction::Go;
        };
        self.state.asks(row.index);
        if !row.spec.takes(request.count()) {
            if matches!(row.handler, Handler::Session(SessionCommand::Exec)) {
                // The client assumes that its transaction has ended.
                self.transaction = None;
                self.asking.watches.take();
                self.refuse(row.index, &RequestRefusal::ExecArity);
            } else {
                self.refuse(row.index, &Refusal::WrongArity { command: row.spec.name }.into());
            }
            return NextAction::Go;
        }
        if self.state.only_listens() && self.answer_listener(row, &request) {
            return NextAction::Go;
        }
        if self.transaction.is_some() && !row.is_never_queued {
            self.queue_for_exec(row, request);
            return NextAction::Go;
        }
        if travels_as_words && !self.is_on_level(row) {
            return self.start_on_collection(row, request);
        }
        if !self.queue.is_empty() && self.must_wait(row, &request) {
            self.has_waited = true;
            return NextAction::Wait(request);
        }
        let need = row.need(&request);
        if let Err(refusal) = self.state.access.check(&row.spec, need, &request) {
            self.refuse(row.index, &refusal.into());
            return NextAction::Go;
        }
        if self.namespace.is_closed && row.spec.class != Class::Local {
            self.refuse(row.index, &RequestRefusal::Rejected(Rejection::NoNamespace));
            return NextAction::Go;
        }
        if self.is_on_level(row) {
            return self.start_on_level(row, request);
        }
        if matches!(row.handler, Handler::Plan(PlannedCommand::Watch))
            && !self.may_watch(row, &request)
        {
            return NextAction::Go;
        }
        self.track_keys(row, &request);
        let parsed = parse(row, &request, &self.terms());
        if need == Need::Operate && parsed.is_ok() {
            self.state.access.log_operation(&row.spec, &request);
        }
        match parsed {
            Ok(Some(plan @ RequestPlan::Single(ReplyFormat::Ran, _))) => {
                return self.start_on_string(row, request, plan);
            }
            Ok(Some(plan)) if has_waited || self.run.is_some() => {
                return self.start_on_string(row, request, plan);
            }
            Ok(Some(plan)) => self.begin(row, request.frame_bytes(), plan),
            Ok(None) => return self.start_local(row, request),
            Err(obstacle) => self.write_obstacle(row, obstacle),
        }
        NextAction::Go
    }

    /// Checks that the client may run a request.
    #[inline]
    fn check_access(&self, row: &'static Row, request: &Request) -> Result<(), RequestRefusal> {
        Ok(self.state.access.check(&row.spec, row.need(request), request)?)
    }

    fn terms(&self) -> ParseContext<'_> {
        ParseContext {
            limits: &self.state.front.limits,
            scripts: &self.store.scripts,
            allows_flush: self.store.allows_flush,
            namespace: &self.namespace,
            wall: &self.wall,
            node: &self.asking.node,
        }
    }

    fn write_obstacle(&mut self, row: &'static Row, obstacle: Obstacle) {
        match obstacle {
            Obstacle::Refused(refusal) => self.refuse(row.index, &refusal),
            Obstacle::Failed(failure) => {
                self.transaction.iter_mut().for_each(Transaction::abort);
                self.write_now(row.index, |writer| fail(&failure, writer));
            }
        }
    }

    /// Handles the response to a command.
    pub(super) fn answer(&mut self, tag: Tag, answer: StoreResult) {
        self.asking.answered(tag, &answer);
        let at = usize::try_from(tag.requests_after(self.first)).unwrap_or(usize::MAX);
        let answer = match tag.reads() {
            ReadKind::LongKey => answer.and_then(long_action::opened),
            ReadKind::NoValue | ReadKind::Key | ReadKind::Keys => match answer {
                Ok(Reply::Publishing(publishing)) => Ok(self.publish(at, *publishing)),
                answer => answer,
            },
        };
        if let Ok(Reply::Value(found)) = &answer {
            self.state.tally.read(found.is_some());
        }
        let is_last = at + 1 == self.queue.len();
        let place = self.queue.get_mut(at).expect("a request waits for all its answers");
        if tag.part() > 1 && matches!(place.job, Job::Single(..)) {
            return self.answer_run(at, tag.part(), answer);
        }
        let answer = match answer {
            Err(failure) if is_read(place.command) => Err(failure.without_effect()),
            answer => answer,
        };
        if at == 0
            && let Job::Single(format, None) = place.job
        {
            let start = self.state.output.len();
            let wall = || *self.wall.get_or_init(|| self.asking.node.wall());
            let outcome = format.write(&answer, wall, &mut self.state.writer());
            if outcome != Outcome::Done {
                self.state.front.errors.count(&self.state.output[start..]);
            }
            self.leave_queue(Some(outcome));
            return self.write_known();
        }
        let sequence = self.first.wrapping_add(at as u64);
        let mut requests = self.asking.for_request(sequence, self.state.output.len());
        let is_known = place.job.answer(tag.part(), answer, &mut requests);
        if is_last && let Job::Many(many) = &place.job {
            self.is_held_back = many.holds_back();
        }
        for (place, effect) in place.job.exec().map(Exec::take_effects).unwrap_or_default() {
            self.keep_effect(at, place, effect);
        }
        if is_known && at == 0 {
            self.write_known();
        }
    }

    fn begin(&mut self, row: &'static Row, request_bytes: usize, plan: RequestPlan) {
        let mut requests = self.asking.for_request(self.next_sequence(), self.state.output.len());
        let job = match plan {
            RequestPlan::Known(reply) => {
                return self.write_now(row.index, |writer| write_reply(&reply, writer));
            }
            RequestPlan::Single(format, action) => {
                requests.ask(0, action);
                Job::Single(format, None)
            }
            RequestPlan::Many(mut many) => {
                many.ask(&mut requests);
                self.is_held_back = many.holds_back();
                Job::Many(many)
            }
        };
        let is_done = job.is_done();
        self.enqueue(row, request_bytes, job);
        if is_done {
            self.write_known();
        }
    }

    /// Whether some of the requests in the queue must be answered before this one begins.
    #[inline]
    fn must_wait(&self, row: &'static Row, request: &Request) -> bool {
        let (order, CommandSpec { class, keys, .. }) = (&self.asking.order, row.spec);
        // A script counts as a write while it runs, even if it only reads.
        let writes = class == Class::Write || keys == KeyPositions::Counted;
        let access = if writes { KeyAccess::Write } else { KeyAccess::Read };
        match (class, keys) {
            // A command that changes the session or every key waits for all earlier requests.
            (Class::Write, KeyPositions::None) => true,
            (Class::Local, _) => row.is_barrier,
            (Class::Read, KeyPositions::None) | (Class::Sweep, _) => order.has_writes(),
            (Class::Read | Class::Write, _) => {
                keys.of(request).any(|at| order.must_wait(request.word(at), access))
            }
        }
    }
}

/// Whether the command with this metrics index is a read.
fn is_read(command: usize) -> bool {
    ROWS.get(command).is_some_and(|row| row.spec.class == Class::Read)
}
