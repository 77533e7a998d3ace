//! **Collections**: lists, hashes, sets, sorted sets, streams and queues, each under one key.
//!
//! A collection is a B-tree of [entries](tree::Tree). Its root lies in the key's own record, the **head**. So
//! whatever lists, counts, expires or deletes keys sees one key, and a small collection is one record. The other
//! **pages** are records in the same partition. A page holds up to 2 KiB of entries, or one larger entry. A command
//! reads and writes only the pages on its way.
//!
//! Every command is a [change](peer_ring_core::change), so a tree is never seen half written. Commands read pages by
//! their keys and never scan, so many of them share one batch.
//!
//! A head may be deleted, overwritten, evicted or expire without regard to its pages. These are then **orphans**,
//! which a sweep finds and deletes (`orphans.rs`). It also frees what a large removal has cut off (`detached.rs`).
//!
//! When a majority loses writes, a tree may be left with pages of different histories. `check.rs` finds that, and
//! `repair.rs` rebuilds the tree.
//!
//! | record | key | value |
//! |---|---|---|
//! | head | that of a string | [`MARK`], the fields of `Head` in postcard, the root page |
//! | page | `ff fc`, the namespace, the id, the page's number | see `page.rs` |
//! | anchor | the same, with the number 0 | the database and the key of the head |
//! | marker | the same, with 2^63 plus the number of a detached branch | one byte, zero |
//!
//! The namespace has its length in front. An id is the key's position, a stamp, and a counter of four bytes. Other
//! numbers in keys have eight bytes. All are big-endian.

mod call;
mod check;
mod detached;
mod dump;
#[doc(hidden)]
pub mod entries;
mod inspection;
mod kept_open;
mod orphans;
mod page;
mod repair;
pub(crate) mod rules;
mod store;
pub(crate) mod tree;

use std::ops::{Deref, DerefMut};

use bytes::Bytes;
use peer_ring_core::id::Epoch;
use peer_ring_core::key::Key;
use serde::{Deserialize, Serialize};
use thiserror::Error;

pub use call::{Answer, Call};
pub(crate) use check::Damage;
#[doc(hidden)]
pub use check::damage_of_lone_head;
#[doc(hidden)]
pub use check::damaged_keys;
pub use dump::{Chunk, Dumped, Progress};
#[doc(hidden)]
pub use inspection::Finding;
#[doc(hidden)]
pub use inspection::Inspection;
pub(crate) use kept_open::KeptOpen;
pub(crate) use orphans::clear_pages;
pub use orphans::{Orphan, Orphans};
pub(crate) use store::{Lent, Store};

use crate::app::{Expiry, Found, RecordKey};
use crate::history::Event;
use crate::keyspace::TooLarge;
use crate::namespace::Namespace;
use page::Page;
use tree::Tree;

/// How the value of a head begins. No string may begin so.
pub const MARK: [u8; 12] = *b"\xc1\x8e\x27\xf5\x04\xb9\x6d\xe2\x93\x1a\xd0\x01";

/// How the keys of pages begin. No namespace has such a name: it is not UTF-8.
const PAGES: [u8; 2] = [0xff, 0xfc];

/// Names the pages of one collection. No other collection ever has it.
type Id = [u8; 20];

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

/// A collection while one command works on it. Nothing is written until it is [committed](Store::commit).
pub(crate) struct Collection<'s> {
    key: Bytes,
    head: Head,
    tree: Tree<'s>,
    expires: Option<Expiry>,
    /// The layout in which it was last written; `None` if the key has no value.
    pub written_in: Option<Epoch>,
    /// What the command has done; `None` if nothing.
    event: Option<Event>,
    /// Whether its anchor names another key.
    has_moved: bool,
}

/// What a head holds besides the root.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Head {
    kind: Kind,
    /// The stamp of the last write. In a namespace that is not agreed, the record's version does not change.
    revision: u64,
    /// The id of its pages and the next free number, if it has pages.
    pages: Option<(Id, u64)>,
    /// The dump that is being loaded into it, and the number of the next chunk.
    loading: Option<(u64, u32)>,
    /// What its kind keeps besides entries.
    meta: Vec<u8>,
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

    fn may_be_empty(self) -> bool {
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

impl Collection<'_> {
    pub fn exists(&self) -> bool {
        self.written_in.is_some()
    }

    /// Refuses a collection whose restore has not ended.
    pub fn whole(self) -> Result<Self, CollectionError> {
        if self.head.loading.is_none() { Ok(self) } else { Err(CollectionError::Damaged) }
    }

    /// Whether its key is to have no value.
    fn is_gone(&self) -> bool {
        self.tree.len() == 0 && !self.head.kind.may_be_empty() && self.head.loading.is_none()
    }

    /// Notes what the command has done, so that it is written.
    pub fn note(&mut self, event: Event) {
        self.event = Some(event);
    }

    /// What its kind keeps besides entries; the default in a new collection.
    pub fn meta<T: Default + for<'de> Deserialize<'de>>(&self) -> Result<T, CollectionError> {
        self.head.meta()
    }

    pub fn set_meta(&mut self, meta: &impl Serialize) {
        self.head.meta = entries::encode(meta);
    }

    /// The same collection under a key with the same hash tag. The old key is left to the caller.
    pub fn moved_to(self, key: Bytes) -> Self {
        Self { key, has_moved: true, event: Some(Event::RenameTo), ..self }
    }

    /// Fills an empty collection with all that `other` holds, and takes its expiry.
    pub fn copy(&mut self, other: &mut Collection<'_>) -> Result<(), CollectionError> {
        let all = 0..other.len();
        for (key, value) in other.entries(all)? {
            self.load(&key, &value)?;
        }
        (self.head.meta, self.expires) = (other.head.meta.clone(), other.expires);
        self.note(Event::CopyTo);
        Ok(())
    }

    /// Takes the expiry of `other`, whose place it takes.
    pub fn expire_like(&mut self, other: &Collection<'_>) {
        self.expires = other.expires;
    }

    /// Adds an entry of another collection of its kind.
    fn load(&mut self, key: &[u8], value: &[u8]) -> Result<(), CollectionError> {
        match self.head.kind {
            Kind::List => self.tree.insert_at(self.tree.len(), value),
            _ => self.tree.put(key, value).map(drop),
        }
    }
}

impl<'s> Deref for Collection<'s> {
    type Target = Tree<'s>;

    fn deref(&self) -> &Tree<'s> {
        &self.tree
    }
}

impl DerefMut for Collection<'_> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.tree
    }
}

impl Head {
    /// Splits the value of a head into its fields and its root.
    fn read(value: &[u8]) -> Result<(Self, &[u8]), CollectionError> {
        let fields = value.strip_prefix(&MARK).ok_or(CollectionError::WrongType)?;
        postcard::take_from_bytes(fields).or(Err(CollectionError::Damaged))
    }

    fn meta<T: Default + for<'de> Deserialize<'de>>(&self) -> Result<T, CollectionError> {
        match self.meta[..] {
            [] => Ok(T::default()),
            _ => entries::decode(&self.meta),
        }
    }

    fn write(&self, root: &Page) -> Vec<u8> {
        let mut value = Vec::with_capacity(64 + self.meta.len() + root.as_bytes().len());
        value.extend_from_slice(&MARK);
        let mut value = postcard::to_extend(self, value).expect("a vector takes all");
        value.extend_from_slice(root.as_bytes());
        value
    }
}

/// The bytes of the entries of the collection whose head is `value`.
#[doc(hidden)]
pub fn bytes_of(value: &[u8]) -> u64 {
    Head::read(value).map_or(0, |(_, root)| Page::from(root.to_vec()).weight().bytes)
}

/// The position of the collection whose head is `value`, if it has pages.
#[doc(hidden)]
pub fn position_of_pages(value: &[u8]) -> Option<Key> {
    Head::read(value).ok()?.0.pages.map(|(id, _)| position_of(&id))
}

/// How the keys of a namespace's pages begin.
pub(crate) fn pages_of(namespace: &Namespace) -> RecordKey {
    let name = namespace.configured().as_bytes();
    let mut prefix = RecordKey::from_slice(&PAGES);
    prefix.push(u8::try_from(name.len()).expect("names are at most 253 bytes"));
    prefix.extend_from_slice(name);
    prefix
}

fn page_key(namespace: &Namespace, id: &Id, number: u64) -> RecordKey {
    let mut key = pages_of(namespace);
    key.extend_from_slice(id);
    key.extend_from_slice(&number.to_be_bytes());
    key
}

/// The stored name of the namespace, the id and the number in the key of a page; `None` for any other key.
fn split_page_key(key: &[u8]) -> Option<(&[u8], Id, u64)> {
    let (rest, number) = key.strip_prefix(&PAGES)?.split_last_chunk()?;
    let (name, id) = rest.split_last_chunk()?;
    Some((name.get(1..)?, *id, u64::from_be_bytes(*number)))
}

/// The position of a page; `None` for any other record.
pub(crate) fn position(stored: &[u8]) -> Option<Key> {
    split_page_key(stored).map(|(_, id, _)| position_of(&id))
}

fn position_of(id: &Id) -> Key {
    Key::at(u64::from_be_bytes(*id.first_chunk().expect("an id begins with a position")))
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

    #[test]
    fn a_page_lies_with_its_head_and_is_no_key_itself() {
        let mut id = [1; 20];
        id[..8].copy_from_slice(&Key::new(b"{tag}key").position().to_be_bytes());
        let key = page_key(&Namespace::new("a:3").unwrap(), &id, 258);
        assert_eq!(key[..], [&[0xff, 0xfc, 1, b'a'][..], &id, &[0, 0, 0, 0, 0, 0, 1, 2]].concat());
        assert_eq!(
            <crate::Kv as peer_ring_core::app::App>::POSITION.unwrap()(&key),
            Key::new(b"tag")
        );
        assert_eq!(crate::split_record_key(&key), None);
    }
}
