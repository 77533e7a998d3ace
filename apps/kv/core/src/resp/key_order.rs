//! The keys that one connection is reading or writing. Only reads of a key may run concurrently.
//!
//! The store does not order commands in flight. A read may query an extra replica, or wait for the
//! disk. A write may wait for a new ring. Small writes overtake a large write, which is then
//! stamped again.

use std::collections::hash_map::Entry;

use ahash::{AHashMap, RandomState};
use smallvec::SmallVec;

use super::tag::Tag;

/// So many requests in a row can each have a key in flight without an entry in a map.
const RECENT_KEYS: usize = 32;

/// What a command does to its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyAccess {
    Read,
    Write,
}

/// The keyed commands in flight. Keys with the same hash count as one key, which only costs a wait.
pub struct KeyOrder {
    /// A command's tag and the hash of one of its keys, at its request's number.
    recent: [Option<(Tag, u64)>; RECENT_KEYS],
    /// The hashes of each command's keys that found no room there, by its tag.
    commands: AHashMap<u64, SmallVec<[u64; 1]>>,
    /// For each key hash: the kind of access and the number of commands.
    keys: AHashMap<u64, (KeyAccess, u32)>,
    /// How many of those are written.
    written: usize,
}

impl KeyOrder {
    /// Starts with nothing in flight. `seed` keeps a client from choosing keys whose hashes collide.
    pub fn new(seed: u64) -> Self {
        let [commands, keys] = [0, 1].map(|map| RandomState::with_seeds(seed, map, !seed, 0));
        Self {
            recent: [None; RECENT_KEYS],
            commands: AHashMap::with_hasher(commands),
            keys: AHashMap::with_hasher(keys),
            written: 0,
        }
    }

    /// Whether a command must wait for others on its key.
    #[inline]
    pub fn must_wait(&self, key: &[u8], access: KeyAccess) -> bool {
        if access == KeyAccess::Read && !self.has_writes() {
            return false;
        }
        let under_way = self.keys.get(&self.hash(key));
        under_way.is_some_and(|(other, _)| [*other, access].contains(&KeyAccess::Write))
    }

    /// Whether any key is being written.
    #[inline]
    pub fn has_writes(&self) -> bool {
        self.written > 0
    }

    /// Records one key of a command that starts, and does not have to wait.
    #[inline]
    pub fn begin(&mut self, tag: Tag, key: &[u8], access: KeyAccess) {
        let hash = self.hash(key);
        match self.recent_of(tag) {
            free @ None => *free = Some((tag, hash)),
            Some(_) => self.commands.entry(tag.0).or_default().push(hash),
        }
        let (_, count) = self.keys.entry(hash).or_insert_with(|| {
            self.written += usize::from(access == KeyAccess::Write);
            (access, 0)
        });
        *count += 1;
    }

    /// Records that a command has completed.
    #[inline]
    pub fn end(&mut self, tag: Tag) {
        if let Some((_, hash)) = self.recent_of(tag).take_if(|(held, _)| *held == tag) {
            self.release(hash);
        }
        if !self.commands.is_empty() {
            self.end_others(tag);
        }
    }

    fn end_others(&mut self, tag: Tag) {
        for hash in self.commands.remove(&tag.0).unwrap_or_default() {
            self.release(hash);
        }
    }

    #[inline]
    fn release(&mut self, hash: u64) {
        if let Entry::Occupied(mut key) = self.keys.entry(hash) {
            key.get_mut().1 -= 1;
            if key.get().1 == 0 {
                self.written -= usize::from(key.remove().0 == KeyAccess::Write);
            }
        }
    }

    #[inline]
    fn recent_of(&mut self, tag: Tag) -> &mut Option<(Tag, u64)> {
        &mut self.recent[tag.sequence() as usize % RECENT_KEYS]
    }

    #[inline]
    fn hash(&self, key: &[u8]) -> u64 {
        self.keys.hasher().hash_one(key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resp::tag::ReadKind;

    #[test]
    fn commands_end_in_any_order_however_many_keys_they_have() {
        let mut order = KeyOrder::new(0);
        let tag = |number: u8| Tag::new(number.into(), 0, ReadKind::NoValue);
        for (number, key) in (0..100).flat_map(|it| [(it, [it, 0]), (it, [it, 1])]) {
            order.begin(tag(number), &key, KeyAccess::Write);
        }
        for number in (0..100).rev() {
            let waits =
                |order: &KeyOrder| [0, 1].map(|it| order.must_wait(&[number, it], KeyAccess::Read));
            assert_eq!(waits(&order), [true; 2]);
            order.end(tag(number));
            assert_eq!(waits(&order), [false; 2]);
        }
        assert!(!order.has_writes());
    }

    #[test]
    fn a_key_is_read_until_every_read_of_it_has_ended() {
        let mut order = KeyOrder::new(0);
        order.begin(Tag(1), b"k", KeyAccess::Read);
        order.begin(Tag(2), b"k", KeyAccess::Read);
        order.end(Tag(1));
        assert!(
            order.must_wait(b"k", KeyAccess::Write) && !order.must_wait(b"other", KeyAccess::Write)
        );
        order.end(Tag(2));
        assert!(!order.must_wait(b"k", KeyAccess::Write));
    }
}
