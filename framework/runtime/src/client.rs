//! A client that keeps many commands in flight for one connection.

use std::future::poll_fn;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use std::vec;

use bytes::Bytes;
use peer_ring_core::app::{App, Plan};
use peer_ring_core::coordinator::Ask;
use peer_ring_core::failure::Failure;
use peer_ring_core::id::{AppId, CallerId, Epoch, NamespaceId};
use peer_ring_core::key::Key;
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
    /// The most calls that the last flush sent to one shard. The next is likely to send as many.
    batch_calls: usize,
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
        Self { handle, defined, queued, batch_calls: 1, under_way, sender, receiver, arrived }
    }

    /// Queues a command. Its reply comes under `tag`, within `timeout`.
    pub fn queue(&mut self, tag: u64, command: &A::Command, timeout: Duration) {
        self.follow_ring();
        let Defined { at, app } = &self.defined;
        let prepared = self.handle.prepare_with((app, *at), command, Some(timeout));
        match prepared {
            Ok((shard, ask)) => self.queue_at(shard, tag, ask),
            Err(failure) => self.fail(tag, failure),
        }
    }

    /// The route of `command`. A panic of the app is not caught.
    #[doc(hidden)]
    pub fn route(&mut self, command: &A::Command) -> Route {
        Route::of(self.current_app(), command)
    }

    /// Whether the namespaces are still those from which `route` was made.
    #[doc(hidden)]
    #[inline]
    pub fn is_current(&mut self, route: &Route) -> bool {
        self.current_app().1 == route.defined_at
    }

    /// As [`Client::queue`], for a command that the caller has encoded, and whose key and route it knows.
    #[doc(hidden)]
    #[inline]
    pub fn queue_encoded(
        &mut self,
        tag: u64,
        (key, route): (Key, &Route),
        command: Bytes,
        timeout: Duration,
    ) {
        match self.handle.check_running() {
            Ok(()) => {
                self.queue_at(self.handle.shard_for(key), tag, route.ask(key, command, timeout))
            }
            Err(failure) => self.fail(tag, failure),
        }
    }

    #[inline(always)]
    fn queue_at(&mut self, shard: usize, tag: u64, ask: Ask) {
        let (caller, reply) = self.enter(shard, tag);
        let calls = &mut self.queued[shard];
        if calls.capacity() == 0 {
            *calls = Vec::with_capacity(self.batch_calls);
        }
        calls.push(ShardCall::Ask(CallerCommand { caller, ask, reply }));
    }

    #[cold]
    fn fail(&mut self, tag: u64, failure: Failure) {
        self.enter(0, tag).1.send(Err(failure));
    }

    #[inline(always)]
    fn enter(&mut self, shard: usize, tag: u64) -> (CallerId, ReplyTo) {
        let caller = self.handle.shared.next_caller();
        let place = self.under_way.enter(PendingCommand { tag, shard, caller });
        (caller, ReplyTo::Tagged(place, self.sender.clone()))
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
        let mut calls_max = 0;
        for (shard, calls) in self.handle.shared.shards.iter().zip(&mut self.queued) {
            if !calls.is_empty() {
                calls_max = calls_max.max(calls.len());
                self.batch_calls = calls_max;
                hand_in(shard, std::mem::take(calls));
            }
        }
    }

    /// Returns the next reply and its tag. Waits forever if no command is in flight. Cancel-safe.
    pub async fn next(&mut self) -> (u64, Result<A::Reply, Failure>) {
        poll_fn(|context| self.poll_arrived(context)).await;
        self.try_next().expect("a reply has arrived")
    }

    /// Waits until [`Client::try_next`] has a reply. With no command in flight it does not arrange to be woken.
    #[doc(hidden)]
    #[inline]
    pub fn poll_arrived(&mut self, context: &mut Context<'_>) -> Poll<()> {
        if self.in_flight() == 0 {
            return Poll::Pending;
        }
        while self.arrived.len() == 0 {
            let arrived = ready!(self.receiver.poll_recv(context));
            self.arrived = arrived.expect("this client holds a sender").into_iter();
        }
        Poll::Ready(())
    }

    /// The next reply and its tag, if one is there.
    pub fn try_next(&mut self) -> Option<(u64, Result<A::Reply, Failure>)> {
        self.try_next_encoded().map(|(tag, answer)| (tag, decode_reply::<A>(answer)))
    }

    /// The same in the app's encoding.
    #[doc(hidden)]
    #[inline]
    pub fn try_next_encoded(&mut self) -> Option<(u64, Result<Bytes, Failure>)> {
        if self.arrived.len() == 0 && self.in_flight() > 0 {
            self.arrived = self.receiver.try_recv().ok()?.into_iter();
        }
        let (place, answer) = self.arrived.next()?;
        Some((self.under_way.leave(place), answer))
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

/// All that a node must know of a command besides its key and its bytes. Like commands can share one.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct Route {
    app: AppId,
    plan: Plan,
    namespace: Option<NamespaceId>,
    defined_at: Epoch,
}

impl Route {
    #[inline]
    pub(crate) fn of<A: App>((app, defined_at): (&A, Epoch), command: &A::Command) -> Self {
        let (plan, namespace) = (app.plan(command), A::namespace(command).map(NamespaceId::of));
        Self { app: AppId::of(A::NAME), plan, namespace, defined_at }
    }

    #[inline]
    pub(crate) fn ask(&self, key: Key, command: Bytes, timeout: Duration) -> Ask {
        let Self { app, plan, namespace, defined_at } = *self;
        Ask { app, key, plan, namespace, defined_at, command, timeout }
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
    #[inline]
    fn enter(&mut self, entry: PendingCommand) -> u64 {
        let place = self.free.pop().unwrap_or_else(|| {
            self.places.push(None);
            self.places.len() - 1
        });
        self.places[place] = Some(entry);
        place as u64
    }

    /// Frees the slot of an answered command and returns its tag.
    #[inline]
    fn leave(&mut self, place: u64) -> u64 {
        let place = usize::try_from(place).expect("it was given out");
        let entry = self.places[place].take().expect("a command has one reply");
        self.free.push(place);
        entry.tag
    }

    #[inline]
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
