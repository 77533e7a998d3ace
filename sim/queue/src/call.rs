//! What the clients of a run do, and what they are told.

use std::fmt;

use bytes::Bytes;
use peer_ring_core::hlc::Stamp;
use peer_ring_kv_core::queue::{
    Answer, Delivery, Message, MessageId, Origin, Receipt, Task, Verdict,
};
use peer_ring_sim_core::Stream;

use crate::Settings;

/// The most messages that a call asks for. Where every page is loaded from a slow disk, more would take too long.
pub(crate) const COUNT_MAX: u32 = 32;
pub(crate) const GROUPS: [&str; 2] = ["a", "b"];

/// A call to one shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// The shard.
    pub shard: u16,
    /// What is asked of it.
    pub verb: Verb,
}

/// What is asked of a shard. A group is an index into `a` and `b`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verb {
    /// Creates it.
    Create,
    /// Publishes a message, whose body begins with the number of the call.
    Publish {
        /// Zero for none.
        key: u8,
        /// Its priority.
        priority: u8,
        /// Its delay.
        delay_ms: u64,
        /// The incarnation and the sequence number of its origin, if it has one.
        origin: Option<(u64, u64)>,
    },
    /// A group receives so many messages at most.
    Receive(usize, u32),
    /// A verdict on what the client's last call has shown. A run fills in the group and the receipts; without any,
    /// the client receives instead.
    Settle(Verdict, usize, Vec<Receipt>),
    /// Puts a group's dead messages back.
    Redrive(usize),
    /// Shows a group's messages.
    Peek(usize),
}

impl Call {
    pub(crate) fn draw(settings: &Settings, stream: &mut Stream) -> Self {
        let (shard, group) =
            (stream.below(settings.shards) as u16, stream.below(settings.groups) as usize);
        let settle = |verdict| Verb::Settle(verdict, group, Vec::new());
        let verb = match stream.below(40) {
            0..=6 => Verb::Publish {
                key: stream.below(4) as u8,
                priority: *stream.pick(&[0, 0, 0, 1, 2]),
                delay_ms: *stream.pick(&[0, 0, 0, 0, 300]),
                origin: (stream.below(3) == 0).then(|| (stream.below(2), stream.below(6))),
            },
            7..=15 => Verb::Receive(group, *stream.pick(&[1, 1, 3, COUNT_MAX])),
            16..=29 => settle(Verdict::Ack),
            30..=32 => settle(Verdict::Nack(*stream.pick(&[0, 100]))),
            33 => settle(Verdict::Extend(settings.visibility_ms)),
            34 => settle(Verdict::Reject),
            35 => Verb::Redrive(group),
            _ => Verb::Peek(group),
        };
        Self { shard, verb }
    }

    /// `id` is the number of the call.
    pub(crate) fn task(&self, settings: &Settings, id: u32) -> Task {
        let name = |group: &usize| GROUPS[*group].to_owned();
        match &self.verb {
            Verb::Create => Task::Configure(settings.of_queue()),
            Verb::Publish { key, priority, delay_ms, origin } => {
                let origin = origin.map(|(incarnation, sequence)| Origin {
                    publisher: "p".into(),
                    incarnation,
                    sequence,
                });
                let key = if *key == 0 { Bytes::new() } else { format!("k{key}").into() };
                let body = format!("{id:<size$}", size = settings.body_bytes as usize).into();
                Task::Publish(vec![Message {
                    body,
                    key,
                    priority: *priority,
                    delay_ms: *delay_ms,
                    origin,
                }])
            }
            Verb::Receive(group, count) => {
                Task::Receive { group: name(group), count: *count, visibility_ms: None }
            }
            Verb::Settle(verdict, group, receipts) => {
                Task::Settle { group: name(group), receipts: receipts.clone(), verdict: *verdict }
            }
            Verb::Redrive(group) => Task::Redrive {
                group: name(group),
                count: COUNT_MAX,
                died_by: None,
                discards: false,
            },
            Verb::Peek(group) => {
                Task::Peek { group: name(group), count: COUNT_MAX, only_dead: false }
            }
        }
    }

    pub(crate) fn read(words: &str) -> Option<Self> {
        let words: Vec<_> = words.split(' ').collect();
        let group = |name: &str| GROUPS.iter().position(|it| *it == name);
        let settle = |verdict, name: &str, receipts: &[&str]| {
            let receipts: Option<_> = receipts.iter().map(|it| it.parse().ok()).collect();
            Some(Verb::Settle(verdict, group(name)?, receipts?))
        };
        let verb = match words.get(2..)? {
            ["create"] => Verb::Create,
            ["publish", "key", key, "priority", priority, "delay", delay_ms, origin @ ..] => {
                Verb::Publish {
                    key: key.parse().ok()?,
                    priority: priority.parse().ok()?,
                    delay_ms: delay_ms.parse().ok()?,
                    origin: match origin {
                        [] => None,
                        ["origin", incarnation, sequence] => {
                            Some((incarnation.parse().ok()?, sequence.parse().ok()?))
                        }
                        _ => return None,
                    },
                }
            }
            ["receive", name, count] => Verb::Receive(group(name)?, count.parse().ok()?),
            ["ack", name, receipts @ ..] => settle(Verdict::Ack, name, receipts)?,
            ["reject", name, receipts @ ..] => settle(Verdict::Reject, name, receipts)?,
            ["nack", ms, name, receipts @ ..] => {
                settle(Verdict::Nack(ms.parse().ok()?), name, receipts)?
            }
            ["extend", ms, name, receipts @ ..] => {
                settle(Verdict::Extend(ms.parse().ok()?), name, receipts)?
            }
            ["redrive", name] => Verb::Redrive(group(name)?),
            ["peek", name] => Verb::Peek(group(name)?),
            _ => return None,
        };
        (words[0] == "shard").then_some(Self { shard: words[1].parse().ok()?, verb })
    }
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "shard {} ", self.shard)?;
        match &self.verb {
            Verb::Create => write!(f, "create"),
            Verb::Publish { key, priority, delay_ms, origin } => {
                write!(f, "publish key {key} priority {priority} delay {delay_ms}")?;
                origin.map_or(Ok(()), |(incarnation, sequence)| {
                    write!(f, " origin {incarnation} {sequence}")
                })
            }
            Verb::Receive(group, count) => write!(f, "receive {} {count}", GROUPS[*group]),
            Verb::Settle(verdict, group, receipts) => {
                match verdict {
                    Verdict::Ack => write!(f, "ack"),
                    Verdict::Reject => write!(f, "reject"),
                    Verdict::Nack(ms) => write!(f, "nack {ms}"),
                    Verdict::Extend(ms) => write!(f, "extend {ms}"),
                }?;
                write!(f, " {}", GROUPS[*group])?;
                receipts.iter().try_for_each(|it| write!(f, " {it}"))
            }
            Verb::Redrive(group) => write!(f, "redrive {}", GROUPS[*group]),
            Verb::Peek(group) => write!(f, "peek {}", GROUPS[*group]),
        }
    }
}

/// The number of the call that has published a message.
pub(crate) fn publisher_of(delivery: &Delivery) -> Option<u32> {
    str::from_utf8(&delivery.body).ok()?.trim_end().parse().ok()
}

/// An answer in a few words.
pub(crate) fn in_words(answer: &Answer) -> String {
    let id =
        |MessageId { stamp: Stamp(stamp), .. }: MessageId| format!("{:x}", stamp & 0xffff_ffff);
    match answer {
        Answer::Published(all) => {
            let one = |it: &peer_ring_kv_core::queue::Published| {
                format!("{}{}", id(it.id), if it.is_duplicate { " again" } else { "" })
            };
            all.iter().map(one).collect::<Vec<_>>().join(", ")
        }
        Answer::Messages { deliveries, .. } if deliveries.is_empty() => "nothing".to_owned(),
        Answer::Messages { deliveries, .. } => {
            let one = |it: &Delivery| {
                format!("{} {} {}", id(it.receipt.id), it.state.as_str(), it.receipt.delivery)
            };
            deliveries.iter().map(one).collect::<Vec<_>>().join(", ")
        }
        other => format!("{other:?}"),
    }
}
