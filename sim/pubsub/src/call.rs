//! What the clients of a run do.

use std::fmt;
use std::time::Duration;

use peer_ring_core::actor::Wall;
use peer_ring_core::key::Key;
use peer_ring_kv_core::{Action, Expiry};
use peer_ring_sim_core::Stream;

pub(crate) const TOPICS: [&str; 3] = ["a", "ab", "c"];
const FILTERS: [&str; 4] = ["a", "ab", "c", "a*"];
const KEYS: [&str; 8] = ["a1", "a2", "a3", "a{t}1", "a{t}2", "b{t}", "b1", "b2"];
const WATCHED: [&str; 5] = ["*", "*", "a*", "a1", "b{t}"];

/// A call. Subscribers are numbered on each node, and watchers in the cluster. Those with an even number take
/// what comes at once, and the others when they are told to. A name that ends with `*` is a pattern or a prefix.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Call {
    /// Publishes the next message on a topic.
    Publish(String),
    /// A subscriber subscribes.
    Subscribe(u8, String),
    /// A subscriber unsubscribes.
    Unsubscribe(u8, String),
    /// A subscriber takes its messages.
    Take(u8),
    /// A subscriber disconnects.
    Leave(u8),
    /// Writes a key, with a time to live in milliseconds unless that is zero.
    Set(String, u16),
    /// Deletes a key.
    Delete(String),
    /// Deletes all keys of a key's partition, in one command.
    Clear(String),
    /// A watcher watches these keys from now on. If it has a cursor, it goes on from there with its own keys.
    Watch(u8, String),
    /// A watcher takes a few events.
    Read(u8),
}

impl Call {
    pub(crate) fn draw_for_topics(stream: &mut Stream) -> Self {
        let (number, filter) = (stream.below(3) as u8, (*stream.pick(&FILTERS)).to_owned());
        match stream.below(20) {
            0..=3 => Self::Subscribe(number, filter),
            4 | 5 => Self::Unsubscribe(number, filter),
            6 => Self::Take(1),
            7 if stream.below(2) == 0 => Self::Leave(number),
            _ => Self::Publish((*stream.pick(&TOPICS)).to_owned()),
        }
    }

    pub(crate) fn draw_for_watches(stream: &mut Stream) -> Self {
        let (number, key) = (stream.below(4) as u8, (*stream.pick(&KEYS)).to_owned());
        match stream.below(20) {
            0 | 1 => Self::Watch(number, (*stream.pick(&WATCHED)).to_owned()),
            2 | 3 => Self::Read(number | 1),
            4..=6 => Self::Delete(key),
            7 => Self::Clear(key),
            _ => Self::Set(key, *stream.pick(&[0, 0, 0, 0, 50, 700])),
        }
    }

    /// Its command for the store. That of a call to a hub is never sent.
    pub(crate) fn action(&self, id: u32, wall: Wall) -> Action {
        match self {
            Self::Set(key, ttl_ms) => {
                let expires = (*ttl_ms > 0)
                    .then(|| Expiry(wall.after(Duration::from_millis((*ttl_ms).into())).0));
                Action::Put { key: key.clone().into(), value: id.to_string().into(), expires }
            }
            Self::Delete(key) => Action::Delete { key: key.clone().into() },
            Self::Clear(key) => Action::Clear { at: Key::new(key.as_bytes()).position() },
            _ => Action::Get { key: bytes::Bytes::new() },
        }
    }

    pub(crate) fn read(words: &str) -> Option<Self> {
        Some(match words.split(' ').collect::<Vec<_>>()[..] {
            ["publish", topic] => Self::Publish(topic.into()),
            ["subscribe", number, filter] => Self::Subscribe(number.parse().ok()?, filter.into()),
            ["unsubscribe", number, filter] => {
                Self::Unsubscribe(number.parse().ok()?, filter.into())
            }
            ["take", number] => Self::Take(number.parse().ok()?),
            ["leave", number] => Self::Leave(number.parse().ok()?),
            ["set", key, ttl_ms] => Self::Set(key.into(), ttl_ms.parse().ok()?),
            ["delete", key] => Self::Delete(key.into()),
            ["clear", key] => Self::Clear(key.into()),
            ["watch", number, keys] => Self::Watch(number.parse().ok()?, keys.into()),
            ["read", number] => Self::Read(number.parse().ok()?),
            _ => return None,
        })
    }
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Publish(topic) => write!(f, "publish {topic}"),
            Self::Subscribe(number, filter) => write!(f, "subscribe {number} {filter}"),
            Self::Unsubscribe(number, filter) => write!(f, "unsubscribe {number} {filter}"),
            Self::Take(number) => write!(f, "take {number}"),
            Self::Leave(number) => write!(f, "leave {number}"),
            Self::Set(key, ttl_ms) => write!(f, "set {key} {ttl_ms}"),
            Self::Delete(key) => write!(f, "delete {key}"),
            Self::Clear(key) => write!(f, "clear {key}"),
            Self::Watch(number, keys) => write!(f, "watch {number} {keys}"),
            Self::Read(number) => write!(f, "read {number}"),
        }
    }
}
