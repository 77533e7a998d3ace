//! A sample app, sample rings and a sample cluster, for tests.

pub mod cluster;

use std::ops::{Bound, ControlFlow};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::actor::Wall;
use crate::app::{Answers, App, Apps, Plan, Records, decode, encode, table_key};
use crate::coordinator::Ask;
use crate::hlc::Stamp;
use crate::id::{AppId, Epoch, NodeId, NodeName, Seat};
use crate::key::{Key, Partitions};
use crate::peer::Entry;
use crate::record::{Freshness, Record, Version};
use crate::ring::{Blueprint, Member, Ring, Strategy};

/// An app that stores named numbers.
#[derive(Clone)]
pub struct Notes;

/// The commands of [`Notes`]. Each may run under any plan.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Note {
    Get(String),
    Set(String, u64),
    Drop(String),
    /// Adds, and returns the sum. For the primary only.
    Add(String, u64),
    /// Returns the second note if the first exists.
    Follow(String, String),
    /// Answers with the sum of both.
    Both(String, String),
    /// Writes 1, then 2.
    Twice(String),
    /// Adds up all notes beside this one.
    Sum(String),
    /// Writes 1, and panics.
    Break(String),
}

impl App for Notes {
    const NAME: &'static str = "notes";
    const HAS_QUERIES: bool = true;
    type Command = Note;
    type Reply = Option<u64>;

    fn key(note: &Note) -> Key {
        match note {
            Note::Get(key)
            | Note::Set(key, _)
            | Note::Drop(key)
            | Note::Add(key, _)
            | Note::Follow(key, _)
            | Note::Both(key, _)
            | Note::Twice(key)
            | Note::Sum(key)
            | Note::Break(key) => Key::from(key),
        }
    }

    fn plan(&self, note: &Note) -> Plan {
        match note {
            Note::Get(_) | Note::Follow(..) | Note::Both(..) | Note::Sum(_) => Plan::read(3, 2),
            Note::Set(..) | Note::Drop(_) | Note::Twice(_) | Note::Break(_) => Plan::write(3, 2),
            Note::Add(..) => Plan::primary(3, 2),
        }
    }

    fn handle(&mut self, records: &mut Records<'_>, note: Note) -> Option<u64> {
        match note {
            Note::Get(key) => records.get_as(key),
            Note::Set(key, value) => {
                records.put_as(key, &value);
                Some(value)
            }
            Note::Drop(key) => records.delete(key).then_some(0),
            Note::Add(key, by) => {
                let sum = records.get_as::<u64>(&key).unwrap_or(0) + by;
                records.put_as(&key, &sum);
                Some(sum)
            }
            Note::Follow(first, second) => {
                records.get_as::<u64>(first)?;
                records.get_as(second)
            }
            Note::Both(first, second) => {
                let read = [first, second].map(|key| records.get_as::<u64>(key).unwrap_or(0));
                Some(read.into_iter().sum())
            }
            Note::Twice(key) => {
                records.put_as(&key, &1_u64);
                records.put_as(&key, &2_u64);
                records.get_as(&key)
            }
            Note::Sum(_) => {
                let mut sum = 0;
                records.scan(Bound::Unbounded, |_, record| {
                    sum += record.value.and_then(|value| decode::<u64>(value).ok()).unwrap_or(0);
                    ControlFlow::Continue(())
                });
                Some(sum)
            }
            Note::Break(key) => {
                records.put_as(&key, &1_u64);
                panic!("{key} is broken");
            }
        }
    }

    fn reconcile(&self, note: &Note, answers: Answers<Option<u64>>) -> Option<u64> {
        match note {
            Note::Break(key) => panic!("{key} is broken"),
            Note::Drop(_) => answers.others.last().copied().unwrap_or(answers.freshest),
            _ => answers.freshest,
        }
    }
}

/// [`Notes`] with sloppy writes, whose notes are a cache if their keys begin with `cached`.
#[derive(Clone)]
struct LooseNotes;

impl App for LooseNotes {
    const NAME: &'static str = Notes::NAME;
    type Command = Note;
    type Reply = Option<u64>;

    fn key(note: &Note) -> Key {
        Notes::key(note)
    }

    fn plan(&self, note: &Note) -> Plan {
        Notes.plan(note)
    }

    fn handle(&mut self, records: &mut Records<'_>, note: Note) -> Option<u64> {
        Notes.handle(records, note)
    }

    fn cache_prefixes(&self) -> Vec<Vec<u8>> {
        vec![b"cached".to_vec()]
    }

    fn has_sloppy_writes(&self) -> bool {
        true
    }

    fn is_sloppy(&self, note: &Note) -> bool {
        !matches!(note, Note::Set(key, _) if key == "strict")
    }
}

pub fn loose_apps() -> Apps {
    let mut apps = Apps::new();
    apps.add(LooseNotes).unwrap();
    apps
}

pub const APP: &str = Notes::NAME;

pub fn apps() -> Apps {
    let mut apps = Apps::new();
    apps.add(Notes).unwrap();
    apps
}

pub fn get(key: &str) -> Note {
    Note::Get(key.into())
}

pub fn set(key: &str, value: u64) -> Note {
    Note::Set(key.into(), value)
}

/// `note` under `plan`, with a timeout of one second.
pub fn ask(plan: Plan, note: &Note) -> Ask {
    Ask {
        app: AppId::of(APP),
        key: Notes::key(note),
        defined_at: Default::default(),
        plan,
        command: encode(note),
        timeout: Duration::from_secs(1),
        namespace: None,
    }
}

pub fn table_key_of(key: &str) -> Bytes {
    table_key(AppId::of(APP), key.as_bytes())
}

pub fn version(stamp: u64) -> Version {
    Version { epoch: Epoch(1), stamp: Stamp(stamp), node: NodeId(7) }
}

/// The freshness of an untouched record written at `stamp`, with no expiry.
pub fn freshness(stamp: u64) -> Freshness {
    Freshness { version: version(stamp), ..Freshness::NONE }
}

/// The entry for `value`, written under `key` at `stamp`.
pub fn entry(key: &str, value: u64, stamp: u64) -> Entry {
    let record = Record { freshness: freshness(stamp), value: Some(encode(&value)) };
    Entry { key: table_key_of(key), record }
}

pub fn name(name: &str) -> NodeName {
    NodeName::new(name).unwrap()
}

pub fn seat(of: &str) -> Seat {
    name(of).seat()
}

/// A ring of one partition with three owners, or as many as there are members.
pub fn ring(members: &[&str]) -> Arc<Ring> {
    ring_of(1, members)
}

/// A ring of `partitions` partitions with three owners each.
pub fn ring_of(partitions: u32, members: &[&str]) -> Arc<Ring> {
    ring_with(partitions, 3, members)
}

/// The moving ring that removes the member on `leaving`.
pub fn begin_without(ring: &Ring, leaving: Seat) -> Arc<Ring> {
    let stays = |member: &&Member| member.seat() != leaving;
    let members = ring.members().iter().filter(stays).cloned().collect();
    Arc::new(ring.begin(Wall::default(), members).unwrap())
}

/// The ring that is moving to `members`.
pub fn begin_with(ring: &Ring, members: &[&str]) -> Arc<Ring> {
    let members = members.iter().map(|member| Member::new(name(member))).collect();
    Arc::new(ring.begin(Wall::default(), members).unwrap())
}

/// A ring of `partitions` partitions with `replicas` owners each.
pub fn ring_with(partitions: u32, replicas: u8, members: &[&str]) -> Arc<Ring> {
    let members = members.iter().map(|member| Member::new(name(member)));
    ring_from(partitions, replicas, members.collect())
}

/// A member with this identity of its data.
pub fn member(of: &str, id: u64) -> Member {
    Member { id: NodeId(id), ..Member::new(name(of)) }
}

/// A first ring of `partitions` partitions with `replicas` owners each.
pub fn ring_from(partitions: u32, replicas: u8, members: Vec<Member>) -> Arc<Ring> {
    let blueprint = Blueprint {
        epoch: Epoch(1),
        strategy: Strategy::default(),
        partitions: Partitions::new(partitions).unwrap(),
        replicas,
        members,
    };
    Arc::new(Ring::build(blueprint, None).unwrap())
}
