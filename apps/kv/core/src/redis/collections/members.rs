//! What hashes, sets and sorted sets have in common: members, each with a value.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::head::{CollectionError, Kind};
use crate::history::Event;
use crate::open_collection::Collection;
use crate::open_collection::entries::{decode_score, hash_key, member_key, split_member_key};
use crate::open_collection::tree::Entry;
use crate::redis::call::{Call, Result};
use crate::redis::{CommandError, Shape, Value};

/// A collection of up to so many members is scanned at once, as in Redis.
const SCANNED_WHOLE_MAX: u64 = 128;
/// The most members that one step of a scan looks at, and that one command draws.
const SCANNED_MAX: u64 = 10_000;
const DRAWN_MAX: u64 = 1_000_000;

impl Call<'_> {
    /// All members with their values, in the order of their bytes.
    pub(super) fn all_members(self) -> Result<Vec<Entry>> {
        let mut all = self.members_of(&mut self.open(1)?, self.kind)?;
        all.sort_unstable();
        Ok(all)
    }

    /// The same of any collection, in no useful order.
    pub(super) fn members_of(
        self,
        collection: &mut Collection<'_>,
        kind: Kind,
    ) -> Result<Vec<Entry>> {
        let all = 0..size(collection, kind);
        Ok(collection.entries(all)?.into_iter().map(plain).collect())
    }

    /// Replies with what `show` makes of the value of each member that the command names.
    pub(super) fn each_member(self, show: fn(Option<Vec<u8>>) -> Value) -> Result {
        let (mut collection, mut bytes) = (self.open(1)?, 0);
        collection.prefetch(self.words[2..].iter().map(|it| member_key(it)))?;
        let value = |member: &bytes::Bytes| {
            let value = collection.get(&member_key(member))?;
            bytes += value.as_ref().map_or(0, Vec::len) as u64;
            collection.check_read(bytes).map(|()| show(value))
        };
        Ok(self.words[2..]
            .iter()
            .map(value)
            .collect::<std::result::Result<_, CollectionError>>()?)
    }

    pub(super) fn remove_members(self, event: Event) -> Result {
        let (mut collection, mut removed) = (self.open(1)?, 0_u64);
        match self.kind {
            Kind::SortedSet => collection.prefetch_scored(self.words[2..].iter())?,
            _ => collection.prefetch(self.words[2..].iter().map(|it| member_key(it)))?,
        }
        for member in &self.words[2..] {
            removed += u64::from(match self.kind {
                Kind::SortedSet => collection.remove_scored(member)?,
                _ => collection.remove(&member_key(member))?,
            });
        }
        if removed > 0 {
            collection.note(event);
        }
        self.finish(collection, removed)
    }

    /// `HSCAN`, `SSCAN` and `ZSCAN`. The cursor is the hash of the next member.
    pub(super) fn scan_members(self) -> Result {
        let cursor = str::from_utf8(&self.words[2]).ok().and_then(|text| text.parse::<u64>().ok());
        let (cursor, mut collection) =
            (cursor.ok_or(CommandError::Said("invalid cursor"))?, self.open(1)?);
        let (mut pattern, mut count) = (&b"*"[..], 10);
        for at in (3..self.count()).step_by(2).filter(|_| collection.exists()) {
            match self.words.get(at + 1) {
                Some(given) if self.is(at, "MATCH") => pattern = given,
                Some(_) if self.is(at, "COUNT") && self.integer(at + 1)? > 0 => {
                    count = self.integer(at + 1)?
                }
                _ => return Err(CommandError::Syntax),
            }
        }
        let size = size(&collection, self.kind);
        let count =
            if size <= SCANNED_WHOLE_MAX { size } else { count.cast_unsigned().min(SCANNED_MAX) };
        let start =
            u32::try_from(cursor).map_or(Ok(size), |hash| collection.rank(&hash_key(hash)))?;
        let (mut end, mut last, mut next) = (start, None, 0);
        collection.walk(start..size, false, |key, _| {
            let (hash, _) = split_member_key(key);
            if end - start >= count && last != Some(hash) {
                next = hash;
                return ControlFlow::Break(());
            }
            (end, last) = (end + 1, Some(hash));
            ControlFlow::Continue(())
        })?;
        let found = collection.entries(start..end)?.into_iter().map(plain);
        let shown = found.filter(|(member, _)| collection.matches(pattern, member)).flat_map(
            |(member, value)| {
                [member.into()].into_iter().chain(self.shown(value).map(Value::into_resp2))
            },
        );
        Ok(Value::Array(vec![Value::Bulk(next.to_string().into()), shown.collect()]))
    }

    /// `HRANDFIELD`, `SRANDMEMBER` and `ZRANDMEMBER`.
    pub(super) fn random_members(self) -> Result {
        let count = (self.count() > 2).then(|| self.integer(2)).transpose()?;
        let option = if self.kind == Kind::Hash { "WITHVALUES" } else { "WITHSCORES" };
        let has_values = self.kind != Kind::Set && self.is(3, option);
        if self.count() > 3 + usize::from(has_values) {
            return Err(CommandError::Syntax);
        }
        let mut drawn = self.draw(&mut self.open(1)?, count.unwrap_or(1))?.into_iter();
        Ok(match count {
            None => drawn.next().map(|(member, _)| member).into(),
            Some(_) if has_values => {
                let pair = |(member, value): Entry| [member.into(), self.shown(value).into()];
                Value::Shaped(Shape::Pairs, drawn.flat_map(pair).collect())
            }
            Some(_) => drawn.map(|(member, _)| member).collect(),
        })
    }

    /// Draws so many distinct members. With a negative count, they may repeat.
    pub(super) fn draw(self, collection: &mut Collection<'_>, count: i64) -> Result<Vec<Entry>> {
        let size = size(collection, self.kind);
        if size == 0 || u64::try_from(count).is_ok_and(|count| count >= size) {
            return self.members_of(collection, self.kind);
        }
        if count.unsigned_abs() > DRAWN_MAX {
            return Err(CommandError::Said("value is out of range"));
        }
        // A shuffle of the ranks, of which only the moved ones are kept.
        let (seed, mut moved, mut bytes) = (self.store.seed(), BTreeMap::new(), 0);
        let one = |at: u64| {
            let first = if count < 0 { 0 } else { at };
            let chosen = first + xxh3_64_with_seed(&at.to_le_bytes(), seed) % (size - first);
            let rank = match count {
                ..0 => chosen,
                0.. => {
                    moved.insert(chosen, moved.get(&at).copied().unwrap_or(at)).unwrap_or(chosen)
                }
            };
            let entry = collection.at(rank)?;
            bytes += (entry.0.len() + entry.1.len()) as u64;
            collection.check_read(bytes)?;
            Ok(plain(entry))
        };
        (0..count.unsigned_abs()).map(one).collect()
    }

    /// A member's value in a reply.
    fn shown(self, value: Vec<u8>) -> Option<Value> {
        match self.kind {
            Kind::SortedSet => Some(decode_score(&value).into()),
            Kind::Set => None,
            _ => Some(value.into()),
        }
    }
}

/// The number of members.
pub(super) fn size(collection: &Collection<'_>, kind: Kind) -> u64 {
    if kind == Kind::SortedSet { collection.members() } else { collection.len() }
}

/// An entry with its member in place of its key.
fn plain((mut key, value): Entry) -> Entry {
    key.drain(..key.len() - split_member_key(&key).1.len());
    (key, value)
}
