//! What the entries of a [stream](super::stream) must be.
//!
//! A pending entry may lack its consumer, and a consumer its group: a backup of a large stream is no snapshot.

use serde::Deserialize;

use super::group::Group;
use super::pending::Pending;
use super::stream::{Id, Meta};
use crate::collection::Damage;
use crate::collection::entries::{EntryKey, decode, key_of};
use crate::collection::rules::{Rules, require};
use crate::collection::tree::Tree;

/// The rules of a stream with this head.
#[derive(Default, Deserialize)]
pub(crate) struct StreamRules(Meta);

impl Rules for StreamRules {
    fn related(&self, key: &[u8], _: &[u8]) -> Vec<EntryKey> {
        Vec::from_iter(group_of(key).filter(|_| key.starts_with(b"p")))
    }

    fn check(&self, key: &[u8], value: &[u8], related: &[Option<Vec<u8>>]) -> Result<(), Damage> {
        require(is_readable(key, value), "an entry is unreadable")?;
        require(related.iter().all(Option::is_some), "a pending entry has no group")?;
        let is_ahead = key.starts_with(b"x") && Id::in_key(key) > self.0.last;
        require(!is_ahead, "an entry is newer than the stream's last id")
    }

    fn check_totals(&self, tree: &mut Tree<'_>, _: Option<u64>) -> Result<(), Damage> {
        let length = tree.len().saturating_sub(tree.rank(b"x")?);
        require(length <= self.0.added, "it has more entries than were ever added")
    }
}

/// The key of the group that a consumer or a pending entry is of.
fn group_of(key: &[u8]) -> Option<EntryKey> {
    let [b'c' | b'p', rest @ ..] = key else { return None };
    let (length, rest) = rest.split_first_chunk()?;
    Some(key_of(&[b"g", rest.get(..u32::from_be_bytes(*length) as usize)?]))
}

fn is_readable(key: &[u8], value: &[u8]) -> bool {
    match key {
        [b'c', ..] => group_of(key).is_some() && decode::<u64>(value).is_ok(),
        [b'g', ..] => decode::<Group>(value).is_ok(),
        [b'p', ..] => group_of(key).is_some() && decode::<Pending>(value).is_ok(),
        [b'x', id @ ..] => id.len() == size_of::<Id>() && decode::<Vec<&[u8]>>(value).is_ok(),
        _ => false,
    }
}
