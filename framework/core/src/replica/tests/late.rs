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
    world.tell(In::OldWire(true));
    world.take_from(0, tombstone(freshness(20)));
    world.pass(grace);
    assert_eq!(world.held(), Some(freshness(20)));
    world.tell(In::OldWire(false));
    world.pass(grace);
    assert_eq!(world.held(), None);
}
