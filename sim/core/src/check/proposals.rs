//! A node proposes only rings that change something, and that the statuses of its peers support.
//!
//! A proposal without such grounds is usually harmless: it finds no majority, or it happens to be right.
//! In a rare run it takes back a node that has left, or rings undo each other without end. This checker
//! does not wait for that run.

use peer_ring_core::id::Seat;
use peer_ring_core::reconfiguration::node_status::NodeStatus;
use peer_ring_core::ring::{Reason, Ring};

use crate::check::Violation;
use crate::story::Names;
use crate::topology::NodeIndex;

/// The name of this checker.
pub const NAME: &str = "proposals";

/// Whether `node` has grounds to propose `next` after `ring`. `heard` gives the last status of each node
/// that it reaches.
///
/// # Errors
/// What the proposal does without grounds.
pub fn check<'a>(
    node: NodeIndex,
    ring: &Ring,
    next: &Ring,
    heard: impl Fn(Seat) -> Option<&'a NodeStatus>,
) -> Result<(), Violation> {
    let name = |seat| Names::simulated().node(seat);
    let wrong = if next.reason() == Reason::Primacy {
        let is_reached = |seat: &Seat| {
            let statuses = ring.voters().iter().filter_map(|voter| heard(*voter));
            statuses.filter(|it| !it.down.contains(seat)).count() * 2 > ring.voters().len()
        };
        let mut back = ring.deposed().iter().filter(|seat| !next.deposed().contains(seat));
        back.find(|seat| !is_reached(seat))
            .map(|seat| format!("lets {} lead again, whom no majority reaches", name(*seat)))
    } else if next.reason() == Reason::Reshaped && ring.is_paused() {
        let is_ready = |seat: &Seat| {
            heard(*seat).is_some_and(|it| it.epoch == ring.epoch() && it.pending == 0)
        };
        let mut seats = ring.members().iter().map(|member| member.seat());
        seats
            .find(|seat| !is_ready(seat))
            .map(|seat| format!("switches, though {} is not ready", name(seat)))
    } else if next.reason() == Reason::Moving && ring.is_moving() {
        (next.members() == ring.members()).then(|| "changes nothing".to_owned())
    } else {
        let seats = next.members().iter().map(|member| member.seat());
        let mut new = seats.filter(|seat| ring.member(*seat).is_none());
        new.find(|seat| heard(*seat).is_none_or(|it| it.epoch != ring.epoch()))
            .map(|seat| format!("adds {}, which has not asked under the last ring", name(seat)))
    };
    wrong.map_or(Ok(()), |what| {
        Err(Violation::new(NAME, format!("{node} proposes a ring {} that {what}", next.epoch())))
    })
}

#[cfg(test)]
mod tests {
    use peer_ring_core::actor::Wall;
    use peer_ring_core::id::{ClusterId, Epoch, NodeName};
    use peer_ring_core::key::Partitions;
    use peer_ring_core::ring::{Blueprint, Member, Strategy};

    use super::*;
    use crate::world::cluster::partitions;

    fn members(count: u8) -> Vec<Member> {
        (1..=count).map(|n| Member::new(NodeName::new(&format!("n{n}")).unwrap())).collect()
    }

    fn three() -> Ring {
        let (epoch, strategy, members) = (Epoch(1), Strategy::default(), members(3));
        let blueprint =
            Blueprint { epoch, strategy, partitions: partitions(), replicas: 2, members };
        Ring::found(ClusterId(1), Wall(1), blueprint).unwrap()
    }

    /// The verdict when all nodes know the ring of `epoch`, and miss those that are `down`.
    fn verdict(ring: &Ring, next: &Ring, epoch: Epoch, down: Vec<Seat>) -> Result<(), String> {
        let status =
            NodeStatus { epoch, down, pending: 0, ..NodeStatus::new(members(1).remove(0), 1) };
        check(NodeIndex(0), ring, next, |_| Some(&status)).map_err(|it| it.text)
    }

    #[test]
    fn a_primary_that_most_voters_miss_is_reported() {
        let n3 = vec![members(3)[2].seat()];
        let ring = three().depose(Wall(2), n3.clone());
        let next = ring.depose(Wall(3), Vec::new());
        assert_eq!(verdict(&ring, &next, ring.epoch(), Vec::new()), Ok(()));
        assert!(verdict(&ring, &next, ring.epoch(), n3).unwrap_err().contains("lets n3 lead"));
    }

    #[test]
    fn a_join_on_an_old_status_is_reported() {
        let ring = three().hold(Wall(2), false);
        let next = ring.begin(Wall(3), members(4)).unwrap();
        assert_eq!(verdict(&ring, &next, ring.epoch(), Vec::new()), Ok(()));
        assert!(verdict(&ring, &next, Epoch(1), Vec::new()).unwrap_err().contains("adds n4"));
    }

    #[test]
    fn a_switch_on_an_old_status_is_reported() {
        let ordered = three().repartition(Wall(2), Partitions::new(16).unwrap()).unwrap();
        let ring = ordered.step(Wall(3)).unwrap();
        let next = ring.step(Wall(4)).unwrap();
        assert_eq!(verdict(&ring, &next, ring.epoch(), Vec::new()), Ok(()));
        assert!(
            verdict(&ring, &next, ordered.epoch(), Vec::new())
                .unwrap_err()
                .contains("n1 is not ready")
        );
    }

    #[test]
    fn a_move_that_is_begun_twice_is_reported() {
        let ring = three().begin(Wall(2), members(2)).unwrap();
        let next = ring.begin(Wall(3), members(2)).unwrap();
        let text = verdict(&ring, &next, ring.epoch(), Vec::new()).unwrap_err();
        assert!(text.ends_with("changes nothing"), "{text}");
    }
}
