//! A store in a map, in which the real commands build collections and a test can tear them.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::Epoch;

use crate::head::page::Page;
use crate::head::{CollectionError, Head, Id, Kind};
use crate::namespace::Namespace;
use crate::open_collection::store::RawStore;
use crate::open_collection::store::Written;
use crate::open_collection::tree::{Source, Tree};
use crate::open_collection::{Collection, Store, page_key, split_page_key};
use crate::record::record_key;

pub type Records = BTreeMap<Vec<u8>, Vec<u8>>;

#[derive(Clone, Default)]
pub struct Memory {
    pub records: RefCell<Records>,
    /// The bytes of the pages that were read or written.
    pub work_bytes: Cell<usize>,
    /// The numbers of the pages that are on disk, and how often a command would have started again for some.
    pub evicted: RefCell<BTreeSet<u64>>,
    pub loads: Cell<usize>,
    commits: Cell<u64>,
}

impl Memory {
    fn collection(&self, key: &Bytes, head: Head, root: Page) -> Collection<'_> {
        let (tree, written_in) =
            (Tree::new(self, root, head.pages), self.value(key).map(|_| Epoch(1)));
        Collection {
            key: key.clone(),
            head,
            tree,
            expires: None,
            written_in,
            event: None,
            has_moved: false,
        }
    }

    fn write(&self, key: &[u8], value: Option<Vec<u8>>) {
        self.work_bytes.update(|bytes| bytes + value.as_ref().map_or(0, Vec::len));
        match value {
            Some(value) => self.records.borrow_mut().insert(key.to_vec(), value),
            None => self.records.borrow_mut().remove(key),
        };
    }
}

impl Store for Memory {
    fn open(&self, key: &Bytes, kind: Kind) -> Result<Collection<'_>, CollectionError> {
        let Some(value) = self.value(key) else { return self.replace(key, kind) };
        let (head, root) = Head::read(&value)?;
        Ok(self.collection(key, head, root.to_vec().into()))
    }

    fn replace(&self, key: &Bytes, kind: Kind) -> Result<Collection<'_>, CollectionError> {
        let head = Head { kind, revision: 0, pages: None, loading: None, meta: Vec::new() };
        Ok(self.collection(key, head, Page::empty(0)))
    }

    fn commit_all(
        &self,
        all: &mut dyn Iterator<Item = Collection<'_>>,
    ) -> Result<(), CollectionError> {
        let namespace = &Namespace::default();
        for collection in all {
            self.commits.update(|commits| commits + 1);
            let mut id = Id::default();
            id[12..].copy_from_slice(&self.commits.get().to_be_bytes());
            let Some(written) = Written::of(collection, namespace, self.stamp(), || id) else {
                continue;
            };
            written.pages.into_iter().for_each(|(key, page)| self.write(&key, page));
            self.write(&record_key(namespace, &written.key), written.head);
        }
        Ok(())
    }

    fn stamp(&self) -> Stamp {
        Stamp::at(Wall(1_000_000 + self.commits.get()))
    }

    fn seed(&self) -> u64 {
        self.commits.get()
    }

    fn epoch(&self) -> Epoch {
        Epoch(1)
    }
}

impl Source for Memory {
    fn page(&self, id: &Id, number: u64, _: &mut dyn Iterator<Item = u64>) -> Option<Vec<u8>> {
        self.prefetch(id, &[number]);
        let page =
            self.records.borrow().get(&page_key(&Namespace::default(), id, number)[..])?.clone();
        self.work_bytes.update(|bytes| bytes + page.len());
        Some(page)
    }

    /// So the code that prefetches runs too.
    fn has_evicted(&self) -> bool {
        self.commits.get() % 2 == 1 || !self.evicted.borrow().is_empty()
    }

    fn prefetch(&self, _: &Id, numbers: &[u64]) {
        let loaded = numbers.iter().filter(|it| self.evicted.borrow_mut().remove(it)).count();
        self.loads.update(|loads| loads + usize::from(loaded > 0));
    }

    fn read_bytes_max(&self) -> u64 {
        u64::MAX
    }
}

impl RawStore for Memory {
    fn database(&self) -> u8 {
        0
    }

    fn value(&self, key: &[u8]) -> Option<Bytes> {
        self.records
            .borrow()
            .get(&record_key(&Namespace::default(), key)[..])
            .cloned()
            .map(Bytes::from)
    }

    fn page_numbers(&self, id: &Id, numbers: Range<u64>, count: usize) -> Vec<u64> {
        let [first, end] =
            [numbers.start, numbers.end].map(|it| page_key(&Namespace::default(), id, it).to_vec());
        let records = self.records.borrow();
        records
            .range(first..end)
            .take(count)
            .map(|(key, _)| split_page_key(key).unwrap().2)
            .collect()
    }
}
