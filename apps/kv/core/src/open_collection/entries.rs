//! How lists, hashes, sets and sorted sets lie in a tree.
//!
//! | kind | key | value |
//! |---|---|---|
//! | list | none | the element |
//! | hash, set | `m`, four bytes of the member's hash, the member | the field's value, or nothing |
//! | sorted set | the same | the score, eight bytes that sort as it does |
//! | sorted set | `s`, that score, the member | nothing |
//!
//! Members lie in the order of their hashes, so that a scan's cursor is a number.

use std::ops::Range;

use bytes::Bytes;
use peer_ring_core::app::encode_after;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::Collection;
use crate::head::CollectionError;
use crate::record::RecordKey;
pub(crate) use crate::record::key_of;

/// The key of an entry.
pub(crate) type EntryKey = RecordKey;

const SIGN: u64 = 1 << 63;

/// What a list keeps besides entries: the place of its first element. Pushes and pops leave the places of the
/// others as they are, so a dump can go on where it was.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct ListMeta {
    pub first: i64,
}

/// The key at which the members with this hash begin.
pub(crate) fn hash_key(hash: u32) -> EntryKey {
    key_of(&[b"m", &hash.to_be_bytes()])
}

pub(crate) fn member_key(member: &[u8]) -> EntryKey {
    key_of(&[b"m", &(xxh3_64(member) as u32).to_be_bytes(), member])
}

/// The hash and the member in a [`member_key`].
pub(crate) fn split_member_key(key: &[u8]) -> (u32, &[u8]) {
    let split = key.get(1..).and_then(<[u8]>::split_first_chunk);
    split.map_or((0, &[]), |(hash, member)| (u32::from_be_bytes(*hash), member))
}

pub(crate) fn score_key(score: f64, member: &[u8]) -> EntryKey {
    key_of(&[b"s", &encode_score(score), member])
}

/// The score and the member in a [`score_key`].
pub(crate) fn split_score_key(key: &[u8]) -> (f64, &[u8]) {
    let split = key.get(1..).and_then(<[u8]>::split_first_chunk::<8>);
    split.map_or((0.0, &[]), |(score, member)| (decode_score(score), member))
}

fn encode_score(score: f64) -> [u8; 8] {
    // Adding zero makes the two zeros one.
    let bits = (score + 0.0).to_bits();
    if bits & SIGN == 0 { bits | SIGN } else { !bits }.to_be_bytes()
}

pub(crate) fn decode_score(bytes: &[u8]) -> f64 {
    let bits = bytes.try_into().map_or(SIGN, u64::from_be_bytes);
    f64::from_bits(if bits & SIGN == 0 { !bits } else { bits ^ SIGN })
}

#[doc(hidden)]
pub fn encode(value: &impl Serialize) -> Vec<u8> {
    encode_after(Vec::new(), value)
}

#[doc(hidden)]
pub fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, CollectionError> {
    postcard::from_bytes(bytes).or(Err(CollectionError::Damaged))
}

impl Collection<'_> {
    /// Notes that a list has gained so many elements at its left end, or lost them.
    pub fn shift(&mut self, gained: i64) -> Result<(), CollectionError> {
        let ListMeta { first } = self.meta()?;
        self.set_meta(&ListMeta { first: first.wrapping_sub(gained) });
        Ok(())
    }

    /// The number of members of a sorted set.
    pub fn members(&self) -> u64 {
        self.len() / 2
    }

    /// The ranks in the tree of those members of a sorted set that have these ranks by score.
    pub fn by_score(&self, ranks: Range<u64>) -> Range<u64> {
        self.members().saturating_add(ranks.start)..self.members().saturating_add(ranks.end)
    }

    pub fn score(&mut self, member: &[u8]) -> Result<Option<f64>, CollectionError> {
        Ok(self.find(&member_key(member))?.value().map(decode_score))
    }

    /// Says that the command will move or remove these members of a sorted set. Each has two entries.
    pub fn prefetch_scored<'m>(
        &mut self,
        members: impl ExactSizeIterator<Item = &'m Bytes> + Clone,
    ) -> Result<(), CollectionError> {
        if !self.is_worth_prefetching(members.len()) {
            return Ok(());
        }
        self.prefetch(members.clone().map(|member| member_key(member)))?;
        let mut by_score = Vec::new();
        for member in members {
            by_score.extend(self.score(member)?.map(|score| score_key(score, member)));
        }
        self.prefetch(by_score.into_iter())
    }

    pub fn set_score(&mut self, member: &[u8], score: f64) -> Result<(), CollectionError> {
        self.change_score(member, |_| Ok(Some(score))).map(drop)
    }

    /// `change` gets the score of `member` if it has one, and returns the new score if there is to be one. Returns
    /// whether there is.
    pub fn change_score<E: From<CollectionError>>(
        &mut self,
        member: &[u8],
        change: impl FnOnce(Option<f64>) -> Result<Option<f64>, E>,
    ) -> Result<bool, E> {
        let key = member_key(member);
        let cursor = self.find(&key)?;
        let old = cursor.value().map(decode_score);
        let Some(score) = change(old)? else { return Ok(false) };
        cursor.put(&encode_score(score))?;
        if let Some(old) = old {
            self.remove(&score_key(old, member))?;
        }
        self.put(&score_key(score, member), b"")?;
        Ok(true)
    }

    /// Removes a member of a sorted set. Returns whether it was one.
    pub fn remove_scored(&mut self, member: &[u8]) -> Result<bool, CollectionError> {
        let key = member_key(member);
        let cursor = self.find(&key)?;
        let Some(score) = cursor.value().map(decode_score) else { return Ok(false) };
        cursor.remove()?;
        self.remove(&score_key(score, member)).map(|_| true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scores_sort_as_their_bytes_do() {
        let scores = [f64::NEG_INFINITY, -2.5, -1e-300, 0.0, 1e-300, 1.0, f64::INFINITY];
        assert!(scores.map(encode_score).is_sorted_by(|one, next| one < next));
        assert_eq!(scores.map(|it| decode_score(&encode_score(it))), scores);
        assert_eq!(encode_score(-0.0), encode_score(0.0));
    }

    #[test]
    fn keys_keep_their_stored_form() {
        assert_eq!(member_key(b"")[..], *b"m\x38\xd3\x94\xc2");
        assert_eq!(score_key(1.0, b"a")[..], *b"s\xbf\xf0\0\0\0\0\0\0a");
    }
}
