//! What an owner waits for while a batch is on its way.

use super::*;
use crate::change::{Command, Job, Task};

impl World {
    /// Computes a mixed change that follows slot 1.
    fn compute(&mut self) {
        let (app, bytes) = (AppId::of(sample::APP), encode(&Note::Add("new".into(), 1)));
        let job = Job {
            previous: slot(1),
            version: Version { epoch: self.since(), ..version(60) },
            commands: vec![Command { app, bytes, is_mixed: true, is_plain: false }],
            newer: Vec::new(),
            is_after_failure: false,
        };
        self.tell(In::Task { id: ID, n: 3, task: Task::Compute(job) });
    }

    fn hear_of_a_fence(&mut self) -> Watermark {
        let fence = Watermark::past(entry("other", 1, 50).record.freshness);
        self.store.learn(self.now, Watermarks { fence, ..Watermarks::NONE }, &mut Outbox::new());
        fence
    }

    fn pull_from_all(&mut self) {
        for owner in self.store.place.other_settled_owners().unwrap().collect::<Vec<_>>() {
            self.store.note_pull(self.now, owner, Watermarks::NONE, &mut Outbox::new());
        }
    }

    /// Checks that a fence waits for the decision of a rival's first slot, and for pulls that begin after it.
    fn assert_waits_for_a_rival(&mut self) {
        let slot = Slot { ballot: Ballot(2), number: 1 };
        let previous = Previous::Batch(batch(10, &[]));
        self.step(Step::Propose { slot, previous, batch: batch(60, &[]) });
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
    world.compute();
    world.assert_waits_for_a_rival();
}

#[test]
fn a_dropped_batch_holds_back_the_fence_while_others_may_finish_it() {
    let mut world = World::agreed();
    let (previous, batch) = (Previous::Slot(slot(1)), batch(20, &[("c", 3)]));
    world.step(Step::Propose { slot: slot(2), previous, batch });
    world.assert_waits_for_a_rival();
}

#[test]
fn a_restarted_owner_holds_back_the_fence_for_what_it_may_have_proposed() {
    let mut world = World::agreed();
    world.compute();
    world.restarted().assert_waits_for_a_rival();
}

#[test]
fn a_restarted_owner_asks_for_an_empty_batch_only_when_a_fence_waits() {
    let (mut world, out) = (World::agreed().restarted(), &mut Outbox::new());
    let asks = |out: &mut Outbox<Out>| out.drain().any(|it| matches!(it, Out::Unsettled { n: 3 }));
    world.pass(Duration::from_secs(1));
    world.now.tick = world.now.tick + Duration::from_secs(1);
    world.store.wake(world.now, out);
    assert!(!asks(out));
    let fence = Watermark::past(entry("other", 1, 50).record.freshness);
    world.store.learn(world.now, Watermarks { fence, ..Watermarks::NONE }, out);
    assert!(asks(out));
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
