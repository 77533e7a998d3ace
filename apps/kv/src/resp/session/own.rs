//! Requests that a session answers locally.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use peer_ring_fronts::class::Outcome;
use peer_ring_fronts::redis::catalogue::write_command;
use peer_ring_fronts::redis::client::write_client;
use peer_ring_fronts::redis::hello::write_hello;
use peer_ring_fronts::resp::arguments::Arguments;
use peer_ring_fronts::resp::refusal::{Refusal, write_unknown_command};
use peer_ring_fronts::{Request, TrackingMode, Writer};
use peer_ring_kv_core::resp::job::Job;
use peer_ring_kv_core::resp::node::SessionNode;
use peer_ring_kv_core::resp::refusal::RequestRefusal;
use peer_ring_kv_core::resp::transaction::Transaction;

use super::{NextAction, QueuedRequest, Session, Work};
use crate::redis::command::named;
use crate::redis::row::{Handler, Row, SessionCommand};
use crate::redis::times::integer;
use crate::resp::acl::write_acl;
use crate::resp::settings::write_config;

impl<N: SessionNode> Session<N> {
    /// Starts a request that does not involve the store.
    pub(super) fn start_local(&mut self, row: &'static Row, request: Request) -> NextAction {
        let Handler::Session(command) = row.handler else { unreachable!("any other has a plan") };
        if let Err(refusal) = Refusal::unless_short(row.spec.name, &request) {
            self.refuse(row.index, &refusal.into());
            return NextAction::Go;
        }
        let (front, client) = (Arc::clone(&self.state.front), Arc::clone(&self.state.client));
        match command {
            SessionCommand::Acl => {
                self.write_local(row, |writer| write_acl(&request, &client, &front, writer))
            }
            SessionCommand::Auth | SessionCommand::Hello => {
                return NextAction::Perform(Work::LogIn(row, request));
            }
            SessionCommand::Client => {
                self.note_caching(&request);
                if let Some(tracking) = self.start_tracking(&request) {
                    return tracking;
                }
                self.write_local(row, |writer| {
                    Ok(write_client(&request, &client, &front, writer)?)
                });
            }
            SessionCommand::Command => {
                let all = front.all_commands();
                self.write_local(row, |writer| Ok(write_command(&request, &all, writer)?));
            }
            SessionCommand::Config => {
                let (namespace, bytes_max) = (self.namespace, self.asking.node.memory_bytes_max());
                self.write_local(row, |writer| {
                    write_config(&request, (&front, &namespace), bytes_max, writer)
                });
            }
            SessionCommand::Info => return NextAction::Perform(Work::Info(request)),
            SessionCommand::Quit => {
                self.write_status(row, "OK");
                return NextAction::Close;
            }
            SessionCommand::Reset => {
                self.reset();
                self.write_status(row, "RESET");
            }
            SessionCommand::Select => match self.select(&request) {
                Ok(()) => self.write_status(row, "OK"),
                Err(refusal) => self.refuse(row.index, &refusal),
            },
            SessionCommand::Multi => self.begin_transaction(row),
            SessionCommand::Exec => self.run_transaction(row),
            SessionCommand::Discard => self.discard_transaction(row),
            SessionCommand::Unwatch => self.unwatch(row),
        }
        NextAction::Go
    }

    /// Answers `AUTH` or `HELLO`. Returns whether it has refused, which may have taken long.
    pub(in crate::resp) async fn log_in(&mut self, row: &'static Row, request: &Request) -> bool {
        let is_hello = matches!(row.handler, Handler::Session(SessionCommand::Hello));
        let result = match is_hello {
            true => self.state.hello(request).await,
            false => self.state.auth(request).await,
        };
        self.begin_turn();
        let (id, is_refused) = (self.state.client.id(), result.is_err());
        match result {
            Ok(()) if is_hello => self.write_now(row.index, |writer| {
                write_hello(id, writer);
                Outcome::Done
            }),
            Ok(()) => self.write_status(row, "OK"),
            Err(refusal) => self.refuse(row.index, &refusal.into()),
        }
        is_refused
    }

    /// Writes the reply to `INFO`.
    pub(in crate::resp) fn write_info(&mut self, text: &str) {
        self.write_now(named("info").index, |writer| {
            writer.verbatim(text);
            Outcome::Done
        });
    }

    /// Rejects a request, and aborts the open transaction, if any.
    pub(super) fn refuse(&mut self, command: usize, refusal: &RequestRefusal) {
        self.transaction.iter_mut().for_each(Transaction::abort);
        self.write_refusal(command, refusal);
    }

    pub(super) fn write_status(&mut self, row: &'static Row, text: &str) {
        self.write_now(row.index, |writer| {
            writer.simple(text);
            Outcome::Done
        });
    }

    pub(super) fn write_refusal(&mut self, command: usize, refusal: &RequestRefusal) {
        self.write_now(command, |writer| {
            writer.error(refusal.code(), refusal);
            Outcome::Refused
        });
    }

    /// Rejects an unknown command.
    pub(super) fn refuse_unknown(&mut self, request: &Request) {
        self.transaction.iter_mut().for_each(Transaction::abort);
        self.write_now(self.state.front.unknown_index(), |writer| {
            write_unknown_command(request, writer)
        });
    }

    fn select(&mut self, request: &Request) -> Result<(), RequestRefusal> {
        let number = u8::try_from(integer(request.word(1))?).or(Err(Refusal::NoSuchDatabase))?;
        self.asking
            .select(self.state.front.namespace.database(number).ok_or(Refusal::NoSuchDatabase)?);
        self.state.client.set_database(number);
        Ok(())
    }

    fn reset(&mut self) {
        self.state.reset();
        self.transaction = None;
        self.asking.watches.take();
        self.asking.select(self.state.front.namespace.clone());
        self.causal = crate::client::Session::default();
        (self.tracked, self.is_exception) = (TrackingMode::Off, false);
    }

    /// Writes a reply, or the refusal that `write` returns before it has written anything.
    fn write_local(
        &mut self,
        row: &'static Row,
        write: impl FnOnce(&mut Writer<'_>) -> Result<(), RequestRefusal>,
    ) {
        self.write_now(row.index, |writer| match write(writer) {
            Ok(()) => Outcome::Done,
            Err(refusal) => {
                writer.error(refusal.code(), &refusal);
                Outcome::Refused
            }
        });
    }

    /// Writes a local reply, in request order.
    pub(in crate::resp) fn write_now(
        &mut self,
        command: usize,
        write: impl FnOnce(&mut Writer<'_>) -> Outcome,
    ) {
        self.write_after(command, Duration::ZERO, write);
    }

    /// The same for a request that has taken this time.
    pub(super) fn write_after(
        &mut self,
        command: usize,
        time: Duration,
        write: impl FnOnce(&mut Writer<'_>) -> Outcome,
    ) {
        if self.queue.is_empty() {
            return self.state.reply(command, time, write);
        }
        let mut reply = BytesMut::new();
        let outcome = write(&mut Writer::new(&mut reply, self.state.protocol));
        if outcome != Outcome::Done {
            self.state.front.errors.count(&reply);
        }
        self.asking.flow.hold(reply.len());
        let job = Job::Answered(Bytes::from(reply));
        self.queue.push_back(QueuedRequest {
            command,
            since: self.state.now,
            request_bytes: 0,
            job,
        });
        self.state.tally.add(&self.state.front.metrics, command, outcome, time);
    }
}
