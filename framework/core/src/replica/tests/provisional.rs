//! The records that a primary marks as provisional, and those that it renews.

use super::*;
use crate::record::Record;
use crate::watermarks::Watermark;

fn touched(key: &str, at: u64, touched: Stamp) -> Entry {
    let mut entry = entry(key, 1, at);
    (entry.record.freshness.touched, entry.record.freshness.expires) = (touched, 9_000);
    entry
}

fn renewed_as(version: Version) -> Freshness {
    Freshness { version, touched: Freshness::PROVISIONAL, expires: 9_000 }
}

/// A primary whose term has begun with a command at the stamp 50.
fn leading() -> World {
    let mut world = World::primary();
    world.lead(&get("other"), 50).unwrap();
    world
}

#[test]
fn only_a_primary_s_writes_are_provisional() {
    for leader in [Leader::Primary, Leader::Owner, Leader::Writer] {
        let (app, command, stamp) = (AppId::of(sample::APP), encode(&set("k", 1)), version(10));
        let input = In::ExecuteAndReplicate { id: ID, app, command, stamp, n: 3, leader };
        let Some(Out::ExecutedAndReplicated { outcome, .. }) = World::primary().tell(input).pop()
        else {
            panic!()
        };
        let is_provisional = outcome.unwrap().records[0].record.freshness.is_provisional();
        assert_eq!(is_provisional, leader == Leader::Primary);
    }
}

#[test]
fn a_provisional_record_of_an_earlier_term_is_renewed_once_at_the_start_of_this_one() {
    let (mut world, left) = (leading(), touched("k", 10, Freshness::PROVISIONAL));
    world.apply(vec![left.clone()]);
    let record = Record { freshness: renewed_as(version(50)), ..left.record };
    let renewed = [Entry { record, ..left }];
    let led = world.lead(&get("k"), 60).unwrap();
    assert_eq!((&led.records[..], &led.read[..]), (&renewed[..], &[][..]));
    let led = world.lead(&get("k"), 70).unwrap();
    assert_eq!((&led.records[..], &led.read[..]), (&[][..], &renewed[..]));
}

#[test]
fn a_renewed_record_stays_below_the_plain_writes_of_a_new_layout() {
    let mut world = leading();
    world.apply(vec![touched("k", 10, Freshness::PROVISIONAL)]);
    let deposed = world.ring.depose(Wall::default(), vec![world.store.seat]);
    for ring in [deposed.clone(), deposed.depose(Wall::default(), Vec::new())] {
        world.ring = Arc::new(ring);
        world.tell(In::Ring(Arc::clone(&world.ring)));
    }
    let epoch = world.since();
    let led = world.lead_after_a_copy(Version { epoch, ..version(70) });
    assert_eq!(led.records[0].record.freshness, renewed_as(Version { epoch, ..version(11) }));
}

#[test]
fn after_a_restart_it_stays_below_those_that_follow_the_start_of_the_copy() {
    let mut world = World::primary();
    world.apply(vec![touched("k", 10, Freshness::PROVISIONAL)]);
    world.store.place.stop_leading();
    let led = world.lead_after_a_copy(version(70));
    assert_eq!(led.records[0].record.freshness, renewed_as(version(70)));
}

impl World {
    /// Reads `k` as a new primary: first at `stamp`, and again later when it has copied.
    fn lead_after_a_copy(&mut self, stamp: Version) -> ExecutedAndReplicated {
        let lead = |world: &mut Self, stamp| {
            let (app, command, leader) =
                (AppId::of(sample::APP), encode(&get("k")), Leader::Primary);
            let input = In::ExecuteAndReplicate { id: ID, app, command, stamp, n: 3, leader };
            let Some(Out::ExecutedAndReplicated { outcome, .. }) = world.tell(input).pop() else {
                panic!()
            };
            outcome
        };
        assert_eq!(lead(self, stamp).err(), Some(Refusal::NotReady));
        self.store.place.set_leads(ReplicaCounts::ALL);
        lead(self, Version { stamp: Stamp(stamp.stamp.0 + 100), ..stamp }).unwrap()
    }
}

#[test]
fn any_other_record_that_a_primary_reads_keeps_its_version() {
    for touch in [Stamp::ZERO, Freshness::COMMITTED, Stamp(20)] {
        let (mut world, held) = (leading(), touched("k", 10, touch));
        world.apply(vec![held.clone()]);
        let led = world.lead(&get("k"), 60).unwrap();
        assert_eq!((led.records, led.read), (vec![], vec![held]));
    }
}

#[test]
fn a_committed_record_of_an_earlier_term_is_renewed_once_it_has_expired() {
    for (touch, at, is_renewed) in [
        (Freshness::COMMITTED, 10, true),
        (Freshness::COMMITTED, 55, false),
        (Stamp::ZERO, 10, false),
    ] {
        let mut world = leading();
        world.apply(vec![touched("k", at, touch)]);
        world.pass(Duration::from_secs(9));
        let led = world.lead(&get("k"), 60).unwrap();
        let renewed = Vec::from_iter(led.records.iter().map(|it| it.record.freshness));
        assert_eq!(renewed, Vec::from_iter(is_renewed.then(|| renewed_as(version(50)))));
    }
}

#[test]
fn a_new_layout_begins_a_term() {
    let mut term = Term::default();
    let later = Version { epoch: version(0).epoch.next(), ..version(5) };
    [version(50), later, version(60)].into_iter().for_each(|stamp| term.lead(stamp));
    let left = touched("k", 55, Freshness::PROVISIONAL);
    let renewed = marked(&term, &left, Stamp::ZERO, None);
    assert_eq!(renewed, renewed_as(Version { stamp: Stamp(56), ..later }));
    assert_eq!(marked(&term, &left, Stamp(80), None).version.stamp, Stamp(80), "the fence");
}

#[test]
fn a_touch_of_a_provisional_record_is_provisional_and_that_of_another_stays_a_touch() {
    let mut term = Term::default();
    term.lead(version(50));
    let touch = touched("k", 55, Stamp(60));
    let held = touched("k", 55, Freshness::PROVISIONAL);
    assert_eq!(marked(&term, &held, Stamp::ZERO, Some(&touch)), renewed_as(version(56)));
    let held = touched("k", 55, Freshness::COMMITTED);
    assert_eq!(marked(&term, &held, Stamp::ZERO, Some(&touch)), touch.record.freshness);
}

#[test]
fn a_write_or_delete_of_a_provisional_record_is_provisional_under_its_own_version() {
    for note in [set("k", 2), Note::Drop("k".into())] {
        let mut world = leading();
        world.apply(vec![provisional(entry("k", 1, 10))]);
        let written = world.lead(&note, 60).unwrap().records[0].record.freshness;
        assert_eq!(written, provisional(entry("k", 2, 60)).record.freshness);
    }
}

#[test]
fn a_primary_renews_under_its_own_id_at_the_present_fence_and_tells_its_clock() {
    let (mut world, mut left) = (leading(), touched("k", 10, Freshness::PROVISIONAL));
    left.record.freshness.version.node = NodeId(8);
    world.apply(vec![left]);
    let fence = Watermark::past(freshness(79));
    let marks = crate::watermarks::Watermarks { fence, ..Default::default() };
    world.store.set_marks(world.now, marks, &mut Outbox::new());
    let led = world.lead(&get("k"), 60).unwrap();
    assert_eq!(led.records[0].record.freshness, renewed_as(version(80)));
    assert_eq!(led.latest, Stamp(80));
}

#[test]
fn a_renewed_touch_keeps_the_epoch_of_a_later_layout() {
    let mut term = Term::default();
    term.lead(version(50));
    let later = |at| Version { epoch: version(0).epoch.next(), ..version(at) };
    let [held, touch] = [Freshness::PROVISIONAL, Stamp(60)].map(|it| {
        let mut entry = touched("k", 55, it);
        entry.record.freshness.version = later(55);
        entry
    });
    assert_eq!(marked(&term, &held, Stamp::ZERO, Some(&touch)), renewed_as(later(56)));
}

/// What a command writes that has read `held`, or has `written` over it.
fn marked(term: &Term, held: &Entry, fence: Stamp, written: Option<&Entry>) -> Freshness {
    let mut world = World::primary();
    world.store.merge(std::slice::from_ref(held), Watermark::NONE).unwrap();
    let mut read = Vec::from_iter(written.is_none().then(|| held.clone()));
    let mut written = Vec::from_iter(written.cloned());
    term.mark(world.store.table.as_ref(), (fence, world.now.wall), &mut written, &mut read);
    written[0].record.freshness
}
