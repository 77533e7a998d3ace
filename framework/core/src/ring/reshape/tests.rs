use std::collections::BTreeSet;

use super::*;
use crate::id::{AppId, ClusterId, NodeName};
use crate::key::Key;
use crate::ring::{Blueprint, Member};

const NOW: Wall = Wall(1);

fn partitions(count: u32) -> Partitions {
    Partitions::any(count).unwrap()
}

fn definition(n: u8) -> Definition {
    Definition {
        app: AppId(1),
        n,
        r: None,
        w: None,
        settings: "".into(),
        logged_since: Epoch::NONE,
    }
}

fn five(strategy: Strategy, count: u32) -> Ring {
    let members = (1..=5).map(|n| Member::new(NodeName::new(&format!("n{n}")).unwrap())).collect();
    let blueprint = Blueprint {
        epoch: Epoch(1),
        strategy,
        partitions: partitions(count),
        replicas: 3,
        members,
    };
    Ring::found(ClusterId(1), NOW, blueprint)
        .unwrap()
        .founded_as(&[("a".to_owned(), definition(3))].into())
}

fn altered(ring: &Ring, n: u8) -> Ring {
    ring.define(NOW, &Definitions::new(), ("a", Some(definition(n))), (false, false))
}

/// All rings from `ring` to its goal. Each of them can be sent to a peer.
fn way(ring: Ring) -> Vec<Ring> {
    let next = |ring: &Ring| match ring.is_moving() && !ring.is_altering() {
        true => Some(ring.settle(NOW)),
        false => ring.goal().map(|_| ring.step(NOW).unwrap()),
    };
    let rings: Vec<_> = std::iter::successors(Some(ring), next).take(30).collect();
    assert!(!rings.last().unwrap().is_changing(), "the goal is reached");
    for ring in &rings {
        assert_eq!(Ring::from_parts(ring.to_parts()).as_ref(), Ok(ring));
    }
    rings
}

fn end(ring: Ring) -> Ring {
    way(ring).pop().unwrap()
}

#[test]
fn every_switch_of_partitions_follows_a_pause_and_leaves_each_key_with_its_owners() {
    let halves_and_doubles =
        Strategy::ALL.into_iter().flat_map(|it| [1, 4, 16, 64].map(|to| (it, 8, to)));
    let any = [(8, 3), (7, 5), (6, 9)].map(|(from, to)| (Strategy::Modulo, from, to));
    for (strategy, from, to) in halves_and_doubles.chain(any) {
        let rings = way(five(strategy, from).repartition(NOW, partitions(to)).unwrap());
        assert_eq!(rings.last().unwrap().partitions().count(), to);
        for [before, next] in
            rings.array_windows().filter(|[one, other]| one.partitions() != other.partitions())
        {
            assert!(before.is_paused() && !next.is_paused());
            assert_eq!(next.partitioning().founded.count(), from);
            for key in (0..200_u32).map(|number| Key::new(&number.to_be_bytes())) {
                assert_eq!(
                    before.owners(before.partition(key), 16),
                    next.owners(next.partition(key), 16)
                );
            }
        }
    }
}

#[test]
fn a_split_ends_as_evenly_as_a_ring_that_was_founded_so() {
    let split = end(five(Strategy::Balanced, 8).repartition(NOW, partitions(64)).unwrap());
    let owned: BTreeSet<_> = split.balance().iter().map(|load| load.owned).collect();
    assert_eq!(owned, [38, 39].into());
}

#[test]
fn a_number_without_a_way_is_refused() {
    let refused =
        |strategy, from, to| five(strategy, from).repartition(NOW, partitions(to)).unwrap_err();
    assert!(matches!(refused(Strategy::Balanced, 8, 12), RingError::NotAPowerOfTwo { .. }));
    assert!(matches!(refused(Strategy::Modulo, 997, 991), RingError::NoCommonMultiple { .. }));
}

#[test]
fn the_owners_follow_the_largest_replica_count_but_not_below_their_first_number() {
    let n = |ring: &Ring| ring.definitions().unwrap()["a"].n;
    let rings = way(altered(&five(Strategy::Balanced, 8), 5));
    assert!(rings.iter().all(|ring| n(ring) <= ring.replicas()), "the owners come first");
    let more = rings.last().unwrap();
    assert_eq!((n(more), more.replicas()), (5, 5));
    let fewer = end(altered(more, 2));
    assert_eq!((n(&fewer), fewer.replicas()), (2, 3));
}

#[test]
fn a_change_that_is_given_up_at_any_step_ends_where_it_began() {
    let first = five(Strategy::Modulo, 8);
    let shape = |ring: &Ring| (ring.partitions(), ring.replicas(), ring.definitions().cloned());
    for ordered in [first.repartition(NOW, partitions(6)).unwrap(), altered(&first, 5)] {
        let is_open = |ring: &&Ring| ring.goal().is_some_and(|goal| *goal != Goal::Balance);
        for ring in way(ordered).iter().filter(is_open) {
            let undone = end(ring.give_up(NOW));
            assert_eq!((shape(&undone), undone.is_held()), (shape(&first), false));
        }
    }
}

#[test]
fn a_merge_that_is_given_up_leaves_the_partitions_spread() {
    let first = five(Strategy::Balanced, 32);
    let owned = |ring: &Ring| {
        Vec::from_iter(ring.members().iter().map(|it| ring.owned_by(it.seat()).count()))
    };
    let is_open = |ring: &&Ring| ring.partitions() == first.partitions();
    for ring in way(first.repartition(NOW, partitions(2)).unwrap()).iter().filter(is_open) {
        let owned = owned(&end(ring.give_up(NOW)));
        assert!(owned.iter().all(|count| (19..=20).contains(count)), "{owned:?}");
    }
}

#[test]
fn any_other_ring_ends_a_pause() {
    let paused =
        five(Strategy::Balanced, 8).repartition(NOW, partitions(16)).unwrap().step(NOW).unwrap();
    let seat = paused.members()[0].seat();
    for next in [paused.resume(NOW, true), paused.depose(NOW, vec![seat]), paused.give_up(NOW)] {
        assert!(paused.is_paused() && !next.is_paused());
        assert!(next.partitions().iter().all(|it| next.layout_epoch(it) == next.epoch()));
    }
}
