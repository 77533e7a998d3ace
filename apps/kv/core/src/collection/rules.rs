//! What the entries of each kind must be, beyond a sound tree, and how a repair makes them so.
//!
//! Streams and queues have their rules beside their code.

use super::check::Damage;
use super::entries::{
    EntryKey, decode_score, member_key, score_key, split_member_key, split_score_key,
};
use super::tree::Tree;
use super::{Collection, CollectionError, Head, Kind};
use crate::queue::QueueRules;
use crate::redis::collections::StreamRules;

/// The invariants of one kind. They hold after every command, so a step of a check can test them on its own entries.
pub(crate) trait Rules {
    /// The keys of the entries that must agree with this one. They are loaded together.
    fn related(&self, _key: &[u8], _value: &[u8]) -> Vec<EntryKey> {
        Vec::new()
    }

    /// The size of those entries, if it may be far more than that of this one.
    fn related_bytes(&self, _key: &[u8], _value: &[u8]) -> usize {
        0
    }

    /// Checks an entry against the values of its [related](Rules::related) ones.
    fn check(&self, key: &[u8], value: &[u8], related: &[Option<Vec<u8>>]) -> Result<(), Damage>;

    /// What an entry adds to a sum that the head keeps.
    fn share(&self, _key: &[u8], _value: &[u8]) -> u64 {
        0
    }

    /// Checks the counts of the whole. `sum` is that of all [shares](Rules::share), unless it was written meanwhile.
    fn check_totals(&self, _tree: &mut Tree<'_>, _sum: Option<u64>) -> Result<(), Damage> {
        Ok(())
    }

    /// Adds what an entry of an old leaf holds to the new tree. Of two entries with one key, the first stays.
    fn salvage(
        &self,
        new: &mut Collection<'_>,
        key: &[u8],
        value: &[u8],
    ) -> Result<Fate, CollectionError>;

    /// Makes an entry of the new tree of a stream or a queue agree with the others, once all are salvaged.
    fn settle(
        &self,
        _new: &mut Collection<'_>,
        _key: &[u8],
        _value: &[u8],
    ) -> Result<Fate, CollectionError> {
        Ok(Fate::Kept)
    }

    /// Makes the head agree with the new tree, whose shares have this sum. Returns its size, as a client counts it.
    fn finish(&self, new: &mut Collection<'_>, _sum: u64) -> Result<u64, CollectionError> {
        Ok(new.len())
    }
}

/// What a repair has done with an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Kept,
    /// The new tree has it already, or derives it from others.
    Skipped,
    /// It is unreadable, or what it belongs to is lost.
    Dropped,
    /// It is a message whose state is lost.
    Reset,
}

struct ListRules;

/// Of a hash or a set.
struct MemberRules;

struct SortedSetRules;

/// The rules of the collection with this head.
pub(super) fn of(head: &Head) -> Result<Box<dyn Rules>, CollectionError> {
    Ok(match head.kind {
        Kind::List => Box::new(ListRules),
        Kind::Hash | Kind::Set => Box::new(MemberRules),
        Kind::SortedSet => Box::new(SortedSetRules),
        Kind::Stream => Box::new(head.meta::<StreamRules>()?),
        Kind::Queue => Box::new(head.meta::<QueueRules>()?),
    })
}

/// Fails with `otherwise` unless the rule holds.
pub(crate) fn require(holds: bool, otherwise: &'static str) -> Result<(), Damage> {
    if holds { Ok(()) } else { Err(Damage::Rule(otherwise)) }
}

/// Adds an entry, unless there is one with its key.
pub(crate) fn add_new(
    tree: &mut Tree<'_>,
    key: &[u8],
    value: &[u8],
) -> Result<Fate, CollectionError> {
    if tree.contains(key)? { Ok(Fate::Skipped) } else { tree.put(key, value).map(|_| Fate::Kept) }
}

impl Rules for ListRules {
    fn check(&self, _: &[u8], _: &[u8], _: &[Option<Vec<u8>>]) -> Result<(), Damage> {
        Ok(())
    }

    fn salvage(
        &self,
        new: &mut Collection<'_>,
        _: &[u8],
        value: &[u8],
    ) -> Result<Fate, CollectionError> {
        let end = new.len();
        new.insert_at(end, value).map(|()| Fate::Kept)
    }
}

impl Rules for MemberRules {
    fn check(&self, key: &[u8], _: &[u8], _: &[Option<Vec<u8>>]) -> Result<(), Damage> {
        require(is_member(key), "a member does not lie under its hash")
    }

    fn salvage(
        &self,
        new: &mut Collection<'_>,
        key: &[u8],
        value: &[u8],
    ) -> Result<Fate, CollectionError> {
        if is_member(key) { add_new(new, key, value) } else { Ok(Fate::Dropped) }
    }
}

impl Rules for SortedSetRules {
    fn related(&self, key: &[u8], value: &[u8]) -> Vec<EntryKey> {
        Vec::from_iter(scored(key, value).map(|(score, member)| match is_member(key) {
            true => score_key(score, member),
            false => member_key(member),
        }))
    }

    fn check(&self, key: &[u8], value: &[u8], related: &[Option<Vec<u8>>]) -> Result<(), Damage> {
        let (score, _) = scored(key, value).ok_or(Damage::Rule("an entry is unreadable"))?;
        let agrees = matches!(related, [Some(it)] if is_member(key) || decode_score(it) == score);
        require(agrees, "its members and its index of scores disagree")
    }

    /// Either index is enough to save a member.
    fn salvage(
        &self,
        new: &mut Collection<'_>,
        key: &[u8],
        value: &[u8],
    ) -> Result<Fate, CollectionError> {
        let Some((score, member)) = scored(key, value) else { return Ok(Fate::Dropped) };
        match new.score(member)? {
            Some(_) => Ok(Fate::Skipped),
            None => new.set_score(member, score).map(|()| Fate::Kept),
        }
    }

    fn finish(&self, new: &mut Collection<'_>, _: u64) -> Result<u64, CollectionError> {
        Ok(new.members())
    }
}

/// The score and the member in an entry of either index.
fn scored<'k>(key: &'k [u8], value: &[u8]) -> Option<(f64, &'k [u8])> {
    let scored = match key {
        [b's', rest @ ..] if rest.len() >= 8 => split_score_key(key),
        _ if is_member(key) && value.len() == 8 => (decode_score(value), split_member_key(key).1),
        _ => return None,
    };
    Some(scored).filter(|(score, _)| !score.is_nan())
}

fn is_member(key: &[u8]) -> bool {
    member_key(split_member_key(key).1)[..] == *key
}
