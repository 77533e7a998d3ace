//! One table that others are to hold, and how far they are.

use std::time::Duration;

use bytes::Bytes;

use crate::actor::Instant;
use crate::handoff::transfer::{Asking, Kind, Transfer, Waits};
use crate::id::{Epoch, PartitionId, Seat};
use crate::ring::Ring;
use crate::view::{Health, PeerState};

/// A table that is others', or that other owners may not hold all of.
pub(super) struct Delivery {
    partition: PartitionId,
    /// Whether it stays, since this node is an owner, too.
    pub stays: bool,
    /// Since when the partition is laid out so.
    pub layout_epoch: Epoch,
    owners: Vec<Owner>,
    /// Whether an owner knows a newer layout than this node.
    pub is_outdated: bool,
    pub records: u64,
    pub bytes: u64,
    pub waits: Option<Waits>,
}

/// An owner, who is to confirm page after page that it holds what is there.
struct Owner {
    seat: Seat,
    look_back: LookBack,
    /// Whether it missed something after it had confirmed a part, and must confirm all again.
    is_behind_again: bool,
    /// The last key that it has confirmed.
    after: Option<Bytes>,
    has_confirmed_all: bool,
    asking: Asking,
}

/// Whether an owner is to look whether this node misses something, too.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum LookBack {
    No,
    /// A request has said so, and is not answered yet.
    Asked,
    /// No request has said so since this node last missed something.
    Wanted,
}

impl Delivery {
    /// The table of `partition`, of which nothing is confirmed.
    pub fn new(partition: PartitionId, ring: &Ring) -> Self {
        let owners = ring.owners(partition, ring.replicas()).iter().copied();
        Self::of(partition, ring, owners.map(Owner::new).collect(), false)
    }

    /// This node's own table of `partition`, of which no owner is known to miss anything.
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

    /// Takes note that the owner on `seat` may miss something. Whether that changes anything.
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

    /// Begins anew under `ring`, with those that have a replica under it.
    pub fn begin_anew(&mut self, ring: &Ring) {
        self.layout_epoch = ring.layout_epoch(self.partition);
        self.is_outdated = false;
        self.owners.retain(|owner| ring.has_replica(self.partition, owner.seat));
        for owner in &mut self.owners {
            *owner = Owner { look_back: owner.look_back, ..Owner::new(owner.seat) };
        }
    }

    /// The next owner to be asked, about the page after which key, and whether to look back. Of a table that stays only
    /// those are asked who are there: it may be asked about for as long as one is away.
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

    /// Whether anybody can confirm anything: of a table that stays those who are there.
    pub fn may_go_on(&self, health: &Health) -> bool {
        let is_there = |owner: &Owner| health.state(owner.seat) == PeerState::Alive;
        !self.stays || self.owners.iter().any(is_there)
    }

    /// Takes note that the owner on `seat` holds all up to `until`.
    pub fn confirm(&mut self, seat: Seat, until: Option<Bytes>) {
        self.waits = None;
        if let Some(owner) = self.owner(seat) {
            owner.asking.end();
            owner.asking.was_of_use();
            // It looks at the whole partition, once.
            if owner.look_back == LookBack::Asked {
                owner.look_back = LookBack::No;
            }
            owner.has_confirmed_all = until.is_none() && !owner.is_behind_again;
            owner.is_behind_again &= until.is_some();
            owner.after = until;
        }
    }

    /// Does not ask the owner on `seat` again for `at_least` so long, and longer when it has been
    /// of no use before. Until when.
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

    /// It, for an operator.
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
    /// One that has confirmed nothing.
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
