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
use crate::redis::command::Name;
use crate::redis::times::integer;
use crate::resp::acl::write_acl;
use crate::resp::settings::write_config;

impl<N: SessionNode> Session<N> {
    /// Starts a request that does not involve the store.
    pub(super) fn start_local(&mut self, name: Name, request: Request) -> NextAction {
        if name == Name::Client
            && let Some(tracking) = self.start_tracking(&request)
        {
            return tracking;
        }
        match name {
            Name::Info => return NextAction::Perform(Work::Info(request)),
            Name::Hello => {
                if let Err(refusal) = self.hello(&request) {
                    self.refuse(name as usize, &refusal);
                }
            }
            Name::Auth => match self.state.access.auth(&request) {
                Ok(()) => self.write_local(name, &request),
                Err(refusal) => self.refuse(name as usize, &refusal.into()),
            },
            Name::Reset => {
                self.state.reset();
                self.transaction = None;
                self.asking.watches.take();
                self.asking.select(self.state.front.namespace.clone());
                self.causal = crate::client::Session::default();
                (self.tracked, self.is_exception) = (TrackingMode::Off, false);
                self.write_status(name, "RESET");
            }
            Name::Select => match self.select(&request) {
                Ok(()) => self.write_status(name, "OK"),
                Err(refusal) => self.refuse(name as usize, &refusal),
            },
            Name::Multi | Name::Exec | Name::Discard | Name::Unwatch => self.control(name),
            _ => self.write_local(name, &request),
        }
        if name == Name::Quit { NextAction::Close } else { NextAction::Go }
    }

    /// Writes the reply to `INFO`.
    pub(in crate::resp) fn write_info(&mut self, text: &str) {
        self.write_now(Name::Info as usize, |writer| {
            writer.verbatim(text);
            Outcome::Done
        });
    }

    /// Rejects a request, and aborts the open transaction, if any.
    pub(super) fn refuse(&mut self, command: usize, refusal: &RequestRefusal) {
        self.transaction.iter_mut().for_each(Transaction::abort);
        self.write_refusal(command, refusal);
    }

    pub(super) fn write_status(&mut self, name: Name, text: &str) {
        self.write_now(name as usize, |writer| {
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

    fn hello(&mut self, request: &Request) -> Result<(), RequestRefusal> {
        self.state.hello(request)?;
        let id = self.state.client.id();
        self.write_now(Name::Hello as usize, |writer| {
            write_hello(id, writer);
            Outcome::Done
        });
        Ok(())
    }

    fn write_local(&mut self, name: Name, request: &Request) {
        let (front, client) = (Arc::clone(&self.state.front), Arc::clone(&self.state.client));
        let (namespace, memory_bytes_max) = (self.namespace, self.asking.node.memory_bytes_max());
        self.write_now(name as usize, |writer| {
            let written = match name {
                Name::Config => {
                    write_config(request, (&front, &namespace), memory_bytes_max, writer)
                }
                Name::Command => {
                    write_command(request, &front.commands, writer).map_err(Into::into)
                }
                Name::Client => write_client(request, &client, &front, writer).map_err(Into::into),
                Name::Acl => write_acl(request, &client, &front, writer),
                // Only QUIT and an accepted AUTH remain.
                _ => {
                    writer.simple("OK");
                    Ok(())
                }
            };
            match written {
                Ok(()) => Outcome::Done,
                Err(refusal) => {
                    writer.error(refusal.code(), &refusal);
                    Outcome::Refused
                }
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
