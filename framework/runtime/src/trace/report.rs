//! A finished trace, as programs and the routes show it. Times are in microseconds.

use serde::{Deserialize, Serialize};

/// The way of one command.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trace {
    /// 32 hexadecimal digits, as in OpenTelemetry.
    pub id: String,
    /// The span of another program that it continues, as 16 hexadecimal digits.
    pub parent: Option<String>,
    /// When it began, since the Unix epoch.
    pub began_us: u64,
    /// The epoch of the ring at that time.
    pub epoch: u64,
    /// The partition of its key.
    pub partition: u16,
    /// The partition's preference list: owners, then fallbacks.
    pub preference: Vec<String>,
    /// How many of those are the command's owners.
    pub owners: usize,
    /// The partition's primary.
    pub primary: String,
    /// The owners that the partition moves to, if it moves.
    pub targets: Vec<String>,
    /// The command's span comes first. Each span is followed by its children.
    pub spans: Vec<Span>,
    /// The node that took longest, if any took 10 ms.
    pub slowest: Option<Slowest>,
}

/// A part of a trace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    /// The index of its parent.
    pub parent: Option<usize>,
    /// What it covers.
    pub kind: SpanKind,
    /// The node whose clock has measured it.
    pub node: String,
    /// The other end of a request.
    pub peer: Option<String>,
    /// The command, or the request.
    pub name: String,
    /// Since the trace began. Clocks differ, so a served request is moved into the call that it answers.
    pub start_us: u64,
    /// Its length.
    pub took_us: u64,
    /// How it ended, in words.
    pub outcome: String,
    /// Whether it failed, or got no answer.
    pub is_failed: bool,
    /// What else happened meanwhile.
    pub notes: Vec<Note>,
}

/// What a span covers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SpanKind {
    /// The command, at the node that was asked. That node's own replica has no span.
    #[default]
    Command,
    /// A request to a peer, until its answer arrives.
    Call,
    /// The same request at that peer, until its answer leaves.
    Served,
}

/// An event within a span.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Note {
    /// Since the trace began.
    pub at_us: u64,
    /// What happened.
    pub text: String,
}

/// The node that took longest, without the time that it waited for others.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Slowest {
    /// Its name.
    pub node: String,
    /// Its time, with that of the network.
    pub took_us: u64,
    /// The finding, as a sentence.
    pub text: String,
}
