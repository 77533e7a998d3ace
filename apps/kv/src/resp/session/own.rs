//! Requests that a session answers locally.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use peer_ring::security::audit;
use peer_ring_core::failure::Failure;

use super::pushes::SessionPushes;
use super::{NextAction, QueuedRequest, Session};
use crate::fronts::metrics::Outcome;
use crate::redis::command::Name;
use crate::redis::parse::Arguments;
use crate::redis::times::integer;
use crate::resp::UNKNOWN_AT;
use crate::resp::acl::say_acl;
use crate::resp::catalogue::say_command;
use crate::resp::client::say_client;
use crate::resp::hello::{HelloArgs, say_hello};
use crate::resp::job::Job;
use crate::resp::node::SessionNode;
use crate::resp::refusal::{RequestRefusal, unknown_command};
use crate::resp::reply::{Protocol, Writer};
use crate::resp::reply_format::fail;
use crate::resp::request::{ProtocolError, Request};
use crate::resp::settings::say_config;
use crate::resp::transaction::Transaction;

impl<N: SessionNode> Session<N> {
    /// Starts a request that does not involve the store.
    pub(super) fn start_local(&mut self, name: Name, request: Request) -> NextAction {
        if name == Name::Client
            && let Some(tracking) = self.start_tracking(&request)
        {
            return tracking;
        }
        match name {
            Name::Info => return NextAction::Info(request),
            Name::Hello => {
                if let Err(refusal) = self.hello(&request) {
                    self.refuse(name as usize, &refusal);
                }
            }
            Name::Auth => match self.access.auth(&request) {
                Ok(()) => self.say_local(name, &request),
                Err(refusal) => self.refuse(name as usize, &refusal),
            },
            Name::Reset => {
                self.protocol = Protocol::default();
                self.transaction = None;
                self.asking.watches.take();
                self.asking.select(self.front.namespace.clone());
                self.causal = crate::client::Session::default();
                self.pushes = SessionPushes::default();
                self.client.reset();
                self.access.log_out();
                self.say_status(name, "RESET");
            }
            Name::Select => match self.select(&request) {
                Ok(()) => self.say_status(name, "OK"),
                Err(refusal) => self.refuse(name as usize, &refusal),
            },
            Name::Multi | Name::Exec | Name::Discard | Name::Unwatch => self.control(name),
            _ => self.say_local(name, &request),
        }
        if name == Name::Quit { NextAction::Close } else { NextAction::Go }
    }

    /// Writes the reply to `INFO`.
    pub(in crate::resp) fn say_info(&mut self, text: &str) {
        self.say_now(Name::Info as usize, |writer| {
            writer.verbatim(text);
            Outcome::Done
        });
    }

    /// Writes a protocol error after all other replies.
    pub(in crate::resp) fn say_protocol_error(&mut self, error: ProtocolError) {
        self.say_now(UNKNOWN_AT, |writer| {
            writer.error("ERR", error);
            Outcome::Refused
        });
    }

    /// Writes an overload error after all other replies.
    pub(in crate::resp) fn say_overloaded(&mut self) {
        self.say_now(UNKNOWN_AT, |writer| fail(&Failure::Overloaded, writer));
    }

    /// Writes the error for a large request of a client that has not logged in.
    pub(in crate::resp) fn say_not_logged_in(&mut self) {
        audit::refused(self.client.address(), None, "a large request", "not logged in");
        self.refuse(UNKNOWN_AT, &RequestRefusal::NotLoggedIn);
    }

    /// Rejects a request, and aborts the open transaction, if any.
    pub(super) fn refuse(&mut self, command: usize, refusal: &RequestRefusal) {
        self.transaction.iter_mut().for_each(Transaction::abort);
        self.say_refusal(command, refusal);
    }

    pub(super) fn say_status(&mut self, name: Name, text: &str) {
        self.say_now(name as usize, |writer| {
            writer.simple(text);
            Outcome::Done
        });
    }

    pub(super) fn say_refusal(&mut self, command: usize, refusal: &RequestRefusal) {
        self.say_now(command, |writer| {
            writer.error(refusal.code(), refusal);
            Outcome::Refused
        });
    }

    /// Rejects an unknown command.
    pub(super) fn refuse_unknown(&mut self, request: &Request) {
        self.transaction.iter_mut().for_each(Transaction::abort);
        self.say_now(UNKNOWN_AT, |writer| {
            writer.error_bytes("ERR", &unknown_command(request));
            Outcome::Refused
        });
    }

    fn select(&mut self, request: &Request) -> Result<(), RequestRefusal> {
        let number =
            u8::try_from(integer(request.word(1))?).or(Err(RequestRefusal::NoSuchDatabase))?;
        self.asking
            .select(self.front.namespace.database(number).ok_or(RequestRefusal::NoSuchDatabase)?);
        self.client.set_database(number);
        Ok(())
    }

    fn hello(&mut self, request: &Request) -> Result<(), RequestRefusal> {
        let HelloArgs { protocol, name, login } = HelloArgs::read(request)?;
        match login {
            Some((user, password)) => self.access.log_in(user, password)?,
            None if self.access.is_logged_in() => {}
            None => return Err(RequestRefusal::HelloWithoutLogin),
        }
        if let Some(protocol) = protocol {
            self.protocol = protocol;
            self.client.set_protocol(protocol);
        }
        if let Some(name) = name {
            self.client.set_name(name);
        }
        let id = self.client.id();
        self.say_now(Name::Hello as usize, |writer| {
            say_hello(id, writer);
            Outcome::Done
        });
        Ok(())
    }

    fn say_local(&mut self, name: Name, request: &Request) {
        let (front, client) = (Arc::clone(&self.front), Arc::clone(&self.client));
        let (namespace, memory_bytes_max) = (self.namespace, self.asking.node.memory_bytes_max());
        self.say_now(name as usize, |writer| {
            let said = match name {
                Name::Config => say_config(request, (&front, &namespace), memory_bytes_max, writer),
                Name::Command => say_command(request, writer),
                Name::Client => say_client(request, &client, &front, writer),
                Name::Acl => say_acl(request, &client, &front, writer),
                // Only QUIT and an accepted AUTH remain.
                _ => {
                    writer.simple("OK");
                    Ok(())
                }
            };
            match said {
                Ok(()) => Outcome::Done,
                Err(refusal) => {
                    writer.error(refusal.code(), &refusal);
                    Outcome::Refused
                }
            }
        });
    }

    /// Writes a local reply, in request order.
    pub(super) fn say_now(
        &mut self,
        command: usize,
        write: impl FnOnce(&mut Writer<'_>) -> Outcome,
    ) {
        self.say_after(command, Duration::ZERO, write);
    }

    /// The same for a request that has taken this time.
    pub(super) fn say_after(
        &mut self,
        command: usize,
        time: Duration,
        write: impl FnOnce(&mut Writer<'_>) -> Outcome,
    ) {
        let outcome = if self.queue.is_empty() {
            let start = self.output.len();
            let outcome = write(&mut Writer::new(&mut self.output, self.protocol));
            if outcome != Outcome::Done {
                self.front.errors.count(&self.output[start..]);
            }
            outcome
        } else {
            let mut reply = BytesMut::new();
            let outcome = write(&mut Writer::new(&mut reply, self.protocol));
            if outcome != Outcome::Done {
                self.front.errors.count(&reply);
            }
            self.asking.flow.hold(reply.len());
            let job = Job::Answered(Bytes::from(reply));
            self.queue.push_back(QueuedRequest { command, since: self.now, request_bytes: 0, job });
            outcome
        };
        self.tally.add(&self.front.metrics, command, outcome, time);
    }
}
