//! A machine's disk. It holds the node's identity, its votes, and its records if those are
//! persisted.
//!
//! The identity is persisted before the node does anything. A vote is persisted shortly after the
//! node requests it; a crash in between may or may not lose the vote.

mod records;

use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use peer_ring_core::id::{NodeId, PartitionId};
use peer_ring_core::identity::PersistedIdentity;
use peer_ring_core::peer::Entry;
use peer_ring_core::reconfiguration::paxos::State;
use peer_ring_core::record::Record;
use peer_ring_core::ring::Ring;
use peer_ring_core::storage::{Load, Loaded, Order, PersistedPlace};

use crate::world::random::{Chance, Stream};
use crate::world::time::Time;
pub use records::DiskContents;
use records::DiskRecords;

/// The duration of an unsynced write.
const WRITE: RangeInclusive<Duration> = Duration::ZERO..=Duration::from_micros(50);
/// How much longer a sync takes while the disk is slow.
const SLOW: RangeInclusive<Duration> = Duration::from_millis(5)..=Duration::from_millis(400);

/// The persistent state of one machine.
#[derive(Clone, Debug)]
pub struct Disk {
    takes: RangeInclusive<Duration>,
    stream: Stream,
    identity: Option<PersistedIdentity>,
    state: State,
    /// Writes in flight with their numbers, oldest first.
    under_way: VecDeque<(u64, State)>,
    /// When the last write in flight completes.
    busy_until: Time,
    /// When the last read in flight completes.
    reads_until: Time,
    records: DiskRecords,
    /// Whether syncs are slow.
    pub is_slow: bool,
    /// Whether every other read fails.
    pub is_failing: bool,
    /// Set if the machine loses power when its node next goes down; `true` if all acknowledged data
    /// survives anyway.
    power_loss: Option<bool>,
}

impl Disk {
    /// An empty disk whose sync latency is within `takes`.
    #[must_use]
    pub fn new(takes: RangeInclusive<Duration>, stream: Stream) -> Self {
        Self {
            takes,
            stream,
            identity: None,
            state: State::default(),
            under_way: VecDeque::new(),
            busy_until: Time::ZERO,
            reads_until: Time::ZERO,
            records: DiskRecords::default(),
            is_slow: false,
            is_failing: false,
            power_loss: None,
        }
    }

    /// Draws the duration of a sync.
    fn sync(&mut self) -> Duration {
        let span = self.stream.span(&self.takes);
        if self.is_slow { span + self.stream.span(&SLOW) } else { span }
    }

    /// Corrupts a record, so that its partition counts as empty.
    pub fn damage(&mut self) {
        self.records.damage(&mut self.stream);
    }

    /// From now on a crash leaves each order whole, or nothing of it.
    pub fn keep_orders_whole(&mut self) {
        self.records.are_orders_whole = true;
    }

    /// Forgets the damage, which its node has repaired.
    pub fn mend(&mut self) {
        self.records.mend();
    }

    /// Makes the next crash lose unsynced data. `is_sure` means that no such data was acknowledged.
    pub fn lose_power(&mut self, is_sure: bool) {
        self.power_loss = Some(is_sure);
    }

    /// Whether the disk holds everything that its node has ever acknowledged.
    #[must_use]
    pub fn has_records(&self) -> bool {
        let contents = self.records.content();
        contents.has_estates || !contents.places.is_empty()
    }

    /// The disk's contents.
    #[must_use]
    pub fn records(&self) -> &DiskContents {
        self.records.content()
    }

    /// Starts persisting a shard's changes. Returns the completion time.
    pub fn persist_records(&mut self, now: Time, shard: u8, order: Order) -> Time {
        let (write, sync) = (self.stream.span(&WRITE), self.sync());
        self.records.keep(now, shard, order, write, sync)
    }

    /// Completes the shard's order `number` and all earlier orders.
    pub fn persisted_records(&mut self, shard: u8, number: u64) {
        self.records.kept(shard, number);
    }

    /// The last record submitted under this table key.
    #[must_use]
    pub fn record(&self, partition: PartitionId, key: &[u8]) -> Option<&Record> {
        self.records.latest(partition, key)
    }

    /// The last place that was submitted for `partition`.
    pub(crate) fn place(&self, partition: PartitionId) -> PersistedPlace {
        self.records.place(partition)
    }

    /// The record persisted under this table key so far.
    #[must_use]
    pub fn persisted(&self, partition: PartitionId, key: &[u8]) -> Option<&Record> {
        self.records.persisted(partition, key)
    }

    /// Starts reading evicted values, which takes as long as a sync. Returns the completion time
    /// and the result.
    pub fn load(&mut self, now: Time, load: Load) -> (Time, Loaded) {
        let Load { number, partition, keys } = load;
        let mut records = Vec::new();
        for key in keys {
            let fails = self.is_failing && self.stream.happens(Chance::percent(50));
            let found = self.record(partition, &key).filter(|_| !fails).cloned();
            records.extend(found.map(|record| Entry { key, record }));
        }
        let done = now.max(self.records.busy_until) + self.sync();
        self.reads_until = self.reads_until.max(done);
        (done, Loaded { number, records })
    }

    /// Whether a read is in flight at `now`.
    pub(super) fn is_reading(&self, now: Time) -> bool {
        self.reads_until >= now
    }

    /// The persisted identity, if a node ever ran on this disk.
    #[must_use]
    pub fn identity(&self) -> Option<PersistedIdentity> {
        self.identity
    }

    /// The persisted identity of the node's votes.
    #[must_use]
    pub fn vote(&self) -> Option<NodeId> {
        self.identity.map(|identity| self.state.vote(identity.vote))
    }

    /// The latest persisted ring.
    #[must_use]
    pub fn ring(&self) -> Option<&Arc<Ring>> {
        self.state.ring.as_ref()
    }

    /// The persisted Paxos state.
    #[must_use]
    pub fn state(&self) -> &State {
        &self.state
    }

    /// Persists the identity of a starting node. Returns the state persisted earlier.
    pub fn start(&mut self, identity: PersistedIdentity) -> State {
        if self.identity.is_some_and(|known| known.id != identity.id) {
            self.records.forget_places();
        }
        self.identity = Some(identity);
        self.state.clone()
    }

    /// Starts persisting `state`. Returns the completion time.
    pub fn keep(&mut self, now: Time, number: u64, state: State) -> Time {
        let done = now.max(self.busy_until) + self.sync();
        self.under_way.push_back((number, state));
        self.busy_until = done;
        done
    }

    /// Whether a vote is on its way to the disk.
    #[must_use]
    pub fn has_votes_under_way(&self) -> bool {
        !self.under_way.is_empty()
    }

    /// Completes write `number` and all earlier writes.
    pub fn kept(&mut self, number: u64) {
        while self.under_way.front().is_some_and(|(other, _)| *other <= number) {
            self.state = self.under_way.pop_front().expect("there is a first").1;
        }
    }

    /// Crashes the node. A prefix of the writes in flight may survive.
    pub fn crash(&mut self) {
        let under_way = std::mem::take(&mut self.under_way);
        for (_, state) in under_way {
            if !self.stream.happens(Chance::percent(50)) {
                break;
            }
            self.state = state;
        }
        self.busy_until = Time::ZERO;
        let power_loss = self.power_loss.take();
        self.records.crash(power_loss.is_some(), &mut self.stream);
        if power_loss == Some(false) {
            self.records.forget_places();
        }
    }

    /// Erases the disk.
    pub fn wipe(&mut self) {
        (self.identity, self.state) = (None, State::default());
        self.under_way.clear();
        self.records.wipe();
    }
}

#[cfg(test)]
mod tests {
    use peer_ring_core::id::Seat;
    use peer_ring_core::reconfiguration::paxos::Ballot;

    use super::*;

    fn state(round: u64) -> State {
        State { promised: Ballot { round, seat: Seat(1) }, ..State::default() }
    }

    fn disk(seed: u64) -> Disk {
        let millis = Duration::from_millis;
        Disk::new(millis(1)..=millis(5), Stream::new(seed, "disk", &[]))
    }

    const WHO: PersistedIdentity = PersistedIdentity { id: NodeId(3), vote: NodeId(5) };

    #[test]
    fn what_is_kept_is_there_at_the_next_start() {
        let mut disk = disk(1);
        assert_eq!(disk.identity(), None);
        assert_eq!(disk.start(WHO), State::default());
        let first = disk.keep(Time::ZERO, 1, state(1));
        assert!(disk.keep(Time::ZERO, 2, state(2)) > first, "one after another");
        disk.kept(2);
        disk.crash();
        assert_eq!((disk.identity(), disk.start(WHO)), (Some(WHO), state(2)));
        disk.wipe();
        assert_eq!((disk.identity(), disk.start(WHO)), (None, State::default()));
    }

    #[test]
    fn a_crash_may_lose_what_was_being_kept_and_then_all_that_came_after_it() {
        let left = |seed| {
            let mut disk = disk(seed);
            disk.keep(Time::ZERO, 1, state(1));
            disk.keep(Time::ZERO, 2, state(2));
            disk.crash();
            disk.start(WHO).promised.round
        };
        let left: Vec<_> = (0..40).map(left).collect();
        assert!([0, 1, 2].iter().all(|round| left.contains(round)), "{left:?}");
    }
}
