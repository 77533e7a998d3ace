//! Dumps a collection from the records of a snapshot, without a node.

use std::collections::BTreeMap;

use bytes::Bytes;
use peer_ring_core::hlc::Stamp;

use super::check::Stored;
use super::{Chunk, Progress};
use crate::head::{CollectionError, Head, Id};
use crate::namespace::Namespace;
use crate::open_collection::tree::{Source, Tree};
use crate::open_collection::{Collection, page_key, split_page_key};

/// A collection as a snapshot has it.
#[doc(hidden)]
pub struct Frozen {
    head: Bytes,
    /// By their numbers.
    pages: BTreeMap<u64, Bytes>,
}

impl Frozen {
    /// The collection with this head, still without its pages.
    #[must_use]
    pub fn new(head: Bytes) -> Self {
        Self { head, pages: BTreeMap::new() }
    }

    /// The lowest record key of its pages, and one above all of them; `None` if it has none.
    #[must_use]
    pub fn page_keys(&self, namespace: &Namespace) -> Option<[Bytes; 2]> {
        let (id, _) = Head::read(&self.head).ok()?.0.pages?;
        // What a removal has detached is numbered from there on.
        Some([0, 1 << 63].map(|number| page_key(namespace, &id, number).to_vec().into()))
    }

    /// Adds one of those records.
    pub fn add(&mut self, record_key: &[u8], page: Bytes) {
        self.pages.extend(split_page_key(record_key).map(|(_, _, number)| (number, page)));
    }

    /// Checks it, and returns the chunks of the dump with this name.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn dump(
        &self,
        namespace: &Namespace,
        key: &Bytes,
        name: u64,
    ) -> Result<Vec<Chunk>, String> {
        let stored = Stored { source: self, database: namespace.number(), key, head: &self.head };
        stored.check_all().map_err(|damage| damage.to_string())?;
        self.chunks(key, Stamp(name)).map_err(|why| why.to_string())
    }

    fn chunks(&self, key: &Bytes, name: Stamp) -> Result<Vec<Chunk>, CollectionError> {
        let (head, root) = Head::read(&self.head)?;
        let (mut chunks, mut next) = (Vec::new(), Some(Progress::start(head.kind)));
        while let Some(progress) = next {
            let collection = Collection {
                key: key.clone(),
                head: head.clone(),
                tree: Tree::new(self, root.to_vec().into(), head.pages),
                expires: None,
                written_in: None,
                event: None,
                has_moved: false,
            };
            let dumped = progress.read_from(collection, name)?;
            chunks.push(dumped.chunk);
            next = dumped.next;
        }
        Ok(chunks)
    }
}

impl Source for Frozen {
    fn page(&self, _: &Id, number: u64, _: &mut dyn Iterator<Item = u64>) -> Option<Vec<u8>> {
        self.pages.get(&number).map(|page| page.to_vec())
    }

    fn has_evicted(&self) -> bool {
        false
    }

    fn prefetch(&self, _: &Id, _: &[u64]) {}

    fn read_bytes_max(&self) -> u64 {
        u64::MAX
    }
}
