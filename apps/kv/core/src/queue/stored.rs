//! How a shard lies in its tree, and how a message moves between the indexes of its states.
//!
//! | key | value | what it is |
//! |---|---|---|
//! | `m`, id | the body | a message |
//! | `e`, group, id | [`GroupCopy`] | where it stands in a group |
//! | `r`, group, 255 less the priority, id | | it is ready |
//! | `d` or `l`, group, time, id | | it is delayed or leased until then |
//! | `x`, group, stamp, id | | it has been dead since then |
//! | `k`, group, the key's length in two bytes, the key, id | | it has that key, and is not dead |
//! | `o`, origin | id | a message had that origin |
//! | `p`, id | origin | the same, by age |
//!
//! A group is its number, one byte. Ids, times and stamps have eight bytes, big-endian. The rest is in postcard.

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::planted;
use serde::{Deserialize, Serialize};

use super::{Settings, State};
use crate::head::CollectionError;
use crate::open_collection::Collection;
use crate::open_collection::entries::{EntryKey, decode, encode, key_of};
use crate::open_collection::tree::Entry;

pub(crate) const MESSAGES: &[u8] = b"m";
pub(super) const ORIGINS: &[u8] = b"o";
pub(super) const ORIGINS_BY_AGE: &[u8] = b"p";
pub(super) const COPIES: u8 = b'e';
pub(super) const READY: u8 = b'r';
pub(super) const DELAYED: u8 = b'd';
pub(super) const LEASED: u8 = b'l';
pub(super) const DEAD: u8 = b'x';
pub(super) const KEYED: u8 = b'k';

type Result<T> = std::result::Result<T, CollectionError>;

/// What a shard keeps besides entries.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Meta {
    pub settings: Settings,
    /// Each group's number. One without a name is losing its messages.
    pub groups: Vec<(u8, String)>,
    /// The latest id.
    pub last: Stamp,
    pub bytes: u64,
    pub published: u64,
    pub dropped: u64,
}

/// A message in one group.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct GroupCopy {
    pub state: State,
    pub key: Bytes,
    pub priority: u8,
    /// The size of the body.
    pub bytes: u32,
    /// The end of the delay that it was published with.
    pub not_before: Wall,
    pub deliveries: u32,
    /// How many of them came before it was last put back from the dead.
    pub forgiven: u32,
    /// When it last died.
    pub died: Stamp,
}

/// A group's copies of the messages in a tree.
pub(super) struct Copies<'c, 's> {
    pub tree: &'c mut Collection<'s>,
    pub group: u8,
    pub now: Wall,
}

impl Copies<'_, '_> {
    pub fn get(&mut self, id: Stamp) -> Result<Option<GroupCopy>> {
        self.tree.get(&copy_key(self.group, id))?.map(|it| decode(&it)).transpose()
    }

    /// The first message in an index, and the number before its id there.
    pub fn first(&mut self, index: u8) -> Result<Option<(Stamp, u64)>> {
        let first = self.tree.first_of(&[index, self.group])?;
        Ok(first.map(|(key, _)| (id_in(&key), id_in(&key[..key.len().saturating_sub(8)]).0)))
    }

    pub fn count(&mut self, index: u8) -> Result<u64> {
        self.tree.ranks_of(&[index, self.group]).map(|ranks| ranks.end - ranks.start)
    }

    /// Adds a copy that is new, or dead. It goes behind those with its key.
    pub fn enter(&mut self, id: Stamp, mut copy: GroupCopy) -> Result<()> {
        let is_behind = !copy.key.is_empty() && self.first_with_key(&copy)?.is_some();
        if !copy.key.is_empty() {
            self.tree.put(&copy.key_in_line(self.group, id), b"")?;
        }
        copy.state = match planted!("key-is-not-held", is_behind, false) {
            true => State::Behind,
            false => self.due_at(copy.not_before),
        };
        self.write(id, &copy)
    }

    /// Adds a copy that was saved without its index entries. Its lease has ended.
    pub fn restore(&mut self, id: Stamp, copy: GroupCopy) -> Result<()> {
        if copy.state == State::Dead { self.write(id, &copy) } else { self.enter(id, copy) }
    }

    /// Moves a copy to another state.
    pub fn set(&mut self, id: Stamp, copy: &mut GroupCopy, state: State) -> Result<()> {
        self.unindex(id, copy)?;
        let old = std::mem::replace(&mut copy.state, state);
        self.write(id, copy)?;
        if state == State::Dead { self.leave_line(id, copy, old) } else { Ok(()) }
    }

    /// Removes a copy.
    pub fn remove(&mut self, id: Stamp, copy: &GroupCopy) -> Result<()> {
        self.unindex(id, copy)?;
        self.tree.remove(&copy_key(self.group, id))?;
        self.leave_line(id, copy, copy.state)
    }

    /// The state of a message that may be delivered from `time` on.
    pub fn due_at(&self, time: Wall) -> State {
        if planted!("delay-is-ignored", time > self.now, false) {
            State::Delayed(time)
        } else {
            State::Ready
        }
    }

    /// Lets the next message with the same key go, if this one has held it up.
    fn leave_line(&mut self, id: Stamp, copy: &GroupCopy, state: State) -> Result<()> {
        if copy.key.is_empty() || state == State::Dead {
            return Ok(());
        }
        self.tree.remove(&copy.key_in_line(self.group, id))?;
        if state != State::Behind
            && !(copy.state == State::Dead && planted!("dead-message-holds-its-key"))
            && let Some(next) = self.first_with_key(copy)?
        {
            let mut copy = self.get(next)?.ok_or(CollectionError::Damaged)?;
            let state = self.due_at(copy.not_before);
            self.set(next, &mut copy, state)?;
        }
        Ok(())
    }

    fn first_with_key(&mut self, copy: &GroupCopy) -> Result<Option<Stamp>> {
        let key = copy.key_in_line(self.group, Stamp::ZERO);
        Ok(self.tree.first_of(&key[..key.len() - 8])?.map(|(key, _)| id_in(&key)))
    }

    fn write(&mut self, id: Stamp, copy: &GroupCopy) -> Result<()> {
        if let Some(key) = copy.key_in_index(self.group, id) {
            self.tree.put(&key, b"")?;
        }
        self.tree.put(&copy_key(self.group, id), &encode(copy)).map(drop)
    }

    fn unindex(&mut self, id: Stamp, copy: &GroupCopy) -> Result<()> {
        copy.key_in_index(self.group, id).map_or(Ok(()), |key| self.tree.remove(&key).map(drop))
    }
}

impl GroupCopy {
    /// The keys of all entries that follow from it.
    pub fn keys_in_indexes(&self, group: u8, id: Stamp) -> impl Iterator<Item = EntryKey> + use<> {
        let is_in_line = !self.key.is_empty() && self.state != State::Dead;
        self.key_in_index(group, id)
            .into_iter()
            .chain(is_in_line.then(|| self.key_in_line(group, id)))
    }

    fn key_in_index(&self, group: u8, id: Stamp) -> Option<EntryKey> {
        Some(match self.state {
            State::Behind => return None,
            State::Delayed(until) => key(DELAYED, group, &until.0.to_be_bytes(), id),
            State::Ready => key(READY, group, &[!self.priority], id),
            State::Leased(until) => key(LEASED, group, &until.0.to_be_bytes(), id),
            State::Dead => key(DEAD, group, &self.died.0.to_be_bytes(), id),
        })
    }

    fn key_in_line(&self, group: u8, id: Stamp) -> EntryKey {
        key(KEYED, group, &key_of(&[&(self.key.len() as u16).to_be_bytes(), &self.key]), id)
    }
}

fn key(index: u8, group: u8, between: &[u8], id: Stamp) -> EntryKey {
    key_of(&[&[index, group], between, &id.0.to_be_bytes()])
}

pub(super) fn copy_key(group: u8, id: Stamp) -> EntryKey {
    key(COPIES, group, &[], id)
}

pub(super) fn key_with_id(section: &[u8], id: Stamp) -> EntryKey {
    key_of(&[section, &id.0.to_be_bytes()])
}

/// The id with which a key ends.
pub(super) fn id_in(key: &[u8]) -> Stamp {
    Stamp(key.last_chunk().map_or(0, |id| u64::from_be_bytes(*id)))
}

/// Turns a shard's messages into those of a dump: each with its copies, by the names of their groups.
pub(crate) fn add_states(tree: &mut Collection<'_>, messages: &mut [Entry]) -> Result<()> {
    let meta: Meta = tree.meta()?;
    for (key, value) in messages {
        let mut copies = Vec::new();
        for (group, name) in &meta.groups {
            copies.extend(
                Copies { tree, group: *group, now: Wall(0) }.get(id_in(key))?.map(|it| (name, it)),
            );
        }
        *value = encode(&(copies, Bytes::from(std::mem::take(value))));
    }
    Ok(())
}

/// Adds the messages of a dump. Leases end, and origins are forgotten.
pub(crate) fn load(
    tree: &mut Collection<'_>,
    dumped: &[u8],
    messages: &[(Bytes, Bytes)],
) -> Result<()> {
    let mut meta: Meta = tree.meta()?;
    if meta.groups.is_empty() && !dumped.is_empty() {
        meta = Meta { bytes: 0, ..decode(dumped)? };
        meta.groups.retain(|(_, name)| meta.settings.groups.contains(name));
    }
    for (key, value) in messages {
        let ((copies, body), id) =
            (decode::<(Vec<(String, GroupCopy)>, &[u8])>(value)?, id_in(key));
        let mut bytes = None;
        for (name, copy) in copies {
            let Some((group, _)) = meta.groups.iter().find(|it| it.1 == name) else { continue };
            bytes = Some(copy.bytes);
            Copies { tree, group: *group, now: id.wall() }.restore(id, copy)?;
        }
        if let Some(bytes) = bytes {
            tree.put(&key_with_id(MESSAGES, id), body)?;
            (meta.last, meta.bytes) = (meta.last.max(id), meta.bytes + u64::from(bytes));
        }
    }
    tree.set_meta(&meta);
    Ok(())
}
