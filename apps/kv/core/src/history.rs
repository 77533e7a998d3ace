//! A namespace's **history**: a log of its recent updates, from which watches are served.
//!
//! A change logs an [`Update`] for each key that it writes, as a record in the same partition and the same
//! batch (`log.rs`). The log is therefore decided, replicated and moved together with the values. Its records
//! expire when the history has passed. Those of an earlier history are deleted (`trim.rs`).
//!
//! The changes of a partition have growing stamps, also across moves, splits and merges. A [`Poll`] is itself a
//! change (`poll.rs`). So it sees every update with an earlier stamp than its own, and every update that it does
//! not see gets a later one. One stamp, in a [`Cursor`], thus says what a reader has seen.
//!
//! Nothing happens when a value expires. A write with an expiry time leaves a **timer**, and the first poll or
//! write after that time logs the expiry. Values that are older than the history get theirs afterwards (`timers.rs`).
//!
//! | record | key | value |
//! |---|---|---|
//! | update | `ff fe`, the namespace, the stamp, the key's position, its hash | [`Update`] |
//! | timer | `ff fd`, the namespace, the expiry time, the key's position, its hash | the database and the key |
//!
//! The namespace has its length in front. Numbers have eight bytes, big-endian.

mod event;
mod log;
mod poll;
mod timers;
mod trim;

use std::fmt;
use std::str::FromStr;

use bytes::Bytes;
use peer_ring_core::app::decode;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::{AppId, Epoch};
use peer_ring_core::key::Key;
use peer_ring_core::peer::Entry;
use peer_ring_core::record::Version;
use serde::{Deserialize, Serialize};
use thiserror::Error;
use xxhash_rust::xxh3::xxh3_64_with_seed;

pub use event::Event;
pub(crate) use log::Log;
pub use poll::{Answer, Page, Poll, Query};
#[doc(hidden)]
pub use timers::TimerPass;

pub use crate::namespace::History;
use crate::namespace::Namespace;
use crate::record::{Expiry, RecordKey};

/// The history keeps the values of one command up to this sum of bytes.
pub const VALUE_BYTES_MAX: usize = 1 << 20;

/// How the keys of updates begin. No namespace has such a name: it is not UTF-8.
pub(crate) const UPDATES: [u8; 2] = [0xff, 0xfe];
const TIMERS: [u8; 2] = [0xff, 0xfd];

/// A place in a history: after all updates up to a stamp.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Cursor {
    /// That stamp.
    pub stamp: Stamp,
    /// A ring in which the history was on.
    pub epoch: Epoch,
}

/// What one command has done to one key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Update {
    /// The key's [database](Namespace::database).
    pub database: u8,
    /// The key; of a longer one than 64 KiB, that much and a hash.
    pub key: Bytes,
    /// What was done, in order: the first fifteen events and the last.
    pub events: Vec<Event>,
    /// The value afterwards.
    pub value: Value,
    /// Its version. A new expiry time is no new version.
    pub version: Version,
    /// Its expiry time, if any.
    pub expires: Option<Expiry>,
    /// The stamp of the version before, if the key had a record.
    previous: Option<Stamp>,
}

/// The value in an [`Update`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Value {
    /// The key has none.
    Absent,
    /// This one.
    Bytes(Bytes),
    /// One of this length. It was not asked for, exceeded [`VALUE_BYTES_MAX`], or is a collection.
    Omitted(u64),
}

/// The keys that a reader wants.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Keys {
    /// Their database; `None` for all.
    pub database: Option<u8>,
    /// The one key, or how they begin.
    pub key: Bytes,
    /// Which of the two.
    pub is_prefix: bool,
}

/// The text is not that of a [`Cursor`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("not a cursor")]
pub struct NotACursor;

impl Update {
    /// Whether an announced record is an update.
    #[must_use]
    pub fn is_announced(entry: &Entry) -> bool {
        entry.key.get(size_of::<AppId>()..).is_some_and(|key| key.starts_with(&UPDATES))
    }

    /// Reads an [announced](peer_ring_core::app::App::ANNOUNCED) record, with the stored name of its namespace.
    #[must_use]
    pub fn of_announced(Entry { key, record }: &Entry) -> Option<(&[u8], Self)> {
        let (length, rest) =
            key.get(size_of::<AppId>()..)?.strip_prefix(&UPDATES)?.split_first()?;
        Some((rest.get(..usize::from(*length))?, decode(record.value.as_ref()?).ok()?))
    }

    /// About how much memory it takes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let value = if let Value::Bytes(value) = &self.value { value.len() } else { 0 };
        size_of::<Self>() + self.key.len() + value
    }

    /// Leaves out its value.
    pub fn omit_value(&mut self) {
        if let Value::Bytes(value) = &self.value {
            self.value = Value::Omitted(value.len() as u64);
        }
    }
}

impl Keys {
    /// Whether `update` is about one of them.
    #[must_use]
    pub fn contain(&self, Update { database, key, .. }: &Update) -> bool {
        self.database.is_none_or(|it| it == *database)
            && if self.is_prefix { key.starts_with(&self.key) } else { *key == self.key }
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}.{:x}", self.stamp.0, self.epoch.0)
    }
}

impl FromStr for Cursor {
    type Err = NotACursor;

    fn from_str(text: &str) -> Result<Self, NotACursor> {
        let (stamp, epoch) = text.split_once('.').ok_or(NotACursor)?;
        let number = |part| u64::from_str_radix(part, 16).or(Err(NotACursor));
        let cursor = Self { stamp: Stamp(number(stamp)?), epoch: Epoch(number(epoch)?) };
        if cursor.to_string() == text { Ok(cursor) } else { Err(NotACursor) }
    }
}

/// The position of a record of the history; `None` for any other.
pub(crate) fn position(stored: &[u8]) -> Option<Key> {
    let is_ours = stored.starts_with(&UPDATES) || stored.starts_with(&TIMERS);
    let [_, position, _] = numbers(stored).filter(|_| is_ours)?;
    Some(Key::at(position))
}

/// Where a namespace's updates or timers of this time begin.
fn start(kind: [u8; 2], namespace: &Namespace, time: u64) -> RecordKey {
    let name = namespace.configured().as_bytes();
    let length = u8::try_from(name.len()).expect("names are at most 253 bytes");
    kind.iter().chain(&[length]).chain(name).chain(&time.to_be_bytes()).copied().collect()
}

/// The key of an update or a timer.
fn key_of(kind: [u8; 2], namespace: &Namespace, time: u64, key: (u8, &[u8])) -> RecordKey {
    let mut whole = start(kind, namespace, time);
    whole.extend_from_slice(&Key::new(key.1).position().to_be_bytes());
    whole.extend_from_slice(&hash(key).to_be_bytes());
    whole
}

fn hash((database, key): (u8, &[u8])) -> u64 {
    xxh3_64_with_seed(key, database.into())
}

/// The time, the position and the hash in such a key.
fn numbers(stored: &[u8]) -> Option<[u64; 3]> {
    let (numbers, _) = stored.last_chunk::<24>()?.as_chunks();
    Some([0, 1, 2].map(|at| u64::from_be_bytes(numbers[at])))
}

#[cfg(test)]
mod tests {
    use peer_ring_core::app::encode;

    use super::*;

    #[test]
    fn an_update_keeps_its_stored_form() {
        let update = Update {
            database: 2,
            key: "k".into(),
            events: vec![Event::New, Event::Flush],
            value: Value::Bytes("v".into()),
            version: Version { epoch: Epoch(3), stamp: Stamp(4), ..Version::NONE },
            expires: Some(Expiry(5)),
            previous: Some(Stamp(6)),
        };
        assert_eq!(encode(&update)[..], [2, 1, b'k', 2, 0, 14, 1, 1, b'v', 3, 4, 0, 1, 5, 1, 6]);
    }

    #[test]
    fn a_record_of_the_history_lies_with_its_key_and_is_no_key_itself() {
        for kind in [UPDATES, TIMERS] {
            let stored = key_of(kind, &Namespace::new("a:3").unwrap(), 7, (3, b"{tag}key"));
            assert_eq!(stored[..12], [kind[0], kind[1], 1, b'a', 0, 0, 0, 0, 0, 0, 0, 7]);
            assert_eq!(position(&stored), Some(Key::new(b"{tag}other")));
            assert_eq!(crate::split_record_key(&stored), None);
        }
    }

    #[test]
    fn a_cursor_that_was_cut_is_none() {
        let text = Cursor { stamp: Stamp(77), epoch: Epoch(2) }.to_string();
        assert_eq!(text.parse::<Cursor>().unwrap().to_string(), text);
        assert!(text[1..].parse::<Cursor>().is_err() && text[..17].parse::<Cursor>().is_err());
    }
}
