//! A replica's state under a ring: its role, whether it counts towards quorums, and whether it
//! leads.
//!
//! A node is **unnamed** if the ring has another identity, or none, on its seat. It stores writes
//! but does not count until a ring names it. An **owner** has **caught up** or is **recovering**.
//! It has caught up in three cases: it was named in the partition's first layout, before any data
//! existed; it had caught up and has been an owner ever since; or it **joined** as a target and the
//! ring has settled with it as an owner. Any other owner must recover, and so must all that a
//! recovery leaves with fewer owners than before. A **target** is a future owner and must join.
//! With records left from an earlier time as an owner, it serves no read until then. Otherwise it
//! responds from the start, and counts in the quorums that the coordinator includes it in. Any
//! other replica that still holds records is **orphaned**.
//!
//! A primary **leads** once it holds the writes that its predecessors acknowledged. It keeps
//! leading under the immediately following ring, since no other node can have led in between.
//!
//! A [lapsed](Ring::is_lapsed) member is unnamed too. Its replicas **retain** what they had acknowledged, so they recover from
//! one source.
//!
//! A replica whose node restarts with its records resumes its previous state.
//!
//! Having caught up, having joined and leading each apply to a set of replica counts
//! ([`ReplicaCounts`]). A replica named in the partition's first layout has all counts.

use std::sync::Arc;

use crate::id::{Epoch, NodeId, PartitionId, Seat};
use crate::key::Partitions;
use crate::quorum::REPLICAS_MAX;
use crate::rare::{Mark, reached};
use crate::refusal::Refusal;
use crate::replica::{Generation, Wants};
use crate::replica_counts::ReplicaCounts;
use crate::ring::{Reason, Ring};
use crate::storage::PersistedPlace;

/// No record has this replica count. A persisted place has it if the replica had caught up among several owners, without
/// generations. If they were too few, its counts end at their number, which stands for all higher ones.
const HEARD: u8 = 0;

/// A replica's role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// No role. Any records that it holds belong to other nodes.
    Outsider,
    /// On the seat of an owner or a target, but the ring does not name this node.
    Unnamed,
    /// An owner, which may also be a target at another position.
    Owner { is_target: bool },
    /// A future owner.
    Target,
}

/// The place of one replica in the ring that its node knows.
pub(super) struct ReplicaPlace {
    partition: PartitionId,
    seat: Seat,
    node: NodeId,
    /// Whether the node restarted with its records.
    is_restored: bool,
    /// The highest count of its persisted place, if that had [`HEARD`].
    heard_among: Option<u8>,
    /// Whether it is a target that may hold obsolete records from an earlier time as an owner.
    has_leftovers: bool,
    /// Whether the replica has entered a generation that begins with this layout.
    begins_generation: bool,
    ring: Option<Arc<Ring>>,
    role: Role,
    caught_up: ReplicaCounts,
    /// The counts for which it had caught up when it lapsed, until it has again.
    retained: ReplicaCounts,
    joined: ReplicaCounts,
    leads: ReplicaCounts,
    /// The replica counts for which it was asked to count, or to lead, and cannot yet.
    to_count: ReplicaCounts,
    to_lead: ReplicaCounts,
}

impl ReplicaPlace {
    /// The place of the replica of `partition` at `node` on `seat`, before the first ring.
    pub fn new(partition: PartitionId, seat: Seat, node: NodeId) -> Self {
        Self {
            partition,
            seat,
            node,
            is_restored: false,
            heard_among: None,
            has_leftovers: false,
            begins_generation: false,
            ring: None,
            role: Role::Outsider,
            caught_up: ReplicaCounts::NONE,
            retained: ReplicaCounts::NONE,
            joined: ReplicaCounts::NONE,
            leads: ReplicaCounts::NONE,
            to_count: ReplicaCounts::NONE,
            to_lead: ReplicaCounts::NONE,
        }
    }

    /// Restores the state from before a restart with records. The replica resumes as if after a
    /// pause, except that other nodes may have led meanwhile.
    pub fn restore(&mut self, place: PersistedPlace) {
        self.is_restored = true;
        self.inherit(place);
    }

    /// Takes over the state of other replicas, before the first ring.
    pub fn inherit(&mut self, PersistedPlace { is_owner, mut caught_up, joined }: PersistedPlace) {
        let highest = (1..=REPLICAS_MAX).rfind(|n| caught_up.contains(*n));
        self.heard_among = highest.filter(|_| caught_up.contains(HEARD));
        if let Some(owners) = self.heard_among {
            caught_up = caught_up.and(ReplicaCounts::such_that(|n| n > owners));
        }
        self.role = match (is_owner, joined.is_none()) {
            (true, _) => Role::Owner { is_target: !joined.is_none() },
            (false, false) => Role::Target,
            (false, true) => Role::Outsider,
        };
        let none = ReplicaCounts::NONE;
        (self.caught_up, self.retained) =
            if is_owner { (caught_up, none) } else { (none, caught_up) };
        self.joined = joined;
    }

    /// The state to persist.
    pub fn persisted(&self) -> PersistedPlace {
        if self.retains() {
            return PersistedPlace { caught_up: self.retained, ..PersistedPlace::default() };
        }
        let is_early = crate::planted!("complete-before-it-is", false, self.wants().recover);
        let caught_up = if is_early { ReplicaCounts::ALL } else { self.caught_up };
        // Counts that exclude this position must not carry over to a future position.
        let mut caught_up = caught_up.without(self.not_its());
        if let Some(ring) = self.ring().filter(|ring| !ring.has_generations())
            && let owners @ 2.. = self.owners_in(ring)
            && caught_up.contains(owners)
        {
            let last = if self.is_short_in(ring) { owners } else { REPLICAS_MAX };
            caught_up =
                ReplicaCounts::such_that(|n| n == HEARD || n <= last && caught_up.contains(n));
        }
        PersistedPlace {
            is_owner: matches!(self.role, Role::Owner { .. }),
            caught_up,
            joined: self.joined,
        }
    }

    /// Adopts a newer ring. Returns whether the partition's layout changed.
    pub fn set_ring(&mut self, ring: Arc<Ring>, may_hold_obsolete: bool) -> bool {
        let layout_epoch = ring.layout_epoch(self.partition);
        let not_its = self.not_its();
        let has_same_targets = matches!(ring.reason(), Reason::Paused | Reason::Resumed);
        let has_shrunk = self.is_shrunk_by(&ring);
        let before =
            self.ring.replace(ring).map(|ring| (ring.epoch(), ring.layout_epoch(self.partition)));
        if before.is_some_and(|(_, known)| known == layout_epoch) {
            return false;
        }
        let was = self.role;
        self.begins_generation = false;
        // No tombstone is collected while the partition moves.
        let has_moved_throughout = was == Role::Target
            && self.counts()
            && before.is_some_and(|(known, _)| known.next() == layout_epoch);
        self.has_leftovers = may_hold_obsolete && !has_moved_throughout;
        self.role = self.role_now();
        // There was no earlier layout, and this one names the current run of the node.
        let is_first = layout_epoch == Epoch::NONE.next() && !self.is_restored;
        let stays_whole = before.is_none() && is_first;
        let kept = match was {
            Role::Owner { .. } | Role::Target if has_shrunk => ReplicaCounts::NONE,
            Role::Owner { .. } => self.caught_up.without(not_its).and(self.joined),
            Role::Target => self.joined,
            Role::Outsider | Role::Unnamed if stays_whole => ReplicaCounts::ALL,
            Role::Outsider | Role::Unnamed => ReplicaCounts::NONE,
        };
        let kept = crate::planted!("trusted-at-once", kept, ReplicaCounts::ALL);
        let is_owner = matches!(self.role, Role::Owner { .. });
        self.retained = match self.is_on_owners_seat() {
            true if is_owner => self.retained.without(not_its),
            true => self.retained.without(not_its).and(kept),
            false => ReplicaCounts::NONE,
        };
        self.caught_up = if is_owner && !kept.is_none() {
            kept.and(self.not_its())
        } else {
            ReplicaCounts::NONE
        };
        if !(has_same_targets && before.is_some_and(|(known, _)| known.next() == layout_epoch)) {
            self.joined = ReplicaCounts::NONE;
        }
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

    /// Whether `next` has lost owners that it cannot replace, so that those that lack a write may be a majority. Where there
    /// are generations, the partition begins one instead.
    fn is_shrunk_by(&self, next: &Ring) -> bool {
        let Some(ring) = self.ring() else {
            // The node may have kept the ring, and stopped before the replica had heard of it.
            let owners = Some(self.owners_in(next));
            let were_more = match next.reason() {
                Reason::Recovered => self.heard_among != owners,
                Reason::Settled if !self.joined.is_none() => false,
                _ => self.heard_among > owners,
            };
            return were_more && self.is_short_in(next) && !next.has_generations();
        };
        let owners = next.owners(self.partition, next.replicas());
        let has_joined = ring.targets(self.partition, ring.target_replicas()) == Some(owners)
            && (!self.joined.is_none() || next.reason() == Reason::Settled);
        self.is_short_in(next)
            && ring.owners(self.partition, ring.replicas()).len() > owners.len()
            && !has_joined
            && !(ring.has_generations() && next.has_generations())
    }

    fn owners_in(&self, ring: &Ring) -> u8 {
        ring.owners(self.partition, ring.replicas()).len().try_into().unwrap_or(REPLICAS_MAX)
    }

    /// Whether the partition has several owners in `ring`, but fewer than it is to have.
    fn is_short_in(&self, ring: &Ring) -> bool {
        (2..ring.register(REPLICAS_MAX)).contains(&self.owners_in(ring))
    }

    /// The replica counts too small to include this replica. It holds no records with those counts.
    fn not_its(&self) -> ReplicaCounts {
        let owners = self.ring.as_ref().map(|ring| ring.owners(self.partition, ring.replicas()));
        let place = owners.and_then(|owners| owners.iter().position(|it| *it == self.seat));
        place.map_or(ReplicaCounts::NONE, ReplicaCounts::short_of)
    }

    /// Whether the ring has its identity among the owners, be it lapsed or not.
    fn is_on_owners_seat(&self) -> bool {
        self.ring().is_some_and(|ring| {
            ring.owners(self.partition, ring.replicas()).contains(&self.seat)
                && ring.member(self.seat).is_some_and(|member| member.id == self.node)
        })
    }

    /// Whether it has lapsed, and holds all that it had acknowledged before.
    pub fn retains(&self) -> bool {
        !self.retained.is_none()
    }

    /// Makes it recover as one that has lost its records.
    pub fn forget_retained(&mut self) {
        self.retained = ReplicaCounts::NONE;
    }

    fn role_now(&self) -> Role {
        let Some(ring) = &self.ring else {
            return Role::Outsider;
        };
        let owners = ring.owners(self.partition, ring.replicas());
        let targets = ring.targets(self.partition, ring.target_replicas());
        let is_target = targets.is_some_and(|targets| targets.contains(&self.seat));
        let named = ring.member(self.seat).is_some_and(|member| member.id == self.node);
        let has_lapsed = crate::planted!("the-lapsed-count", ring.is_lapsed(self.seat), false);
        let is_named = crate::planted!("trusted-at-once", named && !has_lapsed, true);
        match owners.contains(&self.seat) {
            false if !is_target => Role::Outsider,
            _ if !is_named => Role::Unnamed,
            true => Role::Owner { is_target },
            false => Role::Target,
        }
    }

    /// Whether a request with the layout epoch `epoch` may run here.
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

    /// Whether `seat` may write as the primary for some replica count.
    pub fn is_primary(&self, seat: Seat) -> bool {
        self.ring.as_ref().is_some_and(|ring| ring.is_a_primary(self.partition, seat))
    }

    /// Whether this node is the primary among all owners, and so may lead. A deposed node can still
    /// be the primary for a smaller replica count that has no other candidate. It must not lead:
    /// once reinstated, it would not know the commands that other nodes led meanwhile.
    fn may_lead(&self) -> bool {
        let is_primary =
            |ring: &Arc<Ring>| ring.primary(self.partition, ring.replicas()) == self.seat;
        self.ring.as_ref().is_some_and(is_primary)
    }

    /// The identity of its node's data.
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// Its ring.
    pub fn ring(&self) -> Option<&Ring> {
        self.ring.as_deref()
    }

    /// The same, to keep.
    pub fn shared_ring(&self) -> Option<Arc<Ring>> {
        self.ring.clone()
    }

    /// Notes that the replica has entered the generation of its ring.
    pub fn begin_generation(&mut self) {
        let generation = self.ring().map(|ring| ring.generation(self.partition));
        self.begins_generation = generation == Some(self.layout_epoch());
        self.forget_retained();
    }

    /// Whether it is an owner or a target under its own identity.
    pub fn is_named(&self) -> bool {
        matches!(self.role, Role::Owner { .. } | Role::Target)
    }

    /// Whether it has caught up or joined.
    pub fn is_filled(&self) -> bool {
        self.has_caught_up() || !self.joined.is_none()
    }

    /// Whether its ring is paused.
    pub fn is_paused(&self) -> bool {
        self.ring().is_some_and(Ring::is_paused)
    }

    /// The partition's layout epoch.
    pub fn layout_epoch(&self) -> Epoch {
        self.ring.as_ref().map_or(Epoch::NONE, |ring| ring.layout_epoch(self.partition))
    }

    /// The epoch of its ring.
    pub fn ring_epoch(&self) -> Epoch {
        self.ring.as_ref().map_or(Epoch::NONE, |ring| ring.epoch())
    }

    /// Its partition, and the partitions of its ring.
    pub fn partition_among(&self) -> (PartitionId, Partitions) {
        let whole = || (PartitionId(0), Partitions::new(1).expect("one is a power of two"));
        self.ring.as_ref().map_or_else(whole, |ring| (self.partition, ring.partitions()))
    }

    /// How often the number of partitions has changed.
    pub fn partitioning(&self) -> u32 {
        self.ring().map_or(0, |ring| ring.partitioning().generation)
    }

    /// Whether this replica counts towards quorums. An outsider is not asked.
    pub fn counts(&self) -> bool {
        match self.role {
            Role::Outsider => true,
            Role::Target => !self.has_leftovers || !self.joined.is_none(),
            Role::Owner { .. } => self.has_caught_up(),
            Role::Unnamed => false,
        }
    }

    /// Whether this replica counts for a write that is stamped under layout `epoch` and depends on
    /// no record. A recovering owner counts under the layout that names it, since its lost records
    /// are from earlier layouts. This does not hold if its disk lost only this partition, because
    /// the node then keeps its identity.
    pub fn counts_for(&self, epoch: Epoch) -> bool {
        let is_new = crate::planted!("lost-partition-counts", !self.is_restored, true);
        let is_of_this_layout = epoch == self.layout_epoch() && is_new;
        self.counts() || self.role != Role::Unnamed && is_of_this_layout
    }

    /// Whether the replica holds the writes that the partition's owners acknowledged.
    pub fn has_caught_up(&self) -> bool {
        !self.caught_up.is_none()
    }

    /// Whether the replica is complete for every replica count. An outsider is not asked.
    pub fn is_whole(&self) -> bool {
        !matches!(self.role, Role::Owner { .. }) || self.caught_up == ReplicaCounts::ALL
    }

    /// Whether the replica is complete for the replica count `n`. Calls `begins` with the data
    /// needed if a copy must start.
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

    /// Whether it is a former owner that joins again, with records from that time.
    pub fn is_returning(&self) -> bool {
        self.role == Role::Target && self.has_leftovers
    }

    /// Whether `seat` is that of an owner or a target.
    pub fn has_replica(&self, seat: Seat) -> bool {
        self.ring.as_ref().is_some_and(|ring| ring.has_replica(self.partition, seat))
    }

    /// The owners, if the partition does not move and this replica has caught up.
    fn settled_owners(&self) -> Option<&[Seat]> {
        let ring = self.ring.as_ref().filter(|_| self.has_caught_up())?;
        let is_settled = ring.targets(self.partition, ring.target_replicas()).is_none();
        is_settled.then(|| ring.owners(self.partition, ring.replicas()))
    }

    /// Those of them that take part in collections: the ones that have not lapsed, if they are a majority.
    fn collectors(&self) -> Option<impl Iterator<Item = Seat>> {
        let (owners, ring) = (self.settled_owners()?, self.ring()?);
        let has_majority =
            owners.iter().filter(|it| ring.is_lapsed(**it)).count() * 2 < owners.len();
        Some(owners.iter().copied().filter(move |it| !(has_majority && ring.is_lapsed(*it))))
    }

    /// The same without this node.
    pub fn other_settled_owners(&self) -> Option<impl Iterator<Item = Seat>> {
        Some(self.collectors()?.filter(|owner| *owner != self.seat))
    }

    /// Whether this replica is the one that raises the partition's fence.
    pub fn starts_collections(&self) -> bool {
        self.collectors().is_some_and(|mut owners| owners.next() == Some(self.seat))
    }

    /// Whether the replica is neither an owner nor a target.
    pub fn is_outsider(&self) -> bool {
        self.ring.is_some() && self.role == Role::Outsider
    }

    /// Whether the replica is an owner that the current move removes.
    pub fn goes(&self) -> bool {
        let is_moving = self
            .ring
            .as_ref()
            .is_some_and(|ring| ring.targets(self.partition, ring.target_replicas()).is_some());
        is_moving && self.role == Role::Owner { is_target: false }
    }

    /// Whether the replica still lacks data that this ring assigns to it.
    pub fn is_pending(&self) -> bool {
        self.ring.is_none() || self.role == Role::Unnamed || self.recovers() || self.joins()
    }

    fn recovers(&self) -> bool {
        matches!(self.role, Role::Owner { .. }) && !self.has_caught_up()
    }

    fn joins(&self) -> bool {
        matches!(self.role, Role::Owner { is_target: true } | Role::Target) && self.joined.is_none()
    }

    /// The data that the replica must copy from other owners.
    pub fn wants(&self) -> Wants {
        Wants {
            recover: self.recovers(),
            join: self.joins(),
            count: self.to_count,
            lead: self.to_lead,
            has_caught_up: self.has_caught_up(),
            retained: if self.retains() {
                self.retained.and(self.not_its())
            } else {
                ReplicaCounts::NONE
            },
            generation: match self.ring().is_some_and(Ring::has_generations) {
                true if self.begins_generation => Generation::Beginning,
                true => Generation::Running,
                false => Generation::Unused,
            },
        }
    }

    /// Notes that the replica lacks records that it has acknowledged under this identity.
    pub fn distrust(&mut self) {
        self.is_restored = true;
        (self.caught_up, self.retained, self.joined, self.leads) = Default::default();
        (self.to_count, self.to_lead) = (ReplicaCounts::NONE, ReplicaCounts::NONE);
    }

    /// Records that the replica has recovered for `counts`.
    pub fn set_caught_up(&mut self, counts: ReplicaCounts) {
        if matches!(self.role, Role::Owner { .. }) {
            (self.caught_up, self.retained) = (self.caught_up.and(counts), ReplicaCounts::NONE);
            self.to_count = self.to_count.without(counts);
        }
    }

    /// Records that the replica has joined for `counts`.
    pub fn set_joined(&mut self, counts: ReplicaCounts) {
        self.joined = self.joined.and(counts);
    }

    /// Records that the replica holds its predecessors' acknowledged writes for `counts`.
    pub fn set_leads(&mut self, counts: ReplicaCounts) {
        if self.to_lead.has_any(counts) {
            self.leads = self.leads.and(counts);
            self.to_lead = self.to_lead.without(counts);
        }
    }

    /// Whether it holds what earlier proposers, or primaries, have decided for the replica count `n`.
    pub fn leads(&self, n: u8) -> bool {
        self.leads.contains(n)
    }

    /// Notes that this node has a new ballot for `n`, and must copy what others have decided.
    pub fn lead_anew(&mut self, n: u8) {
        self.leads = self.leads.without(ReplicaCounts::only(n));
        self.to_lead = self.to_lead.and(ReplicaCounts::only(n));
    }

    /// Notes that other nodes may have led.
    pub fn stop_leading(&mut self) {
        self.leads = ReplicaCounts::NONE;
    }

    /// Whether it votes in the register `n`, or will when the ring has settled.
    pub fn has_register(&self, n: u8) -> bool {
        self.ring().is_some_and(|it| it.register(n) == n || it.is_altering()) && self.is_among(n)
    }

    /// Whether it is among the owners or targets of the register `n`.
    pub fn is_among(&self, n: u8) -> bool {
        self.ring.as_ref().is_some_and(|ring| {
            let targets = ring.next_register(n).min(ring.target_replicas());
            let targets = ring.targets(self.partition, targets);
            let owners = ring.owners(self.partition, n.min(ring.replicas()));
            owners.iter().chain(targets.unwrap_or_default()).any(|seat| *seat == self.seat)
        })
    }

    /// Whether the partition does not move, and the replica has caught up for the replica count `n`.
    pub fn is_settled_for(&self, n: u8) -> bool {
        self.settled_owners().is_some() && self.caught_up.contains(n)
    }

    /// Whether the replica may run a command that is replicated to `n` owners. A primary command
    /// requires it to lead. If it may lead but does not yet, it calls `begins` to start the copy.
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
        if !as_primary || crate::planted!("leads-at-once", self.leads.contains(n), true) {
            return Ok(());
        }
        if !self.to_lead.contains(n) {
            self.to_lead = self.to_lead.and(ReplicaCounts::only(n));
            begins(self.wants());
        }
        Err(Refusal::NotReady)
    }
}
