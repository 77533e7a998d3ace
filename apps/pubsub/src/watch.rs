//! What a watch asks for, and what it gets.

use bytes::Bytes;
use peer_ring_core::failure::Failure;
use peer_ring_core::hlc::Stamp;
use peer_ring_kv_core::Namespace;
use peer_ring_kv_core::history::{Cursor, Keys, Update};
use thiserror::Error;

/// A request for the updates of a key, or of all keys with a prefix.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Watch {
    pub(crate) namespace: Namespace,
    pub(crate) keys: Keys,
    pub(crate) after: Option<Cursor>,
    pub(crate) wants_values: bool,
    /// Whether the node makes it for itself, so that no limit on the number of watches holds.
    pub(crate) is_own: bool,
}

/// What a watch yields. Each event has a cursor from which a new watch misses nothing that this one has not
/// yielded yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WatchEvent {
    /// A key was written. The updates of one key come in order.
    Update {
        /// The stamp of the command. With the key, it tells this update from all others.
        stamp: Stamp,
        /// What the command has done.
        update: Update,
        /// Where to go on. The watch of a prefix would repeat the updates since its last progress.
        cursor: Cursor,
    },
    /// All updates up to this cursor have been yielded. It is the first event, and comes every few seconds.
    Progress(Cursor),
}

/// Why a watch has not begun, or has ended.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum WatchError {
    /// The namespace does not exist, or keeps no history.
    #[error(
        "the namespace has no history, or is dropped; see `peer-ring namespace set NAME --history 10m`"
    )]
    NoHistory,
    /// Some updates may be missing. The client must read the keys again.
    #[error(
        "the history does not reach that cursor or version: begin a new watch, and then read the keys again"
    )]
    Gone,
    /// The cursor is more than a minute ahead of the cluster.
    #[error("the cursor lies in the future: it is not one of this cluster")]
    Ahead,
    /// The key or the prefix is longer than 64 KiB.
    #[error("a watched key has at most 64 KiB")]
    KeyTooLong,
    /// The node has as many watches as it may.
    #[error("this node has too many watches; see pubsub.watches_max")]
    TooMany,
    /// The owners of some keys have not answered in time.
    #[error("the watch has not begun: the owners of some keys have not answered in time")]
    TimedOut,
    /// The cluster has not answered, for this reason.
    #[error("the watch has not begun: {0}")]
    Unanswered(Failure),
}

impl Watch {
    /// Watches one key of the default namespace, from now on.
    #[must_use]
    pub fn key(key: impl Into<Bytes>) -> Self {
        let keys = Keys { database: Some(0), key: key.into(), is_prefix: false };
        Self {
            namespace: Namespace::default(),
            keys,
            after: None,
            wants_values: true,
            is_own: false,
        }
    }

    /// Watches all keys that begin with `prefix`.
    #[must_use]
    pub fn prefix(prefix: impl Into<Bytes>) -> Self {
        let mut watch = Self::key(prefix);
        watch.keys.is_prefix = true;
        watch
    }

    /// The same in another namespace, or in one of its databases.
    #[must_use]
    pub fn within(mut self, namespace: Namespace) -> Self {
        self.keys.database = Some(namespace.number());
        Self { namespace, ..self }
    }

    /// The same in all databases of its namespace.
    #[must_use]
    pub fn in_all_databases(mut self) -> Self {
        self.keys.database = None;
        self
    }

    /// Begins after a cursor of an earlier watch.
    #[must_use]
    pub fn after(self, cursor: Cursor) -> Self {
        Self { after: Some(cursor), ..self }
    }

    /// Asks only for the lengths of values.
    #[must_use]
    pub fn without_values(self) -> Self {
        Self { wants_values: false, ..self }
    }
}

impl WatchEvent {
    /// Where a new watch goes on.
    #[must_use]
    pub fn cursor(&self) -> Cursor {
        match self {
            Self::Update { cursor, .. } | Self::Progress(cursor) => *cursor,
        }
    }
}
