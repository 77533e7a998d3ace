//! A ring with other partitions: the shards of a node regroup their records.
//!
//! Each shard has sorted its records by their new partitions (`sorting.rs`), or does so now if it has just started. It sends
//! every other shard one **parcel**. It then holds back its inputs until it has the parcels of all, builds its new replicas, and goes on. No
//! value is copied, and no record is written to the disk again (`shelves.rs`).
//!
//! [Unplaced](crate::app::App::UNPLACED) records are dropped, also from the disk. A node regroups at each start, so
//! that heals a disk on which an earlier release has misplaced some.
//!
//! Every member has reported under the paused ring before the switch. A node that has not seen that
//! ring was out of the cluster, or has started from a backup. It sets its records aside: the merged
//! watermarks could not tell which of them were deleted since.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use crate::actor::{Actor, Now, Outbox};
use crate::handoff::exchange::Exchange;
use crate::handoff::incoming::IncomingHandoff;
use crate::handoff::outgoing::OutgoingHandoff;
use crate::handoff::poll::HintPoll;
use crate::id::{ActorId, Epoch, NodeId, PartitionId};
use crate::memory::quotas::Quotas;
use crate::persistence::layout::{MetadataIndex, StoredReplicaMetadata};
use crate::rare::{Mark, reached};
use crate::replica::{Grid, Packed, Part, PartedTable, ReplicaMetadata, TableStats, imaged_key};
use crate::ring::{Ring, Tenure};
use crate::storage::PersistedPlace;
use crate::wiring::shard::sweeps::Sweeps;
use crate::wiring::shard::{Shard, Step};
use crate::wiring::{ShardIn, ShardOut, shard_of};

/// Each part of a split partition gets all its receipts, since those name no key. All parts together get at most so many
/// of one origin. A command with an earlier ticket that is still in flight then ends in doubt.
const RECEIPT_COPIES_MAX: usize = 16_384;

/// What one shard gives another when their partitions change.
#[derive(Debug)]
pub struct RepartitionBatch {
    /// The shard that gives it.
    pub from: u8,
    /// The epoch of the ring that it is for.
    epoch: Epoch,
    /// The records of the receiver's partitions.
    records: BTreeMap<PartitionId, Share>,
    /// The state of all the giver's replicas, and what it has found on its disk.
    estates: Arc<[StoredReplicaMetadata]>,
    /// The giver's shelves that are damaged.
    damaged: Vec<PartitionId>,
}

/// The records of one new partition.
#[derive(Debug, Default)]
struct Share {
    /// Those that were sorted in advance, by their old partition.
    parts: Vec<(PartitionId, Part)>,
    /// The others, in sorted runs.
    loose: Vec<Packed>,
}

impl RepartitionBatch {
    /// Moves its contents into a new parcel.
    #[must_use]
    pub fn take(&mut self) -> Self {
        let (records, damaged) =
            (std::mem::take(&mut self.records), std::mem::take(&mut self.damaged));
        Self { records, damaged, estates: Arc::clone(&self.estates), ..*self }
    }
}

/// A shard's state between two sets of partitions.
#[derive(Default)]
pub(super) struct Regrouping {
    /// The parcels that have come. They may come before the ring.
    parcels: Vec<RepartitionBatch>,
    /// The inputs that wait, from the view with the new ring on.
    held: VecDeque<ShardIn>,
    /// The refusals that the coordinator hears once it has the new ring.
    pub refused: Vec<Step>,
}

impl Regrouping {
    #[inline]
    pub fn is_waiting(&self) -> bool {
        !self.held.is_empty()
    }

    fn ring(&self) -> Option<&Arc<Ring>> {
        match self.held.front()? {
            ShardIn::View(view) => view.ring.as_ref(),
            _ => None,
        }
    }
}

impl Shard {
    #[inline]
    pub(super) fn is_about_regrouping(&self, input: &ShardIn) -> bool {
        let is_regrouped = |ring: &Arc<Ring>| {
            let own = (self.partitions, self.shelves.partitioning().since);
            ring.epoch() > self.epoch() && (ring.partitions(), ring.partitioning().since) != own
        };
        match input {
            ShardIn::Parcel(_) => true,
            ShardIn::View(view) if view.ring.as_ref().is_some_and(is_regrouped) => true,
            _ => self.regrouping.is_waiting(),
        }
    }

    pub(super) fn regroup(&mut self, now: Now, input: ShardIn, out: &mut Outbox<ShardOut>) {
        let was_waiting = self.regrouping.is_waiting();
        match input {
            ShardIn::Parcel(parcel) => self.regrouping.parcels.push(*parcel),
            input => self.regrouping.held.push_back(input),
        }
        let Some(ring) = self.regrouping.ring().cloned() else {
            return;
        };
        if !was_waiting {
            self.give_away(now, &ring, out);
        }
        let is_due = |parcel: &RepartitionBatch| parcel.epoch == ring.epoch();
        if self.regrouping.parcels.iter().filter(|it| is_due(it)).count()
            == usize::from(self.shards)
        {
            let parcels = self.regrouping.parcels.extract_if(.., |it| is_due(it)).collect();
            self.take_over(now, &ring, parcels, out);
            let held = std::mem::take(&mut self.regrouping.held);
            held.into_iter().for_each(|input| self.handle(now, input, out));
        }
    }

    fn give_away(&mut self, now: Now, ring: &Ring, out: &mut Outbox<ShardOut>) {
        reached(Mark::Regrouped);
        self.end_loads(now, out);
        let (mut estates, damaged) = self.shelves.take_found();
        let mut records: Vec<BTreeMap<_, Share>> =
            (0..self.shards).map(|_| BTreeMap::new()).collect();
        let shard_of = |heir| usize::from(shard_of(heir, self.shards));
        for (partition, store) in self.partitions.iter().zip(&mut self.replicas) {
            let Some(store) = store else { continue };
            let generation = self.shelves.partitioning().generation;
            let (partitions, metadata) = (self.partitions, store.metadata());
            estates.push(StoredReplicaMetadata {
                generation,
                partitions,
                partition,
                node: self.node,
                metadata,
            });
            let (parts, loose) = store.divide(ring.partitions());
            for (heir, part) in parts {
                records[shard_of(heir)].entry(heir).or_default().parts.push((partition, part));
            }
            for record in loose {
                let key = imaged_key(record.key()).unwrap_or(record.key());
                if self.apps.is_unplaced(key) {
                    if self.valve.is_some() {
                        self.shelves.remove(&self.apps, partition, record.key());
                    }
                    continue;
                }
                let position = crate::planted!(
                    "split-by-the-table-key",
                    self.apps.position(key),
                    crate::key::Key::new(record.key())
                );
                let heir = ring.partition(position);
                records[shard_of(heir)].entry(heir).or_default().loose.push(record);
            }
            self.past.add(TableStats { hint_bytes: 0, ..store.stats() });
        }
        for StoredReplicaMetadata { partitions, metadata, .. } in &mut estates {
            let heirs = ring.partitions().count().div_ceil(partitions.count()) as usize;
            for register in metadata.registers.0.iter_mut().filter(|_| heirs > 1) {
                register.receipts.trim(RECEIPT_COPIES_MAX / heirs);
            }
        }
        let (from, epoch, estates) = (self.index, ring.epoch(), Arc::from(estates));
        for (to, records) in (0..).zip(records) {
            let (estates, damaged) = (Arc::clone(&estates), damaged.clone());
            let parcel = RepartitionBatch { from, epoch, records, estates, damaged };
            match to == from {
                true => self.regrouping.parcels.push(parcel),
                false => out.push(ShardOut::Parcel { to, parcel: parcel.into() }),
            }
        }
    }

    fn take_over(
        &mut self,
        now: Now,
        ring: &Ring,
        mut parcels: Vec<RepartitionBatch>,
        out: &mut Outbox<ShardOut>,
    ) {
        let before = self.partitions;
        self.begin_anew(ring);
        let estates: Vec<_> = parcels.iter().map(|parcel| Arc::clone(&parcel.estates)).collect();
        let damaged = parcels.iter().flat_map(|parcel| parcel.damaged.iter().copied()).collect();
        let estates = MetadataIndex::new(ring, estates.iter().flat_map(|it| it.iter()), damaged);
        let has_place = self.is_restored || self.ring.is_some();
        for partition in ring.partitions().iter() {
            if !self.hosts(partition) {
                self.replicas.push(None);
                continue;
            }
            let shares = parcels.iter_mut().filter_map(|it| it.records.remove(&partition));
            let (parts, loose): (Vec<_>, Vec<_>) = shares.map(|it| (it.parts, it.loose)).unzip();
            let (images, loose): (Vec<_>, _) =
                loose.into_iter().flatten().partition(|it| imaged_key(it.key()).is_some());
            let grid = Grid { positions: self.partitions.positions(partition), partitions: before };
            let parts = parts.into_iter().flatten().collect();
            let (table, latest) = PartedTable::join((grid, &self.apps), parts, loose);
            let mut store = self.new_store(partition, table);
            if self.is_restored {
                store.restore(PersistedPlace::default());
            }
            if estates.is_damaged(partition) {
                store.note_damage();
            }
            if ring.partitioning().generation > 0 {
                let own = estates.own(partition);
                let metadata = match own {
                    Some(estate) => estate.metadata.clone(),
                    None => ReplicaMetadata::of(now, &estates.before(partition)),
                };
                let is_trusted = has_place && estates.are_trusted(partition, self.node);
                let place = if is_trusted { metadata.place } else { PersistedPlace::default() };
                store.inherit(ReplicaMetadata { place, ..metadata }, &images, latest);
                if own.is_none()
                    && self.has_missed_the_pause(ring)
                    && let Some(loss) = store.disinherit()
                {
                    out.push(ShardOut::Lost(partition, loss));
                }
            }
            self.cache.iter_mut().for_each(|cache| cache.count(partition, &store));
            self.replicas.push(Some(store));
            self.touch(partition);
        }
    }

    fn has_missed_the_pause(&self, ring: &Ring) -> bool {
        match &self.ring {
            Some(known) => known.epoch().next() < ring.partitioning().since,
            None => ring.member(self.seat).is_none_or(|it| it.tenure == Tenure::Joining),
        }
    }

    /// Replaces all state that is kept by partition. No response to an earlier request finds its way.
    fn begin_anew(&mut self, ring: &Ring) {
        self.counters = self.transferred();
        let (seat, actor, transfers) = (self.seat, ActorId::Shard(self.index), &self.transfers);
        let run = NodeId(self.run.0.wrapping_add(ring.epoch().0));
        let counts = self.replica_counts.iter().copied();
        self.incoming = IncomingHandoff::new(seat, run, actor, transfers, counts);
        self.outgoing = OutgoingHandoff::new(run, actor, transfers);
        self.exchange = Exchange::new(seat, run, actor, transfers);
        self.poll = HintPoll::new(run, actor);
        self.is_foreground_busy = false;
        self.partitions = ring.partitions();
        let count = self.partitions.count() as usize;
        (self.replicas, self.armed) = (Vec::with_capacity(count), vec![None; count]);
        self.timers.clear();
        self.sweeps = Sweeps::new(count);
        self.own_misses.clear();
        self.former_owners.clear();
        self.ticks.regroup();
        self.memory.regroup(count);
        self.eviction.rewind();
        self.quotas = Quotas::new(&self.apps, self.shards);
        self.cache.iter_mut().for_each(|cache| cache.regroup(count));
        self.shelves.follow(ring);
    }
}
