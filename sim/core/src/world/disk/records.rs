//! The records that a machine persists, in submission order.
//!
//! Data written to the operating system survives a process crash. Synced data also survives a power
//! loss. Of the later changes, only a prefix may survive.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::id::PartitionId;
use peer_ring_core::record::Record;
use peer_ring_core::storage::{Change, MetadataKey, Order, PersistedPlace};

use crate::world::random::Stream;
use crate::world::time::Time;

/// Records on one machine's disk.
#[derive(Clone, Debug, Default)]
pub struct DiskRecords {
    /// The synced contents.
    synced: DiskContents,
    /// Changes written to the operating system but not synced, oldest first.
    written: Vec<Change>,
    /// How many of them each order has.
    written_orders: Vec<usize>,
    /// Whether a crash leaves no part of an order.
    pub are_orders_whole: bool,
    /// Orders in flight, oldest first, each with its shard.
    under_way: VecDeque<(u8, Order)>,
    /// When the last sync begins, and when it ends.
    last_sync: Option<(Time, Time)>,
    /// When the last order is done.
    pub busy_until: Time,
}

/// The disk contents that a starting node finds.
#[derive(Clone, Debug, Default)]
pub struct DiskContents {
    /// Records by partition and table key.
    pub records: BTreeMap<(PartitionId, Bytes), Record>,
    /// Each replica's place in the ring.
    pub places: BTreeMap<PartitionId, PersistedPlace>,
    /// Whether the places are in records, as they are after a change of partitions.
    pub has_estates: bool,
    /// The partitions in which a record is corrupt.
    pub damaged: BTreeSet<PartitionId>,
}

impl DiskContents {
    fn take(&mut self, change: Change) {
        match change {
            Change::Record { partition, key, record } => {
                self.has_estates |= MetadataKey::matches(&key);
                self.records.insert((partition, key), record);
            }
            Change::Removed { partition, key } => {
                self.records.remove(&(partition, key));
            }
            Change::Cleared(partition) => self.records.retain(|(other, _), _| *other != partition),
            Change::Place(partition, place) => {
                self.places.insert(partition, place);
            }
            // All simulated nodes are configured alike, and copies are resolved when they are ordered.
            Change::Partitions(_) | Change::Copied { .. } | Change::SetAside { .. } => {}
        }
    }
}

impl DiskRecords {
    /// Starts persisting a shard's order, with the given write and sync durations. Returns the
    /// completion time. A sync completes all orders that are waiting when it starts.
    pub fn keep(
        &mut self,
        now: Time,
        shard: u8,
        mut order: Order,
        write: Duration,
        sync: Duration,
    ) -> Time {
        for at in 0..order.changes.len() {
            if let Change::Copied { partition, from, to: key } = order.changes[at].clone() {
                let under_way = self.under_way.iter().flat_map(|(_, order)| &order.changes);
                let earlier = self.written.iter().chain(under_way).chain(&order.changes[..at]);
                order.changes[at] = match self.after(earlier, partition, &from).cloned() {
                    Some(record) => Change::Record { partition, key, record },
                    None => Change::Removed { partition, key },
                };
            }
        }
        let mut done = now.max(self.busy_until) + write;
        if order.is_synced {
            let last = self.last_sync;
            let waits = last.filter(|(begins, _)| *begins >= now);
            let (begins, ends) = waits.unwrap_or_else(|| {
                let begins = last.map_or(now, |(_, ends)| ends.max(now));
                (begins, begins + sync)
            });
            self.last_sync = Some((begins, ends));
            done = done.max(ends);
        }
        self.busy_until = done;
        self.under_way.push_back((shard, order));
        done
    }

    /// Completes order `number` of `shard` and all earlier orders.
    pub fn kept(&mut self, shard: u8, number: u64) {
        let is_it = |(by, order): &(u8, Order)| *by == shard && order.number == number;
        let Some(at) = self.under_way.iter().position(is_it) else {
            return;
        };
        for (_, order) in self.under_way.drain(..=at) {
            self.written_orders.push(order.changes.len());
            self.written.extend(order.changes);
            if order.is_synced {
                self.written_orders.clear();
                self.written.drain(..).for_each(|change| self.synced.take(change));
            }
        }
    }

    /// Simulates a process crash or a power loss. Only synced data is sure to survive a power loss.
    pub fn crash(&mut self, has_lost_power: bool, stream: &mut Stream) {
        let mut orders = std::mem::take(&mut self.written_orders);
        orders.retain(|_| has_lost_power);
        orders.extend(self.under_way.iter().map(|(_, order)| order.changes.len()));
        let under_way = self.under_way.drain(..).flat_map(|(_, order)| order.changes);
        let unsure: Vec<_> = match has_lost_power {
            true => self.written.drain(..).chain(under_way).collect(),
            false => under_way.collect(),
        };
        let survive = stream.below(unsure.len() as u64 + 1);
        let mut survive = usize::try_from(survive).expect("a length in memory");
        if self.are_orders_whole {
            let ends =
                orders.iter().scan(0, |end, length| Some(*end + length).inspect(|it| *end = *it));
            survive = ends.take_while(|end| *end <= survive).last().unwrap_or(0);
        }
        self.written.extend(unsure.into_iter().take(survive));
        self.written.drain(..).for_each(|change| self.synced.take(change));
        (self.last_sync, self.busy_until) = Default::default();
    }

    /// Corrupts a record, if there is one. The persisted place of its replica is no longer trusted.
    pub fn damage(&mut self, stream: &mut Stream) {
        let count = self.synced.records.len() as u64;
        let at = usize::try_from(stream.below(count.max(1))).expect("a length in memory");
        if let Some((partition, key)) = self.synced.records.keys().nth(at).cloned() {
            self.synced.places.remove(&partition);
            self.synced.damaged.insert(partition);
            self.synced.records.remove(&(partition, key));
        }
    }

    /// The record under a table key once all orders have completed.
    pub fn latest(&self, partition: PartitionId, key: &[u8]) -> Option<&Record> {
        let under_way = self.under_way.iter().flat_map(|(_, order)| &order.changes);
        self.after(self.written.iter().chain(under_way), partition, key)
    }

    /// The record under a table key, counting only completed orders.
    pub fn persisted(&self, partition: PartitionId, key: &[u8]) -> Option<&Record> {
        self.after(self.written.iter(), partition, key)
    }

    fn after<'a>(
        &'a self,
        changes: impl DoubleEndedIterator<Item = &'a Change>,
        partition: PartitionId,
        key: &[u8],
    ) -> Option<&'a Record> {
        for change in changes.rev() {
            match change {
                Change::Record { partition: of, key: under, record }
                    if *of == partition && under == key =>
                {
                    return Some(record);
                }
                Change::Removed { partition: of, key: under }
                    if *of == partition && under == key =>
                {
                    return None;
                }
                Change::Cleared(of) if *of == partition => return None,
                Change::Record { .. }
                | Change::Removed { .. }
                | Change::Cleared(_)
                | Change::Partitions(_)
                | Change::Copied { .. }
                | Change::SetAside { .. }
                | Change::Place(..) => {}
            }
        }
        self.synced.records.get(&(partition, Bytes::copy_from_slice(key)))
    }

    /// Erases all.
    pub fn wipe(&mut self) {
        *self = Self { are_orders_whole: self.are_orders_whole, ..Self::default() };
    }

    /// The contents after a crash.
    pub fn content(&self) -> &DiskContents {
        &self.synced
    }

    /// The last place that was submitted for `partition`.
    pub fn place(&self, partition: PartitionId) -> PersistedPlace {
        let under_way = self.under_way.iter().flat_map(|(_, order)| &order.changes);
        let last = self.written.iter().chain(under_way).rev().find_map(|change| match change {
            Change::Place(it, place) if *it == partition => Some(place),
            _ => None,
        });
        last.or(self.synced.places.get(&partition)).copied().unwrap_or_default()
    }

    /// Forgets the replicas' places in the ring, because the starting node is not trusted to be the
    /// same node.
    pub fn forget_places(&mut self) {
        self.synced.places.clear();
        self.synced.has_estates = false;
    }

    /// Forgets the damage, which its node has repaired.
    pub fn mend(&mut self) {
        self.synced.damaged.clear();
    }
}

#[cfg(test)]
mod tests {
    use peer_ring_core::record::Freshness;

    use super::*;

    fn order(number: u64, is_synced: bool) -> Order {
        let record = Record { freshness: Freshness::NONE, value: None };
        let (partition, key) = (PartitionId(0), Bytes::from(number.to_string()));
        Order { number, changes: vec![Change::Record { partition, key, record }], is_synced }
    }

    /// How many of five orders survive a crash. The first is synced, the next two are written, and
    /// the last two are in flight.
    fn left(seed: u64, has_lost_power: bool) -> usize {
        let mut stream = Stream::new(seed, "disk", &[]);
        let mut kept = DiskRecords::default();
        let (write, sync) = (Duration::from_micros(50), Duration::from_millis(5));
        for number in 1..=5 {
            kept.keep(Time::ZERO, 0, order(number, number == 1), write, sync);
        }
        kept.kept(0, 3);
        kept.crash(has_lost_power, &mut stream);
        kept.content().records.len()
    }

    #[test]
    fn a_process_that_dies_leaves_what_was_written_and_a_machine_what_was_synced() {
        let killed: Vec<_> = (0..40).map(|seed| left(seed, false)).collect();
        assert!((3..=5).all(|count| killed.contains(&count)) && *killed.iter().min().unwrap() == 3);
        let unpowered: Vec<_> = (0..80).map(|seed| left(seed, true)).collect();
        assert!((1..=5).all(|count| unpowered.contains(&count)));
        assert_eq!(unpowered.iter().min(), Some(&1));
    }

    #[test]
    fn whatever_waits_is_synced_together() {
        let (write, sync) = (Duration::from_micros(50), Duration::from_millis(4));
        let mut kept = DiskRecords::default();
        let mut keep = |at, number| kept.keep(Time(at), 0, order(number, true), write, sync);
        let first = keep(0, 1);
        let (second, third) = (keep(1_000_000, 2), keep(2_000_000, 3));
        assert!(
            first < second && third.since(second) < Duration::from_millis(1),
            "{second:?} {third:?}"
        );
    }
}
