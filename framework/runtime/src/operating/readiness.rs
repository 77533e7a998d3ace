//! Readiness checks: whether a node is ready, whether all data is replicated, and whether the node
//! can be stopped now.
//!
//! Each check is a pure function of the node's current view, and each failure has a reason.

use std::collections::BTreeMap;

use peer_ring_core::id::{NodeId, NodeName, PartitionId, Seat};
use peer_ring_core::reconfiguration::node_status::{NodeStatus, Progress, Wants};
use peer_ring_core::ring::{Member, Ring};
use peer_ring_core::view::{PeerState, View};
use thiserror::Error;

/// Why a readiness check fails.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum NotYet {
    /// The node has no ring.
    #[error("this node has no ring yet")]
    NoRing,
    /// The node is stopping.
    #[error("this node is stopping")]
    Stopping,
    /// The node has stopped.
    #[error("this node has stopped")]
    Stopped,
    /// The ring does not include the node, or has its identity from before a restart.
    #[error("ring {epoch} does not know this node yet, or not since it restarted")]
    NotAMember {
        /// The ring's number.
        epoch: u64,
    },
    /// The node, or some of its shards, have not applied the ring yet.
    #[error("this node is applying ring {epoch}")]
    Behind {
        /// The ring's number.
        epoch: u64,
    },
    /// The node lacks data.
    #[error("{replicas} replicas are being filled from their peers")]
    Pending {
        /// The number of replicas that lack data.
        replicas: u32,
    },
    /// Partitions are being transferred.
    #[error("ring {epoch} is moving")]
    Moving {
        /// The ring's number.
        epoch: u64,
    },
    /// A member cannot be reached.
    #[error("{name} is {}", in_words(*.state))]
    Away {
        /// Its name.
        name: NodeName,
        /// Its state as seen by this node.
        state: PeerState,
    },
    /// A member has not reported its status for this ring, under the identity that the ring lists.
    #[error("{name} has not applied ring {epoch} yet")]
    PeerBehind {
        /// Its name.
        name: NodeName,
        /// The ring's number.
        epoch: u64,
    },
    /// A member lacks data.
    #[error("{replicas} replicas of {name} are being filled from their peers")]
    PeerPending {
        /// Its name.
        name: NodeName,
        /// The number of its replicas that lack data.
        replicas: u32,
    },
    /// A member's disk rejects writes or has lost records, so its copies do not count.
    #[error(
        "the disk of {name} cannot persist records or has lost some, and so its copies do not \
         count"
    )]
    Unkept {
        /// Its name.
        name: NodeName,
    },
    /// A member is about to hand off its partitions.
    #[error("{name} is leaving, and has not handed over what it owns")]
    Leaving {
        /// Its name.
        name: NodeName,
    },
    /// Live owners may lack some acknowledged writes.
    #[error(
        "{partitions} partitions are under-replicated: an owner may lack writes that were \
         acknowledged without it, and is catching up"
    )]
    UnderReplicated {
        /// How many partitions.
        partitions: u32,
    },
    /// A partition would be left with too few owners.
    #[error(
        "partition {partition} would be left with {left} of its {owners} owners{}",
        if *.owners < 3 { ": let the node leave instead" } else { "" }
    )]
    MinorityLeft {
        /// The partition.
        partition: PartitionId,
        /// The number of owners that would remain.
        left: usize,
        /// The total number of owners.
        owners: usize,
    },
}

fn in_words(state: PeerState) -> &'static str {
    match state {
        PeerState::Down => "down, or not linked yet",
        PeerState::Leaving => "leaving, or about to stop",
        PeerState::Alive | PeerState::Suspect => state.as_str(),
    }
}

/// What a node sees at one moment.
pub(crate) struct ReadinessSnapshot<'a> {
    /// The node's seat.
    pub here: Seat,
    /// The identity of its data.
    pub id: NodeId,
    /// The ring and its peers' health.
    pub view: &'a View,
    /// The replicas' progress under that ring, once all shards have reported it.
    pub progress: Option<Progress>,
    /// Whether the node owns partitions and has the data for all of them.
    pub serves: bool,
    /// The number of partitions for which it holds hints.
    pub hinted: u32,
    /// Whether the disk rejects writes or has lost records.
    pub is_unkept: bool,
    /// Whether the node is a sidecar, which no ring names.
    pub is_sidecar: bool,
}

impl ReadinessSnapshot<'_> {
    /// Whether the node is ready to serve. A serving node stays ready while it receives more
    /// partitions. A new member is ready once it has its first partitions.
    pub fn ready(&self) -> Result<(), NotYet> {
        self.named()?;
        if self.serves { Ok(()) } else { self.caught_up() }
    }

    /// The ring, if it names this node or need not.
    fn named(&self) -> Result<&Ring, NotYet> {
        let ring = self.ring()?;
        match ring.member(self.here) {
            Some(member) if member.id == self.id => Ok(ring),
            None if self.is_sidecar => Ok(ring),
            Some(_) | None => Err(NotYet::NotAMember { epoch: ring.epoch().0 }),
        }
    }

    /// Whether the node has all the data that this ring assigns to it.
    fn caught_up(&self) -> Result<(), NotYet> {
        let epoch = self.named()?.epoch().0;
        match self.progress {
            None => Err(NotYet::Behind { epoch }),
            Some(Progress { pending: 0, .. }) => Ok(()),
            Some(Progress { pending, .. }) => Err(NotYet::Pending { replicas: pending }),
        }
    }

    /// Whether every member has all its data and no partitions are moving.
    pub fn replicated(&self, statuses: &[NodeStatus]) -> Result<(), NotYet> {
        self.caught_up()?;
        let by_seat = by_seat(statuses);
        // A change of shape waits for all members, so name the one that holds it up.
        let ring = self.ring()?;
        let mut awaited = self.others(ring).filter(|_| ring.goal().is_some());
        awaited.try_for_each(|member| self.is_whole(ring, member, &by_seat))?;
        let ring = self.settled()?;
        if let Some(own) = ring.member(self.here).filter(|_| self.is_unkept) {
            return Err(NotYet::Unkept { name: own.name.clone() });
        }
        self.others(ring).try_for_each(|member| {
            self.is_whole(ring, member, &by_seat)?;
            let leaves = by_seat[&member.seat()].wants == Wants::Leave;
            if leaves { Err(NotYet::Leaving { name: member.name.clone() }) } else { Ok(()) }
        })?;
        self.is_fully_replicated(statuses)
    }

    /// Whether no node knows of acknowledged writes that an owner may miss.
    fn is_fully_replicated(&self, statuses: &[NodeStatus]) -> Result<(), NotYet> {
        let own = self.progress.map_or(0, |progress| progress.under_replicated);
        // Members are alive by now. The last status of another node that has gone would count for ever.
        let is_there =
            |it: &&NodeStatus| self.view.health.state(it.member.seat()) != PeerState::Down;
        let others = statuses.iter().filter(is_there).map(|status| status.under_replicated);
        // Two nodes may know of the same partition.
        match others.fold(own, u32::max) {
            0 => Ok(()),
            partitions => Err(NotYet::UnderReplicated { partitions }),
        }
    }

    /// Whether every partition still has a majority of its owners without this node, all of them
    /// caught up. A node with hints is never safe to stop, and any other non-member always is.
    pub fn safe_to_stop(&self, statuses: &[NodeStatus]) -> Result<(), NotYet> {
        self.safe_to_stop_beside(statuses, |_| false)
    }

    /// The same, if the members for which `stops` holds are about to stop too.
    pub fn safe_to_stop_beside(
        &self,
        statuses: &[NodeStatus],
        stops: impl Fn(&NodeName) -> bool,
    ) -> Result<(), NotYet> {
        let ring = self.ring()?;
        if self.hinted > 0 {
            return Err(NotYet::UnderReplicated { partitions: self.hinted });
        }
        if ring.member(self.here).is_none() {
            return Ok(());
        }
        let ring = self.settled()?;
        let by_seat = by_seat(statuses);
        let (mut whole, mut unkept, mut stopping) = (Vec::new(), None, None);
        for member in self.others(ring) {
            match self.is_whole(ring, member, &by_seat) {
                Ok(()) if stops(&member.name) => stopping = Some(member.name.clone()),
                Ok(()) => whole.push(member.seat()),
                // An unreachable member neither counts towards a majority nor fails the check.
                Err(NotYet::Away { .. }) => {}
                Err(NotYet::Unkept { name }) => unkept = Some(name),
                Err(why) => return Err(why),
            }
        }
        // If a member is unreachable or has a bad disk, it is the one that lacks acknowledged
        // writes.
        if whole.len() + 1 == ring.members().len() && !self.is_unkept {
            self.is_fully_replicated(statuses)?;
        }
        for partition in ring.owned_by(self.here) {
            let owners = ring.owners(partition, ring.replicas());
            let left = owners.iter().filter(|owner| whole.contains(owner)).count();
            if left <= owners.len() / 2 {
                if let Some(name) = unkept {
                    return Err(NotYet::Unkept { name });
                }
                if let Some(name) = stopping {
                    return Err(NotYet::Away { name, state: PeerState::Leaving });
                }
                return Err(NotYet::MinorityLeft { partition, left, owners: owners.len() });
            }
        }
        Ok(())
    }

    fn ring(&self) -> Result<&Ring, NotYet> {
        self.view.ring.as_deref().ok_or(NotYet::NoRing)
    }

    fn settled(&self) -> Result<&Ring, NotYet> {
        let ring = self.ring()?;
        if ring.is_changing() { Err(NotYet::Moving { epoch: ring.epoch().0 }) } else { Ok(ring) }
    }

    fn others<'a>(&self, ring: &'a Ring) -> impl Iterator<Item = &'a Member> {
        let here = self.here;
        ring.members().iter().filter(move |member| member.seat() != here)
    }

    /// Whether this member is reachable under the identity in the ring, and has all its data.
    fn is_whole(
        &self,
        ring: &Ring,
        member: &Member,
        statuses: &BTreeMap<Seat, &NodeStatus>,
    ) -> Result<(), NotYet> {
        let (name, epoch) = (member.name.clone(), ring.epoch());
        match self.view.health.state(member.seat()) {
            PeerState::Alive => {}
            state => return Err(NotYet::Away { name, state }),
        }
        match statuses.get(&member.seat()) {
            Some(status) if status.is_unkept => Err(NotYet::Unkept { name }),
            Some(status) if status.epoch == epoch && status.member.id == member.id => {
                match status.pending {
                    0 => Ok(()),
                    replicas => Err(NotYet::PeerPending { name, replicas }),
                }
            }
            Some(status) if status.epoch > epoch => Err(NotYet::Behind { epoch: status.epoch.0 }),
            Some(_) | None => Err(NotYet::PeerBehind { name, epoch: epoch.0 }),
        }
    }
}

fn by_seat(statuses: &[NodeStatus]) -> BTreeMap<Seat, &NodeStatus> {
    statuses.iter().map(|status| (status.member.seat(), status)).collect()
}

#[cfg(test)]
#[path = "readiness/tests.rs"]
mod tests;
