//! Starts and ends the requests that a [module](crate::fronts::Module) serves.

use std::fmt;
use std::sync::Arc;
use std::time::Instant;

use bytes::BytesMut;
use peer_ring::Failure;

use super::{NextAction, Session};
use crate::fronts::metrics::{Outcome, TurnTally};
use crate::resp::node::SessionNode;
use crate::resp::reply::{Protocol, Writer};
use crate::resp::reply_format::fail;
use crate::resp::request::Request;
use crate::resp::{Front, MODULES_AT};

/// Takes the replies of a [`RedisCommand`](crate::fronts::RedisCommand), and counts them.
pub struct Replies<'a> {
    front: &'a Front,
    output: &'a mut BytesMut,
    protocol: Protocol,
    tally: &'a mut TurnTally,
    command: usize,
    since: Instant,
    /// The time of the first reply.
    until: Option<Instant>,
}

impl<N: SessionNode> Session<N> {
    /// Starts the module's command with the index `at`.
    pub(super) fn start_in_module(&mut self, at: usize, request: Request) -> NextAction {
        let (module, command) = &self.front.modules[at];
        if let Err(refusal) = self.access.check_module(module, command.name()) {
            self.refuse(MODULES_AT + at, &refusal);
        } else if let Some(transaction) = &mut self.transaction {
            transaction.abort();
            self.say_now(MODULES_AT + at, |writer| {
                writer.error("ERR", "Command not allowed inside a transaction");
                Outcome::Refused
            });
        } else if self.queue.is_empty() {
            return NextAction::Module(at, request);
        } else {
            return NextAction::Wait(request);
        }
        NextAction::Go
    }

    /// Serves requests for the module's command with the index `at`, and writes their replies.
    pub(in crate::resp) async fn serve_in_module(&mut self, at: usize, requests: &[Request]) {
        let front = Arc::clone(&self.front);
        let replies = Replies {
            front: &front,
            output: &mut self.output,
            protocol: self.protocol,
            tally: &mut self.tally,
            command: MODULES_AT + at,
            since: self.now,
            until: None,
        };
        front.modules[at].1.serve(requests, replies).await;
        self.begin_turn();
    }
}

impl Replies<'_> {
    /// Writes the reply of a request that has succeeded.
    pub fn succeed(&mut self, write: impl FnOnce(&mut Writer<'_>)) {
        self.say(|writer| {
            write(writer);
            Outcome::Done
        });
    }

    /// Writes the error of an invalid request.
    pub fn refuse(&mut self, problem: impl fmt::Display) {
        self.say(|writer| {
            writer.error("ERR", problem);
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
