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
fn assert_whole(disks: [Disk; 3], history: &History) {
    for order in 0..216 {
        let mut heirs = disks.map(|it| Heir::with(it, history));
        copy(&mut heirs, [order % 6, order / 6 % 6, order / 36].into_iter().flat_map(|it| [it; 6]));
        finish(&mut heirs);
        for majority in [[0, 1], [1, 2], [2, 0]] {
            let values = settle(&mut heirs, majority);
            assert!(history.allows(values), "{values:?} {order} {majority:?} {history:?}");
        }
    }
}

#[test]
fn an_heir_that_still_has_the_tombstone_does_not_pass_the_batch_on() {
    assert_whole([HOLDER, Disk { collected: 0, ..PULLED }, PULLED], &outbid_history());
}

#[test]
fn a_holder_that_keeps_its_state_for_a_plain_write_forgets_the_batch() {
    // In the namespace of the batch, the plain write itself outdates it.
    for has_neighbour in [false, true] {
        let history = History { has_neighbour, ..outbid_history() };
        assert_whole([Disk { has_plain_write: true, ..HOLDER }, BLANK, PULLED], &history);
    }
}

#[test]
fn a_survivor_that_has_accepted_the_batch_after_the_collection_forgets_it() {
    let survivor = Disk { undecided: HOLDER.undecided, survives: true, ..PULLED };
    assert_whole([BLANK, survivor, BLANK], &outbid_history());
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
        incident in incidents(),
        majority in majorities(),
    ) {
        let history = History { is_told, ..outbid_history() };
        let steps = runs.into_iter().flat_map(|(pass, steps)| vec![pass; steps]);
        let mut heirs = heirs_after(disks, &history, steps, incident);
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

#[test]
fn a_holder_that_misses_the_first_layout_of_its_generation_is_an_heir() {
    let history = outbid_history();
    let mut heirs = [HOLDER, PULLED, PULLED].map(|it| Heir::with(it, &history));
    copy(&mut heirs, [1, 4, 2, 5].repeat(24));
    assert!(heirs[1..].iter().all(|it| it.world.store.has_caught_up()));
    // It has lost the write of its generation in another power failure.
    heirs[0].world = Heir::before_generation(HOLDER, &history);
    let ring = heirs[1].world.ring.clone();
    change_layout(&mut heirs[0].world, &ring);
    finish(&mut heirs);
    assert_eq!(settle(&mut heirs, [0, 1]), history.state(2));
}

#[test]
fn a_holder_that_learns_of_its_rollback_after_the_generation_is_an_heir_after_a_restart() {
    let history = outbid_history();
    for chosen in [None, Some(0)] {
        let disks = [Disk { survives: true, ..HOLDER }, PULLED, PULLED];
        let mut heirs = disks.map(|it| Heir::with(it, &history));
        heirs[0].world.roll_back(3);
        let mut heirs = restart(heirs, chosen);
        finish(&mut heirs);
        assert_eq!(settle(&mut heirs, [0, 1]), history.state(2), "{chosen:?}");
    }
}

#[test]
fn an_heir_drops_an_outdated_batch_under_a_later_layout_unless_it_is_of_its_generation() {
    let mut world = Heir::with(HOLDER, &outbid_history()).world;
    let ring = world.ring.clone();
    change_layout(&mut world, &ring);
    assert!(world.store.is_recovering_heir());
    world.store.merge(&[entry("a", 2, 20)], Watermark::NONE).unwrap();
    let batch = batch(25, &[("b", 0)]);
    let generation = world.store.provenance().generation;
    let ballot = (0..64).map(|it| Ballot(generation.0 << it)).find(|it| it.epoch() == generation);
    let own = Slot { ballot: ballot.unwrap(), number: 2 };
    assert!(world.store.is_outdated(slot(2), Some(&batch), Stamp(10)));
    assert!(!world.store.is_outdated(own, Some(&batch), Stamp(10)));
}

#[test]
fn an_heir_that_has_given_up_its_state_is_still_one_after_a_restart() {
    let mut world = Heir::with(HOLDER, &outbid_history()).world;
    world.store.give_up_state(true, &mut Outbox::new());
    world.store.note_marks_and_registers();
    assert!(world.restarted().store.is_recovering_heir());
}

#[test]
fn an_heir_that_has_caught_up_is_none_after_a_restart() {
    let mut world = Heir::with(Disk { applied: 1, ..BLANK }, &history()).world;
    world.store.note_marks_and_registers();
    world.tell(In::CaughtUp(ReplicaCounts::ALL));
    assert!(!world.restarted().store.provenance().is_heir);
}

#[test]
fn a_survivor_is_no_heir_in_a_later_recovery() {
    let mut world = Heir::with(Disk { survives: true, ..COLLECTED }, &history()).world;
    let ring = world.ring.clone();
    change_layout(&mut world, &ring);
    world.roll_back(3);
    assert!(!world.store.is_recovering_heir());
}

#[test]
fn an_heir_that_is_no_longer_named_judges_nothing() {
    let mut world = Heir::with(HOLDER, &outbid_history()).world;
    let other = Member { id: NodeId(5), ..world.ring.member(world.store.seat).unwrap().clone() };
    world.tell(In::Ring(world.ring.replace(Wall(9), &[other]).into()));
    assert!(!world.store.is_recovering_heir());
}

#[test]
fn an_owner_that_becomes_an_heir_by_a_rollback_persists_that() {
    let mut world = Heir::with(Disk { survives: true, ..HOLDER }, &outbid_history()).world;
    let mut written = Vec::new();
    world.store.take_changes(&mut written);
    world.store.changes = Some(written);
    world.roll_back(3);
    assert!(world.restarted().store.is_recovering_heir());
}

/// Tells it of a generation only with the second layout of that.
fn miss_first_layout(world: &mut World, absent: &[Seat]) {
    let ring = world.ring.renew(Wall(5), &[PartitionId(0)], absent);
    change_layout(world, &ring);
}

#[test]
fn an_owner_that_was_not_awaited_is_no_heir_under_a_later_layout() {
    // The second time, it was an heir of the generation before.
    for was_heir in [false, true] {
        let mut world = Heir::before_generation(HOLDER, &outbid_history());
        if was_heir {
            world.renew(&[]);
        }
        let absent = [world.store.seat];
        miss_first_layout(&mut world, &absent);
        assert!(world.store.place.wants().recover);
        assert!(!world.store.is_recovering_heir(), "{was_heir}");
    }
}

#[test]
fn an_owner_that_knows_of_no_change_is_an_heir_only_with_the_first_layout() {
    for is_late in [false, true] {
        let mut world = Heir::before_generation(Disk { applied: 1, ..BLANK }, &history());
        world.store.acceptor.registers.0.clear();
        world.store.checkpointer.provenance.had_registers = false;
        if is_late {
            miss_first_layout(&mut world, &[]);
        } else {
            world.renew(&[]);
        }
        assert!(world.store.place.wants().recover);
        assert_eq!(world.store.is_recovering_heir(), !is_late);
    }
}

#[test]
fn a_holder_that_learns_of_its_rollback_only_after_a_restart_judges_its_batch() {
    let history = outbid_history();
    let disks = [Disk { survives: true, ..HOLDER }, PULLED, PULLED];
    let mut heirs = restart(disks.map(|it| Heir::with(it, &history)), Some(0));
    heirs[0].world.roll_back(3);
    finish(&mut heirs);
    assert_eq!(settle(&mut heirs, [0, 1]), history.state(2));
}

#[test]
fn an_owner_that_is_no_heir_takes_no_batch_from_one_that_still_recovers() {
    let (history, incident) = (outbid_history(), Some((1, Incident::LateRollback)));
    for collected in [0, 2] {
        let disks = [HOLDER, Disk { collected, ..PULLED }, PULLED];
        let mut heirs = heirs_after(disks, &history, [], incident);
        let page = heirs[0].world.page(0);
        heirs[1].world.take(page);
        assert!(heirs[1].world.store.is_settled());
        finish(&mut heirs);
        assert_eq!(settle(&mut heirs, [1, 2]), history.state(2));
    }
}

/// An owner that survives the beginning of its generation, restarts, and only then learns of its rollback.
fn rolled_back_late(disk: Disk) -> World {
    let mut world = Heir::with(Disk { survives: true, ..disk }, &outbid_history()).world;
    world.store.note_marks_and_registers();
    let mut world = world.restarted();
    assert!(!world.store.is_recovering_heir());
    world.roll_back(3);
    world
}

#[test]
fn only_a_batch_from_before_the_generation_makes_an_heir_in_whichever_register() {
    let mut world = rolled_back_late(COLLECTED);
    let ballot = Ballot(0).next(world.store.provenance().generation, 0);
    let batch = batch(25, &[("b", 0)]);
    let registers = &mut world.store.acceptor.registers;
    registers.entry(3).accept(Slot { ballot, number: 2 }, Some(Arc::clone(&batch)));
    assert!(!world.store.is_recovering_heir());
    world.store.acceptor.registers.entry(5).accept(slot(2), Some(batch));
    assert!(world.store.is_recovering_heir());
}

#[test]
fn a_holder_that_is_rolled_back_late_drops_its_batch_for_a_copied_tombstone() {
    // The later stamp in the source's register must not pass for the base of the batch.
    for latest in [10, 20] {
        let mut world = rolled_back_late(HOLDER);
        let disk = Disk { collected: 0, survives: true, ..PULLED };
        let mut source = Heir::with(disk, &outbid_history()).world;
        source.store.acceptor.registers.entry(3).latest = Stamp(latest);
        world.copy_from(&mut source);
        assert!(!world.store.is_settled());
        world.tell(In::CaughtUp(ReplicaCounts::ALL));
        assert!(world.store.is_settled(), "{latest}");
    }
}
