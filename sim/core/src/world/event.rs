//! Pending events, ordered by time.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use peer_ring_core::coordinator::Ask;
use peer_ring_core::id::{ActorId, CallerId};
use peer_ring_core::peer::Lane;
use peer_ring_core::reconfiguration::node_status::Report;
use peer_ring_core::storage::Loaded;
use peer_ring_proto::WireVersion;

pub use crate::topology::{Hop, NodeIndex};
use crate::world::codec::EncodedFrame;
use crate::world::discovery::DiscoveryEvent;
use crate::world::operator::GoOnWithout;
use crate::world::time::Time;

/// Something that happens at one moment.
#[derive(Clone, Debug)]
pub enum Event {
    /// An event at a node. It is queued while the node is paused.
    Node(NodeIndex, NodeEvent),
    /// An event at the discovery backend.
    Discovery(DiscoveryEvent),
    /// An operator orders a node to continue without lost nodes.
    Recover(GoOnWithout),
    /// An operator looks after the changes of shape that are wanted.
    Reshape,
    /// An alarm set by the driver.
    Alarm(u64),
}

/// Something that happens at one node.
#[derive(Clone, Debug)]
pub enum NodeEvent {
    /// A message arrives over a session of a link.
    Deliver {
        /// The sender.
        from: NodeIndex,
        /// The lane of the link.
        lane: Lane,
        /// The session number.
        session: u64,
        /// The message, as it arrives.
        frame: EncodedFrame,
        /// The message's number in the story, if one is written.
        number: u64,
    },
    /// A deadline of one of the node's actors may have come.
    Wake {
        /// The node's start number.
        start: u32,
        /// Which actor.
        actor: ActorId,
    },
    /// A shard's turn ends, in which it has gathered inputs.
    Release {
        /// The node's start number.
        start: u32,
        /// Which shard.
        index: u8,
    },
    /// The messages that may wait have waited long enough.
    Flush {
        /// The node's start number.
        start: u32,
        /// Which shard.
        index: u8,
    },
    /// A deadline of the node's service may have come.
    WakeService,
    /// A caller submits a request.
    Ask {
        /// The caller to reply to.
        caller: CallerId,
        /// The request.
        ask: Ask,
    },
    /// A caller stops waiting.
    Abandon(CallerId),
    /// A write to the machine's disk has completed.
    Kept {
        /// The node's start number.
        start: u32,
        /// The number of the write.
        number: u64,
    },
    /// A shard's changes are persisted.
    RecordsPersisted {
        /// The node's start number.
        start: u32,
        /// Which shard.
        index: u8,
        /// The number of the order.
        number: u64,
    },
    /// The disk has been read for a shard of the node.
    Loaded {
        /// The node's start number.
        start: u32,
        /// Which shard.
        index: u8,
        /// What was found.
        loaded: Loaded,
    },
    /// A shard reports to the node's control actor.
    Report {
        /// The node's start number.
        start: u32,
        /// Which shard.
        index: u8,
        /// The report.
        report: Report,
    },
    /// A shard receives the control actor's next view.
    View {
        /// The node's start number.
        start: u32,
        /// Which shard.
        index: u8,
    },
    /// An event for the node's discovery client.
    Discover {
        /// The node's start number.
        start: u32,
        /// The event.
        word: DiscoveryEvent,
    },
    /// The node is told to hand off its data and leave.
    Leave {
        /// The node's start number.
        start: u32,
    },
    /// The node is no longer a member, and stops.
    Stop {
        /// The node's start number.
        start: u32,
    },
    /// The node was declared lost and stops. An operator starts it with an empty disk.
    StartEmpty {
        /// The node's start number.
        start: u32,
    },
    /// The node dials a peer.
    Dial {
        /// The node's start number.
        start: u32,
        /// Which peer.
        peer: NodeIndex,
        /// Which of the two links.
        lane: Lane,
        /// Which attempt this is: only the latest counts.
        attempt: u64,
    },
    /// A hello arrives from a dialling peer.
    Hello {
        /// Which peer.
        peer: NodeIndex,
        /// The peer's start number.
        peer_start: u32,
        /// The node that the peer expects at this address.
        expects: NodeIndex,
        /// Which of the two links.
        lane: Lane,
        /// The peer's attempt number.
        attempt: u64,
    },
    /// A welcome arrives from the dialled peer.
    Welcome {
        /// Which peer.
        peer: NodeIndex,
        /// Which of the two links.
        lane: Lane,
        /// The attempt that it answers.
        attempt: u64,
        /// The new session.
        session: Session,
    },
    /// Notification that a session has ended.
    Reset {
        /// The peer at its other end.
        peer: NodeIndex,
        /// Which of the two links.
        lane: Lane,
        /// The session number.
        session: u64,
    },
}

/// The period during which a link is up, as seen by one end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Session {
    /// The unique session number.
    pub number: u64,
    /// The peer's start number.
    pub peer_start: u32,
    /// The negotiated wire version.
    pub wire: WireVersion,
}

/// The queue of pending events.
///
/// Events stay in their slots. Only their times and slot indices are sorted, since those are small.
#[derive(Debug, Default)]
pub struct Agenda {
    /// The time, number and slot of each event.
    order: BinaryHeap<Reverse<(Time, u64, usize)>>,
    events: Vec<Option<Event>>,
    /// The free slots.
    empty: Vec<usize>,
    entered: u64,
}

impl Agenda {
    /// Schedules an event. Events with the same time happen in insertion order.
    pub fn push(&mut self, time: Time, event: Event) {
        self.entered += 1;
        let place = self.empty.pop().unwrap_or(self.events.len());
        match self.events.get_mut(place) {
            Some(slot) => *slot = Some(event),
            None => self.events.push(Some(event)),
        }
        self.order.push(Reverse((time, self.entered, place)));
    }

    /// Removes and returns the next event.
    pub fn pop(&mut self) -> Option<(Time, Event)> {
        let Reverse((time, _, place)) = self.order.pop()?;
        self.empty.push(place);
        let event = self.events[place].take().expect("it was laid down here");
        Some((time, event))
    }

    /// When the next event happens.
    #[must_use]
    pub fn next_at(&self) -> Option<Time> {
        self.order.peek().map(|Reverse((time, ..))| *time)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_come_by_time_and_then_in_the_order_they_were_entered() {
        let mut agenda = Agenda::default();
        for (time, alarm) in [(5, 1), (3, 2), (5, 3), (3, 4)] {
            agenda.push(Time(time), Event::Alarm(alarm));
        }
        let mut order = Vec::new();
        while let Some((_, Event::Alarm(alarm))) = agenda.pop() {
            order.push(alarm);
        }
        assert_eq!(order, [2, 4, 1, 3]);
    }
}
