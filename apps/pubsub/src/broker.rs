//! The broker: takes each message from its publisher's node to the nodes that have subscribers for it.
//!
//! Every two members have a reliable stream in each direction (`stream.rs`). A stream first lists the **interests**
//! of its sender: each filter, with the number of its subscribers. Then it carries their changes, and messages. So
//! every member knows all interests, and a message takes one hop, whatever the ring does. One stream carries all that
//! one node has for another, which keeps the order.
//!
//! Sidecars have no links to each other. A sidecar talks to one member, its **home**, which relays its interests and
//! messages. When it changes its home, a message may come by two ways, or late. So each message has its
//! publisher's run and a number, and a node drops one that is not newer than the last of that run.
//!
//! A peer that acknowledges nothing for [`GIVE_UP_AFTER`] is forgotten, with its interests and what waited for it
//! (`peers.rs`). That, a new stream, and a message for which a stream has no room are **gaps**. Subscribers may ask to be told
//! of them.

mod item;
mod peers;
mod stream;
mod subscribers;
mod table;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use peer_ring_core::actor::{Instant, Outbox};
use peer_ring_core::buffers::{Budget, NoRoom};
use peer_ring_core::id::Seat;
use peer_ring_core::planted;

use crate::message::{Delivery, Filter, Message, Refusal, Space};
use crate::settings::Settings;
use crate::shared::{Counts, Neighbours, Out, SubscriberId};
use item::Item;
use peers::{Peer, Sync};
use subscribers::Subscribers;
use table::{Interest, Match, Table};

/// Ten seconds, and the time that a link takes to come back.
const GIVE_UP_AFTER: Duration = Duration::from_secs(15);
/// A larger buffer for encoding is not kept.
const SCRATCH_BYTES_MAX: usize = 64 << 10;

pub(crate) struct Broker {
    settings: Settings,
    run: u64,
    is_sidecar: bool,
    table: Table,
    subscribers: Subscribers,
    subscription_bytes: usize,
    pub neighbours: Neighbours,
    /// The peers that take casts, whether or not they answer.
    pub linked: Vec<Seat>,
    /// When a sidecar leaves its silent home.
    moves_at: Option<Instant>,
    peers: BTreeMap<Seat, Peer>,
    /// Until when publishers wait for the members that it has not met yet.
    met_by: Instant,
    syncs: BTreeMap<u64, Sync>,
    /// The last number given to a message, a stream or a sync.
    number: u64,
    /// For each run that publishes: the number of its last message, and when that came.
    origins: BTreeMap<u64, (u64, Instant)>,
    /// The watches that were prompted, each with the position of a key.
    pub prompted: Vec<(SubscriberId, u64)>,
    pub counts: Counts,
    pub buffers: Arc<Budget>,
    scratch: Vec<u8>,
    targets: Vec<Seat>,
}

impl Broker {
    pub fn new(settings: Settings, run: u64, is_sidecar: bool) -> Self {
        Self {
            settings,
            run,
            is_sidecar,
            table: Table::default(),
            subscribers: Subscribers::default(),
            subscription_bytes: 0,
            neighbours: Neighbours::default(),
            linked: Vec::new(),
            moves_at: None,
            peers: BTreeMap::new(),
            met_by: Instant::default(),
            syncs: BTreeMap::new(),
            // An answer to an earlier run of this node must match no sync.
            number: run >> 2,
            origins: BTreeMap::new(),
            prompted: Vec::new(),
            counts: Counts::default(),
            buffers: Arc::default(),
            scratch: Vec::new(),
            targets: Vec::new(),
        }
    }

    pub fn add_subscriber(&mut self) -> SubscriberId {
        self.subscribers.add()
    }

    pub fn report_gaps(&mut self, id: SubscriberId) {
        self.subscribers.get_mut(id).wants_gaps = true;
    }

    pub fn remove_subscriber(&mut self, id: SubscriberId) {
        planted!("subscriptions-outlive-their-subscriber", self.unsubscribe_all(id), {});
        self.subscribers.remove(id);
    }

    pub fn subscribe(&mut self, id: SubscriberId, filter: &Filter) -> Result<(), Refusal> {
        filter.check()?;
        let subscriber = self.subscribers.get_mut(id);
        if subscriber.is_dropped || subscriber.filters.contains(filter) {
            return Ok(());
        }
        if self.subscription_bytes + filter.bytes() > self.settings.subscription_bytes_max {
            return Err(Refusal::TooManySubscriptions(self.subscription_bytes));
        }
        subscriber.filters.insert(filter.clone());
        self.subscription_bytes += filter.bytes();
        self.counts.subscriptions += 1;
        self.table.change(filter, |interest| _ = interest.local.insert(id));
        self.tell_interest(filter, None);
        Ok(())
    }

    pub fn unsubscribe(&mut self, id: SubscriberId, filter: &Filter) {
        if !self.subscribers.get_mut(id).filters.remove(filter) {
            return;
        }
        planted!("unsubscribe-keeps-the-queue", self.subscribers.discard(id, filter), {});
        self.end_subscription(id, filter);
    }

    fn unsubscribe_all(&mut self, id: SubscriberId) {
        for filter in std::mem::take(&mut self.subscribers.get_mut(id).filters) {
            self.end_subscription(id, &filter);
        }
    }

    fn end_subscription(&mut self, id: SubscriberId, filter: &Filter) {
        self.subscription_bytes -= filter.bytes();
        self.counts.subscriptions -= 1;
        self.table.change(filter, |interest| _ = interest.local.remove(&id));
        planted!("unsubscribe-is-not-told", self.tell_interest(filter, None), {});
    }

    pub fn filters(&self, id: SubscriberId) -> impl Iterator<Item = &Filter> {
        self.subscribers.get(id).filters.iter()
    }

    pub fn has_filter(&self, id: SubscriberId, filter: &Filter) -> bool {
        self.subscribers.get(id).filters.contains(filter)
    }

    pub fn take(
        &mut self,
        id: SubscriberId,
        bytes_max: usize,
        into: &mut VecDeque<Delivery>,
    ) -> bool {
        self.subscribers.take(id, bytes_max, into)
    }

    /// Sends a message to all who want it, and returns their number.
    pub fn publish(
        &mut self,
        (space, topic, payload): (Space, &[u8], &[u8]),
        out: &mut Outbox<Out>,
    ) -> u64 {
        let mut encoded = std::mem::take(&mut self.scratch);
        Message::encode(&mut encoded, space, topic, payload);
        let origin = (self.run, self.next_number());
        let count = self.route(None, origin, &encoded, out);
        if encoded.capacity() <= SCRATCH_BYTES_MAX {
            self.scratch = encoded;
        }
        count
    }

    /// Sends a message to one subscriber.
    pub fn deliver(
        &mut self,
        id: SubscriberId,
        (space, topic, payload): (Space, &[u8], &[u8]),
        out: &mut Outbox<Out>,
    ) {
        Message::encode(&mut self.scratch, space, topic, payload);
        let delivery = Delivery { message: Message::of(&self.scratch), pattern: None };
        self.subscribers.deliver(id, delivery, &self.settings, out);
        self.end_dropped();
    }

    /// Delivers a message here, and passes it on to the peers that get it through this node.
    fn route(
        &mut self,
        from: Option<Seat>,
        (origin, number): (u64, u64),
        encoded: &[u8],
        out: &mut Outbox<Out>,
    ) -> u64 {
        let Some((space, topic, payload)) = Message::decode(encoded) else { return 0 };
        let (mut message, mut count, began_at) = (None, 0, self.comparisons());
        for Match { pattern, interest, is_in_doubt } in self.table.matching(space, topic) {
            count += if is_in_doubt { 0 } else { count_of(&self.peers, interest, |_| true) };
            self.targets.extend(interest.remote.keys());
            if space == Space::Prompts {
                let position = payload.try_into().map_or(0, u64::from_le_bytes);
                self.prompted.extend(interest.local.iter().map(|id| (*id, position)));
                continue;
            }
            for id in &interest.local {
                match message.get_or_insert_with(|| Message::within(&self.buffers, encoded)) {
                    Ok(message) if !is_in_doubt => {
                        let delivery =
                            Delivery { message: message.clone(), pattern: pattern.cloned() };
                        self.subscribers.deliver(*id, delivery, &self.settings, out);
                        self.counts.delivered += 1;
                    }
                    Ok(_) | Err(NoRoom) => self.subscribers.give_up(*id, out),
                }
            }
        }
        self.targets.sort_unstable();
        self.targets.dedup();
        while let Some(to) = self.targets.pop() {
            if passes(&self.peers, from, to)
                && let Some(peer) = self.peers.get_mut(&to)
            {
                let item = Item::Message { origin, number, encoded };
                // A prompt that is lost only delays a watch.
                let counts = space != Space::Prompts;
                let (counted_at, bytes_max) =
                    (counts.then_some(began_at), self.settings.backlog_bytes_max);
                let is_sent = peer.send_message(&item, counted_at, bytes_max);
                self.counts.sent += u64::from(counts && is_sent);
                self.counts.lost += u64::from(counts && !is_sent);
            }
        }
        self.end_dropped();
        count
    }

    fn end_dropped(&mut self) {
        while let Some(id) = self.subscribers.dropped.pop() {
            self.counts.dropped += 1;
            self.unsubscribe_all(id);
        }
    }

    /// Tells the peers that hear of it through this node how many want `filter` now.
    fn tell_interest(&mut self, filter: &Filter, from: Option<Seat>) {
        let seats = self.peers.keys().copied().filter(|_| filter.space.is_shared());
        for to in seats.filter(|to| passes(&self.peers, from, *to)).collect::<Vec<_>>() {
            let count = self.table.get(filter).map_or(0, |it| self.count_for(to, it));
            self.send(to, &Item::Interest { filter: filter.clone(), count });
        }
    }

    /// The number of subscribers that the peer `to` reaches through this node.
    fn count_for(&self, to: Seat, interest: &Interest) -> u64 {
        count_of(&self.peers, interest, |seat| passes(&self.peers, Some(seat), to))
    }

    #[inline]
    pub fn comparisons(&self) -> u64 {
        self.table.comparisons()
    }

    pub fn has_interest_in(&self, space: Space) -> bool {
        self.table.has(space)
    }

    /// The number of subscribers to `filter`, in the cluster.
    pub fn subscribers_of(&self, filter: &Filter) -> u64 {
        self.table.get(filter).map_or(0, |it| count_of(&self.peers, it, |_| true))
    }

    /// What [`Broker::publish`] would return.
    pub fn receivers_of(&self, space: Space, topic: &[u8]) -> u64 {
        let sure = self.table.matching(space, topic).filter(|it| !it.is_in_doubt);
        sure.map(|it| count_of(&self.peers, it.interest, |_| true)).sum()
    }

    /// The topics, or the patterns, that have subscribers in the cluster, with their numbers.
    pub fn interests(&self, space: Space, is_pattern: bool) -> impl Iterator<Item = (Filter, u64)> {
        let all = self.table.of_kind(space, is_pattern);
        all.map(|(filter, it)| (filter, count_of(&self.peers, it, |_| true))).filter(|it| it.1 > 0)
    }

    pub fn counts(&self) -> Counts {
        Counts {
            subscribers: self.subscribers.count() as u64,
            queued_bytes: self.subscribers.queued_bytes as u64,
            backlog_bytes: self.peers.values().map(|it| it.backlog_bytes() as u64).sum(),
            ..self.counts
        }
    }

    fn next_number(&mut self) -> u64 {
        self.number += 1;
        self.number
    }
}

/// Whether what comes `from` a peer, or from this node, goes on `to` another. Members tell each other directly.
fn passes(peers: &BTreeMap<Seat, Peer>, from: Option<Seat>, to: Seat) -> bool {
    let is_sidecar = |seat| peers.get(&seat).is_some_and(|it| it.is_sidecar);
    from.is_none_or(|from| from != to && (is_sidecar(from) || is_sidecar(to)))
}

/// The subscribers here, and those behind the chosen peers that are up.
fn count_of(
    peers: &BTreeMap<Seat, Peer>,
    interest: &Interest,
    is_chosen: impl Fn(Seat) -> bool,
) -> u64 {
    let counts = |seat: Seat| peers.get(&seat).is_some_and(|it| it.is_up) && is_chosen(seat);
    let remote = interest.remote.iter().filter(|(seat, _)| counts(**seat)).map(|it| *it.1);
    remote.fold(interest.local.len() as u64, u64::saturating_add)
}
