//! What the entries of a [shard](super::stored) must be, and how a repair makes them so.
//!
//! A repair saves the bodies and each group's copies, and derives the indexes. As in a restore, leases end and origins
//! are forgotten. A message whose state is lost is delivered again.

use peer_ring_core::actor::Wall;
use peer_ring_core::hlc::Stamp;
use serde::Deserialize;

use super::State;
use super::stored::{
    COPIES, Copies, DEAD, DELAYED, GroupCopy, KEYED, LEASED, MESSAGES, Meta, ORIGINS,
    ORIGINS_BY_AGE, READY, copy_key, id_in, key_with_id,
};
use crate::head::CollectionError;
use crate::open_collection::Collection;
use crate::open_collection::entries::{EntryKey, decode};
use crate::open_collection::rules::Damage;
use crate::open_collection::rules::{Fate, Rules, add_new, require};
use crate::open_collection::tree::Tree;

/// The rules of a shard with this head.
#[derive(Default, Deserialize)]
pub(crate) struct QueueRules(Meta);

/// What an entry is.
enum Role {
    Message,
    /// In this group.
    Copy(u8),
    /// Of the copy in this group.
    Index(u8),
    Origin,
    OriginByAge,
    Unknown,
}

impl QueueRules {
    fn role(&self, key: &[u8]) -> Role {
        let is_group = |number: &u8| self.0.groups.iter().any(|it| it.0 == *number);
        match key {
            _ if key.starts_with(ORIGINS) => Role::Origin,
            _ if key.starts_with(ORIGINS_BY_AGE) => Role::OriginByAge,
            [_, id @ ..] if key.starts_with(MESSAGES) && id.len() == 8 => Role::Message,
            [COPIES, group, id @ ..] if is_group(group) && id.len() == 8 => Role::Copy(*group),
            [READY | DELAYED | LEASED | DEAD | KEYED, group, ..] if is_group(group) => {
                Role::Index(*group)
            }
            _ => Role::Unknown,
        }
    }
}

impl Rules for QueueRules {
    fn related(&self, key: &[u8], value: &[u8]) -> Vec<EntryKey> {
        let id = id_in(key);
        match self.role(key) {
            Role::Message => self.0.groups.iter().map(|(group, _)| copy_key(*group, id)).collect(),
            Role::Copy(group) => {
                let indexed = decode::<GroupCopy>(value).into_iter();
                let indexed = indexed.flat_map(|copy| copy.keys_in_indexes(group, id));
                [key_with_id(MESSAGES, id)].into_iter().chain(indexed).collect()
            }
            Role::Index(group) => vec![copy_key(group, id)],
            Role::Origin => vec![key_with_id(ORIGINS_BY_AGE, id_in(value))],
            Role::OriginByAge => vec![value.into()],
            Role::Unknown => Vec::new(),
        }
    }

    fn related_bytes(&self, key: &[u8], value: &[u8]) -> usize {
        match self.role(key) {
            Role::Copy(_) => decode::<GroupCopy>(value).map_or(0, |copy| copy.bytes as usize),
            _ => 0,
        }
    }

    fn check(&self, key: &[u8], value: &[u8], related: &[Option<Vec<u8>>]) -> Result<(), Damage> {
        let (id, first) = (id_in(key), related.first().and_then(Option::as_deref));
        match self.role(key) {
            Role::Message => {
                require(id <= self.0.last, "a message is newer than the shard's last id")?;
                require(related.iter().any(Option::is_some), "a message is in no group")
            }
            Role::Copy(_) => {
                let copy: GroupCopy =
                    decode(value).or(Err(Damage::Rule("the state of a message is unreadable")))?;
                let has_body = first.is_some_and(|body| body.len() == copy.bytes as usize);
                require(has_body, "a group has a message whose body is missing")?;
                let is_stuck = copy.state == State::Behind && copy.key.is_empty();
                let is_indexed = related.iter().all(Option::is_some) && !is_stuck;
                require(is_indexed, "a message is missing in the index of its state")
            }
            Role::Index(group) => {
                let copy = first.and_then(|it| decode::<GroupCopy>(it).ok());
                let agrees =
                    copy.is_some_and(|it| it.keys_in_indexes(group, id).any(|it| it[..] == *key));
                require(agrees, "an index names a message that is gone, or in another state")
            }
            Role::Origin => require(first == Some(key), "its two indexes of origins disagree"),
            Role::OriginByAge => {
                require(first.map(id_in) == Some(id), "its two indexes of origins disagree")
            }
            Role::Unknown => Err(Damage::Rule("an entry is unreadable, or of an unknown group")),
        }
    }

    fn share(&self, key: &[u8], value: &[u8]) -> u64 {
        if key.starts_with(MESSAGES) { value.len() as u64 } else { 0 }
    }

    fn check_totals(&self, _: &mut Tree<'_>, sum: Option<u64>) -> Result<(), Damage> {
        let agrees = sum.is_none_or(|sum| sum == self.0.bytes);
        require(agrees, "its messages have more or fewer bytes than it counts")
    }

    fn salvage(
        &self,
        new: &mut Collection<'_>,
        key: &[u8],
        value: &[u8],
    ) -> Result<Fate, CollectionError> {
        match self.role(key) {
            Role::Message => add_new(new, key, value),
            Role::Copy(_) if new.get(key)?.is_some_and(|it| !it.is_empty()) => Ok(Fate::Skipped),
            Role::Copy(_) => new.put(key, value).map(|_| Fate::Kept),
            // An empty copy says that the group has not acknowledged the message.
            Role::Index(group) => add_new(new, &copy_key(group, id_in(key)), b""),
            Role::Origin | Role::OriginByAge => Ok(Fate::Skipped),
            Role::Unknown => Ok(Fate::Dropped),
        }
    }

    fn settle(
        &self,
        new: &mut Collection<'_>,
        key: &[u8],
        value: &[u8],
    ) -> Result<Fate, CollectionError> {
        let id = id_in(key);
        match self.role(key) {
            Role::Copy(group) => {
                let Some(body) = new.get(&key_with_id(MESSAGES, id))? else {
                    return new.remove(key).map(|_| Fate::Dropped);
                };
                let copy =
                    decode::<GroupCopy>(value).ok().filter(|it| it.bytes as usize == body.len());
                let fate = if copy.is_some() { Fate::Kept } else { Fate::Reset };
                let copy = copy.unwrap_or_else(|| plain_copy(&body));
                Copies { tree: new, group, now: id.wall() }.restore(id, copy).map(|()| fate)
            }
            Role::Message => {
                for copy in self.related(key, value) {
                    if new.contains(&copy)? {
                        return Ok(Fate::Kept);
                    }
                }
                for (group, _) in self.0.groups.iter().filter(|(_, name)| !name.is_empty()) {
                    Copies { tree: new, group: *group, now: id.wall() }
                        .restore(id, plain_copy(value))?;
                }
                Ok(Fate::Reset)
            }
            Role::Index(_) | Role::Origin | Role::OriginByAge | Role::Unknown => Ok(Fate::Skipped),
        }
    }

    fn finish(&self, new: &mut Collection<'_>, bytes: u64) -> Result<u64, CollectionError> {
        let (messages, mut last) = (new.ranks_of(MESSAGES)?, self.0.last);
        if !messages.is_empty() {
            last = last.max(id_in(&new.at(messages.end - 1)?.0));
        }
        new.set_meta(&Meta { last, bytes, ..self.0.clone() });
        Ok(messages.end - messages.start)
    }
}

/// The copy of a message without key, priority or delay, that was never delivered.
fn plain_copy(body: &[u8]) -> GroupCopy {
    GroupCopy {
        state: State::Ready,
        key: bytes::Bytes::new(),
        priority: 0,
        bytes: body.len() as u32,
        not_before: Wall(0),
        deliveries: 0,
        forgiven: 0,
        died: Stamp::ZERO,
    }
}
