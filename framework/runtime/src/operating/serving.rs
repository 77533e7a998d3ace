//! How many copies a node can reach, and whether that is enough to serve.

use peer_ring_core::id::Seat;
use peer_ring_core::view::{PeerState, View};
use thiserror::Error;

use crate::handle::{Handle, HandleState};
use crate::operating::readiness::NotYet;

/// Why a node should get no clients.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Unserved {
    /// It is not ready.
    #[error(transparent)]
    NotReady(#[from] NotYet),
    /// It is cut off from most partitions.
    #[error(
        "this node reaches no majority of the owners of {without_majority} of {partitions} partitions"
    )]
    #[non_exhaustive]
    NoMajority {
        /// The partitions for which it reaches no majority.
        without_majority: u64,
        /// All partitions.
        partitions: u64,
    },
}

/// The copies of partitions, as one node sees them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Copies {
    pub partitions: u64,
    /// The copies on members that it does not reach.
    pub missing: u64,
    /// The partitions of which that is half or more.
    pub without_majority: u64,
}

impl Copies {
    fn of(here: Seat, view: &View) -> Self {
        let Some(ring) = &view.ring else { return Self::default() };
        let mut copies = Self { partitions: ring.partitions().count().into(), ..Self::default() };
        let is_away = |seat: &Seat| *seat != here && view.health.state(*seat) != PeerState::Alive;
        let away: Vec<_> = ring.members().iter().map(|it| it.seat()).filter(is_away).collect();
        for partition in ring.partitions().iter().take_while(|_| !away.is_empty()) {
            let owners = ring.owners(partition, ring.replicas());
            let missing = owners.iter().filter(|it| away.contains(it)).count();
            copies.missing += missing as u64;
            copies.without_majority += u64::from(missing * 2 >= owners.len());
        }
        copies
    }

    /// Describes the missing ones for the operator.
    pub fn trouble(self) -> Option<String> {
        let Self { missing, without_majority, .. } = self;
        let worse = (without_majority > 0)
            .then(|| format!("; {without_majority} partitions have no majority"));
        (missing > 0).then(|| {
            format!(
                "{missing} copies of partitions are on members that do not answer{}",
                worse.unwrap_or_default()
            )
        })
    }
}

impl<A> Handle<A> {
    /// Whether a load balancer should send clients here: the node is ready, and reaches a majority of the owners of most
    /// partitions. A few partitions without one fail no node, or all nodes would be taken out at once.
    ///
    /// # Errors
    /// [`Unserved`] says why not.
    pub fn can_serve(&self) -> Result<(), Unserved> {
        self.ready()?;
        let Copies { partitions, without_majority, .. } = self.shared.copies();
        match without_majority * 2 > partitions {
            true => Err(Unserved::NoMajority { without_majority, partitions }),
            false => Ok(()),
        }
    }
}

impl HandleState {
    pub(crate) fn copies(&self) -> Copies {
        let view = self.view.borrow().clone();
        Copies::of(self.name.seat(), &view)
    }
}
