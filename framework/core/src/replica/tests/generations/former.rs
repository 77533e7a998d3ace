//! Former owners, and what a merge of partitions means for their records.

use super::collections::{collected, past};
use super::*;
use crate::table::memory::{Grid, Latest};

impl World {
    /// The replica `index` of `ring`, which has inherited the records from as many `parts` like this one.
    fn passed_on(mut self, index: usize, parts: usize, ring: Arc<Ring>) -> Self {
        let seat = ring.preference(PartitionId(0))[index];
        let mut next = Self::new(seat, NodeId::default(), ring.clone());
        next.store.collect_after(Some(Duration::from_secs(1)));
        next.store.note_changes();
        let (partitions, apps) = (ring.partitions(), &self.store.apps.clone());
        let grid = Grid { positions: partitions.positions(PartitionId(0)), partitions };
        let (sorted, loose) = self.store.divide(partitions);
        let latest;
        (next.store.table, latest) = PartedTable::join((grid, apps), sorted, loose);
        let mut part = self.store.metadata();
        if !next.ring.has_replica(PartitionId(0), seat) {
            part.place = Default::default();
        }
        next.store.inherit(ReplicaMetadata::of(self.now, &vec![&part; parts]), &[], latest);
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
            ReplicaMetadata::decode(record.value.as_ref()?)
        }
        _ => None,
    });
    let persisted = last.last().unwrap();
    assert!(persisted.provenance.predates_merge);
    assert!(
        ReplicaMetadata::of(former.now, &[&ReplicaMetadata::default(), &persisted])
            .provenance
            .predates_merge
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
    world.store.raise_checked_fence(past(20));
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
    }
}

#[test]
fn a_merge_is_noted_if_all_parts_are_outsiders_or_any_has_noted_one() {
    let outsider = ReplicaMetadata::default();
    let (mut owner, mut joined, mut noted) = (outsider.clone(), outsider.clone(), outsider.clone());
    (owner.place.is_owner, joined.place.joined) = (true, ReplicaCounts::ALL);
    noted.provenance.predates_merge = true;
    for (parts, predates) in [
        ([&outsider, &outsider], true),
        ([&outsider, &owner], false),
        ([&joined, &joined], false),
        ([&owner, &noted], true),
    ] {
        assert_eq!(ReplicaMetadata::of(Now::default(), &parts).provenance.predates_merge, predates);
    }
}

#[test]
fn a_replica_without_records_persists_nothing_about_a_merge() {
    let mut empty = World::former(1);
    empty.tell(In::Drop);
    let part = empty.store.metadata();
    empty.store.inherit(ReplicaMetadata::of(empty.now, &[&part, &part]), &[], Latest::default());
    assert!(!empty.store.provenance().predates_merge);
}

#[test]
fn without_collections_a_target_counts_at_once_and_gives_up_nothing() {
    let mut former = World::former(2);
    former.store.collect_after(None);
    former.follow(former.moving());
    former.copy_nothing(past(40), false);
    assert!(former.store.place.counts() && former.has("a"));
}

#[test]
fn an_unnamed_node_keeps_what_predates_a_merge() {
    let mut former = World::former(2);
    let other = Member { id: NodeId(5), ..former.ring.member(former.store.seat).unwrap().clone() };
    former.follow(former.moving().settle(Wall(8)).replace(Wall(9), &[other]));
    assert!(former.has("a") && former.store.provenance().predates_merge);
}

#[test]
fn a_target_gives_up_its_votes_and_watermarks_and_takes_nothing_from_that_page() {
    let mut former = World::former(2);
    former.follow(former.moving());
    former.store.acceptor.registers = World::agreed().store.registers().clone();
    former.store.collector.marks = collected(5);
    former.store.set_checkpoint(Checkpoint::Unknown);
    let marks = Watermarks { fence: past(40), ..Watermarks::NONE };
    let told = former.take_page(vec![entry("c", 3, 50)], marks, false);
    assert!(told.iter().any(|it| matches!(it, Out::Wants(Wants { join: true, .. }))));
    assert!(former.store.registers().0.is_empty() && former.is_whole() && !former.has("c"));
    assert_eq!(former.store.watermarks(), Watermarks::NONE);
}

/// A former owner of two merged parts. Its records are not agreed, and `b` is a tombstone.
fn plain_former() -> World {
    let mut world = World::agreed();
    world.store.acceptor.registers.0.clear();
    let mut deleted = entry("b", 0, 20);
    deleted.record.value = None;
    world.store.table.put(&deleted.key, deleted.record.view());
    let ring = world.ring.clone();
    world.passed_on(3, 2, ring)
}

#[test]
fn values_and_tombstones_below_the_fence_are_removed_from_the_disk_too() {
    let mut former = plain_former();
    former.follow(former.moving());
    former.take_page(Vec::new(), Watermarks { fence: past(40), ..Watermarks::NONE }, false);
    for name in ["a", "b"] {
        let mut changes = former.store.changes.iter().flatten();
        let wanted = table_key_of(name);
        assert!(changes.any(|it| matches!(it, Change::Removed { key, .. } if *key == wanted)));
    }
}

#[test]
fn that_nothing_predates_a_merge_any_more_is_persisted() {
    let ends: [fn(&mut World); 2] = [
        |it| _ = it.copy_nothing(past(5), false),
        |it| _ = it.tell(In::Joined(ReplicaCounts::ALL)),
    ];
    for end in ends {
        let mut former = World::agreed().passed_on(3, 2, unfinalized());
        former.follow(former.moving());
        former.store.set_checkpoint(Checkpoint::Whole);
        former.store.take_changes(&mut Vec::new());
        end(&mut former);
        assert!(former.store.acceptor.is_dirty && !former.store.provenance().predates_merge);
    }
}

#[test]
fn a_new_layout_leaves_changed_registers_to_be_persisted() {
    let mut world = World::agreed();
    assert!(world.store.acceptor.is_dirty);
    world.store.follow_merge(&mut Outbox::new());
    assert!(world.store.acceptor.is_dirty);
}

#[test]
fn an_heir_sets_aside_what_predates_a_merge_before_it_looks_at_its_checkpoint() {
    let mut former = World::former(2);
    former.store.set_checkpoint(Checkpoint::Unknown);
    former.ring = former.moving().settle(Wall(8)).into();
    assert_eq!(former.renew(&[]), ([None; 3], Some(Loss::Superseded(2))));
}

#[test]
fn an_owner_again_sets_its_other_records_aside_too() {
    for mut former in [plain_former(), World::agreed().passed_on(3, 2, unfinalized())] {
        former.follow(former.moving().settle(Wall(8)));
        assert!(former.store.table().stats().is_empty() && former.set_aside() > 0);
        assert_eq!(former.store.provenance(), Provenance::default());
    }
}

#[test]
fn only_the_fence_of_the_owner_decides_what_a_target_gives_up() {
    let mut former = plain_former();
    former.follow(former.moving());
    former.store.collector.marks.fence = past(40);
    former.copy_nothing(past(5), false);
    assert!(former.has("a"));
}

#[test]
fn after_a_recovery_a_former_owner_keeps_its_other_records_and_sets_a_copy_aside_once() {
    for (ring, index) in [(World::agreed().ring, 3), (unfinalized(), 3), (unfinalized(), 0)] {
        let mut world = World::agreed();
        world.store.acceptor.registers.0.clear();
        let mut world = world.passed_on(index, 1, ring);
        let told = world.follow(world.ring.recover(Wall(5), &[], world.store.seat));
        let is_told = told.iter().any(|it| matches!(it, Out::Lost(Loss::Doubtful(2))));
        world.follow(world.moving());
        assert!(world.has("a"));
        assert_eq!((is_told, world.set_aside()), if index == 3 { (true, 2) } else { (false, 0) });
    }
}

#[test]
fn a_former_owner_sets_a_copy_aside_if_only_the_generation_shows_the_recovery() {
    let mut world = World::agreed();
    world.store.acceptor.registers.0.clear();
    let ring = world.ring.clone();
    let mut former = world.passed_on(3, 1, ring);
    former.follow(former.ring.renew(Wall(5), &[PartitionId(0)], &[]).finalize(Wall(6)));
    assert!(former.has("a") && former.set_aside() == 2);
}

fn loss_in(told: &[Out]) -> Option<Loss> {
    told.iter().find_map(|it| if let Out::Lost(loss) = it { Some(*loss) } else { None })
}

#[test]
fn after_a_recovery_an_unnamed_node_sets_a_copy_aside() {
    let mut former = World::agreed().passed_on(3, 1, unfinalized());
    let other = Member { id: NodeId(5), ..former.ring.member(former.store.seat).unwrap().clone() };
    former.follow(former.moving().settle(Wall(8)).replace(Wall(9), &[other]));
    let told = former.follow(former.ring.recover(Wall(10), &[], former.store.seat));
    assert_eq!(loss_in(&told), Some(Loss::Doubtful(2)));
}

#[test]
fn a_recovery_shows_in_a_later_ring_too_and_is_no_loss_without_records() {
    for (is_empty, loss) in [(false, Some(Loss::Doubtful(2))), (true, None)] {
        let mut former = World::agreed().passed_on(3, 1, unfinalized());
        if is_empty {
            former.tell(In::Drop);
        }
        let (seat, first) = (former.store.seat, former.ring.preference(PartitionId(0))[0]);
        let later = former.ring.recover(Wall(5), &[], seat).depose(Wall(6), vec![first]);
        assert_eq!(loss_in(&former.follow(later)), loss);
    }
}

#[test]
fn an_evicted_value_is_set_aside_before_it_is_removed_from_the_disk() {
    let mut former = World::former(2);
    // The first round may spare it.
    for _ in 0..2 {
        former.store.evict(u64::MAX, &|_| false);
    }
    former.follow(former.moving().settle(Wall(8)));
    let (mut changes, a) = (former.store.changes.iter().flatten(), table_key_of("a"));
    assert!(
        changes.any(|it| matches!(it, Change::SetAside { key, record: None, .. } if *key == a))
    );
    assert!(changes.any(|it| matches!(it, Change::Removed { key, .. } if *key == a)));
}

#[test]
fn a_disinherited_owner_gives_up_its_votes_and_its_place() {
    let mut world = World::agreed();
    assert_eq!(world.store.disinherit(), Some(Loss::Superseded(2)));
    assert!(world.store.registers().0.is_empty() && !world.store.has_caught_up());
}

#[test]
fn disinherited_tombstones_are_dropped_and_are_no_loss() {
    let mut former = plain_former();
    former.store.table.remove(&table_key_of("a"));
    assert_eq!(former.store.disinherit(), None);
    assert!(!former.has("b"));
}

#[test]
fn a_former_owner_takes_no_hint_among_records_that_predate_a_merge() {
    for parts in [1, 2] {
        let mut former = World::former(parts);
        former.store.set_apps(&sample::loose_apps());
        former.store.take_hints_for(Some(Duration::from_secs(1)));
        let request = execute(&set("c", 3), Some(50));
        former.tell(In::Request { from: former.peer(), id: ID, epoch: former.since(), request });
        assert_eq!(
            (former.store.hints.refused, former.has("c")),
            if parts == 1 { (0, true) } else { (1, false) }
        );
    }
}
