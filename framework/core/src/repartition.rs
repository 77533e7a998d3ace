//! Repartitioning: under a ring with other partitions, the shards of a node regroup their records.
//!
//! Each shard has sorted its records by their new partitions ([`sorting`]), or does so now if it has just started. It sends
//! every other shard one [`batch`]. It then holds back its inputs until it has the batches of all, builds its new replicas,
//! and goes on. No value is copied, and no record is written to the disk again (`persistence/layout.rs`).
//!
//! [Unplaced](crate::app::App::UNPLACED) records are dropped, also from the disk. A node repartitions at each start, so
//! that heals a disk on which an earlier release has misplaced some.
//!
//! Every member has reported under the paused ring before the switch. A node that has not seen that
//! ring was out of the cluster, or has started from a backup. It sets its records aside: the merged
//! watermarks could not tell which of them were deleted since.

mod batch;
mod sorting;

use std::collections::VecDeque;
use std::sync::Arc;

pub(crate) use batch::Receiver;

use crate::actor::Outbox;
use crate::app::Apps;
use crate::coordinator;
use crate::persistence::Persistence;
use crate::rare::{Mark, reached};
use crate::replica::LocalReplicas;
use crate::ring::Ring;
use crate::shard::batch::RepartitionBatch;
use crate::shard::message::{ShardIn, ShardOut};
use sorting::Sorting;

/// A shard's state between two sets of partitions.
#[derive(Default)]
pub(crate) struct Repartitioning {
    sorting: Sorting,
    /// The batches that have come. They may come before the ring.
    batches: Vec<RepartitionBatch>,
    /// The inputs that wait, from the view with the new ring on.
    held: VecDeque<ShardIn>,
    /// The refusals that the coordinator hears once it has the new ring.
    deferred: Vec<coordinator::In>,
}

impl Repartitioning {
    /// Whether the shard has given its records away, and waits for those of the others.
    #[inline]
    pub fn is_waiting(&self) -> bool {
        !self.held.is_empty()
    }

    /// Takes a batch, or an input that must wait. Returns the ring with the new partitions, once that has come.
    pub fn hold(&mut self, input: ShardIn) -> Option<Arc<Ring>> {
        match input {
            ShardIn::Parcel(batch) => self.batches.push(*batch),
            input => self.held.push_back(input),
        }
        match self.held.front()? {
            ShardIn::View(view) => view.ring.clone(),
            _ => None,
        }
    }

    /// Takes all records out of the replicas, and sends each shard its batch under `ring`.
    pub fn give_away(
        &mut self,
        ring: &Ring,
        apps: &Apps,
        replicas: &mut LocalReplicas,
        persistence: &mut Persistence,
        out: &mut Outbox<ShardOut>,
    ) {
        reached(Mark::Regrouped);
        for (to, batch) in (0..).zip(batch::divide(ring, apps, replicas, persistence)) {
            match to == batch.from {
                true => self.batches.push(batch),
                false => out.push(ShardOut::Parcel { to, parcel: batch.into() }),
            }
        }
    }

    /// The batches for `ring`, once those of all `shards` have come.
    pub fn take_batches(&mut self, ring: &Ring, shards: u8) -> Option<Vec<RepartitionBatch>> {
        let count = self.batches.iter().filter(|it| it.is_for(ring)).count();
        (count == usize::from(shards))
            .then(|| self.batches.extract_if(.., |it| it.is_for(ring)).collect())
    }

    /// Ends the wait, and returns the inputs that were held back.
    pub fn take_held(&mut self) -> VecDeque<ShardIn> {
        std::mem::take(&mut self.held)
    }

    /// Holds back the coordinator's inputs until it has the new ring.
    pub fn defer(&mut self, inputs: Vec<coordinator::In>) {
        self.deferred = inputs;
    }

    /// The inputs that were [deferred](Self::defer).
    pub fn take_deferred(&mut self) -> Vec<coordinator::In> {
        std::mem::take(&mut self.deferred)
    }
}
