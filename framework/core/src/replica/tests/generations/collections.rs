//! Heirs whose states have a collection of tombstones between them.

use super::*;
use crate::peer::PageMarks;

impl World {
    /// Takes `records` as the only page of an owner that shows `marks`.
    pub(super) fn take_page(
        &mut self,
        records: Vec<Entry>,
        marks: Watermarks,
        is_recovering: bool,
    ) -> Vec<Out> {
        let marks = Some(PageMarks { marks, ..PageMarks::default() }.into());
        let source = PageSource { is_recovering, marks, ..PageSource::default() };
        self.tell(In::Merge { id: ID, records, source })
    }

    /// The same for an empty table of an owner that has `collected`, and is not complete.
    pub(super) fn copy_nothing(&mut self, collected: Watermark, is_recovering: bool) -> Vec<Out> {
        let marks = Watermarks { fence: collected, collected, ..Watermarks::NONE };
        self.take_page(Vec::new(), marks, is_recovering)
    }

    /// The watermarks that come with its pages.
    fn shown(&mut self) -> Watermarks {
        let partition = PartitionId(0);
        match self.asked(Request::Copy {
            partition,
            after: None,
            until: None,
            digest: 0,
            node: None,
        }) {
            Response::Copied { marks, .. } => marks.map(|it| it.marks).unwrap_or_default(),
            other => panic!("{other:?}"),
        }
    }

    /// Takes the only page of `other`.
    pub(super) fn copy_from(&mut self, other: &mut Self) {
        let partition = PartitionId(0);
        let request = Request::Copy { partition, after: None, until: None, digest: 0, node: None };
        let Response::Copied { records, is_recovering, marks, .. } = other.asked(request) else {
            panic!("no page")
        };
        let source = PageSource { is_recovering, marks, ..PageSource::default() };
        self.tell(In::Merge { id: ID, records, source });
    }

    /// Applies the batch `delete a, b=2` at the stamp 30.
    fn delete_a(&mut self) {
        let mut next = Batch::clone(&batch(30, &[("a", 0), ("b", 2)]));
        next.writes[0].record.value = None;
        self.decide(2, Previous::Slot(slot(1)), next.into());
    }
}

pub(super) fn past(stamp: u64) -> Watermark {
    Watermark::past(freshness(stamp))
}

pub(super) fn collected(stamp: u64) -> Watermarks {
    Watermarks {
        fence: past(stamp),
        complete: past(stamp),
        collected: past(stamp),
        ..Watermarks::NONE
    }
}

#[test]
fn an_heir_from_before_a_collection_reports_a_loss_unless_it_has_only_copies() {
    for has_only_copies in [false, true] {
        let mut world = World::agreed();
        world.roll_back(3);
        if has_only_copies {
            world.renew(&[world.store.seat]);
            let copied = Batch::clone(&batch(30, &[("a", 3)]));
            let theirs = Snapshot { slot: slot(3), decided: copied, ..Snapshot::default() };
            world.store.adopt(world.now, 3, &theirs, &mut Outbox::new()).unwrap();
        }
        assert!(world.has("a"));
        let mut out = Outbox::new();
        world.store.yield_to_collection(Watermark::past(freshness(40)), &mut out);
        assert_eq!(out.drain().any(|it| matches!(it, Out::Lost(_))), !has_only_copies);
        assert!(!world.has("a"));
    }
}

#[test]
fn an_heir_from_before_a_collection_yields_also_to_one_that_has_recovered() {
    for is_recovering in [true, false] {
        let mut world = World::agreed();
        world.roll_back(3);
        world.renew(&[]);
        let told = world.copy_nothing(Watermark::past(freshness(40)), is_recovering);
        assert!(told.iter().any(|it| matches!(it, Out::Lost(Loss::Superseded(2)))), "{told:?}");
        assert!(!world.has("a"));
    }
}

#[test]
fn a_recovery_removes_what_an_incomplete_owner_has_collected_and_a_generation_undoes_that() {
    let mut world = World::agreed();
    world.roll_back(3);
    world.copy_nothing(Watermark::past(freshness(40)), false);
    assert!(!world.has("a"));
    let mut world = world.restarted();
    assert_eq!(world.renew(&[]).0, FIRST);
    assert_eq!(world.shown(), Watermarks::NONE, "that state has not seen the collection");
}

#[test]
fn an_heir_vouches_for_the_collections_of_its_checkpoint() {
    let [own, later] = [20, 25].map(|it| Watermark::past(freshness(it)));
    for has_gap in [false, true] {
        let mut world = World::agreed();
        let marks = Watermarks { fence: later, complete: own, ..Watermarks::NONE };
        world.store.collector.marks = marks;
        if has_gap {
            world.skip_batches();
        } else {
            world.roll_back(3);
        }
        world.store.collector.marks.collected = later;
        let mut world = world.restarted();
        world.renew(&[]);
        assert_eq!(world.shown().fence, own);
        world.copy_nothing(own, true);
        assert!(world.has("a"));
        world.copy_nothing(later, true);
        assert!(!world.has("a"));
        assert_eq!(world.store.provenance().deleted_below, Watermark::NONE);
    }
}

#[test]
fn an_owner_that_recovers_for_a_generation_vouches_for_its_last_collection() {
    for complete in [past(20), Watermark::NONE] {
        let mut world = World::agreed_among(&["a", "b"]);
        world.store.collector.marks = Watermarks { complete, ..collected(20) };
        world.renew(&[]);
        assert_eq!(world.shown(), Watermarks { complete: Watermark::NONE, ..collected(20) });
    }
}

#[test]
fn the_deletes_that_a_replica_has_are_persisted_and_never_lowered() {
    let mut world = World::agreed();
    world.store.note_marks_and_registers();
    for stamp in [20, 15] {
        world.store.collector.marks = collected(stamp);
        world.store.note_deletes();
    }
    world.store.collector.marks = Watermarks::NONE;
    assert_eq!(world.restarted().store.provenance().deleted_below, past(20));
}

#[test]
fn an_owner_that_has_caught_up_shows_its_fence() {
    let mut world = World::agreed();
    world.store.collector.marks.fence = past(20);
    assert_eq!(world.shown().fence, past(20));
}

#[test]
fn an_heir_takes_old_records_only_from_one_that_has_the_last_collection() {
    for (fence, is_taken) in [(20, false), (40, true)] {
        let mut world = World::agreed();
        world.renew(&[world.store.seat]);
        world.store.acceptor.registers.entry(3);
        world.take_page(vec![entry("a", 1, 10)], collected(40), true);
        world.take_page(
            vec![entry("b", 1, 10)],
            Watermarks { fence: past(fence), ..collected(20) },
            true,
        );
        world.take_page(Vec::new(), collected(40), true);
        assert_eq!([world.has("a"), world.has("b")], [true, is_taken]);
    }
}

#[test]
fn only_a_recovering_heir_yields_to_a_collection() {
    let (mut recovering, mut whole) = (World::agreed(), World::agreed());
    recovering.roll_back(3);
    whole.renew(&[]);
    for mut world in [recovering, whole] {
        world.copy_nothing(past(40), true);
        assert!(world.has("a"));
    }
}

#[test]
fn the_fence_of_an_heir_is_not_below_what_is_collected() {
    let mut world = World::agreed();
    world.renew(&[world.store.seat]);
    world.take_page(Vec::new(), Watermarks { fence: past(20), ..collected(40) }, true);
    assert_eq!(world.store.watermarks().fence, past(40));
}

#[test]
fn a_record_that_is_not_agreed_yields_only_to_a_complete_owner_and_needs_no_checkpoint() {
    let mut world = World::agreed();
    world.store.acceptor.registers.0.clear();
    world.roll_back(3);
    world.copy_nothing(past(40), false);
    assert!(world.has("a"));
    world.take_page(Vec::new(), collected(40), false);
    assert!(!world.has("a") && world.is_whole());
}

#[test]
fn the_last_batch_of_a_stale_heir_brings_no_deleted_key_back() {
    let (mut stale, mut current) = (World::agreed().restarted(), World::agreed());
    stale.roll_back(3);
    current.delete_a();
    current.store.learn(current.now, collected(40), &mut Outbox::new());
    current.store.collector.marks = collected(40);
    current.skip_batches();
    stale.renew(&[]);
    assert_eq!(current.renew(&[]).0, [None, Some(2), None]);
    assert!(!current.has("a") && current.store.is_recovering());
    current.copy_from(&mut stale);
    stale.copy_from(&mut current);
    assert_eq!([current.has("a"), stale.has("a")], [false; 2], "a=1 is back beside b=2");
}

#[test]
fn an_heir_that_has_removed_tombstones_in_a_recovery_takes_no_deleted_key_back() {
    let (mut stale, mut later) = (World::agreed(), World::agreed());
    stale.decide(2, Previous::Slot(slot(1)), batch(20, &[]));
    stale.roll_back(3);
    later.delete_a();
    later.roll_back(3);
    // One page of an owner that has collected, which is then lost.
    let marks = PageMarks {
        marks: collected(40),
        is_same: true,
        registers: Vec::new(),
        checked_fence: Watermark::NONE,
        has_lapsed: false,
    };
    let source = PageSource { marks: Some(marks.into()), ..PageSource::default() };
    later.tell(In::Merge { id: ID, records: Vec::new(), source });
    stale.renew(&[]);
    assert_eq!(later.renew(&[]).0, [None, Some(2), None]);
    later.copy_from(&mut stale);
    let held = later.store.table().get(&table_key_of("a"));
    assert!(held.is_none_or(|it| it.value.is_none()), "a=1 is back beside b=2");
}

#[test]
fn a_stale_heir_gives_up_its_undecided_batch_and_no_other_heir_takes_that() {
    let (mut stale, mut current) = (World::agreed(), World::agreed());
    let undecided = Some(batch(20, &[("a", 7)]));
    stale.store.acceptor.registers.entry(3).accept(slot(9), undecided);
    stale.store.table.clear();
    current.store.collector.marks = collected(40);
    for world in [&mut stale, &mut current] {
        world.roll_back(3);
        world.renew(&[]);
    }
    assert!(!stale.store.is_settled());
    current.copy_from(&mut stale);
    assert!(current.store.is_settled());
    stale.copy_from(&mut current);
    assert!(stale.store.is_settled());
}

#[test]
fn a_recovery_takes_no_collected_key_from_the_last_batch_of_an_owner_that_is_behind() {
    let (mut stale, mut current) = (World::agreed(), World::agreed());
    current.delete_a();
    current.store.learn(current.now, collected(40), &mut Outbox::new());
    [&mut stale, &mut current].into_iter().for_each(|world| _ = world.roll_back(3));
    current.copy_from(&mut stale);
    assert!(!current.has("a"));
}

/// An heir that recovers. It has applied `last` after the batch `a=1 b=1`, and has heard of no collection.
pub(super) fn heir_after(last: Arc<Batch>) -> World {
    let mut world = World::agreed();
    world.decide(2, Previous::Slot(slot(1)), last);
    world.tell_namespaces();
    world.roll_back(3);
    world.renew(&[]);
    world
}

fn is_superseded(told: &[Out]) -> bool {
    told.iter().any(|it| matches!(it, Out::Lost(Loss::Superseded(_))))
}

#[test]
fn a_write_a_delete_or_a_touch_shows_that_a_state_is_from_after_a_collection() {
    for (stamp, yields) in [(40, true), (41, false)] {
        let write = entry("b", 2, stamp);
        let (mut delete, mut touch) = (write.clone(), entry("b", 1, 10));
        (delete.record.value, touch.record.freshness.touched) = (None, Stamp(stamp));
        for last in [write, delete, touch] {
            let last = Batch { writes: vec![last], latest: Stamp(stamp), ..Batch::default() };
            let mut heir = heir_after(last.into());
            assert_eq!(is_superseded(&heir.copy_nothing(past(40), true)), yields);
            assert_eq!(heir.has("a"), !yields);
        }
    }
}

#[test]
fn an_heir_without_a_checkpoint_yields_to_a_collection_whatever_it_has() {
    let mut heir = heir_after(batch(50, &[("b", 2)]));
    heir.store.set_checkpoint(Checkpoint::Unknown);
    assert!(is_superseded(&heir.copy_nothing(past(40), true)));
}

#[test]
fn what_an_heir_has_copied_says_nothing_about_its_own_state() {
    for (own, yields) in [(20, true), (50, false)] {
        // The copy replaces its own record, or stands beside it. It may be older than a record that is not agreed.
        for (key, newest) in [("b", own), ("c", own), ("b", 70), ("c", 70)] {
            let mut heir = heir_after(batch(own, &[("b", 2)]));
            heir.store.checkpointer.newest = Stamp(newest);
            let decided = Batch::clone(&batch(60, &[(key, 3)]));
            let theirs = Snapshot { slot: slot(3), decided, ..Snapshot::default() };
            heir.store.adopt(heir.now, 3, &theirs, &mut Outbox::new()).unwrap();
            assert_eq!(is_superseded(&heir.copy_nothing(past(40), true)), yields, "{own} {key}");
        }
    }
}

#[test]
fn after_a_power_failure_an_heir_vouches_for_what_it_was_complete_for() {
    let mut world = World::agreed();
    world.store.collector.marks = Watermarks { complete: past(20), ..collected(40) };
    world.store.note_marks_and_registers();
    world.store.place.distrust();
    world.store.persisted.is_owner = false;
    let mut world = world.restarted();
    assert!(world.store.is_recovering());
    world.renew(&[]);
    assert_eq!(world.shown().fence, past(20));
}

#[test]
fn a_record_that_is_not_agreed_says_nothing_about_a_collection_and_nor_does_its_image() {
    let plain = |stamp| Entry { key: Bytes::from_static(b"of no app"), ..entry("d", 4, stamp) };
    for has_image in [false, true] {
        let mut heir = heir_after(batch(20, &[("b", 2)]));
        heir.store.repair(&[plain(50)], Watermark::NONE).unwrap();
        if has_image {
            heir.store.repair(&[entry("c", 3, 60), plain(60)], Watermark::NONE).unwrap();
        }
        assert_eq!(heir.store.checkpoint_bytes() > 0, has_image);
        assert!(is_superseded(&heir.copy_nothing(past(40), true)), "{has_image}");
    }
}

#[test]
fn an_heir_forgets_an_undecided_batch_only_if_its_stamps_and_a_version_are_below_a_collection() {
    let (mut touch, mut newer) = (Batch::clone(&batch(20, &[("c", 3)])), entry("c", 3, 20));
    (touch.latest, newer.record.freshness.version.epoch) = (Stamp(41), Epoch(9));
    let of_a_later_layout = Batch { writes: vec![newer], latest: Stamp(20), ..Batch::default() };
    for (undecided, stays) in
        [(batch(40, &[("c", 3)]), false), (touch.into(), true), (of_a_later_layout.into(), true)]
    {
        let mut heir = World::agreed();
        heir.store.collector.marks.complete = past(40);
        heir.roll_back(3);
        heir.renew(&[]);
        heir.store.acceptor.registers.entry(3).accept(slot(2), Some(undecided));
        heir.store.note_marks_and_registers();
        heir.copy_nothing(past(40), true);
        assert_eq!(heir.store.registers().decided(3), (!stays).then(|| slot(0)));
    }
}

#[test]
fn an_heir_does_not_apply_a_batch_from_before_its_collection_that_a_current_heir_has_adopted() {
    let (mut heir, mut source) = (World::agreed(), World::agreed());
    heir.decide(2, Previous::Slot(slot(1)), batch(20, &[("c", 3)]));
    heir.store.remove(table_key_of("c"));
    heir.store.collector.marks = collected(40);
    source.store.collector.marks.complete = past(40);
    for world in [&mut heir, &mut source] {
        world.roll_back(3);
        world.renew(&[]);
    }
    source.store.acceptor.registers.entry(3).accept(slot(2), Some(batch(20, &[("c", 3)])));
    heir.copy_from(&mut source);
    assert!(!heir.has("c"));
}

#[test]
fn an_heir_persists_that_it_has_forgotten_a_batch() {
    let mut heir = World::agreed();
    heir.store.collector.marks = collected(40);
    heir.roll_back(3);
    heir.renew(&[]);
    heir.store.acceptor.registers.entry(3).accept(slot(2), Some(batch(20, &[("c", 3)])));
    heir.store.note_marks_and_registers();
    heir.copy_nothing(past(40), true);
    assert!(heir.restarted().store.is_settled());
}

#[test]
fn after_an_owner_has_lapsed_a_collection_awaits_a_slot_of_the_new_layout() {
    let mut world = World::agreed();
    let awaits = |world: &World| world.store.awaits_slot(&mut Outbox::new());
    assert!(!awaits(&world));
    world.ring = world.ring.lapse(Wall(5), &[world.ring.preference(PartitionId(0))[2]]).into();
    world.tell(In::Ring(world.ring.clone()));
    assert!(awaits(&world));
    let slot = Slot { ballot: Ballot::default().next(world.since(), 1), number: 1 };
    let previous = Previous::Batch(batch(10, &[("a", 1), ("b", 1)]));
    let step = Step::Propose { slot, previous, batch: batch(10, &[]) };
    let request = Request::Change(ChangeRequest { partition: PartitionId(0), n: 3, step });
    world.tell(In::Request { from: world.peer(), id: ID, epoch: world.since(), request });
    assert!(!awaits(&world));
}

#[test]
fn a_lapsed_owner_shows_only_its_own_deletes_and_takes_nothing_from_another() {
    let mut world = World::agreed();
    world.store.set_marks(world.now, collected(20), &mut Outbox::new());
    world.ring = world.ring.lapse(Wall(5), &[world.store.seat]).into();
    world.tell(In::Ring(world.ring.clone()));
    world.copy_nothing(past(40), false);
    let (partition, after, until) = (PartitionId(0), None, None);
    let page = world.asked(Request::Copy { partition, after, until, digest: 0, node: None });
    let lapsed = |stamp| {
        let marks = Watermarks { fence: past(stamp), ..Watermarks::NONE };
        Some(Box::new(PageMarks { marks, has_lapsed: true, ..PageMarks::default() }))
    };
    let records = Vec::new();
    assert_eq!(
        page,
        Response::Copied { records, upto: None, is_recovering: false, marks: lapsed(20) }
    );
    for (stamp, wanted) in [(10, 0), (20, 0), (30, 1), (50, 1)] {
        let source = PageSource { marks: lapsed(stamp), ..PageSource::default() };
        let out = world.tell(In::Merge { id: ID, records: Vec::new(), source });
        assert!(
            matches!(out[..], [Out::Merged { news, .. }] if news == wanted),
            "{stamp}: {out:?}"
        );
    }
    assert_eq!(world.store.watermarks().fence, past(40));
}
