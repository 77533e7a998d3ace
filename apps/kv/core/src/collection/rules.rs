//! What the entries of each kind must be, beyond a sound tree, and how a repair makes them so.
//!
//! Those of streams are in `stream_rules.rs`, and queues have theirs beside their code.

use crate::collection::stream_rules::StreamRules;
use crate::head::{CollectionError, Head, Kind};
use crate::open_collection::Collection;
use crate::open_collection::entries::{
    EntryKey, decode_score, member_key, score_key, split_member_key, split_score_key,
};
use crate::open_collection::rules::Damage;
use crate::open_collection::rules::{Fate, Rules, add_new, require};
use crate::queue::QueueRules;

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
