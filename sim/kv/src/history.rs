//! The history of a run: the clients' operations and their outcomes.
//!
//! Most checkers see only the history, just as clients do. An operation's outcome is unknown if the
//! client got no reply, or a reply that the write may have happened. Such a write may take effect
//! at any time after its invocation, or never.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use peer_ring_core::actor::Wall;
use peer_ring_core::failure::Failure;
use peer_ring_core::key::Key;
use peer_ring_core::record::Version;
use peer_ring_kv_core::causal::Served;
use peer_ring_sim_core::story::{self, Names};
use peer_ring_sim_core::subject::journal::{self, Entry};
use peer_ring_sim_core::world::time::Moment;
use peer_ring_sim_core::world::{NodeIndex, cluster};

use crate::check::appended;
use crate::levels::Verb;
use crate::reply::StoreEntry;
use crate::values::{key_name, number};
use crate::{self as store, Reply};

/// The operations of a run, in invocation order.
#[derive(Clone, Debug, Default)]
pub struct History(Vec<Operation>);

/// One operation of one client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation {
    /// The number of the call.
    pub id: u32,
    /// The client.
    pub client: u32,
    /// The node that received the call.
    pub node: NodeIndex,
    /// The key.
    pub key: u32,
    /// The call.
    pub call: Call,
    /// The invocation time.
    pub invoked: Moment,
    /// The outcome.
    pub outcome: Outcome,
    /// The latest stamp the operation can have, set when a node reports a timeout with an unknown
    /// outcome. Also `None` if no bound is known.
    pub given_up: Option<Wall>,
    /// What the key must have held for this write to happen, if it is a change.
    pub replaces: Option<Replaced>,
}

/// What a change has found in its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Replaced {
    /// No value.
    Nothing,
    /// This value.
    Value(u64),
    /// It is an append whose result nobody has seen.
    Unseen,
}

impl Replaced {
    fn of(value: Option<u64>) -> Self {
        value.map_or(Self::Nothing, Self::Value)
    }
}

/// A client's call. Every value is written once, so a read identifies the write it saw.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Call {
    /// Reads the key.
    Get,
    /// Writes a value.
    Put {
        /// The value.
        value: u64,
        /// The expiry time, by the receiving node's clock.
        expires: Option<Wall>,
    },
    /// Deletes the key.
    Delete,
    /// Changes when a value expires, unless the key was written since.
    Touch {
        /// The value.
        value: u64,
        /// The value's version. The write may have been given a new version since.
        version: Version,
        /// The new expiry time, by the receiving node's clock.
        expires: Option<Wall>,
    },
    /// A key listing that lacks this key, or a change that has found no value.
    Miss,
}

impl Call {
    /// Whether the call overwrites the key.
    #[must_use]
    pub fn writes(&self) -> bool {
        match self {
            Self::Put { .. } | Self::Delete => true,
            Self::Get | Self::Touch { .. } | Self::Miss => false,
        }
    }

    /// The expiry time that the call sets, if any.
    #[must_use]
    pub fn expires(&self) -> Option<Wall> {
        match self {
            Self::Put { expires, .. } | Self::Touch { expires, .. } => *expires,
            Self::Get | Self::Delete | Self::Miss => None,
        }
    }
}

/// The outcome of an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// No reply has arrived, and one may never arrive.
    Unknown,
    /// The operation succeeded.
    Done(Done),
    /// The operation had no effect and never will.
    Failed {
        /// When the client got the failure.
        returned: Moment,
        /// The cause; `None` if there was no node to send the call to.
        failure: Option<Failure>,
    },
}

/// The result of a successful operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Done {
    /// When the client was answered.
    pub returned: Moment,
    /// The latest time that a majority of wall clocks had shown by then.
    pub latest_wall: Wall,
    /// The earliest time on any wall clock while the operation was in flight.
    pub earliest_wall: Wall,
    /// What a [`Call::Get`] found.
    pub found: Option<u64>,
    /// The version of what was found or written.
    pub version: Version,
}

impl History {
    /// Converts journal entries into per-key operations.
    #[must_use]
    pub fn of(entries: &[StoreEntry]) -> Self {
        let keys: BTreeSet<_> =
            entries.iter().filter(|it| !it.call.counts()).map(|it| it.call.key()).collect();
        let mut history = Self::default();
        let mut told: BTreeMap<u32, &Reply> = BTreeMap::new();
        let predecessors = appended::predecessors(entries).unwrap_or_default();
        for entry in entries {
            let beside = || keys.iter().copied().filter(|key| are_together(*key, entry.call.key()));
            match entry.call {
                store::Call::List { .. } => {
                    let missed = beside().filter(|key| misses(entry, *key));
                    let missed = missed.filter_map(|key| operation(entry, key, Call::Miss));
                    history.0.extend(missed);
                }
                // The reply does not list the deleted keys.
                store::Call::Clear { .. } if entry.may_have_happened() => {
                    let cleared = beside().map(|key| unknown(entry, key, Call::Delete));
                    history.0.extend(cleared);
                }
                store::Call::Expire { key, lives } => {
                    let found = told.get(&entry.client).and_then(|told| told.value_of(key));
                    let call = found.map_or(Call::Get, |found| Call::Touch {
                        value: number(&found.value),
                        version: found.version,
                        expires: lives.map(|lives| entry.wall.after(lives)),
                    });
                    history.0.extend(operation(entry, key, call));
                }
                store::Call::Swap { key, .. } => {
                    let found = told.get(&entry.client).and_then(|told| told.value_of(key));
                    history.add_change(entry, Replaced::of(found.map(|it| number(&it.value))));
                }
                store::Call::Append { .. } => {
                    let before = predecessors.get(&entry.id.into());
                    history
                        .add_change(entry, before.map_or(Replaced::Unseen, |it| Replaced::of(*it)));
                }
                _ => history.0.extend(of_one_key(entry)),
            }
            if let Some(reply) = entry.reply() {
                told.insert(entry.client, reply);
            }
        }
        history
    }

    fn add_change(&mut self, entry: &StoreEntry, replaced: Replaced) {
        let Some(change) = of_one_key(entry) else {
            return;
        };
        let replaces = change.call.writes().then_some(replaced);
        if replaces == Some(Replaced::Nothing) && change.done().is_some() {
            self.0.push(Operation { call: Call::Miss, ..change.clone() });
        }
        self.0.push(Operation { replaces, ..change });
    }

    /// Takes the outcome of a write for unknown if it was invoked at one of the moments `led`, and lost to an earlier write.
    /// In a causal namespace, writes without a token are in no order.
    pub(crate) fn doubt_unordered(&mut self, led: &BTreeSet<Moment>) {
        let mut newest: BTreeMap<u32, Version> = BTreeMap::new();
        for write in self.0.iter_mut().filter(|it| it.call.writes()) {
            let Some(Done { version, .. }) = write.done().copied() else { continue };
            let newest = newest.entry(write.key).or_default();
            if version < *newest && led.contains(&write.invoked) {
                write.outcome = Outcome::Unknown;
            }
            *newest = version.max(*newest);
        }
    }

    /// The history without the reads and listings that found no value.
    #[must_use]
    pub fn without_misses(&self) -> Self {
        let is_miss = |operation: &&Operation| {
            matches!(operation.call, Call::Get | Call::Miss)
                && operation.done().is_some_and(|done| done.found.is_none())
        };
        Self(self.0.iter().filter(|operation| !is_miss(operation)).cloned().collect())
    }

    /// Adds an operation.
    pub fn begin(&mut self, operation: Operation) {
        self.0.push(operation);
    }

    /// The writes for which a node reported a timeout, by value, each with its latest possible
    /// stamp.
    #[must_use]
    pub fn given_up(&self) -> BTreeMap<u64, (Wall, &Operation)> {
        let given_up = |write| match write {
            &Operation { call: Call::Put { value, .. }, given_up: Some(last), .. } => {
                Some((value, (last, write)))
            }
            _ => None,
        };
        self.0.iter().filter_map(given_up).collect()
    }

    /// All operations, in invocation order.
    #[must_use]
    pub fn operations(&self) -> &[Operation] {
        &self.0
    }
}

impl Operation {
    /// The result, if the operation succeeded.
    #[must_use]
    pub fn done(&self) -> Option<&Done> {
        match &self.outcome {
            Outcome::Done(done) => Some(done),
            Outcome::Unknown | Outcome::Failed { .. } => None,
        }
    }

    /// Whether it may have taken effect, or may still do so.
    #[must_use]
    pub fn may_have_happened(&self) -> bool {
        !matches!(self.outcome, Outcome::Failed { .. })
    }
}

/// Converts a journal entry into an operation on its key. Returns `None` if the entry involves
/// other keys too, or only changes an expiry.
#[must_use]
pub fn of_one_key(entry: &StoreEntry) -> Option<Operation> {
    use peer_ring_kv_core::Reply::{Changed, Value};
    let is_unmet = |reply: &Reply| matches!(reply, Reply::Store { reply: Changed(it), .. } if it.unmet.is_some());
    let is_read = |reply: &Reply| matches!(reply, Reply::Store { reply: Value(_), .. });
    let call = match entry.call {
        store::Call::Get { .. } | store::Call::Audit { .. } => Call::Get,
        store::Call::Swap { .. } if entry.reply().is_some_and(is_unmet) => Call::Get,
        store::Call::Delete { .. } => Call::Delete,
        store::Call::Put { lives, .. } | store::Call::Swap { lives, .. } => {
            let expires = lives.map(|lives| entry.wall.after(lives));
            Call::Put { value: entry.id.into(), expires }
        }
        store::Call::Append { .. } => Call::Put { value: entry.id.into(), expires: None },
        store::Call::Expire { .. } if entry.reply().is_some_and(is_read) => Call::Get,
        // A token relies on a majority having what such a call has written or found.
        store::Call::Level { call, .. }
            if call.has_majority() && entry.reply()?.causal()?.result.is_ok() =>
        {
            match call.verb {
                Verb::Read => Call::Get,
                Verb::Write => Call::Put { value: entry.id.into(), expires: None },
                Verb::Remove => Call::Delete,
            }
        }
        _ => return None,
    };
    operation(entry, entry.call.key(), call)
}

/// An entry's operation on one key.
fn operation(entry: &StoreEntry, key: u32, call: Call) -> Option<Operation> {
    use peer_ring_kv_core::Reply as Said;
    let outcome = match &entry.outcome {
        journal::Outcome::Unknown => Outcome::Unknown,
        journal::Outcome::Failed { returned, failure } => {
            Outcome::Failed { returned: *returned, failure: failure.clone() }
        }
        // A namespace that has become causal takes no changes.
        journal::Outcome::Done {
            returned,
            reply: Reply::Store { reply: Said::Rejected(_), .. },
            ..
        } => Outcome::Failed { returned: *returned, failure: None },
        journal::Outcome::Done { returned, earliest_wall, latest_wall, reply } => {
            let (returned, earliest_wall, latest_wall) = (*returned, *earliest_wall, *latest_wall);
            let Reply::Store { reply, .. } = reply else {
                return None;
            };
            let (found, version) = match reply {
                Said::Value(Some(found)) => (Some(number(&found.value)), found.version),
                Said::Done { version, .. } if call.writes() => (None, *version),
                Said::Causal(answer) => {
                    let Served { found, version, .. } = answer.result.as_ref().ok()?;
                    (found.as_ref().map(|it| number(&it.value)), *version)
                }
                Said::Changed(changed) => {
                    changed.found.as_ref().map_or((None, Version::NONE), |it| {
                        ((call == Call::Get).then(|| number(&it.value)), it.version)
                    })
                }
                Said::Value(None)
                | Said::Done { .. }
                | Said::Keys(_)
                | Said::Count(_)
                | Said::Siblings(_)
                | Said::Unmerged(_)
                | Said::Rejected(_)
                | Said::History(_)
                | Said::Collection(_)
                | Said::Publishing(_)
                | Said::Redis(_) => (None, Version::NONE),
            };
            Outcome::Done(Done { returned, latest_wall, earliest_wall, found, version })
        }
    };
    Some(Operation { outcome, ..unknown(entry, key, call) })
}

/// An entry's operation on one key, with an unknown outcome.
fn unknown(entry: &StoreEntry, key: u32, call: Call) -> Operation {
    let Entry { id, client, node, invoked, given_up, .. } = entry;
    let (id, client, node) = (*id, *client, *node);
    let (invoked, given_up) = (*invoked, *given_up);
    Operation {
        id,
        client,
        node,
        key,
        call,
        invoked,
        outcome: Outcome::Unknown,
        given_up,
        replaces: None,
    }
}

/// Whether a listing of a whole partition lacks a key.
fn misses(entry: &StoreEntry, key: u32) -> bool {
    match entry.reply() {
        Some(Reply::Store { reply: peer_ring_kv_core::Reply::Keys(page), .. }) => {
            page.next.is_none() && !page.keys.contains(&key_name(key))
        }
        Some(_) | None => false,
    }
}

/// Whether two keys are in one partition.
fn are_together(one: u32, other: u32) -> bool {
    let partition = |key| cluster::partitions().of(Key::new(&key_name(key)));
    partition(one) == partition(other)
}

/// Includes the call's name, which highlights it in the diagram. `{:#}` omits the name.
impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { id, client, node, key, call, invoked, outcome, given_up: _, replaces } = self;
        if !f.alternate() {
            write!(f, "{} of ", story::call(*id))?;
        }
        let (client, time) = (story::client(*client), |wall| Names::simulated().time(wall));
        write!(f, "{client} at {node}: ")?;
        match call {
            Call::Get => write!(f, "get key-{key}")?,
            Call::Put { value, expires } => {
                write!(f, "put key-{key} = {value}")?;
                match replaces {
                    Some(Replaced::Nothing) => write!(f, " instead of nothing")?,
                    Some(Replaced::Value(value)) => write!(f, " instead of {value}")?,
                    Some(Replaced::Unseen) | None => {}
                }
                if let Some(at) = expires {
                    write!(f, " until {}", time(*at))?;
                }
            }
            Call::Delete => write!(f, "delete key-{key}")?,
            Call::Touch { value, expires: None, .. } => write!(f, "persist key-{key} = {value}")?,
            Call::Touch { value, expires: Some(at), .. } => {
                write!(f, "expire key-{key} = {value} at {}", time(*at))?;
            }
            Call::Miss => write!(f, "miss key-{key}")?,
        }
        write!(f, ", asked at {}", invoked.at)?;
        match outcome {
            Outcome::Unknown => write!(f, ", outcome unknown"),
            Outcome::Done(done) => {
                if *call == Call::Get {
                    match done.found {
                        Some(value) => write!(f, ", found {value}")?,
                        None => write!(f, ", found nothing")?,
                    }
                }
                if done.version != Version::NONE {
                    write!(f, ", written at {}", time(done.version.stamp.wall()))?;
                }
                write!(f, ", done at {}", done.returned.at)
            }
            Outcome::Failed { returned, failure: Some(failure) } => {
                write!(f, ", refused at {}: {failure}", returned.at)
            }
            Outcome::Failed { failure: None, .. } => write!(f, ", nobody there"),
        }
    }
}
