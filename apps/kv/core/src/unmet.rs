//! Why a write was not made.

use serde::{Deserialize, Serialize};
use thiserror::Error;

/// The maximum number of keys that one change writes.
pub(crate) const WRITTEN_KEYS_MAX: usize = 10_000;

/// Why an edit was not made.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum Unmet {
    /// A condition does not hold.
    #[error("the condition does not hold")]
    Condition,
    /// The value is not a decimal integer of 64 bits.
    #[error("the value is not an integer")]
    NotAnInteger,
    /// The sum is not an integer of 64 bits.
    #[error("the sum would overflow")]
    Overflow,
    /// The result would be too large.
    #[error(transparent)]
    TooLarge(#[from] TooLarge),
    /// The request id was used for another change of this key.
    #[error("the request id was used for another change of this key")]
    IdReused,
    /// The key holds a [collection](crate::collection).
    #[error("the key holds a collection, not a string")]
    WrongType,
    /// The value would begin with [`MARK`](crate::collection::MARK).
    #[error("a value may not begin with the twelve bytes that mark a collection")]
    Reserved,
}

/// A write would exceed a limit, and was not made.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum TooLarge {
    /// The key is larger than this.
    #[error("a key would be larger than {0} bytes")]
    Key(u32),
    /// The value is larger than this.
    #[error("a value would be larger than {0} bytes")]
    Value(u32),
    /// The writes of the whole change are.
    #[error("one change writes at most {WRITTEN_KEYS_MAX} keys or pages, and {0} bytes")]
    Change(u64),
}
