//! The read cache: a shard's recent replies to reads, for a node that is allowed to be stale.
//!
//! A reply is reused for an equal command until it is too old, or until this node has finished a write
//! to its position. Writes through other nodes go unnoticed. A command at the first position of a
//! partition may be about all of it. Such a read is not cached, and such a write empties the cache.

use std::collections::VecDeque;
use std::time::Duration;

use ahash::AHashMap;
use bytes::Bytes;
use peer_ring_core::actor::Instant;
use peer_ring_core::coordinator::Ask;
use peer_ring_core::id::{AppId, CallerId};
use peer_ring_core::key::{Key, Partitions};

/// Writes are counted for this many groups of positions. A write outdates its whole group.
const GROUPS: usize = 1 << 14;

/// What an entry takes besides its command and its reply.
const ENTRY_BYTES: usize = 200;

/// The bounds of a node's read cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadCacheSettings {
    /// How long after a read began its reply is reused.
    pub age_max: Duration,
    /// The memory that the cache may take. The oldest replies make room.
    pub bytes_max: usize,
}

impl ReadCacheSettings {
    /// The bounds for one of so many shards.
    pub(crate) fn share(self, shards: u8) -> Self {
        Self { bytes_max: self.bytes_max / usize::from(shards), ..self }
    }
}

/// The cache of one shard.
pub struct ReadCache {
    settings: ReadCacheSettings,
    replies: AHashMap<Read, (Began, Bytes)>,
    /// The reads in the order in which they were stored, with their sizes.
    stored: VecDeque<(Read, Began, usize)>,
    bytes: usize,
    in_flight: AHashMap<CallerId, InFlight>,
    /// By group, how many writes have ended.
    writes: Box<[u64]>,
    /// How many writes to whole partitions have ended.
    sweeps: u64,
}

type Read = (AppId, Key, Bytes);

/// When a read began, and how many writes had ended by then.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Began {
    at: Instant,
    writes: u64,
}

enum InFlight {
    Read(Read, Began),
    Write(Key),
    Sweep,
}

impl ReadCache {
    pub fn new(settings: ReadCacheSettings) -> Self {
        let (replies, stored, in_flight) = (AHashMap::new(), VecDeque::new(), AHashMap::new());
        let writes = vec![0; GROUPS].into();
        Self { settings, replies, stored, bytes: 0, in_flight, writes, sweeps: 0 }
    }

    /// The cached reply to `ask`. If there is none, the command must run, and then [end](Self::end).
    pub fn begin(
        &mut self,
        now: Instant,
        (caller, ask): (CallerId, &Ask),
        partitions: Partitions,
    ) -> Option<Bytes> {
        let is_of_partition = partitions.start(partitions.of(ask.key)) == ask.key;
        let in_flight = match (ask.plan.writes(), is_of_partition) {
            (true, true) => InFlight::Sweep,
            (true, false) => InFlight::Write(ask.key),
            (false, true) => return None,
            (false, false) => {
                let (read, writes) =
                    ((ask.app, ask.key, ask.command.clone()), self.writes(ask.key));
                if let Some((began, reply)) = self.replies.get(&read)
                    && began.writes == writes
                    && now.since(began.at) < self.settings.age_max
                {
                    return Some(reply.clone());
                }
                InFlight::Read(read, Began { at: now, writes })
            }
        };
        self.in_flight.insert(caller, in_flight);
        None
    }

    /// Notes that a command is over. It has no `reply` if it failed or was abandoned.
    pub fn end(&mut self, now: Instant, caller: CallerId, reply: Option<&Bytes>) {
        match (self.in_flight.remove(&caller), reply) {
            (Some(InFlight::Read(read, began)), Some(reply)) => self.store(now, read, began, reply),
            (Some(InFlight::Write(key)), _) => self.writes[group(key)] += 1,
            (Some(InFlight::Sweep), _) => self.sweeps += 1,
            (Some(InFlight::Read(..)), None) | (None, _) => {}
        }
    }

    fn writes(&self, key: Key) -> u64 {
        self.writes[group(key)] + self.sweeps
    }

    fn store(&mut self, now: Instant, (app, key, command): Read, began: Began, reply: &Bytes) {
        let ReadCacheSettings { age_max, bytes_max } = self.settings;
        let bytes = command.len() + reply.len() + ENTRY_BYTES;
        if bytes > bytes_max {
            return;
        }
        while let Some((oldest, since, freed)) = self.stored.front()
            && (self.bytes + bytes > bytes_max || now.since(since.at) >= age_max)
        {
            if self.replies.get(oldest).is_some_and(|(began, _)| began == since) {
                self.replies.remove(oldest);
            }
            self.bytes -= freed;
            self.stored.pop_front();
        }
        // Both may be slices of much larger buffers.
        let read = (app, key, Bytes::copy_from_slice(&command));
        self.replies.insert(read.clone(), (began, Bytes::copy_from_slice(reply)));
        self.stored.push_back((read, began, bytes));
        self.bytes += bytes;
    }
}

#[expect(clippy::cast_possible_truncation, reason = "the low bits are the group")]
fn group(key: Key) -> usize {
    key.position() as usize % GROUPS
}

#[cfg(test)]
mod tests {
    use peer_ring_core::app::Plan;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    struct World {
        cache: ReadCache,
        now: Instant,
    }

    impl World {
        /// A cache with room for two entries.
        fn new() -> Self {
            let settings = ReadCacheSettings { age_max: SECOND, bytes_max: 5 * ENTRY_BYTES / 2 };
            Self { cache: ReadCache::new(settings), now: Instant::default() }
        }

        fn begin(&mut self, caller: u64, plan: Plan, position: u64) -> bool {
            let (key, namespace, defined_at, command) =
                (Key::at(position), None, Default::default(), Bytes::new());
            let ask =
                Ask { app: AppId(1), key, plan, namespace, defined_at, command, timeout: SECOND };
            self.cache.begin(self.now, (CallerId(caller), &ask), Partitions::default()).is_some()
        }

        fn end(&mut self, caller: u64) {
            self.cache.end(self.now, CallerId(caller), Some(&Bytes::new()));
        }

        /// Whether the read is answered from the cache.
        fn read(&mut self, position: u64) -> bool {
            let is_cached = self.begin(0, Plan::read(3, 2), position);
            self.end(0);
            is_cached
        }

        /// A write that fails, and so may have happened.
        fn write(&mut self, position: u64) {
            self.begin(0, Plan::write(3, 2), position);
            self.cache.end(self.now, CallerId(0), None);
        }
    }

    #[test]
    fn a_reply_ages_from_the_start_of_its_read() {
        let mut world = World::new();
        world.begin(1, Plan::read(3, 2), 7);
        world.now = world.now + SECOND / 2;
        world.end(1);
        assert!(world.read(7));
        world.now = world.now + SECOND / 2;
        assert_eq!([world.read(7), world.read(7)], [false, true]);
    }

    #[test]
    fn a_write_outdates_its_key_and_the_reads_that_it_overlaps() {
        let mut world = World::new();
        world.read(8);
        world.begin(1, Plan::read(3, 2), 7);
        world.write(7);
        world.end(1);
        assert_eq!([world.read(8), world.read(7)], [true, false]);
    }

    #[test]
    fn commands_on_a_partition_are_not_cached_and_outdate_everything() {
        let mut world = World::new();
        assert_eq!([0, 0, 7, 7].map(|it| world.read(it)), [false, false, false, true]);
        world.write(0);
        assert!(!world.read(7));
    }

    #[test]
    fn the_oldest_reply_makes_room() {
        let mut world = World::new();
        let cached = [1, 2, 3, 2, 3, 1].map(|it| world.read(it));
        assert_eq!(cached, [false, false, false, true, true, false]);
        assert_eq!((world.cache.replies.len(), world.cache.bytes), (2, 2 * ENTRY_BYTES));
    }
}
