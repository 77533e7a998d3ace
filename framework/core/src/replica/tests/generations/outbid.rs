//! Heirs of which one holds an undecided batch that a later ballot has outbid.

use super::collections::{collected, heir_after};
use super::*;

/// An heir that has applied `a=2 b=2` under the second ballot.
fn heir_of_the_second_ballot() -> World {
    let mut world = heir_after(batch(50, &[("a", 2), ("b", 2)]));
    world.store.acceptor.registers.entry(3).accept(Slot { ballot: Ballot(2), number: 2 }, None);
    world
}

/// An owner that alone has accepted `b=7 c=7` under the first ballot.
fn outbid_owner() -> World {
    let mut world = World::agreed();
    world.store.acceptor.registers.entry(3).accept(slot(2), Some(batch(45, &[("b", 7), ("c", 7)])));
    world
}

fn heir_with_the_first_batch(has_it: bool) -> World {
    let mut world = World::agreed();
    world.roll_back(3);
    let absent = [world.store.seat];
    world.renew(if has_it { &[] } else { &absent });
    world
}

const EITHER_BALLOT: [[Option<u64>; 3]; 2] =
    [[Some(2), Some(2), None], [Some(1), Some(7), Some(7)]];

#[test]
fn an_outbid_batch_is_not_finished_on_the_records_of_an_heir_that_cannot_vouch() {
    for marks in [Watermarks::NONE, collected(40)] {
        let (mut survivor, mut latest) = (outbid_owner(), heir_of_the_second_ballot());
        survivor.store.collector.marks = marks;
        survivor.renew(&[]);
        let mut blank = heir_with_the_first_batch(false);
        latest.copy_from(&mut survivor);
        blank.copy_from(&mut survivor);
        blank.copy_from(&mut latest);
        blank.tell(In::CaughtUp(ReplicaCounts::ALL));
        let promises = [&survivor, &blank].into_iter().flat_map(|it| it.store.snapshots().unwrap());
        let (_, highest) = promises.max_by_key(|(_, it)| it.slot).unwrap();
        if let Some(batch) = highest.undecided {
            blank.store.merge(&batch.writes, Watermark::NONE).unwrap();
        }
        assert!(EITHER_BALLOT.contains(&blank.values()), "{:?} {marks:?}", blank.values());
    }
}

fn after_a_copy_of_an_outbid_batch_is_dropped(mut copier: World) -> [Option<u64>; 3] {
    let (mut holder, mut latest) = (outbid_owner(), heir_of_the_second_ballot());
    holder.roll_back(3);
    holder.renew(&[]);
    copier.copy_from(&mut holder);
    for world in [&mut holder, &mut copier, &mut latest] {
        world.renew(&[]);
    }
    holder.copy_from(&mut copier);
    holder.copy_from(&mut latest);
    holder.values()
}

#[test]
fn a_batch_that_a_whole_heir_has_dropped_is_not_taken_for_decided() {
    let values = after_a_copy_of_an_outbid_batch_is_dropped(heir_with_the_first_batch(true));
    assert_eq!(values, EITHER_BALLOT[0]);
}

#[test]
fn a_batch_that_a_blank_heir_has_dropped_is_not_taken_for_decided() {
    let values = after_a_copy_of_an_outbid_batch_is_dropped(heir_with_the_first_batch(false));
    assert_eq!(values, EITHER_BALLOT[0]);
}

#[test]
fn an_heir_drops_an_undecided_batch_only_for_a_later_record_of_its_namespace_that_is_not_its_own() {
    let of_no_app = Entry { key: Bytes::from_static(b"of no app"), ..entry("d", 4, 50) };
    for (copied, is_dropped) in [
        (entry("a", 2, 11), true),
        (entry("b", 2, 50), true),
        (entry("d", 2, 10), false),
        (entry("b", 7, 45), false),
        (of_no_app, false),
    ] {
        for is_heir in [false, true] {
            let mut holder = outbid_owner();
            holder.roll_back(3);
            if is_heir {
                holder.renew(&[]);
            }
            holder.take_page(vec![copied.clone()], Watermarks::NONE, true);
            holder.store.note_marks_and_registers();
            holder.tell(In::CaughtUp(ReplicaCounts::ALL));
            let decided = holder.restarted().store.registers().decided(3);
            assert_eq!(decided, (is_dropped && is_heir).then(|| slot(2).last()), "{copied:?}");
        }
    }
}

#[test]
fn the_stamp_of_a_lower_slot_does_not_hide_that_a_batch_is_outdated() {
    let lower = || Snapshot {
        slot: slot(1),
        decided: Batch::clone(&batch(50, &[("a", 2)])),
        ..Snapshot::default()
    };
    for holds_it in [false, true] {
        let mut holder = outbid_owner();
        holder.roll_back(3);
        holder.renew(&[]);
        let mut blank = heir_with_the_first_batch(false);
        let heir = if holds_it { &mut holder } else { &mut blank };
        heir.store.adopt(heir.now, 3, &lower(), &mut Outbox::new()).unwrap();
        heir.copy_from(&mut outbid_owner());
        heir.tell(In::CaughtUp(ReplicaCounts::ALL));
        assert!(heir.store.is_settled(), "{holds_it}");
    }
}
