//! A client that keeps many commands in flight for one connection.

use std::time::Duration;
use std::vec;

use peer_ring_core::app::App;
use peer_ring_core::failure::Failure;
use peer_ring_core::id::{CallerId, Epoch};
use tokio::sync::mpsc;

use crate::defined::Defined;
use crate::handle::{Handle, hand_in};
use crate::host::replies::{self, Answers};
use crate::host::shard_port::{CallerCommand, CommandResult, ReplyTo, ShardCall};

/// Sends commands to a node in batches and receives replies as they arrive.
///
/// Commands are queued, then sent together, one message per shard. Each command and its reply carry
/// a tag chosen by the caller. Replies arrive in any order. Dropping the client abandons the
/// commands in flight: the node forgets them, and they may have taken effect.
pub struct Client<A: App> {
    handle: Handle<A>,
    defined: Defined<A>,
    queued: Vec<Vec<ShardCall>>,
    under_way: UnderWay,
    sender: replies::Sender,
    receiver: mpsc::UnboundedReceiver<Answers>,
    /// Answers that were taken from the receiver together and not returned yet.
    arrived: vec::IntoIter<(u64, CommandResult)>,
}

impl<A: App> Client<A> {
    pub(crate) fn new(handle: Handle<A>) -> Self {
        let (sender, receiver) = mpsc::unbounded_channel();
        let queued = handle.shared.shards.iter().map(|_| Vec::new()).collect();
        let (under_way, arrived) = (UnderWay::default(), Vec::new().into_iter());
        let defined = handle.defined().clone();
        Self { handle, defined, queued, under_way, sender, receiver, arrived }
    }

    /// Queues a command. Its reply comes under `tag`, within `timeout`.
    pub fn queue(&mut self, tag: u64, command: &A::Command, timeout: Duration) {
        self.follow_ring();
        let Defined { at, app } = &self.defined;
        let prepared = self.handle.prepare_with((app, *at), command, Some(timeout));
        let caller = self.handle.shared.next_caller();
        let shard = prepared.as_ref().map_or(0, |(shard, _)| *shard);
        let place = self.under_way.enter(PendingCommand { tag, shard, caller });
        let reply = ReplyTo::Tagged(place, self.sender.clone());
        match prepared {
            Ok((shard, ask)) => {
                self.queued[shard].push(ShardCall::Ask(CallerCommand { caller, ask, reply }));
            }
            Err(failure) => reply.send(Err(failure)),
        }
    }

    /// As [`Handle::current_app`], with the epoch of its namespaces. It takes no lock unless they change.
    #[inline]
    pub fn current_app(&mut self) -> (&A, Epoch) {
        self.follow_ring();
        (&self.defined.app, self.defined.at)
    }

    #[inline]
    fn follow_ring(&mut self) {
        if self.handle.is_behind(&self.defined) {
            self.defined = self.handle.defined().clone();
        }
    }

    /// Sends the queued commands.
    pub fn flush(&mut self) {
        for (shard, calls) in self.handle.shared.shards.iter().zip(&mut self.queued) {
            if !calls.is_empty() {
                hand_in(shard, std::mem::take(calls));
            }
        }
    }

    /// Returns the next reply and its tag. Waits forever if no command is in flight. Cancel-safe.
    pub async fn next(&mut self) -> (u64, Result<A::Reply, Failure>) {
        loop {
            if let Some((place, answer)) = self.arrived.next() {
                return (self.under_way.leave(place), decode_reply::<A>(answer));
            }
            let arrived = self.receiver.recv().await.expect("this client holds a sender");
            self.arrived = arrived.into_iter();
        }
    }

    /// The next reply and its tag, if one is there.
    pub fn try_next(&mut self) -> Option<(u64, Result<A::Reply, Failure>)> {
        if self.arrived.len() == 0 {
            self.arrived = self.receiver.try_recv().ok()?.into_iter();
        }
        let (place, answer) = self.arrived.next()?;
        Some((self.under_way.leave(place), decode_reply::<A>(answer)))
    }

    /// How many commands were queued and not replied to.
    #[must_use]
    pub fn in_flight(&self) -> usize {
        self.under_way.count()
    }
}

impl<A: App> Drop for Client<A> {
    fn drop(&mut self) {
        // A shard ignores commands that are already answered or were never sent.
        let mut calls: Vec<Vec<ShardCall>> = self.queued.iter().map(|_| Vec::new()).collect();
        for PendingCommand { shard, caller, .. } in self.under_way.entries() {
            calls[*shard].push(ShardCall::Abandon(*caller));
        }
        for (shard, calls) in self.handle.shared.shards.iter().zip(calls) {
            if !calls.is_empty() {
                hand_in(shard, calls);
            }
        }
    }
}

/// The commands in flight. Each has a slot, and its reply carries the slot's number.
#[derive(Default)]
struct UnderWay {
    places: Vec<Option<PendingCommand>>,
    free: Vec<usize>,
}

/// A command that has no reply yet.
struct PendingCommand {
    tag: u64,
    shard: usize,
    caller: CallerId,
}

impl UnderWay {
    /// Allocates a slot for a command.
    fn enter(&mut self, entry: PendingCommand) -> u64 {
        let place = self.free.pop().unwrap_or_else(|| {
            self.places.push(None);
            self.places.len() - 1
        });
        self.places[place] = Some(entry);
        place as u64
    }

    /// Frees the slot of an answered command and returns its tag.
    fn leave(&mut self, place: u64) -> u64 {
        let place = usize::try_from(place).expect("it was given out");
        let entry = self.places[place].take().expect("a command has one reply");
        self.free.push(place);
        entry.tag
    }

    fn count(&self) -> usize {
        self.places.len() - self.free.len()
    }

    fn entries(&self) -> impl Iterator<Item = &PendingCommand> {
        self.places.iter().flatten()
    }
}

/// The typed reply of an answer. A reply that cannot be decoded comes from another version.
pub(crate) fn decode_reply<A: App>(answer: CommandResult) -> Result<A::Reply, Failure> {
    A::decode_reply(&answer?).map_err(|_| Failure::BadCommand)
}
