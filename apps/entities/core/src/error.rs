//! Why a method has not run.

use peer_ring_core::failure::Failure;
use serde::{Deserialize, Serialize};
use thiserror::Error;

/// Why a call has no reply. Nothing has changed, unless it [may have happened](EntityError::may_have_happened).
///
/// A method's own `Err` is a reply.
#[derive(Clone, Debug, PartialEq, Eq, Error, Serialize, Deserialize)]
#[non_exhaustive]
pub enum EntityError {
    /// The node's release has no such entity type, or no such method for clients.
    #[error("{0}")]
    Unknown(String),
    /// An argument, an id or a name is not valid.
    #[error("{0}")]
    Invalid(String),
    /// The node's release cannot decode the arguments.
    #[error("{0}")]
    BadArguments(String),
    /// The state, a message, a reply, or all that one turn sends exceeds its limit.
    #[error("{0}")]
    TooLarge(String),
    /// The entity has too many messages for one receiver, or too many timers and effects.
    #[error("{0}")]
    Full(String),
    /// The node's release cannot decode the state, or would lose a part of it.
    #[error("{0}")]
    Unreadable(String),
    /// The method panicked.
    #[error("{0}")]
    Panicked(String),
    /// The method has run, and this release cannot decode its reply.
    #[error("{0}")]
    BadReply(String),
    /// The request id has been used for another call of this entity.
    #[error("the request id has been used with another method or other arguments")]
    RequestIdReused,
    /// A backup is being restored.
    #[error("a backup is being restored; if that was interrupted, run it again")]
    Restoring,
    /// The cluster has not answered.
    #[error(transparent)]
    Failed(#[from] Failure),
}

impl EntityError {
    /// Whether the method may have run. A call with a request id can then be repeated.
    #[must_use]
    pub fn may_have_happened(&self) -> bool {
        matches!(self, Self::Failed(failure) if failure.may_have_happened())
            || matches!(self, Self::BadReply(_))
    }

    /// A stable code for programs to match on.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::Unknown(_) => "unknown_entity_method",
            Self::Invalid(_) => "invalid",
            Self::BadArguments(_) => "bad_arguments",
            Self::TooLarge(_) => "too_large",
            Self::Full(_) => "outbox_full",
            Self::Unreadable(_) => "unreadable_state",
            Self::Panicked(_) => "panicked",
            Self::BadReply(_) => "bad_reply",
            Self::RequestIdReused => "request_id_reused",
            Self::Restoring => "restoring",
            Self::Failed(failure) => failure.code(),
        }
    }

    /// Whether it counts towards parking a message. The others end with an upgrade, or by themselves.
    pub(crate) fn is_poison(&self) -> bool {
        matches!(self, Self::Invalid(_) | Self::TooLarge(_) | Self::Panicked(_))
    }

    pub(crate) fn check_size(what: &str, bytes: usize, max: usize) -> Result<(), Self> {
        match bytes <= max {
            true => Ok(()),
            false => Err(Self::TooLarge(format!("{what} has {bytes} bytes, more than {max}"))),
        }
    }

    pub(crate) fn check_name(what: &str, name: &str, max: usize) -> Result<(), Self> {
        match (1..=max).contains(&name.len()) {
            true => Ok(()),
            false => Err(Self::Invalid(format!("{what} has {} bytes, not 1 to {max}", name.len()))),
        }
    }
}
