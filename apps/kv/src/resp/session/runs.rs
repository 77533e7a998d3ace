//! Sends neighbours in a pipeline as one change.
//!
//! Commands on one key wait for each other, which would take a round trip each. So those that follow each other form a
//! **run**: commands on collections with one hash tag, and writes of strings or expiry times with the key of the command before.
//! A run is one change, so their order holds. Each has its own reply, and its own errors.

use std::time::Duration;

use peer_ring::security::Rights;
use peer_ring_fronts::class::Class;
use peer_ring_fronts::redis::tracking::write_changed;
use peer_ring_fronts::resp::arguments::Arguments;
use peer_ring_fronts::resp::failure::fail;
use peer_ring_fronts::{KeyPositions, Request};
use peer_ring_kv_core::resp::job::{Job, RequestPlan};
use peer_ring_kv_core::resp::node::SessionNode;
use peer_ring_kv_core::resp::parse::Obstacle;
use peer_ring_kv_core::resp::refusal::RequestRefusal;
use peer_ring_kv_core::resp::reply_format::{ReplyFormat, StoreResult, write_reply};
use peer_ring_kv_core::resp::run::SentRun;

use super::{NextAction, QueuedRequest, Session};
use crate::app::Action;
use crate::redis::row::{Handler, Row};
use crate::redis::{KeyOp, Op, Program, SetOp, Value, Words, position};
use crate::rejection::Rejection;
use crate::resp::attempts::{Attempts, KEYS_MAX};

/// The most commands in a run, and the most bytes of their requests.
const COMMANDS_MAX: usize = 64;
const REQUEST_BYTES_MAX: usize = 64 << 10;
/// The most words of their requests. Each may name an element whose page is on disk, for which the whole run starts again.
const WORDS_MAX: usize = 512;

/// A run that is not sent yet. Its requests are in the queue.
pub(super) struct Run {
    /// The number of its first request.
    sequence: u64,
    program: Program,
    request_bytes: usize,
    words: usize,
}

enum Plan {
    Change(Program),
    Attempts(Attempts),
}

impl<N: SessionNode> Session<N> {
    pub(super) fn start_on_collection(
        &mut self,
        row: &'static Row,
        request: Request,
    ) -> NextAction {
        let plan = match self.plan_on_collection(row, &request) {
            Ok(plan) => plan,
            Err(obstacle) => {
                self.write_obstacle(row, obstacle);
                return NextAction::Go;
            }
        };
        if !matches!(&plan, Plan::Change(program) if self.may_join(program, &request)) {
            self.send_run();
        }
        let is_alone = matches!(plan, Plan::Attempts(_));
        if !self.queue.is_empty() && (is_alone || self.must_wait(row, &request)) {
            return NextAction::Wait(request);
        }
        self.track_keys(row, &request);
        match plan {
            Plan::Attempts(attempts) => {
                self.state.client.set_blocked(attempts.timeout.is_some());
                NextAction::Block(attempts.into())
            }
            Plan::Change(program) => self.add_to_run(row, &request, program),
        }
    }

    /// Whether a command that does not travel as words may write the key of the run's last command.
    #[inline]
    pub(super) fn may_continue_run(&self, row: &Row, request: &Request) -> bool {
        let Some(last) = self.run.as_ref().and_then(|run| run.program.ops.last()) else {
            return false;
        };
        matches!((row.handler, row.spec.keys), (Handler::Parse(_), KeyPositions::First))
            && row.spec.class == Class::Write
            && last.keys().next().is_some_and(|key| Some(&key[..]) == request.get(1))
    }

    /// Starts a parsed request that may begin a run, or continue it.
    pub(super) fn start_on_string(
        &mut self,
        row: &'static Row,
        request: Request,
        plan: RequestPlan,
    ) -> NextAction {
        match self.as_program(plan) {
            RequestPlan::Single(ReplyFormat::Ran, Action::Redis(program))
                if self.suits_a_run(&program)
                    && (self.run.is_none() || self.may_join(&program, &request)) =>
            {
                self.add_to_run(row, &request, *program)
            }
            plan if self.run.is_none() => {
                self.begin(row, request.frame_bytes(), plan);
                NextAction::Go
            }
            // The run has its key.
            _ => {
                self.send_run();
                NextAction::Wait(request)
            }
        }
    }

    /// Whether it writes one key, and has a small reply. A history would count a whole run against its limits.
    fn suits_a_run(&self, program: &Program) -> bool {
        matches!(program.ops[..], [Op::Key(..)])
            && !program.shows_values()
            && !self.namespace.has_history
    }

    /// Turns a plain `SET` into a program, where it is a change anyway.
    fn as_program(&self, plan: RequestPlan) -> RequestPlan {
        let RequestPlan::Single(ReplyFormat::Ok, Action::Put { key, value, expires }) = &plan
        else {
            return plan;
        };
        if !self.namespace.is_agreed
            || self.namespace.has_history
            || !self.asking.node.is_finalized()
        {
            return plan;
        }
        let (value, expires) = (value.clone(), *expires);
        let set = SetOp { value, expires, keeps_ttl: false, must_exist: None, gets: false };
        let (at, op) = (position([key].into_iter()), Op::Key(key.clone(), KeyOp::Set(set)));
        let program = at.and_then(|at| self.terms().program(at, vec![op], Vec::new()));
        program.map_or(plan, |it| RequestPlan::Single(ReplyFormat::Ran, Action::Redis(it.into())))
    }

    fn add_to_run(&mut self, row: &'static Row, request: &Request, program: Program) -> NextAction {
        let (request_bytes, sequence) =
            (request.frame_bytes(), self.first.wrapping_add(self.queue.len() as u64));
        match &mut self.run {
            Some(run) => {
                run.program.ops.extend(program.ops);
                run.request_bytes += request_bytes;
                run.words += request.count();
            }
            None => {
                self.run = Some(Run { sequence, program, request_bytes, words: request.count() })
            }
        }
        self.asking.flow.begin(request_bytes);
        let job = Job::Single(ReplyFormat::Ran, None);
        self.queue.push_back(QueuedRequest {
            command: row.index,
            since: self.state.now,
            request_bytes,
            job,
        });
        NextAction::Go
    }

    /// Sends the run, if there is one. The part of its tag is its length.
    #[inline]
    pub(in crate::resp) fn send_run(&mut self) {
        if let Some(Run { sequence, program, .. }) = self.run.take()
            && let Some(sent) = SentRun::send(
                program,
                &mut self.asking.for_request(sequence, self.state.output.len()),
            )
        {
            self.sent_runs.push_back((sequence, sent));
        }
    }

    /// Handles an answer to a run, whose first open request has this place in the queue.
    pub(super) fn answer_run(&mut self, at: usize, part: u32, answer: StoreResult) {
        let sequence = self.first.wrapping_add(at as u64);
        let index = self.sent_runs.iter().position(|(first, _)| *first == sequence);
        let (_, sent) = index
            .and_then(|it| self.sent_runs.remove(it))
            .expect("a run is kept until it is answered");
        // Between its requests lie only those that were refused.
        let mut places = self.queue.range_mut(at..).enumerate().filter(|(_, it)| !it.job.is_done());
        let mut next_place = || places.next().expect("each command of a run has a request");
        let mut requests = self.asking.for_request(self.first, self.state.output.len());
        let rest = sent.answer(part, answer, |answer| {
            let (_, place) = next_place();
            let only_reads = super::is_read(place.command);
            let answer = answer.map_err(|it| if only_reads { it.without_effect() } else { it });
            _ = place.job.answer(0, answer, &mut requests);
        });
        if let Some(mut rest) = rest {
            let sequence = sequence.wrapping_add(next_place().0 as u64);
            rest.send_next(&mut self.asking.for_request(sequence, self.state.output.len()));
            self.sent_runs.push_back((sequence, rest));
        }
        self.write_known();
    }

    /// Whether a blocked client is still its user, and has the rights to take elements.
    pub(in crate::resp) fn may_go_on(&mut self, attempts: &Attempts) -> bool {
        let had_password = self.state.access.has_password();
        self.begin_turn();
        let (access, writes) = (&self.state.access, attempts.row.writes());
        let needed = if writes { Rights::READ | Rights::WRITE } else { Rights::READ };
        had_password == access.has_password()
            && attempts.keys().all(|key| access.rights_on(key).contains(needed))
    }

    /// Writes the reply to a request that took attempts, of which the last took this time.
    pub(in crate::resp) fn end_attempts(
        &mut self,
        row: &'static Row,
        result: &Result<Value, peer_ring::Failure>,
        time: Duration,
    ) {
        self.state.client.set_blocked(false);
        self.begin_turn();
        self.write_after(row.index, time, |writer| match result {
            Ok(reply) => write_reply(reply, writer),
            Err(failure) => fail(failure, writer),
        });
        if self.keeps_untracked() && super::is_read(row.index) {
            write_changed(&mut self.state.writer());
        }
    }

    fn plan_on_collection(&self, row: &'static Row, request: &Request) -> Result<Plan, Obstacle> {
        self.check_access(row, request)?;
        if self.namespace.is_closed {
            return Err(RequestRefusal::Rejected(Rejection::NoNamespace).into());
        }
        row.check_limits(request, &self.state.front.limits)?;
        let (words, terms) = (Words::new(row, request.all(0..request.count())), self.terms());
        Ok(match Attempts::of(row, &words, self.asking.database(), &terms) {
            Some(_) if words.keys().count() > KEYS_MAX => {
                return Err(RequestRefusal::TooManyTried { keys_max: KEYS_MAX }.into());
            }
            Some(attempts) => Plan::Attempts(attempts),
            None => Plan::Change(terms.program(
                position(words.keys())?,
                vec![Op::Collection(words.into())],
                Vec::new(),
            )?),
        })
    }

    fn may_join(&self, next: &Program, request: &Request) -> bool {
        let bytes_max = REQUEST_BYTES_MAX.min(self.state.front.limits.value_bytes_max as usize / 2);
        self.run.as_ref().is_some_and(|Run { program, request_bytes, words, .. }| {
            program.position == next.position
                && program.ops.len() < COMMANDS_MAX
                && request_bytes + request.frame_bytes() <= bytes_max
                && words + request.count() <= WORDS_MAX
                && (!next.shows_values()
                    || self.asking.flow.expects_small_replies(program.ops.len() + 1))
        })
    }
}
