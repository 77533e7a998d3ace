//! A node's subscribers, and the messages that wait for them.

use std::collections::{BTreeSet, VecDeque};

use peer_ring_core::actor::Outbox;
use peer_ring_core::planted;

use crate::message::{Delivery, Filter};
use crate::settings::Settings;
use crate::shared::{Out, SubscriberId};

/// An empty queue with more room is freed.
const QUEUE_KEPT_MAX: usize = 256;

#[derive(Default)]
pub(super) struct Subscribers {
    all: Vec<Subscriber>,
    free: Vec<SubscriberId>,
    /// The sum over all queues.
    pub queued_bytes: usize,
    /// Those that were too slow, and still have subscriptions.
    pub dropped: Vec<SubscriberId>,
}

#[derive(Default)]
pub(super) struct Subscriber {
    pub filters: BTreeSet<Filter>,
    queue: VecDeque<Delivery>,
    bytes: usize,
    pub is_dropped: bool,
    pub wants_gaps: bool,
}

impl Subscribers {
    pub fn add(&mut self) -> SubscriberId {
        self.free.pop().unwrap_or_else(|| {
            self.all.push(Subscriber::default());
            SubscriberId(self.all.len() - 1)
        })
    }

    /// Frees the id of a subscriber without subscriptions.
    pub fn remove(&mut self, id: SubscriberId) {
        self.queued_bytes -= std::mem::take(&mut self.all[id.0]).bytes;
        self.free.push(id);
    }

    pub fn count(&self) -> usize {
        self.all.len() - self.free.len()
    }

    pub fn get(&self, id: SubscriberId) -> &Subscriber {
        &self.all[id.0]
    }

    pub fn get_mut(&mut self, id: SubscriberId) -> &mut Subscriber {
        &mut self.all[id.0]
    }

    /// Queues a message, or drops a subscriber that is too far behind.
    #[inline]
    pub fn deliver(
        &mut self,
        id: SubscriberId,
        delivery: Delivery,
        settings: &Settings,
        out: &mut Outbox<Out>,
    ) {
        let subscriber = &mut self.all[id.0];
        let is_short = self.queued_bytes >= settings.queued_bytes_max;
        let bytes_max = settings.subscriber_bytes_max / if is_short { 32 } else { 1 };
        if subscriber.is_dropped {
            return;
        }
        if subscriber.bytes > bytes_max {
            if planted!("slow-subscriber-is-skipped") {
                return;
            }
            return self.give_up(id, out);
        }
        if subscriber.queue.is_empty() {
            out.push(Out::Wake(id));
        }
        subscriber.bytes += delivery.bytes();
        self.queued_bytes += delivery.bytes();
        subscriber.queue.push_back(delivery);
    }

    /// Drops a subscriber that cannot be given a message, so that it does not just miss it.
    #[cold]
    pub fn give_up(&mut self, id: SubscriberId, out: &mut Outbox<Out>) {
        let subscriber = &mut self.all[id.0];
        if !std::mem::replace(&mut subscriber.is_dropped, true) {
            self.queued_bytes -= std::mem::take(&mut subscriber.bytes);
            subscriber.queue = VecDeque::new();
            self.dropped.push(id);
            out.push(Out::Dropped(id));
        }
    }

    /// Queues a gap for each subscriber that wants them, unless one is the last that waits for it.
    pub fn deliver_gap(&mut self, settings: &Settings, out: &mut Outbox<Out>) {
        for at in 0..self.all.len() {
            let subscriber = &self.all[at];
            if subscriber.wants_gaps && !subscriber.queue.back().is_some_and(Delivery::is_gap) {
                self.deliver(SubscriberId(at), Delivery::gap(), settings, out);
            }
        }
    }

    /// Moves messages to `into` until they have `bytes_max` bytes. Returns whether some are left.
    pub fn take(
        &mut self,
        id: SubscriberId,
        bytes_max: usize,
        into: &mut VecDeque<Delivery>,
    ) -> bool {
        let (subscriber, mut bytes) = (&mut self.all[id.0], 0);
        while bytes < bytes_max
            && let Some(delivery) = subscriber.queue.pop_front()
        {
            bytes += delivery.bytes();
            into.push_back(delivery);
        }
        subscriber.bytes -= bytes;
        self.queued_bytes -= bytes;
        if subscriber.queue.is_empty() {
            subscriber.queue.shrink_to(QUEUE_KEPT_MAX);
        }
        !subscriber.queue.is_empty()
    }

    /// Discards what waits for a subscriber because of `filter`.
    pub fn discard(&mut self, id: SubscriberId, filter: &Filter) {
        let subscriber = &mut self.all[id.0];
        subscriber.queue.retain(|delivery| {
            let is_its = delivery.is_for(filter);
            let bytes = if is_its { delivery.bytes() } else { 0 };
            subscriber.bytes -= bytes;
            self.queued_bytes -= bytes;
            !is_its
        });
    }
}
