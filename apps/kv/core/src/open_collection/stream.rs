//! The entries of a stream, as they are stored.
//!
//! | key | value | what it is |
//! |---|---|---|
//! | `c`, group, consumer | when it was last seen | a consumer |
//! | `g`, the group's name | `Group` | a group |
//! | `p`, group, id | `Pending` | an entry that was delivered, and not acknowledged |
//! | `x`, id | its fields and values | an entry |
//!
//! In a key, a group is its name behind its length in four bytes, and an id has sixteen bytes. Both are big-endian.
//! Values are in postcard.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// The id of an entry: a time in the upper half, and a sequence number in the lower.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Id(pub u128);

/// What a stream keeps besides entries.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Meta {
    pub last: Id,
    /// The greatest id that `XDEL` has deleted.
    pub deleted: Id,
    /// How many entries were ever added.
    pub added: u64,
}

/// A group of a stream.
#[derive(Serialize, Deserialize)]
pub(crate) struct Group {
    #[serde(skip)]
    pub name: Bytes,
    /// The last id that was delivered to it.
    pub last: Id,
    /// How many of all entries ever added lie up to that id, if that is known.
    pub read: Option<u64>,
}

/// An entry that was delivered to a group, and not acknowledged.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Pending {
    pub consumer: Bytes,
    /// When it was last delivered.
    pub at: u64,
    /// How often.
    pub count: u64,
}

impl Id {
    /// The id with which a key ends.
    pub fn in_key(key: &[u8]) -> Self {
        Self(key.last_chunk().map_or(0, |id| u128::from_be_bytes(*id)))
    }
}
