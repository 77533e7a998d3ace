//! What a replica is under a ring: whose it is, whether it can be believed, and whether it leads.
//!
//! A node on whose seat the ring has another identity, or none, is **unnamed**: it keeps what it is
//! sent and counts for nothing, until a ring names it. An **owner** has **caught up** or is **recovering**.
//! It has caught up if it was named when the partition was laid out first, since there was nothing
//! before; if it had caught up, and has been an owner ever since; or if it was to become one, had
//! **joined**, and the ring has settled so. Any other must recover. A **target** is to become an
//! owner, and answers and counts from the start, where the coordinator says; it must join. Who is
//! none of these and holds something all the same is **orphaned**.
//!
//! A primary **leads** once it has what its predecessors acknowledged. It goes on leading under the
//! very next ring, since nobody can have led in between.
//!
//! A replica whose node is started again with its records goes on as the one that it was.
//!
//! All three, to have caught up, to have joined and to lead, hold for records on some numbers of owners
//! ([`ReplicaCounts`]); whoever was there when the partition was laid out first has all.

use std::sync::Arc;

use crate::id::{Epoch, NodeId, PartitionId, Seat};
use crate::peer::Refusal;
use crate::rare::{Mark, reached};
use crate::replica::{ReplicaCounts, Wants};
use crate::ring::Ring;
use crate::storage::PersistedPlace;

/// A replica's part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// None: what it holds is others'.
    Outsider,
    /// It is on the seat of an owner or a target, and not known as the one who is there.
    Unnamed,
    /// It is an owner, and perhaps is to be it in another place.
    Owner { is_target: bool },
    /// It is to be an owner.
    Target,
}

/// The place of one replica in the ring that its node knows.
pub(super) struct ReplicaPlace {
    partition: PartitionId,
    seat: Seat,
    node: NodeId,
    /// Whether its node was started again with its records.
    is_restored: bool,
    ring: Option<Arc<Ring>>,
    role: Role,
    caught_up: ReplicaCounts,
    joined: ReplicaCounts,
    leads: ReplicaCounts,
    /// For what it was asked to count, or to lead, and does not yet.
    to_count: ReplicaCounts,
    to_lead: ReplicaCounts,
}

impl ReplicaPlace {
    /// That of the replica of `partition` at the node `node` on `seat`, before there is a ring.
    pub fn new(partition: PartitionId, seat: Seat, node: NodeId) -> Self {
        Self {
            partition,
            seat,
            node,
            is_restored: false,
            ring: None,
            role: Role::Outsider,
            caught_up: ReplicaCounts::NONE,
            joined: ReplicaCounts::NONE,
            leads: ReplicaCounts::NONE,
            to_count: ReplicaCounts::NONE,
            to_lead: ReplicaCounts::NONE,
        }
    }

    /// Goes on as what it was before its node was started again with its records: as one that was
    /// paused, but that others may have led meanwhile.
    pub fn restore(&mut self, place: PersistedPlace) {
        let PersistedPlace { is_owner, caught_up, joined } = place;
        self.is_restored = true;
        self.role = match (is_owner, joined.is_none()) {
            (true, _) => Role::Owner { is_target: !joined.is_none() },
            (false, false) => Role::Target,
            (false, true) => Role::Outsider,
        };
        (self.caught_up, self.joined) = (caught_up, joined);
    }

    /// What it must not forget.
    pub fn persisted(&self) -> PersistedPlace {
        let is_early = crate::planted!("complete-before-it-is") && self.wants().recover;
        let caught_up = if is_early { ReplicaCounts::ALL } else { self.caught_up };
        PersistedPlace {
            is_owner: matches!(self.role, Role::Owner { .. }),
            // What it owns in another place some day is another matter.
            caught_up: caught_up.without(self.not_its()),
            joined: self.joined,
        }
    }

    /// Takes a newer ring. Whether the partition is laid out anew in it.
    pub fn set_ring(&mut self, ring: Arc<Ring>) -> bool {
        let layout_epoch = ring.layout_epoch(self.partition);
        let not_its = self.not_its();
        let before =
            self.ring.replace(ring).map(|ring| (ring.epoch(), ring.layout_epoch(self.partition)));
        if before.is_some_and(|(_, known)| known == layout_epoch) {
            return false;
        }
        let was = self.role;
        self.role = self.role_now();
        // Nobody knew an earlier ring than this, and it names this very start of the node.
        let is_first = layout_epoch == Epoch::NONE.next() && !self.is_restored;
        let stays_whole = before.is_none() && is_first;
        let kept = match was {
            Role::Owner { .. } => self.caught_up.without(not_its).and(self.joined),
            Role::Target => self.joined,
            Role::Outsider | Role::Unnamed if stays_whole => ReplicaCounts::ALL,
            Role::Outsider | Role::Unnamed => ReplicaCounts::NONE,
        };
        let kept = if crate::planted!("trusted-at-once") { ReplicaCounts::ALL } else { kept };
        let is_owner = matches!(self.role, Role::Owner { .. });
        self.caught_up = if is_owner && !kept.is_none() {
            kept.and(self.not_its())
        } else {
            ReplicaCounts::NONE
        };
        self.joined = ReplicaCounts::NONE;
        let led = match before {
            None if is_first => ReplicaCounts::ALL,
            Some((known, _)) if known.next() == layout_epoch => self.leads.without(not_its),
            Some(_) | None => ReplicaCounts::NONE,
        };
        let may_lead = self.has_caught_up() && self.may_lead();
        self.leads = if may_lead { led } else { ReplicaCounts::NONE };
        (self.to_count, self.to_lead) = (ReplicaCounts::NONE, ReplicaCounts::NONE);
        true
    }

    /// The numbers of owners among whom this replica is not: it has no records that lie on so few.
    fn not_its(&self) -> ReplicaCounts {
        let owners = self.ring.as_ref().map(|ring| ring.owners(self.partition, ring.replicas()));
        let place = owners.and_then(|owners| owners.iter().position(|it| *it == self.seat));
        place.map_or(ReplicaCounts::NONE, ReplicaCounts::short_of)
    }

    fn role_now(&self) -> Role {
        let Some(ring) = &self.ring else {
            return Role::Outsider;
        };
        let owners = ring.owners(self.partition, ring.replicas());
        let targets = ring.targets(self.partition, ring.target_replicas());
        let is_target = targets.is_some_and(|targets| targets.contains(&self.seat));
        let named = ring.member(self.seat).is_some_and(|member| member.id == self.node);
        let is_named = named || crate::planted!("trusted-at-once");
        match owners.contains(&self.seat) {
            false if !is_target => Role::Outsider,
            _ if !is_named => Role::Unnamed,
            true => Role::Owner { is_target },
            false => Role::Target,
        }
    }

    /// Whether what is sent under the layout since `epoch` may be done here.
    pub fn check(&self, epoch: Epoch) -> Result<(), Refusal> {
        let Some(ring) = &self.ring else {
            return Err(Refusal::NotReady);
        };
        match Refusal::between(epoch, ring.layout_epoch(self.partition)) {
            Some(Refusal::WrongEpoch) if crate::planted!("older-epoch-accepted") => return Ok(()),
            Some(refusal) => {
                if refusal == Refusal::WrongEpoch {
                    reached(Mark::SealedRefusal);
                }
                return Err(refusal);
            }
            None => {}
        }
        if self.role == Role::Outsider { Err(Refusal::NotOwner) } else { Ok(()) }
    }

    /// Whether `seat` may write as the primary, of however many owners it is.
    pub fn is_primary(&self, seat: Seat) -> bool {
        self.ring.as_ref().is_some_and(|ring| ring.is_a_primary(self.partition, seat))
    }

    /// Whether this node is the primary among all owners, and so the one that may lead. One that is
    /// only the first of fewer, because it is deposed and nobody else is among them, must not: what
    /// others lead meanwhile it does not know when it is no longer deposed.
    fn may_lead(&self) -> bool {
        let is_primary =
            |ring: &Arc<Ring>| ring.primary(self.partition, ring.replicas()) == self.seat;
        self.ring.as_ref().is_some_and(is_primary)
    }

    /// Since when the partition is laid out as it is.
    pub fn layout_epoch(&self) -> Epoch {
        self.ring.as_ref().map_or(Epoch::NONE, |ring| ring.layout_epoch(self.partition))
    }

    /// Whether what this replica holds, or keeps, counts. An outsider is not asked.
    pub fn counts(&self) -> bool {
        match self.role {
            Role::Outsider | Role::Target => true,
            Role::Owner { .. } => self.has_caught_up(),
            Role::Unnamed => false,
        }
    }

    /// Whether a write of the layout since `epoch` counts that it keeps and that depends on no record.
    /// A recovering owner's does under the layout that names it: what it has lost is of earlier ones. Not so
    /// where its disk has lost this partition alone: the node is named as it was before.
    pub fn counts_for(&self, epoch: Epoch) -> bool {
        let is_new = !self.is_restored || crate::planted!("lost-partition-counts");
        let is_of_this_layout = epoch == self.layout_epoch() && is_new;
        self.counts() || matches!(self.role, Role::Owner { .. }) && is_of_this_layout
    }

    /// Whether it holds what its partition's owners acknowledged.
    pub fn has_caught_up(&self) -> bool {
        !self.caught_up.is_none()
    }

    /// Whether it counts for records on any number of owners. An outsider is not asked.
    pub fn is_whole(&self) -> bool {
        !matches!(self.role, Role::Owner { .. }) || self.caught_up == ReplicaCounts::ALL
    }

    /// Whether it counts for records on `n` owners; `begins` is called with what it wants if it is
    /// to get that now.
    pub fn check_count(&mut self, n: u8, begins: impl FnOnce(Wants)) -> Result<(), Refusal> {
        if self.is_whole() || !self.has_caught_up() || self.caught_up.contains(n) {
            return Ok(());
        }
        reached(Mark::CountsForFewer);
        if !self.to_count.contains(n) {
            self.to_count = self.to_count.and(ReplicaCounts::only(n));
            begins(self.wants());
        }
        Err(Refusal::NotReady)
    }

    /// Whether it is neither an owner nor to be one.
    pub fn is_outsider(&self) -> bool {
        self.ring.is_some() && self.role == Role::Outsider
    }

    /// Whether it is an owner and is not to be it any more.
    pub fn goes(&self) -> bool {
        let is_moving = self
            .ring
            .as_ref()
            .is_some_and(|ring| ring.targets(self.partition, ring.target_replicas()).is_some());
        is_moving && self.role == Role::Owner { is_target: false }
    }

    /// Whether it is to have under this ring what it does not have yet.
    pub fn is_pending(&self) -> bool {
        let Wants { recover, join, .. } = self.wants();
        self.ring.is_none() || self.role == Role::Unnamed || recover || join
    }

    /// What it must get from others.
    pub fn wants(&self) -> Wants {
        let (is_owner, is_target) = match self.role {
            Role::Outsider | Role::Unnamed => (false, false),
            Role::Owner { is_target } => (true, is_target),
            Role::Target => (false, true),
        };
        Wants {
            recover: is_owner && !self.has_caught_up(),
            join: is_target && self.joined.is_none(),
            count: self.to_count,
            lead: self.to_lead,
            has_caught_up: self.has_caught_up(),
        }
    }

    /// Takes note that it has recovered, as far as records on so many owners go.
    pub fn set_caught_up(&mut self, counts: ReplicaCounts) {
        if matches!(self.role, Role::Owner { .. }) {
            self.caught_up = self.caught_up.and(counts);
            self.to_count = self.to_count.without(counts);
        }
    }

    /// Takes note that it has joined, as far as records on so many owners go.
    pub fn set_joined(&mut self, counts: ReplicaCounts) {
        self.joined = self.joined.and(counts);
    }

    /// Takes note that it has what its predecessors acknowledged, as far as records on so many owners
    /// go.
    pub fn set_leads(&mut self, counts: ReplicaCounts) {
        if self.to_lead.has_any(counts) {
            self.leads = self.leads.and(counts);
            self.to_lead = self.to_lead.without(counts);
        }
    }

    /// Whether it may run a command whose records `n` owners are to get. As the primary it must
    /// lead: one that could, and does not yet, begins to want it, and `begins` is called.
    pub fn check_lead(
        &mut self,
        n: u8,
        as_primary: bool,
        begins: impl FnOnce(Wants),
    ) -> Result<(), Refusal> {
        self.check(self.layout_epoch())?;
        if as_primary && !self.may_lead() {
            return Err(Refusal::NotPrimary);
        }
        if !self.counts() {
            return Err(Refusal::Recovering);
        }
        if !as_primary || self.leads.contains(n) || crate::planted!("leads-at-once") {
            return Ok(());
        }
        if !self.to_lead.contains(n) {
            self.to_lead = self.to_lead.and(ReplicaCounts::only(n));
            begins(self.wants());
        }
        Err(Refusal::NotReady)
    }
}
