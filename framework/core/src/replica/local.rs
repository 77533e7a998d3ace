//! The replicas of one shard, and their timers.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::time::Duration;

use crate::actor::{Actor, Instant, Now, Outbox, earliest};
use crate::app::Apps;
use crate::id::{NodeId, PartitionId, Seat};
use crate::key::Partitions;
use crate::replica::{Out, ReplicaStore};
use crate::shard::shard_of;
use crate::table::{Table, TableStats};

/// A batch on a short cut is usually decided long before this. Only one that is not needs a timer of its replica.
const UNWATCHED_MAX: Duration = Duration::from_millis(100);

/// The replica stores of every n-th partition.
pub(crate) struct LocalReplicas {
    seat: Seat,
    node: NodeId,
    index: u8,
    shards: u8,
    partitions: Partitions,
    /// By partition; `None` for those of other shards.
    stores: Vec<Option<ReplicaStore>>,
    /// The deadline for which a timer is set, by partition.
    armed: Vec<Option<Instant>>,
    timers: BinaryHeap<Reverse<(Instant, PartitionId)>>,
    unwatched: Unwatched,
    /// The counts of the replicas that it had under other partitions.
    past: TableStats,
    checks_positions: bool,
}

/// The replicas that have got a batch on a short cut, and have not been looked at since.
#[derive(Default)]
struct Unwatched {
    /// By partition.
    is_listed: Vec<bool>,
    list: Vec<PartitionId>,
    due_at: Option<Instant>,
}

impl LocalReplicas {
    /// No replicas yet, for the shard `index` of so many `shards`.
    pub fn new(seat: Seat, node: NodeId, index: u8, shards: u8, partitions: Partitions) -> Self {
        let (stores, armed, timers, unwatched, past, checks_positions) = Default::default();
        let mut replicas = Self {
            seat,
            node,
            index,
            shards,
            partitions,
            stores,
            armed,
            timers,
            unwatched,
            past,
            checks_positions,
        };
        replicas.reset(partitions);
        replicas
    }

    /// Drops all replicas, to take those of other `partitions`.
    pub fn reset(&mut self, partitions: Partitions) {
        self.partitions = partitions;
        self.stores = partitions.iter().map(|_| None).collect();
        self.armed = vec![None; self.stores.len()];
        self.timers.clear();
        self.unwatched =
            Unwatched { is_listed: vec![false; self.stores.len()], ..Unwatched::default() };
    }

    /// The node's seat.
    pub fn seat(&self) -> Seat {
        self.seat
    }

    /// The identity of the node's data.
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// Which of the node's shards has these replicas.
    pub fn index(&self) -> u8 {
        self.index
    }

    /// How many shards the node has.
    pub fn shards(&self) -> u8 {
        self.shards
    }

    /// The partitions of all shards.
    #[inline]
    pub fn partitions(&self) -> Partitions {
        self.partitions
    }

    /// The partitions that belong to this shard, in order.
    pub fn hosted(&self) -> Vec<PartitionId> {
        self.partitions.iter().filter(|it| shard_of(*it, self.shards) == self.index).collect()
    }

    /// A replica to [insert](Self::insert).
    pub fn new_store(
        &self,
        partition: PartitionId,
        table: Box<dyn Table>,
        apps: Apps,
    ) -> ReplicaStore {
        let mut store = ReplicaStore::new(partition, self.seat, self.node, table, apps);
        store.checks_positions |= self.checks_positions;
        store
    }

    pub fn insert(&mut self, partition: PartitionId, store: ReplicaStore) {
        self.stores[usize::from(partition.0)] = Some(store);
    }

    #[inline]
    pub fn has(&self, partition: PartitionId) -> bool {
        self.get(partition).is_some()
    }

    #[inline]
    pub fn get(&self, partition: PartitionId) -> Option<&ReplicaStore> {
        self.stores.get(usize::from(partition.0))?.as_ref()
    }

    #[inline]
    pub fn get_mut(&mut self, partition: PartitionId) -> Option<&mut ReplicaStore> {
        self.stores.get_mut(usize::from(partition.0))?.as_mut()
    }

    pub fn iter(&self) -> impl Iterator<Item = (PartitionId, &ReplicaStore)> {
        let stores = self.partitions.iter().zip(&self.stores);
        stores.filter_map(|(partition, store)| Some((partition, store.as_ref()?)))
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = (PartitionId, &mut ReplicaStore)> {
        let stores = self.partitions.iter().zip(&mut self.stores);
        stores.filter_map(|(partition, store)| Some((partition, store.as_mut()?)))
    }

    pub fn stores(&self) -> impl Iterator<Item = &ReplicaStore> {
        self.stores.iter().flatten()
    }

    /// One slot for each partition of the node, for passes that resume at an index.
    #[inline]
    pub fn slots_mut(&mut self) -> &mut [Option<ReplicaStore>] {
        &mut self.stores
    }

    /// Has all replicas, later ones too, check the positions of the records that commands write.
    pub fn check_positions(&mut self) {
        self.checks_positions = true;
        self.stores.iter_mut().flatten().for_each(|store| store.checks_positions = true);
    }

    /// The combined statistics.
    pub fn stats(&self) -> TableStats {
        let mut sum = self.past;
        for store in self.stores() {
            sum.add(store.stats());
        }
        sum
    }

    /// Carries over the counts of replicas that have given their records away.
    pub fn carry_over_stats(&mut self) {
        for store in self.stores.iter().flatten() {
            self.past.add(TableStats { hint_bytes: 0, ..store.stats() });
        }
    }

    /// Sets the timer of a replica to its deadline.
    #[inline]
    pub fn review_timer(&mut self, partition: PartitionId) {
        let deadline = self.get(partition).and_then(ReplicaStore::deadline);
        let armed = &mut self.armed[usize::from(partition.0)];
        if deadline != *armed {
            *armed = deadline;
            self.timers.extend(deadline.map(|at| Reverse((at, partition))));
        }
    }

    /// Has a replica looked at soon, since it has computed or accepted a batch on a short cut.
    #[inline]
    pub fn watch_soon(&mut self, now: Now, partition: PartitionId) {
        let Unwatched { is_listed, list, due_at } = &mut self.unwatched;
        if !std::mem::replace(&mut is_listed[usize::from(partition.0)], true) {
            list.push(partition);
            due_at.get_or_insert_with(|| now.tick + UNWATCHED_MAX);
        }
    }

    /// When the first timer is due.
    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        earliest([self.timers.peek().map(|Reverse((at, _))| *at), self.unwatched.due_at])
    }

    /// Wakes the next replica whose timer is due, and returns its partition.
    pub fn wake_next(&mut self, now: Now, out: &mut Outbox<Out>) -> Option<PartitionId> {
        while self.unwatched.due_at.is_some_and(|at| at <= now.tick) {
            let Some(partition) = self.unwatched.list.pop() else {
                self.unwatched.due_at = None;
                break;
            };
            self.unwatched.is_listed[usize::from(partition.0)] = false;
            if self.get_mut(partition).is_some_and(|store| store.review_unsettled(now, out)) {
                return Some(partition);
            }
        }
        while let Some(&Reverse((at, partition))) = self.timers.peek()
            && at <= now.tick
        {
            self.timers.pop();
            if self.armed[usize::from(partition.0)].take_if(|armed| *armed == at).is_some()
                && let Some(store) = self.get_mut(partition)
            {
                store.wake(now, out);
                return Some(partition);
            }
        }
        None
    }
}
