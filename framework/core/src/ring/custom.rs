//! A placement that a program supplies, where no built-in strategy fits.
//!
//! The voters decide on whole rings, and a ring carries its lists. So only a node that proposes a
//! ring calls the function, and nodes that disagree on it lose no data.
//!
//! ```
//! use peer_ring_core::ring::{Member, Placement};
//!
//! // Even partitions live in the zone `east`, and odd ones in all other zones.
//! let placement = Placement::new(|placing| {
//!     let is_even = placing.partition.0 % 2 == 0;
//!     let is_east = |member: &Member| member.zone.as_deref() == Some("east");
//!     placing.members.iter().filter(|member| is_east(member) == is_even).collect()
//! });
//! ```

use std::fmt;
use std::sync::Arc;

use crate::id::{PartitionId, Seat};
use crate::key::Partitions;
use crate::quorum::REPLICAS_MAX;
use crate::ring::parts::is_distinct;
use crate::ring::{Layout, Member, Ring, RingError};

/// A function that gives a partition its preference list.
///
/// The first [`Ring::replicas`] members of a list are the owners, and the others are fallbacks. A
/// shorter list gives its partition fewer owners, and quorums are then counted among those. A list
/// that is empty, or names a member twice, makes no ring: the change is refused.
#[derive(Clone)]
pub struct Placement(Arc<Place>);

type Place = dyn for<'a> Fn(Placing<'a>) -> Vec<&'a Member> + Send + Sync;

/// What a [`Placement`] chooses from.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Placing<'a> {
    /// The partition to place.
    pub partition: PartitionId,
    /// How many partitions there are.
    pub partitions: Partitions,
    /// The members with a weight above zero, in the order of their names. There is at least one.
    pub members: &'a [Member],
    /// The ring that is changed; `None` when a cluster is founded.
    pub previous: Option<&'a Ring>,
}

impl Placement {
    /// Wraps `place`, which must be deterministic and must not panic.
    pub fn new(
        place: impl for<'a> Fn(Placing<'a>) -> Vec<&'a Member> + Send + Sync + 'static,
    ) -> Self {
        Self(Arc::new(place))
    }

    pub(super) fn layout(
        &self,
        (partitions, replicas): (Partitions, u8),
        members: &[Member],
        previous: Option<&Ring>,
    ) -> Result<Layout, RingError> {
        let members: Vec<_> = members.iter().filter(|it| it.weight > 0).cloned().collect();
        let list = |partition| {
            let list = self.0(Placing { partition, partitions, members: &members, previous });
            let is_offered =
                |it: &&Member| members.binary_search_by_key(&&it.name, |it| &it.name).is_ok();
            let seats = list.iter().take(REPLICAS_MAX.into()).map(|member| member.seat());
            let seats: Vec<Seat> = seats.collect();
            let is_valid = !seats.is_empty() && is_distinct(&seats) && list.iter().all(is_offered);
            if is_valid { Ok(seats) } else { Err(RingError::BadList { partition }) }
        };
        let lists: Vec<_> = partitions.iter().map(list).collect::<Result<_, _>>()?;
        Ok(Layout::of_lists(replicas, &lists))
    }
}

impl Ring {
    /// This ring, whose successors `placement` lays out. A ring from a peer or a disk has none.
    #[must_use]
    pub fn placed_by(self, placement: Option<&Placement>) -> Self {
        Self { placement: placement.cloned(), ..self }
    }
}

impl fmt::Debug for Placement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Placement")
    }
}

/// A placement equals only its clones.
impl PartialEq for Placement {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for Placement {}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::actor::Wall;
    use crate::id::{ClusterId, Epoch};
    use crate::ring::{Blueprint, Strategy};
    use crate::sample::{member, seat};

    fn members(names: &str) -> Vec<Member> {
        names.split(' ').map(|name| member(name, 1)).collect()
    }

    fn found(placement: &Placement, names: &str) -> Result<Ring, RingError> {
        let (partitions, strategy) = (Partitions::any(3).unwrap(), Strategy::Custom);
        let blueprint = Blueprint {
            epoch: Epoch(1),
            strategy,
            partitions,
            replicas: 3,
            members: members(names),
        };
        Ring::found_by(Some(placement), ClusterId(1), Wall(1), blueprint)
    }

    /// The last member, the last two, and the last three.
    fn stairs() -> Placement {
        Placement::new(|it| it.members.iter().rev().take(usize::from(it.partition.0) + 1).collect())
    }

    #[test]
    fn lists_of_different_lengths_last_through_every_change() {
        let ring = found(&stairs(), "a b c").unwrap().depose(Wall(2), vec![seat("a")]);
        let ring = ring.begin(Wall(3), members("a b c d")).unwrap().settle(Wall(4));
        assert_eq!(ring.owners(PartitionId(0), 3), [seat("d")]);
        assert_eq!(ring.owners(PartitionId(2), 3), ["d", "c", "b"].map(seat));
        let ring =
            ring.recover(Wall(5), &[], seat("a")).without(Wall(6), &[seat("d")], &[]).unwrap();
        assert_eq!(ring.owners(PartitionId(1), 3), ["c", "b"].map(seat));
        let mut ring = ring.repartition(Wall(7), Partitions::any(2).unwrap()).unwrap();
        while ring.is_changing() {
            ring =
                if ring.is_moving() { ring.settle(Wall(8)) } else { ring.step(Wall(8)).unwrap() };
        }
        assert_eq!(ring.owners(PartitionId(1), 3), ["c", "b"].map(seat));
    }

    #[test]
    fn a_ring_from_elsewhere_has_its_lists_and_cannot_be_changed_without_the_function() {
        let ring = found(&stairs(), "a b c").unwrap();
        let mut parts = ring.to_parts();
        parts.layout = Layout::new(3, parts.layout.width(), parts.layout.lists().to_vec());
        let sent = Ring::from_parts(parts.clone()).unwrap();
        assert_eq!(
            (sent.fingerprint(), sent.preference(PartitionId(0)).len()),
            (ring.fingerprint(), 1)
        );
        assert_eq!(sent.begin(Wall(2), members("a")), Err(RingError::NoPlacement));
        parts.strategy = Strategy::Modulo;
        assert!(Ring::from_parts(parts).is_err(), "other strategies have lists of one length");
    }

    #[test]
    fn a_list_must_name_some_of_the_members_once() {
        let bad = Err(RingError::BadList { partition: PartitionId(0) });
        assert_eq!(found(&Placement::new(|_| Vec::new()), "a b"), bad);
        assert_eq!(found(&Placement::new(|it| vec![&it.members[0]; 2]), "a b"), bad);
        let stays = Placement::new(|it| vec![&it.previous.map_or(it.members, Ring::members)[0]]);
        assert_eq!(found(&stays, "a b").unwrap().begin(Wall(2), members("b")), bad);
    }
}
