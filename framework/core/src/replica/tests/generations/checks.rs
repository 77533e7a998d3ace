//! What an acceptor counts for after it has checked a change of a missing key.

use super::collections::past;
use super::*;
use crate::change::Check;

impl World {
    fn checked(mut self, stamp: u64) -> Self {
        self.step(Step::Check(Check { fence: past(stamp), ..Check::default() }.into()));
        self
    }

    fn apply_led_write(&mut self, record: Entry) -> Response {
        let (partition, records) = (PartitionId(0), vec![record]);
        self.asked(Request::Apply { partition, records, as_primary: false, is_write: true })
    }

    fn assert_fenced_at(&mut self, stamp: u64) {
        let answer = self.run(&set("new", 1), Some(stamp));
        assert_eq!(answer, Response::superseded(past(stamp).version()));
        assert!(matches!(self.run(&set("other", 1), Some(stamp + 1)), Response::Executed { .. }));
    }
}

#[test]
fn the_highest_fence_of_its_checks_outlives_a_restart() {
    // The first restart has it hold back its own fence.
    for mut world in [World::agreed(), World::agreed().restarted()] {
        world.store.note_changes();
        world.checked(50).checked(40).restarted().assert_fenced_at(50);
    }
}

#[test]
fn a_write_below_the_fence_does_not_count_even_if_a_repair_has_brought_it() {
    let mut world = World::agreed().checked(50);
    assert_eq!(world.apply(vec![entry("new", 1, 50)]), Response::Applied);
    world.assert_fenced_at(50);
}

#[test]
fn a_led_write_below_the_fence_does_not_count() {
    let mut world = World::agreed().checked(50);
    let answer = world.apply_led_write(entry("new", 1, 50));
    assert_eq!(answer, Response::superseded(past(50).version()));
    assert_eq!(world.apply_led_write(entry("new", 1, 51)), Response::Applied);
}

#[test]
fn a_led_touch_of_an_old_value_counts() {
    let mut touched = entry("a", 1, 10);
    touched.record.freshness.touched = Stamp(60);
    assert_eq!(World::agreed().checked(50).apply_led_write(touched), Response::Applied);
}

#[test]
fn no_write_is_led_below_the_fence_even_behind_a_newer_record() {
    let mut world = World::agreed().checked(50);
    world.apply(vec![entry("new", 1, 70)]);
    let (app, command) = (AppId::of(sample::APP), encode(&set("new", 2)));
    let (stamp, leader) = (version(50), Leader::Writer);
    let told = world.tell(In::ExecuteAndReplicate { id: ID, app, command, stamp, n: 3, leader });
    let refused =
        |it: &Out| matches!(it, Out::ExecutedAndReplicated { outcome: Err(Refusal::NotReady), .. });
    assert!(told.iter().any(refused), "{told:?}");
}

#[test]
fn a_copy_brings_the_fence_and_keeps_it() {
    let mut world = World::agreed();
    world.copy_from(&mut World::agreed().checked(50));
    world.restarted().assert_fenced_at(50);
}

#[test]
fn pages_have_no_such_fence_before_the_upgrade_is_finalized() {
    let mut world = World::primary().checked(50);
    world.assert_fenced_at(50);
    assert_eq!(world.store.checked_fence_to_copy(), Watermark::NONE);
}

#[test]
fn a_led_write_does_not_count_if_any_of_its_records_is_below_the_fence() {
    let (partition, records) = (PartitionId(0), vec![entry("new", 1, 70), entry("other", 1, 50)]);
    let request = Request::Apply { partition, records, as_primary: false, is_write: true };
    let answer = World::agreed().checked(50).asked(request);
    assert_eq!(answer, Response::superseded(past(50).version()));
}

#[test]
fn a_write_below_the_fence_still_learns_of_a_newer_record() {
    let mut world = World::agreed().checked(50);
    world.apply(vec![entry("new", 1, 70)]);
    assert_eq!(world.run(&set("new", 2), Some(50)), Response::superseded(version(70)));
}

#[test]
fn a_recovering_owner_refuses_a_led_write_below_the_fence_as_it_does_any_other() {
    let mut world = World::of(1, true);
    world.store.raise_checked_fence(past(50));
    assert_eq!(world.apply_led_write(entry("new", 1, 50)), refused(Refusal::Recovering));
}

#[test]
fn a_source_without_registers_passes_the_fence_on() {
    let (mut source, mut world) = (World::primary(), World::agreed());
    source.tell(In::Ring(Ring::clone(&source.ring).finalized().into()));
    source.store.raise_checked_fence(past(50));
    world.copy_from(&mut source);
    world.assert_fenced_at(50);
}

#[test]
fn a_recovering_source_passes_the_fence_on() {
    let (mut source, mut world) = (World::agreed().checked(50), World::agreed());
    source.store.place.distrust();
    world.copy_from(&mut source);
    world.assert_fenced_at(50);
}
