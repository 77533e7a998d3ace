//! Classes of commands, and of their outcomes.

/// The kind of work that a command causes in the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// It reads one or more keys.
    Read,
    /// It writes one or more keys.
    Write,
    /// It covers all keys.
    Sweep,
    /// It never leaves the front.
    Local,
}

/// The outcome of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The command succeeded.
    Done,
    /// The request was invalid.
    Refused,
    /// The cluster could not execute the command.
    Failed,
}
