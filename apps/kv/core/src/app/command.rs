//! The store's commands and replies.

use std::num::NonZeroU8;

use bytes::Bytes;
use peer_ring_core::app::Siblings;
use peer_ring_core::record::Version;
use serde::{Deserialize, Serialize};

use crate::change::{Change, Changed};
use crate::namespace::Namespace;
use crate::record::{Expiry, Found};
use crate::redis::{Program, Value};
use crate::rejection::Rejection;
use crate::{causal, collection, history, page, siblings};

/// A command to the store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Command {
    /// The target namespace.
    pub namespace: Namespace,
    /// Overrides the namespace's replica count and quorum.
    pub quorum: Quorum,
    /// The operation.
    pub action: Action,
}

/// Per-command overrides of the namespace's replica count and quorum.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quorum {
    /// The number of replicas. Commands on a key are linearizable only if all use the same number.
    pub n: Option<NonZeroU8>,
    /// The number of replicas that must respond.
    pub q: Option<NonZeroU8>,
}

/// An operation on the store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    /// Reads a value.
    Get {
        /// Its key.
        key: Bytes,
    },
    /// Writes a value.
    Put {
        /// Its key.
        key: Bytes,
        /// The value.
        value: Bytes,
        /// The expiry time, if any.
        expires: Option<Expiry>,
    },
    /// Deletes a value.
    Delete {
        /// Its key.
        key: Bytes,
    },
    /// Changes when a value expires, unless it has been written since it was read.
    Touch {
        /// Its key.
        key: Bytes,
        /// The version that was read.
        version: Version,
        /// The value that was read.
        value: Bytes,
        /// The new expiry time, if any.
        expires: Option<Expiry>,
    },
    /// Lists keys of a partition, in the order of their [`page::slot`].
    Keys {
        /// The partition's first position.
        at: u64,
        /// The lowest slot to list.
        from: u64,
        /// The approximate number of keys to return.
        limit: u32,
    },
    /// Counts the keys of a partition.
    Count {
        /// The partition's first position.
        at: u64,
    },
    /// Deletes keys of a partition, a bounded number at a time.
    Clear {
        /// The partition's first position.
        at: u64,
    },
    /// As [`Action::Clear`], for the namespace and all its [databases](Namespace::database).
    ClearAll {
        /// The partition's first position.
        at: u64,
    },
    /// Edits a value, depending on what it is.
    Change {
        /// Its key.
        key: Bytes,
        /// The edit and its conditions.
        change: Box<Change>,
    },
    /// Runs Redis commands as one change.
    Redis(Box<Program>),
    /// Runs a command of a causal session. It has a quorum of its own.
    Causal(Box<causal::Call>),
    /// Reads or replaces siblings.
    Siblings {
        /// Their key.
        key: Bytes,
        /// What is done.
        step: Box<siblings::Step>,
    },
    /// Reads a partition's history.
    History {
        /// A position in the partition.
        at: u64,
        /// What is read.
        query: Box<history::Query>,
    },
    /// Works on a collection or a queue, other than by Redis's commands.
    Collection(Box<collection::Call>),
}

impl Action {
    /// The size in bytes of the value in this action.
    #[must_use]
    pub fn value_bytes(&self) -> usize {
        match self {
            Self::Put { value, .. } | Self::Touch { value, .. } => value.len(),
            Self::Change { change, .. } => change.value_bytes(),
            Self::Redis(program) => program.value_bytes(),
            Self::Causal(call) => call.step.value_bytes(),
            Self::Collection(call) => call.value_bytes(),
            Self::Siblings { step, .. } => match &**step {
                siblings::Step::Replace { value: Some(value), .. }
                | siblings::Step::Restore(_, value) => value.len(),
                _ => 0,
            },
            Self::Get { .. }
            | Self::History { .. }
            | Self::ClearAll { .. }
            | Self::Delete { .. }
            | Self::Keys { .. }
            | Self::Count { .. }
            | Self::Clear { .. } => 0,
        }
    }

    /// Whether this is a write.
    #[must_use]
    pub fn writes(&self) -> bool {
        match self {
            Self::Get { .. } | Self::Keys { .. } | Self::Count { .. } => false,
            Self::Put { .. }
            | Self::Delete { .. }
            | Self::Touch { .. }
            | Self::Clear { .. }
            | Self::ClearAll { .. }
            | Self::Change { .. }
            | Self::History { .. } => true,
            Self::Redis(program) => !program.only_watches(),
            Self::Causal(call) => call.step != causal::Step::Get,
            Self::Collection(call) => call.writes(),
            Self::Siblings { step, .. } => **step != siblings::Step::Get,
        }
    }
}

/// A reply from the store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// To [`Action::Get`].
    Value(Option<Found>),
    /// To [`Action::Put`], [`Action::Delete`] and [`Action::Touch`].
    Done {
        /// The version that was written.
        version: Version,
        /// Whether the key had a value. Only deletes set this; it is false for other writes.
        existed: bool,
    },
    /// To [`Action::Keys`].
    Keys(page::Page),
    /// To [`Action::Count`]: the number of keys. To [`Action::Clear`]: the number of keys deleted;
    /// if it is not zero, more keys may remain.
    Count(u64),
    /// To [`Action::Change`].
    Changed(Box<Changed>),
    /// To [`Action::Redis`]: the reply to each command; `None` if a watched key has changed.
    Redis(Option<Vec<Value>>),
    /// To [`Action::Causal`].
    Causal(Box<causal::Answer>),
    /// To [`Action::Siblings`].
    Siblings(Box<siblings::Answer>),
    /// One replica's part of a read of siblings. No client gets it.
    Unmerged(Box<Siblings>),
    /// To an action that the namespace's consistency does not allow.
    Rejected(Rejection),
    /// To [`Action::History`].
    History(Box<history::Answer>),
    /// To [`Action::Collection`].
    Collection(Box<collection::Answer>),
    /// To [`Action::Redis`], if a script has published.
    Publishing(Box<Publishing>),
}

/// The replies of a program, and what its front must publish.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Publishing {
    /// The reply to each command.
    pub replies: Vec<Value>,
    /// The words of each `PUBLISH`.
    pub commands: Vec<Vec<Bytes>>,
}
