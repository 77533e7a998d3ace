//! The hub: all pub/sub of one node, as one actor.
//!
//! Its methods queue their effects. [`Hub::wake`] then sends them, so that a batch of calls
//! shares its packets.

pub(crate) mod service;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use peer_ring_core::actor::{Instant, Now, Outbox};
use peer_ring_core::buffers::Budget;
use peer_ring_core::failure::Failure;
use peer_ring_core::id::Seat;
use peer_ring_core::key::Key;
use peer_ring_core::peer::Entry;
use peer_ring_core::service::Service;
use peer_ring_kv_core::history::Update;
use peer_ring_kv_core::long_key::PLAIN_BYTES_MAX;
use peer_ring_kv_core::{Namespace, Reply};

use crate::broker::Broker;
use crate::follower::Follower;
use crate::message::{Delivery, Filter, Message, Refusal, Space};
use crate::settings::Settings;
pub use crate::shared::{Counts, Neighbours, Out, SubscriberId, Ticket};
use crate::watch::{Watch, WatchError, WatchEvent};
pub use service::LocalEvent;

/// A prompt names so much of its key.
const PROMPT_KEY_BYTES_MAX: usize = 128;

/// A node's subscribers and watches.
pub struct Hub {
    settings: Settings,
    broker: Broker,
    /// By the stored name of their namespace.
    followers: BTreeMap<String, Follower>,
    /// The namespace of each watch, and whether it is of a prefix.
    watches: BTreeMap<SubscriberId, (String, bool)>,
    prefix_watches: usize,
    /// The watches that wait until the peers know of them.
    beginning: BTreeMap<Ticket, (SubscriberId, Watch)>,
    from_broker: Outbox<Out>,
}

/// What a hub is told.
#[derive(Debug)]
pub enum In<'a> {
    /// The cluster may have changed.
    Neighbours(Neighbours),
    /// A peer's hub has sent a packet.
    Cast(Seat, &'a [u8]),
    /// This node has decided on these records of a history.
    Announced(&'a [Entry]),
    /// The end of an [`Out::Ask`].
    Reply(Ticket, Result<Reply, Failure>),
}

impl Hub {
    /// The hub of a node. `run` is a random number, new at each start.
    #[must_use]
    pub fn new(settings: Settings, run: u64, is_sidecar: bool) -> Self {
        Self {
            settings,
            broker: Broker::new(settings, run, is_sidecar),
            followers: BTreeMap::new(),
            watches: BTreeMap::new(),
            prefix_watches: 0,
            beginning: BTreeMap::new(),
            from_broker: Outbox::new(),
        }
    }

    /// Lets it take large messages from its node's buffers.
    #[doc(hidden)]
    #[must_use]
    pub fn within(mut self, buffers: Arc<Budget>) -> Self {
        self.broker.buffers = buffers;
        self
    }

    /// Notes the peers that take casts, ahead of [`In::Neighbours`]. A sidecar then waits a moment for a home that is only suspected.
    pub fn note_links(&mut self, linked: Vec<Seat>) {
        self.broker.linked = linked;
    }

    /// Adds a subscriber without subscriptions.
    pub fn add_subscriber(&mut self) -> SubscriberId {
        self.broker.add_subscriber()
    }

    /// From now on, gives a subscriber a [gap](Delivery::is_gap) wherever messages may be missing.
    pub fn report_gaps(&mut self, id: SubscriberId) {
        self.broker.report_gaps(id);
    }

    /// Removes a subscriber or a watch.
    pub fn remove(&mut self, id: SubscriberId) {
        self.broker.remove_subscriber(id);
        let Some((name, is_prefix)) = self.watches.remove(&id) else { return };
        self.prefix_watches -= usize::from(is_prefix);
        self.beginning.retain(|_, it| it.0 != id);
        if self.followers.get_mut(&name).is_some_and(|follower| follower.remove(id)) {
            self.followers.remove(&name);
        }
    }

    /// Adds a subscription. Other nodes know of it after the next [`Hub::sync`].
    ///
    /// # Errors
    /// It exceeds a limit.
    pub fn subscribe(&mut self, id: SubscriberId, filter: &Filter) -> Result<(), Refusal> {
        self.broker.subscribe(id, filter)
    }

    /// Ends a subscription, and discards its messages that were not taken.
    pub fn unsubscribe(&mut self, id: SubscriberId, filter: &Filter) {
        self.broker.unsubscribe(id, filter);
    }

    /// A subscriber's subscriptions.
    pub fn filters(&self, id: SubscriberId) -> impl Iterator<Item = &Filter> {
        self.broker.filters(id)
    }

    /// Whether a subscriber has this subscription.
    #[must_use]
    pub fn has_filter(&self, id: SubscriberId, filter: &Filter) -> bool {
        self.broker.has_filter(id, filter)
    }

    /// Asks for [`Out::Synced`] when the peers know all subscriptions so far. It waits a second at most, and
    /// not at all for a peer that has been silent for that long.
    pub fn sync(&mut self, now: Now) -> Ticket {
        self.broker.sync(now.tick, None)
    }

    /// Until when publishers should wait for a peer, unless a cast comes first.
    #[must_use]
    pub fn holds_until(&self, now: Now) -> Option<Instant> {
        self.broker.holds_until(now.tick)
    }

    /// Whether messages are under way to a peer that answers.
    #[must_use]
    pub fn is_sending(&self, now: Now) -> bool {
        self.broker.is_sending(now.tick)
    }

    /// The number of subscriptions that a message would reach.
    ///
    /// # Errors
    /// As [`Hub::publish`].
    pub fn receivers_of(
        &self,
        (space, topic, payload): (Space, &[u8], &[u8]),
    ) -> Result<u64, Refusal> {
        self.check(topic, payload)?;
        Ok(self.broker.receivers_of(space, topic))
    }

    /// Publishes a message, and returns the number of subscriptions that it is sent to.
    ///
    /// # Errors
    /// It exceeds a limit, or the node has no ring yet.
    pub fn publish(
        &mut self,
        message: (Space, &[u8], &[u8]),
        out: &mut Outbox<Out>,
    ) -> Result<u64, Refusal> {
        if message.0.is_shared() {
            self.check(message.1, message.2)?;
            self.broker.counts.published += 1;
        }
        Ok(self.broker.publish(message, out))
    }

    /// Sends a message to one subscriber, whatever its subscriptions.
    pub fn deliver(
        &mut self,
        id: SubscriberId,
        message: (Space, &[u8], &[u8]),
        out: &mut Outbox<Out>,
    ) {
        self.broker.deliver(id, message, out);
    }

    /// Moves a subscriber's messages to `into`, until they have `bytes_max` bytes. Returns whether some are left.
    pub fn take(
        &mut self,
        id: SubscriberId,
        bytes_max: usize,
        into: &mut VecDeque<Delivery>,
    ) -> bool {
        self.broker.take(id, bytes_max, into)
    }

    /// The work of all matching and listing so far.
    #[doc(hidden)]
    #[inline]
    #[must_use]
    pub fn comparisons(&self) -> u64 {
        self.broker.comparisons()
    }

    /// The number of subscribers to a filter, on all nodes that are up.
    #[must_use]
    pub fn subscribers_of(&self, filter: &Filter) -> u64 {
        self.broker.subscribers_of(filter)
    }

    /// The topics, or the patterns, that have subscribers on those nodes, with their numbers.
    pub fn interests(&self, space: Space, is_pattern: bool) -> impl Iterator<Item = (Filter, u64)> {
        self.broker.interests(space, is_pattern)
    }

    /// Adds a watch.
    ///
    /// # Errors
    /// It exceeds a limit.
    pub fn watch(&mut self, now: Now, watch: Watch) -> Result<SubscriberId, WatchError> {
        let (is_prefix, max) = (watch.keys.is_prefix, self.settings.watches_max);
        if watch.keys.key.len() > PLAIN_BYTES_MAX {
            return Err(WatchError::KeyTooLong);
        }
        let is_full =
            self.watches.len() >= max || is_prefix && self.prefix_watches >= max.div_ceil(10);
        if is_full && !watch.is_own {
            return Err(WatchError::TooMany);
        }
        let id = self.add_subscriber();
        if self.subscribe(id, &prompts_of(&watch)).is_err() {
            self.remove(id);
            return Err(WatchError::TooMany);
        }
        self.watches.insert(id, (watch.namespace.configured().to_owned(), is_prefix));
        self.prefix_watches += usize::from(is_prefix);
        let ticket = self.sync(now);
        self.beginning.insert(ticket, (id, watch));
        Ok(id)
    }

    /// Takes a watch's next event. An error is its last.
    pub fn next_event(&mut self, id: SubscriberId) -> Option<Result<WatchEvent, WatchError>> {
        let event = self.followers.get_mut(&self.watches.get(&id)?.0)?.next(id)?;
        self.broker.counts.updates += u64::from(matches!(event, Ok(WatchEvent::Update { .. })));
        self.broker.counts.watches_gone += u64::from(event == Err(WatchError::Gone));
        Some(event)
    }

    /// Its statistics.
    #[must_use]
    pub fn counts(&self) -> Counts {
        let (counts, watches) = (self.broker.counts(), self.watches.len() as u64);
        let (subscribers, subscriptions) =
            (counts.subscribers - watches, counts.subscriptions - watches);
        Counts { watches, subscribers, subscriptions, ..counts }
    }

    fn check(&self, topic: &[u8], payload: &[u8]) -> Result<(), Refusal> {
        self.broker.neighbours.ring.ok_or(Refusal::NotReady)?;
        Message::check(topic, payload, self.settings.message_bytes_max)
    }

    fn prompt(&mut self, records: &[Entry], out: &mut Outbox<Out>) {
        for (namespace, update) in records.iter().filter_map(Update::of_announced) {
            let key = &update.key[..update.key.len().min(PROMPT_KEY_BYTES_MAX)];
            let topic = [namespace, b"/", key].concat();
            let position = Key::new(&update.key).position().to_le_bytes();
            self.broker.publish((Space::Prompts, &topic, &position), out);
        }
    }

    fn begin_watch(&mut self, now: Now, id: SubscriberId, watch: Watch) {
        let namespace: Namespace = watch.namespace.database(0).expect("every namespace has one");
        let (name, partitions) =
            (namespace.configured().to_owned(), self.broker.neighbours.ring.map(|it| it.1));
        let new = || Follower::new(now.tick, namespace, self.settings, partitions);
        self.followers.entry(name).or_insert_with(new).add(id, watch);
    }

    /// Takes an input. Its effects are sent by the next [`Hub::wake`].
    pub fn handle(&mut self, now: Now, input: In<'_>, out: &mut Outbox<Out>) {
        match input {
            In::Neighbours(neighbours) if neighbours == self.broker.neighbours => {}
            In::Neighbours(neighbours) => {
                let partitions = neighbours.ring.map(|it| it.1);
                self.broker.set_neighbours(now.tick, neighbours);
                self.followers.values_mut().for_each(|it| it.follow_cluster(now.tick, partitions));
            }
            In::Cast(from, packet) => self.broker.take_packet(now.tick, from, packet, out),
            In::Announced(records) => _ = self.take_announced(records, out),
            In::Reply(ticket, reply) => {
                self.followers
                    .values_mut()
                    .for_each(|it| it.take_reply(now.tick, ticket, &reply, out));
            }
        }
    }

    /// When [`Hub::wake`] is next due.
    #[must_use]
    pub fn deadline(&self) -> Option<Instant> {
        self.followers.values().map(Follower::deadline).chain(self.broker.deadline()).min()
    }

    /// Does all that is due, and sends what the calls so far have queued.
    pub fn wake(&mut self, now: Now, out: &mut Outbox<Out>) {
        self.broker.flush(now.tick, &mut self.from_broker);
        while let Some(order) = self.from_broker.pop() {
            match order {
                Out::Synced(ticket) if self.beginning.contains_key(&ticket) => {
                    let (id, watch) = self.beginning.remove(&ticket).expect("it is there");
                    self.begin_watch(now, id, watch);
                }
                order => out.push(order),
            }
        }
        for (id, position) in self.broker.prompted.drain(..) {
            let follower = self.watches.get(&id).and_then(|it| self.followers.get_mut(&it.0));
            follower.into_iter().for_each(|follower| follower.prompt(id, position));
        }
        let polls = &mut self.broker.counts.polls;
        let mut next_ticket = || {
            *polls += 1;
            Ticket(*polls)
        };
        self.followers.values_mut().for_each(|it| it.flush(now.tick, &mut next_ticket, out));
    }
}

/// The prompts that a watch needs, and perhaps a few more.
fn prompts_of(Watch { namespace, keys, .. }: &Watch) -> Filter {
    let key = &keys.key[..keys.key.len().min(PROMPT_KEY_BYTES_MAX)];
    let topic = [namespace.configured().as_bytes(), b"/", key].concat();
    let pattern = || topic.iter().flat_map(|byte| [b'\\', *byte]).chain(*b"*").collect();
    let name = if keys.is_prefix { pattern() } else { topic.as_slice().into() };
    Filter { space: Space::Prompts, is_pattern: keys.is_prefix, name }
}

#[cfg(test)]
mod tests;
