//! The shared parts of registry clients: a line (connection) to the backend, attempts, and
//! timeouts.
//!
//! A dead line loses nothing: messages wait until it recovers, as with TCP retransmission. Either
//! end may time out meanwhile. Messages of an abandoned attempt are ignored.

use std::collections::BTreeMap;
use std::time::Duration;

use peer_ring_core::actor::Instant;

use super::DiscoveryEvent;
use super::room::SourceContext;
use super::tries::RetryState;
use crate::topology::NodeIndex;
use crate::world::random::Stream;
use crate::world::time::Time;

/// Message latency over a short distance.
const WORD: std::ops::RangeInclusive<Duration> =
    Duration::from_micros(50)..=Duration::from_micros(500);
/// A request or a response takes at most the maximum notification latency divided by this, because
/// several of them precede the first notification.
const QUESTION_SHARE: u32 = 8;

/// One attempt of a node's client to use the backend, within one start of the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Attempt {
    /// The node.
    pub node: NodeIndex,
    /// The node's start number.
    pub start: u32,
    /// The attempt number.
    pub number: u32,
}

/// The lines between nodes and the backend.
pub(super) struct BackendLines {
    /// Whether responses and notifications stay in order with each other.
    is_one_stream: bool,
    lines: BTreeMap<NodeIndex, BackendLine>,
}

struct BackendLine {
    delays: Stream,
    /// When the latest message of each pace arrives at the node.
    latest: BTreeMap<LatencyClass, Time>,
    /// The messages held while the line was dead, with their destinations, oldest first.
    waiting: Vec<(LineEnd, DiscoveryEvent)>,
}

/// An end of a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LineEnd {
    Node,
    Backend,
}

/// The latency class of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LatencyClass {
    /// A response that a client waits for.
    Answer,
    /// A notification that no client waits for.
    News,
}

impl BackendLines {
    /// Lines on which notifications and responses are ordered separately.
    pub fn of_two_streams() -> Self {
        Self { is_one_stream: false, lines: BTreeMap::new() }
    }

    /// Lines on which all messages to a node stay in order.
    pub fn of_one_stream() -> Self {
        Self { is_one_stream: true, lines: BTreeMap::new() }
    }

    /// Sends a message to the backend.
    pub fn ask(&mut self, room: &mut SourceContext<'_>, node: NodeIndex, word: DiscoveryEvent) {
        let after = self.line(room, node).takes(room, LatencyClass::Answer);
        room.at_backend(after, word);
    }

    /// Sends a message to a node, ordered after earlier messages of its kind.
    pub fn tell(
        &mut self,
        room: &mut SourceContext<'_>,
        node: NodeIndex,
        pace: LatencyClass,
        word: DiscoveryEvent,
    ) {
        let stream = if self.is_one_stream { LatencyClass::News } else { pace };
        let line = self.line(room, node);
        let at = room.now + line.takes(room, pace);
        let latest = line.latest.entry(stream).or_default();
        *latest = at.max(*latest);
        room.at_node(latest.since(room.now), node, word);
    }

    /// Returns a message that has reached an end of a line; `None` if it is held because the line
    /// is dead.
    pub fn arrives(
        &mut self,
        room: &SourceContext<'_>,
        node: NodeIndex,
        end: LineEnd,
        word: DiscoveryEvent,
    ) -> Option<DiscoveryEvent> {
        if !room.outage.is_stale(node) {
            return Some(word);
        }
        self.line(room, node).waiting.push((end, word));
        None
    }

    /// Restores the line. Held messages arrive before those in flight.
    pub fn mend(&mut self, room: &mut SourceContext<'_>, node: NodeIndex) {
        for (end, word) in std::mem::take(&mut self.line(room, node).waiting) {
            match end {
                LineEnd::Node => room.at_node(Duration::ZERO, node, word),
                LineEnd::Backend => room.at_backend(Duration::ZERO, word),
            }
        }
    }

    /// Discards the held messages of a node that is down.
    pub fn cut(&mut self, node: NodeIndex) {
        if let Some(line) = self.lines.get_mut(&node) {
            line.waiting.clear();
        }
    }

    fn line(&mut self, room: &SourceContext<'_>, node: NodeIndex) -> &mut BackendLine {
        self.lines.entry(node).or_insert_with(|| BackendLine {
            delays: room.stream("line", &[node.0.into()]),
            latest: BTreeMap::new(),
            waiting: Vec::new(),
        })
    }
}

impl BackendLine {
    fn takes(&mut self, room: &SourceContext<'_>, pace: LatencyClass) -> Duration {
        let most = match pace {
            LatencyClass::News => room.within,
            LatencyClass::Answer => room.within / QUESTION_SHARE,
        };
        self.delays.span(&WORD) + self.delays.span(&(Duration::ZERO..=most))
    }
}

/// A client's latest attempt and its retry state.
pub(super) struct Attempts {
    latest: Attempt,
    tries: RetryState,
}

impl Attempts {
    pub fn new(room: &SourceContext<'_>, node: NodeIndex) -> Self {
        let start = room.starts(node);
        let chances = room.stream("attempts", &[node.0.into(), start.into()]);
        let latest = Attempt { node, start, number: 0 };
        Self { latest, tries: RetryState::new(chances) }
    }

    /// Starts a new attempt.
    pub fn begin(&mut self) -> Attempt {
        self.latest.number += 1;
        self.latest
    }

    /// Records a successful response from the backend.
    pub fn work(&mut self, now: Instant) {
        self.tries.work(now);
    }

    /// Ends the latest attempt. Returns when the next one is due.
    pub fn fail(&mut self, now: Instant) -> Instant {
        self.tries.fail(now)
    }
}

/// A client's timeout. At most one alarm is set.
#[derive(Default)]
pub(super) struct Alarm(Option<Instant>);

impl Alarm {
    /// Schedules `word` at the deadline, unless it is already scheduled earlier.
    pub fn set(
        &mut self,
        room: &mut SourceContext<'_>,
        node: NodeIndex,
        deadline: Option<Instant>,
        word: impl FnOnce(Instant) -> DiscoveryEvent,
    ) {
        if let Some(tick) = deadline
            && self.0.is_none_or(|set| set > tick)
        {
            self.0 = Some(tick);
            room.when(tick, node, word(tick));
        }
    }

    /// Whether `tick` is the alarm that was set last. If so, the alarm is cleared.
    pub fn rings(&mut self, tick: Instant) -> bool {
        self.0.take_if(|set| *set == tick).is_some()
    }

    /// Clears the alarm.
    pub fn clear(&mut self) {
        self.0 = None;
    }
}

/// Whether the backend hangs during this outage (a dead machine) or rejects connections (a dead
/// process).
pub(super) fn hangs(room: &SourceContext<'_>, outage: u64) -> bool {
    room.stream("outage", &[outage]).below(2) == 0
}
