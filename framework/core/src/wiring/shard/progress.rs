//! The progress of a shard's replicas and transfers.

use std::time::Duration;

use crate::actor::{Instant, Now, Outbox};
use crate::handoff::transfer::{Counters, Kind, Transfer};
use crate::id::{PartitionId, Seat};
use crate::rare::{Mark, switched_on};
use crate::reconfiguration::node_status::{Progress, Report};
use crate::shard::message::ShardOut;
use crate::wiring::shard::Shard;

/// How often the replicas' size is reported while it changes.
const BYTES_PAUSE: Duration = Duration::from_millis(500);

/// A report looks at every replica. With more partitions than this, it waits for a pause.
const PARTITIONS_AT_ONCE_MAX: u32 = 1_024;
const PROGRESS_PAUSE: Duration = Duration::from_millis(50);

/// The last report, and when the next may be due.
#[derive(Default)]
pub(super) struct LastProgress {
    progress: Progress,
    bytes_at: Option<Instant>,
    /// The last order with changes, when records were last reported as written.
    written: u64,
}

impl LastProgress {
    /// The number of replicas that still lacked data at the last report.
    pub fn pending(&self) -> usize {
        self.progress.pending as usize
    }

    /// When to check the size again.
    pub fn deadline(&self) -> Option<Instant> {
        self.bytes_at
    }
}

/// The numbers of a shard's replicas that are owners, or stand in for them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Owned {
    /// Owners that count towards quorums.
    pub caught_up: u32,
    /// Owners that do not count yet, because they lack earlier acknowledged writes.
    pub recovering: u32,
    /// Fallbacks with hints.
    pub hinted: u32,
}

impl Shard {
    /// Counts the replicas that are owners under the shard's ring.
    #[must_use]
    pub fn owned(&self) -> Owned {
        let mut owned = Owned::default();
        for replica in self.replicas.stores() {
            let serves = crate::planted!("serves-and-denies-it", replica.has_caught_up(), false);
            owned.caught_up += u32::from(serves);
            owned.recovering += u32::from(replica.is_recovering());
            owned.hinted += u32::from(replica.has_hints());
        }
        owned
    }

    /// The replicas' progress under the shard's ring.
    #[must_use]
    pub fn progress(&self) -> Progress {
        let mut progress = Progress { epoch: self.epoch(), ..Progress::default() };
        for replica in self.replicas.stores() {
            progress.pending += u32::from(replica.is_pending());
            progress.strays += u32::from(replica.is_orphaned());
            progress.bytes += replica.stats().bytes;
            progress.is_lagging |= replica.is_lagging();
        }
        progress.is_lagging |= self.repartitioning.holds_up(self.ring.as_deref(), &self.replicas);
        let cached_bytes = self.persistence.has_cache().then(|| self.persistence.cached_bytes());
        progress.memory = self.memory.capacity(cached_bytes);
        progress.has_too_many_tombstones = self.memory.has_too_many_tombstones();
        // Hints count always. A former owner's records count while they may include a failed plain write.
        let is_uncompared = !self.persistence.trust().doubts.uncompared.is_empty()
            && self.ring().is_some_and(|ring| ring.member(self.seat).is_some());
        let strays = if is_uncompared { progress.strays } else { 0 };
        let elsewhere = self.owned().hinted.max(strays) as usize;
        // These count, so that a check after `wait --replicated` finds all suspects in the ring.
        let unlisted = self.replicas().filter(|(_, it)| it.has_unlisted_suspects()).count();
        let under_replicated =
            self.outgoing.under_replicated() + self.overdue_pulls().len() + elsewhere + unlisted;
        progress.under_replicated = u32::try_from(under_replicated).unwrap_or(u32::MAX);
        progress
    }

    /// The transfers in progress, by partition.
    #[must_use]
    pub fn transfers(&self) -> Vec<Transfer> {
        let mut transfers: Vec<_> = self
            .incoming
            .transfers()
            .chain(self.outgoing.transfers())
            .chain(self.overdue_pulls())
            .collect();
        transfers.sort_by_key(|transfer| (transfer.partition, transfer.kind));
        transfers
    }

    /// The partitions with overdue pulls or a gap, except those that outgoing handoff repairs anyway.
    fn overdue_pulls(&self) -> Vec<Transfer> {
        let with_gaps = self.replicas().filter(|(_, replica)| replica.has_gap());
        let closing = with_gaps.flat_map(|(partition, _)| self.exchange.sources(partition));
        let mut overdue: Vec<_> = self.exchange.overdue().chain(closing).collect();
        overdue.retain(|(it, _)| !self.outgoing.repairs(*it));
        overdue.sort_unstable();
        overdue.dedup();
        let describe = |pulls: &[(PartitionId, Seat)]| Transfer {
            partition: pulls[0].0,
            kind: Kind::Repair,
            peers: pulls.iter().map(|(_, owner)| *owner).collect(),
            bytes: 0,
            records: 0,
            waits: None,
        };
        overdue.chunk_by(|one, other| one.0 == other.0).map(describe).collect()
    }

    /// The cumulative transfer counters.
    #[must_use]
    pub fn transferred(&self) -> Counters {
        let mut sum = self.counters;
        sum.add(self.incoming.counters());
        sum.add(self.outgoing.counters());
        sum.add(self.exchange.counters());
        sum
    }

    /// Reports the replicas' progress when it changes. Their size is included, and is also reported
    /// periodically while the shard is active.
    pub(super) fn report(&mut self, now: Now, out: &mut Outbox<ShardOut>) {
        if self.ring.is_none() {
            self.last_progress.bytes_at = None;
            return;
        }
        let is_due = self.last_progress.bytes_at.is_some_and(|at| at <= now.tick);
        let is_costly = self.partitions().count() > PARTITIONS_AT_ONCE_MAX
            && self.last_progress.progress.epoch == self.epoch();
        if self.has_moved && is_costly && !is_due {
            let soon = now.tick + PROGRESS_PAUSE;
            self.last_progress.bytes_at =
                Some(self.last_progress.bytes_at.map_or(soon, |at| at.min(soon)));
        } else if is_due || self.has_moved {
            self.has_moved = false;
            self.last_progress.bytes_at = None;
            let mut progress = self.progress();
            progress.has_too_many_tombstones |= cfg!(feature = "simulation")
                && self.ring.as_ref().is_some_and(|ring| ring.has_generations())
                && self.coordinator.sees_a_peer_down()
                && switched_on(Mark::EvictedEarly);
            if progress != self.last_progress.progress {
                self.last_progress.progress = progress;
                out.push(ShardOut::Report(Report::Progress(progress)));
            }
            let written = self.persistence.last_change();
            if std::mem::replace(&mut self.last_progress.written, written) != written
                && self.ring.as_ref().is_some_and(|ring| ring.is_finalized())
            {
                out.push(ShardOut::Report(Report::Written));
            }
        }
    }

    /// Schedules a size check after an event that may have changed the replicas' size.
    pub(super) fn look_at_bytes_later(&mut self, now: Now) {
        if self.last_progress.bytes_at.is_none() {
            self.last_progress.bytes_at = Some(now.tick + BYTES_PAUSE);
        }
    }
}
