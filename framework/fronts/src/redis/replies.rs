//! Where the command of a module writes its replies.

use std::any::Any;
use std::fmt;
use std::time::Instant;

use bytes::BytesMut;
use peer_ring::Failure;

use super::front::RedisFront;
use super::pushes::Subscriber;
use crate::class::Outcome;
use crate::metrics::TurnTally;
use crate::resp::failure::fail;
use crate::resp::reply::{Protocol, Writer};

/// Takes the replies of a [`RedisCommand`](crate::RedisCommand), and counts them.
pub struct Replies<'a> {
    pub(super) front: &'a RedisFront,
    pub(super) output: &'a mut BytesMut,
    pub(super) protocol: Protocol,
    pub(super) tally: &'a mut TurnTally,
    pub(super) subscriber: &'a mut Option<Box<dyn Subscriber>>,
    pub(super) client: u64,
    pub(super) may_read_keys: bool,
    pub(super) command: usize,
    pub(super) since: Instant,
    /// The time of the first reply.
    pub(super) until: Option<Instant>,
}

impl Replies<'_> {
    /// The connection's subscriber, and a writer for what precedes a reply; `None` unless the front's
    /// [pushes](crate::Module::pushes) make subscribers of this type.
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
        self.write(|writer| {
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
        self.write(|writer| {
            writer.error(code, problem);
            Outcome::Refused
        });
    }

    /// Writes the error of a request that the cluster has not carried out.
    pub fn fail(&mut self, failure: &Failure) {
        self.write(|writer| fail(failure, writer));
    }

    fn write(&mut self, write: impl FnOnce(&mut Writer<'_>) -> Outcome) {
        let start = self.output.len();
        let outcome = write(&mut Writer::new(self.output, self.protocol));
        if outcome != Outcome::Done {
            self.front.errors.count(&self.output[start..]);
        }
        let time = *self.until.get_or_insert_with(Instant::now) - self.since;
        self.tally.add(&self.front.metrics, self.command, outcome, time);
    }
}
