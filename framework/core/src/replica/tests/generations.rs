//! Checkpoints, and what a new generation makes of them.

mod checks;
mod collections;
mod former;
mod interleaved;
mod late;
mod outbid;
mod proposals;
mod suspects;

use super::*;
use crate::change::{Ballot, Previous, Slot, Snapshot};
use crate::peer::Summarized;
use crate::reconfiguration::witness::Fork;

impl World {
    /// The first owner under a ring with generations. It has applied the batch `a=1 b=1`.
    fn agreed() -> Self {
        Self::agreed_among(&["a", "b", "c", "d"])
    }

    fn agreed_among(names: &[&str]) -> Self {
        Self::agreed_as(0, names)
    }

    fn agreed_as(owner: usize, names: &[&str]) -> Self {
        let ring = Ring::clone(&sample::ring(names));
        let ring = Arc::new(
            ring.founded_with([sample::APP, super::dropping::NAMESPACE].map(str::to_owned).into())
                .finalized(),
        );
        let mut world =
            Self::new(ring.preference(PartitionId(0))[owner], NodeId::default(), ring.clone());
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
        (self.values(), loss)
    }

    /// Those of `a`, `b` and `c`.
    fn values(&self) -> [Option<u64>; 3] {
        ["a", "b", "c"].map(|key| {
            crate::app::decode(self.store.table().get(&table_key_of(key))?.cached()?.value?).ok()
        })
    }

    /// The same replica after a restart.
    fn restarted(mut self) -> Self {
        let (mut changes, mut disk) = (Vec::new(), BTreeMap::new());
        self.store.take_changes(&mut changes);
        let mut next = Self::new(self.store.seat, NodeId::default(), self.ring.clone());
        next.store.apps = self.store.apps.clone();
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

    /// Replaces its app by one that tells the namespace of its records.
    fn tell_namespaces(&mut self) {
        self.store.apps = Apps::new();
        self.store.apps.add(super::dropping::Namespaced).unwrap();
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
fn a_copied_slot_without_new_records_begins_a_checkpoint_only_if_it_is_undecided_in_a_recovery() {
    for (is_recovering, is_undecided) in [(true, true), (true, false), (false, true)] {
        let mut world = World::agreed();
        let last = world.ring.preference(PartitionId(0))[2];
        let others = world.ring.members().iter().filter(|it| it.seat() != last).cloned().collect();
        world.ring = world.ring.begin(Wall(7), others).unwrap().into();
        world.tell(In::Ring(world.ring.clone()));
        if is_recovering {
            world.roll_back(3);
        }
        let decided = Batch::clone(&batch(10, &[("a", 1), ("b", 1)]));
        let undecided = is_undecided.then(|| batch(20, &[("c", 3)]));
        let theirs = Snapshot { promised: Ballot(1), slot: slot(2), undecided, decided };
        world.store.adopt(world.now, 3, &theirs, &mut Outbox::new()).unwrap();
        assert_eq!(world.store.is_settled(), !is_undecided);
        assert_eq!(world.is_whole(), !(is_recovering && is_undecided));
    }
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
