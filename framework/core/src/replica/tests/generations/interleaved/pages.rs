//! What single pages between such heirs show, and what is undone of them.

use super::*;

fn heir(disk: Disk) -> World {
    Heir::with(disk, &history()).world
}

#[test]
fn an_heir_that_has_copied_an_undecided_batch_and_not_its_state_drops_it_for_a_generation() {
    let mut blank = heir(BLANK);
    let source =
        Disk { applied: 2, complete: 2, collected: 2, undecided: Some(Undecided::Next), ..BLANK };
    blank.take(heir(source).page(0));
    assert!(blank.store.table().stats().is_empty() && !blank.store.is_settled());
    blank.renew(&[]);
    assert!(blank.store.is_settled());
}

#[test]
fn any_page_of_an_heir_shows_that_its_records_are_agreed() {
    for (has_left, at) in [(false, 1), (true, 1), (true, 0)] {
        let mut blank = heir(BLANK);
        blank.take(heir(Disk { applied: 1, has_left, ..BLANK }).page(at));
        assert!(blank.has(KEYS[at]));
        assert_eq!(blank.restarted().renew(&[]).0, [None; 3], "{has_left} {at}");
    }
}

#[test]
fn a_page_of_a_source_that_has_caught_up_during_the_pass_is_undone_too() {
    let (mut blank, mut source) = (heir(BLANK), heir(BLANK));
    blank.take(source.page(0));
    let mut third = heir(Disk { applied: 1, ..BLANK });
    (0..KEYS.len()).for_each(|at| source.take(third.page(at)));
    source.tell(In::CaughtUp(ReplicaCounts::ALL));
    blank.take(source.page(1));
    blank.take(source.page(0));
    assert_eq!(blank.renew(&[]).0, [None; 3]);
}

#[test]
fn an_heir_takes_nothing_from_the_page_for_which_it_gives_up_its_state() {
    let mut stale = heir(Disk { applied: 1, ..BLANK });
    stale.take(heir(Disk { applied: 3, complete: 2, collected: 2, ..BLANK }).page(2));
    assert_eq!((stale.values(), stale.store.watermarks().collected), ([None; 3], past(20)));
}

/// The replica counts of the registers in each page of `source`.
fn registers_shown(source: &mut World) -> [Vec<u8>; 3] {
    [0, 1, 2].map(|at| {
        let marks = source.page(at).1.marks;
        marks.iter().flat_map(|it| &it.registers).map(|(n, _)| *n).collect()
    })
}

#[test]
fn a_page_with_agreed_records_shows_one_register_which_is_that_of_all_owners() {
    for has_left in [false, true] {
        let mut source = heir(Disk { applied: 1, has_left, ..BLANK });
        assert_eq!(registers_shown(&mut source), [vec![3], vec![3], vec![]], "{has_left}");
    }
}

#[test]
fn no_page_shows_a_register_without_changes_or_without_checkpoints() {
    let causes: [fn(&mut ReplicaStore); 2] =
        [|it| it.checkpointer.provenance.had_registers = false, |it| it.collect_after(None)];
    for cause in causes {
        let mut source = heir(Disk { applied: 1, has_left: true, ..BLANK });
        cause(&mut source.store);
        assert!(registers_shown(&mut source).iter().all(Vec::is_empty));
        source.tell(In::CaughtUp(ReplicaCounts::ALL));
        assert!(registers_shown(&mut source).iter().all(Vec::is_empty));
    }
}

#[test]
fn records_that_tell_their_namespace_need_no_empty_register() {
    let mut source = heir(Disk { applied: 1, ..BLANK });
    source.tell_namespaces();
    assert_eq!(registers_shown(&mut source), [vec![3], vec![], vec![]]);
}

#[test]
fn the_register_of_a_later_page_is_not_adopted_and_is_noted_only_by_an_heir_without_any() {
    for applied in [0, 1] {
        let mut world = heir(Disk { applied, ..BLANK });
        world.take(heir(Disk { applied: 1, ..BLANK }).page(1));
        assert_eq!(world.store.registers().0.is_empty(), applied == 0);
        assert_eq!(world.store.provenance().had_registers, applied == 0);
    }
}

#[test]
fn the_register_of_a_stale_heir_still_shows_changes_and_that_is_persisted() {
    let mut blank = heir(BLANK);
    blank.take_page(Vec::new(), collected(20), true);
    blank.store.note_marks_and_registers();
    let (_, source) = heir(Disk { applied: 1, ..BLANK }).page(0);
    blank.take((Vec::new(), source));
    assert!(blank.store.registers().0.is_empty());
    assert!(blank.restarted().store.provenance().had_registers);
}

#[test]
fn an_heir_whose_later_records_others_have_taken_keeps_the_rest_of_their_batch() {
    let mut history = history();
    history.batches[1] = [None, Some(true), Some(true)];
    let disks = [BLANK, Disk { applied: 3, ..BLANK }, COLLECTED];
    let mut heirs = disks.map(|disk| Heir::with(disk, &history));
    // The blank heir hears of the collection, and takes two pages of the latest heir before that does.
    copy(&mut heirs, [3, 3, 0, 0, 0, 0, 1, 1]);
    finish(&mut heirs);
    assert_eq!(heirs.map(|it| it.world.values()), [[None, Some(3), Some(3)]; 3]);
}

#[test]
fn an_heir_that_keeps_its_state_for_a_plain_write_removes_what_a_current_heir_lacks() {
    let mut world = heir(Disk { applied: 1, has_plain_write: true, ..BLANK });
    let (mut current, mut blank) = (heir(COLLECTED), heir(BLANK));
    blank.take(current.page(0));
    (0..KEYS.len()).for_each(|at| world.take(blank.page(at)));
    assert_eq!(world.values(), FIRST, "a blank heir lacks any record");

    (0..KEYS.len()).for_each(|at| world.take(current.page(at)));
    assert_eq!((world.values(), world.has("d")), ([None, Some(1), None], true));
    assert_eq!(world.restarted().renew(&[]).0, FIRST);
}

#[test]
fn an_heir_that_has_the_deletes_removes_nothing_that_another_lacks() {
    let mut damaged = heir(COLLECTED);
    damaged.store.table.remove(&table_key_of("b"));
    let mut later = heir(Disk { applied: 3, ..BLANK });
    later.tell_namespaces();
    for mut world in [heir(Disk { collected: 0, ..COLLECTED }), later] {
        (0..KEYS.len()).for_each(|at| world.take(damaged.page(at)));
        assert!(world.has("b"));
    }
}

#[test]
fn a_touch_of_a_value_from_before_a_collection_reaches_an_heir_in_any_order() {
    let touched =
        |world: &World| world.store.table().get(&table_key_of("b")).unwrap().freshness.touched;
    let survivor = Disk { survives: true, ..COLLECTED };
    let mut heirs =
        [BLANK, Disk { applied: 2, ..BLANK }, survivor].map(|it| Heir::with(it, &history()));
    heirs[1].world.store.merge(&[touch("b", 10, 30)], Watermark::NONE).unwrap();
    // The blank heir hears of the collection, passes over the touch, and only then gets the value.
    copy(&mut heirs, [3, 3, 0, 0, 0, 0, 0, 0]);
    copy(&mut heirs, [3, 3, 3, 3]);
    finish(&mut heirs);
    assert_eq!([touched(&heirs[0].world), touched(&heirs[1].world)], [Stamp(30); 2]);
}

#[test]
fn an_heir_removes_nothing_for_a_page_that_is_the_same() {
    let mut world = heir(Disk { applied: 3, ..BLANK });
    let (_, mut source) = heir(COLLECTED).page(1);
    source.marks.as_mut().unwrap().is_same = true;
    world.take((Vec::new(), source));
    assert!(world.has("b"));
}

/// An app whose namespace is dropped.
#[derive(Clone)]
struct Dropped;

impl crate::app::App for Dropped {
    const NAME: &'static str = sample::APP;
    type Command = Note;
    type Reply = Option<u64>;

    fn key(note: &Note) -> crate::key::Key {
        sample::Notes::key(note)
    }

    fn plan(&self, note: &Note) -> crate::app::Plan {
        sample::Notes.plan(note)
    }

    fn handle(&mut self, records: &mut Records<'_>, note: Note) -> Option<u64> {
        sample::Notes.handle(records, note)
    }

    fn namespace_of_record(_: &[u8]) -> Option<&str> {
        Some("dropped")
    }

    fn is_dropped(&self, _: &str) -> bool {
        true
    }
}

#[test]
fn an_heir_removes_a_dropped_record_that_a_current_heir_lacks() {
    let mut world = heir(Disk { applied: 1, has_plain_write: true, ..BLANK });
    world.take(heir(COLLECTED).page(2));
    world.store.apps = Apps::new();
    world.store.apps.add(Dropped).unwrap();
    world.copy_nothing(past(20), true);
    assert_eq!(world.values(), [None; 3]);
}

fn of_no_app(entry: Entry) -> Entry {
    Entry { key: Bytes::from_static(b"of no app"), ..entry }
}

#[test]
fn an_heir_keeps_a_record_that_is_not_agreed_although_a_current_heir_lacks_it() {
    let (mut world, plain) = (heir(Disk { applied: 3, ..BLANK }), of_no_app(entry("d", 1, 10)));
    world.store.merge(std::slice::from_ref(&plain), Watermark::NONE).unwrap();
    world.copy_nothing(past(20), true);
    assert!(!world.has("b") && world.store.table().get(&plain.key).is_some());
}

fn touch(key: &str, written: u64, touched: u64) -> Entry {
    let mut entry = entry(key, 1, written);
    entry.record.freshness.touched = Stamp(touched);
    entry
}

/// After which pages of a current heir, in two passes, a blank one copies anew. A stale heir has shown it `record` before.
fn copies_anew_after(record: Entry) -> Vec<usize> {
    let (mut world, mut current) = (heir(BLANK), heir(COLLECTED));
    (0..2).for_each(|at| world.take(current.page(at)));
    for records in [vec![record], Vec::new()] {
        world.take_page(records, Watermarks { collected: past(20), ..Watermarks::NONE }, true);
    }
    let is_anew = |at: &usize| {
        let (records, source) = current.page(at % KEYS.len());
        let told = world.tell(In::Merge { id: ID, records, source });
        told.windows(2).any(|it| matches!(it, [Out::CopyAnew, Out::Wants(_)]))
    };
    (0..2 * KEYS.len()).filter(is_anew).collect()
}

#[test]
fn a_skipped_touch_begins_the_copies_again_once_after_the_last_page_of_a_current_heir() {
    assert_eq!(copies_anew_after(touch("c", 10, 21)), [2]);
}

#[test]
fn no_other_record_of_a_stale_heir_begins_the_copies_again() {
    let (early, held, later) = (touch("c", 10, 20), touch("b", 10, 30), touch("c", 25, 30));
    for record in [early, held, later, of_no_app(touch("c", 10, 30))] {
        assert!(copies_anew_after(record.clone()).is_empty(), "{record:?}");
    }
}

#[test]
fn a_record_that_is_damaged_on_an_earlier_disk_stays_with_all_heirs() {
    let ends = [false, true].map(|survives| {
        let latest = Disk { applied: 3, survives, ..COLLECTED };
        let mut heirs = [BLANK, latest, COLLECTED].map(|it| Heir::with(it, &history()));
        heirs[2].world.store.table.remove(&table_key_of("b"));
        // The blank heir copies the latest one, then the damaged one, and is the first to catch up.
        copy(&mut heirs, [0; 6].into_iter().chain([3; 6]));
        // The damaged one copies the latest one first, too.
        copy(&mut heirs, [5; 6]);
        finish(&mut heirs);
        heirs.map(|it| it.world.values())
    });
    assert_eq!(ends, [[[None, Some(1), Some(3)]; 3]; 2]);
}
