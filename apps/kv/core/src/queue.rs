//! **Queues**: messages that are delivered at least once, until they are acknowledged.
//!
//! A queue has one or more **shards**. Each is a [collection](crate::collection) under a key of its own, so it is
//! replicated, moved and backed up like any key. Each [`Step`] on a shard is one change (`shard.rs`). Messages with
//! the same key go to the same shard.
//!
//! Every **group** gets every message, and the consumers of a group share them. A consumer owns nothing but the
//! **leases** of the messages that it has received. So consumers need not join or leave, and no assignment must follow
//! them or the ring. When a lease ends, its message is ready for any consumer.
//!
//! ```text
//!               its key is free      it is due         receive           ack
//!   publish -> behind ----------> delayed ------> ready -------> leased ------> gone
//!                ^                    ^                            | |
//!                |                    '--- nack, or the lease ends -' | after the last delivery
//!                '-------------------------- redrive ----- dead <----'
//! ```
//!
//! Of the messages with one key, only one is delayed, ready or leased at a time. That keeps their order.

mod rules;
mod shard;
mod stored;

use std::fmt;
use std::str::FromStr;

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::check_name;
use serde::{Deserialize, Serialize};
use thiserror::Error;

pub(crate) use rules::QueueRules;
pub(crate) use stored::{MESSAGES, add_states, load};

use crate::head::CollectionError;

/// The group that a queue has unless others are named.
pub const DEFAULT_GROUP: &str = "default";
/// The key of the hash that lists a namespace's queues.
#[doc(hidden)]
pub const DIRECTORY: &str = "peer-ring:queues";
/// The most shards of a queue, and the most groups.
pub const SHARDS_MAX: u16 = 64;
/// See [`SHARDS_MAX`].
pub const GROUPS_MAX: usize = 16;
/// The most messages in one call.
pub const BATCH_MAX: u32 = 256;
/// The size limit of the bodies in one call.
pub const BODY_BYTES_MAX: usize = 8 << 20;
/// The size limit of a message's key, and of a publisher's name.
pub const KEY_BYTES_MAX: usize = 256;
/// The longest name of a queue or a group.
pub const NAME_BYTES_MAX: usize = 64;

/// How a queue works.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Settings {
    /// Over how many keys it is spread. It cannot change.
    pub shards: u16,
    /// Its groups. A new one gets the messages that are published from then on.
    pub groups: Vec<String>,
    /// How long a lease lasts, unless the consumer asks for another time.
    pub visibility_ms: u64,
    /// After so many deliveries without an acknowledgement, a message is dead. `None` for never.
    pub deliveries_max: Option<u32>,
    /// How long the [`Origin`] of a message is remembered.
    pub dedup_ms: u64,
    /// Older messages are dropped, even if they were never delivered.
    pub age_ms_max: Option<u64>,
    /// Beyond so many messages, the oldest are dropped. Each shard has an equal part of it.
    pub count_max: Option<u64>,
    /// The same for the bytes of their bodies.
    pub bytes_max: Option<u64>,
}

/// A message to publish.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// Any bytes.
    pub body: Bytes,
    /// Messages with the same key are delivered in order, one at a time. Empty for none.
    pub key: Bytes,
    /// Of the ready messages of a shard, those with the highest priority are delivered first.
    pub priority: u8,
    /// It is not delivered before this time has passed.
    pub delay_ms: u64,
    /// Makes it safe to publish again.
    pub origin: Option<Origin>,
}

/// Names a message for its publisher. Within [`Settings::dedup_ms`], a message with the same origin is a duplicate.
/// It must have the same key too, since that chooses the shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Origin {
    /// Who publishes.
    pub publisher: String,
    /// Which run of it. A publisher that counts anew needs another.
    pub incarnation: u64,
    /// The message's number in that run. Numbers may come in any order.
    pub sequence: u64,
}

/// Names a message in its queue. In a shard, later messages have greater ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MessageId {
    /// Its shard.
    pub shard: u16,
    /// When it was published.
    pub stamp: Stamp,
}

/// Names one delivery of a message to a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// The message.
    pub id: MessageId,
    /// Which delivery, from 1.
    pub delivery: u32,
    /// A hash of the queue and the group, so that it settles nothing in another.
    pub scope: u32,
}

/// What became of a published message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Published {
    /// Its id, or that of the original.
    pub id: MessageId,
    /// Whether a message with its origin had been published.
    pub is_duplicate: bool,
}

/// A message as a group has it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delivery {
    /// Its id, and how often it has been delivered.
    pub receipt: Receipt,
    /// As published.
    pub body: Bytes,
    /// As published.
    pub key: Bytes,
    /// As published.
    pub priority: u8,
    /// Where it stands.
    pub state: State,
}

/// Where a message stands in a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum State {
    /// It waits for another message with its key.
    Behind,
    /// It waits until this time.
    Delayed(Wall),
    /// The next consumer gets it.
    Ready,
    /// A consumer has it until this time.
    Leased(Wall),
    /// It is in the group's dead-letter queue.
    Dead,
}

/// What a consumer says about a delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict {
    /// The work is done. It counts even after the lease has ended.
    Ack,
    /// The work is not done. The message is ready again after so many milliseconds.
    Nack(u64),
    /// The lease ends so many milliseconds from now.
    Extend(u64),
    /// The message is dead at once.
    Reject,
}

/// The numbers of a queue, or of one shard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stats {
    /// Its settings.
    pub settings: Settings,
    /// The messages that some group has not acknowledged.
    pub messages: u64,
    /// The size of their bodies.
    pub bytes: u64,
    /// The messages published so far, without duplicates.
    pub published: u64,
    /// Those of them that retention has dropped.
    pub dropped: u64,
    /// Each group's numbers.
    pub groups: Vec<GroupStats>,
}

/// How many messages a group has in each [`State`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "they are the states")]
pub struct GroupStats {
    pub name: String,
    pub behind: u64,
    pub delayed: u64,
    pub ready: u64,
    pub leased: u64,
    pub dead: u64,
}

/// One change of one shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    /// The shard's number.
    pub shard: u16,
    /// How many shards the caller takes the queue to have.
    pub shards: u16,
    /// What is done.
    pub task: Task,
}

/// What is done to a shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Task {
    /// Creates it, or changes its settings. They must name all groups that it has.
    Configure(Settings),
    /// Removes a group, if it has that. Its messages go in several steps.
    RemoveGroup(String),
    /// Adds messages, in this order.
    Publish(Vec<Message>),
    /// Leases ready messages.
    Receive {
        /// For whom.
        group: String,
        /// How many at most.
        count: u32,
        /// For how long, if not as the settings say.
        visibility_ms: Option<u64>,
    },
    /// Applies a verdict to deliveries.
    Settle {
        /// Whose.
        group: String,
        /// Which.
        receipts: Vec<Receipt>,
        /// The verdict.
        verdict: Verdict,
    },
    /// Shows a group's oldest messages.
    Peek {
        /// Whose.
        group: String,
        /// How many at most.
        count: u32,
        /// Whether to show only the dead.
        only_dead: bool,
    },
    /// Takes the oldest dead messages out of the dead-letter queue.
    Redrive {
        /// Whose.
        group: String,
        /// How many at most.
        count: u32,
        /// Only messages that have died by this time; `None` for now. Others may have been put back just before.
        died_by: Option<Stamp>,
        /// Whether they are dropped, and not put back.
        discards: bool,
    },
    /// Counts messages.
    Stats,
}

/// The answer to a [`Step`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// To [`Task::Configure`] and [`Task::RemoveGroup`]: whether it is done. If not, it must be repeated.
    Configured(bool),
    /// To [`Task::Publish`].
    Published(Vec<Published>),
    /// To [`Task::Receive`] and [`Task::Peek`].
    Messages {
        /// The messages.
        deliveries: Vec<Delivery>,
        /// The time of the step.
        now: Wall,
        /// When the next delay or lease ends.
        due: Option<Wall>,
    },
    /// To [`Task::Settle`]: whether the verdict on each delivery has applied.
    Settled(Vec<bool>),
    /// To [`Task::Redrive`]: how many, and the time that it has gone by.
    Redriven(u32, Stamp),
    /// To [`Task::Stats`].
    Stats(Stats),
}

/// Why a queue has done nothing.
#[derive(Clone, Debug, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum Refusal {
    /// There is no such queue, or it has another number of shards.
    #[error("there is no such queue")]
    NoQueue,
    /// The queue lacks a shard, since its key was deleted or its creation has failed.
    #[error("a shard of this queue is missing: put its settings again, or delete it")]
    Incomplete,
    /// The queue has no such group.
    #[error("the queue has no group {0:?}")]
    NoGroup(String),
    /// A setting or a message is invalid.
    #[error("{0}")]
    Invalid(String),
    /// The shard could not be read or written.
    #[error(transparent)]
    Collection(#[from] CollectionError),
}

/// The text is not that of a [`Receipt`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("not a receipt")]
pub struct NotAReceipt;

impl Default for Settings {
    fn default() -> Self {
        Self {
            shards: 1,
            groups: vec![DEFAULT_GROUP.to_owned()],
            visibility_ms: 30_000,
            deliveries_max: Some(10),
            dedup_ms: 300_000,
            age_ms_max: None,
            count_max: None,
            bytes_max: None,
        }
    }
}

impl Settings {
    /// Checks them.
    ///
    /// # Errors
    /// The first setting that is invalid.
    pub fn check(&self) -> Result<(), Refusal> {
        let is_named_twice = |at: usize| self.groups[..at].contains(&self.groups[at]);
        let bounds =
            [self.age_ms_max, self.count_max, self.bytes_max, self.deliveries_max.map(u64::from)];
        self.groups.iter().try_for_each(|name| check_queue_name("group", name))?;
        ensure(
            (1..=SHARDS_MAX).contains(&self.shards),
            format_args!("a queue has 1 to {SHARDS_MAX} shards"),
        )?;
        ensure(
            (1..=GROUPS_MAX).contains(&self.groups.len()),
            format_args!("a queue has 1 to {GROUPS_MAX} groups"),
        )?;
        ensure(!(0..self.groups.len()).any(is_named_twice), "a group is named twice")?;
        ensure(self.visibility_ms > 0, "visibility_ms must be above 0")?;
        ensure(!bounds.contains(&Some(0)), "a maximum must be above 0, or none")
    }
}

impl Message {
    /// A message without a key, that is ready at once.
    pub fn new(body: impl Into<Bytes>) -> Self {
        Self { body: body.into(), ..Self::default() }
    }

    /// The same with a [key](Message::key).
    #[must_use]
    pub fn with_key(self, key: impl Into<Bytes>) -> Self {
        Self { key: key.into(), ..self }
    }

    /// Checks the sizes of the messages of one call.
    #[doc(hidden)]
    pub fn check_all(all: &[Self]) -> Result<(), Refusal> {
        let name_bytes =
            |it: &Self| it.key.len().max(it.origin.as_ref().map_or(0, |it| it.publisher.len()));
        ensure(
            all.len() <= BATCH_MAX as usize,
            format_args!("one call takes at most {BATCH_MAX} messages"),
        )?;
        ensure(
            all.iter().map(|it| it.body.len()).sum::<usize>() <= BODY_BYTES_MAX,
            format_args!("the bodies of one call have at most {BODY_BYTES_MAX} bytes"),
        )?;
        ensure(
            all.iter().all(|it| name_bytes(it) <= KEY_BYTES_MAX),
            format_args!("a key or a publisher has at most {KEY_BYTES_MAX} bytes"),
        )
    }
}

impl State {
    /// Its name.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Behind => "behind",
            Self::Delayed(_) => "delayed",
            Self::Ready => "ready",
            Self::Leased(_) => "leased",
            Self::Dead => "dead",
        }
    }
}

impl Stats {
    /// The sums of two shards.
    #[must_use]
    pub fn joined(mut self, other: Self) -> Self {
        self.messages += other.messages;
        self.bytes += other.bytes;
        self.published += other.published;
        self.dropped += other.dropped;
        for more in other.groups {
            if let Some(sum) = self.groups.iter_mut().find(|it| it.name == more.name) {
                sum.behind += more.behind;
                sum.delayed += more.delayed;
                sum.ready += more.ready;
                sum.leased += more.leased;
                sum.dead += more.dead;
            }
        }
        self
    }
}

impl Step {
    pub(crate) fn value_bytes(&self) -> usize {
        match &self.task {
            Task::Publish(messages) => messages.iter().map(|it| it.body.len()).sum(),
            _ => 0,
        }
    }

    /// Whether it is needed to empty a queue, and so must work when memory is short.
    pub(crate) fn drains(&self) -> bool {
        !matches!(self.task, Task::Publish(_))
    }
}

impl fmt::Display for MessageId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}-{}", self.stamp.0, self.shard)
    }
}

impl fmt::Display for Receipt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{:08x}", self.id, self.delivery, self.scope)
    }
}

impl FromStr for Receipt {
    type Err = NotAReceipt;

    fn from_str(text: &str) -> Result<Self, NotAReceipt> {
        let read = || {
            let [stamp, shard, delivery, scope] = text.split('-').collect::<Vec<_>>()[..] else {
                return None;
            };
            let id = MessageId {
                stamp: Stamp(u64::from_str_radix(stamp, 16).ok()?),
                shard: shard.parse().ok()?,
            };
            Some(Self {
                id,
                delivery: delivery.parse().ok()?,
                scope: u32::from_str_radix(scope, 16).ok()?,
            })
        };
        read().filter(|receipt| receipt.to_string() == text).ok_or(NotAReceipt)
    }
}

/// The key of a queue's shard.
#[must_use]
pub fn shard_key(queue: &str, shard: u16) -> Bytes {
    format!("peer-ring:queue:{queue}:{shard}").into()
}

/// Checks the name of a queue or a group.
#[doc(hidden)]
pub fn check_queue_name(of: &str, name: &str) -> Result<(), Refusal> {
    let is_valid =
        check_name(name).is_ok() && name.len() <= NAME_BYTES_MAX && !name.starts_with('.');
    ensure(
        is_valid,
        format_args!(
            "the name of a {of} has 1 to {NAME_BYTES_MAX} letters, digits, '-', '_' or '.', and no '.' first"
        ),
    )
}

#[doc(hidden)]
pub fn ensure(holds: bool, rule: impl fmt::Display) -> Result<(), Refusal> {
    if holds { Ok(()) } else { Err(Refusal::Invalid(rule.to_string())) }
}
