//! Former owners, and what a merge of partitions means for their records.

use super::collections::{collected, past};
use super::*;

impl World {
    /// The replica `index` of `ring`, which has inherited the records from as many `parts` like this one.
    fn passed_on(mut self, index: usize, parts: usize, ring: Arc<Ring>) -> Self {
        let seat = ring.preference(PartitionId(0))[index];
        let mut next = Self::new(seat, NodeId::default(), ring.clone());
        next.store.collect_after(Some(Duration::from_secs(1)));
        next.store.note_changes();
        next.store.table.fill(self.store.drain().collect());
        let mut part = self.store.heritage();
        if !next.ring.has_replica(PartitionId(0), seat) {
            part.place = Default::default();
        }
        next.store.inherit(Heritage::of(self.now, &vec![&part; parts]), &[]);
        next.tell(In::Ring(ring));
        next
    }

    /// A former owner of as many `parts`, which have been merged.
    fn former(parts: usize) -> Self {
        let world = Self::agreed();
        let ring = world.ring.clone();
        world.passed_on(3, parts, ring)
    }

    /// The ring without the first owner, in which the former owner is a target.
    fn moving(&self) -> Ring {
        let first = self.ring.preference(PartitionId(0))[0];
        let others = self.ring.members().iter().filter(|it| it.seat() != first);
        self.ring.begin(Wall(7), others.cloned().collect()).unwrap()
    }

    fn follow(&mut self, ring: Ring) -> Vec<Out> {
        self.ring = ring.into();
        self.tell(In::Ring(self.ring.clone()))
    }

    fn set_aside(&self) -> usize {
        let changes = self.store.changes.iter().flatten();
        changes.filter(|it| matches!(it, Change::SetAside { .. })).count()
    }
}

/// A ring with agreed records that is not finalized, and so has no generations.
fn unfinalized() -> Arc<Ring> {
    let ring = Ring::clone(&sample::ring(&["a", "b", "c", "d"]));
    ring.founded_with([sample::APP.to_owned()].into()).into()
}

#[test]
fn a_former_owner_keeps_its_agreed_records_through_a_merge_and_sets_them_aside_for_a_generation() {
    for parts in [1, 2] {
        let mut former = World::former(parts);
        assert!(former.store.registers().0.is_empty());
        assert!(former.has("a") && former.store.is_orphaned());
        assert_eq!(former.renew(&[]), ([None; 3], Some(Loss::Superseded(2))));
        assert_eq!(former.set_aside(), 2);
    }
}

#[test]
fn a_former_owner_that_is_an_owner_again_sets_aside_what_predates_a_merge() {
    for (parts, set_aside) in [(1, 0), (2, 2)] {
        let mut former = World::former(parts);
        let told = former.follow(former.moving().settle(Wall(8)));
        let is_told = told.iter().any(|it| matches!(it, Out::Lost(Loss::Superseded(2))));
        assert_eq!(
            (former.set_aside(), is_told, former.has("a")),
            (set_aside, parts > 1, parts == 1)
        );
        assert!(!former.store.provenance().predates_merge);
    }
}

#[test]
fn a_target_gives_up_what_predates_a_merge_for_the_first_page_of_an_owner_that_has_caught_up() {
    let mut former = World::former(2);
    former.follow(former.moving());
    let marks = Watermarks { fence: past(5), ..Watermarks::NONE };
    former.take_page(Vec::new(), marks, true);
    assert!(former.has("a"));
    let is_anew = |told: Vec<Out>| told.iter().any(|it| matches!(it, Out::CopyAnew));
    assert!(is_anew(former.take_page(Vec::new(), marks, false)));
    assert!(!former.has("a") && former.set_aside() == 0);
    assert!(!is_anew(former.take_page(Vec::new(), marks, false)));
    assert!(!former.restarted().store.provenance().predates_merge);
}

#[test]
fn of_records_that_are_not_agreed_it_gives_up_only_those_below_the_fence() {
    for (parts, fence, is_kept) in [(1, 40, true), (2, 5, true), (2, 40, false)] {
        let mut world = World::agreed();
        world.store.acceptor.registers.0.clear();
        let ring = world.ring.clone();
        let mut former = world.passed_on(3, parts, ring);
        former.follow(former.moving());
        former.take_page(Vec::new(), Watermarks { fence: past(fence), ..Watermarks::NONE }, false);
        assert_eq!(former.has("a"), is_kept);
    }
}

#[test]
fn that_records_predate_a_merge_is_persisted_and_inherited() {
    let former = World::former(2);
    let changes = former.store.changes.iter().flatten();
    let last = changes.filter_map(|it| match it {
        Change::Record { key, record, .. } if key.is_empty() => {
            Heritage::decode(record.value.as_ref()?)
        }
        _ => None,
    });
    let persisted = last.last().unwrap();
    assert!(persisted.provenance.predates_merge);
    assert!(
        Heritage::of(former.now, &[&Heritage::default(), &persisted]).provenance.predates_merge
    );
    let ring = former.ring.clone();
    assert!(former.passed_on(3, 1, ring).store.provenance().predates_merge);
}

#[test]
fn a_target_that_counts_has_nothing_that_predates_a_merge() {
    let (mut empty, mut joined) = (World::former(2), World::former(2));
    empty.store.table.clear();
    empty.follow(empty.moving());
    joined.follow(joined.moving());
    joined.tell(In::Joined(ReplicaCounts::ALL));
    for world in [empty, joined] {
        assert!(world.store.place.counts() && !world.store.provenance().predates_merge);
    }
}

#[test]
fn a_former_owner_that_drops_its_records_forgets_what_they_were() {
    let mut world = World::agreed();
    world.store.checkpointer.provenance.deleted_below = past(20);
    let ring = world.ring.clone();
    let mut former = world.passed_on(3, 1, ring);
    assert!(former.store.provenance().had_registers);
    former.tell(In::Drop);
    assert_eq!(former.store.provenance(), Provenance::default());
}

#[test]
fn an_owner_keeps_its_records_through_a_merge_and_when_it_leaves_later() {
    let world = World::agreed();
    let ring = world.ring.clone();
    let mut owner = world.passed_on(0, 2, ring.clone());
    assert!(owner.has("a"));
    assert_eq!(owner.store.provenance(), Provenance::default());
    let others =
        ring.members().iter().filter(|it| it.seat() != owner.store.seat).cloned().collect();
    owner.tell(In::Ring(ring.begin(Wall(7), others).unwrap().settle(Wall(8)).into()));
    assert!(owner.store.place.is_outsider() && owner.has("a"));
}

#[test]
fn without_generations_a_replica_notes_only_a_merge_and_keeps_its_agreed_records() {
    for index in [0, 3] {
        let mut world = World::agreed();
        world.store.collector.marks = collected(5);
        let mut world = world.passed_on(index, 2, unfinalized());
        world.roll_back(3);
        if index == 0 {
            world.copy_nothing(past(40), false);
        }
        assert!(world.has("a"));
        let noted = Provenance { predates_merge: index == 3, ..Provenance::default() };
        assert_eq!(world.store.provenance(), noted);
        if index == 3 {
            world.follow(world.moving().settle(Wall(8)));
            assert!(world.has("a") && world.store.provenance() == Provenance::default());
        }
    }
}
