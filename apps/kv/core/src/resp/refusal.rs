//! The errors that the store sends to Redis clients, each with a machine-readable code and a message.
//!
//! Errors that Redis also has use its wording. Tests compare them with a real Redis server.

use peer_ring_fronts::resp::refusal::Refusal;
use thiserror::Error;

use crate::redis::CommandError;
use crate::rejection::Rejection;

/// Why a client's request is rejected.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum RequestRefusal {
    #[error(transparent)]
    Front(#[from] Refusal),
    #[error(transparent)]
    Command(#[from] CommandError),
    #[error(transparent)]
    Rejected(#[from] Rejection),
    #[error("invalid cursor")]
    InvalidCursor,
    #[error("Unknown category '{given}'")]
    UnknownCategory { given: String },
    #[error("users are changed in their file, users.file, which a node reads again by itself")]
    UsersAreFixed,
    #[error("'{command}' cannot be part of a transaction: send it without MULTI")]
    InTransaction { command: &'static str },
    #[error("the commands of a transaction have at most {bytes_max} bytes")]
    TransactionTooLarge { bytes_max: u32 },
    #[error("a connection watches at most {keys_max} keys")]
    TooManyWatched { keys_max: usize },
    #[error("a command waits for at most {keys_max} keys, or tries so many in turn")]
    TooManyTried { keys_max: usize },
    #[error("a watched key is in another database than the transaction")]
    WatchedElsewhere,
    #[error("Transaction discarded because of previous errors.")]
    TransactionAborted,
    #[error("Transaction discarded because of: wrong number of arguments for 'exec' command")]
    ExecArity,
    #[error("MULTI calls can not be nested")]
    NestedMulti,
    #[error("WATCH inside MULTI is not allowed")]
    WatchInsideMulti,
    #[error("{command} without MULTI")]
    WithoutMulti { command: &'static str },
    #[error("{command} is not allowed here: set allow_flush in the configuration of this front")]
    FlushNotAllowed { command: &'static str },
    #[error("CONFIG {given} is not supported: a node is configured by its file")]
    ConfigIsFixed { given: &'static str },
    #[error("notify-keyspace-events takes no other letters than Ag$lshzxeKEtmdn")]
    EventClass,
    #[error("the values of this command have more than {bytes_max} bytes: ask for fewer at once")]
    ReplyTooLarge { bytes_max: u32 },
}

impl RequestRefusal {
    /// The first word of the error, which programs read.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Front(refusal) => refusal.code(),
            Self::Command(error) => error.code(),
            Self::Rejected(Rejection::Behind) => "BEHIND",
            Self::Rejected(Rejection::Lost) => "WRITELOST",
            Self::Rejected(Rejection::Conflict(_) | Rejection::TooManySiblings) => "CONFLICT",
            Self::Rejected(Rejection::LongKey | Rejection::LargeValue)
            | Self::ReplyTooLarge { .. }
            | Self::TransactionTooLarge { .. }
            | Self::TooManyTried { .. }
            | Self::TooManyWatched { .. } => "TOOLARGE",
            Self::TransactionAborted | Self::ExecArity => "EXECABORT",
            Self::WatchedElsewhere => "CROSSSLOT",
            Self::Rejected(_)
            | Self::InvalidCursor
            | Self::UnknownCategory { .. }
            | Self::UsersAreFixed
            | Self::InTransaction { .. }
            | Self::NestedMulti
            | Self::WatchInsideMulti
            | Self::WithoutMulti { .. }
            | Self::FlushNotAllowed { .. }
            | Self::ConfigIsFixed { .. }
            | Self::EventClass => "ERR",
        }
    }
}

#[cfg(test)]
mod tests {
    use peer_ring_core::failure::Failure;
    use peer_ring_fronts::resp::failure::code;

    #[test]
    fn the_manual_explains_the_code_of_every_failure() {
        let page = include_str!("../../../../../docs/errors.md");
        let may_have_happened = true;
        for failure in [
            Failure::QuorumNotMet { acked: 1, wanted: 2, may_have_happened },
            Failure::TimedOut { acked: 1, wanted: 2, may_have_happened },
            Failure::Overloaded,
            Failure::PrimaryDown { partition: 1 },
            Failure::OwnersDown { partition: 1 },
            Failure::NotReady,
            Failure::PrimaryBlank { partition: 1 },
            Failure::UnknownApp { app: 1 },
            Failure::BadCommand,
            Failure::UnreadableRecord,
            Failure::Panicked,
            Failure::WrongEpoch { may_have_happened },
            Failure::Stopping { may_have_happened },
            Failure::OutOfMemory { may_have_happened },
        ] {
            let begins = format!("| `{}` | ", code(&failure));
            let mut rows = page.lines().filter(|line| line.starts_with(&begins));
            let name = format!("`{}`", failure.code());
            assert!(rows.any(|row| row.contains(&name)), "{begins}{name}");
        }
    }
}
