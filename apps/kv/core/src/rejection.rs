//! Why a command did nothing: mostly on a causal namespace, or on one with siblings.

use peer_ring_core::app::SiblingsUnchanged;
use peer_ring_core::failure::Failure;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::merge::{Merge, SIBLINGS_BYTES_MAX, SIBLINGS_MAX};

/// The longest key of such a namespace.
pub const KEY_BYTES_MAX: usize = crate::long_key::PLAIN_BYTES_MAX;

/// The store's reason to do nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum Rejection {
    /// Try again later, or at another node.
    #[error(
        "the owners that answer have not seen all that this client has: try again, or begin anew"
    )]
    Behind,
    /// The session's new token no longer names that write, so the next read succeeds.
    #[error("a write that this session has seen was lost with the only owner that had it")]
    Lost,
    /// The text is not a token.
    #[error("this is not a session token, or not a whole one")]
    BadToken,
    /// The text is not a context of this key.
    #[error("the context is damaged, or is of another key")]
    BadContext,
    /// The command needs a causal namespace.
    #[error("sessions need a namespace whose consistency is causal, on every node")]
    NotCausal,
    /// The command needs a namespace with siblings.
    #[error("contexts need a namespace whose consistency is siblings, on every node")]
    NoSiblings,
    /// The command is a change.
    #[error(
        "a namespace that is causal or has siblings takes only reads, plain writes and deletes: no \
         changes, conditions, collections or Idempotency-Key"
    )]
    NoChanges,
    /// The write has a time to live.
    #[error("siblings do not expire")]
    NoExpiry,
    /// The key is too long.
    #[error(
        "a key of a namespace that is causal or has siblings has at most {KEY_BYTES_MAX} bytes"
    )]
    LongKey,
    /// The value is too large.
    #[error("a value of a namespace with siblings has at most {SIBLINGS_BYTES_MAX} bytes")]
    LargeValue,
    /// The counter would leave the range of 64 bits.
    #[error("increment or decrement would overflow")]
    Overflow,
    /// A write with the context of a read makes room.
    #[error("a key has at most {SIBLINGS_MAX} siblings, with {SIBLINGS_BYTES_MAX} bytes in all")]
    TooManySiblings,
    /// One value was asked for, and there are this many.
    #[error("the key has {0} siblings: read them with SIBLINGS, and replace them with RESOLVE")]
    Conflict(u32),
    /// The namespace's merge function does not take the value.
    #[error("a value of this namespace must be {}", .0.takes())]
    Unmergeable(Merge),
    /// The write has met the drop of its namespace.
    #[error("the namespace does not exist, or is being dropped")]
    NoNamespace,
    /// The value begins with [`MARK`](crate::collection::MARK).
    #[error("{}", crate::unmet::Unmet::Reserved)]
    Reserved,
}

/// Why a command was not served.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Unserved {
    /// The cluster could not run it. It may have happened.
    #[error(transparent)]
    Failed(#[from] Failure),
    /// The store did nothing.
    #[error(transparent)]
    Rejected(#[from] Rejection),
}

impl From<SiblingsUnchanged> for Rejection {
    fn from(why: SiblingsUnchanged) -> Self {
        match why {
            SiblingsUnchanged::UnknownContext => Self::Behind,
            SiblingsUnchanged::TooMany => Self::TooManySiblings,
        }
    }
}
