//! What an owner waits for while a batch is on its way.

use super::*;
use crate::change::{Command, Computed, Job, Task, TaskResult, Vote};
use crate::table::page_size::PAGE_RECORDS_MAX;

impl World {
    /// Computes a mixed change that follows slot 1.
    fn compute(&mut self) -> Computed {
        self.compute_on(&["new"])
    }

    /// The same with one command for each of `keys`.
    fn compute_on(&mut self, keys: &[&str]) -> Computed {
        let command = |key: &&str| {
            let (app, bytes) = (AppId::of(sample::APP), encode(&Note::Add((*key).into(), 1)));
            Command { app, bytes, is_mixed: true, is_plain: false }
        };
        self.compute_all(keys.iter().map(command).collect())
    }

    fn begin_job(&mut self, previous: Slot, commands: Vec<Command>) -> Option<Out> {
        let job = Job {
            previous,
            version: Version { epoch: self.since(), ..version(60) },
            commands: commands.into(),
            newer: Vec::new(),
            is_after_failure: false,
            splicing: crate::change::Splicing::Never,
        };
        self.tell(In::Task { id: ID, n: 3, task: Task::Compute(job) }).pop()
    }

    fn compute_all(&mut self, commands: Vec<Command>) -> Computed {
        self.compute_after(slot(1), commands)
    }

    fn compute_after(&mut self, previous: Slot, commands: Vec<Command>) -> Computed {
        match self.begin_job(previous, commands) {
            Some(Out::TaskDone { result: Ok(result), .. }) => match *result {
                TaskResult::Computed(computed) => computed,
                other => panic!("{other:?}"),
            },
            other => panic!("{other:?}"),
        }
    }

    fn hear_of(&mut self, fence: Watermark) {
        self.store.learn(self.now, Watermarks { fence, ..Watermarks::NONE }, &mut Outbox::new());
    }

    fn hear_of_a_fence(&mut self) -> Watermark {
        let fence = Watermark::past(entry("other", 1, 50).record.freshness);
        self.hear_of(fence);
        fence
    }

    fn pull_from_all(&mut self) {
        for owner in self.store.place.other_settled_owners().unwrap().collect::<Vec<_>>() {
            self.store.note_pull(self.now, owner, Watermarks::NONE, &mut Outbox::new());
        }
    }

    /// Accepts a rival's first slot, which brings `finished`.
    fn accept_from_a_rival(&mut self, finished: Arc<Batch>) -> Slot {
        let (slot, previous) = (Slot { ballot: Ballot(2), number: 1 }, batch(10, &[]));
        self.step(Step::Propose { slot, previous: Previous::Batch(previous), batch: finished });
        slot
    }

    /// Accepts a rival's first slot in place of a batch that it has computed.
    fn lose_to_a_rival(&mut self) -> Slot {
        self.compute();
        self.accept_from_a_rival(batch(60, &[]))
    }

    /// What it asks for when it hears of a fence.
    fn asks_for_a_fence(&mut self) -> Vec<Out> {
        let (fence, mut out) = (collections::past(50), Outbox::new());
        self.store.learn(self.now, Watermarks { fence, ..Watermarks::NONE }, &mut out);
        out.drain().collect()
    }

    /// Checks that a fence waits for the decision of a rival's `slot`, and for pulls that begin after it.
    fn assert_waits_for(&mut self, slot: Slot) {
        let fence = self.hear_of_a_fence();
        self.pull_from_all();
        assert!(self.store.watermarks().fence < fence, "the earlier ballot may still win");
        let told = self.step(Step::Decide(slot));
        assert!(self.store.watermarks().fence < fence, "others may have applied the batch");
        assert!(told.iter().any(|it| matches!(it, Out::WantsPulls)));
        self.pull_from_all();
        assert_eq!(self.store.watermarks().fence, fence);
    }
}

#[test]
fn an_outbid_proposer_holds_back_the_fence_while_others_may_accept_its_batch() {
    let mut world = World::agreed();
    let slot = world.lose_to_a_rival();
    world.assert_waits_for(slot);
}

#[test]
fn a_dropped_batch_holds_back_the_fence_while_others_may_finish_it() {
    for restarts in [false, true] {
        let mut world = World::agreed();
        let (previous, dropped) = (Previous::Slot(slot(1)), batch(20, &[("c", 3)]));
        world.step(Step::Propose { slot: slot(2), previous, batch: dropped });
        let slot = world.accept_from_a_rival(batch(60, &[]));
        if restarts { world.restarted() } else { world }.assert_waits_for(slot);
    }
}

#[test]
fn a_restarted_owner_needs_pulls_for_a_fence_and_no_empty_batch() {
    let mut world = World::agreed().restarted();
    let told = world.asks_for_a_fence();
    assert!(matches!(told[..], [Out::WantsPulls]), "{told:?}");
    world.pull_from_all();
    assert_eq!(world.store.watermarks().fence, collections::past(50));
}

#[test]
fn no_empty_batch_is_asked_for_while_the_awaited_slot_is_under_way() {
    let mut world = World::agreed();
    world.lose_to_a_rival();
    assert!(!world.asks_for_a_fence().iter().any(|it| matches!(it, Out::Unsettled { .. })));
}

#[test]
fn an_owner_in_doubt_asks_for_pulls_once() {
    let mut world = World::agreed();
    let slot = world.lose_to_a_rival();
    world.step(Step::Decide(slot));
    let mut asks = || world.asks_for_a_fence().iter().any(|it| matches!(it, Out::WantsPulls));
    assert_eq!([asks(), asks()], [true, false]);
}

#[test]
fn a_pull_that_began_before_the_awaited_decision_does_not_end_the_doubt() {
    let mut world = World::agreed();
    let (slot, third) = (world.lose_to_a_rival(), world.ring.preference(PartitionId(0))[2]);
    world.pull(true, |world| _ = world.step(Step::Decide(slot)));
    world.store.note_pull(world.now, third, Watermarks::NONE, &mut Outbox::new());
    let fence = world.hear_of_a_fence();
    assert!(world.store.watermarks().fence < fence);
    world.pull(true, |_| ());
    assert_eq!(world.store.watermarks().fence, fence);
}

#[test]
fn one_pull_from_each_owner_ends_the_doubt_about_a_batch_that_a_copy_has_replaced() {
    let mut world = World::agreed();
    let (previous, dropped) = (Previous::Slot(slot(1)), batch(20, &[("c", 3)]));
    world.step(Step::Propose { slot: slot(2), previous, batch: dropped });
    world.roll_back(3);
    let theirs = Snapshot { slot: slot(3), ..Snapshot::default() };
    world.store.adopt(world.now, 3, &theirs, &mut Outbox::new()).unwrap();
    world.tell(In::CaughtUp(ReplicaCounts::ALL));
    world.pull_from_all();
    let fence = world.hear_of_a_fence();
    assert_eq!(world.store.watermarks().fence, fence);
}

#[test]
fn an_owner_that_has_lost_sight_of_a_batch_does_not_become_complete() {
    for has_lost_sight in [false, true] {
        let mut world = World::agreed();
        let fence = world.hear_of_a_fence();
        if has_lost_sight {
            world.lose_to_a_rival();
        }
        for owner in world.ring.clone().preference(PartitionId(0))[1..3].iter() {
            let theirs = Watermarks { fence, ..Watermarks::NONE };
            world.store.note_pull(world.now, *owner, theirs, &mut Outbox::new());
        }
        let marks = world.store.watermarks();
        assert_eq!((marks.fence, marks.complete == fence), (fence, !has_lost_sight));
    }
}

#[test]
fn during_a_lapse_only_the_register_of_all_owners_holds_back_the_fence() {
    for (n, has_lapsed, holds) in [(2, false, true), (2, true, false), (3, true, true)] {
        let mut world = World::agreed();
        if has_lapsed {
            let third = world.ring.preference(PartitionId(0))[2];
            world.ring = world.ring.lapse(Wall(5), &[third]).into();
            world.tell(In::Ring(world.ring.clone()));
        }
        let register = world.store.acceptor.registers.entry(n);
        (register.has_lost_sight, register.undecided) = (true, Some(batch(60, &[])));
        let fence = world.hear_of_a_fence();
        assert_eq!(world.store.watermarks().fence < fence, holds, "{n} {has_lapsed}");
    }
}

#[test]
fn a_batch_from_records_ahead_holds_back_the_fence_past_the_empty_batch_before_it() {
    let mut world = World::agreed();
    world.apply(vec![entry("a", 2, 20)]);
    world.compute();
    let fence = world.hear_of_a_fence();
    world.decide(2, Previous::Slot(slot(1)), batch(10, &[]));
    assert!(world.store.watermarks().fence < fence);
    world.decide(3, Previous::Slot(slot(2)), batch(60, &[]));
    assert_eq!(world.store.watermarks().fence, fence);
}

#[test]
fn a_computed_batch_holds_back_the_fence_until_it_is_decided() {
    let mut world = World::agreed();
    world.compute();
    let fence = world.hear_of_a_fence();
    assert!(world.store.watermarks().fence < fence);
    world.decide(2, Previous::Slot(slot(1)), batch(60, &[]));
    assert_eq!(world.store.watermarks().fence, fence);
}

#[test]
fn an_empty_batch_is_asked_for_if_a_computed_one_is_never_proposed() {
    let (mut world, out) = (World::agreed(), &mut Outbox::new());
    world.pass(Duration::from_secs(1));
    world.compute();
    world.now.tick = world.now.tick + Duration::from_secs(1);
    world.store.wake(world.now, out);
    assert!(out.drain().any(|it| matches!(it, Out::Unsettled { n: 3 })));
}

#[test]
fn a_rival_has_started_once_its_second_slot_is_accepted() {
    let mut world = World::agreed();
    let has_rival = |it: &World| it.store.acceptor.has_rival(it.now, 3, Duration::ZERO, true);
    assert!(has_rival(&world));
    let (previous, batch) = (Previous::Slot(slot(1)), batch(20, &[]));
    let step = Step::Propose { slot: slot(2), previous, batch };
    world.asked(Request::Change(ChangeRequest { partition: PartitionId(0), n: 3, step }));
    assert!(!has_rival(&world));
}

#[test]
fn a_decision_under_an_outbid_ballot_does_not_end_a_rivals_start() {
    let mut world = World::agreed();
    let (previous, batch) = (Previous::Slot(slot(1)), batch(20, &[]));
    let higher = slot(2).ballot.next(slot(2).ballot.epoch(), 1);
    for step in [
        Step::Propose { slot: slot(2), previous, batch },
        Step::Prepare(higher),
        Step::Decide(slot(2)),
    ] {
        let request = Request::Change(ChangeRequest { partition: PartitionId(0), n: 3, step });
        world.tell(In::Request { from: world.peer(), id: ID, epoch: world.since(), request });
    }
    assert!(world.store.acceptor.has_rival(world.now, 3, Duration::ZERO, true));
}

#[test]
fn a_late_batch_is_accepted_only_under_a_new_ballot() {
    let is_accepted = |slot: Slot, key, stamp| {
        let mut world = World::agreed();
        let (mut deleted, mut expiring) = (entry("gone", 1, 15), entry("expiring", 1, 15));
        (deleted.record.value, expiring.record.freshness.expires) = (None, 1);
        let mut held = vec![deleted, expiring, entry("live", 1, 15)];
        held.iter_mut().for_each(|it| it.record.freshness.version.epoch = world.since());
        world.apply(held);
        let fence = Watermark { epoch: world.since(), stamp: Stamp::at(Wall(50)) };
        world.store.learn(world.now, Watermarks { fence, ..Watermarks::NONE }, &mut Outbox::new());
        let mut write = entry(key, 3, 0);
        write.record.freshness.version = Version { epoch: world.since(), stamp, ..version(0) };
        write.record.freshness.touched = fence.stamp;
        let proposed = Arc::new(Batch { writes: vec![write], ..Batch::default() });
        let step =
            Step::Propose { slot, previous: Previous::Batch(batch(10, &[])), batch: proposed };
        match world.asked(Request::Change(ChangeRequest { partition: PartitionId(0), n: 3, step }))
        {
            Response::Voted(voted) => assert_eq!(voted.vote, Vote::Outbid(slot.ballot)),
            Response::Applied => return true,
            response => panic!("{response:?}"),
        }
        false
    };
    let first = Slot { ballot: Ballot(2), number: 1 };
    for key in ["new", "gone", "expiring", "live"] {
        assert!(!is_accepted(slot(2), key, Stamp(20)), "{key}");
        assert!(is_accepted(first, key, Stamp(20)), "{key}");
        assert!(is_accepted(slot(2), key, Stamp::at(Wall(50))), "{key}");
        assert_eq!(is_accepted(slot(2), key, Stamp(15)), key == "live", "an amended {key}");
        assert_eq!(is_accepted(slot(2), key, Stamp(12)), key != "new", "a replaced {key}");
    }
}

#[test]
fn an_owner_that_holds_back_a_fence_computes_nothing_that_is_late_for_it() {
    let mut world = World::agreed().restarted();
    world.tell(In::CaughtUp(ReplicaCounts::ALL));
    let fence = world.hear_of_a_fence();
    assert!(world.store.watermarks().fence < fence);
    world.compute();
    let (_, lowest) = world.store.registers().get(3).unwrap().computed.unwrap();
    assert!(!fence.is_above(lowest), "{lowest:?}");
}

#[test]
fn an_owner_that_holds_back_a_fence_takes_no_plain_write_below_it() {
    let mut world = World::agreed();
    world.tell(In::Leads(ReplicaCounts::ALL));
    world.compute();
    let fence = world.hear_of_a_fence();
    assert!(world.store.watermarks().fence < fence);
    let answer = world.run(&set("sent", 1), Some(20));
    assert!(matches!(answer, Response::Superseded { by, .. } if by.is_fence()), "{answer:?}");
    let led = world.lead(&set("led", 1), 20).unwrap();
    assert!(!fence.is_above(led.records[0].record.freshness.version), "{led:?}");
}

/// Whether an owner that has `held` and a fence at 50 ms accepts `writes` in the next slot.
fn accepts_past_a_fence(held: Entry, writes: Vec<Entry>) -> bool {
    let mut world = World::agreed();
    world.apply(vec![held]);
    world.hear_of(Watermark { stamp: Stamp::at(Wall(50)), ..collections::past(0) });
    let batch = Arc::new(Batch { writes, ..Batch::default() });
    let told =
        world.step(Step::Propose { slot: slot(2), previous: Previous::Slot(slot(1)), batch });
    matches!(told.last(), Some(Out::Answer { response: Response::Applied, .. }))
}

#[test]
fn one_late_write_makes_a_batch_late() {
    let (held, timely) = (entry("c", 1, 15), entry("d", 1, Stamp::at(Wall(50)).0));
    assert!(accepts_past_a_fence(held.clone(), vec![timely.clone()]));
    assert!(!accepts_past_a_fence(held, vec![timely, entry("e", 1, 20)]));
}

#[test]
fn an_amendment_is_late_only_if_the_value_expires_below_the_fence() {
    for (expires, is_accepted) in [(49, false), (50, true), (51, true)] {
        let mut held = entry("c", 1, 15);
        held.record.freshness.expires = expires;
        let mut amended = held.clone();
        amended.record.freshness.touched = Stamp::at(Wall(50));
        assert_eq!(accepts_past_a_fence(held, vec![amended]), is_accepted, "{expires}");
    }
}

#[test]
fn a_delete_that_the_owner_has_already_is_not_late() {
    let mut deleted = entry("c", 1, 15);
    deleted.record.value = None;
    assert!(accepts_past_a_fence(deleted.clone(), vec![deleted]));
}

#[test]
fn an_owner_accepts_a_late_batch_of_its_own_proposer() {
    let mut world = World::agreed();
    world.hear_of_a_fence();
    let (previous, batch) = (Previous::Slot(slot(1)), batch(20, &[("c", 3)]));
    let step = Step::Propose { slot: slot(2), previous, batch };
    let request = Request::Change(ChangeRequest { partition: PartitionId(0), n: 3, step });
    world.tell(In::Request { from: Origin::Here, id: ID, epoch: world.since(), request });
    assert_eq!(world.store.registers().get(3).unwrap().slot, slot(2));
}

#[test]
fn an_owner_writes_above_the_highest_fence_that_it_has_heard_of() {
    for is_adopted in [false, true] {
        let (mut world, high) = (World::agreed(), collections::past(70));
        world.compute();
        world.hear_of_a_fence();
        if is_adopted {
            world.store.acceptor.registers.entry(3).computed = None;
        }
        world.hear_of(high);
        world.hear_of_a_fence();
        assert_eq!(world.store.watermarks().fence == high, is_adopted);
        let answer = world.run(&set("sent", 1), Some(60));
        assert_eq!(answer, Response::superseded(high.version()), "{is_adopted}");
    }
}

#[test]
fn a_change_and_its_check_go_by_a_fence_that_is_held_back() {
    let mut world = World::agreed().restarted();
    world.tell(In::CaughtUp(ReplicaCounts::ALL));
    let fence = collections::past(70);
    world.hear_of(fence);
    assert!(world.store.watermarks().fence < fence);
    let computed = world.compute();
    assert_eq!(computed.check.fence, fence);
    assert!(computed.latest >= fence.stamp, "{computed:?}");
}

#[test]
fn asking_for_pulls_does_not_end_the_doubt() {
    let mut world = World::agreed().restarted();
    world.hear_of_a_fence();
    let fence = world.hear_of_a_fence();
    assert!(world.store.watermarks().fence < fence);
}

#[test]
fn an_owner_in_doubt_that_loses_sight_of_a_batch_asks_for_pulls_again() {
    let mut world = World::agreed().restarted();
    world.tell(In::CaughtUp(ReplicaCounts::ALL));
    world.hear_of_a_fence();
    let slot = world.lose_to_a_rival();
    assert!(world.step(Step::Decide(slot)).iter().any(|it| matches!(it, Out::WantsPulls)));
}

#[test]
fn the_first_pulls_after_a_restart_end_the_doubt() {
    let mut world = World::agreed().restarted();
    world.pull_from_all();
    let fence = world.hear_of_a_fence();
    assert_eq!(world.store.watermarks().fence, fence);
}

#[test]
fn a_slot_that_drops_nothing_does_not_bring_a_lost_batch_back_in_sight() {
    let mut world = World::agreed();
    world.lose_to_a_rival();
    world.store.acceptor.registers.entry(3).forget_undecided();
    let slot = world.accept_from_a_rival(batch(60, &[]));
    world.assert_waits_for(slot);
}

#[test]
fn an_heir_that_forgets_the_awaited_batch_still_needs_pulls_for_a_fence() {
    let mut world = World::agreed();
    world.lose_to_a_rival();
    world.store.acceptor.registers.entry(3).forget_undecided();
    let fence = world.hear_of_a_fence();
    assert!(world.store.watermarks().fence < fence);
    world.pull_from_all();
    assert_eq!(world.store.watermarks().fence, fence);
}

/// Has each owner pull from the other two, starting with the first.
fn exchange(owners: &mut [World; 3]) {
    for (to, from) in [(0, 1), (0, 2), (1, 0), (1, 2), (2, 0), (2, 1)] {
        let [puller, source] = owners.get_disjoint_mut([to, from]).unwrap();
        let from = source.store.seat;
        loop {
            let response = source.asked_by(to, puller.store.pull_request(from, false));
            puller.tell(In::Pulled { from, id: ID, response });
            if !puller.store.pulls.contains_key(&from) {
                break;
            }
        }
    }
}

#[test]
fn a_batch_that_outlives_a_recovery_reaches_the_owner_that_misses_its_decision() {
    for restarts in [false, true] {
        let [mut holder, second, third] =
            [0, 1, 2].map(|owner| World::agreed_as(owner, &["a", "b", "c", "d"]));
        let (previous, late) = (Previous::Slot(slot(1)), batch(20, &[("c", 3)]));
        holder.step(Step::Propose { slot: slot(2), previous, batch: late.clone() });
        holder.roll_back(3);
        let fence = holder.hear_of_a_fence();
        holder.tell(In::CaughtUp(ReplicaCounts::ALL));
        let mut owners = [if restarts { holder.restarted() } else { holder }, second, third];
        (0..3).for_each(|_| exchange(&mut owners));
        let third = owners[2].store.watermarks();
        assert_eq!((third.complete, third.collected), (fence, Watermark::NONE));
        let slot = Slot { ballot: Ballot(2), number: 1 };
        for owner in &mut owners[..2] {
            let previous = Previous::Batch(batch(10, &[]));
            owner.step(Step::Propose { slot, previous, batch: late.clone() });
            owner.step(Step::Decide(slot));
        }
        (0..3).for_each(|_| exchange(&mut owners));
        for owner in &owners {
            assert!(owner.has("c"), "{restarts}");
            assert_eq!(owner.store.watermarks().collected, fence);
        }
    }
}

#[test]
fn a_check_has_no_fence_unless_a_change_is_written_there() {
    let mut world = World::agreed();
    world.hear_of_a_fence();
    world.apply(vec![entry("new", 1, 55)]);
    assert_eq!(world.compute().check.fence, Watermark::NONE);
}

#[test]
fn a_check_has_the_fence_if_any_change_of_its_batch_is_written_there() {
    let mut world = World::agreed();
    let fence = world.hear_of_a_fence();
    assert_eq!(world.compute_on(&["a", "new"]).check.fence, fence);
}

#[test]
fn a_change_that_relies_on_an_expiry_names_the_record_in_its_check() {
    let mut world = World::agreed();
    let now = world.now.wall.0;
    let (last, first) = (expiring("last", 1, 5, now - 1), expiring("first", 1, 6, now - 2));
    for Entry { key, record } in [&last, &first] {
        world.store.table.put(key, record.view());
    }
    for keys in [["first", "last"], ["last", "first"]] {
        let bytes = encode(&Note::Both(keys[0].into(), keys[1].into()));
        let app = AppId::of(sample::APP);
        let computed =
            world.compute_all(vec![Command { app, bytes, is_mixed: false, is_plain: false }]);
        assert_eq!(computed.check.reads, [(last.key.clone(), last.record.freshness)]);
    }
}

/// A replica that has evicted `stored`.
fn evicted(stored: &[Entry]) -> World {
    let mut world = World::agreed();
    world.apply(stored.to_vec());
    // The first round may spare them.
    for _ in 0..2 {
        world.store.evict(u64::MAX, &|_| false);
    }
    world
}

fn additions(keys: &[impl AsRef<str>]) -> Vec<Command> {
    Vec::from_iter(keys.iter().map(|key| {
        let (app, bytes) = (AppId::of(sample::APP), encode(&Note::Add(key.as_ref().into(), 1)));
        Command { app, bytes, is_mixed: false, is_plain: false }
    }))
}

#[test]
fn one_load_brings_what_all_commands_of_a_ballot_s_first_job_lack() {
    let stored = ["x", "y", "z"].map(|key| entry(key, 2, 5));
    for keys in [["x", "new", "z", "x"], ["new", "x", "z", "x"]] {
        let mut world = evicted(&stored);
        let Some(Out::CacheMiss(_, miss)) = world.begin_job(slot(1), additions(&keys)) else {
            panic!("nothing is missed")
        };
        let lacked = [&stored[0], &stored[2]];
        assert_eq!(miss.0, lacked.map(|it| it.key.clone()));
        lacked.iter().for_each(|it| world.store.reload(&it.key, it.record.view()));
        let computed = world.compute_all(additions(&keys));
        assert_eq!((computed.results.len(), computed.writes.len()), (4, 3));
    }
}

#[test]
fn a_later_job_ends_before_the_command_that_would_wait_for_the_disk() {
    let mut world = evicted(&[entry("x", 2, 5)]);
    world.decide(2, Previous::Slot(slot(1)), batch(6, &[]));
    assert_eq!(world.compute_after(slot(2), additions(&["new", "x"])).results.len(), 1);
}

#[test]
fn so_does_a_first_job_that_lacks_more_than_a_page() {
    let keys = Vec::from_iter((0..=PAGE_RECORDS_MAX).map(|it| format!("k{it}")));
    let mut world = evicted(&Vec::from_iter(keys[1..].iter().map(|key| entry(key, 2, 5))));
    assert_eq!(world.compute_all(additions(&keys)).results.len(), 1);
}
