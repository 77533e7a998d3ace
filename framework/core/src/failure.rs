//! Command failures, in a form that a caller can act on.

use serde::{Deserialize, Serialize};
use thiserror::Error;

/// Why a command was not acknowledged.
///
/// A failed write may still have taken effect: check [`Failure::may_have_happened`].
#[derive(Clone, Debug, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum Failure {
    /// Too few replicas could be reached, or too many refused.
    #[error(
        "quorum not met: {acked} of {wanted} owners answered{}",
        if *.may_have_happened { "; the write may have happened" } else { "" }
    )]
    QuorumNotMet {
        /// The number of acknowledgements received.
        acked: u8,
        /// The number required.
        wanted: u8,
        /// Whether the command may have taken effect somewhere.
        may_have_happened: bool,
    },
    /// Too few replicas answered within the command's deadline.
    #[error(
        "timed out{}{}",
        if *.wanted > 0 { format!(": {} of {} owners answered", .acked, .wanted) } else { String::new() },
        if *.may_have_happened { "; the write may have happened" } else { "" }
    )]
    TimedOut {
        /// The number of acknowledgements received.
        acked: u8,
        /// The number required, or 0 if it is not known.
        wanted: u8,
        /// Whether the command may have taken effect somewhere.
        may_have_happened: bool,
    },
    /// This node is at its admission limit. Nothing happened; retry later.
    #[error(
        "overloaded: this node has as many requests in flight as it admits, got to this one too late, \
         or the disks of the owners are behind or failing"
    )]
    Overloaded,
    /// The only node that may run this command is down. Nothing happened.
    #[error("the primary of partition {partition} is down")]
    PrimaryDown {
        /// The key's partition.
        partition: u16,
    },
    /// No owner of the key can be reached. Nothing happened.
    #[error("no owner of partition {partition} can be reached")]
    OwnersDown {
        /// The key's partition.
        partition: u16,
    },
    /// The node has just started and has no ring yet, it is cut off and may have an old one, the ring lacks the namespace
    /// of a new app, or the disks of the owners have stalled. Nothing happened.
    #[error(
        "not ready: this node has no ring yet or is cut off, the ring lacks a new app, or the disks of the owners have stalled"
    )]
    NotReady,
    /// The replica that must run the command is still recovering. Nothing happened.
    #[error("not ready: the primary of partition {partition} is being filled from its peers")]
    PrimaryBlank {
        /// The key's partition.
        partition: u16,
    },
    /// The node that was asked has no such app. Nothing happened.
    #[error(
        "an owner of the key does not run the app (id {app:08x}); the log names the app and the node"
    )]
    UnknownApp {
        /// The app's id.
        app: u32,
    },
    /// The app could not decode the command (app versions differ), wrote under a read-only plan
    /// (a bug in the app), or wrote a key or value that no peer would take. Nothing happened.
    #[error(
        "the app cannot run this command: it cannot decode it, its plan only reads, or it writes a record that is too large"
    )]
    BadCommand,
    /// A record does not have the type that the app expects: another version of the app wrote it.
    /// Nothing happened.
    #[error("a record is not of the type that the app reads: another version of the app wrote it")]
    UnreadableRecord,
    /// The app panicked. The command's writes were discarded.
    #[error("the app panicked on this command")]
    Panicked,
    /// The command is larger than the limit. Nothing happened.
    #[error("{what} of {bytes} bytes is larger than {bytes_max}")]
    TooLarge {
        /// The part that is too large: `key`, `value` or `command`.
        what: SizeOf,
        /// Its size in bytes.
        bytes: u64,
        /// The limit.
        bytes_max: u64,
    },
    /// Coordinator and replica do not agree on the ring.
    #[error("the ring changed under this command{}",
        if *.may_have_happened { "; the write may have happened" } else { "" }
    )]
    WrongEpoch {
        /// Whether the command may have taken effect somewhere.
        may_have_happened: bool,
    },
    /// The node is stopping.
    #[error("this node is stopping{}",
        if *.may_have_happened { "; the write may have happened" } else { "" }
    )]
    Stopping {
        /// Whether the command may have taken effect somewhere.
        may_have_happened: bool,
    },
    /// The command would add data, and an owner of its key has reached its memory limit.
    #[error("out of memory: an owner of the key has reached its memory limit, or that of the namespace{}",
        if *.may_have_happened { "; the write may have happened" } else { "" }
    )]
    OutOfMemory {
        /// Whether the command may have taken effect somewhere.
        may_have_happened: bool,
    },
    /// The command is a change, and a member does not speak a wire version that has changes. Nothing
    /// happened.
    #[error(
        "this command needs wire version 4 on every member: upgrade them all, and raise \
         links.wire_max where it is lower"
    )]
    OldWire,
}

/// What was too large.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SizeOf {
    /// A key.
    Key,
    /// A value.
    Value,
    /// A whole command.
    Command,
}

impl std::fmt::Display for SizeOf {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Key => "a key",
            Self::Value => "a value",
            Self::Command => "a command",
        })
    }
}

impl Failure {
    /// Every value that [`Failure::code`] can return.
    pub const CODES: [&'static str; 16] = [
        "quorum_not_met",
        "timed_out",
        "overloaded",
        "primary_down",
        "owners_down",
        "not_ready",
        "primary_blank",
        "unknown_app",
        "bad_command",
        "unreadable_record",
        "panicked",
        "too_large",
        "wrong_epoch",
        "stopping",
        "out_of_memory",
        "old_wire",
    ];

    /// Whether the command may have taken effect although it was not acknowledged.
    #[must_use]
    pub fn may_have_happened(&self) -> bool {
        match self {
            Self::QuorumNotMet { may_have_happened, .. }
            | Self::TimedOut { may_have_happened, .. }
            | Self::WrongEpoch { may_have_happened }
            | Self::OutOfMemory { may_have_happened }
            | Self::Stopping { may_have_happened } => *may_have_happened,
            Self::Overloaded
            | Self::PrimaryDown { .. }
            | Self::OwnersDown { .. }
            | Self::NotReady
            | Self::PrimaryBlank { .. }
            | Self::UnknownApp { .. }
            | Self::BadCommand
            | Self::UnreadableRecord
            | Self::Panicked
            | Self::OldWire
            | Self::TooLarge { .. } => false,
        }
    }

    /// The same failure of a command that is known to write nothing, such as a change that only reads.
    #[must_use]
    pub fn without_effect(mut self) -> Self {
        if let Self::QuorumNotMet { may_have_happened, .. }
        | Self::TimedOut { may_have_happened, .. }
        | Self::WrongEpoch { may_have_happened }
        | Self::OutOfMemory { may_have_happened }
        | Self::Stopping { may_have_happened } = &mut self
        {
            *may_have_happened = false;
        }
        self
    }

    /// A stable error code for programs to match on.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::QuorumNotMet { .. } => "quorum_not_met",
            Self::TimedOut { .. } => "timed_out",
            Self::Overloaded => "overloaded",
            Self::PrimaryDown { .. } => "primary_down",
            Self::OwnersDown { .. } => "owners_down",
            Self::NotReady => "not_ready",
            Self::PrimaryBlank { .. } => "primary_blank",
            Self::UnknownApp { .. } => "unknown_app",
            Self::BadCommand => "bad_command",
            Self::UnreadableRecord => "unreadable_record",
            Self::Panicked => "panicked",
            Self::TooLarge { .. } => "too_large",
            Self::WrongEpoch { .. } => "wrong_epoch",
            Self::Stopping { .. } => "stopping",
            Self::OutOfMemory { .. } => "out_of_memory",
            Self::OldWire => "old_wire",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_says_whether_the_write_may_have_happened() {
        let failure = Failure::QuorumNotMet { acked: 1, wanted: 2, may_have_happened: true };
        assert_eq!(
            failure.to_string(),
            "quorum not met: 1 of 2 owners answered; the write may have happened"
        );
        assert!(failure.may_have_happened());
        assert!(!Failure::Overloaded.may_have_happened());
        assert!(Failure::CODES.contains(&failure.code()));
    }

    #[test]
    fn a_timeout_counts_the_owners_only_if_it_knows_them() {
        let text = |acked, wanted| {
            Failure::TimedOut { acked, wanted, may_have_happened: true }.to_string()
        };
        assert_eq!(text(0, 2), "timed out: 0 of 2 owners answered; the write may have happened");
        assert_eq!(text(0, 0), "timed out; the write may have happened");
    }
}
