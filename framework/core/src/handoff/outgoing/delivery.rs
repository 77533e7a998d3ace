//! The progress of delivering one table to its owners.

use std::time::Duration;

use bytes::Bytes;

use crate::actor::Instant;
use crate::handoff::transfer::{Asking, Kind, Transfer, Waits};
use crate::id::{Epoch, PartitionId, Seat};
use crate::ring::Ring;
use crate::view::{Health, PeerState};

/// A table that is orphaned, or that other owners may hold only in part.
pub(super) struct Delivery {
    partition: PartitionId,
    /// Whether the table stays, because this node is also an owner.
    pub stays: bool,
    /// The partition's layout epoch.
    pub layout_epoch: Epoch,
    owners: Vec<Owner>,
    /// Whether an owner knows a newer layout than this node.
    pub is_outdated: bool,
    pub records: u64,
    pub bytes: u64,
    pub waits: Option<Waits>,
}

/// An owner that must confirm, page by page, that it holds the table's records.
struct Owner {
    seat: Seat,
    look_back: LookBack,
    /// Whether the owner missed a write during its pass, and must confirm the whole table again.
    is_behind_again: bool,
    /// The last key that it has confirmed.
    after: Option<Bytes>,
    has_confirmed_all: bool,
    asking: Asking,
}

/// Whether an owner must also compare in reverse, to find records that this node lacks.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum LookBack {
    No,
    /// Requested, but not yet answered.
    Asked,
    /// Needed, and not requested since this node last missed a write.
    Wanted,
}

impl Delivery {
    /// The delivery of the orphaned table of `partition`, with nothing confirmed.
    pub fn new(partition: PartitionId, ring: &Ring) -> Self {
        let owners = ring.owners(partition, ring.replicas()).iter().copied();
        Self::of(partition, ring, owners.map(Owner::new).collect(), false)
    }

    /// The delivery of a table that this node owns. No owner is known to lack records yet.
    pub fn that_stays(partition: PartitionId, ring: &Ring) -> Self {
        Self::of(partition, ring, Vec::new(), true)
    }

    fn of(partition: PartitionId, ring: &Ring, owners: Vec<Owner>, stays: bool) -> Self {
        Self {
            partition,
            stays,
            layout_epoch: ring.layout_epoch(partition),
            owners,
            is_outdated: false,
            records: 0,
            bytes: 0,
            waits: None,
        }
    }

    /// Records that the owner on `seat` may lack records. Returns whether a new pass must be
    /// queued.
    pub fn miss(&mut self, seat: Seat, asks_back: bool) -> bool {
        let look_back = if asks_back { LookBack::Wanted } else { LookBack::No };
        let Some(owner) = self.owner(seat) else {
            self.owners.push(Owner { look_back, ..Owner::new(seat) });
            return true;
        };
        owner.look_back = owner.look_back.max(look_back);
        let has_begun = owner.after.is_some() || owner.asking.asked_at().is_some();
        owner.is_behind_again |= has_begun;
        if owner.has_confirmed_all {
            *owner = Owner { look_back, ..Owner::new(seat) };
            return true;
        }
        false
    }

    /// [`Delivery::miss`] for every owner.
    pub fn miss_all(&mut self) -> bool {
        let mut needs_turn = false;
        for at in 0..self.owners.len() {
            needs_turn |= self.miss(self.owners[at].seat, false);
        }
        needs_turn
    }

    /// Restarts under `ring`, with the owners that still have a replica.
    pub fn begin_anew(&mut self, ring: &Ring) {
        self.layout_epoch = ring.layout_epoch(self.partition);
        self.is_outdated = false;
        self.owners.retain(|owner| ring.has_replica(self.partition, owner.seat));
        for owner in &mut self.owners {
            *owner = Owner { look_back: owner.look_back, ..Owner::new(owner.seat) };
        }
    }

    /// The next owner to ask, the key after which the page starts, and whether to request a reverse
    /// comparison. For a table that stays, only live owners are asked, since its delivery may last
    /// as long as an owner is down.
    pub fn next(&mut self, now: Instant, health: &Health) -> Option<(Seat, Option<Bytes>, bool)> {
        let stays = self.stays;
        let may_be_asked = |owner: &&mut Owner| {
            let is_there = !stays || health.state(owner.seat) == PeerState::Alive;
            is_there && !owner.has_confirmed_all && owner.asking.may_begin(now)
        };
        let owner = self.owners.iter_mut().find(may_be_asked)?;
        owner.asking.begin(now);
        owner.look_back = owner.look_back.min(LookBack::Asked);
        Some((owner.seat, owner.after.clone(), owner.look_back == LookBack::Asked))
    }

    /// Whether the delivery can make progress. A table that stays needs a live owner.
    pub fn may_go_on(&self, health: &Health) -> bool {
        let is_there = |owner: &Owner| health.state(owner.seat) == PeerState::Alive;
        !self.stays || self.owners.iter().any(is_there)
    }

    /// Records that the owner on `seat` holds all records up to `until`.
    pub fn confirm(&mut self, seat: Seat, until: Option<Bytes>) {
        self.waits = None;
        if let Some(owner) = self.owner(seat) {
            owner.asking.end();
            owner.asking.was_of_use();
            // One reverse comparison covers the whole partition.
            if owner.look_back == LookBack::Asked {
                owner.look_back = LookBack::No;
            }
            owner.has_confirmed_all = until.is_none() && !owner.is_behind_again;
            owner.is_behind_again &= until.is_some();
            owner.after = until;
        }
    }

    /// Backs off from the owner on `seat` for `at_least`, or longer after repeated failures.
    /// Returns when the backoff ends.
    pub fn rest(&mut self, now: Instant, seat: Seat, at_least: Duration) -> Option<Instant> {
        self.owner(seat).map(|owner| owner.asking.rest(now, at_least))
    }

    /// Whether every owner holds everything.
    pub fn is_confirmed(&self) -> bool {
        if crate::planted!("one-confirms-for-all") {
            return self.owners.iter().any(|owner| owner.has_confirmed_all);
        }
        self.owners.iter().all(|owner| owner.has_confirmed_all)
    }

    /// Describes the transfer for operators.
    pub fn describe(&self) -> Transfer {
        let wanted = self.owners.iter().filter(|owner| !owner.has_confirmed_all);
        Transfer {
            partition: self.partition,
            kind: if self.stays { Kind::Repair } else { Kind::OutgoingHandoff },
            peers: wanted.map(|owner| owner.seat).collect(),
            bytes: self.bytes,
            records: self.records,
            waits: self.waits,
        }
    }

    fn owner(&mut self, seat: Seat) -> Option<&mut Owner> {
        self.owners.iter_mut().find(|owner| owner.seat == seat)
    }
}

impl Owner {
    /// An owner that has confirmed nothing.
    fn new(seat: Seat) -> Self {
        Self {
            seat,
            look_back: LookBack::No,
            is_behind_again: false,
            after: None,
            has_confirmed_all: false,
            asking: Asking::new(),
        }
    }
}
