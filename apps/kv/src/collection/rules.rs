//! What the entries of each kind must be, beyond a sound tree. Streams and queues have their rules beside their code.

use super::check::Damage;
use super::entries::{EntryKey, decode_score, member_key, score_key, split_member_key};
use super::tree::Tree;
use super::{CollectionError, Head, Kind};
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

impl Rules for ListRules {
    fn check(&self, _: &[u8], _: &[u8], _: &[Option<Vec<u8>>]) -> Result<(), Damage> {
        Ok(())
    }
}

impl Rules for MemberRules {
    fn check(&self, key: &[u8], _: &[u8], _: &[Option<Vec<u8>>]) -> Result<(), Damage> {
        require(is_member(key), "a member does not lie under its hash")
    }
}

impl Rules for SortedSetRules {
    fn related(&self, key: &[u8], value: &[u8]) -> Vec<EntryKey> {
        let by_score = || score_key(decode_score(value), split_member_key(key).1);
        Vec::from_iter(key.starts_with(b"m").then(by_score))
    }

    fn check(&self, key: &[u8], value: &[u8], related: &[Option<Vec<u8>>]) -> Result<(), Damage> {
        let is_indexed = is_member(key) && value.len() == 8 && matches!(related, [Some(_)]);
        require(key.starts_with(b"s") || is_indexed, "a member is missing in the index of scores")
    }

    /// Each member has its own entry in the index. So if the counts are equal, the index has no other.
    fn check_totals(&self, tree: &mut Tree<'_>, _: Option<u64>) -> Result<(), Damage> {
        let members = tree.rank(b"s")?;
        require(members.checked_mul(2) == Some(tree.len()), "a score has no member")
    }
}

fn is_member(key: &[u8]) -> bool {
    member_key(split_member_key(key).1)[..] == *key
}
