//! Siblings: values of one key that were written concurrently, and are all kept.
//!
//! These are dotted version vectors (Preguiça, Baquero, Almeida, Fonte and Gonçalves, *Dotted Version
//! Vectors: Logical Clocks for Optimistic Replication*, 2010). Each value has a **dot**, which names
//! its write, and a version vector of the writes that it replaces. A value is a sibling unless another
//! one replaces it. A client's [`Context`] is such a vector too.
//!
//! Each value is a record of its own, so repair and handoff need to know nothing of siblings.
//!
//! 1. **A record has one writer**: one run of one owner, in one layout. Its key names that writer. The
//!    writer holds all that it wrote, so the last write of a record is rightly the one that wins. A
//!    node that restarts is a new writer, whether or not it has lost data.
//! 2. **Dots are stamps**, which only grow. So no vector starts again, even for a deleted key.
//! 3. **A writer reuses a record** whose value it replaces, or that is deleted. So a key has few
//!    records, however often it is written.
//! 4. **A value names what it replaces.** Records travel one by one, and a tombstone could arrive
//!    without its successor. So other writers' records are **retired** only when all replicas have
//!    the successor. If one misses it, the next write of the key retires them.
//! 5. **A vector forgets a dot** once that dot's tombstone is collected.

mod wire;

use std::fmt;
use std::ops::{Bound, ControlFlow};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use thiserror::Error;
use xxhash_rust::xxh3::xxh3_64;

use crate::actor::Wall;
use crate::app::{Grant, Records, table_key};
use crate::entry::Entry;
use crate::hlc::Stamp;
use crate::id::{AppId, Epoch, NodeId};
use crate::record::{Freshness, Record, Version};

/// A sibling's record key is its key, a hash of that, and its [`Place`].
const HASH_BYTES: usize = 4;
const PLACE_BYTES: usize = 13;

/// The index of a value that a plain write has left under the key itself.
const PLAIN: u8 = u8::MAX;

/// The values of a key that no other one replaces.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "wire::Siblings", into = "wire::Siblings")]
pub struct Siblings {
    /// In the order of their versions.
    pub values: Vec<Sibling>,
    /// A write with this context replaces them all.
    pub context: Context,
}

/// One of the values of a key.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sibling {
    /// The value.
    pub value: Bytes,
    /// Whether the node that leads this command wrote it, since it started and in this layout. Then no
    /// replica has a later value in its place.
    pub is_own: bool,
    dot: Dot,
    /// It travels only as a part of [`Siblings`].
    #[serde(skip)]
    expires: Option<Wall>,
}

/// The writes of one key that a client has seen. An empty context replaces nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Context(Vec<Dot>);

/// Why siblings were left as they are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum SiblingsUnchanged {
    /// The context is from a ring that this owner does not know yet, or from another cluster.
    #[error("the context names a write that this owner cannot know")]
    UnknownContext,
    /// This owner has written 255 of the key's siblings.
    #[error("the key has too many siblings")]
    TooMany,
}

/// A write, and which of its writer's records it went to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Dot {
    version: Version,
    index: u8,
}

/// One of a key's records: its writer, and its index.
type Place = (Epoch, NodeId, u8);

/// A record of a key.
struct Held {
    dot: Dot,
    touched: Stamp,
    replaces: Context,
    value: Option<Bytes>,
    expires: Option<Wall>,
}

impl Dot {
    fn place(self) -> Place {
        match self.index {
            PLAIN => (Epoch::NONE, NodeId(0), PLAIN),
            index => (self.version.epoch, self.version.node, index),
        }
    }
}

impl Siblings {
    /// Adds what another replica has read. A value stays unless one of the two knows it to be replaced.
    ///
    /// Use it in [`App::reconcile`](crate::app::App::reconcile). Without that, a read starts again whenever
    /// each replica lacks a value, and may time out while several owners write the key.
    pub fn join(&mut self, other: Self) {
        let Self { mut values, context } = other;
        self.values
            .retain(|own| !context.covers(own.dot) || values.iter().any(|it| it.dot == own.dot));
        for own in &mut self.values {
            // A value is gone once it has expired at one replica.
            let theirs = values.iter().filter(|it| it.dot == own.dot).filter_map(Sibling::expires);
            own.expires = theirs.chain(own.expires).min();
        }
        values.retain(|it| !self.context.covers(it.dot));
        self.values.append(&mut values);
        self.values.sort_by_key(Sibling::version);
        self.context.join(&context);
    }
}

impl Sibling {
    /// Its version.
    #[must_use]
    pub fn version(&self) -> Version {
        self.dot.version
    }

    /// When it expires. Only a value that a plain write has left can.
    #[must_use]
    pub fn expires(&self) -> Option<Wall> {
        self.expires
    }

    /// The context of a write that replaces this sibling alone.
    #[must_use]
    pub fn context(&self) -> Context {
        Context(vec![self.dot])
    }
}

impl fmt::Debug for Sibling {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { value, is_own, dot, expires } = self;
        let mut fields = f.debug_struct("Sibling");
        fields.field("value", value).field("is_own", is_own).field("dot", dot);
        if let Some(at) = expires {
            fields.field("expires", at);
        }
        fields.finish()
    }
}

impl Context {
    /// Whether a write with this context replaces `sibling`.
    #[must_use]
    pub fn replaces(&self, sibling: &Sibling) -> bool {
        self.covers(sibling.dot)
    }

    fn covers(&self, dot: Dot) -> bool {
        self.0.iter().any(|seen| seen.place() == dot.place() && seen.version >= dot.version)
    }

    fn add(&mut self, dot: Dot) {
        match self.0.iter_mut().find(|seen| seen.place() == dot.place()) {
            Some(seen) => seen.version = seen.version.max(dot.version),
            None => self.0.push(dot),
        }
    }

    /// Adds the writes of another context of the same key.
    pub fn join(&mut self, other: &Self) {
        other.0.iter().for_each(|dot| self.add(*dot));
    }
}

impl Records<'_> {
    /// The siblings of `key`. A value that a plain write has left under `key` is one of them.
    pub fn siblings(&mut self, key: impl AsRef<[u8]>) -> Siblings {
        let held = self.held(key.as_ref());
        let mut context = Context::default();
        held.iter().for_each(|it| context.join(&it.replaces));
        let writer = self.version().map(|by| (by.epoch, by.node));
        let sibling = |Held { dot, value, expires, .. }: &Held| {
            let (epoch, node, _) = dot.place();
            let value = value.clone().filter(|_| !context.covers(*dot))?;
            Some(Sibling {
                value,
                is_own: writer == Some((epoch, node)),
                dot: *dot,
                expires: *expires,
            })
        };
        let mut values: Vec<_> = held.iter().filter_map(sibling).collect();
        values.sort_by_key(Sibling::version);
        if crate::planted!("siblings-by-clock") {
            values.drain(..values.len().saturating_sub(1));
        }
        held.iter().for_each(|it| context.add(it.dot));
        Siblings { values, context }
    }

    /// Writes a value of `key` that replaces those in `context`, and stands beside all others. Returns
    /// the context for a write that replaces this one.
    ///
    /// The command's plan must be a [`Plan::led`](crate::app::Plan::led). It writes a key once.
    ///
    /// # Errors
    /// [`SiblingsUnchanged`] if nothing was written.
    pub fn put_sibling(
        &mut self,
        key: impl AsRef<[u8]>,
        context: &Context,
        value: &[u8],
    ) -> Result<Context, SiblingsUnchanged> {
        let key = key.as_ref();
        let held = self.held(key);
        let mut replaces = self.replaced(&held, context)?;
        let Grant::ExecuteAndReplicate(by) = self.grant else {
            self.overstep();
            return Ok(Context::default());
        };
        let is_free = |index: &u8| {
            let held = held.iter().find(|it| it.dot.place() == (by.epoch, by.node, *index));
            held.is_none_or(|it| {
                it.value.is_none()
                    || crate::planted!("own-sibling-is-overwritten", replaces.covers(it.dot), true)
            })
        };
        let index = (0..PLAIN).find(is_free).ok_or(SiblingsUnchanged::TooMany)?;
        let mut dot = Dot { version: by, index };
        replaces.0.retain(|replaced| replaced.place() != dot.place());
        let is_gone = |dot: &&Dot| held.iter().any(|it| it.value.is_none() && it.dot == **dot);
        for replaced in replaces.0.iter().filter(|dot| !is_gone(dot)) {
            let tombstone = self.tombstone(key, &held, *replaced);
            self.effects.retired.push(tombstone);
        }
        let mut stored = postcard::to_vec(&replaces).expect("a list of numbers");
        stored.extend_from_slice(value);
        self.put(record_key(key, dot), stored);
        if crate::planted!("version-vector-starts-again")
            && held.iter().all(|it| it.value.is_none())
        {
            self.effects.writes.iter_mut().for_each(|it| it.record.freshness.version.stamp.0 = 2);
        }
        dot.version = self.version().unwrap_or(by);
        replaces.add(dot);
        Ok(replaces)
    }

    /// Deletes the values of `key` that are in `context`. See [`Records::put_sibling`].
    ///
    /// # Errors
    /// [`SiblingsUnchanged`] if nothing was deleted.
    pub fn delete_siblings(
        &mut self,
        key: impl AsRef<[u8]>,
        context: &Context,
    ) -> Result<(), SiblingsUnchanged> {
        let held = self.held(key.as_ref());
        for dot in self.replaced(&held, context)?.0 {
            let tombstone = self.tombstone(key.as_ref(), &held, dot);
            match self.grant {
                Grant::ExecuteAndReplicate(by) => self.gather(tombstone, by.stamp),
                Grant::Read | Grant::Write(_) | Grant::WriteBehind(_) | Grant::Amend(_) => {
                    self.overstep();
                }
            }
        }
        Ok(())
    }

    /// All that a write with `context` replaces. Orders that write after it.
    fn replaced(&mut self, held: &[Held], context: &Context) -> Result<Context, SiblingsUnchanged> {
        let is_known =
            |dot: &Dot| dot.version.epoch <= self.epoch && self.may_follow(dot.version.stamp);
        if !context.0.iter().all(is_known) {
            return Err(SiblingsUnchanged::UnknownContext);
        }
        let mut replaced = Context::default();
        replaced.join(context);
        for it in held.iter().filter(|it| context.covers(it.dot)) {
            replaced.join(&it.replaces);
        }
        let obsolete = self.marks.lag.limit(self.marks.obsolete_below());
        replaced.0.retain(|dot| {
            let is_held = held.iter().any(|it| it.dot.place() == dot.place());
            is_held
                || crate::planted!("unheld-is-forgotten", !obsolete.is_above(dot.version), false)
        });
        replaced.0.iter().for_each(|dot| self.write_after(dot.version.stamp));
        Ok(replaced)
    }

    /// The tombstone that replaces the write `dot`, and no later one.
    fn tombstone(&self, key: &[u8], held: &[Held], dot: Dot) -> Entry {
        let before = held.iter().find(|it| it.dot == dot).map_or(Stamp::ZERO, |it| it.touched);
        let touched = self.version().unwrap_or_default().stamp.max(before.next());
        let freshness = Freshness { version: dot.version, touched, expires: 0 };
        let key = table_key(self.app, &record_key(key, dot));
        Entry { key, record: Record { freshness, value: None } }
    }

    /// The records of `key`, with its tombstones.
    fn held(&mut self, key: &[u8]) -> Vec<Held> {
        let prefix = table_key(self.app, &[key, &hash(key)].concat());
        let mut keys = vec![(key.to_vec(), PLAIN)];
        let mut has_evicted = false;
        self.table.scan(Bound::Included(&prefix), &mut |whole, record| {
            let Some(place) = whole.strip_prefix(&prefix[..]) else {
                return ControlFlow::Break(());
            };
            if place.len() == PLACE_BYTES {
                keys.push((whole[size_of::<AppId>()..].to_vec(), place[PLACE_BYTES - 1]));
                has_evicted |= record.cached().is_none();
            }
            ControlFlow::Continue(())
        });
        // It waits for all: the others may be evicted during the load, and a writer may reuse a tombstone.
        if has_evicted {
            self.abandon(keys.iter().map(|(key, _)| table_key(self.app, key)).collect());
        }
        keys.into_iter().filter_map(|(key, index)| self.held_under(&key, index)).collect()
    }

    fn held_under(&mut self, record_key: &[u8], index: u8) -> Option<Held> {
        let wall = self.wall;
        let record = self.record(record_key)?;
        let Freshness { version, touched, .. } = record.freshness;
        let expires = record.freshness.expiry();
        let (replaces, value) = match record.live(wall) {
            Some(stored) if index != PLAIN => match postcard::take_from_bytes(stored) {
                Ok((replaces, value)) => (replaces, Some(value)),
                Err(_) => {
                    self.effects.has_misread = true;
                    return None;
                }
            },
            value => (Context::default(), value),
        };
        let value = value.map(Bytes::copy_from_slice);
        Some(Held { dot: Dot { version, index }, touched, replaces, value, expires })
    }
}

/// The key whose sibling a scan has found under `record_key`; `record_key` itself for any other record.
#[must_use]
pub fn key_of_sibling(record_key: &[u8]) -> &[u8] {
    let end = record_key.len().checked_sub(HASH_BYTES + PLACE_BYTES);
    let parts = end.map(|end| record_key.split_at(end));
    parts.filter(|(key, rest)| rest.starts_with(&hash(key))).map_or(record_key, |(key, _)| key)
}

fn record_key(key: &[u8], dot: Dot) -> Vec<u8> {
    match dot.place() {
        (_, _, PLAIN) => key.to_vec(),
        (epoch, node, index) => {
            [key, &hash(key), &epoch.packed().to_be_bytes(), &node.0.to_be_bytes(), &[index]]
                .concat()
        }
    }
}

/// Keeps the records of a key apart from those of the longer keys that begin with it.
fn hash(key: &[u8]) -> [u8; HASH_BYTES] {
    let [a, b, c, d, ..] = xxh3_64(key).to_le_bytes();
    [a, b, c, d]
}
