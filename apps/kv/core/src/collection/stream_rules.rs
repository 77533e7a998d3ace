//! What the entries of a [stream](crate::open_collection::stream) must be, and how a repair makes them so.
//!
//! A pending entry may lack its consumer, and a consumer its group: a backup of a large stream is no snapshot.

use serde::Deserialize;

use crate::head::CollectionError;
use crate::open_collection::Collection;
use crate::open_collection::entries::{EntryKey, decode, key_of};
use crate::open_collection::rules::Damage;
use crate::open_collection::rules::{Fate, Rules, add_new, require};
use crate::open_collection::stream::Group;
use crate::open_collection::stream::Pending;
use crate::open_collection::stream::{Id, Meta};
use crate::open_collection::tree::Tree;

/// The rules of a stream with this head.
#[derive(Default, Deserialize)]
pub(crate) struct StreamRules(Meta);

impl StreamRules {
    /// Adds an entry of a dump. A group that was created during the dump may have left only pending entries in it.
    pub fn load(stream: &mut Tree<'_>, key: &[u8], value: &[u8]) -> Result<(), CollectionError> {
        match key.starts_with(b"p") && lacks_group(stream, key)? {
            true => Ok(()),
            false => stream.put(key, value).map(drop),
        }
    }
}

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

    fn salvage(
        &self,
        new: &mut Collection<'_>,
        key: &[u8],
        value: &[u8],
    ) -> Result<Fate, CollectionError> {
        if is_readable(key, value) { add_new(new, key, value) } else { Ok(Fate::Dropped) }
    }

    fn settle(
        &self,
        new: &mut Collection<'_>,
        key: &[u8],
        _: &[u8],
    ) -> Result<Fate, CollectionError> {
        if lacks_group(new, key)? { new.remove(key).map(|_| Fate::Dropped) } else { Ok(Fate::Kept) }
    }

    fn finish(&self, new: &mut Collection<'_>, _: u64) -> Result<u64, CollectionError> {
        let (entries, mut meta) = (new.ranks_of(b"x")?, self.0);
        if !entries.is_empty() {
            meta.last = meta.last.max(Id::in_key(&new.at(entries.end - 1)?.0));
        }
        meta.added = meta.added.max(entries.end - entries.start);
        new.set_meta(&meta);
        Ok(entries.end - entries.start)
    }
}

fn lacks_group(stream: &mut Tree<'_>, key: &[u8]) -> Result<bool, CollectionError> {
    group_of(key).map_or(Ok(false), |group| stream.contains(&group).map(|is_there| !is_there))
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
