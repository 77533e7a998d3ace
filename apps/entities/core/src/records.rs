//! The values of the records that `keys.rs` lists. Each is the format's version in one byte, and then postcard.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::app::{Records, decode, encode};
use peer_ring_core::hlc::Stamp;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::codec;
use crate::error::EntityError;
use crate::keys::JobName;

const FORMAT: u8 = 1;

/// The time of what waits for an operator.
pub const PARKED: Wall = Wall(u64::MAX);
pub(crate) const LETTER_BYTES_MAX: usize = 256 << 10;
const ERROR_CHARS_MAX: usize = 500;

/// An entity's state. Its bytes follow the two numbers as they are, little-endian.
pub(crate) struct StateRecord<'a> {
    pub version: u16,
    /// The time of its last turn.
    pub time: Wall,
    pub state: &'a [u8],
}

/// A method with its arguments, or an effect with its fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Letter {
    /// The name of the method or effect.
    pub name: String,
    /// MessagePack.
    pub arguments: Bytes,
}

/// A message, with the stamp that orders it in its channel.
pub(crate) type Sent = (Stamp, Letter);

/// The messages from one entity to another that are not acknowledged.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Channel {
    /// Grows with each message, and each acknowledgement.
    pub clock: Stamp,
    /// The stamp of the last message.
    pub last: Stamp,
    /// When a courier should next look at it.
    pub due: Wall,
    /// The number of messages.
    pub count: u32,
    /// The size of their arguments.
    pub bytes: u64,
    /// The numbers of the pages with the older messages.
    pub pages: std::ops::Range<u64>,
    /// The newer messages.
    pub tail: Vec<Sent>,
    /// Why the first message has not been handled.
    pub trouble: Option<Trouble>,
}

/// A receiver's memory of a channel.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Mark {
    /// The stamp of the last message that it has handled.
    pub last: Stamp,
    /// It refuses what was read from the channel at this stamp or before.
    pub floor: Stamp,
}

/// A timer or an effect.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Job {
    /// What it runs.
    pub letter: Letter,
    /// When it was first due.
    pub due: Wall,
    /// Why it has not succeeded.
    pub trouble: Option<Trouble>,
}

/// The jobs of one entity, each with the time in its key.
pub(crate) type Agenda = BTreeMap<JobName, Wall>;

/// The first reply to a call with a request id.
#[derive(Serialize, Deserialize)]
pub(crate) struct Receipt {
    /// Of the method and its arguments.
    pub digest: u64,
    pub reply: Bytes,
}

/// The attempts that have not succeeded.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trouble {
    /// All of them.
    pub attempts: u32,
    /// Those that count towards parking.
    pub failures: u32,
    /// The last error.
    pub error: String,
}

/// Writes that wait until nothing can fail. A command with several turns cannot discard those of one.
#[derive(Default)]
pub(crate) struct Writes(Vec<(Vec<u8>, Option<Bytes>, Option<Wall>)>);

/// How often something is tried.
pub(crate) struct Retries {
    first: Duration,
    pub longest: Duration,
    failures_max: u32,
}

impl Writes {
    pub fn put(&mut self, key: Vec<u8>, value: Bytes) {
        self.0.push((key, Some(value), None));
    }

    /// Writes a record that expires at once, only for its announcement.
    pub fn announce(&mut self, key: Vec<u8>, value: Bytes) {
        self.0.push((key, Some(value), Some(Wall(1))));
    }

    pub fn delete(&mut self, key: Vec<u8>) {
        self.0.push((key, None, None));
    }

    /// Returns the size of the values.
    pub fn commit(self, records: &mut Records<'_>) -> usize {
        let bytes = self.0.iter().flat_map(|it| &it.1).map(Bytes::len).sum();
        for (key, value, expires) in self.0 {
            match value {
                Some(value) => records.put_until(key, value, expires),
                None => _ = records.delete(key),
            }
        }
        bytes
    }
}

impl Retries {
    pub const OF_METHODS: Self = Self {
        first: Duration::from_millis(250),
        longest: Duration::from_secs(15),
        failures_max: 5,
    };
    /// About a day.
    pub const OF_EFFECTS: Self = Self {
        first: Duration::from_millis(500),
        longest: Duration::from_secs(300),
        failures_max: 300,
    };

    /// Notes an attempt, and returns the time of the next.
    pub fn note(
        &self,
        trouble: &mut Option<Trouble>,
        error: &str,
        counts: bool,
        now: Wall,
    ) -> Wall {
        let trouble = trouble.get_or_insert_default();
        let pause = self.first.saturating_mul(1 << trouble.attempts.min(16)).min(self.longest);
        trouble.attempts = trouble.attempts.saturating_add(1);
        trouble.failures += u32::from(counts);
        trouble.error = error.chars().take(ERROR_CHARS_MAX).collect();
        if trouble.failures < self.failures_max { now.after(pause) } else { PARKED }
    }
}

impl<'a> StateRecord<'a> {
    pub fn read(value: &'a [u8]) -> Result<Self, EntityError> {
        let read = || {
            let (version, rest) = value.strip_prefix(&[FORMAT])?.split_first_chunk()?;
            let (time, state) = rest.split_first_chunk()?;
            Some(Self {
                version: u16::from_le_bytes(*version),
                time: Wall(u64::from_le_bytes(*time)),
                state,
            })
        };
        read().ok_or_else(unreadable)
    }

    pub fn write(&self) -> Vec<u8> {
        [&[FORMAT][..], &self.version.to_le_bytes(), &self.time.0.to_le_bytes(), self.state]
            .concat()
    }
}

impl Letter {
    pub(crate) fn new(name: &str, arguments: &impl Serialize) -> Result<Self, EntityError> {
        let invalid = |why| EntityError::Invalid(format!("{name} cannot be encoded: {why}"));
        Self::checked(name, codec::encode(arguments).map_err(invalid)?)
    }

    pub(crate) fn checked(name: &str, arguments: Vec<u8>) -> Result<Self, EntityError> {
        EntityError::check_size("a message", arguments.len(), LETTER_BYTES_MAX)?;
        Ok(Self { name: name.to_owned(), arguments: arguments.into() })
    }
}

/// Decodes a value.
pub fn read<T: DeserializeOwned>(value: &[u8]) -> Result<T, EntityError> {
    value.strip_prefix(&[FORMAT]).and_then(|rest| decode(rest).ok()).ok_or_else(unreadable)
}

pub(crate) fn load<T: DeserializeOwned>(
    records: &mut Records<'_>,
    key: &[u8],
) -> Result<Option<T>, EntityError> {
    records.get(key).map(read).transpose()
}

/// Has the evicted values among `keys` loaded at once. Otherwise the command would start again for each.
pub(crate) fn prefetch<K: AsRef<[u8]>>(records: &mut Records<'_>, keys: impl FnOnce() -> Vec<K>) {
    if records.has_evicted_values() {
        let keys = keys();
        keys.iter().for_each(|key| records.prefetch(key.as_ref(), &keys));
    }
}

pub(crate) fn write(value: &impl Serialize) -> Bytes {
    encode(&(FORMAT, value))
}

fn unreadable() -> EntityError {
    EntityError::Unreadable("a record has a format that this release of peer-ring lacks".to_owned())
}
