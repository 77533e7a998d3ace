//! Checkpoints, and what a new generation makes of them.

use super::*;
use crate::change::{Ballot, Previous, Slot, Snapshot};
use crate::peer::{PageMarks, Summarized};
use crate::reconfiguration::witness::Fork;

impl World {
    /// The first owner under a ring with generations. It has applied the batch `a=1 b=1`.
    fn agreed() -> Self {
        Self::agreed_among(&["a", "b", "c", "d"])
    }

    fn agreed_among(names: &[&str]) -> Self {
        let ring = Ring::clone(&sample::ring(names));
        let ring = Arc::new(ring.founded_with([sample::APP.to_owned()].into()).finalized());
        let mut world =
            Self::new(ring.preference(PartitionId(0))[0], NodeId::default(), ring.clone());
        world.store.collect_after(Some(Duration::from_secs(1)));
        world.store.note_changes();
        world.tell(In::Ring(ring));
        world.decide(1, Previous::Batch(batch(0, &[])), batch(10, &[("a", 1), ("b", 1)]));
        world
    }

    fn decide(&mut self, number: u64, previous: Previous, batch: Arc<Batch>) {
        let (slot, partition) = (slot(number), PartitionId(0));
        for step in [Step::Propose { slot, previous, batch }, Step::Decide(slot)] {
            let request = Request::Change(ChangeRequest { partition, n: 3, step });
            self.tell(In::Request { from: self.peer(), id: ID, epoch: self.since(), request });
        }
    }

    fn peer(&self) -> Origin {
        Origin::Peer(self.ring.preference(PartitionId(0))[1])
    }

    /// A pull that finds no difference. `between` happens after its request.
    fn pull(&mut self, is_settled: bool, between: impl FnOnce(&mut Self)) {
        let Origin::Peer(from) = self.peer() else { unreachable!() };
        self.tell(In::TransferRequest {
            to: from,
            id: ID,
            wanted: TransferRequest::StartPull { asks_back: false },
        });
        between(self);
        let same = Summarized { summary: Summary::Same, marks: Watermarks::NONE, is_settled };
        self.tell(In::Pulled { from, id: ID, response: Response::Summarized(same.into()) });
    }

    fn skip_batches(&mut self) {
        let stamp = self.store.checkpointer.newest.0;
        self.decide(
            stamp,
            Previous::Batch(batch(stamp + 10, &[("a", 2)])),
            batch(stamp + 20, &[("c", 3)]),
        );
    }

    /// Begins a generation. Returns the values that are left, and the loss.
    fn renew(&mut self, absent: &[Seat]) -> ([Option<u64>; 3], Option<Loss>) {
        self.ring = self.ring.renew(Wall(5), &[PartitionId(0)], absent).into();
        let told = self.tell(In::Ring(self.ring.clone()));
        let loss =
            told.iter().find_map(|it| if let Out::Lost(loss) = it { Some(*loss) } else { None });
        let value = |key| {
            crate::app::decode(self.store.table().get(&table_key_of(key))?.cached()?.value?).ok()
        };
        (["a", "b", "c"].map(value), loss)
    }

    /// The same replica after a restart.
    fn restarted(mut self) -> Self {
        let (mut changes, mut disk) = (Vec::new(), BTreeMap::new());
        self.store.take_changes(&mut changes);
        let mut next = Self::new(self.store.seat, NodeId::default(), self.ring.clone());
        for change in changes {
            match change {
                Change::Record { key, record, .. } => _ = disk.insert(key, record),
                Change::Removed { key, .. } => _ = disk.remove(&key),
                Change::Place(_, place) => next.store.restore(place),
                _ => {}
            }
        }
        disk.iter().for_each(|(key, record)| next.store.load(key, record.view()));
        next.store.collect_after(Some(Duration::from_secs(1)));
        next.tell(In::Ring(self.ring));
        next
    }

    /// Tells of a fork that began before the next batch, and that the first `sharers` owners had a part in.
    fn roll_back(&mut self, sharers: usize) -> Vec<Out> {
        let owners = &self.ring.preference(PartitionId(0))[..sharers];
        let shared_with = owners.iter().map(|it| it.0).collect();
        let fork = Fork { since: Wall(5), shared_with, ..Fork::default() };
        self.tell(In::RolledBack(fork.into()))
    }

    /// Takes an empty table as the only page of an owner that has `collected`, and is not complete.
    fn copy_nothing(&mut self, collected: Watermark, is_recovering: bool) -> Vec<Out> {
        let marks = Watermarks { fence: collected, collected, ..Watermarks::NONE };
        let marks = Some(PageMarks { marks, is_same: false, registers: Vec::new() }.into());
        let source = PageSource { is_recovering, marks, ..PageSource::default() };
        self.tell(In::Merge { id: ID, records: Vec::new(), source })
    }

    /// Takes `records` as the only page of another heir, which shows `marks`.
    fn copy_heir(&mut self, records: Vec<Entry>, marks: Watermarks) {
        let marks = Some(PageMarks { marks, is_same: false, registers: Vec::new() }.into());
        let source = PageSource { is_recovering: true, marks, ..PageSource::default() };
        self.tell(In::Merge { id: ID, records, source });
    }

    /// The replica `index` of `ring`, which has inherited the records from as many `parts` like this one.
    fn passed_on(mut self, index: usize, parts: usize, ring: Arc<Ring>) -> Self {
        let seat = ring.preference(PartitionId(0))[index];
        let mut next = Self::new(seat, NodeId::default(), ring.clone());
        next.store.collect_after(Some(Duration::from_secs(1)));
        next.store.note_changes();
        next.store.table.fill(self.store.drain().collect());
        next.store.inherit(Heritage::of(self.now, &vec![&self.store.heritage(); parts]), &[]);
        next.tell(In::Ring(ring));
        next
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
    fn copy_from(&mut self, other: &mut Self) {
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

    fn has(&self, key: &str) -> bool {
        self.store.table().get(&table_key_of(key)).is_some()
    }

    fn is_whole(&self) -> bool {
        self.store.provenance().checkpoint == Checkpoint::Whole
    }
}

fn slot(number: u64) -> Slot {
    Slot { ballot: Ballot(1), number }
}

fn batch(stamp: u64, writes: &[(&str, u64)]) -> Arc<Batch> {
    let writes = writes.iter().map(|(key, value)| entry(key, *value, stamp)).collect();
    Arc::new(Batch { writes, latest: Stamp(stamp), ..Batch::default() })
}

fn past(stamp: u64) -> Watermark {
    Watermark::past(freshness(stamp))
}

fn collected(stamp: u64) -> Watermarks {
    Watermarks { fence: past(stamp), complete: past(stamp), collected: past(stamp) }
}

/// A ring with agreed records that is not finalized, and so has no generations.
fn unfinalized() -> Arc<Ring> {
    let ring = Ring::clone(&sample::ring(&["a", "b", "c", "d"]));
    ring.founded_with([sample::APP.to_owned()].into()).into()
}

fn forked() -> Arc<Batch> {
    batch(Stamp::at(Wall(6)).0, &[("a", 2)])
}

const FIRST: [Option<u64>; 3] = [Some(1), Some(1), None];

#[test]
fn a_whole_heir_keeps_all_and_goes_on_counting() {
    let mut world = World::agreed();
    assert_eq!(world.renew(&[]), (FIRST, None));
    assert!(world.store.has_caught_up());
}

#[test]
fn a_rolled_back_replica_sets_aside_only_what_it_has_changed_without_some_owner() {
    for (has_changed, sharers, sets_aside) in [(false, 2, false), (true, 2, true), (true, 3, false)]
    {
        let mut world = World::agreed();
        if has_changed {
            world.decide(2, Previous::Slot(slot(1)), forked());
        }
        let told = world.roll_back(sharers);
        assert_eq!(told.iter().any(|it| matches!(it, Out::Lost(Loss::Superseded(2)))), sets_aside);
        assert_eq!(world.has("a"), !sets_aside);
        assert!(world.store.is_recovering());
    }
}

#[test]
fn a_batch_that_was_only_accepted_in_a_fork_is_a_change_too() {
    let mut world = World::agreed();
    let step = Step::Propose { slot: slot(2), previous: Previous::Slot(slot(1)), batch: forked() };
    world.asked(Request::Change(ChangeRequest { partition: PartitionId(0), n: 3, step }));
    world.roll_back(2);
    assert!(world.store.is_settled() && !world.has("a"));
}

#[test]
fn owners_that_were_all_in_a_fork_keep_it_until_a_move_has_settled_without_them() {
    let mut world = World::agreed();
    world.decide(2, Previous::Slot(slot(1)), forked());
    let last = world.ring.preference(PartitionId(0))[2];
    let others = world.ring.members().iter().filter(|it| it.seat() != last).cloned().collect();
    world.ring = world.ring.begin(Wall(7), others).unwrap().into();
    world.tell(In::Ring(world.ring.clone()));
    let owners = world.ring.preference(PartitionId(0))[..3].iter().map(|it| it.0);
    let fork = Fork { since: Wall(5), shared_with: owners.collect(), ..Fork::default() };
    world.tell(In::RolledBack(fork.clone().into()));
    assert!(world.has("a"));
    world.tell(In::Ring(world.ring.settle(Wall(8)).into()));
    world.tell(In::RolledBack(fork.into()));
    assert!(!world.has("a"));
}

#[test]
fn a_whole_heir_among_too_few_owners_recovers() {
    let mut world = World::agreed_among(&["a", "b"]);
    assert_eq!(world.renew(&[]), (FIRST, None));
    assert!(world.store.is_recovering());
}

#[test]
fn one_whose_seat_another_has_taken_is_no_heir() {
    let mut world = World::agreed();
    let other = Member { id: NodeId(5), ..world.ring.member(world.store.seat).unwrap().clone() };
    world.ring = world.ring.replace(Wall(4), &[other]).into();
    assert_eq!(world.renew(&[]), ([None; 3], Some(Loss::Superseded(2))));
}

#[test]
fn the_last_batch_of_a_copied_owner_begins_a_checkpoint() {
    let mut world = World::agreed();
    world.roll_back(0);
    let decided = Batch::clone(&batch(30, &[("c", 3)]));
    let theirs = Snapshot { promised: Ballot(1), slot: slot(3), undecided: None, decided };
    world.store.adopt(world.now, 3, &theirs, &mut Outbox::new()).unwrap();
    assert!(!world.is_whole());
}

#[test]
fn an_heir_applies_the_batch_of_its_slot_again_if_another_has_only_accepted_it() {
    let mut world = World::agreed();
    world.skip_batches();
    assert_eq!(world.renew(&[]).0, FIRST);
    let (decided, undecided) =
        (Batch::clone(&batch(20, &[("a", 2)])), Some(batch(30, &[("c", 3)])));
    let theirs = Snapshot { promised: Ballot(1), slot: slot(10), undecided, decided };
    world.store.adopt(world.now, 3, &theirs, &mut Outbox::new()).unwrap();
    assert!(world.has("c"));
}

#[test]
fn a_value_that_is_removed_after_the_checkpoint_comes_back() {
    let mut world = World::agreed();
    world.skip_batches();
    world.store.remove(table_key_of("b"));
    assert_eq!(world.renew(&[]).0, FIRST);
}

#[test]
fn a_pull_from_before_a_gap_does_not_close_it_either() {
    let mut world = World::agreed();
    world.apply(vec![entry("d", 4, 100)]);
    world.pull(false, |_| ());
    assert!(!world.is_whole());
    world.skip_batches();
    assert!(world.store.has_gap());
}

#[test]
fn an_heir_with_a_gap_goes_back_to_before_it_also_after_a_restart() {
    for restarts in [false, true] {
        let mut world = World::agreed();
        world.skip_batches();
        let mut world = if restarts { world.restarted() } else { world };
        assert!(world.store.has_gap());
        assert_eq!(world.renew(&[]), (FIRST, Some(Loss::Undone(2))));
        assert!(world.store.is_recovering() && world.store.checkpoint_bytes() == 0);
    }
}

#[test]
fn a_record_that_is_older_than_the_checkpoint_and_comes_after_it_is_undone_too() {
    let mut world = World::agreed();
    world.skip_batches();
    world.apply(vec![entry("d", 4, 5)]);
    assert_eq!(world.renew(&[]).1, Some(Loss::Undone(3)));
}

#[test]
fn only_a_pull_that_began_after_a_gap_closes_it() {
    let mut world = World::agreed();
    world.pull(true, World::skip_batches);
    assert!(!world.is_whole());
    world.pull(false, |_| ());
    assert_eq!(world.renew(&[]), ([Some(2), Some(1), Some(3)], None));
}

#[test]
fn a_repair_from_ahead_is_whole_with_its_batch() {
    let mut world = World::agreed();
    world.apply(vec![entry("a", 2, 20)]);
    world.pull(false, |_| ());
    assert!(!world.is_whole(), "the other owner may not have applied that batch");
    world.decide(2, Previous::Slot(slot(1)), batch(20, &[("a", 2), ("b", 2)]));
    assert!(world.is_whole());
}

#[test]
fn or_after_a_quiet_pull_which_the_replica_asks_for() {
    let mut world = World::agreed();
    world.pull(true, |world| _ = world.apply(vec![entry("a", 2, 20)]));
    assert!(!world.is_whole());
    let (tick, mut out) = (world.store.deadline().unwrap(), Outbox::new());
    world.store.wake(Now { tick, ..world.now }, &mut out);
    assert!(out.drain().any(|it| matches!(it, Out::WantsPulls)));
    world.pull(true, |_| ());
    assert!(world.is_whole());
}

#[test]
fn without_memory_for_images_the_checkpoint_is_given_up_and_that_is_reported() {
    let mut world = World::agreed();
    world.store.set_pressure(Pressure { has_room_for_images: false, ..Pressure::NONE });
    world.skip_batches();
    assert_eq!(world.renew(&[]), ([Some(2), Some(1), Some(3)], Some(Loss::Unchecked)));
}

#[test]
fn an_owner_that_was_not_waited_for_sets_all_aside() {
    let mut world = World::agreed();
    assert_eq!(world.renew(&[world.store.seat]), ([None; 3], Some(Loss::Superseded(2))));
    assert!(world.store.is_recovering() && world.store.registers().0.is_empty());
}

#[test]
fn an_app_without_changes_keeps_its_records() {
    let mut world = World::agreed();
    world.store.acceptor.registers.0.clear();
    assert_eq!(world.renew(&[world.store.seat]), (FIRST, None));
}

#[test]
fn the_partner_of_a_fork_gives_up_only_the_partitions_of_the_disk_that_was_put_back() {
    for (index, sets_aside) in [(1, true), (3, false)] {
        let mut world = World::agreed();
        world.decide(2, Previous::Slot(slot(1)), forked());
        let put_back = [world.ring.preference(PartitionId(0))[index].0].into();
        world.tell(In::RolledBack(Fork { since: Wall(5), put_back, ..Fork::default() }.into()));
        assert_eq!(world.has("a"), !sets_aside);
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
    let [own, later] = [20, 40].map(|it| Watermark::past(freshness(it)));
    for has_gap in [false, true] {
        let mut world = World::agreed();
        let marks = Watermarks { fence: later, complete: own, collected: Watermark::NONE };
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
fn a_former_owner_knows_its_records_as_agreed_and_keeps_none_through_a_merge() {
    for parts in [1, 2] {
        let mut world = World::agreed();
        let mut seats = world.ring.members().iter().map(|it| it.seat());
        let outsider = seats.find(|it| !world.ring.has_replica(PartitionId(0), *it));
        let mut former = World::new(outsider.unwrap(), NodeId::default(), world.ring.clone());
        former.store.collect_after(Some(Duration::from_secs(1)));
        let heritage = Heritage::of(world.now, &vec![&world.store.heritage(); parts]);
        former.store.table.fill(world.store.drain().collect());
        former.store.inherit(heritage, &[]);
        former.tell(In::Ring(world.ring));
        assert!(former.store.registers().0.is_empty());
        let loss = (parts == 1).then_some(Loss::Superseded(2));
        assert_eq!(former.renew(&[]), ([None; 3], loss));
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
        world.copy_heir(vec![entry("a", 1, 10)], collected(40));
        world
            .copy_heir(vec![entry("b", 1, 10)], Watermarks { fence: past(fence), ..collected(20) });
        world.copy_heir(Vec::new(), collected(40));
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
    world.copy_heir(Vec::new(), Watermarks { fence: past(20), ..collected(40) });
    assert_eq!(world.store.watermarks().fence, past(40));
}

#[test]
fn a_record_that_is_not_agreed_yields_only_to_a_complete_owner_and_needs_no_checkpoint() {
    let mut world = World::agreed();
    world.store.acceptor.registers.0.clear();
    world.roll_back(3);
    world.copy_nothing(past(40), false);
    assert!(world.has("a"));
    let marks = PageMarks { marks: collected(40), is_same: false, registers: Vec::new() };
    let source = PageSource { marks: Some(marks.into()), ..PageSource::default() };
    world.tell(In::Merge { id: ID, records: Vec::new(), source });
    assert!(!world.has("a") && world.is_whole());
}

#[test]
fn a_former_owner_that_drops_its_records_forgets_what_they_were() {
    let mut world = World::agreed();
    world.store.checkpointer.provenance.deleted_below = past(20);
    let ring = world.ring.clone();
    let mut former = world.passed_on(3, 1, ring);
    assert!(former.store.provenance().had_registers);
    former.tell(In::Drop);
    assert_eq!(former.store.provenance(), Provenance::default());
}

#[test]
fn an_owner_keeps_its_records_through_a_merge_and_when_it_leaves_later() {
    let world = World::agreed();
    let ring = world.ring.clone();
    let mut owner = world.passed_on(0, 2, ring.clone());
    assert!(owner.has("a"));
    assert_eq!(owner.store.provenance(), Provenance::default());
    let others =
        ring.members().iter().filter(|it| it.seat() != owner.store.seat).cloned().collect();
    owner.tell(In::Ring(ring.begin(Wall(7), others).unwrap().settle(Wall(8)).into()));
    assert!(owner.store.place.is_outsider() && owner.has("a"));
}

#[test]
fn a_former_owner_persists_what_a_merge_makes_it_forget_and_sets_nothing_aside() {
    let mut world = World::agreed();
    world.store.collector.marks = collected(20);
    let ring = world.ring.clone();
    let former = world.passed_on(3, 2, ring);
    let mut changes = former.store.changes.iter().flatten();
    assert!(!changes.any(|it| matches!(it, Change::SetAside { .. })));
    assert_eq!(former.restarted().store.watermarks(), Watermarks::NONE);
}

#[test]
fn without_generations_a_replica_has_no_provenance_and_keeps_its_agreed_records() {
    for index in [0, 3] {
        let mut world = World::agreed();
        world.store.collector.marks = collected(5);
        let mut world = world.passed_on(index, 2, unfinalized());
        world.roll_back(3);
        if index == 0 {
            world.copy_nothing(past(40), false);
        }
        assert!(world.has("a"));
        assert_eq!(world.store.provenance(), Provenance::default());
    }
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
    let marks = PageMarks { marks: collected(40), is_same: true, registers: Vec::new() };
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
