//! The entries of a backup, and their encoding in files and in HTTP bodies.
//!
//! A list is a count (4 bytes) and that many entries. An entry is its expiry time (8 bytes, zero
//! for none), its key and its value. Key and value each follow their length (4 bytes). Numbers are
//! big-endian.

use bytes::{Buf, BufMut, Bytes};

use crate::app::Expiry;
use crate::collection::{Chunk, Kind, MARK};

/// The maximum size of the entries in a batch. A larger entry is a batch by itself.
pub(crate) const BATCH_BYTES_MAX: usize = 1024 * 1024;

/// The size of an entry's expiry time and two lengths.
const NUMBERS_BYTES: usize = 16;

/// It follows the mark in an entry that names a damaged collection. A head has its kind there.
const DAMAGED: u8 = 254;

/// A key and its value, as a client sees them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The whole key, even if it is stored in shortened form.
    pub key: Bytes,
    /// The value, or one [`Chunk`] of a collection. The chunks of a key follow each other.
    pub value: Bytes,
    /// The expiry time, if any.
    pub expires: Option<Expiry>,
}

/// Some entries of one namespace in one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page {
    /// The entries. A page may be empty even if it is not the last.
    pub entries: Vec<Entry>,
    /// The slot at which the next page starts; `None` after the last page.
    pub next: Option<u64>,
}

impl Entry {
    /// What a page has in place of a damaged collection. It is never part of a file.
    pub(super) fn damaged(key: Bytes, reason: &str) -> Self {
        let value = [&MARK[..], &[DAMAGED], reason.as_bytes()].concat().into();
        Self { key, value, expires: None }
    }

    /// What is wrong with the collection under its key, if it stands in for a damaged one.
    #[must_use]
    pub fn damage(&self) -> Option<&str> {
        str::from_utf8(self.value.strip_prefix(&MARK)?.strip_prefix(&[DAMAGED])?).ok()
    }

    /// Whether it is a chunk of a collection.
    #[must_use]
    pub fn is_chunk(&self) -> bool {
        Chunk::is_first(&self.value).is_some()
    }

    /// Whether it is a collection without its elements. A release that has no collections exports them so.
    #[must_use]
    pub fn is_bare_head(&self) -> bool {
        Kind::of(&self.value).is_some()
    }

    /// Whether it counts as a key: a collection does with its first chunk.
    #[must_use]
    pub fn is_counted(&self) -> bool {
        Chunk::is_first(&self.value).unwrap_or(!self.is_bare_head())
    }

    /// The size of its encoding.
    pub(super) fn bytes(&self) -> usize {
        NUMBERS_BYTES + self.key.len() + self.value.len()
    }
}

impl Page {
    /// The next slot (8 bytes, all ones for none), then the list of entries.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        bytes.put_u64(self.next.unwrap_or(u64::MAX));
        encode(&self.entries, &mut bytes);
        bytes
    }

    /// Decodes a node's response; `None` if it is incomplete or malformed.
    #[must_use]
    pub fn decode(mut bytes: Bytes) -> Option<Self> {
        let next = Some(bytes.try_get_u64().ok()?).filter(|slot| *slot != u64::MAX);
        Some(Self { entries: decode(bytes)?, next })
    }
}

/// Encodes `entries` as lists that each fit into one request.
pub fn batches(mut entries: &[Entry]) -> impl Iterator<Item = Vec<u8>> {
    std::iter::from_fn(move || {
        let mut bytes = 0;
        let fitting = entries.iter().take_while(|entry| {
            bytes += entry.bytes();
            bytes <= BATCH_BYTES_MAX
        });
        let count = fitting.count();
        // The siblings of a key stay together.
        let is_cut = |at: &usize| {
            entries.get(*at).is_some_and(|it| it.key == entries[at - 1].key && !it.is_chunk())
        };
        let ends = (1..=count).rev().chain(count + 1..);
        let count = ends.into_iter().find(|at| !is_cut(at))?;
        let mut batch = Vec::new();
        encode(entries.split_off(..count)?, &mut batch);
        Some(batch)
    })
}

/// Appends a list.
pub(super) fn encode(entries: &[Entry], to: &mut Vec<u8>) {
    to.reserve(size_of::<u32>() + entries.iter().map(Entry::bytes).sum::<usize>());
    to.put_u32(u32::try_from(entries.len()).expect("pages are bounded"));
    for Entry { key, value, expires } in entries {
        to.put_u64(expires.map_or(0, |at| at.0));
        put_field(key, to);
        put_field(value, to);
    }
}

/// Decodes a list; `None` unless `bytes` are exactly one list.
pub(crate) fn decode(mut bytes: Bytes) -> Option<Vec<Entry>> {
    let mut entries = Vec::new();
    for _ in 0..bytes.try_get_u32().ok()? {
        let expires = Some(bytes.try_get_u64().ok()?).filter(|at| *at != 0).map(Expiry);
        let (key, value) = (take_field(&mut bytes)?, take_field(&mut bytes)?);
        entries.push(Entry { key, value, expires });
    }
    bytes.is_empty().then_some(entries)
}

pub(super) fn put_field(field: &[u8], to: &mut Vec<u8>) {
    to.put_u32(u32::try_from(field.len()).expect("the limits of keys and values are 32 bits"));
    to.put_slice(field);
}

pub(super) fn take_field(bytes: &mut Bytes) -> Option<Bytes> {
    let length = bytes.try_get_u32().ok()? as usize;
    (length <= bytes.len()).then(|| bytes.split_to(length))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(value_bytes: usize) -> Entry {
        Entry { key: "k".into(), value: vec![7; value_bytes].into(), expires: Some(Expiry(5)) }
    }

    #[test]
    fn only_a_whole_page_is_decoded() {
        let page = Page { entries: vec![entry(0), entry(3)], next: Some(9) };
        let bytes = Bytes::from(page.encode());
        assert!((0..bytes.len()).all(|end| Page::decode(bytes.slice(..end)).is_none()));
        assert_eq!(Page::decode(bytes), Some(page));
    }

    #[test]
    fn a_large_entry_is_a_batch_by_itself_or_with_its_siblings() {
        let counts = |keys: [&'static str; 4]| {
            let entries = [1, 2, BATCH_BYTES_MAX, 3].map(entry).into_iter().zip(keys);
            let entries: Vec<_> =
                entries.map(|(it, key)| Entry { key: key.into(), ..it }).collect();
            batches(&entries).map(|batch| decode(batch.into()).unwrap().len()).collect::<Vec<_>>()
        };
        assert_eq!(counts(["a", "b", "c", "d"]), [2, 1, 1]);
        assert_eq!(counts(["a", "b", "b", "d"]), [1, 2, 1]);
    }
}
