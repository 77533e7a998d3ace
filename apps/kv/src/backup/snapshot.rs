//! Makes entries from the records of a snapshot: those of the agreed namespaces in one register of one partition.

use bytes::Bytes;
use futures::future::try_join_all;
use peer_ring::backup::{BackupError, Backups};
use peer_ring::{App, Failure};
use peer_ring_core::app::{decode, encode};
use peer_ring_core::backup::{Range, Register, unpack};
use peer_ring_core::id::AppId;
use serde::{Deserialize, Serialize};

use super::entry::{self, Entry};
use super::file::BackupBlock;
use crate::app::{Expiry, Kv, split_record_key};
use crate::collection::{Chunk, Frozen, bytes_of};
use crate::long_key;
use crate::namespace::{Namespace, configured_name};

/// A page ends when its collections have so many bytes, or so many of them have pages.
const COLLECTION_BYTES_MAX: u64 = 4 << 20;
const PAGED_MAX: usize = 64;

/// The store's own records begin here: pages, histories and request ids.
const OWN_RECORDS: Bytes = Bytes::from_static(&[0xff]);

/// The request for a [`SnapshotPage`], in postcard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct SnapshotQuery {
    /// The configured namespaces and the databases to leave out.
    pub skipped: Vec<String>,
    /// [`SnapshotPage::next`], or nothing.
    pub from: Bytes,
}

/// Some entries of a snapshot. Damaged collections are [named](Entry::damage).
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct SnapshotPage {
    /// There may be none, even if more follow.
    pub blocks: Vec<BackupBlock>,
    /// Where the next page begins.
    pub next: Option<Bytes>,
}

/// One register's part of a snapshot.
pub(crate) struct Part {
    pub backups: Backups,
    pub id: u64,
    pub register: Register,
}

/// A page that still has the heads of its collections, in place of their chunks.
pub(crate) struct ReadPage {
    id: u64,
    pub page: SnapshotPage,
    /// For each block, its namespace and the collections of its heads.
    collections: Vec<(Namespace, Vec<Frozen>)>,
}

impl ReadPage {
    /// Checks and dumps the collections, and encodes the page.
    ///
    /// It takes long for a large collection, so call it off the node's threads. A silent proposer is replaced, and that ends the snapshot.
    pub(crate) fn encode(self) -> Bytes {
        let Self { id, mut page, collections } = self;
        for (block, (namespace, collections)) in page.blocks.iter_mut().zip(collections) {
            let mut collections = collections.into_iter();
            for entry in std::mem::take(&mut block.entries) {
                let Some(collection) = entry.is_bare_head().then(|| collections.next()).flatten()
                else {
                    block.entries.push(entry);
                    continue;
                };
                let Entry { key, expires, .. } = entry;
                let entry_of = |it: Chunk| Entry { key: key.clone(), value: it.encode(), expires };
                match collection.dump(&namespace, &key, id) {
                    Ok(chunks) => block.entries.extend(chunks.into_iter().map(entry_of)),
                    Err(reason) => block.entries.push(Entry::damaged(key, &reason)),
                }
            }
        }
        page.encode()
    }
}

impl SnapshotPage {
    pub(crate) fn encode(&self) -> Bytes {
        let list = |block: &BackupBlock| {
            let mut list = Vec::new();
            entry::encode(&block.entries, &mut list);
            (block.namespace.clone(), Bytes::from(list))
        };
        encode(&(Vec::from_iter(self.blocks.iter().map(list)), &self.next))
    }

    /// Decodes a node's response; `None` if it is incomplete or malformed.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (lists, next): (Vec<(String, Bytes)>, _) = decode(bytes).ok()?;
        let block =
            |(namespace, list)| Some(BackupBlock { namespace, entries: entry::decode(list)? });
        Some(Self { blocks: lists.into_iter().map(block).collect::<Option<_>>()?, next })
    }
}

impl Part {
    /// The page for `query`, with the configured namespaces that are `wanted`.
    pub(crate) async fn page(
        &self,
        SnapshotQuery { skipped, from }: SnapshotQuery,
        wanted: impl Fn(&str) -> bool,
    ) -> Result<ReadPage, BackupError> {
        let is_wanted = |name: &str| {
            let configured = configured_name(name);
            wanted(configured) && !skipped.iter().any(|it| it == name || it == configured)
        };
        let (packed, mut next) = self.read(from, OWN_RECORDS).await?;
        let (mut blocks, mut bytes, mut paged) = (Vec::<BackupBlock>::new(), 0, 0);
        for record in unpack(&packed).ok_or(Failure::BadCommand)? {
            let Some((name, key)) = split_record_key(record.key) else { continue };
            if bytes >= COLLECTION_BYTES_MAX || paged == PAGED_MAX {
                next = Some(packed.slice_ref(record.key));
                break;
            }
            if blocks.last().is_none_or(|it| it.namespace != name) {
                if !is_wanted(name) {
                    continue;
                }
                blocks.push(BackupBlock { namespace: name.to_owned(), entries: Vec::new() });
            }
            let expires = Some(Expiry(record.expires)).filter(|at| at.0 != 0);
            let entry =
                Entry::of_record(packed.slice_ref(key), packed.slice_ref(record.value), expires);
            let entry = entry.ok_or(Failure::UnreadableRecord)?;
            if crate::collection::position_of_pages(&entry.value).is_some() {
                (bytes, paged) = (bytes_of(&entry.value).saturating_add(bytes), paged + 1);
            }
            blocks.last_mut().expect("one was just added").entries.push(entry);
        }
        let mut collections = Vec::new();
        for BackupBlock { namespace, entries } in &blocks {
            let namespace = Namespace::new(namespace).or(Err(Failure::UnreadableRecord))?;
            let heads = entries.iter().filter(|it| it.is_bare_head());
            let frozen = try_join_all(heads.map(|head| self.collection(&namespace, head))).await?;
            collections.push((namespace, frozen));
        }
        let page = SnapshotPage { blocks, next: next.map(|key| past_unwanted(key, is_wanted)) };
        Ok(ReadPage { id: self.id, page, collections })
    }

    /// The collection with this head.
    async fn collection(&self, namespace: &Namespace, head: &Entry) -> Result<Frozen, BackupError> {
        let mut collection = Frozen::new(head.value.clone());
        let mut unread = collection.page_keys(namespace);
        while let Some([from, before]) = unread {
            let (packed, next) = self.read(from, before.clone()).await?;
            for page in unpack(&packed).ok_or(Failure::BadCommand)? {
                collection.add(page.key, packed.slice_ref(page.value));
            }
            unread = next.map(|from| [from, before]);
        }
        Ok(collection)
    }

    async fn read(
        &self,
        from: Bytes,
        before: Bytes,
    ) -> Result<(Bytes, Option<Bytes>), BackupError> {
        let (app, registers) = (AppId::of(Kv::NAME).0, Some(vec![self.register.1]));
        self.backups
            .read(self.id, self.register, Range { app, from, before: Some(before), registers })
            .await
    }
}

/// `record_key`, or the first key after its namespace if that is not wanted.
fn past_unwanted(record_key: Bytes, is_wanted: impl Fn(&str) -> bool) -> Bytes {
    let Some((_, key)) = split_record_key(&record_key).filter(|(name, _)| !is_wanted(name)) else {
        return record_key;
    };
    let mut past = record_key[..record_key.len() - key.len()].to_vec();
    // The last byte is zero or part of a text, so it is never 255.
    *past.last_mut().expect("a prefix begins with a length") += 1;
    past.into()
}

impl Entry {
    /// The entry of a stored key and value; `None` if the record of a long key is malformed.
    pub(super) fn of_record(key: Bytes, value: Bytes, expires: Option<Expiry>) -> Option<Self> {
        if !long_key::stands_for_longer(&key) {
            return Some(Self { key, value, expires });
        }
        let key = long_key::name(&key, value.clone())?;
        let value = value.slice(long_key::extra_bytes(key.len())..);
        Some(Self { key, value, expires })
    }
}
