//! How many copies of partitions a node can reach.

use peer_ring_core::id::Seat;
use peer_ring_core::view::{PeerState, View};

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
    pub(super) fn of(here: Seat, view: &View) -> Self {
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
