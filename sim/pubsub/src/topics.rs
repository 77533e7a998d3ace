//! What subscribers have asked for and got, and what they are promised.

use std::collections::BTreeMap;
use std::time::Duration;

use peer_ring_pubsub::hub::{SubscriberId, Ticket};
use peer_ring_pubsub::{Delivery, Filter, Space};
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::world::time::Time;
use peer_ring_sim_core::world::{NodeIndex, World};

use crate::{DELIVERY, LEFT, ORDER};

/// A cluster that has been calm for so long sends a message on at once.
const SETTLED_AFTER: Duration = Duration::from_secs(3);
/// After so long it also knows all subscriptions that were made before.
pub const HEALED_AFTER: Duration = Duration::from_secs(19);

/// A run of a node: the node, and the number of its start.
pub type Life = (NodeIndex, u32);

#[derive(Default)]
pub struct Topics {
    /// By their node and their number.
    pub subscribers: BTreeMap<(NodeIndex, u8), Subscriber>,
    /// Where and when each message was published. Its content is its index.
    published: Vec<(Life, Time)>,
}

pub struct Subscriber {
    pub id: SubscriberId,
    pub subscriptions: BTreeMap<Filter, Subscription>,
}

pub struct Subscription {
    since: Time,
    /// The sync that it waits for.
    pub unconfirmed: Option<Ticket>,
    /// The last message from each run.
    last: BTreeMap<Life, usize>,
    /// The messages that it should get, and has not yet.
    due: Vec<usize>,
}

impl Subscription {
    pub fn new(since: Time, ticket: Ticket) -> Self {
        Self { since, unconfirmed: Some(ticket), last: BTreeMap::new(), due: Vec::new() }
    }
}

impl Topics {
    /// Notes a message, and returns its content.
    pub fn publish(
        &mut self,
        world: &World,
        from: Life,
        topic: &str,
        is_served: impl Fn(NodeIndex) -> bool,
    ) -> String {
        let (number, now) = (self.published.len(), world.now().at);
        self.published.push((from, now));
        let is_healed = world.was_calm(before(now, HEALED_AFTER));
        for ((node, _), subscriber) in &mut self.subscribers {
            for (filter, it) in &mut subscriber.subscriptions {
                let is_known = || is_healed || world.was_calm(before(it.since, SETTLED_AFTER));
                if it.unconfirmed.is_none()
                    && filter.matches(Space::Topics, topic.as_bytes())
                    && (*node == from.0 || is_served(*node) && is_served(from.0) && is_known())
                {
                    it.due.push(number);
                }
            }
        }
        number.to_string()
    }

    /// The number of subscriptions that match a topic.
    pub fn receivers_of(&self, topic: &str) -> u64 {
        let all = self.subscribers.values().flat_map(|it| it.subscriptions.keys());
        all.filter(|it| it.matches(Space::Topics, topic.as_bytes())).count() as u64
    }

    pub fn take(
        &mut self,
        (node, number): (NodeIndex, u8),
        delivery: &Delivery,
    ) -> Result<(), Violation> {
        let says =
            |what: &str| format!("subscriber {number} of {node} got {:?}{what}", delivery.message);
        let all = self
            .subscribers
            .get_mut(&(node, number))
            .into_iter()
            .flat_map(|it| &mut it.subscriptions);
        let Some((_, subscription)) = all.into_iter().find(|(filter, _)| delivery.is_for(filter))
        else {
            return Err(Violation::new(LEFT, says(", without a subscription to it")));
        };
        let content = String::from_utf8_lossy(delivery.message.payload());
        let message: usize = content.parse().expect("every message is a number");
        subscription.due.retain(|it| *it != message);
        match subscription.last.insert(self.published[message].0, message) {
            Some(last) if last >= message => {
                Err(Violation::new(ORDER, says(&format!(" after {last}, from one node"))))
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Checks that a subscriber that has taken all its messages lacks none. `is_kept` tells whether a run has
    /// given up no message for it, and has had the time to send all again.
    pub fn check(
        &self,
        world: &World,
        at: (NodeIndex, u8),
        is_kept: impl Fn(Life) -> bool,
    ) -> Result<(), Violation> {
        let all = self.subscribers.get(&at).into_iter().flat_map(|it| it.subscriptions.values());
        let is_overdue = |message: &&usize| {
            let (from, time) = self.published[**message];
            from.0 == at.0
                || is_kept(from)
                || time + SETTLED_AFTER < world.now().at && world.was_calm(time)
        };
        match all.flat_map(|it| &it.due).find(is_overdue) {
            None => Ok(()),
            Some(message) => {
                let (((from, _), time), (node, number)) = (self.published[*message], at);
                let text = format!(
                    "subscriber {number} of {node} lacks {message}, published at {from} at {time}"
                );
                Err(Violation::new(DELIVERY, text))
            }
        }
    }
}

/// The time `span` before `time`, or the beginning.
pub fn before(time: Time, span: Duration) -> Time {
    Time::ZERO + time.since(Time::ZERO).saturating_sub(span)
}
