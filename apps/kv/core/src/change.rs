//! Changes of one key that depend on its value: compare-and-set, counters, appends.
//!
//! ```
//! use peer_ring_kv_core::change::{Change, Condition, Edit};
//!
//! let edit = Edit::Put { value: "mine".into(), expires: None };
//! let lock = Change::new(edit).only_if(Condition::Absent);
//! let visit = Change::new(Edit::Increment { by: 1, expires: None }).with_id("request-17");
//! ```

pub(crate) mod request_id;

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::app::encode;
use peer_ring_core::record::Version;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use crate::history::Event;
use crate::keyspace::Keyspace;
pub use crate::keyspace::Sizes;
use crate::record::{Expiry, Found};
pub use crate::unmet::{TooLarge, Unmet};
use peer_ring_fronts::resp::arguments::integer;
use request_id::RequestId;

/// How long a [request id](Change::with_id) is remembered.
pub const ID_KEPT_FOR: Duration = Duration::from_secs(600);
/// A longer new value is not remembered with a request id.
const ID_VALUE_BYTES_MAX: usize = 1 << 10;

/// An edit of one key, with the conditions under which it is made. It is linearizable.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// What is done.
    pub edit: Edit,
    /// It is done only if all of these hold.
    pub conditions: Vec<Condition>,
    /// Which value the reply has.
    pub shows: Shown,
    /// See [`Change::with_id`].
    pub id: Option<Bytes>,
    /// The limits on the result.
    pub sizes: Sizes,
}

/// What a change does to its key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Edit {
    /// Nothing.
    Read,
    /// Writes a value.
    Put {
        /// The value.
        value: Bytes,
        /// Its expiry time, if any.
        expires: Option<Expiry>,
    },
    /// Deletes the value.
    Delete,
    /// Adds to a decimal integer of 64 bits. A missing value counts as zero.
    Increment {
        /// How much.
        by: i64,
        /// The expiry time of a new value. An existing one keeps its own.
        expires: Option<Expiry>,
    },
    /// Appends to the value. A missing value counts as empty.
    Append {
        /// What.
        suffix: Bytes,
        /// The expiry time of a new value. An existing one keeps its own.
        expires: Option<Expiry>,
    },
    /// Sets or removes the expiry time of the value, if there is one.
    Expire(Option<Expiry>),
}

/// A condition on the value of a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Condition {
    /// There is none.
    Absent,
    /// There is one.
    Present,
    /// There is one, and it will expire.
    Expiring,
    /// It is this.
    Equals(Bytes),
    /// It has one of these tags.
    Tagged(Vec<Tag>),
    /// There is none, or it has none of these tags.
    NotTagged(Vec<Tag>),
}

/// Which value the reply to a change has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Shown {
    /// None.
    Nothing,
    /// The one before the change.
    Before,
    /// The one after it, or the current one if nothing was done.
    #[default]
    After,
}

/// The result of a [`Change`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Changed {
    /// Why the edit was not made; `None` if it was.
    pub unmet: Option<Unmet>,
    /// Whether the key had a value before.
    pub existed: bool,
    /// The value that [`Change::shows`] asks for, if there is one.
    pub found: Option<Found>,
    /// The tag of the key's value afterwards, if it has one.
    pub tag: Option<Tag>,
    /// The expiry time of that value, if any.
    pub expires: Option<Expiry>,
}

/// Names one value of a key. It changes with the value, and may change with the expiry. Where a
/// namespace is not agreed, a value that changes have replaced and put back has its tag again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tag {
    stamp: u64,
    node: u64,
    /// Where a namespace is not agreed, a change keeps the version of the value that it replaces.
    hash: u64,
}

impl Change {
    /// An unconditional change, whose reply has the new value.
    #[must_use]
    pub fn new(edit: Edit) -> Self {
        let (conditions, shows, id, sizes) = Default::default();
        Self { edit, conditions, shows, id, sizes }
    }

    /// Adds a condition.
    #[must_use]
    pub fn only_if(mut self, condition: Condition) -> Self {
        self.conditions.push(condition);
        self
    }

    /// Chooses the value that the reply has.
    #[must_use]
    pub fn showing(self, shows: Shown) -> Self {
        Self { shows, ..self }
    }

    /// Makes it safe to try again after an unknown outcome. For [`ID_KEPT_FOR`], a change of the same
    /// key with the same id does nothing, and gets the first reply. That lacks a new value of over 1 KiB.
    #[must_use]
    pub fn with_id(self, id: impl Into<Bytes>) -> Self {
        Self { id: Some(id.into()), ..self }
    }

    /// The bytes of the values in it.
    #[doc(hidden)]
    pub fn value_bytes(&self) -> usize {
        match &self.edit {
            Edit::Put { value, .. } | Edit::Append { suffix: value, .. } => value.len(),
            Edit::Read | Edit::Delete | Edit::Increment { .. } | Edit::Expire(_) => 0,
        }
    }

    pub(crate) fn run(self, keys: &mut Keyspace<'_, '_>, key: &[u8]) -> Changed {
        let Some(id) = &self.id else {
            return self.decide(keys, key);
        };
        let (id, digest) = (RequestId::new(keys.namespace, key, id), self.digest());
        match id.recall(keys.records) {
            Some((first, changed)) if first == digest => changed,
            Some((_, changed)) => Changed { unmet: Some(Unmet::IdReused), found: None, ..changed },
            None => {
                // An old value is kept whole, since nothing else has it any more.
                let is_old = self.shows == Shown::Before;
                let changed = self.decide(keys, key);
                let mut kept = changed.clone();
                kept.found.take_if(|found| !is_old && found.value.len() > ID_VALUE_BYTES_MAX);
                id.remember(keys.records, &(digest, kept));
                changed
            }
        }
    }

    /// A hash of all but the expiry time, which a retry computes anew.
    fn digest(&self) -> u64 {
        let mut edit = self.edit.clone();
        if let Edit::Put { expires, .. }
        | Edit::Increment { expires, .. }
        | Edit::Append { expires, .. }
        | Edit::Expire(expires) = &mut edit
        {
            *expires = expires.map(|_| Expiry(0));
        }
        xxh3_64(&encode(&(edit, &self.conditions, self.shows)))
    }

    fn decide(self, keys: &mut Keyspace<'_, '_>, key: &[u8]) -> Changed {
        let before = keys.get(key);
        let is_wrong_type =
            before.as_ref().is_some_and(|it| it.kind().is_some()) && self.needs_a_string();
        let unmet = match self.conditions.iter().all(|it| it.holds(before.as_ref())) {
            true if is_wrong_type => Some(Unmet::WrongType),
            true => self.edit.make(keys, key, before.clone()).err(),
            false => Some(Unmet::Condition),
        };
        let (existed, after) = (before.is_some(), keys.get(key));
        let (tag, expires) =
            (after.as_ref().map(Found::tag), after.as_ref().and_then(|it| it.expires));
        let found = match self.shows {
            Shown::Nothing => None,
            Shown::Before => before,
            Shown::After => after,
        };
        Changed { unmet, existed, found: found.filter(|it| it.kind().is_none()), tag, expires }
    }

    /// Whether it edits or shows the value that it finds.
    fn needs_a_string(&self) -> bool {
        match self.edit {
            Edit::Increment { .. } | Edit::Append { .. } => true,
            Edit::Read | Edit::Expire(_) => self.shows != Shown::Nothing,
            Edit::Put { .. } | Edit::Delete => self.shows == Shown::Before,
        }
    }
}

impl Edit {
    /// Makes the edit to `key`, whose value is `found`.
    pub(crate) fn make(
        self,
        keys: &mut Keyspace<'_, '_>,
        key: &[u8],
        found: Option<Found>,
    ) -> Result<(), Unmet> {
        let or_new = |expires| found.as_ref().map_or(expires, |found| found.expires);
        let value = found.as_ref().map(|found| &found.value[..]);
        match self {
            Self::Read => Ok(()),
            Self::Put { value, expires } => keys.put(Event::Set, key, value, expires),
            Self::Delete => found.map_or(Ok(()), |_| keys.delete(Event::Del, key)),
            Self::Increment { by, expires } => {
                increment(keys, key, value, by, or_new(expires)).map(drop)
            }
            Self::Append { suffix, expires } => {
                let value = value.unwrap_or_default();
                keys.check_value(value.len() + suffix.len())?;
                keys.put(Event::Append, key, [value, &suffix].concat().into(), or_new(expires))
            }
            Self::Expire(at) => found.map_or(Ok(()), |found| keys.expire(key, found, at)),
        }
    }
}

/// Adds to `value`, which `key` has, and returns the sum.
pub(crate) fn increment(
    keys: &mut Keyspace<'_, '_>,
    key: &[u8],
    value: Option<&[u8]>,
    by: i64,
    expires: Option<Expiry>,
) -> Result<i64, Unmet> {
    let number = value.map_or(Ok(0), integer).map_err(|_| Unmet::NotAnInteger)?;
    let sum = number.checked_add(by).ok_or(Unmet::Overflow)?;
    keys.put(Event::Incrby, key, sum.to_string().into(), expires).map(|()| sum)
}

impl Condition {
    fn holds(&self, found: Option<&Found>) -> bool {
        let is_among = |tags: &[Tag]| found.is_some_and(|found| tags.contains(&found.tag()));
        match self {
            Self::Absent => found.is_none(),
            Self::Present => found.is_some(),
            Self::Expiring => found.is_some_and(|found| found.expires.is_some()),
            Self::Equals(value) => found.is_some_and(|found| found.value == value),
            Self::Tagged(tags) => is_among(tags),
            Self::NotTagged(tags) => !is_among(tags),
        }
    }
}

impl Found {
    /// The tag of this value.
    #[must_use]
    pub fn tag(&self) -> Tag {
        Tag::of(self.version, &self.value)
    }
}

impl Tag {
    /// The tag of `value`, written under `version`.
    #[must_use]
    pub fn of(version: Version, value: &[u8]) -> Self {
        Self { stamp: version.stamp.0, node: version.node.0, hash: xxh3_64(value) }
    }

    /// The part of its text that names the version.
    #[must_use]
    pub fn version_text(&self) -> String {
        format!("{:016x}-{:016x}", self.stamp, self.node)
    }
}

impl fmt::Display for Tag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{:016x}", self.version_text(), self.hash)
    }
}

/// The text is not that of a [`Tag`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not a tag")]
pub struct NotATag;

impl FromStr for Tag {
    type Err = NotATag;

    fn from_str(text: &str) -> Result<Self, NotATag> {
        let mut numbers = text.split('-').map(|part| u64::from_str_radix(part, 16).ok());
        let mut next = || numbers.next().flatten().ok_or(NotATag);
        let tag = Self { stamp: next()?, node: next()?, hash: next()? };
        if tag.to_string() == text { Ok(tag) } else { Err(NotATag) }
    }
}
