//! When a courier looks at each of its node's replicas.
//!
//! The first owner that is up takes the work that is about to be due. Each later owner takes what is overdue by one more
//! grace period, so it steps in without waiting for a new primary. A look is due when the replica's next work is, soon after a
//! change in the cluster, and otherwise twice a minute. It sends nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::actor::{Instant, Now, Wall};
use peer_ring_core::id::{Epoch, PartitionId, Seat};
use peer_ring_core::key::Partitions;
use peer_ring_core::service::Cluster;
use peer_ring_core::view::PeerState;

use crate::app::peek::{Peek, Peeked};

/// Work is taken on so long before it is due.
pub(super) const LEAD: Duration = Duration::from_secs(1);
const GRACE: Duration = Duration::from_secs(2);
/// The pause between two looks doubles from the first to the second. A replica may be behind after a change.
const PAUSE_MIN: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// The least time between two looks for work.
const SPACING: Duration = Duration::from_millis(100);

/// The schedule of one courier's looks.
#[derive(Default)]
pub(super) struct Peeks {
    pub partitions: Partitions,
    replicas: BTreeMap<PartitionId, Replica>,
    due: BTreeSet<(Instant, PartitionId)>,
    /// The ring and the live peers that the ranks are of.
    known: Option<(Epoch, Vec<Seat>)>,
}

struct Replica {
    /// The number of owners before this node that are up.
    rank: u32,
    /// Whether this node has been the proposer since the cluster last changed.
    has_proposed: bool,
    /// `None` while a look is under way.
    due_at: Option<Instant>,
    /// The earliest wish that has come meanwhile.
    wanted_at: Option<Instant>,
    pause: Duration,
    after: Option<Bytes>,
    /// What is parked: by the last whole pass, and so far in this one.
    parked: (u32, u32),
    /// Whether the last look has found a restore.
    is_restoring: bool,
}

impl Peeks {
    /// Looks at all replicas again, if the ring or a peer's state has changed.
    pub fn follow(&mut self, now: Now, Cluster { own, view, .. }: &Cluster, n: u8) {
        let Some(ring) = &view.ring else { return };
        let alive = view.health.peers().iter().filter(|it| it.state == PeerState::Alive);
        let known = Some((ring.epoch(), alive.map(|it| it.seat).collect()));
        if self.known == known {
            return;
        }
        let before = std::mem::take(&mut self.replicas);
        (self.known, self.partitions) = (known, ring.partitions());
        self.due.clear();
        for partition in ring.partitions().iter() {
            let primary = ring.primary(partition, n.min(ring.replicas()));
            let others =
                ring.owners(partition, n.min(ring.replicas())).iter().filter(|it| **it != primary);
            let up = [&primary].into_iter().chain(others);
            let mut up =
                up.filter(|it| *it == own || view.health.state(**it) == PeerState::Alive).zip(0..);
            let Some((_, rank)) = up.find(|it| it.0 == own) else { continue };
            let parked = (before.get(&partition).map_or(0, |it| it.parked.0), 0);
            let is_restoring = before.get(&partition).is_some_and(|it| it.is_restoring);
            let (due_at, wanted_at, pause, after) = (Some(now.tick), None, PAUSE_MIN, None);
            self.replicas.insert(
                partition,
                Replica {
                    rank,
                    has_proposed: false,
                    due_at,
                    wanted_at,
                    pause,
                    after,
                    parked,
                    is_restoring,
                },
            );
            self.due.insert((now.tick, partition));
        }
    }

    /// Looks at all replicas by `at`.
    pub fn want_all(&mut self, at: Instant) {
        Vec::from_iter(self.replicas.keys().copied()).into_iter().for_each(|it| self.want(it, at));
    }

    /// Looks at a replica by `at`.
    pub fn want(&mut self, partition: PartitionId, at: Instant) {
        match self.replicas.get_mut(&partition) {
            Some(Replica { due_at: Some(due_at), .. }) if at < *due_at => {
                self.due.remove(&(std::mem::replace(due_at, at), partition));
                self.due.insert((at, partition));
            }
            Some(Replica { due_at: None, wanted_at, .. }) => {
                *wanted_at = Some(wanted_at.map_or(at, |it| it.min(at)))
            }
            Some(_) | None => {}
        }
    }

    /// Notes that this node has decided a change there. No other has heard of its work.
    pub fn note_proposed(&mut self, partition: PartitionId) {
        self.replicas.entry(partition).and_modify(|it| it.has_proposed = true);
    }

    pub fn deadline(&self) -> Option<Instant> {
        self.due.first().map(|it| it.0)
    }

    /// The next look that is due.
    pub fn next(&mut self, now: Now) -> Option<(PartitionId, Peek)> {
        self.deadline().filter(|at| *at <= now.tick)?;
        let (_, partition) = self.due.pop_first()?;
        let replica = self.replicas.get_mut(&partition)?;
        replica.due_at = None;
        let until = match replica.delay() {
            None => now.wall.after(LEAD),
            Some(delay) => Wall(now.wall.0.saturating_sub(millis(delay))),
        };
        let at = self.partitions.start(partition).position();
        Some((partition, Peek { at, until, after: replica.after.clone() }))
    }

    /// Plans the look after this one, which has failed if it has `found` nothing.
    pub fn end(
        &mut self,
        now: Now,
        partition: PartitionId,
        found: Option<&Peeked>,
        is_restoring: bool,
    ) {
        let Some(replica) = self.replicas.get_mut(&partition) else { return };
        replica.is_restoring = is_restoring;
        let mut pause = LEAD;
        if let Some(Peeked { has_more, next, after, parked, .. }) = found {
            replica.parked.1 += parked;
            replica.after.clone_from(after);
            if after.is_none() {
                replica.parked = (replica.parked.1, 0);
            }
            let next = next.map(|it| Duration::from_millis(it.0.saturating_sub(now.wall.0)));
            let next = next.map(|it| {
                replica
                    .delay()
                    .map_or(it.saturating_sub(LEAD / 2), |delay| it.saturating_add(delay))
            });
            let next = if *has_more || after.is_some() { Some(SPACING) } else { next };
            pause = next.map_or(replica.pause, |it| it.clamp(SPACING, replica.pause));
            replica.pause = (replica.pause * 2).min(PAUSE_MAX);
        }
        let at = replica.wanted_at.take().map_or(now.tick + pause, |it| it.min(now.tick + pause));
        // A change in the cluster may have planned one meanwhile.
        if replica.due_at.is_none() {
            replica.due_at = Some(at);
            self.due.insert((at, partition));
        }
    }

    pub fn is_restoring(&self) -> bool {
        self.replicas.values().any(|it| it.is_restoring)
    }

    /// What is parked in the partitions whose first owner this node is.
    pub fn parked(&self) -> u64 {
        self.replicas.values().filter(|it| it.rank == 0).map(|it| u64::from(it.parked.0)).sum()
    }
}

impl Replica {
    /// By how much work must be overdue; `None` if it is this node's.
    fn delay(&self) -> Option<Duration> {
        (self.rank > 0 && !self.has_proposed).then(|| GRACE * self.rank)
    }
}

fn millis(span: Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}
