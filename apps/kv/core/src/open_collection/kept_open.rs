//! One collection that stays open for several commands, so that its pages are read and written once.

use std::cell::{Cell, RefCell};

use bytes::Bytes;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::Epoch;

use super::{Collection, Lent, Store};
use crate::head::{CollectionError, Kind};

/// A store that writes nothing until it is [closed](KeptOpen::close). So the caller can drop it after any error,
/// and run the commands one by one.
///
/// Each command must open the same collection, once, and commit it. Anything else is an error.
pub(crate) struct KeptOpen<'s, 'k, 'a, 'r> {
    store: &'s Lent<'k, 'a, 'r>,
    /// `None` while a command has it, and before the first.
    kept: RefCell<Option<Collection<'s>>>,
    was_opened: Cell<bool>,
}

/// Any error will do. No client sees it, since the caller then runs the commands one by one.
const NOT_KEPT: CollectionError = CollectionError::CrossSlot;

impl<'s, 'k, 'a, 'r> KeptOpen<'s, 'k, 'a, 'r> {
    pub fn new(store: &'s Lent<'k, 'a, 'r>) -> Self {
        Self { store, kept: RefCell::new(None), was_opened: Cell::new(false) }
    }

    /// Whether another command may follow. One that has emptied the collection is the last, since that deletes the key.
    pub fn takes_more(&self) -> bool {
        self.kept.borrow().as_ref().is_some_and(|kept| kept.exists() && !kept.is_gone())
    }

    /// Writes what the commands have done, or nothing.
    pub fn close(self) -> Result<(), CollectionError> {
        self.store.commit(self.kept.into_inner().ok_or(NOT_KEPT)?)
    }
}

impl Store for KeptOpen<'_, '_, '_, '_> {
    fn open(&self, key: &Bytes, kind: Kind) -> Result<Collection<'_>, CollectionError> {
        if !self.was_opened.replace(true) {
            return self.store.open(key, kind);
        }
        self.kept.take().filter(|kept| kept.key == key && kept.head.kind == kind).ok_or(NOT_KEPT)
    }

    fn replace(&self, _: &Bytes, _: Kind) -> Result<Collection<'_>, CollectionError> {
        Err(NOT_KEPT)
    }

    fn commit_all(
        &self,
        all: &mut dyn Iterator<Item = Collection<'_>>,
    ) -> Result<(), CollectionError> {
        self.commit(all.next().ok_or(NOT_KEPT)?)
    }

    fn commit(&self, collection: Collection<'_>) -> Result<(), CollectionError> {
        let Collection { key, head, tree, expires, written_in, event, has_moved } = collection;
        let written_in = written_in.or(event.map(|_| self.epoch()));
        let mut tree = tree.reading_from(self.store);
        // Reads that run together load no more from a disk than they would one by one.
        if event.is_none() {
            tree.renew_lone_reads();
        }
        self.kept.replace(Some(Collection {
            key,
            head,
            tree,
            expires,
            written_in,
            event,
            has_moved,
        }));
        Ok(())
    }

    fn stamp(&self) -> Stamp {
        self.store.stamp()
    }

    fn seed(&self) -> u64 {
        self.store.seed()
    }

    fn epoch(&self) -> Epoch {
        self.store.epoch()
    }
}
