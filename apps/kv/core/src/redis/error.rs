//! The errors of commands on keys, in Redis's wording.

use thiserror::Error;

use crate::head::CollectionError;
use crate::redis::Value;
use crate::unmet::{TooLarge, Unmet};

const TOO_MUCH_WORK: &str = "nothing was done: a command or a transaction may take";

/// Why a command on keys fails.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[doc(hidden)]
pub enum CommandError {
    #[error("wrong number of arguments for '{0}' command")]
    WrongArity(&'static str),
    #[error("unknown subcommand '{given}'. Try {command} HELP.")]
    UnknownSubcommand { command: &'static str, given: String },
    #[error("syntax error")]
    Syntax,
    #[error("value is not an integer or out of range")]
    NotAnInteger,
    #[error("value is not a valid float")]
    NotAFloat,
    #[error("increment would produce NaN or Infinity")]
    NotFinite,
    #[error("increment or decrement would overflow")]
    Overflow,
    #[error("decrement would overflow")]
    DecrementOverflow,
    #[error("invalid expire time in '{0}' command")]
    InvalidExpireTime(&'static str),
    #[error("Unsupported option {0}")]
    UnsupportedOption(String),
    #[error("NX and XX, GT or LT options at the same time are not compatible")]
    NxAndOthers,
    #[error("GT and LT options at the same time are not compatible")]
    GtAndLt,
    #[error("offset is out of range")]
    Offset,
    #[error("bit offset is not an integer or out of range")]
    BitOffset,
    #[error("bit is not an integer or out of range")]
    Bit,
    #[error("no such key")]
    NoSuchKey,
    #[error("source and destination objects are the same")]
    SameObject,
    #[error("Copying to another database is not allowed in cluster mode")]
    OtherDatabase,
    #[error("{0} is not supported: the store does not track the use of keys")]
    Untracked(&'static str),
    #[error("Keys in request don't hash to the same slot")]
    CrossSlot,
    #[error("a script may use only keys with the hash tag of those in KEYS")]
    #[cfg(feature = "lua")]
    ForeignKey,
    /// The whole error of a script that was stopped.
    #[error("{}", String::from_utf8_lossy(.0))]
    #[cfg(feature = "lua")]
    Stopped(bytes::Bytes),
    #[error("Number of keys can't be greater than number of args")]
    TooManyKeys,
    #[error("Number of keys can't be negative")]
    NegativeKeys,
    #[error("No matching script. Please use EVAL.")]
    NoScript,
    #[error("this build has no scripts: it lacks the cargo feature `scripts`")]
    #[cfg(not(feature = "lua"))]
    NoLua,
    #[error("the reply of one command, transaction or script has at most {0} bytes")]
    ReplyTooLarge(u64),
    #[error("{TOO_MUCH_WORK} {0} steps: do it in parts, or raise requests.steps_max")]
    TooMuchWork(u64),
    #[error(transparent)]
    TooLarge(#[from] TooLarge),
    #[error(transparent)]
    Collection(#[from] CollectionError),
    #[error("{}", Unmet::Reserved)]
    Reserved,
    /// An error that only one command has.
    #[error("{0}")]
    Said(&'static str),
    /// The same with its code, and with words of the request in it.
    #[error("{1}")]
    Coded(&'static str, String),
}

impl CommandError {
    /// The first word of the error, which programs read.
    pub fn code(&self) -> &'static str {
        match self {
            Self::CrossSlot | Self::Collection(CollectionError::CrossSlot) => "CROSSSLOT",
            Self::Collection(CollectionError::WrongType) => "WRONGTYPE",
            Self::Collection(CollectionError::TooLarge(_) | CollectionError::ReadsTooMuch(_)) => {
                "TOOLARGE"
            }
            Self::Coded(code, _) => code,
            #[cfg(feature = "lua")]
            Self::ForeignKey => "CROSSSLOT",
            Self::NoScript => "NOSCRIPT",
            Self::TooLarge(_) | Self::ReplyTooLarge(_) | Self::TooMuchWork(_) => "TOOLARGE",
            _ => "ERR",
        }
    }

    /// Whether a single Redis would have run the command. Then nothing that belongs with it may run.
    pub fn is_a_limit(&self) -> bool {
        match self {
            Self::Collection(error) => *error != CollectionError::WrongType,
            #[cfg(feature = "lua")]
            Self::ForeignKey | Self::Stopped(_) => true,
            #[cfg(not(feature = "lua"))]
            Self::NoLua => true,
            Self::OtherDatabase
            | Self::Untracked(_)
            | Self::CrossSlot
            | Self::ReplyTooLarge(_)
            | Self::TooMuchWork(_)
            | Self::TooLarge(_)
            | Self::Reserved => true,
            _ => false,
        }
    }
}

/// Whether `reply` is that of [`CommandError::TooMuchWork`].
pub(crate) fn is_too_much_work(reply: &Value) -> bool {
    let Value::Error(text) = reply else { return false };
    text.strip_prefix(b"TOOLARGE ").is_some_and(|it| it.starts_with(TOO_MUCH_WORK.as_bytes()))
}

impl From<Unmet> for CommandError {
    fn from(unmet: Unmet) -> Self {
        match unmet {
            Unmet::NotAnInteger => Self::NotAnInteger,
            Unmet::Overflow => Self::Overflow,
            Unmet::TooLarge(too_large) => Self::TooLarge(too_large),
            Unmet::WrongType => CollectionError::WrongType.into(),
            Unmet::Reserved => Self::Reserved,
            Unmet::Condition | Unmet::IdReused => unreachable!("an edit has neither"),
        }
    }
}

impl From<CommandError> for Value {
    fn from(error: CommandError) -> Self {
        Self::Error(match error {
            #[cfg(feature = "lua")]
            CommandError::Stopped(text) => text,
            error => format!("{} {error}", error.code()).into(),
        })
    }
}
