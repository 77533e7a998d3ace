//! A collection in **chunks**, as a backup holds it.
//!
//! Without a [snapshot](super::Frozen), each chunk is read by a change of its own. A chunk holds no entry
//! that follows from another. Loading derives those, so the result is consistent whatever was written meanwhile.
//!
//! If the key gets another collection meanwhile, the dump starts again.
//!
//! A chunk is stored as [`MARK`], the byte 255, and then its fields in postcard.

use std::ops::ControlFlow;

use bytes::Bytes;
use peer_ring_core::app::encode_after;
use peer_ring_core::hlc::Stamp;
use serde::{Deserialize, Serialize};

use crate::collection::stream_rules::StreamRules;
use crate::head::{CollectionError, Id, Kind, MARK};
use crate::history::Event;
use crate::open_collection::entries::{ListMeta, decode, decode_score, encode, split_member_key};
use crate::open_collection::tree::Entry;
use crate::open_collection::{Collection, Store};
use crate::queue;
use crate::record::Expiry;

/// A chunk ends with the entry at which it has so many bytes, or so many entries.
const CHUNK_BYTES: usize = 256 << 10;
const CHUNK_ENTRIES: usize = 2_000;
/// It follows the mark, where a head has its kind.
const TAG: u8 = 255;

/// A part of a collection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chunk {
    kind: Kind,
    /// Names its dump.
    dump: u64,
    number: u32,
    is_last: bool,
    meta: Vec<u8>,
    entries: Vec<(Bytes, Bytes)>,
}

/// One step of a dump.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dumped {
    /// What it has read.
    pub chunk: Chunk,
    /// The expiry time of the collection that the chunk is of.
    pub expires: Option<Expiry>,
    /// Where the dump goes on; `None` after the last chunk.
    pub next: Option<Progress>,
}

/// Where a dump goes on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    kind: Kind,
    dump: u64,
    number: u32,
    /// Of the pages that were read so far.
    id: Option<Id>,
    /// The next key. In a list, it is the next [place](ListMeta).
    from: Vec<u8>,
}

impl Progress {
    /// The beginning of a dump of a collection of this kind.
    #[must_use]
    pub fn start(kind: Kind) -> Self {
        Self { kind, dump: 0, number: 0, id: None, from: Vec::new() }
    }

    /// Reads the next chunk. That is a first one if the collection was replaced, and an empty one if it is gone.
    /// A value of another type is an error.
    pub(super) fn read(self, store: &dyn Store, key: &Bytes) -> Result<Dumped, CollectionError> {
        let collection = store.open(key, self.kind)?;
        self.read_from(collection, store.stamp())
    }

    /// The same from an open collection. A dump that begins gets the `name`.
    pub(super) fn read_from(
        self,
        collection: Collection<'_>,
        name: Stamp,
    ) -> Result<Dumped, CollectionError> {
        let mut collection = collection.whole()?;
        let id = collection.head.pages.map(|(id, _)| id);
        let Self { kind, dump, number, from, .. } =
            if id == self.id { self } else { Self::start(self.kind) };
        let dump = if number == 0 { name.0 } else { dump };
        let first = if kind == Kind::List { collection.meta::<ListMeta>()?.first } else { 0 };
        let section = match kind {
            Kind::SortedSet => 0..collection.members(),
            Kind::Queue => collection.ranks_of(queue::MESSAGES)?,
            Kind::List | Kind::Hash | Kind::Set | Kind::Stream => 0..collection.len(),
        };
        let start = match kind {
            Kind::List => {
                decode::<i64>(&from).map_or(0, |at| at.wrapping_sub(first).max(0).cast_unsigned())
            }
            _ => collection.rank(&from)?.max(section.start),
        };
        let (mut entries, mut bytes) = (Vec::<Entry>::new(), 0);
        collection.walk(start..section.end, false, |key, value| {
            bytes += key.len() + value.len();
            entries.push((key.to_vec(), value.to_vec()));
            let is_full = bytes >= CHUNK_BYTES || entries.len() == CHUNK_ENTRIES;
            if is_full { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        let end = start + entries.len() as u64;
        let next = entries.last().filter(|_| end < section.end).map(|(last, _)| match kind {
            Kind::List => encode(&first.wrapping_add_unsigned(end)),
            _ => [&last[..], &[0]].concat(),
        });
        if kind == Kind::Queue {
            queue::add_states(&mut collection, &mut entries)?;
        }
        let entries = entries.into_iter().map(|(key, value)| (key.into(), value.into())).collect();
        let chunk = Chunk {
            kind,
            dump,
            number,
            is_last: next.is_none(),
            meta: collection.head.meta,
            entries,
        };
        let next = next.map(|from| Self { kind, dump, number: number + 1, id, from });
        Ok(Dumped { chunk, expires: collection.expires, next })
    }
}

impl Chunk {
    /// Its stored form.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        encode_after([&MARK[..], &[TAG]].concat(), self).into()
    }

    /// Reads its stored form; `None` if `value` is something else.
    #[must_use]
    pub fn decode(value: &[u8]) -> Option<Self> {
        decode(fields_of(value)?).ok()
    }

    /// Whether `value` is a chunk, and then whether it is the first of its collection.
    #[must_use]
    pub fn is_first(value: &[u8]) -> Option<bool> {
        decode::<(Kind, u64, u32)>(fields_of(value)?).ok().map(|(_, _, number)| number == 0)
    }

    pub(super) fn bytes(&self) -> usize {
        self.entries.iter().map(|(key, value)| key.len() + value.len()).sum()
    }

    /// Loads it. The first chunk replaces the key's value, unless it must be missing. Any other is loaded only after
    /// the one before it, so it may be sent twice. Returns whether it was loaded.
    pub(super) fn load(
        mut self,
        store: &dyn Store,
        (key, expires): (&Bytes, Option<Expiry>),
        only_missing: bool,
    ) -> Result<bool, CollectionError> {
        if self.kind == Kind::Hash && key == queue::DIRECTORY {
            return self.merge(store, key, only_missing).map(|()| true);
        }
        if self.number == 0 && only_missing && is_being_loaded(store, key, &self) {
            // The part stays, with what clients have written to it. The restore goes on where it has stopped.
            return Ok(true);
        }
        let mut collection = match self.number {
            0 => store.replace(key, self.kind)?,
            _ => match store.open(key, self.kind) {
                Err(CollectionError::WrongType) => return Ok(false),
                opened => opened?,
            },
        };
        let is_due = match self.number {
            0 => !only_missing || !collection.exists(),
            number => collection.head.loading == Some((self.dump, number)),
        };
        if !is_due {
            return Ok(false);
        }
        if only_missing && matches!(self.kind, Kind::Hash | Kind::SortedSet) {
            // A client may have written them since the first chunk.
            self.entries.retain(|(key, _)| collection.contains(key) != Ok(true));
        }
        match self.kind {
            Kind::Queue => queue::load(&mut collection, &self.meta, &self.entries)?,
            Kind::SortedSet => self.entries.iter().try_for_each(|(key, score)| {
                collection.set_score(split_member_key(key).1, decode_score(score))
            })?,
            Kind::Stream => self
                .entries
                .iter()
                .try_for_each(|(key, value)| StreamRules::load(&mut collection, key, value))?,
            Kind::List | Kind::Hash | Kind::Set => {
                self.entries.iter().try_for_each(|(key, value)| collection.load(key, value))?;
            }
        }
        if self.kind == Kind::Stream && !self.meta.is_empty() {
            collection.head.meta = self.meta;
        }
        collection.head.loading =
            (!self.is_last).then_some((self.dump, self.number.saturating_add(1)));
        collection.expires = expires;
        collection.note(Event::Restore);
        store.commit(collection).map(|()| true)
    }

    /// Adds its fields to a hash. So the directory lists both the restored queues and those that were there.
    fn merge(
        self,
        store: &dyn Store,
        key: &Bytes,
        only_missing: bool,
    ) -> Result<(), CollectionError> {
        let mut hash = store.open(key, Kind::Hash)?;
        for (field, value) in &self.entries {
            if !only_missing || !hash.contains(field)? {
                hash.put(field, value)?;
                hash.note(Event::Restore);
            }
        }
        store.commit(hash)
    }
}

fn fields_of(value: &[u8]) -> Option<&[u8]> {
    value.strip_prefix(&MARK)?.strip_prefix(&[TAG])
}

/// Whether the key holds a part of the dump of `chunk`, from a restore that was interrupted.
fn is_being_loaded(store: &dyn Store, key: &Bytes, chunk: &Chunk) -> bool {
    store
        .open(key, chunk.kind)
        .is_ok_and(|it| it.head.loading.is_some_and(|(dump, _)| dump == chunk.dump))
}
