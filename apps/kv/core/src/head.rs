//! The stored form of a [collection](crate::collection): the head under its key, and its pages.

pub(crate) mod page;

use peer_ring_core::app::encode_after;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::record::Found;
use crate::unmet::TooLarge;
use page::Page;

/// How the value of a head begins. No string may begin so.
pub const MARK: [u8; 12] = *b"\xc1\x8e\x27\xf5\x04\xb9\x6d\xe2\x93\x1a\xd0\x01";

/// Names the pages of one collection. No other collection ever has it.
pub(crate) type Id = [u8; 20];

/// The type of a collection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// Elements in the order in which they were put there.
    List,
    /// Fields with values.
    Hash,
    /// Distinct members.
    Set,
    /// Distinct members, ordered by their scores.
    SortedSet,
    /// Entries under growing ids, and the groups that read them.
    Stream,
    /// One shard of a [queue](crate::queue).
    Queue,
}

/// Why a command on a collection has done nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum CollectionError {
    /// The key has a value of another type.
    #[error("Operation against a key holding the wrong kind of value")]
    WrongType,
    /// A page is missing, or is not what its parent says. That takes the loss of acknowledged writes. Or the command
    /// needs all of a collection whose restore has not ended.
    #[error("this collection is damaged; see `peer-ring check`, or delete the key")]
    Damaged,
    /// The command writes too much.
    #[error(transparent)]
    TooLarge(#[from] TooLarge),
    /// The command reads more than so many bytes.
    #[error("one command reads at most {0} bytes of a collection; read it in parts")]
    ReadsTooMuch(u64),
    /// The key has another hash tag than the others of its change.
    #[error("Keys in request don't hash to the same slot")]
    CrossSlot,
}

/// What a head holds besides the root.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Head {
    pub(crate) kind: Kind,
    /// The stamp of the last write. In a namespace that is not agreed, the record's version does not change.
    pub(crate) revision: u64,
    /// The id of its pages and the next free number, if it has pages.
    pub(crate) pages: Option<(Id, u64)>,
    /// The dump that is being loaded into it, and the number of the next chunk.
    pub(crate) loading: Option<(u64, u32)>,
    /// What its kind keeps besides entries.
    pub(crate) meta: Vec<u8>,
}

impl Kind {
    /// All kinds.
    pub const ALL: [Self; 6] =
        [Self::List, Self::Hash, Self::Set, Self::SortedSet, Self::Stream, Self::Queue];

    /// The kind of the collection whose head is `value`; `None` for a string.
    #[inline]
    #[must_use]
    pub fn of(value: &[u8]) -> Option<Self> {
        Self::ALL.get(usize::from(*value.strip_prefix(&MARK)?.first()?)).copied()
    }

    /// Its name, as `TYPE` replies.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::List => "list",
            Self::Hash => "hash",
            Self::Set => "set",
            Self::SortedSet => "zset",
            Self::Stream => "stream",
            Self::Queue => "queue",
        }
    }

    pub(crate) fn may_be_empty(self) -> bool {
        matches!(self, Self::Stream | Self::Queue)
    }
}

impl Found {
    /// The kind of collection that the key holds; `None` if [`Found::value`] is a string.
    #[inline]
    #[must_use]
    pub fn kind(&self) -> Option<Kind> {
        Kind::of(&self.value)
    }
}

impl Head {
    /// Splits the value of a head into its fields and its root.
    pub(crate) fn read(value: &[u8]) -> Result<(Self, &[u8]), CollectionError> {
        let fields = value.strip_prefix(&MARK).ok_or(CollectionError::WrongType)?;
        postcard::take_from_bytes(fields).or(Err(CollectionError::Damaged))
    }

    pub(crate) fn write(&self, root: &Page) -> Vec<u8> {
        let mut value = Vec::with_capacity(64 + self.meta.len() + root.as_bytes().len());
        value.extend_from_slice(&MARK);
        let mut value = encode_after(value, self);
        value.extend_from_slice(root.as_bytes());
        value
    }
}

/// The bytes of the entries of the collection whose head is `value`.
#[doc(hidden)]
pub fn bytes_of(value: &[u8]) -> u64 {
    Head::read(value).map_or(0, |(_, root)| Page::from(root.to_vec()).weight().bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_head_keeps_its_stored_form() {
        let head = Head {
            kind: Kind::SortedSet,
            revision: 7,
            pages: Some(([9; 20], 5)),
            loading: None,
            meta: vec![4],
        };
        let value = head.write(&Page::leaf(b"k", b"v"));
        let fields = [&[3, 7, 1][..], &[9; 20], &[5, 0, 1, 4]].concat();
        assert_eq!(value, [&MARK[..], &fields, &[0, 1, 1, b'k', b'v']].concat());
        assert_eq!((Kind::of(&value), Kind::of(&value[1..])), (Some(Kind::SortedSet), None));
    }
}
