//! The story of a run: its messages, its faults, and what clients observed.
//!
//! A story is plain data, which [`crate::story::diagram`] draws. A world records one after a call
//! to [`World::record`](crate::world::World::record). Recording does not affect the run. The code
//! that drives the world then adds what only it knows: the client of each request, the violation,
//! and the operations to blame.
//!
//! Messages are traced to their cause: everything a node sends while it handles a message or
//! request is attributed to that message or request.

mod claims;
pub mod diagram;
pub mod explain;
pub mod flight;
pub(crate) mod message;
mod names;
mod of_run;
mod ownership;
pub(crate) mod recorder;
mod simulation;
pub mod words;

use std::collections::BTreeSet;

use peer_ring_core::peer::Lane;

pub use names::{Names, call, client, nodes, record_key};
pub use ownership::{Decided, Ownership};
pub use words::{AppWords, Claims, Words};

use crate::topology::NodeIndex;
use crate::world::time::Time;

/// What happened in a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Story {
    /// The names of the nodes, by number.
    pub nodes: Vec<String>,
    /// The messages between nodes, in send order.
    pub messages: Vec<Message>,
    /// States and faults that lasted for some time.
    pub spans: Vec<Span>,
    /// The client operations, in invocation order.
    pub operations: Vec<Operation>,
    /// The rings that were decided, in order.
    pub rings: Vec<Decided>,
    /// The violation, if any.
    pub violation: Option<Violation>,
    /// When the story ends.
    pub end: Time,
    /// The display names of nodes and versions.
    pub(crate) names: Names,
    /// What the app's own checkers claim.
    pub(crate) claims: Claims,
}

/// A message that a node sent or tried to send.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The sender.
    pub from: NodeIndex,
    /// The receiver.
    pub to: NodeIndex,
    /// Which of the two links between them it used.
    pub lane: Lane,
    /// A short description.
    pub label: String,
    /// The full description.
    pub detail: String,
    /// The id of the operation that caused it, if any.
    pub cause: Option<u64>,
    /// The partition it concerns, if any.
    pub partition: Option<u16>,
    /// The epoch of the ring that it helps to decide or announces.
    pub ring: Option<u64>,
    /// Whether the violation refers to it.
    pub is_guilty: bool,
    /// Whether it is only a liveness probe or response.
    pub is_chatter: bool,
    /// When it was sent.
    pub sent: Time,
    /// What became of it.
    pub fate: Fate,
}

/// The delivery outcome of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fate {
    /// It was not sent, because the link was down.
    Unsent,
    /// It was lost in transit.
    Lost,
    /// It arrived.
    Arrived {
        /// The arrivals; several if it was duplicated.
        arrivals: Vec<Arrival>,
        /// Whether it exceeded the maximum fault-free latency.
        is_late: bool,
    },
}

/// One arrival of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arrival {
    /// The arrival time.
    pub at: Time,
    /// What the receiver did with it.
    pub reception: Reception,
}

/// What a receiver did with a message that arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reception {
    /// The story ends before the receiver handled the message.
    Pending,
    /// The message was handled at this time, which may be after its arrival if the node was paused.
    Handled(Time),
    /// The message was dropped, because its link had closed or the receiver was down.
    Dropped,
}

/// A state or fault that lasted for some time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Span {
    /// The kind of span.
    pub kind: SpanKind,
    /// A description.
    pub text: String,
    /// The start time.
    pub begin: Time,
    /// The end time; `None` if the story ends first.
    pub end: Option<Time>,
}

/// The kind of a span.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SpanKind {
    /// A node is down.
    Down(NodeIndex),
    /// A node is paused.
    Paused(NodeIndex),
    /// A node still lacks some of the data that it is to own.
    Recovering(NodeIndex),
    /// A ring is the newest that a node knows.
    Ring(NodeIndex),
    /// The fault with this id is active.
    Fault(u32),
    /// An instantaneous event on a node.
    Moment(NodeIndex),
}

impl SpanKind {
    /// The affected node; `None` for a fault, which may affect several.
    #[must_use]
    pub fn node(self) -> Option<NodeIndex> {
        match self {
            Self::Down(node)
            | Self::Paused(node)
            | Self::Recovering(node)
            | Self::Ring(node)
            | Self::Moment(node) => Some(node),
            Self::Fault(_) => None,
        }
    }
}

/// A client request to a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation {
    /// The caller id.
    pub id: u64,
    /// The number of the call in its schedule, if it has one.
    pub call: Option<u32>,
    /// The client, if known.
    pub client: Option<String>,
    /// The node that received the request.
    pub node: NodeIndex,
    /// The position of the key that it is about.
    pub key: u64,
    /// The client-visible key, if the app provides it.
    pub key_name: Option<String>,
    /// The partition of the key.
    pub partition: u16,
    /// The number of owners that it runs on.
    pub replicas: u8,
    /// A description of the request.
    pub text: String,
    /// The invocation time.
    pub invoked: Time,
    /// When the caller got a reply or stopped waiting.
    pub returned: Option<Time>,
    /// The outcome.
    pub outcome: Outcome,
    /// A description of the reply.
    pub answer: String,
    /// Whether the violation refers to it.
    pub is_guilty: bool,
}

/// The outcome of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It succeeded.
    Ok,
    /// It definitely had no effect.
    Failed,
    /// It may or may not have taken effect.
    Unknown,
}

/// A violated guarantee.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The class of the violation.
    pub class: String,
    /// The checker that reported it.
    pub checker: String,
    /// The guarantee in one sentence; empty if unknown.
    pub claim: String,
    /// The checker's message.
    pub text: String,
    /// When it was detected.
    pub at: Time,
    /// The positions of the keys that it is about, as far as they are known.
    pub keys: BTreeSet<u64>,
    /// The partitions that it is about, those of the keys included.
    pub partitions: BTreeSet<u16>,
    /// The epoch of the affected ring, if the violation concerns a ring and no partition.
    pub ring: Option<u64>,
}

impl Story {
    /// The operation with this id.
    pub fn operation_mut(&mut self, id: u64) -> Option<&mut Operation> {
        self.operations.iter_mut().find(|operation| operation.id == id)
    }

    /// The name of a node.
    #[must_use]
    pub fn name(&self, node: NodeIndex) -> String {
        self.nodes.get(node.at()).cloned().unwrap_or_else(|| node.to_string())
    }
}

impl Message {
    /// When it was sent or last arrived.
    #[must_use]
    pub fn last_at(&self) -> Time {
        match &self.fate {
            Fate::Unsent | Fate::Lost => self.sent,
            Fate::Arrived { arrivals, .. } => {
                arrivals.iter().map(|arrival| arrival.at).fold(self.sent, Time::max)
            }
        }
    }
}

impl Span {
    /// Whether the span overlaps the interval from `from` to `to`.
    #[must_use]
    pub fn meets(&self, from: Time, to: Time) -> bool {
        let is_moment = self.end == Some(self.begin);
        let lasts = |end| end > from || is_moment && end == from;
        self.begin <= to && self.end.is_none_or(lasts)
    }
}

impl Outcome {
    /// Its name.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Failed => "failed",
            Self::Unknown => "unknown",
        }
    }
}
