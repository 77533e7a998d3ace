//! The errors that any Redis port sends, each with a machine-readable code and a message.
//!
//! Errors that Redis also has use its wording. The store's tests compare them with a real Redis server.

use thiserror::Error;

use super::arguments::{NotAnInteger, QUOTED_BYTES_MAX};
use super::reply::Writer;
use super::request::{ProtocolError, Request};
use crate::class::Outcome;
use crate::glob::TooCostly;

/// The most arguments of a command that its front serves. No replica counts its work, and each may cost some microseconds.
const WORDS_MAX: usize = 65_536;

/// Why a client's request is rejected.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Refusal {
    #[error("unknown subcommand '{given}'. Try {command} HELP.")]
    UnknownSubcommand { command: &'static str, given: String },
    #[error("wrong number of arguments for '{command}' command")]
    WrongArity { command: &'static str },
    #[error("syntax error")]
    Syntax,
    #[error("value is not an integer or out of range")]
    NotAnInteger,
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
    #[error("{0}")]
    Tracking(&'static str),
    #[error("{0}")]
    OfModule(String),
    #[error(
        "Can't execute '{command}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are \
         allowed in this context"
    )]
    WhileSubscribed { command: &'static str },
    #[error("'{command}' takes at most {WORDS_MAX} arguments")]
    TooManyWords { command: &'static str },
    #[error(transparent)]
    Pattern(#[from] TooCostly),
}

impl Refusal {
    /// Checks the arguments of a command that its front serves.
    pub fn unless_short(command: &'static str, request: &Request) -> Result<(), Self> {
        if request.count() <= 1 + WORDS_MAX { Ok(()) } else { Err(Self::TooManyWords { command }) }
    }

    /// The first word of the error, which programs read.
    pub fn code(&self) -> &'static str {
        match self {
            Self::NoSuchProtocol => "NOPROTO",
            Self::WrongPassword => "WRONGPASS",
            Self::NotLoggedIn | Self::HelloWithoutLogin => "NOAUTH",
            Self::NoRight { .. } => "NOPERM",
            Self::TooManyWords { .. } | Self::Pattern(_) => "TOOLARGE",
            Self::UnknownSubcommand { .. }
            | Self::NotAnInteger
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
            | Self::NoSuchDatabase
            | Self::ProtocolNotAnInteger
            | Self::HelloOption { .. }
            | Self::ClientName
            | Self::ClientAttribute { .. }
            | Self::ClientAttributeValue { .. }
            | Self::NoPassword => "ERR",
        }
    }

    pub fn write(&self, writer: &mut Writer<'_>) -> Outcome {
        writer.error(self.code(), self);
        Outcome::Refused
    }
}

impl From<NotAnInteger> for Refusal {
    fn from(_: NotAnInteger) -> Self {
        Self::NotAnInteger
    }
}

/// Writes the error for input that is no request.
pub fn write_protocol_error(error: ProtocolError, writer: &mut Writer<'_>) -> Outcome {
    writer.error("ERR", error);
    Outcome::Refused
}

/// Writes the error for an unknown command. It quotes the client's raw bytes, as Redis does.
pub fn write_unknown_command(request: &Request, writer: &mut Writer<'_>) -> Outcome {
    let mut message = b"unknown command '".to_vec();
    message.extend_from_slice(repeated(request.name(), QUOTED_BYTES_MAX));
    message.extend_from_slice(b"', with args beginning with: ");
    let start = message.len();
    for argument in request.iter().skip(1) {
        let room = QUOTED_BYTES_MAX.saturating_sub(message.len() - start);
        if room == 0 {
            break;
        }
        message.push(b'\'');
        message.extend_from_slice(repeated(argument, room));
        message.extend_from_slice(b"' ");
    }
    writer.error_bytes("ERR", &message);
    Outcome::Refused
}

/// Truncates bytes as C does: at `bytes_max` or at the first zero byte.
fn repeated(bytes: &[u8], bytes_max: usize) -> &[u8] {
    let end = bytes.iter().take(bytes_max).take_while(|byte| **byte != 0).count();
    &bytes[..end]
}
