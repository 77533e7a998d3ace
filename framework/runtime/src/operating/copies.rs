//! How many copies of partitions a node can reach.

use peer_ring_core::id::Seat;
use peer_ring_core::view::{PeerState, View};

/// The copies of partitions, as one node sees them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Copies {
    pub partitions: u64,
    /// The copies on members that it does not reach.
    pub missing: u64,
    /// The partitions for which it reaches no majority of the owners, or of the future owners in a move.
    pub without_majority: u64,
}

impl Copies {
    pub(super) fn of(here: Seat, view: &View) -> Self {
        let Some(ring) = &view.ring else { return Self::default() };
        let mut copies = Self { partitions: ring.partitions().count().into(), ..Self::default() };
        let is_away = |seat: &Seat| *seat != here && view.health.state(*seat) != PeerState::Alive;
        let away: Vec<_> = ring.members().iter().map(|it| it.seat()).filter(is_away).collect();
        let missing = |seats: &[Seat]| seats.iter().filter(|it| away.contains(it)).count();
        let lacks_majority = |seats: &[Seat]| missing(seats) * 2 >= seats.len();
        for partition in ring.partitions().iter().take_while(|_| !away.is_empty()) {
            let owners = ring.owners(partition, ring.replicas());
            // A request to a partition that moves needs a quorum in both layouts.
            let targets = ring.targets(partition, ring.target_replicas());
            copies.missing += missing(owners) as u64;
            copies.without_majority +=
                u64::from(lacks_majority(owners) || targets.is_some_and(lacks_majority));
        }
        copies
    }

    /// Describes the missing ones for the operator.
    pub fn trouble(self) -> Option<String> {
        let Self { missing, without_majority, .. } = self;
        let troubles = [
            (missing, "copies of partitions are on members that do not answer"),
            (without_majority, "partitions have no majority"),
        ];
        let present = troubles.iter().filter(|(count, _)| *count > 0);
        let texts: Vec<_> = present.map(|(count, what)| format!("{count} {what}")).collect();
        (!texts.is_empty()).then(|| texts.join("; "))
    }
}
