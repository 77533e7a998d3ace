//! Finds and repairs damaged [collections](crate::collection) and queues in a running cluster.
//!
//! `peer-ring check` walks the partitions as a [backup](crate::backup) does, a [`CheckedPage`] at a time. It then has
//! each large collection checked, or a damaged one repaired, by a series of [`KeyRequest`]s. The node keeps no state
//! between requests, so every request can be retried.

use std::time::{Duration, Instant};

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use peer_ring::{Failure, Handle, Key};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::app::Kv;
use crate::backup::export;
use crate::collection::entries::{decode, encode};
use crate::collection::{self, Finding, Inspection, Kind};
use crate::inspection::{ask, damage_of};
use crate::long_key;
use crate::namespace::Namespace;

/// A larger collection is not checked with its page of keys.
const SMALL_BYTES_MAX: u64 = 1 << 20;
/// A request about one key begins no step after this time.
const REQUEST_TIME: Duration = Duration::from_secs(1);

/// The collections among some keys of one namespace in one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct CheckedPage {
    /// How many are sound.
    pub sound: u64,
    /// The damaged ones, and the large ones, which are not checked yet.
    pub others: Vec<ListedKey>,
    /// All its keys, of any type, if the ring lists them as [suspects](peer_ring::core::ring::Suspects).
    #[serde(default)]
    pub suspects: Vec<SuspectKey>,
    /// The slot at which the next page starts; `None` after the last page.
    pub next: Option<u64>,
}

/// A key whose hash tag may be in a state that it never had. In JSON, it is in Base64.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SuspectKey(
    #[serde(serialize_with = "to_base64", deserialize_with = "from_base64")] pub Bytes,
);

/// A collection that is not known to be sound.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ListedKey {
    /// Its key. In JSON, it is in Base64.
    #[serde(serialize_with = "to_base64", deserialize_with = "from_base64")]
    pub key: Bytes,
    /// Its type, as `TYPE` replies.
    pub kind: String,
    /// What is wrong with it; `None` if it is not checked yet.
    pub damage: Option<String>,
}

/// Asks for a part of the check or the repair of one collection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct KeyRequest {
    /// Its key. In JSON, it is in Base64.
    #[serde(serialize_with = "to_base64", deserialize_with = "from_base64")]
    pub key: Bytes,
    /// That of [`KeyStatus::Unfinished`]; `None` at first.
    #[serde(default)]
    pub cursor: Option<String>,
}

/// The answer to a [`KeyRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "status", rename_all = "snake_case")]
#[non_exhaustive]
pub enum KeyStatus {
    /// No damage was found, or the key has no collection.
    Sound,
    /// Another request must follow.
    Unfinished {
        /// Where it goes on.
        cursor: String,
    },
    /// It is damaged.
    Damaged {
        /// What is wrong, or why a repair has failed.
        reason: String,
    },
    /// It was rebuilt.
    Repaired {
        /// What was saved, and what was not.
        report: String,
    },
}

impl KeyRequest {
    /// The first request about `key`.
    #[must_use]
    pub fn new(key: Bytes) -> Self {
        Self { key, cursor: None }
    }

    /// Its first step; `None` if the cursor is malformed.
    pub(crate) fn into_step(self, repairs: bool) -> Option<Inspection> {
        let from = match self.cursor {
            Some(cursor) => decode(&BASE64_STANDARD.decode(cursor).ok()?).ok()?,
            None => Default::default(),
        };
        Some(Inspection { key: Some(self.key), from, repairs })
    }
}

/// Fails with [`Failure::BadCommand`] if the primary of the partition at `start` cannot check collections.
pub(crate) async fn probe(handle: &Handle<Kv>, start: Key) -> Result<(), Failure> {
    ask(handle, &Namespace::default(), start, Inspection::default()).await.map(drop)
}

/// Checks the page from slot `from` on, in the partition that starts at `start`.
pub(crate) async fn page(
    handle: &Handle<Kv>,
    namespace: &Namespace,
    start: Key,
    from: u64,
) -> Result<CheckedPage, Failure> {
    let stored = export::stored(handle, namespace, start, from).await?;
    let mut page = CheckedPage { next: stored.next, ..CheckedPage::default() };
    let ring = handle.view().ring.clone();
    if ring.is_some_and(|it| it.is_suspect(namespace.configured_name(), it.partition(start))) {
        page.suspects = stored.entries.iter().map(|it| SuspectKey(it.key.clone())).collect();
        page.suspects.dedup();
    }
    for head in stored.entries {
        let Some(kind) = Kind::of(&head.value) else { continue };
        let is_small = collection::bytes_of(&head.value) <= SMALL_BYTES_MAX;
        let damage = if is_small {
            damage_of(handle, namespace, &head.key, &head.value).await?
        } else {
            None
        };
        match damage {
            None if is_small => page.sound += 1,
            _ => page.others.push(ListedKey { key: head.key, kind: kind.as_str().into(), damage }),
        }
    }
    Ok(page)
}

/// Runs `step` and those that follow it, for a short time.
pub(crate) async fn run(
    handle: &Handle<Kv>,
    namespace: &Namespace,
    mut step: Inspection,
) -> Result<KeyStatus, Failure> {
    let began = Instant::now();
    let position = long_key::position(step.key.as_deref().unwrap_or_default());
    while began.elapsed() < REQUEST_TIME {
        match ask(handle, namespace, position, step.clone()).await? {
            Finding::Next(cursor) => step.from = cursor,
            Finding::Sound => return Ok(KeyStatus::Sound),
            Finding::Damaged(reason) => return Ok(KeyStatus::Damaged { reason }),
            Finding::Repaired(report) => return Ok(KeyStatus::Repaired { report }),
        }
    }
    Ok(KeyStatus::Unfinished { cursor: BASE64_STANDARD.encode(encode(&step.from)) })
}

fn to_base64<S: Serializer>(bytes: &Bytes, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(&BASE64_STANDARD.encode(bytes))
}

fn from_base64<'de, D: Deserializer<'de>>(from: D) -> Result<Bytes, D::Error> {
    let bytes = BASE64_STANDARD.decode(String::deserialize(from)?);
    bytes.map(Bytes::from).map_err(serde::de::Error::custom)
}
