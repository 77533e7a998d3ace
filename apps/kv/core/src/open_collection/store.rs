//! Opens collections in a change, and writes them back.

use std::cell::RefCell;
use std::ops::{Bound, ControlFlow, Range};

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::Epoch;
use xxhash_rust::xxh3::xxh3_64;

use super::entries::{encode, key_of};
use super::tree::{Source, Tree, Writes};
use super::{Collection, page_key, split_page_key};
use crate::head::page::Page;
use crate::head::{CollectionError, Head, Id, Kind};
use crate::history::Event;
use crate::keyspace::Keyspace;
use crate::namespace::Namespace;
use crate::record::{Expiry, Found, RecordKey};
use crate::{long_key, steps};

/// A page is read with so much room, so that a small entry is added without moving it.
const SPARE_BYTES: usize = 64;

/// The keys with one hash tag, as a command on collections sees them.
pub(crate) trait Store {
    /// The collection under `key`, of this kind. If the key has no value, it is empty.
    fn open(&self, key: &Bytes, kind: Kind) -> Result<Collection<'_>, CollectionError>;

    /// An empty collection, which takes the place of whatever is under `key`.
    fn replace(&self, key: &Bytes, kind: Kind) -> Result<Collection<'_>, CollectionError>;

    /// Writes all of these collections that have [noted](Collection::note) something, or none. One that has become
    /// empty is deleted, unless its kind may be empty.
    fn commit_all(
        &self,
        all: &mut dyn Iterator<Item = Collection<'_>>,
    ) -> Result<(), CollectionError>;

    /// The same for one.
    fn commit(&self, collection: Collection<'_>) -> Result<(), CollectionError> {
        self.commit_all(&mut std::iter::once(collection))
    }

    /// The stamp of the change. Those of a partition only grow.
    fn stamp(&self) -> Stamp;

    /// The time of the change. It does not go back when another owner proposes.
    fn now(&self) -> Wall {
        self.stamp().wall()
    }

    /// A number for drawing others. Each call gives another.
    fn seed(&self) -> u64;

    /// The partition's layout.
    fn epoch(&self) -> Epoch;
}

/// A store that also shows its records as they are.
pub(crate) trait RawStore: Store + Source {
    fn database(&self) -> u8;

    fn value(&self, key: &[u8]) -> Option<Bytes>;

    /// The first `count` of these numbers that have a page.
    fn page_numbers(&self, id: &Id, numbers: Range<u64>, count: usize) -> Vec<u64>;
}

/// A keyspace, lent to the collections of one command.
pub(crate) struct Lent<'k, 'a, 'r> {
    keys: RefCell<&'k mut Keyspace<'a, 'r>>,
    position: u64,
    /// The expiry time of a new collection.
    fresh: Option<Expiry>,
    read_bytes_max: u64,
}

/// The records that a collection has become.
pub(crate) struct Written {
    pub key: Bytes,
    event: Event,
    /// `None` deletes the key.
    pub head: Option<Vec<u8>>,
    expires: Option<Expiry>,
    /// In key order, as a command's writes are kept.
    pub pages: Vec<(RecordKey, Option<Vec<u8>>)>,
}

impl<'k, 'a, 'r> Lent<'k, 'a, 'r> {
    pub fn new(keys: &'k mut Keyspace<'a, 'r>, position: u64, fresh: Option<Expiry>) -> Self {
        let read_bytes_max = 2 * u64::from(keys.sizes.value_bytes_max);
        Self { keys: RefCell::new(keys), position, fresh, read_bytes_max }
    }

    /// The same with less room for a reply. A pop that lacks it must fail before it writes.
    pub fn reading_at_most(self, bytes: usize) -> Self {
        Self { read_bytes_max: self.read_bytes_max.min(bytes as u64), ..self }
    }

    fn find(&self, key: &[u8]) -> Result<Option<Found>, CollectionError> {
        let is_here = long_key::position(key).position() == self.position;
        if is_here { Ok(self.keys.borrow_mut().get(key)) } else { Err(CollectionError::CrossSlot) }
    }

    fn empty(&self, key: &Bytes, kind: Kind, found: Option<&Found>) -> Collection<'_> {
        Collection {
            key: key.clone(),
            head: Head { kind, revision: 0, pages: None, loading: None, meta: Vec::new() },
            tree: Tree::new(self, Page::empty(0), None),
            expires: self.fresh,
            written_in: found.map(|found| found.version.epoch),
            event: None,
            has_moved: false,
        }
    }

    fn new_id(&self) -> Id {
        let (stamp, count) = (self.stamp(), self.keys.borrow_mut().count_one());
        let parts =
            key_of(&[&self.position.to_be_bytes(), &stamp.0.to_be_bytes(), &count.to_be_bytes()]);
        parts[..].try_into().expect("they have twenty bytes")
    }
}

impl Written {
    /// `None` if nothing is to be written. `new_id` names the pages of a collection that has had none.
    pub fn of(
        collection: Collection<'_>,
        namespace: &Namespace,
        stamp: Stamp,
        new_id: impl FnOnce() -> Id,
    ) -> Option<Self> {
        let is_gone = collection.is_gone();
        let Collection { key, mut head, tree, expires, written_in, event, has_moved } = collection;
        let event = event.filter(|_| !is_gone || written_in.is_some())?;
        let Writes { root, pages, next_number } = tree.into_writes();
        let (had_pages, has_pages) = (head.pages.is_some(), root.height() > 0);
        let id = head.pages.map(|(id, _)| id).or_else(|| has_pages.then(new_id));
        let anchor = match (had_pages, has_pages) {
            (true, false) => Some((0, None)),
            (_, true) if has_moved || !had_pages => {
                Some((0, Some(encode(&(namespace.number(), &key)))))
            }
            _ => None,
        };
        let pages = pages.into_iter().map(|(number, page)| (number, page.map(Page::into_bytes)));
        let pages = id.map_or_else(Vec::new, |id| {
            let keyed = |(number, page)| (page_key(namespace, &id, number), page);
            anchor.into_iter().chain(pages).map(keyed).collect()
        });
        (head.revision, head.pages) =
            (stamp.0, id.filter(|_| has_pages).map(|id| (id, next_number)));
        Some(Self { key, event, head: (!is_gone).then(|| head.write(&root)), expires, pages })
    }
}

impl Store for Lent<'_, '_, '_> {
    fn open(&self, key: &Bytes, kind: Kind) -> Result<Collection<'_>, CollectionError> {
        let Some(found) = self.find(key)? else { return Ok(self.empty(key, kind, None)) };
        let (head, root) = Head::read(&found.value)?;
        if head.kind != kind {
            return Err(CollectionError::WrongType);
        }
        Ok(Collection {
            key: key.clone(),
            tree: Tree::new(self, root.to_vec().into(), head.pages),
            head,
            expires: found.expires,
            written_in: Some(found.version.epoch),
            event: None,
            has_moved: false,
        })
    }

    fn replace(&self, key: &Bytes, kind: Kind) -> Result<Collection<'_>, CollectionError> {
        Ok(self.empty(key, kind, self.find(key)?.as_ref()))
    }

    fn commit(&self, collection: Collection<'_>) -> Result<(), CollectionError> {
        // A read commits too, so that it can run together with others.
        collection.event.map_or(Ok(()), |_| self.commit_all(&mut std::iter::once(collection)))
    }

    fn commit_all(
        &self,
        all: &mut dyn Iterator<Item = Collection<'_>>,
    ) -> Result<(), CollectionError> {
        let (namespace, stamp) = (self.keys.borrow().namespace, self.stamp());
        let all: Vec<_> =
            all.filter_map(|it| Written::of(it, namespace, stamp, || self.new_id())).collect();
        let size = |value: &Option<Vec<u8>>| value.as_ref().map_or(0, Vec::len);
        let heads = all.iter().map(|it| (&it.key[..], size(&it.head)));
        let pages = all.iter().flat_map(|it| &it.pages).map(|(key, page)| (&key[..], size(page)));
        let mut keys = self.keys.borrow_mut();
        keys.admit_all(heads.chain(pages))?;
        for Written { key, event, head, expires, pages } in all {
            for (key, page) in pages {
                match page {
                    Some(page) => keys.records.put(&key, page),
                    None => _ = keys.records.delete(&key),
                }
            }
            keys.write_head(event, &key, head.map(Bytes::from), expires);
        }
        Ok(())
    }

    fn stamp(&self) -> Stamp {
        self.keys.borrow().records.version().unwrap_or_default().stamp
    }

    fn seed(&self) -> u64 {
        xxh3_64(&self.new_id())
    }

    fn epoch(&self) -> Epoch {
        self.keys.borrow().records.epoch()
    }
}

impl Source for Lent<'_, '_, '_> {
    fn page(&self, id: &Id, number: u64, others: &mut dyn Iterator<Item = u64>) -> Option<Vec<u8>> {
        let mut keys = self.keys.borrow_mut();
        let (namespace, key) = (keys.namespace, page_key(keys.namespace, id, number));
        keys.records.prefetch(&key, others.map(|number| page_key(namespace, id, number)));
        let stored = keys.records.get(&key)?;
        let mut page = Vec::with_capacity(stored.len() + SPARE_BYTES);
        page.extend_from_slice(stored);
        keys.records.charge(steps::read(page.len()));
        Some(page)
    }

    fn has_evicted(&self) -> bool {
        self.keys.borrow().records.has_evicted_values()
    }

    fn prefetch(&self, id: &Id, numbers: &[u64]) {
        let mut keys = self.keys.borrow_mut();
        let namespace = keys.namespace;
        let mut left = numbers.iter().map(|number| page_key(namespace, id, *number));
        while let Some(key) = left.next() {
            keys.records.prefetch(&key, left.clone());
        }
    }

    fn charge(&self, steps: u64) {
        self.keys.borrow().records.charge(steps);
    }

    fn matches(&self, pattern: &[u8], text: &[u8]) -> bool {
        steps::matches(self.keys.borrow().records, pattern, text)
    }

    fn read_bytes_max(&self) -> u64 {
        self.read_bytes_max
    }
}

impl RawStore for Lent<'_, '_, '_> {
    fn database(&self) -> u8 {
        self.keys.borrow().namespace.number()
    }

    fn value(&self, key: &[u8]) -> Option<Bytes> {
        Some(self.find(key).ok()??.value)
    }

    fn page_numbers(&self, id: &Id, numbers: Range<u64>, count: usize) -> Vec<u64> {
        let (keys, mut found) = (self.keys.borrow(), Vec::new());
        let [first, end] = [numbers.start, numbers.end].map(|it| page_key(keys.namespace, id, it));
        keys.records.scan_keys(Bound::Included(&first), |key| {
            if *key >= end[..] || found.len() == count {
                return ControlFlow::Break(());
            }
            found.extend(split_page_key(key).map(|(_, _, number)| number));
            ControlFlow::Continue(())
        });
        found
    }
}
