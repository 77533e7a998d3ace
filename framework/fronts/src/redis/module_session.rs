//! The session of a node without the store. It has the commands of modules, and those that any client needs.
//!
//! Every request is answered before the next one starts, so nothing is ever in flight.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use super::catalogue::write_command;
use super::client::write_client;
use super::connection::{self, CloseReason, Connection, NextAction, Session};
use super::front::{AppCommands, RedisFront};
use super::hello::write_hello;
use super::state::{SessionState, write_pong_as_push};
use crate::class::Outcome;
use crate::listener::Accepted;
use crate::namespace::Namespace;
use crate::resp::arguments::{Arguments, integer};
use crate::resp::connection_specs as specs;
use crate::resp::other_protocols::is_http;
use crate::resp::refusal::{Refusal, write_unknown_command};
use crate::resp::reply::Writer;
use crate::resp::request::Request;
use crate::resp::spec::{CommandSpec, Need};

const ROWS: [(CommandSpec, Handler); 9] = [
    (specs::AUTH, Handler::Auth),
    (specs::CLIENT, Handler::Client),
    (specs::COMMAND, Handler::Command),
    (specs::ECHO, Handler::Echo),
    (specs::HELLO, Handler::Hello),
    (specs::PING, Handler::Ping),
    (specs::QUIT, Handler::Quit),
    (specs::RESET, Handler::Reset),
    (specs::SELECT, Handler::Select),
];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Handler {
    Auth,
    Client,
    Command,
    Echo,
    Hello,
    Ping,
    Quit,
    Reset,
    Select,
}

struct ModuleSession(SessionState);

/// `AUTH` or `HELLO`, with the index of its row.
type LogIn = (usize, Request);

/// The commands that such a front has of its own.
pub(crate) fn commands() -> AppCommands {
    AppCommands { namespace: Namespace::default(), specs: ROWS.map(|(spec, _)| spec).into() }
}

/// Whether such a front has a command of this name.
#[must_use]
pub fn is_built_in(name: &[u8]) -> bool {
    ROWS.iter().any(|(spec, _)| spec.is_named(name))
}

/// Serves a client until either side closes the connection.
pub(crate) async fn serve(front: Arc<RedisFront>, accepted: Accepted) {
    connection::serve(front, accepted, ModuleSession).await;
}

impl ModuleSession {
    /// Starts a request that is for none of the front's own commands.
    fn start_in_module(&mut self, request: Request) -> NextAction<LogIn, Infallible> {
        let state = &mut self.0;
        match state.front.find_in_modules(request.name()) {
            Some(at) => match state.check_in_module(at, &request) {
                Ok(()) => return NextAction::Module(at, request),
                Err(refusal) => {
                    let command = state.front.module_index(at);
                    state.reply(command, Duration::ZERO, |writer| refusal.write(writer));
                }
            },
            None if is_http(request.name()) => return NextAction::HangUp,
            None => self.write_last(|writer| write_unknown_command(&request, writer)),
        }
        NextAction::Go
    }

    /// Runs one of the front's own commands, and writes its reply unless it is refused. Returns whether it has, which a login
    /// has not yet.
    fn run(
        &mut self,
        (spec, handler): &(CommandSpec, Handler),
        request: &Request,
    ) -> Result<bool, Refusal> {
        let (state, command) = (&mut self.0, spec.name);
        if !spec.takes(request.count()) || *handler == Handler::Ping && request.count() > 2 {
            return Err(Refusal::WrongArity { command });
        }
        if state.only_listens() && !matches!(handler, Handler::Quit | Handler::Reset) {
            if *handler != Handler::Ping {
                return Err(Refusal::WhileSubscribed { command });
            }
            write_pong_as_push(request, &mut state.writer());
            return Ok(true);
        }
        Refusal::unless_short(command, request)?;
        let need =
            if *handler == Handler::Client { specs::client_needs(request) } else { Need::Nothing };
        state.access.check(spec, need, request)?;
        if need == Need::Operate {
            state.access.log_operation(spec, request);
        }
        let (front, client) = (Arc::clone(&state.front), Arc::clone(&state.client));
        match handler {
            Handler::Auth | Handler::Hello => return Ok(false),
            Handler::Client => write_client(request, &client, &front, &mut state.writer())?,
            Handler::Command => write_command(request, &front.all_commands(), &mut state.writer())?,
            Handler::Ping if request.count() == 1 => state.writer().simple("PONG"),
            Handler::Ping | Handler::Echo => state.writer().bulk(request.word(1)),
            Handler::Reset => {
                state.reset();
                state.writer().simple("RESET");
            }
            Handler::Select if integer(request.word(1))? != 0 => {
                return Err(Refusal::NoSuchDatabase);
            }
            Handler::Select | Handler::Quit => state.writer().simple("OK"),
        }
        Ok(true)
    }

    /// Counts a command, and writes its refusal if it has one.
    fn end(&mut self, at: usize, result: Result<(), Refusal>) {
        self.0.reply(at, Duration::ZERO, |writer| match result {
            Ok(()) => Outcome::Done,
            Err(refusal) => refusal.write(writer),
        });
    }
}

impl Session for ModuleSession {
    type Work = LogIn;
    type Blocked = Infallible;

    const ARGUMENTS_MAX: u32 = u32::MAX;

    fn state(&self) -> &SessionState {
        &self.0
    }

    fn state_mut(&mut self) -> &mut SessionState {
        &mut self.0
    }

    fn begin_turn(&mut self) {
        self.0.begin_turn();
    }

    fn poll_answers(&mut self, _: &mut Context<'_>) -> Poll<()> {
        Poll::Pending
    }

    fn take_answers(&mut self) {}

    fn start(&mut self, request: Request) -> NextAction<LogIn, Infallible> {
        let Some(at) = ROWS.iter().position(|(spec, _)| spec.is_named(request.name())) else {
            return self.start_in_module(request);
        };
        self.0.asks(at);
        match self.run(&ROWS[at], &request) {
            Ok(false) => return NextAction::Perform((at, request)),
            result => self.end(at, result.map(drop)),
        }
        if ROWS[at].1 == Handler::Quit { NextAction::Close } else { NextAction::Go }
    }

    fn flush(&mut self) {}

    async fn perform(&mut self, (at, request): LogIn) -> bool {
        let (id, state) = (self.0.client.id(), &mut self.0);
        let result = match ROWS[at].1 {
            Handler::Auth => state.auth(&request).await.map(|()| state.writer().ok()),
            _ => state.hello(&request).await.map(|()| write_hello(id, &mut state.writer())),
        };
        let is_refused = result.is_err();
        self.begin_turn();
        self.end(at, result);
        is_refused
    }

    async fn block(
        _: &mut Connection<Self>,
        never: Infallible,
        _: Pin<&mut impl Future<Output = ()>>,
    ) -> Result<bool, CloseReason> {
        match never {}
    }

    fn write_last(&mut self, write: impl FnOnce(&mut Writer<'_>) -> Outcome) {
        self.0.reply(self.0.front.unknown_index(), Duration::ZERO, write);
    }

    fn has_room(&self) -> bool {
        !self.0.pushes.are_waiting
            && self.0.output.len() <= self.0.front.limits.output_bytes_max as usize / 2
    }

    fn is_idle(&self) -> bool {
        true
    }

    fn reply_bytes(&self) -> usize {
        self.0.output.len()
    }

    fn prepared_bytes(&self) -> usize {
        0
    }

    fn is_overfull(&self) -> bool {
        self.0.output.len() > self.0.front.limits.output_bytes_max as usize
    }
}
