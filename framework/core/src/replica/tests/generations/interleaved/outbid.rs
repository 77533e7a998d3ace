//! One of the heirs holds a batch that a delete has outbid. The other properties draw that too rarely.

use super::*;
use crate::change::{Receipt, Ticket};

const HOLDER: Disk = Disk { applied: 1, undecided: Some(Undecided::Outbid(15)), ..BLANK };
/// A disk whose register shows nothing of the delete.
const PULLED: Disk = Disk { pulled: 1, ..COLLECTED };

fn outbid_history() -> History {
    History { first_ballot_until: 1, outbid: [None, Some(true), Some(true)], ..history() }
}

/// Asserts that no order of the first three passes and no majority ends in a state that the partition never had.
fn assert_whole(disks: [Disk; 3]) {
    let history = outbid_history();
    for order in 0..216 {
        let mut heirs = disks.map(|it| Heir::with(it, &history));
        copy(&mut heirs, [order % 6, order / 6 % 6, order / 36].into_iter().flat_map(|it| [it; 6]));
        finish(&mut heirs);
        for majority in [[0, 1], [1, 2], [2, 0]] {
            let values = settle(&mut heirs, majority);
            assert!(history.allows(values), "{values:?} {order} {majority:?}");
        }
    }
}

#[test]
fn an_heir_that_still_has_the_tombstone_does_not_pass_the_batch_on() {
    assert_whole([HOLDER, Disk { collected: 0, ..PULLED }, PULLED]);
}

#[test]
fn a_holder_that_keeps_its_state_for_a_plain_write_forgets_the_batch() {
    assert_whole([Disk { has_plain_write: true, ..HOLDER }, BLANK, PULLED]);
}

#[test]
fn a_survivor_that_has_accepted_the_batch_after_the_collection_forgets_it() {
    assert_whole([BLANK, Disk { undecided: HOLDER.undecided, survives: true, ..PULLED }, BLANK]);
}

#[test]
fn a_holder_that_restarts_amid_its_copies_is_an_heir_until_it_has_caught_up() {
    let history = outbid_history();
    let mut heirs = restart([HOLDER, PULLED, PULLED].map(|it| Heir::with(it, &history)), Some(0));
    finish(&mut heirs);
    assert_eq!(settle(&mut heirs, [0, 1]), history.state(2));
    heirs[0].world.roll_back(3);
    assert!(!heirs[0].world.store.is_recovering_heir());
}

#[test]
fn an_heir_that_passes_over_the_batch_takes_the_receipts_before_it() {
    let ticket = Ticket { origin: NodeId(6), number: 8, floor: 7 };
    let receipts = vec![Receipt::new(ticket, &Bytes::from("reply"), Duration::from_secs(1))];
    let disks = [HOLDER, Disk { collected: 0, ..PULLED }];
    let [mut holder, mut world] = disks.map(|it| Heir::with(it, &outbid_history()).world);
    let register = holder.store.acceptor.registers.entry(3);
    register.note_receipts(holder.now.tick, &Batch { receipts, ..Batch::default() });
    world.take(holder.page(0));
    let register = world.store.registers().get(3).unwrap();
    assert_eq!((register.slot, register.receipts.all().len()), (slot(1), 1));
}

#[test]
fn a_plain_write_costs_no_batch_that_follows_the_collected_delete() {
    let undecided = Some(Undecided::Next);
    let disk = Disk { applied: 2, undecided, has_plain_write: true, ..BLANK };
    let mut world = Heir::with(disk, &history()).world;
    world.copy_nothing(past(20), true);
    assert!(world.store.collector.may_lack_deletes && !world.store.is_settled());
}

fn disks() -> impl Strategy<Value = [Disk; 3]> {
    let states = [BLANK, Disk { applied: 1, ..BLANK }, Disk { applied: 3, pulled: 2, ..BLANK }];
    let marks = [(0, 0), (2, 0), (2, 2)].into_iter().flat_map(|(complete, collected)| {
        [0, 1, 1].map(|pulled| Disk { pulled, complete, collected, ..COLLECTED })
    });
    let state = select(states.into_iter().chain(marks).collect::<Vec<_>>());
    let undecided = select(vec![
        None,
        None,
        None,
        HOLDER.undecided,
        Some(Undecided::Outbid(5)),
        Some(Undecided::Next),
    ]);
    let disk = (state, undecided, [prop::bool::weighted(0.2); 2]).prop_map(
        |(disk, undecided, [has_left, has_plain_write])| Disk {
            undecided,
            has_left,
            has_plain_write,
            ..disk
        },
    );
    (prop::array::uniform3(disk), 0..4_usize, any::<bool>()).prop_map(
        |(mut disks, holder, survives)| {
            if let Some(disk) = disks.get_mut(holder) {
                *disk = Disk { has_plain_write: disk.has_plain_write, ..HOLDER };
            }
            with_survivor(disks, survives)
        },
    )
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(2_000) })]

    #[test]
    fn it_is_finished_on_no_later_state(
        disks in disks(),
        is_told in any::<bool>(),
        runs in prop::collection::vec((0..6_usize, 1..=6_usize), 0..10),
        restarts in restarts(),
        majority in majorities(),
    ) {
        let history = History { is_told, ..outbid_history() };
        let mut heirs = disks.map(|disk| Heir::with(disk, &history));
        copy(&mut heirs, runs.into_iter().flat_map(|(pass, steps)| vec![pass; steps]));
        let mut heirs = restart(heirs, restarts);
        finish(&mut heirs);
        let values = settle(&mut heirs, majority);
        prop_assert!(history.allows(values), "{values:?}");
    }
}

#[test]
fn an_heir_that_passes_over_the_batch_keeps_the_promise_beside_it() {
    let disks = [HOLDER, Disk { collected: 0, ..PULLED }];
    let [mut holder, mut world] = disks.map(|it| Heir::with(it, &outbid_history()).world);
    holder.store.acceptor.registers.entry(3).promised = Ballot(9);
    world.take(holder.page(0));
    assert_eq!(world.store.registers().promised(3), Ballot(9));
}

#[test]
fn a_holder_with_a_plain_write_forgets_the_batch_as_soon_as_it_hears_of_the_collection() {
    let mut world = Heir::with(Disk { has_plain_write: true, ..HOLDER }, &outbid_history()).world;
    let marks = Heir::with(PULLED, &outbid_history()).world.store.page_marks();
    assert!(!world.store.is_settled());
    assert!(!world.store.follow_collection(world.now, marks, &mut Outbox::new()));
    assert!(world.store.collector.may_lack_deletes && world.store.is_settled());
}

#[test]
fn an_heir_with_a_later_record_applies_the_batch_of_a_slot_that_it_knows_to_be_decided() {
    let first = Disk { applied: 1, ..BLANK };
    let disks = [
        Disk { undecided: Some(Undecided::Next), ..first },
        Disk { has_plain_write: true, ..first },
    ];
    let [mut holder, mut world] = disks.map(|it| Heir::with(it, &history()).world);
    world.store.acceptor.registers.entry(3).accept(slot(2), None);
    world.take(holder.page(0));
    assert_eq!(world.values(), history().state(2));
}
