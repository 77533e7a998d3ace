//! The store's commands about collections, apart from those of Redis.

use std::ops::ControlFlow;

use bytes::Bytes;
use peer_ring_core::app::{Plan, Records};
use peer_ring_core::key::Key;
use peer_ring_core::quorum::Need;
use serde::{Deserialize, Serialize};

use super::{Chunk, Dumped, Orphan, Orphans, Progress};
use crate::head::{CollectionError, Kind};
use crate::history::Log;
use crate::keyspace::{Keyspace, Sizes};
use crate::namespace::Namespace;
use crate::open_collection::Lent;
use crate::page::Lowest;
use crate::record::{Expiry, record_key};
use crate::{long_key, queue};

/// A command about collections.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Call {
    /// As [`Action::Keys`](crate::Action::Keys), for the keys of one type.
    Keys {
        /// The partition's first position.
        at: u64,
        /// The lowest slot to list.
        from: u64,
        /// The approximate number of keys to return.
        limit: u32,
        /// The type; `None` for strings.
        kind: Option<Kind>,
    },
    /// Asks one replica for the pages that seem to be orphans, in any namespace.
    FindOrphans {
        /// The partition's first position.
        at: u64,
        /// [`Orphans::next`], or nothing.
        from: Bytes,
    },
    /// Deletes such pages, if they are orphans.
    DeleteOrphan(Orphan),
    /// Reads a chunk of a collection.
    Dump {
        /// Its key.
        key: Bytes,
        /// Which chunk.
        progress: Progress,
    },
    /// Loads a chunk.
    Load {
        /// The collection's key.
        key: Bytes,
        /// Its expiry time, if any.
        expires: Option<Expiry>,
        /// The chunk.
        chunk: Chunk,
        /// Whether a key that has a value stays as it is.
        only_missing: bool,
    },
    /// Works on one shard of a queue.
    Queue {
        /// The shard's key.
        key: Bytes,
        /// What is done.
        step: queue::Step,
    },
}

/// The answer to a [`Call`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// To [`Call::FindOrphans`].
    Orphans(Orphans),
    /// To [`Call::Dump`].
    Dumped(Dumped),
    /// To [`Call::Load`]: whether the chunk was loaded.
    Loaded(bool),
    /// To [`Call::Queue`].
    Queue(Result<queue::Answer, queue::Refusal>),
    /// Nothing was done.
    Refused(CollectionError),
}

/// What a call has done.
pub(crate) enum Ran {
    Listed(crate::page::Page),
    /// So many records.
    Deleted(u64),
    Answered(Answer),
}

impl Call {
    pub(crate) fn key(&self) -> Key {
        match self {
            Self::Keys { at, .. } | Self::FindOrphans { at, .. } => Key::at(*at),
            Self::DeleteOrphan(orphan) => orphan.key(),
            Self::Dump { key, .. } | Self::Load { key, .. } | Self::Queue { key, .. } => {
                long_key::position(key)
            }
        }
    }

    /// Whether it is a change.
    pub(crate) fn writes(&self) -> bool {
        !matches!(self, Self::Keys { .. } | Self::FindOrphans { .. })
    }

    /// Its plan, where a plain read or write has the plan `plain`.
    pub(crate) fn plan(&self, plain: Plan) -> Plan {
        match self {
            Self::Keys { .. } => plain.reconciled_by_app(),
            Self::FindOrphans { .. } => Plan { need: Need::up_to(1), ..plain }.reconciled_by_app(),
            _ => Plan { kind: peer_ring_core::app::Kind::Change, ..plain },
        }
    }

    #[doc(hidden)]
    pub fn value_bytes(&self) -> usize {
        match self {
            Self::Load { chunk, .. } => chunk.bytes(),
            Self::Queue { step, .. } => step.value_bytes(),
            Self::Keys { .. }
            | Self::FindOrphans { .. }
            | Self::DeleteOrphan(_)
            | Self::Dump { .. } => 0,
        }
    }

    /// How many keys it lists.
    pub(crate) fn keys_max(&self) -> u32 {
        if let Self::Keys { limit, .. } = self { *limit } else { 0 }
    }

    /// Whether it runs in a namespace that is causal or has siblings, which may have had collections before.
    pub(crate) fn runs_at_any_level(&self) -> bool {
        matches!(self, Self::FindOrphans { .. } | Self::DeleteOrphan(_) | Self::Dump { .. })
    }

    pub(crate) fn run(self, records: &mut Records<'_>, namespace: &Namespace, log: Log) -> Ran {
        let position = self.key().position();
        let keys = &mut Keyspace::new(records, namespace, Sizes::default(), log);
        let answer = match self {
            Self::Keys { from, limit, kind, .. } => {
                return Ran::Listed(keys_of(keys.records, namespace, (from, limit), kind));
            }
            Self::DeleteOrphan(orphan) => return Ran::Deleted(orphan.delete(keys.records)),
            Self::FindOrphans { from, .. } => {
                Ok(Answer::Orphans(Orphans::find(keys.records, &from)))
            }
            Self::Dump { key, progress } => {
                progress.read(&Lent::new(keys, position, None), &key).map(Answer::Dumped)
            }
            Self::Load { key, expires, chunk, only_missing } => chunk
                .load(&Lent::new(keys, position, None), (&key, expires), only_missing)
                .map(Answer::Loaded),
            Self::Queue { key, step } => {
                if step.drains() {
                    keys.records.use_reserve();
                }
                Ok(Answer::Queue(step.run(&Lent::new(keys, position, None), namespace, &key)))
            }
        };
        Ran::Answered(answer.unwrap_or_else(Answer::Refused))
    }
}

fn keys_of(
    records: &Records<'_>,
    namespace: &Namespace,
    (from, limit): (u64, u32),
    kind: Option<Kind>,
) -> crate::page::Page {
    let (prefix, mut lowest) = (record_key(namespace, b""), Lowest::new(from, limit));
    records.scan_slots(&prefix, from, |key, record| {
        let key = &key[prefix.len()..];
        if Kind::of(long_key::plain_part(key, record.value.unwrap_or_default())) == kind {
            lowest.offer(key);
        }
        if lowest.is_full() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    lowest.into_page()
}
