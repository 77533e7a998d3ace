//! The keys of the records. Each ends with the position of its entity, so a change of partitions moves them together.
//!
//! | begins with | then | holds |
//! |---|---|---|
//! | `s` | entity | its state |
//! | `g` | entity | the names and times of its timers and effects |
//! | `!t`, `!e` | time, entity, name | a timer, an effect |
//! | `!o` | sender, receiver | the head of their channel |
//! | `p` | sender, receiver, number | a page of older messages of that channel |
//! | `m` | sender, receiver | the receiver's mark |
//! | `r` | entity, request id | the first reply |
//! | `!p` | stamps, entity | what one turn has published, and expires at once |
//! | `v` | | the versions that all members have |
//!
//! Those with `!` are announced to the courier. Times are big-endian, so that they sort. The rest is postcard.

use std::fmt;

use peer_ring_core::actor::Wall;
use peer_ring_core::app::{decode, encode};
use peer_ring_core::hlc::Stamp;
use peer_ring_core::key::Key;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::cx::EffectId;
use crate::entity::Entity;
use crate::error::EntityError;
use crate::id::Id;

pub(crate) const ANNOUNCED: &[u8] = b"!";
pub(crate) const TIMERS: &[u8] = b"!t";
pub(crate) const EFFECTS: &[u8] = b"!e";
pub(crate) const CHANNELS: &[u8] = b"!o";
pub(crate) const VERSIONS: &[u8] = b"v\0\0\0\0\0\0\0\0";

/// An entity: the name of its type, and its id.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Address {
    /// The name of its type.
    #[serde(rename = "type")]
    pub kind: String,
    /// Its id.
    pub id: String,
}

/// A sender and a receiver.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pair {
    pub from: Address,
    pub to: Address,
}

/// The key of a channel's head. The channel's other keys and positions follow from it, with no name copied.
#[derive(Clone, Copy)]
pub(crate) struct ChannelKey<'a>(pub &'a [u8]);

/// The name of a **job**: a timer or an effect.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum JobName {
    /// A timer, by the name that it was set under.
    Timer(String),
    /// An effect.
    Effect(EffectId),
}

/// Where a job is stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobKey {
    /// When it is next tried.
    pub when: Wall,
    /// Its entity.
    pub of: Address,
    /// Its name.
    pub name: JobName,
}

/// What a key stands for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stored {
    /// An entity's state.
    State(Address),
    /// A timer or an effect.
    Job(JobKey),
    /// The head of a channel.
    Channel(Pair),
    /// A page of a channel.
    Page(Pair),
    /// A receiver's mark.
    Mark(Pair),
    /// Published messages.
    Published,
    /// Anything else.
    Other,
}

impl Address {
    pub(crate) fn of<E: Entity>(id: Id<E>) -> Self {
        Self { kind: E::NAME.to_owned(), id: id.into() }
    }

    /// Checks the length of its id.
    pub fn check(&self) -> Result<(), EntityError> {
        crate::id::check(&self.id)
    }

    /// Its position. Braces in an id are no hash tag.
    #[must_use]
    pub fn position(&self) -> Key {
        position_of(self.kind.as_bytes(), self.id.as_bytes())
    }

    pub(crate) fn state_key(&self) -> Vec<u8> {
        self.key(b"s", self)
    }

    pub(crate) fn agenda_key(&self) -> Vec<u8> {
        self.key(b"g", self)
    }

    pub(crate) fn receipt_key(&self, request_id: &str) -> Vec<u8> {
        self.key(b"r", &(self, request_id))
    }

    /// The stamps are those of the command, and of the message that has caused the turn.
    pub(crate) fn published_key(&self, (command, message): (Stamp, Stamp)) -> Vec<u8> {
        self.key(&[b"!p", &command.0.to_be_bytes()[..], &message.0.to_be_bytes()].concat(), self)
    }

    /// What the keys of its channels begin with.
    pub(crate) fn channels_prefix(&self) -> Vec<u8> {
        [CHANNELS, &encode(self)].concat()
    }

    fn key(&self, prefix: &[u8], middle: &impl Serialize) -> Vec<u8> {
        [prefix, &encode(middle), &self.position().position().to_be_bytes()].concat()
    }
}

impl Pair {
    pub(crate) fn channel_key(&self) -> Vec<u8> {
        self.from.key(CHANNELS, self)
    }

    pub(crate) fn mark_key(&self) -> Vec<u8> {
        self.to.key(b"m", self)
    }
}

impl<'a> ChannelKey<'a> {
    pub fn pair(self) -> Pair {
        decode(self.names()).unwrap_or_default()
    }

    pub fn sender(self) -> Key {
        position(self.0)
    }

    pub fn receiver(self) -> Key {
        let [_, _, kind, id]: [&[u8]; 4] = postcard::from_bytes(self.names()).unwrap_or_default();
        position_of(kind, id)
    }

    pub fn page_key(self, number: u64) -> Vec<u8> {
        [b"p", self.names(), &encode(&number), &self.sender().position().to_be_bytes()].concat()
    }

    pub fn mark_key(self) -> Vec<u8> {
        [b"m", self.names(), &self.receiver().position().to_be_bytes()].concat()
    }

    /// The encoded [`Pair`].
    fn names(self) -> &'a [u8] {
        self.0.get(CHANNELS.len()..self.0.len().saturating_sub(8)).unwrap_or_default()
    }
}

impl JobKey {
    pub(crate) fn key(&self) -> Vec<u8> {
        let prefix = if self.is_timer() { TIMERS } else { EFFECTS };
        self.of.key(&jobs_from(prefix, self.when), &(&self.of, &self.name))
    }

    /// Whether it is a timer's.
    #[must_use]
    pub fn is_timer(&self) -> bool {
        matches!(self.name, JobName::Timer(_))
    }
}

/// The lowest key of the jobs under `prefix` that are tried at `when`.
pub(crate) fn jobs_from(prefix: &[u8], when: Wall) -> Vec<u8> {
    [prefix, &when.0.to_be_bytes()].concat()
}

/// The time in the key of a job.
pub(crate) fn time_of(key: &[u8]) -> Option<Wall> {
    Some(Wall(u64::from_be_bytes(*key.get(TIMERS.len()..)?.first_chunk()?)))
}

/// The position of the record under `key`.
pub(crate) fn position(key: &[u8]) -> Key {
    Key::at(key.last_chunk().map_or(0, |last| u64::from_be_bytes(*last)))
}

fn position_of(kind: &[u8], id: &[u8]) -> Key {
    Key::at(xxh3_64_with_seed(id, xxh3_64(kind)))
}

impl Stored {
    /// Reads a key.
    #[must_use]
    pub fn of(key: &[u8]) -> Self {
        let read = || match key.split_last_chunk::<8>()?.0 {
            [b's', rest @ ..] => decode(rest).ok().map(Self::State),
            [b'm', rest @ ..] => decode(rest).ok().map(Self::Mark),
            [b'p', rest @ ..] => decode::<(Pair, u64)>(rest).ok().map(|it| Self::Page(it.0)),
            [b'!', b'o', rest @ ..] => decode(rest).ok().map(Self::Channel),
            [b'!', b'p', ..] => Some(Self::Published),
            [b'!', b't' | b'e', rest @ ..] => {
                let (of, name) = decode(rest.get(size_of::<Wall>()..)?).ok()?;
                Some(Self::Job(JobKey { when: time_of(key)?, of, name }))
            }
            _ => None,
        };
        read().unwrap_or(Self::Other)
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {:?}", self.kind, self.id)
    }
}
