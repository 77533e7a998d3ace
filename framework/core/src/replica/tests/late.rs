//! Which tombstones outlast the collection whose fence they arrive below, and when a sole owner collects.

use super::*;
use crate::record::Record;
use crate::watermarks::{Watermark, Watermarks};

const OWNER: usize = 1;
const FORMER_OWNER: usize = 3;

fn fence() -> Watermark {
    Watermark::past(freshness(50))
}

fn tombstone(freshness: Freshness) -> Entry {
    Entry { key: table_key_of("k"), record: Record { freshness, value: None } }
}

impl World {
    /// An owner that holds a value, and knows the fence.
    fn fenced() -> Self {
        let mut world = Self::primary();
        world.apply(vec![entry("k", 1, 10)]);
        world.raise(Watermarks { fence: fence(), ..Watermarks::NONE });
        world
    }

    fn raise(&mut self, marks: Watermarks) {
        self.store.set_marks(self.now, marks, &mut Outbox::new());
    }

    fn collect_upto(&mut self, mark: Watermark) {
        self.raise(Watermarks { fence: mark, complete: mark, collected: mark, ..Watermarks::NONE });
    }

    fn take_from(&mut self, peer: usize, entry: Entry) {
        let (partition, records) = (PartitionId(0), vec![entry]);
        let apply = Request::Apply { partition, records, as_primary: false, is_write: false };
        assert_eq!(self.asked_by(peer, apply), Response::Applied);
    }

    fn held(&self) -> Option<Freshness> {
        self.store.table.get(&table_key_of("k")).map(|it| it.freshness)
    }
}

#[test]
fn a_late_tombstone_lasts_until_the_next_collection() {
    let retired = Freshness { touched: Stamp(20), ..freshness(10) };
    for (sender, late) in [(FORMER_OWNER, freshness(20)), (OWNER, retired)] {
        for is_collected_first in [false, true] {
            let mut world = World::fenced();
            if is_collected_first {
                world.collect_upto(fence());
            }
            world.take_from(sender, tombstone(late));
            world.collect_upto(fence());
            let kept = Freshness { touched: fence().stamp, ..late };
            assert_eq!((world.held(), world.read("k")), (Some(kept), None));
            world.collect_upto(Watermark::past(kept));
            assert_eq!(world.held(), None);
        }
    }
}

#[test]
fn other_tombstones_go_with_the_collection_that_covers_them() {
    let expired = Freshness { expires: 1, ..freshness(20) };
    let past_expiry = fence().join(Watermark::past(expired));
    for (sender, freshness) in [(OWNER, freshness(20)), (FORMER_OWNER, expired)] {
        let mut world = World::fenced();
        world.raise(Watermarks { fence: past_expiry, ..Watermarks::NONE });
        world.take_from(sender, tombstone(freshness));
        world.collect_upto(past_expiry);
        assert_eq!(world.held(), None);
    }
    let mut world = World::fenced();
    world.take_from(OWNER, tombstone(freshness(20)));
    world.take_from(FORMER_OWNER, tombstone(freshness(20)));
    world.collect_upto(fence());
    assert_eq!(world.held(), None, "an owner had it");
}

#[test]
fn a_late_tombstone_outranks_no_later_touch_of_its_version() {
    let mut world = World::fenced();
    world.take_from(FORMER_OWNER, tombstone(freshness(20)));
    let mut amended = entry("k", 2, 20);
    amended.record.freshness.touched = Stamp(30);
    world.take_from(OWNER, amended);
    world.collect_upto(fence());
    assert_eq!(world.read("k"), Some(2));
}

#[test]
fn a_sole_owner_collects_nothing_while_a_member_speaks_an_old_wire() {
    let (ring, grace) = (sample::ring(&["a"]), Duration::from_secs(1));
    let mut world = World::new(sample::seat("a"), NodeId::default(), Arc::clone(&ring));
    world.store.collect_after(Some(grace));
    world.tell(In::Ring(ring));
    world.take_from(0, tombstone(freshness(20)));
    world.tell(In::OldWire(true));
    world.pass(grace);
    assert_eq!(world.held(), Some(freshness(20)));
    world.tell(In::OldWire(false));
    world.pass(grace);
    assert_eq!(world.held(), None);
}

#[test]
fn an_owner_among_others_raises_the_fence_while_a_member_speaks_an_old_wire() {
    let (mut world, grace) = (World::primary(), Duration::from_secs(1));
    world.store.collect_after(Some(grace));
    world.tell(In::OldWire(true));
    world.take_from(OWNER, tombstone(freshness(20)));
    world.pass(grace);
    assert!(world.store.watermarks().fence.covers(freshness(20)));
}

#[test]
fn a_value_that_a_former_owner_hands_over_below_the_fence_stays() {
    let mut world = World::fenced();
    world.take_from(FORMER_OWNER, entry("k", 2, 20));
    world.collect_upto(fence());
    assert_eq!(world.read("k"), Some(2));
}

#[test]
fn a_tombstone_above_the_fence_is_not_late() {
    let (mut world, above) = (World::fenced(), freshness(60));
    world.take_from(FORMER_OWNER, tombstone(above));
    world.collect_upto(Watermark::past(above));
    assert_eq!(world.held(), None);
}

#[test]
fn a_former_owners_tombstone_is_not_late_if_it_replaces_nothing() {
    let mut world = World::primary();
    world.raise(Watermarks { fence: fence(), ..Watermarks::NONE });
    world.take_from(FORMER_OWNER, tombstone(freshness(20)));
    world.collect_upto(fence());
    assert_eq!(world.held(), None);
}

#[test]
fn an_agreed_tombstone_is_not_late() {
    let mut world = World::fenced();
    let agreed = world.ring.agree_on(Wall::default(), [sample::APP.to_owned()].into());
    world.ring = Arc::new(agreed);
    world.tell(In::Ring(Arc::clone(&world.ring)));
    world.store.checkpointer.provenance.had_registers = true;
    world.take_from(FORMER_OWNER, tombstone(freshness(20)));
    world.collect_upto(fence());
    assert_eq!(world.held(), None);
}

#[test]
fn a_late_tombstone_is_touched_as_soon_as_the_replica_is_complete() {
    let (mut world, late) = (World::fenced(), freshness(20));
    world.take_from(FORMER_OWNER, tombstone(late));
    world.raise(Watermarks { fence: fence(), complete: fence(), ..Watermarks::NONE });
    assert_eq!(world.held(), Some(Freshness { touched: fence().stamp, ..late }));
}

#[test]
fn a_late_tombstone_waits_for_a_lapsed_owner() {
    let (mut world, late) = (World::fenced(), freshness(20));
    world.take_from(FORMER_OWNER, tombstone(late));
    let marks = Watermarks { fence: fence(), complete: fence(), ..Watermarks::NONE };
    world.raise(marks.lagging(Epoch(1), Watermark::NONE));
    assert_eq!(world.held(), Some(late));
}

#[test]
fn a_tombstone_that_arrives_during_a_lapse_is_touched_once_all_owners_have_collected() {
    let (mut world, late) = (World::fenced(), freshness(20));
    let marks = Watermarks { fence: fence(), complete: fence(), ..Watermarks::NONE };
    world.raise(marks.lagging(Epoch(1), Watermark::NONE));
    world.take_from(FORMER_OWNER, tombstone(late));
    assert_eq!(world.held(), Some(late));
    world.raise(Watermarks { collected: fence(), ..marks }.lagging(Epoch(1), fence()));
    assert_eq!(world.held(), Some(Freshness { touched: fence().stamp, ..late }));
}

#[test]
fn a_late_tombstone_keeps_its_fence_through_a_partial_completion() {
    let [complete, next] = [30, 100].map(|it| Watermark::past(freshness(it)));
    let (mut world, late) = (World::fenced(), freshness(20));
    world.take_from(FORMER_OWNER, tombstone(late));
    world.raise(Watermarks { fence: next, complete, ..Watermarks::NONE });
    world.raise(Watermarks { fence: next, complete: next, ..Watermarks::NONE });
    assert_eq!(world.held(), Some(Freshness { touched: fence().stamp, ..late }));
}

#[test]
fn a_late_tombstone_goes_with_the_records() {
    let mut world = World::fenced();
    world.take_from(FORMER_OWNER, tombstone(freshness(20)));
    world.store.clear();
    world.collect_upto(fence());
    assert_eq!(world.held(), None);
}

#[test]
fn a_late_tombstone_follows_the_completion_up_to_the_fence() {
    let (late, next) = (freshness(20), Watermark::past(freshness(100)));
    let mut world = World::fenced();
    world.raise(Watermarks { fence: next, complete: fence(), ..Watermarks::NONE });
    world.take_from(FORMER_OWNER, tombstone(late));
    assert_eq!(world.held(), Some(Freshness { touched: fence().stamp, ..late }));
    world.collect_upto(next);
    assert_eq!(world.held(), Some(Freshness { touched: next.stamp, ..late }));
    assert!(world.store.collector.late.is_empty());
}

#[test]
fn a_late_tombstone_is_collected_although_the_fence_stays_ahead() {
    let [second, third] = [100, 150].map(|it| Watermark::past(freshness(it)));
    let mut world = World::fenced();
    world.take_from(FORMER_OWNER, tombstone(freshness(20)));
    let [complete, collected] = [second, fence()];
    world.raise(Watermarks { fence: third, complete, collected, ..Watermarks::NONE });
    assert_eq!(world.held(), Some(Freshness { touched: fence().stamp, ..freshness(20) }));
    world.raise(Watermarks {
        fence: third,
        complete: third,
        collected: second,
        ..Watermarks::NONE
    });
    assert_eq!(world.held(), None);
}

#[test]
fn a_restart_takes_the_tombstones_of_the_running_collection_for_late() {
    let expired = Freshness { expires: 1, ..freshness(30) };
    let (complete, fence) =
        (Watermark::past(freshness(20)), fence().join(Watermark::past(expired)));
    for (freshness, is_late) in [(freshness(30), true), (freshness(20), false), (expired, false)] {
        let mut before = World::primary();
        before.raise(Watermarks { fence, complete, ..Watermarks::NONE });
        let mut world = World::new(before.store.seat, NodeId::default(), Arc::clone(&before.ring));
        world.store.restore(before.store.place.persisted());
        let value = Some(before.store.metadata().encode(Vec::new()).into());
        world.store.load(Watermarks::KEY, Record { freshness: Freshness::NONE, value }.view());
        world.store.load(&table_key_of("k"), tombstone(freshness).record.view());
        world.tell(In::Ring(before.ring));
        world.collect_upto(fence);
        assert_eq!(
            world.held(),
            is_late.then_some(Freshness { touched: fence.stamp, ..freshness })
        );
    }
}

#[test]
fn a_replica_that_lags_or_has_not_caught_up_recalls_its_late_tombstones() {
    let fenced = Watermarks { fence: fence(), ..Watermarks::NONE };
    let lagging = Watermarks { complete: fence(), ..fenced }.lagging(Epoch(1), Watermark::NONE);
    let (late, next) = (freshness(20), Watermark { epoch: Epoch(2), ..fence() });
    for (mut before, marks) in [(World::primary(), lagging), (World::of(1, true), fenced)] {
        before.raise(marks);
        let node = before.ring.member(before.store.seat).unwrap().id;
        let mut world = World::new(before.store.seat, node, Arc::clone(&before.ring));
        world.store.restore(before.store.place.persisted());
        let value = Some(before.store.metadata().encode(Vec::new()).into());
        world.store.load(Watermarks::KEY, Record { freshness: Freshness::NONE, value }.view());
        world.store.load(&table_key_of("k"), tombstone(late).record.view());
        world.tell(In::Ring(before.ring));
        world.collect_upto(next);
        assert_eq!(world.held(), Some(Freshness { touched: fence().stamp, ..late }), "{marks:?}");
    }
}

#[test]
fn a_new_layout_makes_no_tombstone_late() {
    let mut world = World::fenced();
    world.take_from(OWNER, tombstone(freshness(20)));
    let deposed = world.ring.depose(Wall::default(), vec![world.store.seat]);
    world.tell(In::Ring(Arc::new(deposed)));
    world.collect_upto(fence());
    assert_eq!(world.held(), None);
}
