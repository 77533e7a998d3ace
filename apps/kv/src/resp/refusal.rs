//! All errors sent to Redis clients, each with a machine-readable code and a message.
//!
//! Errors that Redis also has use its wording. Tests compare them with a real Redis server.

use peer_ring_core::failure::Failure;
use thiserror::Error;

use super::request::Request;
use crate::redis::CommandError;
use crate::rejection::Rejection;

/// Bytes of an unknown command's name, and of its arguments, that are repeated in the error.
const REPEATED_BYTES_MAX: usize = 128;

/// Why a client's request is rejected.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub(super) enum RequestRefusal {
    #[error("unknown subcommand '{given}'. Try {command} HELP.")]
    UnknownSubcommand { command: &'static str, given: String },
    #[error("wrong number of arguments for '{command}' command")]
    WrongArity { command: &'static str },
    #[error("syntax error")]
    Syntax,
    #[error(transparent)]
    Command(#[from] CommandError),
    #[error(transparent)]
    Rejected(#[from] Rejection),
    #[error("{command} is not supported")]
    Unsupported { command: &'static str },
    #[error("timeout is not an integer or out of range")]
    TimeoutNotAnInteger,
    #[error(
        "CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or \
         OPTOUT mode enabled"
    )]
    NothingTracked,
    #[error("You can't specify both OPTIN mode and OPTOUT mode")]
    OptInAndOut,
    #[error("CLIENT CACHING {answer} is only valid when tracking is enabled in {mode} mode.")]
    OnlyWith { answer: &'static str, mode: &'static str },
    #[error("Unknown client type '{given}'")]
    UnknownClientType { given: String },
    #[error("No such client")]
    NoSuchClient,
    #[error("No such user '{given}'")]
    NoSuchUser { given: String },
    #[error("client-id should be greater than 0")]
    ClientIdTooLow,
    #[error("Invalid client ID")]
    InvalidClientId,
    #[error("Invalid command specified")]
    InvalidCommand,
    #[error("The command has no key arguments")]
    NoKeys,
    #[error("Invalid number of arguments specified for command")]
    InvalidArity,
    #[error("invalid cursor")]
    InvalidCursor,
    #[error("DB index is out of range")]
    NoSuchDatabase,
    #[error("Protocol version is not an integer or out of range")]
    ProtocolNotAnInteger,
    #[error("unsupported protocol version")]
    NoSuchProtocol,
    #[error("Syntax error in HELLO option '{given}'")]
    HelloOption { given: String },
    #[error("Client names cannot contain spaces, newlines or special characters.")]
    ClientName,
    #[error("Unrecognized option '{given}'")]
    ClientAttribute { given: String },
    #[error("{name} cannot contain spaces, newlines or special characters.")]
    ClientAttributeValue { name: &'static str },
    #[error(
        "AUTH <password> called without any password configured for the default user. Are you \
         sure your configuration is correct?"
    )]
    NoPassword,
    #[error("invalid username-password pair or user is disabled.")]
    WrongPassword,
    #[error("Authentication required.")]
    NotLoggedIn,
    #[error(
        "HELLO must be called with the client already authenticated, otherwise the HELLO AUTH \
         <user> <pass> option can be used to authenticate the client and select the RESP protocol \
         version at the same time"
    )]
    HelloWithoutLogin,
    #[error("User {user} has no permissions to run the '{command}' command: it needs {grant}")]
    NoRight { user: String, command: &'static str, grant: String },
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
    #[error("{0}")]
    Tracking(&'static str),
    #[error("{0}")]
    OfModule(String),
    #[error(
        "Can't execute '{command}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are \
         allowed in this context"
    )]
    WhileSubscribed { command: &'static str },
    #[error("notify-keyspace-events takes no other letters than Ag$lshzxeKEtmdn")]
    EventClass,
    #[error("the values of this command have more than {bytes_max} bytes: ask for fewer at once")]
    ReplyTooLarge { bytes_max: u32 },
}

impl RequestRefusal {
    /// The first word of the error, which programs read.
    pub(super) fn code(&self) -> &'static str {
        match self {
            Self::NoSuchProtocol => "NOPROTO",
            Self::Command(error) => error.code(),
            Self::Rejected(Rejection::Behind) => "BEHIND",
            Self::Rejected(Rejection::Lost) => "WRITELOST",
            Self::Rejected(Rejection::Conflict(_) | Rejection::TooManySiblings) => "CONFLICT",
            Self::Rejected(Rejection::LongKey | Rejection::LargeValue)
            | Self::ReplyTooLarge { .. }
            | Self::TransactionTooLarge { .. }
            | Self::TooManyWatched { .. } => "TOOLARGE",
            Self::TransactionAborted | Self::ExecArity => "EXECABORT",
            Self::WatchedElsewhere => "CROSSSLOT",
            Self::WrongPassword => "WRONGPASS",
            Self::NotLoggedIn | Self::HelloWithoutLogin => "NOAUTH",
            Self::NoRight { .. } => "NOPERM",
            Self::UnknownSubcommand { .. }
            | Self::Rejected(_)
            | Self::WrongArity { .. }
            | Self::Syntax
            | Self::Unsupported { .. }
            | Self::TimeoutNotAnInteger
            | Self::NothingTracked
            | Self::OptInAndOut
            | Self::Tracking(_)
            | Self::OfModule(_)
            | Self::WhileSubscribed { .. }
            | Self::OnlyWith { .. }
            | Self::UnknownClientType { .. }
            | Self::NoSuchClient
            | Self::NoSuchUser { .. }
            | Self::ClientIdTooLow
            | Self::InvalidClientId
            | Self::InvalidCommand
            | Self::NoKeys
            | Self::InvalidArity
            | Self::InvalidCursor
            | Self::NoSuchDatabase
            | Self::ProtocolNotAnInteger
            | Self::HelloOption { .. }
            | Self::ClientName
            | Self::ClientAttribute { .. }
            | Self::ClientAttributeValue { .. }
            | Self::NoPassword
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

/// The error for an unknown command. It quotes the client's raw bytes, as Redis does.
pub(super) fn unknown_command(request: &Request) -> Vec<u8> {
    let mut message = b"unknown command '".to_vec();
    message.extend_from_slice(repeated(request.name(), REPEATED_BYTES_MAX));
    message.extend_from_slice(b"', with args beginning with: ");
    let start = message.len();
    for argument in request.iter().skip(1) {
        let room = REPEATED_BYTES_MAX.saturating_sub(message.len() - start);
        if room == 0 {
            break;
        }
        message.push(b'\'');
        message.extend_from_slice(repeated(argument, room));
        message.extend_from_slice(b"' ");
    }
    message
}

/// Truncates bytes as C does: at `bytes_max` or at the first zero byte.
fn repeated(bytes: &[u8], bytes_max: usize) -> &[u8] {
    let end = bytes.iter().take(bytes_max).take_while(|byte| **byte != 0).count();
    &bytes[..end]
}

/// Converts a client's bytes to readable text, truncated at `bytes_max`.
pub(super) fn text(bytes: &[u8], bytes_max: usize) -> String {
    String::from_utf8_lossy(&bytes[..bytes.len().min(bytes_max)]).into_owned()
}

/// The error code for a failure. The failure's own message follows the code.
pub(super) fn code(failure: &Failure) -> &'static str {
    match failure {
        Failure::QuorumNotMet { .. } => "NOQUORUM",
        Failure::TimedOut { .. } => "TIMEOUT",
        Failure::Overloaded => "OVERLOADED",
        Failure::PrimaryDown { .. } | Failure::OwnersDown { .. } => "UNREACHABLE",
        // Redis returns this code while it loads its data file, so clients wait and retry.
        Failure::NotReady | Failure::PrimaryBlank { .. } => "LOADING",
        Failure::TooLarge { .. } => "TOOLARGE",
        Failure::WrongEpoch { .. } => "RINGCHANGED",
        Failure::Stopping { .. } => "STOPPING",
        Failure::OutOfMemory { .. } => "OOM",
        Failure::OldWire => "OLDWIRE",
        Failure::UnknownApp { .. }
        | Failure::BadCommand
        | Failure::UnreadableRecord
        | Failure::Panicked => "ERR",
    }
}

/// Whether a failure is a client error.
pub(super) fn is_refusal(failure: &Failure) -> bool {
    match failure {
        Failure::TooLarge { .. } => true,
        Failure::QuorumNotMet { .. }
        | Failure::TimedOut { .. }
        | Failure::Overloaded
        | Failure::PrimaryDown { .. }
        | Failure::OwnersDown { .. }
        | Failure::NotReady
        | Failure::PrimaryBlank { .. }
        | Failure::UnknownApp { .. }
        | Failure::BadCommand
        | Failure::UnreadableRecord
        | Failure::Panicked
        | Failure::OldWire
        | Failure::WrongEpoch { .. }
        | Failure::OutOfMemory { .. }
        | Failure::Stopping { .. } => false,
    }
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;

    use super::super::reply::{Protocol, Writer};
    use super::*;

    #[test]
    fn the_readme_explains_the_code_of_every_failure() {
        let readme = include_str!("../../../../docs/errors.md");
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
            let mut rows = readme.lines().filter(|line| line.starts_with(&begins));
            let name = format!("`{}`", failure.code());
            assert!(rows.any(|row| row.contains(&name)), "{begins}{name}");
        }
    }

    #[test]
    fn a_failure_keeps_its_words_behind_a_code() {
        let failure = Failure::QuorumNotMet { acked: 1, wanted: 2, may_have_happened: true };
        let mut buffer = BytesMut::new();
        Writer::new(&mut buffer, Protocol::Resp2).error(code(&failure), &failure);
        let wanted =
            "-NOQUORUM quorum not met: 1 of 2 owners answered; the write may have happened\r\n";
        assert_eq!(buffer, wanted);
    }
}
