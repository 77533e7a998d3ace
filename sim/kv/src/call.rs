//! Client calls to the store.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use peer_ring_sim_core::plan::Planned;
use peer_ring_sim_core::schedule::span::Span;

use crate::levels::LevelCall;

/// One request. A write stores its call number, so a read identifies the write it saw.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Call {
    /// Reads a key.
    Get {
        /// The key.
        key: u32,
    },
    /// Reads a key at all of its replicas.
    Audit {
        /// The key.
        key: u32,
    },
    /// Writes a value.
    Put {
        /// The key.
        key: u32,
        /// How long the value is; at least eight bytes.
        bytes: u32,
        /// The time to live, by the receiving node's clock; `None` for no expiry.
        lives: Option<Duration>,
    },
    /// Deletes a key.
    Delete {
        /// The key.
        key: u32,
    },
    /// Changes the expiry of the value in the client's last reply, if that was for this key.
    /// Otherwise reads the key.
    Expire {
        /// The key.
        key: u32,
        /// The new time to live; `None` for no expiry.
        lives: Option<Duration>,
    },
    /// Writes a value if the key has the one in the client's last reply, or none if that had none.
    Swap {
        /// The key.
        key: u32,
        /// The time to live, as for a lock.
        lives: Option<Duration>,
    },
    /// Appends to the value.
    Append {
        /// The key.
        key: u32,
    },
    /// Lists the keys of the partition that a key is in.
    List {
        /// The key.
        key: u32,
    },
    /// Deletes the keys of the partition that a key is in.
    Clear {
        /// The key.
        key: u32,
    },
    /// Reads, writes or deletes a key of a namespace that is causal or has siblings.
    Level {
        /// The key.
        key: u32,
        /// What is done, and how.
        call: LevelCall,
    },
    /// Increments a counter.
    Hit {
        /// The counter.
        counter: u32,
    },
    /// Reads a counter.
    Look {
        /// The counter.
        counter: u32,
    },
    /// Reads all counters in a counter's partition.
    Survey {
        /// The counter.
        counter: u32,
    },
    /// Like `Survey`, but reads all replicas.
    AuditCounts {
        /// The counter.
        counter: u32,
    },
}

impl Call {
    /// The number of the key or counter that it is about.
    #[must_use]
    pub fn key(&self) -> u32 {
        match self {
            Self::Get { key }
            | Self::Audit { key }
            | Self::Put { key, .. }
            | Self::Delete { key }
            | Self::Expire { key, .. }
            | Self::Swap { key, .. }
            | Self::Append { key }
            | Self::List { key }
            | Self::Level { key, .. }
            | Self::Clear { key } => *key,
            Self::Hit { counter }
            | Self::Look { counter }
            | Self::Survey { counter }
            | Self::AuditCounts { counter } => *counter,
        }
    }

    /// What it does, if it is a [`Call::Level`].
    #[must_use]
    pub fn level(&self) -> Option<LevelCall> {
        if let Self::Level { call, .. } = self { Some(*call) } else { None }
    }

    /// Whether it is about counters.
    #[must_use]
    pub fn counts(&self) -> bool {
        match self {
            Self::Hit { .. }
            | Self::Look { .. }
            | Self::Survey { .. }
            | Self::AuditCounts { .. } => true,
            Self::Get { .. }
            | Self::Audit { .. }
            | Self::Put { .. }
            | Self::Delete { .. }
            | Self::Expire { .. }
            | Self::Swap { .. }
            | Self::Append { .. }
            | Self::List { .. }
            | Self::Level { .. }
            | Self::Clear { .. } => false,
        }
    }

    /// The same call on another key or counter.
    #[must_use]
    fn with_key(self, key: u32) -> Self {
        let counter = key;
        match self {
            Self::Get { .. } => Self::Get { key },
            Self::Audit { .. } => Self::Audit { key },
            Self::Put { bytes, lives, .. } => Self::Put { key, bytes, lives },
            Self::Delete { .. } => Self::Delete { key },
            Self::Expire { lives, .. } => Self::Expire { key, lives },
            Self::Swap { lives, .. } => Self::Swap { key, lives },
            Self::Append { .. } => Self::Append { key },
            Self::List { .. } => Self::List { key },
            Self::Clear { .. } => Self::Clear { key },
            Self::Level { call, .. } => Self::Level { key, call },
            Self::Hit { .. } => Self::Hit { counter },
            Self::Look { .. } => Self::Look { counter },
            Self::Survey { .. } => Self::Survey { counter },
            Self::AuditCounts { .. } => Self::AuditCounts { counter },
        }
    }

    /// The same call with the shortest value.
    fn shortest(self) -> Self {
        match self {
            Self::Put { key, lives, .. } => Self::Put { key, bytes: 8, lives },
            other => other,
        }
    }
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Get { key } => write!(f, "get key-{key}"),
            Self::Audit { key } => write!(f, "audit key-{key}"),
            Self::Delete { key } => write!(f, "delete key-{key}"),
            Self::Expire { key, lives: Some(lives) } => {
                write!(f, "expire key-{key} for {}", Span(*lives))
            }
            Self::Expire { key, lives: None } => write!(f, "persist key-{key}"),
            Self::Swap { key, lives: Some(lives) } => {
                write!(f, "swap key-{key} for {}", Span(*lives))
            }
            Self::Swap { key, lives: None } => write!(f, "swap key-{key}"),
            Self::Append { key } => write!(f, "append key-{key}"),
            Self::List { key } => write!(f, "list key-{key}"),
            Self::Clear { key } => write!(f, "clear key-{key}"),
            Self::Level { key, call } => call.fmt(*key, f),
            Self::Hit { counter } => write!(f, "hit counter-{counter}"),
            Self::Look { counter } => write!(f, "look counter-{counter}"),
            Self::Survey { counter } => write!(f, "survey counter-{counter}"),
            Self::AuditCounts { counter } => write!(f, "audit counter-{counter}"),
            Self::Put { key, bytes, lives } => {
                write!(f, "put key-{key}")?;
                if *bytes > 8 {
                    write!(f, " {bytes} bytes")?;
                }
                lives.map_or(Ok(()), |lives| write!(f, " for {}", Span(lives)))
            }
        }
    }
}

/// Variants of the calls: with all values short, and with each key merged into the first.
pub(super) fn simpler(calls: &[Planned<Call>]) -> Vec<Vec<Planned<Call>>> {
    let changed = |change: &dyn Fn(Call) -> Call| {
        let change = |planned: &Planned<Call>| Planned { call: change(planned.call), ..*planned };
        calls.iter().map(change).collect::<Vec<_>>()
    };
    let mut simpler = vec![changed(&Call::shortest)];
    let keys: BTreeSet<_> = calls.iter().map(|planned| planned.call.key()).collect();
    if let Some(first) = keys.first() {
        for key in keys.iter().skip(1) {
            simpler.push(changed(&|call| {
                if call.key() == *key { call.with_key(*first) } else { call }
            }));
        }
    }
    simpler.retain(|simpler| simpler != calls);
    simpler
}
