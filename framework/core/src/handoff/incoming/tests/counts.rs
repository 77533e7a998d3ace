//! Recovery of records that fewer than all owners keep.

use super::*;

/// The owner at `place` among five, just started. The replica counts `counts` are also in use.
fn one_of_five(place: usize, counts: &[u8]) -> World {
    let ring = sample::ring_with(1, 5, &["a", "b", "c", "d", "e"]);
    let seat = ring.preference(PartitionId(0))[place];
    let mut world = World::at(seat, ring, counts, Settings::default());
    world.want(FILL);
    world
}

/// Answers requests for a while with empty pages, except that each owner in `lost` is recovering
/// and has more than a page.
fn answer_all(world: &mut World, lost: &[usize]) {
    for _ in 0..20 {
        match (0..5).find(|it| world.asked.iter().any(|to| to.0 == world.owner(*it))) {
            Some(owner) if lost.contains(&owner) => {
                world.answer(owner, vec![entry("k", 1, 10)], true, true);
            }
            Some(owner) => world.is_same(owner),
            None => world.pass(RETRY_PAUSE),
        }
    }
}

#[test]
fn records_that_lie_on_few_owners_are_copied_from_enough_of_those() {
    let mut world = one_of_five(0, &[3]);
    // A write that two of the first three owners acknowledged may be on none of these.
    for owner in [2, 3, 4] {
        world.has_data(owner);
    }
    assert!(!world.has_caught_up());
    world.has_data(1);
    assert!(world.has_caught_up());
}

#[test]
fn the_loss_of_most_owners_of_a_smaller_replica_count_is_reported_by_those() {
    // The replica count, this owner's place, the other owner that is lost, and what it reports.
    for (n, place, lost, is_forgotten, has_copied) in [
        (3, 0, 1, true, true),
        (3, 0, 3, false, true),
        (3, 3, 1, false, true),
        (4, 0, 1, false, true),
        (2, 1, 0, true, false),
        (1, 0, 4, true, false),
        (1, 1, 0, false, true),
    ] {
        let mut world = one_of_five(place, &[n]);
        world.hear_recovering(lost, 7);
        for _ in 0..20 {
            let asked = (0..5).find(|it| world.asked.iter().any(|to| to.0 == world.owner(*it)));
            match asked {
                Some(owner) => world.answer(owner, Vec::new(), false, owner == lost),
                None => world.pass(RETRY_PAUSE),
            }
        }
        assert!(world.has_caught_up(), "{n} {place} {lost}");
        let found =
            (world.copying.was_forgotten(PartitionId(0)), world.copying.has_copied(PartitionId(0)));
        assert_eq!(found, (is_forgotten, has_copied), "{n} {place} {lost}");
    }
}

#[test]
fn only_counts_for_fewer_than_all_owners_that_have_lost_a_majority_are_forgotten() {
    for (lost, wanted) in [(&[][..], &[1][..]), (&[2], &[1, 3]), (&[1, 2], &[1, 2, 3, 4])] {
        let mut world = one_of_five(0, &[]);
        world.want(Wants { generation: crate::replica::Generation::Running, ..FILL });
        answer_all(&mut world, lost);
        let found = world.copying.forgotten_among(PartitionId(0), ReplicaCounts::ALL);
        assert_eq!(found, wanted.iter().copied().collect(), "{lost:?}");
    }
}

#[test]
fn the_loss_of_most_owners_of_a_smaller_replica_count_waits_for_no_salvage() {
    let mut world = one_of_five(0, &[3]);
    answer_all(&mut world, &[1]);
    assert!(world.copying.was_forgotten(PartitionId(0)));
    assert!(world.has_caught_up());
}

#[test]
fn the_smallest_replica_count_that_is_lost_decides_whose_copy_counts() {
    let mut world = one_of_five(0, &[1, 3]);
    answer_all(&mut world, &[1]);
    assert!(world.copying.was_forgotten(PartitionId(0)));
    assert!(!world.copying.has_copied(PartitionId(0)), "the third owner never kept those of n = 1");
}

#[test]
fn a_lost_owner_beyond_a_smaller_replica_count_does_not_end_the_wait_for_one_within() {
    let mut world = one_of_five(0, &[3]);
    world.hear_recovering(3, 7);
    // The third owner is silent, and may have the only copy of a write to the first three.
    let end = world.now.tick + GONE_AFTER * 2;
    while world.now.tick < end {
        let is_asked = |it: &usize| world.asked.iter().any(|to| to.0 == world.owner(*it));
        match [1, 3, 4].into_iter().find(is_asked) {
            Some(owner) => world.is_same(owner),
            None => world.pass(RETRY_PAUSE),
        }
    }
    assert!(!world.has_caught_up());
}

#[test]
fn a_late_owner_has_no_records_that_lie_on_the_first_few() {
    let mut world = one_of_five(4, &[3]);
    for owner in [0, 1, 3] {
        world.has_data(owner);
    }
    assert!(world.has_caught_up());
}
