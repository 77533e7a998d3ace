//! A shard's links: its messages are queued during a turn, and each link is flushed once at the end.

use peer_ring_core::actor::Instant;
use peer_ring_core::id::Seat;
use peer_ring_core::peer::{Lane, Message};
use peer_ring_core::wiring::SEND_SOON_WITHIN;

use crate::links::outbound::Outbound;

/// A link with this much in its queue gains nothing by waiting for more.
const LINGERING_BYTES_MAX: usize = 16 * 1024;

/// When a message must leave.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Urgency {
    /// With the next message on its link, or after [`SEND_SOON_WITHIN`].
    Soon,
    /// At the end of the turn.
    Now,
}

/// The newest link to each peer on each lane.
#[derive(Default)]
pub struct PeerLinks {
    /// Ordered by their keys.
    links: Vec<Link>,
    /// The places of the links that must be flushed.
    unflushed: Vec<usize>,
    /// When all of them are.
    deadline: Option<Instant>,
    is_stopping: bool,
}

struct Link {
    key: (Seat, Lane),
    number: u64,
    outbound: Outbound,
    /// That of its most urgent message since the last flush.
    urgency: Option<Urgency>,
}

impl PeerLinks {
    /// Adds link `number`. Returns whether it replaces another.
    pub fn insert(&mut self, key: (Seat, Lane), number: u64, outbound: Outbound) -> bool {
        self.flush_from(Urgency::Soon);
        let (link, found) = (Link { key, number, outbound, urgency: None }, self.find(key));
        match found {
            Ok(at) => self.links[at] = link,
            Err(at) => self.links.insert(at, link),
        }
        found.is_ok()
    }

    /// Removes link `number`. Returns `false` if a newer one has replaced it.
    pub fn remove(&mut self, key: (Seat, Lane), number: u64) -> bool {
        self.flush_from(Urgency::Soon);
        let found = self.find(key).ok().filter(|at| self.links[*at].number == number);
        found.map(|at| self.links.remove(at)).is_some()
    }

    /// Queues a message. Returns `false` if there is no link, or the link refuses it.
    pub fn queue(&mut self, to: Seat, message: Message, urgency: Urgency) -> bool {
        self.queue_on((to, message.lane()), urgency, |outbound| outbound.queue(message))
    }

    /// The same by [`Outbound::try_queue`].
    #[inline(always)]
    pub fn try_queue(&mut self, to: Seat, message: &Message, urgency: Urgency) -> bool {
        self.queue_on((to, message.lane()), urgency, |outbound| outbound.try_queue(message))
    }

    #[inline(always)]
    fn queue_on(
        &mut self,
        key: (Seat, Lane),
        urgency: Urgency,
        queue: impl FnOnce(&Outbound) -> Option<usize>,
    ) -> bool {
        let Ok(at) = self.find(key) else { return false };
        let link = &mut self.links[at];
        let Some(queued_bytes) = queue(&link.outbound) else { return false };
        if link.urgency.is_none() {
            self.unflushed.push(at);
        }
        let urgency = if queued_bytes < LINGERING_BYTES_MAX { urgency } else { Urgency::Now };
        link.urgency = link.urgency.max(Some(urgency));
        true
    }

    /// Flushes the links that may not wait.
    #[inline]
    pub fn end_turn(&mut self, now: Instant) {
        if self.unflushed.is_empty() {
            return;
        }
        let deadline = *self.deadline.get_or_insert(now + SEND_SOON_WITHIN);
        let may_wait = now < deadline && !self.is_stopping;
        self.flush_from(if may_wait { Urgency::Now } else { Urgency::Soon });
    }

    /// When a turn must end, for the messages that wait.
    pub fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    /// Lets no message wait any more, since the thread may end at any time.
    pub fn stop(&mut self) {
        self.is_stopping = true;
    }

    fn flush_from(&mut self, least: Urgency) {
        self.unflushed.retain(|at| {
            let link = &mut self.links[*at];
            if link.urgency.take_if(|urgency| *urgency >= least).is_some() {
                link.outbound.flush();
            }
            link.urgency.is_some()
        });
        if self.unflushed.is_empty() {
            self.deadline = None;
        }
    }

    #[inline]
    fn find(&self, key: (Seat, Lane)) -> Result<usize, usize> {
        // One number is compared without a branch.
        let number = |(seat, lane): (Seat, Lane)| u128::from(seat.0) << 1 | lane as u128;
        self.links.binary_search_by_key(&number(key), |link| number(link.key))
    }
}

#[cfg(test)]
mod tests;
