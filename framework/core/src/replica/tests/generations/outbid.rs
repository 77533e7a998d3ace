//! Heirs of which one holds an undecided batch that a later ballot has outbid.

use super::collections::{collected, heir_after, past};
use super::*;
use crate::app::{App, Plan, table_key};
use crate::change::{Job, Task, TaskResult};
use crate::key::Key;
use crate::replica::tests::dropping::NAMESPACE;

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

/// An heir that holds the outbid batch, and has caught up with `copied`.
fn holder_after(copied: Entry, add_apps: impl FnOnce(&mut Apps)) -> World {
    let mut holder = outbid_owner();
    add_apps(&mut holder.store.apps);
    holder.roll_back(3);
    holder.renew(&[]);
    holder.take_page(vec![copied], Watermarks::NONE, true);
    holder.tell(In::CaughtUp(ReplicaCounts::ALL));
    holder
}

#[test]
fn an_heir_that_drops_a_batch_outranks_its_ballot_and_no_later_one() {
    let decided = holder_after(entry("a", 2, 50), |_| ()).store.registers().decided(3).unwrap();
    assert!(slot(1 << 60) < decided && decided < Slot { ballot: Ballot(2), number: 0 });
}

#[test]
fn an_heir_that_drops_a_batch_adopts_no_fence_before_it_has_pulled() {
    let mut holder = holder_after(entry("a", 2, 50), |_| ());
    holder.store.learn(
        holder.now,
        Watermarks { fence: past(60), ..Watermarks::NONE },
        &mut Outbox::new(),
    );
    assert_eq!(holder.store.watermarks().fence, Watermark::NONE);
}

#[test]
fn a_later_touch_outdates_a_batch_too() {
    let mut touched = entry("a", 1, 10);
    touched.record.freshness.touched = Stamp(50);
    assert!(holder_after(touched, |_| ()).store.is_settled());
}

/// A notes app with an agreed namespace of its own.
#[derive(Clone)]
pub(super) struct Neighbour;

impl App for Neighbour {
    const NAME: &'static str = NAMESPACE;
    type Command = Note;
    type Reply = Option<u64>;

    fn key(note: &Note) -> Key {
        sample::Notes::key(note)
    }

    fn plan(&self, note: &Note) -> Plan {
        sample::Notes.plan(note)
    }

    fn handle(&mut self, records: &mut Records<'_>, note: Note) -> Option<u64> {
        sample::Notes.handle(records, note)
    }
}

impl Neighbour {
    /// A record in its namespace.
    pub(super) fn entry(key: &str, value: u64, stamp: u64) -> Entry {
        Entry { key: table_key(AppId::of(NAMESPACE), key.as_bytes()), ..entry(key, value, stamp) }
    }
}

#[test]
fn a_later_record_of_another_agreed_namespace_outdates_no_batch() {
    let copied = Neighbour::entry("a", 2, 50);
    let key = copied.key.clone();
    let holder = holder_after(copied, |apps| apps.add(Neighbour).unwrap());
    assert!(holder.store.is_agreed(&key) && !holder.store.is_settled());
}

#[test]
fn a_copied_stamp_is_held_back_only_by_an_heir_with_an_undecided_batch() {
    for (is_heir, is_undecided, latest) in [(true, true, 10), (true, false, 50), (false, true, 50)]
    {
        let mut world = if is_undecided { outbid_owner() } else { World::agreed() };
        world.roll_back(3);
        if is_heir {
            world.renew(&[]);
        }
        let decided = Batch::clone(&batch(50, &[]));
        let theirs = Snapshot { slot: slot(1), decided, ..Snapshot::default() };
        world.store.adopt(world.now, 3, &theirs, &mut Outbox::new()).unwrap();
        assert_eq!(world.store.registers().get(3).unwrap().latest, Stamp(latest));
    }
}

#[test]
fn an_heir_that_goes_back_without_its_batch_keeps_the_ballot_and_claims_none_of_its_slots() {
    let mut world = World::agreed();
    world.skip_batches();
    world.store.acceptor.registers.entry(3).accept(slot(11), Some(batch(45, &[("b", 7)])));
    world.renew(&[]);
    assert_eq!(world.store.registers().decided(3), Some(slot(0)));
}

#[test]
fn a_doubt_leaves_the_votes() {
    let mut metadata = outbid_owner().store.metadata();
    let before = metadata.registers.clone();
    metadata.doubt();
    assert_eq!(metadata.registers, before);
}

/// An owner that is whole with a record that it has only pulled.
fn owner_that_is_ahead() -> World {
    let mut world = World::agreed();
    world.apply(vec![entry("a", 2, 20)]);
    world.pull(true, |_| ());
    assert!(world.is_whole());
    world
}

#[test]
fn an_acceptance_begins_a_checkpoint_if_the_records_are_ahead_of_the_batch_before() {
    for (has_restarted, before) in [(false, 10), (true, 10), (false, 20)] {
        let mut world =
            if has_restarted { owner_that_is_ahead().restarted() } else { owner_that_is_ahead() };
        world.store.acceptor.registers.entry(3).latest = Stamp(before);
        let (previous, batch) = (Previous::Slot(slot(1)), batch(45, &[("b", 7)]));
        let step = Step::Propose { slot: slot(2), previous, batch };
        world.asked(Request::Change(ChangeRequest { partition: PartitionId(0), n: 3, step }));
        assert_eq!(world.is_whole(), before == 20);
        assert_eq!(world.store.provenance().repaired == Stamp::ZERO, before == 20);
        world.renew(&[]);
        assert_eq!(world.store.is_settled(), before == 10);
        assert_eq!(world.store.provenance().repaired, Stamp::ZERO);
    }
}

#[test]
fn a_proposer_is_told_that_its_records_are_ahead_until_a_later_batch_is_decided() {
    let is_ahead = |world: &mut World, number, newer| {
        let version = Version { epoch: world.since(), ..version(60) };
        let job = Job {
            previous: slot(number),
            version,
            commands: Vec::new().into(),
            newer,
            is_after_failure: false,
            splicing: crate::change::Splicing::Never,
        };
        let result = world.store.do_task(world.now, 3, &Task::Compute(job), &mut Outbox::new());
        let Ok(TaskResult::Computed(computed)) = result else { panic!("not computed") };
        computed.is_ahead
    };
    assert!(!is_ahead(&mut World::agreed(), 1, vec![entry("d", 2, 10)]));
    assert!(is_ahead(&mut World::agreed(), 1, vec![entry("d", 2, 11)]));
    let mut world = owner_that_is_ahead();
    assert!(is_ahead(&mut world, 1, Vec::new()));
    world.decide(2, Previous::Slot(slot(1)), batch(20, &[("a", 2)]));
    assert!(world.is_whole() && !is_ahead(&mut world, 2, Vec::new()));
}

/// Has it accept `b=7` after the first batch.
fn accept_outbid_batch(world: &mut World) {
    let (previous, batch) = (Previous::Slot(slot(1)), batch(45, &[("b", 7)]));
    let step = Step::Propose { slot: slot(2), previous, batch };
    world.asked(Request::Change(ChangeRequest { partition: PartitionId(0), n: 3, step }));
    assert!(!world.store.is_settled());
}

#[test]
fn a_repair_during_a_checkpoint_is_remembered_after_a_restart() {
    let mut world = World::agreed();
    world.store.note_jump(3, &batch(15, &[]));
    let mut written = Vec::new();
    world.store.take_changes(&mut written);
    world.store.changes = Some(written);
    world.apply(vec![entry("a", 2, 20)]);
    assert_eq!(world.store.provenance().repaired, Stamp(20));
    assert_eq!(world.restarted().store.provenance().repaired, Stamp(20));
}

#[test]
fn the_checkpoint_of_an_acceptance_outlasts_a_restart_without_the_tombstone() {
    for has_restarted in [false, true] {
        let mut world = World::agreed();
        let mut delete = entry("a", 0, 20);
        delete.record.value = None;
        world.apply(vec![delete]);
        world.pull(true, |_| ());
        assert!(world.is_whole());
        world.store.remove(table_key_of("a"));
        accept_outbid_batch(&mut world);
        let mut world = if has_restarted { world.restarted() } else { world };
        assert!(!world.is_whole());
        world.pull(true, |_| ());
        let is_whole = world.is_whole();
        let (values, _) = world.renew(&[]);
        assert!(world.store.is_settled(), "{has_restarted} {is_whole} {values:?}");
    }
}

#[test]
fn an_earlier_repair_does_not_hide_a_later_one() {
    let mut world = World::agreed();
    world.apply(vec![entry("a", 2, 30)]);
    world.apply(vec![entry("b", 2, 20)]);
    assert_eq!(world.store.provenance().repaired, Stamp(30));
}

#[test]
fn a_pull_does_not_end_the_checkpoint_of_an_acceptance() {
    let mut world = owner_that_is_ahead();
    accept_outbid_batch(&mut world);
    world.pull(true, |_| ());
    assert!(!world.is_whole());
}

#[test]
fn a_replica_that_gives_up_its_state_forgets_its_repairs_and_keeps_its_generation() {
    let mut world = World::agreed();
    world.renew(&[]);
    let generation = world.store.provenance().generation;
    world.apply(vec![entry("a", 2, 20)]);
    assert_eq!(world.store.provenance().repaired, Stamp(20));
    world.store.give_up_state(true, &mut Outbox::new());
    let own = world.store.provenance();
    assert_eq!((own.generation, own.repaired), (generation, Stamp::ZERO));
}

#[test]
fn a_narrow_register_that_has_gone_on_needs_no_checkpoint_and_forgets_no_repair() {
    let mut world = owner_that_is_ahead();
    world.store.acceptor.registers.entry(1).latest = Stamp(30);
    world.store.note_acceptance(1);
    assert!(world.is_whole() && world.store.is_ahead_of(3));
}

#[test]
fn a_checkpoint_that_was_persisted_without_its_repair_waits_for_the_newest_record() {
    let mut world = World::agreed();
    world.apply(vec![entry("a", 2, 20)]);
    world.store.checkpointer.provenance.repaired = Stamp::ZERO;
    world.store.note_marks_and_registers();
    let mut world = world.restarted();
    world.pull(false, |_| ());
    assert!(!world.is_whole());
}
