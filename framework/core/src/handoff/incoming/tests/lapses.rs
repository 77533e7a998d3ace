//! Replicas whose other owners have lapsed.

use super::*;
use crate::peer::PageMarks;

impl World {
    /// One of `nodes` owners that has lapsed.
    fn lapsed(nodes: usize) -> Self {
        let mut world = Self::of(nodes);
        world.want(Wants { retained: ReplicaCounts::ALL, ..FILL });
        world
    }

    /// The owner responds that it has lapsed.
    fn has_lapsed(&mut self, index: usize, has_later_deletes: bool) {
        if !self.asked.iter().any(|(to, ..)| *to == self.owner(index)) {
            self.pass(RETRY_PAUSE);
        }
        let (id, _) = self.take_asked(index).expect("was asked");
        let marks = Some(PageMarks { has_lapsed: true, ..PageMarks::default() }.into());
        let response =
            Response::Copied { records: Vec::new(), upto: None, is_recovering: false, marks };
        let answer = In::Answer { from: self.owner(index), id, response };
        self.copying.handle(self.now, answer, &mut Outbox::new());
        self.tell(In::Merged { id, news: has_later_deletes.into() });
    }
}

#[test]
fn of_two_lapsed_owners_the_one_with_the_latest_deletes_needs_no_source() {
    for has_later_deletes in [false, true] {
        let mut world = World::lapsed(3);
        world.has_lapsed(1, has_later_deletes);
        assert_eq!(world.has_caught_up(), !has_later_deletes);
    }
}

#[test]
fn two_lapsed_owners_of_five_may_both_have_missed_a_collection() {
    let mut world = World::lapsed(5);
    world.has_lapsed(1, false);
    assert!(!world.has_caught_up());
    world.has_lapsed(2, false);
    assert!(world.has_caught_up());
}

#[test]
fn a_lapsed_owner_is_neither_a_source_nor_lost_for_one_that_has_lost_its_records() {
    let mut world = World::of(3);
    world.has_lapsed(1, false);
    world.has_lapsed(2, false);
    assert!(!world.has_caught_up() && !world.copying.was_forgotten(PartitionId(0)));
}

#[test]
fn a_copy_that_begins_anew_forgets_who_had_no_later_deletes() {
    let mut world = World::lapsed(5);
    world.has_lapsed(1, false);
    world.tell(In::CopyAnew(PartitionId(0)));
    world.asked.clear();
    world.want(Wants { retained: ReplicaCounts::ALL, ..FILL });
    world.has_lapsed(2, false);
    assert!(!world.has_caught_up());
}
