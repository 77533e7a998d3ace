//! A [collection](crate::collection) while a command works on it, and the keys of its pages.

pub(crate) mod detached;
pub mod entries;
mod kept_open;
pub(crate) mod rules;
pub(crate) mod store;
pub(crate) mod stream;
pub(crate) mod tree;

use std::ops::{Deref, DerefMut};

use bytes::Bytes;
use peer_ring_core::id::Epoch;
use peer_ring_core::key::Key;
use serde::{Deserialize, Serialize};

pub(crate) use kept_open::KeptOpen;
pub(crate) use store::{Lent, Store};

use crate::head::{CollectionError, Head, Id, Kind};
use crate::history::Event;
use crate::namespace::Namespace;
use crate::record::{Expiry, RecordKey, key_of};
use tree::Tree;

/// How the keys of pages begin. No namespace has such a name: it is not UTF-8.
pub(crate) const PAGES: [u8; 2] = [0xff, 0xfc];

/// A collection while one command works on it. Nothing is written until it is [committed](Store::commit).
pub(crate) struct Collection<'s> {
    pub(crate) key: Bytes,
    pub(crate) head: Head,
    pub(crate) tree: Tree<'s>,
    pub(crate) expires: Option<Expiry>,
    /// The layout in which it was last written; `None` if the key has no value.
    pub written_in: Option<Epoch>,
    /// What the command has done; `None` if nothing.
    pub(crate) event: Option<Event>,
    /// Whether its anchor names another key.
    pub(crate) has_moved: bool,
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
    pub(crate) fn is_gone(&self) -> bool {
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
    pub(crate) fn load(&mut self, key: &[u8], value: &[u8]) -> Result<(), CollectionError> {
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
    pub(crate) fn meta<T: Default + for<'de> Deserialize<'de>>(
        &self,
    ) -> Result<T, CollectionError> {
        match self.meta[..] {
            [] => Ok(T::default()),
            _ => entries::decode(&self.meta),
        }
    }
}

/// The position of the collection whose head is `value`, if it has pages.
#[doc(hidden)]
pub fn position_of_pages(value: &[u8]) -> Option<Key> {
    Head::read(value).ok()?.0.pages.map(|(id, _)| position_of(&id))
}

/// How the keys of a namespace's pages begin.
pub(crate) fn pages_of(namespace: &Namespace) -> RecordKey {
    among_pages(namespace, &[], &[])
}

pub(crate) fn page_key(namespace: &Namespace, id: &Id, number: u64) -> RecordKey {
    among_pages(namespace, id, &number.to_be_bytes())
}

#[inline(always)]
fn among_pages(namespace: &Namespace, id: &[u8], number: &[u8]) -> RecordKey {
    let name = namespace.configured().as_bytes();
    let length = u8::try_from(name.len()).expect("names are at most 253 bytes");
    key_of(&[&PAGES, &[length], name, id, number])
}

/// The stored name of the namespace, the id and the number in the key of a page; `None` for any other key.
pub(crate) fn split_page_key(key: &[u8]) -> Option<(&[u8], Id, u64)> {
    let (rest, number) = key.strip_prefix(&PAGES)?.split_last_chunk()?;
    let (name, id) = rest.split_last_chunk()?;
    Some((name.get(1..)?, *id, u64::from_be_bytes(*number)))
}

/// The position of a page; `None` for any other record.
pub(crate) fn position(stored: &[u8]) -> Option<Key> {
    split_page_key(stored).map(|(_, id, _)| position_of(&id))
}

pub(crate) fn position_of(id: &Id) -> Key {
    Key::at(u64::from_be_bytes(*id.first_chunk().expect("an id begins with a position")))
}

#[cfg(test)]
mod tests {
    use super::*;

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
