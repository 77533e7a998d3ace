//! Messages, and the filters that subscribers choose them by.

use std::fmt;
use std::sync::Arc;

use peer_ring_core::buffers::{Budget, COUNTED_BYTES_MIN, Claim, NoRoom, Share};
use peer_ring_kv_core::glob;
use thiserror::Error;

/// The longest name of a topic.
const TOPIC_BYTES_MAX: usize = 8 << 10;
/// The longest pattern. Matching takes at worst its length times that of the topic.
const PATTERN_BYTES_MAX: usize = 1 << 10;
/// A message begins with its space, and the length of its topic.
const HEAD_BYTES: usize = 5;
/// What a delivery counts for besides its message.
const DELIVERY_BYTES: usize = 32;
/// The message that stands for a gap. No client can publish in its space, and no invalidation has its content.
const GAP: (Space, &[u8], &[u8]) = (Space::Invalidations, b"", b"gap");

/// A set of topics. A filter matches the messages of one space only.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Space {
    /// Ordinary topics.
    Topics,
    /// The shard channels of Redis.
    Shards,
    /// Prompts for watches to read a history. No client uses it.
    Prompts,
    /// Keyspace notifications. Each node makes its own.
    Keyspace,
    /// Invalidations, each for one subscriber.
    Invalidations,
}

/// What a subscriber wants: one topic, or all that match a pattern.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Filter {
    /// Where the topics are.
    pub space: Space,
    /// Whether the name is a pattern, as in Redis: with `*`, `?`, `[a-z]` and `\`.
    pub is_pattern: bool,
    /// The topic or the pattern.
    pub name: Arc<[u8]>,
}

/// A message. Cheap to clone.
#[derive(Clone)]
pub struct Message {
    encoded: Arc<[u8]>,
    /// The memory of a large one, which counts once, however many subscribers it waits for.
    _share: Option<Arc<Share>>,
}

/// A message for one subscriber, who gets it once for each filter that matches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// The message.
    pub message: Message,
    /// The pattern that has matched; `None` for the topic itself.
    pub pattern: Option<Arc<[u8]>>,
}

/// Why a node has taken no message or subscription. Nothing has happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum Refusal {
    /// The node has no ring yet, so it knows no peer.
    #[error("this node has not joined its cluster yet")]
    NotReady,
    /// The name is too long.
    #[error("a topic has at most {TOPIC_BYTES_MAX} bytes, and a pattern {PATTERN_BYTES_MAX}")]
    NameTooLong,
    /// The message is larger than this.
    #[error("a message has at most {0} bytes; see pubsub.message_bytes_max")]
    TooLarge(usize),
    /// The node's subscriptions take this much.
    #[error("the subscriptions of this node take {0} bytes; see pubsub.subscription_bytes_max")]
    TooManySubscriptions(usize),
}

impl Space {
    pub(crate) const ALL: [Self; 5] =
        [Self::Topics, Self::Shards, Self::Prompts, Self::Keyspace, Self::Invalidations];

    /// Whether its messages go to other nodes.
    pub(crate) fn is_shared(self) -> bool {
        self <= Self::Prompts
    }
}

impl Filter {
    /// One ordinary topic.
    #[must_use]
    pub fn topic(name: impl AsRef<[u8]>) -> Self {
        Self { space: Space::Topics, is_pattern: false, name: name.as_ref().into() }
    }

    /// The ordinary topics that match a pattern.
    #[must_use]
    pub fn pattern(pattern: impl AsRef<[u8]>) -> Self {
        Self { is_pattern: true, ..Self::topic(pattern) }
    }

    /// Whether it wants the messages of this topic.
    #[must_use]
    pub fn matches(&self, space: Space, topic: &[u8]) -> bool {
        self.space == space
            && if self.is_pattern { glob::matches(&self.name, topic) } else { *self.name == *topic }
    }

    pub(crate) fn check(&self) -> Result<(), Refusal> {
        let max = if self.is_pattern { PATTERN_BYTES_MAX } else { TOPIC_BYTES_MAX };
        if self.name.len() <= max { Ok(()) } else { Err(Refusal::NameTooLong) }
    }

    /// What a subscription to it counts for.
    pub(crate) fn bytes(&self) -> usize {
        128 + self.name.len()
    }
}

impl Message {
    /// Its space.
    #[must_use]
    pub fn space(&self) -> Space {
        self.parts().0
    }

    /// Its topic.
    #[must_use]
    pub fn topic(&self) -> &[u8] {
        self.parts().1
    }

    /// Its content.
    #[must_use]
    pub fn payload(&self) -> &[u8] {
        self.parts().2
    }

    /// Its space, its topic and its content.
    #[must_use]
    #[inline]
    pub fn parts(&self) -> (Space, &[u8], &[u8]) {
        Self::decode(&self.encoded).expect("it was checked")
    }

    pub(crate) fn check(topic: &[u8], payload: &[u8], bytes_max: usize) -> Result<(), Refusal> {
        match () {
            () if topic.len() > TOPIC_BYTES_MAX => Err(Refusal::NameTooLong),
            () if payload.len() > bytes_max => Err(Refusal::TooLarge(bytes_max)),
            () => Ok(()),
        }
    }

    /// Replaces the content of `into` by a message's encoding.
    pub(crate) fn encode(into: &mut Vec<u8>, space: Space, topic: &[u8], payload: &[u8]) {
        into.clear();
        into.push(space as u8);
        into.extend_from_slice(
            &u32::try_from(topic.len()).expect("a topic is short").to_le_bytes(),
        );
        into.extend_from_slice(topic);
        into.extend_from_slice(payload);
    }

    #[inline]
    pub(crate) fn decode(encoded: &[u8]) -> Option<(Space, &[u8], &[u8])> {
        let ([space, length @ ..], rest) = encoded.split_first_chunk::<HEAD_BYTES>()?;
        let (topic, payload) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        Some((*Space::ALL.get(usize::from(*space))?, topic, payload))
    }

    /// The message of an encoding that [`Message::decode`] takes.
    pub(crate) fn of(encoded: &[u8]) -> Self {
        Self { encoded: encoded.into(), _share: None }
    }

    /// The same, taken from the node's buffers.
    #[inline]
    pub(crate) fn within(buffers: &Arc<Budget>, encoded: &[u8]) -> Result<Self, NoRoom> {
        if encoded.len() < COUNTED_BYTES_MIN {
            return Ok(Self::of(encoded));
        }
        let mut share = buffers.share();
        share.resize(encoded.len(), Claim::Output)?;
        Ok(Self { encoded: encoded.into(), _share: Some(share.into()) })
    }
}

impl PartialEq for Message {
    fn eq(&self, other: &Self) -> bool {
        self.encoded == other.encoded
    }
}

impl Eq for Message {}

impl Delivery {
    /// Whether it was made for this filter.
    #[must_use]
    pub fn is_for(&self, filter: &Filter) -> bool {
        let (space, topic, _) = self.message.parts();
        (space, self.pattern.is_some()) == (filter.space, filter.is_pattern)
            && *filter.name == *self.pattern.as_deref().unwrap_or(topic)
    }

    /// Whether it is no message, but says that some may be missing here. Only a subscriber that asks for gaps gets one.
    #[must_use]
    pub fn is_gap(&self) -> bool {
        self.message.parts() == GAP
    }

    pub(crate) fn gap() -> Self {
        let mut encoded = Vec::new();
        Message::encode(&mut encoded, GAP.0, GAP.1, GAP.2);
        Self { message: Message::of(&encoded), pattern: None }
    }

    /// What it counts for while it waits.
    pub(crate) fn bytes(&self) -> usize {
        DELIVERY_BYTES + self.message.encoded.len()
    }
}

impl fmt::Debug for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.topic().escape_ascii(), self.payload().escape_ascii())
    }
}
